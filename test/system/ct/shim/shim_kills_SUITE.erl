%% Each kind of the application's processes is killed, on one of two members under `quorum'.
%% Afterwards the member serves calls, hands off its children, and has lost no update.
-module(shim_kills_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(MS, eventually:deadline_ms()).
-define(IDS, lists:seq(1, 12)).
%% The application's supervisors tolerate three restarts in five seconds, counted in whole seconds.
-define(RESTART_SPACING_MS, 2100).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [the_member_heals, a_restart_waits_for_orphans, supervisors_stop_with_the_application].

the_member_heals(_Config) ->
    Env = #{join => connected, partitions => quorum, cluster_size => 3},
    [A, #{node := Other} = B] = [ring_cluster:start_dropin(Name, Env) || Name <- ["a", "b"]],
    true = in(A, fun() -> net_kernel:connect_node(Other) end),
    server_kit:in_parallel(2, fun(N) -> in(lists:nth(N, [A, B]), fun start_tree/0) end),
    server_kit:await_owners(A, counters, ["a", "b"]),
    ?assertEqual([], in(A, fun() -> tree(supervisorring_sup) end) -- lists:append(rounds())),
    lists:foldl(fun(Victims, Before) ->
        Count = lists:foldl(fun(Victim, N) -> survives(Victim, A, B, N) end, Before, Victims),
        %% This counts from the last restart of the round, however long the round has taken.
        erlang:send_after(?RESTART_SPACING_MS, self(), spaced),
        ok = in(A, fun supervisorring:drain/0),
        eventually(A, fun local_children/0, []),
        ok = in(A, fun supervisorring:undrain/0),
        eventually(A, fun() -> local_children() =/= [] end, true),
        receive spaced -> Count end
    end, 0, rounds()).

%% The victims of one round have different supervisors.
rounds() ->
    [[supervisorring_places, supervisorring_gate, 'Elixir.NanoRing', keeper],
     [supervisorring_delegates, supervisorring_estate, supervisorring_peer, counters],
     ['Elixir.NanoRing.Events', supervisorring_relays, 'counters.GlobalSup', watcher],
     ['Elixir.Supervisorring.Events', supervisorring_port, 'counters.ChildManager'],
     [supervisorring_member_sup, guard, 'Elixir.Supervisorring.App.Sup.SuperSup'],
     [supervisorring_own_events], [supervisorring_admission], [supervisorring_stalled]].

survives(Victim, A, B, Count) ->
    ct:log("killing ~p", [Victim]),
    in(A, fun() ->
        eventually(fun() -> local_children() =/= [] end),
        Pid = victim(Victim),
        exit(Pid, kill),
        false = is_process_alive(Pid)
    end),
    [begin
         in(Caller, fun() ->
             Counts = [supervisorring:call(tallies, Id, {add, 1}, ?MS) || Id <- ?IDS],
             ?assertEqual({Victim, [Expected]}, {Victim, lists:usort(Counts)})
         end),
         eventually(Caller, fun() -> [supervisorring:call(counters, Id, get) || Id <- ?IDS] end,
                    [0 || _ <- ?IDS])
     end || {Caller, Expected} <- [{A, Count + 1}, {B, Count + 2}]],
    server_kit:await_owners(A, counters, ["a", "b"]),
    Instances = fun() -> length(in(A, fun instances/0) ++ in(B, fun instances/0)) end,
    eventually(Instances, length(?IDS)),
    Count + 2.

victim(keeper) ->
    element(2, process_info(hd(local_children()), parent));
victim(watcher) ->
    hd(running(supervisorring_long_orders));
%% A child that does not answer holds up its handoff, and so keeps its guard alive.
victim(guard) ->
    Child = hd(local_children()),
    suspend(Child),
    ok = supervisorring:drain(),
    Guards = fun() ->
        [Pid || Pid <- running(supervisorring_transfer),
                lists:member(Pid, element(2, process_info(Child, monitored_by)))]
    end,
    eventually(fun() -> Guards() =/= [] end),
    [Guard] = Guards(),
    ok = supervisorring:undrain(),
    Guard;
victim(Name) ->
    whereis(Name).

%% A child of a killed supervisor keeps its name until it gets to run.
a_restart_waits_for_orphans(_Config) ->
    in(ring_cluster:start_dropin("a", #{}), fun() ->
        Top = start_tree(),
        Start = {supervisorring_instance, start_link, [[{name, rooms}, {listeners, ?MODULE}]]},
        {ok, Other} = 'Elixir.Supervisor':start_link([#{id => rooms, start => Start}],
                                                     [{strategy, one_for_one}]),
        unlink(Other),
        {ok, _} = supervisorring:start_child(rooms, count_child:spec(1)),
        [begin
             Orphan = whereis(Name),
             suspend(Orphan),
             exit(element(2, process_info(Orphan, parent)), kill),
             timer:sleep(100),
             true = erlang:resume_process(Orphan),
             eventually(fun() -> lists:member(whereis(Name), [Orphan, undefined]) end, false),
             [[_ | _] = supervisor:which_children(Tree) || Tree <- [Top, Other]],
             eventually(fun() -> [supervisorring:call(Sup, 1, get) || Sup <- [counters, rooms]] end,
                        [0, 0])
         end || Name <- [counters, 'counters.ChildManager', 'rooms.GlobalSup', 'rooms.Notifier',
                         supervisorring_peer, supervisorring_port]]
    end).

supervisors_stop_with_the_application(_Config) ->
    in(ring_cluster:start_dropin("a", #{sync => true}), fun() ->
        Monitor = monitor(process, start_tree()),
        1 = supervisorring:call(tallies, 1, {add, 1}, ?MS),
        exit(whereis(supervisorring_sup), kill),
        receive {'DOWN', Monitor, process, _, Reason} -> ?assertEqual(shutdown, Reason) end,
        eventually(fun instances/0, []),
        eventually(fun() -> application:start(supervisorring) end, ok),
        start_tree(),
        ?assertEqual(2, supervisorring:call(tallies, 1, {add, 1}, ?MS))
    end).

%% OTP 25 raises an error if the process is on a dirty scheduler, and suspends it when it returns.
suspend(Pid) ->
    try true = erlang:suspend_process(Pid)
    catch error:internal_error ->
        eventually(fun() -> process_info(Pid, status) end, {status, suspended})
    end.

start_tree() ->
    Sups = [[{name, tallies}, {on_demand, tally_server}],
            [{name, counters}, {children, [count_child:spec(Id) || Id <- ?IDS]}]],
    {ok, Top} = 'Elixir.Supervisor':start_link([{'Elixir.Supervisorring', Sup} || Sup <- Sups],
                                               [{strategy, one_for_one}]),
    unlink(Top),
    Top.

tree(Supervisor) ->
    lists:flatten([[element(2, process_info(Pid, registered_name)),
                    [tree(Pid) || Type =:= supervisor]]
                   || {_, Pid, Type, _} <- supervisor:which_children(Supervisor)]).

local_children() -> [Pid || {_, Pid, _, _} <- supervisor:which_children(counters), is_pid(Pid)].

instances() ->
    [Pid || Pid <- processes(), {count_child, init, _} <- [proc_lib:initial_call(Pid)]].

running(Module) ->
    [Pid || Pid <- processes(), {_, {Of, _, _}} <- [process_info(Pid, current_function)],
            Of =:= Module].
