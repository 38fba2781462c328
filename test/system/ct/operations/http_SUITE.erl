%% Probes and metrics of members that are BEAMs, over HTTP.
-module(http_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).
-import(http_kit, [address/1, get/2]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_probe_follows_the_node, a_port_that_is_taken_stops_nobody, {group, on_one_ring},
     a_browser_shows_the_page, telemetry_hears_of_moves].

groups() ->
    [{on_one_ring, [the_page_reads_the_node, dashboard_and_alerts_name_what_there_is,
                  prometheus_takes_metrics_and_alerts]}].

init_per_group(on_one_ring, Config) -> shared_ring:start(fun beam_and_c_node/1, Config).
end_per_group(on_one_ring, _Config) -> ok.

%% Each is a ring of one.
beam_and_c_node(Config) ->
    Port = free_port:reserve(),
    [Member] = dropin_kit:members(["http4"], #{http => address(Port)}),
    {200, Metrics} = metrics("http6"),
    [{member, {Member, Port}}, {metrics_of_c_node, Metrics} | Config].

a_probe_follows_the_node(_Config) ->
    Port = free_port:reserve(),
    [First] = dropin_kit:members(["http1"], #{http => address(Port)}),
    [_] = dropin_kit:members(["http2"], #{join => [maps:get(node, First)]}),
    eventually(fun() -> get(Port, "/health/ready") end, {200, "ready\n"}),
    eventually(fun() -> is_in("supervisorring_members_up 2\n", get(Port, "/metrics")) end, true),
    ok = in(First, fun() -> supervisorring:drain() end),
    ?assertEqual({503, "the node is drained\n"}, get(Port, "/health/ready")),
    ?assertEqual({200, "the node answers\n"}, get(Port, "/health/live")),
    ok = in(First, fun() -> supervisorring:undrain() end),
    %% The program's successor takes the port over.
    [] = in(First, fun() -> os:cmd("kill -KILL " ++ ring_cluster:program_pid()) end),
    eventually(fun() -> get(Port, "/health/ready") end, {200, "ready\n"}).

a_port_that_is_taken_stops_nobody(_Config) ->
    {ok, Taken} = gen_tcp:listen(0, [{ip, {127, 0, 0, 1}}]),
    {ok, Port} = inet:port(Taken),
    [Member] = dropin_kit:members(["http3"], #{http => address(Port)}),
    ?assertMatch([_], dropin_kit:lines(Member, "cannot listen for HTTP on " ++ address(Port))).

the_page_reads_the_node(Config) ->
    {Member, Port} = proplists:get_value(member, Config),
    Node = atom_to_list(maps:get(node, Member)),
    eventually(fun() -> is_in("All is well.", get(Port, "/state")) end, true),
    ?assert(is_in("<title>supervisorring</title>", get(Port, "/"))),
    ?assert(is_in("\"seen_by\":\"" ++ Node ++ "\"", get(Port, "/state"))),
    ?assert(is_in("\"total\":", get(Port, "/children?text="))),
    ?assertEqual({404, "no member would be left\n"}, get(Port, "/plan?without=" ++ Node)),
    ?assertMatch({404, _}, get(Port, "/child?sup=no_such&id=c1")),
    ?assertMatch({400, _}, get(Port, "/child?sup=no_such&id=%ff")).

a_browser_shows_the_page() -> [{timetrap, {seconds, 180}}].

%% Its pictures are beside the case's log.
a_browser_shows_the_page(Config) ->
    case [Tool || Tool <- ["chromium", "node"], os:find_executable(Tool) =:= false] of
        [] ->
            Axe = axe(),
            Port = free_port:reserve(),
            [#{node := First} = Beam] = dropin_kit:members(["http5"], #{http => address(Port)}),
            backlog_kit:make_backlog(Beam),
            Second = ring_cluster:start_ringnode("http8", ["--join", atom_to_list(First)]),
            eventually(fun() -> is_in("members_up 2", get(Port, "/metrics")) end, true),
            look(Config, Port, "dead", "pool has 1 dead letter.", Axe),
            ring_cluster:kill(Second),
            Down = atom_to_list(ring_cluster:node_name("http8")) ++ " is down.",
            look(Config, Port, "down", Down, Axe),
            case Axe of
                {error, Why} -> skip_report:note("The rules of axe were not checked: " ++ Why);
                _ -> ok
            end;
        [Missing | _] -> missing(Missing)
    end.

%% CI installs the tools, so there a missing one is a failure.
missing(Tool) ->
    Why = Tool ++ " is not on the PATH; `make test-tools` installs it for `make test`.",
    case os:getenv("REQUIRE_TEST_TOOLS") of
        false -> {skip, Why};
        _ -> ct:fail(Why)
    end.

%% What is wrong with the page is printed.
look(Config, Port, Name, Headline, Axe) ->
    Data = ring_cluster:root() ++ "/test/system/ct/operations/http_SUITE_data/",
    Private = proplists:get_value(priv_dir, Config),
    Words = ["node", filename:join(Data, "look.mjs"), address(Port), Headline,
             "Timers and messages: 3 pending, 2 overdue, 1 dead",
             filename:join(Private, Name) | [File || {ok, File} <- [Axe]]],
    ?assertEqual("", os:cmd([["'", Word, "' "] || Word <- Words] ++ "2>&1")).

%% The rules of accessibility, from npm's registry unless they are there.
axe() ->
    Package = "axe-core@4.14.2",
    Folder = filename:join([ring_cluster:root(), "_build", Package]),
    File = filename:join([Folder, "node_modules", "axe-core", "axe.min.js"]),
    Install = "npm install --ignore-scripts --no-audit --no-fund --fetch-retries 0 --prefix ",
    Said = [os:cmd(Install ++ Folder ++ " " ++ Package ++ " 2>&1")
            || not filelib:is_regular(File)],
    case filelib:is_regular(File) of
        true -> {ok, File};
        false -> {error, lists:append(Said)}
    end.

%% A C node and a member with servers on demand have every metric between them.
dashboard_and_alerts_name_what_there_is(Config) ->
    OfCNode = proplists:get_value(metrics_of_c_node, Config),
    {Beam, Port} = proplists:get_value(member, Config),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, tally_server}]),
    {200, OfBeam} = get(Port, "/metrics"),
    Named = [Name || File <- ["dashboard.json", "alerts.yml", "backup-alerts.yml"],
                     Name <- names(element(2, file:read_file(monitoring(File))))],
    ?assert(length(Named) > 20),
    ?assertEqual([], lists:usort(Named) -- names(OfCNode ++ OfBeam)).

names(Text) ->
    {match, Names} = re:run(Text, "(?:supervisorring|erlang_vm_dist)_[a-z_]+",
                            [global, {capture, first, list}]),
    [Name || [Name] <- Names].

prometheus_takes_metrics_and_alerts(Config) ->
    case os:find_executable("promtool") of
        false -> missing("promtool");
        Promtool ->
            Metrics = proplists:get_value(metrics_of_c_node, Config),
            File = filename:join(proplists:get_value(priv_dir, Config), "metrics"),
            ok = file:write_file(File, Metrics),
            ?assertEqual("0\n", os:cmd(Promtool ++ " check metrics < " ++ File ++
                                       " 1>&2; echo $?")),
            ?assertNotEqual(nomatch, string:find(os:cmd(Promtool ++ " check rules " ++
                                                        monitoring("alerts.yml")),
                                                 "SUCCESS: 17 rules found")),

            Cases = "/test/system/ct/operations/http_SUITE_data/backup_alerts_test.yml",
            Tested = os:cmd([Promtool, " test rules ", ring_cluster:root(), Cases]),
            ?assertNotEqual(nomatch, string:find(Tested, "SUCCESS"), Tested)
    end.

monitoring(File) -> filename:join([ring_cluster:root(), "priv", "monitoring", File]).

metrics(Name) ->
    #{node := Dev} = ring_cluster:start_beam(Name ++ "_dev"),
    Port = free_port:reserve(),
    _ = ring_cluster:start_ringnode(Name, ["--http", address(Port) | my_sup:arguments(Dev)]),
    eventually(fun() -> get(Port, "/health/ready") end, {200, "ready\n"}),
    get(Port, "/metrics").

%% A module of that name stands in for the library.
telemetry_hears_of_moves(_Config) ->
    [#{node := From} = First, #{node := To}] = Members = dropin_kit:members(["told1", "told2"]),
    in(First, fun() ->
        Test = self(),
        spawn(fun() ->
            ets:new(told, [named_table, public, bag]),
            Test ! ready,
            receive stop -> ok end
        end),
        receive ready -> ok end,
        dropin_kit:define(telemetry, "execute(Event, Measurements, Metadata) ->"
                                     " ets:insert(told, {Event, Measurements, Metadata}), ok.")
    end),
    [{ok, _} = in(M, fun() -> move_child:start(told_sup, move_child:ids(10)) end) || M <- Members],
    Here = fun() -> in(First, fun() -> length(ring_view:running(told_sup, [From])) end) end,
    %% The first member runs all children until the second one has started the supervisor.
    eventually(fun() -> Here() < 10 end),
    eventually(First, fun() -> ring_view:misplaced(told_sup, move_child:ids(10), [From, To]) end,
               {[], []}),
    true = in(First, fun() -> ets:delete_all_objects(told) end),
    Moving = Here(),
    ?assert(Moving > 0),
    Told = fun(Event) ->
        in(First, fun() -> [{M, D} || {_, M, #{supervisor := told_sup} = D}
                                          <- ets:lookup(told, [supervisorring, handoff, Event])]
                  end)
    end,
    ok = in(First, fun() -> move_child:fault(raise), supervisorring:drain() end),
    eventually(fun() -> length(Told(exception)) >= Moving end),
    [{_, #{kind := error, reason := {_, _}}} | _] = Told(exception),
    in(First, fun() -> move_child:fault(none) end),
    eventually(fun() -> length(Told(stop)) end, Moving),
    [?assertMatch({#{duration := Took}, #{id := _, from := From, to := To}} when Took > 0, Each)
     || Each <- Told(stop)],
    Spans = fun(Events) -> lists:sort([S || {_, #{telemetry_span_context := S}} <- Events]) end,
    ?assertEqual(length(Told(start)), length(lists:usort(Spans(Told(start))))),
    ?assertEqual(Spans(Told(start)), Spans(Told(stop) ++ Told(exception))),
    ?assertMatch([{_, #{local_supervised_process_count := 0, alive_members_count := 2,
                        global_supervised_process_count := 10, total_members_count := 2}, _}],
                 in(First, fun() ->
                     ok = supervisorring_telemetry:status(),
                     ets:lookup(told, [supervisorring, status])
                 end)).

is_in(Text, {200, Body}) -> string:find(Body, Text) =/= nomatch;
is_in(_Text, _Refused) -> false.
