%% Children that are added while the ring runs, of supervisors that name no handler: the members
%% keep the list themselves. On which of them they run: added_owners_SUITE.
-module(added_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(added_child, [start/1, start_here/1, start_from_all/2, await_running/3, spec/1]).
-import(dropin_kit, [members/1]).
-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, added).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [every_form_of_child_spec_is_taken, {group, of_three}, {group, of_two},
     a_change_outlives_the_node_that_makes_it,
     a_deleted_child_does_not_come_back, a_ring_that_was_killed_as_a_whole_runs_them_again,
     what_was_answered_outlives_the_whole_ring_again_and_again, a_list_of_ones_own_is_copied,
     many_are_started_at_once, all_are_started_although_the_caller_dies,
     what_ended_normally_is_gone_everywhere, beside_a_legacy_member_a_handler_is_needed].

groups() ->
    [{of_three, [what_does_not_start_is_not_kept, nothing_is_lost_with_a_member]},
     {of_two, [a_start_that_hangs_can_be_ended, a_temporary_child_is_restarted_by_nothing]}].

init_per_group(of_three, Config) -> shared_ring:start(ring_of(["add1", "add2", "add3"]), Config);
init_per_group(of_two, Config) -> shared_ring:start(ring_of(["temp1", "temp2"]), Config).

end_per_group(_Group, _Config) -> ok.

ring_of(Names) ->
    fun(Config) ->
        Members = members(Names),
        start(Members),
        [{members, Members} | Config]
    end.

every_form_of_child_spec_is_taken(_Config) ->
    [Beam] = Members = members(["forms"]),
    start(Members),
    Started = in(Beam, fun() ->
        [supervisorring:start_child(?SUP, Spec)
         || Spec <- [beam_child:spec(tuple),
                     #{id => map, start => {beam_child, start_link, [map]}},
                     #{start => {beam_child, start_link, [without_id]}},
                     {added_child, [{id, 42}]},
                     added_child]]
    end),
    ?assertMatch([{ok, _}, {ok, _}, {ok, _}, {ok, _}, {ok, _}], Started),
    Ids = in(Beam, fun() -> [Id || {Id, _, _, _} <- supervisorring:which_children(?SUP)] end),
    {[_MadeUp], Given} = lists:partition(fun is_binary/1, Ids),
    ?assertEqual([42, added_child, map, tuple], lists:sort(Given)),
    ?assertMatch({error, {already_started, _}},
                 in(Beam, fun() ->
                     supervisorring:start_child(?SUP, {added_child, [{id, 42}]})
                 end)),
    ?assertMatch({error, {invalid_child_spec, _}},
                 in(Beam, fun() -> supervisorring:start_child(?SUP, "no spec") end)).

%% A child is written into the list while it starts.
what_does_not_start_is_not_kept(Config) ->
    Members = [Asked | _] = proplists:get_value(members, Config),
    Ids = lists:seq(1, 12),
    [?assertMatch({error, {not_today, _}},
                  in(Asked, fun() ->
                      Start = {?MODULE, answer, [{error, not_today}]},
                      supervisorring:start_child(?SUP, #{id => Id, start => Start})
                  end)) || Id <- Ids],
    eventually(fun() ->
                   [Id || Member <- Members, Id <- Ids,
                          #{named := true} <- [in(Member, fun() ->
                                                   supervisorring:explain(?SUP, Id)
                                               end)]]
               end, []).

answer(What) -> What.

%% With a file as the list, 84 of 200 children that four callers started were in it.
nothing_is_lost_with_a_member(Config) ->
    Members = [_, _, Third] = proplists:get_value(members, Config),
    Ids = start_from_all(Members, 200),
    ring_cluster:stop_beam(Third),
    [Asked | _] = Left = Members -- [Third],
    await_running(Asked, Ids, Left).

%% From a member and from a client, while one member is killed and another one stops.
a_change_outlives_the_node_that_makes_it(_Config) ->
    Names = ["change1", "change2", "change3"],
    Members = [Stays, Killed, Stops] = members(Names),
    start(Members),
    Client = ring_cluster:start_client("change_client", [node_name(Name) || Name <- Names]),
    Callers = [Stays, Client],
    [in(At, fun() -> start_callers(answers, 8, fun change/2) end) || At <- Callers],
    GoOn = fun() ->
        [begin
             Before = in(At, fun() -> ets:info(answers, size) end),
             eventually(At, fun() -> ets:info(answers, size) > Before + 500 end, true)
         end || At <- Callers]
    end,
    GoOn(),
    [] = os:cmd("kill -KILL " ++ in(Killed, fun os:getpid/0)),
    GoOn(),
    ok = in(Stops, fun() -> application:stop(supervisorring) end),
    GoOn(),
    ?assertEqual([], [Failed || At <- Callers,
                                {_, Function, Answer} = Failed <- in(At, fun answers/0),
                                not succeeded(Function, Answer)]).

%% Processes on this node, which write into the table what they are answered.
start_callers(Table, Count, Call) ->
    Self = self(),
    Owner = spawn(fun() ->
        Table = ets:new(Table, [named_table, public]),
        Self ! {self(), ready},
        timer:sleep(infinity)
    end),
    receive {Owner, ready} -> ok end,
    [spawn(fun() -> Call(Caller, 1) end) || Caller <- lists:seq(1, Count)].

change(Caller, N) ->
    Id = {node(), Caller, N},
    [ets:insert(answers, {{Id, Nth}, Function, catch supervisorring:Function(?SUP, Of)})
     || {Nth, {Function, Of}} <- lists:enumerate([{start_child, spec(Id)}, {terminate_child, Id},
                                                  {delete_child, Id}])],
    change(Caller, N + 1).

answers() -> ets:tab2list(answers).

%% A child that has been terminated is started again when its node is lost.
succeeded(delete_child, {error, running}) -> true;
succeeded(start_child, Answer) -> added_child:is_started(Answer);
succeeded(_End, Answer) -> Answer =:= ok.

a_deleted_child_does_not_come_back(_Config) ->
    Members = [First, Second, Third] = members(["del1", "del2", "del3"]),
    start(Members),
    Ids = start_from_all(Members, 30),
    {Deleted, Kept} = lists:split(10, Ids),
    [begin
         ok = in(Second, fun() -> supervisorring:terminate_child(?SUP, Id) end),
         ok = in(First, fun() -> supervisorring:delete_child(?SUP, Id) end)
     end || Id <- Deleted],
    ring_cluster:stop_beam(Third),
    await_running(First, Kept, [First, Second]).

a_ring_that_was_killed_as_a_whole_runs_them_again(_Config) ->
    [Dev] = members(["power"]),
    in(Dev, fun() -> {ok, _} = start_here([{members, native}]) end),
    Names = ["power1", "power2", "power3"],
    Programs = [start_program(Name) || Name <- Names],
    eventually(Dev, fun() -> length(ring_view:up(node())) end, 4),
    Ids = [{room, N} || N <- lists:seq(1, 40)],
    [{ok, _} = in(Dev, fun() -> supervisorring:start_child(?SUP, native(Id)) end) || Id <- Ids],
    ring_cluster:stop_beam(Dev),
    [ring_cluster:kill(Program) || Program <- Programs],
    [Again] = members(["power"]),
    in(Again, fun() -> {ok, _} = start_here([{members, native}]) end),
    [start_program(Name) || Name <- Names],
    eventually(Again, fun() ->
        lists:sort([Id || {Id, Pid, _, _} <- supervisorring:which_children(?SUP), is_pid(Pid)])
    end, Ids).

%% Under 16 callers. KILLS: how often, 3 unless it is given.
what_was_answered_outlives_the_whole_ring_again_and_again(_Config) ->
    Kills = list_to_integer(os:getenv("KILLS", "3")),
    Names = ["sync1", "sync2", "sync3"],
    Client = ring_cluster:start_client("sync_client", [node_name(Name) || Name <- Names]),
    Callers = in(Client, fun() -> start_callers(known, 16, fun start_and_delete/2) end),
    [begin
        Members = synced_members(Names),
        Before = in(Client, fun() -> ets:info(known, size) end),
        eventually(Client, fun() -> ets:info(known, size) > Before + 200 end, true),
        ring_cluster:kill_together(Members),
        [ring_cluster:stop_beam(Member) || Member <- Members]
     end || _ <- lists:seq(1, Kills)],
    in(Client, fun() -> [exit(Caller, kill) || Caller <- Callers] end),
    [Asked | _] = synced_members(Names),
    Known = in(Client, fun() -> ets:tab2list(known) end),
    Answered = fun(What) -> [Id || {Id, How} <- Known, How =:= What] end,
    ct:log("~b killed, ~b run, ~b deleted, ~b not answered",
           [Kills | [length(Answered(What)) || What <- [runs, deleted, asked]]]),
    ?assert(length(Answered(deleted)) > 10 * Kills),
    eventually(Asked, fun() ->
        Running = [Id || {Id, Pid, _, _} <- supervisorring:which_children(?SUP), is_pid(Pid)],
        {Answered(runs) -- Running, Answered(deleted) -- (Answered(deleted) -- Running),
         Running -- lists:usort(Running)}
    end, {[], [], []}).

synced_members(Names) ->
    Members = dropin_kit:members(Names, #{sync => true}),
    start(Members),
    Members.

%% The table says of each child what was answered last; `asked': nothing yet.
start_and_delete(Caller, N) ->
    Id = {Caller, N},
    ets:insert(known, {Id, asked}),
    case catch supervisorring:start_child(?SUP, spec(Id)) of
        {ok, _} -> ets:insert(known, {Id, runs});
        _ -> timer:sleep(20)
    end,
    N rem 3 =:= 0 andalso delete({Caller, N - 1}),
    start_and_delete(Caller, N + 1).

delete(Id) ->
    case ets:lookup(known, Id) of
        [{_, runs}] ->
            ets:insert(known, {Id, asked}),
            Answers = {catch supervisorring:terminate_child(?SUP, Id),
                       catch supervisorring:delete_child(?SUP, Id)},
            Answers =:= {ok, ok} andalso ets:insert(known, {Id, deleted});
        _ ->
            ok
    end.

%% It started again wherever the ring changed.
what_ended_normally_is_gone_everywhere(_Config) ->
    Members = [First, Second, Third] = members(["end1", "end2", "end3"]),
    start(Members),
    Ids = lists:seq(1, 30),
    [{ok, _} = in(First, fun() ->
         supervisorring:start_child(?SUP, (spec(Id))#{restart => transient})
     end) || Id <- Ids],
    {Ended, Kept} = lists:split(20, Ids),
    [ok = in(Second, fun() -> supervisorring:call(?SUP, Id, stop) end) || Id <- Ended],
    [Again | _] = Ended,
    eventually(Second, fun() -> supervisorring:whereis_name({?SUP, Again}) end, undefined),
    {ok, _} = in(Second, fun() -> supervisorring:start_child(?SUP, spec(Again)) end),
    eventually(First, fun() ->
        lists:sort([Id || {Id, _, _, _} <- supervisorring:which_children(?SUP)])
    end, [Again | Kept]),
    ring_cluster:stop_beam(Third),
    await_running(First, [Again | Kept], [First, Second]).

%% It could not be removed, and hung again after each restart of its node.
a_start_that_hangs_can_be_ended(Config) ->
    Members = [First, Second] = proplists:get_value(members, Config),
    Here = fun() -> #{here := State} = supervisorring:explain(?SUP, hang), State end,
    {_, Starter} = spawn_monitor(fun() ->
        exit(in(First, fun() ->
            supervisorring:start_child(?SUP, (spec(hang))#{shutdown => 500})
        end))
    end),
    eventually(fun() -> lists:sort([in(Member, Here) || Member <- Members]) end, [none, starting]),
    ?assertEqual(ok, in(Second, fun() -> supervisorring:terminate_child(?SUP, hang) end)),
    receive {'DOWN', Starter, _, _, Answer} -> ?assertMatch({error, {killed, _}}, Answer) end,
    eventually(fun() ->
        [{in(Member, Here), in(Member, fun() ->
             #{named := Named} = supervisorring:explain(?SUP, hang), Named
         end)} || Member <- Members]
    end, [{none, false}, {none, false}]).

%% It moves with the ring, and ends with its node.
a_temporary_child_is_restarted_by_nothing(Config) ->
    [#{node := Node} = First, Second] = proplists:get_value(members, Config),
    ok = in(Second, fun() -> supervisorring:drain() end),
    Ids = lists:seq(1, 30),
    [{ok, _} = in(First, fun() ->
         supervisorring:start_child(?SUP, (spec(Id))#{restart => temporary})
     end) || Id <- Ids],
    await_running(First, Ids, [First]),
    ok = in(Second, fun() -> supervisorring:undrain() end),
    Running = fun() -> [{Id, node(Pid)} || {Id, Pid, _, _} <- supervisorring:which_children(?SUP)]
              end,
    eventually(First, fun() ->
        All = Running(),
        {length(All), length(lists:usort([On || {_, On} <- All]))}
    end, {30, 2}),
    Here = lists:sort([Id || {Id, On} <- in(First, Running), On =:= Node]),
    ring_cluster:stop_beam(Second),
    eventually(First, fun() -> ring_view:up(node()) end, [Node]),
    await_running(First, Here, [First]).

%% One node after the other gets a version of the supervisor without a handler.
a_list_of_ones_own_is_copied(_Config) ->
    Names = ["copy1", "copy2"],
    Ids = lists:seq(1, 20),
    Specs = [{Id, {added_child, start_link, [Id]}, permanent, 5000, worker, [added_child]}
             || Id <- Ids],
    Old = fun() ->
        dropin_kit:define(listed_handler, lists:flatten(io_lib:format(
            "match(_) -> true. get_all() -> ~0p. add(_) -> ok. del(_) -> ok.", [Specs]))),
        start_listed("{dyn_child_handler, listed_handler}")
    end,
    Members = [First, #{node := Other}] = members(Names),
    [in(Member, Old) || Member <- Members],
    await_running(First, Ids, Members),
    ?assertEqual({ok, 20}, in(First, fun() -> supervisorring:copy_list(?SUP) end)),
    After = [begin
                 ok = in(Member, fun() -> application:stop(supervisorring) end),
                 ring_cluster:stop_beam(Member),
                 [Again] = dropin_kit:members([Name], #{join => [Other]}),
                 in(Again, fun() -> start_listed("") end),
                 Again
             end || {Name, Member} <- lists:zip(Names, Members)],
    await_running(hd(After), Ids, After),
    [eventually(Member, fun() ->
         [Id || Id <- Ids, not maps:get(named, supervisorring:explain(?SUP, Id))]
     end, []) || Member <- After].

start_listed(Handler) ->
    dropin_kit:define(?SUP, "init(_) -> {ok, {#{}, [" ++ Handler ++ "]}}."),
    {ok, Sup} = supervisorring:start_link({local, ?SUP}, ?SUP, []),
    unlink(Sup),
    ok.

many_are_started_at_once(_Config) ->
    [Member] = members(["bulk"]),
    start([Member]),
    in(Member, fun() ->
        {ok, Runs} = supervisorring:start_child(?SUP, spec(7)),
        Answers = supervisorring:start_children(?SUP, [spec(Id) || Id <- lists:seq(1, 1000)]),
        ?assertEqual({error, {already_started, Runs}}, lists:nth(7, Answers)),
        ?assertEqual([Pid || {ok, Pid} <- Answers],
                     [supervisorring:whereis_name({?SUP, Id})
                      || Id <- lists:seq(1, 1000), Id =/= 7]),
        ?assertEqual([], supervisorring:start_children(?SUP, []))
    end).

%% The specs beyond the first window were not started once the caller had died.
all_are_started_although_the_caller_dies(_Config) ->
    [Member] = members(["bulk_caller"]),
    start([Member]),
    in(Member, fun() ->
        Kills = #{id => kills, start => {?MODULE, kill, [bulk_caller]}},
        Specs = [Kills | [spec(Id) || Id <- lists:seq(1, 1000)]],
        {_, Monitor} = spawn_monitor(fun() ->
            register(bulk_caller, self()),
            supervisorring:start_children(?SUP, Specs)
        end),
        receive {'DOWN', Monitor, _, _, Reason} -> ?assertEqual(killed, Reason) end,
        eventually(fun() -> map_get(active, supervisorring:count_children(?SUP)) end, 1000)
    end).

kill(Name) -> exit(whereis(Name), kill), ignore.

%% The Elixir library ends children that no handler names.
beside_a_legacy_member_a_handler_is_needed(_Config) ->
    [Beam] = members(["beside"]),
    start([Beam]),
    #{node := Old} = ring_cluster:start_legacy("beside_old", [maps:get(node, Beam)]),
    eventually(Beam, fun() -> lists:member(Old, ring_view:up(node())) end, true),
    eventually(Beam, fun() ->
        Id = erlang:unique_integer([positive]),
        {error, {cannot_match_handler, Id}}
            =:= supervisorring:start_child(?SUP, {added_child, [{id, Id}]})
    end, true).

%% What the cases share

%% What it has answered is on its disk.
start_program(Name) ->
    Dev = atom_to_list(node_name("power")),
    ring_cluster:start_ringnode(Name, ["--join", Dev, "--supervisor", "added"]).

native({room, N}) ->
    #{id => {room, N}, start => {counter, start_link, [N]}}.
