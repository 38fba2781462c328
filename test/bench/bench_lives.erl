%% The cost of paths beside the warm saves, by counts and CPU time. For bench.erl. The options and
%% the members are those of bench_quorum.erl, with `sync'.
%%
%%   first        packets for a client's first call to an id
%%   receipts     CPU time of a transfer until its receipt has expired. A round takes four minutes.
%%   undue        PostgreSQL's CPU time for 10,000 timers that are not due, with 3 and 12 members
%%   supervisors  CPU time of a join for each further supervisor
%%   waiting      CPU time of 10,000 callers that wait for deferred replies
%%   thirty       a join and a kill among 30 members on PostgreSQL, with 3,000 active servers
-module(bench_lives).

-export([rows/0]).

-import(bench, [scaled/1, scaled/2]).
-import(bench_quorum, [compare/4, releases/0, ring/4, on/3, nodes_of/1, ids/2, stop/1]).

-define(SYNC, [{sync, true}]).
-define(WINDOW_S, scaled(10)).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    [{"first", fun first/1}, {"receipts", fun receipts/1},
     {"undue", with_database("undue", fun undue/2)},
     {"thirty", with_database("thirty", fun thirty/2)},
     {"supervisors", fun supervisors/1}, {"waiting", fun waiting/1}].

%% The row keeps the benchmark's directory, which has the cookie.
with_database(Name, Row) ->
    fun(Dir) ->
        bench_postgres:with_server(filename:join(Dir, Name), fun(_, Server) -> Row(Dir, Server) end)
    end.

first(Dir) ->
    compare("a client's first saving call to an id", ["packets for 100"], releases(),
            fun(#{app := App} = Release) ->
                Members = ring(Dir, Release, ?SYNC, 3),
                Client = bench_quorum:beam(Release),
                on(Client, start_client, [App, nodes_of(Members)]),
                on(Client, each, [ids(30, 101), update]),
                Ids = ids(scaled(200), 100),
                Call = fun() -> {length([on(Client, each, [[Id], update]) || Id <- Ids]), 0} end,
                [_, _, _, _, Packets, _] =
                    bench_cost:per_operation(nodes_of([Client | Members]), Call),
                stop([Client | Members]),
                [Packets]
            end).

%% Each round has a ring of its own, so that all receipts expire in the same four minutes. One more
%% ring shows what an idle one takes in that time.
receipts(Dir) ->
    Count = scaled(5000),
    Ids = ids(scaled(500), 100),
    ExpiryS = scaled(250),
    Begin = fun(Release, Transfers) ->
        [First | _] = Members = ring(Dir, Release, ?SYNC, 3),
        on(First, each, [Ids, update]),
        Early = cpu_us(Members, fun() ->
            on(First, transfers, [Ids, Transfers]),
            timer:sleep(1000)
        end),
        {Members, erpc:send_request(node(), fun() -> [Early, resting_us(Members, ExpiryS)] end)}
    end,
    Runs = [[Begin(Release, Transfers) || {_, Release} <- releases()]
            || Transfers <- [0 | lists:duplicate(bench_quorum:rounds(), Count)]],
    [Idle | Rounds] = [[erpc:receive_response(Cost) || {_, Cost} <- Run] || Run <- Runs],
    Each = fun([Early, Late], [IdleEarly, IdleLate]) ->
        [(Early + Late - IdleEarly - IdleLate) / Count, (Late - IdleLate) / Count]
    end,
    bench_quorum:report("a transfer among 500 servers, until its receipt has expired",
                        ["CPU time, us", "    of which after the delivery"], releases(),
                        [lists:zipwith(Each, Round, Idle) || Round <- Rounds]),
    [stop(Members) || Run <- Runs, {Members, _} <- Run].

undue(Dir, #{url := Url} = Server) ->
    Cost = fun(Release, Size) ->
        Schema = "of_" ++ integer_to_list(erlang:unique_integer([positive])),
        [First | _] = Members = ring(Dir, Release, [{store, Url}, {store_schema, Schema}], Size),
        Ms = scaled(6000),
        Wait = fun() -> timer:sleep(Ms) end,
        Rate = fun(_) -> 1000 * bench_postgres:cpu_us(Server, Wait) / Ms end,
        Rates = fun() ->
            timer:sleep(scaled(10000)),
            lists:map(Rate, lists:seq(1, bench_quorum:rounds()))
        end,
        Without = Rates(),
        on(First, each, [ids(scaled(500), 100), {timers, 20}]),
        With = Rates(),
        stop(Members),
        lists:zipwith(fun(Before, After) -> [Before, After - Before] end, Without, With)
    end,
    Columns = [lists:zipwith(fun lists:append/2, Cost(Release, 3), Cost(Release, scaled(12, 4)))
               || {_, Release} <- releases()],
    bench_quorum:report("PostgreSQL's CPU time, us a second",
                        ["3 idle members", "    more for 10,000 timers", "12 idle members",
                         "    more for 10,000 timers"],
                        releases(), bench_quorum:transpose(Columns)).

%% A call that fails, or that finds a server without its state, ends the benchmark.
thirty(Dir, #{url := Url}) ->
    [{Name, Release} | _] = releases(),
    Size = scaled(30, 4),
    [{_, Seed} = First | _] = Members = ring(Dir, Release, [{store, Url}], Size - 1),
    Ids = ids(scaled(3000, 100), 100),
    on(First, each, [Ids, update]),
    compare("a thirtieth member on PostgreSQL, until each of its servers has answered",
            ["join, ms", "kill, ms", "saving calls a second, 16 callers"], [{Name, Release}],
            fun(_) ->
                {_, Node} = New = bench_quorum:beam(Release),
                Owned = fun() -> on(First, owned_by, [Node, Ids]) end,
                Join = bench_quorum:ms(fun() ->
                    bench_quorum:start(New, Dir, Release, [{join, [Seed]}, {store, Url}]),
                    bench_quorum:await_ready(New, Dir, Release),
                    bench_quorum:await_owners([First], Size),
                    on(First, each, [Owned(), has_been_updated])
                end),
                Rate = bench_quorum:rate(First, Ids, 16),
                [_ | _] = Lost = Owned(),
                _ = os:cmd(["kill -KILL " | lists:join(" ", on(New, os_pids, []))]),
                Kill = bench_quorum:ms(fun() -> on(First, each, [Lost, has_been_updated]) end),
                on(First, each, [Ids, has_been_updated]),
                [Join, Kill, Rate]
            end),
    stop(Members).

supervisors(Dir) ->
    Count = scaled(200),
    compare("a fourth member joins", ["CPU time for each of 200 supervisors, us"], releases(),
            fun(Release) ->
                [(join_us(Dir, Release, Count) - join_us(Dir, Release, 0)) / Count]
            end).

join_us(Dir, Release, Further) ->
    [{_, First} | _] = Members = ring(Dir, Release, ?SYNC, 3),
    _ = [on(Member, start_supervisors, [Further]) || Member <- Members],
    New = bench_quorum:beam(Release),
    timer:sleep(1000),
    Us = cpu_us([New | Members], fun() ->
        bench_quorum:start(New, Dir, Release, [{join, [First]} | ?SYNC]),
        on(New, start_supervisors, [Further]),
        bench_quorum:await_ready(New, Dir, Release),
        timer:sleep(1000)
    end),
    stop([New | Members]),
    Us.

waiting(Dir) ->
    compare("10,000 callers wait for the deferred replies of 100 servers",
            ["CPU time beyond idling, us a second"], releases(),
            fun(Release) ->
                [First | _] = Members = ring(Dir, Release, ?SYNC, 3),
                on(First, each, [ids(scaled(100), 100), update]),
                timer:sleep(scaled(2000)),
                Idle = resting_us(Members, ?WINDOW_S),
                on(First, start_waiting, [ids(scaled(100), 100), 100]),
                timer:sleep(scaled(3000)),
                Waiting = resting_us(Members, ?WINDOW_S),
                stop(Members),
                [(Waiting - Idle) / ?WINDOW_S]
            end).

resting_us(Members, Seconds) -> cpu_us(Members, fun() -> timer:sleep(1000 * Seconds) end).

cpu_us(Members, Run) ->
    [_, Beams, Programs | _] =
        bench_cost:per_operation(nodes_of(Members), fun() -> _ = Run(), {1, 0} end),
    Beams + Programs.
