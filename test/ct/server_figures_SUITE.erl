%% What the metrics, the page and telemetry say about servers on demand.
-module(server_figures_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

all() -> [every_event_is_counted].

every_event_is_counted(_Config) ->
    Port = http_SUITE:free_port(),
    [Member] = dropin_kit:members(["a"], #{http => http_SUITE:address(Port)}),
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
         re:run(element(2, http_SUITE:get(Port, "/metrics")), Line, [{capture, none}])
     end, match, 10000)
     || Name <- ["activations_total", "passivations_total", "retries_total", "crashes_total",
                 "saved_bytes_total", "save_duration_seconds_count"]],
    {200, Page} = http_SUITE:get(Port, "/state"),
    [?assertMatch({match, _}, re:run(Page, List ++ "\"\\W+cart"))
     || List <- ["busiest", "largest"]].

events(Seen) ->
    receive
        {[supervisorring, server, Event], #{supervisor := pool, id := cart}} ->
            All = [Event | Seen],
            case [crash, passivation] -- All of [] -> All; _ -> events(All) end
    after 15000 -> Seen
    end.
