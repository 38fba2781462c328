%% Side rows and backups, through the interface of cnode/storage/interface/store.h on both backends.
-module(side_rows_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/2]).

-define(ROWS, [{<<"b">>, 1798000000000, <<"changed">>}, {<<"c">>, -1, <<>>}]).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [rows_follow_their_state, a_backup_of_version_2_restores, saved_replies_load],
    [{embedded, Cases}, {postgres, Cases}].

init_per_group(embedded, Config) -> start(embedded, Config);
init_per_group(postgres, Config) ->
    Server = postgres_kit:start("database"),
    start(postgres_kit:url(Server), Config).

end_per_group(_Group, _Config) -> ok.

start(Store, Config) ->
    [Member] = dropin_kit:members(["a"], #{store => Store}),
    server_kit:supervise(Member, [{name, pool}]),
    [{member, Member} | Config].

init_per_testcase(_Case, Config) ->
    {ok, _} = on(Config, fun() -> supervisorring:start_child(pool, saving_child:spec(1)) end),
    Config.

end_per_testcase(_Case, Config) -> remove(Config).

rows_follow_their_state(Config) ->
    ok = commit(Config, {[], [{<<"a">>, 0, <<"erased">>}, {<<"b">>, 0, <<"first">>}]}),
    ok = commit(Config, {[<<"a">>], ?ROWS}),
    ok = ask(Config, save_bytes, [deep_state()]),
    await_rows(Config),
    File = store_kit:file(Config, "rows.backup"),
    {0, _} = ringnode(Config, ["backup", File]),
    ok = commit(Config, {[<<"b">>], [{<<"d">>, 0, <<"later">>}]}),
    {10, _} = ringnode(Config, ["restore", File]),
    ?assertMatch({ok, {_, [{<<"c">>, _, _}, {<<"d">>, _, _}]}}, ask(Config, restore_bytes, [])),
    {0, _} = ringnode(Config, ["restore", "--overwrite", File]),
    await_rows(Config),
    on(Config, fun() ->
        {ok, [Record], _, _, _} = supervisorring:store({export, start}),
        [begin
             {error, Text} = supervisorring:store({import, [setelement(N, Record, Other)], true}),
             ?assertMatch({_, _}, binary:match(Text, <<"wrong checksum">>))
         end || {N, Other} <- [{2, {pool, 2}}, {3, term_to_binary(1)}, {4, tl(?ROWS)}]]
    end).

a_backup_of_version_2_restores(Config) ->
    remove(Config),
    ?assertMatch({0, _}, ringnode(Config, ["restore", store_kit:fixture("backup-2")])),
    await_rows(Config).

%% The fixture has 20 calls that have each added 1, under the keys 1 to 20.
saved_replies_load(Config) ->
    server_kit:supervise(proplists:get_value(member, Config),
                         [{name, replies}, {on_demand, tally_server}]),
    ?assertMatch({0, _}, ringnode(Config, ["restore", store_kit:fixture("replies-1")])),
    Add = fun(Key) -> supervisorring:call(replies, 1, {add, 100}, [{idempotency_key, Key}]) end,
    ?assertEqual(lists:seq(1, 20) ++ [120],
                 on(Config, fun() -> lists:map(Add, lists:seq(1, 21)) end)).

%% The port program cannot decode it, which used to fail the backup.
deep_state() -> <<131, (binary:copy(<<104, 1>>, 10100))/binary, 106>>.

await_rows(Config) ->
    eventually(fun() -> ask(Config, restore_bytes, []) end, {ok, {deep_state(), ?ROWS}}).

commit(Config, Edits) -> ask(Config, commit_bytes, [term_to_binary(0), Edits]).

ask(Config, Function, Args) ->
    on(Config, fun() ->
        eventually(fun() -> is_pid(supervisorring:whereis(pool, 1)) end, true),
        supervisorring_member:request(Function, [pool, 1, holder, part | Args])
    end).

remove(Config) -> ok = on(Config, fun() -> supervisorring:remove_child(pool, 1) end).

ringnode(Config, Args) -> command(maps:get(node, proplists:get_value(member, Config)), Args).

on(Config, Fun) -> in(proplists:get_value(member, Config), Fun).
