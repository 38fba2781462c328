%% Libraries of C++ workers beside each other, and while their files change.
%% test/install/dependency/workers.exs tests their compiler.
-module(libraries_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(NAMESAKE, "test/system/ct/workers/namesake_worker.cpp").
-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [types_of_the_same_name_stay_apart, a_class_that_is_registered_twice_is_reported,
     cp_over_a_library_does_no_harm, reloads_lose_nothing_under_keep_all,
     reloads_lose_nothing_under_quorum, reloads_lose_nothing_with_postgres,
     a_library_that_does_not_load_is_not_reloaded, reloads_lose_nothing_in_memory].

%% Loading

types_of_the_same_name_stay_apart(_Config) ->
    Wallet = cpp_workers:compile(?NAMESAKE, ["-DNAME='\"wallet\"'", "-DFIELD=cents", "-DFIRST=1"]),
    A = member([hall(), Wallet], #{}),
    server_kit:supervise(A, [{name, wallet}, {on_demand, wallet}]),

    [begin
         State = #{'__struct__' => Sup, '__version__' => 1, Field => 1, phase => closed},
         ?assertEqual(State, add(A, Sup)),
         in(A, fun() -> server_kit:kill(Sup, 1) end),
         ?assertEqual(State#{Field := 2}, add(A, Sup))
     end || {Sup, Field} <- [{hall, seats}, {wallet, cents}]].

a_class_that_is_registered_twice_is_reported(_Config) ->
    [First, Second] = Libraries = [copy(hall(), "first.so"), copy(hall(), "second.so")],
    Report = "class hall is registered twice, by .*first.so and by .*second.so",
    A = member(Libraries, #{}),
    CNode = ring_cluster:start_ringnode("x", ["--workers", First, "--workers", Second]),
    {0, Listed} = ring_cluster:command(["workers" | Libraries]),

    ?assert(voters_kit:has(Listed, Report) andalso voters_kit:has(Listed, "hall\t.*second.so")),
    eventually(fun() -> voters_kit:has(dropin_kit:lines(A), Report) end, true),
    eventually(fun() -> voters_kit:has(ring_cluster:log(CNode), Report) end, true).

cp_over_a_library_does_no_harm(_Config) ->
    Library = copy(hall(), "hall.so"),
    A = member([Library], #{}),
    #{seats := 1} = add(A, hall),
    #{workers := Workers} = in(A, fun supervisorring:status/0),

    ok = file:write_file(Library, "half of a copy"),
    ?assertMatch(#{seats := 2}, add(A, hall)),
    ?assertMatch(#{workers := Workers}, in(A, fun supervisorring:status/0)).

%% Reloading

reloads_lose_nothing_under_keep_all(_Config) -> reload_under_load(["a"], #{}).

reloads_lose_nothing_in_memory(_Config) -> reload_under_load(["a"], #{store => memory}).

reloads_lose_nothing_under_quorum(_Config) ->
    reload_under_load(["a", "b", "c"], #{partitions => quorum, cluster_size => 3}).

reloads_lose_nothing_with_postgres(_Config) ->
    reload_under_load(["a"], #{store => postgres_kit:url(postgres_kit:start("database"))}).

reload_under_load(Names, Env) ->
    Library = copy(cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", []),
                   "scripted.so"),
    [A | _] = Members = embedded_kit:ring(Names, Env#{workers => [Library], join => connected}),
    [server_kit:supervise(Each, [{name, cpp}, {on_demand, scripted_worker}]) || Each <- Members],
    server_kit:await_owners(A, cpp, Names),

    in(A, fun() ->
        Ids = lists:seq(1, 8),
        Run = fun(Id, Steps) -> supervisorring:call(cpp, {cpp, Id}, {run, Steps}, ?MS) end,
        InCpp = [fun(N) -> Run(Id, [{add, N}]) end || Id <- Ids],
        InErlang = [fun(N) -> supervisorring:call(pool, Id, {add, N}, ?MS) end || Id <- Ids],
        [1 = Add(1) || Add <- InCpp ++ InErlang],
        Pids = [supervisorring:whereis(pool, Id) || Id <- Ids],
        Callers = [spawn_monitor(fun() -> keep_adding(Add, 1) end) || Add <- InCpp ++ InErlang],

        [begin
             Run(timed, [{schedule, Round, 100, [{add, 1}]}]),
             timer:sleep(50),
             ok = file:change_time(Library, {{2000 + Round, 1, 1}, {0, 0, 0}}),
             ?assertEqual(ok, supervisorring_reload:workers())
         end || Round <- lists:seq(1, 20)],

        [Pid ! stop || {Pid, _} <- Callers],
        Counts = server_kit:await(Callers),
        io:format("acknowledged writes: ~b~n", [lists:sum(Counts)]),
        ?assertEqual(Pids, [supervisorring:whereis(pool, Id) || Id <- Ids]),
        ?assertEqual(Counts, [Add(0) || Add <- InCpp ++ InErlang]),
        eventually(fun() -> Run(timed, []) end, 20),
        ?assertEqual(noop, supervisorring_reload:workers()),
        ?assertMatch(#{generation := 1}, supervisorring_port:program()),
        ?assertEqual([], [Text || {error, Text, _} <- log_lines:events()])
    end).

keep_adding(Add, Count) ->
    receive
        stop -> exit({result, Count})
    after 2 ->
        ?assertEqual(Count + 1, Add(1)),
        keep_adding(Add, Count + 1)
    end.

a_library_that_does_not_load_is_not_reloaded(_Config) ->
    Library = copy(hall(), "hall.so"),
    A = member([Library], #{}),
    #{seats := 1} = add(A, hall),

    ok = file:write_file(Library, "no code"),
    {error, Why} = in(A, fun supervisorring_reload:workers/0),
    ?assert(voters_kit:has(Why, "cannot load workers from .*hall.so"), Why),
    ?assertMatch(#{seats := 2}, add(A, hall)).

%% The nodes

hall() -> cpp_workers:compile(?NAMESAKE, []).

copy(Library, Name) ->
    Copy = filename:join(ring_cluster:dir(), Name),
    {ok, _} = file:copy(Library, Copy),
    Copy.

member(Libraries, Env) ->
    A = ring_cluster:start_dropin("a", Env#{workers => Libraries}),
    server_kit:supervise(A, [{name, hall}, {on_demand, hall}]),
    A.

add(Beam, Sup) -> in(Beam, fun() -> supervisorring:call(Sup, 1, {add, 1, closed}, ?MS) end).
