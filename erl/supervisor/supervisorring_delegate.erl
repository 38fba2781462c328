%% A process that is in a :pg group, subscribes to a topic of Phoenix.PubSub or has a :global name
%% on behalf of a C++ child, and passes on what it gets. OTP and Phoenix take only BEAM processes.
%%
%% The child's instances attach to it and detach from it (cnode/worker/child/memberships.h), and it
%% ends with the last one. Messages go to the target: the instance that last attached as the holder,
%% or the successor that the target has named. From then until the old instance has forwarded all
%% that it got, and the successor has attached, they wait in the mailbox.
-module(supervisorring_delegate).

-export([attach/4, publish/2, init/4]).

-type membership() :: {pg, Scope :: atom(), Group :: term()}
                    | {pubsub, Name :: atom(), Topic :: binary()}
                    | {global, Name :: term()}.
-type role() :: holder | candidate.
-type error() :: {already_started, pid() | undefined} | {not_running, atom()}
               | {bad_membership, term()}.
-export_type([membership/0]).

-record(delegate, {membership :: membership(),
                   instances :: #{pid() => Monitor :: reference()},
                   target :: pid()}).

-define(TAG, '$delegate').
-define(PATIENCE_MS, 5000).

-spec attach(supervisorring:child_name(), membership(), Instance :: pid(), role()) ->
          {ok, pid()} | {error, error()}.
attach(Child, Membership, Instance, Role) ->
    attach(find({Child, Membership}, Role), Child, Membership, Instance, Role).

%% A candidate must not miss the delegate of its predecessor, or it would get messages twice. A
%% holder needs one on a node that is not up only if it has the global name.
find({_Child, Membership} = Key, Role) ->
    IsUp = fun(Pid) -> supervisorring_liveness:status(node(Pid)) =:= up end,
    {Up, Others} = lists:partition(IsUp, supervisorring_delegate_registry:known(Key)),
    case {Role, Membership} of
        {candidate, _} when Up =:= [] -> supervisorring_delegate_registry:search(Key) ++ Others;
        {candidate, _} -> Up ++ Others;
        {holder, {global, _}} -> Up ++ Others;
        {holder, _} -> Up
    end.

attach([], Child, Membership, Instance, _Role) ->
    proc_lib:start(?MODULE, init, [self(), Child, Membership, Instance]);
attach([Delegate | Others], Child, Membership, Instance, Role) ->
    Ask = fun() -> ask_to_attach(Delegate, Instance, Role) end,
    case supervisorring_step:run(node(Delegate), Ask, ?PATIENCE_MS, []) of
        {ok, attached} ->
            {ok, Delegate};
        _GoneOrSilent ->
            supervisorring_remote:send_unordered(Delegate, {?TAG, Instance, detach}),
            attach(Others, Child, Membership, Instance, Role)
    end.

ask_to_attach(Delegate, Instance, Role) ->
    Alias = monitor(process, Delegate, [{alias, reply_demonitor}]),
    Delegate ! {?TAG, Instance, {attach, Role, Alias}},
    receive
        {Alias, attached} -> attached;
        {'DOWN', Alias, process, _, _} -> gone
    end.

-spec init(Parent :: pid(), supervisorring:child_name(), membership(), Instance :: pid()) -> ok.
init(Parent, Child, Membership, Instance) ->
    case acquire(Membership) of
        ok ->
            supervisorring_delegate_registry:add({Child, Membership}),
            proc_lib:init_ack(Parent, {ok, self()}),
            loop(#delegate{membership = Membership, target = Instance,
                           instances = #{Instance => watch(Instance)}});
        {error, _} = Error ->
            proc_lib:init_ack(Parent, Error)
    end.

acquire({global, Name}) ->
    case global:register_name(Name, self()) of
        yes -> ok;
        no -> {error, {already_started, global:whereis_name(Name)}}
    end;
acquire({pg, Scope, Group}) when is_atom(Scope) ->
    if_running(Scope, fun() -> pg:join(Scope, Group, self()) end);
acquire({pubsub, Name, Topic}) when is_atom(Name), is_binary(Topic) ->
    if_running(Name, fun() ->
        supervisorring_elixir:call('Elixir.Phoenix.PubSub', subscribe, [Name, Topic])
    end);
acquire(Other) ->
    {error, {bad_membership, Other}}.

%% Serves cnode/worker/child/outlet.h. Neither needs a delegate.
-spec publish(membership(), Messages :: [term()]) -> ok | {error, {not_running, atom()}}.
publish({pg, Scope, Group}, Messages) ->
    if_running(Scope, fun() ->
        Members = pg:get_members(Scope, Group),
        lists:foreach(fun(Message) -> [Pid ! Message || Pid <- Members] end, Messages)
    end);
publish({pubsub, Name, Topic}, Messages) ->
    if_running(Name, fun() ->
        lists:foreach(fun(Message) ->
            supervisorring_elixir:call('Elixir.Phoenix.PubSub', broadcast, [Name, Topic, Message])
        end, Messages)
    end).

if_running(Name, Acquire) ->
    case whereis(Name) of
        undefined -> {error, {not_running, Name}};
        _ -> Acquire()
    end.

watch(Instance) -> monitor(process, Instance, [{tag, ?TAG}]).

loop(#delegate{target = Target} = Delegate) ->
    receive
        {?TAG, Instance, {attach, Role, Alias}} -> loop(add(Instance, Role, Alias, Delegate));
        {?TAG, Instance, detach} -> remove(Instance, normal, Delegate);
        {?TAG, _Monitor, process, Instance, Reason} -> remove(Instance, Reason, Delegate);
        {?TAG, Target, {moved, Successor}} -> pass_to(Successor, Delegate);
        {?TAG, Instance, {moved, _Successor}} -> release(Instance, none), loop(Delegate);
        Message ->
            Target ! Message,
            loop(Delegate)
    end.

add(Instance, Role, Alias, #delegate{instances = Instances, target = Target} = Delegate) ->
    Alias ! {Alias, attached},
    Monitor = case Instances of #{Instance := Known} -> Known; _ -> watch(Instance) end,
    Delegate#delegate{instances = Instances#{Instance => Monitor},
                      target = case Role of holder -> Instance; candidate -> Target end}.

%% The old instance detaches by way of its successor, so that nothing overtakes what it forwards.
pass_to(Successor, #delegate{target = Old, instances = Instances} = Delegate)
  when is_map_key(Successor, Instances) ->
    release(Old, Successor),
    receive {?TAG, Old, detach} -> ok
    after ?PATIENCE_MS -> ok
    end,
    remove(Old, {shutdown, handoff}, Delegate#delegate{target = Successor});
pass_to(_Successor, #delegate{target = Old} = Delegate) ->
    release(Old, none),
    remove(Old, {shutdown, handoff}, await_attach(Delegate)).

release(Instance, Successor) ->
    Instance ! {'$delegate_released', self(), Successor},
    ok.

await_attach(Delegate) ->
    receive {?TAG, Instance, {attach, _Role, Alias}} -> add(Instance, holder, Alias, Delegate)
    after ?PATIENCE_MS -> Delegate
    end.

remove(Instance, Reason, #delegate{instances = Instances, target = Target} = Delegate) ->
    case maps:take(Instance, Instances) of
        error ->
            loop(Delegate);
        {_, Rest} when map_size(Rest) =:= 0 ->
            finish(Reason, Delegate);
        {Monitor, Rest} ->
            demonitor(Monitor, [flush]),
            Next = case Instance of Target -> hd(maps:keys(Rest)); _ -> Target end,
            loop(Delegate#delegate{instances = Rest, target = Next})
    end.

%% The name is free before anybody sees this process end. An exit signal gives its callers the
%% child's reason without a second crash report.
finish(Reason, #delegate{membership = Membership}) ->
    _ = [global:unregister_name(Name)
         || {global, Name} <- [Membership], global:whereis_name(Name) =:= self()],
    exit(self(), Reason),
    ok.
