%% Starts with other settings than the data was stored with: they serve it, refuse, or warn.
-module(store_change_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/1, command/2, data_dir/1]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [ring/2, call/3]).
-import(voters_kit, [status/2, has/2, await_log/2, stop/1]).

-define(README, #{join => connected, partitions => quorum, cluster_size => 3}).

suite() -> [{timetrap, {seconds, 180}}].

all() ->
    [an_unnamed_release_grows_to_three, a_node_under_keep_all_grows_to_three,
     a_directory_is_found_under_both_spellings, a_move_to_postgres_and_back,
     a_schema_is_found_under_both_spellings].

an_unnamed_release_grows_to_three(_Config) ->
    Env = (?README)#{cluster_size := 1, data_dir => data_dir("a")},
    Release = [{"RELEASE_ROOT", data_dir("release")}],
    {timeout, {_, _, [_, _, _, Details]}} = add_without_a_name(Env, Release),
    ?assert(has(proplists:get_value(unavailable, Details), "set {bootstrap, auto}")),
    ?assertEqual([1, 2, 3], [add_without_a_name(Env#{bootstrap => auto}, Variables)
                             || Variables <- [Release, [], Release]]),
    joins_a_younger_cluster_with(3).

a_node_under_keep_all_grows_to_three(_Config) ->
    [First] = ring(["a"], #{}),
    5 = call(First, 1, {add, 5}),
    stop(First),
    joins_a_younger_cluster_with(5).

a_directory_is_found_under_both_spellings(_Config) ->
    Dir = data_dir("a"),
    stop(counting(1, #{data_dir => Dir ++ "\r\n"})),
    Memory = counting(1, #{store => memory}),
    ?assert(has(status(Memory, unserved), "because store is memory")),
    stop(Memory),
    "" = os:cmd("flock '" ++ Dir ++ "/lock' true"),
    ok = file:rename(Dir, Dir ++ "\r"),
    await_log(counting(2, #{data_dir => Dir ++ "\r"}), "is taken literally").

a_move_to_postgres_and_back(Config) ->
    Postgres = #{store => postgres_kit:url(postgres_kit:start("database"))},
    File = store_kit:file(Config, "moved.backup"),
    #{node := Node} = Embedded = counting(1, #{}),
    {0, _} = command(Node, ["backup", File]),
    stop(Embedded),
    "" = os:cmd(lists:concat(["flock '", data_dir("a"), "/lock' cp -a '", data_dir("a"), "' '",
                              data_dir("late"), "'"])),
    stop(counting(1, Postgres)),
    Moved = counting(2, Postgres),
    await_log(Moved, "has data that is not served"),
    ?assert(has(status(Moved, unserved), "ringnode restore")),
    {0, _} = command(Node, ["restore", "--overwrite", File]),
    ?assertEqual([], status(Moved, unserved)),
    Late = embedded_kit:start("late", [Moved], Postgres#{join => [Node]}),
    eventually(fun() -> status(Late, unserved) end, []),
    lists:foreach(fun voters_kit:stop/1, [Late, Moved]),
    Restored = counting(2, Postgres),
    ?assertEqual([], status(Restored, unserved)),
    stop(Restored),

    Record = filename:join(data_dir("a"), "database"),
    [begin
         {Status, Text} = command(ring_cluster:run_args("a") ++ ["--store", Store]),
         ?assertEqual({5, true}, {Status, has(Text, "PostgreSQL.*delete the file \\Q" ++ Record)})
     end || Store <- ["", "memory"]],
    ?assertEqual(file:read_file(Record), file:read_file(filename:join(data_dir("a"), "store"))),
    ok = file:delete(Record),
    %% The node cannot tell whether the other member still runs.
    Back = embedded_kit:start("a", [], #{}),
    await_log(Back, "has left PostgreSQL"),
    {0, _} = command(Node, ["bootstrap"]),
    ?assertEqual(2, call(Back, 1, {add, 1})).

a_schema_is_found_under_both_spellings(Config) ->
    Server = postgres_kit:start("database"),
    Env = fun(Schema) -> #{store => postgres_kit:url(Server) ++ "\n", store_schema => Schema} end,
    [Unused] = ring(["a"], #{}),
    stop(Unused),
    #{node := Node} = First = counting(1, Env("prod\n")),
    {0, Text} = command(Node, ["backup", store_kit:file(Config, "padded.backup")]),
    ?assert(has(Text, " 1 state"), Text),
    ?assertEqual([], status(First, unserved)),
    stop(First),
    Lost = counting(1, Env(nil)),
    ?assert(has(status(Lost, unserved), "/prod is not served")),
    stop(Lost),
    "" = postgres_kit:psql(Server, "alter schema prod rename to \"prod\n\""),
    Literal = counting(2, Env("prod\n")),
    await_log(Literal, "is taken literally"),
    ?assertEqual([], status(Literal, unserved)).

%% Starts the member "a", whose server 1 then counts to that number.
counting(Expected, Env) ->
    [Member] = ring(["a"], Env),
    ?assertEqual(Expected, call(Member, 1, {add, 1})),
    Member.

joins_a_younger_cluster_with(Count) ->
    [New, _] = Younger = ring(["b", "c"], ?README),
    [100 = call(New, Id, {add, 100}) || Id <- [1, 2]],
    Old = voters_kit:begin_start("a", Younger, ?README),
    Names = [Node || #{node := Node} <- [Old | Younger]],
    [eventually(fun() -> status(Each, voters) end, Names) || Each <- [Old | Younger]],
    ?assertEqual([Count, 100], [call(New, Id, get) || Id <- [1, 2]]),
    ?assert(status(Old, displaced)).

%% Returns the new count, or the reason why the call has failed.
add_without_a_name(Env, Variables) ->
    Paths = [filename:dirname(code:which(Module)) || Module <- [?MODULE, supervisorring]],
    {ok, Peer, _} =
        peer:start_link(#{connection => standard_io, args => ["-pa" | Paths], env => Variables}),
    try peer:call(Peer, ?MODULE, add_and_stop, [Env#{program => ring_cluster:executable()}], 60000)
    after peer:stop(Peer)
    end.

add_and_stop(Env) ->
    ring_cluster:configure(Env),
    {ok, _} = application:ensure_all_started(supervisorring),
    {ok, Pool} = 'Elixir.Supervisorring':start_link([{name, pool}, {on_demand, tally_server}]),
    unlink(Pool),
    Count = try supervisorring:call(pool, 1, {add, 1}, 10000) catch exit:Reason -> Reason end,
    ok = application:stop(supervisorring),
    Count.
