%% Finds a host, which is a connected member that runs a given supervisor, for a node that does not
%% run it. The last host that answered is cached for each supervisor.
%%
%% A host that has since stopped the supervisor forwards requests to a host of its own. Invariant: a
%% node has found its cached host after it last ran the supervisor, so forwarding has no cycles.
-module(supervisorring_discovery).

-export([is_enabled/0, cached/1, find/3, remember/2, forget/1, await/2]).

%% `any' stands for any member on a BEAM.
-type target() :: {supervisor, supervisorring:sup()} | any.
-export_type([target/0]).

-define(PROBE_MS, 5000).
-define(PAUSE_MS, 100).

-spec is_enabled() -> boolean().
is_enabled() ->
    supervisorring_member:is_here() orelse supervisorring_config:joins_connected()
        orelse supervisorring_job:is_job().

%% Returns the cached host, if it is still connected.
-spec cached(target()) -> [node()].
cached(Target) ->
    Host = persistent_term:get({?MODULE, Target}, none),
    [Host || lists:member(Host, nodes(connected))].

-spec remember(target(), node()) -> ok.
remember({supervisor, Sup} = Target, Host) ->
    persistent_term:put({?MODULE, Target}, Host),
    case supervisorring_member:runs(Sup) andalso not supervisorring_member:has_left() of
        true -> forget(Target);
        false -> ok
    end;
remember(any, _Host) ->
    ok.

-spec forget(target()) -> ok.
forget(Target) ->
    _ = persistent_term:erase({?MODULE, Target}),
    ok.

%% Probes the nodes concurrently and returns the first host, so a hung node does not delay it.
-spec find(target(), Except :: [term()], timeout()) -> {ok, node()} | none.
find(Target, Except, Timeout) ->
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    Left = fun() -> min(supervisorring_deadline:left(Deadline), ?PROBE_MS) end,
    case first_host(Target, peers() -- Except, Left()) of
        none ->
            Contacts = supervisorring_job:contacts(Left()) -- Except,
            first_host(Target, Contacts, Left());
        Found -> Found
    end.

peers() ->
    case supervisorring_member:is_here() of
        true -> [Node || Node <- supervisorring_ring:nodes(), lists:member(Node, nodes(connected))];
        false -> nodes(connected)
    end.

%% Late answers go to a process of its own, and not to the caller's mailbox.
first_host(_Target, [], _Ms) ->
    none;
first_host(Target, Nodes, Ms) ->
    {Pid, Monitor} = spawn_monitor(fun() ->
        Self = self(),
        _ = [spawn_link(fun() -> Self ! {is_host(Target, Node, Ms), Node} end) || Node <- Nodes],
        [receive {true, Host} -> exit({ok, Host}); {false, _} -> ok end || _ <- Nodes]
    end),
    receive
        {'DOWN', Monitor, process, _, {ok, Host}} -> {ok, Host};
        {'DOWN', Monitor, process, _, _} -> none
    after Ms ->
        demonitor(Monitor, [flush]),
        exit(Pid, kill),
        none
    end.

is_host(Target, Node, Ms) ->
    try
        case Target of
            any -> erpc:call(Node, erlang, whereis, [supervisorring_port], Ms);
            {supervisor, Sup} -> erpc:call(Node, supervisorring, definition, [Sup], Ms)
        end =/= undefined
    catch
        %% Legacy members lack the function, but may have taken the children of one that has left.
        error:{exception, undef, _} -> supervisorring_member:has_left();
        _:_ -> false
    end.

%% A client's first call may come before its cluster library has connected it. This waits for a
%% host, for five seconds at most.
-spec await(supervisorring:sup(), supervisorring_deadline:t()) -> ok.
await(Sup, Deadline) ->
    case not supervisorring_member:is_here() andalso cached({supervisor, Sup}) =:= [] andalso
             is_enabled() andalso supervisorring_settings:get(members) =:= [] of
        true ->
            supervisorring_job:start_distribution(),
            poll({supervisor, Sup}, min(Deadline, supervisorring_deadline:from_timeout(?PROBE_MS)));
        false ->
            ok
    end.

poll(Target, Until) ->
    Left = supervisorring_deadline:left(Until),
    case is_alive() andalso not supervisorring_member:is_here() andalso find(Target, [], Left) of
        {ok, Host} -> remember(Target, Host);
        none when Left > ?PAUSE_MS -> timer:sleep(?PAUSE_MS), poll(Target, Until);
        _ -> ok
    end.
