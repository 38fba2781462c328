%% A C++ node as a BEAM sees it: connections, calls, rpc, links and monitors.
-module(dist_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

%% The exit status of a program whose name epmd already knows.
%% The program of the suite, the only member of its ring.
-define(NODE, 'cpp1@127.0.0.1').
-define(NAME_TAKEN, 2).
%% Below the 5 s of gen_server:call/2, far above a round trip on a slow machine.
-define(AT_ONCE_MS, 4000).

all() ->
    [{group, calls}, {group, signals}, {group, faults}].

groups() ->
    [{calls, [], [a_beam_pings_the_program, the_program_connects_on_its_own,
                  a_call_to_a_missing_name_exits_noproc_at_once,
                  rpc_reaches_the_table_of_functions, anything_else_is_undef,
                  rex_answers_both_forms, multicall_has_an_answer_from_the_program,
                  an_rpc_cast_is_not_answered, is_hidden_by_default]},
     {signals, [], [a_monitor_by_pid_fires, a_monitor_by_name_fires,
                    a_monitor_of_a_missing_name_is_noproc, a_killed_child_takes_its_links_along,
                    a_linked_process_takes_the_child_along, an_unlinked_process_lives_on,
                    a_lost_node_is_noconnection]},
     {faults, [], [a_wrong_cookie_is_refused, a_taken_name_ends_the_second_program,
                   a_restarted_epmd_knows_the_name_again, a_stalled_handshake_holds_nobody_up,
                   noise_on_the_port_harms_nobody]}].

init_per_suite(Config) ->
    #{node := DevNode} = Dev = ring_cluster:start_beam("dev"),
    _ = ring_cluster:start_ringnode("cpp1", my_sup:arguments(DevNode)),
    [{beam, Dev} | Config].

end_per_suite(_Config) -> ok.

%% The counters of the supervisor run on cpp1, the only member.
init_per_testcase(_Case, Config) ->
    in(Config, fun() ->
        eventually(fun() -> [gen_server:call({Id, ?NODE}, get) || Id <- my_sup:ids()], ok end,
                   ok)
    end),
    Config.

%% Calls

a_beam_pings_the_program(Config) ->
    ?assertEqual(pong, in(Config, fun() -> net_adm:ping(?NODE) end)).

%% It asks a node that never spoke to it for its ring, to join it.
the_program_connects_on_its_own(_Config) ->
    #{node := DevNode} = Dev = ring_cluster:start_beam("dev2"),
    Self = self(),
    spawn_link(fun() -> Self ! {asked, in(Dev, fun asked_as_nano_ring/0)} end),
    eventually(Dev, fun() -> whereis('Elixir.NanoRing') =/= undefined end, true),
    #{node := Node} = Program =
        ring_cluster:start_ringnode("joiner", ["--join", atom_to_list(DevNode)]),
    ?assertEqual(Node, receive {asked, Who} -> Who after 30000 -> nothing end),
    ?assert(in(Dev, fun() -> lists:member(Node, nodes(connected)) end)),
    ring_cluster:kill(Program),
    ring_cluster:stop_beam(Dev).

asked_as_nano_ring() ->
    register('Elixir.NanoRing', self()),
    receive {'$gen_call', {Pid, _Tag}, _Request} -> node(Pid) after 30000 -> nobody end.

a_call_to_a_missing_name_exits_noproc_at_once(Config) ->
    Exit = in(Config, fun() ->
        promptness:within(?AT_ONCE_MS, fun() -> catch gen_server:call({missing, ?NODE}, hello) end)
    end),
    ?assertMatch({'EXIT', {noproc, {gen_server, call, _}}}, Exit).

rpc_reaches_the_table_of_functions(Config) ->
    in(Config, fun() ->
        ?assertEqual(?NODE, rpc:call(?NODE, erlang, node, [])),
        ?assertEqual(?NODE, erpc:call(?NODE, erlang, node, [])),
        ?assertEqual(?NODE, erpc:call(?NODE, erlang, node, [], 5000))
    end).

anything_else_is_undef(Config) ->
    in(Config, fun() ->
        ?assertMatch({badrpc, {'EXIT', {undef, _}}}, rpc:call(?NODE, no_module, no_function, [1])),
        ?assertMatch({badrpc, {'EXIT', {undef, _}}}, rpc:call(?NODE, erlang, node, [wrong, arity])),
        ?assertError({exception, undef, _}, erpc:call(?NODE, no_module, no_function, [])),
        ?assertMatch({badrpc, {'EXIT', {undef, _}}},
                     gen_server:call({rex, ?NODE}, {call, no_module, f, [], group_leader()}))
    end).

%% OTP 23 and 24 may call rex; stock ei clients send it a plain tuple.
rex_answers_both_forms(Config) ->
    in(Config, fun() ->
        ?assertEqual(?NODE,
                     gen_server:call({rex, ?NODE}, {call, erlang, node, [], group_leader()})),
        {rex, ?NODE} ! {self(), {call, erlang, node, [], user}},
        ?assertEqual({rex, ?NODE}, receive {rex, _} = Answer -> Answer after 30000 -> nothing end)
    end).

multicall_has_an_answer_from_the_program(Config) ->
    in(Config, fun() ->
        ?assertEqual({[node(), ?NODE], []}, rpc:multicall([node(), ?NODE], erlang, node, [], 5000))
    end).

an_rpc_cast_is_not_answered(Config) ->
    in(Config, fun() ->
        true = rpc:cast(?NODE, erlang, node, []),
        true = rpc:cast(?NODE, no_module, no_function, []),
        ?assertEqual(pong, net_adm:ping(?NODE)),
        ?assertEqual(nothing, receive Message -> Message after 0 -> nothing end)
    end).

is_hidden_by_default(Config) ->
    in(Config, fun() ->
        pong = net_adm:ping(?NODE),
        ?assertNot(lists:member(?NODE, nodes())),
        ?assert(lists:member(?NODE, nodes(hidden)))
    end).

%% Links and monitors of native children

a_monitor_by_pid_fires(Config) ->
    in(Config, fun() ->
        Pid = child(?NODE, c1),
        Ref = monitor(process, Pid),
        exit(Pid, kill),
        ?assertEqual({process, Pid, killed}, down(Ref)),
        eventually(fun() -> is_pid(child(?NODE, c1)) andalso child(?NODE, c1) =/= Pid end)
    end).

a_monitor_by_name_fires(Config) ->
    in(Config, fun() ->
        Ref = monitor(process, {c2, ?NODE}),
        exit(child(?NODE, c2), kill),
        ?assertEqual({process, {c2, ?NODE}, killed}, down(Ref))
    end).

a_monitor_of_a_missing_name_is_noproc(Config) ->
    in(Config, fun() ->
        ?assertEqual({process, {missing, ?NODE}, noproc}, down(monitor(process, {missing, ?NODE})))
    end).

a_killed_child_takes_its_links_along(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        Pid = child(?NODE, c3),
        true = link(Pid),
        exit(Pid, kill),
        ?assertEqual({'EXIT', Pid, killed},
                     receive {'EXIT', Pid, _} = Exit -> Exit after 30000 -> nothing end)
    end).

a_linked_process_takes_the_child_along(Config) ->
    in(Config, fun() ->
        Pid = child(?NODE, c4),
        Ref = monitor(process, Pid),
        spawn(fun() -> link(Pid), gen_server:call(Pid, get), exit(boom) end),
        ?assertEqual({process, Pid, boom}, down(Ref))
    end).

an_unlinked_process_lives_on(Config) ->
    in(Config, fun() ->
        process_flag(trap_exit, true),
        Pid = child(?NODE, c5),
        true = link(Pid),
        gen_server:call(Pid, get),
        true = unlink(Pid),
        Ref = monitor(process, Pid),
        exit(Pid, kill),
        ?assertEqual({process, Pid, killed}, down(Ref)),
        ?assertEqual(nothing, receive {'EXIT', Pid, _} = Exit -> Exit after 200 -> nothing end)
    end).

a_lost_node_is_noconnection(Config) ->
    #{node := DevNode} = proplists:get_value(beam, Config),
    #{node := Node, os_pid := OsPid} =
        ring_cluster:start_ringnode("mortal", my_sup:arguments(DevNode)),
    in(Config, fun() ->
        process_flag(trap_exit, true),
        eventually(fun() -> is_pid(child(Node, c1)) end),
        Pid = child(Node, c1),
        Refs = [monitor(process, Pid), monitor(process, {c2, Node})],
        true = link(Pid),
        gen_server:call(Pid, get),
        os:cmd("kill -KILL " ++ integer_to_list(OsPid)),
        ?assertEqual([{process, Pid, noconnection}, {process, {c2, Node}, noconnection}],
                     [down(Ref) || Ref <- Refs]),
        ?assertEqual(noconnection,
                     receive {'EXIT', Pid, Reason} -> Reason after 30000 -> nothing end)
    end).

%% Faults

a_wrong_cookie_is_refused(Config) ->
    Stranger = ring_cluster:start_beam("stranger", ["-setcookie", "wrong"]),
    ?assertEqual(pang, in(Stranger, fun() -> net_adm:ping(?NODE) end)),
    ring_cluster:stop_beam(Stranger),
    ?assertEqual(pong, in(Config, fun() -> net_adm:ping(?NODE) end)).

a_taken_name_ends_the_second_program(Config) ->
    Own = atom_to_list(ring_cluster:node_name("second")),
    Args = [case Arg of
                Own -> atom_to_list(?NODE);
                _ -> Arg
            end || Arg <- ring_cluster:run_args("second")],
    Second = ring_cluster:run_ringnode("second", Args),
    ?assertEqual(?NAME_TAKEN, ring_cluster:await_exit(Second)),
    ?assertMatch({match, _}, re:run(ring_cluster:log(Second), atom_to_list(?NODE))),
    ?assertEqual(pong, in(Config, fun() -> net_adm:ping(?NODE) end)).

a_restarted_epmd_knows_the_name_again(_Config) ->
    ok = ring_cluster:stop_epmd(),
    ok = ring_cluster:start_epmd(),
    eventually(fun() -> lists:member("cpp1", ring_cluster:epmd_names()) end),
    Late = ring_cluster:start_beam("late"),
    ?assertEqual(pong, in(Late, fun() -> net_adm:ping(?NODE) end)),
    ring_cluster:stop_beam(Late).

%% One peer says nothing, one says half a name; a third is served meanwhile.
a_stalled_handshake_holds_nobody_up(_Config) ->
    Silent = raw_peer:connect("cpp1"),
    Half = raw_peer:connect("cpp1"),
    ok = gen_tcp:send(Half, <<0, 40, $N, 0, 0>>),
    Late = ring_cluster:start_beam("later"),
    Answer = in(Late, fun() ->
        promptness:within(?AT_ONCE_MS, fun() -> net_adm:ping(?NODE) end)
    end),
    ?assertEqual(pong, Answer),
    %% Such peers are not kept for ever.
    ?assertEqual([{error, closed}, {error, closed}],
                 [gen_tcp:recv(Socket, 0, 15000) || Socket <- [Silent, Half]]),
    ring_cluster:stop_beam(Late).

noise_on_the_port_harms_nobody(Config) ->
    Noise = raw_peer:connect("cpp1"),
    ok = gen_tcp:send(Noise, binary:copy(<<255>>, 70000)),
    ?assertMatch({error, _}, gen_tcp:recv(Noise, 0, 15000)),
    ?assertEqual(pong, in(Config, fun() -> net_adm:ping(?NODE) end)).

child(Node, Id) ->
    erpc:call(Node, supervisorring, whereis, [my_sup:name(), Id]).

down(Ref) ->
    receive {'DOWN', Ref, Type, Object, Why} -> {Type, Object, Why} after 30000 -> nothing end.
