%% Tells whether a supervisor has servers on demand, and activates them.
-module(supervisorring_on_demand).

-export([declare/2, may_be/1, is/2, await/2, activate/3, activate/4, activation/3]).

-type option() :: {timeout, timeout()} | {consistent, boolean()} | {idempotency_key, term()}
                | {keep_key, Ms :: pos_integer()} | {meta, map()}.
-export_type([option/0]).

%% Notes whether the supervisor with these flags has children on demand.
-spec declare(supervisorring:sup(), Flags :: term()) -> boolean().
declare(Sup, Flags) ->
    Is = is_map(Flags) andalso is_map_key(on_demand, Flags),
    persistent_term:put({?MODULE, Sup}, Is),
    Is.

-spec may_be(supervisorring:sup()) -> boolean().
may_be(Sup) -> persistent_term:get({?MODULE, Sup}, true).

%% A client asks a member once. If none answers, the request that follows says why.
-spec is(supervisorring:sup(), timeout()) -> boolean().
is(Sup, Timeout) ->
    case persistent_term:get({?MODULE, Sup}, unknown) of
        unknown -> not supervisorring_member:runs(Sup) andalso ask_member(Sup, Timeout);
        Is -> Is
    end.

%% The same for the start of a call, when a client may still have to find a member.
-spec await(supervisorring:sup(), supervisorring_deadline:t()) -> boolean().
await(Sup, Deadline) ->
    supervisorring_discovery:await(Sup, Deadline),
    case persistent_term:get({?MODULE, Sup}, unknown) of
        unknown -> is(Sup, supervisorring_deadline:left(Deadline));
        Is -> Is
    end.

ask_member(Sup, Timeout) ->
    try supervisorring_client:ask(definition, [Sup], Timeout) of
        {ok, _Module, {Flags, _Specs}} -> declare(Sup, Flags)
    catch
        exit:{{no_member, Tried}, _} = Reason ->
            lists:keymember(undef, 2, Tried) orelse exit(Reason),
            false;
        exit:_ -> false
    end.

%% Returns the request for the owner's supervisor, which starts no server after the deadline.
%% Another node gets none, since it may run release 0.10.
-spec activation(Owner :: node(), supervisorring:id(), timeout()) ->
          {activate, supervisorring:id()} | {activate, supervisorring:id(), Deadline :: integer()}.
activation(Owner, Id, Timeout) when Owner =:= node(), is_integer(Timeout) ->
    {activate, Id, supervisorring_time:now_ms() + Timeout};
activation(_Owner, Id, _Timeout) ->
    {activate, Id}.

%% Returns `undefined' if it is worth trying again, and exits if the child cannot start.
-spec activate(supervisorring:sup(), supervisorring:id(), timeout()) -> pid() | undefined.
activate(Sup, Id, Timeout) -> activate(Sup, Id, undecided, Timeout).

%% The same, for a caller that may have looked the owner up.
-spec activate(supervisorring:sup(), supervisorring:id(), node() | undecided, timeout()) ->
          pid() | undefined.
activate(Sup, Id, Known, Timeout) ->
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    try
        Owner = case Known of
                    undecided -> supervisorring_lookup:find(Sup, Id, Timeout);
                    _ -> Known
                end,
        Left = supervisorring_deadline:left(Deadline),
        supervisorring_step:call({Sup, Owner}, activation(Owner, Id, Left), Left, [down])
    of
        {ok, Pid} -> Pid;
        {failed, Reason} -> exit({{not_started, Reason}, {supervisorring, call, []}});
        _NotNow -> undefined
    catch
        exit:{noproc, {supervisorring, _, _}} = NoSupervisor -> exit(NoSupervisor);
        exit:{{Tag, _} = Refusal, _} when Tag =:= unsupported_term; Tag =:= message_too_large ->
            exit({{not_started, Refusal}, {supervisorring, call, []}});
        exit:_OwnerIsGone -> undefined
    end.
