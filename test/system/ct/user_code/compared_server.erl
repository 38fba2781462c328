%% The callbacks of server_oracle_SUITE, for a gen_server and for a server on demand.
%% compared_worker.cpp has the portable ones in C++. They tell the observer what they see.
-module(compared_server).

-export([init/1, activate/2, dump/1, handle_call/3, handle_cast/2, handle_info/2,
         handle_continue/2, terminate/2, code_change/3, format_status/1, committed/1]).

-define(TASK, 'Elixir.Task').

init({oracle, Observer, Count}) ->
    put(oracle, []),
    activate(Observer, Count);
init(_Observer) ->
    {ok, 0}.

activate(Observer, Count) ->
    logger:update_process_metadata(#{observer => Observer}),
    {ok, #{count => Count, observer => Observer, deferred => [], tasks => 0}}.

dump(#{count := Count}) -> Count.

handle_call(get, _From, #{tasks := 0, count := Count} = State) -> {reply, Count, State};
handle_call(get, _From, State) -> {reply, busy, State};
handle_call(defer, From, #{deferred := Deferred} = State) ->
    {noreply, State#{deferred := [From | Deferred]}};
handle_call({run, Steps, {stop_and_reply, Reason}}, _From, Before) ->
    {stop, Reason, State} = run(Steps, {stop, Reason}, Before),
    {stop, Reason, dump(State), State};
handle_call({run, Steps, Ending}, _From, Before) ->
    case run(Steps, Ending, Before) of
        {noreply, State} when Ending =:= throw -> throw({reply, dump(State), State});
        {noreply, State} -> {reply, dump(State), State};
        {noreply, State, Action} -> {reply, dump(State), State, Action};
        Other -> Other
    end.

handle_cast({run, Steps, throw}, State) -> throw(run(Steps, throw, State));
handle_cast({run, Steps, Ending}, State) -> run(Steps, Ending, State).

handle_info({run, _, _} = Run, State) -> handle_cast(Run, State);
handle_info({Ref, Run}, #{tasks := Tasks} = State) when is_reference(Ref) ->
    demonitor(Ref, [flush]),
    handle_cast(Run, State#{tasks := Tasks - 1});
handle_info({'EXIT', _, normal}, State) -> {noreply, State};
handle_info({'EXIT', _, Reason}, State) -> run([{note, {trapped, Reason}}], return, State);
handle_info(timeout, #{observer := Observer} = State) ->
    Observer ! timed_out,
    run([{add, 1000}], return, State).

handle_continue(Run, State) -> handle_cast(Run, State).

terminate(bad_terminate, _State) -> exit(in_terminate);
terminate(Reason, State) -> step({note, {terminate, Reason}}, State).

code_change(_Old, _State, refuse) -> {error, refused};
code_change(_Old, State, Amount) -> {ok, committed(step({add, Amount}, State))}.

format_status(#{state := State} = Status) -> Status#{state := dump(State)}.

run(Steps, Ending, Before) ->
    State = lists:foldl(fun step/2, Before, Steps),
    case Ending of
        raise -> error(asked);
        {exit, Reason} -> exit(Reason);
        bad_return -> nonsense;
        break_link ->
            Pid = spawn_link(erlang, exit, [broken]),
            receive {'EXIT', Pid, broken} = Exit -> handle_info(Exit, State) end;
        {stop, Reason} -> {stop, Reason, committed(State)};
        {action, Action} -> {noreply, committed(State), Action};
        _ -> {noreply, committed(State)}
    end.

%% The oracle has no store, so its observer keeps the last good state.
committed(#{observer := Observer} = State) ->
    case get(oracle) of
        undefined -> ok;
        Effects ->
            put(oracle, []),
            Observer ! {committed, dump(State)},
            lists:foreach(fun(Effect) -> Effect() end, Effects)
    end,
    State.

step({add, Amount}, #{count := Count} = State) ->
    State#{count := (3 * Count + Amount) rem 1000003};
step(answer, #{deferred := Deferred} = State) ->
    [gen_server:reply(From, dump(State)) || From <- Deferred],
    State#{deferred := []};
step({await, Step}, State) ->
    step(?TASK:await(?TASK:async(fun() -> Step end), infinity), State);
step({task, Run}, #{tasks := Tasks} = State) ->
    ?TASK:async(fun() -> Run end),
    State#{tasks := Tasks + 1};
step(Step, #{observer := Observer} = State) ->
    effect(Step, Observer),
    State.

effect({note, Note}, Observer) -> Observer ! {note, Note};
effect({send_self, Run}, _) -> self() ! Run;
effect({cast_self, Run}, _) -> gen_server:cast(self(), Run);
effect({trap_exit, Does}, _) -> process_flag(trap_exit, Does);
effect({put, Value}, Observer) -> Observer ! {note, {was, put(key, Value)}};
effect({after_save, Note}, Observer) ->
    Effect = fun() -> Observer ! {effect, Note} end,
    case get(oracle) of
        undefined -> supervisorring_server:after_save(Effect);
        Effects -> put(oracle, Effects ++ [Effect])
    end.
