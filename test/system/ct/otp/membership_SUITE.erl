%% C++ children in :pg groups and under :global names, and what :sys does to them.
-module(membership_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).
-import(engine_kit, [add/1, add/2, call/2]).

-define(SUP, engines).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [{group, c_node}, {group, beside_a_beam}, a_lost_delegate_is_replaced,
     a_hung_member_stalls_no_subscription].

groups() ->
    Cases = [groups_and_names_outlast_a_handoff, names_are_unique_and_callable,
             sys_suspends_and_resumes],
    [{c_node, Cases}, {beside_a_beam, Cases}].

init_per_suite(Config) -> engine_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(Kind, Config) -> [{kind, Kind} | Config].
end_per_group(_Kind, _Config) -> ok.

groups_and_names_outlast_a_handoff(Config) ->
    {Beam, [Source, Target]} = engine_kit:ring(Config, 2, []),
    [in(Member, fun() -> {ok, _} = pg:start(pg) end)
     || #{peer := _} = Member <- [Beam, Source, Target]],
    [Id | _] = in(Beam, fun() -> engine_kit:held_by(Source) end),
    in(Beam, fun() -> add(Id, [{pg, pg, news}, {global, engine}]), call(Id, heard) end),
    eventually(Beam, fun() -> length(pg:get_members(news)) end, 1),
    Publisher = in(Beam, fun() -> spawn(fun() -> publish(1) end) end),
    eventually(Beam, fun() -> length(call(Id, heard)) > 10 end, true),
    engine_kit:drain(Beam, Source, Id),
    in(Beam, fun() ->
        Moved = length(call(Id, heard)),
        eventually(fun() -> length(call(Id, heard)) > Moved + 10 end, true),
        Publisher ! {stop, self()},
        Last = receive {last, N} -> N end,
        eventually(fun() -> gen_server:call({global, engine}, heard) end, lists:seq(1, Last)),
        ok = call(Id, {quit, {pg, pg, news}}),
        eventually(fun() -> pg:get_members(news) end, []),
        ok = supervisorring:terminate_child(?SUP, Id),
        eventually(fun() -> global:whereis_name(engine) end, undefined)
    end).

publish(N) ->
    [Member ! {note, N} || Member <- pg:get_members(news)],
    receive {stop, Asker} -> Asker ! {last, N}
    after 0 -> N rem 4 =:= 0 andalso timer:sleep(1), publish(N + 1)
    end.

names_are_unique_and_callable(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        Start = fun(Id, Name) ->
            Args = [engine, [], [{name, Name}]],
            supervisorring:start_child(?SUP, #{id => Id,
                                               start => {'Elixir.GenServer', start_link, Args}})
        end,
        {ok, Pid} = Start(1, {global, {room, 1}}),
        Holder = global:whereis_name({room, 1}),
        ?assertMatch({error, {{already_started, Holder}, _}}, Start(2, {global, {room, 1}})),
        add(3),
        ?assertEqual({already_started, Holder}, call(3, {enter, {global, {room, 1}}})),
        ?assertEqual({not_running, nobody}, call(3, {enter, {pubsub, nobody, <<"news">>}})),
        ?assertEqual({bad_membership, news}, call(3, {enter, news})),
        ?assertEqual(lists:seq(1, 50), call(3, {tell_and_ask, {room, 1}, lists:seq(1, 50)})),
        ?assertEqual(noproc, call(3, {tell_and_ask, nobody, [1]})),
        exit(Pid, kill),
        eventually(fun() -> catch gen_server:call({global, {room, 1}}, heard) end, [])
    end).

sys_suspends_and_resumes(Config) ->
    {Beam, [Source, _]} = engine_kit:ring(Config, 2, []),
    [Id | _] = in(Beam, fun() -> engine_kit:held_by(Source) end),
    in(Beam, fun() ->
        Pid = add(Id),
        Ticks = fun() -> maps:get(ticks, sys:get_state(Pid)) end,
        ok = gen_server:call(Pid, tick),
        Before = Ticks(),
        ok = sys:suspend(Pid),
        Request = gen_server:send_request(Pid, {note, late}),
        ?assertEqual(timeout, gen_server:wait_response(Request, 2000)),
        ?assertMatch({status, Pid, _, [_, suspended | _]}, sys:get_status(Pid)),
        ok = sys:resume(Pid),
        ?assertEqual({reply, ok}, gen_server:wait_response(Request, 5000)),
        %% Its timer would have fired 400 times.
        ?assertMatch(Few when Few < 200, Ticks() - Before),
        ok = sys:suspend(Pid),
        gen_server:cast(Pid, {note, held})
    end),
    engine_kit:drain(Beam, Source, Id),
    ?assertEqual([late, held], in(Beam, fun() -> call(Id, heard) end)).

a_lost_delegate_is_replaced(Config) ->
    {Beam, _} = engine_kit:ring(Config, 1, []),
    in(Beam, fun() ->
        {ok, _} = pg:start(pg),
        add(1, [{pg, pg, news}]),
        [] = call(1, heard),
        [First] = pg:get_members(news),
        [#{id := Scope} | _] = supervisorring_delegate_registry:child_specs(),
        exit(whereis(Scope), kill),
        Advertised = fun() ->
            _ = sys:get_state(Scope),
            pg:get_members(Scope, {{?SUP, 1}, {pg, pg, news}})
        end,
        eventually(Advertised, [First]),
        ok = gen_server:stop(pg),
        exit(First, kill),
        timer:sleep(200),
        {ok, _} = pg:start(pg),
        eventually(fun() -> length(pg:get_members(news)) end, 1),
        [Member ! {note, again} || Member <- pg:get_members(news)],
        eventually(fun() -> call(1, heard) end, [again])
    end).

%% Its children subscribe again on x, and move on to y, while it blocks the :pg scopes of both.
a_hung_member_stalls_no_subscription(Config) ->
    {Beam, [X, Y, Hung] = Holders} = engine_kit:ring([{kind, beside_a_beam} | Config], 3, []),
    [in(Member, fun start_pubsub/0) || Member <- Holders],
    Ids = in(Beam, fun() -> engine_kit:held_by(Hung) end),
    Heard = fun() -> lists:usort([catch supervisorring:call(?SUP, Id, heard) || Id <- Ids]) end,
    Subscribers = fun() ->
        lists:sort([Pid || Member <- [X, Y], {Pid} <- in(Member, fun() -> ets:tab2list(bus) end)])
    end,
    in(Beam, fun() -> [add(Id, [{pubsub, bus, <<"news">>}]) || Id <- Ids] end),
    eventually(Beam, Heard, [[]]),
    hanging_kit:while_frozen(in(Hung, fun os:getpid/0), fun() ->
        [in(Member, fun() -> hanging_kit:congest(maps:get(node, Hung)) end)
         || Member <- [X, Y]],
        eventually(fun() -> length(Subscribers()) end, length(Ids)),
        eventually(Beam, Heard, [[]]),
        Before = Subscribers(),
        [engine_kit:drain(Beam, X, Id) || Id <- Ids],
        in(Beam, fun() -> [Pid ! {note, once} || Pid <- Before] end),
        eventually(Beam, Heard, [[once]]),
        ?assertEqual(Before, Subscribers())
    end).

%% As in Phoenix.PubSub, a subscription is local to its node.
start_pubsub() ->
    dropin_kit:define('Elixir.Phoenix.PubSub', "subscribe(T, _) -> ets:insert(T, {self()}), ok."),
    register(bus, spawn(timer, sleep, [infinity])),
    ets:give_away(ets:new(bus, [named_table, public]), whereis(bus), []).
