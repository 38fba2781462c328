%% What an operator sees of slow servers, dead letters and counts. Each case runs against the four
%% kinds of server of server_conformance_SUITE, on a BEAM member and a C node.
-module(health_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit, [each/3, new_id/1, occupy/2, run/2, send/2, set/1]).
-import(eventually, [eventually/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    [{embedded, [servers_are_counted_on_all_members, stuck_servers_are_named,
                 dead_letters_are_listed, hidden_fields_stay_hidden, failing_servers_are_named,
                 the_text_of_an_exit_needs_the_cookie,
                 a_taken_port_is_tried_again, a_stop_does_not_wait_for_a_saved_server]},
     {postgres, [a_damaged_row_counts_until_it_is_repaired, dead_letters_are_listed,
                 failing_servers_are_named, a_stop_does_not_wait_for_a_saved_server]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(embedded, Config) -> ring(#{}, [], Config);
init_per_group(postgres, Config) ->
    Server = postgres_kit:start("database"),
    Url = postgres_kit:url(Server),
    ring(#{store => Url}, ["--store", Url], [{server, Server} | Config]).

end_per_group(_Store, _Config) -> ok.

ring(Env, Flags, Config) ->
    [Beam, CNode] = Ports = [free_port:reserve(), free_port:reserve()],
    scripted_kit:ring(Env#{http => http_kit:address(Beam)},
                      ["--http", http_kit:address(CNode) | Flags],
                      [{ports, Ports}, {env, Env} | Config]).

servers_are_counted_on_all_members(Config) ->
    each(Config, lasting, fun({Sup, _}) -> [run(new_id(Sup), [{add, 1}]) || _ <- [1, 2, 3]] end),
    [await_page(Port, "/state", "12 children on 2 members") || Port <- ports(Config)],
    #{node := Node} = Member = proplists:get_value(member, Config),
    ?assert(matches(ring_cluster:status(Node), "health: ok")),
    ?assertNot(matches(ring_cluster:status(Node), "in the cluster")),
    ?assertMatch(#{global_supervised_process_count := 12}, ring_cluster:in(Member, fun() ->
        dropin_kit:define(telemetry, "execute([_, status], Counts, _) -> put(counts, Counts);"
                                     "execute(_, _, _) -> ok."),
        ok = supervisorring_telemetry:status(),
        get(counts)
    end)).

%% A lone cast is noticed, although nobody waits for it. A C++ handler blocks or is suspended.
stuck_servers_are_named(Config) ->
    each(Config, lasting, fun({Sup, _} = Suspended) ->
        Blocked = new_id(Sup),
        Flags = [occupy(Suspended, await), occupy(Blocked, block)],
        Ids = [Suspended, Blocked],
        [eventually(fun() -> load(Id) end, {stuck, 0}) || Id <- Ids],
        [send(Id, []) || Id <- Ids],
        [supervisorring:cast(Sup, Id, {run, []}) || Id <- Ids],
        [eventually(fun() -> load(Id) end, {stuck, 2}) || Id <- Ids],
        Text = lists:flatten(io_lib:format("~w", [Blocked])),
        [await_page(Port, "/state", Text) || Port <- ports(Config)],
        ?assertMatch(#{health := #{verdict := degraded, problems := [#{cause := stuck} | _]}},
                     erpc:call(supervisorring:find(Sup, Blocked), supervisorring, status, [])),
        [?assertMatch({200, _}, http_kit:get(Port, "/health/ready")) || Port <- ports(Config)],
        [set(Flag) || Flag <- Flags],
        [eventually(fun() -> load(Id) end, {slow, 0}) || Id <- Ids]
    end),
    [await_page(Port, "/state", "All is well") || Port <- ports(Config)],
    Status = ring_cluster:status(ring_cluster:node_name("x")),
    {match, [Id]} = re:run(Status, "({.*}): slow: no queue", [{capture, [1], list}]),
    {0, Explained} =
        ring_cluster:command(ring_cluster:node_name("a"), ["explain", "c_node_lasting", Id]),
    ?assert(matches(Explained, "load +slow: no queue; the slowest callback took")).

dead_letters_are_listed(Config) ->
    [Beam, CNode] = ports(Config),
    each(Config, lasting, fun({Sup, _} = Id) ->
        run(Id, [{retried, 1, 1, {tell, new_id(Sup), [raise]}}]),
        Port = case Sup of c_node_lasting -> CNode; _ -> Beam end,
        await_page(Port, "/dead_letters?sup=" ++ atom_to_list(Sup), "\"summary\": \"[^{]*asked\""),
        await_page(Port, "/state", atom_to_list(Sup) ++ " has 1 dead letter"),
        await_page(Port, "/metrics", "health{verdict=\"degraded\"} 1"),
        ?assertMatch({200, _}, http_kit:get(Port, "/health/ready"))
    end),
    ?assertMatch({404, _}, http_kit:get(Beam, "/dead_letters?sup=no_such")),
    ?assert(matches(ring_cluster:status(ring_cluster:node_name("x")),
                    "DEAD LETTERS: .*\n +\\$ ringnode messages --name x")).

hidden_fields_stay_hidden(Config) ->
    Member = proplists:get_value(member, Config),
    Code = "init(_) -> {ok, 0}. handle_cast(Message, _) -> error({refused, Message}). "
           "handle_call({Sup, Message}, _, N) -> "
           "  {reply, supervisorring_server:tell(Sup, 2, Message, #{attempts => 1}), N}. ",
    [begin
         ring_cluster:in(Member, fun() -> dropin_kit:define(Sup, Code ++ More) end),
         server_kit:supervise(Member, [{name, Sup}, {on_demand, Sup}, {members, beam}]),
         ring_cluster:in(Member, fun() -> supervisorring:call(Sup, 1, {Sup, Message}, 30000) end),
         [begin
              await_page(hd(ports(Config)), Path, Shown),
              ?assertNot(matches(element(2, http_kit:get(hd(ports(Config)), Path)), "horse"))
          end || Path <- ["/dead_letters?sup=" ++ atom_to_list(Sup), "/state"]],
         {0, All} = ring_cluster:command(maps:get(node, Member), ["messages", atom_to_list(Sup)]),
         ?assert(matches(All, "horse"))
     end || {Sup, More, Message, Shown} <-
                [{structs, "", {hi, 17, #{'__struct__' => login, password => horse}}, "{hi,17,"},
                 {formats, "format_status(S) -> S#{message := hidden}.", {bye, horse}, "{bye,"}]].

failing_servers_are_named(Config) ->
    each(Config, lasting, fun({Sup, _}) ->
        Port = case Sup of c_node_lasting -> lists:last(ports(Config)); _ -> hd(ports(Config)) end,
        Kinds = fun() -> [K || #{kind := K} <- maps:get(failures, scripted_kit:figures(Sup))] end,
        Script = scripted_kit:flag(),
        Broken = {Sup, {activate, Script}},
        ok = file:write_file(Script, term_to_binary([raise])),
        ?assertExit(_, run(Broken, [])),
        ?assertEqual([activation], Kinds()),
        #{load := #{failure := Failure}} = supervisorring:explain(Sup, Broken),
        ?assert(matches(Failure, "it cannot activate: .*(asked|RuntimeError in)"), Failure),
        await_page(Port, "/state", lists:concat(["requests to ", Sup, " fail, since server {"])),
        ok = file:write_file(Script, term_to_binary([])),
        0 = run(Broken, []),
        ?assertEqual([], Kinds()),
        [?assertExit(_, run(new_id(Sup), [raise])) || _ <- lists:seq(1, 12)],
        eventually(Kinds, [crash]),
        [await_page(Any, "/state", lists:concat([Sup, " keep crashing"])) || Any <- ports(Config)],
        Summary = ".*crashed: (\\w+ in .*\\.e(rl|xs):\\d+|C\\+\\+ exception\")",
        await_page(Port, "/metrics", lists:concat(["failure_info.*", Sup, Summary])),
        ?assertMatch({200, _}, http_kit:get(Port, "/health/ready"))
    end).

%% A server fails to activate, to answer and to take a message, and a listed child fails to start.
the_text_of_an_exit_needs_the_cookie(_Config) ->
    Port = free_port:reserve(),
    [#{node := Node} = Member] = dropin_kit:members(["shy"], #{http => http_kit:address(Port)}),
    Code = "init(0) -> exit(<<\"horse0\">>); init(_) -> {ok, 0}. "
           "handle_cast(_, _) -> exit(<<\"horse1\">>). "
           "handle_call(raise, _, _) -> error(#{'__exception__' => true, message => <<\"pony\">>,"
           "                                    '__struct__' => 'Elixir.RuntimeError'}); "
           "handle_call(exit, _, _) -> exit(<<\"horse2\">>); "
           "handle_call(tell, _, N) -> "
           "  {reply, supervisorring_server:tell(shy, 2, hi, #{attempts => 1}), N}. "
           "start() -> case persistent_term:get(shy, first) of "
           "  first -> persistent_term:put(shy, again), gen_server:start_link(shy, 1, []); "
           "  again -> {error, <<\"horse3\">>} end. ",
    ring_cluster:in(Member, fun() -> dropin_kit:define(shy, Code) end),
    server_kit:supervise(Member, [{name, shy}, {on_demand, shy}]),
    server_kit:supervise(Member, [{name, listed}, {on_crash_loop, backoff}]),
    Call = fun(Ids, Request) ->
        ring_cluster:in(Member, fun() ->
            [catch supervisorring:call(shy, Id, Request, 30000) || Id <- Ids]
        end)
    end,
    Shows = fun(Reason) ->
        eventually(fun() -> matches(ring_cluster:status(Node), "\n    reason: .*" ++ Reason) end,
                   true)
    end,

    Call(lists:seq(10, 21), raise),
    Shows("pony"),
    Call([1], tell),
    await_page(Port, "/dead_letters?sup=shy", "reason"),
    Call([0 | lists:seq(10, 21)], exit),
    ring_cluster:in(Member, fun() ->
        {ok, Pid} = supervisorring:start_child(listed, #{id => 1, start => {shy, start, []}}),
        exit(Pid, kill)
    end),
    lists:foreach(Shows, ["horse0", "horse2", "horse3"]),

    [begin
         {200, Page} = http_kit:get(Port, Path),
         ?assertNot(matches(Page, "horse|pony"), Page)
     end || Path <- ["/status", "/state", "/metrics", "/health/live", "/dead_letters?sup=shy",
                     "/child?sup=shy&id=0", "/child?sup=shy&id=21", "/child?sup=listed&id=1"]].

a_taken_port_is_tried_again(_Config) ->
    Port = free_port:reserve(),
    {ok, Socket} = gen_tcp:listen(Port, [{ip, loopback}, {reuseaddr, true}]),
    [#{node := Node}] = dropin_kit:members(["late"], #{http => http_kit:address(Port)}),
    ?assert(matches(ring_cluster:status(Node), "NO HTTP: .*in use")),
    ok = gen_tcp:close(Socket),
    eventually(fun() -> matches(ring_cluster:status(Node), "health: ok") end, true),
    ?assertMatch({200, _}, http_kit:get(Port, "/health/live")).

%% Only the canary can load what it has saved.
a_stop_does_not_wait_for_a_saved_server(Config) ->
    #{node := Node} = Old = proplists:get_value(member, Config),
    Env = (proplists:get_value(env, Config))#{join => [Node], leave_timeout_ms => 600000},
    [#{node := New} = Canary] = dropin_kit:members(["canary"], Env),
    Code = ". init(_) -> {ok, 0}. handle_call(_, _, N) -> {reply, node(), N + 1}.",
    [begin
         ring_cluster:in(Member, fun() -> dropin_kit:define(order, ["version() -> ", V, Code]) end),
         server_kit:supervise(Member, [{name, orders}, {on_demand, order}, {members, beam}])
     end || {Member, V} <- [{Old, "1"}, {Canary, "2"}]],
    server_kit:await_owners(Old, orders, ["a", "canary"]),
    Call = fun(Id) ->
        ring_cluster:in(Old, fun() -> catch supervisorring:call(orders, Id, add, 30000) end)
    end,
    [_ | _] = Ids = [Id || Id <- lists:seq(1, 60), Call(Id) =:= New],
    {0, _} = ring_cluster:command(New, ["drain"]),
    eventually(fun() -> matches(ring_cluster:status(Node), "MEMBER DRAINED: canary") end, true),
    ?assertEqual(ok, ring_cluster:in(Canary, fun supervisorring:leave/0, 60000)),
    [?assertMatch({'EXIT', {{bad_state, _}, _}}, Call(Id)) || Id <- Ids],
    await_page(hd(ports(Config)), "/state",
               lists:concat([length(Ids), " servers of orders cannot activate"])).

a_damaged_row_counts_until_it_is_repaired(Config) ->
    [Port, _] = ports(Config),
    #{node := Node} = Member = proplists:get_value(member, Config),
    Sql = fun(Text) -> "" = postgres_kit:psql(proplists:get_value(server, Config), Text) end,
    1 = ring_cluster:in(Member, fun() -> run({erlang_lasting, 0}, [{add, 1}]) end),
    Sql("update supervisorring.states set checksum = sha256(checksum)"),
    ring_cluster:command(Node, ["show", "erlang_lasting", "{erlang_lasting,0}"]),
    await_page(Port, "/metrics", "supervisorring_damaged_records 1"),
    await_page(Port, "/state", "has damaged records"),
    Sql("update supervisorring.states set checksum = null"),
    await_page(Port, "/state", "All is well").

load({Sup, _} = Id) ->
    case supervisorring:explain(Sup, Id) of
        #{load := #{state := State, queued := Queued}} -> {State, Queued};
        Other -> Other
    end.

ports(Config) -> proplists:get_value(ports, Config).

await_page(Port, Path, Pattern) ->
    eventually(fun() ->
        {_, Body} = http_kit:get(Port, Path),
        case matches(Body, Pattern) of true -> found; false -> {Pattern, list_to_binary(Body)} end
    end, found).

matches(Text, Pattern) -> re:run(Text, Pattern, [{capture, none}]) =:= match.
