%% Nodes that call a supervisor's children without running it, with the README's configuration.
-module(callers_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(README, #{join => connected, partitions => quorum, cluster_size => 3}).
-define(TALLIES, [{name, tallies}, {on_demand, tally_server}]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_web_node_neither_stores_nor_votes, a_web_node_follows_new_names,
     members_forward_without_cycles, an_outage_is_explained].

a_web_node_neither_stores_nor_votes(_Config) ->
    [#{node := First} = A, B, Web] = [boot(Name, [], ?README) || Name <- ["a", "b", "web"]],
    ?assertMatch({noproc, <<"neither this node nor a connected one runs", _/binary>>}, outage(Web)),
    connect(B, A),
    server_kit:in_parallel(2, fun(N) -> server_kit:supervise(lists:nth(N, [A, B]), ?TALLIES) end),
    [in(Member, fun() -> count_child:supervise([]) end) || Member <- [A, B]],
    in(Web, fun() ->
        {ok, _} = timer:apply_after(200, net_kernel, connect_node, [First]),
        ?assertEqual(1, supervisorring:call(tallies, 1, {add, 1})),
        ?assertEqual([1], supervisorring:fold_stored(tallies, fun(Id, Ids) -> [Id | Ids] end, [])),
        uses_counters(),
        Members = 'Elixir.LWWElemSet':to_list('Elixir.NanoRing':all()),
        ?assertEqual(names([A, B]), lists:sort(Members))
    end),
    Job = boot("job", [A], (?README)#{program => false}),
    in(Job, fun() ->
        ?assertEqual(ignore, 'Elixir.Supervisorring':start_link(?TALLIES)),
        ?assertEqual(2, supervisorring:call(tallies, 1, {add, 1})),
        ?assertEqual(names([A, B]), maps:get(members, supervisorring:status()))
    end),
    [?assertNot(filelib:is_dir(ring_cluster:data_dir(Name))) || Name <- ["web", "job"]].

a_web_node_follows_new_names(_Config) ->
    Env = #{join => connected},
    Web = boot("web", [], Env),
    First = host("n0", [Web], Env),
    Load = in(Web, fun() -> spawn(fun() -> add_until_stopped(0) end) end),
    Replace = fun(Name, Old) ->
        New = host(Name, [Old, Web], Env),
        eventually(New, fun() -> supervisorring_ring:up(tallies) end, names([Old, New])),
        stop([Old]),
        New
    end,
    lists:foldl(Replace, First, ["n1", "n2", "n3"]),
    in(Web, fun() ->
        Monitor = monitor(process, Load),
        Load ! stop,
        {added, Count} = receive {'DOWN', Monitor, _, _, Reason} -> Reason end,
        ?assert(Count > 10),
        Counts = [supervisorring:call(tallies, Id, get) || Id <- lists:seq(0, 9)],
        ?assertEqual(Count, lists:sum(Counts))
    end).

%% Each of the two has been the other's host when neither runs the supervisor any more.
members_forward_without_cycles(_Config) ->
    [A, B] = dropin_kit:members(["a", "b"]),
    [begin
         in(Host, fun() -> count_child:supervise([]) end),
         eventually(Caller, fun() -> supervisorring:find(counters, 1) end, Node),
         in(Caller, fun uses_counters/0),
         in(Host, fun count_child:unsupervise/0)
     end || {#{node := Node} = Host, Caller} <- [{A, B}, {B, A}]],
    [?assertExit({noproc, _}, in(Each, fun() -> supervisorring:find(counters, 1) end))
     || Each <- [A, B]].

an_outage_is_explained(_Config) ->
    Lone = host("a", [], ?README),
    #{unavailable := Cause} = in(Lone, fun supervisorring:status/0),
    ?assertNotEqual(nomatch, string:find(Cause, "cluster_size")),
    [eventually:eventually(fun() -> server_kit:in_parallel(20, fun(_) -> outage(Caller) end) end,
                           lists:duplicate(20, {timeout, Cause}))
     || Caller <- [Lone, boot("web", [Lone], ?README)]].

uses_counters() ->
    {ok, Pid} = supervisorring:start_child(counters, count_child:spec(1)),
    ?assertEqual(5, supervisorring:call(counters, 1, {add, 5})),
    ?assertEqual(5, gen_server:call({via, supervisorring, {counters, 1}}, get)),
    ?assertEqual(node(Pid), supervisorring:exec(counters, 1, fun erlang:node/0)),
    ?assertMatch([{1, Pid, _, _}], supervisorring:which_children(counters)),
    ?assertEqual(ok, supervisorring:remove_child(counters, 1)).

add_until_stopped(Count) ->
    receive stop -> exit({added, Count})
    after 2 ->
        ?assertEqual(Count div 10 + 1, supervisorring:call(tallies, Count rem 10, {add, 1})),
        add_until_stopped(Count + 1)
    end.

outage(Beam) ->
    {'EXIT', {Reason, {supervisorring, call, [tallies, 1, get, Options]}}} =
        in(Beam, fun() -> catch supervisorring:call(tallies, 1, get, 300) end),
    [{timeout, 300}, {unavailable, Text}] = Options,
    {Reason, Text}.

boot(Name, Others, Env) ->
    Beam = ring_cluster:start_dropin(Name, Env),
    [connect(Beam, Other) || Other <- Others],
    Beam.

host(Name, Others, Env) ->
    Beam = boot(Name, Others, Env),
    server_kit:supervise(Beam, ?TALLIES),
    Beam.

stop(Beams) ->
    Monitors = [monitor(process, Peer) || #{peer := Peer} <- Beams],
    [in(Beam, fun init:stop/0) || Beam <- Beams],
    [receive {'DOWN', Monitor, _, _, _} -> ok end || Monitor <- Monitors].

connect(From, #{node := To}) -> true = in(From, fun() -> net_kernel:connect_node(To) end).

names(Beams) -> [Node || #{node := Node} <- Beams].
