%% A node knows which cluster it is in. test/sim/meeting.h has all meetings of two groups.
-module(clusters_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [await_ready/1, call/3]).
-import(voters_kit, [status/2, has/2]).

-define(PRODUCTION, #{bootstrap => manual}).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [two_applications_keep_their_rings_and_share_a_client, a_copy_waits_for_its_bootstrap,
     a_restore_founds_the_cluster, a_restore_creates_the_tables,
     resume_lets_the_callers_in_after_an_interrupted_restore,
     a_legacy_node_only_suspends_the_voters, a_lone_cluster_of_0_10_stays_apart,
     two_applications_of_0_10_upgrade_and_roll_back, states_saved_beside_a_legacy_node_open].

two_applications_keep_their_rings_and_share_a_client(_Config) ->
    #{node := OrdersNode} = Orders = embedded_kit:start("a", [], #{}),
    #{node := WebNode} = Web = embedded_kit:boot("b", [Orders], #{bootstrap => manual}),
    server_kit:supervise(Web, [{name, carts}, {on_demand, tally_server}]),
    {0, Said} = command(WebNode, ["bootstrap"]),
    ?assert(has(Said, "alone")),

    Client = ring_cluster:start_client("client", [OrdersNode, WebNode]),
    Add = fun(Sup) -> in(Client, fun() -> supervisorring:call(Sup, 1, {add, 1}, 60000) end) end,
    ?assertEqual([1, 1, 2, 2], lists:map(Add, [pool, carts, pool, carts])),
    [?assertEqual({[Node], []}, {status(Member, members), status(Member, other_cluster)})
     || #{node := Node} = Member <- [Orders, Web]].

a_copy_waits_for_its_bootstrap(_Config) ->
    Original = founded("a", ?PRODUCTION),
    ?assertEqual(7, call(Original, 1, {add, 7})),
    stop(Original, "a"),
    "" = os:cmd(["cp -a ", ring_cluster:data_dir("a"), " ", ring_cluster:data_dir("b")]),

    #{node := Node} = Copy = embedded_kit:start("b", [], ?PRODUCTION),
    await_cause(Copy, "copies under new names.*check join.*ringnode bootstrap"),
    {0, _} = command(Node, ["bootstrap"]),
    ?assertEqual(7, call(Copy, 1, get)).

a_restore_founds_the_cluster(Config) -> restore_before_callers(?PRODUCTION, Config).

a_restore_creates_the_tables(Config) ->
    Url = postgres_kit:url(postgres_kit:start("restored")),
    restore_before_callers((?PRODUCTION)#{store => Url}, Config).

restore_before_callers(Env, Config) ->
    [#{node := Node} = First, Second] = two_that_wait(Env),
    Ids = lists:seq(1, 30),
    Test = self(),
    Add = fun(Id) ->
        Test ! {Id, in(Second, fun() -> supervisorring:call(pool, Id, {add, 1}, 100000) end)}
    end,
    [spawn_link(fun() -> Add(Id) end) || Id <- Ids],

    embedded_kit:restore(First, [0 | Ids], 1000, [], Config),
    ?assertEqual([1001], lists:usort([receive {Id, Count} -> Count end || Id <- Ids])),

    {10, Said} = command(Node, ["restore", embedded_kit:backup_file(Config)]),
    ?assert(has(Said, "30 states that differ") andalso has(Said, "\n7 of pool differs")),
    ?assertNot(has(Said, "\n0 of pool differs")).

resume_lets_the_callers_in_after_an_interrupted_restore(_Config) ->
    [First, #{node := Node} = Second] = two_that_wait(?PRODUCTION),
    eventually(fun() -> in(First, fun() -> supervisorring:store({restore, found}) end) end, ok),
    stop(First, "a"),
    Again = embedded_kit:start("a", [Second], ?PRODUCTION),
    [await_cause(Member, "a restore has founded.*ringnode resume") || Member <- [Again, Second]],

    {0, _} = command(Node, ["resume"]),
    lists:foreach(fun embedded_kit:await_ready/1, [Again, Second]),
    ?assertEqual(1, call(Again, 1, {add, 1})).

a_legacy_node_only_suspends_the_voters(_Config) ->
    [#{node := Node} = First | _] = Members = embedded_kit:ring(["a", "b", "c"], #{}),
    [server_kit:supervise(Member, [{name, plain}]) || Member <- Members],
    lists:foreach(fun embedded_kit:await_ready/1, Members),
    ?assertEqual(1, call(First, 1, {add, 1})),
    Identity = fun(Member) -> {status(Member, cluster), status(Member, voters)} end,
    eventually(fun() -> length(status(First, voters)) end, 3),
    Before = Identity(First),

    Legacy = ring_cluster:start_legacy("legacy1", [Node]),
    [await_cause(Each, "legacy node is up.*Stop the legacy nodes.*keep_all") || Each <- Members],
    ?assertMatch({'EXIT', _},
                 in(First, fun() -> catch supervisorring:call(pool, 1, {add, 0}, 1000) end)),
    Newcomer = embedded_kit:start("d", Members, #{}),
    await_cause(Newcomer, "gets no vote while a legacy node is up"),
    ?assertEqual([Before], lists:usort(lists:map(Identity, Members))),

    stop(Newcomer, "d"),
    ring_cluster:stop_beam(Legacy),
    lists:foreach(fun embedded_kit:await_ready/1, Members),
    ?assertEqual(1, call(First, 1, get)),
    ?assertEqual(Before, Identity(First)).

%% Its files have no lineage.
a_lone_cluster_of_0_10_stays_apart(_Config) ->
    store_kit:copy_fixture("release-0.10/data", "store1"),
    Younger = founded("a", ?PRODUCTION),
    ?assertEqual(5, call(Younger, 1, {add, 5})),
    #{node := Node} = Older = embedded_kit:start("store1", [Younger], ?PRODUCTION),
    eventually(fun() -> status(Younger, other_cluster) end, [Node]),
    ?assertEqual({5, 0}, {call(Younger, 1, get), call(Older, 1, get)}).

two_applications_of_0_10_upgrade_and_roll_back(_Config) ->
    release_kit:with_last(fun(Last) ->
        Start = fun(Root, {Name, Sup}, Others) ->
            Member = release_kit:boot(Root, Name, Others, ?PRODUCTION),
            server_kit:supervise(Member, [{name, Sup}, {on_demand, tally_server}]),
            Member
        end,
        Plan = [{"a", pool}, {"b", pool}, {"c", carts}],
        [#{node := Node} | _] = Old =
            lists:foldl(fun(Each, Others) -> Others ++ [Start(Last, Each, Others)] end, [], Plan),
        dropin_kit:await_up(Old),
        {0, _} = command(Node, ["bootstrap"]),

        Replace = fun({Count, {Root, {Name, _} = Each}}, [Member | Others]) ->
            lists:foreach(fun embedded_kit:await_ready/1, [Member | Others]),
            ?assertEqual(Count, call(Member, 1, {add, 1})),
            stop(Member, Name),
            Others ++ [Start(Root, Each, Others)]
        end,
        Steps = [{Root, Each} || Root <- [ring_cluster:root(), Last], Each <- Plan],
        dropin_kit:await_up(lists:foldl(Replace, Old, lists:enumerate(Steps)))
    end).

%% The upgrade step sets `keep_all' first. Without that, the state waits on the disk.
states_saved_beside_a_legacy_node_open(_Config) ->
    release_kit:with_last(fun(Last) ->
        #{node := LegacyNode} = Legacy = ring_cluster:start_legacy("legacy1"),
        Ids = lists:seq(1, 12),
        Start = fun(Root, Env) ->
            Member = release_kit:boot(Root, "a", [], Env#{join => [LegacyNode]}),
            server_kit:supervise(Member, [{name, saving},
                                          {children, [saving_child:spec(Id) || Id <- Ids]}]),
            Joined = fun() -> {status(Member, guarantees), length(status(Member, up))} end,
            eventually(Joined, {older, 2}),
            Member
        end,
        Increment = fun(Member, Id) ->
            in(Member, fun() -> supervisorring:call(saving, Id, increment, 60000) end)
        end,

        #{node := Node} = Old = Start(Last, #{}),
        IsHere = fun(Id) -> supervisorring:find(saving, Id) =:= Node end,
        [Id | _] = in(Old, fun() -> lists:filter(IsHere, Ids) end),
        ?assertEqual(1, Increment(Old, Id)),
        stop(Old, "a"),

        KeepsAll = Start(ring_cluster:root(), #{partitions => keep_all}),
        ?assertEqual(2, Increment(KeepsAll, Id)),
        stop(KeepsAll, "a"),

        Unset = Start(ring_cluster:root(), #{}),
        await_cause(Unset, "nothing is saved while a legacy node is up"),
        ring_cluster:stop_beam(Legacy),
        eventually(fun() -> status(Unset, up) end, [Node]),
        {0, _} = command(Node, ["bootstrap"]),
        ?assertEqual(3, Increment(Unset, Id))
    end).

founded(Name, Env) ->
    #{node := Node} = Member = embedded_kit:start(Name, [], Env),
    {0, _} = command(Node, ["bootstrap"]),
    await_ready(Member),
    Member.

two_that_wait(Env) ->
    First = embedded_kit:start("a", [], Env),
    Members = [First, embedded_kit:start("b", [First], Env)],
    dropin_kit:await_up(Members),
    [await_cause(Member, "no cluster has been founded") || Member <- Members],
    Members.

await_cause(Member, Pattern) ->
    eventually(fun() -> has(status(Member, unavailable), Pattern) end, true).

stop(Member, Name) ->
    ring_cluster:stop_beam(Member),
    store_kit:await_end([Name]).
