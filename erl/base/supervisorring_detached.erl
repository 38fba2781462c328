%% Runs a change of several steps in a process of its own, so that it is completed even if its
%% caller dies. A child that removes itself dies in the first step.
-module(supervisorring_detached).

-export([run/1, in_caller/1]).

-type outcome() :: {ok, term()} | {error | exit | throw, Reason :: term(), Stack :: list()}.

%% Returns or raises what the function does.
-dialyzer({no_return, run/1}).
-spec run(fun(() -> Result)) -> Result.
run(Steps) ->
    case get(?MODULE) of
        undefined ->
            {Caller, Tag} = {self(), make_ref()},
            {Runner, _} = spawn_opt(fun() -> runner(Caller, Tag, Steps) end,
                                    [{monitor, [{tag, Tag}]}]),
            await(Runner, Tag);
        _IsDetached ->
            Steps()
    end.

%% For a step that is the user's code, which may depend on its process, as in a transaction. If the
%% caller dies before it has finished the step, the step runs here, and so maybe twice.
-spec in_caller(fun(() -> Result)) -> Result.
in_caller(Step) ->
    {Caller, Tag} = get(?MODULE),
    Monitor = monitor(process, Caller),
    Caller ! {Tag, Step},
    receive
        {Tag, Outcome} ->
            demonitor(Monitor, [flush]),
            result(Outcome);
        {'DOWN', Monitor, process, _, _} ->
            Step()
    end.

-spec runner(Caller :: pid(), reference(), fun(() -> term())) -> no_return().
runner(Caller, Tag, Steps) ->
    %% An application that stops kills every process that has its group leader.
    _ = [group_leader(Leader, self()) || Top <- [whereis(supervisorring_sup)], is_pid(Top),
                                         {_, Leader} <- [process_info(Top, group_leader)]],
    put(?MODULE, {Caller, Tag}),
    exit({Tag, outcome(Steps)}).

await(Runner, Tag) ->
    receive
        {Tag, Step} ->
            Runner ! {Tag, outcome(Step)},
            await(Runner, Tag);
        {Tag, _, process, _, {Tag, Outcome}} ->
            result(Outcome);
        {Tag, _, process, _, Reason} ->
            exit({Reason, {supervisorring, change, []}})
    end.

-spec outcome(fun(() -> term())) -> outcome().
outcome(Fun) ->
    try {ok, Fun()}
    catch Class:Reason:Stack -> {Class, Reason, Stack}
    end.

result({ok, Result}) -> Result;
result({Class, Reason, Stack}) -> erlang:raise(Class, Reason, Stack).
