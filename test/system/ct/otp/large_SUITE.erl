%% Large messages and bursts between BEAMs and C++ children.
-module(large_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(engine_kit, [add/1, call/2]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [{group, c_node}, {group, beside_a_beam}, a_message_over_the_limit_fails_alone].

groups() ->
    Cases = [large_messages_arrive_whole, a_burst_arrives_in_order,
             a_peer_that_does_not_read_suspends_the_sender, a_burst_waits_for_a_paused_peer],
    [{c_node, Cases}, {beside_a_beam, [a_message_too_large_for_the_port_fails_alone | Cases]}].

init_per_suite(Config) -> engine_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(Kind, Config) -> [{kind, Kind} | Config].
end_per_group(_Kind, _Config) -> ok.

%% Several senders at once interleave their fragments.
large_messages_arrive_whole(Config) ->
    {Beam, [X, Y]} = engine_kit:ring(Config, 2, []),
    in(Beam, fun() ->
        [[A | _], [B | _]] = [engine_kit:held_by(Holder) || Holder <- [X, Y]],
        [_, PidB] = [add(Id) || Id <- [A, B]],
        Terms = [rand:bytes(Size) || Size <- [32768, 65536, 262144, 5000000]]
            ++ [lists:seq(1, 300000), [rand:bytes(40000) || _ <- lists:seq(1, 50)]],
        Callers = [spawn_monitor(fun() -> exit(call(A, {echo, Term}) =:= Term) end)
                   || Term <- Terms],
        [receive {'DOWN', Ref, _, _, Same} -> ?assert(Same) end || {_, Ref} <- Callers],
        Large = binary:copy(rand:bytes(1000), 70000),
        ?assert(call(A, {echo, Large}) =:= Large),
        ?assertEqual(20000000, call(A, {fetch, PidB, 20000000})),
        Part = binary:part(Large, 0, 1000000),
        ?assert(call(A, {apply, <<"binary">>, <<"copy">>, Part, 3}) =:= binary:copy(Part, 3))
    end).

%% More than the backlog at which a peer that does not read is given up.
a_burst_arrives_in_order(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        Pid = add(1),
        ok = gen_server:cast(Pid, {burst, self(), 300, 1000000}),
        ?assertEqual(lists:seq(1, 300),
                     [receive {N, <<_:1000000/binary>>} -> N end || _ <- lists:seq(1, 300)]),
        ?assertEqual(alive, gen_server:call(Pid, {echo, alive}))
    end).

%% The sender's BEAM dropped all but 100,000 of the messages that it had to queue.
a_burst_waits_for_a_paused_peer(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    Slow = ring_cluster:start_client("slow", [node_name("beam")]),
    Count = 300000,
    Collect = fun Loop(Last) ->
        receive
            {Next, _} when Next =:= Last + 1 -> Loop(Next);
            {last, Asker} -> Asker ! {last, Last}, Loop(Last)
        end
    end,
    Pid = in(Beam, fun() -> add(1) end),
    {Sink, OsPid} = in(Slow, fun() ->
        alive = gen_server:call(Pid, {echo, alive}),
        {spawn(fun() -> Collect(0) end), os:getpid()}
    end),

    ring_cluster:freeze(OsPid),
    try in(Beam, fun() -> call(1, {burst, Sink, Count, 20}) end)
    after os:cmd("kill -CONT " ++ OsPid)
    end,
    Last = fun() -> Sink ! {last, self()}, receive {last, Number} -> Number end end,
    eventually:eventually(Slow, Last, Count).

a_message_over_the_limit_fails_alone(Config) ->
    {Beam, [#{node := Node} = X, Y]} = engine_kit:ring(Config, 2, ["--max-message", "64MiB"]),
    in(Beam, fun() ->
        [[A | _], [B | _]] = [engine_kit:held_by(Holder) || Holder <- [X, Y]],
        [PidA, PidB] = [add(Id) || Id <- [A, B]],
        Monitor = monitor(process, PidA),
        Large = binary:copy(<<0>>, 70000000),
        Refused = {message_too_large, <<"it is larger than 67108864 bytes (--max-message)">>},
        ?assertExit({Refused, _}, call(A, {echo, Large})),
        ?assertExit({{message_too_large, <<"it has more than 8388608 elements">>}, _},
                    call(A, {echo, lists:duplicate(9000000, [])})),
        PidA ! {note, Large},
        ?assertError({erpc, system_limit}, erpc:call(Node, erlang, byte_size, [Large])),
        ?assertEqual(Refused, call(A, {fetch, PidB, 70000000})),
        ?assertEqual({exit, {signal, Refused}},
                     call(A, {apply, <<"binary">>, <<"copy">>, <<0:8000>>, 70000})),
        ?assertEqual([], call(A, heard)),
        ?assert(demonitor(Monitor, [info]))
    end),
    ?assertNotEqual(nomatch, string:find(ring_cluster:log(X), "refused a message from")).

a_message_too_large_for_the_port_fails_alone(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        Pid = add(1),
        ?assertExit({{message_too_large, _}, _}, call(1, {echo, binary:copy(<<0:8000>>, 140000)})),
        ?assertEqual(alive, gen_server:call(Pid, {echo, alive}))
    end).

a_peer_that_does_not_read_suspends_the_sender(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    Slow = ring_cluster:start_client("slow", [node_name("beam")]),
    Discard = fun Loop() -> receive _ -> Loop() end end,
    {Sink, OsPid} = in(Slow, fun() -> {spawn(Discard), os:getpid()} end),
    Pid = in(Beam, fun() -> add(observer), add(1) end),
    ok = in(Slow, fun() -> gen_server:call(Pid, {flood, Sink}) end),
    Produced = fun() -> timer:sleep(300), in(Beam, fun() -> call(observer, produced) end) end,
    ring_cluster:freeze(OsPid),
    Before = try
                 eventually:eventually(fun() -> Produced() =:= Produced() end, true),
                 Produced()
             after os:cmd("kill -CONT " ++ OsPid)
             end,
    eventually:eventually(fun() -> Produced() > Before end, true).
