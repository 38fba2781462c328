%% What a member leaves behind when it stops, and what it says about that.
-module(graceful_stop_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [the_databases_are_complete, a_hung_handler_does_not_fake_unsaved_data].

%% The BEAM could end before its program had emptied the write-ahead logs.
the_databases_are_complete(_Config) ->
    [A] = ring(["a"]),
    Directory = ring_cluster:data_dir("a"),
    in(A, fun() ->
        [1 = add(Id) || Id <- lists:seq(1, 20)],
        ok = supervisorring:leave(),
        ?assertEqual(["children.db", "states.db"], filelib:wildcard("*.db*", Directory))
    end).

%% The handoff used up the time in which the others would have confirmed the data.
a_hung_handler_does_not_fake_unsaved_data(_Config) ->
    [A, _, C] = ring(["a", "b", "c"]),
    in(A, fun() -> [spawn(fun Busy() -> add(Id), Busy() end) || Id <- owned(4)] end),
    in(C, fun() ->
        [Id] = owned(1),
        1 = add(Id),
        ?assertExit(_, supervisorring:call(pool, Id, {run, [{sleep, 600000}]}, 200)),
        ?assertEqual({error, {not_handed_off, 1}}, supervisorring:leave([{timeout_ms, 1000}]))
    end),
    ?assertMatch([_], dropin_kit:lines(C, "not handed over: child")),
    ?assertEqual([], dropin_kit:lines(C, "before any member that stays")).

ring(Names) ->
    Members = dropin_kit:members(Names, #{partitions => quorum}),
    [server_kit:supervise(Each, [{name, pool}, {on_demand, scripted_server}]) || Each <- Members],
    [server_kit:await_owners(Each, pool, Names) || Each <- Members],
    Members.

add(Id) -> supervisorring:call(pool, Id, {run, [{add, 1}]}).

owned(Count) ->
    lists:sublist([Id || Id <- lists:seq(1, 200), supervisorring:find(pool, Id) =:= node()], Count).
