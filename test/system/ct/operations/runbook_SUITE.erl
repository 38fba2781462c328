%% The commands of guides/operate/runbook.md, with each store. Two BEAMs and a C node share the
%% servers, so some run in Erlang and some in C++.
-module(runbook_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(SUP, 'Elixir.Orders').
-define(ORDER, <<"order-17">>).
-define(OLD, lists:seq(1, 15)).
-define(NEW, lists:seq(16, 30)).
-define(PRODUCTION, #{join => connected, partitions => quorum, cluster_size => 3}).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [under_quorum, under_keep_all, with_postgres, the_move_to_postgres_fires_no_timer_twice,
     a_member_of_the_last_release_pauses_too, a_stored_pause_opens,
     the_stored_pause_of_a_restore_opens, a_lost_quorum_is_recovered, superseded_data_is_read,
     empty_disks_wait_for_the_command,
     a_dead_machine_is_replaced, lost_machines_are_replaced_with_postgres,
     old_disks_start_beside_a_restored_cluster, the_timer_keeps_the_last_good_backups,
     an_upgrade_and_its_rollback_keep_the_cluster].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_testcase(_Case, Config) ->
    put(directory, proplists:get_value(priv_dir, Config)),
    Config.

end_per_testcase(_Case, _Config) -> ok.

under_quorum(Config) -> follow_all(#{partitions => quorum}, Config).

under_keep_all(Config) -> follow_all(#{partitions => keep_all}, Config).

with_postgres(Config) -> follow_all(postgres(), Config).

postgres() -> #{partitions => quorum, store => postgres_kit:url(postgres_kit:start("database"))}.

follow_all(Env, Config) ->
    Members = ring(Env, Config),
    [1 = run(Id, [{add, 1}]) || Id <- [?ORDER | ?OLD]],
    [start_child(Id, permanent) || Id <- [same, changed, deleted, unsaved]],
    [1 = child(Id, increment) || Id <- [same, changed, deleted]],
    {0, _} = ringnode("backup ring.backup"),
    roll_back(),
    restore_one_id(),
    go_back(),
    migrate(),
    copy_to_staging(fun() -> stop(Members), ring(Env, Config) end),
    follow("Erase a customer"),
    ?assertEqual([0, 2], counts([?ORDER, 1])).

roll_back() ->
    run(1, [{retried, 1, 1, {tell, {?SUP, 2}, [{expect, 0}, {add, 5}]}}]),
    eventually(fun() -> has(element(2, ringnode("messages Orders")), "dead") end, true),
    0 = run(2, [{add, -1}]),
    ?assertMatch({'EXIT', _}, catch run(?ORDER, [raise])),
    eventually(fun() -> has(follow("Roll back a deploy"), "it has crashed: .*asked") end, true),
    eventually(fun() -> counts([2]) end, [5]).

restore_one_id() ->
    [run(Id, [{add, 1}]) || Id <- [?ORDER, 1]],
    2 = child(same, increment),
    ?assert(has(follow("Restore one id"), "restored 1 records")),
    ?assertEqual([1, 2], counts([?ORDER, 1])),
    [?assertMatch({1, _}, ringnode("restore --exact ring.backup " ++ Missing))
     || Missing <- ["Order", "Orders order-18"]],
    [run(Id, [{add, 1}, {every, tick, 200, [{add, 1}]}]) || Id <- ?NEW],
    {0, Said} = ringnode("restore --overwrite ring.backup Orders"),
    ?assert(has(Said, "kept 15 states that the backup lacks"), Said),
    ?assertEqual({[1], 2}, {counts([1]), child(same, get)}).

go_back() ->
    [run(Id, [{add, 1}, {schedule, later, 60000, []}]) || Id <- ?OLD],
    [{0, _} = ringnode("delete games " ++ Id) || Id <- ["changed", "deleted"]],
    [start_child(Id, transient) || Id <- [changed, added]],
    [1 = child(Id, increment) || Id <- [added, unsaved, static]],
    ok = child(same, {save, picture, new}),
    ?assert(has(follow("Go back to a backup"), "removed 19 states and 2 children")),
    ?assertEqual([[1], [0]], [lists:usort(counts(Ids)) || Ids <- [?OLD, ?NEW]]),
    ?assertEqual([1, 1, 1, 0, 0],
                 [child(Id, get) || Id <- [same, changed, deleted, unsaved, static]]),
    ?assertEqual(none, child(same, {restored, picture})),
    ?assertEqual([], on_a(fun() ->
        lists:append([supervisorring_messages:list(?SUP, id(Id)) || Id <- ?OLD ++ ?NEW])
    end)),
    ?assert(has(element(2, ringnode("backup after.backup")), "has 4 children and 19 states")),
    ?assertNot(has(element(2, ringnode("restore --exact ring.backup")), "removed")),
    ?assertEqual([1], lists:usort([run(Id, [{add, 1}]) || Id <- ?NEW])).

migrate() ->
    on_a(fun() ->
        Define = fun(Version) ->
            dropin_kit:define(versioned, ["version() -> ", Version, ". init(_) -> {ok, 0}. "
                                          "upgrade(1, N) -> N. "
                                          "handle_call(N, _, _) -> {reply, ok, N}."])
        end,
        Define("1"),
        {ok, Pid} = supervisorring:start_link([{name, old}, {on_demand, versioned},
                                               {members, [node()]}]),
        unlink(Pid),
        [ok = supervisorring:call(old, Id, 7, 30000) || Id <- [active, passive]],
        [ok = supervisorring:terminate_child(old, Id) || Id <- [active, passive]],
        Define("2"),
        ok = supervisorring:call(old, active, 7),
        [ok = supervisorring:call(old, Id, 7, [{consistent, true}]) || Id <- [active, passive]]
    end),
    {0, Export} = ringnode("export old"),
    ?assertMatch({match, [_, _]}, re:run(Export, "\"version\": ?2", [global]), Export),
    ?assert(has(follow("Mend or migrate states"), "order-17")).

%% The backup has a due timer and a message for each server.
copy_to_staging(Restart) ->
    Mails = scripted_kit:flag(),
    {0, _} = ringnode("pause"),
    [run(Id, [{schedule, mail, 0, [{note, Mails}]}]) || Id <- [?ORDER | ?OLD]],
    [run(Id, [{tell, id(16 - Id), [{add, 1}]}]) || Id <- ?OLD],
    {0, _} = ringnode("backup ring.backup"),
    {0, _} = ringnode("resume"),
    scripted_kit:await_notes(Mails, 16),
    [Restore, Resume] = runbook_kit:blocks("operate/runbook.md", "Copy to staging"),
    type(Restore),
    timer:sleep(1500),
    Restart(),
    [?assert(has(ring_cluster:status(node_name(Name)), "PAUSED: ")) || Name <- ["a", "b", "x"]],
    timer:sleep(1500),
    ?assertEqual({16, [1]}, {filelib:file_size(Mails), lists:usort(counts(?OLD))}),
    type(Resume),
    eventually(fun() -> {filelib:file_size(Mails), lists:usort(counts(?OLD))} end, {31, [2]}).

the_move_to_postgres_fires_no_timer_twice(Config) ->
    Members = ring(#{partitions => quorum}, Config),
    Mails = scripted_kit:flag(),
    [run(Id, [{every, mail, 100, [{note, Mails}, {sleep, 50}, {add, 1}]}]) || Id <- ?OLD],
    eventually(fun() -> lists:min(counts(?OLD)) > 0 end, true),
    [Backup, Restore] = runbook_kit:blocks("operate/postgresql.md", "Move an existing cluster"),
    type(Backup),
    Before = lists:max(counts(?OLD)),
    stop(Members),
    ring(postgres(), Config),
    type(Restore),
    eventually(fun() -> lists:min(counts(?OLD)) > Before end, true),
    Fired = lists:sum([run(Id, [{cancel, mail}]) || Id <- ?OLD]),
    ?assertEqual(Fired, filelib:file_size(Mails)).

a_lost_quorum_is_recovered(_Config) ->
    [Backup, Remove, Status] = runbook_kit:blocks("operate/runbook.md",
                                                  "Recover from a lost quorum"),
    [Survivor | Lost] = production_ring(),
    ring_cluster:kill_together(Lost),
    await_output(Status, "NOT SERVING.*1 of 3 voters is up, which is no quorum"),
    ?assert(has(type_on_hosts(Backup), "possibly stale")),
    type_on_hosts(Remove),
    ?assertEqual([2], add_to_all(Survivor)),

    Second = embedded_kit:start("app7", [Survivor], ?PRODUCTION),
    Third = embedded_kit:start("app8", [Survivor, Second], ?PRODUCTION),
    await_output(Status, "health: ok.*the voters app4\\S+ app7\\S+ app8\\S+\n"),
    ring_cluster:kill_together([Survivor]),
    ?assertEqual([3], add_to_all(Third)).

%% Members that were removed by force came back, and undid what the survivor had changed since.
superseded_data_is_read(_Config) ->
    [_, Remove, _] = runbook_kit:blocks("operate/runbook.md", "Recover from a lost quorum"),
    [#{node := Node} = Survivor | Lost] = production_ring(),
    ring_cluster:kill_together(Lost),
    await_output("ringnode status --name app@10.0.0.4", "1 of 3 voters is up"),
    type_on_hosts(Remove),
    ?assertEqual([2], add_to_all(Survivor)),

    ok = file:rename(ring_cluster:data_dir("app5"), ring_cluster:data_dir("app7")),
    Returned = voters_kit:begin_start("app7", [Survivor], ?PRODUCTION),
    server_kit:await_owners(Survivor, pool, ["app4", "app7"]),
    ?assertEqual([3], add_to_all(Returned)),
    ?assertEqual([], [Text || {error, Text, _} <- in(Returned, fun log_lines:events/0)]),
    OfReturned = "ringnode status --name app@10.0.0.7",
    await_output(OfReturned, "SUPERSEDED DATA"),

    [Run, Backup] = runbook_kit:blocks("operate/runbook.md", "Read superseded data"),
    ["ringnode" | Words] = lists:droplast(words(Run)),
    Folder = filename:join(ring_cluster:data_dir("app7"), lists:last(words(Run))),
    ring_cluster:run_ringnode("old",
                              Words ++ [Folder, "--cookie-file", ring_cluster:cookie_file()]),
    embedded_kit:await_ready(#{node => node_name("old")}),
    type_on_hosts(Backup),
    {0, _} = ring_cluster:command(Node, words("restore --overwrite superseded.backup pool 1")),
    ?assertEqual([1, 3], [embedded_kit:call(Survivor, Id, get) || Id <- [1, 2]]),
    await_output(OfReturned, "health: ok"),

    ok = in(Returned, fun() -> supervisorring:leave([forget]) end),
    eventually(fun() -> filelib:is_dir(Folder) end, false).

empty_disks_wait_for_the_command(_Config) ->
    [Accept] = runbook_kit:blocks("operate/runbook.md", "Most voters have lost their disks"),
    [Survivor | Lost] = production_ring(),
    ring_cluster:kill_together(Lost),
    [ok = file:del_dir_r(ring_cluster:data_dir(Name)) || Name <- ["app5", "app6"]],
    [voters_kit:begin_start(Name, [Survivor], ?PRODUCTION) || Name <- ["app5", "app6"]],
    Status = "ringnode status --name app@10.0.0.4",
    await_output(Status, "NOT SERVING.*former disks of.*gone for good.*remove --force"),

    type_on_hosts(Accept),
    await_output(Status, "health: ok.*the voters app4\\S+ app5\\S+ app6\\S+\n"),
    ?assertEqual([2], add_to_all(Survivor)).

a_dead_machine_is_replaced(_Config) ->
    [Ready, Status, Remove] = runbook_kit:blocks("operate/runbook.md", "Replace a dead machine"),
    [First, Second, Dead] = production_ring(),
    ring_cluster:kill_together([Dead]),
    await_output(Status, "MEMBER DOWN"),
    ?assertEqual([2], add_to_all(First)),

    New = embedded_kit:start("app7", [First, Second], ?PRODUCTION),
    await_output(Ready, "^ready"),
    await_output(Status, "health: ok.*the voters app4\\S+ app5\\S+ app7\\S+\n"),
    ?assert(has(type_on_hosts(Remove), "removed from the ring already")),
    ring_cluster:kill_together([Second]),
    ?assertEqual([3], add_to_all(New)).

lost_machines_are_replaced_with_postgres(_Config) ->
    [Ready, Status, _] = runbook_kit:blocks("operate/runbook.md", "Replace a dead machine"),
    Env = maps:merge(?PRODUCTION, postgres()),
    [Survivor | Lost] = production_ring(Env),
    ring_cluster:kill_together(Lost),
    await_output(Status, "NOT SERVING.*which is no quorum"),

    New = [voters_kit:begin_start(Name, [Survivor], Env) || Name <- ["app7", "app8"]],
    await_output(Ready, "^ready"),
    await_output(Status, "health: ok"),
    ?assertEqual([2], add_to_all(hd(New))).

%% A new node joined the older cluster. The status of its members advised a removal by force, and
%% read the same as that of the restored ones.
old_disks_start_beside_a_restored_cluster(_Config) ->
    [Backup, Restore] = runbook_kit:blocks("operate/storage.md", "Backup and restore"),
    Dead = production_ring(),
    type_on_hosts(Backup),
    ring_cluster:kill_together(Dead),
    [First | _] = embedded_kit:ring(["app7", "app8"], ?PRODUCTION),
    type_on_hosts(string:replace(Restore, "10.0.0.4", "10.0.0.7")),
    ?assertEqual([2], add_to_all(First)),

    Lone = voters_kit:begin_start("app5", [First], ?PRODUCTION),
    await_output("ringnode status --name app@10.0.0.7", "in the newer of two clusters"),
    OfLone = "ringnode status --name app@10.0.0.5",
    await_output(OfLone, "another cluster is connected.*in the older of two clusters"),
    ?assertNot(has(type_on_hosts(OfLone), "--force")),

    Old = [Lone, voters_kit:begin_start("app6", [Lone], ?PRODUCTION)],
    embedded_kit:await_ready(Lone),
    ?assertMatch({10, _}, ring_cluster:command(node_name("app5"),
                                               words("backup old.backup"))),
    New = voters_kit:begin_start("app9", Old ++ [First], ?PRODUCTION),
    await_output("ringnode status --name app@10.0.0.9", "this node joins neither"),
    ?assertEqual([3], add_to_all(First)),

    ring_cluster:kill_together(Old),
    server_kit:await_owners(New, pool, ["app7", "app8", "app9"]),
    ?assertEqual([4], add_to_all(New)).

%% A backup that was empty or stale took the place of a good one.
the_timer_keeps_the_last_good_backups(_Config) ->
    Folder = filename:join(get(directory), "timer"),
    Earlier = ["ring-20010101T000000Z.backup", "ring-20010102T000000Z.backup"],
    ok = file:make_dir(Folder),
    [ok = file:write_file(filename:join(Folder, Name), "") || Name <- Earlier],
    [Survivor | Lost] = embedded_kit:ring(["app4", "app5", "app6"], ?PRODUCTION),
    ?assert(has(run_backup_service(Folder), "has no states")),
    ?assertEqual(Earlier, filelib:wildcard("*", Folder)),

    [1] = add_to_all(Survivor),
    ?assert(has(run_backup_service(Folder), "15 states")),
    ["ring-20010102T000000Z.backup", _New] = filelib:wildcard("*", Folder),
    [begin
         timer:sleep(1000),  % The name of a file has seconds.
         Before = filelib:wildcard("*", Folder),
         ?assert(has(run_backup_service(Folder, Keep), Said)),
         ?assertMatch([_], filelib:wildcard("*", Folder) -- Before),
         ?assertEqual([], Before -- filelib:wildcard("*", Folder))
     end || {Keep, Said} <- [{"0", "15 states"}, {"-1", "be a number"}, {"", "be a number"}]],
    Kept = filelib:wildcard("*", Folder),

    ring_cluster:kill_together(Lost),
    await_output("ringnode status --name app@10.0.0.4", "1 of 3 voters is up"),
    ?assert(has(run_backup_service(Folder), "no backup is written.*possibly stale")),
    ?assertEqual(Kept, filelib:wildcard("*", Folder)).

%% Runs the unit's commands as systemd does, which stops at the first that fails.
run_backup_service(Folder) -> run_backup_service(Folder, "2").

run_backup_service(Folder, Keep) ->
    Unit = filename:join(ring_cluster:root(), "cnode/program/package/ringnode-backup.service"),
    {ok, Text} = file:read_file(Unit),
    Plain = re:replace(string:replace(Text, "\\\n", " ", all), "([$%])\\1", "\\1", [global]),
    {match, Commands} = re:run(Plain, "^ExecStart\\w*=(.*)",
                               [global, multiline, {capture, [1], list}]),
    Flags = lists:concat(["--name ", node_name("app4"), " --cookie-file ",
                          ring_cluster:cookie_file()]),
    os:cmd(lists:concat(["cd '", Folder, "' && export KEEP_BACKUPS=", Keep,
                         " BACKUP_FLAGS='", Flags, "' PATH='",
                         filename:dirname(ring_cluster:executable()), "':$PATH"
                         | [" && " ++ Command || [Command] <- Commands]])).

%% Three BEAMs with the README's settings. The node appN stands for the page's app@10.0.0.N.
production_ring() -> production_ring(?PRODUCTION).

production_ring(Env) ->
    Members = embedded_kit:ring(["app4", "app5", "app6"], Env),
    [1] = add_to_all(hd(Members)),
    Members.

add_to_all(Member) -> lists:usort([embedded_kit:call(Member, Id, {add, 1}) || Id <- ?OLD]).

await_output(Block, Pattern) ->
    eventually(fun() ->
        Output = type_on_hosts(Block),
        has(Output, "(?s)" ++ Pattern) orelse Output
    end, true).

type_on_hosts(Block) ->
    Local = re:replace(Block, "\\w*app@10.0.0.(\\d)", "app\\1@127.0.0.1",
                       [global, {return, list}]),
    lists:map(fun("ringnode " ++ Line) ->
        {0, Output} = ring_cluster:command(words(Line) ++
                                           ["--cookie-file", ring_cluster:cookie_file()]),
        Output
    end, string:lexemes(Local, "\n")).

a_member_of_the_last_release_pauses_too(_Config) -> release_kit:with_last(fun pause_beside/1).

pause_beside(Release) ->
    [#{node := Node} = A] = dropin_kit:members(["a"]),
    server_kit:supervise(A, [{name, games}]),
    release_kit:c_node(Release, "x", games, Node),
    server_kit:await_owners(A, games, ["a", "x"]),
    %% `--exact' refuses an empty backup. The C node has no code for this child.
    server_kit:supervise(A, [{name, kept}, {members, beam}]),
    {ok, _} = in(A, fun() -> supervisorring:start_child(kept, count_child:spec(1)) end),
    {0, _} = ringnode("backup ring.backup"),
    [?assertMatch({0, _}, ringnode(Command), Command)
     || Command <- ["restore --exact ring.backup", "restore --paused ring.backup", "pause"]],
    ?assert(has(ring_cluster:status(node_name("x")), "PAUSED: ")),
    ?assertMatch({0, _}, ringnode("restore --overwrite ring.backup")).

an_upgrade_and_its_rollback_keep_the_cluster(_Config) ->
    release_kit:with_last(fun upgrade_and_roll_back/1).

%% With that setting, the upgraded members give the cluster a lineage.
upgrade_and_roll_back(Last) ->
    Start = fun(Root, Name, Others) ->
        Member = release_kit:boot(Root, Name, Others, (?PRODUCTION)#{bootstrap => manual}),
        embedded_kit:supervise(Member),
        Member
    end,
    #{node := Node} = A = Start(Last, "a", []),
    ?assertMatch({0, _}, ring_cluster:command(Node, ["bootstrap"])),
    Founders = [A | [Start(Last, Name, [A]) || Name <- ["b", "c"]]],
    lists:foreach(fun embedded_kit:await_ready/1, Founders),
    Cluster = voters_kit:status(A, cluster),

    Restart = fun({Root, Name}, [Old | Others]) ->
        Count = embedded_kit:call(Old, 1, {add, 1}),
        voters_kit:stop(Old),
        Members = Others ++ [New = Start(Root, Name, Others)],
        embedded_kit:await_ready(New),
        [?assertMatch(#{cluster := Cluster, other_cluster := []},
                      in(Each, fun supervisorring:status/0))
         || Each <- Members],
        ?assertEqual(Count, embedded_kit:call(New, 1, get)),
        Members
    end,
    Steps = [{Root, Name} || Root <- [ring_cluster:root(), Last], Name <- ["a", "b", "c"]],
    ?assertEqual(6, embedded_kit:call(hd(lists:foldl(Restart, Founders, Steps)), 1, get)).

a_stored_pause_opens(_Config) -> opens("pause-1/children.db", "PAUSED: ").

the_stored_pause_of_a_restore_opens(_Config) -> opens("pause-1/of-restore.db", "PAUSED: a restore").

opens(Fixture, Status) ->
    File = filename:join(ring_cluster:data_dir("a"), "children.db"),
    ok = filelib:ensure_dir(File),
    {ok, _} = file:copy(store_kit:fixture(Fixture), File),
    [#{node := Node}] = dropin_kit:members(["a"]),
    ?assert(has(ring_cluster:status(Node), Status)).

%% The BEAMs have no class, but a module of its name.
ring(Env, Config) ->
    Beams = [ring_cluster:start_dropin(Name, Env#{join => Join})
             || {Name, Join} <- [{"a", []}, {"b", [node_name("a")]}]],
    put(a, hd(Beams)),
    Module = ["init(I) -> scripted_server:init(I). dump(S) -> scripted_server:dump(S). "
              "handle_call(R, F, S) -> scripted_server:handle_call(R, F, S). "
              | [[F, "(R, S) -> scripted_server:", F, "(R, S). "]
                 || F <- ["activate", "handle_cast", "handle_info"]]],
    [in(Beam, fun() -> dropin_kit:define(scripted_worker, Module) end) || Beam <- Beams],
    [server_kit:supervise(Beam, Options)
     || Options <- [[{name, ?SUP}, {on_demand, scripted_worker}],
                    [{name, games}, {members, beam}, {children, [saving_child:spec(static)]}]],
        Beam <- Beams],
    Flags = [lists:concat(["--", Key, "=", Value]) || {Key, Value} <- maps:to_list(Env)],
    CNode = server_kit:c_node("x", ["a"], ['Orders'], Flags, Config),
    server_kit:await_owners(hd(Beams), ?SUP, ["a", "b", "x"]),
    [CNode | Beams].

stop([CNode | Beams]) ->
    ring_cluster:kill_together(Beams),
    ring_cluster:kill(CNode).

has(Text, Pattern) -> re:run(Text, Pattern, [{capture, none}]) =:= match.

on_a(Fun) -> in(get(a), Fun).

id(?ORDER) -> ?ORDER;
id(Number) -> {?SUP, Number}.

run(Id, Steps) -> on_a(fun() -> supervisorring:call(?SUP, id(Id), {run, Steps}, 30000) end).

counts(Ids) -> [run(Id, []) || Id <- Ids].

start_child(Id, Restart) ->
    Spec = (saving_child:spec(Id))#{restart => Restart},
    {ok, _} = on_a(fun() -> supervisorring:start_child(games, Spec) end).

child(Id, Request) -> on_a(fun() -> supervisorring:call(games, Id, Request, 30000) end).

follow(Heading) -> lists:map(fun type/1, runbook_kit:blocks("operate/runbook.md", Heading)).

type(Block) ->
    lists:map(fun("ringnode " ++ Line) ->
        {0, Output} = ringnode(re:replace(Line, "--name \\S+", "", [{return, list}])),
        Output
    end, string:lexemes(Block, "\n")).

ringnode(Line) -> ring_cluster:command(node_name("a"), words(Line)).

words(Line) ->
    [case lists:suffix(".backup", Word) of
         true -> filename:join(get(directory), Word);
         false -> Word
     end || Word <- string:lexemes(Line, " ")].
