%% What release 0.10 has stored opens. test/compat/golden/README.md describes the fixtures.
-module(stored_0_10_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [its_directory_opens, its_backup_restores, its_schema_opens].

its_directory_opens(_Config) ->
    store_kit:copy_fixture("release-0.10/data", "store1"),
    has_all(start(#{})).

its_backup_restores(_Config) ->
    #{node := Node} = Member = start(#{}),
    {0, _} = ring_cluster:command(Node, ["restore", store_kit:fixture("release-0.10/backup")]),
    has_all(Member).

its_schema_opens(_Config) ->
    Server = postgres_kit:start("database"),
    "" = postgres_kit:psql_file(Server, store_kit:fixture("release-0.10/postgres.sql")),
    has_all(start(#{store => postgres_kit:url(Server)})).

start(Env) ->
    Workers = cpp_workers:compile("test/system/ct/workers/stored_worker.cpp", []),
    Member = store_kit:start("store1", Env#{workers => [Workers]}),
    server_kit:supervise(Member, [{name, orders}, {on_demand, order}]),
    server_kit:supervise(Member, [{name, native}]),
    Member.

has_all(Member) ->
    ?assertEqual([1], lists:usort(store_kit:counts(Member))),

    Call = fun(Sup, Id, Request, Options) ->
        in(Member, fun() ->
            catch supervisorring:call(Sup, Id, Request, [{timeout, 60000} | Options])
        end)
    end,
    Key = [{idempotency_key, first}],
    ?assertEqual(1, Call(orders, 1, {add, <<"tea">>}, Key)),
    ?assertMatch({'EXIT', {{key_reused, add}, _}}, Call(orders, 1, size, Key)),
    ?assertEqual(3, Call(orders, 1, {add, <<"milk">>}, [])),

    %% Its quarantine holds only for the build that had the fault.
    Spec = #{id => fragile, start => {fragile, start_link, []}},
    ?assertMatch({ok, _}, in(Member, fun() -> supervisorring:ensure_started(native, Spec) end)).
