%% Starts that meet a lost owner, a missing quorum, a slow BEAM, or a state that nobody can load.
-module(failing_starts_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(shortcut_kit, [spec/1, ids_at/3, async/1]).
-import(eventually, [eventually/3]).

-define(MS, 30000).
-define(SERVER, "init(_) -> {ok, 0}. handle_call(get, _, N) -> {reply, N, N}.").

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_taken_id_stays_taken_in_a_failover, a_taken_id_stays_taken_with_postgres,
     a_boot_waits_once_for_a_quorum, a_burst_of_activations_asks_each_beam_once,
     a_state_that_nobody_can_load_is_seldom_tried].

%% The repeat at the next owner took `already_started' for its own success.
a_taken_id_stays_taken_in_a_failover(_Config) -> start_while_owner_is_lost(#{}).

a_taken_id_stays_taken_with_postgres(_Config) ->
    start_while_owner_is_lost(#{store => postgres_kit:url(postgres_kit:start("taken"))}).

start_while_owner_is_lost(Env) ->
    [Caller, _, #{node := Node} = Owner] = shortcut_kit:ring(["a", "b", "c"], Env),
    Start = fun(Sup, Id) -> supervisorring:start_child(Sup, spec(Id)) end,
    Children = in(Caller, fun() ->
        [begin
             [Taken, Free] = ids_at(Sup, Node, 2),
             {ok, _} = Start(Sup, Taken),
             {Sup, Taken, Free}
         end || Sup <- [listed, handled]]
    end),

    OsPids = shortcut_kit:os_pids(Owner),
    ring_cluster:freeze(OsPids),
    in(Caller, fun() ->
        Requests = [[async(fun() -> Start(Sup, Id) end) || Id <- [Taken, Free]]
                    || {Sup, Taken, Free} <- Children],
        timer:sleep(200),
        "" = os:cmd("kill -KILL " ++ OsPids),
        [?assertMatch([{error, {already_started, _}}, {ok, _}], [Await() || Await <- Pair])
         || Pair <- Requests]
    end).

%% Each supervisor waited five seconds in turn.
a_boot_waits_once_for_a_quorum(_Config) ->
    Members = dropin_kit:members(["a", "b", "c"], #{partitions => quorum}),
    Voters = fun() -> length(maps:get(voters, supervisorring:status())) end,
    eventually(hd(Members), Voters, 3),
    ring_cluster:kill_together(Members),
    store_kit:await_end(["a", "b", "c"]),

    Alone = ring_cluster:start_dropin("a", #{partitions => quorum}),
    Boot = fun() ->
        [server_kit:supervise(Alone, [{name, Name}]) || Name <- [s1, s2, s3, s4, s5, s6, s7, s8]]
    end,
    promptness:within(20000, Boot).

%% Each of them had the other BEAM search its code path for a module of the class's name.
a_burst_of_activations_asks_each_beam_once(_Config) ->
    Workers = #{workers => [cpp_workers:compile("test/system/ct/workers/rollout_worker.cpp", [])]},
    [A, #{node := Other}] = Members = dropin_kit:members(["a", "b"], Workers),
    [server_kit:supervise(Each, [{name, pool}, {on_demand, sound}]) || Each <- Members],
    server_kit:await_owners(A, pool, ["a", "b"]),

    Questions = in(A, fun() ->
        Burst = fun() ->
            Calls = [async(fun() -> supervisorring:call(pool, Id, add, ?MS) end)
                     || Id <- ids_at(pool, node(), 200)],
            [1 = Await() || Await <- Calls]
        end,
        shortcut_kit:count_calls(Other, {supervisorring_module_check, runs_module, 1}, Burst)
    end),
    ?assert(Questions < 10, Questions).

%% The callers kept each other from finding out that all members had failed, and timed out.
a_state_that_nobody_can_load_is_seldom_tried(_Config) ->
    [A | _] = Members = dropin_kit:members(["a", "b", "c"]),
    [in(Each, fun() -> dropin_kit:define(older, ?SERVER) end) || Each <- Members],
    [server_kit:supervise(Each, [{name, pool}, {on_demand, older}]) || Each <- Members],
    server_kit:await_owners(A, pool, ["a", "b", "c"]),
    Store = fun(Version) ->
        {ok, _} = supervisorring:store(
                    {import, [{state, {pool, 1}, {'$server', 1, Version, 7, 0, #{}}}], true})
    end,
    Get = fun() -> catch supervisorring:call(pool, 1, get, ?MS) end,

    in(A, fun() ->
        Store(2),
        Callers = [async(fun() -> [Get() || _ <- lists:seq(1, 50)] end) || _ <- lists:seq(1, 20)],
        [?assertMatch({'EXIT', {{bad_state, _}, _}}, Exit) || Await <- Callers, Exit <- Await()]
    end),
    Failures = lists:append([dropin_kit:lines(Each, "bad_state") || Each <- Members]),
    ?assert(length(Failures) < 200, length(Failures)),

    in(A, fun() -> Store(1) end),
    eventually(A, Get, 7).
