%% Releases without settings save nothing until their cluster is founded, and say how to found it.
%% test/sim/clusters/supervision/member/founding_test.cpp has the voters of such a cluster.
-module(founding_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [await_ready/1, call/3]).
-import(voters_kit, [status/2, has/2]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [connected_nodes_are_founded_by_one_command, a_release_needs_its_data_dir,
     a_child_that_restores_waits_for_the_founding, missing_tables_need_the_command,
     bootstrap_auto_needs_the_data_dir_too, an_early_bootstrap_says_what_to_wait_for,
     a_missing_store_is_named,
     a_killed_node_keeps_its_dynamic_children, a_minority_says_that_it_removes_nobody].

connected_nodes_are_founded_by_one_command(_Config) ->
    Boot = fun(Name, Earlier) -> Earlier ++ [release(Name, Earlier, #{})] end,
    [#{node := Node} | _] = Members = lists:foldl(Boot, [], ["a", "b", "c"]),
    lists:foreach(fun embedded_kit:supervise/1, Members),
    dropin_kit:await_up(Members),
    [begin
         ?assert(has(refusal(Member), "run ringnode bootstrap --name " ++ atom_to_list(Own))),
         ?assertNotMatch({0, _}, command(Own, ["ready"]))
     end || #{node := Own} = Member <- Members],
    eventually(fun() -> dropin_kit:lines(hd(Members), "ringnode bootstrap") =/= [] end, true),
    ?assertMatch({1, _}, restore(Node)),

    {0, Said} = command(Node, ["bootstrap"]),
    ?assert(has(Said, "founds a cluster with b.*c")),
    lists:foreach(fun embedded_kit:await_ready/1, Members),
    [eventually(fun() -> has(ring_cluster:status(Own), "health: ok") end, true)
     || #{node := Own} <- Members],
    ?assertEqual([1, 2, 3], [call(Member, invoice, {add, 1}) || Member <- Members]),
    ?assertEqual(3, length(status(hd(Members), voters))).

a_release_needs_its_data_dir(_Config) ->
    #{node := Node} = Member = release("a", [], #{data_dir => nil}),
    embedded_kit:supervise(Member),
    ?assert(has(refusal(Member), "set data_dir .* and then run ringnode bootstrap")),
    {error, Text} = in(Member, fun supervisorring:bootstrap/0),
    ?assert(io_lib:printable_list(Text) andalso has(Text, "set data_dir")),
    ?assertNotMatch({0, _}, command(Node, ["bootstrap"])),
    ?assertEqual([], status(Member, voters)).

bootstrap_auto_needs_the_data_dir_too(_Config) ->
    Member = release("a", [], #{data_dir => nil, bootstrap => auto}),
    embedded_kit:supervise(Member),
    ?assert(has(refusal(Member), "set data_dir")).

an_early_bootstrap_says_what_to_wait_for(_Config) ->
    {error, Text} = in(release("a", [], #{join => connected}), fun supervisorring:bootstrap/0),
    ?assert(has(Text, "until it has started its first supervisor")).

a_missing_store_is_named(_Config) ->
    #{node := Node} = First = release("a", [], #{}),
    embedded_kit:supervise(First),
    {0, Said} = command(Node, ["bootstrap"]),
    ?assert(has(Said, "founds a cluster alone")),
    ?assertEqual(1, call(First, invoice, {add, 1})),
    ring_cluster:stop_beam(First),
    store_kit:await_end(["a"]),

    Files = filelib:wildcard(ring_cluster:data_dir("a") ++ "/states.db*"),
    [ok = file:delete(File) || File <- Files],
    Again = release("a", [], #{}),
    embedded_kit:supervise(Again),
    ?assert(has(refusal(Again), "states.db is missing")).

%% Its failures use up no restart, or the node would be gone before its operator could found it.
a_child_that_restores_waits_for_the_founding(_Config) ->
    #{node := Node} = Member = release("a", [], #{}),
    server_kit:supervise(Member, [{name, plain}]),
    await_ready(Member),
    server_kit:supervise(Member, [{name, saving}, {max_restarts, 0},
                                  {children, [saving_child:spec(static)]}]),
    {error, Reason} =
        in(Member, fun() -> supervisorring:start_child(plain, saving_child:spec(dynamic)) end),
    ?assert(has(io_lib:format("~0tp", [Reason]), "run ringnode bootstrap")),
    ?assertNotMatch({0, _}, command(Node, ["ready"])),

    ok = in(Member, fun supervisorring:bootstrap/0),
    await_ready(Member),
    ?assertEqual(1, in(Member, fun() -> supervisorring:call(saving, static, increment, ?MS) end)).

missing_tables_need_the_command(_Config) ->
    Env = #{store => postgres_kit:url(postgres_kit:start("founding")), data_dir => nil},
    #{node := Node} = First = release("a", [], Env),
    embedded_kit:supervise(First),
    eventually(fun() -> has(status(First, unavailable), "no tables.*ringnode bootstrap") end, true),
    ?assertMatch({0, _}, command(Node, ["bootstrap"])),
    await_ready(First),
    ?assertEqual(1, call(First, invoice, {add, 1})),
    ring_cluster:stop_beam(First),

    Next = release("b", [], Env),
    embedded_kit:supervise(Next),
    await_ready(Next),
    ?assertEqual(2, call(Next, invoice, {add, 1})).

%% They were acknowledged from memory.
a_killed_node_keeps_its_dynamic_children(_Config) ->
    Ids = lists:seq(1, 20),
    First = release("a", [], #{}),
    server_kit:supervise(First, [{name, plain}]),
    catch in(First, fun() ->
        Kill = ["kill -KILL ", ring_cluster:program_pid(), " ", os:getpid()],
        Shell = open_port({spawn, lists:flatten(["sh -c 'read line; ", Kill, "'"])}, []),
        Spec = #{start => {gen_event, start_link, []}},
        [{ok, _} = supervisorring:start_child(plain, Spec#{id => Id}) || Id <- Ids],
        port_command(Shell, "\n"),
        timer:sleep(infinity)
    end),
    store_kit:await_end(["a"]),

    Again = release("a", [], #{}),
    server_kit:supervise(Again, [{name, plain}]),
    Running = fun() ->
        lists:sort([Id || {Id, _, _, _} <- supervisorring:which_children(plain)])
    end,
    eventually:eventually(Again, Running, Ids).

%% Without the setting `partitions', a removal that the ring refused was answered with `ok'.
a_minority_says_that_it_removes_nobody(_Config) ->
    Boot = fun(Name, Earlier) -> Earlier ++ [release(Name, Earlier, #{})] end,
    [#{node := Node} = Survivor | Lost] = Members = lists:foldl(Boot, [], ["a", "b", "c"]),
    lists:foreach(fun embedded_kit:supervise/1, Members),
    dropin_kit:await_up(Members),
    {0, _} = command(Node, ["bootstrap"]),
    [eventually(fun() -> length(status(Member, voters)) end, 3) || Member <- Members],
    ring_cluster:kill_together(Lost),
    eventually(fun() -> has(ring_cluster:status(Node), "1 of 3 voters is up") end, true),

    [First, Second] = [atom_to_list(Each) || #{node := Each} <- Lost],
    ?assertMatch({error, {minority, [Node], _}},
                 in(Survivor, fun() -> 'Elixir.NanoRing':del_node(list_to_atom(First)) end)),
    {1, Refusal} = command(Node, ["remove", First]),
    ?assert(has(Refusal, "remove them with --force")),
    {0, Warning} = command(Node, ["remove", "--force", "--timeout", "3s", First]),
    ?assert(has(Warning, "is still a voter.*each voter that is gone for good")),
    {0, _} = command(Node, ["remove", "--force", Second]),
    ?assertEqual(1, call(Survivor, invoice, {add, 1})).

release(Name, Connected, Env) ->
    Root = ring_cluster:data_dir(Name) ++ "-release",
    ok = filelib:ensure_path(Root),
    Beam = ring_cluster:start_beam(Name, ["-env", "RELEASE_ROOT", Root]),
    in(Beam, fun() ->
        log_lines:start(),
        ok = file:set_cwd(Root),
        [true = net_kernel:connect_node(Node) || #{node := Node} <- Connected]
    end),
    {ok, _} = ring_cluster:start_application(Beam, Env#{program => ring_cluster:executable()}),
    Beam.

refusal(Member) ->
    {'EXIT', {timeout, {supervisorring, call, [_, _, _, Options]}}} =
        in(Member, fun() -> catch supervisorring:call(pool, invoice, {add, 1}, 1000) end),
    proplists:get_value(unavailable, Options).

%% Only a whole backup founds a cluster.
restore(Node) ->
    {Status, Text} = command(Node, ["restore", store_kit:fixture("release-0.10/backup"), "orders"]),
    ?assert(has(Text, "run ringnode bootstrap")),
    {min(Status, 1), Text}.
