%% A server on demand without timers or subscriptions. plain_worker.cpp is the same in C++.
-module(plain_server).
-behaviour(supervisorring_server).

-export([init/1, version/0, handle_call/3, handle_cast/2]).

-type state() :: #{count := integer(), padding := binary()}.

-spec init(term()) -> {ok, state()}.
init(_Id) -> {ok, #{count => 0, padding => <<>>}}.

-spec version() -> pos_integer().
version() -> persistent_term:get(?MODULE, 2).

-spec handle_call(get | {add | pad | pad_later, integer()}, gen_server:from(), state()) ->
          {reply, integer(), state()}.
handle_call(get, _From, #{count := Count} = State) ->
    {reply, Count, State};
handle_call({add, Amount}, _From, #{count := Count} = State) ->
    {reply, Count + Amount, State#{count := Count + Amount}};
handle_call({_Pad, Bytes}, From, State) ->
    handle_call({add, 1000}, From, State#{padding := binary:copy(<<"x">>, Bytes)}).

%% `next' counts only while none is lost or out of order.
-spec handle_cast({next | add | pad, integer()}, state()) -> {noreply, state()}.
handle_cast({next, Number}, #{count := Count} = State) ->
    {noreply, State#{count := case Count + 1 of Number -> Number; _ -> -1 end}};
handle_cast(Request, State) ->
    {noreply, element(3, handle_call(Request, {self(), cast}, State))}.
