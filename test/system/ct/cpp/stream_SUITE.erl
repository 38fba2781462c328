%% Streams from C++ children to Erlang and Elixir consumers.
-module(stream_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).
-import(engine_kit, [add/1, call/2]).

-define(SUP, engines).
-define(ENDLESS, (1 bsl 60)).
-define(PRODUCERS, [count, count_blocking, count_in_thread]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, c_node}, {group, beside_a_beam}, a_handoff_cancels_an_endless_stream].

groups() ->
    Cases = [values_arrive_in_order, the_consumer_sets_the_pace, a_failure_is_never_an_end],
    [{c_node, Cases}, {beside_a_beam, Cases}].

init_per_suite(Config) -> engine_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(Kind, Config) -> [{kind, Kind} | Config].
end_per_group(_Kind, _Config) -> ok.

values_arrive_in_order(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        add(1),
        [?assertEqual(lists:seq(1, Limit), 'Elixir.Enum':to_list(stream({How, Limit})))
         || How <- ?PRODUCERS, Limit <- [0, 1, 2000]],
        Add = fun(Chunk, Sum) -> Sum + byte_size(Chunk) end,
        ?assertEqual(300000000, supervisorring:fold(?SUP, 1, {chunks, 300, 1000000}, Add, 0)),
        ?assertEqual({messages, []}, process_info(self(), messages))
    end).

%% The window holds 256 small values. A child that answers again has seen the cancellation.
the_consumer_sets_the_pace(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        [Pid, _] = [add(Id) || Id <- [1, observer]],
        Slowly = fun(Value) -> Value =:= 1 andalso timer:sleep(300), Value end,
        [begin
             Before = call(observer, produced),
             Taken = 'Elixir.Enum':take('Elixir.Stream':map(stream({How, ?ENDLESS}), Slowly), 3),
             ?assertEqual([1, 2, 3], Taken),
             ?assertMatch(Ahead when Ahead >= 2 andalso Ahead =< 256, call(1, produced) - Before)
         end || How <- ?PRODUCERS],
        Crash = fun(_, _) -> exit(self(), kill) end,
        {_, Monitor} = spawn_monitor(supervisorring, fold, [?SUP, 1, {count, ?ENDLESS}, Crash, 0]),
        receive {'DOWN', Monitor, _, _, Reason} -> ?assertEqual(killed, Reason) end,
        ?assertEqual(alive, call(1, {echo, alive})),
        ?assertEqual(Pid, engine_kit:pid(1)),
        ?assertEqual({messages, []}, process_info(self(), messages))
    end).

a_failure_is_never_an_end(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        ?assertEqual({noproc, []}, failure({count, 1})),
        add(1),
        ?assertEqual({no_input, [1, 2]}, failure({count, 2, no_input})),
        ?assertEqual({{cpp_exception, <<"bad frame">>}, [1, 2]}, failure({count, 2, throw})),
        ?assertMatch({{bad_request, <<"count: argument 2: ", _/binary>>}, []}, failure({count, x})),
        ?assertMatch({{bad_request, _}, []}, failure({echo, 1})),
        [begin
             Stop = fun(1, _) -> supervisorring:terminate_child(?SUP, 1); (_, _) -> ok end,
             ?assertExit({Why, _} when Why =/= timeout,
                         supervisorring:fold(?SUP, 1, {How, ?ENDLESS}, Stop, ok)),
             {ok, _} = supervisorring:restart_child(?SUP, 1)
         end || How <- ?PRODUCERS],
        ?assertError({supervisorring, {bad_option, {window, 0}}, _},
                     supervisorring:fold(?SUP, 1, produced, fun erlang:max/2, 0, [{window, 0}])),
        ?assertEqual({messages, []}, process_info(self(), messages))
    end).

a_handoff_cancels_an_endless_stream(Config) ->
    {Beam, [Source, _]} = engine_kit:ring(Config, 2, ["--migrate-timeout", "1s"]),
    Started = in(Beam, fun() ->
        [begin
             add(Id),
             ok = call(Id, {note, kept}),
             Self = self(),
             Slowly = fun(Value, _) -> Value =:= 1 andalso (Self ! began), timer:sleep(1) end,
             Consume = fun() -> catch supervisorring:fold(?SUP, Id, {How, ?ENDLESS}, Slowly, 0) end,
             Consumer = move_kit:spawn_answering(Consume),
             receive began -> {Id, Consumer} end
         end || {How, Id} <- lists:zip(?PRODUCERS, lists:sublist(engine_kit:held_by(Source), 3))]
    end),
    ring_cluster:signal(Source, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(Source)),
    [begin
         ?assertMatch({'EXIT', {handoff, _}}, move_kit:answer(Beam, Consumer)),
         ?assertEqual([kept], in(Beam, fun() -> call(Id, heard) end))
     end || {Id, Consumer} <- Started].

stream(Request) -> 'Elixir.Supervisorring':stream(?SUP, 1, Request).

%% Returns the reason, and the values that came before it.
failure(Request) ->
    put(seen, []),
    Keep = fun(Value, _) -> put(seen, get(seen) ++ [Value]) end,
    {'EXIT', {Reason, {supervisorring, stream, _}}} =
        (catch supervisorring:fold(?SUP, 1, Request, Keep, [])),
    {Reason, get(seen)}.
