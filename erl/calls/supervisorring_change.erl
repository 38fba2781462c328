%% A change of a child outlives the node that was to make it: the child's next owner makes it.
%%
%% The node that is lost may have made the change. So if the next one finds nothing left to do, that
%% is success.
-module(supervisorring_change).

-export([make/2, again/3, first_attempt/1, next_attempt/2, is_repeat/1, without_attempt/1]).

%% Members lose the node within some milliseconds. One that answers nothing at all takes 7 s, but
%% then a call to it takes as long.
-define(PAUSES_MS, [50, 100, 200, 400, 800]).

%% Asks the program, and asks again as long as the node that was to make the change is gone. No
%% question is answered so.
-spec make(Function :: atom(), Args :: [term()]) -> term().
make(Function, Args) ->
    make(Function, Args, ?PAUSES_MS).

make(Function, Args, Pauses) ->
    Answer = case supervisorring_inputs:request_change(Function, Args) of
                 {ok, Value} -> Value;
                 {again, Value} -> again(Function, Args, Value)
             end,
    case is_gone(Answer) andalso Pauses of
        [Pause | Later] ->
            timer:sleep(Pause),
            Next = make(Function, Args, Later),
            %% A member that has left has refused the change, and has not made it.
            case Answer of {error, noconnection} -> again(Function, Args, Next); _ -> Next end;
        _ ->
            Answer
    end.

is_gone({error, noconnection}) -> true;
is_gone({error, {no_program, left}}) -> true;
is_gone(_Answer) -> false.

%% The answer to a change that another member may have made before.
-spec again(Function :: atom(), Args :: [term()], Answer :: term()) -> term().
again(start_child, _, {error, {already_started, Pid}}) -> {ok, Pid};
again(restart_child, [Sup, Id], {error, running} = Running) ->
    case supervisorring_lookup:whereis_name({Sup, Id}) of
        undefined -> Running;
        Pid -> {ok, Pid}
    end;
again(End, _, {error, not_found}) when End =:= terminate_child; End =:= delete_child -> ok;
again(_Function, _, Answer) -> Answer.

%% The attempts of a start_child request are numbered in its spec
%% (cnode/otp/supervisor/start_attempt.h).
-spec first_attempt(Spec :: term()) -> term().
first_attempt(#{'$attempt' := _} = Spec) ->
    Spec;
first_attempt(#{} = Spec) ->
    Spec#{'$attempt' => {make_ref(), 0}};
first_attempt({Id, Start, Restart, Shutdown, Type, Modules}) ->
    first_attempt(#{id => Id, start => Start, restart => Restart, shutdown => Shutdown,
                    type => Type, modules => Modules});
first_attempt(NoSpec) ->
    NoSpec.

-spec next_attempt(Spec :: term(), Step :: pos_integer()) -> term().
next_attempt(#{'$attempt' := {Request, Number}} = Spec, Step) ->
    Spec#{'$attempt' := {Request, Number + Step}};
next_attempt(Spec, _Step) ->
    Spec.

-spec is_repeat(Spec :: term()) -> boolean().
is_repeat(#{'$attempt' := {_Request, Number}}) -> Number > 0;
is_repeat(_Spec) -> false.

-spec without_attempt(Spec :: term()) -> term().
without_attempt(#{} = Spec) -> maps:remove('$attempt', Spec);
without_attempt(Spec) -> Spec.
