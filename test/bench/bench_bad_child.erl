%% The benchmarks of what a bad child costs the others. Called by bench.erl.
-module(bench_bad_child).
-behaviour(gen_server).

-export([rows/0, supervise/1, add/2, set_broken/1, break/0, mend/0, throughput/0, start_link/1]).
-export([idle_call/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-define(SUP, 'Elixir.BenchBadChild').
-define(RUNS, lists:seq(1, 5)).
-define(GOOD, 9900).
-define(BAD, lists:seq(?GOOD + 1, 10000)).
-define(BLOCKED, lists:seq(1, 64)).
-define(MEASURE_MS, 2000).

rows() -> [{"crashloop", fun crash_loop/1}, {"blocked", fun blocked/1}].

%% The time measured is the beginning of the crash loops, in which the restarts are most frequent.
crash_loop(Dir) ->
    {_, First} = A = bench_member:start_member(Dir, peer:random_name("bad"), []),
    All = [A | [bench_member:start_member(Dir, peer:random_name("bad"), [{join, [First]}])
                || _ <- [second, third]]],
    Nodes = [Node || {_, Node} <- All],
    [bench:await(fun() -> erpc:call(Node, bench_added, up, []) =:= 3 end) || Node <- Nodes],
    [ok = erpc:call(Node, ?MODULE, supervise, [[{on_crash_loop, backoff}]]) || Node <- Nodes],
    Run = fun(Function, Args) -> erpc:call(First, ?MODULE, Function, Args, infinity) end,
    ok = Run(add, [?MODULE, [{Id, Id} || Id <- lists:seq(1, 10000)]]),
    _ = Run(throughput, []),
    Ratios = [begin
                  Quiet = Run(throughput, []),
                  _ = erpc:multicall(Nodes, ?MODULE, set_broken, [true]),
                  ok = Run(break, []),
                  Looping = Run(throughput, []),
                  _ = erpc:multicall(Nodes, ?MODULE, set_broken, [false]),
                  ok = Run(mend, []),
                  Looping / Quiet
              end || _ <- ?RUNS],
    io:format("calls with 100 of 10,000 children in a crash loop, relative to none: ~.2f (~s)"
              "   (target: 0.9)~n", [bench:median(Ratios), bench:each("~.2f", Ratios)]),
    [peer:stop(Peer) || {Peer, _} <- All],
    ok.

blocked(Dir) ->
    Workers = filename:join(filename:dirname(os:getenv("BENCH_SHARED")), "libfaulty_worker.so"),
    {Peer, Node} = bench_member:start_member(Dir, peer:random_name("bad"), [{workers, [Workers]}]),
    ok = erpc:call(Node, ?MODULE, supervise, [[]]),
    ok = erpc:call(Node, ?MODULE, add, [faulty_worker, [{Id, fine} || Id <- [idle | ?BLOCKED]]]),
    [begin
         Times = [erpc:call(Node, ?MODULE, idle_call, [Pause]) || _ <- ?RUNS],
         io:format("an idle C++ child beside 64 that ~s replies in ~.1f ms (~s)   (target: 50)~n",
                   [When, bench:median(Times), bench:each("~.1f", Times)])
     end || {When, Pause} <- [{"are blocked", 200}, {"are about to block", 0}]],
    peer:stop(Peer).

%% On a member

supervise(Options) ->
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP} | Options]),
    unlink(Sup),
    ok.

add(Module, Children) ->
    Specs = [#{id => Id, start => {Module, start_link, [Argument]}} || {Id, Argument} <- Children],
    lists:foreach(fun({ok, _}) -> ok end, supervisorring:start_children(?SUP, Specs)).

set_broken(Broken) -> application:set_env(supervisorring, ?MODULE, Broken).

break() -> lists:foreach(fun(Id) -> supervisorring:cast(?SUP, Id, crash) end, ?BAD).

%% Terminating a child resets its backoff.
mend() ->
    lists:foreach(fun(Id) ->
        ok = supervisorring:terminate_child(?SUP, Id),
        {ok, _} = supervisorring:restart_child(?SUP, Id)
    end, ?BAD).

throughput() ->
    Until = erlang:monotonic_time(millisecond) + ?MEASURE_MS,
    Callers = [spawn_monitor(fun() -> exit({calls, call_until(Until, 0)}) end)
               || _ <- lists:seq(1, 16)],
    lists:sum([receive {'DOWN', Monitor, _, _, Exit} -> {calls, Count} = Exit, Count end
               || {_, Monitor} <- Callers]).

call_until(Until, Count) ->
    ok = supervisorring:call(?SUP, rand:uniform(?GOOD), ping),
    case erlang:monotonic_time(millisecond) < Until of
        true -> call_until(Until, Count + 1);
        false -> Count
    end.

idle_call(Pause) ->
    [Idle | Blocked] = [supervisorring:whereis(?SUP, Id) || Id <- [idle | ?BLOCKED]],
    Requests = [gen_server:send_request(Pid, {sleep, 1000}) || Pid <- Blocked],
    timer:sleep(Pause),
    {Microseconds, ok} = timer:tc(fun() -> gen_server:call(Idle, fine) end),
    [{reply, ok} = gen_server:receive_response(Request, 10000) || Request <- Requests],
    Microseconds / 1000.

%% The child

start_link(Id) -> gen_server:start_link(?MODULE, Id, []).

init(Id) ->
    Id > ?GOOD andalso application:get_env(supervisorring, ?MODULE, false)
        andalso erlang:send_after(20, self(), crash),
    {ok, Id}.

handle_call(ping, _From, Id) -> {reply, ok, Id}.
handle_cast(crash, Id) -> {stop, bad_row, Id}.
handle_info(crash, Id) -> {stop, bad_row, Id}.
