%% A child on demand. server_worker.cpp has the same state and requests.
-module(tally_server).
-behaviour(supervisorring_server).

-export([init/1, activate/2, dump/1, version/0, upgrade/2, handle_call/3, handle_cast/2]).

init(_Id) -> {ok, #{count => 0}}.

activate(_Id, State) -> {ok, State#{activation => make_ref()}}.

dump(State) -> maps:remove(activation, State).

version() -> 2.

upgrade(1, #{tens := Tens}) -> #{count => 10 * Tens}.

handle_call(get, _From, #{count := Count} = State) ->
    {reply, Count, State};
handle_call({Add, Amount}, _From, #{count := Count} = State) when Add =:= add; Add =:= add_later ->
    {reply, Count + Amount, State#{count := Count + Amount}};
handle_call(add_meta, From, State) ->
    handle_call({add, map_get(amount, supervisorring:meta())}, From, State);
handle_call(add_and_crash, _From, _State) ->
    exit(asked).

handle_cast(add_meta, State) ->
    handle_cast({add, map_get(amount, supervisorring:meta())}, State);
handle_cast({add, Amount}, #{count := Count} = State) ->
    {noreply, State#{count := Count + Amount}}.
