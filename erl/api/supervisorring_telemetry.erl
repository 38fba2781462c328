%% The measurement for telemetry_poller. supervisorring_emitter lists all events.
-module(supervisorring_telemetry).

-export([status/0]).

%% Tells how many children and members there are. For telemetry_poller:
%% `{supervisorring_telemetry, status, []}'. That drops a measurement that fails, so this one only
%% skips its event while no member answers.
-spec status() -> ok.
status() ->
    try supervisorring:status() of
        Status -> status(Status)
    catch
        _:_ -> ok
    end.

status(#{up := Up, members := Members, supervisors := Supervisors}) ->
    Sum = fun(Key) -> lists:sum([maps:get(Key, Supervisor, 0) || Supervisor <- Supervisors]) end,
    supervisorring_emitter:status(
      #{local_supervised_process_count => Sum(active),
        global_supervised_process_count => Sum(known),
        restarting_process_count => Sum(restarting),
        quarantined_process_count => Sum(quarantined),
        alive_members_count => length(Up), total_members_count => length(Members)});
status(_Error) ->
    ok.
