%% Makes a file again when its recipe or the content of one of its inputs has changed. Times would
%% miss two edits within a second, and a checkout of an older file.
-module(supervisorring_build_step).

-export([update/1]).

%% `run' makes the target, and returns the files that it has read and the tool's output. `record' is
%% the file in which this module remembers them. It is only a cache, so one that cannot be read
%% causes a new run.
-type step() :: #{target := binary(), record := binary(), recipe := term(),
                  likely_inputs := fun(() -> [binary()]), run := fun(() -> {[binary()], binary()})}.
-type digests() :: #{File :: binary() => binary() | missing}.
-export_type([step/0]).

-spec update(step()) -> {ok | noop, Output :: binary()}.
update(#{record := Record, recipe := Recipe} = Step) ->
    {LastRecipe, Last, Output} = read(Record),
    case {Recipe, digests(maps:keys(Last))} of
        {LastRecipe, Last} -> {noop, Output};
        {_, Known} -> {ok, run(Step, Known)}
    end.

-spec run(step(), Known :: digests()) -> Output :: binary().
run(#{target := Target, record := Record, recipe := Recipe, likely_inputs := Likely, run := Run},
    Known) ->
    supervisorring_toolchain:checked(filelib:ensure_dir(Target), Target),

    %% A file that is saved during the run must count as changed afterwards.
    Before = maps:merge(Known, digests(Likely())),
    {Inputs, Output} = Run(),
    Read = maps:filter(fun(_File, Digest) -> Digest =/= missing end, maps:with(Inputs, Before)),
    Digests = maps:merge(digests([Target | Inputs]), Read),

    Bytes = term_to_binary({Recipe, Digests, Output}),
    supervisorring_toolchain:checked(file:write_file(Record, Bytes), Record),
    Output.

-spec read(Record :: binary()) -> {Recipe :: term(), digests(), Output :: binary()}.
read(Record) ->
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
