%% What supervisorring_sandbox adds to the servers of a ring: isolation, delivery on request, and a
%% clock. Each case is a test with a sandbox, on a node that does not run the application.
-module(sandbox_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(supervisorring_sandbox, [settle/0, advance/1]).

-define(SUPERVISORS, [{a, fun_server}, {b, fun_server}]).
-define(DAY, 86400000).
-define(IDLE_MS, 300000).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [{group, lenient}, {group, strict}].

groups() ->
    OfLenient = [a_crash_is_raised_and_stays_pending, an_endless_loop_is_named,
                 idle_servers_stay_active],
    [{lenient, of_both() ++ OfLenient}, {strict, of_both() ++ of_strict()}].

of_both() ->
    [tests_at_once_share_nothing, spawned_processes_and_callers_find_it, it_ends_with_its_test,
     messages_wait_for_settle_and_keep_their_order, settle_follows_casts_and_plain_messages,
     timers_of_all_servers_fire_by_one_clock, a_periodic_timer_keeps_its_phase,
     a_postponed_message_holds_up_only_its_queue, a_plain_message_arrives_at_its_instant,
     a_killed_target_gets_its_message_once, a_missing_supervisor_is_named,
     callers_follow_their_own_messages, servers_are_found_listed_and_removed,
     an_activation_may_use_other_servers, a_failed_activation_fails_its_callers,
     a_single_server_reads_its_own_clock, a_single_server_shows_its_rows,
     a_server_may_take_only_messages, idle_servers_get_no_requests, allowed_processes_find_it,
     an_allowance_passes_to_the_next_test, a_cast_to_itself_runs_for_no_other_test,
     bad_input_is_named].

of_strict() ->
    [idle_servers_are_passivated, a_busy_server_is_not_passivated, a_message_is_retried,
     bad_messages_share_their_wait,
     a_timer_is_retried, a_failed_activation_uses_no_attempt, callers_without_a_test_are_refused].

init_per_group(Group, Config) -> [{options, [{strict, false} || Group =:= lenient]} | Config].

end_per_group(_Group, _Config) -> ok.

init_per_testcase(_Case, Config) ->
    ok = supervisorring_sandbox:start(?SUPERVISORS, proplists:get_value(options, Config)),
    Config.

end_per_testcase(_Case, _Config) -> ok.

tests_at_once_share_nothing(Config) ->
    Test = fun(Number) ->
        ok = supervisorring_sandbox:start(?SUPERVISORS, proplists:get_value(options, Config)),
        Began = time_ms(),
        do({a, 1}, fun() -> schedule(bell, Number, fun() -> tell({b, 1}, add(Number)) end) end),
        advance(Number),
        {state({b, 1}), time_ms() - Began}
    end,
    ?assertEqual([{[N], N} || N <- lists:seq(1, 50)], server_kit:in_parallel(50, Test)),
    ?assertEqual([], state({b, 1})).

spawned_processes_and_callers_find_it(_Config) ->
    Test = self(),
    Nested = fun(_) -> server_kit:in_parallel(1, fun(_) -> call({a, 1}, add(grandchild)) end) end,
    server_kit:in_parallel(1, Nested),

    %% The parent of this process has ended, so only `$callers' leads to the test.
    [Orphan] = server_kit:in_parallel(1, fun(_) -> spawn(fun() -> orphan(Test) end) end),
    Orphan ! go,
    ?assertEqual({none, [grandchild, task]}, receive {Orphan, Found} -> Found end).

orphan(Test) ->
    receive go -> ok end,
    Before = supervisorring_test_scope:find(),
    put('$callers', [Test]),
    Test ! {self(), {Before, call({a, 1}, add(task))}}.

it_ends_with_its_test(_Config) ->
    [Pids] = server_kit:in_parallel(1, fun(_) ->
        ok = supervisorring_sandbox:start(?SUPERVISORS),
        [Handler] = call({a, 1}, fun(_) -> process_flag(trap_exit, true), [self()] end),
        [Handler, supervisorring:whereis(a, 1)]
    end),
    Monitors = [monitor(process, Pid) || Pid <- Pids],
    [receive {'DOWN', Monitor, _, _, _} -> ok end || Monitor <- Monitors],

    call({a, 1}, add(first)),
    Pid = supervisorring:whereis(a, 1),
    ok = supervisorring_sandbox:stop(),
    ok = supervisorring_sandbox:start(?SUPERVISORS),
    ?assertEqual({false, []}, {is_process_alive(Pid), state({a, 1})}).

messages_wait_for_settle_and_keep_their_order(_Config) ->
    Relay = fun(N) -> effect(fun() -> tell({a, last}, add(N)) end) end,
    [do({a, 1}, fun() -> tell({b, 1}, Relay(N)) end) || N <- lists:seq(1, 20)],
    ok = supervisorring:terminate_child(a, 1),
    ?assertEqual({[], 20}, {state({a, last}), length(supervisorring_messages:list(a, 1))}),

    settle(),
    ?assertEqual({lists:seq(1, 20), []}, {state({a, last}), supervisorring_messages:list(a, 1)}).

%% Each step goes to a server that settle/0 may have visited already, and none changes a state.
settle_follows_casts_and_plain_messages(_Config) ->
    Handlers = list_to_tuple([hd(call({a, N}, fun(_) -> [self()] end)) || N <- [1, 2, 3]]),
    Step = fun Step(0) -> effect(fun() -> tell({b, 1}, add(arrived)) end);
               Step(Left) -> effect(fun() -> pass_on(Left, Step(Left - 1), Handlers) end)
           end,
    [begin
         supervisorring:cast(a, 1, Step(Length)),
         settle(),
         ?assertEqual(Length, length(state({b, 1})))
     end || Length <- lists:seq(1, 40)].

pass_on(Left, Next, Handlers) ->
    To = 1 + Left rem 3,
    case Left rem 4 of
        0 -> supervisorring:cast(a, To, Next);
        1 -> element(To, Handlers) ! Next;
        2 -> self() ! Next;
        3 -> supervisorring_server:after_save(fun() -> element(To, Handlers) ! Next end)
    end.

%% Nothing but its pid shows that the listener has work, and the clock must not move on before that.
a_plain_message_arrives_at_its_instant(_Config) ->
    Began = time_ms(),
    [Handler] = call({b, 1}, fun(_) -> [self()] end),
    Pids = {Handler, supervisorring:whereis(b, 1)},
    Note = fun(Times) -> erlang:yield(), Times ++ [time_ms() - Began] end,
    Tick = effect(fun() -> element(1 + time_ms() rem 2, Pids) ! Note end),
    do({a, 1}, fun() -> supervisorring_server:schedule(tick, Tick, [{every, 1}]) end),

    advance(200),
    ?assertEqual([Handler | lists:seq(1, 200)], state({b, 1})).

%% Each instant sent two requests to every server, and read all their tables.
idle_servers_get_no_requests(_Config) ->
    do({b, 1}, fun() -> schedule(far, ?DAY, fun() -> ok end) end),
    do({a, 1}, fun() -> supervisorring_server:schedule(tick, add(tick), [{every, 100}]) end),
    settle(),
    erlang:trace(supervisorring:whereis(b, 1), true, ['receive']),

    advance(10000),
    ?assertEqual(100, length(state({a, 1}))),
    %% It may have been about to sleep, or to hibernate, when the sandbox looked.
    {messages, Traces} = process_info(self(), messages),
    Requests = [Each || {trace, _, _, {system, _, _} = Each} <- Traces],
    ?assertMatch(Few when Few < 50, length(Requests)).

idle_servers_stay_active(_Config) ->
    state({a, 1}),
    Pid = whereis_a(1),
    advance(?DAY),
    ?assert(is_process_alive(Pid)).

idle_servers_are_passivated(_Config) ->
    Active = fun() -> [Id || Id <- [read, 1, 1.0, timer, told], is_pid(whereis_a(Id))] end,
    [state({a, Id}) || Id <- [read, 1, 1.0]],
    do({a, timer}, fun() -> schedule(bell, 10, fun() -> tell({a, told}, add(1)) end) end),
    advance(5),
    state({a, read}),
    whereis_a(1) ! add(plain),

    advance(?IDLE_MS - 6),
    ?assertEqual([read, 1, 1.0, timer, told], Active()),
    ?assertEqual([[read, timer, told], [timer, told], []],
                 [begin advance(Ms), Active() end || Ms <- [1, 5, 5]]),
    ?assertEqual({[plain], [1]}, {state({a, 1}), state({a, told})}),

    %% This server is activated only to save the erasure of its message.
    do({a, timer}, fun() -> tell({b, 1}, add(1)) end),
    ok = supervisorring:terminate_child(a, timer),
    advance(?IDLE_MS),
    ?assertEqual([], Active()).

a_busy_server_is_not_passivated(_Config) ->
    [Task] = call({a, 1}, fun(_) -> [element(1, spawn_monitor(timer, sleep, [infinity]))] end),
    advance(?DAY),
    ?assert(is_pid(whereis_a(1))),

    %% The server takes any message for a fun, so it must not get a 'DOWN'.
    do({a, 1}, fun() -> exit(Task, kill), receive {'DOWN', _, _, Task, _} -> ok end end),
    advance(?IDLE_MS),
    ?assertEqual(undefined, whereis_a(1)).

a_message_is_retried(_Config) ->
    Began = time_ms(),
    Failing = failing(Began),
    do({a, 1}, fun() -> tell({b, 1}, Failing), tell({b, 1}, add(next)) end),
    settle(),
    ?assertMatch([#{crashes := 1}, #{crashes := 0}], supervisorring_messages:list(a, 1)),

    ?assertExit({asked, {delivering, Failing, {b, 1}}}, advance(?DAY)),
    ?assertEqual([0, 250, 750, 1750, 3750, 7750, 15750, 31750, 61750, 91750], attempts()),
    ?assertEqual({[next], []}, {state({b, 1}), supervisorring_messages:list(a, 1)}),
    ?assertEqual([#{kind => dead, id => 1, from => {a, 1}, message => Failing,
                    reason => <<"asked">>, at => Began + 91750}],
                 [maps:remove(number, Dead) || Dead <- supervisorring_messages:dead_letters(b)]),

    Picky = fun([mended]) -> [mended, taken] end,
    Options = [{attempts, infinity}, {backoff, 10}],
    do({a, 1}, fun() -> supervisorring_server:tell(b, 2, Picky, Options) end),
    advance(115),
    call({b, 2}, add(mended)),
    advance(5),
    ?assertEqual([mended, taken], state({b, 2})).

%% A handler that crashes keeps all its attempts, since its cause may pass.
bad_messages_share_their_wait(_Config) ->
    Began = time_ms(),
    Unknown = fun(_State) -> erlang:raise(error, function_clause, [{m, handle_cast, 2, []}]) end,
    Messages = [Unknown, Unknown, Unknown, failing(Began), add(next)],
    do({a, 1}, fun() -> [tell({b, 1}, Message) || Message <- Messages] end),

    ?assertExit(_, advance(?DAY)),
    ?assertEqual([91750, 91750, 91750, 183500],
                 [At - Began || #{at := At} <- supervisorring_messages:dead_letters(b)]),
    ?assertEqual({10, [next]}, {length(attempts()), state({b, 1})}).

%% Each period has its own attempts.
a_timer_is_retried(_Config) ->
    Failing = failing(time_ms()),
    Options = [{every, 100}, {attempts, 4}, {backoff, {10, 25}}],
    do({a, 1}, fun() -> supervisorring_server:schedule(tick, Failing, Options) end),

    ?assertExit({asked, {delivering, Failing, {a, 1}}}, advance(299)),
    ?assertEqual([100, 110, 130, 155, 200, 210, 230, 255], attempts()),
    ?assertMatch([#{kind := timer, crashes := 0}, #{kind := dead, name := tick}, #{kind := dead}],
                 supervisorring_messages:list(a, 1)).

a_failed_activation_uses_no_attempt(_Config) ->
    Id = {activate, fun(_) -> exit(no_database) end},
    do({b, 1}, fun() -> supervisorring_server:tell(a, Id, hello, [{attempts, 1}]) end),
    ?assertExit({no_database, {delivering, hello, {a, Id}}}, advance(?DAY)),
    ?assertMatch([#{kind := message, crashes := 0}], supervisorring_messages:list(b, 1)).

failing(Began) ->
    Test = self(),
    fun(_State) -> Test ! {attempt, time_ms() - Began}, exit(asked) end.

attempts() -> receive {attempt, Ms} -> [Ms | attempts()] after 0 -> [] end.

callers_without_a_test_are_refused(_Config) ->
    Requests = [fun() -> call({a, 1}, add(1)) end,
                fun() -> supervisorring:cast(a, 1, add(1)) end,
                fun() -> supervisorring:whereis_name({a, 1}) end,
                fun() -> supervisorring:send({a, 1}, add(1)) end,
                fun() -> supervisorring:terminate_child(a, 1) end,
                fun() -> supervisorring:remove_child(a, 1) end,
                fun() -> supervisorring_messages:drop_all(a, 1) end],
    [{Task, Test}] = server_kit:in_parallel(1, fun(_) ->
        ok = supervisorring_sandbox:start(?SUPERVISORS, [{strict, true}]),
        {agent(), self()}
    end),
    await_exit(Test),

    [?assertMatch({'EXIT', {{supervisorring, {no_test, a}, _}, _}}, inside(Caller, Request))
     || Caller <- [Task, stranger()], Request <- Requests],
    ?assertEqual(none, inside(Task, fun() -> supervisorring_test_scope:sandbox(other) end)).

allowed_processes_find_it(_Config) ->
    [Stranger, Named] = [stranger(), stranger()],
    true = register(allowed_by_name, Named),
    ok = supervisorring_sandbox:allow(self(), Stranger),
    ok = supervisorring_sandbox:allow(self(), Stranger),
    ok = inside(Named, fun() -> supervisorring_sandbox:allow(Stranger, allowed_by_name) end),

    inside(Stranger, fun() -> call({a, 1}, add(pid)) end),
    inside(Named, fun() -> server_kit:in_parallel(1, fun(_) -> call({a, 1}, add(child)) end) end),
    ?assertEqual([pid, child], state({a, 1})),
    server_kit:in_parallel(1, fun(_) ->
        ok = supervisorring_sandbox:start(?SUPERVISORS),
        ?assertError({supervisorring, {in_another_sandbox, Named}, _},
                     supervisorring_sandbox:allow(self(), Named))
    end),

    ok = supervisorring_sandbox:stop(),
    ?assertEqual(none, inside(Named, fun supervisorring_test_scope:find/0)),
    true = unregister(allowed_by_name).

%% The sandbox of the last test is often still there when the next one begins.
an_allowance_passes_to_the_next_test(_Config) ->
    Shared = stranger(),
    Test = fun() ->
        ok = supervisorring_sandbox:start(?SUPERVISORS),
        ok = supervisorring_sandbox:allow(self(), Shared),
        exit({got, inside(Shared, fun() -> call({a, 1}, add(once)) end)})
    end,
    [begin
         {_, Monitor} = spawn_monitor(Test),
         ?assertEqual({got, [once]}, receive {'DOWN', Monitor, _, _, Reason} -> Reason end)
     end || _ <- lists:seq(1, 100)].

%% Returns an agent whose parent has ended.
stranger() ->
    [{Agent, Parent}] = server_kit:in_parallel(1, fun(_) -> {agent(), self()} end),
    await_exit(Parent),
    Agent.

agent() ->
    spawn(fun Serve() ->
        receive {From, Fun} -> From ! {self(), catch Fun()}, Serve()
        after 30000 -> ok
        end
    end).

inside(Agent, Fun) ->
    Agent ! {self(), Fun},
    receive {Agent, Result} -> Result end.

await_exit(Pid) ->
    Monitor = monitor(process, Pid),
    receive {'DOWN', Monitor, _, _, _} -> ok end.

timers_of_all_servers_fire_by_one_clock(_Config) ->
    Began = time_ms(),
    Log = fun(Name) -> fun() -> tell({a, log}, add({Name, time_ms() - Began})) end end,
    do({a, 1}, fun() -> schedule(late, 3 * ?DAY, Log(late)), schedule(now, 0, Log(now)) end),
    do({b, 1}, fun() -> schedule(first, ?DAY, fun() -> schedule(next, ?DAY, Log(next)) end) end),
    ok = supervisorring:terminate_child(b, 1),

    advance(3 * ?DAY - 1),
    ?assertEqual([{now, 0}, {next, 2 * ?DAY}], state({a, log})),
    advance(1),
    ?assertEqual({{late, 3 * ?DAY}, Began + 3 * ?DAY}, {lists:last(state({a, log})), time_ms()}).

a_periodic_timer_keeps_its_phase(_Config) ->
    Began = time_ms(),
    Tick = fun([] = Times) -> supervisorring_server:postpone(30), Times ++ [time_ms() - Began];
              (Times) -> Times ++ [time_ms() - Began]
           end,
    do({a, 1}, fun() -> supervisorring_server:schedule(tick, Tick, [{every, 100}]) end),
    advance(300),
    ?assertEqual([100, 130, 200, 300], state({a, 1})).

a_postponed_message_holds_up_only_its_queue(_Config) ->
    Hesitate = fun([]) -> supervisorring_server:postpone(500), [postponed];
                  (State) -> State ++ [taken]
               end,
    do({a, 1}, fun() -> tell({b, 1}, Hesitate), tell({b, 1}, add(next)), tell({b, 2}, add(1)) end),
    advance(499),
    ?assertEqual({[postponed], [1]}, {state({b, 1}), state({b, 2})}),
    advance(1),
    ?assertEqual([postponed, taken, next], state({b, 1})).

a_crash_is_raised_and_stays_pending(_Config) ->
    Began = time_ms(),
    Picky = fun([mended]) -> [mended, taken] end,
    do({a, 1}, fun() ->
        [tell(To, Message) || {To, Message} <- [{{b, 1}, Picky}, {{b, 1}, add(next)}]],
        schedule(later, 10, fun() -> tell({b, 2}, add(other)) end)
    end),
    ?assertExit({{function_clause, _}, {delivering, Picky, {b, 1}}}, advance(20)),
    ?assertEqual({[], [other], Began + 20}, {state({b, 1}), state({b, 2}), time_ms()}),

    call({b, 1}, add(mended)),
    settle(),
    ?assertEqual([mended, taken, next], state({b, 1})).

%% The first attempt dies in its handler, and the second one after its write.
a_killed_target_gets_its_message_once(_Config) ->
    Runs = counters:new(1, []),
    Kill = fun() -> exit(element(2, process_info(self(), parent)), kill), timer:sleep(infinity) end,
    Message = fun(State) ->
        counters:add(Runs, 1, 1),
        case counters:get(Runs, 1) of
            1 -> Kill();
            2 -> supervisorring_server:after_save(Kill)
        end,
        State ++ [once]
    end,
    do({a, 1}, fun() -> tell({b, 1}, Message) end),
    settle(),
    ?assertEqual({[once], 2}, {state({b, 1}), counters:get(Runs, 1)}).

a_missing_supervisor_is_named(_Config) ->
    do({a, 1}, fun() -> tell({forgotten, 7}, hello) end),
    ?assertExit({{not_in_sandbox, forgotten}, {delivering, hello, {forgotten, 7}}}, settle()).

an_endless_loop_is_named(_Config) ->
    Again = fun Again(State) -> tell({a, 1}, Again), State end,
    call({a, 1}, Again),
    ?assertError({supervisorring, {does_not_settle, [{a, 1}]}, _}, settle()).

callers_follow_their_own_messages(_Config) ->
    Test = self(),
    Note = fun(What) -> fun(State) -> State ++ [{What, get('$callers')}] end end,
    Work = fun(Number) ->
        Fresh = {b, {activate, fun(_) -> Test ! {activated, Number, get('$callers')}, [] end}},
        do({a, 1}, fun() ->
            tell({b, 1}, effect(fun() -> tell({a, {log, Number}}, Note(told)) end)),
            supervisorring_server:schedule(Number, Note({timer, Number}), [{'after', Number}]),
            tell(Fresh, add(1))
        end),
        supervisorring:cast(a, {log, Number}, Note(cast)),
        [self(), Test]
    end,
    [First, Second] = server_kit:in_parallel(2, Work),

    advance(2),
    ?assertEqual([[{cast, Own}, {told, Own}] || Own <- [First, Second]],
                 [state({a, {log, Number}}) || Number <- [1, 2]]),
    ?assertEqual([{{timer, 1}, First}, {{timer, 2}, Second}], state({a, 1})),
    ?assertEqual([First, Second], [receive {activated, N, Callers} -> Callers end || N <- [1, 2]]),

    supervisorring:whereis(a, 1) ! Note(plain),
    ?assertEqual({plain, [Test]}, lists:last(state({a, 1}))).

servers_are_found_listed_and_removed(_Config) ->
    Via = {via, supervisorring, {a, 1}},
    ?assertEqual(undefined, supervisorring:whereis(a, 1)),
    [call({Sup, Id}, add(Id)) || {Sup, Id} <- [{a, 1}, {a, 1.0}, {a, 2}, {b, 3}]],
    [] = state({a, only_read}),
    gen_server:cast(Via, add(via)),
    ?assertEqual([1, via], gen_server:call(Via, fun(State) -> State end)),

    do({a, 2}, fun() -> supervisorring:remove_child(a, 2) end),
    Collect = fun(Id, State, Acc) -> Acc#{Id => State} end,
    ?assertEqual(#{1 => [1, via], 1.0 => [1.0]}, supervisorring:fold_states(a, Collect, #{})),
    ?assertEqual([ok, ok], [supervisorring:remove_child(a, Id) || Id <- [1, unknown]]),
    ?assertEqual([1.0], supervisorring:fold_stored(a, fun(Id, Ids) -> [Id | Ids] end, [])),
    ?assertEqual({undefined, []}, {supervisorring:whereis(a, 1), state({a, 1})}).

an_activation_may_use_other_servers(_Config) ->
    Activate = fun(_) -> [supervisorring:epoch() > 0 | call({b, 1}, add(asked))] end,
    ?assertEqual([true, asked], state({a, {activate, Activate}})).

a_failed_activation_fails_its_callers(_Config) ->
    Broken = {a, {activate, fun(_) -> exit(no_database) end}},
    ?assertExit({no_database, {supervisorring, call, _}}, state(Broken)),
    ok = supervisorring:cast(a, element(2, Broken), add(lost)),
    do({b, 1}, fun() -> tell(Broken, hello) end),
    ?assertExit({no_database, {delivering, hello, Broken}}, settle()),

    Hanging = {activate, fun(_) -> timer:sleep(infinity) end},
    ?assertExit({timeout, {supervisorring, call, _}}, supervisorring:call(a, Hanging, add(1), 10)).

a_single_server_reads_its_own_clock(_Config) ->
    {ok, Pid} = 'Elixir.Supervisorring.Test':start_link([{server, fun_server}]),
    Read = fun() -> hd(gen_server:call(Pid, fun(_) -> [time_ms()] end)) end,
    Began = Read(),
    advance(?DAY),
    'Elixir.Supervisorring.Test':advance(Pid, 7),
    ?assertEqual(Began + 7, Read()).

a_single_server_shows_its_rows(_Config) ->
    {ok, Pid} = 'Elixir.Supervisorring.Test':start_link([{server, fun_server}]),
    gen_server:cast(Pid, fun(State) ->
        [ok = supervisorring_server:put_row(line, Key, {value, Key}) || Key <- [<<"a">>, 2, -1, 3]],
        ok = supervisorring_server:delete_row(line, 3),
        ok = supervisorring_server:put_row(lines, 1, other),
        State
    end),

    ?assertEqual([{Key, {value, Key}} || Key <- [-1, 2, <<"a">>]],
                 'Elixir.Supervisorring.Test':rows(Pid, line)),
    ?assertEqual([], 'Elixir.Supervisorring.Test':rows(Pid, unused)).

%% The sandbox refused a module without handle_call/3, which a ring runs.
a_server_may_take_only_messages(_Config) ->
    dropin_kit:define(mailer, "init(_) -> {ok, []}. "
                              "handle_cast(To, S) -> To ! sent, {noreply, S}."),
    ok = supervisorring_sandbox:stop(),
    ok = supervisorring_sandbox:start([{mailers, mailer}]),

    supervisorring:cast(mailers, 1, self()),
    settle(),
    ?assertEqual(sent, receive Message -> Message after 0 -> none end).

%% This test's cast is held up, while another test's server makes an equal one.
a_cast_to_itself_runs_for_no_other_test(_Config) ->
    %% A node that runs the application has this table.
    ok = supervisorring_callers:new(),
    Test = self(),
    Report = effect(fun() -> Test ! {callers, get('$callers')} end),
    Repeat = fun() -> gen_server:cast(self(), Report) end,
    Wait = fun() -> Test ! {waits, self()}, receive go -> Repeat() end end,
    supervisorring:cast(a, 1, effect(Wait)),
    Handler = receive {waits, Waiting} -> Waiting end,
    Front = whereis_a(1),
    true = erlang:suspend_process(Front),
    Handler ! go,
    IsHeldUp = fun() ->
        {messages, Messages} = process_info(Front, messages),
        lists:member({'$gen_cast', Report}, Messages)
    end,
    eventually:eventually(IsHeldUp),

    server_kit:in_parallel(1, fun(_) ->
        ok = supervisorring_sandbox:start(?SUPERVISORS),
        do({a, 1}, Repeat),
        settle()
    end),
    ?assertNot(receive {callers, OfOther} -> lists:member(Test, OfOther) end),
    true = erlang:resume_process(Front),
    ?assert(receive {callers, OfOwn} -> lists:member(Test, OfOwn) end).

bad_input_is_named(_Config) ->
    Start = fun supervisorring_sandbox:start/1,
    [?assertError({supervisorring, What, {expected, _}}, Start(Given))
     || {What, Given} <- [{already_in_a_sandbox, []}, {{not_a_server, seats}, [{shows, seats}]},
                          {{not_a_server, lists}, [{a, lists}]}, {{bad_supervisor, a}, [a]},
                          {{bad_supervisors, a}, a}]],
    [?assertError({supervisorring, {not_a_server, seats}, {expected, _}},
                  'Elixir.Supervisorring.Test':start_link([{Kind, seats}]))
     || Kind <- [server, child]],
    [?assertError({supervisorring, {bad_option, Bad}, _}, supervisorring_sandbox:start([], [Bad]))
     || Bad <- [{strict, 1}, {stict, true}, strict]],
    [?assertError({supervisorring, {bad_process, Bad}, _},
                  supervisorring_sandbox:allow(self(), Bad))
     || Bad <- [nobody, {global, nobody}, {via, global, nobody}, "text"]],
    ?assertError({supervisorring, no_sandbox, _}, supervisorring_sandbox:allow(init, self())),
    ?assertError({supervisorring, {bad_delay, -1}, _}, advance(-1)),
    ?assertExit({{{supervisorring, in_a_handler, _}, _}, _}, do({a, 1}, fun() -> settle() end)),

    ok = supervisorring_sandbox:stop(),
    ?assertError({supervisorring, no_sandbox, _}, settle()),
    ?assertError({supervisorring, no_sandbox, _}, supervisorring_sandbox:stop()).

call({Sup, Id}, Fun) -> supervisorring:call(Sup, Id, Fun, 20000).

whereis_a(Id) -> supervisorring:whereis(a, Id).

state(Server) -> call(Server, fun(State) -> State end).

do(Server, Fun) -> call(Server, effect(Fun)).

effect(Fun) -> fun(State) -> Fun(), State end.

add(Item) -> fun(State) -> State ++ [Item] end.

tell({Sup, Id}, Message) -> supervisorring_server:tell(Sup, Id, Message).

schedule(Name, Ms, Fun) -> supervisorring_server:schedule(Name, effect(Fun), [{'after', Ms}]).

time_ms() -> supervisorring_server:now().
