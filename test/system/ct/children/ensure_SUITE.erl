%% ensure_started/2 confirms a cached pid without the port program, and has the same outcomes.
-module(ensure_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(shortcut_kit, [spec/1, start_at/1, async/1]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [it_returns_no_instance_that_has_ended_or_is_ending, it_returns_no_pid_of_a_failed_member,
     it_works_in_a_ring_with_the_last_release].

it_returns_no_instance_that_has_ended_or_is_ending(_Config) ->
    [#{node := Here} = Caller, #{node := There}] = shortcut_kit:ring(["a", "b"]),
    in(Caller, fun() ->
        [begin
             {Id, _} = start_at(Owner),
             [Case(Id, cached(Id)) || Case <- [fun invalid/2, fun killed/2, fun deleted/2,
                                               fun terminating/2, fun moved/2]]
         end || Owner <- [Here, There]]
    end).

invalid(Id, _Pid) ->
    ?assertEqual(supervisorring:start_child(listed, #{}),
                 supervisorring:ensure_started(listed, #{})),
    ?assertEqual({error, {invalid_restart_type, never}},
                 supervisorring:ensure_started(listed, setelement(3, spec(Id), never))).

%% The suspended cache does not hear of the exit.
killed(Id, Pid) ->
    ok = sys:suspend(supervisorring_places),
    exit(Pid, kill),
    dropin_kit:await_gone(Pid),
    ?assertNotEqual(Pid, ensure(Id)),
    ok = sys:resume(supervisorring_places).

deleted(Id, Pid) ->
    ok = supervisorring:remove_child(listed, Id),
    ?assertNotEqual(Pid, ensure(Id)),
    ?assert(lists:member(Id, shortcut_kit:running(listed))).

terminating(Id, Pid) ->
    ok = gen_server:call(Pid, {linger, self()}),
    Terminated = async(fun() -> supervisorring:terminate_child(listed, Id) end),
    receive {terminating, Pid} -> ok end,
    IsEnding = fun() -> erpc:call(node(Pid), supervisorring_routing, is_ending, [listed, Id]) end,
    eventually(IsEnding, true),

    Ensured = async(fun() -> ensure(Id) end),
    timer:sleep(100),
    Pid ! go,
    ok = Terminated(),
    ?assertNotEqual(Pid, Ensured()).

moved(Id, Pid) ->
    1 = supervisorring:call(listed, Id, increment),
    ok = erpc:call(node(Pid), supervisorring, drain, []),
    dropin_kit:await_gone(Pid),
    ?assertEqual(2, gen_server:call(ensure(Id), increment)),

    ok = erpc:call(node(Pid), supervisorring, undrain, []),
    eventually(fun() -> node(ensure(Id)) end, node(Pid)).

it_returns_no_pid_of_a_failed_member(_Config) ->
    [Caller, #{node := Hanging} = Second, #{node := Dying} = Third] =
        shortcut_kit:ring(["a", "b", "c"]),
    Cache = fun(Owner) -> in(Caller, fun() -> {Id, _} = start_at(Owner), {Id, cached(Id)} end) end,
    {AtHanging, Hung} = Cache(Hanging),
    {AtDying, Dead} = Cache(Dying),

    shortcut_kit:kill(Third),
    in(Caller, fun() -> dropin_kit:await_gone(Dead), ?assertNotEqual(Dead, ensure(AtDying)) end),

    shortcut_kit:while_frozen(Second, fun() ->
        Ensure = fun() -> supervisorring:ensure_started(listed, spec(AtHanging)) end,
        ?assertNotEqual({ok, Hung}, in(Caller, Ensure))
    end).

it_works_in_a_ring_with_the_last_release(_Config) ->
    release_kit:with_last(fun(Root) ->
        [New, #{node := Old}] = shortcut_kit:mixed_ring(Root),
        in(New, fun() ->
            {Id, Pid} = start_at(Old),
            eventually(fun() -> ensure(Id), ensured(Id) end, Pid),
            ?assertEqual(Pid, ensure(Id)),
            deleted(Id, Pid)
        end)
    end).

ensure(Id) ->
    {ok, Pid} = supervisorring:ensure_started(listed, spec(Id)),
    Pid.

ensured(Id) -> supervisorring_places:ensured({listed, Id}, spec(Id)).

%% Returns the child's pid, once ensuring it takes no start_child any more.
cached(Id) ->
    Ensure = fun() -> ensure(Id) end,
    Starts = {supervisorring, start_child, 2},
    eventually(fun() -> shortcut_kit:count_calls(node(), Starts, Ensure) end, 0),
    ensure(Id).
