%% How the stages of a build run their tools, fail, and collect diagnostics.
-module(supervisorring_build).

-export([attempt/1, then/2, in_parallel/2, step/2, run/2, complain/2]).

%% As a compiler of Mix returns it.
-type result() :: {ok | noop | error, [supervisorring_diagnostics:t()]}.
-export_type([result/0]).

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

%% A target that is up to date still has the warnings of its last run.
-spec step(supervisorring_build_step:step(), supervisorring_compiler:project()) -> result().
step(Step, #{repeats_warnings := Repeats}) ->
    {Status, Output} = supervisorring_build_step:update(Step),
    _ = Status =:= noop andalso Repeats andalso supervisorring_command:say(standard_error, Output),
    {Status, supervisorring_diagnostics:parse(Output)}.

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
