%% Answers with OTP and Supervisorring.Crdt what differential_worker.cpp answers in C++. It runs as
%% a gen_server or as a server on demand.
-module(oracle_server).

-export([evaluate/1, init/1, handle_call/3, handle_cast/2]).

-define(CRDT, 'Elixir.Supervisorring.Crdt').

evaluate({decode, Bytes}) -> binary_to_term(Bytes);
evaluate({compare, A, B}) -> {order(A, B), order(#{A => []}, #{B => []}), A =:= B};
evaluate({merge, A, B}) -> described(?CRDT:merge(A, B));
evaluate({update, Payload, Context, Actor, Operation}) ->
    try ?CRDT:update(Payload, Context, Actor, crdt_kit:with_funs(Operation)) of
        {ok, Updated} -> described(Updated);
        {error, {precondition, _}} -> refused
    catch
        error:function_clause -> refused
    end.

order(A, B) when A < B -> -1;
order(A, B) when A > B -> 1;
order(_, _) -> 0.

described(Payload) -> {Payload, ?CRDT:value(Payload), ?CRDT:'valid?'(Payload)}.

init(_Id) -> {ok, []}.

handle_call(get, _From, State) -> {reply, State, State};
handle_call({swap, New}, _From, State) -> {reply, State, New};
handle_call({stop, New, Reason}, _From, State) -> {stop, Reason, State, New};
handle_call({exit, Reason}, _From, _State) -> exit({shutdown, Reason});
handle_call(Request, _From, State) -> {reply, evaluate(Request), State}.

handle_cast(Pushed, State) -> {noreply, [Pushed | State]}.
