%% A call by id to a child on a C node takes one packet, and still ends as a call with a monitor of
%% its own would. Each case calls from a member and from a client.
-module(unmonitored_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, on_c_nodes).
-define(ID, 1).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [calls_end_as_with_a_monitor, calls_outlast_handoffs, a_killed_c_node_ends_the_calls].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/handoff_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

%% These share a ring, to save time.
calls_end_as_with_a_monitor(Config) ->
    {Callers, CNode} = ring(Config, [?ID]),
    Checks = [fun takes_one_packet/0, fun reports_the_reason_of_a_crash/0,
              fun reports_a_kill_during_the_call/0, fun repeats_a_call_to_a_stale_pid/0,
              fun() -> repeats_a_call_that_crossed_the_exit(CNode, other) end,
              fun() -> repeats_a_call_that_crossed_the_exit(CNode, noconnection) end,
              fun drops_a_reply_after_the_timeout/0, fun reports_a_refused_request/0,
              fun outlasts_the_location_cache/0],
    [in(Caller, fun() ->
         Check(),
         ?assertEqual({messages, []}, process_info(self(), messages))
     end) || Caller <- Callers, Check <- Checks].

takes_one_packet() ->
    Node = node(unmonitored(?ID)),
    {ok, Before} = net_kernel:node_info(Node, out),
    [call(?ID, get) || _ <- lists:seq(1, 1000)],
    {ok, After} = net_kernel:node_info(Node, out),
    ?assert(After - Before < 1500, After - Before).

reports_the_reason_of_a_crash() ->
    [begin
         unmonitored(?ID),
         ?assertExit({Reason, {supervisorring, call, _}}, call(?ID, {exit, self(), Reason})),
         ?assertEqual(1, call(?ID, increment)),
         ?assertEqual([began], flush())
     end || Reason <- [other, normal, noproc, {shutdown, {moved, elsewhere}}]].

reports_a_kill_during_the_call() ->
    {Pid, Job} = begin_job(60000),
    exit(Pid, kill),
    ?assertEqual({exit, killed}, outcome(Job)).

repeats_a_call_to_a_stale_pid() ->
    exit_behind_the_cache(kill),
    ?assertEqual(0, call(?ID, get)),
    ok = sys:resume(supervisorring_places).

%% The caller hears of the exit before the C node has seen its request.
repeats_a_call_that_crossed_the_exit(#{os_pid := OsPid}, Reason) ->
    Old = exit_behind_the_cache(Reason),
    ring_cluster:freeze(integer_to_list(OsPid)),
    {Caller, _} = Call = spawn_call(Old, get),
    eventually(fun() -> process_info(Caller, status) end, {status, waiting}),
    ok = sys:resume(supervisorring_places),
    eventually(fun() -> supervisorring_places:pid({?SUP, ?ID}) end, undefined),
    "" = os:cmd("kill -CONT " ++ integer_to_list(OsPid)),
    ?assertEqual({reply, 0}, outcome(Call)).

drops_a_reply_after_the_timeout() ->
    unmonitored(?ID),
    Count = call(?ID, get),
    ?assertExit({timeout, _}, supervisorring:call(?SUP, ?ID, {job, self(), 1000}, 100)),
    eventually(fun() -> call(?ID, get) end, Count + 1),
    ?assertEqual([began], flush()).

reports_a_refused_request() ->
    TooDeep = lists:foldl(fun(_, Inner) -> {Inner} end, 0, lists:seq(1, 11000)),
    Pid = unmonitored(?ID),
    {'EXIT', {Reason, _}} = (catch gen_server:call(Pid, TooDeep)),
    ?assertMatch({unsupported_term, _}, Reason),
    unmonitored(?ID),
    ?assertExit({Reason, _}, call(?ID, TooDeep)).

outlasts_the_location_cache() ->
    {Pid, {Caller, _} = Job} = begin_job(60000),
    Cache = whereis(supervisorring_places),
    exit(Cache, kill),
    eventually(fun() -> lists:member(whereis(supervisorring_places), [Cache, undefined]) end,
               false),

    IsHelper = fun(Watcher) ->
        node(Watcher) =:= node() andalso process_info(Watcher, parent) =:= {parent, Caller}
    end,
    HasOwnMonitor = fun() ->
        {_, Watchers} = erpc:call(node(Pid), erlang, process_info, [Pid, monitored_by]),
        lists:member(Caller, Watchers) orelse lists:any(IsHelper, Watchers)
    end,
    eventually(HasOwnMonitor, true),
    exit(Pid, kill),
    ?assertEqual({exit, killed}, outcome(Job)).

%% Each counter has one caller, which so sees a call that is lost or repeated.
calls_outlast_handoffs(Config) ->
    Ids = lists:seq(1, 12),
    {[Member, Client], First} = ring(Config, Ids),
    Counters = [{Beam, in(Beam, fun() -> unmonitored(Id), spawn(fun() -> count(Id, 1) end) end)}
                || Id <- Ids, Beam <- [case Id rem 2 of 0 -> Member; 1 -> Client end]],
    Homes = fun() -> lists:usort([node(supervisorring:locate(?SUP, Id)) || Id <- Ids]) end,

    #{node := Second} = c_node("cpp2", Member, Config),
    eventually(Member, fun() -> catch Homes() end, [node_name("cpp1"), Second]),
    ring_cluster:signal(First, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(First)),
    eventually(Member, fun() -> catch Homes() end, [Second]),

    [in(Beam, fun() ->
         Monitor = monitor(process, Counter),
         Counter ! stop,
         receive {'DOWN', Monitor, _, _, Reason} -> ?assertEqual(stopped, Reason) end
     end) || {Beam, Counter} <- Counters].

count(Id, Next) ->
    Next = call(Id, increment),
    receive stop -> exit(stopped)
    after 1 -> count(Id, Next + 1)
    end.

a_killed_c_node_ends_the_calls(Config) ->
    {[Member, Client], #{node := Node} = CNode} = ring(Config, [?ID]),
    Start = fun() ->
        Self = self(),
        Holder = spawn(fun() ->
            {_Pid, Job} = begin_job(60000),
            Self ! began,
            Outcome = outcome(Job),
            receive {tell, Asker} -> Asker ! Outcome end
        end),
        receive began -> Holder end
    end,
    Holders = [{Beam, in(Beam, Start)} || Beam <- [Member, Client]],

    ring_cluster:kill(CNode),
    [?assertEqual({exit, {nodedown, Node}},
                  in(Beam, fun() -> Holder ! {tell, self()}, receive Outcome -> Outcome end end))
     || {Beam, Holder} <- Holders].

%% On the callers' nodes

call(Id, Request) -> supervisorring:call(?SUP, Id, Request, 30000).

%% Returns the child's pid when the next call to it will have no monitor.
unmonitored(Id) ->
    Key = {?SUP, Id},
    IsOffered = fun() ->
        call(Id, get),
        Pid = supervisorring_places:enter(Key),
        try is_pid(Pid) andalso supervisorring_places:watch_exit(Key, Pid, make_ref())
        after supervisorring_places:leave(Key)
        end
    end,
    eventually(IsOffered, true),
    call(Id, get),
    supervisorring_places:pid(Key).

begin_job(Ms) ->
    Pid = unmonitored(?ID),
    Job = spawn_call(Pid, {job, self(), Ms}),
    receive began -> {Pid, Job} end.

%% A node that has been quiet would get a monitor.
spawn_call(Pid, Request) ->
    spawn_monitor(fun() ->
        supervisorring_liveness:replied(node(Pid)),
        exit(try {reply, call(?ID, Request)} catch exit:{Reason, _} -> {exit, Reason} end)
    end).

outcome({Caller, Monitor}) ->
    receive {'DOWN', Monitor, process, Caller, Outcome} -> Outcome end.

exit_behind_the_cache(Reason) ->
    Pid = unmonitored(?ID),
    ok = sys:suspend(supervisorring_places),
    Monitor = monitor(process, Pid),
    exit(Pid, Reason),
    receive {'DOWN', Monitor, process, Pid, _} -> Pid end.

flush() ->
    receive Message -> [Message | flush()]
    after 0 -> []
    end.

%% Returns a member and a client, and the C node that runs the children.
ring(Config, Ids) ->
    [#{node := Node} = Member] = dropin_kit:members(["member"]),
    server_kit:supervise(Member, [{name, ?SUP}, {members, native}, {max_restarts, 1000}]),
    CNode = c_node("cpp1", Member, Config),
    eventually(Member, fun() -> supervisorring_ring:up(?SUP) end, [node_name("cpp1")]),

    Specs = [#{id => Id, start => {handoff_worker, start_link, [Id]}} || Id <- Ids],
    in(Member, fun() -> [{ok, _} = supervisorring:start_child(?SUP, Spec) || Spec <- Specs] end),
    {[Member, ring_cluster:start_client("client", [Node])], CNode}.

c_node(Name, #{node := Member}, Config) ->
    ring_cluster:start_ringnode(Name, ["--join", atom_to_list(Member), "--supervisor", "on_c_nodes",
                                       "--workers", proplists:get_value(workers, Config)]).
