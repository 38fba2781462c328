%% The benchmarks of saved timers and messages, on the three members of bench_servers.erl.
%%
%%   timers   the lateness of 500 timers a second that wake their servers, and the rate of transfers
%%   pending  memory and failover among 100,000 and 1,000,000 pending timers, four of each server
%%
%% Each figure is the median of BENCH_ROUNDS rounds (5). BENCH_SCALE divides these numbers.
-module(bench_timers).
-behaviour(supervisorring_server).

-export([rows/0, supervise/0, lateness/1, transfers/1, fill/1, await_passivation/0, wake/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-import(bench, [scaled/1, scaled/2]).

-define(SUP, 'Elixir.BenchTimers').
-define(CALLERS, 64).
-define(ACCOUNTS, 500).
-define(TIMERS_OF_SERVER, 4).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    [{"timers", fun(Dir) -> with_each_store(Dir, fun timers/3) end},
     {"pending", fun(Dir) -> with_each_store(Dir, fun pending/3) end}].

with_each_store(Dir, Row) ->
    Run = fun(Store, Settings) -> Row(Dir, Store, [{partitions, quorum} | Settings]) end,
    Run("embedded, sync: false", [{sync, false}]),
    bench_servers:with_postgres(Dir, fun(Settings, _Psql) -> Run("PostgreSQL", Settings) end).

timers(Dir, Store, Settings) ->
    [{_, Node} | _] = Members = bench_store:members(Dir, 3, Settings, ?MODULE),
    Medians = fun(Function, Count) ->
        bench_servers:medians([erpc:call(Node, ?MODULE, Function, [scaled(Count)])
                               || _ <- lists:seq(1, bench_quorum:rounds())])
    end,
    io:format("timers, ~s: at ~b a second, lateness p50 ~b ms, p99 ~b ms~n",
              [Store, scaled(500) | Medians(lateness, 500)]),
    io:format("    ~b saving calls and ~b transfers a second, ratio ~.2f~n",
              Medians(transfers, 5000)),
    bench_servers:stop(Members).

%% The second size adds its timers to those of the first.
pending(Dir, Store, Settings) ->
    [{_, Node} | _] = Members = bench_store:members(Dir, 3, Settings, ?MODULE),
    Measure = fun(Count, Before) ->
        erpc:call(Node, ?MODULE, fill, [Count div ?TIMERS_OF_SERVER]),
        {Rounds, After} = lists:mapfoldl(fun(_, Ring) -> fail_over(Dir, Ring) end, Before,
                                         lists:seq(1, bench_quorum:rounds())),
        io:format("~b pending timers, ~s: ~.1f MiB a member, failover ~.1f ms~n",
                  [Count, Store | bench_servers:medians(Rounds)]),
        After
    end,
    bench_servers:stop(lists:foldl(Measure, Members, [scaled(100000), scaled(1000000)])).

%% The failover lasts until each active server has answered. The victim then starts again.
fail_over(Dir, [{_, Node} = First, Second, {_, Victim}]) ->
    ok = erpc:call(Node, ?MODULE, await_passivation, []),
    Bytes = erpc:call(Node, bench_servers, memory, []),
    Settings = erpc:call(Victim, application, get_all_env, [supervisorring]),
    Wake = fun() -> erpc:call(Node, ?MODULE, wake, [scaled(1000)]) end,
    Wake(),
    _ = os:cmd("kill -KILL " ++ erpc:call(Victim, os, getpid, [])),
    Us = Wake(),
    Again = bench_member:start_member(Dir, hd(string:split(atom_to_list(Victim), "@")), Settings),
    ok = erpc:call(Victim, ?MODULE, supervise, []),
    Owns = fun(Id) -> erpc:call(Node, supervisorring, find, [?SUP, Id]) =:= Victim end,
    bench:await(fun() -> lists:any(Owns, lists:seq(1, 64)) end, 100, 60000),
    {[Bytes / (1 bsl 20), Us / 1000], [First, Second, Again]}.

%% On a member

-spec supervise() -> ok.
supervise() ->
    Options = [{name, ?SUP}, {on_demand, ?MODULE}, {passivate_after, scaled(2000, 100)}],
    {ok, Sup} = supervisorring_plain:start_link(Options),
    unlink(Sup),
    ok.

%% Returns the median and the 99th percentile of three seconds. Each timer has to wake its server.
-spec lateness(PerSecond :: pos_integer()) -> [Ms :: integer()].
lateness(Rate) ->
    %% All servers have to be passivated before the first timer is due.
    {Self, Count, First} = {self(), 3 * Rate, os:system_time(millisecond) + scaled(8000, 4000)},
    each(Count, fun(N) -> {{alarm, N}, {ring_at, First + N * 1000 div Rate, Self}} end),
    Late = lists:sort([receive {late, Ms, WasWoken} -> true = WasWoken, Ms end
                       || _ <- lists:seq(1, Count)]),
    [lists:nth(Count * Percent div 100, Late) || Percent <- [50, 99]].

%% A transfer is complete when its payee has saved the credit. Only one account is polled at a time,
%% so that the polling does not compete with the deliveries.
-spec transfers(Count :: pos_integer()) -> [number()].
transfers(Count) ->
    Accounts = min(?ACCOUNTS, Count div 10),
    Credits = fun(Id) -> supervisorring:call(?SUP, Id, credits) end,
    Payees = [rand:uniform(Accounts) - 1 || _ <- lists:seq(1, Count)],
    Expected = [{Id, Credits(Id) + length([To || To <- Payees, To =:= Id])}
                || Id <- lists:seq(0, Accounts - 1)],
    Payee = list_to_tuple(Payees),
    {SavesUs, _} = timer:tc(fun() -> each(Count, fun(N) -> {N rem Accounts, save} end) end),
    {TransfersUs, _} = timer:tc(fun() ->
        each(Count, fun(N) -> {N rem Accounts, {pay, element(N, Payee)}} end),
        [bench:await(fun() -> Credits(Id) =:= Sum end, 5, 120000) || {Id, Sum} <- Expected]
    end),
    [Count * 1000000 div SavesUs, Count * 1000000 div TransfersUs, SavesUs / TransfersUs].

-spec fill(Servers :: pos_integer()) -> term().
fill(Servers) -> each(Servers, fun(N) -> {N, fill} end).

-spec await_passivation() -> ok.
await_passivation() ->
    bench:await(fun() -> supervisorring:which_children(?SUP) =:= [] end, 200, 60000),
    ok.

-spec wake(Servers :: pos_integer()) -> Microseconds :: integer().
wake(Servers) -> element(1, timer:tc(fun() -> each(Servers, fun(N) -> {N, credits} end) end)).

%% Makes the calls {Id, Request} = Call(1..Count), and returns their replies.
each(Count, Call) ->
    lists:append(bench_servers:in_parallel(min(?CALLERS, Count), fun(Caller) ->
        [supervisorring:call(?SUP, Id, Request, 60000)
         || N <- lists:seq(Caller + 1, Count, ?CALLERS), {Id, Request} <- [Call(N)]]
    end)).

%% The server

init(_Id) -> {ok, {0, 0}}.

handle_call(credits, _From, {_, Credits} = State) ->
    {reply, Credits, State};
handle_call(Request, _From, {Saves, Credits}) ->
    _ = post(Request),
    {reply, ok, {Saves + 1, Credits}}.

post(save) -> ok;
post({pay, To}) -> supervisorring_server:tell(?SUP, To, credit);
post({ring_at, At, Pid}) -> supervisorring_server:schedule(alarm, {At, Pid, self()}, [{at, At}]);
post(fill) ->
    [supervisorring_server:schedule(Name, never, [{'after', 86400000}])
     || Name <- lists:seq(1, ?TIMERS_OF_SERVER)].

handle_cast(credit, {Saves, Credits}) -> {noreply, {Saves, Credits + 1}}.

handle_info({At, Pid, Setter}, State) ->
    Pid ! {late, os:system_time(millisecond) - At, Setter =/= self()},
    {noreply, State}.
