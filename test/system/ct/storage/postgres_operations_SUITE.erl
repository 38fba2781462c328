%% PostgreSQL behind a pooler, with a standby, beside other work, and with an operator's mistakes.
-module(postgres_operations_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(postgres_kit, [psql/2, url/1]).
-import(postgres_ring_kit, [server/1, has/2, holders/1]).
-import(store_kit, [with_children/2, counts/1, call/3]).
-import(postgres_ring_kit, [await/2, await_line/2]).

-define(SUP, stored_sup).
-define(IDS, lists:seq(1, 12)).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [members_follow_a_promoted_standby, a_member_that_is_cut_off_gives_up_its_children,
     other_work_delays_only_what_it_locks, a_lost_schema_is_an_error_until_it_is_restored,
     a_role_without_ddl_rights_works, a_restore_uses_short_transactions].

init_per_testcase(_Case, Config) -> [{server, postgres_kit:start("database")} | Config].
end_per_testcase(_Case, _Config) -> ok.

%% The first host hangs, and the second is read-only at first.
members_follow_a_promoted_standby(Config) ->
    Primary = server(Config),
    Standby = postgres_kit:start_standby("standby", Primary),
    {ok, Silent} = gen_tcp:listen(0, [{ip, loopback}]),
    {ok, Hanging} = inet:port(Silent),
    Url = io_lib:format(" ecto://ring:sesame@127.0.0.1:~b,localhost:~b,127.0.0.1:~b/postgres"
                        "?connect_timeout=2&pool_size=10\n",
                        [Hanging, maps:get(port, Standby), maps:get(port, Primary)]),
    One = member("store1", #{store => iolist_to_binary(Url)}),
    await_line(One, "pool_size"),
    add_children(One),
    ok = gen_tcp:close(Silent),
    [ok = call(One, Id, {save, part, Id}) || Id <- ?IDS],
    Epoch = call(One, 1, epoch),
    postgres_kit:kill(Primary),
    "t" = psql(Standby, "select pg_promote()"),
    await(fun() -> call(One, 1, {save, other, 1}) end, ok),
    ?assertEqual(?IDS, [call(One, Id, {restored, part}) || Id <- ?IDS]),
    ?assertEqual(Epoch, call(One, 1, epoch)),
    ?assertMatch(#{rewinds := 0, pooled := false}, database_status(One)).

%% Some of the children are restarting, and wait for their states. The wait for the lease also gives
%% the others time to notice a node of another ring.
a_member_that_is_cut_off_gives_up_its_children(Config) ->
    Env = #{store => url(server(Config)), cluster_name => production},
    Pooler = postgres_kit:start_pooler("pooler", server(Config)),
    [#{node := Stays} = One] = with_children(["store1"], Env),
    #{node := Cut} = Two = member("store2", Env#{store => url(Pooler), join => [Stays]}),
    await_ready(Two),
    store_kit:supervise(Two),
    ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(Stays), "--store", url(Pooler),
                                        "--supervisor", atom_to_list(?SUP), "--workers",
                                        cpp_workers:compile(
                                            "test/system/ct/workers/saving_worker.cpp", [])]),
    Native = ring_cluster:node_name("cpp"),
    await(fun() -> holders(One) end, [Native, Stays, Cut]),
    await_placed(One),
    [1 = call(One, Id, increment) || Id <- ?IDS],
    Pids = in(One, fun() -> [supervisorring:whereis(?SUP, Id) || Id <- ?IDS] end),
    postgres_kit:kill(Pooler),
    Victims = [lists:last([Pid || Pid <- Pids, node(Pid) =:= Node]) || Node <- [Native, Cut]],
    in(One, fun() -> [exit(Pid, kill) || Pid <- Victims] end),
    await(fun() -> is_ready(Two) end, false),
    [Blocked | _] = in(One, fun() -> [Id || Id <- ?IDS, supervisorring:find(?SUP, Id) =:= Cut] end),
    in(One, fun() -> spawn(fun() -> supervisorring:call(?SUP, Blocked, {restored, part}) end) end),
    Stranger = fun(Name, Args) ->
        ring_cluster:start_ringnode(Name, ["--store", url(server(Config)) | Args])
    end,
    Stranger("unnamed", []),
    Named = Stranger("named", ["--cluster-name", "staging"]),
    await(fun() -> has(ring_cluster:log(Named), "of the cluster \"production\"") end, true),
    await(fun() -> holders(One) end, [Stays]),
    await_placed(One),
    ?assertEqual([1 || _ <- ?IDS], counts(One)),
    ?assertEqual([2 || _ <- ?IDS], [call(Two, Id, increment) || Id <- ?IDS]),
    postgres_kit:restart(Pooler),
    await(fun() -> holders(One) end, [Native, Stays, Cut]),
    ?assertEqual([2 || _ <- ?IDS], counts(Two)),
    await_line(One, "the same states: unnamed@"),
    await(fun() -> has(ring_cluster:status(Stays), "SHARED SCHEMA: unnamed@") end, true),
    ?assertMatch(#{strangers := [_]}, database_status(One)).

other_work_delays_only_what_it_locks(Config) ->
    Server = server(Config),
    "" = psql(Server, "alter role ring set default_transaction_isolation = serializable"),
    Pooler = postgres_kit:start_pooler("pooler", Server),
    Proxy = postgres_kit:start_proxy(Pooler, <<"reltuples">>),
    [#{node := Node} = One] = with_children(["store1"], #{store => url(Proxy)}),
    ?assertMatch(#{pooled := true}, database_status(One)),
    ok = call(One, 1, {save, part, marked}),
    spawn(fun() ->
        psql(Server, "select from supervisorring.states where position('marked' in state) > 0 "
                     "for update; select pg_sleep(400)")
    end),
    Locker = " from pg_stat_activity where wait_event = 'PgSleep'",
    await(fun() -> psql(Server, "select count(*)" ++ Locker) end, "1"),
    postgres_kit:hold_marked(Proxy),
    Backup = ["backup", store_kit:file(Config, "slow.backup")],
    spawn(fun() -> catch ring_cluster:command(Node, Backup) end),
    await(fun() -> postgres_kit:marked_requests(Proxy) > 0 end, true),
    Save = fun Again() ->
        supervisorring:call(?SUP, 1, {save, part, later}, 60000) =:= ok orelse Again()
    end,
    Saver = in(One, fun() -> move_kit:spawn_answering(Save) end),
    [?assertEqual(N, call(One, Id, increment)) || N <- [1, 2, 3], Id <- tl(?IDS)],
    "t" = psql(Server, "select pg_cancel_backend(pid)" ++ Locker),
    ?assert(move_kit:answer(One, Saver)),
    ?assertEqual(later, call(One, 1, {restored, part})),
    Left = "select name from pg_settings where source = 'session' and name <> 'application_name' "
           "and name <> 'client_encoding' and setting <> reset_val "
           "union select name from pg_prepared_statements union select pg_listening_channels() "
           "union select mode from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()",
    [?assertEqual("", psql(Pooler, Left)) || _ <- lists:seq(1, 4)].

%% The dump is older than the last write, so the database also goes back in time.
a_lost_schema_is_an_error_until_it_is_restored(Config) ->
    Server = server(Config),
    Env = #{store => url(Server)},
    [#{node := Node} = One] = with_children(["store1"], Env),
    1 = call(One, 1, increment),
    Dump = store_kit:file(Config, "dump.sql"),
    "" = postgres_kit:dump(Server, Dump),
    2 = call(One, 1, increment),
    in(One, fun() ->
        ok = supervisorring:terminate_child(?SUP, 1),
        {ok, _} = supervisorring:restart_child(?SUP, 1)
    end),
    Epoch = call(One, 1, epoch),
    drop_schema(Server),
    await_line(One, "have vanished"),
    ?assertNot(is_ready(One)),
    "" = postgres_kit:psql_file(Server, Dump),
    await_line(One, "has gone back in time"),
    await(fun() -> catch call(One, 1, get) end, 1),
    ?assert(call(One, 1, epoch) > Epoch),
    ?assert(has(ring_cluster:status(Node), "REWOUND")),
    ring_cluster:kill_together([One]),
    store_kit:await_end(["store1"]),
    drop_schema(Server),
    await_line(member("store1", Env), "have vanished"),
    ?assertEqual("", psql(Server, "select to_regnamespace('supervisorring')")).

a_role_without_ddl_rights_works(Config) ->
    Server = server(Config),
    Schema = "it's $migration$ \\ \"Odd\"",
    "" = psql(Server, "create role app login password 'sesame'"),
    One = member("store1", #{store => string:replace(url(Server), "ring", "app"),
                             store_schema => Schema}),
    await_line(One, "ringnode schema"),
    {0, Sql} = ring_cluster:command(["schema", "--store-schema", Schema, "--role", "app"]),
    ["" = psql(Server, Sql) || _ <- [first, again]],
    add_children(One),
    ?assertEqual(1, call(One, 1, increment)),
    File = store_kit:file(Config, "app.backup"),
    [?assertMatch({0, _}, ring_cluster:command(maps:get(node, One), Command))
     || Command <- [["backup", File], ["restore", store_kit:fixture("backup-2")]]].

%% On a slow server, a transaction with a whole page of the backup would outlast the lease.
a_restore_uses_short_transactions(Config) ->
    Server = server(Config),
    #{node := Node} = One = member("store1", #{store => url(Server)}),
    await_ready(One),
    embedded_kit:restore(One, lists:seq(1, 250), 1, [], Config),
    ?assertEqual("250|100", psql(Server, "select sum(count), max(count) from (select count(*) "
                                         "from supervisorring.states group by xmin::text) t")),
    {0, Again} = ring_cluster:command(Node, ["restore", embedded_kit:backup_file(Config)]),
    ?assert(has(Again, "skipped 250")).

-spec member(string(), map()) -> ring_cluster:beam().
member(Name, Env) -> ring_cluster:start_dropin(Name, Env).

-spec add_children(ring_cluster:beam()) -> [{ok, pid()}].
add_children(Member) ->
    await_ready(Member),
    store_kit:supervise(Member),
    [{ok, _} = in(Member, fun() -> supervisorring:start_child(?SUP, saving_child:spec(Id)) end)
     || Id <- ?IDS].

drop_schema(Server) ->
    await(fun() ->
        psql(Server, "set client_min_messages = error; drop schema supervisorring cascade")
    end, "").

database_status(Member) -> maps:get(database, in(Member, fun supervisorring:status/0)).

is_ready(#{node := Node}) -> element(1, ring_cluster:command(Node, ["ready"])) =:= 0.

await_ready(Member) ->
    await(fun() -> maps:get(unavailable, in(Member, fun supervisorring:status/0)) end, <<>>).

await_placed(Member) ->
    IsPlaced = fun(Id) ->
        Pid = (catch supervisorring:whereis(?SUP, Id)),
        is_pid(Pid) andalso node(Pid) =:= supervisorring:find(?SUP, Id)
    end,
    await(fun() -> in(Member, fun() -> lists:filter(IsPlaced, ?IDS) end) end, ?IDS).
