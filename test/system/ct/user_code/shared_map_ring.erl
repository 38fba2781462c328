%% A GenServerring with a CRDT map, the twin of Shared in differential_worker.cpp.
-module(shared_map_ring).

-export([init/1, handle_call/3, handle_state_change/1, handle_ring_change/1]).

-define(CRDT, 'Elixir.Supervisorring.Crdt').

init([]) -> {ok, ?CRDT:new(map)}.

handle_call(get, _From, Map) ->
    {reply, ?CRDT:value(Map), Map};
handle_call({as, Actor, Operation}, _From, Map) ->
    {ok, Updated} = ?CRDT:update(Map, Actor, crdt_kit:with_funs(Operation)),
    {reply, ok, Updated};
handle_call(Operation, From, Map) ->
    handle_call({as, self(), Operation}, From, Map).

handle_state_change(_Map) -> ok.

handle_ring_change(_Change) -> ok.
