%% A server on demand whose requests and messages are funs from a state to the next one. The id
%% {activate, Fun} has that fun run at each activation.
-module(fun_server).
-behaviour(supervisorring_server).

-export([init/1, activate/2, handle_call/3, handle_cast/2, handle_info/2]).

init(_Id) -> {ok, []}.

activate({activate, Fun}, State) -> {ok, Fun(State)};
activate(_Id, State) -> {ok, State}.

handle_call(Fun, _From, Before) ->
    State = Fun(Before),
    {reply, State, State}.

handle_cast(Fun, State) -> {noreply, Fun(State)}.

handle_info(Fun, State) -> {noreply, Fun(State)}.
