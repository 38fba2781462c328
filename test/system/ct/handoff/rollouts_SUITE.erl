%% Deploys, canaries and rollbacks in which nothing fails but the user's own release.
-module(rollouts_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, games).
-define(MS, 20000).
-define(SERVER,
        "init(_) -> {ok, #{value => 0, tags => []}}. handle_info(_, S) -> {noreply, S}."
        " handle_call(tags, _, S) -> {reply, map_get(tags, S), S};"
        " handle_call(add, _, #{value := N} = S) -> {reply, N + 1, S#{value := N + 1}}.").

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_stop_of_the_tree_deletes_no_child, a_handoff_deletes_no_linked_child,
     a_stop_elsewhere_deletes_no_linked_child, an_escalation_deletes_no_linked_child,
     a_group_restart_deletes_no_linked_child, a_call_that_a_linked_handoff_interrupts_runs_once,
     migrate_reaches_the_new_instance_by_name, a_taken_name_has_its_remedy_logged,
     a_node_without_the_code_is_not_ready, a_beam_serves_what_a_class_cannot,
     a_beam_serves_what_a_class_on_another_cannot, a_class_is_checked_once_there_is_a_state,
     a_class_is_checked_before_its_first_server, an_unfit_class_takes_no_unsaved_server,
     a_rollback_keeps_a_field_and_a_key,
     a_large_state_moves, a_large_state_with_a_name_survives_a_failed_handoff,
     a_saved_regex_is_compiled_again].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/rollout_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

%% Transient children

%% A child that was linked to a later sibling of its supervisor was deleted with its checkpoint.
a_stop_of_the_tree_deletes_no_child(Config) ->
    A = beam("a", [], workers(Config)),
    Ids = ids(game, 4) ++ ids(cpp, 2),
    in(A, fun() ->
        Args = [{local, ?SUP}, rollout_child, {ring, #{}}],
        Ring = #{id => ring, type => supervisor, start => {supervisorring, start_link, Args}},
        Events = fun(Name) -> #{id => Name, start => {gen_event, start_link, [{local, Name}]}} end,
        Slow = #{id => slow, shutdown => 200, start => {?MODULE, start_slow, []}},
        Start = fun() ->
            Tree = {tree, [Events(repo), Ring, Slow, Events(topics)]},
            {ok, Top} = supervisor:start_link(rollout_child, Tree),
            unlink(Top),
            Top
        end,
        Subscribe = fun() -> [true = call(Id, {link, whereis(topics)}) || Id <- Ids] end,
        First = Start(),
        add_saved(Ids),

        Subscribe(),
        ok = gen_server:stop(First),
        Second = Start(),
        await_values(Ids),

        Subscribe(),
        Old = whereis(topics),
        exit(whereis(repo), kill),
        dropin_kit:await_gone(Old),
        _ = supervisor:which_children(Second),
        await_values(Ids),

        %% Their own stops still remove them.
        Stops = [{game1, normal}, {game2, shutdown}, {cpp1, shutdown}],
        [ok = call(Id, {stop, Why}) || {Id, Why} <- Stops],
        Listed = fun() ->
            lists:sort([Id || {Id, _, _, _} <- supervisorring:which_children(?SUP)])
        end,
        eventually(Listed, [cpp2, game3, game4])
    end).

%% It ignores the shutdown, so the children's exits are handled before their supervisor stops.
start_slow() ->
    {ok, spawn_link(fun() -> process_flag(trap_exit, true), timer:sleep(infinity) end)}.

a_handoff_deletes_no_linked_child(Config) ->
    Beam = fun(Name, Join) -> beam(Name, Join, workers(Config)) end,
    [A, B] = [Beam("a", []), Beam("b", ["a"])],
    [supervise(Member, #{}) || Member <- [A, B]],
    {Games, Rooms} = {ids(game, 24) ++ ids(cpp, 48), ids(room, 72)},
    in(A, fun() -> add_saved([cpp0]) end),
    server_kit:c_node("x", ["a"], [?SUP], [], Config),
    server_kit:await_owners(A, ?SUP, ["a", "b", "x"]),
    in(A, fun() ->
        add_saved(Games ++ Rooms),
        [true = call(Game, {link, supervisorring:whereis(?SUP, Room)})
         || {Game, Room} <- lists:zip(Games, Rooms)]
    end),

    supervise(Beam("c", ["a"]), #{}),
    await_placed(A, Games ++ Rooms, ["a", "b", "c", "x"]),
    in(A, fun() -> await_values(Games ++ Rooms) end).

a_stop_elsewhere_deletes_no_linked_child(Config) ->
    survive_links(#{}, fun(Top, _Unlinked) -> gen_server:stop(Top) end, Config).

an_escalation_deletes_no_linked_child(Config) ->
    survive_links(#{intensity => 0}, fun(_Top, Unlinked) -> exit(Unlinked, kill) end, Config).

a_group_restart_deletes_no_linked_child(Config) ->
    survive_links(#{strategy => one_for_all}, fun(_Top, Unlinked) -> exit(Unlinked, kill) end,
                  Config).

%% Each child on a is linked to one on b, whose supervisor then ends its children.
survive_links(Flags, End, Config) ->
    [A, B] = [beam("a", [], workers(Config)), beam("b", ["a"], workers(Config))],
    supervise(A, #{}),
    Top = supervise(B, Flags),
    server_kit:await_owners(A, ?SUP, ["a", "b"]),
    Ids = lists:append([[Game, Cpp] || {Game, Cpp} <- lists:zip(ids(game, 20), ids(cpp, 20))]),
    in(B, fun() ->
        add_saved(Ids),
        Pid = fun(Id) -> supervisorring:whereis(?SUP, Id) end,
        {[Unlinked | Here], There} = lists:partition(fun(Id) -> node(Pid(Id)) =:= node() end, Ids),
        Count = min(length(Here), length(There)),
        Pairs = lists:zip(lists:sublist(There, Count), lists:sublist(Here, Count)),
        [true = call(Id, {link, Pid(Other)}) || {Id, Other} <- Pairs],

        Linked = [Pid(Id) || {Id, _} <- Pairs],
        End(Top, Pid(Unlinked)),
        lists:foreach(fun dropin_kit:await_gone/1, Linked)
    end),
    in(A, fun() -> await_values(Ids) end).

%% The child has the reason of a C++ instance that has moved, so its caller sent the call again.
a_call_that_a_linked_handoff_interrupts_runs_once(_Config) ->
    A = beam("a", []),
    supervise(A, #{}),
    in(A, fun() ->
        add_saved([game]),
        Reason = {shutdown, {moved, self()}},
        ?assertExit({Reason, _}, call(game, {add_and_exit, Reason})),
        eventually(fun() -> catch call(game, get) end, 1001)
    end).

%% Handoffs

migrate_reaches_the_new_instance_by_name(_Config) ->
    A = beam("a", []),
    supervise(A, #{}),
    Ways = [{erpc, start_link}, {task, start_link}, {old, start_link}, {managed, start_link},
            {stop, start_link}, {called_back, start_managed}],
    Ids = [Id || {Id, _} <- Ways],
    in(A, fun() ->
        {ok, _} = rollout_child:start_manager(),
        [{ok, _} = supervisorring:start_child(?SUP, rollout_child:spec(Id, Start, transient))
         || {Id, Start} <- Ways],
        [ok = call(Id, {set, 1000}) || Id <- Ids]
    end),

    B = beam("b", ["a"]),
    {ok, _} = in(B, fun rollout_child:start_manager/0),
    supervise(B, #{}),
    server_kit:await_owners(A, ?SUP, ["a", "b"]),
    ok = in(A, fun() -> supervisorring:drain([]) end),
    await_placed(B, Ids, ["b"]),
    in(B, fun() -> await_values(Ids) end),

    %% The child that has stopped itself in migrate/3 is still stored.
    ok = in(A, fun supervisorring:undrain/0),
    ring_cluster:stop_beam(B),
    await_placed(A, Ids, ["a"]).

a_taken_name_has_its_remedy_logged(_Config) ->
    [A, B] = [beam("a", []), beam("b", ["a"])],
    supervise(A, #{}),
    Ids = ids(game, 24),
    in(A, fun() -> add_saved(Ids) end),

    in(B, fun() -> [{ok, _} = gen_event:start({local, Id}) || Id <- Ids] end),
    supervise(B, #{}),
    eventually(fun() -> dropin_kit:lines(A, "handoff: :stop_first") =/= [] end, true).

a_large_state_moves(Config) ->
    A = beam("a", [], workers(Config)),
    server_kit:supervise(A, [{name, ?SUP}]),
    in(A, fun() ->
        {ok, _} = supervisorring:start_child(?SUP, #{id => 1, start => {index, start_link, [1]}}),
        ok = call(1, {fill, 70 bsl 20})
    end),

    server_kit:c_node("x", ["a"], [?SUP], [], Config),
    server_kit:await_owners(A, ?SUP, ["a", "x"]),
    ok = in(A, fun() -> supervisorring:drain([]) end),
    await_placed(A, [1], ["x"]),
    ?assertEqual(70 bsl 20, in(A, fun() -> call(1, size) end)).

%% A child that had stopped first was killed to free its name for its restart, although it still
%% had the pieces of its state.
a_large_state_with_a_name_survives_a_failed_handoff(Config) ->
    [A, B] = [beam(Name, Join, workers(Config)) || {Name, Join} <- [{"a", []}, {"b", ["a"]}]],
    Options = [{name, ?SUP}, {handoff, stop_first}],
    server_kit:supervise(A, Options),
    in(A, fun() ->
        Spec = #{id => 1, start => {index, start_link, [{local, index}, 1]}},
        {ok, _} = supervisorring:start_child(?SUP, Spec),
        ok = call(1, {fill, 70 bsl 20})
    end),

    {ok, _} = in(B, fun() -> gen_event:start({local, index}) end),
    server_kit:supervise(B, Options),
    %% b is not ready once it has refused the child.
    Owners = fun() -> lists:usort([supervisorring:find(?SUP, N) || N <- lists:seq(1, 64)]) end,
    eventually(A, Owners, [node_name("a"), node_name("b")]),
    in(A, fun() -> spawn(fun() -> supervisorring:drain([]) end) end),
    eventually(fun() -> dropin_kit:lines(A, "could not be started there") =/= [] end, true),
    ?assertEqual(70 bsl 20, in(A, fun() -> call(1, size) end)).

%% Releases that lack something

a_node_without_the_code_is_not_ready(_Config) ->
    [A, B] = [beam("a", []), beam("b", ["a"])],
    Define = fun() ->
        dropin_kit:define(counter, ?SERVER),
        dropin_kit:define(room, "start_link() -> gen_event:start_link().")
    end,
    Supervise = fun(Member) ->
        [server_kit:supervise(Member, Options)
         || Options <- [[{name, counters}, {on_demand, counter}], [{name, ?SUP}]]]
    end,
    in(A, Define),
    Supervise(A),
    Room = fun(Id) -> #{id => Id, start => {room, start_link, []}} end,
    {ok, _} = in(A, fun() -> supervisorring:start_child(?SUP, Room(1)) end),
    [1] = in(A, fun() -> call_all(counters, lists:seq(1, 20), add) end),

    in(B, fun() -> dropin_kit:define(counter, "unrelated() -> ok.") end),
    Supervise(B),
    Missing = fun() ->
        lists:sort([Code || #{missing_code := Code} <- voters_kit:status(B, supervisors)])
    end,
    eventually(Missing, [[counter], [room]]),
    eventually(fun() -> lists:usort(problems(B, not_serving)) end, [missing_code]),
    ?assertEqual([2], in(A, fun() -> call_all(counters, lists:seq(1, 20), add) end)),
    ?assertEqual([1], in(A, fun() -> call_all(counters, lists:seq(21, 40), add) end)),

    %% It takes no share, and stays unready when the child that it has seen first is gone.
    server_kit:await_owners(A, ?SUP, ["a"]),
    in(A, fun() ->
        [{ok, _} = supervisorring:start_child(?SUP, Room(Id)) || Id <- lists:seq(2, 20)],
        ok = supervisorring:remove_child(?SUP, 1)
    end),
    timer:sleep(2500),
    ?assertEqual([[counter], [room]], Missing()),

    in(B, Define),
    eventually(fun() -> problems(B, not_serving) end, []),
    await_placed(A, lists:seq(2, 20), ["a", "b"]).

a_beam_serves_what_a_class_cannot(Config) ->
    A = beam("a", []),
    Sups = [narrow, forgetful, broken],
    {Old, New} = {lists:seq(1, 20), lists:seq(21, 40)},
    in(A, fun() -> [dropin_kit:define(Sup, ?SERVER) || Sup <- Sups] end),
    [server_kit:supervise(A, [{name, Sup}, {on_demand, Sup}]) || Sup <- Sups],
    in(A, fun() ->
        [[1] = call_all(Sup, Old, add) || Sup <- Sups],
        [ok = supervisorring:terminate_child(Sup, Id) || Sup <- Sups, Id <- Old]
    end),

    #{node := Cpp} = CNode = server_kit:c_node("x", ["a"], Sups, [], Config),
    [server_kit:await_owners(A, Sup, ["a", "x"]) || Sup <- Sups],
    in(A, fun() ->
        [?assertEqual({Sup, [2], [1]}, {Sup, call_all(Sup, Old, add), call_all(Sup, New, add)})
         || Sup <- Sups],
        #{health := #{problems := Problems}} = dropin_kit:ask(Cpp, status, []),
        ?assertEqual(3, length([Sent || #{cause := children_sent_back} = Sent <- Problems]))
    end),

    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)),
    in(A, fun() ->
        [?assertEqual({Sup, [2], [[]]}, {Sup, call_all(Sup, New, add), call_all(Sup, New, tags)})
         || Sup <- Sups]
    end).

%% The canary has the module too, but its classes win.
a_beam_serves_what_a_class_on_another_cannot(Config) ->
    Sups = [narrow, forgetful, broken, sound],
    {Old, New} = {lists:seq(1, 20), lists:seq(21, 40)},
    Supervise = fun(Member) ->
        in(Member, fun() -> [dropin_kit:define(Sup, ?SERVER) || Sup <- Sups] end),
        [server_kit:supervise(Member, [{name, Sup}, {on_demand, Sup}]) || Sup <- Sups]
    end,
    Supervise(A = beam("a", [])),
    in(A, fun() ->
        [[1] = call_all(Sup, Old, add) || Sup <- Sups],
        [ok = supervisorring:terminate_child(Sup, Id) || Sup <- Sups, Id <- tl(tl(Old))]
    end),

    Supervise(B = beam("b", ["a"], workers(Config))),
    [server_kit:await_owners(A, Sup, ["a", "b"]) || Sup <- Sups],
    in(A, fun() ->
        [?assertEqual({Sup, [1], [2]}, {Sup, call_all(Sup, New, add), call_all(Sup, Old, add)})
         || Sup <- Sups],
        [?assertEqual(supervisorring:find(sound, Id), node(supervisorring:whereis(sound, Id)))
         || Id <- New]
    end),
    ?assertEqual(3, length([Sent || children_sent_back = Sent <- problems(B, degraded)])),

    ring_cluster:stop_beam(B),
    in(A, fun() ->
        [?assertEqual({Sup, [3], [2], [[]]},
                      {Sup, call_all(Sup, Old, add), call_all(Sup, New, add),
                       call_all(Sup, New, tags)})
         || Sup <- Sups]
    end).

%% The store is empty when the class creates its first server.
a_class_is_checked_once_there_is_a_state(Config) ->
    A = beam("a", []),
    in(A, fun() -> dropin_kit:define(forgetful, ?SERVER) end),
    server_kit:supervise(A, [{name, forgetful}, {on_demand, forgetful}]),
    #{node := Cpp} = CNode = server_kit:c_node("x", ["a"], [forgetful], [], Config),
    server_kit:await_owners(A, forgetful, ["a", "x"]),
    Later = in(A, fun() ->
        IsOnCpp = fun(Id) -> supervisorring:find(forgetful, Id) =:= Cpp end,
        {[First | OnCpp], OnBeam} = lists:partition(IsOnCpp, lists:seq(1, 40)),
        [1] = call_all(forgetful, [First | OnBeam], add),
        %% The node looks for a state once a second.
        timer:sleep(1000),
        [1] = call_all(forgetful, OnCpp, add),
        OnCpp
    end),

    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)),
    ?assertEqual([2], in(A, fun() -> call_all(forgetful, Later, add) end)).

%% No saved state has reached the class when the first new id is called.
a_class_is_checked_before_its_first_server(Config) ->
    A = beam("a", []),
    {Unfit, Fit} = {[narrow, forgetful, unsaving], [sound, lazy]},
    {Sups, New} = {Unfit ++ Fit, lists:seq(1, 20)},
    in(A, fun() -> [dropin_kit:define(Sup, ?SERVER) || Sup <- Sups] end),
    [server_kit:supervise(A, [{name, Sup}, {on_demand, Sup}]) || Sup <- Sups],
    in(A, fun() ->
        [{[1], ok} = {call_all(Sup, [old], add), supervisorring:terminate_child(Sup, old)}
         || Sup <- Sups]
    end),

    #{node := Cpp} = CNode = server_kit:c_node("x", ["a"], Sups, [], Config),
    [server_kit:await_owners(A, Sup, ["a", "x"]) || Sup <- Sups],
    in(A, fun() ->
        [?assertEqual({Sup, [1]}, {Sup, call_all(Sup, New, add)}) || Sup <- Sups],
        #{health := #{problems := Problems}} = dropin_kit:ask(Cpp, status, []),
        ?assertEqual(3, length([Sent || #{cause := children_sent_back} = Sent <- Problems])),
        [?assertEqual(supervisorring:find(Sup, Id), node(supervisorring:whereis(Sup, Id)))
         || Sup <- Fit, Id <- New]
    end),

    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)),
    in(A, fun() ->
        [?assertEqual({Sup, [2], [[]]}, {Sup, call_all(Sup, New, add), call_all(Sup, New, tags)})
         || Sup <- Sups]
    end).

%% Such a server has no record to refuse, so its handoff gave it the initial state of the class.
%% Only a load shows that a value does not fit.
an_unfit_class_takes_no_unsaved_server(Config) ->
    A = beam("a", []),
    {Saved, Unsaved} = {lists:seq(1, 20), lists:seq(21, 40)},
    Source = lists:flatten(string:replace(?SERVER, "[]", "#{kept => 0.5}")),
    in(A, fun() -> dropin_kit:define(shallow, Source) end),
    server_kit:supervise(A, [{name, shallow}, {on_demand, shallow}]),
    [1] = in(A, fun() -> call_all(shallow, Saved, add) end),
    #{node := Cpp} = CNode = server_kit:c_node("x", ["a"], [shallow], [], Config),
    Logs = fun(Pattern) -> voters_kit:has(dropin_kit:lines(A), Pattern) end,
    eventually(fun() -> Logs("move to .x@.*bad_state") end, true),

    in(A, fun() -> ok = dropin_kit:ask(Cpp, drain, []) end),
    server_kit:await_owners(A, shallow, ["a"]),
    [Tags] = in(A, fun() -> call_all(shallow, Unsaved, tags) end),
    in(A, fun() -> ok = dropin_kit:ask(Cpp, undrain, []) end),
    eventually(fun() -> Logs("move to .x@.*no saved state") end, true),

    ?assertEqual([1], in(A, fun() -> call_all(shallow, Unsaved, add) end)),
    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)),
    ?assertEqual([Tags], in(A, fun() -> call_all(shallow, Unsaved, tags) end)).

%% A later release has saved the field `tags', and has a handler of that name.
a_rollback_keeps_a_field_and_a_key(Config) ->
    A = beam("a", [], workers(Config)),
    server_kit:supervise(A, [{name, ?SUP}, {on_demand, rolled_back}]),
    Keyed = fun() -> supervisorring:call(?SUP, 1, tags, [{idempotency_key, key}]) end,
    in(A, fun() ->
        server_kit:import(?SUP, [1], {'$server', 1, 1, #{value => 7, tags => [new]}, 0, #{}}),
        ?assertMatch({error, {bad_request, _}}, Keyed()),
        ?assertEqual(8, call(1, add)),
        Crashes = fun() ->
            #{supervisors := [#{servers := #{crashes := Count}}]} = supervisorring:status(),
            Count
        end,
        eventually(Crashes, 1),
        dropin_kit:define(later, ?SERVER),
        ok = gen_server:stop(supervisorring_global:global_name(?SUP))
    end),

    server_kit:supervise(A, [{name, ?SUP}, {on_demand, later}]),
    ?assertEqual({[new], 9}, in(A, fun() -> {Keyed(), call(1, add)} end)).

%% Since OTP 28, a compiled pattern is a reference that dies with its VM.
a_saved_regex_is_compiled_again(_Config) ->
    A = beam("a", []),
    in(A, fun() ->
        {ok, _} = application:ensure_all_started(elixir),
        dropin_kit:define(filter, ?SERVER)
    end),
    server_kit:supervise(A, [{name, filters}, {on_demand, filter}]),
    supervise(A, #{}),
    in(A, fun() ->
        {ok, Regex} = 'Elixir.Regex':compile(<<"spam">>, <<"i">>),
        Dead = [{Regex#{re_pattern := {re_pattern, 0, 0, 0, make_ref()}}}],
        server_kit:import(filters, [1], {'$server', 1, 1, #{value => 0, tags => Dead}, 0, #{}}),
        add_saved([game]),
        [ok = call(game, Request) || Request <- [{set, Dead}, save]],
        server_kit:kill(?SUP, game),

        [?assert('Elixir.Regex':'match?'(Loaded, <<"Spam!">>))
         || [{Loaded}] <- [supervisorring:call(filters, 1, tags), call(game, get)]]
    end).

%% Helpers

beam(Name, Join) -> beam(Name, Join, #{}).

beam(Name, Join, Env) ->
    ring_cluster:start_dropin(Name, Env#{join => lists:map(fun ring_cluster:node_name/1, Join)}).

workers(Config) -> #{workers => [proplists:get_value(workers, Config)]}.

supervise(Member, Flags) ->
    in(Member, fun() ->
        {ok, Pid} = supervisorring:start_link({local, ?SUP}, rollout_child, {ring, Flags}),
        unlink(Pid),
        Pid
    end).

ids(Kind, Count) -> [list_to_atom(lists:concat([Kind, N])) || N <- lists:seq(1, Count)].

add_saved(Ids) ->
    [begin
         {ok, _} = supervisorring:start_child(?SUP, transient(Id)),
         ok = call(Id, {set, 1000}),
         ok = call(Id, save)
     end || Id <- Ids].

transient(Id) ->
    Spec = rollout_child:spec(Id, start_link, transient),
    case atom_to_list(Id) of
        "cpp" ++ _ -> Spec#{start := {cpp_game, start_link, [Id]}, modules := [cpp_game]};
        _ -> Spec
    end.

call(Id, Request) -> supervisorring:call(?SUP, Id, Request, ?MS).

call_all(Sup, Ids, Request) ->
    lists:usort([supervisorring:call(Sup, Id, Request, ?MS) || Id <- Ids]).

await_values(Ids) -> eventually(fun() -> catch call_all(?SUP, Ids, get) end, [1000]).

%% Waits until each child runs on its owner, and those are the named members.
await_placed(Member, Ids, Names) ->
    Places = fun() ->
        lists:usort([{catch node(supervisorring:whereis(?SUP, Id)), supervisorring:find(?SUP, Id)}
                     || Id <- Ids])
    end,
    eventually(Member, Places, [{node_name(Name), node_name(Name)} || Name <- Names]).

problems(Member, Level) ->
    #{problems := Problems} = voters_kit:status(Member, health),
    [Cause || #{cause := Cause, level := Of} <- Problems, Of =:= Level].
