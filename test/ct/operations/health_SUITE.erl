%% What an operator sees of slow servers, dead letters and counts. Each case runs against the four
%% kinds of server of server_conformance_SUITE, on a BEAM member and a C node.
-module(health_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit, [each/3, new_id/1, occupy/2, run/2, send/2, set/1, eventually/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    [{embedded, [servers_are_counted_on_all_members, stuck_servers_are_named,
                 dead_letters_are_listed]},
     {postgres, [a_damaged_row_counts_until_it_is_repaired, dead_letters_are_listed]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(embedded, Config) -> ring(#{}, [], [{mark, ring_cluster:mark()} | Config]);
init_per_group(postgres, Config) ->
    case postgres_kit:if_installed(Config) of
        {skip, _} = Skip -> Skip;
        _ ->
            Mark = ring_cluster:mark(),
            Server = postgres_kit:start("database"),
            Url = postgres_kit:url(Server),
            ring(#{store => Url}, ["--store", Url], [{mark, Mark}, {server, Server} | Config])
    end.

end_per_group(Store, Config) -> scripted_kit:end_per_group(Store, Config).

ring(Env, Flags, Config) ->
    [Beam, CNode] = Ports = [free_port:reserve(), free_port:reserve()],
    scripted_kit:ring(Env#{http => http_kit:address(Beam)},
                                  ["--http", http_kit:address(CNode) | Flags],
                                  [{ports, Ports} | Config]).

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
