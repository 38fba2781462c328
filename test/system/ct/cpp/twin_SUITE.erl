%% C++ classes with the states of Elixir programs, and C++ callers that do not run the supervisor.
%% TWIN_SEEDS is the number of seeds for each property, and a failure names its seed.
-module(twin_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(SHOP, 'Elixir.TwinShop').
-define(MS, 60000).
-define(NATIVE, [{shops, [{on_demand, shop}]}, {checked, [{on_demand, shop}]},
                 {stateless, [{on_demand, stateless}]}, {visitors, []},
                 {native_tallies, [{on_demand, native_tally}]},
                 {visiting, [{on_demand, visitor}]}]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, ring}, a_client_speaks_tls].

groups() ->
    [{ring, [a_const_handler_encodes_nothing,
             what_is_not_changed_is_saved_as_it_was, a_loss_is_refused_with_its_path,
             any_state_is_kept_or_refused, an_undone_change_is_saved,
             a_class_without_a_state_wipes_nothing,
             a_struct_stays_one, a_setup_can_save,
             check_lists_the_refusals, a_failed_setup_is_a_failed_start,
             an_actor_calls_supervisors_of_other_nodes, a_client_calls_both_kinds,
             a_setup_finishes_in_a_handoff]}].

init_per_suite(Config) ->
    [{twins, cpp_workers:compile("test/system/ct/workers/twin_worker.cpp", [])}
     | server_kit:init_per_suite(Config)].

end_per_suite(_Config) -> ok.

init_per_group(ring, Config) ->
    [Beam] = dropin_kit:members(["a"]),
    Source = filename:join(ring_cluster:root(), <<"test/system/ct/user_code/twin_states.exs">>),
    in(Beam, fun() ->
        {ok, _} = application:ensure_all_started(elixir),
        'Elixir.Code':require_file(Source)
    end),
    Plain = #{id => 1, start => {gen_server, start_link, [tally_server, 1, []]}},
    server_kit:supervise(Beam, [{name, plain}, {members, beam}, {children, [Plain]}]),
    server_kit:supervise(Beam, [{name, tallies}, {members, beam}, {on_demand, tally_server}]),
    [server_kit:supervise(Beam, [{name, Sup}, {members, native} | Options])
     || {Sup, Options} <- ?NATIVE],
    c_node("x", [Sup || {Sup, _} <- ?NATIVE], Config),
    [server_kit:await_owners(Beam, Sup, ["x"]) || {Sup, _} <- ?NATIVE],
    [{beam, Beam} | Config].

end_per_group(ring, _Config) -> ok.

%% States

what_is_not_changed_is_saved_as_it_was(Config) ->
    for_seeds(Config, valid, fun(Id, #{seen := Seen} = State) ->
        import(shops, Id, State),
        ?assertEqual('Elixir.DateTime':to_unix(Seen, microsecond), call(shops, Id, seen)),
        ok = call(shops, Id, visit),
        ?assertEqual(?SHOP:visit(State), stored(shops, Id))
    end).

a_loss_is_refused_with_its_path(Config) ->
    for_seeds(Config, lossy, fun(Id, {State, Path}) ->
        import(shops, Id, State),
        ?assertExit({{bad_state, <<Path:(byte_size(Path))/binary, _/binary>>}, _},
                    call(shops, Id, visit)),
        ?assertEqual(State, stored(shops, Id))
    end).

any_state_is_kept_or_refused(Config) ->
    Outcomes = for_seeds(Config, mutant, fun(Id, State) ->
        import(shops, Id, State),
        try call(shops, Id, visit) of
            ok -> ?assertEqual(?SHOP:visit(State), stored(shops, Id)), kept
        catch
            exit:{{bad_state, _}, _} -> ?assertEqual(State, stored(shops, Id)), refused
        end
    end),
    ?assertEqual([kept, refused], lists:usort(Outcomes)).

an_undone_change_is_saved(Config) ->
    on_beam(Config, fun() ->
        import(shops, undone, ?SHOP:valid(1)),
        ok = call(shops, undone, reserve_and_undo),
        ?assertEqual(?SHOP:valid(1), stored(shops, undone))
    end).

a_const_handler_encodes_nothing(Config) ->
    on_beam(Config, fun() ->
        Before = call(shops, read, encodings),
        0 = supervisorring:call(shops, read, seen, [{consistent, true}, {timeout, ?MS}]),
        ?assertEqual(Before, call(shops, read, encodings)),
        ok = call(shops, read, visit),
        ?assertEqual(Before + 1, call(shops, read, encodings))
    end).

a_class_without_a_state_wipes_nothing(Config) ->
    on_beam(Config, fun() ->
        import(stateless, 1, #{count => 7}),
        ?assertExit({{bad_state, <<"the C++ class saves no state">>}, _},
                    supervisorring:call(stateless, 1, anything, ?MS)),
        ?assertEqual(#{count => 7}, stored(stateless, 1))
    end).

a_struct_stays_one(Config) ->
    on_beam(Config, fun() ->
        Struct = #{'__struct__' => 'Elixir.Count', count => 41},
        server_kit:import(native_tallies, [<<"struct">>], {'$server', 1, 2, Struct, 0, #{}}),
        ?assertExit({asked, _}, call(native_tallies, <<"struct">>, add_and_crash)),
        ?assertEqual(42, call(native_tallies, <<"struct">>, {add, 1})),
        ?assertEqual(Struct#{count := 42}, stored(native_tallies, <<"struct">>))
    end).

check_lists_the_refusals(Config) ->
    Check = fun(Library, Sup) ->
        Workers = proplists:get_value(Library, Config),
        ring_cluster:command(node_name("a"), ["check", "--workers", Workers, Sup])
    end,
    on_beam(Config, fun() -> import(checked, good, ?SHOP:valid(1)) end),
    eventually(fun() -> Check(twins, "checked") end, {0, <<"all 1 states load\n">>}),
    on_beam(Config, fun() -> import(checked, bad, element(1, ?SHOP:lossy(0))) end),
    eventually(fun() -> Check(twins, "checked") end,
               {10, <<"bad\towners[0].phone: it would be dropped, since the C++ type lacks it\n"
                      "ringnode check: 1 of 2 states would be refused\n">>}),
    ?assertEqual([], on_beam(Config, fun() -> supervisorring:which_children(checked) end)),
    ?assertMatch({8, _}, Check(workers, "checked")),
    ?assertMatch({1, _}, Check(twins, "absent")),
    on_beam(Config, fun() ->
        {ok, _} = start_visitor(checked),
        ok = supervisorring:terminate_child(visitors, checked),
        server_kit:import(visitors, [checked], text)
    end),
    eventually(fun() -> Check(twins, "visitors") end,
               {10, <<"checked\texpected an integer, got text\n"
                      "ringnode check: 1 of 1 states would be refused\n">>}),
    ok = on_beam(Config, fun() -> supervisorring:remove_child(visitors, checked) end).

%% Setup

a_failed_setup_is_a_failed_start(Config) ->
    on_beam(Config, fun() ->
        {ok, Sibling} = start_visitor(sibling),
        import(visiting, saved, 7),
        persistent_term:put(may_start, false),
        try
            [?assertMatch({error, {refused, _}}, start_visitor(Id)) || Id <- lists:seq(1, 6)],
            [?assertExit({refused, _}, call(visiting, Id, {add, 1})) || Id <- [unsaved, saved]]
        after
            persistent_term:erase(may_start)
        end,
        ?assertEqual(101, gen_server:call(Sibling, {add, 1}, ?MS)),
        ?assertEqual(7, stored(visiting, saved))
    end).

a_setup_can_save(Config) ->
    on_beam(Config, fun() ->
        {ok, _} = start_visitor(saves),
        ok = supervisorring:terminate_child(visitors, saves),
        {ok, _} = supervisorring:restart_child(visitors, saves),
        ?assertEqual([200, 100], [call(Sup, saves, {add, 0}) || Sup <- [visitors, visiting]]),
        [ok = supervisorring:remove_child(Sup, saves) || Sup <- [visitors, visiting]]
    end).

%% Each setup adds 100 to the state that it has been given.
a_setup_finishes_in_a_handoff(Config) ->
    Sups = [visitors, visiting],
    on_beam(Config, fun() ->
        {ok, _} = start_visitor(moving),
        [101 = call(Sup, moving, {add, 1}) || Sup <- Sups]
    end),
    c_node("y", [Sup || {Sup, _} <- ?NATIVE], Config),
    [server_kit:await_owners(proplists:get_value(beam, Config), Sup, ["x", "y"]) || Sup <- Sups],
    eventually(fun() -> element(1, ring_cluster:command(node_name("x"), ["drain"])) end, 0),
    on_beam(Config, fun() ->
        [begin
             eventually(fun() -> catch node(supervisorring:whereis(Sup, moving)) end,
                        node_name("y")),
             ?assertEqual(202, call(Sup, moving, {add, 1}))
         end || Sup <- Sups]
    end).

%% Callers

an_actor_calls_supervisors_of_other_nodes(Config) ->
    on_beam(Config, fun() ->
        Relay = fun(Sup, Id) -> call(visiting, caller, {relay, Sup, Id}) end,
        ?assertEqual([1, 2], [Relay(tallies, <<"relayed">>) || _ <- [1, 2]]),
        ?assertEqual(1, Relay(plain, 1)),
        ?assertEqual(noproc, Relay(absent, 1)),
        ?assertEqual(node(), call(visiting, caller, {find, plain, 1}))
    end).

%% The member that has the servers is asked, since another one may list a new state a little later.
a_client_calls_both_kinds(Config) ->
    [begin
         run_client(Member, Sup, Filter),
         Record = fun() -> supervisorring:store({read, Sup, <<"read">>}) end,
         ?assertMatch({ok, {_, _}}, on_beam(Config, Record)),
         Options = [{idempotency_key, <<"order-1">>}, {timeout, ?MS}],
         Repeat = fun() -> supervisorring:call(Sup, <<"keyed">>, {add, 1}, Options) end,
         ?assertEqual(1, on_beam(Config, Repeat))
     end || {Member, Sup, Filter} <- [{"a", tallies, []},
                                      {"x", native_tallies, ["--gtest_filter=-*Plain*"]}]].

a_client_speaks_tls(Config) ->
    File = proplists:get_value(good, tls_kit:init_per_suite(Config)),
    Beam = ring_cluster:start_dropin("b", #{}, tls_kit:beam_flags(File)),
    server_kit:supervise(Beam, [{name, tallies}, {members, beam}, {on_demand, tally_server}]),
    server_kit:supervise(Beam, [{name, native}, {members, native}, {on_demand, native_tally}]),
    server_kit:c_node("z", ["b"], [native], ["--tls", File], Config),
    eventually:eventually(Beam, fun() -> catch call(native, 0, get) end, 0),
    [run_client(Member, Sup, [File, "--gtest_filter=*Key*:*Coroutine*"])
     || {Member, Sup} <- [{"b", tallies}, {"z", native}]].

%% Helpers

run_client(Member, Sup, More) ->
    Build = os:getenv("BUILD", "_build/release"),
    Program = filename:join([ring_cluster:root(), Build, "test/client_tests"]),
    Args = [atom_to_list(node_name(Member)), atom_to_list(Sup), ring_cluster:cookie_file()],
    Run = ring_cluster:run("client", Program, Args ++ More),
    Status = ring_cluster:await_exit(Run),
    ?assertEqual(0, Status, ring_cluster:log(Run)).

c_node(Name, Sups, Config) ->
    server_kit:c_node(Name, ["a"], Sups, ["--workers", proplists:get_value(twins, Config)], Config).

on_beam(Config, Fun) -> in(proplists:get_value(beam, Config), Fun).

for_seeds(Config, Generator, Property) ->
    Seeds = lists:seq(1, list_to_integer(os:getenv("TWIN_SEEDS", "45"))),
    on_beam(Config, fun() ->
        [try Property({Generator, Seed}, ?SHOP:Generator(Seed))
         catch Class:Reason:Stack -> erlang:raise(Class, {{seed, Seed}, Reason}, Stack)
         end || Seed <- Seeds]
    end).

start_visitor(Id) ->
    supervisorring:start_child(visitors, #{id => Id, start => {visitor, start_link, [Id]}}).

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, ?MS).

import(Sup, Id, State) -> server_kit:import(Sup, [Id], {'$server', 1, 1, State, 0, #{}}).

%% It reads at the owner. The store refuses while a view changes.
stored(Sup, Id) ->
    case erpc:call(node_name("x"), supervisorring, store, [{read, Sup, Id}]) of
        {ok, {Record, _Rows}} -> element(4, binary_to_term(Record));
        {error, _} -> timer:sleep(20), stored(Sup, Id)
    end.
