%% Typed C++ workers with coroutines, on two C nodes, as a BEAM member sees them.
-module(actor_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, actors).
-define(IDS, lists:seq(1, 32)).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [handlers_call_the_cluster_and_show_their_state, a_handoff_waits_for_a_suspended_handler,
     checkpoints_survive_a_kill].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/actor_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

handlers_call_the_cluster_and_show_their_state(Config) ->
    {Beam, _Source, [Id | _] = Held} = ring(Config),
    [Other | _] = ?IDS -- Held,
    Range = #{'__struct__' => 'Elixir.Range', first => 2, last => 4, step => 1},
    ?assertEqual([2, 3, 4], call(Beam, Id, {expand, node_name("beam"), Range})),
    ok = call(Beam, Other, {add, 7}),
    ?assertEqual({error, {bad_request, <<"expand: argument 2: last: expected an integer, got x">>}},
                 call(Beam, Other, {expand, node_name("beam"), Range#{last := x}})),
    ?assertEqual(7, call(Beam, Id, {count_of, Other})),
    ?assertEqual(#{'__version__' => 1, count => 7},
                 in(Beam, fun() -> sys:get_state({via, supervisorring, {?SUP, Other}}) end)).

%% One handler serves a call and one a cast, and more messages wait behind each.
a_handoff_waits_for_a_suspended_handler(Config) ->
    {Beam, Source, [Called, Cast | _]} = ring(Config),
    Witness = in(Beam, fun() -> spawn(fun() -> timer:sleep(infinity) end) end),
    Slow = {add_slowly, Witness, 1500},
    Job = in(Beam, fun() ->
        ok = supervisorring:cast(?SUP, Cast, Slow),
        move_kit:spawn_answering(fun() -> supervisorring:call(?SUP, Called, Slow, 15000) end)
    end),
    Seen = fun() -> element(2, process_info(Witness, messages)) end,
    eventually(Beam, Seen, [began, began]),
    in(Beam, fun() -> [ok = supervisorring:cast(?SUP, Id, {add, 10}) || Id <- [Called, Cast]] end),
    ring_cluster:signal(Source, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(Source)),
    ?assertEqual(1, move_kit:answer(Beam, Job)),
    ?assertEqual([11, 11], [call(Beam, Id, get) || Id <- [Called, Cast]]),
    ?assertEqual([began, began], in(Beam, Seen)).

checkpoints_survive_a_kill(Config) ->
    {Beam, Source, [A, B, C | _]} = ring(Config),
    [ok = call(Beam, Id, {Request, 5})
     || {Id, Request} <- [{A, add_saved}, {B, add_awaiting_save}, {C, add_later_saved}]],
    ring_cluster:kill(Source),
    eventually(fun() -> [call(Beam, Id, get) || Id <- [A, B, C]] end, [5, 5, 5]).

%% Returns the BEAM, one of two C nodes, and the children that this node holds.
ring(Config) ->
    [Beam] = dropin_kit:members(["beam"]),
    server_kit:supervise(Beam, [{name, ?SUP}, {members, native}]),
    Names = ["source", "target"],
    Args = ["--join", atom_to_list(node_name("beam")), "--supervisor", atom_to_list(?SUP),
            "--workers", proplists:get_value(workers, Config)],
    [#{node := Node} = Source, _] = [ring_cluster:start_ringnode(Name, Args) || Name <- Names],
    eventually(Beam, fun() -> lists:usort([catch supervisorring:find(?SUP, Id) || Id <- ?IDS]) end,
               lists:map(fun ring_cluster:node_name/1, Names)),
    [eventually(fun() -> element(1, ring_cluster:command(node_name(Name), ["ready"])) end, 0)
     || Name <- Names],
    Start = fun(Id) ->
        Spec = #{id => Id, start => {tallier, start_link, []}},
        {ok, Pid} = supervisorring:start_child(?SUP, Spec),
        Pid
    end,
    {Beam, Source, in(Beam, fun() -> [Id || Id <- ?IDS, node(Start(Id)) =:= Node] end)}.

call(Beam, Id, Request) -> in(Beam, fun() -> supervisorring:call(?SUP, Id, Request, 15000) end).
