%% The behaviour of cnode/worker/server/server_front.h and server_ledger.h. On each backend, every
%% case runs against an Erlang module, an Elixir module, a C++ class beside a BEAM and the same
%% class on a C node.
-module(server_conformance_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(server_kit, [in_parallel/2]).
-import(scripted_kit,
        [async/1, await_notes/2, await_passivation/1, each/3, each/4, evict/1,
         figures/1, flag/0, keyed/3, kill/1, new_id/1, occupy/2, pid/1, result/1, run/2, send/2,
         send/3, set/1, stored/1, sup/2]).
-import(eventually, [eventually/2]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [a_reply_does_not_wait_for_a_later_handler, a_cycle_names_its_ids,
             an_inner_call_counts_once, replies_move_to_side_rows_and_expire,
             a_reply_beyond_the_store_is_delivered,
             a_late_request_does_not_run, a_bad_request_fails_alone,
             a_repeat_of_a_crashed_request_does_not_run,
             a_stop_causes_no_back_off, gen_server_stop_saves_earlier_casts,
             a_broken_link_fails_one_request, a_deferred_reply_counts_once,
             a_busy_server_stays, the_least_recently_used_makes_room, a_server_deletes_itself,
             a_deletion_outlasts_its_instance, idleness_begins_when_a_cast_ends,
             a_change_in_activate_is_saved, modules_return_what_a_gen_server_does,
             a_use_is_dated_before_its_reply, operators_see_servers],
    [{embedded, Cases ++ [a_long_queue_refuses_at_once, plain_ticks_keep_no_server_active,
                          telemetry_has_every_event]},
     {postgres, Cases}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Group, Config) -> scripted_kit:init_per_group(Group, Config).

end_per_group(_Group, _Config) -> ok.

a_reply_does_not_wait_for_a_later_handler(Config) ->
    each(Config, lasting, fun(Id) ->
        [First, Last] = [flag(), flag()],
        Sent = [send(Id, Steps) || Steps <- [[{block, First}], [{add, 1}], [{add, 1}]]],
        Blocked = send(Id, [{block, Last}]),
        set(First),
        ?assertEqual([{ok, 0}, {ok, 1}, {ok, 2}], lists:map(fun scripted_kit:result/1, Sent)),
        set(Last),
        ?assertEqual({ok, 2}, result(Blocked))
    end).

a_cycle_names_its_ids(Config) ->
    each(Config, lasting, fun({Sup, _} = A) ->
        B = new_id(Sup),
        ?assertExit({{call_cycle, [{Sup, A}, {Sup, B}, {Sup, A}]}, _},
                    run(A, [{call, B, [{call, A, []}]}])),
        ?assertExit({{call_cycle, [{Sup, A}, {Sup, A}]}, _}, run(A, [{call, A, []}])),
        {KeyedSup, _} = Keyed = new_id(sup(erlang, lasting)),
        Call = fun(Id, Steps) -> [{call, Id, Steps, [{idempotency_key, key}]}] end,
        ?assertExit({{call_cycle, [{Sup, A}, {KeyedSup, Keyed}, {Sup, A}]}, _},
                    run(A, [{call, Keyed, Call(A, [])}])),
        ?assertExit({{call_cycle, [{KeyedSup, Keyed}, {Sup, A}, {Sup, B}, {KeyedSup, Keyed}]}, _},
                    run(Keyed, Call(A, [{call, B, [{call, Keyed, []}]}])))
    end).

an_inner_call_counts_once(Config) ->
    each(Config, lasting, fun({Sup, _} = Payer) ->
        [Payee, Runs, Go] = [new_id(Sup), flag(), flag()],
        Credit = {call, Payee, [{add, 5}]},
        Steps = [Credit, Credit, {note, Runs}, {await, Go}, {add, -10}],
        Payment = async(fun() -> run(Payer, Steps) end),
        await_notes(Runs, 1),
        kill(Payer),
        await_notes(Runs, 2),
        set(Go),
        ?assertEqual([-10], server_kit:await(Payment)),
        ?assertEqual(10, run(Payee, [])),
        ?assertEqual([-20, 20], [run(Payer, Steps), run(Payee, [])])
    end).

replies_move_to_side_rows_and_expire(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Add = fun(Key) -> keyed(Id, {run, [{add, 1}]}, Key) end,
        Replies = in_parallel(60, Add),
        Large = keyed(Id, {large, 1500000}, large),
        %% Each key has a row for its reply, and one for the kind of its request.
        ?assertMatch({Record, Rows} when byte_size(Record) < 100 andalso length(Rows) =:= 122,
                     stored(Id)),
        kill(Id),
        ?assertEqual(Replies, in_parallel(60, Add)),
        ?assert(Large =:= keyed(Id, {large, 1}, large)),
        ?assertEqual(61, run(Id, [])),
        Brief = new_id(Sup),
        Pid = pid(Brief),
        Until = os:system_time(millisecond) + 2000,
        Request = {'$request', brief, Until, Until, false, {large, 70000}},
        {'$served', _, {ok, _}} = gen_server:call(Pid, Request),
        ?assertMatch({_, [_]}, stored(Brief)),
        eventually(fun() -> run(Brief, [{add, 1}]), element(2, stored(Brief)) end, []),
        ?assertMatch({'$served', _, {failed, expired}}, gen_server:call(Pid, Request))
    end).

%% PostgreSQL takes this reply, and the embedded store does not.
a_reply_beyond_the_store_is_delivered(Config) ->
    Size = 65 bsl 20,
    Repeated = case lists:keymember(server, 1, Config) of true -> Size; false -> reply_lost end,
    [each(Config, [Kind], lasting, fun(Id) ->
        Ask = fun() ->
            try byte_size(keyed(Id, {large, Size}, key)) catch exit:{Reason, _} -> Reason end
        end,
        ?assertEqual(Size, Ask()),
        kill(Id),
        ?assertEqual([Repeated, 2], [Ask(), run(Id, [{add, 1}])])
     end) || Kind <- [erlang, beside, c_node]].

%% The second request comes from a caller whose clock is behind, so it only seems late.
a_late_request_does_not_run(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Go = occupy(Id, block),
        ?assertExit({timeout, _}, supervisorring:call(Sup, Id, {run, [{add, 100}]}, 200)),
        Skewed = send(Id, [{add, 1}], -15000),
        set(Go),
        ?assertEqual({ok, 1}, result(Skewed))
    end).

a_long_queue_refuses_at_once(Config) ->
    each(Config, lasting, fun(Id) ->
        occupy(Id, await),
        Pid = pid(Id),
        _ = [gen_server:send_request(Pid, {run, []}) || _ <- lists:seq(1, 10000)],
        ?assertEqual({failed, overloaded}, result(send(Id, []))),
        kill(Id)
    end).

a_bad_request_fails_alone(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        [Pid, Runs, Go] = [pid(Id), flag(), occupy(Id, block)],
        Bad = fun(How) -> [{add, 1000}, {note, Runs}, How] end,
        Sent = [begin
                    [gen_server:cast(Pid, {run, Steps}) || Steps <- [Bad(How), [{add, 1}]]],
                    {N, send(Id, Bad(How)), send(Id, [{add, 1}])}
                end || {N, How} <- lists:enumerate([raise, exit, raise, exit])],
        set(Go),
        [?assertMatch({{failed, _}, {ok, Count}} when Count =:= 2 * N, {result(A), result(B)})
         || {N, A, B} <- Sent],
        ?assertExit({{shutdown, asked}, _}, run(Id, Bad(exit))),
        ?assertExit({{shutdown, asked}, _}, gen_server:call(Pid, {run, Bad(exit)}, infinity)),
        ?assertEqual({8, 10, Pid}, {run(Id, []), filelib:file_size(Runs), pid(Id)}),
        eventually(fun() -> maps:get(crashes, figures(Sup)) >= 10 end, true)
    end).

%% A caller repeats a request that was forwarded in a handoff and has no answer after 500 ms.
a_repeat_of_a_crashed_request_does_not_run(Config) ->
    each(Config, lasting, fun(Id) ->
        [Pid, Runs, Until] = [pid(Id), flag(), os:system_time(millisecond) + 60000],
        [First, Repeat] = [{'$request', Key, Until, Until, MustSave, {run, [{note, Runs}, exit]}}
                           || Key <- [make_ref()], MustSave <- [false, true]],
        [?assertEqual({'$served', Pid, {failed, {shutdown, asked}}}, gen_server:call(Pid, Request))
         || Request <- [First, Repeat]],
        ?assertEqual(1, filelib:file_size(Runs))
    end).

a_stop_causes_no_back_off(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Pid = pid(Id),
        Stop = fun(Reason) -> supervisorring:call(Sup, Id, {stop, Reason}, ?MS) end,
        ?assertEqual(lists:seq(1, 8), lists:sort(in_parallel(8, fun(_) -> Stop(bad) end))),
        ?assertEqual({8, Pid}, {run(Id, []), pid(Id)}),
        [?assertEqual(Count, Stop(normal)) || Count <- lists:seq(9, 14)],
        ?assertEqual(14, run(Id, [])),
        ?assertNotEqual(Pid, pid(Id))
    end).

gen_server_stop_saves_earlier_casts(Config) ->
    each(Config, lasting, fun(Id) ->
        0 = run(Id, []),
        Pid = pid(Id),
        [gen_server:cast(Pid, {run, [{add, 1}]}) || _ <- lists:seq(1, 20)],
        ok = gen_server:stop(Pid, normal, ?MS),
        ?assertEqual(20, run(Id, []))
    end).

a_broken_link_fails_one_request(Config) ->
    each(Config, lasting, fun(Id) ->
        Linked = spawn(timer, sleep, [infinity]),
        Bad = send(Id, [{add, 1000}, {link, Linked}, {await, flag()}]),
        Good = send(Id, [{add, 1}]),
        eventually(fun() -> process_info(Linked, links) =/= {links, []} end, true),
        exit(Linked, broken),
        ?assertEqual([{failed, broken}, {ok, 1}], [result(Bad), result(Good)])
    end).

a_deferred_reply_counts_once(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Callers = server_kit:spawn_callers(3, fun(_) -> keyed(Id, defer, key) end),
        eventually(fun() -> run(Id, []) end, 1),
        supervisorring:cast(Sup, Id, {run, [{add, 10}, answer, {add, 100}]}),
        ?assertEqual([11, 11, 11], server_kit:await(Callers)),
        kill(Id),
        ?assertEqual([11, 111], [keyed(Id, defer, key), run(Id, [])])
    end).

a_busy_server_stays(Config) ->
    each(Config, idle, fun({Sup, _} = Deferring) ->
        [Working, Idle] = [new_id(Sup), new_id(Sup)],
        Caller = async(fun() -> keyed(Deferring, defer, key) end),
        eventually(fun() -> run(Deferring, []) end, 1),
        Go = occupy(Working, await),
        Pids = [pid(Deferring), pid(Working)],
        [begin run(Idle, []), await_passivation(Idle) end || _ <- [1, 2, 3]],
        ?assertEqual(Pids, [pid(Deferring), pid(Working)]),
        set(Go),
        run(Deferring, [answer]),
        ?assertEqual([1], server_kit:await(Caller)),
        lists:foreach(fun scripted_kit:await_passivation/1, [Deferring, Working])
    end).

the_least_recently_used_makes_room(Config) ->
    each(Config, bounded, fun({Sup, _} = Busy) ->
        Go = occupy(Busy, block),
        Hot = new_id(Sup),
        Pids = [pid(Busy), pid(Hot)],
        [0 = run(Id, []) || _ <- lists:seq(1, 6), Id <- [new_id(Sup), Hot]],
        ?assertEqual(Pids, [pid(Busy), pid(Hot)]),
        %% Several requests for one id take one place.
        Wanted = new_id(Sup),
        Asked = [gen_server:send_request({Sup, node(pid(Hot))}, {activate, Wanted})
                 || _ <- lists:seq(1, 4)],
        [{reply, {ok, _}} = gen_server:receive_response(Request, ?MS) || Request <- Asked],
        ?assertEqual(Pids, [pid(Busy), pid(Hot)]),
        set(Go)
    end).

%% A server that was preempted after its reply seemed to be used later than the caller's next one.
a_use_is_dated_before_its_reply(Config) ->
    each(Config, [erlang, elixir], lasting, fun(Id) ->
        Pid = pid(Id),
        1 = erlang:trace(Pid, true, [send, monotonic_timestamp]),
        [begin
             0 = run(Id, []),
             SentNs = receive {trace_ts, Pid, send, {_, {'$served', _, _}}, _, Ns} -> Ns end,
             ?assert(1000 * gen_server:call(Pid, '$last_use', ?MS) =< SentNs)
         end || _ <- lists:seq(1, 20)]
    end).

idleness_begins_when_a_cast_ends(Config) ->
    each(Config, lasting, fun({Sup, _} = Slow) ->
        Go = occupy(Slow, await),
        Quick = new_id(Sup),
        0 = run(Quick, []),
        set(Go),
        LastUse = fun(Id) -> gen_server:call(pid(Id), '$last_use', ?MS) end,
        [eventually(fun() -> is_integer(LastUse(Id)) end, true) || Id <- [Slow, Quick]],
        ?assert(LastUse(Slow) >= LastUse(Quick))
    end).

%% Each idle check met a running tick, since the idle time is a multiple of the ticks' period.
plain_ticks_keep_no_server_active(Config) ->
    [server_kit:supervise(proplists:get_value(member, Config),
                          [{name, sup(Kind, ticking)}, {on_demand, Module},
                           {members, [node_name("a")]}, {passivate_after, 1200}])
     || {Kind, Module} <- [{erlang, scripted_server}, {beside, scripted_worker}]],

    each(Config, [erlang, beside], ticking, fun({Sup, _} = Id) ->
        Ticked = flag(),
        {ok, Ticks} = timer:send_interval(400, pid(Id), {run, [{note, Ticked}, {sleep, 200}]}),
        run(Id, [{sleep, 50}]),
        eventually(fun() -> supervisorring:whereis(Sup, Id) end, undefined),
        timer:cancel(Ticks),
        ?assert(filelib:file_size(Ticked) > 0)
    end).

a_server_deletes_itself(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        [Keyed, Reused] = [new_id(Sup), new_id(Sup)],
        [7 = run(Each, [{add, 7}]) || Each <- [Id, Keyed, Reused]],
        ?assertEqual([7, 1], [run(Reused, [delete]), run(Reused, [{add, 1}])]),
        ?assertEqual(7, keyed(Keyed, {run, [delete]}, key)),
        ?assertEqual([7, 0], [run(Id, [delete]), run(Id, [])]),
        eventually(fun() -> stored(Id) end, []),
        lists:foreach(fun scripted_kit:kill/1, [Keyed, Reused]),
        ?assertEqual([7, 0, 1], [keyed(Keyed, {run, []}, key), run(Keyed, []), run(Reused, [])])
    end).

%% The initial state stayed stored if the server ended while it had a reply to remember.
a_deletion_outlasts_its_instance(Config) ->
    each(Config, lasting, fun({Sup, _} = Evicted) ->
        [Killed, Reused] = [new_id(Sup), new_id(Sup)],
        [begin
             Pid = server_kit:call_briefly(Sup, Id, {run, [delete]}),
             Monitor = monitor(process, Pid),
             End(Pid),
             receive {'DOWN', Monitor, _, _, _} -> ok end
         end || {Id, End} <- [{Reused, fun scripted_kit:evict/1},
                              {Evicted, fun scripted_kit:evict/1},
                              {Killed, fun(Pid) -> exit(Pid, kill) end}]],
        ?assertEqual([0, 1], [run(Killed, []), run(Reused, [{add, 1}])]),
        eventually(fun() -> [stored(Evicted), stored(Killed)] end, [[], []]),
        kill(Reused),
        ?assertEqual(1, run(Reused, []))
    end).

a_change_in_activate_is_saved(Config) ->
    each(Config, idle, fun({Sup, _} = Unchanged) ->
        Id = {Sup, counts_activations},
        ?assertEqual([1, 2, 3], [begin await_passivation(Id), run(Id, []) end || _ <- [1, 2, 3]]),
        ?assertMatch(#{count := 0}, sys:get_state(pid(Unchanged))),
        0 = run(Unchanged, []),
        ?assertEqual([], stored(Unchanged))
    end).

modules_return_what_a_gen_server_does(Config) ->
    each(Config, [erlang, elixir], lasting, fun({Sup, _} = Id) ->
        Return = fun(Action) -> supervisorring:call(Sup, Id, {return, Action}, ?MS) end,
        Go = flag(),
        Handler = Return({continue, [{block, Go}, {add, 1}]}),
        Next = send(Id, []),
        set(Go),
        ?assertEqual({ok, 1}, result(Next)),
        Return(0),
        eventually(fun() -> element(4, binary_to_term(element(1, stored(Id)))) end,
                   #{count => 101}),
        Return(hibernate),
        eventually(fun() -> process_info(Handler, current_function) end,
                   {current_function, {erlang, hibernate, 3}}),
        ?assertEqual(101, gen_server:call(Handler, {run, []})),
        ?assertExit({{bad_return_value, _}, _}, Return(soon)),
        sys:replace_state(pid(Id), fun(State) -> State#{count := 5} end, ?MS),
        evict(pid(Id)),
        await_passivation(Id),
        ?assertEqual(5, run(Id, []))
    end).

%% The member that is asked does not own these servers, and the typed id has two readings.
operators_see_servers(Config) ->
    Sup = sup(c_node, idle),
    Id = {Sup, <<"page">>},
    in(proplists:get_value(member, Config), fun() ->
        41 = run(Id, [{add, 41}]),
        await_passivation(Id),
        #{activations := Started, passivations := Ended, busiest := [_ | _], largest := [_ | _],
          saves := #{count := Saves}} = figures(Sup),
        ?assert(lists:min([Started, Ended, Saves]) > 0)
    end),
    Typed = ["{:c_node_idle, \"page\"}"],
    Ambiguous = ["\"page\""],
    Record = {state, {Sup, <<"page">>}, {'$server', 1, 1, #{count => 42}, 0, #{}}},
    {ok, 0} = in(proplists:get_value(member, Config),
                 fun() -> supervisorring:store({import, [Record], false}) end),
    [begin
         {Exit, Text} = ring_cluster:command(node_name("a"), [Command, "c_node_idle" | Args]),
         ?assertEqual({Status, true}, {Exit, string:find(Text, Part) =/= nomatch}, Text)
     end || {Command, Args, Status, Part} <- [{"list", [], 0, "{c_node_idle,<<\"page\">>}"},
                                              {"show", Typed, 0, "count => 41"},
                                              {"show", Ambiguous, 0, "count => 42"},
                                              {"explain", Ambiguous, 0, "server on demand"},
                                              {"delete", Ambiguous, 0, "<<\"page\">> is deleted"},
                                              {"delete", Ambiguous, 1, "has no saved state"}]].

telemetry_has_every_event(Config) ->
    in(proplists:get_value(member, Config), fun() ->
        dropin_kit:define(telemetry, "execute([_, server, E], M, #{id := {_, To}}) when is_pid(To)"
                                     " -> To ! {E, lists:sort(maps:keys(M))};"
                                     "execute(_, _, _) -> ok.")
    end),
    each(Config, [erlang, elixir, beside], lasting, fun({Sup, _}) ->
        Id = {Sup, self()},
        [1 = keyed(Id, {run, [{add, 1}]}, key) || _ <- [1, 2]],
        ?assertExit(_, run(Id, [exit])),
        {failed, expired} = result(send(Id, [], -60000)),
        evict(pid(Id)),
        [receive Event -> ok after ?MS -> error({missing, Event}) end
         || Event <- [{activation, [duration_us]}, {save, [bytes, duration_us, open_calls]}
                      | [{Name, [count]} || Name <- [retry, crash, refusal, passivation]]]]
    end).
