%% A fault in C++ fails its request and restarts the C++ children of its process, and nothing else
%% notices. quarantine_SUITE and poison_SUITE have the faults that no caller has caused.
-module(worker_process_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(MS, 15000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_faulting_call_fails_once_and_its_id_goes_on, a_faulting_call_on_a_c_node_is_not_retried,
     a_loss_counts_for_no_intensity_and_no_group, a_death_without_a_culprit_is_retried_twice,
     a_server_that_calls_the_culprit_gives_up, poison_messages_become_dead_letters,
     an_activation_without_a_culprit_is_quarantined, a_quarantine_bars_only_the_class,
     a_runaway_among_servers_is_ended, a_runaway_beside_a_plain_child_is_named,
     a_class_with_its_own_process_harms_no_other, a_slow_load_delays_only_cpp,
     a_class_is_missed_after_a_slow_load, a_stopped_worker_process_stops_no_member,
     the_worker_process_ends_with_the_port_program, requests_to_a_starting_child_are_kept].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/deadly_worker.cpp", ["-g"])} | Config].

end_per_suite(_Config) -> ok.

%% Faults

a_faulting_call_fails_once_and_its_id_goes_on(Config) ->
    Beam = member(Config),
    Faults = [{segfault, <<"SIGSEGV in handle_call">>}, {overflow, <<"SIGSEGV in handle_call">>},
              {aborts, <<"SIGABRT in handle_call">>}, {exits, <<"exit() in handle_call">>},
              {offloaded, <<"SIGSEGV in offload">>}],
    [in(Beam, fun() ->
         {exit, {cpp_fault, Text}} = call(pool, 1, Request),
         ?assertMatch({0, _}, binary:match(Text, Prefix)),
         ?assertEqual([Count, Count], [call(pool, Id, add) || Id <- [1, bystander]])
     end) || {Count, {Request, Prefix}} <- lists:enumerate(Faults)],

    ?assertExit({{cpp_fault, _}, _}, in(Beam, fun() ->
        gen_server:call(supervisorring:whereis(pool, 1), segfault)
    end)),
    in(Beam, fun() ->
        ?assertEqual(6, call(pool, 1, add)),
        supervisorring:cast(pool, 1, segfault),
        ?assertEqual(7, call(pool, 1, add)),
        ?assertMatch(#{generation := 1}, supervisorring_port:program())
    end),

    eventually(fun() -> length(dropin_kit:lines(Beam, "the worker process ends")) end, 7),
    [?assert(voters_kit:has(dropin_kit:lines(Beam, Handler),
                            "class Deadly.*Stack: .*read_header.* at deadly_worker.cpp:"))
     || Handler <- ["Handler: segfault", "Handler: offloaded"]],

    %% Of the classes, only this one is a module too. The library has been loaded eight times.
    ?assertMatch([_], dropin_kit:lines(Beam, "runs in place of the module")),
    ?assertMatch([_], dropin_kit:lines(Beam, "the C++ class failing_child")).

a_faulting_call_on_a_c_node_is_not_retried(Config) ->
    [Beam] = dropin_kit:members(["a"], #{}),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, deadly}, {members, native}]),
    [begin
         Node = server_kit:c_node("x", ["a"], [pool], [], Config),
         server_kit:await_owners(Beam, pool, ["x"]),
         ?assertEqual(Count, in(Beam, fun() -> call(pool, 1, add) end)),
         ?assertMatch({exit, {cpp_fault, _}}, in(Beam, fun() -> call(pool, 1, Request) end)),
         ?assertEqual(139, ring_cluster:await_exit(Node)),
         ?assert(voters_kit:has(ring_cluster:log(Node), "own_process has no effect on a C node"))
     end || {Count, Request} <- lists:enumerate([segfault, offloaded, segfault])].

a_loss_counts_for_no_intensity_and_no_group(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, plain}, {strategy, one_for_all}, {max_restarts, 0}]),
    in(Beam, fun() ->
        {ok, InErlang} =
            supervisorring:start_child(plain, #{id => 1, start => {gen_event, start_link, []}}),
        [{ok, _} = supervisorring:start_child(plain, (spec(Id, deadly))#{restart => Id})
         || Id <- [permanent, transient]],

        [begin
             ?assertMatch({exit, {cpp_fault, _}}, call(plain, permanent, segfault)),
             ?assertEqual([Count, Count], [call(plain, Id, add) || Id <- [permanent, transient]])
         end || Count <- lists:seq(1, 10)],
        ?assertEqual(InErlang, supervisorring:whereis(plain, 1))
    end).

a_death_without_a_culprit_is_retried_twice(Config) ->
    Beam = member(Config),
    ?assertMatch({exit, {cpp_fault, _}}, in(Beam, fun() -> call(pool, 1, own_thread) end)),
    ?assertEqual(1, in(Beam, fun() -> call(pool, 1, add) end)),
    eventually(fun() -> length(dropin_kit:lines(Beam, "no callback is to blame")) end, 3),
    ?assert(voters_kit:has(dropin_kit:lines(Beam, "outside of any callback"), "read_header")).

a_server_that_calls_the_culprit_gives_up(Config) ->
    Beam = member(Config),
    ?assertMatch({exit, {cpp_fault, _}}, in(Beam, fun() -> call(pool, 1, {call_segfault, 2}) end)),
    eventually(fun() -> length(dropin_kit:lines(Beam, "the worker process ends")) end, 3).

poison_messages_become_dead_letters(Config) ->
    Beam = member(Config),
    Letters = fun() -> length(supervisorring_messages:dead_letters(pool)) end,
    in(Beam, fun() ->
        [begin
             ok = call(pool, sender, {tell_segfault, target}),
             eventually(Letters, Count),
             eventually(fun() -> supervisorring_messages:list(pool, sender) end, [])
         end || Count <- [1, 2]],
        ?assertEqual(3, call(pool, target, add))
    end),
    %% A message that is due when its member starts is a suspect at once, and so takes only three.
    ?assertMatch(Deaths when Deaths =:= 7 orelse Deaths =:= 8,
                 length(dropin_kit:lines(Beam, "the worker process ends"))).

an_activation_without_a_culprit_is_quarantined(Config) ->
    in(member(Config), fun() ->
        ?assertMatch({exit, {cpp_fault, _}}, call(pool, unblamed_in_setup, add)),
        ok = call(pool, sender, {tell_add, unblamed_in_setup}),
        eventually(fun has_quarantine/0, true),
        ?assertMatch({exit, {quarantined, _}}, call(pool, unblamed_in_setup, add)),
        ?assertEqual(1, call(pool, other, add))
    end).

%% The class has the name of a module.
a_quarantine_bars_only_the_class(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, plain}]),
    in(Beam, fun() ->
        Spec = #{id => 1, start => {failing_child, start_link, [segfault_in_setup]}},
        ?assertMatch({error, {{quarantined, _}, _}}, supervisorring:start_child(plain, Spec)),

        ok = application:set_env(supervisorring, workers, []),
        ?assertEqual(ok, supervisorring_reload:workers()),
        {ok, Pid} = supervisorring:start_child(plain, failing_child:spec(1)),
        ?assertEqual(Pid, call(plain, 1, pid))
    end).

%% Runaways

a_runaway_among_servers_is_ended(Config) ->
    in(member(Config), fun() ->
        1 = call(pool, bystander, add),
        Before = call(pool, 1, os_pid),
        spin(pool, 1),
        Advises = fun() -> [true || #{command := Command} <- maps:get(problems, health()),
                                    string:find(Command, " terminate ") =/= nomatch] end,
        eventually(Advises, [true]),
        ?assertEqual(ok, 'Elixir.Supervisorring':remove_child(pool, 1)),

        eventually(fun() -> is_gone(Before) end, true),
        ?assertEqual([1, 2], [call(pool, Id, add) || Id <- [1, bystander]]),
        ?assertMatch(#{stuck := []}, supervisorring:status())
    end).

a_runaway_beside_a_plain_child_is_named(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, plain}]),
    in(Beam, fun() ->
        [{ok, _} = supervisorring:start_child(plain, (spec(Id, deadly))#{shutdown => 10})
         || Id <- [bystander, 1]],
        OsPid = call(plain, 1, os_pid),
        spin(plain, 1),
        ok = supervisorring:terminate_child(plain, 1),
        timer:sleep(3000),

        #{problems := [#{cause := stuck, command := Command}]} = health(),
        ?assertEqual(OsPid, call(plain, bystander, os_pid)),
        "" = os:cmd(binary_to_list(Command)),
        eventually(fun() -> maps:get(stuck, supervisorring:status()) end, []),
        ?assertMatch({ok, _}, supervisorring:restart_child(plain, 1)),
        ?assertNotEqual(OsPid, call(plain, bystander, os_pid))
    end).

%% The processes

a_class_with_its_own_process_harms_no_other(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, risky}, {on_demand, apart}]),
    in(Beam, fun() ->
        Shared = call(pool, 1, os_pid),
        ?assertEqual([Shared], os_pids()),
        ?assertEqual(1, call(risky, 1, add)),
        ?assertMatch({exit, {cpp_fault, _}}, call(risky, 1, segfault)),

        Apart = call(risky, 1, os_pid),
        ?assertEqual([call(pool, 1, os_pid), Apart], os_pids()),
        ?assertMatch(#{workers := #{crashes := 1}}, supervisorring:status()),
        ?assertEqual(Shared, call(pool, 1, os_pid)),
        ?assertMatch({exit, {cpp_fault, _}}, call(pool, 1, segfault)),
        ?assertEqual([Apart, 2], [call(risky, 1, Request) || Request <- [os_pid, add]])
    end).

a_slow_load_delays_only_cpp(Config) ->
    {Beam, Gate} = loading_member(Config),
    server_kit:supervise(Beam, [{name, in_erlang}, {on_demand, scripted_server}]),
    server_kit:supervise(Beam, [{name, twin}, {on_demand, failing_child}]),

    in(Beam, fun() ->
        ?assertEqual(1, call(in_erlang, {in_erlang, 1}, {run, [{add, 1}]})),
        ?assertEqual([{exit, timeout}, {exit, timeout}],
                     [call(Sup, 1, add, 300) || Sup <- [pool, twin]]),
        ?assertMatch(#{verdict := not_serving, problems := [#{cause := loading_workers}]},
                     health()),

        ok = file:delete(Gate),
        ?assertEqual([1, 1], [call(Sup, 1, add) || Sup <- [pool, twin]]),
        ?assertMatch(#{verdict := ok}, health())
    end).

a_class_is_missed_after_a_slow_load(Config) ->
    {Beam, Gate} = loading_member(Config),
    server_kit:supervise(Beam, [{name, misspelled}, {on_demand, deadlx}]),
    ok = file:delete(Gate),

    in(Beam, fun() ->
        Causes = fun() -> [Cause || #{cause := Cause} <- maps:get(problems, health())] end,
        eventually(Causes, [missing_code])
    end).

%% That is what a breakpoint does. A silent port program is replaced after a second.
a_stopped_worker_process_stops_no_member(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, in_erlang}, {on_demand, scripted_server}]),
    in(Beam, fun() ->
        OsPid = call(pool, 1, os_pid),
        "" = os:cmd("kill -STOP " ++ integer_to_list(OsPid)),
        %% The other threads run on until one of them has been scheduled to take the signal.
        eventually(fun() -> hd(os:cmd("ps -o stat= -p " ++ integer_to_list(OsPid))) end, $T),
        ?assertEqual({exit, timeout}, call(pool, 1, os_pid, 2000)),
        ?assertEqual(1, call(in_erlang, {in_erlang, 1}, {run, [{add, 1}]})),

        "" = os:cmd("kill -CONT " ++ integer_to_list(OsPid)),
        ?assertEqual(OsPid, call(pool, 1, os_pid)),
        ?assertMatch(#{generation := 1}, supervisorring_port:program())
    end).

the_worker_process_ends_with_the_port_program(Config) ->
    in(member(Config), fun() ->
        OsPid = call(pool, 1, os_pid),
        "" = os:cmd("kill -KILL " ++ ring_cluster:program_pid()),
        eventually(fun() -> is_gone(OsPid) end, true),
        Successor = call(pool, 1, os_pid),
        ?assertEqual([Successor], os_pids()),

        ok = application:stop(supervisorring),
        ?assert(is_gone(Successor))
    end).

%% A proxy passed its messages on before the worker process had the child, and only the last 1,000
%% were kept.
requests_to_a_starting_child_are_kept(Config) ->
    Beam = member(Config),
    server_kit:supervise(Beam, [{name, plain}]),
    in(Beam, fun() ->
        Instance = fun() -> supervisorring_children:running({plain, 1}) end,
        {ok, First} = supervisorring:start_child(plain, spec(1, deadly)),
        erlang:suspend_process(whereis(plain)),
        gen_server:cast(First, segfault),
        eventually(Instance, starting),

        %% The port program does not hear of the proxy until the requests have been sent.
        erlang:suspend_process(whereis(supervisorring_port)),
        erlang:resume_process(whereis(plain)),
        eventually(fun() -> is_pid(Instance()) end, true),
        Call = gen_server:send_request(Instance(), add),
        [gen_server:cast(Instance(), add) || _ <- lists:seq(1, 3000)],
        eventually(fun() -> process_info(Instance(), status) end, {status, waiting}),
        erlang:resume_process(whereis(supervisorring_port)),

        ?assertEqual({reply, 1}, gen_server:receive_response(Call, ?MS)),
        ?assertEqual(3002, call(plain, 1, add))
    end).

%% Helpers

member(Config) ->
    Beam = ring_cluster:start_dropin("a", #{workers => [proplists:get_value(workers, Config)]}),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, deadly}]),
    Beam.

%% Its library goes on loading until the file that this returns is deleted.
loading_member(Config) ->
    Gate = filename:join(ring_cluster:dir(), "gate"),
    ok = file:write_file(Gate, <<>>),
    true = os:putenv("DEADLY_WORKER_GATE", Gate),
    try {member(Config), Gate} after os:unsetenv("DEADLY_WORKER_GATE") end.

spec(Id, Class) -> #{id => Id, start => {Class, start_link, [Id]}}.

%% A stop would overtake a request that has not begun.
spin(Sup, Id) ->
    {ok, Folder} = file:get_cwd(),
    Begun = filename:join(Folder, <<"spin_", (atom_to_binary(Sup))/binary>>),
    supervisorring:cast(Sup, Id, {spin, Begun}),
    eventually(fun() -> file:delete(Begun) end, ok).

health() -> maps:get(health, supervisorring:status()).

os_pids() -> maps:get(os_pids, maps:get(workers, supervisorring:status())).

is_gone(OsPid) -> dropin_kit:is_gone(integer_to_list(OsPid)).

has_quarantine() ->
    #{supervisors := [#{quarantined := Count}]} = supervisorring:status(),
    Count > 0.

call(Sup, Id, Request) -> call(Sup, Id, Request, ?MS).

call(Sup, Id, Request, Timeout) ->
    try supervisorring:call(Sup, Id, Request, Timeout)
    catch exit:{Reason, {supervisorring, call, _}} -> {exit, Reason}
    end.
