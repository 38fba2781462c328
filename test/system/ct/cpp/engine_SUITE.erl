%% A C++ class does what a module can, beside a BEAM, on a C node and in a test.
-module(engine_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(MS, 30000).
-define(HOSTS, [{beside, "a"}, {c_node, "x"}]).
-define(TEST, 'Elixir.Supervisorring.Test').

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, ring}, {group, no_ring}].

groups() ->
    [{ring, [casts_keep_their_order, casts_without_waiting_keep_their_order,
             casts_keep_their_order_in_handoffs, casts_keep_their_order_in_a_restart,
             the_casts_of_a_sandbox_stay_in_it,
             trades_are_published_after_their_save,
             an_operator_replaces_a_state, a_saved_message_may_lack_a_field,
             a_refused_message_leaves_the_object, late_messages_are_a_backlog,
             a_change_finds_the_class_that_knows_its_field]},
     {no_ring, [a_sandbox_delivers_in_both_directions, a_sandbox_has_the_clock,
                a_fault_fails_only_its_test, a_unit_test_runs_a_class,
                an_import_is_checked_by_its_class]}].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/book_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

init_per_group(ring, Config) ->
    [Beam] = dropin_kit:members(["a"], #{workers => [proplists:get_value(workers, Config)]}),
    [server_kit:supervise(Beam, [{name, Sup}, {on_demand, book}, {members, [node_name(Host)]}])
     || {Sup, Host} <- ?HOSTS],
    server_kit:c_node("x", ["a"], [c_node], [], Config),
    server_kit:await_owners(Beam, c_node, ["x"]),
    in(Beam, fun() -> {ok, _} = pg:start(trades) end),
    [{member, Beam} | Config];
init_per_group(no_ring, Config) ->
    Beam = ring_cluster:start_beam("b", []),
    Workers = [proplists:get_value(workers, Config)],
    in(Beam, fun() -> application:set_env(supervisorring, workers, Workers) end),
    [{member, Beam} | Config].

end_per_group(_Group, _Config) -> ok.

%% On a ring

casts_keep_their_order(Config) ->
    on_each_host(Config, fun(Sup) ->
        [?assertEqual(lists:seq(1, 300), call(Sup, casting, {fan_out, To, {from, Sup}, 300}))
         || {To, _} <- ?HOSTS]
    end).

%% A batch that meets a handoff is refused, and its casts go singly.
casts_keep_their_order_in_handoffs(Config) ->
    Beam = proplists:get_value(member, Config),
    server_kit:supervise(Beam, [{name, moving}, {on_demand, book}]),
    server_kit:c_node("y", ["a"], [moving], [], Config),
    server_kit:await_owners(Beam, moving, ["a", "y"]),
    Y = node_name("y"),
    in(Beam, fun() ->
        Ids = [Id || Id <- lists:seq(1, 64), supervisorring:find(moving, Id) =:= Y],
        [begin
             Before = call(moving, Id, seen),
             supervisorring:cast(Sup, moving, {fan_out, moving, Id, 9000}),
             eventually(fun() -> call(moving, Id, seen) =/= Before end, true),
             ok = supervisorring:Move([{node, Y}]),
             eventually(fun() -> call(moving, Id, seen) =:= Before ++ lists:seq(1, 9000) end, true),
             eventually(fun() -> host(moving, Id) end, node_name(To))
         end || {{Sup, _}, Id} <- lists:zip(?HOSTS, lists:sublist(Ids, 2)),
                {Move, To} <- [{drain, "a"}, {undrain, "y"}]]
    end).

%% Beside a BEAM, each cast to a child that did not run got a courier of its own, and these raced.
casts_keep_their_order_in_a_restart(Config) ->
    Beam = proplists:get_value(member, Config),
    server_kit:supervise(Beam, [{name, plain}, {members, [node_name("z")]}]),
    server_kit:c_node("z", ["a"], [plain], [], Config),
    server_kit:await_owners(Beam, plain, ["z"]),
    on_each_host(Config, fun(Sup) ->
        Spec = #{id => Sup, start => {slow_starter, start_link, [Sup]}},
        {ok, Old} = supervisorring:start_child(plain, Spec),
        Monitor = monitor(process, Old),
        exit(Old, kill),
        receive {'DOWN', Monitor, _, _, _} -> ok end,
        ?assertEqual(lists:seq(1, 300), call(Sup, restart, {fan_out, plain, Sup, 300}))
    end).

host(Sup, Id) -> _ = call(Sup, Id, now), node(supervisorring:whereis(Sup, Id)).

the_casts_of_a_sandbox_stay_in_it(Config) ->
    in(proplists:get_value(member, Config), fun() ->
        ?assertEqual([], call(beside, on_both, seen)),
        supervisorring_sandbox:start([{beside, book}], [{strict, false}]),
        ?assertEqual(lists:seq(1, 50), call(beside, 1, {fan_out, beside, on_both, 50})),
        supervisorring_sandbox:stop(),
        ?assertEqual([], call(beside, on_both, seen))
    end).

%% These travel in batches, and the call follows the last one.
casts_without_waiting_keep_their_order(Config) ->
    on_each_host(Config, fun(Sup) ->
        Options = [{wait, false}, {meta, #{trace => 1}}],
        [supervisorring:cast(Sup, flooded, {note, N}, Options) || N <- lists:seq(1, 3000)],
        ?assertEqual(lists:seq(1, 3000), call(Sup, flooded, seen))
    end).

trades_are_published_after_their_save(Config) ->
    on_each_host(Config, fun(Sup) ->
        ok = pg:join(trades, Sup, self()),
        Topic = {pg, trades, Sup},
        Trade = fun(Count, Fails) -> call(Sup, trading, {trade, Topic, Count, Fails}) end,
        ?assertExit({{cpp_exception, _}, _}, Trade(3, true)),
        [ok = Trade(Count, false) || Count <- [1, 15000, 1]],
        ?assertEqual(lists:seq(1, 15002),
                     [receive {trade, N} -> N after ?MS -> error(lost) end
                      || _ <- lists:seq(1, 15002)]),
        ?assertExit({{cpp_exception, <<"publish: expected", _/binary>>}, _},
                    call(Sup, trading, {trade, prices, 1, false}))
    end).

an_operator_replaces_a_state(Config) ->
    on_each_host(Config, fun(Sup) ->
        ok = call(Sup, repaired, {note, 1}),
        Pid = supervisorring:whereis(Sup, repaired),
        {Object, _} = call(Sup, repaired, index),
        ?assertMatch(#{seen := [7]}, sys:replace_state(Pid, fun(Old) -> Old#{seen := [7]} end)),
        ?assertNotMatch({Object, _}, call(Sup, repaired, index)),

        ?assertError({callback_failed, _, {error, {bad_state, <<"seen[0]: ", _/binary>>}}},
                     sys:replace_state(Pid, fun(Old) -> Old#{seen := [0.5]} end)),
        ?assertError({callback_failed, _, {error, oops}},
                     sys:replace_state(Pid, fun(_) -> error(oops) end)),
        server_kit:kill(Sup, repaired),
        ?assertEqual([7], call(Sup, repaired, seen))
    end).

a_saved_message_may_lack_a_field(Config) ->
    on_each_host(Config, fun(Sup) ->
        Submit = {submit, #{quantity => 3}},
        ?assertMatch({error, {bad_request, _}}, call(Sup, older, Submit)),
        ok = call(Sup, sender, {forward, Sup, older, Submit}),
        eventually(fun() -> call(Sup, older, last) end, #{quantity => 3, desk => <<"none">>})
    end).

a_refused_message_leaves_the_object(Config) ->
    on_each_host(Config, fun(Sup) ->
        Index = call(Sup, refusing, index),
        ok = call(Sup, misspelling, {forward, Sup, refusing, {submit, #{quantty => 3}}}),
        eventually(fun() -> maps:get(failure, load(Sup, refusing), none) =/= none end, true),
        ?assertNotEqual(nomatch, string:find(map_get(failure, load(Sup, refusing)),
                                             "submit: argument 1: desk: the key is missing")),
        ?assertEqual(Index, call(Sup, refusing, index))
    end).

late_messages_are_a_backlog(Config) ->
    on_each_host(Config, fun(Sup) ->
        [ok = call(Sup, {trader, N rem 20}, {forward, Sup, busy, work}) || N <- lists:seq(1, 400)],
        eventually(fun() -> case load(Sup, busy) of
                                #{state := backlog, late_ms := Ms} -> Ms >= 5000;
                                #{} -> false
                            end end, true)
    end).

%% The BEAM and one C node have the old class, and the other C node has the later one.
a_change_finds_the_class_that_knows_its_field(Config) ->
    Beam = proplists:get_value(member, Config),
    Later = cpp_workers:compile("test/system/ct/workers/book_worker.cpp", ["-DLATER_RELEASE"]),
    Members = lists:map(fun ring_cluster:node_name/1, ["a", "old", "new"]),
    server_kit:supervise(Beam, [{name, mixed}, {on_demand, book}, {members, Members}]),
    server_kit:c_node("old", ["a"], [mixed], [], Config),
    New = server_kit:c_node("new", ["a"], [mixed], [], [{workers, Later} | Config]),
    server_kit:await_owners(Beam, mixed, ["a", "new", "old"]),

    Ids = lists:seq(1, 12),
    Order = #{quantity => 9, desk => <<"north">>, fee => 5},
    in(Beam, fun() ->
        Record = {'$server', 1, 2, #{total => 0, seen => [], last => Order}, 0, #{}},
        server_kit:import(mixed, Ids, Record),
        [?assertEqual([8, 7, 6], [call(mixed, Id, fill) || _ <- [1, 2, 3]]) || Id <- Ids]
    end),

    ring_cluster:signal(New, "TERM"),
    server_kit:await_owners(Beam, mixed, ["a", "old"]),
    in(Beam, fun() ->
        [?assertExit({{not_saved, <<"the change would lose the field `fee`", _/binary>>}, _},
                     call(mixed, Id, fill)) || Id <- Ids],
        [?assertEqual(ok, call(mixed, Id, {note, 1})) || Id <- Ids],
        [?assertMatch(#{last := #{quantity := 6, fee := 5}},
                      sys:get_state(supervisorring:whereis(mixed, Id))) || Id <- Ids]
    end).

%% Without a ring

a_sandbox_delivers_in_both_directions(Config) ->
    in_sandbox(Config, fun() ->
        ok = call(books, 1, {forward, books, 2, {submit, #{quantity => 3}}}),
        ok = call(books, 1, {cast_to, modules, 1, {tell, books, 3, {note, 5}}}),
        ?assertEqual(nil, call(books, 2, last)),

        supervisorring_sandbox:settle(),
        ?assertEqual([5], call(books, 3, seen)),
        Seen = fun(Id, #{seen := Numbers}, All) -> All#{Id => Numbers} end,
        ?assertMatch(#{3 := [5]}, supervisorring:fold_states(books, Seen, #{})),
        ok = supervisorring:terminate_child(books, 2),
        ?assertMatch({_, 1}, call(books, 2, index)),
        ?assertEqual([1, 2], call(books, 1, {fan_out, books, 4, 2}))
    end).

a_sandbox_has_the_clock(Config) ->
    in_sandbox(Config, fun() ->
        Now = call(books, 1, now),
        ok = call(books, 1, {remind, 3600000}),
        supervisorring_sandbox:advance(3599999),
        ?assertEqual(undefined, supervisorring:whereis(books, 1)),
        ?assertEqual([], call(books, 1, seen)),
        supervisorring_sandbox:advance(1),
        ?assertEqual([Now + 3600000], call(books, 1, seen))
    end).

a_fault_fails_only_its_test(Config) ->
    in_sandbox(Config, fun() ->
        Index = call(books, 1, index),
        Pid = supervisorring:whereis(books, 1),
        [_] = server_kit:in_parallel(1, fun(_) ->
            supervisorring_sandbox:start([{books, book}], [{strict, false}]),
            ok = call(books, 1, {note, 1}),
            ?assertExit({{cpp_fault, _}, _}, call(books, 1, fault)),
            ok = call(books, 2, {forward, books, 1, fault}),
            ?assertExit({{cpp_fault, _}, {delivering, fault, _}}, supervisorring_sandbox:settle()),
            ?assertEqual([1], call(books, 1, seen))
        end),
        ?assertEqual({Index, Pid}, {call(books, 1, index), supervisorring:whereis(books, 1)})
    end).

a_unit_test_runs_a_class(Config) ->
    in(proplists:get_value(member, Config), fun() ->
        {ok, Book} = ?TEST:start_link([{server, book}, {restore, #{total => 4}}]),
        gen_server:cast(Book, {submit, #{quantity => 3, desk => <<"north">>}}),
        gen_server:cast(Book, {forward, books, 2, hello}),
        gen_server:cast(Book, {remind, 500}),
        ?assertMatch({ok, #{total := 7}}, ?TEST:saved(Book)),
        ?assertMatch([{7, #{quantity := 3}}], ?TEST:rows(Book, orders)),
        ?assertEqual([{books, 2, hello}], ?TEST:told(Book)),
        ?assertEqual([{reminder, stamp, 500}], ?TEST:timers(Book)),
        ?TEST:advance(Book, 500),
        ?assertMatch([_], gen_server:call(Book, seen)),

        ?assertMatch({error, {bad_state, <<"total: ", _/binary>>}},
                     ?TEST:start_link([{server, book}, {restore, #{total => many}}]))
    end).

an_import_is_checked_by_its_class(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "books.backup"),
    in(proplists:get_value(member, Config), fun() ->
        Write = fun(State) ->
            supervisorring:write_backup([{1, State}], File, [{name, books}, {on_demand, book}])
        end,
        ?assertEqual(1, Write(#{total => 4})),
        {ok, Bytes} = file:read_file(File),
        Record = term_to_binary({'$server', 1, 2, #{total => 4}, 0, #{}}, [{minor_version, 2}]),
        ?assertNotEqual(nomatch, binary:match(Bytes, Record)),
        ?assertError({supervisorring, {bad_state, 1}, {reason, <<"last.fee: it would", _/binary>>}},
                     Write(#{last => #{quantity => 1, desk => <<>>, fee => 2}}))
    end).

%% The servers of `modules'

init(_Id) -> {ok, nil}.

handle_cast({tell, Sup, Id, Message}, State) ->
    supervisorring_server:tell(Sup, Id, Message),
    {noreply, State}.

%% Helpers

on_each_host(Config, Check) ->
    in(proplists:get_value(member, Config), fun() ->
        server_kit:in_parallel(2, fun(N) -> Check(element(1, lists:nth(N, ?HOSTS))) end)
    end).

in_sandbox(Config, Test) ->
    in(proplists:get_value(member, Config), fun() ->
        supervisorring_sandbox:start([{books, book}, {modules, ?MODULE}]),
        Test()
    end).

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, ?MS).

load(Sup, Id) -> map_get(load, supervisorring:explain(Sup, Id)).
