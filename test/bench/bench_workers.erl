%% Typed calls, streams and large messages on a C node, beside a BEAM that does the same with plain
%% processes. A member makes the calls. Called by bench.erl.
-module(bench_workers).

-export([rows/0, supervise/0, add/2, calls/1, stream/2, latency/2, start_server/0]).

-define(SUP, 'Elixir.BenchWorkers').
-define(RUNS, lists:seq(1, 5)).
-define(MB, 1000000).
-define(CHUNKS, 2000).
-define(WINDOW, 8).

rows() -> [{"typed", fun typed/1}, {"stream", fun streams/1}, {"large", fun large/1}].

typed(Dir) ->
    with_cluster(Dir, fun(Run, _OsPid, _Other) ->
        [Typed, Untyped] = [Run(add, [Class, Class]) || Class <- [engine, untyped]],
        compare("calls a second, 16 callers: typed, untyped", "at least 0.9",
                fun() -> Run(calls, [Typed]) end, fun() -> Run(calls, [Untyped]) end)
    end).

streams(Dir) ->
    with_cluster(Dir, fun(Run, OsPid, Other) ->
        _ = Run(add, [1, engine]),
        %% At most 500 MB a second, and a buffer of its own for each chunk.
        _ = Run(stream, [{fresh_chunks, 10000, ?MB}, 1]),
        {ok, Status} = file:read_file(["/proc/", integer_to_list(OsPid), "/status"]),
        {match, [Peak]} = re:run(Status, "VmHWM:\\s*(\\d+)", [{capture, all_but_first, binary}]),
        io:format("peak memory of the C node, 10 GB to a slow consumer: ~b MiB   (target: 128)~n",
                  [binary_to_integer(Peak) div 1024]),
        Server = erpc:call(Other, ?MODULE, start_server, []),
        compare("MB a second in chunks of 1 MB: C node, BEAM", "at least 1",
                fun() -> Run(stream, [{chunks, ?CHUNKS, ?MB}, 0]) end,
                fun() -> Run(stream, [Server, 0]) end)
    end).

large(Dir) ->
    with_cluster(Dir, fun(Run, _OsPid, Other) ->
        Native = [Run(add, [Id, engine]) || Id <- [small, large]],
        Beam = [erpc:call(Other, ?MODULE, start_server, []) || _ <- [small, large]],
        compare("p99 of small calls beside echoes of 100 MB, us: C node, BEAM", "at most 1",
                fun() -> Run(latency, Native) end, fun() -> Run(latency, Beam) end)
    end).

compare(What, Target, First, Second) ->
    {Firsts, Seconds} = lists:unzip([{First(), Second()} || _ <- ?RUNS]),
    [A, B] = [bench:median(Each) || Each <- [Firsts, Seconds]],
    io:format("~s: ~b (~s), ~b (~s); ratio ~.2f   (target: ~s)~n",
              [What, A, bench:each("~b", Firsts), B, bench:each("~b", Seconds), A / B, Target]).

with_cluster(Dir, Measure) ->
    {Peer, Member} = bench_member:start_member(Dir, peer:random_name("caller"), []),
    {OtherPeer, Other} = bench_member:start_member(Dir, peer:random_name("other"), []),
    Run = fun(Function, Args) -> erpc:call(Member, ?MODULE, Function, Args, infinity) end,
    ok = Run(supervise, []),
    Workers = filename:join(filename:dirname(os:getenv("BENCH_SHARED")), "libengine_worker.so"),
    Name = peer:random_name("engines"),
    Args = ["--workers", Workers, "--supervisor", "BenchWorkers", "--join", atom_to_list(Member)],
    {_, OsPid} = Program = bench:program(Name, Dir, Args, []),
    Node = list_to_atom(Name ++ "@127.0.0.1"),
    bench:await(fun() -> (catch erpc:call(Member, supervisorring, find, [?SUP, 1])) =:= Node end),
    Measure(Run, OsPid, Other),
    bench:kill(Program),
    [peer:stop(Each) || Each <- [Peer, OtherPeer]],
    ok.

%% On the member

supervise() ->
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}, {members, native}]),
    unlink(Sup),
    ok.

add(Id, Class) ->
    {ok, Pid} = supervisorring:start_child(?SUP, #{id => Id, start => {Class, start_link, [[]]}}),
    Pid.

calls(Pid) ->
    Until = now_us() + 2000000,
    Callers = [spawn_monitor(fun() -> exit({calls, length(time_calls(Pid, Until))}) end)
               || _ <- lists:seq(1, 16)],
    lists:sum([receive {'DOWN', Monitor, _, _, Exit} -> {calls, Count} = Exit, Count end
               || {_, Monitor} <- Callers]) div 2.

time_calls(Pid, Until) ->
    case now_us() of
        Began when Began < Until ->
            1 = gen_server:call(Pid, {echo, 1}),
            [now_us() - Began | time_calls(Pid, Until)];
        _ -> []
    end.

stream(Server, _Pause) when is_pid(Server) ->
    Server ! {chunks, self()},
    {Us, _} = timer:tc(fun() ->
        [receive {chunk, <<_:?MB/binary>>} -> Server ! credit, ok end || _ <- lists:seq(1, ?CHUNKS)]
    end),
    ?CHUNKS * 1000000 div Us;
stream({_, Count, _} = Request, Pause) ->
    Take = fun(<<_:?MB/binary>>, N) -> Pause > 0 andalso timer:sleep(Pause), N + 1 end,
    {Us, Count} = timer:tc(supervisorring, fold, [?SUP, 1, Request, Take, 0]),
    Count * 1000000 div Us.

latency(Small, Large) ->
    Until = now_us() + 3000000,
    Data = binary:copy(<<0:8000>>, 100000),
    Echo = fun Again() ->
        _ = gen_server:call(Large, {echo, Data}, infinity),
        now_us() < Until andalso Again()
    end,
    {_, Monitor} = spawn_monitor(Echo),
    Times = lists:sort(time_calls(Small, Until)),
    receive {'DOWN', Monitor, _, _, Reason} -> normal = Reason end,
    lists:nth(length(Times) * 99 div 100 + 1, Times).

now_us() -> erlang:monotonic_time(microsecond).

%% On the other BEAM

start_server() -> spawn(fun serve/0).

serve() ->
    receive
        {'$gen_call', From, {echo, Term}} -> gen_server:reply(From, Term);
        {chunks, To} ->
            Chunk = binary:copy(<<0:8000>>, ?MB div 1000),
            [begin N > ?WINDOW andalso receive credit -> ok end, To ! {chunk, Chunk}, ok end
             || N <- lists:seq(1, ?CHUNKS)],
            [receive credit -> ok end || _ <- lists:seq(1, ?WINDOW)]
    end,
    serve().
