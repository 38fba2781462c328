%% The second version of a server on demand. The first was fun_server.erl with a number of euros.
%% Requests and messages are funs from cents to cents.
-module(price_server).
-behaviour(supervisorring_server).

-export([version/0, upgrade/2, upgrade_row/3, init/1, activate/2, dump/1]).
-export([handle_call/3, handle_cast/2, handle_info/2]).

version() -> 2.

upgrade(1, Euros) -> 100 * Euros.

upgrade_row(1, _Collection, Euros) -> 100 * Euros.

init(_Id) -> {ok, 0}.

activate(_Id, Cents) -> {ok, #{cents => Cents, cache => self()}}.

dump(#{cents := Cents}) -> Cents.

handle_call(Fun, _From, Before) ->
    #{cents := Cents} = State = maps:update_with(cents, Fun, Before),
    {reply, Cents, State}.

handle_cast(Fun, State) -> {noreply, maps:update_with(cents, Fun, State)}.

handle_info(Fun, State) -> handle_cast(Fun, State).
