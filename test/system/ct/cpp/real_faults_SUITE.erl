%% Programs overrun buffers, damage their heaps, leak, and link libraries with signal handlers.
%% worker_process_SUITE has what follows from any fault.
-module(real_faults_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(worker_process_SUITE, [call/3, health/0, spec/2]).

-define(DAMAGES, [<<"overrun_stack">>, <<"overrun_whole_stack">>, <<"wild_pointer">>,
                  <<"overrun_heap">>, <<"use_after_free">>, <<"free_twice">>]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [each_damage_fails_one_call_under_load, each_damage_ends_one_c_node,
     a_cast_follows_a_first_call_to_a_c_node,
     a_library_handles_its_own_faults, a_nan_is_not_saved, a_cast_after_a_fault_arrives,
     a_fault_that_recurs_backs_off, health_names_failing_calls, other_code_lifts_a_quarantine,
     bad_calls_bury_no_message, the_limits_of_a_worker_process, a_leak_ends_the_worker_process].

init_per_suite(Config) ->
    Flags = ["-ffast-math", "-fstack-protector-strong"],
    [{workers, cpp_workers:compile("test/system/ct/workers/damaging_worker.cpp", Flags)} | Config].

end_per_suite(_Config) -> ok.

each_damage_fails_one_call_under_load(Config) ->
    Beam = member(Config),
    in(Beam, fun() ->
        under_load(fun() -> [damage(How) || How <- ?DAMAGES ++ ?DAMAGES] end),
        ?assertEqual(12, crashes())
    end),
    eventually(fun() -> length(dropin_kit:lines(Beam, "(class Damaging)")) end, 12).

%% A C node may already wait for the lock of an overrun heap, which the manual states as a limit.
each_damage_ends_one_c_node(Config) ->
    [Beam] = dropin_kit:members(["a"], #{}),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, damaging}, {members, native}]),
    [begin
         Node = server_kit:c_node("x", ["a"], [pool], [], Config),
         server_kit:await_owners(Beam, pool, ["x"]),
         in(Beam, fun() ->
             eventually(fun() -> supervisorring:call(pool, 1, get, [{consistent, true}]) end,
                        Count),
             ?assert(call(pool, 1, trap)),
             Busy = start_load(),
             damage(How),
             supervisorring:cast(pool, 1, add, [{wait, false}]),
             [exit(Pid, kill) || {Pid, _} <- Busy]
         end),
         ring_cluster:await_exit(Node),
         ?assert(voters_kit:has(ring_cluster:log(Node), "in handle_call of the C.. class damaging"))
     end || {Count, How} <- lists:enumerate(0, ?DAMAGES -- [<<"overrun_heap">>])].

a_cast_follows_a_first_call_to_a_c_node(Config) ->
    [Beam] = dropin_kit:members(["a"], #{}),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, damaging}, {members, native}]),
    [server_kit:c_node(Name, ["a"], [pool], [], Config) || Name <- ["x", "y"]],
    server_kit:await_owners(Beam, pool, ["x", "y"]),
    in(Beam, fun() ->
        {exit, {cpp_fault, _}} = call(pool, 1, {damage, <<"wild_pointer">>}),
        supervisorring:cast(pool, 1, add),
        ?assertEqual(1, call(pool, 1, get))
    end).

damage(How) ->
    [echo(1) || _ <- lists:seq(1, 20)],
    ?assertMatch({exit, {cpp_fault, _}}, call(pool, 1, {damage, How}), How).

%% Blocks of this size are freed under the lock of their arena.
echo(Id) ->
    Texts = lists:duplicate(20, binary:copy(<<"x">>, 2000)),
    Texts = call(pool, Id, {echo, Texts}).

start_load() ->
    Echo = fun Loop(Id) -> echo(Id), receive stop -> ok after 0 -> Loop(Id) end end,
    [spawn_monitor(fun() -> Echo(Id) end) || Id <- lists:seq(10, 13)].

under_load(Work) ->
    Busy = start_load(),
    Work(),
    [Pid ! stop || {Pid, _} <- Busy],
    [receive {'DOWN', Ref, _, _, Why} -> ?assertEqual(normal, Why) end || {_, Ref} <- Busy].

a_library_handles_its_own_faults(Config) ->
    in(member(Config), fun() ->
        ?assertEqual([true, true, 0], [call(pool, 1, trap), call(pool, 1, trap), crashes()])
    end).

a_nan_is_not_saved(Config) ->
    in(member(Config), fun() ->
        1 = call(pool, 1, add),
        [?assertMatch({exit, _}, call(pool, 1, {divide, Sum, 0.0})) || Sum <- [0.0, 1.0]],
        ok = call(pool, 1, {divide, 1.0e-300, 1.0e10}),
        ok = supervisorring:terminate_child(pool, 1),
        ?assertEqual(2, call(pool, 1, add)),
        Collect = fun(Id, State, All) -> [{Id, State} | All] end,
        ?assertEqual([{1, #{count => 2, mean => 1.0e-310}}],
                     supervisorring:fold_states(pool, Collect, []))
    end).

a_cast_after_a_fault_arrives(Config) ->
    in(member(Config), fun() ->
        [begin
             {exit, {cpp_fault, _}} = call(pool, 1, {damage, <<"wild_pointer">>}),
             supervisorring:cast(pool, 1, add),
             ?assertEqual(Count, supervisorring:call(pool, 1, get, [{consistent, true}]))
         end || Count <- lists:seq(1, 20)]
    end).

a_fault_that_recurs_backs_off(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, plain}, {children, [spec(sends_to_itself, damaging)]}]),
    in(Beam, fun() ->
        BacksOff = fun(Sup, Id) ->
            case call(Sup, Id, get) of
                {exit, {backoff, {cpp_fault, _}}} -> true;
                Other -> Other
            end
        end,
        eventually(fun() -> BacksOff(plain, sends_to_itself) end, true),
        eventually(fun() -> names(children_failing, "sends_to_itself") end, true),
        eventually(fun() -> BacksOff(pool, casts_to_itself) end, true),
        ?assert(names(servers_failing, "casts_to_itself")),
        ?assertEqual(1, call(pool, other, add)),
        ?assertMatch(Count when Count < 35, crashes()),

        Restart = fun() ->
            BacksOff(pool, casts_to_itself) =:= true andalso
                supervisorring:restart_child(pool, casts_to_itself)
        end,
        eventually(Restart, {ok, undefined}),
        ?assertNotEqual(true, BacksOff(pool, casts_to_itself))
    end).

health_names_failing_calls(Config) ->
    in(member(Config), fun() ->
        Names = fun() ->
            {exit, {cpp_fault, _}} = call(pool, broken, {damage, <<"wild_pointer">>}),
            timer:sleep(300),
            names(servers_failing, "broken") andalso names(calls_failing, "broken")
        end,
        eventually(Names, true)
    end).

other_code_lifts_a_quarantine(Config) ->
    Other = filename:join(proplists:get_value(priv_dir, Config), "other.so"),
    {ok, Code} = file:read_file(proplists:get_value(workers, Config)),
    ok = file:write_file(Other, [Code, 0]),
    in(member(Config), fun() ->
        Load = fun(File) ->
            ok = application:set_env(supervisorring, workers, [File]),
            ok = supervisorring_reload:workers()
        end,
        1 = call(pool, needs_model, add),
        ok = supervisorring:terminate_child(pool, needs_model),
        ok = file:write_file("no_model", <<>>),
        ?assertMatch({exit, {quarantined, _}}, call(pool, needs_model, add)),
        ok = file:delete("no_model"),

        Load(Other),
        ?assertEqual(2, call(pool, needs_model, add)),
        ?assertNot(names(children_failing, "quarantined")),
        Load(proplists:get_value(workers, Config)),
        ?assertMatch({exit, {quarantined, _}}, call(pool, needs_model, add))
    end).

bad_calls_bury_no_message(Config) ->
    in(member(Config), fun() ->
        Targets = [101, 102, 103],
        [ok = call(pool, Id - 100, {order, Id}) || Id <- Targets],
        Outcome = fun() ->
            {exit, _} = call(pool, 0, damage_on_thread),
            timer:sleep(150),
            {[Id || Id <- Targets, supervisorring_messages:list(pool, Id - 100) =/= []],
             supervisorring_messages:dead_letters(pool)}
        end,
        eventually(Outcome, {[], []}),
        ?assertEqual([1, 1, 1], [call(pool, Id, get) || Id <- Targets])
    end).

%% Under that limit of the stack, glibc gives a thread 2 MiB. The limit of a core is below a page,
%% so that none is written.
the_limits_of_a_worker_process(Config) ->
    Program = program(Config, "ulimit -s unlimited; ulimit -Sc 1; exec"),
    in(member(Config, #{program => Program}), fun() ->
        ?assert(call(pool, 1, stack_of_offload) >= 8 bsl 20),
        ?assertEqual(file:read_file("/proc/self/oom_score_adj"),
                     file:read_file(lists:concat(["/proc/", call(pool, 1, os_pid),
                                                  "/oom_score_adj"]))),

        ?assert(call(pool, 1, may_dump_core)),
        {exit, _} = call(pool, 1, {damage, <<"wild_pointer">>}),
        ?assertNot(call(pool, 1, may_dump_core)),
        ok = supervisorring_inputs:request(reload, []),
        ?assert(call(pool, 1, may_dump_core)),

        ok = call(pool, 1, leak_descriptors),
        eventually(fun() -> names(low_descriptors, "300") end, true)
    end).

a_leak_ends_the_worker_process(Config) ->
    case os:cmd("unshare -m true") of
        "" -> leak_in_a_container(Config, proplists:get_value(priv_dir, Config));
        Why -> {skip, "A mount namespace needs root: " ++ Why}
    end.

%% The program sees that folder as its cgroup.
leak_in_a_container(Config, Folder) ->
    Program = program(Config, ["exec unshare -m sh -c 'mount --bind \"$0\" /sys/fs/cgroup && ",
                               "exec \"$@\"' '", Folder, "'"]),
    Set = fun(File, MiB) ->
        ok = file:write_file(filename:join(Folder, File), integer_to_list(MiB bsl 20))
    end,
    Set("memory.max", 200),
    Beam = member(Config, #{program => Program}),
    in(Beam, fun() ->
        1 = call(pool, 1, add),
        Process = call(pool, 1, os_pid),
        Set("memory.current", 195),
        eventually(fun() -> names(low_memory, "") end, true),
        ?assertEqual(Process, call(pool, 1, os_pid)),

        under_load(fun() ->
            ok = call(pool, 1, {leak, 120}),
            eventually(fun() -> call(pool, 1, os_pid) =/= Process end, true)
        end),
        ?assertEqual(2, call(pool, 1, add))
    end),
    ?assertMatch([_], dropin_kit:lines(Beam, "is replaced, since it holds")).

%% Returns a script that has `Prefix` before the command of ringnode.
program(Config, Prefix) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "ringnode"),
    Text = ["#!/bin/sh\n", Prefix, " '", ring_cluster:executable(), "' \"$@\"\n"],
    ok = file:write_file(File, Text),
    ok = file:change_mode(File, 8#755),
    File.

member(Config) -> member(Config, #{}).

member(Config, Env) ->
    Beam = ring_cluster:start_dropin("a", Env#{workers => [proplists:get_value(workers, Config)]}),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, damaging}]),
    Beam.

crashes() -> maps:get(crashes, maps:get(workers, supervisorring:status())).

names(Cause, Text) ->
    lists:any(fun(Problem) -> string:find(io_lib:format("~0tp", [Problem]), Text) =/= nomatch end,
              [One || #{cause := Its} = One <- maps:get(problems, health()), Its =:= Cause]).
