%% What is special about the store in PostgreSQL, on real members and a real server.
%% store_conformance_SUITE has what it shares with the other stores.
-module(postgres_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1, command/2]).
-import(eventually, [eventually/2, eventually/3]).
-import(store_kit, [with_children/2, start/2, counts/1, call/3, large/1]).
-import(postgres_ring_kit, [has/2, holders/1, server/1, url/1]).

-define(SUP, stored_sup).
-define(IDS, lists:seq(1, 12)).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [members_need_no_volumes, a_c_node_uses_it_and_shows_no_password,
     an_outage_loses_nothing_and_escalates_nothing, a_commit_whose_reply_was_lost_is_resolved,
     two_sides_never_both_hold_a_child, members_with_other_stores_are_refused,
     a_backup_moves_a_cluster_between_stores, a_newer_schema_is_left_alone,
     a_wrong_url_is_refused_without_its_password, the_first_schema_opens, revision_1_opens,
     revision_2_opens,
     the_schema_of_0_9_opens, an_epoch_that_arrives_after_the_handoff_counts,
     a_booting_member_has_no_other_store, a_spec_is_written_with_its_claim].

init_per_testcase(_Case, Config) -> [{server, postgres_kit:start("database")} | Config].
end_per_testcase(_Case, _Config) -> ok.

members_need_no_volumes(Config) ->
    Env = env(Config, #{partitions => quorum}),
    [First | _] = Members = with_children(["store1", "store2", "store3"], Env),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    Epoch = call(First, 1, epoch),
    ?assertEqual([], filelib:wildcard(ring_cluster:data_dir("store*") ++ "/*.db")),
    ring_cluster:kill_together(Members),
    New = start("new", Env),
    ?assertEqual([1 || _ <- ?IDS], counts(New)),
    ?assert(call(New, 1, epoch) > Epoch).

a_c_node_uses_it_and_shows_no_password(Config) ->
    Workers = cpp_workers:compile("test/system/ct/workers/saving_worker.cpp", []),
    [Beam] = with_children(["store1"], env(Config, #{})),
    [1 = call(Beam, Id, increment) || Id <- ?IDS],
    #{os_pid := OsPid} = Program =
        ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(node_name("store1")),
                                            "--workers", Workers, "--store", url(Config),
                                            "--supervisor", atom_to_list(?SUP)]),
    eventually(fun() -> lists:member(node_name("cpp"), holders(Beam)) end, true),
    ?assertEqual([2 || _ <- ?IDS], [call(Beam, Id, increment) || Id <- ?IDS]),
    Shown = [ring_cluster:log(Program), dropin_kit:lines(Beam)]
        ++ [element(2, command(node_name(Name), ["status", "--term"])) || Name <- ["cpp", "store1"]]
        ++ [os:cmd("ps -ww -o args= -p " ++ Pid)
            || Pid <- [integer_to_list(OsPid), in(Beam, fun ring_cluster:program_pid/0)]],
    ?assertEqual([], [Text || Text <- Shown, string:find(Text, "sesame") =/= nomatch]),
    ring_cluster:kill(Program),
    eventually(fun() -> holders(Beam) end, [node_name("store1")]),
    ?assertEqual([2 || _ <- ?IDS], counts(Beam)).

%% Each child exits when its write fails, which is more than the restart intensity allows.
an_outage_loses_nothing_and_escalates_nothing(Config) ->
    [#{node := Node} = One] = dropin_kit:members(["store1"], env(Config, #{})),
    Sup = in(One, fun() ->
        {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, ?SUP}, {max_restarts, 1}]),
        unlink(Pid),
        [{ok, _} = supervisorring:start_child(?SUP, saving_child:spec(Id)) || Id <- ?IDS],
        Pid
    end),
    [1 = call(One, Id, increment) || Id <- ?IDS],
    postgres_kit:kill(server(Config)),
    eventually(fun() -> has(ring_cluster:status(Node), "PostgreSQL is not available") end,
               true),
    ?assertEqual(1, call(One, 1, get)),
    Requests = [fun() -> supervisorring:call(?SUP, 1, {save, 7}, 15000) end,
                fun() -> supervisorring:start_child(?SUP, saving_child:spec(new)) end]
        ++ [fun() -> catch supervisorring:call(?SUP, Id, increment, 15000) end || Id <- tl(?IDS)],
    Askers = in(One, fun() -> lists:map(fun move_kit:spawn_answering/1, Requests) end),
    [Saved, Started | Exits] = [move_kit:answer(One, Asker) || Asker <- Askers],
    ?assertEqual({error, store_unavailable}, Saved),
    ?assertMatch({error, {store_unavailable, _}}, Started),
    [?assertMatch({'EXIT', {{{badmatch, {error, store_unavailable}}, _}, _}}, Exit)
     || Exit <- Exits],
    ?assertMatch({'EXIT', {timeout, _}},
                 in(One, fun() -> catch supervisorring:call(?SUP, 2, get, 500) end)),
    postgres_kit:restart(server(Config)),
    ?assertEqual([1 || _ <- ?IDS], counts(One)),
    ?assertEqual([2 || _ <- ?IDS], [call(One, Id, increment) || Id <- ?IDS]),
    ?assert(in(One, fun() -> is_process_alive(Sup) end)),
    ?assertNot(has(ring_cluster:status(Node), "PostgreSQL is not available")).

a_commit_whose_reply_was_lost_is_resolved(Config) ->
    Proxy = postgres_kit:start_proxy(server(Config)),
    [One] = with_children(["store1"], #{store => postgres_kit:url(Proxy)}),
    Pid = in(One, fun() -> supervisorring:whereis_name({?SUP, 1}) end),
    postgres_kit:lose_next_commit(Proxy),
    ?assertEqual(ok, call(One, 1, {save, part, unanswered})),
    ?assertEqual(unanswered, call(One, 1, {restored, part})),
    postgres_kit:lose_next_commit(Proxy),
    ?assertMatch({ok, _}, in(One, fun() ->
        supervisorring:start_child(?SUP, saving_child:spec(unanswered))
    end)),
    ?assertMatch([_, _], dropin_kit:lines(One, "PostgreSQL is available again")),
    ?assertEqual(Pid, in(One, fun() -> supervisorring:whereis_name({?SUP, 1}) end)).

%% The test decides how each start ends, after it has looked at the database.
a_spec_is_written_with_its_claim(Config) ->
    [One] = with_children(["store1"], env(Config, #{})),
    Added = fun() ->
        Query = "select count(spec) from supervisorring.children",
        list_to_integer(string:trim(postgres_kit:psql(server(Config), Query))) - length(?IDS)
    end,
    Start = fun(Outcome) ->
        Spec = #{id => new, start => {?MODULE, start_when_told, []}},
        Asker = in(One, fun() ->
            move_kit:spawn_answering(fun() -> supervisorring:start_child(?SUP, Spec) end)
        end),
        eventually(One, fun() -> is_pid(whereis(starting)) end, true),
        ?assertEqual(1, Added()),
        in(One, fun() -> starting ! Outcome end),
        move_kit:answer(One, Asker)
    end,

    ?assertMatch({error, {refused, _}}, Start(refuse)),
    ?assertEqual(0, Added()),
    ?assertEqual(length(?IDS), length(in(One, fun() -> supervisorring:which_children(?SUP) end))),

    ?assertMatch({ok, _}, Start(start)),
    ?assertEqual(1, Added()).

start_when_told() ->
    register(starting, self()),
    Outcome = receive Told when Told =:= start; Told =:= refuse -> Told end,
    unregister(starting),
    case Outcome of
        start -> saving_child:start_link();
        refuse -> {error, refused}
    end.

%% Two members that do not know of each other are as the sides of a partition.
two_sides_never_both_hold_a_child(Config) ->
    [Left] = with_children(["store1"], env(Config, #{})),
    [1 = call(Left, Id, increment) || Id <- ?IDS],
    Right = start("store2", env(Config, #{})),
    ?assertMatch({error, {{held_by, <<"store1@", _/binary>>}, _}},
                 in(Right, fun() -> supervisorring:start_child(?SUP, saving_child:spec(1)) end)),
    ?assertEqual([], holders(Right)),
    ?assertEqual({error, child_server_timeout},
                 in(Right, fun() -> supervisorring:terminate_child(?SUP, 2) end)),
    {OsPids, Late} = in(Left, fun() ->
        Pid = supervisorring:whereis_name({?SUP, 1}),
        Write = fun() -> timer:sleep(1500), catch gen_server:call(Pid, {save, stale}, 30000) end,
        {os:getpid() ++ " " ++ ring_cluster:program_pid(), move_kit:spawn_answering(Write)}
    end),
    ring_cluster:freeze(OsPids),
    try
        ?assertEqual([1 || _ <- ?IDS], counts(Right)),
        2 = call(Right, 1, increment)
    after
        os:cmd("kill -CONT " ++ OsPids)
    end,
    ?assertNotEqual(ok, move_kit:answer(Left, Late)),
    eventually(fun() -> holders(Left) end, []),
    ring_cluster:kill_together([Right]),
    ?assertEqual([2 | [1 || _ <- tl(?IDS)]], counts(Left)).

members_with_other_stores_are_refused(Config) ->
    [Beam] = with_children(["store1"], env(Config, #{})),
    Odd = "it's \"another\"; drop schema supervisorring",
    Other = start("store2", env(Config, #{store_schema => Odd})),
    ?assertEqual([], in(Other, fun() -> supervisorring:which_children(?SUP) end)),
    ?assertEqual("1", postgres_kit:psql(server(Config), "select count(*) from pg_namespace "
                                                        "where nspname = $$" ++ Odd ++ "$$")),
    start("store3", #{}),
    [begin
         Join = ["--join", atom_to_list(node_name(Member)) | Args],
         {Status, Text} = ring_cluster:command(ring_cluster:run_args(Name) ++ Join),
         ?assert(Status > 0 andalso has(Text, Why), Text)
     end || {Name, Member, Args, Why} <-
                [{"cpp1", "store1", [], "uses PostgreSQL, and this node does not"},
                 {"cpp2", "store2", ["--store", url(Config)], "another PostgreSQL database"},
                 {"cpp3", "store3", ["--store", url(Config)], "does not use PostgreSQL"}]],
    ?assertEqual([0 || _ <- ?IDS], counts(Beam)).

%% A joining node halted if a member had just restarted, and had not started the application yet.
a_booting_member_has_no_other_store(Config) ->
    #{node := Node} = Booting = ring_cluster:start_beam("booting"),
    Joining = ring_cluster:start_dropin("joining", env(Config, #{join => [node_name("absent")]})),
    MayJoin = fun() ->
        true = net_kernel:connect_node(Node),
        gen_server:call(supervisorring_peer, {may_join, [Node]}, 30000)
    end,
    ?assertEqual({ok, true}, in(Joining, MayJoin)),
    in(Booting, fun() -> register('Elixir.NanoRing', spawn(timer, sleep, [infinity])) end),
    {error, Why} = in(Joining, MayJoin),
    ?assert(has(Why, "does not use PostgreSQL"), Why).

a_backup_moves_a_cluster_between_stores(Config) ->
    [First] = with_children(["store1"], #{}),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    [ok = call(First, Id, {save, picture, large(Id)}) || Id <- [1, 2, 3]],
    File = store_kit:file(Config, "moved.backup"),
    Move = fun(#{node := Node} = To, #{node := FromNode} = From) ->
        {0, _} = command(FromNode, ["backup", File]),
        {0, Text} = command(Node, ["restore", File]),
        ?assert(has(Text, "restored 27 records\n"), Text),
        ?assertEqual([1 || _ <- ?IDS], counts(To)),
        ?assertEqual(large(3), call(To, 3, {restored, picture})),
        ?assert(call(To, 1, epoch) > call(From, 1, epoch)),
        To
    end,
    #{node := Node} = Second = start("store2", env(Config, #{})),
    lists:foldl(Move, First, [Second, start("store3", #{})]),
    2 = call(Second, 1, increment),
    {10, _} = command(Node, ["restore", File]),
    ?assertEqual(2, call(Second, 1, get)),
    {0, _} = command(Node, ["restore", "--overwrite", File]),
    eventually(Second, fun() -> catch supervisorring:call(?SUP, 1, get) end, 1).

a_newer_schema_is_left_alone(Config) ->
    load_fixture(Config),
    Psql = fun(Query) -> postgres_kit:psql(server(Config), Query) end,
    "" = Psql("update supervisorring.supervisorring_store set version = 3"),
    Rows = "select c::text from supervisorring.children c order by key",
    Before = Psql(Rows),
    #{node := Node} = One = ring_cluster:start_dropin("store1", env(Config, #{})),
    eventually(fun() -> has(ring_cluster:status(Node), "has version 3") end, true),
    store_kit:supervise(One),
    ?assertEqual([], holders(One)),
    ?assertEqual(Before, Psql(Rows)).

a_wrong_url_is_refused_without_its_password(Config) ->
    [begin
         {Status, Text} = ring_cluster:command(ring_cluster:run_args("cpp") ++ Args),
         ?assert(Status =:= 1 andalso not has(Text, "esame"), Text)
     end || Args <- [["--store", "postgres://ring:s@esame@127.0.0.1:1/postgres"],
                     ["--store", "postgres://ring:s/esame@127.0.0.1:1/postgres"],
                     ["--store", "postgres://ring:s%esame@127.0.0.1:1/postgres"],
                     ["--store", "postgres://ring:sesame@127.0.0.1:1/postgres?ssl_opts=2"],
                     ["--store", "mysql://ring:sesame@127.0.0.1:1/postgres"],
                     ["--store", "host=127.0.0.1 password=sesame"],
                     ["--stor=" ++ url(Config)]]],
    Wrong = lists:flatten(string:replace(url(Config), "sesame", "sesame2")),
    Program = ring_cluster:start_ringnode("cpp", ["--store", Wrong]),
    eventually(fun() -> has(ring_cluster:log(Program), "password authentication failed") end,
               true),
    ?assertNot(has(ring_cluster:log(Program), "sesame")).

%% The keys of the fixture have to be those that this release computes, also for a map.
the_first_schema_opens(Config) ->
    load_fixture(Config),
    One = start("store1", env(Config, #{})),
    Ids = ?IDS ++ [#{<<"b">> => 1.5, a => [x | y]}, binary:copy(<<"'; --">>, 10)],
    ?assertEqual([1 || _ <- Ids], [call(One, Id, get) || Id <- Ids]),
    ?assertEqual(binary:copy(<<"picture">>, 100), call(One, 2, {restored, picture})).

%% Its checksums have to be those that this release computes. Child 1 has a side row.
revision_1_opens(Config) -> opens(Config, "store-1/postgres-revision-1.sql").
revision_2_opens(Config) -> opens(Config, "store-1/postgres-revision-2.sql").
the_schema_of_0_9_opens(Config) -> opens(Config, "release-0.9/postgres.sql").

opens(Config, Name) ->
    Fixture = store_kit:fixture(Name),
    "" = postgres_kit:psql_file(server(Config), Fixture),
    ?assertEqual([1 || _ <- ?IDS], counts(start("store1", env(Config, #{})))).

%% The store forgot an epoch that a candidate had asked for and got only as the holder. So the
%% holder was not replaced when another candidate took a higher epoch and failed.
an_epoch_that_arrives_after_the_handoff_counts(Config) ->
    [#{node := Node} = Source, Target] = with_children(["store1", "store2"], env(Config, #{})),
    Psql = fun(Query) -> postgres_kit:psql(server(Config), Query) end,
    Epoch = fun(Member) -> in(Member, fun() -> persistent_term:get(epoch, 0) end) end,
    Id = in(Source, fun() ->
        [Own | _] = [N || N <- lists:seq(100, 200), supervisorring:find(?SUP, N) =:= Node],
        {ok, _} = supervisorring:start_child(?SUP, #{id => Own, start => {?MODULE, eager, []}}),
        Own
    end),
    eventually(fun() -> Epoch(Source) > 0 end, true),
    spawn(fun() -> Psql("lock table supervisorring.epochs; select pg_sleep(60)") end),
    Locker = " from pg_stat_activity where wait_event = 'PgSleep'",
    eventually(fun() -> Psql("select count(*)" ++ Locker) end, "1"),
    ok = in(Source, fun supervisorring:drain/0),
    eventually(Target, fun() -> is_pid(supervisorring_children:running({?SUP, Id})) end,
               true),
    "t" = Psql("select pg_terminate_backend(pid)" ++ Locker),
    eventually(fun() -> Epoch(Target) > 0 end, true),
    Late = Epoch(Target),
    ok = in(Source, fun() -> persistent_term:put(refuses, true), supervisorring:undrain() end),
    eventually(fun() -> Epoch(Target) > Late end, true).

%% Starts a child that asks for its epoch at once, without holding up its start.
eager() ->
    case persistent_term:get(refuses, false) of
        true -> {error, {refuses, supervisorring:epoch()}};
        false ->
            Pid = proc_lib:spawn_link(fun() ->
                persistent_term:put(epoch, supervisorring:epoch()),
                timer:sleep(infinity)
            end),
            eventually(fun() -> process_info(Pid, status) end, {status, waiting}),
            {ok, Pid}
    end.

load_fixture(Config) ->
    "" = postgres_kit:psql_file(server(Config), store_kit:fixture("store-1/postgres.sql")).
env(Config, Env) -> Env#{store => list_to_binary(url(Config))}.
