%% A server on demand that carries out lists of steps, for server_conformance_SUITE. Its id is
%% {Supervisor, Name}. scripted_server.exs and scripted_worker.cpp are the same in Elixir and C++.
%% The name {init | activate | continue, Path} has the steps in that file run in that callback.
-module(scripted_server).
-behaviour(supervisorring_server).

-export([init/1, activate/2, dump/1, handle_call/3, handle_cast/2, handle_info/2,
         handle_continue/2, upgrade_row/3]).

init({_, {init, Path}}) -> {ok, script(Path, #{count => 0})};
init(_Id) -> {ok, #{count => 0}}.

activate({_, counts_activations} = Id, State) -> {ok, step({add, 1}, State#{id => Id})};
activate({_, {activate, Path}} = Id, State) -> {ok, script(Path, State#{id => Id})};
activate({_, {continue, Path}} = Id, State) -> {ok, State#{id => Id}, {continue, steps(Path)}};
activate(Id, State) -> {ok, State#{id => Id}}.

script(Path, State) -> lists:foldl(fun step/2, State, steps(Path)).

steps(Path) ->
    {ok, Bytes} = file:read_file(Path),
    binary_to_term(Bytes).

dump(State) -> maps:with([count], State).

upgrade_row(Version, _Collection, Value) -> {upgraded, Version, Value}.

handle_call({run, Steps}, _From, Before) ->
    #{count := Count} = State = lists:foldl(fun step/2, Before, Steps),
    {reply, Count, State};
handle_call({rows, Operations}, _From, State) ->
    {reply, [row(Operation, State) || Operation <- Operations], State};
handle_call({large, Bytes}, _From, State) ->
    {reply, binary:copy(<<"x">>, Bytes), step({add, 1}, State)};
handle_call({stop, Reason}, _From, #{count := Count} = State) ->
    {stop, Reason, Count + 1, step({add, 1}, State)};
handle_call(defer, From, State) -> {noreply, step({add, 1}, State#{from => From})};
handle_call({return, Action}, _From, State) -> {reply, self(), State, Action}.

handle_cast({run, Steps}, State) -> handle_continue(Steps, State).

handle_info({run, Steps}, State) -> handle_continue(Steps, State);
handle_info(timeout, State) -> {noreply, step({add, 100}, State)}.

handle_continue([{continue, Steps}], State) -> {noreply, State, {continue, Steps}};
handle_continue([Step | [_ | _] = Steps], State) -> handle_continue(Steps, step(Step, State));
handle_continue(Steps, State) -> {noreply, lists:foldl(fun step/2, State, Steps)}.

step({add, Amount}, #{count := Count} = State) -> State#{count := Count + Amount};
step({digit, Digit}, #{count := Count} = State) -> State#{count := 10 * Count + Digit};
step(Step, State) -> _ = effect(Step, State), State.

row({put, Collection, Key, Value}, _) -> supervisorring_server:put_row(Collection, Key, Value);
row({get, Collection, Key}, _) -> supervisorring_server:get_row(Collection, Key, none);
row({delete, Collection, Key}, _) -> supervisorring_server:delete_row(Collection, Key);
row({range, Collection, Options}, _) -> supervisorring_server:rows(Collection, Options);
row({delete_range, Collection, Options}, _) ->
    supervisorring_server:delete_rows(Collection, Options);
row({fill, Collection, First, Last, Value}, _) ->
    lists:foreach(fun(Key) -> supervisorring_server:put_row(Collection, Key, Value) end,
                  lists:seq(First, Last));
row(crash, State) -> effect(raise, State);
row(delete_self, State) -> effect(delete, State).

effect({row, Operation}, State) -> row(Operation, State);
effect({note, Path}, _) -> ok = file:write_file(Path, ".", [append, raw]);
effect({Wait, Path}, _) when Wait =:= block; Wait =:= await ->
    eventually:eventually(fun() -> filelib:is_file(Path) end, true);
effect({call, Id, Steps}, State) -> effect({call, Id, Steps, []}, State);
effect({call, {Sup, _} = Id, Steps, Options}, _) ->
    try supervisorring:call(Sup, Id, {run, Steps}, [{timeout, 20000} | Options])
    catch exit:{Reason, _} -> exit(Reason)
    end;
effect({tell, {Sup, _} = Id, Steps}, _) -> supervisorring_server:tell(Sup, Id, {run, Steps});
effect({tell_unknown, {Sup, _} = Id, Options}, _) ->
    supervisorring_server:tell(Sup, Id, unknown, Options);
effect({schedule, Name, Ms, Steps}, _) ->
    supervisorring_server:schedule(Name, {run, Steps}, #{'after' => Ms});
effect({every, Name, Ms, Steps}, _) ->
    supervisorring_server:schedule(Name, {run, Steps}, #{every => Ms});
effect({retried, Attempts, Ms, {tell, {Sup, _} = Id, Steps}}, _) ->
    supervisorring_server:tell(Sup, Id, {run, Steps}, #{attempts => Attempts, backoff => Ms});
effect({retried, Attempts, Ms, {schedule, Name, Steps}}, _) ->
    Options = [{'after', 0}, {attempts, Attempts}, {backoff, {1, Ms}}],
    supervisorring_server:schedule(Name, {run, Steps}, Options);
effect({postpone_below, Least}, #{count := Count}) when Count >= Least -> ok;
effect({postpone_below, _}, _) -> supervisorring_server:postpone(20);
effect({bounce, To}, #{id := Id} = State) -> effect({tell, To, [{add, 1}, {bounce, Id}]}, State);
effect({sleep, Ms}, _) -> timer:sleep(Ms);
effect(kill_node, _) -> erlang:halt(137, [{flush, false}]);
effect({cancel, Name}, _) -> supervisorring_server:cancel(Name);
effect({expect, Count}, #{count := Count}) -> ok;
effect({after_save, To, Message}, _) -> supervisorring_server:after_save(fun() -> To ! Message end);
effect({put_meta, Map}, _) -> supervisorring:put_meta(Map);
effect({show_meta, To, Tag}, _) -> To ! {Tag, supervisorring:meta()};
effect({show_meta_after_save, To, Tag}, State) ->
    supervisorring_server:after_save(fun() -> effect({show_meta, To, Tag}, State) end);
effect(passivate, #{id := {Sup, _} = Id}) -> ok = supervisorring:terminate_child(Sup, Id);
effect(checkpoint, State) -> ok = supervisorring:checkpoint(State);
effect({link, Pid}, _) -> link(Pid);
effect(trap_exits, _) -> process_flag(trap_exit, true);
effect(raise, _) -> error(asked);
effect(exit, _) -> exit({shutdown, asked});
effect(answer, #{from := From, count := Count}) -> gen_server:reply(From, Count);
effect(delete, #{id := {Sup, _} = Id}) -> ok = supervisorring:remove_child(Sup, Id).
