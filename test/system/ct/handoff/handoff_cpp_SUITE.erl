%% Handoffs between C nodes, as their operator and a BEAM member see them.
-module(handoff_cpp_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(SUP, workers).
-define(IDS, lists:seq(1, 64)).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_deferred_reply_is_awaited, a_forwarded_call_that_ends_the_child_runs_once,
     casts_by_id_are_not_lost,
     large_states_survive_a_leave, terminate_knows_of_the_handoff,
     a_failed_handoff_shows_in_the_exit_status, the_last_member_exits_with_zero,
     a_leaver_that_was_paused_reports_what_it_drops].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/handoff_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

a_deferred_reply_is_awaited(Config) ->
    {Beam, Source, [Id | _]} = ring(Config, "target"),
    Witness = witness(Beam),
    Job = in(Beam, fun() ->
        move_kit:spawn_answering(fun() -> supervisorring:call(?SUP, Id, {job, Witness, 2500}) end)
    end),
    eventually(fun() -> seen(Beam, Witness) end, [began]),
    ?assertEqual(0, stop(Source)),
    ?assertEqual(1, move_kit:answer(Beam, Job)),
    ?assertEqual([1], call(Beam, [Id], get)),
    ?assertEqual([began], seen(Beam, Witness)).

%% The job holds up the handoff, and the second call waits in the old instance meanwhile.
a_forwarded_call_that_ends_the_child_runs_once(Config) ->
    {Beam, #{node := Source}, [Id | _]} = ring(Config, "target"),
    [OfJob, OfExit] = [witness(Beam), witness(Beam)],
    in(Beam, fun() -> spawn(supervisorring, call, [?SUP, Id, {job, OfJob, 2500}]) end),
    eventually(fun() -> seen(Beam, OfJob) end, [began]),
    ok = in(Beam, fun() -> supervisorring:drain([{node, Source}]) end),
    eventually(Beam, fun() -> is_tuple(catch supervisorring:call(?SUP, Id, get, 100)) end, true),
    Exit = {exit, OfExit, noproc},
    ?assertMatch({'EXIT', _}, in(Beam, fun() -> catch supervisorring:call(?SUP, Id, Exit) end)),
    ?assertEqual([began], seen(Beam, OfExit)).

%% Some handoffs end between the lookup of a cast and its delivery.
casts_by_id_are_not_lost(Config) ->
    {Beam, #{node := Source}, Held} = ring(Config, "target"),
    Sent = in(Beam, fun() ->
        Casters = [spawn_link(fun() -> cast_until_asked(Id, 0) end) || Id <- Held],
        [begin
             ok = erpc:call(Source, supervisorring, Function, Args),
             timer:sleep(200)
         end || _ <- lists:seq(1, 8), {Function, Args} <- [{drain, [[]]}, {undrain, []}]],
        [begin Caster ! {sent, self()}, receive {Caster, Count} -> Count end end
         || Caster <- Casters]
    end),
    eventually(fun() -> call(Beam, Held, get) end, Sent).

cast_until_asked(Id, Count) ->
    receive
        {sent, Asker} -> Asker ! {self(), Count}
    after 0 ->
        ok = supervisorring:cast(?SUP, Id, increment),
        cast_until_asked(Id, Count + 1)
    end.

%% Together they are more than a connection queues.
large_states_survive_a_leave(Config) ->
    {Beam, Source, Held} = ring(Config, "target"),
    Bytes = 400_000_000 div length(Held),
    _ = call(Beam, Held, {ballast, Bytes}),
    ?assertEqual(0, stop(Source)),
    ?assertEqual([Bytes || _ <- Held], call(Beam, Held, ballast)).

terminate_knows_of_the_handoff(Config) ->
    {Beam, Source, [Moved, Ended | _]} = ring(Config, "target"),
    Witness = witness(Beam),
    _ = call(Beam, [Moved, Ended], {tell_end, Witness}),
    ok = in(Beam, fun() -> supervisorring:terminate_child(?SUP, Ended) end),
    ?assertEqual(0, stop(Source)),
    eventually(fun() -> seen(Beam, Witness) end, [{handoff, false}, {handoff, true}]).

a_failed_handoff_shows_in_the_exit_status(Config) ->
    {_Beam, Source, Held} = ring(Config, "broken", ["--leave-timeout", "2s"]),
    ?assertEqual(14, stop(Source)),
    ?assertEqual(length(Held), dropped(Source)).

%% It exited in silence after a pause of more than its leave timeout and five seconds.
a_leaver_that_was_paused_reports_what_it_drops(Config) ->
    {_Beam, Source, Held} = ring(Config, "broken", ["--leave-timeout", "2s"]),
    ring_cluster:signal(Source, "TERM"),
    eventually(fun() -> string:find(ring_cluster:log(Source), "no state") =/= nomatch end),
    ring_cluster:signal(Source, "STOP"),
    timer:sleep(7500),
    ring_cluster:signal(Source, "CONT"),
    _ = ring_cluster:await_exit(Source),
    ?assertEqual(length(Held), dropped(Source)).

the_last_member_exits_with_zero(Config) ->
    Beam = beam(),
    Source = start(Config, "source", []),
    server_kit:await_owners(Beam, ?SUP, ["source"]),
    _ = add_children(Beam),
    ?assertEqual(0, stop(Source)),
    ?assertEqual(length(?IDS), dropped(Source)).

%% Helpers

ring(Config, Other) -> ring(Config, Other, []).

%% Returns the BEAM, one of two C nodes, and the children that this node holds.
ring(Config, Other, Args) ->
    Beam = beam(),
    _ = start(Config, Other, []),
    #{node := Node} = Source = start(Config, "source", Args),
    server_kit:await_owners(Beam, ?SUP, [Other, "source"]),
    {Beam, Source, [Id || {Id, Pid} <- add_children(Beam), node(Pid) =:= Node]}.

%% A member that defines the supervisor and owns none of its children.
beam() ->
    [Beam] = dropin_kit:members(["beam"]),
    server_kit:supervise(Beam, [{name, ?SUP}, {members, native}]),
    Beam.

start(Config, Name, Args) -> server_kit:c_node(Name, ["beam"], [?SUP], Args, Config).

add_children(Beam) ->
    in(Beam, fun() ->
        [begin
             Spec = #{id => Id, start => {handoff_worker, start_link, [Id]}},
             {ok, Pid} = supervisorring:start_child(?SUP, Spec),
             {Id, Pid}
         end || Id <- ?IDS]
    end).

call(Beam, Ids, Request) ->
    in(Beam, fun() -> [supervisorring:call(?SUP, Id, Request, 15000) || Id <- Ids] end).

stop(Program) ->
    ring_cluster:signal(Program, "TERM"),
    ring_cluster:await_exit(Program).

dropped(Program) -> length(binary:matches(ring_cluster:log(Program), <<"state dropped: child">>)).

%% A process that only collects messages.
witness(Beam) -> in(Beam, fun() -> spawn(fun() -> timer:sleep(infinity) end) end).

seen(Beam, Witness) -> in(Beam, fun() -> element(2, process_info(Witness, messages)) end).
