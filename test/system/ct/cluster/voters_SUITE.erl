%% The voters and the identity of a cluster, with the README's configuration. `make deploys' has the
%% replacements under load.
-module(voters_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1, command/2, data_dir/1]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [ring/2, start/3, await_ready/1, call/3]).
-import(voters_kit, [await_log/2, begin_start/3, has/2, status/2, stop/1]).

-define(README, #{join => connected, partitions => quorum, cluster_size => 3}).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [a_lost_quorum_is_explained_and_forced_through_a_new_node,
     a_moved_directory_votes_and_its_copy_does_not, the_older_cluster_keeps_its_states,
     empty_nodes_wait_for_the_bootstrap, a_lone_node_keeps_its_data_under_a_new_name,
     a_c_node_names_the_cause_to_its_callers, displaced_states_are_restored,
     epochs_exceed_those_of_the_younger_cluster, a_restored_cluster_stays_apart,
     an_empty_cluster_joins_a_restored_one].

a_lost_quorum_is_explained_and_forced_through_a_new_node(_Config) ->
    [A, B, C] = ring(["a", "b", "c"], ?README),
    5 = call(C, 1, {add, 5}),
    lists:foreach(fun ring_cluster:stop_beam/1, [A, B]),
    D = begin_start("d", [C], ?README),
    #{node := Last} = E = begin_start("e", [C, D], ?README),
    [await_cause(Member, "1 of 3 voters is up.*remove --force") || Member <- [C, D, E]],
    await_log(E, "no call is served: 1 of 3 voters is up"),
    [?assertMatch({0, _}, command(Last, ["remove", "--force", atom_to_list(Node)]))
     || #{node := Node} <- [A, B]],
    await_ready(E),
    ?assertEqual(6, call(E, 1, {add, 1})).

a_moved_directory_votes_and_its_copy_does_not(_Config) ->
    [A | _] = Old = ring(["a", "b", "c"], ?README),
    5 = call(A, 1, {add, 5}),
    lists:foreach(fun voters_kit:stop/1, Old),
    [ok = file:rename(data_dir(From), data_dir(To)) || {From, To} <- [{"a", "x"}, {"b", "z"}]],
    "" = os:cmd(lists:concat(["cp -a '", data_dir("x"), "' '", data_dir("y"), "'"])),
    X = begin_start("x", [], ?README),
    Y = begin_start("y", [X], ?README),
    eventually(fun() -> length(status(Y, up)) end, 2),
    await_cause(Y, "1 of 3 voters is up"),
    Z = begin_start("z", [X, Y], ?README),
    server_kit:await_owners(Z, pool, ["x", "y", "z"]),
    ?assertEqual(6, call(Y, 1, {add, 1})),
    Names = [Node || #{node := Node} <- [X, Y, Z]],
    eventually(fun() -> {status(X, voters), status(X, members)} end, {Names, Names}),
    ?assertMatch({0, _}, command(hd(Names), ["remove", atom_to_list(node_name("c"))])).

the_older_cluster_keeps_its_states(_Config) ->
    [#{node := Node} = Old, _] = ring(["x", "y"], ?README),
    [1000 = call(Old, Id, {add, 1000}) || Id <- [1, 2]],
    [New | _] = Younger = ring(["a", "b", "c"], ?README),
    [Id = call(New, Id, {add, Id}) || Id <- [1, 2, 3]],
    true = in(New, fun() -> net_kernel:connect_node(Node) end),
    [eventually(fun() -> status(Each, cluster) end, status(Old, cluster))
     || Each <- Younger],
    server_kit:await_owners(New, pool, ["a", "b", "c", "x", "y"]),
    Values = fun() -> [call(New, Id, get) || Id <- [1, 2, 3]] end,
    ?assertEqual([1000, 1000, 3], Values()),
    await_log(Old, "another cluster has also held 2 states"),
    ?assert(has(ring_cluster:status(Node), "DISPLACED")),
    {0, List} = command(Node, ["displaced"]),
    ?assert(has(List, "pool 1: .*count => 1.*\npool 2: .*\ndisplaced states found: 2")),
    ?assertMatch({0, _}, command(Node, ["displaced", "--swap", "pool", "2"])),
    eventually(Values, [1000, 2, 3]),
    ?assertMatch({1, _}, command(Node, ["displaced", "--drop", "pool", "3"])),
    {0, Dropped} = command(Node, ["displaced", "--drop"]),
    ?assert(has(Dropped, "pool 2: .*count => 1000")),
    ?assertEqual({false, [1000, 2, 3]}, {status(Old, displaced), Values()}).

epochs_exceed_those_of_the_younger_cluster(_Config) ->
    Ids = lists:seq(1, 12),
    Found = fun(Name, Above) ->
        Member = embedded_kit:boot(Name, [], (?README)#{cluster_size := 1}),
        server_kit:supervise(Member, [{name, pool}]),
        await_ready(Member),
        Reserve = fun() -> supervisorring:store({reserve, Above}) end,
        eventually(fun() -> in(Member, Reserve) end, ok),
        [{ok, _} = in(Member, fun() -> supervisorring:start_child(pool, saving_child:spec(Id)) end)
         || Id <- Ids],
        Member
    end,
    Epochs = fun(Member) -> [call(Member, Id, epoch) || Id <- Ids] end,
    #{node := Node} = Old = Found("x", 0),
    New = Found("a", 1000000),
    ?assert(lists:max(Epochs(Old)) < lists:min(Epochs(New))),
    Highest = lists:max(Epochs(New)),

    true = in(New, fun() -> net_kernel:connect_node(Node) end),
    server_kit:await_owners(New, pool, ["a", "x"]),
    eventually(fun() -> [Epoch || Epoch <- Epochs(Old), Epoch =< Highest] end, []).

%% A staging node with production's cookie brought its own states in, and paused the timers.
a_restored_cluster_stays_apart(Config) ->
    Env = (?README)#{cluster_size := 1},
    [#{node := Node} = Staging] = ring(["s"], Env),
    embedded_kit:restore(Staging, [1, 2], 1000, ["--paused"], Config),
    [Production] = ring(["a"], Env),
    5 = call(Production, 1, {add, 5}),

    true = in(Production, fun() -> net_kernel:connect_node(Node) end),
    await_log(Production, "The two share no data"),
    ?assert(has(ring_cluster:status(node_name("a")),
                "in the newer of two clusters. It began at 20.*no data with s@.*another cookie")),
    ?assertEqual([6, 1], [call(Production, Id, {add, 1}) || Id <- [1, 2]]),
    ?assertEqual([1001, 1001], [call(Staging, Id, {add, 1}) || Id <- [1, 2]]),
    ?assertNot(has(ring_cluster:status(node_name("a")), "PAUSED")),

    ?assertMatch({0, _},
                 command(Node, ["backup", embedded_kit:backup_file(Config), "--no-strict"])),
    ?assert(abs(status(Staging, last_backup) - os:system_time(second)) < 60).

an_empty_cluster_joins_a_restored_one(Config) ->
    Env = (?README)#{cluster_size := 1},
    [Empty] = ring(["e"], Env),
    [#{node := Node} = Restored] = ring(["r"], Env),
    embedded_kit:restore(Restored, [1], 1000, [], Config),

    true = in(Empty, fun() -> net_kernel:connect_node(Node) end),
    server_kit:await_owners(Empty, pool, ["e", "r"]),
    ?assertEqual(1000, call(Empty, 1, get)).

displaced_states_are_restored(_Config) ->
    [#{node := Node} = Lone] = ring(["a"], (?README)#{cluster_size := 1}),
    ?assertMatch({0, _}, command(Node, ["restore", store_kit:fixture("displaced-1")])),
    ?assertMatch({0, _}, command(Node, ["displaced", "--swap"])),
    ?assertEqual([1, 2, 3], [call(Lone, Id, get) || Id <- [1, 2, 3]]).

empty_nodes_wait_for_the_bootstrap(_Config) ->
    Env = (?README)#{bootstrap => manual},
    A = begin_start("a", [], Env),
    await_cause(A, "1 of 3 nodes is up.*connect 1 more or set cluster_size"),
    #{node := Node} = B = begin_start("b", [A], Env),
    await_cause(B, "run ringnode bootstrap"),
    await_cause(B, "RELEASE_COOKIE.*before the @.*bootstrap"),
    ?assertMatch({0, _}, command(Node, ["bootstrap"])),
    ?assertEqual(1, call(A, 1, {add, 1})),
    %% Where discovery lists only ready nodes, the first one finds nobody.
    Lone = begin_start("c", [], Env),
    await_cause(Lone, "1 of 3 nodes is up.*only ready nodes.*ringnode bootstrap"),
    ok = in(Lone, fun 'Elixir.Supervisorring':bootstrap/0),
    await_ready(Lone),
    ?assertEqual(1, call(start("d", [Lone], Env), 1, {add, 1})).

a_lone_node_keeps_its_data_under_a_new_name(_Config) ->
    [begin
         Env = #{partitions => Policy, data_dir => data_dir(Old)},
         [First] = ring([Old], Env),
         5 = call(First, 1, {add, 5}),
         stop(First),
         ?assertEqual(6, call(start(New, [], Env), 1, {add, 1}))
     end || {Policy, Old, New} <- [{keep_all, "a", "b"}, {quorum, "c", "d"}]].

a_c_node_names_the_cause_to_its_callers(Config) ->
    A = begin_start("a", [], (?README)#{bootstrap => manual}),
    #{node := Node} = server_kit:c_node("x", ["a"], [pool], ["--partitions", "quorum"],
                                        server_kit:init_per_suite(Config)),
    await_cause(#{node => Node}, "run ringnode bootstrap"),
    Call = fun(Ms) ->
        in(A, fun() -> catch erpc:call(Node, supervisorring, call, [pool, 1, {add, 1}, Ms]) end)
    end,
    {'EXIT', {exception, {timeout, {supervisorring, call, [_, _, _, Options]}}}} = Call(300),
    ?assert(has(proplists:get_value(unavailable, Options), "run ringnode bootstrap")),
    ?assertMatch({0, _}, command(Node, ["bootstrap"])),
    ?assertEqual(1, Call(15000)).

await_cause(#{node := Node}, Pattern) ->
    eventually(fun() ->
        {Status, Text} = command(Node, ["ready"]),
        Status =/= 0 andalso has(Text, Pattern) orelse Text
    end, true),
    ?assert(has(ring_cluster:status(Node), "NO CALL IS SERVED: .*" ++ Pattern)).
