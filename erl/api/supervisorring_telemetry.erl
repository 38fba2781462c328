%% The measurement for telemetry_poller. supervisorring_emitter lists all events.
-module(supervisorring_telemetry).

-export([status/0]).

-define(MEMBER_TIMEOUT_MS, 1000).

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

status(#{up := Up, members := Members, supervisors := Supervisors} = Status) ->
    supervisorring_emitter:status(
      (global_count(Status))#{local_supervised_process_count => sum(active, Supervisors),
                              restarting_process_count => sum(restarting, Supervisors),
                              quarantined_process_count => sum(quarantined, Supervisors),
                              alive_members_count => length(Up),
                              total_members_count => length(Members)});
status(_Error) ->
    ok.

%% Each member knows only its own servers on demand, so the count is absent unless all answer.
global_count(#{node := Self, up := Up, supervisors := Supervisors}) ->
    Pools = [Name || #{name := Name, servers := #{}} <- Supervisors],
    IsPool = fun(#{name := Name}) -> lists:member(Name, Pools) end,
    Others = [Node || Pools =/= [], Node <- Up, Node =/= Self],
    Answers =
        supervisorring_remote:multicall(Others, supervisorring, status, [], ?MEMBER_TIMEOUT_MS),
    case [Theirs || {ok, #{supervisors := Theirs}} <- Answers] of
        All when length(All) =:= length(Others) ->
            {Own, Listed} = lists:partition(IsPool, Supervisors),
            Servers = sum(active, Own ++ lists:filter(IsPool, lists:append(All))),
            #{global_supervised_process_count => sum(known, Listed) + Servers};
        _ -> #{}
    end.

sum(Key, Supervisors) -> lists:sum([maps:get(Key, Supervisor, 0) || Supervisor <- Supervisors]).
