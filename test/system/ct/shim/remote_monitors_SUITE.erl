%% The monitors that a port program orders for another node's processes.
-module(remote_monitors_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(hanging_kit, [fill_buffer/1]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_monitor_precedes_the_next_message, a_hung_node_does_not_block_the_owner,
     killed_helpers_are_noticed].

%% A late monitor would report `noproc'.
a_monitor_precedes_the_next_message(_Config) ->
    #{node := Node} = ring_cluster:start_beam("target"),
    Reasons = in(ring_cluster:start_beam("watcher"), fun() ->
        [begin
             Pid = spawn(Node, fun() -> receive stop -> exit(stopped) end end),
             {down, N, Pid, Reason} = down(perform([{monitor, N, Pid}, {send, Pid, stop}])),
             Reason
         end || N <- lists:seq(1, 1000)]
    end),
    ?assertEqual([stopped], lists:usort(Reasons)).

%% The owner of the port was suspended until the connection closed, so the member stood still.
a_hung_node_does_not_block_the_owner(_Config) ->
    #{node := Node} = Hung = ring_cluster:start_beam("hung"),
    OsPid = in(Hung, fun os:getpid/0),
    Target = {init, Node},
    ?assertEqual({down, during, Target, noconnection}, in(ring_cluster:start_beam("owner"), fun() ->
        pong = net_adm:ping(Node),
        Before = perform([{monitor, before, Target}]),
        "" = os:cmd("kill -STOP " ++ OsPid),
        {ok, _} = timer:exit_after(10000, blocked),
        [begin fill_buffer(Node), timer:sleep(50) end || _ <- lists:seq(1, 10)],
        During = perform([{monitor, during, Target}, {demonitor, before}], Before),
        "" = os:cmd("kill -KILL " ++ OsPid),
        down(During)
    end)).

%% All later messages to a node were lost once its send queue had been killed.
killed_helpers_are_noticed(_Config) ->
    #{node := Node} = Hung = ring_cluster:start_beam("hung"),
    OsPid = in(Hung, fun os:getpid/0),
    in(ring_cluster:start_beam("owner"), fun() ->
        process_flag(trap_exit, true),
        pong = net_adm:ping(Node),
        {ok, _} = kill_helper({erpc, id, node(), timer, sleep, [infinity], infinity}),
        receive {called, 1, id, Result} -> ?assertEqual({error, {exit, killed}}, Result) end,
        {replace_program, _} = kill_helper({monitor, ref, {init, Node}}),
        Self = self(),
        Echo = spawn(Node, fun() -> receive again -> Self ! echo end end),
        ring_cluster:freeze(OsPid),
        [begin timer:sleep(50), fill_buffer(Node) end || _ <- lists:seq(1, 10)],
        {replace_program, State} = try kill_helper({send, Echo, lost})
                                   after os:cmd("kill -CONT " ++ OsPid)
                                   end,
        perform([{send, Echo, again}], State),
        receive echo -> ok end
    end).

kill_helper(Order) ->
    {links, Before} = process_info(self(), links),
    State = perform([Order]),
    [Helper] = element(2, process_info(self(), links)) -- Before,
    exit(Helper, kill),
    receive {'EXIT', Helper, Why} -> supervisorring_orders:helper_failed(Helper, Why, State) end.

perform(Orders) -> perform(Orders, supervisorring_orders:new(supervisorring_commands, 1)).

perform(Orders, State) ->
    _ = application:ensure_all_started(supervisorring),
    lists:foldl(fun supervisorring_orders:perform/2, State, Orders).

%% Returns what the program is told next.
down(State) ->
    receive {'DOWN', _, process, _, _} = Down ->
        element(1, supervisorring_orders:outcome(Down, State))
    end.
