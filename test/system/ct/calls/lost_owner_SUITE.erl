%% A BEAM member's port program repeats a change at the next owner if the first one is lost.
-module(lost_owner_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1]).

-define(SUP, added).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [changes_reach_the_next_owner, changes_also_outlive_the_port_program].

changes_reach_the_next_owner(_Config) ->
    lose_owner(fun() -> [] end).

changes_also_outlive_the_port_program(_Config) ->
    lose_owner(fun() -> [ring_cluster:program_pid()] end).

%% `AlsoKilled' returns the OS processes of the asking member that are killed with the owner.
lose_owner(AlsoKilled) ->
    Members = [Asking, _, #{node := Owner} = Lost] = dropin_kit:members(["own1", "own2", "own3"]),
    added_child:start(Members),
    Ids = lists:seq(1, 40),
    in(Asking, fun() ->
        [{ok, _} = supervisorring:start_child(?SUP, added_child:spec(Id)) || Id <- Ids]
    end),
    added_child:await_running(Asking, Ids, Members),
    OsPids = in(Lost, fun() -> [os:getpid(), ring_cluster:program_pid()] end),
    in(Asking, fun() ->
        [One, Two | _] = [Id || Id <- Ids, supervisorring:find(?SUP, Id) =:= Owner],
        Killed = OsPids ++ AlsoKilled(),
        signal("STOP", OsPids),
        [Terminate, Restart] = try [ask(terminate_child, One), ask(restart_child, Two)]
                               after signal("KILL", Killed)
                               end,
        ?assertEqual(ok, answer(Terminate)),
        ?assertMatch({ok, Pid} when node(Pid) =/= Owner, answer(Restart))
    end).

%% It returns when the port program has taken the request, since that takes them in order.
ask(Function, Id) ->
    {Caller, Ref} = spawn_monitor(fun() -> exit({answer, supervisorring:Function(?SUP, Id)}) end),
    Waits = [{status, waiting}, {current_function, {supervisorring_inputs, request_change, 2}}],
    eventually(fun() -> process_info(Caller, [status, current_function]) =:= Waits end),
    _ = supervisorring_inputs:request(get_up, []),
    Ref.

answer(Ref) ->
    receive {'DOWN', Ref, process, _, Reason} -> {answer, Answer} = Reason, Answer end.

signal(Name, OsPids) ->
    os:cmd(lists:concat(lists:join(" ", ["kill -" ++ Name | OsPids]))).
