%% A handoff waits for the deferred replies of a server, which serves meanwhile. Each case runs
%% against a module, a C++ class beside a BEAM and the same class on a C node, with the defaults.
-module(deferred_replies_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/3, node_name/1]).
-import(eventually, [eventually/2]).
-import(server_kit, [await/1, spawn_callers/2]).

-define(MS, 30000).
%% This is beyond the time for which a pause holds the requests.
-define(SLOW_MS, 1500).
-define(SUPS, [{modules, "b", []}, {stopped, "b", [{handoff, stop_first}]},
               {beside, "b", [{on_demand, scripted_worker}]},
               {native, "x", [{on_demand, scripted_worker}, {members, native}]}]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_server_serves_until_its_reply_has_left, a_call_by_pid_is_awaited,
     a_caller_without_a_break_loses_no_reply, a_short_leave_has_time_for_the_handoffs].

init_per_suite(Before) ->
    Workers = cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", []),
    Config = [{workers, Workers} | Before],
    Beams = dropin_kit:members(["a", "b"], #{workers => [Workers]}),
    [server_kit:supervise(Beam, [{name, Sup}, {on_demand, scripted_server}, {members, beam} | More])
     || Beam <- Beams, {Sup, _, More} <- ?SUPS],
    [X, _] = [server_kit:c_node(Name, ["a"], [native], ["--leave-timeout", "6s"], Config)
              || Name <- ["x", "y"]],
    [{a, hd(Beams)}, {x, X} | Config].

end_per_suite(_Config) -> ok.

%% The calls exited with reply_lost after half a second. These are more than move at once.
a_server_serves_until_its_reply_has_left(Config) ->
    on(Config, 70, fun(Ids) ->
        Callers = defer(Ids, fun(Id) -> call(Id, defer) end),
        drain(),
        %% A handoff waits for ten seconds, which all calls in turn can exceed on a busy machine.
        server_kit:in_parallel(length(?SUPS), fun(N) ->
            {Sup, _, _} = lists:nth(N, ?SUPS),
            OfSup = [Id || {Own, _} = Id <- Ids, Own =:= Sup],
            await_waiting(OfSup),
            [?assertEqual(2, call(Id, {run, [{add, 1}, answer]})) || Id <- OfSup]
        end),
        ?assertEqual([2], lists:usort(await(Callers))),
        await_moved(Ids)
    end).

a_call_by_pid_is_awaited(Config) ->
    on(Config, 1, fun(Ids) ->
        Callers = defer(Ids, fun({Sup, _} = Id) ->
            0 = call(Id, {run, []}),
            gen_server:call({via, supervisorring, {Sup, Id}}, defer, ?MS)
        end),
        drain(),
        await_waiting(Ids),
        [call(Id, {run, [answer]}) || Id <- Ids],
        ?assertEqual([1], lists:usort(await(Callers))),
        await_moved(Ids)
    end).

a_caller_without_a_break_loses_no_reply(Config) ->
    on(Config, 2, fun(Ids) ->
        Callers = defer(Ids, fun(Id) -> defer_until_moved(Id, 1) end),
        drain(),
        await(Callers)
    end).

defer_until_moved({Sup, _} = Id, Count) ->
    {ok, _} = timer:apply_after(?SLOW_MS, supervisorring, cast, [Sup, Id, {run, [answer]}]),
    ?assertEqual(Count, call(Id, defer)),
    %% A lookup after each call would be a break.
    case Count rem 3 =:= 0 andalso has_moved(Id) of
        true -> ok;
        false -> defer_until_moved(Id, Count + 1)
    end.

a_short_leave_has_time_for_the_handoffs(Config) ->
    Ids = on(Config, 2, fun(Ids) -> defer(Ids, fun(Id) -> catch call(Id, defer) end), Ids end),
    X = proplists:get_value(x, Config),
    ring_cluster:signal(X, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(X)),
    ?assertNotEqual(nomatch, string:find(ring_cluster:log(X), "with deferred replies open")),
    in(proplists:get_value(a, Config), fun() ->
        ok = erpc:call(node_name("b"), supervisorring, leave, [[{timeout_ms, 6000}]]),
        ?assertEqual([], [Id || Id <- Ids, not has_moved(Id)]),
        ?assertEqual([1], lists:usort([call(Id, {run, []}) || Id <- Ids]))
    end, 2 * ?MS).

%% Runs the test with that many new ids of each supervisor, which b or x owns.
on(Config, Count, Test) ->
    A = proplists:get_value(a, Config),
    in(A, fun() -> [ok = supervisorring:undrain([{node, Node}]) || Node <- sources()] end, ?MS),
    [server_kit:await_owners(A, Sup, case Sup of native -> ["x", "y"]; _ -> ["a", "b"] end)
     || {Sup, _, _} <- ?SUPS],
    in(A, fun() ->
        Test([new_id(Sup, node_name(Name)) || {Sup, Name, _} <- ?SUPS, _ <- lists:seq(1, Count)])
    end, 3 * ?MS).

new_id(Sup, Owner) ->
    Id = {Sup, erlang:unique_integer([positive])},
    case supervisorring:find(Sup, Id) of Owner -> Id; _ -> new_id(Sup, Owner) end.

defer(Ids, Caller) ->
    Callers = spawn_callers(length(Ids), fun(N) -> Caller(lists:nth(N, Ids)) end),
    [eventually(fun() -> call(Id, {run, []}) > 0 end, true) || Id <- Ids],
    Callers.

sources() -> [node_name("b"), node_name("x")].

drain() -> [ok = supervisorring:drain([{node, Node}]) || Node <- sources()].

await_waiting(Ids) ->
    [eventually(fun() ->
         {_, Name, _} = lists:keyfind(Sup, 1, ?SUPS),
         #{doing := Doing} = erpc:call(node_name(Name), supervisorring, explain, [Sup, Id]),
         string:prefix(Doing, "waiting for its deferred replies") =/= nomatch
     end, true) || {Sup, _} = Id <- Ids].

await_moved(Ids) -> [eventually(fun() -> has_moved(Id) end, true) || Id <- Ids].

has_moved({Sup, _} = Id) ->
    Pid = supervisorring:whereis(Sup, Id),
    not (is_pid(Pid) andalso lists:member(node(Pid), sources())).

call({Sup, _} = Id, Request) -> supervisorring:call(Sup, Id, Request, ?MS).
