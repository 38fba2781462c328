%% Children and checkpoints on disk, on real members: restarts of all of them, backups, and the
%% files of earlier releases.
%%
%% KILLS=50 is the long form.
-module(store_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1, command/2]).
-import(eventually, [eventually/3]).
-import(store_kit,
        [await_end/1, call/3, copy_fixture/2, counts/1, file/2, fixture/1, large/1, nodes_of/1,
         restart/2, start/2, with_children/2]).

-define(SUP, stored_sup).
-define(IDS, lists:seq(1, 12)).
-define(THREE, ["store1", "store2", "store3"]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [a_graceful_stop_of_all_members_loses_nothing, a_kill_of_all_members_loses_nothing,
     an_old_copy_of_the_children_counts_as_lost,
     a_store_in_memory_keeps_states_off_the_disk, a_new_member_gets_large_states,
     the_last_member_to_leave_for_good_keeps_its_data, renamed_members_keep_their_votes,
     a_backup_is_restored_into_another_cluster, a_restore_replaces_states_only_if_it_is_told_to,
     a_damaged_backup_changes_nothing, the_data_of_0_2_opens,
     the_data_of_0_2_opens_after_a_kill, the_first_formats_open, the_data_of_0_9_opens].

%% Restarts

a_graceful_stop_of_all_members_loses_nothing(_Config) ->
    Env = #{partitions => quorum, sync => false},
    [First | _] = Members = with_children(?THREE, Env),
    Epoch = call(First, 1, epoch),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    ok = call(First, 2, {save, picture, large(2)}),
    [in(Member, fun init:stop/0) || Member <- Members],
    await_end(?THREE),
    [Again | _] = restart(?THREE, Env),
    ?assertEqual([1 || _ <- ?IDS], counts(Again)),
    ?assertEqual(large(2), call(Again, 2, {restored, picture})),
    ?assert(call(Again, 1, epoch) > Epoch).

a_kill_of_all_members_loses_nothing(_Config) ->
    Kills = list_to_integer(os:getenv("KILLS", "2")),
    ct:timetrap({seconds, 60 + 20 * Kills}),
    Env = #{partitions => quorum},
    Round = fun(_, [First | _] = Members) ->
        Before = counts(First),
        Test = self(),
        Callers = [spawn_link(fun() -> Test ! {self(), count_until_killed(First, Id, Count)} end)
                   || {Id, Count} <- lists:zip(?IDS, Before)],
        timer:sleep(300),
        ring_cluster:kill_together(Members),
        Acknowledged = [receive {Caller, Count} -> Count end || Caller <- Callers],
        ?assert(lists:sum(Acknowledged) > lists:sum(Before)),
        await_end(?THREE),
        [Again | _] = Restarted = restart(?THREE, Env),
        ?assertEqual([], [{Least, Got} || {Least, Got} <- lists:zip(Acknowledged, counts(Again)),
                                         Got < Least orelse Got > Least + 1]),
        Restarted
    end,
    lists:foldl(Round, with_children(?THREE, Env), lists:seq(1, Kills)).

%% Two members went on without the third, although one of them had got an old file back.
an_old_copy_of_the_children_counts_as_lost(_Config) ->
    Env = #{partitions => quorum, join => nodes_of(?THREE)},
    [A, B, C] = ?THREE,
    Members = with_children(?THREE, #{partitions => quorum, sync => true}),
    Directory = ring_cluster:data_dir(C),
    Files = fun() -> filelib:wildcard(filename:join(Directory, "children.db*")) end,
    eventually:eventually(fun() -> marked_transactions(Directory) > 0 end),
    ring_cluster:kill_together(Members),
    await_end(?THREE),
    Copy = [{File, file:read_file(File)} || File <- Files()],
    [Again | _] = Restarted = restart(?THREE, Env#{sync => true}),
    _ = counts(Again),
    Marked = marked_transactions(Directory),
    Add = fun() -> supervisorring:start_child(?SUP, saving_child:spec(make_ref())) end,
    eventually:eventually(fun() ->
        [{ok, _} = in(Again, Add) || _ <- ?IDS],
        marked_transactions(Directory) > Marked + 3 * length(?IDS)
    end),
    ring_cluster:kill_together(Restarted),
    await_end(?THREE),
    [ok = file:delete(File) || File <- Files()],
    [ok = file:write_file(File, Bytes) || {File, {ok, Bytes}} <- Copy],
    [Second, _] = [ring_cluster:start_dropin(Name, Env) || Name <- [B, C]],
    Waits = fun() ->
        string:find(maps:get(unavailable, supervisorring:status()), "may be only on") =/= nomatch
    end,
    eventually(Second, Waits, true),
    _ = ring_cluster:start_dropin(A, Env),
    eventually(Second, fun() -> maps:get(unavailable, supervisorring:status()) end, <<>>).

%% Returns the fewest transactions of a children.db that the file `marks' knows of.
marked_transactions(Directory) ->
    case file:read_file(filename:join(Directory, "marks")) of
        {ok, Bytes} ->
            {supervisorring_marks, 1, Marks} = binary_to_term(Bytes),
            lists:min([Transactions || {_, _, _, Transactions} <- Marks]);
        {error, enoent} ->
            0
    end.

count_until_killed(Member, Id, Count) ->
    try call(Member, Id, increment) of
        Next -> count_until_killed(Member, Id, Next)
    catch
        _:_ -> Count
    end.

a_store_in_memory_keeps_states_off_the_disk(_Config) ->
    [One] = with_children(["store1"], #{store => memory}),
    1 = call(One, 1, increment),
    ?assertEqual([], filelib:wildcard(ring_cluster:data_dir("store1") ++ "/states.db*")),
    in(One, fun init:stop/0),
    await_end(["store1"]),
    [Again] = restart(["store1"], #{store => memory}),
    ?assertEqual(0, call(Again, 1, get)).

%% They are more than a member keeps of recent changes, so the new one fetches the whole map.
a_new_member_gets_large_states(_Config) ->
    [First] = with_children(["store1"], #{partitions => keep_all}),
    [ok = call(First, Id, {save, Part, large(Id)}) || Id <- ?IDS, Part <- [a, b, c]],
    Second = start("store2", #{join => [node_name("store1")], partitions => keep_all}),
    eventually(Second, fun() -> supervisor:which_children(?SUP) =/= [] end, true),
    ?assertMatch([_], dropin_kit:lines(Second, "has fetched the children and checkpoints")),
    ring_cluster:kill_together([First]),
    ?assertEqual([], [Id || Id <- ?IDS, call(Second, Id, {restored, c}) =/= large(Id)]).

the_last_member_to_leave_for_good_keeps_its_data(_Config) ->
    [First, Last] = with_children(["store1", "store2"], #{partitions => quorum}),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    [ok = in(Member, fun() -> supervisorring:leave([forget]) end) || Member <- [First, Last]],
    Gone = ring_cluster:data_dir("store1"),
    eventually(First, fun() -> filelib:wildcard("*.db", Gone) end, []),
    ring_cluster:stop_beam(Last),
    Next = start("store3", #{partitions => quorum, data_dir => ring_cluster:data_dir("store2")}),
    ?assertEqual([1 || _ <- ?IDS], counts(Next)).

renamed_members_keep_their_votes(_Config) ->
    Env = #{partitions => quorum, sync => true},
    [First | _] = Members = with_children(?THREE, Env),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    ring_cluster:kill_together(Members),
    await_end(?THREE),
    Names = ["new1", "new2", "new3"],
    [#{node := Node} = New | _] = Renamed =
        [start(Name, Env#{data_dir => ring_cluster:data_dir(Old), join => nodes_of(Names)})
         || {Name, Old} <- lists:zip(Names, ?THREE)],
    dropin_kit:await_up(Renamed),
    ?assertEqual([1 || _ <- ?IDS], counts(New)),
    %% A script that removes the former names still works.
    ?assertMatch({1, _}, command(Node, ["remove", "--force", atom_to_list(Node)])),
    [{0, _} = command(Node, ["remove", "--force", atom_to_list(Old)]) || Old <- nodes_of(?THREE)],
    ?assertEqual([1 || _ <- ?IDS], counts(New)),
    ?assertEqual([], dropin_kit:lines(New, "is no voter any more, by force")).

%% Backups

a_backup_is_restored_into_another_cluster(Config) ->
    [#{node := Node} = First, _] = with_children(["store1", "store2"], #{}),
    [1 = call(First, Id, increment) || Id <- ?IDS],
    ok = call(First, 2, {save, picture, large(2)}),
    File = file(Config, "two words.backup"),
    ?assertMatch({0, _}, command(Node, ["backup", File])),
    in(First, fun() -> exit(supervisorring:whereis_name({?SUP, 1}), kill) end),
    eventually(First, fun() -> catch supervisorring:call(?SUP, 1, get) end, 1),
    Epoch = call(First, 1, epoch),
    #{node := OtherNode} = Other = start("store3", #{store => memory}),
    {0, Text} = command(OtherNode, ["restore", File]),
    ?assertMatch({_, _}, binary:match(Text, <<"restored 25 records\n">>)),
    ?assertEqual([1 || _ <- ?IDS], counts(Other)),
    ?assertEqual(large(2), call(Other, 2, {restored, picture})),
    ?assert(call(Other, 1, epoch) > Epoch).

a_restore_replaces_states_only_if_it_is_told_to(Config) ->
    [begin
         [#{node := Node} = One] = with_children([Name], #{partitions => Policy}),
         1 = call(One, 1, increment),
         File = file(Config, Name),
         {0, _} = command(Node, ["backup", File]),
         2 = call(One, 1, increment),
         {10, Text} = command(Node, ["restore", File]),
         ?assertMatch({_, _}, binary:match(Text, <<"restored 0 records, and skipped 13">>)),
         ?assertEqual(2, call(One, 1, get)),
         {0, _} = command(Node, ["restore", "--overwrite", File]),
         eventually(One, fun() -> catch supervisorring:call(?SUP, 1, get) end, 1),
         ?assertEqual(2, call(One, 1, increment))
     end || {Name, Policy} <- [{"store1", keep_all}, {"store2", quorum}]].

a_damaged_backup_changes_nothing(Config) ->
    #{node := Node} = One = start("store1", #{}),
    {ok, Whole} = file:read_file(fixture("store-1/backup")),
    {Head, <<Byte, Tail/binary>>} = split_binary(Whole, byte_size(Whole) div 2),
    File = file(Config, "damaged"),
    [begin
         ok = file:write_file(File, Content),
         ?assertMatch({10, _}, command(Node, ["restore", File]))
     end || Content <- [<<>>, <<"some text">>, Head, [Head, Byte bxor 1, Tail]]],
    ?assertMatch({10, _}, command(Node, ["restore", file(Config, "missing")])),
    ?assertMatch({5, _}, command(Node, ["backup", file(Config, "no/such/directory")])),
    ?assertEqual([], in(One, fun() -> supervisorring:which_children(?SUP) end)).

%% Fixtures. test/compat/golden/README.md says how they were written.

the_data_of_0_2_opens(_Config) -> open_0_2([]).

%% A first start may be killed at any time, and so leave empty files for the states.
the_data_of_0_2_opens_after_a_kill(_Config) -> open_0_2(["states.db", "states.db-wal"]).

open_0_2(Empty) ->
    copy_fixture("data-0.2", "store1"),
    [ok = file:write_file(filename:join(ring_cluster:data_dir("store1"), File), <<>>)
     || File <- Empty],
    One = start("store1", #{}),
    ?assertEqual([0 || _ <- ?IDS], counts(One)),
    ?assertEqual(1, call(One, 1, increment)).

the_first_formats_open(_Config) ->
    copy_fixture("store-1/data", "store1"),
    #{node := Node} = Restored = start("store2", #{}),
    {0, _} = command(Node, ["restore", fixture("store-1/backup")]),
    [begin
         ?assertEqual([1 || _ <- ?IDS], counts(Member)),
         ?assertEqual(binary:copy(<<"picture">>, 100), call(Member, 2, {restored, picture}))
     end || Member <- [start("store1", #{}), Restored]].

%% The cluster has been recovered, so its directory has a lineage.
the_data_of_0_9_opens(_Config) ->
    #{node := Node} = Restored = start("store2", #{}),
    {0, _} = command(Node, ["restore", fixture("release-0.9/backup")]),
    ?assertEqual([2 || _ <- ?IDS], counts(Restored)),

    copy_fixture("release-0.9/data", "store1"),
    copy_fixture("release-0.9/superseded", "store3"),
    [?assertEqual([Count || _ <- ?IDS], counts(start(Name, #{})))
     || {Name, Count} <- [{"store1", 2}, {"store3", 1}]].
