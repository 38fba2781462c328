%% A burst waits or is refused, and harms nothing else.
-module(bursts_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

-define(MS, 60000).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [large_calls_wait_for_the_program, a_flood_is_refused_until_the_program_has_caught_up,
     an_idle_proxy_frees_its_request, a_broadcast_activates_some_ids_at_a_time,
     casts_that_keep_failing_are_reported, casts_to_a_full_mailbox_are_reported].

%% C++ children beside a BEAM

large_calls_wait_for_the_program(_Config) ->
    in(member(), fun() ->
        [1 = add(Id, none) || Id <- lists:seq(1, 100)],
        Picture = <<0:5000000/unit:8>>,

        Counts = server_kit:in_parallel(100, fun(Id) -> add(Id, Picture) end),
        ?assertEqual(lists:duplicate(100, 2), Counts),
        ?assertMatch(#{generation := 1}, supervisorring_port:program())
    end).

a_flood_is_refused_until_the_program_has_caught_up(_Config) ->
    in(member(), fun() ->
        Ids = lists:seq(1, 20),
        [1 = add(Id, none) || Id <- [bystander | Ids]],
        Pids = [supervisorring:whereis(cpp, {cpp, Id}) || Id <- Ids],
        Picture = <<0:5000000/unit:8>>,

        [gen_server:cast(Pid, {run, [Picture]}) || _ <- lists:seq(1, 30), Pid <- Pids],
        Overloaded = fun() -> ets:match(supervisorring_port_state, {{overloaded, '_'}, true}) end,
        eventually(Overloaded, [[]]),
        ?assertExit({{mailbox_full, _}, _}, add(bystander, binary:part(Picture, 0, 10000))),

        ?assertEqual(2, add(bystander, none)),
        ?assertEqual(3, add(bystander, Picture)),
        ?assertMatch(#{generation := 1}, supervisorring_port:program())
    end).

an_idle_proxy_frees_its_request(_Config) ->
    in(member(), fun() ->
        1 = add(1, [float(N) || N <- lists:seq(1, 100000)]),
        Proxy = supervisorring:whereis(cpp, {cpp, 1}),
        eventually(fun() -> process_info(Proxy, memory) < {memory, 50000} end, true)
    end).

%% Casts

%% No cast passes a suspended gate, so they set out in waves. They all arrive in the end, although
%% their caller has ended.
a_broadcast_activates_some_ids_at_a_time(_Config) ->
    in(member(), fun() ->
        Ids = lists:seq(1, 5000),
        ok = sys:suspend(supervisorring_gate),
        server_kit:in_parallel(1, fun(_) -> [cast(Id, [{wait, false}]) || Id <- Ids] end),

        Active = fun() -> length(supervisorring:which_children(cpp)) end,
        eventually(fun() -> Active() > 600 end, true),
        timer:sleep(500),
        ?assert(Active() < 4000),

        ok = sys:resume(supervisorring_gate),
        eventually(fun() -> ets:info(supervisorring_cast_queue, size) end, 0),
        ?assertEqual([1], lists:usort([run(Id, []) || Id <- Ids]))
    end).

casts_that_keep_failing_are_reported(_Config) ->
    in(member(), fun() ->
        ok = sys:suspend(supervisorring_gate),
        eventually(fun() ->
            spawn(fun() -> cast(1, []) end),
            are_calls_failing()
        end, true),
        ok = sys:resume(supervisorring_gate)
    end).

%% The callback blocks its thread until the file exists.
casts_to_a_full_mailbox_are_reported(_Config) ->
    File = list_to_binary(filename:join(ring_cluster:dir(), "go_on")),
    in(member(), fun() ->
        {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, plain}]),
        Spec = #{id => 1, start => {scripted_worker, start_link, [{plain, 1}]}},
        {ok, _} = supervisorring:start_child(plain, Spec),
        Cast = fun(Steps) -> supervisorring:cast(plain, 1, {run, Steps}) end,
        Cast([{block, File}]),

        Picture = <<0:10000000/unit:8>>,
        [Cast([Picture]) || _ <- lists:seq(1, 30)],
        eventually(fun() -> Cast([Picture]), are_calls_failing() end, true),
        ok = file:write_file(File, ""),
        unlink(Pid)
    end).

%% Helpers

member() ->
    Library = cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", []),
    A = ring_cluster:start_dropin("a", #{workers => [Library]}),
    server_kit:supervise(A, [{name, cpp}, {on_demand, scripted_worker}]),
    A.

are_calls_failing() ->
    timer:sleep(200),
    #{health := #{problems := Problems}} = supervisorring:status(),
    lists:member(calls_failing, [Cause || #{cause := Cause} <- Problems]).

%% The worker ignores a step that it does not know.
add(Id, Ballast) -> run(Id, [{add, 1}, {ballast, Ballast}]).

run(Id, Steps) -> supervisorring:call(cpp, {cpp, Id}, {run, Steps}, ?MS).

cast(Id, Options) -> supervisorring:cast(cpp, {cpp, Id}, {run, [{add, 1}]}, Options).
