%% Elixir's `DistributedSupervisor', as programs call it that were written for the library
%% distributed_supervisor. This module is also the child and the listener.
-module(distributed_supervisor_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(dropin_kit, [members/1]).
-import(recording_listener, [told/2]).
-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(DS, 'Elixir.DistributedSupervisor').
-define(REGISTRY, 'Elixir.DistributedSupervisor.Registry').
-define(SUP, 'Elixir.Workers').

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [{group, one_node}, {group, two_nodes},
     a_client_lists_the_children_of_those_that_answer,
     the_children_of_a_killed_node_are_spread_over_the_others,
     a_late_node_knows_all_children_and_takes_its_share,
     children_can_stay_when_a_node_joins,
     children_keep_their_state_when_their_node_stops_in_order,
     a_child_that_is_terminated_does_not_come_back,
     only_the_given_nodes_own_children,
     one_listener_hears_of_each_node].

groups() ->
    [{one_node, [],
      [an_instance_needs_a_name, options_are_checked, a_second_instance_is_refused,
       an_instance_in_a_tree_starts_empty_each_time,
       a_child_is_named_by_its_options, a_child_without_a_name_gets_a_reference,
       options_about_the_spec_are_not_for_the_child, the_restart_of_a_map_holds,
       a_list_of_arguments_stays_one, what_is_no_spec_is_refused,
       a_child_that_does_not_start_says_why, a_child_that_ignores_is_forgotten,
       a_child_that_says_more_than_its_pid_is_kept, a_name_is_taken_once,
       a_killed_child_is_restarted_under_its_name, a_temporary_child_is_not_restarted,
       a_transient_child_that_ended_can_be_started_again, only_a_child_has_a_name]},
     {two_nodes, [],
      [a_child_runs_on_the_node_that_is_given, a_child_is_reached_by_its_name_from_every_node,
       names_and_pids_are_found_on_every_node,
       all_nodes_agree_on_who_owns_a_name, the_children_of_all_nodes_are_listed,
       each_child_is_listed_with_its_own_spec,
       listeners_hear_of_the_processes_of_their_node,
       the_others_hear_of_an_instance_that_stops]}].

init_per_suite(Config) ->
    skip_report:note("This tests our DistributedSupervisor, and never runs the library "
                     "distributed_supervisor."),
    Config.

end_per_suite(_Config) -> ok.

%% What is started here ends with the suite.
init_per_group(Group, Config) ->
    Names = case Group of one_node -> ["one"]; two_nodes -> ["two1", "two2"] end,
    [{members, members([atom_to_list(Group) ++ "_" ++ Name || Name <- Names])} | Config].

end_per_group(_Group, Config) ->
    [ring_cluster:stop_beam(Member) || Member <- proplists:get_value(members, Config)],
    ok.

%% Each case of a group has an instance of its own.
init_per_testcase(Case, Config) ->
    Sup = list_to_atom("Elixir." ++ atom_to_list(Case)),
    [start(Member, [{name, Sup}, {listeners, recording_listener}])
     || Member <- proplists:get_value(members, Config, [])],
    [{sup, Sup} | Config].

%% ---- starting an instance -----------------------------------------------------------------------

an_instance_needs_a_name(Config) ->
    ?assertError({badkey, name, [{nodes, []}]},
                 on(Config, fun(_) -> ?DS:start_link([{nodes, []}]) end)).

options_are_checked(Config) ->
    Start = fun(Option) -> on(Config, fun(_) -> ?DS:start_link([{name, checked}, Option]) end) end,
    [?assertEqual({error, {invalid_options, [Option]}}, Start(Option))
     || Option <- [{max_children, few}, {rebalance, never}, {nodes, here},
                   {'cache_children?', 1},
                   {monitor_nodes, "all"}, {listeners, [1]}, {unknown, 1}]],
    [start(Member, [{name, checked}, {nodes, []}, {'cache_children?', false}, {rebalance, drain},
                    {monitor_nodes, visible}, {listeners, [there_is_no_such_module]}])
     || Member <- proplists:get_value(members, Config)].

a_second_instance_is_refused(Config) ->
    ?assertMatch({error, {already_started, _}},
                 on(Config, fun(Sup) -> ?DS:start_link([{name, Sup}]) end)).

%% As in the tests of a program, on a node that is alone.
an_instance_in_a_tree_starts_empty_each_time(Config) ->
    on(Config, fun(_) ->
        Spec = ?DS:child_spec([{name, in_a_tree}]),
        ?assertMatch(#{id := ?DS, type := supervisor}, Spec),
        [begin
             {ok, Parent} = supervisor:start_link(?MODULE, [Spec]),
             ?assertEqual(#{}, ?DS:children(in_a_tree)),
             {ok, Child, one} = ?DS:start_child(in_a_tree, {?MODULE, [{name, one}]}),
             ok = gen_server:stop(Parent),
             ?assertNot(is_process_alive(Child))
         end || _ <- [first_time, again]]
    end).

%% ---- starting children --------------------------------------------------------------------------

a_child_is_named_by_its_options(Config) ->
    on(Config, fun(Sup) ->
        ?assertMatch({ok, _, short}, ?DS:start_child(Sup, {?MODULE, [{name, short}]})),
        ?assertMatch({ok, _, "any term"}, ?DS:start_child(Sup, map([{name, "any term"}]))),
        Via = ?DS:via_name(Sup, {by, via}),
        ?assertMatch({ok, _, {by, via}}, ?DS:start_child(Sup, {?MODULE, [{name, Via}]})),
        ?assertEqual([{name, Via}], ?DS:call(Sup, {by, via}, started_with))
    end).

a_child_without_a_name_gets_a_reference(Config) ->
    on(Config, fun(Sup) ->
        [begin
             {ok, Pid, Ref} = ?DS:start_child(Sup, Spec),
             ?assert(is_reference(Ref)),
             ?assertEqual(Pid, ?DS:whereis(Sup, Ref))
         end || Spec <- [?MODULE, {?MODULE, []}, {?MODULE, [{size, 1}]}, map([])]]
    end).

options_about_the_spec_are_not_for_the_child(Config) ->
    on(Config, fun(Sup) ->
        Options = [{restart, transient}, {size, 3}, {name, a}, {shutdown, brutal_kill}],
        {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, Options}),
        ?assertEqual([{name, ?DS:via_name(Sup, a)}, {size, 3}], ?DS:call(Sup, a, started_with)),
        ?assertMatch(#{a := {Pid, #{id := ?MODULE, restart := transient, shutdown := brutal_kill,
                                    type := worker, start := {?MODULE, start_link, [[_, _]]}}}},
                     ?DS:children(Sup))
    end).

%% The library took `permanent' for it.
the_restart_of_a_map_holds(Config) ->
    on(Config, fun(Sup) ->
        {ok, _, a} = ?DS:start_child(Sup, (map([{name, a}]))#{restart => temporary}),
        #{a := {_, Spec}} = ?DS:children(Sup),
        ?assertMatch(#{restart := temporary}, Spec)
    end).

a_list_of_arguments_stays_one(Config) ->
    on(Config, fun(Sup) ->
        {ok, Pid, Ref} = ?DS:start_child(Sup, #{id => any, start => {?MODULE, start_two, [1, 2]}}),
        ?assertEqual(Pid, ?DS:whereis(Sup, Ref)),
        ?assertEqual([1, 2], ?DS:call(Sup, Ref, started_with))
    end).

what_is_no_spec_is_refused(Config) ->
    on(Config, fun(Sup) ->
        [?assertEqual({error, {incorrect_spec, Spec}}, ?DS:start_child(Sup, Spec))
         || Spec <- [#{id => without_start}, {?MODULE, 42}, "text",
                     #{id => a, start => {?MODULE, start_link}}]]
    end).

a_child_that_does_not_start_says_why(Config) ->
    on(Config, fun(Sup) ->
        ?assertMatch({error, {undef, [_ | _]}}, ?DS:start_child(Sup, there_is_no_such_module)),
        Unwilling = {?MODULE, [{answer, {stop, no_mood}}]},
        ?assertEqual({error, no_mood}, ?DS:start_child(Sup, Unwilling)),
        ?assertEqual(#{}, ?DS:children(Sup))
    end).

a_child_that_ignores_is_forgotten(Config) ->
    on(Config, fun(Sup) ->
        Spec = {?MODULE, [{name, a}, {answer, ignore}]},
        ?assertEqual(ignore, ?DS:start_child(Sup, Spec)),
        ?assertEqual(ignore, ?DS:start_child(Sup, Spec))
    end).

%% Such a child was in no list, and ended at the next change of the ring.
a_child_that_says_more_than_its_pid_is_kept(Config) ->
    on(Config, fun(Sup) ->
        Spec = #{id => any, start => {?MODULE, start_with_info, [{name, a}]}},
        {ok, Pid, info} = ?DS:start_child(Sup, Spec),
        ?assertEqual(Pid, ?DS:whereis(Sup, a)),
        eventually(fun() -> maps:get(named, supervisorring:explain(Sup, a)) end, true)
    end).

a_name_is_taken_once(Config) ->
    on(Config, fun(Sup) ->
        {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}]}),
        ?assertEqual({error, {already_started, Pid}}, ?DS:start_child(Sup, map([{name, a}])))
    end).

%% ---- their ends ---------------------------------------------------------------------------------

a_killed_child_is_restarted_under_its_name(Config) ->
    on(Config, fun(Sup) ->
        {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}]}),
        exit(Pid, kill),
        eventually(fun() -> is_other(?DS:whereis(Sup, a), Pid) end, true),
        ?assertEqual(0, ?DS:call(Sup, a, get))
    end).

is_other(Pid, Before) -> is_pid(Pid) andalso Pid =/= Before.

%% The library restarted it.
a_temporary_child_is_not_restarted(Config) ->
    on(Config, fun(Sup) ->
        {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}, {restart, temporary}]}),
        exit(Pid, kill),
        eventually(fun() -> ?DS:children(Sup) end, #{}),
        {ok, _, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}]})
    end).

a_transient_child_that_ended_can_be_started_again(Config) ->
    on(Config, fun(Sup) ->
        [begin
             {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}, {restart, transient}]}),
             ok = gen_server:stop(Pid),
             eventually(fun() -> ?DS:whereis(Sup, a) end, undefined)
         end || _ <- [first_time, again]]
    end).

a_child_that_is_terminated_does_not_come_back(_Config) ->
    [First, Second, Third] = Members = members(["end1", "end2", "end3"]),
    start_all(Members),
    Started = in(First, fun() -> start_children(?SUP, 20) end),
    {Ended, Kept} = lists:split(10, Started),
    in(Second, fun() ->
        [?assertEqual(ok, ?DS:terminate_child(?SUP, Pid)) || {_, Pid} <- Ended],
        [?assertEqual({error, not_found}, ?DS:terminate_child(?SUP, Pid))
         || Pid <- [nil, self() | [Pid || {_, Pid} <- Ended]]]
    end),
    ring_cluster:stop_beam(Third),
    await_running([First, Second], [Id || {Id, _} <- Kept]).

%% ---- names and nodes ----------------------------------------------------------------------------

a_child_runs_on_the_node_that_is_given(Config) ->
    Nodes = nodes_of(proplists:get_value(members, Config)),
    on(Config, fun(Sup) ->
        [begin
             {ok, Pid, Id} = ?DS:start_child(Sup, {?MODULE, [{name, Id}]}, Node),
             ?assertEqual(Node, node(Pid)),
             ?assertEqual(Node, ?DS:node_for(Sup, Id)),
             ?assertEqual(0, ?DS:call(Sup, Id, get))
         end || Node <- Nodes, Id <- [{Node, N} || N <- lists:seq(1, 5)]],
        ?assertMatch({error, {no_member_up, [nobody@nowhere]}},
                     ?DS:start_child(Sup, ?MODULE, nobody@nowhere))
    end).

only_a_child_has_a_name(Config) ->
    on(Config, fun(Sup) ->
        Via = {via, ?REGISTRY, {Sup, a}},
        ?assertEqual(no, ?REGISTRY:register_name({Sup, a}, self())),
        ?assertError(badarg, ?REGISTRY:send({Sup, a}, hello)),
        {ok, Pid, a} = ?DS:start_child(Sup, {?MODULE, [{name, a}]}),
        ?assertEqual(hello, ?REGISTRY:send({Sup, a}, hello)),
        ?assertEqual(ok, ?REGISTRY:unregister_name({Sup, a})),
        ?assertEqual(Pid, ?REGISTRY:whereis_name({Sup, a})),
        ?assertEqual({error, {already_started, Pid}}, gen_server:start_link(Via, ?MODULE, [], []))
    end).

a_child_is_reached_by_its_name_from_every_node(Config) ->
    Ids = [Id || {Id, _} <- on(Config, fun(Sup) -> start_children(Sup, 10) end)],
    on_each(Config, fun(Sup) ->
        [begin
             Before = ?DS:call(Sup, Id, get),
             ?assertEqual(ok, ?DS:cast(Sup, Id, add)),
             ?assertEqual(add, ?DS:send(Sup, Id, add)),
             ?assertEqual(ok, gen_server:cast(?DS:via_name(Sup, Id), add)),
             eventually(fun() -> ?DS:call(Sup, Id, get, 5000) end, Before + 3)
         end || Id <- Ids],
        ?assertEqual(undefined, ?DS:send(Sup, nobody, add)),
        ?assertExit({noproc, _}, ?DS:call(Sup, nobody, get))
    end).

names_and_pids_are_found_on_every_node(Config) ->
    Started = on(Config, fun(Sup) -> start_children(Sup, 10) end),
    on_each(Config, fun(Sup) ->
        ?assertEqual(Started, [{Id, ?DS:whereis(Sup, Id)} || {Id, _} <- Started]),
        ?assertEqual(Started, [{?DS:whois(Sup, Pid), Pid} || {_, Pid} <- Started]),
        ?assertEqual(undefined, ?DS:whereis(Sup, nobody)),
        ?assertEqual(nil, ?DS:whois(Sup, self()))
    end).

all_nodes_agree_on_who_owns_a_name(Config) ->
    Ids = lists:seq(1, 50),
    Owners = on(Config, fun(Sup) -> [?DS:node_for(Sup, Id) || Id <- Ids] end),
    Nodes = nodes_of(proplists:get_value(members, Config)),
    ?assertEqual(Nodes, lists:usort(Owners)),
    on_each(Config, fun(Sup) ->
        ?assertEqual(Nodes, lists:sort(?DS:nodes(Sup))),
        ?assertEqual(Owners, [?DS:node_for(Sup, Id) || Id <- Ids]),
        ?assertEqual([Owner =:= node() || Owner <- Owners], [?DS:'mine?'(Sup, Id) || Id <- Ids])
    end),
    on(Config, fun(Sup) ->
        {ok, Pid, 1} = ?DS:start_child(Sup, map([{name, 1}])),
        ?assertEqual(hd(Owners), node(Pid))
    end).

the_children_of_all_nodes_are_listed(Config) ->
    Started = on(Config, fun(Sup) ->
        [Pid || _ <- lists:seq(1, 30), {ok, Pid, _} <- [?DS:start_child(Sup, ?MODULE)]]
    end),
    on_each(Config, fun(Sup) ->
        Children = ?DS:children(Sup),
        ?assertEqual(lists:sort(Started), lists:sort([Pid || {Pid, #{}} <- maps:values(Children)])),
        Here = [Pid || Pid <- Started, node(Pid) =:= node()],
        ?assertEqual(lists:sort(Here), lists:sort(?DS:local_children(Sup)))
    end).

%% A member leaves out of a spec what the one before it has too.
each_child_is_listed_with_its_own_spec(Config) ->
    on(Config, fun(Sup) ->
        Kinds = [[], [], [{shutdown, 7}], [{restart, temporary}], [{restart, temporary}], []],
        [{ok, _, _} = ?DS:start_child(Sup, {?MODULE, [{name, N} | Options]}, node())
         || {N, Options} <- lists:enumerate(Kinds)],
        Expected = [begin
                        {ok, Spec} = supervisor:get_childspec(Sup, Id),
                        {Id, {Pid, Spec#{id := ?MODULE}}}
                    end || {Id, Pid, _, _} <- supervisor:which_children(Sup)],
        ?assertEqual({6, maps:from_list(Expected)}, {length(Expected), ?DS:children(Sup)})
    end).

%% ---- nodes that come and go ---------------------------------------------------------------------

%% A client gave up on a member just before that member gave up on a silent peer.
a_client_lists_the_children_of_those_that_answer(_Config) ->
    [First, Silent] = Members = members(["lister", "silent"]),
    start_all(Members),
    Started = in(First, fun() -> start_children(?SUP, 20) end),
    Client = ring_cluster:start_client("listing", nodes_of([First])),
    ok = in(Silent, fun() -> sys:suspend(?SUP) end),
    Listed = in(Client, fun() -> ?DS:children(?SUP) end),
    ?assertEqual([Child || {_, Pid} = Child <- Started, [node(Pid)] =:= nodes_of([First])],
                 lists:sort([{Id, Pid} || {Id, {Pid, _}} <- maps:to_list(Listed)])).

%% The library started all of them on one node.
the_children_of_a_killed_node_are_spread_over_the_others(_Config) ->
    [First, Second, Third] = Members = members(["kill1", "kill2", "kill3"]),
    start_all(Members),
    Started = in(First, fun() -> start_children(?SUP, 60) end),
    Orphans = [Id || {Id, Pid} <- Started, [node(Pid)] =:= nodes_of([Third])],
    ring_cluster:stop_beam(Third),
    await_running([First, Second], [Id || {Id, _} <- Started]),
    ?assertEqual(nodes_of([First, Second]), lists:usort([where(First, Id) || Id <- Orphans])).

%% The library's knew none of them, and none moved there.
a_late_node_knows_all_children_and_takes_its_share(_Config) ->
    [First] = members(["late1"]),
    start_all([First]),
    Ids = [Id || {Id, _} <- in(First, fun() -> start_children(?SUP, 60) end)],
    in(First, fun() -> [ok = ?DS:cast(?SUP, Id, add) || Id <- Ids] end),
    Late = ring_cluster:start_dropin("late2", #{join => nodes_of([First])}),
    start_all([Late]),
    dropin_kit:await_up([First, Late]),
    await_running([Late, First], Ids),
    eventually(Late, fun() ->
        ?DS:local_children(?SUP) =/= []
            andalso lists:all(fun(Id) -> ?DS:node_for(?SUP, Id) =:= node(?DS:whereis(?SUP, Id)) end,
                              Ids)
    end, true),
    ?assertEqual([1], values(Late, Ids)).

children_can_stay_when_a_node_joins(_Config) ->
    [First] = members(["stay1"]),
    Options = [{name, ?SUP}, {rebalance, drain}],
    start(First, Options),
    Old = in(First, fun() -> start_children(?SUP, 60) end),
    Late = ring_cluster:start_dropin("stay2", #{join => nodes_of([First])}),
    start(Late, Options),
    dropin_kit:await_up([First, Late]),
    New = in(Late, fun() ->
        [{Id, Pid} || _ <- lists:seq(1, 60), {ok, Pid, Id} <- [?DS:start_child(?SUP, ?MODULE)]]
    end),
    ?assertEqual(nodes_of([First, Late]), lists:usort([node(Pid) || {_, Pid} <- New])),
    All = Old ++ New,
    [?assertEqual(All, in(Member, fun() -> [{Id, ?DS:whereis(?SUP, Id)} || {Id, _} <- All] end))
     || Member <- [First, Late]],
    ring_cluster:stop_beam(Late),
    await_running([First], lists:sort([Id || {Id, _} <- All])).

%% The new copy could not take its name while the old one was there, and began anew.
children_keep_their_state_when_their_node_stops_in_order(_Config) ->
    [First, Second] = Members = members(["stop1", "stop2"]),
    Spec = ?DS:child_spec([{name, ?SUP}, {listeners, recording_listener}]),
    [ok = in(Member, fun() -> user_app:launch(Spec) end) || Member <- Members],
    Ids = [Id || {Id, _} <- in(First, fun() -> start_children(?SUP, 20) end)],
    in(First, fun() -> [ok = ?DS:cast(?SUP, Id, add) || Id <- Ids] end),
    in(Second, fun init:stop/0),
    await_running([First], Ids),
    ?assertEqual([1], values(First, Ids)),
    [Node] = nodes_of([Second]),
    ?assertMatch([{?SUP, Node, shutdown, [_ | _]}],
                 in(First, fun() -> told(?SUP, on_node_terminate) end)).

only_the_given_nodes_own_children(_Config) ->
    [First, Second] = Members = members(["given1", "given2"]),
    [start(Member, [{name, ?SUP}, {nodes, nodes_of([Second])}]) || Member <- Members],
    eventually(First, fun() -> ?DS:nodes(?SUP) end, nodes_of([Second])),
    Started = in(First, fun() -> start_children(?SUP, 10) end),
    ?assertEqual(nodes_of([Second]), lists:usort([node(Pid) || {_, Pid} <- Started])).

%% ---- listeners ----------------------------------------------------------------------------------

listeners_hear_of_the_processes_of_their_node(Config) ->
    Sup = proplists:get_value(sup, Config),
    Started = on(Config, fun(_) -> start_children(Sup, 20) end),
    Stopped = lists:sublist(Started, 10),
    on(Config, fun(_) -> [ok = ?DS:terminate_child(Sup, Pid) || {_, Pid} <- Stopped] end),
    on_each(Config, fun(_) ->
        [eventually(fun() -> lists:sort(told(Sup, Callback)) end,
                    [{Sup, Id, Pid} || {Id, Pid} <- Children, node(Pid) =:= node()])
         || {Callback, Children} <- [{on_process_start, Started}, {on_process_stop, Stopped}]]
    end).

the_others_hear_of_an_instance_that_stops(Config) ->
    [First, #{node := Node} = Second] = proplists:get_value(members, Config),
    Sup = proplists:get_value(sup, Config),
    Children = on(Config, fun(_) ->
        [Pid || _ <- lists:seq(1, 20), {ok, Pid, _} <- [?DS:start_child(Sup, ?MODULE)]]
    end),
    in(Second, fun() -> ok = gen_server:stop(top(Sup), shutdown, infinity) end),
    eventually(First, fun() -> length(told(Sup, on_node_terminate)) end, 1),
    [{Sup, Node, shutdown, Statuses}] = in(First, fun() -> told(Sup, on_node_terminate) end),
    ?assertEqual(lists:sort([Pid || Pid <- Children, node(Pid) =:= Node]),
                 lists:sort([Pid || {status, Pid, _, _} <- Statuses])).

one_listener_hears_of_each_node(_Config) ->
    [First, Second] = Members = members(["hear1", "hear2"]),
    [start(Member, [{name, ?SUP}, {listeners, [recording_listener]}]) || Member <- Members],
    Third = ring_cluster:start_dropin("hear3", #{join => nodes_of([First])}),
    dropin_kit:await_up([First, Second, Third]),
    [Node] = nodes_of([Third]),
    Heard = fun(Callback) ->
        lists:append([in(Member, fun() -> told(?SUP, Callback) end) || Member <- Members])
    end,
    eventually(fun() -> Heard(on_node_up) end, [{?SUP, Node, [{node_type, visible}]}]),
    ring_cluster:stop_beam(Third),
    eventually(fun() -> [Down || {_, Down, _} <- Heard(on_node_down)] end, [Node]),
    eventually(fun() -> Heard(handle_node_down) end, [{Node, #{name => ?SUP, last_up => Node}}]),
    ?assertEqual({1, [Node]}, {length(Heard(on_node_up)), Heard(handle_node_up)}).

%% ---- what the cases share -----------------------------------------------------------------------

%% On the first member of the case's group, with its instance.
on(Config, Fun) ->
    Sup = proplists:get_value(sup, Config),
    in(hd(proplists:get_value(members, Config)), fun() -> Fun(Sup) end).

on_each(Config, Fun) ->
    Sup = proplists:get_value(sup, Config),
    [in(Member, fun() -> Fun(Sup) end) || Member <- proplists:get_value(members, Config)].

start_all(Members) ->
    [start(Member, [{name, ?SUP}]) || Member <- Members].

start(Member, Options) ->
    in(Member, fun() -> {ok, Pid} = ?DS:start_link(Options), unlink(Pid) end).

top(Sup) -> list_to_atom(atom_to_list(Sup) ++ ".DistributedSupervisor").

start_children(Sup, Count) ->
    [begin
         {ok, Pid, Id} = ?DS:start_child(Sup, {?MODULE, [{name, Id}]}),
         {Id, Pid}
     end || Id <- lists:seq(1, Count)].

%% Each runs once, on one of these members, as the first of them sees it.
await_running([Asked | _] = Members, Ids) ->
    Nodes = nodes_of(Members),
    eventually(Asked, fun() ->
        Children = ?DS:children(?SUP),
        {lists:sort(maps:keys(Children)),
         lists:usort([node(Pid) || {Pid, _} <- maps:values(Children)]) -- Nodes}
    end, {Ids, []}).

values(Member, Ids) ->
    lists:usort(in(Member, fun() -> [?DS:call(?SUP, Id, get) || Id <- Ids] end)).

where(Member, Id) -> in(Member, fun() -> node(?DS:whereis(?SUP, Id)) end).

nodes_of(Members) -> lists:sort([Node || #{node := Node} <- Members]).

map(Options) -> #{id => any, start => {?MODULE, start_link, Options}}.

%% ---- the child ----------------------------------------------------------------------------------

start_link(Options) ->
    case lists:keyfind(name, 1, Options) of
        {name, Name} -> gen_server:start_link(Name, ?MODULE, Options, []);
        false -> gen_server:start_link(?MODULE, Options, [])
    end.

start_with_info(Options) ->
    {ok, Pid} = start_link(Options),
    {ok, Pid, info}.

start_two(First, Second) -> gen_server:start_link(?MODULE, [First, Second], []).

%% Of a child, and of the supervisor in an_instance_is_a_child_by_its_options.
init([#{} = Spec]) -> {ok, {#{}, [Spec]}};
init(Options) ->
    case lists:keyfind(answer, 1, Options) of
        {answer, Answer} -> Answer;
        false -> {ok, {0, Options}}
    end.

handle_call(get, _, {Count, _} = State) -> {reply, Count, State};
handle_call({set, Count}, _, {_, Options}) -> {reply, ok, {Count, Options}};
handle_call(started_with, _, {_, Options} = State) -> {reply, Options, State}.

handle_cast(add, {Count, Options}) -> {noreply, {Count + 1, Options}}.

handle_info(add, {Count, Options}) -> {noreply, {Count + 1, Options}};
handle_info(hello, State) -> {noreply, State}.

migrate(Old, New) -> gen_server:call(New, {set, gen_server:call(Old, get)}).
