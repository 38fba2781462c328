%% Calls that bring a child into a state by several changes, between which others may change it too.
-module(supervisorring_ensure).

-export([started/2, removed/2, carry_out_removal/2]).

-define(ATTEMPTS, 20).
-define(PAUSE_MS, 25).
-define(ASK_MS, 5000).
%% A member that takes longer to confirm a cached pid gets the whole request.
-define(CHECK_MS, 300).
%% Another member gets 10 s for a change, and this leaves it time for the deletion too.
-define(REMOVAL_MS, 15000).

-spec started(supervisorring:sup(), supervisorring:child_spec()) -> {ok, pid()} | {error, term()}.
started(Sup, Spec) ->
    case known_pid(Sup, Spec) of
        undefined -> repeat(fun() -> start(Sup, Spec) end, ?ATTEMPTS);
        Pid -> {ok, Pid}
    end.

known_pid(Sup, Spec) when is_map_key(id, Spec); tuple_size(Spec) =:= 6 ->
    Key = {Sup, supervisorring_specs:id(Spec)},
    Pid = supervisorring_places:ensured(Key, Spec),
    case is_pid(Pid) andalso supervisorring_member:runs(Sup) andalso still_runs(Key, Pid) of
        true -> Pid;
        false -> undefined
    end;
known_pid(_Sup, _InvalidSpec) ->
    undefined.

%% The location cache may hear of an exit later than the caller, and knows nothing of a shutdown
%% that has begun.
still_runs(Key, Pid) when node(Pid) =:= node() ->
    supervisorring_steady:is(Key, Pid);
still_runs(Key, Pid) ->
    supervisorring_greetings:is_answered(node(Pid)) andalso ask_gate(Key, Pid).

%% A monitor would double the packets, and could suspend the caller.
ask_gate(Key, Pid) ->
    Alias = alias(),
    Question = {'$gen_cast', {is_steady, Key, Pid, Alias}},
    Sent = erlang:send({supervisorring_gate, node(Pid)}, Question, [noconnect, nosuspend]),
    IsSteady = Sent =:= ok andalso receive {Alias, Answer} -> Answer after ?CHECK_MS -> false end,

    _ = unalias(Alias),
    receive {Alias, _Late} -> IsSteady after 0 -> IsSteady end.

%% The owner answers `already_started' only for a valid spec, and once the child's spec is stored.
%% A C node has no port to cross, so its answer is cheap already.
remember(Sup, Spec, Pid) ->
    case supervisorring_member:runs(Sup) andalso supervisorring_routing:has_gate(node(Pid)) of
        true -> supervisorring_places:note_ensured({Sup, supervisorring_specs:id(Spec)}, Spec, Pid);
        _ -> ok
    end.

start(Sup, Spec) ->
    case supervisorring:start_child(Sup, Spec) of
        {error, {already_started, Pid}} when is_pid(Pid) -> remember(Sup, Spec, Pid), {ok, Pid};
        {error, {already_started, _}} -> {again, restarting};
        {error, already_present} -> restart(Sup, supervisorring_specs:id(Spec));
        Result -> with_pid(Result)
    end.

%% A child in backoff stays there, or each caller would make another attempt.
restart(Sup, Id) ->
    case is_failing(Sup, Id) orelse supervisorring:restart_child(Sup, Id) of
        true -> {error, restarting};
        {error, Why} when Why =:= running; Why =:= restarting; Why =:= not_found -> {again, Why};
        Result -> with_pid(Result)
    end.

is_failing(Sup, Id) ->
    try erpc:call(supervisorring:find(Sup, Id), supervisorring, explain, [Sup, Id], ?ASK_MS) of
        #{failure := #{reason := Reason}, node := Node} ->
            not supervisorring_code:is_mended(Node, Reason, ?ASK_MS);
        _ -> false
    catch
        _:_OwnerIsGone -> false
    end.

%% A handler's add/1 may have put something else in place of `ok'.
with_pid({error, _} = Error) -> Error;
with_pid(Started) when is_pid(element(2, Started)) -> {ok, element(2, Started)};
with_pid(_Ignored) -> {error, ignore}.

-spec removed(supervisorring:sup(), supervisorring:id()) -> ok | {error, term()}.
removed(Sup, Id) ->
    case supervisorring_context:delete_if_own({Sup, Id}) orelse
        supervisorring_test_scope:sandbox(Sup) of
        true -> ok;
        none -> supervisorring_detached:run(fun() -> remove_anywhere(Sup, Id) end);
        Sandbox -> supervisorring_sandbox_calls:remove({Sup, Id}, Sandbox)
    end.

%% The caller's whole node may die, so the steps are left to another one where that is possible.
remove_anywhere(Sup, Id) ->
    Result = case supervisorring_member:runs(Sup) of
                 true -> remove_at(remover(Sup, Id), Sup, Id);
                 false -> remove_as_client(Sup, Id)
             end,
    supervisorring_places:changed({Sup, Id}, Result).

%% A handler's del/1 runs on the caller's node.
remover(Sup, Id) ->
    case supervisorring_supervisors:handlers(Sup) of
        [] -> supervisorring_ring:owner(Sup, Id);
        [_ | _] -> node()
    end.

remove_at(Node, Sup, Id) when Node =:= node(); Node =:= undecided ->
    carry_out_removal(Sup, Id);
remove_at(Node, Sup, Id) ->
    Remove = fun() -> erpc:call(Node, supervisorring, carry_out_removal, [Sup, Id]) end,
    try supervisorring_step:run(Node, Remove, ?REMOVAL_MS, []) of
        {ok, {error, {no_program, left}}} -> carry_out_removal(Sup, Id);
        {ok, Result} -> Result;
        {error, _} -> {error, child_server_timeout}
    catch
        %% Legacy nodes lack that function.
        error:{exception, undef, _} -> carry_out_removal(Sup, Id);
        _:_OwnerIsGone ->
            supervisorring_change:again(carry_out_removal, [Sup, Id], carry_out_removal(Sup, Id))
    end.

remove_as_client(Sup, Id) ->
    try
        supervisorring_client:change(carry_out_removal, [Sup, Id])
    catch
        exit:{Reason, {supervisorring, carry_out_removal, Args}} ->
            case may_be_legacy_node(Reason) of
                true -> carry_out_removal(Sup, Id);
                false -> exit({Reason, {supervisorring, terminate_child, Args}})
            end
    end.

may_be_legacy_node({no_member, Tried}) -> lists:keymember(undef, 2, Tried);
may_be_legacy_node(Reason) -> Reason =:= noproc.

%% Takes the steps in the calling process. cnode/api/rpc/child_changes.h is the same in C++.
-spec carry_out_removal(supervisorring:sup(), supervisorring:id()) -> ok | {error, term()}.
carry_out_removal(Sup, Id) -> repeat(fun() -> remove(Sup, Id) end, ?ATTEMPTS).

%% A change of membership starts a terminated child again. A temporary one is gone when it ends.
remove(Sup, Id) ->
    case supervisorring:terminate_child(Sup, Id) of
        ok ->
            case supervisorring:delete_child(Sup, Id) of
                {error, Why} when Why =:= running; Why =:= restarting -> {again, Why};
                {error, not_found} -> ok;
                {error, _} = Error -> Error;
                _Deleted -> ok
            end;
        Error ->
            Error
    end.

repeat(Attempt, Left) ->
    case Attempt() of
        {again, Why} when Left =:= 1 -> {error, Why};
        {again, _} -> timer:sleep(?PAUSE_MS), repeat(Attempt, Left - 1);
        Result -> Result
    end.
