%% A function of `exec' for a running child passes no port program, and has the same outcomes.
-module(direct_exec_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(shortcut_kit, [start_at/1, await_greeting/1, async/1]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [it_runs_once_beside_a_child_that_moves_or_ends, it_keeps_its_timeout_when_the_owner_fails,
     a_minority_refuses_it, it_runs_in_a_ring_with_the_last_release].

it_runs_once_beside_a_child_that_moves_or_ends(_Config) ->
    [Caller, #{node := Owner}] = shortcut_kit:ring(["a", "b"]),
    in(Caller, fun() ->
        {Id, _} = start_at(Owner),
        await_greeting(Owner),
        passes_no_program(Owner, Id),
        refuses_what_the_program_would(Owner, Id),
        holds_up_a_handoff(Owner, Id),
        runs_on_the_owner_of_a_deleted_child(Owner, Id),
        goes_on_when_the_supervisor_has_ended(Owner, Id)
    end).

passes_no_program(Owner, Id) ->
    Run = fun() -> Owner = supervisorring:exec(listed, Id, fun erlang:node/0) end,
    eventually(fun() ->
        [shortcut_kit:count_calls(node(), {supervisorring_process, forward, 1}, Run),
         shortcut_kit:count_calls(Owner, {supervisorring_long_orders, run, 6}, Run)]
    end, [0, 0]).

refuses_what_the_program_would(Owner, Id) ->
    Nest = fun() -> lists:foldl(fun(_, Inner) -> {Inner} end, [], lists:seq(1, 10001)) end,
    Deep = Nest(),
    [?assertMatch({error, {unsupported_term, _}},
                  erpc:call(Node, supervisorring, exec, [listed, Id, Fun, 10000, 1]))
     || Node <- [node(), Owner], Fun <- [Nest, fun() -> tuple_size(Deep) end]].

holds_up_a_handoff(Owner, Id) ->
    Self = self(),
    Beside = fun() -> {node(), is_pid(supervisorring_children:running({listed, Id}))} end,
    Blocks = fun() -> Self ! {began, self()}, receive go -> Beside() end end,
    First = async(fun() -> supervisorring:exec(listed, Id, Blocks) end),
    Runner = receive {began, Pid} -> Pid end,

    ok = erpc:call(Owner, supervisorring, drain, []),
    Way = fun() -> gen_server:call({supervisorring_gate, Owner}, {way, {listed, Id}, nobody}) end,
    eventually(Way, hold),
    Second = async(fun() -> erpc:call(Owner, supervisorring, exec, [listed, Id, Beside]) end),
    Runner ! go,
    ?assertEqual([{Owner, true}, {node(), true}], [First(), Second()]),

    ok = erpc:call(Owner, supervisorring, undrain, []),
    repeat_until_at(Owner, fun() -> supervisorring:exec(listed, Id, Beside, 20000, 1) end).

repeat_until_at(Owner, Exec) ->
    case Exec() of
        {Owner, true} -> ok;
        {_Other, true} -> repeat_until_at(Owner, Exec)
    end.

runs_on_the_owner_of_a_deleted_child(Owner, Id) ->
    ok = supervisorring:remove_child(listed, Id),
    ?assertEqual(Owner, supervisorring:exec(listed, Id, fun erlang:node/0, 10000, 1)).

%% The suspended port owner keeps the news from this member.
goes_on_when_the_supervisor_has_ended(Owner, Id) ->
    ok = sys:suspend({supervisorring_port, Owner}),
    ok = gen_server:stop({supervisorring_global:global_name(listed), Owner}),
    Result = async(fun() -> supervisorring:exec(listed, Id, fun erlang:node/0, 20000, 1) end),
    timer:sleep(100),
    ok = sys:resume({supervisorring_port, Owner}),
    ?assertEqual(node(), Result()).

it_keeps_its_timeout_when_the_owner_fails(_Config) ->
    [Caller, #{node := Hanging} = Second, #{node := Dying}] = shortcut_kit:ring(["a", "b", "c"]),
    {AtHanging, _} = in(Caller, fun() -> await_greeting(Hanging), start_at(Hanging) end),
    in(Caller, fun() ->
        {Id, _} = start_at(Dying),
        await_greeting(Dying),
        Fatal = fun() -> node() =:= Dying andalso halt(), survived end,
        ?assertEqual(survived, supervisorring:exec(listed, Id, Fatal, 1000, 30))
    end),

    shortcut_kit:while_frozen(Second, fun() ->
        in(Caller, fun() ->
            Exec = fun() -> supervisorring:exec(listed, AtHanging, fun() -> timer:sleep(500) end,
                                                50, 2) end,
            ?assertExit(ring_unable_to_exec_fun, Exec()),
            hanging_kit:congest(Hanging),
            ?assertExit(ring_unable_to_exec_fun, Exec())
        end)
    end).

%% The child is still there, because it takes its time to terminate.
a_minority_refuses_it(_Config) ->
    [First | Others] = shortcut_kit:ring(["a", "b", "c"], #{partitions => quorum}),
    KillOthers = ring_cluster:kill_command(Others),
    in(First, fun() ->
        {Id, Pid} = start_at(node()),
        ok = gen_server:call(Pid, {linger, self()}),
        "" = os:cmd(KillOthers),
        receive {terminating, Pid} -> ok end,
        ?assertMatch({error, {minority, _, _}}, supervisorring:exec(listed, Id, fun erlang:node/0)),
        Pid ! go
    end).

it_runs_in_a_ring_with_the_last_release(_Config) ->
    release_kit:with_last(fun(Root) ->
        [#{node := NewNode} = New, #{node := OldNode} = Old] = shortcut_kit:mixed_ring(Root),
        [in(Caller, fun() ->
             {Id, _} = start_at(Owner),
             [?assertEqual(Owner, supervisorring:exec(listed, Id, fun erlang:node/0, 10000, 1))
              || _ <- lists:seq(1, 20)],
             ?assertEqual({error, {throw, ball}},
                          supervisorring:exec(listed, Id, fun() -> throw(ball) end))
         end) || {Caller, Owner} <- [{New, OldNode}, {Old, NewNode}]]
    end).
