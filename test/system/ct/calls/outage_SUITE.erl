%% Without a quorum, a call to a child that exists exited with `noproc' after two seconds.
-module(outage_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

%% This is longer than a child may show no sign of life.
-define(CALL_MS, 3000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_beam_waits_for_the_quorum, a_cpp_client_casts_in_an_outage, a_c_node_waits_for_the_quorum].

a_beam_waits_for_the_quorum(_Config) ->
    [#{node := Node} = First | Others] =
        shortcut_kit:ring(["a", "b", "c"], #{partitions => quorum}),
    {Id, _} = in(First, fun() -> shortcut_kit:start_at(Node) end),
    Client = ring_cluster:start_client("client", [Node]),
    ?assertMatch({noproc, _}, in(Client, fun() -> failure(Node, listed, nobody) end)),

    ring_cluster:kill_together(Others),
    in(Client, fun() -> expect_timeouts([node(), Node], Node, listed, Id) end).

a_cpp_client_casts_in_an_outage(_Config) ->
    [#{node := Node} = First | Others] =
        shortcut_kit:ring(["a", "b", "c"], #{partitions => quorum}),
    {Id, _} = in(First, fun() -> shortcut_kit:start_at(Node) end),
    Cast = fun(To) ->
        in(First, fun() -> cpp_client:ask(cpp_client:open([Node]), {cast, listed, To, hello}) end)
    end,
    ?assertEqual({ok, {exit, noproc}}, {Cast(Id), Cast(nobody)}),

    ring_cluster:kill_together(Others),
    eventually(fun() -> in(First, fun() -> supervisorring:whereis(listed, Id) end) end, undefined),
    ?assertEqual({exit, timeout}, Cast(Id)).

a_c_node_waits_for_the_quorum(_Config) ->
    Node = node_name("x"),
    #{node := Dev} = Client = ring_cluster:start_client("dev", [Node]),
    Flags = ["--partitions", "quorum" | my_sup:arguments(Dev)],
    _ = ring_cluster:start_ringnode("x", Flags),
    Others = [ring_cluster:start_ringnode(Name, ["--join", atom_to_list(Node) | Flags])
              || Name <- ["y", "z"]],
    server_kit:await_owners(Client, my_sup:name(), ["x", "y", "z"]),
    Voters = fun() -> length(maps:get(voters, erpc:call(Node, supervisorring, status, []))) end,
    in(Client, fun() -> eventually(Voters, 3) end),
    ?assertMatch({noproc, _}, in(Client, fun() -> failure(Node, my_sup:name(), nobody) end)),

    lists:foreach(fun ring_cluster:kill/1, Others),
    in(Client, fun() -> expect_timeouts([node(), Node], Node, my_sup:name(), c1) end).

%% The survivor cannot know that the others have not added the child `nobody'.
expect_timeouts(Callers, Survivor, Sup, Id) ->
    Look = fun() -> [erpc:call(Survivor, supervisorring, Function, Args)
                     || {Function, Args} <- [{is_serving, []}, {whereis, [Sup, Id]}]] end,
    eventually(Look, [false, undefined]),

    Calls = [shortcut_kit:async(fun() -> failure(Caller, Sup, Each) end)
             || Caller <- Callers, Each <- [Id, nobody]],
    %% A client's time may run out while it asks a member, which it reports as `no_member'.
    [?assertMatch({Reason, {_, call, [_, _, _, [{timeout, _}, {unavailable, _}]]}}
                    when Reason =:= timeout orelse element(1, Reason) =:= no_member, Call())
     || Call <- Calls].

failure(Caller, Sup, Id) ->
    try erpc:call(Caller, supervisorring, call, [Sup, Id, get, ?CALL_MS])
    catch exit:{exception, Exit} -> Exit
    end.
