%% Backups of a bank under load, whose accounts pay each other by saved messages, and their files.
-module(backup_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(postgres_ring_kit, [has/2]).
-import(bank_kit, [await/2, bank/2, run/3]).

%% Large states lie between the accounts, so that a backup has them on several pages.
-define(STATES, 180).
-define(ACCOUNTS, lists:seq(10, ?STATES, 10)).

suite() -> [{timetrap, {seconds, 240}}].

all() ->
    [the_embedded_bank_keeps_its_sum, the_bank_in_postgres_keeps_its_sum,
     an_incomplete_restore_delivers_nothing, a_survivor_is_backed_up_with_a_warning,
     every_byte_of_version_3_counts].

the_embedded_bank_keeps_its_sum(Config) ->
    keeps_its_sum(#{partitions => quorum}, #{partitions => quorum}, Config).

the_bank_in_postgres_keeps_its_sum(Config) ->
    Server = postgres_kit:start("database"),
    keeps_its_sum(#{store => postgres_kit:url(postgres_kit:start_pooler("pooler", Server))},
                  #{store => postgres_kit:url(Server), store_schema => "copy"}, Config).

%% The backup is restored over the running bank, and then into an empty cluster.
keeps_its_sum(Env, EnvOfCopy, Config) ->
    [#{node := Node} = One | _] = Members = bank(["bank1", "bank2", "bank3"], Env),
    in(One, fun() ->
        State = #{count => 0, padding => binary:copy(<<"x">>, 40000)},
        server_kit:import(bank, [{bank, N} || N <- lists:seq(1, ?STATES)],
                          {'$server', 1, 1, State, 0, #{}})
    end),
    [run(One, From, [{every, pay, 50, [{add, -From}, {tell, {bank, To}, [{add, From}]}]}])
     || {From, To} <- lists:zip(?ACCOUNTS, lists:reverse(?ACCOUNTS))],
    await(fun() -> run(One, ?STATES, []) < -5 * ?STATES end, true),
    File = store_kit:file(Config, "bank.backup"),
    {0, Text} = command(Node, ["backup", File]),
    ?assertNot(has(Text, "warning"), Text),
    Readers = lists:seq(1, 9),
    [1 = run(One, N, [{add, 1}]) || N <- Readers],
    ?assertMatch({0, _}, command(Node, ["restore", "--overwrite", File])),
    ?assertEqual([0], lists:usort([run(One, N, []) || N <- Readers])),
    assert_sum(One),
    ring_cluster:kill_together(Members),
    [#{node := CopyNode} = Copy] = bank(["copy"], EnvOfCopy),
    ?assertMatch({0, _}, command(CopyNode, ["restore", File])),
    assert_sum(Copy).

assert_sum(Member) ->
    [run(Member, N, [{cancel, pay}]) || N <- ?ACCOUNTS],
    Pending = fun(N) -> supervisorring_messages:list(bank, {bank, N}) end,
    await(fun() -> in(Member, fun() -> lists:flatmap(Pending, ?ACCOUNTS) end) end, []),
    ?assert(run(Member, ?STATES, []) < 0),
    ?assertEqual(0, lists:sum([run(Member, N, []) || N <- ?ACCOUNTS])).

%% A server that was called during a restore used to send its messages at once.
an_incomplete_restore_delivers_nothing(_Config) ->
    [One, #{node := Other}] = bank(["bank1", "bank2"], #{}),
    await(fun() -> in(One, fun() -> supervisorring:store({restore, pause}) end) end, ok),
    [run(One, N, [{tell, {bank, target}, [{add, 1}]}]) || N <- ?ACCOUNTS],
    timer:sleep(1000),
    ?assertEqual(0, run(One, target, [])),
    ?assertMatch({0, _}, command(Other, ["restore", store_kit:fixture("backup-3")])),
    await(fun() -> run(One, target, []) end, length(?ACCOUNTS)).

a_survivor_is_backed_up_with_a_warning(Config) ->
    [#{node := Node} = One | Lost] = bank(["bank1", "bank2", "bank3"], #{partitions => quorum}),
    await(fun() -> length(maps:get(voters, in(One, fun supervisorring:status/0))) end, 3),
    7 = run(One, 1, [{add, 7}]),
    File = store_kit:file(Config, "survivor.backup"),
    {0, _} = command(Node, ["backup", File ++ ".before"]),
    ring_cluster:kill_together(Lost),
    [#{node := CopyNode} = Copy] = bank(["copy"], #{}),
    [begin
         {0, Text} = command(Target, Command ++ [File]),
         ?assert(has(Text, "possibly stale"), Text)
     end || {Target, Command} <- [{Node, ["backup", "--no-strict"]}, {CopyNode, ["restore"]}]],
    ?assertEqual(7, run(Copy, 1, [])).

%% The epoch used to be outside the checksum.
every_byte_of_version_3_counts(Config) ->
    [#{node := Node} = One] = bank(["bank1"], #{}),
    {ok, Whole} = file:read_file(store_kit:fixture("backup-3")),
    File = store_kit:file(Config, "damaged.backup"),
    Restore = fun(Content) ->
        ok = file:write_file(File, Content),
        element(1, command(Node, ["restore", File]))
    end,
    [begin
         <<Before:At/binary, Byte, After/binary>> = Whole,
         ?assertEqual({At, 10}, {At, Restore([Before, Byte bxor 1, After])})
     end || At <- lists:seq(0, byte_size(Whole) - 1)],
    ?assertEqual(10, Restore([Whole, 0])),
    ?assertEqual(0, Restore(Whole)),
    ?assertEqual(7, run(One, 1, [])).
