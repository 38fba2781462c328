%% What the status, the metrics, the page and telemetry say about servers on demand.
-module(server_figures_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(backlog_kit, [make_backlog/1]).

all() -> [every_event_is_counted, the_backlog_is_shown].

every_event_is_counted(_Config) ->
    Port = free_port:reserve(),
    [Member] = dropin_kit:members(["a"], #{http => http_kit:address(Port)}),
    server_kit:supervise(Member, [{name, pool}, {on_demand, tally_server}, {passivate_after, 500}]),
    Events = in(Member, fun() ->
        register(told, self()),
        dropin_kit:define(telemetry, "execute(Event, _, Metadata) ->"
                                     " {told, node()} ! {Event, Metadata}, ok."),
        [1 = supervisorring:call(pool, cart, {add, 1}, [{idempotency_key, k}]) || _ <- [1, 2]],
        {'EXIT', _} = (catch supervisorring:call(pool, cart, add_and_crash)),
        events([])
    end),
    ?assertEqual([activation, crash, passivation, retry, save], lists:usort(Events)),
    [eventually(fun() ->
         Line = "supervisorring_server_" ++ Name ++ "{supervisor=\"pool\"} [1-9]",
         re:run(element(2, http_kit:get(Port, "/metrics")), Line, [{capture, none}])
     end, match)
     || Name <- ["activations_total", "passivations_total", "retries_total", "crashes_total",
                 "saved_bytes_total", "save_duration_seconds_count"]],
    {200, Page} = http_kit:get(Port, "/state"),
    [?assertMatch({match, _}, re:run(Page, List ++ "\"\\W+cart"))
     || List <- ["busiest", "largest"]].

the_backlog_is_shown(_Config) ->
    Port = free_port:reserve(),
    [#{node := Node} = Member] = dropin_kit:members(["b"], #{http => http_kit:address(Port)}),
    make_backlog(Member),
    Shows = fun(Read, Part) ->
        eventually(fun() -> string:find(element(2, Read()), Part) =/= nomatch end, true)
    end,
    [begin
         Shows(fun() -> http_kit:get(Port, "/metrics") end,
               ["supervisorring_", Name, "{supervisor=\"pool\"} ", Count, "\n"]),
         Shows(fun() -> http_kit:get(Port, "/state") end, [Name, "\":", Count])
     end || {Name, Count} <- [{"pending_messages", "3"}, {"overdue_messages", "2"},
                              {"dead_letters", "1"}]],
    Shows(fun() -> ring_cluster:command(Node, ["status"]) end,
          "timers and messages in the cluster: 3 pending, 2 OVERDUE, 1 DEAD\n").

events(Seen) ->
    receive
        {[supervisorring, server, Event], #{supervisor := pool, id := cart}} ->
            All = [Event | Seen],
            case [crash, passivation] -- All of [] -> All; _ -> events(All) end
    after 15000 -> Seen
    end.
