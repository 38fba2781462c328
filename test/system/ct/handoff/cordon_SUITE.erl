%% A cordoned member keeps its children and gets no new ones.
-module(cordon_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(OLD, lists:seq(1, 30)).
-define(NEW, lists:seq(31, 60)).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_beam_keeps_its_children, a_c_node_keeps_its_children, a_drain_or_a_leave_hands_them_off].

a_beam_keeps_its_children(_Config) ->
    [A, #{node := Node}] = ring(),
    keeps_its_children(A, Node, fun count_child:spec/1).

a_c_node_keeps_its_children(_Config) ->
    [#{node := First} = A, _] = ring(),
    #{node := Node} = ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(First),
                                                          "--supervisor", "counters"]),
    eventually(A, fun() -> length(supervisorring_ring:up()) end, 3),
    [in(Beam, fun() -> dropin_kit:define(counter, "start_link(O) -> count_child:start_link(O).")
              end) || Beam <- get(beams)],
    keeps_its_children(A, Node, fun(Id) -> {counter, [{id, Id}]} end).

keeps_its_children(A, Node, Spec) ->
    start(A, [Spec(Id) || Id <- ?OLD]),
    eventually(A, fun misplaced/0, []),
    [{Kept, _}, {Other, _} | _] = Held = held_by(A, Node),
    ?assertMatch({0, _}, ring_cluster:command(Node, ["cordon"])),
    eventually(A, fun() -> maps:with([cordoned, drained], supervisorring:status()) end,
               #{cordoned => [Node], drained => []}),
    eventually(A, fun() -> [Id || Id <- ?NEW, supervisorring:find(counters, Id) =:= Node] end,
               []),
    start(A, [Spec(Id) || Id <- ?NEW]),
    ?assertEqual(Held, held_by(A, Node)),
    ?assertEqual([], in(A, fun misplaced/0)),
    ?assertMatch({0, <<"ready\n">>}, ring_cluster:command(Node, ["ready"])),
    ?assertNotEqual(nomatch, string:find(ring_cluster:status(Node), "CORDONED")),
    in(A, fun() ->
        ?assertEqual(7, supervisorring:call(counters, Kept, {add, 7})),
        ok = supervisorring:terminate_child(counters, Other),
        ?assertEqual(Node, node(element(2, supervisorring:restart_child(counters, Other)))),
        ok = supervisorring:remove_child(counters, Other)
    end),
    Before = lists:keydelete(Other, 1, Held),
    ?assertMatch({0, _}, ring_cluster:command(Node, ["uncordon"])),
    eventually(fun() -> length(held_by(A, Node)) > length(Before) end, true),
    ?assertEqual([], Before -- held_by(A, Node)).

a_drain_or_a_leave_hands_them_off(_Config) ->
    [A, #{node := Node} = B] = ring(),
    start(A, [count_child:spec(Id) || Id <- ?OLD]),
    in(A, fun() -> [supervisorring:call(counters, Id, {add, Id}) || Id <- ?OLD] end),
    [begin
         eventually(fun() -> held_by(A, Node) =/= [] end, true),
         ok = in(B, fun supervisorring:cordon/0),
         eventually(A, fun() -> maps:get(cordoned, supervisorring:status()) end, [Node]),
         ok = in(B, Empty),
         eventually(fun() -> held_by(A, Node) end, []),
         catch in(B, fun supervisorring:uncordon/0)
     end || Empty <- [fun supervisorring:drain/0, fun supervisorring:leave/0]],
    ?assertEqual(?OLD, in(A, fun() -> [supervisorring:call(counters, Id, get) || Id <- ?OLD] end)).

ring() ->
    Beams = dropin_kit:members(["a", "b"]),
    [in(Beam, fun() -> count_child:supervise([]) end) || Beam <- Beams],
    put(beams, Beams),
    Beams.

start(Member, Specs) ->
    in(Member, fun() -> [{ok, _} = supervisorring:start_child(counters, S) || S <- Specs] end).

held_by(Asked, Node) ->
    lists:sort([{Id, Pid} || {Id, Pid, _, _} <- in(Asked, fun children/0), is_pid(Pid),
                             node(Pid) =:= Node]).

misplaced() ->
    [Id || {Id, Pid, _, _} <- children(),
           not is_pid(Pid) orelse supervisorring:find(counters, Id) =/= node(Pid)].

children() -> supervisorring:which_children(counters).
