%% Handoffs between BEAM members keep every acknowledged update when something else happens at the
%% same time. test/chaos draws such combinations at random; move_SUITE has a fault for each step.
-module(handoff_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(SUP, handoff_sup).
-define(IDS, lists:seq(1, 40)).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [start_child_during_a_drain_finds_the_child, two_members_leave_at_once,
     a_child_that_is_terminated_in_its_handoff_leaves_no_entry,
     a_crash_of_the_new_instance_leaves_the_child_at_its_source,
     a_leaver_retries_until_the_target_recovers, a_leave_that_loses_state_says_so,
     checkpoints_are_read_after_the_last_update, calls_by_pid_are_not_lost,
     only_otp_processes_are_suspended_whatever_they_are_doing,
     stop_first_terminates_before_it_starts, stop_first_restarts_at_the_source_after_a_failure,
     a_pause_counts_toward_no_shutdown_timeout, stop_first_reports_a_killed_instance,
     a_child_without_migrate_stops_first,
     a_member_that_boots_fails_no_start, a_pause_counts_toward_no_leave_timeout].

start_child_during_a_drain_finds_the_child(_Config) ->
    [A, B] = ring(["a", "b"], migrate, []),
    ok = in(B, fun() -> supervisorring:drain([{rate, 10}]) end),
    Start = fun(Id) -> supervisorring:start_child(?SUP, handoff_child:spec(Id, migrate)) end,
    [?assertMatch({error, {already_started, _}}, in(A, fun() -> Start(Id) end)) || Id <- ?IDS],
    await_all_on(A),
    assert_counts(A, ones()).

%% Its state has been copied by then, so the handoff goes on.
a_child_that_is_terminated_in_its_handoff_leaves_no_entry(_Config) ->
    [A, B] = ring(["a", "b"], migrate, []),
    fault(B, {migrated, fun(Id) -> ok = supervisor:terminate_child(?SUP, Id) end}),
    ok = in(B, fun supervisorring:drain/0),
    await_all_on(A),
    [?assertEqual({error, running}, in(B, fun() -> supervisor:restart_child(?SUP, Id) end))
     || Id <- ?IDS],
    ?assertEqual([], in(B, fun() -> supervisor:which_children(?SUP) end)),
    assert_counts(B, ones()).

two_members_leave_at_once(_Config) ->
    [A, B, C] = ring(["a", "b", "c"], migrate, []),
    Leaves = [{Member, leave_in_background(Member, 30000)} || Member <- [B, C]],
    [?assertEqual(ok, move_kit:answer(Member, Leave)) || {Member, Leave} <- Leaves],
    await_all_on(A),
    assert_counts(A, ones()).

%% The default intensity allows three restarts, so the supervisor would not survive these.
a_crash_of_the_new_instance_leaves_the_child_at_its_source(_Config) ->
    [A, B] = ring(["a", "b"], migrate, []),
    Before = children(A),
    fault(A, take_crashes),
    ok = in(B, fun supervisorring:drain/0),
    await_failure(B, <<"no_state_today">>),
    assert_counts(A, ones()),
    ?assertEqual(Before, children(A)),
    fault(A, none),
    await_all_on(A),
    assert_counts(A, ones()).

a_leaver_retries_until_the_target_recovers(_Config) ->
    [A, B] = ring(["a", "b"], migrate, []),
    fault(A, init_fails),
    Leave = leave_in_background(B, 60000),
    timer:sleep(4500),
    fault(A, none),
    ?assertEqual(ok, move_kit:answer(B, Leave)),
    await_all_on(A),
    assert_counts(A, ones()).

a_leave_that_loses_state_says_so(_Config) ->
    [A, #{node := Leaver} = B] = ring(["a", "b"], migrate, []),
    Lost = [Id || {Id, Pid} <- children(A), node(Pid) =:= Leaver],
    fault(A, take_crashes),
    ?assertEqual({error, {not_handed_off, length(Lost)}},
                 move_kit:answer(B, leave_in_background(B, 1000))),
    Warned = fun(Id) ->
                 Text = io_lib:format("state dropped: child ~b of handoff_sup: ", [Id]),
                 dropin_kit:lines(B, Text) =/= []
             end,
    eventually(fun() -> lists:filter(Warned, ?IDS) end, Lost).

checkpoints_are_read_after_the_last_update(_Config) ->
    [A, B] = ring(["a", "b"], checkpoints, []),
    Call = fun(Id) -> supervisorring:call(?SUP, Id, increment, 15000) end,
    Acknowledged = while_draining(A, B, fun(Id) -> Call(Id), 1 end),
    assert_counts(A, Acknowledged).

%% A caller may find the instance gone. Then its call has not run.
calls_by_pid_are_not_lost(_Config) ->
    [A, B] = ring(["a", "b"], migrate, []),
    Call = fun(Id) ->
               try gen_server:call({via, supervisorring, {?SUP, Id}}, increment) of _ -> 1
               catch exit:{Gone, _} when Gone =:= noproc; Gone =:= shutdown -> 0
               end
           end,
    assert_counts(A, while_draining(A, B, Call)).

%% Like an Agent, the server has an initial call that names no behaviour. It is deep in a callback,
%% and a plain process waits for it in gen_server:call/3.
only_otp_processes_are_suspended_whatever_they_are_doing(_Config) ->
    [A] = ring(["a"], migrate, []),
    in(A, fun() ->
        {ok, Server} = gen_server:start(handoff_child, {0, migrate}, []),
        Work = fun() -> put('$initial_call', {?MODULE, deep, 1}), deep(50) end,
        gen_server:cast(Server, {run, Work}),
        Mailbox = fun(Pid) -> [element(1, M) || M <- element(2, process_info(Pid, messages))] end,
        Plain = proc_lib:spawn(gen_server, call, [Server, get, infinity]),
        eventually(fun() -> process_info(Server, current_function) end,
                   {current_function, {?MODULE, deep, 1}}),
        eventually(fun() -> Mailbox(Server) end, ['$gen_call']),
        Suspend = fun(Pid) ->
                      Guard = supervisorring_transfer:start({?SUP, 0}, Pid),
                      supervisorring_transfer:suspend(Guard, none, 60000),
                      Guard
                  end,
        Suspend(Server),
        eventually(fun() -> Mailbox(Server) end, ['$gen_call', system]),
        Guard = Suspend(Plain),
        supervisorring_transfer:resume(Guard),
        eventually(fun() -> is_process_alive(Guard) end, false),
        ?assertEqual([], Mailbox(Plain))
    end).

%% A stack trace collapses repeated frames, so two functions take turns.
deep(0) -> receive stop -> [] end;
deep(Depth) -> [Depth | deeper(Depth)].

deeper(Depth) -> [Depth | deep(Depth - 1)].

stop_first_terminates_before_it_starts(Config) ->
    Dir = directory(Config, "saved"),
    [A, #{node := Source} = B] = ring(["a", "b"], {file, Dir}, [{handoff, stop_first}]),
    [Moved | _] = [Id || {Id, Pid} <- children(A), node(Pid) =:= Source],
    Call = fun(Id) -> supervisorring:call(?SUP, Id, increment, 15000), 1 end,
    assert_counts(A, while_draining(A, B, Call)),
    ?assertMatch({_, true}, handoff_child:saved(Dir, Moved)),
    ok = in(A, fun() -> supervisorring:terminate_child(?SUP, Moved) end),
    ?assertMatch({_, false}, handoff_child:saved(Dir, Moved)).

stop_first_restarts_at_the_source_after_a_failure(Config) ->
    [A, B] = ring(["a", "b"], {file, directory(Config, "restarted")}, [{handoff, stop_first}]),
    fault(A, init_fails),
    ok = in(B, fun supervisorring:drain/0),
    await_failure(B, <<"no_start_today">>),
    assert_counts(A, ones()),
    fault(A, none),
    await_all_on(A),
    assert_counts(A, ones()).

%% It loaded its file before the old instance had written it. The spec hides its migrate/2.
a_child_without_migrate_stops_first(Config) ->
    Way = {file, directory(Config, "unchosen")},
    [A, B] = Members = dropin_kit:members(["a", "b"]),
    [run(Member, []) || Member <- Members],
    in(A, fun() ->
        [{{ok, _}, 1} = {supervisorring:start_child(?SUP, Spec#{modules => [gen_server]}),
                         supervisorring:call(?SUP, Id, increment)}
         || Id <- ?IDS, Spec <- [handoff_child:spec(Id, Way)]]
    end),
    eventually(fun() -> length(lists:usort([node(Pid) || {_, Pid} <- children(A)])) end, 2),
    Call = fun(Id) -> supervisorring:call(?SUP, Id, increment, 15000), 1 end,
    assert_counts(A, while_draining(A, B, Call)).

a_pause_counts_toward_no_shutdown_timeout(Config) ->
    Dir = directory(Config, "paused"),
    [A] = dropin_kit:members(["a"]),
    run(A, []),
    Pids = in(A, fun() -> os:getpid() ++ " " ++ ring_cluster:program_pid() end),
    Pause = lists:concat(["kill -STOP ", Pids, "; sleep 3; kill -CONT ", Pids]),
    fault(A, {terminate, fun() -> os:cmd(Pause), timer:sleep(200) end}),
    in(A, fun() ->
        Spec = handoff_child:spec(1, {file, Dir}),
        {ok, _} = supervisorring:start_child(?SUP, Spec#{shutdown => 2000}),
        1 = supervisorring:call(?SUP, 1, increment),
        ok = supervisorring:terminate_child(?SUP, 1)
    end),
    ?assertEqual({1, false}, handoff_child:saved(Dir, 1)).

%% Both members are paused, so that neither declares the other down.
a_pause_counts_toward_no_leave_timeout(_Config) ->
    [A, B] = Members = ring(["a", "b"], migrate, []),
    Pids = [in(Member, fun() -> [" ", os:getpid(), " ", ring_cluster:program_pid()] end)
            || Member <- Members],
    fault(A, init_fails),
    Leave = leave_in_background(B, 8000),
    await_failure(B, <<"no_start_today">>),
    "" = os:cmd(lists:flatten(["kill -STOP", Pids, "; sleep 19; kill -CONT", Pids])),
    fault(A, none),
    ?assertEqual(ok, move_kit:answer(B, Leave)),
    await_all_on(A),
    assert_counts(A, ones()).

stop_first_reports_a_killed_instance(Config) ->
    [A, #{node := Source} = B] =
        ring(["a", "b"], {file, directory(Config, "killed")}, [{handoff, stop_first}]),
    Moved = [Id || {Id, Pid} <- children(A), node(Pid) =:= Source],
    fault(B, {terminate, fun() -> exit(self(), kill) end}),
    ok = in(B, fun supervisorring:drain/0),
    await_all_on(A),
    eventually(fun() -> length(dropin_kit:lines(B, "did not terminate in order: killed")) end,
               length(Moved)).

%% The second member is in the ring, and has not started the supervisor yet.
a_member_that_boots_fails_no_start(_Config) ->
    [A, _B] = dropin_kit:members(["a", "b"]),
    run(A, []),
    add_children(A, migrate),
    assert_counts(A, ones()).

%% Helpers

%% Returns members that run all children, each of which has counted one.
ring(Names, Way, Options) ->
    [First | _] = Members = dropin_kit:members(Names),
    [run(Member, Options) || Member <- Members],
    add_children(First, Way),
    Nodes = lists:sort([Node || #{node := Node} <- Members]),
    eventually(fun() -> lists:usort([node(Pid) || {_, Pid} <- children(First)]) end, Nodes),
    [eventually(fun() -> move_kit:moving(Member) end, 0) || Member <- Members],
    Members.

run(Member, Options) -> server_kit:supervise(Member, [{name, ?SUP} | Options]).

add_children(Member, Way) ->
    in(Member, fun() ->
        [{{ok, _}, 1} = {supervisorring:start_child(?SUP, handoff_child:spec(Id, Way)),
                         supervisorring:call(?SUP, Id, increment)} || Id <- ?IDS]
    end).

directory(Config, Name) ->
    Dir = filename:join(proplists:get_value(priv_dir, Config), Name),
    ok = filelib:ensure_path(Dir),
    Dir.

fault(Member, Fault) -> in(Member, fun() -> handoff_child:fault(Fault) end).

leave_in_background(Member, Ms) ->
    in(Member, fun() ->
        move_kit:spawn_answering(fun() -> supervisorring:leave([{timeout_ms, Ms}]) end)
    end).

children(Member) ->
    in(Member, fun() ->
        lists:sort([{Id, Pid} || {Id, Pid, _, _} <- supervisorring:which_children(?SUP),
                                 is_pid(Pid)])
    end).

await_all_on(#{node := Node} = Member) ->
    eventually(fun() -> [{Id, node(Pid)} || {Id, Pid} <- children(Member)] end,
               [{Id, Node} || Id <- ?IDS]).

await_failure(Source, Reason) -> move_kit:await_pending(Source, ?IDS, Reason).

ones() -> [{Id, 1} || Id <- ?IDS].

assert_counts(Member, Expected) ->
    ?assertEqual(Expected, in(Member, fun() ->
        [{Id, supervisorring:call(?SUP, Id, get, 15000)} || Id <- ?IDS]
    end)).

%% Calls each child without a break while Source is drained. Returns the counts to expect.
while_draining(Member, Source, Call) ->
    Callers = in(Member, fun() ->
        [spawn(fun() -> keep_calling(Id, Call, 1) end) || Id <- ?IDS]
    end),
    ok = in(Source, fun supervisorring:drain/0),
    await_all_on(Member),
    in(Member, fun() -> lists:map(fun stop_caller/1, Callers) end).

keep_calling(Id, Call, Count) ->
    receive {stop, From} -> From ! {self(), {Id, Count}}
    after 1 -> keep_calling(Id, Call, Count + Call(Id))
    end.

stop_caller(Caller) ->
    Monitor = monitor(process, Caller),
    Caller ! {stop, self()},
    receive
        {Caller, Count} -> Count;
        {'DOWN', Monitor, process, _, Reason} -> error({caller_failed, Reason})
    end.
