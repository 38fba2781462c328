%% Timers and messages that kill their node, beside innocent ones that are under way at each death.
-module(poison_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(scripted_kit, [run/2]).
-import(messages_kit, [list/1, await_count/2]).

suite() -> [{timetrap, {seconds, 180}}].

all() -> [a_message_halts_its_beam, a_periodic_timer_aborts_in_cpp,
          a_quarantined_server_is_purged, a_quarantined_server_is_released,
          a_timer_activates_a_deadly_server, a_message_creates_a_deadly_server].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

a_message_halts_its_beam(Config) ->
    Target = {pool, target},
    Steps = fun(Poison) ->
        Tells = [{tell, Target, Each} || Each <- [[{digit, 1}], Poison, [{digit, 2}]]],
        [{schedule, soon, 500, [{tell, {pool, slow}, [{sleep, 500}, {add, 1}]} | Tells]}]
    end,
    in(survive(scripted_server, Steps, Config), fun() ->
        await_count(Target, 12),
        await_count({pool, slow}, 1),
        ?assertMatch([#{id := Target, reason := <<"killed_its_node">>}],
                     supervisorring_messages:dead_letters(pool))
    end).

a_periodic_timer_aborts_in_cpp(Config) ->
    Steps = fun(Poison) -> [{every, bad, 500, Poison}, {schedule, good, 500, [{add, 1}]}] end,
    in(survive(scripted_worker, Steps, Config), fun() ->
        await_count({pool, first}, 1),
        ?assertMatch([#{name := bad, suspended := true}, #{name := bad, kind := dead}],
                     list({pool, first}))
    end).

a_quarantined_server_is_purged(Config) ->
    Id = {pool, {activate, script(deadly, [])}},
    in(start(scripted_worker, Config), fun() ->
        run(Id, [{schedule, a, 86400000, []}]),
        quarantine(Id),
        ok = supervisorring_messages:drop_all(pool, Id),
        ?assertEqual([], list(Id)),
        ?assertMatch(#{supervisors := [#{quarantined := 1}]}, supervisorring:status())
    end).

a_quarantined_server_is_released(Config) ->
    Id = {pool, {activate, script(deadly, [])}},
    in(start(scripted_worker, Config), fun() ->
        run(Id, [{add, 1}]),
        quarantine(Id),
        ?assertMatch({ok, _}, supervisorring:restart_child(pool, Id)),
        ?assertEqual(2, run(Id, [{add, 1}])),
        quarantine(Id),
        ok = supervisorring:delete_child(pool, Id),
        ?assertEqual(1, run(Id, [{add, 1}]))
    end).

a_timer_activates_a_deadly_server(Config) ->
    survive_activation(activate, Config, fun(Deadly, Arm) ->
        run(Deadly, [{schedule, soon, 2000, [{add, 1}]}]),
        Arm(),
        ok = supervisorring:terminate_child(pool, Deadly)
    end).

%% The activation of the innocent server is under way at the first deaths.
a_message_creates_a_deadly_server(Config) ->
    Innocent = {pool, {activate, script(slow, [{sleep, 700}])}},
    Member = survive_activation(init, Config, fun(Deadly, Arm) ->
        Arm(),
        Tells = [{tell, Target, [{add, 1}]} || Target <- [Innocent, Deadly]],
        run({pool, first}, [{schedule, soon, 2000, Tells}])
    end),
    in(Member, fun() -> await_count(Innocent, 1) end).

%% `Post' leaves the server something to do, which has to happen once after its release.
survive_activation(Callback, Config, Post) ->
    Deaths = path(Callback),
    Script = script(deadly, []),
    Deadly = {pool, {Callback, Script}},
    Arm = fun() -> ok = file:write_file(Script, term_to_binary([{note, Deaths}, kill_node])) end,
    Start = fun() -> start(scripted_server, Config) end,
    First = Start(),
    in(First, fun() -> Post(Deadly, Arm) end),
    Last = restart_until(fun has_quarantine/0, First, Start),
    script(deadly, []),
    in(Last, fun() ->
        ?assertExit({{quarantined, _}, _}, run(Deadly, [])),
        ?assertMatch({ok, _}, supervisorring:restart_child(pool, Deadly)),
        await_count(Deadly, 1),
        ?assertNot(has_quarantine())
    end),
    ?assertEqual(5, filelib:file_size(Deaths)),
    Last.

%% Its next two activations abort.
quarantine({pool, {activate, Script}} = Id) ->
    ok = file:write_file(Script, term_to_binary([kill_node])),
    ok = supervisorring:terminate_child(pool, Id),
    ?assertExit({{quarantined, _}, _}, run(Id, [])),
    ?assert(has_quarantine()),
    ok = file:write_file(Script, term_to_binary([])).

has_quarantine() ->
    #{supervisors := [#{quarantined := Count}]} = supervisorring:status(),
    Count > 0.

script(Name, Steps) ->
    ok = file:write_file(path(Name), term_to_binary(Steps)),
    path(Name).

path(Name) -> list_to_binary(filename:join(ring_cluster:dir(), Name)).

%% The member may be killed before its supervisor has started.
start(Module, Config) ->
    Env = #{partitions => quorum, cluster_size => 1,
            workers => [proplists:get_value(workers, Config)]},
    Member = ring_cluster:start_dropin("a", Env),
    _ = catch server_kit:supervise(Member, [{name, pool}, {on_demand, Module}]),
    Member.

%% Returns the member once it has a dead letter.
survive(Module, Steps, Config) ->
    Deaths = path(Module),
    Start = fun() -> start(Module, Config) end,
    First = Start(),
    in(First, fun() -> run({pool, first}, Steps([{note, Deaths}, kill_node])) end),
    HasLetter = fun() -> supervisorring_messages:dead_letters(pool) =/= [] end,
    Last = restart_until(HasLetter, First, Start),
    ?assertEqual(4, filelib:file_size(Deaths)),
    Last.

restart_until(IsSetAside, #{peer := Peer} = Member, Start) ->
    IsOver = fun() -> not is_process_alive(Peer) orelse (catch in(Member, IsSetAside)) end,
    eventually:eventually(IsOver, true),
    case is_process_alive(Peer) of
        true -> Member;
        false -> restart_until(IsSetAside, Start(), Start)
    end.
