%% Nothing crosses between a recovered cluster and one that has lived on. `ringsim --recoveries' has
%% the other sequences, without clients.
-module(recoveries_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2, kill_together/1]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [await_ready/1, call/3]).
-import(voters_kit, [begin_start/3, status/2]).

-define(ENV, #{join => connected, partitions => quorum, cluster_size => 3}).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [clients_follow_a_recovery, clients_stay_with_the_cluster_that_has_lived_on].

clients_follow_a_recovery(_Config) ->
    [A | Lost] = Ring = embedded_kit:ring(["a", "b", "c"], ?ENV),
    5 = call(A, 1, {add, 5}),
    Client = start_clients(lists:reverse(Ring)),
    ?assertEqual([5, 5], read(Client)),

    kill_together(Lost),
    force(A, Lost),
    6 = call(A, 1, {add, 1}),
    eventually(fun() -> read(Client) end, [6, 6]).

%% The survivor's removals stopped the other members, whose callers then got its old states.
clients_stay_with_the_cluster_that_has_lived_on(_Config) ->
    [#{node := Survivor} = A | Lost] = embedded_kit:ring(["a", "b", "c"], ?ENV),
    5 = call(A, 1, {add, 5}),
    kill_together(Lost),
    force(A, Lost),
    kill_together([A]),

    #{node := Node} = B = begin_start("b", [], ?ENV),
    C = begin_start("c", [B], ?ENV),
    await_ready(B),
    {0, _} = command(Node, ["remove", atom_to_list(Survivor)]),
    6 = call(B, 1, {add, 1}),
    Client = start_clients([A, B, C]),
    ?assertEqual([6, 6], read(Client)),

    Returned = begin_start("a", [B, C], ?ENV),
    await_ready(Returned),
    eventually(fun() -> status(B, other_cluster) end, [Survivor]),
    %% A member that has heard of its removal would leave within this time.
    timer:sleep(7000),
    ?assertEqual([5, 6, 6], [call(Member, 1, get) || Member <- [Returned, B, C]]),
    ?assertEqual([6, 6], read(Client)),

    kill_together([B, C]),
    ?assertMatch([{exit, _}, {exit, _}], read(Client)).

force(#{node := Node} = Survivor, Lost) ->
    eventually(fun() -> status(Survivor, minority) end, true),
    [{0, _} = command(Node, ["remove", "--force", "--timeout", "1s", atom_to_list(Each)])
     || #{node := Each} <- Lost],
    await_ready(Survivor).

%% A BEAM that is a client, and has the port of a C++ client.
start_clients(Members) ->
    Nodes = [Node || #{node := Node} <- Members],
    Client = ring_cluster:start_client("client", Nodes),
    in(Client, fun() -> register(cpp, spawn(fun() -> serve(cpp_client:open(Nodes)) end)) end),
    Client.

serve(Port) ->
    receive {read, From} -> From ! {cpp, cpp_client:ask(Port, {call, pool, 1, get})} end,
    serve(Port).

read(Client) ->
    in(Client, fun() ->
        cpp ! {read, self()},
        Own = try supervisorring:call(pool, 1, get, 3000) catch exit:Reason -> {exit, Reason} end,
        receive {cpp, Other} -> [Own, Other] end
    end).
