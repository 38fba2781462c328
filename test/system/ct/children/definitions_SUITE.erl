%% Which children run, and by which specs, after a deploy or a change of a handler's list.
-module(definitions_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).
-import(deployed_sup, [counter/2]).

-define(SUP, deployed).
-define(IDS, lists:seq(1, 24)).
-define(HANDLER, {#{}, [{dyn_child_handler, deployed_sup}]}).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [static_children_get_the_new_specs_and_keep_their_states,
     a_node_with_other_code_takes_no_child_away, a_c_node_follows_new_flags,
     children_without_a_class_move_to_the_beams, a_c_node_follows_the_switch_to_the_built_in_list,
     a_failover_waits_for_a_slow_list, a_list_that_fails_has_the_acknowledged_changes,
     a_list_that_hangs_has_them_too].

init_per_testcase(Case, Config) ->
    Dir = filename:join(proplists:get_value(priv_dir, Config), Case),
    ok = file:make_dir(Dir),
    [{dir, Dir} | Config].

%% Deploys

static_children_get_the_new_specs_and_keep_their_states(Config) ->
    A = ring(statics(?IDS, 1), Config),
    New = lists:seq(9, 32),
    B = replace(A, statics(New, 2), Config),
    await(B, [{Id, 2, case lists:member(Id, ?IDS) of true -> 7; false -> 2 end} || Id <- New]).

%% That is a canary which is rolled back.
a_node_with_other_code_takes_no_child_away(Config) ->
    A = ring(statics(?IDS, 1), Config),
    B = beam("b", ["a"], statics([], 2), Config),
    Refusals = fun() -> dropin_kit:lines(A, "does not define this static child") =/= [] end,
    eventually(Refusals, true),
    ok = in(B, fun() -> supervisorring:leave([forget]) end),
    await(A, [{Id, 1, 7} || Id <- ?IDS]).

a_c_node_follows_new_flags(Config) ->
    {_, Specs} = Old = statics(?IDS, 1),
    B = replace(ring(Old, Config), {#{members => native, max_children => 1}, Specs}, Config),
    await_holders(B, ["x"]),
    await(B, [{Id, 1, 7} || Id <- ?IDS]),
    ?assertEqual({error, max_children}, ask(B, start_child, [counter(0, 0)])).

children_without_a_class_move_to_the_beams(Config) ->
    Specs = [#{id => Id, start => {gen_server, start_link, [beam_only, 2, []]}} || Id <- ?IDS],
    B = replace(ring(statics(?IDS, 1), Config), {#{}, Specs}, Config),
    await_holders(B, ["b"]),
    await(B, [{Id, 2, 7} || Id <- ?IDS]).

%% copy_list/1 missed the children of the last ten seconds.
a_c_node_follows_the_switch_to_the_built_in_list(Config) ->
    A = ring(?HANDLER, Config),
    [{ok, _} = ask(A, start_child, [counter(Id, 0)]) || Id <- ?IDS],
    ?assertEqual({ok, length(?IDS)}, ask(A, copy_list, [])),
    B = replace(A, {#{}, []}, Config),
    X = node_name("x"),
    eventually(B, fun() -> element(2, element(3, dropin_kit:ask(X, definition, [?SUP]))) end, []),
    ok = in(B, fun() -> dropin_kit:ask(X, carry_out_removal, [?SUP, 1]) end),
    await(B, [{Id, 0, 0} || Id <- tl(?IDS)]),
    ?assertEqual(length(?IDS), length(in(B, fun deployed_sup:get_all/0))).

%% Lists

%% A legacy node changes the list like this, without telling anybody.
a_failover_waits_for_a_slow_list(Config) ->
    Remove = fun(Id) ->
        Owner = {?SUP, supervisorring:find(?SUP, Id)},
        [ok = supervisor:Step(Owner, Id) || Step <- [terminate_child, delete_child]],
        deployed_sup:del(Id)
    end,
    fail_over(fun() -> timer:sleep(300) end, Remove, Config).

a_list_that_fails_has_the_acknowledged_changes(Config) ->
    fail_over(fun() -> error(no_database) end, fun remove/1, Config).

a_list_that_hangs_has_them_too(Config) ->
    fail_over(fun() -> timer:sleep(infinity) end, fun remove/1, Config).

remove(Id) -> supervisorring:remove_child(?SUP, Id).

fail_over(GetAll, Remove, Config) ->
    {Deleted, Kept} = lists:split(12, ?IDS),
    Added = lists:seq(25, 36),
    A = beam("a", [], ?HANDLER, Config),
    [{ok, _} = ask(A, start_child, [counter(Id, 0)]) || Id <- ?IDS],
    B = beam("b", ["a"], ?HANDLER, Config),
    Nodes = [node_name("a"), node_name("b")],
    eventually(A, fun() -> ring_view:unsettled(?SUP, ?IDS, Nodes) end, []),

    deployed_sup:set_get_all(A, GetAll),
    in(A, fun() -> [ok = Remove(Id) || Id <- Deleted] end),
    [{ok, _} = ask(A, start_child, [counter(Id, 0)]) || Id <- Added],
    Starts = starts(A) + length(in(B, fun() -> supervisor:which_children(?SUP) end)),
    ring_cluster:stop_beam(B),
    eventually(A, fun() -> ring_view:up(node()) end, [node_name("a")]),

    [?assertEqual({error, running}, ask(A, delete_child, [Id])) || Id <- Added],
    await(A, [{Id, 0, 0} || Id <- Kept ++ Added]),
    eventually(fun() -> starts(A) end, Starts).

%% Counts the starts that nobody has asked for.
starts(Beam) ->
    #{supervisors := [#{history := #{starts := #{count := Count}}}]} =
        in(Beam, fun supervisorring:status/0),
    Count.

%% The ring

statics(Ids, Argument) -> {#{}, [counter(Id, Argument) || Id <- Ids]}.

%% The BEAM a and the C node x run it, and each static child has the count 7.
ring({_Flags, Specs} = Definition, Config) ->
    #{node := Node} = A = beam("a", [], Definition, Config),
    ring_cluster:start_ringnode("x", ["--join", atom_to_list(Node), "--supervisor", "deployed"]),
    server_kit:await_owners(A, ?SUP, ["a", "x"]),
    [ok = ask(A, cast, [Id, {set, 7}]) || #{id := Id} <- Specs],
    await(A, [{Id, 1, 7} || #{id := Id} <- Specs]),
    A.

beam(Name, Join, Definition, Config) ->
    Beam = ring_cluster:start_dropin(Name, #{join => [node_name(Seed) || Seed <- Join]}),
    deployed_sup:start(Beam, Definition, proplists:get_value(dir, Config)),
    eventually(fun() -> element(1, ring_cluster:command(node_name(Name), ["ready"])) end, 0),
    Beam.

replace(Old, Definition, Config) ->
    New = beam("b", ["a"], Definition, Config),
    ok = in(Old, fun() -> supervisorring:leave([forget]) end),
    ?assertEqual([], dropin_kit:lines(Old, "did not succeed in time")),
    ring_cluster:stop_beam(Old),
    New.

ask(Beam, Function, Args) -> in(Beam, fun() -> apply(supervisorring, Function, [?SUP | Args]) end).

%% Expected has {Id, Argument, Count} for each child.
await(Beam, Expected) ->
    Describe = fun({Id, Pid, _, _}) ->
        {ok, #{start := {_, _, [_, Argument, _]}}} =
            supervisor:get_childspec({?SUP, node(Pid)}, Id),
        {Id, Argument, gen_server:call(Pid, get)}
    end,
    All = fun() -> lists:sort(lists:map(Describe, supervisorring:which_children(?SUP))) end,
    eventually(Beam, All, Expected).

await_holders(Beam, Names) ->
    Holders = fun() ->
        lists:usort([node(Pid) || {_, Pid, _, _} <- ask(Beam, which_children, [])])
    end,
    eventually(Holders, lists:map(fun ring_cluster:node_name/1, Names)).
