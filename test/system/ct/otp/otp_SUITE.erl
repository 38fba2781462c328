%% OTP's own functions against a program: spawn, rpc, erpc, sys, gen_server, proc_lib, supervisor;
%% what terms survive the way there and back; what happens when the connection does not.
-module(otp_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

-import(proper_types, [atom/0, binary/0, bitstring/0, byte/0, exactly/1, float/0, frequency/1,
                       integer/0, list/1, oneof/1, range/2]).
-import(otp_kit, [all_children_answer/1]).

%% As proper.hrl defines them, which is not where rebar3 looks for headers.
%% The program of the suite, the only member of its ring.
-define(NODE, 'cpp1@127.0.0.1').
-define(FORALL(X, Type, Holds), proper:forall(Type, fun(X) -> Holds end)).
-define(LET(X, Type, Gen), proper_types:bind(Type, fun(X) -> Gen end, false)).
-define(SIZED(Size, Gen), proper_types:sized(fun(Size) -> Gen end)).

-define(AT_ONCE_MS, 4000).

all() ->
    [spawned_functions_run_or_end_with_undef, erpc_in_all_its_forms, rpc_in_all_its_forms,
     gen_server_requests_in_all_their_forms, sys_asks_a_child, gen_server_stop_stops_a_child,
     sys_asks_the_processes_of_the_program, a_supervisor_process_answers_supervisor,
     every_exit_reason_arrives_as_it_is, an_exit_normal_does_nothing,
     a_cpp_exception_is_the_reason_of_all_who_look, a_cut_connection_is_noconnection_and_heals,
     both_connect_at_once_many_times, a_frozen_program_is_dropped_in_time,
     a_frozen_beam_is_dropped_in_time, a_program_that_was_held_up_keeps_its_connections,
     a_short_tick_time_keeps_an_idle_connection, large_messages_both_ways,
     any_term_comes_back_as_it_went, chosen_terms_come_back_as_they_went].

init_per_suite(Config) -> otp_kit:init_per_suite(Config).

end_per_suite(Config) -> otp_kit:end_per_suite(Config).

init_per_testcase(Case, Config) -> otp_kit:init_per_testcase(Case, Config).

%% Requests

spawned_functions_run_or_end_with_undef(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        {Good, GoodRef} = spawn_monitor(?NODE, erlang, node, []),
        ?assertEqual(?NODE, node(Good)),
        ?assertEqual(normal, down(GoodRef)),
        {_, BadRef} = spawn_monitor(?NODE, no_module, no_function, [1, 2]),
        ?assertMatch({undef, [{no_module, no_function, [1, 2], _} | _]}, down(BadRef)),
        Linked = spawn_link(?NODE, no_module, no_function, []),
        ?assertMatch({undef, _}, receive {'EXIT', Linked, Why} -> Why after 30000 -> nothing end),
        true = is_pid(spawn(?NODE, erlang, node, [])),
        {Both, BothRef} = spawn_opt(?NODE, erlang, node, [], [link, monitor, {priority, high}]),
        ?assertEqual(normal, down(BothRef)),
        ?assertEqual(normal, receive {'EXIT', Both, Normal} -> Normal after 30000 -> nothing end),
        Fun = fun() -> ok end,
        {_, FunRef} = spawn_monitor(?NODE, Fun),
        ?assertMatch({undef, _}, down(FunRef)),
        ReqId = spawn_request(?NODE, erlang, node, [], [monitor, {reply_tag, spawned}]),
        ?assertMatch({spawned, ReqId, ok, _},
                     receive {spawned, ReqId, _, _} = Reply -> Reply after 30000 -> nothing end),
        ?assertEqual(normal, down(ReqId)),
        Silent = spawn_request(?NODE, erlang, node, [], [{reply, error_only}]),
        ?assertEqual(nothing,
                     receive {spawn_reply, Silent, _, _} = Any -> Any after 100 -> nothing end)
    end).

erpc_in_all_its_forms(Config) ->
    in(Config, fun() ->
        ?assertEqual([{ok, node()}, {ok, ?NODE}, {error, {erpc, noconnection}}],
                     erpc:multicall([node(), ?NODE, 'nobody@127.0.0.1'], erlang, node, [], 5000)),
        ?assertMatch([{error, {exception, undef, _}}],
                     erpc:multicall([?NODE], fun() -> ok end, 5000)),
        ok = erpc:cast(?NODE, erlang, node, []),
        ok = erpc:multicast([?NODE, node()], erlang, node, []),
        Request = erpc:send_request(?NODE, erlang, node, []),
        ?assertEqual(?NODE, erpc:receive_response(Request, 5000)),
        Other = erpc:send_request(?NODE, erlang, node, []),
        ?assertEqual({response, ?NODE}, erpc:wait_response(Other, 5000)),
        ?assertError({exception, badarg, _}, erpc:call(?NODE, erlang, whereis, [1])),
        %% Nothing that nobody asked for is left.
        ?assertEqual(nothing, receive Message -> Message after 100 -> nothing end)
    end).

rpc_in_all_its_forms(Config) ->
    in(Config, fun() ->
        Key = rpc:async_call(?NODE, erlang, node, []),
        ?assertEqual(?NODE, rpc:yield(Key)),
        Key2 = rpc:async_call(?NODE, erlang, node, []),
        ?assertEqual({value, ?NODE}, rpc:nb_yield(Key2, 5000)),
        ?assertEqual(?NODE, rpc:block_call(?NODE, erlang, node, [])),
        ?assertEqual({[?NODE], ['nobody@127.0.0.1']},
                     rpc:multicall([?NODE, 'nobody@127.0.0.1'], erlang, node, [])),
        true = rpc:cast(?NODE, erlang, node, []),
        abcast = rpc:abcast([?NODE], nobody, hello),
        ?assertEqual({[], [?NODE]}, rpc:sbcast([?NODE], nobody, hello)),
        ?assertEqual({[?NODE], []}, rpc:sbcast([?NODE], c1, hello)),
        ?assert(lists:member(rex, rpc:call(?NODE, erlang, registered, []))),
        ?assertEqual({badrpc, nodedown}, rpc:call('nobody@127.0.0.1', erlang, node, []))
    end).

gen_server_requests_in_all_their_forms(Config) ->
    in(Config, fun() ->
        {Replies, Bad} = gen_server:multi_call([?NODE, 'nobody@127.0.0.1'], c1, get, 5000),
        ?assertMatch([{?NODE, Count}] when is_integer(Count), Replies),
        ?assertEqual(['nobody@127.0.0.1'], Bad),
        ?assertEqual({[], [?NODE]}, gen_server:multi_call([?NODE], missing, get, 5000)),
        abcast = gen_server:abcast([?NODE], c1, increment),
        Request = gen_server:send_request({c1, ?NODE}, {echo, here}),
        ?assertEqual({reply, here}, gen_server:receive_response(Request, 5000)),
        Lost = gen_server:send_request({missing, ?NODE}, {echo, here}),
        ?assertMatch({error, {noproc, _}}, gen_server:receive_response(Lost, 5000)),
        %% A reply after the time-out comes to an alias that is not there any more.
        ?assertExit({timeout, _}, gen_server:call({c2, ?NODE}, {sleep, 300}, 50)),
        ?assertEqual(nothing, receive Late -> Late after 600 -> nothing end),
        %% An alias of the caller is answered, once.
        Alias = alias([reply]),
        {c1, ?NODE} ! {'$gen_call', {self(), [alias | Alias]}, {echo, 1}},
        {c1, ?NODE} ! {'$gen_call', {self(), [alias | Alias]}, {echo, 2}},
        ?assertEqual([{[alias | Alias], 1}], received(300)),
        %% A plain send through gen_server:cast, erlang:send with options, and to a pid.
        ok = gen_server:cast({c1, ?NODE}, {set, 41}),
        ok = erlang:send({c1, ?NODE}, {tick}, [noconnect]),
        ?assertEqual(42, gen_server:call(pid_of(?NODE, c1), get))
    end).

sys_asks_a_child(Config) ->
    in(Config, fun() ->
        ?assertEqual(gen_server:call({c1, ?NODE}, get), sys:get_state({c1, ?NODE})),
        ?assertMatch({status, _, {module, _}, [_, running | _]}, sys:get_status({c1, ?NODE})),
        ?assertMatch({status, _, {module, _}, [_, running | _]}, sys:get_status(pid_of(?NODE, c1))),
        catch sys:suspend({c1, ?NODE}, 1000),
        catch sys:resume({c1, ?NODE}, 1000),
        catch sys:trace({c1, ?NODE}, true, 1000),
        catch sys:replace_state({c1, ?NODE}, fun(State) -> State end, 1000),
        catch sys:change_code({c1, ?NODE}, m, undefined, [], 1000),
        ?assert(is_integer(gen_server:call({c1, ?NODE}, get)))
    end).

gen_server_stop_stops_a_child(Config) ->
    in(Config, fun() ->
        Pid = pid_of(?NODE, c1),
        Ref = monitor(process, Pid),
        ok = gen_server:stop(Pid),
        ?assertEqual(normal, down(Ref)),
        eventually:eventually(fun() -> is_integer(gen_server:call({c1, ?NODE}, get)) end),
        ?assertNotEqual(Pid, pid_of(?NODE, c1)),
        ok = gen_server:stop({c2, ?NODE}, shutdown, 5000),
        eventually:eventually(fun() -> is_integer(gen_server:call({c2, ?NODE}, get)) end),
        ?assertExit(noproc, gen_server:stop({missing, ?NODE})),
        ?assertExit({{notsup, terminate}, _}, gen_server:stop({my_sup:name(), ?NODE}))
    end).

%% Observers walk over everything that is registered: each has an answer or none, nobody dies of it.
sys_asks_the_processes_of_the_program(Config) ->
    in(Config, fun() ->
        Names = erpc:call(?NODE, erlang, registered, []) -- my_sup:ids(),
        Pids = [erpc:call(?NODE, erlang, whereis, [Name]) || Name <- Names],
        promptness:within(?AT_ONCE_MS, fun() ->
            [{catch sys:get_state({Name, ?NODE}, 5000), catch sys:get_status({Name, ?NODE}, 5000),
              catch sys:suspend({Name, ?NODE}, 5000)} || Name <- Names]
        end),
        ?assertMatch(#{sup_ref := _, child_specs := [_ | _]},
                     sys:get_state({list_to_atom(atom_to_list(my_sup:name()) ++ ".ChildManager"),
                                    ?NODE})),
        ?assertEqual(Pids, [erpc:call(?NODE, erlang, whereis, [Name]) || Name <- Names]),
        ?assertEqual(pong, net_adm:ping(?NODE))
    end).

a_supervisor_process_answers_supervisor(Config) ->
    in(Config, fun() ->
        Children = supervisor:which_children({my_sup:name(), ?NODE}),
        ?assertEqual(lists:sort(my_sup:ids()),
                     lists:sort([Id || {Id, Pid, worker, _} <- Children, is_pid(Pid)])),
        ?assertEqual(12,
                     proplists:get_value(active, supervisor:count_children({my_sup:name(), ?NODE})))
    end).

%% Signals

every_exit_reason_arrives_as_it_is(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        [begin
             all_children_answer(?NODE),
             Pid = pid_of(?NODE, c1),
             true = link(Pid),
             ByPid = monitor(process, Pid),
             ByName = monitor(process, {c1, ?NODE}),
             exit(Pid, Reason),
             ?assertEqual({Seen, Seen}, {down(ByPid), down(ByName)}),
             ?assertEqual(Seen, receive {'EXIT', Pid, Why} -> Why after 30000 -> nothing end)
         end || {Reason, Seen} <- [{kill, killed}, {killed, killed}, {boom, boom},
                                   {shutdown, shutdown},
                                   {{shutdown, <<"why">>}, {shutdown, <<"why">>}},
                                   {{1 bsl 100, [#{a => 1.5}], "text"},
                                    {1 bsl 100, [#{a => 1.5}], "text"}}]],
        %% Its own reasons too.
        [begin
             all_children_answer(?NODE),
             Ref = monitor(process, pid_of(?NODE, c2)),
             ?assertEqual(ok, gen_server:call({c2, ?NODE}, {stop, Reason})),
             ?assertEqual(Reason, down(Ref))
         end || Reason <- [normal, shutdown, {shutdown, x}, {odd, [1 | 2]}]]
    end).

an_exit_normal_does_nothing(Config) ->
    in(Config, fun() ->
        Pid = pid_of(?NODE, c3),
        exit(Pid, normal),
        {_, Ref} = spawn_monitor(fun() -> link(Pid), gen_server:call(Pid, get) end),
        normal = down(Ref),
        ?assert(is_integer(gen_server:call(Pid, get)))
    end).

a_cpp_exception_is_the_reason_of_all_who_look(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        Pid = pid_of(?NODE, c4),
        true = link(Pid),
        Ref = monitor(process, {c4, ?NODE}),
        ?assertExit({{cpp_exception, <<"asked to crash">>}, {gen_server, call, _}},
                    gen_server:call(Pid, crash)),
        ?assertEqual({cpp_exception, <<"asked to crash">>}, down(Ref)),
        ?assertEqual({cpp_exception, <<"asked to crash">>},
                     receive {'EXIT', Pid, Why} -> Why after 30000 -> nothing end)
    end).

a_cut_connection_is_noconnection_and_heals(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        Pid = pid_of(?NODE, c5),
        true = link(Pid),
        Refs = [monitor(process, Pid), monitor(process, {c6, ?NODE})],
        gen_server:call(Pid, get),
        Waiting = gen_server:send_request({c7, ?NODE}, {sleep, 1000}),
        true = erlang:disconnect_node(?NODE),
        ?assertEqual([noconnection, noconnection], [down(Ref) || Ref <- Refs]),
        ?assertEqual(noconnection, receive {'EXIT', Pid, Why} -> Why after 30000 -> nothing end),
        ?assertMatch({error, {noconnection, _}}, gen_server:receive_response(Waiting, 5000)),
        %% The child was linked to this process, so it has gone as well; its successor is there.
        eventually:eventually(fun() -> pid_of(?NODE, c5) =/= Pid end),
        all_children_answer(?NODE)
    end).

%% A third node asks a child in the name of one that is not connected, while that one connects
%% itself.
both_connect_at_once_many_times(Config) ->
    [begin
         #{node := Other} = Beam = ring_cluster:start_beam(Name),
         ok = in(Config, fun() -> pong = net_adm:ping(Other), meet(?NODE, Other, 150) end),
         ring_cluster:stop_beam(Beam)
     end || Name <- ["aaa", "zzz"]].

meet(_Node, _Other, 0) ->
    ok;
meet(Node, Other, Times) ->
    Self = self(),
    Ref = make_ref(),
    Pid = spawn(Other, fun() ->
        erlang:disconnect_node(Node),
        Self ! {Ref, ready},
        receive {Ref, go} -> ok end,
        Count = try gen_server:call({c1, Node}, get) catch _:Why -> Why end,
        Reply = receive {Ref, answer} -> answer after 30000 -> nothing end,
        Self ! {Ref, Count, Reply}
    end),
    receive {Ref, ready} -> ok end,
    %% A reply on the old connection would be lost with it, as on a BEAM.
    eventually:eventually(fun() ->
        not lists:member(Other, erpc:call(Node, erlang, nodes, [connected]))
    end),
    Pid ! {Ref, go},
    {c2, Node} ! {'$gen_call', {Pid, Ref}, {echo, answer}},
    receive
        {Ref, Count, answer} when is_integer(Count) -> meet(Node, Other, Times - 1);
        Else -> error({Times, Else})
    after 60000 ->
        error({Times, nothing})
    end.

%% A BEAM with a tick time of 4 s gives a program up that stops, and speaks to it again afterwards.
a_frozen_program_is_dropped_in_time(Config) ->
    #{node := DevNode} = proplists:get_value(beam, Config),
    #{node := Node} = Program = ring_cluster:start_ringnode("frozen", my_sup:arguments(DevNode)),
    Beam = ring_cluster:start_beam("impatient", ["-kernel", "net_ticktime", "4"]),
    in(Beam, fun() ->
        process_flag(trap_exit, true),
        all_children_answer(Node),
        Pid = pid_of(Node, c1),
        Refs = [monitor(process, Pid), monitor(process, {rex, Node})],
        true = link(Pid),
        gen_server:call(Pid, get),
        ring_cluster:signal(Program, "STOP"),
        Why = promptness:within(20000, fun() ->
            receive {'EXIT', Pid, W} -> W after eventually:deadline_ms() -> nothing end
        end),
        ring_cluster:signal(Program, "CONT"),
        ?assertEqual(noconnection, Why),
        ?assertEqual([noconnection, noconnection], [down(Ref) || Ref <- Refs]),
        eventually:eventually(fun() -> net_adm:ping(Node) =:= pong end)
    end),
    ring_cluster:kill(Program),
    ring_cluster:stop_beam(Beam).

%% The other way round: the program's children that watch a process of a BEAM hear that the
%% connection is lost.
a_frozen_beam_is_dropped_in_time(Config) ->
    #{node := DevNode} = proplists:get_value(beam, Config),
    #{node := Node} = Program = watcher("patient", ["--tick-time", "4"], DevNode),
    #{node := Frozen} = Beam = ring_cluster:start_beam("frozen_beam",
                                                       ["-kernel", "net_ticktime", "4"]),
    OsPid = in(Beam, fun os:getpid/0),
    [Pid, ByName] = [in(Beam, fun() -> whereis(Name) end) || Name <- [rex, net_kernel]],
    in(Config, fun() ->
        eventually:eventually(fun() -> is_list(gen_server:call({w1, Node}, told)) end),
        Ref = gen_server:call({w1, Node}, {monitor, Pid}),
        NameRef = gen_server:call({w1, Node}, {monitor, {net_kernel, Frozen}}),
        ok = gen_server:call({w1, Node}, {link, ByName}),
        timer:sleep(5000),
        ?assertEqual([], gen_server:call({w1, Node}, told)),
        os:cmd("kill -STOP " ++ OsPid),
        {Micros, ok} = timer:tc(promptness, within, [20000, fun() ->
            eventually:eventually(fun() -> length(gen_server:call({w1, Node}, told)) end, 3)
        end]),
        os:cmd("kill -CONT " ++ OsPid),
        ?assertEqual(lists:sort([{'DOWN', Ref, process, Pid, noconnection},
                                 {'DOWN', NameRef, process, {net_kernel, Frozen}, noconnection},
                                 {'EXIT', ByName, noconnection}]),
                     lists:sort(gen_server:call({w1, Node}, told))),
        ct:log("given up after ~p ms", [Micros div 1000]),
        ?assert(Micros > 2500000)
    end),
    eventually:eventually(Beam, fun() -> net_adm:ping(Node) end, pong),
    ?assertMatch({match, _},
                 re:run(ring_cluster:log(Program), "frozen_beam@127.0.0.1.*silent for 4")),
    ring_cluster:kill(Program),
    ring_cluster:stop_beam(Beam).

%% Stopped for longer than its own tick time, beside a BEAM with a longer one: the BEAM's ticks
%% wait to be read.
a_program_that_was_held_up_keeps_its_connections(Config) ->
    #{node := DevNode} = proplists:get_value(beam, Config),
    #{node := Node} = Program = watcher("held_up", ["--tick-time", "2"], DevNode),
    in(Config, fun() ->
        eventually:eventually(fun() -> is_list(gen_server:call({w1, Node}, told)) end),
        gen_server:call({w1, Node}, {monitor, self()}),
        ring_cluster:signal(Program, "STOP"),
        timer:sleep(4000),
        ring_cluster:signal(Program, "CONT"),
        ?assertEqual([], gen_server:call({w1, Node}, told))
    end),
    ring_cluster:kill(Program).

%% A program with one child that watches others: {w1, Node}.
watcher(Name, Args, DevNode) ->
    Argument =
        "={specs,[{w1,{gen_server,start_link,[{local,w1},watcher,[],[]]},"
        "permanent,2000,worker,[watcher]}]}",
    ring_cluster:start_ringnode(Name, Args ++ ["--workers", cpp_workers:odd(),
                                               "--supervisor", "watchers=my_sup@"
                                                   ++ atom_to_list(DevNode) ++ Argument]).

%% Nobody says anything for more than two of its tick times: the program answers its ticks.
a_short_tick_time_keeps_an_idle_connection(_Config) ->
    Beam = ring_cluster:start_beam("hasty", ["-kernel", "net_ticktime", "4"]),
    in(Beam, fun() ->
        pong = net_adm:ping(?NODE),
        Ref = monitor(process, {rex, ?NODE}),
        pong = net_adm:ping(?NODE),
        ?assertEqual(nothing, receive {'DOWN', Ref, _, _, Why} -> Why after 9000 -> nothing end)
    end),
    ring_cluster:stop_beam(Beam).

%% Terms

large_messages_both_ways(Config) ->
    in(Config, fun() ->
        [begin
             Answer = gen_server:call({c1, ?NODE}, {echo, Term}, 30000),
             ?assert(Term =:= Answer)
         end || Term <- [binary:copy(<<7>>, 10 bsl 20), lists:seq(1, 1000000),
                         binary:copy(<<"x">>, 50 bsl 20),
                         [binary:copy(<<N>>, 1000) || N <- lists:seq(1, 10000)],
                         maps:from_list([{N, {N, <<"value">>}} || N <- lists:seq(1, 100000)])]]
    end).

any_term_comes_back_as_it_went(Config) ->
    in(Config, fun() ->
        ?assert(proper:quickcheck(?FORALL(Term, any_term(), same(?NODE, Term)),
                                  [{numtests, 1000}, {max_size, 30}, quiet]))
    end).

chosen_terms_come_back_as_they_went(Config) ->
    in(Config, fun() ->
        Bound = self(),
        Terms = [0, 255, 256, -1, (1 bsl 31) - 1, 1 bsl 31, -(1 bsl 31), -(1 bsl 31) - 1,
                 (1 bsl 63) - 1, 1 bsl 63, -(1 bsl 63),
                 -(1 bsl 63) - 1, (1 bsl 64) - 1, 1 bsl 64, 1 bsl 2039, -(1 bsl 2040), 1 bsl 2048,
                 -(1 bsl 5000), 0.0, -0.0, 1.0e308, 5.0e-324, 'åäö', '日本',
                 list_to_atom(lists:duplicate(255, $x)),
                 list_to_atom(lists:duplicate(255, 16#1F600)), '', "", [], <<>>, <<1:1>>,
                 <<255, 3:2>>, <<0:7>>, [a | b], [1, 2 | 3], lists:duplicate(65535, 1),
                 lists:duplicate(65536, 1), lists:seq(250, 260), list_to_tuple(lists:seq(1, 255)),
                 list_to_tuple(lists:seq(1, 256)),
                 {}, #{}, #{#{} => #{[] => {}}}, maps:from_list([{N, N} || N <- lists:seq(1, 33)]),
                 maps:from_list([{N / 2, N} || N <- lists:seq(1, 1000)]), fun erlang:node/0,
                 fun lists:map/2, fun(X) -> {X, Bound} end, fun() -> ok end, self(),
                 make_ref(), alias(), hd(erlang:ports()), pid_of(?NODE, c2), {?NODE, node()},
                 nested(5000)],
        [?assert(same(?NODE, Term)) || Term <- Terms]
    end).

nested(0) -> [];
nested(N) -> [nested(N - 1)].

same(Node, Term) ->
    gen_server:call({c1, Node}, {echo, Term}) =:= Term.

any_term() ->
    ?SIZED(Size, any_term(Size)).

%% Lists are short: the depth is what a size stands for.
some(Type) ->
    ?LET(Length, range(0, 5), proper_types:vector(Length, Type)).

any_term(0) ->
    oneof([integer(), big_integer(), float(), atom(), unicode_atom(), bitstring(), binary(),
           exactly(self()), exactly(make_ref()),
           exactly(fun erlang:node/0), [], {}, #{}]);
any_term(Size) ->
    Smaller = any_term(Size div 2),
    frequency([{2, any_term(0)},
               {2, some(Smaller)},
               {1, ?LET({First, Head, Tail}, {Smaller, some(Smaller), any_term(0)},
                        improper([First | Head], Tail))},
               {1, ?LET(Elements, some(Smaller), list_to_tuple(Elements))},
               {1, ?LET(Pairs, some({Smaller, Smaller}), maps:from_list(Pairs))},
               {1, ?LET(Captured, Smaller, fun() -> Captured end)},
               {1, list(byte())}]).

big_integer() ->
    ?LET({Bits, Low, Sign}, {range(30, 3000), integer(), oneof([1, -1])},
         Sign * ((1 bsl Bits) + Low)).

unicode_atom() ->
    ?LET(Chars, list(oneof([range(32, 126), range(160, 255), range(16#400, 16#4FF),
                            range(16#1F600, 16#1F64F)])),
         list_to_atom(lists:sublist(Chars, 200))).

improper([Head], Tail) -> [Head | Tail];
improper([Head | More], Tail) -> [Head | improper(More, Tail)].

%% Helpers

pid_of(Node, Id) ->
    erpc:call(Node, supervisorring, whereis, [my_sup:name(), Id]).

down(Ref) ->
    receive {'DOWN', Ref, process, _, Reason} -> Reason after 30000 -> nothing end.

received(WithinMs) ->
    receive Message -> [Message | received(WithinMs)] after WithinMs -> [] end.
