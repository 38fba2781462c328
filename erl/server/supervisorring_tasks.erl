%% Finds the tasks of a server's handler among the processes that it is linked to or monitors.
-module(supervisorring_tasks).

-include("../supervisorring.hrl").

-export([is_any_running/1, log_loss/2]).

%% A process of spawn_link/1 does not count, since it often loops for as long as its parent lives.
-spec is_any_running(Handler :: pid()) -> boolean().
is_any_running(Handler) ->
    lists:any(fun({How, Kind, _Pid}) -> How =:= monitor orelse Kind =:= task end, find(Handler)).

%% The handler is about to end.
-spec log_loss(Handler :: pid(), supervisorring:child_name()) -> ok.
log_loss(Handler, {Sup, Id}) ->
    case lists:usort([Pid || {_, _, Pid} <- find(Handler)]) of
        [] -> ok;
        Pids ->
            logger:warning("supervisorring: server ~tP of ~tp loses its running tasks ~tP. "
                           "Start work that must finish from schedule/3 or tell/3.",
                           [Id, 10, Sup, Pids, 10])
    end.

find(Handler) ->
    case process_info(Handler, [links, monitors, parent]) of
        [{links, Links}, {monitors, Monitors}, {parent, Server}] ->
            Known = [{link, Pid} || Pid <- Links] ++ [{monitor, Pid} || {process, Pid} <- Monitors],
            [{How, Kind, Pid} || {How, Pid} <- Known, is_pid(Pid), node(Pid) =:= node(),
                                 Pid =/= Server, Kind <- kind(Pid, Handler)];
        undefined ->
            []
    end.

kind(Pid, Handler) ->
    case maps:from_list(supervisorring_identity:dictionary(Pid)) of
        #{?HANDLER_KEY := _} -> [];
        #{'$callers' := [Handler | _]} -> [task];
        #{'$initial_call' := {'Elixir.Task.Supervised', _, _}} -> [task]; % It is starting.
        #{'$initial_call' := _} -> [];
        #{} -> [process || process_info(Pid, parent) =:= {parent, Handler}]
    end.
