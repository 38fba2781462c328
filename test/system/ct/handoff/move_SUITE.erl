%% A fault at each step of a move between BEAMs: the child ends up running once, with its state
%% where a live copy had it, and a move that failed is tried again and seen in status.
%%
%% One member runs all children, with counts that tell them apart; another one joins, and what the
%% ring gives to it moves. fault/1 of move_child says what goes wrong, and on which node.
%% Moves to and from members that run the Elixir library: legacy_moves_SUITE. Of children in C++:
%% sup_child_moves_test.cpp, sup_cluster_*_test.cpp, the stories.
-module(move_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).
-import(move_kit, [source/1, target/2, run/1, fault/2, crash/1, number/1, begin_move/3,
                   begin_migrate/1, go/2, call_in_background/2, call_in_background/3,
                   spawn_answering/1, answer/2, moving_to/2, would_move/2, running/2, where/1,
                   moving/1, await_once/1, await_moved/2, await_states/1, await_counts/3,
                   await_pending/3, await_retry/2]).

-define(SUP, move_sup).
-define(IDS, move_child:ids(8)).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [the_start_fails, the_start_never_answers, the_target_dies_before_its_start_answers,
     the_module_is_missing_there, migrate_raises, a_member_leaves_where_migrate_raises,
     migrate_hangs, migrate_does_not_exist,
     the_target_dies_during_migrate, the_source_dies_during_migrate,
     the_program_of_the_source_dies_during_migrate, the_program_of_the_target_dies_during_migrate,
     the_old_copy_ends_slowly, the_target_leaves_half_way, a_third_member_joins_half_way,
     calls_are_waited_for, a_call_that_is_never_answered_is_not,
     a_call_that_timed_out_is_not_open].

init_per_testcase(_Case, Config) ->
    Env = #{migrate_timeout_ms => 4000},
    Source = source(Env),
    [{source, Source}, {target, target(Source, Env)} | Config].

%% Before the target has the child

the_start_fails(Config) ->
    {Source, Target, Moving} = begin_move(Config, target, start_fails),
    await_pending(Source, Moving, <<"no_start_today">>),
    await_retry(Source, hd(Moving)),
    await_states([Source]),
    fault(Target, none),
    await_moved(Source, Target).

%% Calls go on meanwhile; a target that has hung for good and ends changes nothing.
the_start_never_answers(Config) ->
    {Source, Target, Moving} = begin_move(Config, target, start_hangs),
    eventually(fun() -> moving(Source) > 0 end),
    ?assertEqual([Id || Id <- Moving], in(Source, fun() ->
        [Id || Id <- Moving, supervisorring:call(?SUP, Id, increment, 1000) > 0]
    end)),
    await_counts([Source], Moving, 1),
    crash(Target),
    await_counts([Source], Moving, 1).

the_target_dies_before_its_start_answers(Config) ->
    {Source, Target, _Moving} = begin_move(Config, target, start_hangs),
    eventually(fun() -> moving(Source) > 0 end),
    crash(Target),
    await_states([Source]).

the_module_is_missing_there(Config) ->
    #{source := #{node := Keeper} = Source, target := Target} = maps:from_list(Config),
    fault(Target, no_module),
    run(Target),
    dropin_kit:await_up([Source, Target]),

    %% The target gives up its share until it has the code.
    Owners = fun() -> lists:usort([Owner || {_Id, Owner} <- move_kit:owners(Source)]) end,
    eventually(Owners, [Keeper]),
    await_states([Source]),

    in(Target, fun move_child:load_start/0),
    eventually(fun() -> length(Owners()) end, 2),
    await_moved(Source, Target).

%% migrate/3

migrate_raises(Config) ->
    {Source, Target, Moving} = begin_move(Config, source, raise),
    await_pending(Source, Moving, <<"no_migration_today">>),
    await_retry(Source, hd(Moving)),
    await_states([Source, Target]),
    in(Target, fun() -> [supervisorring:call(?SUP, Id, increment) || Id <- Moving] end),
    await_counts([Source], Moving, 1),
    fault(Source, none),
    await_once([Source, Target]),
    await_counts([Source, Target], Moving, 1).

%% Its children begin anew on the other one. Calls went on to say that there were none.
a_member_leaves_where_migrate_raises(Config) ->
    {Source, Target, _Moving} = begin_move(Config, source, raise),
    Calls = [call_in_background(Target, Id) || Id <- ?IDS],
    {error, {not_handed_off, _}} =
        in(Source, fun() -> supervisorring:leave([{timeout_ms, 2000}]) end),
    ?assertEqual([], [Failed || Call <- Calls,
                                Failed <- [answer(Target, Call)], not is_integer(Failed)]),
    ?assertEqual([], in(Target, fun() ->
        [Id || Id <- ?IDS, not is_integer(supervisorring:call(?SUP, Id, increment, 30000))]
    end)).

migrate_hangs(Config) ->
    {Source, Target, Moving} = begin_move(Config, source, {hang, 60000}),
    await_pending(Source, Moving, <<"timeout">>),
    fault(Source, none),
    await_moved(Source, Target).

%% Of a supervisor's module without it there is no state to carry.
migrate_does_not_exist(Config) ->
    #{source := Source, target := Target} = maps:from_list(Config),
    Specs = {specs, [move_child:spec(Id) || Id <- [q1, q2, q3, q4, q5, q6]]},
    Start = fun() -> {ok, Pid} = supervisorring:start_link({local, quiet_sup}, quiet_sup,
                                                           Specs), unlink(Pid), ok end,
    [ok = in(M, fun() -> load_quiet_sup(), Start() end) || M <- [Source, Target]],
    dropin_kit:await_up([Source, Target]),
    eventually(fun() -> lists:sort(running(quiet_sup, [Source, Target])) =:=
                            in(Source, fun() ->
                                lists:sort([{Id, supervisorring:find(quiet_sup, Id)}
                                            || Id <- [q1, q2, q3, q4, q5, q6]])
                            end) end).

load_quiet_sup() ->
    move_child:load_start(),
    dropin_kit:define(quiet_sup, "init(Arg) -> move_child:init(Arg).").

the_target_dies_during_migrate(Config) ->
    {Source, Target, {Id, Migrating}} = begin_migrate(Config),
    Caller = call_in_background(Source, Id),
    crash(Target),
    go(Source, Migrating),
    ?assertEqual(number(Id) + 1, answer(Source, Caller)),
    await_counts([Source], [Id], 1).

%% Its state is lost with it, but for what had been carried.
the_source_dies_during_migrate(Config) ->
    {Source, Target, {Id, _Migrating}} = begin_migrate(Config),
    Caller = call_in_background(Target, Id),
    crash(Source),
    ?assertEqual(1, answer(Target, Caller)),
    eventually(fun() -> where([Target]) end,
               lists:sort([{I, maps:get(node, Target)} || I <- ?IDS])).

%% The children run on; the next program moves them.
the_program_of_the_source_dies_during_migrate(Config) ->
    {Source, Target, {Id, _Migrating}} = begin_migrate(Config),
    Caller = call_in_background(Source, Id),
    Other = call_in_background(Target, Id),
    fault(Source, none),
    in(Source, fun() -> os:cmd("kill -KILL " ++ ring_cluster:program_pid()) end),
    ?assertEqual([number(Id) + 1, number(Id) + 2],
                 lists:sort([answer(Source, Caller), answer(Target, Other)])),
    await_once([Source, Target]),
    await_counts([Source, Target], [Id], 2).

the_program_of_the_target_dies_during_migrate(Config) ->
    {Source, Target, {Id, Migrating}} = begin_migrate(Config),
    Callers = [{Source, call_in_background(Source, Id)}, {Target, call_in_background(Target, Id)}],
    in(Target, fun() -> os:cmd("kill -KILL " ++ ring_cluster:program_pid()) end),
    eventually(Target, fun ring_cluster:is_ready/0, true),
    go(Source, Migrating),
    ?assertEqual([number(Id) + 1, number(Id) + 2],
                 lists:sort([answer(M, Caller) || {M, Caller} <- Callers])),
    await_once([Source, Target]),
    await_counts([Source, Target], [Id], 2).

%% After migrate/3

%% Longer than its shutdown time: it is killed; nobody waits for that.
the_old_copy_ends_slowly(Config) ->
    {Source, Target, Moving} = begin_move(Config, source, {slow_end, 60000}),
    Callers = [call_in_background(Source, Id) || Id <- Moving],
    ?assertEqual([number(Id) + 1 || Id <- Moving], [answer(Source, Caller) || Caller <- Callers]),
    await_once([Source, Target]),
    await_counts([Source, Target], Moving, 1).

%% The ring changes half-way

the_target_leaves_half_way(Config) ->
    {Source, Target, {Id, Migrating}} = begin_migrate(Config),
    fault(Source, none),
    Caller = call_in_background(Source, Id),
    Leaver = in(Target, fun() -> spawn(fun() -> supervisorring:leave() end) end),
    eventually(Source, fun() -> supervisorring:find(?SUP, Id) end, maps:get(node, Source)),
    go(Source, Migrating),
    ?assertEqual(number(Id) + 1, answer(Source, Caller)),
    eventually(Target, fun() -> is_process_alive(Leaver) end, false),
    await_counts([Source], [Id], 1).

a_third_member_joins_half_way(Config) ->
    {Source, Target, {Id, Migrating}} = begin_migrate(Config),
    fault(Source, none),
    Caller = call_in_background(Source, Id),
    Third = ring_cluster:start_dropin("third", #{join => [maps:get(node, Source)]}),
    eventually(Third, fun ring_cluster:is_ready/0, true),
    run(Third),
    dropin_kit:await_up([Source, Target, Third]),
    go(Source, Migrating),
    ?assertEqual(number(Id) + 1, answer(Source, Caller)),
    await_once([Source, Target, Third]),
    await_counts([Source, Target, Third], [Id], 1).

%% Open calls

calls_are_waited_for(Config) ->
    #{source := Source, target := Target} = maps:from_list(Config),
    Moving = would_move(Source, Target),
    Callers = [{Id, call_in_background(Source, Id, {increment_slowly, 1500})} || Id <- Moving],
    run(Target),
    ?assertEqual([number(Id) + 1 || Id <- Moving],
                 [answer(Source, Caller) || {_, Caller} <- Callers]),
    await_once([Source, Target]),
    await_counts([Source, Target], Moving, 1).

%% For as long as migrate/3 may take (4 s here): then the child moves, and the call ends with the
%% old copy.
a_call_that_is_never_answered_is_not(Config) ->
    #{source := Source, target := Target} = maps:from_list(Config),
    [Id | _] = would_move(Source, Target),
    Open = in(Source, fun() ->
        spawn_answering(fun() -> supervisorring:call(?SUP, Id, never_answered, infinity) end)
    end),
    %% One that comes when the child moves already goes to the new copy, which does not answer
    %% either.
    eventually(Source, fun() -> length(callers(Id)) end, 1),
    run(Target),
    ?assertMatch({'EXIT', {shutdown, {supervisorring, call, [?SUP, Id, never_answered, infinity]}}},
                 answer(Source, Open)),
    await_moved(Source, Target).

%% A move waited for calls that nobody waited for any more.
a_call_that_timed_out_is_not_open(Config) ->
    #{source := Source, target := Target} = maps:from_list(Config),
    run(Target),
    await_moved(Source, Target),
    [Id | _] = ?IDS -- moving_to(Source, Target),
    [in(Member, fun() ->
         ?assertExit({timeout, _}, supervisorring:call(?SUP, Id, never_answered, 200))
     end) || Member <- [Source, Target]],
    eventually(Source, fun() -> callers(Id) end, []).

%% With tickets of the gate or of the node that they call from.
callers(Id) ->
    supervisorring_tickets:of_child({?SUP, Id}) ++ supervisorring_places:callers({?SUP, Id}).
