%% What a ring does by itself about crashed applications, dead machines, failing children and
%% overload. The simulator's histories have the other rules of the voters.
-module(healing_SUITE).
-include_lib("stdlib/include/assert.hrl").
-include("../../../../erl/supervisorring.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [ring/2, call/3]).
-import(voters_kit, [status/2]).

-define(ENV, #{join => connected, partitions => quorum}).

suite() -> [{timetrap, {seconds, 180}}].

all() ->
    [crashed_applications_keep_their_votes, a_stop_waits_for_no_dead_machine,
     a_node_whose_children_fail_is_not_ready, no_server_starts_for_a_caller_that_has_given_up,
     no_event_looks_at_all_children].

crashed_applications_keep_their_votes(_Config) ->
    [A, B, C] = ring(["a", "b", "c"], ?ENV),
    Voters = lists:map(fun ring_cluster:node_name/1, ["a", "b", "c"]),
    eventually(fun() -> status(A, voters) end, Voters),
    1 = call(A, 1, {add, 1}),

    [ok = in(Member, fun() -> application:stop(supervisorring) end) || Member <- [C, B]],
    eventually(fun() -> status(A, minority) end, true),
    ?assertEqual(Voters, status(A, voters)),

    {ok, _} = ring_cluster:start_application(B, ?ENV),
    eventually(fun() -> catch call(A, 1, get) end, 1).

a_stop_waits_for_no_dead_machine(_Config) ->
    [#{peer := Peer} = A] = ring(["a"], ?ENV),
    #{node := Node} = Dead = ring_cluster:start_beam("dead", ["-hidden"]),
    [OsPid, DeadOsPid] = [in(Beam, fun os:getpid/0) || Beam <- [A, Dead]],
    true = in(A, fun() -> net_kernel:connect_node(Node) end),

    ring_cluster:freeze(DeadOsPid),
    try
        in(A, fun() ->
            Fill = fun() -> erlang:send({nobody, Node}, <<0:1000000/unit:8>>, [nosuspend]) end,
            eventually(Fill, nosuspend)
        end),
        unlink(Peer),
        "" = os:cmd("kill -TERM " ++ OsPid),
        eventually(fun() -> filelib:is_dir("/proc/" ++ OsPid) end, false)
    after
        os:cmd("kill -CONT " ++ DeadOsPid)
    end.

a_node_whose_children_fail_is_not_ready(_Config) ->
    Define = fun(Member, Body) ->
        in(Member, fun() -> dropin_kit:define(feed, "start_link() -> " ++ Body ++ ".") end)
    end,
    A = embedded_kit:boot("a", [], ?ENV),
    Define(A, "gen_event:start_link()"),
    server_kit:supervise(A, [{name, feeds}]),
    Spec = fun(Id) -> #{id => Id, start => {feed, start_link, []}} end,
    in(A, fun() -> [{ok, _} = supervisorring:start_child(feeds, Spec(N)) || N <- seq(20)] end),

    #{node := Node} = B = embedded_kit:boot("b", [A], ?ENV),
    Define(B, "eventually:eventually(fun() -> persistent_term:get(answered, false) end),"
              " {error, wrong_password}"),
    server_kit:supervise(B, [{name, feeds}]),
    await_unready(Node, "whether the children of feeds can start here"),
    in(B, fun() -> persistent_term:put(answered, true) end),
    await_unready(Node, "nor any other has started here"),
    eventually(fun() -> dropin_kit:lines(B, "wrong_password") =/= [] end, true),
    embedded_kit:await_ready(A),

    Define(B, "gen_event:start_link()"),
    embedded_kit:await_ready(B).

await_unready(Node, Pattern) ->
    eventually(fun() ->
        {Status, Text} = ring_cluster:command(Node, ["ready"]),
        Status =/= 0 andalso voters_kit:has(Text, Pattern) orelse Text
    end, true).

%% The port's owner holds the requests back, as it does under overload.
no_server_starts_for_a_caller_that_has_given_up(_Config) ->
    [A] = ring(["a"], ?ENV),
    in(A, fun() ->
        1 = supervisorring:call(pool, first, {add, 1}),
        ok = sys:suspend(supervisorring_port),
        server_kit:in_parallel(50, fun(Id) ->
            ?assertExit({timeout, _}, supervisorring:call(pool, Id, {add, 1}, 100))
        end),
        timer:sleep(10),
        ok = sys:resume(supervisorring_port),

        1 = supervisorring:call(pool, last, {add, 1}, infinity),
        Active = [Id || {Id, _, _, _} <- supervisorring:which_children(pool)],
        ?assertEqual([first, last], lists:sort(Active))
    end).

%% One look at all of the many servers would take more reductions than the whole event does.
no_event_looks_at_all_children(_Config) ->
    [A] = ring(["a"], ?ENV),
    ring_cluster:in(A, fun() ->
        Few = reductions_beside(100),
        Many = reductions_beside(8000),
        ct:log("~p", [{Few, Many}]),
        ?assertEqual([], [{Event, Less, More}
                          || {{Event, Less}, {_, More}} <- lists:zip(Few, Many), More > 3 * Less])
    end, 150000).

reductions_beside(Count) ->
    Get = fun(Id) -> 0 = supervisorring:call(pool, Id, get, infinity) end,
    server_kit:in_parallel(50, fun(Caller) -> [Get({Caller, N}) || N <- seq(Count div 50)] end),
    Kill = fun(Pid) -> exit(Pid, kill), dropin_kit:await_gone(Pid) end,
    Keeper = fun(Id) -> (supervisorring_children:lookup({pool, Id}))#child.keeper end,

    Events =
        [{activation, Get},
         {second_call, Get},
         {which_child, fun(Id) -> gen_server:call(pool, {which_child, Id}) end},
         {passivation, fun(Id) -> ok = supervisorring:terminate_child(pool, Id) end},
         {killed_server, fun(Id) -> Get(Id), Kill(pid_of(Id)), Get(Id) end},
         {killed_keeper, fun(Id) -> Kill(Keeper(Id)), Get(Id) end},
         {abandoned_start, fun end_start/1},
         {removal, fun(Id) -> ok = supervisorring:remove_child(pool, Id) end}],
    [{Name, reductions(fun() -> [Event({Count, N, new}) || N <- seq(100)] end)}
     || {Name, Event} <- Events].

end_start(Id) -> supervisorring_commands:execute({end_start, pool, Id, 0}, unused).

pid_of(Id) -> supervisorring:whereis(pool, Id).

reductions(Fun) ->
    Shared = [self() | [whereis(Name) || Name <- [pool, supervisorring_port, supervisorring_gate,
                                                  supervisorring_places]]],
    Sum = fun() -> lists:sum([element(2, process_info(Pid, reductions)) || Pid <- Shared]) end,
    Before = Sum(),
    Fun(),
    Sum() - Before.

seq(Count) -> lists:seq(1, Count).
