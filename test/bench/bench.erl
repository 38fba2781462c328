%% The benchmarks that need a BEAM: calls from a BEAM to a C node beside calls from a BEAM to a
%% BEAM, and the rows of the other modules. Run by run.sh, the rows that
%% BENCH_ROWS names or all; prints one line a figure. Every comparison is measured side by side: A,
%% B, A, B, ... five times, the median of the pairwise ratios is what is printed.
-module(bench).

-export([main/0, init/1, start_echo/0]).
-export([await/1, await/3, median/1, scaled/1, scaled/2, each/2, program/4, kill/1]).
-export([handle_call/3, handle_cast/2, throughput/3]).

%% ---- the supervisor that the C nodes read from this node; the echo server of the BEAM side
%% -------------------------

init({children, N}) ->
    {ok, {{one_for_one, 10, 5}, [spec(I) || I <- lists:seq(1, N)]}};
init(echo) ->
    {ok, 0}.

spec(I) ->
    Name = list_to_atom("b" ++ integer_to_list(I)),
    {Name, {gen_server, start_link, [{local, Name}, 'Elixir.Counter', [], []]}, permanent, 2000, worker, ['Elixir.Counter']}.

start_echo() ->
    {ok, _} = gen_server:start({local, b1}, ?MODULE, echo, []),
    ok.

handle_call(increment, _From, Count) ->
    {reply, Count + 1, Count + 1}.

handle_cast(_, Count) ->
    {noreply, Count}.

%% ---- set-up -------------------------------------------------------------------------------------
%% -----------------

main() ->
    Dir = os:getenv("BENCH_DIR"),
    Self = list_to_atom("bench" ++ os:getpid() ++ "@127.0.0.1"),
    {ok, _} = net_kernel:start(Self, #{name_domain => longnames}),
    {ok, Cookie} = file:read_file(filename:join(Dir, "cookie")),
    erlang:set_cookie(binary_to_atom(Cookie)),
    Rows = [{"calls", fun calls/1}] ++ bench_cnode:rows()
        ++ bench_store:rows() ++ bench_actors:rows() ++ bench_postgres:rows() ++ bench_rows:rows()
        ++ bench_quorum:rows() ++ bench_handlers:rows() ++ bench_timers:rows()
        ++ bench_isolation:rows() ++ bench_lives:rows() ++ bench_children:rows()
        ++ bench_import:rows() ++ bench_starts:rows() ++ bench_distance:rows()
        ++ bench_workers:rows() ++ bench_defaults:rows() ++ bench_paths:rows(),
    Wanted = string:lexemes(os:getenv("BENCH_ROWS", ""), " "),
    try
        [Row(Dir) || {Name, Row} <- Rows, Wanted =:= [] orelse lists:member(Name, Wanted)]
    after
        [kill(Program) || {_, Program} <- get()]
    end,
    halt(0).

program(Name, Dir, Supervisor, Join) ->
    Data = filename:join(Dir, Name ++ integer_to_list(erlang:unique_integer([positive]))),
    Arguments =
        ["run", "--name", Name ++ "@127.0.0.1", "--cookie-file", filename:join(Dir, "cookie"), "--listen", "127.0.0.1",
         "--data-dir", Data, "--workers", os:getenv("BENCH_WORKERS"), "--log-level", "warning"]
        ++ Supervisor
        ++ [Option || To <- Join, Option <- ["--join", To ++ "@127.0.0.1"]],
    Port = open_port({spawn_executable, os:getenv("BENCH_RINGNODE")},
                     [{args, Arguments}, stderr_to_stdout, exit_status]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    put(Name, {Port, OsPid}),
    {Port, OsPid}.

kill({Port, OsPid}) ->
    os:cmd("kill -9 " ++ integer_to_list(OsPid)),
    receive {Port, {exit_status, _}} -> ok after 2000 -> ok end;
kill(_) ->
    ok.

supervisor_option(N) ->
    supervisor_option(N, node()).

supervisor_option(N, Node) ->
    ["--supervisor", lists:flatten(io_lib:format("'Elixir.BenchSup'=bench@~s={children,~b}", [Node, N]))].

%% ---- calls --------------------------------------------------------------------------------------
%% -------------------

calls(Dir) ->
    Program = program("bench_cpp", Dir, supervisor_option(1), []),
    C = {b1, 'bench_cpp@127.0.0.1'},
    {Peer, Beam} = beam(bench_beam, []),
    ok = peer:call(Peer, ?MODULE, start_echo, []),
    B = {b1, Beam},
    await(fun() -> is_integer(gen_server:call(C, increment)) end),
    [compare_calls("calls", Callers, fun throughput/3, C, B) || Callers <- [1, 16, 64, 256]],
    peer:stop(Peer),
    kill(Program).

beam(Name, Flags) ->
    bench_member:start_beam(#{name => Name, connection => standard_io, args => Flags}).

compare_calls(What, Callers, Throughput, C, B) ->
    Ms = scaled(1000, 100),
    Pairs = [{Throughput(C, Callers, Ms), Throughput(B, Callers, Ms)}
             || _ <- lists:seq(1, bench_quorum:rounds())],
    {Ours, Theirs} = lists:unzip(Pairs),
    Ratio = median([X / Y || {X, Y} <- Pairs]),
    io:format("~s, ~3b callers      BEAM -> C node ~8b /s   BEAM -> BEAM ~8b /s   ratio ~.2f~s~n",
              [What, Callers, round(median(Ours)), round(median(Theirs)), Ratio, limit(Callers)]),
    Callers =:= 1 andalso
        io:format("call round trip         BEAM -> C node ~8.1f us   BEAM -> BEAM ~8.1f us   ratio ~.2f~n",
                  [1.0e6 / median(Ours), 1.0e6 / median(Theirs), 1 / Ratio]).

limit(64) -> "   (to reach: >= 1.0)";
limit(_) -> "".

throughput(Target, Callers, Milliseconds) ->
    Self = self(),
    Stop = erlang:monotonic_time(millisecond) + Milliseconds,
    Pids = [spawn_link(fun() -> Self ! {self(), caller(Target, Stop, 0)} end) || _ <- lists:seq(1, Callers)],
    Total = lists:sum([receive {Pid, Count} -> Count end || Pid <- Pids]),
    Total * 1000 / Milliseconds.

caller(Target, Stop, Count) ->
    case erlang:monotonic_time(millisecond) >= Stop of
        true -> Count;
        false ->
            _ = gen_server:call(Target, increment),
            caller(Target, Stop, Count + 1)
    end.

%% ---- small things -------------------------------------------------------------------------------
%% -------------------

await(Fun) -> await(Fun, 1, 20000).

%% Looks every Pause milliseconds.
await(Fun, Pause, Limit) -> await_until(Fun, Pause, erlang:monotonic_time(millisecond) + Limit).

await_until(Fun, Pause, Deadline) ->
    Done = try Fun() catch exit:_ -> false end,
    case Done of
        true -> ok;
        false ->
            erlang:monotonic_time(millisecond) < Deadline orelse error(waited_too_long),
            timer:sleep(Pause),
            await_until(Fun, Pause, Deadline)
    end.

%% BENCH_SCALE divides sizes and durations, for a quick run.
scaled(Count) -> scaled(Count, 1).

scaled(Count, Least) -> max(Least, Count div list_to_integer(os:getenv("BENCH_SCALE", "1"))).

median(List) -> lists:nth((length(List) + 1) div 2, lists:sort(List)).

each(Format, List) -> lists:join(" ", [io_lib:format(Format, [X]) || X <- List]).
