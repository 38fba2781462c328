%% A node that hangs, a callback that hangs and a caller that waits harm nobody else. The ring has
%% the BEAM members a, b and c and the C nodes x and y. docs/internals/architecture.md has the
%% rules.
%%
%% These details belong to the rules:
%%   - Naming the cause of a failed call can add up to 500 ms to its deadline.
%%   - A call to a server is repeated when its member is declared down. The C++ client instead
%%     repeats it after 2 s, or after half the time that it has waited.
%%   - A BEAM caller can still be suspended if its call begins on a congested connection within 20
%%     ms of the last reply, unless it calls a server whose location is cached.
%%   - A server that owes deferred replies waits for them outside the limits on concurrent handoffs.
%%     Other children stay paused while they have open calls, until migrate_timeout_ms, unless the
%%     caller is a client that misses a ping for a second.
%%   - When a supervisor starts or stops, the others neither pause nor declare their children again.
%%     Each member still compares the weights of all its supervisors in memory, so the cost is not
%%     quite constant.
%%
%% On a BEAM, several ids share the following, and none of them can hold it up:
%%   - The port owner has a process for each call, function, connection and remote monitor, except
%%     for the dispatcher's calls to local servers, which cannot block. Each congested node, the log
%%     and telemetry have a queue. A queue drops jobs beyond 100,000, except that of a node, which
%%     suspends the C++ children that send unasked (cnode/otp/node/beam_backlogs.h).
%%   - A frame of the port has at most 128 MiB, and 100,000 requests can be pending. Only a program
%%     that is silent is replaced.
%%   - Relays and local supervisors only forward. Start functions run in each child's parent
%%     process, and migrate in its own process. A stopping supervisor waits for each child's
%%     shutdown, as in OTP.
%%   - The application loads all its modules when it starts, so a handoff waits for the code server
%%     only for those of the user.
%%   - The process of the recovery state only computes rings and updates tables.
%%   - The gate bounds the held requests of each child and of all, and holds a cast for 30 s.
%%   - Callers read the table of the location cache, and beyond 100,000 entries ask the gate. The
%%     cache passes on acknowledgements through a queue for each congested node.
%%   - One process asks for a diagnosis or probes a node on behalf of all callers. They wait up to
%%     250 ms for a diagnosis, and never for a probe.
%%   - A client passes over a member that misses a ping or a timeout, and asks it last from then on.
%%   - Each listener has a queue, and so have the questions about each node.
%%   - A GenServerring has a queue for each congested node. Its callbacks run in its process.
%%   - The two gen_event managers are notified asynchronously. A handler that hangs stops the
%%     application's other handlers, as in OTP. Listeners get their events from a third manager.
%%   - The pg scope of the delegates is OTP's process, which a congested connection suspends. Only
%%     helpers wait for it, and a next instance that misses its delegate there asks the members for
%%     up to 500 ms. Joining the user's own scope or taking a global name waits as in OTP.
%%   - A delegate serves one child. If it is suspended on the connection to a hung C node, the next
%%     instance waits 5 s and starts another, but a global name stays taken until that connection
%%     closes.
%%   - A server's replies to calls by id reach a connection through a queue. Casts, and the sends of
%%     user code, suspend their own process as in OTP.
%%
%% In ringnode, they share these (cnode/otp/node/limits.h has the bounds of its connections):
%%   - Another thread takes the node over if a callback blocks it, and further threads stand in for
%%     blocked workers.
%%   - The backlog of a connection suspends the children that send unasked, and a larger one stops
%%     reading from that peer. Large messages go in fragments.
%%   - The process table is bounded, and each open call by id takes one process.
%%   - The log has a thread, and keeps the newest 8,192 lines.
%%   - Up to 100,000 requests wait in a supervisor's router, each for up to 9 s.
%%   - At most max_concurrent_starts listed children of a supervisor start at once. If that many
%%     starts hang, the rest wait.
%%   - A limited number of a supervisor's children is paused at once, each for up to
%%     migrate_timeout_ms a step. The rest go on serving.
%%   - 32 idle servers of a supervisor terminate at once, and each counts for up to 100 ms. Each
%%     activation lets one more begin.
%%   - Each request to the store has a deadline, and a server has one write open at a time. Many
%%     rows go in pages. Only "ringnode displaced --swap", and a change to the messages of a
%%     supervisor that no member runs, take all rows of a server in one step.
%%   - The C++ client caches 100,000 locations. Its one thread also runs the callbacks of then(),
%%     which must not block.
-module(isolation_SUITE).
-include_lib("stdlib/include/assert.hrl").
-include("../../../../erl/supervisorring.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, in/3, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).
-import(server_kit, [await/1, spawn_callers/2]).
-import(hanging_kit, [congest/1, while_frozen/2]).

-define(BEAMS, ["a", "b", "c"]).
%% Whatever waits for a tick timeout or for migrate_timeout_ms takes a minute.
-define(MS, 20000).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [congestion_keeps_the_order, a_call_ends_if_congestion_follows_it,
     hanging_callbacks_stall_nothing, a_hanging_event_handler_stalls_no_listener,
     passivations_take_turns, a_child_may_end_during_its_lookup, handoffs_load_no_code,
     a_start_concerns_no_other_supervisor, simultaneous_starts_wait_for_no_timeout, {group, ring}].

groups() ->
    [{ring, [waiting_callers_do_not_hold_up_handoffs, a_hung_client_stalls_nothing,
             calls_leave_a_hung_member]}].

init_per_group(ring, Before) ->
    Workers = cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", []),
    Config = [{workers, Workers} | Before],
    Env = #{partitions => quorum, cluster_size => 3, workers => [Workers],
            migrate_timeout_ms => 60000},
    [A | _] = Beams =
        [ring_cluster:start_dropin(Name, Env#{join => [node_name("a") || Name =/= "a"]})
         || Name <- ?BEAMS],
    Sups = [[{name, modules}, {on_demand, scripted_server}, {members, beam}],
            [{name, beside}, {on_demand, scripted_worker}, {members, beam}],
            [{name, native}, {on_demand, scripted_worker}, {members, native}],
            [{name, counters}, {children, lists:map(fun count_child:spec/1, lists:seq(1, 30))}]],
    [server_kit:in_parallel(3, fun(N) -> server_kit:supervise(lists:nth(N, Beams), Sup) end)
     || Sup <- Sups],
    Flags = ["--partitions", "quorum", "--migrate-timeout", "60s"],
    [server_kit:c_node(Name, ["a"], [modules, native], Flags, Config) || Name <- ["x", "y"]],
    await_ring(A),
    [{beams, Beams} | Config].

end_per_group(ring, _Config) -> ok.

await_ring(A) ->
    [server_kit:await_owners(A, Sup, ?BEAMS) || Sup <- [modules, beside, counters]],
    server_kit:await_owners(A, native, ["x", "y"]).

congestion_keeps_the_order(_Config) ->
    #{node := Node} = Hung = ring_cluster:start_beam("hung"),
    OsPid = in(Hung, fun os:getpid/0),
    in(ring_cluster:start_beam("sender"), fun() ->
        Numbers = lists:seq(1, 2000),
        Pid = spawn(Node, fun() -> exit([receive N -> N end || _ <- Numbers]) end),
        Received = monitor(process, Pid),
        Links = process_info(self(), links),
        Watched = while_frozen(OsPid, fun() ->
            %% This call is given up in the middle of its fragments.
            Large = binary:copy(<<0>>, 30000000),
            ?assertExit({timeout, _}, supervisorring_step:call({nobody, Node}, Large, 300, [])),
            congest(Node),
            ?assertEqual([{error, {erpc, timeout}}, {ok, node()}],
                         supervisorring_remote:multicall([Node, node()], erlang, node, [], 1000)),
            [supervisorring_remote:send(Pid, N, []) || N <- lists:seq(1, 1000)],
            supervisorring_remote:demonitor(supervisorring_remote:monitor({init, Node}, never)),
            supervisorring_remote:monitor(Pid, ended)
        end),
        [supervisorring_remote:send(Pid, N, []) || N <- lists:seq(1001, 2000)],
        receive {'DOWN', Received, _, _, Reason} -> ?assertEqual(Numbers, Reason) end,
        receive {ended, Watched, process, Pid, _} -> ok end,
        eventually(fun() -> process_info(self(), links) end, Links)
    end).

%% These calls need no helper, since their node has just replied.
a_call_ends_if_congestion_follows_it(_Config) ->
    #{node := Node} = Hung = ring_cluster:start_beam("hung"),
    {OsPid, Pid} = in(Hung, fun() -> {os:getpid(), whereis(kernel_safe_sup)} end),
    in(ring_cluster:start_client("caller", [Node]), fun() ->
        [supervisorring_step:call(Pid, count_children, ?MS, []) || _ <- lists:seq(1, 100)],
        Large = {get_childspec, binary:copy(<<0>>, 30000000)},
        while_frozen(OsPid, fun() ->
            supervisorring_liveness:replied(Node),
            ?assertExit({timeout, _}, supervisorring_step:call(Pid, Large, 300, [])),
            ?assertEqual([Node], nodes())
        end),
        eventually(fun() -> erpc:call(Node, erlang, process_info, [Pid, monitored_by]) end,
                   {monitored_by, []}),
        ?assertEqual({messages, []}, process_info(self(), messages))
    end).

%% A log handler stopped the port owner, a telemetry handler the start of supervisors, and a
%% listener the other listeners.
hanging_callbacks_stall_nothing(_Config) ->
    in(ring_cluster:start_dropin("alone", #{}), fun() ->
        register(?MODULE, self()),
        Hang = "isolation_SUITE:hang(",
        dropin_kit:define(telemetry, "execute([_, child, failed], _, _) -> " ++ Hang ++ "event);"
                                     "execute(_, _, _) -> ok."),
        dropin_kit:define(stuck, "on_process_start(_, _, _) -> " ++ Hang ++ "listener)."),
        ok = logger:add_handler(stuck, ?MODULE, #{}),
        count_child:supervise([{children, [#{id => bad, start => {erlang, exit, [bad]}}]}]),
        [receive {hangs, What} -> ok end || What <- [log, event]],
        {ok, Top} =
            supervisorring_instance:start_link([{name, rooms}, {listeners, [stuck, ?MODULE]}]),
        unlink(Top),
        [supervisorring_listeners:started({rooms, Id}, self()) || Id <- [1, 2]],
        [receive Message -> ok end || Message <- [{hangs, listener}, {started, 1}, {started, 2}]],
        {ok, _} = supervisorring:start_child(rooms, count_child:spec(3)),
        ?assertEqual(1, supervisorring:call(rooms, 3, {add, 1}, ?MS))
    end).

a_hanging_event_handler_stalls_no_listener(_Config) ->
    [First] = dropin_kit:members(["first"]),
    in(First, fun() ->
        dropin_kit:define(stuck, "init(State) -> {ok, State}. "
                                 "handle_event(_, _) -> timer:sleep(infinity)."),
        dropin_kit:define(notes, "on_node_up(_, Node, _) -> persistent_term:put(up, Node)."),
        ok = gen_event:add_handler('Elixir.NanoRing.Events', stuck, []),
        gen_event:notify('Elixir.NanoRing.Events', hang),
        {ok, Top} = supervisorring_instance:start_link([{name, rooms}, {listeners, [notes]}]),
        unlink(Top)
    end),
    #{node := Second} = ring_cluster:start_dropin("second", #{join => [node_name("first")]}),
    eventually(First, fun() -> persistent_term:get(up, none) end, Second).

%% Each of these servers hangs in terminate/2. One has an open call when its turn comes.
passivations_take_turns(_Config) ->
    in(ring_cluster:start_dropin("crowded", #{}), fun() ->
        register(?MODULE, self()),
        dropin_kit:define(sticky, "init(Id) -> {ok, Id}. "
                                  "handle_call(defer, _, Id) -> {noreply, Id};"
                                  "handle_call(get, _, Id) -> {reply, Id, Id}. "
                                  "terminate(_, Id) -> isolation_SUITE:hang(Id)."),
        {ok, Sup} = supervisorring_plain:start_link([{name, crowd}, {on_demand, sticky}]),
        unlink(Sup),
        [Id = supervisorring:call(crowd, Id, get, ?MS) || Id <- lists:seq(1, 300)],
        Servers = lists:sort(supervisor:which_children(crowd)),
        {200, Busy, _, _} = lists:nth(200, Servers),
        _ = gen_server:send_request(Busy, defer),
        [crowd ! {passivate, Id, Pid} || {Id, Pid, _, _} <- Servers],
        [receive {hangs, Id} -> ok end || Id <- lists:seq(1, 300), Id =/= 200],
        ?assertEqual(200, gen_server:call(Busy, get, ?MS))
    end).

%% The gate makes this lookup, and its crash would restart all children of the member.
a_child_may_end_during_its_lookup(_Config) ->
    supervisorring_children:new(),
    Key = {pool, 1},
    Self = self(),
    Churn = spawn_link(fun Again() ->
        supervisorring_children:add(#child{key = Key}),
        supervisorring_children:started(Key, Self),
        supervisorring_children:remove(Key),
        Again()
    end),
    Look = fun(_, Acc) -> ordsets:add_element(supervisorring_children:running(Key), Acc) end,
    Seen = lists:foldl(Look, [], lists:seq(1, 200000)),
    unlink(Churn),
    exit(Churn, kill),
    ?assertEqual([], Seen -- [none, starting, Self]).

%% Servers stayed paused while their new member loaded some thirty modules, one after the other.
handoffs_load_no_code(_Config) ->
    [Old, New] = dropin_kit:members(["old", "new"]),
    Ids = lists:seq(1, 20),
    Add = fun() -> lists:usort([supervisorring:call(pool, Id, {add, 1}, ?MS) || Id <- Ids]) end,
    Options = [{name, pool}, {on_demand, tally_server}],
    server_kit:supervise(Old, Options),
    [1] = in(Old, Add),
    in(New, fun() ->
        ok = code:ensure_modules_loaded([tally_server, eventually]),
        Loaded = erlang:loaded(),
        {ok, Sup} = supervisorring:start_link(Options),
        unlink(Sup),
        eventually(fun() -> supervisor:which_children(pool) =/= [] end, true),
        ?assertEqual([2], Add()),
        ?assertEqual([], erlang:loaded() -- Loaded)
    end).

log(#{meta := #{pid := Pid}}, _Config) -> [hang(log) || Pid =:= whereis(supervisorring_port)].

on_process_start(_Sup, Id, _Pid) -> ?MODULE ! {started, Id}.

hang(What) ->
    ?MODULE ! {hangs, What},
    timer:sleep(infinity).

%% Each start of a supervisor made every other one send a message to every member.
a_start_concerns_no_other_supervisor(_Config) ->
    [A, _] = Members = dropin_kit:members(["one", "two"]),
    Start = fun(N) ->
        Sup = list_to_atom("pool" ++ integer_to_list(N)),
        Options = [{name, Sup}, {on_demand, tally_server} | [{members, beam} || N rem 2 =:= 0]],
        [server_kit:supervise(Each, Options) || Each <- Members]
    end,
    lists:foreach(Start, lists:seq(1, 30)),
    NamesAnother = fun(N) ->
        Heard = term_to_binary(heard_from_peers(A, fun() -> Start(N) end)),
        ?assertNotEqual(nomatch, binary:match(Heard, <<"pool", (integer_to_binary(N))/binary>>)),
        binary:match(Heard, <<"pool1">>) =/= nomatch
    end,
    %% A view that has taken a second is repeated for all supervisors.
    ?assertMatch(Starts when length(Starts) < 3, lists:filter(NamesAnother, lists:seq(31, 40))),
    in(A, fun() ->
        [1 = supervisorring:call(Sup, Id, {add, 1}, ?MS)
         || Sup <- [pool1, pool40], Id <- lists:seq(1, 20)]
    end).

%% A supervisor missed the activation of its view when the next view followed at once, and its
%% start_link returned only after five seconds.
simultaneous_starts_wait_for_no_timeout(_Config) ->
    Members = dropin_kit:members(["first", "second", "third"]),
    Start = fun(Member, N) ->
        Options = [{name, list_to_atom("pool" ++ integer_to_list(N))}, {on_demand, tally_server}],
        server_kit:supervise(Member, Options)
    end,
    [Start(Member, 0) || Member <- Members],
    await(spawn_callers(length(Members), fun(Nth) ->
        [promptness:within(4900, fun() -> Start(lists:nth(Nth, Members), N) end)
         || N <- lists:seq(1, 100)]
    end)).

heard_from_peers(Member, Action) ->
    Tracer = in(Member, fun() ->
        Pid = spawn(timer, sleep, [infinity]),
        erlang:trace(whereis(supervisorring_peer), true, ['receive', {tracer, Pid}]),
        Pid
    end),
    Action(),
    in(Member, fun() ->
        erlang:trace(whereis(supervisorring_peer), false, ['receive']),
        {messages, Traced} = process_info(Tracer, messages),
        [Body || {trace, _, _, {supervisorring_peer, _, Body}} <- Traced]
    end).

%% A handoff waited for a deferred reply until migrate_timeout_ms, and so did all other calls.
waiting_callers_do_not_hold_up_handoffs(Config) ->
    [A | _] = proplists:get_value(beams, Config),
    in(A, fun() ->
        Ids = owned(modules, "b", 100) ++ owned(beside, "b", 5) ++ owned(native, "x", 5),
        Waiters = spawn_callers(length(Ids), fun(N) ->
            {Sup, _} = Id = lists:nth(N, Ids),
            ?assertExit({reply_lost, _}, supervisorring:call(Sup, Id, defer, 2 * ?MS))
        end),
        [eventually(fun() -> add(Id, 0) end, 1) || Id <- Ids],
        while_drained(["b", "x"], fun() ->
            await(Waiters),
            ?assertEqual([2], lists:usort([add(Id, 1) || Id <- Ids]))
        end)
    end, 90000),
    await_ring(A).

%% The gate, and a server that replied, were suspended on the congested connection.
a_hung_client_stalls_nothing(Config) ->
    [A, #{node := Member} = B, _] = proplists:get_value(beams, Config),
    #{node := Node} = Client = ring_cluster:start_client("web", [Member]),
    {[Id, Other], Plain} = in(A, fun() -> {owned(modules, "b", 2), plain_child("b")} end),
    OsPid = in(Client, fun() ->
        cache(modules, Id, {run, []}),
        cache(counters, Plain, get),
        spawn(fun() -> supervisorring:call(modules, Id, defer, infinity) end),
        eventually(fun() -> add(Id, 0) end, 1),
        os:getpid()
    end),
    while_frozen(OsPid, fun() -> in(B, fun() ->
        congest(Node),
        1 = supervisorring:call(modules, Id, {run, [answer]}, ?MS),
        ?assertEqual([2, 1], [add(Id, 1), add(Other, 1)]),
        while_drained(["b"], fun() ->
            [eventually(fun() -> supervisor:which_children(Sup) end, [])
             || Sup <- [modules, counters]],
            ?assertEqual([3, 0], [add(Id, 1), supervisorring:call(counters, Plain, get, ?MS)])
        end)
    end, 90000) end),
    await_ring(A).

%% Calls waited until the connection closed, and on a congested one even beyond their timeout.
calls_leave_a_hung_member(Config) ->
    [A, B, #{node := Hung} = C] = proplists:get_value(beams, Config),
    Client = ring_cluster:start_client("shop", [Hung, node_name("a")]),
    {[Cached, Fresh], Plain} = in(A, fun() -> {owned(modules, "c", 2), plain_child("c")} end),
    [in(Beam, fun() -> cache(modules, Cached, {run, []}), cache(counters, Plain, get) end)
     || Beam <- [A, B, Client]],
    Adds = [fun(Id) -> in(A, fun() -> add(Id, 1) end) end,
            fun(Id) -> in(B, fun() -> congest(Hung), add(Id, 1) end) end,
            fun(Id) -> in(Client, fun() -> add(Id, 1) end) end,
            fun(Id) ->
                Args = [modules, Id, {run, [{add, 1}]}, ?MS],
                in(A, fun() -> erpc:call(node_name("x"), supervisorring, call, Args) end)
            end],
    while_frozen(in(C, fun os:getpid/0), fun() ->
        Callers = [spawn_callers(4, fun(N) -> (lists:nth(N, Adds))(Id) end)
                   || Id <- [Cached, Fresh]],
        in(Client, fun() ->
            congest(Hung),
            [promptness:within(4000, fun() -> catch supervisorring:call(Sup, Id, Read, 200) end)
             || {Sup, Id, Read} <- [{counters, Plain, get}, {counters, Plain, get},
                                    {modules, Cached, {run, []}}, {modules, Fresh, {run, []}}]]
        end),
        [?assertEqual([1, 2, 3, 4], lists:sort(await(Four))) || Four <- Callers]
    end),
    await_ring(A),
    ?assertEqual([5, 5], in(Client, fun() -> [add(Cached, 1), add(Fresh, 1)] end)).

add({Sup, _} = Id, Amount) -> supervisorring:call(Sup, Id, {run, [{add, Amount}]}, ?MS).

owned(_Sup, _Name, 0) ->
    [];
owned(Sup, Name, Count) ->
    Id = {Sup, erlang:unique_integer([positive])},
    case supervisorring:find(Sup, Id) =:= node_name(Name) of
        true -> [Id | owned(Sup, Name, Count - 1)];
        false -> owned(Sup, Name, Count)
    end.

plain_child(Name) ->
    Node = node_name(Name),
    [Id | _] = [N || N <- lists:seq(1, 30), supervisorring:find(counters, N) =:= Node],
    eventually(fun() -> node(supervisorring:whereis(counters, Id)) end, Node),
    Id.

cache(Sup, Id, Read) ->
    eventually(fun() ->
        supervisorring:call(Sup, Id, Read, ?MS),
        is_pid(supervisorring_places:pid({Sup, Id}))
    end, true).

while_drained(Names, Fun) ->
    [ok = supervisorring:drain([{node, node_name(Name)}]) || Name <- Names],
    try Fun() after [supervisorring:undrain([{node, node_name(Name)}]) || Name <- Names] end.
