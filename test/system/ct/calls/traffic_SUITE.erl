%% Streams of casts and saved messages, to the four kinds of server of scripted_kit.
-module(traffic_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit, [each/3, flag/0, new_id/1, run/2, set/1]).
-import(eventually, [eventually/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}].

groups() ->
    [{embedded, [casts_without_waiting_keep_their_order, a_cast_does_not_wait_for_an_activation,
                 slow_messages_leave_room_for_calls]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Store, Config) -> scripted_kit:init_per_group(Store, Config).

end_per_group(_Store, _Config) -> ok.

%% Each cast counts only in its turn, and the pauses let the server be passivated.
casts_without_waiting_keep_their_order(Config) ->
    Client = ring_cluster:start_client("client", [ring_cluster:node_name("a")]),
    Stream = fun({Sup, _} = Id) ->
        [begin
             Cast = {run, [{expect, N - 1}, {add, 1}]},
             ok = supervisorring:cast(Sup, Id, Cast, [{wait, N rem 70 =:= 0}]),
             N rem 45 =:= 0 andalso ?assertEqual(N, run(Id, [])),
             N rem 20 =:= 0 andalso timer:sleep(rand:uniform(60))
         end || N <- lists:seq(1, 450)],
        eventually(fun() -> ets:match(supervisorring_cast_queue, {'_', {'_', {Sup, Id}}, '_', '_'})
                   end, [])
    end,
    each(Config, idle, Stream),
    each([{member, Client} | Config], idle, Stream).

a_cast_does_not_wait_for_an_activation(Config) ->
    each(Config, lasting, fun({Sup, _} = Other) ->
        [Script, Go] = [flag(), flag()],
        ok = file:write_file(Script, term_to_binary([{block, Go}])),
        Slow = {Sup, {activate, Script}},
        [supervisorring:cast(Sup, Id, {run, [{add, 1}]}, [{wait, false}])
         || _ <- lists:seq(1, 100), Id <- [Slow, Other]],
        ?assertEqual(100, run(Other, [])),

        set(Go),
        ?assertEqual(100, run(Slow, [])),
        ?assertError({supervisorring, {bad_option, _}, _},
                     supervisorring:cast(Sup, Other, ignored, [{wait, no}]))
    end).

%% No call waits for more than three seconds' worth of them.
slow_messages_leave_room_for_calls(Config) ->
    each(Config, lasting, fun({Sup, _} = Target) ->
        Tell = {tell, Target, [{sleep, 50}, {add, 1}]},
        run(new_id(Sup), lists:duplicate(100, Tell)),
        server_kit:in_parallel(100, fun(_) -> run(new_id(Sup), [Tell]) end),
        [First, Second] = [run(Target, []) || _ <- [1, 2]],
        ?assert(First < 200 andalso Second - First < 60, {First, Second}),
        eventually(fun() -> run(Target, []) end, 200)
    end).
