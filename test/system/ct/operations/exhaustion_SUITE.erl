%% A node that is about to run out of something says so, and goes on serving what it has.
-module(exhaustion_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [idle_servers_of_any_supervisor_make_room, servers_that_must_stay_are_not_evicted,
     a_start_without_a_process_fails_alone, health_warns_of_atoms_and_descriptors,
     commands_run_concurrently_under_few_names, a_late_answer_does_not_reach_the_next_command,
     a_stop_counts_the_casts_that_it_drops, waiting_callers_do_not_poll,
     acknowledgements_are_taken_during_a_flush, unknown_names_become_no_atoms].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

init_per_testcase(_Case, Config) ->
    Beam = ring_cluster:start_dropin("a", #{workers => [proplists:get_value(workers, Config)]},
                                     ["+P", "2048", "+t", "65536"]),
    [server_kit:supervise(Beam, [{name, Name} | Options])
     || {Name, Options} <- [{usual, [{on_demand, scripted_server}]},
                            {native, [{on_demand, scripted_worker}]},
                            {staying, [{on_demand, scripted_server}, {passivate_after, infinity}]},
                            {plain, []}]],
    [{beam, Beam} | Config].

end_per_testcase(_Case, _Config) -> ok.

idle_servers_of_any_supervisor_make_room(Config) ->
    in(Config, fun() ->
        Supervisor = whereis(usual),
        [1 = call({usual, N}, [{add, 1}]) || N <- lists:seq(1, 400)],
        ?assertEqual(400, length(supervisor:which_children(usual))),
        [?assertEqual([0], flood(Sup, Ids)) || {Sup, Ids} <- [{usual, 1000}, {native, 2000}]],
        ?assertEqual([0], flood(staying, 200)),
        ?assertEqual({Supervisor, 1}, {whereis(usual), call({usual, 1}, [])})
    end).

servers_that_must_stay_are_not_evicted(Config) ->
    in(Config, fun() ->
        0 = call({staying, first}, []),
        First = supervisorring:whereis(staying, {staying, first}),
        ?assertEqual([0, max_active], flood(staying, 1000)),
        ?assert(is_process_alive(First)),
        eventually(fun causes/0, [low_processes])
    end).

%% The application has taken the processes that the library keeps free.
a_start_without_a_process_fails_alone(Config) ->
    in(Config, fun() ->
        Start = fun(Id) ->
            supervisorring:start_child(plain, #{id => Id, start => {gen_event, start_link, []}})
        end,
        {ok, Child} = Start(first),
        1 = call({staying, 1}, [{add, 1}]),
        Before = {[{Name, whereis(Name)} || Name <- registered()], supervisorring_port:program()},
        Crowd = fill_process_table(),
        ?assertMatch({error, _}, Start(second)),
        ?assertExit({max_active, _}, call({staying, 2}, [])),
        ?assertEqual(2, call({staying, 1}, [{add, 1}])),
        [exit(Pid, kill) || Pid <- Crowd],
        eventually(fun() -> element(1, Start(second)) end, ok),
        ?assert(is_process_alive(Child)),
        ?assertEqual(Before, {[{Name, whereis(Name)} || {Name, _} <- element(1, Before)],
                              supervisorring_port:program()})
    end).

%% Helpers that were still at work have ended by the second round.
fill_process_table() ->
    First = spawn_all(),
    _ = log_lines:events(),
    First ++ spawn_all().

spawn_all() ->
    try spawn(timer, sleep, [infinity]) of Pid -> [Pid | spawn_all()]
    catch error:system_limit -> []
    end.

health_warns_of_atoms_and_descriptors(Config) ->
    in(Config, fun() ->
        eventually(fun causes/0, []),
        "" = os:cmd("prlimit --nofile=500 --pid " ++ os:getpid()),
        Files = [element(2, file:open("/dev/null", [raw])) || _ <- lists:seq(1, 400)],
        eventually(fun causes/0, [low_descriptors]),
        lists:foreach(fun file:close/1, Files),
        _ = lists:map(fun(N) -> binary_to_atom(integer_to_binary(N)) end,
                      lists:seq(erlang:system_info(atom_count), 55000)),
        eventually(fun causes/0, [low_atoms])
    end),
    ?assertMatch({0, _}, ring_cluster:command(node_name("a"), ["ready"])).

commands_run_concurrently_under_few_names(Config) ->
    Ready = fun() -> {0, _} = ring_cluster:command(node_name("a"), ["ready"]) end,
    eventually(fun() -> element(1, Ready()) end, 0),
    Atoms = fun() -> in(Config, fun() -> erlang:system_info(atom_count) end) end,
    Before = Atoms(),
    server_kit:in_parallel(10, fun(_) -> [Ready() || _ <- lists:seq(1, 12)] end),
    ?assert(Atoms() - Before < 40).

unknown_names_become_no_atoms(Config) ->
    [{1, _} = ring_cluster:command(node_name("a"), [Verb, Sup, "unheard_id"])
     || Verb <- ["explain", "show", "terminate", "restart", "delete"],
        Sup <- ["unheard_supervisor", "plain", "usual"]],
    in(Config, fun() ->
        [?assertError(badarg, list_to_existing_atom(Name))
         || Name <- ["unheard_supervisor", "unheard_id"]]
    end).

a_late_answer_does_not_reach_the_next_command(Config) ->
    in(Config, fun() -> call({usual, 1}, [{add, 1}]), sys:suspend(rex) end),
    ?assertNotMatch({0, _}, ring_cluster:command(node_name("a"), ["status", "--timeout", "1s"])),
    Next = server_kit:spawn_callers(1, fun(_) ->
        ring_cluster:command(node_name("a"), ["undrain", "--timeout", "60s"])
    end),
    in(Config, fun() ->
        Rex = whereis(rex),
        eventually(fun() -> process_info(Rex, message_queue_len) end, {message_queue_len, 2}),
        {messages, [{Gone, _}, _]} = process_info(Rex, messages),
        Gone ! {rex, {error, <<"too late">>}},
        sys:resume(rex)
    end),
    ?assertMatch([{0, _}], server_kit:await(Next)).

a_stop_counts_the_casts_that_it_drops(Config) ->
    Flag = list_to_binary(filename:join(ring_cluster:dir(), "busy")),
    in(Config, fun() ->
        [begin
             file:delete(Flag),
             0 = call(Id, First),
             Pid = supervisorring:whereis(Sup, Id),
             Pid ! {run, [{note, Flag}, {sleep, 8000}]},
             eventually(fun() -> filelib:is_file(Flag) end, true),
             [gen_server:cast(Pid, {run, [{add, 1}]}) || _ <- lists:seq(1, 7)],
             busy = gen_server:call(Pid, '$last_use'),
             ok = supervisorring:terminate_child(Sup, Id),
             Line = io_lib:format("7 queued casts to ~w of ~w are dropped", [Id, Sup]),
             Count = fun() -> length([Text || {warning, Text, _} <- log_lines:events(),
                                              string:find(Text, Line) =/= nomatch]) end,
             eventually(Count, 1)
         end || {{Sup, _} = Id, First} <- [{{usual, 1}, []}, {{usual, 2}, [trap_exits]},
                                           {{native, 1}, []}]]
    end).

waiting_callers_do_not_poll(_Config) ->
    in(ring_cluster:start_client("client", [node_name("a")]), fun() ->
        Defer = fun(_) -> supervisorring:call(usual, {usual, 1}, defer, 4 * ?MS) end,
        [{Caller, _}] = Callers = server_kit:spawn_callers(1, Defer),
        Rests = fun() ->
            Before = process_info(Caller, reductions),
            timer:sleep(1500),
            process_info(Caller, reductions) =:= Before
        end,
        eventually(fun() -> call({usual, 1}, []) end, 1),
        eventually(Rests, true),
        call({usual, 1}, [answer]),
        ?assertEqual([1], server_kit:await(Callers)),
        ?assertEqual([], ets:tab2list(supervisorring_waiters))
    end).

%% The table's size fell below zero, and the VM aborted.
acknowledgements_are_taken_during_a_flush(_Config) ->
    in(ring_cluster:start_client("client", [node_name("a")]), fun() ->
        Holder = {later, erpc:call(node_name("a"), erlang, self, []), none},
        sys:suspend(supervisorring_places),
        ets:safe_fixtable(supervisorring_acks, true),
        [begin
             Keys = lists:sort([make_ref() || _ <- lists:seq(1, Count)]),
             [supervisorring_acks:add({usual, '_'}, Holder, Key) || Key <- Keys],
             ?assertEqual(Keys, lists:sort(supervisorring_acks:take({usual, '_'})))
         end || Count <- [3, 1, 1, 2]],
        ets:safe_fixtable(supervisorring_acks, false),
        supervisorring_acks:flush(),
        ?assertEqual(0, ets:info(supervisorring_acks, size))
    end).

%% Reads so many unknown ids, and returns the kinds of result.
flood(Sup, Count) ->
    Read = fun(Id) -> try call({Sup, Id}, []) catch exit:{Reason, _} -> Reason end end,
    Share = fun(Caller) -> [Read({Caller, N}) || N <- lists:seq(1, Count div 50)] end,
    lists:usort(lists:append(server_kit:in_parallel(50, Share))).

call({Sup, _} = Id, Steps) -> supervisorring:call(Sup, Id, {run, Steps}, ?MS).

causes() ->
    #{health := #{problems := Problems}} = supervisorring:status(),
    [Cause || #{cause := Cause} <- Problems].
