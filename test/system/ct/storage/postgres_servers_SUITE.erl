%% Servers on demand with their states in PostgreSQL: what an activation costs, and damaged rows.
-module(postgres_servers_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/2]).
-import(postgres_ring_kit, [server/1, has/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [an_activation_takes_one_round_trip, an_id_that_was_only_read_leaves_no_row,
     a_damaged_state_fails_its_id_until_it_is_mended, a_c_node_refuses_a_damaged_state].

init_per_testcase(_Case, Config) -> [{server, postgres_kit:start("database")} | Config].
end_per_testcase(_Case, _Config) -> ok.

an_activation_takes_one_round_trip(Config) ->
    Writer = member("writer", server(Config), [{passivate_after, 50}]),
    7 = call(Writer, id, {add, 7}),
    await_release(Config),
    Proxy = postgres_kit:start_proxy(server(Config), key(id)),
    ?assertEqual(7, call(member("reader", Proxy, []), id, get)),
    ?assertEqual(1, postgres_kit:marked_requests(Proxy)).

an_id_that_was_only_read_leaves_no_row(Config) ->
    One = member("store1", server(Config), [{passivate_after, 50}]),
    7 = call(One, written, {add, 7}),
    [0 = call(One, Id, get) || Id <- lists:seq(1, 20)],
    await_release(Config),
    ?assertEqual("1", psql(Config, "select count(*) from children")),
    ?assertEqual([7, 0], [call(One, Id, get) || Id <- [written, 1]]).

a_damaged_state_fails_its_id_until_it_is_mended(Config) ->
    #{node := Node} = One = member("store1", server(Config), [{passivate_after, 50}]),
    [77 = call(One, Id, {add, 77}) || Id <- [sound, restored, deleted]],
    File = store_kit:file(Config, "sound.backup"),
    {0, _} = command(Node, ["backup", File]),
    77 = call(One, later, {add, 77}),
    await_release(Config),
    [damage(Config, Id) || Id <- [restored, deleted, later]],
    [assert_damaged(call(One, Id, {add, 1})) || Id <- [restored, deleted, restored]],
    ?assertEqual(77, call(One, sound, get)),
    {9, Text} = command(Node, ["backup", File ++ "2"]),
    assert_damaged(Text),
    {10, Exported} = command(Node, ["export", "tallies"]),
    assert_damaged(Exported),
    ok = in(One, fun() -> supervisorring:remove_child(tallies, deleted) end),
    ?assertEqual(0, call(One, deleted, get)),
    {0, _} = command(Node, ["restore", "--exact", File, "tallies", "sound"]),
    {0, Said} = command(Node, ["restore", "--overwrite", File]),
    ?assert(has(Said, "kept 1 state "), Said),
    eventually(fun() -> call(One, restored, get) end, 77),
    {0, _} = command(Node, ["restore", "--exact", File]),
    ?assertEqual(0, call(One, later, get)),
    ?assertMatch({0, _}, command(Node, ["backup", File ++ "2"])).

a_c_node_refuses_a_damaged_state(Config) ->
    One = member("store1", server(Config), [{passivate_after, 50}]),
    [77 = call(One, Id, {add, 77}) || Id <- lists:seq(1, 20)],
    await_release(Config),
    server_kit:c_node("cpp", ["store1"], [tallies], ["--store", postgres_ring_kit:url(Config)],
                      server_kit:init_per_suite(Config)),
    server_kit:await_owners(One, tallies, ["store1", "cpp"]),
    [Sound, Damaged | _] = in(One, fun() ->
        [Id || Id <- lists:seq(1, 20), supervisorring:find(tallies, Id) =/= node()]
    end),
    damage(Config, Damaged),
    ?assertEqual(77, call(One, Sound, get)),
    assert_damaged(call(One, Damaged, get)).

%% Turns the count 77 into 76, so that the state still decodes.
damage(Config, Id) ->
    "" = psql(Config, "update states set state = set_byte(state, position('countaM' in state) + 5,"
                      " 76) where encode(key, 'hex') ilike '"
                      ++ binary_to_list(binary:encode_hex(key(Id))) ++ "'").

assert_damaged(Result) ->
    ?assert(has(io_lib:format("~0p", [Result]),
                "of tallies is damaged in PostgreSQL. Use ringnode restore --overwrite"), Result).

member(Name, Server, Options) ->
    [Member] = dropin_kit:members([Name], #{store => postgres_kit:url(Server)}),
    server_kit:supervise(Member, [{name, tallies}, {on_demand, tally_server} | Options]),
    Member.

await_release(Config) ->
    eventually(fun() -> psql(Config, "select count(holder) from children") end, "0").

call(Member, Id, Request) ->
    in(Member, fun() -> catch supervisorring:call(tallies, Id, Request, 15000) end).

key(Id) -> crypto:hash(sha256, term_to_binary({tallies, Id}, [{minor_version, 2}])).

psql(Config, Query) ->
    postgres_kit:psql(server(Config), "set search_path = supervisorring; " ++ Query).
