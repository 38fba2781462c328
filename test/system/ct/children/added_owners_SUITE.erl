%% On which members added children run: what is asked of a child, of a member, and of its machine.
-module(added_owners_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(added_child, [start/1, start_here/1, start_from_all/2, is_started/1, await_running/3,
                      spec/1]).
-import(dropin_kit, [members/1, members/2]).
-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/1, eventually/3]).

-define(SUP, added).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [a_pinned_child_runs_where_it_was_told_to, a_child_can_wait_for_its_node,
     a_member_starts_no_more_than_it_may, a_larger_machine_owns_more,
     a_node_that_lacks_a_module_stays_out, a_child_without_a_class_is_left_to_the_beams].

a_pinned_child_runs_where_it_was_told_to(_Config) ->
    Members = [First, Second, #{node := Third} = Last] = members(["pin1", "pin2", "pin3"]),
    start(Members),
    Ids = lists:seq(1, 20),
    [{ok, _} = in(First, fun() -> supervisorring:start_child(?SUP, (spec(Id))#{node => Third}) end)
     || Id <- Ids],
    [eventually(Each, fun() -> lists:usort([supervisorring:find(?SUP, Id) || Id <- Ids]) end,
                [Third]) || Each <- Members],
    await_running(First, Ids, [Last]),
    %% It took the place of the child that ran, and had none of its state.
    ?assertMatch({error, {already_started, Pid}} when node(Pid) =:= Third,
                 in(First, fun() ->
                     supervisorring:start_child(?SUP, (spec(1))#{node => node()})
                 end)),
    ?assertMatch({error, {no_member_up, [nobody@nowhere]}},
                 in(First, fun() ->
                     supervisorring:start_child(?SUP, (spec(21))#{node => nobody@nowhere})
                 end)),
    ring_cluster:stop_beam(Last),
    await_running(First, Ids, [First, Second]),
    [Back] = members(["pin3"]),
    start([Back]),
    await_running(First, Ids, [Back]).

a_child_can_wait_for_its_node(_Config) ->
    Members = [First, _, #{node := Third} = Last] = members(["wait1", "wait2", "wait3"]),
    start(Members),
    Ids = lists:seq(1, 20),
    [{ok, _} = in(First, fun() ->
         supervisorring:start_child(?SUP, (spec(Id))#{node => Third, node_down => wait})
     end) || Id <- Ids],
    await_running(First, Ids, [Last]),
    ring_cluster:stop_beam(Last),
    await_waiting(First, Ids),
    in(First, fun() ->
        ?assertExit({{no_member_up, [Third]}, {supervisorring, find, _}},
                    supervisorring:find(?SUP, 1)),
        ?assertExit({{no_member_up, [Third]}, {supervisorring, call, _}},
                    supervisorring:call(?SUP, 1, hello)),
        ?assertEqual(undefined, supervisorring:whereis_name({?SUP, 1})),
        {error, Why} = supervisorring:explain(?SUP, 1),
        ?assertMatch([_, _], string:split(Why, ["waits for '", atom_to_list(Third), "'"])),
        ?assertEqual({error, {no_member_up, [Third]}}, supervisorring:restart_child(?SUP, 1)),
        ?assertEqual(ok, supervisorring:terminate_child(?SUP, 1)),
        ?assertEqual(ok, supervisorring:delete_child(?SUP, 1))
    end),
    await_waiting(First, tl(Ids)),
    [Back] = members(["wait3"]),
    start([Back]),
    await_running(First, tl(Ids), [Back]),
    ok = in(Back, fun() -> supervisorring:drain() end),
    await_waiting(First, tl(Ids)),
    ok = in(Back, fun() -> supervisorring:undrain() end),
    await_running(First, tl(Ids), [Back]),
    ?assertEqual({error, {invalid_node_down, sleep}},
                 in(First, fun() ->
                     supervisorring:start_child(?SUP, (spec(1))#{node => Third, node_down => sleep})
                 end)).

await_waiting(Asked, Ids) ->
    eventually(Asked, fun() -> lists:sort(supervisorring:which_children(?SUP)) end,
               [{Id, undefined, worker, [added_child]} || Id <- Ids]).

%% A BEAM hands its children over by start_child, too.
a_member_starts_no_more_than_it_may(_Config) ->
    Members = [First, Second] = members(["most1", "most2"]),
    [{ok, _} = in(Member, fun() -> start_here([{max_children, 5}]) end) || Member <- Members],
    Answers = in(First, fun() ->
        supervisorring:start_children(?SUP, [spec(Id) || Id <- lists:seq(1, 60)])
    end),
    {Started, Refused} = lists:partition(fun added_child:is_started/1, Answers),
    ?assertEqual([{error, max_children}], lists:usort(Refused)),
    ?assertEqual([5, 5], [length([Pid || {ok, Pid} <- Started, node(Pid) =:= Node])
                          || #{node := Node} <- Members]),
    Ids = [Id || {Id, {ok, _}} <- lists:zip(lists:seq(1, 60), Answers)],
    ok = in(Second, fun() -> supervisorring:drain() end),
    await_running(First, Ids, [First]),
    ?assertEqual({error, max_children},
                 in(First, fun() -> supervisorring:start_child(?SUP, spec(61)) end)),
    in(First, fun() ->
        process_flag(trap_exit, true),
        ?assertEqual({error, {supervisor_data, {invalid_max_children, many}}},
                     supervisorring_plain:start_link([{name, other}, {max_children, many}]))
    end).

%% CHILDREN: how many, 300 unless it is given.
a_larger_machine_owns_more(_Config) ->
    Count = list_to_integer(os:getenv("CHILDREN", "300")),
    [First | _] = Equal = members(["weigh1", "weigh2"]),
    start(Equal),
    Ids = start_from_all(Equal, Count),
    Before = settled_pids(Equal, Ids),
    Join = #{join => [maps:get(node, First)]},
    [Third] = members(["weigh3"], Join#{weight => 2}),
    start([Third]),
    After = settled_pids([Third | Equal], Ids),
    ?assertEqual([], moved_elsewhere(Third, Before, After)),
    Owned = [count_on(Member, After) || Member <- [Third | Equal]],
    ct:pal("weights 2, 1, 1: of ~b children they own ~w", [Count, Owned]),
    ?assert(abs(hd(Owned) - Count div 2) < Count div 8),
    %% It comes back with another weight.
    ring_cluster:stop_beam(Third),
    Without = settled_pids(Equal, Ids),
    [Again] = members(["weigh3"], Join),
    start([Again]),
    Last = settled_pids([Again | Equal], Ids),
    ?assertEqual([], moved_elsewhere(Again, Without, Last)),
    ?assert(abs(count_on(Again, Last) - Count div 3) < Count div 8).

%% Of each child, when all members agree where it belongs and it runs there.
settled_pids([Asked | _] = Members, Ids) ->
    Nodes = [Node || #{node := Node} <- Members],
    [eventually(Member, fun() -> ring_view:misplaced(?SUP, Ids, Nodes) end, {[], []})
     || Member <- Members],
    in(Asked, fun() -> ring_view:running(?SUP, Nodes) end).

count_on(#{node := Node}, Children) ->
    length([Id || {Id, Pid} <- Children, node(Pid) =:= Node]).

%% Those that have another pid and do not run on the member that came.
moved_elsewhere(#{node := Come}, Before, After) ->
    [Child || {_, Pid} = Child <- After -- Before, node(Pid) =/= Come].

%% It joined, tried to start its share, logged a line for each child, and left seconds later.
a_node_that_lacks_a_module_stays_out(_Config) ->
    [#{node := Node} = Beam] = members(["lacks_dev"]),
    start([Beam]),
    Ids = start_from_all([Beam], 100),
    Dev = atom_to_list(Node),
    Args = ["--join", Dev, "--supervisor", "added@" ++ Dev],
    Program = ring_cluster:run_ringnode("lacks", ring_cluster:run_args("lacks") ++ Args),
    eventually(fun() ->
        string:find(ring_cluster:log(Program), "added_child for the child") =/= nomatch
    end),
    ?assertEqual([Node], in(Beam, fun() -> ring_view:up(node()) end)),
    await_running(Beam, Ids, [Beam]),
    ?assert(length(string:split(ring_cluster:log(Program), "\n", all)) < 20).

%% Whatever its id. The C node stays an owner, for the children that it can run.
a_child_without_a_class_is_left_to_the_beams(_Config) ->
    [#{node := Beam} = Dev] = members(["class"]),
    start([Dev]),
    Cpp = node_name("class_cpp"),
    _ = ring_cluster:start_ringnode("class_cpp",
                                    ["--join", atom_to_list(Beam), "--supervisor", "added"]),
    State = fun() ->
        #{excluded := Excluded} = supervisorring:explain(?SUP, 1),
        {ring_view:up(node()), Excluded}
    end,
    eventually(Dev, State, {[Beam, Cpp], []}),
    Ids = lists:seq(1, 30),
    Started = in(Dev, fun() -> [supervisorring:start_child(?SUP, spec(Id)) || Id <- Ids] end),
    ?assertEqual([], [Answer || Answer <- Started, not is_started(Answer)]),
    await_running(Dev, Ids, [Dev]),
    ?assertEqual({[Beam, Cpp], []}, in(Dev, State)),
    %% From C++, too, they are called by their ids.
    ?assertEqual(7, in(Dev, fun() ->
        erpc:call(Cpp, supervisorring, call, [?SUP, 7, hello, 5000])
    end)),
    [ok = in(Dev, fun() ->
         ok = supervisorring:terminate_child(?SUP, Id),
         supervisorring:delete_child(?SUP, Id)
     end) || Id <- Ids],
    eventually(Dev, fun() -> supervisorring:which_children(?SUP) end, []).
