%% Keeps a request from overtaking the exit of a child that its caller has already seen.
%%
%% An exit reaches the port program by way of the child's keeper, and a request by a shorter way. So
%% whoever passes a request on first reports the exit of each dead child that it concerns.
-module(supervisorring_exits).

-include("../supervisorring.hrl").

-export([report_before/2, has_exited/1]).

%% This is more than a round trip between continents. A node that takes longer is overloaded, paused
%% or cut off, and is not asked again until it answers.
-define(ASK_MS, 300).

%% Request is a call of the supervisor or of its child manager.
-spec report_before(supervisorring:sup(), Request :: term()) -> ok.
report_before(Sup, {routed, _Hops, Request}) ->
    report_before(Sup, Request);
report_before(Sup, {fall_back, Request, _Owner, _View, _Reason}) ->
    report_before(Sup, Request);
report_before(Sup, which_children) ->
    lists:foreach(fun report/1, supervisorring_children:dead(Sup));
report_before(Sup, {Tag, Spec})
  when Tag =:= start_child; Tag =:= start_new_child; Tag =:= add_child; Tag =:= add_child_here ->
    case Spec of
        #{id := Id} -> report({Sup, Id});
        {Id, _, _, _, _, _} -> report({Sup, Id});
        _Invalid -> ok
    end;
report_before(Sup, {Tag, Id})
  when Tag =:= restart_child; Tag =:= delete_child; Tag =:= which_child; Tag =:= whereis ->
    report({Sup, Id});
report_before(_Sup, _Other) ->
    ok.

%% Asks the node of the process, and returns false if that is late.
-spec has_exited(pid()) -> boolean().
has_exited(Pid) when node(Pid) =:= node() ->
    not is_process_alive(Pid);
has_exited(Pid) ->
    Node = node(Pid),
    case supervisorring_liveness:is_late(Node) orelse
             supervisorring_remote:multicall([Node], erlang, is_process_alive, [Pid], ?ASK_MS) of
        true -> false;
        [{ok, IsAlive}] -> not IsAlive;
        [{error, {erpc, timeout}}] -> supervisorring_liveness:missed_answer(Node), false;
        [Failure] -> Failure =:= {error, {erpc, noconnection}}
    end.

-spec report(supervisorring_children:key()) -> ok.
report(Key) ->
    case supervisorring_children:running(Key) of
        %% A start function may have returned a process on another node.
        Pid when is_pid(Pid), node(Pid) =:= node() ->
            case is_process_alive(Pid) of
                true -> ok;
                false -> report_dead(supervisorring_children:by_pid(Pid))
            end;
        ended ->
            report_recorded(supervisorring_children:lookup(Key));
        _Other ->
            ok
    end.

%% A proxy removes its row before it exits, unless it is killed.
-spec report_dead(supervisorring_children:child() | undefined) -> ok.
report_dead(#child{kind = proxy, pid = Pid}) ->
    supervisorring_inputs:proxy_killed(Pid, killed);
report_dead(#child{key = Key, keeper = Keeper}) when is_pid(Keeper) ->
    Monitor = monitor(process, Keeper, [{alias, reply_demonitor}]),
    Keeper ! {?ORDER, {confirm_stop, Monitor}},
    receive
        {Monitor, stopped} -> ok;
        {'DOWN', Monitor, process, _, _} -> ok
    end,
    report_recorded(supervisorring_children:lookup(Key));
report_dead(_Gone) ->
    ok.

%% Only the messages of one sender keep their order. The port's owner drops the second report.
-spec report_recorded(supervisorring_children:child() | undefined) -> ok.
report_recorded(#child{key = Key, pid = Pid, state = {exited, _}}) when is_pid(Pid) ->
    supervisorring_inputs:child_exited(Key, Pid);
report_recorded(_Other) ->
    ok.
