%% The row `handlers' of bench.erl: servers on demand with slow handlers, many idempotency keys, too
%% many callers and bad requests, on three BEAM members under `quorum'. Each figure is the median
%% of five rounds on new members, except for the counts of the last line, which are sums.
-module(bench_handlers).
-behaviour(supervisorring_server).

-export([rows/0, supervise/0, slow/0, keys/0, overload/0, crashes/0]).
-export([init/1, handle_call/3]).

-define(SUP, 'Elixir.BenchHandlers').
-define(KEYS, bench:scaled(100000)).
-define(LOAD_MS, bench:scaled(5000, 300)).

rows() -> [{"handlers", fun handlers/1}].

handlers(Dir) ->
    Rounds = lists:append([measure(Dir) || _ <- lists:seq(1, bench_quorum:rounds())]),
    Print = fun(Function, Format) ->
        Combine = case Function of crashes -> fun lists:sum/1; _ -> fun bench:median/1 end,
        Columns = bench_quorum:transpose(proplists:get_all_values(Function, Rounds)),
        io:format(Format, lists:map(Combine, Columns))
    end,
    Print(slow, "120 calls of 50 ms answered in time: ~b, by a GenServer ~b, ratio ~.2f~n"),
    Print(keys, "a saving call with 100,000 keys: ~b us, with none ~b us, ratio ~.2f~n"),
    Print(overload, "useful replies a second at ten times the capacity: ~.1f, at the peak ~.1f, "
                    "ratio ~.2f~n"
                    "    a call takes ~.1f ms a second after that load, and ~.1f ms before it~n"),
    Print(crashes, "good calls beside ~b crashes in 25 s: ~b, of which ~b fail~n").

measure(Dir) ->
    [{_, Node} | _] = Members =
        bench_store:members(Dir, 3, [{partitions, quorum}, {sync, false}], ?MODULE),
    Figures = [{Function, erpc:call(Node, ?MODULE, Function, [])}
               || Function <- [slow, keys, overload, crashes]],
    [peer:stop(Peer) || {Peer, _} <- Members],
    Figures.

%% On a member

supervise() ->
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}, {on_demand, ?MODULE}]),
    unlink(Sup),
    logger:set_primary_config(level, critical).

slow() ->
    {ok, Plain} = gen_server:start(?MODULE, plain, []),
    ok = call(slow, 0, 5000),
    [Own, Theirs] = [successes([begin_call(Call) || _ <- lists:seq(1, bench:scaled(120))])
                     || Call <- [fun() -> call(slow, 50, 5000) end,
                                 fun() -> gen_server:call(Plain, 50, 5000) end]],
    exit(Plain, kill),
    [Own, Theirs, Own / Theirs].

keys() ->
    [Used, Fresh | _] = [Id || Id <- lists:seq(1, 100), supervisorring:find(?SUP, Id) =:= node()],
    Keyed = fun(Key) -> ok = call(Used, 0, [{idempotency_key, Key}, {timeout, 60000}]) end,
    Fill = fun(First) -> lists:foreach(Keyed, lists:seq(First, ?KEYS, 100)) end,
    100 = successes([begin_call(fun() -> Fill(First) end) || First <- lists:seq(1, 100)]),
    Times = [{Id, time_us(Id, 0)} || _ <- lists:seq(1, bench:scaled(2001)), Id <- [Used, Fresh]],
    [Many, None] = [round(bench:median(proplists:get_all_values(Id, Times)))
                    || Id <- [Used, Fresh]],
    [Many, None, Many / None].

%% The calls of the overload come at a fixed rate, and each is given up after 500 ms.
overload() ->
    Call = fun() -> call(hot, 10, 500) end,
    ok = call(hot, 0, 5000),
    Before = time_us(hot, 10),
    Loops = [begin_call(fun() -> repeat(Call) end) || _ <- lists:seq(1, 4)],
    Peak = length([ok || Results <- results(Loops), ok <- Results]) * 1000 / ?LOAD_MS,
    {Us, Useful} = timer:tc(fun() -> successes(at_rate(round(10 * Peak), Call)) end),
    Rate = Useful * 1.0e6 / Us,
    timer:sleep(500),
    [Rate, Peak, Rate / Peak, time_us(hot, 10) / 1000, Before / 1000].

crashes() ->
    Good = begin_call(fun() -> repeat(fun() -> call(shared, 0, 5000) end) end),
    Bad = results(at_rate(100, fun() -> call(shared, crash, 5000) end)),
    [Results] = results([Good]),
    [length(Bad), length(Results), length([Result || Result <- Results, Result =/= ok])].

call(Id, Request, Options) -> supervisorring:call(?SUP, Id, Request, Options).

time_us(Id, Request) -> element(1, timer:tc(fun() -> ok = call(Id, Request, 60000) end)).

at_rate(PerSecond, Fun) ->
    Began = now_ms(),
    [begin timer:sleep(max(0, Began + N * 1000 div PerSecond - now_ms())), begin_call(Fun) end
     || N <- lists:seq(1, PerSecond * ?LOAD_MS div 1000)].

repeat(Fun) -> repeat(Fun, now_ms() + ?LOAD_MS).

repeat(Fun, Until) ->
    case now_ms() < Until of
        true -> Result = attempt(Fun), [Result | repeat(Fun, Until)];
        false -> []
    end.

attempt(Fun) ->
    try Fun()
    catch exit:_ -> failed
    end.

begin_call(Fun) -> erpc:send_request(node(), fun() -> attempt(Fun) end).

results(Calls) -> lists:map(fun erpc:receive_response/1, Calls).

successes(Calls) -> length([ok || ok <- results(Calls)]).

now_ms() -> erlang:monotonic_time(millisecond).

%% The server. It is also the GenServer.

init(_Id) -> {ok, 0}.

handle_call(crash, _From, _Count) -> error(bad_request);
handle_call(Ms, _From, Count) -> timer:sleep(Ms), {reply, ok, Count + 1}.
