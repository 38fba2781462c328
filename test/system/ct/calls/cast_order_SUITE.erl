%% One caller's casts and calls keep their order while the child restarts, moves or changes owners.
%% This module is also the child, which keeps the casts that it gets.
-module(cast_order_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

-define(MS, 20000).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_client_casts_to_a_child_that_restarts, a_call_follows_its_cast_when_a_move_begins,
     a_call_by_the_old_instance_follows_its_cast,
     the_owner_changes_while_the_child_is_down, the_owner_changes_twice,
     the_child_crashes_in_its_handoff, held_casts_outlive_their_caller_and_their_owner,
     a_cpp_client_casts_to_a_child_that_restarts, a_cpp_client_casts_during_a_passivation].

%% Each cast waited in a process of its own, as it did for a child on a C node.
a_client_casts_to_a_child_that_restarts(_Config) ->
    [#{node := Member} = Beam] = shortcut_kit:ring(["a"]),
    in(Beam, fun() -> start_journal(1) end),

    in(ring_cluster:start_client("client", [Member]), fun() ->
        register(?MODULE, self()),
        ok = erpc:call(Member, persistent_term, put, [?MODULE, {?MODULE, node()}]),
        exit(supervisorring:whereis(listed, 1), kill),
        Starting = receive {starting, Pid} -> Pid end,

        %% No cast waits for the start, which would take 5 s each.
        Lines = lists:seq(1, 20),
        promptness:within(?MS, fun() -> [supervisorring:cast(listed, 1, N) || N <- Lines] end),
        Starting ! go,
        ?assertEqual(Lines, supervisorring:call(listed, 1, lines, ?MS))
    end).

%% The gate held the cast, and the call went straight to the instance that it had lent. Here the
%% suspended location cache keeps the caller from hearing of the move.
a_call_follows_its_cast_when_a_move_begins(_Config) ->
    [Caller, #{node := Owner}] = shortcut_kit:ring(["a", "b"]),
    in(Caller, fun() ->
        [Id] = shortcut_kit:ids_at(listed, Owner, 1),
        Pid = start_journal(Id),
        Lines = fun() -> supervisorring:call(listed, Id, lines, ?MS) end,
        eventually(fun() -> {Lines(), supervisorring_places:pid({listed, Id})} end, {[], Pid}),

        ok = sys:suspend(supervisorring_places),
        ok = erpc:call(Owner, supervisorring, drain, []),
        Gate = {supervisorring_gate, Owner},
        eventually(fun() -> gen_server:call(Gate, {way, {listed, Id}, nobody}) end, hold),
        supervisorring:cast(listed, Id, first),
        ?assertEqual([first], Lines()),

        ok = sys:resume(supervisorring_places),
        eventually(fun() -> node(supervisorring:whereis(listed, Id)) end, node()),
        ?assertEqual([first], Lines())
    end).

%% The cast was still on its way to the BEAM when the call arrived there through the instance that
%% the client had cached. `Old' passes calls on, as an instance on a C node does after its handoff.
a_call_by_the_old_instance_follows_its_cast(_Config) ->
    [#{node := Member} = Beam] = shortcut_kit:ring(["a"]),
    Child = in(Beam, fun() -> start_journal(1) end),
    Old = in(ring_cluster:start_client("old", [Member]), fun() ->
        true = net_kernel:connect_node(Member),
        spawn(fun() -> receive Call -> Child ! Call, timer:sleep(infinity) end end)
    end),

    in(ring_cluster:start_client("far", [Member], ["-epmd_module", "slow_wire"]), fun() ->
        ?assertEqual(Child, supervisorring:whereis(listed, 1)),
        supervisorring_places:changed({listed, 1}, ok),
        supervisorring_places:learn({listed, 1}, {pid, Old}),
        eventually(fun() -> supervisorring_places:pid({listed, 1}) end, Old),

        slow_wire:set_round_trips([{Member, 400}]),
        supervisorring:cast(listed, 1, first, [{wait, false}]),
        ?assertEqual([first], supervisorring:call(listed, 1, lines, ?MS))
    end).

%% A cast waited at the old owner, and the caller's next request went straight to the new one.
the_owner_changes_while_the_child_is_down(_Config) ->
    [Caller, #{node := Owner}] = ring(["a", "b"], [{on_crash_loop, backoff}]),
    in(Caller, fun() ->
        Id = break_child_at(Owner, [Owner]),
        Callers = cast_first(Id),

        suspend_gate(Owner),
        ok = erpc:call(Owner, supervisorring, drain, []),
        await_running(Id, node()),
        assert_order(Callers, Owner)
    end).

%% The casts are no longer at the gate that has accepted them.
the_owner_changes_twice(_Config) ->
    [Caller, #{node := Owner}] = ring(["a", "b"], [{on_crash_loop, backoff}]),
    in(Caller, fun() ->
        Id = break_child_at(Owner, [Owner, node()]),
        Callers = cast_first(Id),
        ok = erpc:call(Owner, supervisorring, drain, []),
        HeldHere = fun() -> gen_server:call(supervisorring_gate, held_casts) end,
        eventually(HeldHere, #{{journals, Id} => length(Callers)}),

        suspend_gate(node()),
        erpc:call(Owner, persistent_term, erase, [?MODULE]),
        ok = erpc:call(Owner, supervisorring, undrain, []),
        await_running(Id, Owner),
        assert_order(Callers, node())
    end).

%% The gate held the casts for the handoff, and had no successor to send them to.
the_child_crashes_in_its_handoff(_Config) ->
    [Caller, #{node := Owner}] = ring(["a", "b"], [{on_crash_loop, backoff}]),
    in(Caller, fun() ->
        [Id] = shortcut_kit:ids_at(journals, Owner, 1),
        Old = start_journal(journals, Id),
        erpc:multicall([Owner, node()], persistent_term, put, [{?MODULE, migrate}, self()]),
        ok = erpc:call(Owner, supervisorring, drain, []),
        Migrating = receive {migrating, Runner} -> Runner after ?MS -> error(no_handoff) end,
        Callers = cast_first(Id),

        erpc:call(Owner, persistent_term, put, [?MODULE, broken]),
        [exit(Pid, kill) || Pid <- [Old, Migrating]],
        await_running(Id, node()),
        suspend_gate(Owner),
        assert_order(Callers, Owner)
    end).

held_casts_outlive_their_caller_and_their_owner(_Config) ->
    [Last, #{node := Owner} = Second, Caller] = ring(["a", "b", "c"], [{on_crash_loop, backoff}]),
    Id = in(Caller, fun() ->
        Broken = break_child_at(Owner, [node() | nodes()]),
        [supervisorring:cast(journals, Broken, Line) || Line <- [1, 2, 3]],
        Broken
    end),

    [in(Member, fun() -> ok = application:stop(supervisorring) end) || Member <- [Caller, Second]],
    in(Last, fun() ->
        persistent_term:erase(?MODULE),
        eventually(fun() -> catch supervisorring:call(journals, Id, lines) end, [1, 2, 3])
    end).

%% Its cast failed with `noproc' if the start took over two seconds.
a_cpp_client_casts_to_a_child_that_restarts(_Config) ->
    [Member] = shortcut_kit:ring(["a"]),
    in(Member, fun() ->
        Child = start_journal(1),
        Client = cpp_client:open([node()]),
        persistent_term:put(?MODULE, self()),
        exit(Child, kill),
        receive {starting, Starting} -> erlang:send_after(3000, Starting, go) end,

        [?assertEqual(ok, cpp_client:ask(Client, {cast, listed, 1, Line})) || Line <- [1, 2]],
        ?assertEqual([1, 2], cpp_client:ask(Client, {call, listed, 1, lines}))
    end).

%% The gate accepted its cast, which its next request could overtake at another owner.
a_cpp_client_casts_during_a_passivation(_Config) ->
    [Member] = ring(["a"], [{on_demand, ?MODULE}, {passivate_after, 50}]),
    in(Member, fun() ->
        Client = cpp_client:open([node()]),
        ok = cpp_client:ask(Client, {cast, journals, 1, 1}),
        supervisorring:call(journals, 1, {linger, self()}),
        receive {terminating, Server} -> erlang:send_after(300, Server, go) end,

        ok = cpp_client:ask(Client, {cast, journals, 1, 2}),
        ?assertEqual(#{}, gen_server:call(supervisorring_gate, held_casts)),
        ?assertEqual([1, 2], cpp_client:ask(Client, {call, journals, 1, lines}))
    end).

%% Helpers

ring(Names, Options) ->
    Members = dropin_kit:members(Names),
    [server_kit:supervise(Member, [{name, journals} | Options]) || Member <- Members],
    [server_kit:await_owners(Member, journals, Names) || Member <- Members],
    Members.

%% Returns the id of a child of that owner that is down, and cannot start on these nodes.
break_child_at(Owner, Nodes) ->
    [Id] = shortcut_kit:ids_at(journals, Owner, 1),
    Pid = start_journal(journals, Id),
    erpc:multicall(Nodes, persistent_term, put, [?MODULE, broken]),
    exit(Pid, kill),
    eventually(fun() -> catch supervisorring:call(journals, Id, lines) end,
               {'EXIT', {{backoff, broken}, {supervisorring, call, [journals, Id, lines, 5000]}}}),
    Id.

await_running(Id, Node) ->
    eventually(fun() -> map_get(here, erpc:call(Node, supervisorring, explain, [journals, Id])) end,
               running).

%% It then passes no cast on.
suspend_gate(Node) -> ok = sys:suspend({supervisorring_gate, Node}).

%% Returns one caller for each kind of request, which has made a cast and waits for `go'.
cast_first(Id) ->
    Test = self(),
    Cast = fun(Line, Options) -> supervisorring:cast(journals, Id, {self(), Line}, Options) end,
    Via = {via, supervisorring, {journals, Id}},
    Seconds = [{[], fun() -> ok end},
               {[second], fun() -> Cast(second, []) end},
               {[second], fun() -> Cast(second, [{wait, false}]) end},
               {[second], fun() -> gen_server:cast(Via, {self(), second}) end}],
    Run = fun(Second) ->
        Cast(first, []),
        Test ! {self(), has_cast},
        receive go -> Second() end,
        Lines = supervisorring:call(journals, Id, lines, ?MS),
        Test ! {self(), [Line || {Caller, Line} <- Lines, Caller =:= self()]}
    end,
    Callers = [{spawn_link(fun() -> Run(Second) end), [first | More]} || {More, Second} <- Seconds],
    [receive {Pid, has_cast} -> {Pid, Lines} end || {Pid, Lines} <- Callers].

%% The callers get a head start on the gate that holds their casts.
assert_order(Callers, GateNode) ->
    [Pid ! go || {Pid, _} <- Callers],
    {ok, _} = timer:apply_after(300, sys, resume, [{supervisorring_gate, GateNode}]),
    ?assertEqual(Callers, [receive {Pid, Lines} -> {Pid, Lines} end || {Pid, _} <- Callers]).

start_journal(Id) -> start_journal(listed, Id).

start_journal(Sup, Id) ->
    {ok, Pid} = supervisorring:start_child(Sup, #{id => Id, start => {?MODULE, start_link, []}}),
    Pid.

%% The child, or the server on demand

start_link() -> gen_server:start_link(?MODULE, [], []).

migrate(_Old, _New) ->
    case persistent_term:get({?MODULE, migrate}, nobody) of
        nobody -> ok;
        Observer -> Observer ! {migrating, self()}, timer:sleep(infinity)
    end.

init(_Id) ->
    case persistent_term:get(?MODULE, nobody) of
        nobody -> {ok, []};
        broken -> {stop, broken};
        Observer -> Observer ! {starting, self()}, receive go -> {ok, []} end
    end.

handle_call(lines, _From, Lines) -> {reply, Lines, Lines};
handle_call({linger, Observer}, _From, Lines) -> put(observer, Observer), {reply, ok, Lines};
handle_call({swap, New}, _From, Lines) -> {reply, Lines, New}.

handle_cast(Line, Lines) -> {noreply, Lines ++ [Line]}.

terminate(_Reason, _Lines) ->
    case get(observer) of
        undefined -> ok;
        Observer -> Observer ! {terminating, self()}, receive go -> ok end
    end.
