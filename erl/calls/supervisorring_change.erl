%% A change of a child outlives the node that was to make it: the child's next owner makes it.
%%
%% The node that is lost may have made the change. So if the next one finds nothing left to do, that
%% is success. But a child that runs may be another caller's, which only its owner can tell.
-module(supervisorring_change).

-export([make/2, again/3, first_attempt/1, next_attempt/2, without_attempt/1]).

%% Asks the port program, which repeats the change (cnode/supervision/supervisor/make_change.h).
%% It answers `again' if it has been restarted meanwhile.
-spec make(Function :: atom(), Args :: [term()]) -> term().
make(Function, Args) ->
    case supervisorring_inputs:request_change(Function, Args) of
        {ok, Value} -> Value;
        {again, Value} -> again(Function, Args, Value)
    end.

%% The answer to a change that another member may have made before.
-spec again(Function :: atom(), Args :: [term()], Answer :: term()) -> term().
again(restart_child, [Sup, Id], {error, running} = Running) ->
    case supervisorring_lookup:whereis(Sup, Id) of
        undefined -> Running;
        Pid -> {ok, Pid}
    end;
again(End, _, {error, not_found})
  when End =:= terminate_child; End =:= delete_child; End =:= carry_out_removal -> ok;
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

-spec without_attempt(Spec :: term()) -> term().
without_attempt(#{} = Spec) -> maps:remove('$attempt', Spec);
without_attempt(Spec) -> Spec.
