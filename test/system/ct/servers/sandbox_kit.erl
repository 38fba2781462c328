%% Does in a sandbox what a ring does by itself, so that the cases for a ring run there unchanged.
-module(sandbox_kit).

-export([count_crashes/0, start/2, activate/2, passivate/2, figures/2]).

%% The clock goes at half speed or less, so no timer fires early by the time of day.
-define(TICK_MS, 5).

%% A sandbox has no status, so the crashes are counted from telemetry.
count_crashes() ->
    dropin_kit:define(telemetry, "execute([_, server, crash], _, #{supervisor := Sup}) ->"
                                 "  ets:update_counter(sandbox_kit, Sup, 1, {Sup, 0});"
                                 "execute(_, _, _) -> ok."),
    Heir = {heir, spawn(timer, sleep, [infinity]), none},
    ets:new(?MODULE, [named_table, public, Heir]).

%% With `delivers' in the configuration, a process keeps delivering messages and moving the clock.
start(Supervisors, Config) ->
    supervisorring_sandbox:start(Supervisors, [{strict, proplists:get_bool(strict, Config)}]),
    Case = self(),
    proplists:get_bool(delivers, Config) andalso
        spawn(fun() -> deliver(monitor(process, Case)) end).

%% Some cases leave a message for a supervisor that nobody runs.
deliver(Case) ->
    receive {'DOWN', Case, _, _, _} -> ok
    after 2 * ?TICK_MS ->
        _ = catch supervisorring_sandbox:advance(?TICK_MS),
        deliver(Case)
    end.

activate(Name, Sandbox) ->
    {ok, Pid} = supervisorring_sandbox_owner:activate(Name, [], infinity, Sandbox),
    Pid.

passivate(Name, Sandbox) ->
    case supervisorring_sandbox_owner:await(Name, Sandbox) of
        undefined -> ok;
        Pid -> scripted_kit:evict(Pid)
    end.

figures({Sup, _Id}, _Sandbox) ->
    #{crashes => lists:sum([Count || {_, Count} <- ets:lookup(?MODULE, Sup)])}.
