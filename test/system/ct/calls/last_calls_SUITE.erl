%% A member that leaves waits for the acknowledgements of its callers' nodes.
-module(last_calls_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [only_a_call_to_the_leaver_delays_an_acknowledgement,
     a_beam_asks_and_goes_without_a_silent_node, a_c_node_asks_and_goes_without_a_silent_node].

init_per_suite(Config) -> server_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

%% The first call has to look for the server, and the second one finds it in the cache.
only_a_call_to_the_leaver_delays_an_acknowledgement(_Config) ->
    [A, _] = beams(["a", "b"]),
    in(A, fun() ->
        [Id | _] = [N || N <- lists:seq(1, 64), supervisorring:find(tallies, N) =:= node_name("b")],
        eventually(fun() -> is_pid(supervisorring_on_demand:activate(tallies, Id, 9000)) end,
                   true),
        Pid = supervisorring_on_demand:activate(tallies, Id, 9000),
        await_call(Id, Pid),
        eventually(fun() -> add(Id), supervisorring_places:pid({tallies, Id}) end, Pid),
        await_call(Id, Pid)
    end).

await_call(Id, Pid) ->
    ok = sys:suspend(Pid),
    [{Caller, _}] = Callers = server_kit:spawn_callers(1, fun(_) -> add(Id) end),
    Queued = fun() ->
        {messages, Messages} = erpc:call(node(Pid), erlang, process_info, [Pid, messages]),
        [From || {'$gen_call', {From, _}, _} <- Messages]
    end,
    eventually(Queued, [Caller]),
    ?assertEqual(ok, supervisorring_last_calls:await(node_name("another"), 9000)),
    ?assertEqual(timeout, supervisorring_last_calls:await(node(Pid), 50)),
    ok = sys:resume(Pid),
    ?assertEqual(ok, supervisorring_last_calls:await(node(Pid), 9000)),
    server_kit:await(Callers).

a_beam_asks_and_goes_without_a_silent_node(_Config) ->
    [A, B] = beams(["a", "b"]),
    leave(A, fun() -> ok = in(B, fun supervisorring:leave/0) end).

a_c_node_asks_and_goes_without_a_silent_node(Config) ->
    [A] = beams(["a"]),
    B = server_kit:c_node("b", ["a"], [tallies], [], Config),
    server_kit:await_owners(A, tallies, ["a", "b"]),
    leave(A, fun() -> ring_cluster:signal(B, "TERM"), 0 = ring_cluster:await_exit(B) end).

%% One client has a caller that waits for the leaver for ever. The leave timeout is 30 s.
leave(A, Leave) ->
    Await = {supervisorring_last_calls, await, 2},
    [Client, Stuck] = [ring_cluster:start_client(N, [node_name("a")]) || N <- ["client", "stuck"]],
    AddToAll = fun() -> lists:usort(lists:map(fun add/1, lists:seq(1, 32))) end,
    ?assertEqual([[1], [2], [3]], [in(Node, AddToAll) || Node <- [A, Client, Stuck]]),
    [in(Node, fun() -> erlang:trace_pattern(Await, true, [call_count]) end) || Node <- [A, Client]],
    in(Stuck, fun() ->
        Self = self(),
        Hang = fun() ->
            Self ! monitor(process, {net_kernel, node_name("b")}),
            timer:sleep(infinity)
        end,
        spawn(fun() -> supervisorring_last_calls:searching(Hang) end),
        receive Monitor when is_reference(Monitor) -> ok end
    end),
    ?assertMatch({Us, _} when Us >= 490000, timer:tc(promptness, within, [15000, Leave])),
    [?assertMatch({_, Count} when Count > 0,
                  in(Node, fun() -> erlang:trace_info(Await, call_count) end))
     || Node <- [A, Client]],
    ?assertEqual([4], in(Client, AddToAll)).

beams(Names) ->
    Members = dropin_kit:members(Names),
    [server_kit:supervise(Each, [{name, tallies}, {on_demand, tally_server}]) || Each <- Members],
    server_kit:await_owners(hd(Members), tallies, Names),
    Members.

add(Id) -> supervisorring:call(tallies, Id, {add, 1}, 20000).
