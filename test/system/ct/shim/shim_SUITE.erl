%% The application on a BEAM that has no program of its own: a client of the members.
-module(shim_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(SUP, 'Elixir.MySup').

all() ->
    [{group, fake_members}, {group, programs}].

groups() ->
    [{fake_members, [], fake_member_cases()},
     {programs, [], [the_api_answers_with_its_shapes, a_child_is_reached_by_its_via_name,
                     a_killed_member_is_passed_over,
                     a_member_without_the_supervisor_is_passed_over]}].

fake_member_cases() ->
    [the_application_starts, without_members_the_call_says_so, unreachable_members_are_named,
     the_member_that_answered_is_asked_first, a_connected_member_is_asked_before_others,
     a_silent_member_is_passed_over_for_a_question,
     a_change_is_made_by_another_member_when_one_is_lost, what_the_member_raises_is_raised,
     a_name_stands_for_its_members, names_are_not_registered].

init_per_testcase(Case, Config0) ->
    Suffix = "_" ++ integer_to_list(erlang:unique_integer([positive])),
    Config = [{suffix, Suffix}, {beam, ring_cluster:start_beam("client" ++ Suffix)} | Config0],
    case lists:member(Case, fake_member_cases()) of
        true -> Config;
        false -> two_programs(Config)
    end.

%% The client is also the node that the supervisor is read from.
two_programs(Config) ->
    #{node := Client} = proplists:get_value(beam, Config),
    Sup = my_sup:arguments(Client),
    C1 = ring_cluster:start_ringnode("cpp1", Sup),
    C2 = ring_cluster:start_ringnode("cpp2", ["--join", atom_to_list(maps:get(node, C1)) | Sup]),
    Nodes = [Node || #{node := Node} <- [C1, C2]],
    members(Config, Nodes),
    [eventually(Config, fun() -> ring_view:up(Node) end, Nodes)
     || Node <- Nodes],
    eventually(Config, fun() -> ring_view:unsettled(?SUP, my_sup:ids(), Nodes) end, []),
    await_counters(Config),
    [{programs, [C1, C2]} | Config].

%% Each counter answers on its owner: none is on its way there any more.
await_counters(Config) ->
    eventually(Config, fun() ->
                   [gen_server:call({Id, supervisorring:find(?SUP, Id)}, get)
                    || Id <- my_sup:ids()],
                   ok
               end, ok).

%% With real programs

the_api_answers_with_its_shapes(Config) ->
    Nodes = nodes_of(Config),
    in(Config, fun() ->
        Owner = supervisorring:find(?SUP, c1),
        ?assert(lists:member(Owner, Nodes)),
        ?assertEqual(1, gen_server:call({c1, Owner}, increment)),
        ?assertEqual({error, {no_beam, Owner}}, supervisorring:exec(?SUP, c1, fun erlang:node/0)),
        ?assertEqual({error, {no_beam, Owner}},
                     supervisorring:exec(?SUP, c1, fun erlang:node/0, 5000)),
        ?assertEqual({error, {no_beam, Owner}},
                     supervisorring:exec(?SUP, c1, fun erlang:node/0, 5000, 1)),
        ?assertEqual({error, no_program}, supervisorring:start_link({local, ?SUP}, my_sup, [])),

        {ok, Pid} = supervisorring:start_child(?SUP, my_sup:counter(extra)),
        ?assertEqual([my_sup:counter(extra)], my_sup:get_all()),
        ?assertEqual(supervisorring:find(?SUP, extra), node(Pid)),
        ?assertEqual({error, {already_started, Pid}},
                     supervisorring:start_child(?SUP, my_sup:counter(extra))),
        ?assertEqual({error, {cannot_match_handler, unmatched}},
                     supervisorring:start_child(?SUP, my_sup:counter(unmatched))),
        ok = supervisorring:terminate_child(?SUP, extra),
        {ok, Again} = supervisorring:restart_child(?SUP, extra),
        ?assertNotEqual(Pid, Again),
        ?assertEqual({error, running}, supervisorring:delete_child(?SUP, extra)),
        ?assertMatch({extra, Again, worker, ['Elixir.Counter']},
                     lists:keyfind(extra, 1, supervisorring:which_children(?SUP))),
        ok = supervisorring:terminate_child(?SUP, extra),
        ok = supervisorring:delete_child(?SUP, extra),
        ?assertEqual([], my_sup:get_all()),
        ?assertEqual({error, not_found}, supervisorring:terminate_child(?SUP, extra)),
        ?assertMatch(#{specs := _, active := _, supervisors := 0, workers := _},
                     supervisorring:count_children(?SUP))
    end).

a_child_is_reached_by_its_via_name(Config) ->
    in(Config, fun() ->
        Name = {via, supervisorring, {?SUP, c1}},
        ?assertEqual(1, gen_server:call(Name, increment)),
        Pid = supervisorring:whereis_name({?SUP, c1}),
        ?assertEqual(supervisorring:find(?SUP, c1), node(Pid)),
        ok = gen_server:cast(Name, increment),
        ?assertEqual(2, gen_server:call(Name, get)),
        ?assertEqual(Pid, supervisorring:send({?SUP, c1}, {'$gen_cast', {set, 7}})),
        ?assertEqual(7, gen_server:call(Name, get)),
        Missing = {?SUP, no_such_child},
        ?assertEqual(undefined, supervisorring:whereis_name(Missing)),
        ?assertExit({noproc, _}, gen_server:call({via, supervisorring, Missing}, get)),
        ?assertExit({badarg, {Missing, hello}}, supervisorring:send(Missing, hello))
    end).

a_killed_member_is_passed_over(Config) ->
    [C1, #{node := N2}] = proplists:get_value(programs, Config),
    in(Config, fun() -> supervisorring:find(?SUP, c1) end),
    ring_cluster:kill(C1),
    eventually(Config, fun() ->
                   lists:usort([supervisorring:find(?SUP, Id) || Id <- my_sup:ids()])
               end, [N2]),
    await_counters(Config).

a_member_without_the_supervisor_is_passed_over(Config) ->
    [N1 | _] = nodes_of(Config),
    #{node := Other} = ring_cluster:start_ringnode("other" ++ proplists:get_value(suffix, Config)),
    members(Config, [Other, N1]),
    in(Config, fun() ->
        ?assertMatch([_, _ | _],
                     lists:usort([supervisorring:find(?SUP, Id) || Id <- lists:seq(1, 100)])),
        ?assertExit({noproc, {supervisorring, find, ['Elixir.NoSuchSup', c1]}},
                    supervisorring:find('Elixir.NoSuchSup', c1))
    end).

%% With BEAM nodes that answer as the case wants

the_application_starts(Config) ->
    members(Config, ['nobody@127.0.0.1']),
    in(Config, fun() ->
        {ok, _} = application:ensure_all_started(supervisorring),
        ?assertEqual([places, admission, stalled],
                     [Id || {Id, _, worker, _} <- supervisor:which_children(supervisorring_sup)]),
        ?assertEqual({error, no_program}, supervisorring:start_link({local, ?SUP}, my_sup, []))
    end).

without_members_the_call_says_so(Config) ->
    in(Config, fun() ->
        ?assertExit({{no_member, []}, {supervisorring, find, [?SUP, c1]}},
                    supervisorring:find(?SUP, c1)),
        ?assertExit({{no_member, []}, _}, supervisorring:start_child(?SUP, my_sup:counter(c1)))
    end).

unreachable_members_are_named(Config) ->
    members(Config, ['nobody1@127.0.0.1', 'nobody2@127.0.0.1']),
    in(Config, fun() ->
        Reason = {no_member, [{'nobody1@127.0.0.1', nodedown}, {'nobody2@127.0.0.1', nodedown}]},
        ?assertExit({Reason, {supervisorring, find, [?SUP, c1]}}, supervisorring:find(?SUP, c1)),
        ?assertExit({Reason, _}, supervisorring:delete_child(?SUP, c1)),
        ?assertExit({{Reason, _}, _}, gen_server:call({via, supervisorring, {?SUP, c1}}, get))
    end).

the_member_that_answered_is_asked_first(Config) ->
    One = fake("one", "find(_, _) -> one.", Config),
    Two = fake("two", "find(_, _) -> two.", Config),
    members(Config, ['nobody@127.0.0.1', Two, One]),
    ?assertEqual([two, two], in(Config, fun twice_found/0)),
    members(Config, ['nobody@127.0.0.1', One, Two]),
    ?assertEqual([two, two], in(Config, fun twice_found/0)),
    %% A member that is configured no longer is not asked any more.
    members(Config, ['nobody@127.0.0.1', One]),
    ?assertEqual([one, one], in(Config, fun twice_found/0)).

twice_found() ->
    [supervisorring:find(?SUP, c1) || _ <- [1, 2]].

a_connected_member_is_asked_before_others(Config) ->
    Far = fake("far", "find(_, _) -> far.", Config),
    Near = fake("near", "find(_, _) -> near.", Config),
    members(Config, [Far, Near]),
    in(Config, fun() ->
        true = net_kernel:connect_node(Near),
        _ = erlang:disconnect_node(Far),
        ?assertEqual(near, supervisorring:find(?SUP, c1))
    end).

a_silent_member_is_passed_over_for_a_question(Config) ->
    Silent = fake("silent", "find(_, _) -> receive after infinity -> never end.", Config),
    Other = fake("other", "find(_, _) -> other.", Config),
    members(Config, [Silent, Other]),
    ?assertEqual([other, other], in(Config, fun twice_found/0)).

a_change_is_made_by_another_member_when_one_is_lost(Config) ->
    Dying = fake("dying", "start_child(_, _) -> halt(0).", Config),
    %% Only the owner can tell whose child runs, and it needs to know of the repeat.
    Other = fake("other", "start_child(_, #{'$attempt' := {_, 0}}) -> first;"
                          "start_child(_, _) -> {error, {already_started, self()}}.", Config),
    members(Config, [Dying, Other]),
    in(Config, fun() ->
        Start = fun() -> supervisorring:start_child(?SUP, #{id => c1, start => {m, f, []}}) end,
        ?assertMatch({error, {already_started, _}}, Start()),
        %% Now the first one cannot even be reached, so it has not started the child.
        ?assertEqual(first, Start())
    end).

what_the_member_raises_is_raised(Config) ->
    Node = fake("raising", "find(_, c1) -> exit(because); find(_, c2) -> error(broken); "
                           "find(_, c3) -> throw(ball); find(_, c4) -> exit(noproc).", Config),
    members(Config, [Node]),
    in(Config, fun() ->
        ?assertExit(because, supervisorring:find(?SUP, c1)),
        ?assertError(broken, supervisorring:find(?SUP, c2)),
        ?assertThrow(ball, supervisorring:find(?SUP, c3)),
        ?assertExit({noproc, {supervisorring, find, [?SUP, c4]}}, supervisorring:find(?SUP, c4))
    end).

a_name_stands_for_its_members(Config) ->
    One = fake("one", "find(_, _) -> one.", Config),
    [Called, _] = string:split(atom_to_list(One), "@"),
    members(Config, [list_to_binary("dns:nobody@localhost"), "dns:" ++ Called ++ "@localhost"]),
    ?assertEqual([one, one], in(Config, fun twice_found/0)),
    members(Config, ["dns:nobody@host.invalid"]),
    in(Config, fun() ->
        ?assertExit({{no_member, [{"dns:nobody@host.invalid", nxdomain}]}, _},
                    supervisorring:find(?SUP, c1))
    end).

names_are_not_registered(Config) ->
    in(Config, fun() ->
        ?assertEqual(no, supervisorring:register_name({?SUP, c1}, self())),
        ?assertEqual(ok, supervisorring:unregister_name({?SUP, c1}))
    end).

%% A node whose module supervisorring has these functions and no others.
fake(Name, Functions, Config) ->
    #{node := Node} = Beam = ring_cluster:start_beam(Name ++ proplists:get_value(suffix, Config)),
    in(Beam, fun() -> dropin_kit:define(supervisorring, Functions) end),
    Node.

members(Config, Nodes) ->
    in(Config, fun() -> ring_cluster:configure(#{members => Nodes}) end).

nodes_of(Config) ->
    [Node || #{node := Node} <- proplists:get_value(programs, Config)].
