%% Children on demand: modules, C++ classes on C nodes, and C++ classes beside a BEAM.
-module(server_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).
-import(server_kit, [supervise/2, in_parallel/2, miscounted/2]).
-import(server_kit, [kill/2]).

-define(SUPS, [{lasting, []}, {idle, [{passivate_after, 20}]}, {bounded, [{max_active, 4}]}]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [{group, beam}, {group, c_node}, {group, beside_a_beam}, {group, postgres},
     queued_requests_share_one_write, a_module_and_a_class_take_over_from_each_other,
     stored_records_load_or_are_left_alone, a_newer_state_runs_where_it_loads,
     wrong_options_are_named].

groups() ->
    Cases = [the_first_request_activates, a_passivated_child_is_only_its_state,
             requests_that_race_with_passivation_count_once, max_active_bounds_a_member,
             a_new_instance_waits_for_its_first_request,
             a_key_counts_once, requests_that_cancel_each_other_are_saved,
             a_request_that_crashes_is_not_repeated, a_client_calls],
    WithFullTable = Cases ++ [expired_requests_are_refused_and_many_are_remembered],
    [{beam, WithFullTable}, {c_node, WithFullTable ++ [a_c_node_calls]}, {beside_a_beam, Cases},
     {postgres, [a_passivated_child_is_only_its_state, a_key_counts_once]}].

init_per_suite(Config) -> server_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(postgres, Config) ->
    Url = postgres_kit:url(postgres_kit:start("database")),
    ring(beam, #{store => Url}, Config);
init_per_group(Kind, Config) -> ring(Kind, #{}, Config).

end_per_group(_Kind, _Config) -> ok.

ring(c_node, Env, Config) ->
    [Beam] = dropin_kit:members(["a"], Env),
    [supervise(Beam, [{name, Sup}, {on_demand, tally_server}, {members, native} | Options])
     || {Sup, Options} <- ?SUPS],
    [server_kit:c_node(Name, ["a"], proplists:get_keys(?SUPS), [], Config) || Name <- ["x", "y"]],
    [server_kit:await_owners(Beam, Sup, ["x", "y"]) || {Sup, _} <- ?SUPS],
    [{member, Beam} | Config];
ring(Kind, Env, Config) ->
    {Module, Workers} = case Kind of
                            beam -> {tally_server, []};
                            beside_a_beam -> {native_tally, [proplists:get_value(workers, Config)]}
                        end,
    [Beam | _] = Members = dropin_kit:members(["a", "b"], Env#{workers => Workers}),
    [supervise(Member, [{name, Sup}, {on_demand, Module} | Options])
     || Member <- Members, {Sup, Options} <- ?SUPS],
    [server_kit:await_owners(Beam, Sup, ["a", "b"]) || {Sup, _} <- ?SUPS],
    [{member, Beam} | Config].

the_first_request_activates(Config) ->
    on(Config, fun() ->
        [begin
             ?assertEqual(undefined, supervisorring:whereis(lasting, Id)),
             ?assertEqual(2, call(lasting, Id, {add, 2})),
             ?assertEqual(5, call(lasting, Id, {add_later, 3})),
             kill(lasting, Id),
             ?assertEqual(5, call(lasting, Id, get)),
             ?assertEqual(5, supervisorring:call(lasting, Id, get, [{consistent, true}])),
             ok = supervisorring:cast(lasting, {cast, Id}, {add, 7}),
             eventually(fun() -> call(lasting, {cast, Id}, get) end, 7)
         end || Id <- ids(first)]
    end).

a_passivated_child_is_only_its_state(Config) ->
    on(Config, fun() ->
        [Removed | Kept] = Ids = ids(stored),
        Stored = fun() ->
            All = supervisorring:fold_stored(idle, fun(Id, Seen) -> [Id | Seen] end, []),
            lists:sort([Id || {stored, _} = Id <- All])
        end,
        [3 = call(idle, Id, {add, 3}) || Id <- Ids],
        await_passivation(),
        ?assertEqual(Ids, Stored()),
        ?assertEqual(ok, supervisorring:remove_child(idle, Removed)),
        ?assertEqual(Kept, Stored()),
        ?assertEqual([0 | [3 || _ <- Kept]], [call(idle, Id, get) || Id <- Ids]),
        3 = call(lasting, removed, {add, 3}),
        ?assertEqual(ok, supervisorring:remove_child(lasting, removed)),
        ?assertEqual(0, call(lasting, removed, get))
    end).

%% Each child has one sender, whose pauses are about as long as the idle time.
requests_that_race_with_passivation_count_once(Config) ->
    on(Config, fun() ->
        Send = fun(N) ->
            rand:seed(exsss, N),
            [begin
                 timer:sleep(14 + rand:uniform(12)),
                 case N rem 2 of
                     0 -> supervisorring:cast(idle, {race, N}, {add, 1});
                     1 -> ?assertEqual(Count, call(idle, {race, N}, {add, 1}))
                 end,
                 supervisorring:whereis(idle, {race, N})
             end || Count <- lists:seq(1, 50)]
        end,
        Instances = lists:usort(lists:append(in_parallel(16, Send))),
        ?assert(length(Instances) > 32),
        [eventually(fun() -> call(idle, {race, N}, get) end, 50) || N <- lists:seq(1, 16)]
    end).

%% On a slow member, each instance was passivated before the call that had activated it arrived.
a_new_instance_waits_for_its_first_request(Config) ->
    on(Config, fun() ->
        Began = erlang:monotonic_time(millisecond),
        Monitor = monitor(process, supervisorring_on_demand:activate(idle, unused, 9000)),
        receive {'DOWN', Monitor, _, _, _} -> ok end,
        ?assert(erlang:monotonic_time(millisecond) - Began >= 1000)
    end).

max_active_bounds_a_member(Config) ->
    on(Config, fun() ->
        Add = fun(Caller) ->
            rand:seed(exsss, Caller),
            [begin
                 Id = rand:uniform(40),
                 Count = call(bounded, Id, {add, 1}),
                 Nodes = [node(Pid) || {_, Pid, _, _} <- supervisorring:which_children(bounded),
                                       is_pid(Pid)],
                 [?assert(length([N || N <- Nodes, N =:= Node]) =< 4) || Node <- Nodes],
                 {Id, Count}
             end || _ <- lists:seq(1, 20)]
        end,
        ?assertEqual([], miscounted(bounded, lists:append(in_parallel(8, Add))))
    end).

a_key_counts_once(Config) ->
    on(Config, fun() ->
        Add = fun(Sup, Key) ->
            supervisorring:call(Sup, keyed, {add, 1}, [{idempotency_key, Key}, {timeout, 20000}])
        end,
        ?assertEqual([1], lists:usort(in_parallel(8, fun(_) -> Add(lasting, <<"one">>) end))),
        ?assertEqual(2, Add(lasting, <<"two">>)),
        kill(lasting, keyed),
        ?assertEqual([1, 2, 3], [Add(lasting, Key) || Key <- [<<"one">>, <<"two">>, 3]]),
        1 = Add(idle, one),
        await_passivation(),
        ?assertEqual([1, 2], [Add(idle, one), Add(idle, two)])
    end).

requests_that_cancel_each_other_are_saved(Config) ->
    on(Config, fun() ->
        Until = os:system_time(millisecond) + 60000,
        Add = fun(Amount) -> {'$request', Amount, Until, Until, false, {add, Amount}} end,
        0 = call(lasting, undone, get),
        Pid = supervisorring:whereis(lasting, undone),
        ok = sys:suspend(Pid),
        Sent = [gen_server:send_request(Pid, Add(Amount)) || Amount <- [1, -1]],
        ok = sys:resume(Pid),
        [{reply, _} = gen_server:receive_response(Request, 9000) || Request <- Sent],
        kill(lasting, undone),
        0 = call(lasting, undone, get),
        ?assertMatch({'$served', _, {ok, 1}},
                     gen_server:call(supervisorring:whereis(lasting, undone), Add(1))),
        ?assertEqual(0, call(lasting, undone, get))
    end).

a_request_that_crashes_is_not_repeated(Config) ->
    on(Config, fun() ->
        1 = call(lasting, crashing, {add, 1}),
        ?assertExit({asked, {supervisorring, call, _}}, call(lasting, crashing, add_and_crash)),
        ?assertEqual(1, call(lasting, crashing, get))
    end).

a_client_calls(_Config) ->
    in(ring_cluster:start_client("client", [node_name("a")]), fun() ->
        [begin
             ?assertEqual(1, call(idle, Id, {add, 1})),
             timer:sleep(40),
             ?assertEqual(2, call(idle, Id, {add, 1})),
             ok = supervisorring:cast(idle, {cast, Id}, {add, 7}),
             eventually(fun() -> call(idle, {cast, Id}, get) end, 7)
         end || Id <- ids(client)]
    end).

a_c_node_calls(Config) ->
    on(Config, fun() ->
        [?assertEqual(Count, dropin_kit:ask(node_name("x"), call, [idle, Id, {add, 1}, 9000]))
         || Count <- [1, 2], Id <- ids(asked)]
    end).

%% Plain calls of the protocol's requests fill the table, since nobody lets the child forget them.
expired_requests_are_refused_and_many_are_remembered(Config) ->
    on(Config, fun() ->
        0 = call(lasting, full, get),
        Pid = supervisorring:whereis(lasting, full),
        Now = os:system_time(millisecond),
        Send = fun(Key, Until) ->
            gen_server:send_request(Pid, {'$request', Key, Until, Until, false, {add, 1}})
        end,
        Result = fun(Sent) ->
            {reply, {'$served', _, Served}} = gen_server:receive_response(Sent, 60000),
            Served
        end,
        ?assertEqual({failed, expired}, Result(Send(late, Now - 1))),
        Keys = lists:seq(1, 4096),
        ?assertEqual([{ok, Key} || Key <- Keys],
                     lists:map(Result, [Send(Key, Now + 600000) || Key <- Keys])),
        ?assertEqual(4097, call(lasting, full, {add, 1})),
        ?assertEqual({ok, 1}, Result(Send(1, Now + 600000)))
    end).

queued_requests_share_one_write(_Config) ->
    [Beam] = dropin_kit:members(["a"]),
    supervise(Beam, [{name, lasting}, {on_demand, tally_server}]),
    in(Beam, fun() ->
        Checkpoint = {supervisorring_checkpoint, begin_commit, 2},
        {module, _} = code:ensure_loaded(supervisorring_checkpoint),
        erlang:trace_pattern(Checkpoint, true, [call_count]),
        0 = call(lasting, 1, get),
        ?assertEqual({call_count, 0}, erlang:trace_info(Checkpoint, call_count)),
        Pid = supervisorring:whereis(lasting, 1),
        erlang:suspend_process(Pid),
        Callers = server_kit:spawn_callers(50, fun(_) -> call(lasting, 1, {add, 1}) end),
        eventually(fun() -> element(2, process_info(Pid, message_queue_len)) end, 50),
        %% The first write does not wait for the others, and lasts until they have all run.
        Port = whereis(supervisorring_port),
        erlang:suspend_process(Port),
        Handler = {tally_server, handle_call, 3},
        erlang:trace_pattern(Handler, true, [call_count]),
        gen_server:send_request(Pid, get),
        erlang:resume_process(Pid),
        eventually(fun() -> erlang:trace_info(Handler, call_count) end, {call_count, 51}),
        erlang:resume_process(Port),
        ?assertEqual(lists:seq(1, 50), lists:sort(server_kit:await(Callers))),
        ?assertEqual({call_count, 2}, erlang:trace_info(Checkpoint, call_count))
    end).

a_module_and_a_class_take_over_from_each_other(Config) ->
    [Beam] = dropin_kit:members(["a"]),
    supervise(Beam, [{name, lasting}, {on_demand, tally_server}]),
    Ids = lists:seq(1, 32),
    Keyed = fun() ->
        Call = fun(Id, Request, Key) ->
            supervisorring:call(lasting, Id, Request, [{idempotency_key, Key}])
        end,
        Counts = [Call(Id, {add, 1}, first) || Id <- Ids],
        %% These move the replies of half of the servers to side rows.
        [1 = Call(Id, get, Key) || Id <- Ids, Id rem 2 =:= 0, Key <- lists:seq(1, 10)],
        Counts
    end,
    First = [{Id, 1} || Id <- Ids],
    ?assertEqual([1 || _ <- Ids], in(Beam, Keyed)),
    Load = in(Beam, fun() -> move_kit:spawn_answering(fun() -> add_until_stopped(Ids) end) end),
    Holders = fun() ->
        lists:usort([catch node(supervisorring:whereis(lasting, Id)) || Id <- Ids])
    end,
    Native = server_kit:c_node("x", ["a"], [lasting], [], Config),
    eventually(Beam, Holders, [node_name("a"), node_name("x")]),
    ?assertEqual([1 || _ <- Ids], in(Beam, Keyed)),
    ring_cluster:signal(Native, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(Native)),
    eventually(Beam, Holders, [node_name("a")]),
    ?assertEqual([1 || _ <- Ids], in(Beam, Keyed)),
    in(Beam, fun() -> adder ! stop end),
    Replies = move_kit:answer(Beam, Load),
    ?assertEqual([], in(Beam, fun() -> miscounted(lasting, First ++ Replies) end)).

add_until_stopped(Ids) ->
    register(adder, self()),
    add_until_stopped(Ids, []).

add_until_stopped(Ids, Replies) ->
    receive stop -> Replies
    after 1 ->
        add_until_stopped(Ids, [{Id, call(lasting, Id, {add_later, 1})} || Id <- Ids] ++ Replies)
    end.

%% A plain child with the same id writes the records, and later reads what has become of them.
stored_records_load_or_are_left_alone(Config) ->
    {ok, [Golden]} = file:consult(store_kit:fixture("server-1.term")),
    Newer = {'$server', 1, 3, #{count => 1}, 0, #{}},
    Records = [{golden, Golden}, {older, {'$server', 1, 1, #{tens => 4}, 0, #{}}},
               {newer, Newer}, {foreign, 17}],
    Plain = {children, [saving_child:spec(Id) || {Id, _} <- Records]},
    Refused = [newer, foreign],
    Check = fun(Sup) ->
        with_supervisor(Sup, Plain, fun() ->
            [ok = call(Sup, Id, {save, Record}) || {Id, Record} <- Records]
        end),
        with_supervisor(Sup, {on_demand, Sup}, fun() ->
            Repeat = [{idempotency_key, <<"order-1">>}],
            ?assertEqual(5, supervisorring:call(Sup, golden, {add, 5}, Repeat)),
            ?assertEqual(12, call(Sup, golden, get)),
            ?assertEqual(41, call(Sup, older, {add, 1})),
            [?assertExit({{bad_state, _}, _}, call(Sup, Id, {add, 1})) || Id <- Refused]
        end),
        with_supervisor(Sup, Plain, fun() ->
            ?assertEqual([Newer, 17], [call(Sup, Id, get) || Id <- Refused])
        end)
    end,
    [in(hd(dropin_kit:members([atom_to_list(Sup)], #{workers => Workers})), fun() -> Check(Sup) end)
     || {Sup, Workers} <- [{tally_server, []},
                           {native_tally, [proplists:get_value(workers, Config)]}]].

a_newer_state_runs_where_it_loads(_Config) ->
    [A, B, C] = Members = dropin_kit:members(["a", "b", "c"]),
    Options = [{name, idle}, {on_demand, plain_server}, {passivate_after, 20}],
    [supervise(Member, Options) || Member <- Members],
    server_kit:await_owners(A, idle, ["a", "b", "c"]),
    RollBack = fun(Member) -> in(Member, fun() -> persistent_term:put(plain_server, 1) end) end,
    Add = fun() ->
        Replies = in_parallel(48, fun(N) -> {N rem 12, call(idle, N rem 12, {add, 1})} end),
        await_passivation(),
        Replies
    end,
    Before = in(A, Add),
    lists:foreach(RollBack, [A, B]),
    ?assertEqual([], in(A, fun() -> miscounted(idle, Before ++ Add() ++ Add()) end)),
    in(A, fun await_passivation/0),
    RollBack(C),
    in(A, fun() -> ?assertExit({{bad_state, {version, 2}}, _}, call(idle, 1, get)) end).

with_supervisor(Sup, Option, Fun) ->
    {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, Sup}, Option]),
    Fun(),
    gen_server:stop(Pid).

wrong_options_are_named(_Config) ->
    [Beam] = dropin_kit:members(["a"]),
    supervise(Beam, [{name, plain}]),
    supervise(Beam, [{name, lasting}, {on_demand, tally_server}]),
    in(Beam, fun() ->
        process_flag(trap_exit, true),
        ?assertError({supervisorring, {not_on_demand, plain}, _},
                     supervisorring:call(plain, 1, get, [{idempotency_key, 1}])),
        ?assertError({supervisorring, {bad_option, {consistent, 1}}, _},
                     supervisorring:call(plain, 1, get, [{consistent, 1}])),
        Start = fun(Option) ->
            'Elixir.Supervisorring':start_link([{name, s}, {on_demand, m}, Option])
        end,
        ?assertMatch({error, {supervisor_data, {invalid_max_active, 0}}}, Start({max_active, 0})),
        ?assertMatch({error, {start_spec, {on_demand_takes_no_children, _}}},
                     Start({children, [saving_child:spec(1)]})),
        ?assertEqual({error, on_demand}, supervisorring:start_child(lasting, saving_child:spec(1)))
    end).

on(Config, Fun) -> in(proplists:get_value(member, Config), Fun).

ids(Tag) -> [{Tag, N} || N <- lists:seq(1, 8)].

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, 20000).

await_passivation() -> eventually(fun() -> supervisorring:which_children(idle) end, []).
