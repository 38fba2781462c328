%% The row `isolation': what one bad party costs the healthy servers of its supervisor, on three
%% BEAM members under `quorum'. For bench.erl.
%%
%% Each figure is the median of BENCH_ROUNDS rounds (5). A round measures for BENCH_MS milliseconds
%% (2000) without the bad party, and then beside it.
-module(bench_isolation).
-behaviour(supervisorring_server).

-export([rows/0, supervise/0, measure/1, each/1, feed/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-define(SUP, 'Elixir.BenchIsolation').
-define(HEALTHY, 50).
-define(HANGING, bench:scaled(1500)).
-define(CALL_EVERY_MS, 10).
-define(TIMER_MS, 200).
-define(PASSIVATE_MS, 1500).
%% A call that fails, or a timer that does not fire, counts with this time.
-define(LIMIT_MS, 5000).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() -> [{"isolation", fun isolation/1}].

isolation(Dir) ->
    io:format("p99 of healthy servers in ms, without / beside a bad party~n"),
    [compare(Dir, Name, Party) || {Name, Party} <- [{"a hung client", fun hung_client/2},
                                                    {"hanging callbacks", fun hanging_callbacks/2},
                                                    {"a dead target", fun dead_target/2}]].

compare(Dir, Name, Party) ->
    Rounds = [run_round(Dir, Party) || _ <- lists:seq(1, option("BENCH_ROUNDS", "5"))],
    io:format("    ~-18s calls ~.1f / ~.1f, lateness of timers ~.1f / ~.1f~n",
              [Name | bench_servers:medians(Rounds)]).

%% Each round has a new ring, so that nothing of the last bad party remains.
run_round(Dir, Party) ->
    Members = bench_store:members(Dir, 3, [{partitions, quorum}], ?MODULE),
    [First | _] = Nodes = [Node || {_, Node} <- Members],
    Measure = fun() ->
        erpc:call(First, ?MODULE, each, [[{Id, read} || Id <- lists:seq(1, ?HEALTHY)]]),
        erpc:call(First, ?MODULE, measure, [option("BENCH_MS", "2000")])
    end,
    _ = Measure(),
    {Calls, Timers} = Measure(),
    {CallsBeside, TimersBeside} = Party(Nodes, Measure),
    bench_servers:stop(Members),
    [Calls, CallsBeside, Timers, TimersBeside].

option(Name, Default) -> list_to_integer(os:getenv(Name, Default)).

%% The servers that the client has called are passivated while its connections are congested.
hung_client(Nodes, Measure) ->
    {_, Client} = bench_member:start_beam(#{name => peer:random_name("client")}),
    {ok, [Application]} = file:consult(os:getenv("BENCH_APPLICATION")),
    ok = erpc:call(Client, application, load, [Application]),
    Settings = [{supervisorring, [{program, false}, {members, Nodes}]}],
    ok = erpc:call(Client, application, set_env, [Settings]),
    {ok, _} = erpc:call(Client, application, ensure_all_started, [supervisorring]),
    Reads = [{{client, N}, read} || N <- lists:seq(1, 30)],
    _ = [erpc:call(Client, ?MODULE, each, [Reads]) || _ <- lists:seq(1, 3)],
    OsPid = erpc:call(Client, os, getpid, []),
    timer:sleep(300),
    "" = os:cmd("kill -STOP " ++ OsPid),
    Feeds = [spawn(Node, ?MODULE, feed, [Client, <<0:800000>>]) || Node <- Nodes],
    try
        timer:sleep(300),
        _ = [bench:await(fun() -> rpc:pinfo(Feed, status) =:= {status, suspended} end)
             || Feed <- Feeds],
        Measure()
    after
        _ = [exit(Feed, kill) || Feed <- Feeds],
        os:cmd("kill -KILL " ++ OsPid)
    end.

hanging_callbacks([First | _], Measure) ->
    erpc:call(First, ?MODULE, each, [[{{hanging, N}, hang_soon} || N <- lists:seq(1, ?HANGING)]]),
    timer:sleep(1000),
    Measure().

%% Ever smaller messages fill the backlog of one of the measured servers.
dead_target([First | _], Measure) ->
    _ = [rpc:call(First, supervisorring, call, [?SUP, 1, {flood, Bytes}])
         || Bytes <- [250000, 16000, 1000, 0], _ <- lists:seq(1, 20)],
    Measure().

%% On a member or the client

-spec supervise() -> ok.
supervise() ->
    Options = [{name, ?SUP}, {on_demand, ?MODULE}, {passivate_after, ?PASSIVATE_MS}],
    {ok, Sup} = supervisorring_plain:start_link(Options),
    unlink(Sup),
    ok.

-spec each([{Id :: term(), Request :: term()}]) -> [ok].
each(Calls) ->
    bench_servers:in_parallel(length(Calls), fun(N) ->
        {Id, Request} = lists:nth(N + 1, Calls),
        supervisorring:call(?SUP, Id, Request, 60000)
    end).

-spec feed(node(), binary()) -> no_return().
feed(Client, Message) ->
    {subscriber, Client} ! Message,
    feed(Client, Message).

%% The calls begin at fixed times, so a stall counts for all those that it delays.
-spec measure(Ms :: pos_integer()) -> {CallMs :: float(), LateMs :: float()}.
measure(Ms) ->
    {Calls, Timers} = lists:unzip(bench_servers:in_parallel(Ms div ?CALL_EVERY_MS, fun(N) ->
        timer:sleep(N * ?CALL_EVERY_MS),
        sample(N rem ?HEALTHY + 1)
    end)),
    {p99(Calls), p99(Timers)}.

sample(Id) ->
    try timer:tc(supervisorring, call, [?SUP, Id, {work, Id, self()}, ?LIMIT_MS]) of
        {Us, ok} -> {Us / 1000, receive {late, Ms} -> Ms after ?LIMIT_MS -> ?LIMIT_MS end}
    catch
        exit:_ -> {?LIMIT_MS, ?LIMIT_MS}
    end.

p99(Values) -> float(lists:nth(ceil(0.99 * length(Values)), lists:sort(Values))).

%% The server

-spec init(term()) -> {ok, 0}.
init(_Id) -> {ok, 0}.

-spec handle_call(term(), gen_server:from(), integer()) -> {reply, ok, integer()}.
handle_call(read, _From, Count) ->
    {reply, ok, Count};
handle_call(Request, _From, Count) ->
    {reply, post(Request), Count + 1}.

post({work, Id, Caller}) ->
    supervisorring_server:tell(?SUP, Id rem ?HEALTHY + 1, count),
    Due = os:system_time(millisecond) + ?TIMER_MS,
    supervisorring_server:schedule(erlang:unique_integer(), {Due, Caller}, [{at, Due}]);
post(hang_soon) ->
    supervisorring_server:schedule(hang, hang, [{'after', ?TIMER_MS}]);
post({flood, Bytes}) ->
    supervisorring_server:tell(retired, dead, <<0:Bytes/unit:8>>).

-spec handle_cast(count, integer()) -> {noreply, integer()}.
handle_cast(count, Count) -> {noreply, Count + 1}.

-spec handle_info(hang | {integer(), pid()}, integer()) -> {noreply, integer()}.
handle_info(hang, Count) ->
    timer:sleep(infinity),
    {noreply, Count};
handle_info({Due, Caller}, Count) ->
    Caller ! {late, os:system_time(microsecond) / 1000 - Due},
    {noreply, Count}.
