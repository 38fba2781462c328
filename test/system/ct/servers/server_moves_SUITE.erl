%% How servers on demand move, and what an oversized state does to them, for each kind of server and
%% each store.
-module(server_moves_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(TOO_LARGE, 1100000).
-define(RINGS, [{beam, beam, embedded}, {c_node, c_node, embedded}, {beside, beside, embedded},
                {beam_postgres, beam, postgres}, {c_node_postgres, c_node, postgres},
                {keep_all, beam, keep_all}]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, Name} || {Name, _} <- groups()].

groups() ->
    Moves = [idle_servers_are_passivated, servers_with_timers_stay_active,
             requests_count_once_and_in_order],
    [{Name, Moves ++ [an_oversized_state_fails_one_call]
            ++ [deleted_servers_stay_active || Name =:= Kind]
            ++ [a_late_transfer_leaves_the_server_running || Kind =:= beside]
            ++ [servers_stay_while_no_target_can_load_them || Kind =:= beam]}
     || {Name, Kind, _} <- ?RINGS].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/plain_worker.cpp", [])} | Config].
end_per_suite(_Config) -> ok.

init_per_group(Name, Config) ->
    Quorum = #{partitions => quorum, cluster_size => 3},
    case lists:keyfind(Name, 1, ?RINGS) of
        {_, Kind, embedded} -> ring(Kind, Quorum, Config);
        {_, Kind, keep_all} -> ring(Kind, #{}, Config);
        {_, Kind, postgres} ->
            Url = postgres_kit:url(postgres_kit:start(atom_to_list(Name))),
            ring(Kind, Quorum#{store => Url}, Config)
    end.

end_per_group(_Name, _Config) -> ok.

%% The cases run on a, and drain b.
ring(c_node, Env, Config) ->
    Beam = ring_cluster:start_dropin("a", maps:remove(cluster_size, Env)),
    supervise(Beam, c_node, [{members, native}]),
    Args = ["--partitions", "quorum" | [Arg || #{store := Url} <- [Env], Arg <- ["--store", Url]]],
    [server_kit:c_node(Name, ["a"], [plain, timed], Args, Config) || Name <- ["b", "c"]],
    [server_kit:await_owners(Beam, Sup, ["b", "c"]) || Sup <- [plain, timed]],
    [{member, Beam} | Config];
ring(Kind, Env, Config) ->
    Names = ["a", "b", "c"],
    Workers = [proplists:get_value(workers, Config) || Kind =:= beside],
    [Beam | _] = Members =
        [ring_cluster:start_dropin(Name, Env#{workers => Workers,
                                              join => [node_name("a") || Name =/= "a"]})
         || Name <- Names],
    [supervise(Member, Kind, []) || Member <- Members],
    [server_kit:await_owners(Beam, Sup, Names) || Sup <- [plain, timed]],
    [{member, Beam} | Config].

supervise(Member, Kind, Options) ->
    Modules = case lists:member(Kind, [c_node, beside]) of
                  true -> [native_plain, native_timed];
                  false -> [plain_server, tally_server]
              end,
    [server_kit:supervise(Member, [{name, Sup}, {on_demand, Module} | Options])
     || {Sup, Module} <- lists:zip([plain, timed], Modules)].

%% The first server for each target is handed off, and more are if that takes long.
idle_servers_are_passivated(Config) ->
    on(Config, fun() ->
        Ids = activate_on_b(plain, idle, 100),
        Monitors = [monitor(process, supervisorring:whereis(plain, Id)) || Id <- Ids],
        drain([{rate, 50}]),
        Reasons = [receive {'DOWN', Monitor, _, _, Why} -> Why end || Monitor <- Monitors],
        Passive = [Id || {Id, {shutdown, passivated}} <- lists:zip(Ids, Reasons)],
        ?assertMatch(Count when Count > 50, length(Passive)),
        ?assertEqual([undefined], lists:usort([supervisorring:whereis(plain, I) || I <- Passive])),
        ?assertEqual([2], lists:usort([call(plain, Id, {add, 1}) || Id <- Ids])),
        ?assertEqual([], on_b(plain))
    end).

servers_with_timers_stay_active(Config) ->
    on(Config, fun() ->
        Ids = activate_on_b(timed, timed, 30),
        drain([]),
        ?assertEqual([], [Id || Id <- Ids, supervisorring:whereis(timed, Id) =:= undefined]),
        ?assertEqual([1], lists:usort([call(timed, Id, get) || Id <- Ids]))
    end).

%% They have a reply to remember, and only an active server erases its record afterwards.
deleted_servers_stay_active(Config) ->
    Golden = filename:join(ring_cluster:root(), "test/compat/golden/server-1-deleted.term"),
    {ok, [Record]} = file:consult(Golden),
    on(Config, fun() ->
        Ids = [{deleted, N} || N <- lists:seq(1, 30)],
        server_kit:import(plain, Ids, Record),
        [0 = call(plain, Id, get) || Id <- Ids],
        drain([{rate, 50}]),
        ?assertEqual([], [Id || Id <- Ids, supervisorring:whereis(plain, Id) =:= undefined]),
        [ok = supervisorring:remove_child(plain, Id) || Id <- Ids]
    end).

%% The senders' pauses differ, so that requests meet every step of a passivation.
requests_count_once_and_in_order(Config) ->
    on(Config, fun() ->
        Ids = activate_on_b(plain, busy, 40),
        Senders = server_kit:spawn_callers(40, fun(N) -> send(lists:nth(N, Ids), N, 2) end),
        [begin drain([]), undrain(), timer:sleep(300) end || _ <- lists:seq(1, 4)],
        [Pid ! stop || {Pid, _} <- Senders],
        Sent = server_kit:await(Senders),
        eventually(fun() -> [call(plain, Id, get) || Id <- Ids] end, Sent)
    end).

send(Id, Sender, Number) ->
    case Sender rem 4 of
        0 -> ?assertEqual(Number, call(plain, Id, {add, 1}));
        _ -> ok = supervisorring:cast(plain, Id, {next, Number})
    end,
    receive stop -> Number
    after rand:uniform(20 * Sender) -> send(Id, Sender, Number + 1)
    end.

%% An undrain can end a handoff while the result of its transfer is on its way to the program.
a_late_transfer_leaves_the_server_running(Config) ->
    on(Config, fun() ->
        [Id] = activate_on_b(timed, late, 1),
        OfEndedHandoff = {true, Id, 1},
        erpc:call(node_name("b"), supervisorring_inputs, handoff_done,
                  [{timed, Id}, OfEndedHandoff, {transferred, none, false}]),
        #{here := running} = dropin_kit:ask(node_name("b"), explain, [timed, Id]),
        ?assertEqual([2, 3, 4], [call(timed, Id, {add, 1}) || _ <- lists:seq(1, 3)])
    end).

servers_stay_while_no_target_can_load_them(Config) ->
    on(Config, fun() ->
        Ids = activate_on_b(plain, newer, 20),
        SetVersion = fun(Version) ->
            [erpc:call(node_name(N), persistent_term, put, [plain_server, Version])
             || N <- ["a", "c"]]
        end,
        SetVersion(1),
        ok = supervisorring:drain([{node, node_name("b")}]),
        IsRefused = fun(Id) ->
            #{doing := Doing} = dropin_kit:ask(node_name("b"), explain, [plain, Id]),
            string:find(Doing, "bad_state") =/= nomatch
        end,
        [eventually(fun() -> IsRefused(Id) end, true) || Id <- Ids],
        ?assertEqual([2], lists:usort([call(plain, Id, {add, 1}) || Id <- Ids])),
        SetVersion(2),
        eventually(fun() -> on_b(plain) end, []),
        ?assertEqual([2], lists:usort([call(plain, Id, get) || Id <- Ids]))
    end).

an_oversized_state_fails_one_call(Config) ->
    on(Config, fun() ->
        [Id] = activate_on_b(plain, oversized, 1),
        Pid = supervisorring:whereis(plain, Id),
        ?assertExit({{not_saved, <<_/binary>>}, _}, call(plain, Id, {pad, ?TOO_LARGE})),
        ?assertExit({{not_saved, <<_/binary>>}, _}, gen_server:call(Pid, {pad, ?TOO_LARGE})),
        Until = os:system_time(millisecond) + 60000,
        Send = fun({cast, Request}) -> gen_server:cast(Pid, Request);
                  ({Key, Request}) ->
                       gen_server:send_request(Pid, {'$request', Key, Until, Until, false, Request})
               end,
        Batch = fun(Requests) ->
            ok = sys:suspend(Pid),
            Sent = lists:map(Send, Requests),
            ok = sys:resume(Pid),
            [served(gen_server:receive_response(Each, 20000)) || Each <- Sent, Each =/= ok]
        end,
        ?assertEqual([2, not_saved, 2, 4, not_saved, 5, not_saved],
                     Batch([{a, {add, 1}}, {b, {pad, ?TOO_LARGE}}, {c, get}, {cast, {add, 1}},
                            {cast, {pad, ?TOO_LARGE}}, {d, {add, 1}}, {e, {pad_later, ?TOO_LARGE}},
                            {f, {add, 1}}, {g, {pad, ?TOO_LARGE}}])),
        %% A served request is remembered, a refused one is not, and a state near the limit fits.
        ?assertEqual([2, 1005, 1006], Batch([{a, {add, 1}}, {b, {pad, 1046000}}, {h, {add, 1}}])),
        ?assertEqual([1007, not_saved], Batch([{i, {add, 1}}, {j, {pad, ?TOO_LARGE}}])),
        ?assertEqual(Pid, supervisorring:whereis(plain, Id)),
        server_kit:kill(plain, Id),
        ?assertEqual(1007, call(plain, Id, get))
    end).

served({reply, {'$served', _, {ok, Reply}}}) -> Reply;
served({reply, {'$served', _, {failed, {not_saved, _}}}}) -> not_saved.

on(Config, Fun) ->
    in(proplists:get_value(member, Config), fun() -> try Fun() after undrain() end end).

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, 20000).

owned_by_b(Sup, Tag) ->
    [{Tag, N} || N <- lists:seq(1, 600), supervisorring:find(Sup, {Tag, N}) =:= node_name("b")].

activate_on_b(Sup, Tag, Count) ->
    Ids = lists:sublist(owned_by_b(Sup, Tag), Count),
    [1 = call(Sup, Id, {add, 1}) || Id <- Ids],
    eventually(fun() -> Ids -- on_b(Sup) end, []),
    Ids.

on_b(Sup) -> [Id || {Id, _, _, _} <- supervisor:which_children({Sup, node_name("b")})].

drain(Options) ->
    ok = supervisorring:drain([{node, node_name("b")} | Options]),
    eventually(fun() -> on_b(plain) ++ on_b(timed) ++ owned_by_b(plain, any) end, []).

%% A call is served on b only when the members have agreed that it owns children again.
undrain() ->
    ok = supervisorring:undrain([{node, node_name("b")}]),
    Serves = fun(Sup) ->
        [Id | _] = owned_by_b(Sup, probe) ++ [none],
        call(Sup, Id, {add, 1}),
        lists:member(Id, on_b(Sup))
    end,
    [eventually(fun() -> Serves(Sup) end, true) || Sup <- [plain, timed]].
