%% Finds out whether a transient child has exited by its own choice. Only then is it deleted.
%%
%% An exit signal `shutdown' from a linked process looks like the child's own stop. So the keeper
%% marks the reason as {'$not_final', Cause, Reason}, and the port program keeps the child:
%%
%%   stop   the node stops, or a supervisor above the child's own
%%   link   a child that it is linked to has been handed off, or has been ended by a group restart
%%          or the end of its supervisor; a supervisor above it restarts its children; or another
%%          BEAM member stops
%%
%% A C++ child has no keeper, so its member is warned instead. The links of a child on a C node are
%% not followed.
-module(supervisorring_bystanders).

-include("../supervisorring.hrl").

-export([warn/1, follow_links/2, note_warning/0, exit_reason/3, note_signal/2, is_stopping/1]).

%% Within this time, the instance has terminated and its exit signal has spread.
-define(WARNING_MS, 30000).
-define(ASK_MS, 1000).

-type seen() :: #{pid() => []}.

%% Tells the keepers of the children that the instances' exits may reach. It returns when they know.
-spec warn(Instances :: [pid()]) -> ok.
warn(Instances) ->
    _ = follow_links(lists:flatmap(fun links/1, Instances), maps:from_keys(Instances, [])),
    ok.

%% Another BEAM member calls this for the pids of this node.
-spec follow_links([pid()], seen()) -> seen().
follow_links(Pids, Seen) ->
    {Local, Remote} = lists:partition(fun(Pid) -> node(Pid) =:= node() end,
                                      [Pid || Pid <- Pids, not is_map_key(Pid, Seen)]),
    ByNode = maps:groups_from_list(fun erlang:node/1, Remote),
    maps:fold(fun follow_on/3, lists:foldl(fun visit/2, Seen, Local), ByNode).

-spec visit(pid(), seen()) -> seen().
visit(Pid, Seen) when is_map_key(Pid, Seen) ->
    Seen;
visit(Pid, Seen) ->
    PassesOn = case supervisorring_children:by_pid(Pid) of
                   #child{kind = keeper, keeper = Keeper} when is_pid(Keeper) ->
                       Keeper ! {?ORDER, bystander},
                       true;
                   #child{kind = proxy} ->
                       Pid ! {?ORDER, bystander},
                       true;
                   _ ->
                       process_info(Pid, trap_exit) =:= {trap_exit, false}
               end,
    case PassesOn of
        true -> follow_links(links(Pid), Seen#{Pid => []});
        false -> Seen#{Pid => []}
    end.

-spec follow_on(node(), [pid()], seen()) -> seen().
follow_on(Node, Pids, Seen) ->
    Ask = fun(Module, Function, Args) ->
        supervisorring_remote:multicall([Node], Module, Function, Args, ?ASK_MS)
    end,
    Answer = case {supervisorring_routing:is_ours(Node), supervisorring_routing:has_gate(Node)} of
                 {true, true} -> Ask(?MODULE, follow_links, [Pids, Seen]);
                 {true, false} -> Ask(supervisorring, warn_children, [Pids, link]);
                 {false, _} -> no_member
             end,
    case Answer of
        [{ok, #{} = More}] -> More;
        _ -> maps:merge(Seen, maps:from_keys(Pids, []))
    end.

-spec links(pid()) -> [pid()].
links(Pid) when node(Pid) =:= node() ->
    [Link || {links, Links} <- [process_info(Pid, links)], Link <- Links, is_pid(Link)];
links(_Remote) ->
    [].

%% Runs in a keeper or proxy that has been warned.
-spec note_warning() -> ok.
note_warning() ->
    put(?MODULE, supervisorring_deadline:from_timeout(?WARNING_MS)),
    ok.

%% Runs in the child's keeper, and returns the reason to report.
-spec exit_reason(Reason :: term(), supervisorring:child_spec(), Supervisor :: pid()) -> term().
exit_reason(Reason, Spec, Supervisor) ->
    case is_normal(Reason) andalso is_transient(Spec) andalso cause(Reason, Supervisor) of
        false -> Reason;
        Cause -> {'$not_final', Cause, Reason}
    end.

%% Runs in a proxy, before it passes the exit signal of a linked process on to its C++ child.
-spec note_signal(Reason :: term(), Supervisor :: pid()) -> ok.
note_signal(Reason, Supervisor) ->
    case Reason =/= normal andalso is_normal(Reason) andalso cause(Reason, Supervisor) of
        false ->
            ok;
        Cause ->
            try supervisorring_inputs:request(warn_children, [[self()], Cause])
            catch exit:_NoProgram -> ok
            end
    end.

is_normal({shutdown, _}) -> true;
is_normal(Reason) -> Reason =:= normal orelse Reason =:= shutdown.

%% The exit of a server on demand deletes nothing.
is_transient(#{start := {supervisorring_server, _, _}}) -> false;
is_transient({_, {supervisorring_server, _, _}, _, _, _, _}) -> false;
is_transient(#{restart := Restart}) -> Restart =:= transient;
is_transient({_Id, _Start, Restart, _Shutdown, _Type, _Modules}) -> Restart =:= transient;
is_transient(_Spec) -> false.

-spec cause(Reason :: term(), Supervisor :: pid()) -> stop | link | false.
cause(Reason, Supervisor) ->
    case is_stopping(Supervisor) of
        true -> stop;
        false when Reason =/= shutdown -> false;
        false ->
            IsHit = is_warned() orelse
                lists:member({supervisor, terminate_children}, functions_above(Supervisor)) orelse
                is_stopping_elsewhere(Supervisor),
            case IsHit of true -> link; false -> false end
    end.

%% Other BEAM members call this too.
-spec is_stopping(Supervisor :: pid() | supervisorring:sup() | undefined) -> boolean().
is_stopping(Supervisor) when is_pid(Supervisor) ->
    lists:member({gen_server, try_terminate}, functions_above(Supervisor)) orelse
        is_stopping(undefined);
is_stopping(undefined) ->
    element(1, init:get_status()) =:= stopping;
is_stopping(Name) ->
    is_stopping(whereis(Name)).

%% The links of a process that has exited are unknown, so any such member counts.
-spec is_stopping_elsewhere(Supervisor :: pid()) -> boolean().
is_stopping_elsewhere(Supervisor) ->
    Members = [Node || Node <- nodes(), supervisorring_routing:has_gate(Node) =:= true],
    Name = case process_info(Supervisor, registered_name) of
               {registered_name, Registered} -> Registered;
               _ -> undefined
           end,
    Answers = supervisorring_remote:multicall(Members, ?MODULE, is_stopping, [Name], ?ASK_MS),
    lists:member({ok, true}, Answers).

is_warned() ->
    case get(?MODULE) of
        undefined -> false;
        Deadline -> supervisorring_deadline:left(Deadline) > 0
    end.

%% A supervisor that terminates its children answers no request, so only its stack tells. It cannot
%% finish before this keeper has.
-spec functions_above(pid()) -> [{module(), Function :: atom()}].
functions_above(Pid) ->
    case process_info(Pid, parent) of
        {parent, Parent} when is_pid(Parent), node(Parent) =:= node() ->
            [{Module, Function} || {_, Stack} <- [process_info(Parent, current_stacktrace)],
                                   {Module, Function, _, _} <- Stack] ++ functions_above(Parent);
        _ ->
            []
    end.
