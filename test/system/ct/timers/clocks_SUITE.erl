%% Members and clients whose machines have wrong clocks, with servers in Erlang and in C++.
-module(clocks_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(scripted_kit, [run/2, keyed/3]).
-import(eventually, [eventually/2]).

-define(SUPS, [scripted_server, scripted_worker]).
-define(DAY_S, 86400).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [a_lone_member_goes_by_elapsed_time, a_member_goes_by_the_majority, a_client_learns,
          an_entry_answers_its_repeat_after_a_step_ahead].

init_per_suite(Config) ->
    [{preload, cpp_workers:compile("test/system/ct/timers/wrong_clock.cpp", [])}
     | scripted_kit:init_per_suite(Config)].

end_per_suite(_Config) -> ok.

a_lone_member_goes_by_elapsed_time(Config) ->
    A = member("a", [], 0, Config),
    in(A, fun() ->
        [run({Sup, beat}, [{every, a, 100, [{add, 1}]}]) || Sup <- ?SUPS],
        [keyed({Sup, once}, {run, [{add, 1}, {schedule, a, 3600000, [{add, 10}]}]}, key)
         || Sup <- ?SUPS]
    end),
    [begin
         set_clock("a", Offset),
         in(A, fun() ->
             eventually(fun() -> abs(correction()) < 2000 end, true),
             [await_beats({Sup, beat}) || Sup <- ?SUPS],
             [run({Sup, once}, [{schedule, b, 0, []}]) || Sup <- ?SUPS],
             [?assertEqual(1, keyed({Sup, once}, {run, [{add, 1}]}, key)) || Sup <- ?SUPS],
             [?assertEqual(1, run({Sup, once}, [])) || Sup <- ?SUPS]
         end)
     end || Offset <- [?DAY_S, -?DAY_S, 0]].

a_member_goes_by_the_majority(Config) ->
    A = member("a", [], 0, Config),
    member("b", ["a"], 0, Config),
    C = member("c", ["a"], ?DAY_S, Config),
    Ready = fun(Name) -> ring_cluster:command(node_name(Name), ["ready"]) end,
    eventually(fun() -> string:find(element(2, Ready("c")), "86400 s ahead") =/= nomatch end, true),
    eventually(fun() -> element(1, Ready("a")) end, 0),
    Ids = [{Sup, Number} || Sup <- ?SUPS, Number <- lists:seq(1, 12)],
    in(C, fun() -> [run(Id, [{every, a, 200, [{add, 1}]}]) || Id <- Ids] end),
    in(A, fun() ->
        [eventually(fun() -> run(Id, []) > 1 end, true) || Id <- Ids],
        Latest = lists:max([At || Id <- Ids, #{at := At} <- messages_kit:list(Id)]),
        ?assert(Latest < os:system_time(millisecond) + 5000)
    end),
    set_clock("c", 0),
    eventually(fun() -> element(1, Ready("c")) end, 0).

a_client_learns(Config) ->
    member("a", [], 0, Config),
    [begin
         Client = ring_cluster:start_beam(Name, own_clock(Name, Offset, Config)),
         {ok, _} = ring_cluster:start_application(Client, #{members => [node_name("a")]}),
         in(Client, fun() ->
             [1 = keyed({Sup, Name}, {run, [{add, 1}]}, key) || _ <- [1, 2]],
             ?assert(abs(correction() + 1000 * Offset) < 30000)
         end)
     end || {Name, Sup, Offset} <- [{"x", scripted_server, -?DAY_S},
                                    {"y", scripted_worker, -?DAY_S},
                                    {"z", scripted_server, ?DAY_S}]].

%% The repeat was refused as expired, came again with a later expiry, and counted twice.
an_entry_answers_its_repeat_after_a_step_ahead(_Config) ->
    Keys = [make_ref(), {key, a}],
    Table = supervisorring_requests:load(0, maps:from_keys(Keys, {60000, {ok, 1}}), []),
    [?assertEqual({retry, {ok, 1}}, supervisorring_requests:check(Key, 60000, 7200000, Table))
     || Key <- Keys],
    ?assertEqual(new, supervisorring_requests:check({key, a}, 7260000, 7200000, Table)).

correction() -> supervisorring_time:now_ms() - os:system_time(millisecond).

await_beats(Id) ->
    Before = run(Id, []),
    eventually(fun() -> run(Id, []) > Before + 3 end, true).

%% Returns when the member serves, and has got the ring's time.
member(Name, Join, Offset, Config) ->
    Env = #{join => lists:map(fun ring_cluster:node_name/1, Join), partitions => quorum,
            cluster_size => 1, workers => [proplists:get_value(workers, Config)]},
    Member = ring_cluster:start_dropin(Name, Env, own_clock(Name, Offset, Config)),
    [server_kit:supervise(Member, [{name, Sup}, {on_demand, Sup}]) || Sup <- ?SUPS],
    in(Member, fun() ->
        [0 = run({Sup, any}, []) || Sup <- ?SUPS],
        eventually(fun() -> persistent_term:get(supervisorring_time, none) =/= none end, true)
    end),
    Member.

%% Returns the arguments for the node.
own_clock(Name, Offset, Config) ->
    set_clock(Name, Offset),
    ["-env", "CLOCK_OFFSET", clock_file(Name),
     "-env", "LD_PRELOAD", proplists:get_value(preload, Config)].

%% The file is mapped, so it must not be truncated.
set_clock(Name, Seconds) ->
    ok = file:write_file(clock_file(Name), <<Seconds:64/signed-native>>, [read]).

clock_file(Name) -> filename:join(ring_cluster:dir(), Name ++ ".clock").
