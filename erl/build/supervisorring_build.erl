%% How the stages of a build run their tools, fail, and collect diagnostics.
-module(supervisorring_build).

-export([attempt/1, then/2, in_parallel/2, step/2, run/2, complain/2]).

%% As a compiler of Mix returns it.
-type result() :: {ok | noop | error, [supervisorring_diagnostics:t()]}.
-export_type([result/0]).

%% `run' makes the target, and returns the files that it has read and the tool's output. `record' is
%% the file in which this module remembers them. It is only a cache, so one that cannot be read
%% causes a new run.
-type step() :: #{target := binary(), record := binary(), recipe := term(),
                  likely_inputs := fun(() -> [binary()]), run := fun(() -> {[binary()], binary()})}.
-type digests() :: #{File :: binary() => binary() | missing}.

%% Catches the failures of run/2 and supervisorring_toolchain:fail/1.
-spec attempt(fun(() -> result())) -> result().
attempt(Stage) ->
    try Stage()
    catch
        throw:{build_failed, Why} -> {error, [complain(error, Why)]};
        throw:{tool_failed, Why, Output} -> {error, failure(complain(error, Why), Output)}
    end.

%% Runs the next stage unless the last one has failed.
-spec then(result(), Next :: fun(() -> result())) -> result().
then({error, _} = Failed, _Next) ->
    Failed;
then({_Status, Earlier}, Next) ->
    {Status, Diagnostics} = attempt(Next),
    {Status, Earlier ++ Diagnostics}.

%% Each scheduler has a process, which takes the next source until none is left.
-spec in_parallel(fun((binary()) -> result()), Sources :: [binary()]) -> result().
in_parallel(Compile, Sources) ->
    Taken = atomics:new(1, []),
    Work = fun Next() ->
        case atomics:add_get(Taken, 1, 1) of
            N when N > length(Sources) -> [];
            N -> Result = attempt(fun() -> Compile(lists:nth(N, Sources)) end), [Result | Next()]
        end
    end,

    Jobs = [erpc:send_request(node(), Work)
            || _ <- lists:seq(1, erlang:system_info(schedulers_online))],
    {Statuses, Diagnostics} = lists:unzip(lists:flatmap(fun erpc:receive_response/1, Jobs)),
    case lists:member(error, Statuses) of
        true -> {error, lists:append(Diagnostics)};
        false -> {ok, lists:append(Diagnostics)}
    end.

%% Makes a file again when its recipe or the content of one of its inputs has changed. Times would
%% miss two edits within a second, and a checkout of an older file.
-spec step(step(), supervisorring_compiler:project()) -> result().
step(#{record := Record, recipe := Recipe} = Step, #{repeats_warnings := Repeats}) ->
    {LastRecipe, Last, Output} = read_record(Record),
    case {Recipe, digests(maps:keys(Last))} of
        {LastRecipe, Last} ->
            %% A target that is up to date still has the warnings of its last run.
            _ = Repeats andalso supervisorring_command:say(standard_error, Output),
            {noop, supervisorring_diagnostics:parse(Output)};
        {_, Known} ->
            {ok, supervisorring_diagnostics:parse(make(Step, Known))}
    end.

-spec make(step(), Known :: digests()) -> Output :: binary().
make(#{target := Target, record := Record, recipe := Recipe, likely_inputs := Likely, run := Run},
     Known) ->
    supervisorring_toolchain:checked(filelib:ensure_dir(Target), Target),
    supervisorring_toolchain:checked(filelib:ensure_dir(Record), Record),

    %% A file that is saved during the run must count as changed afterwards.
    Before = maps:merge(Known, digests(Likely())),
    {Inputs, Output} = Run(),
    Read = maps:filter(fun(_File, Digest) -> Digest =/= missing end, maps:with(Inputs, Before)),
    Digests = maps:merge(digests([Target | Inputs]), Read),

    Bytes = term_to_binary({Recipe, Digests, Output}),
    supervisorring_toolchain:checked(file:write_file(Record, Bytes), Record),
    Output.

-spec read_record(Record :: binary()) -> {Recipe :: term(), digests(), Output :: binary()}.
read_record(Record) ->
    try
        {ok, Bytes} = file:read_file(Record),
        {_Recipe, #{}, _Output} = binary_to_term(Bytes)
    catch
        error:_ -> {none, #{}, <<>>}
    end.

-spec digests([binary()]) -> digests().
digests(Files) -> maps:from_list([{File, digest(File)} || File <- Files]).

-spec digest(binary()) -> binary() | missing.
digest(File) ->
    case file:read_file(File) of
        {ok, Content} -> erlang:md5(Content);
        {error, _} -> missing
    end.

%% Prints and returns the tool's output, and ends the stage if the tool fails.
-spec run(supervisorring_command:t(), Explain :: fun((Output :: binary()) -> iodata())) -> binary().
run(Command, Explain) ->
    {Status, Output} = supervisorring_command:run(Command),
    supervisorring_command:say(standard_error, Output),
    case Status of
        0 -> Output;
        _ -> throw({tool_failed, Explain(Output), Output})
    end.

-spec complain(error | warning, Why :: iodata()) -> supervisorring_diagnostics:t().
complain(Severity, Why) ->
    Prefix = ["supervisorring: " | ["warning: " || Severity =:= warning]],
    supervisorring_command:say(standard_error, [Prefix, Why]),
    supervisorring_diagnostics:general(Severity, Why).

%% A linker names no line, so its whole output is the message.
-spec failure(supervisorring_diagnostics:t(), Output :: binary()) ->
          [supervisorring_diagnostics:t()].
failure(#{message := Why} = General, Output) ->
    Diagnostics = supervisorring_diagnostics:parse(Output),
    case [File || #{severity := error, file := File} <- Diagnostics, File =/= none] of
        [] -> [General#{message := iolist_to_binary([Why, "\n", Output])}];
        _ -> Diagnostics
    end.
