%% The benchmarks that size a cluster on PostgreSQL, for bench.erl. States have 100 bytes.
%%
%%   pooler    updates a second on three members, directly and through PgBouncer
%%   database  the server's CPU time per update, with 200 updates a second on each member
%%   growth    the size of the tables during BENCH_UPDATES (a million) updates of 10,000 servers
-module(bench_postgres).

-export([rows/0, paced/2, with_server/2, cpu_us/2]).

-define(RUNS, bench_quorum:rounds()).
-define(CALLERS, [1, 16, 256]).

-type server() :: #{program := port(), url := string(), bin := string()}.

-spec rows() -> [{string(), fun((file:filename()) -> ok)}].
rows() ->
    [{Name, fun(Dir) -> with_server(filename:join(Dir, "postgres_" ++ Name), Row) end}
     || {Name, Row} <- [{"pooler", fun pooler/2}, {"database", fun database/2},
                        {"growth", fun growth/2}]].

-spec pooler(file:filename(), server()) -> ok.
pooler(Dir, #{url := Url} = Server) ->
    #{port := Upstream} = Parts = uri_string:parse(Url),
    {ok, Socket} = gen_tcp:listen(0, [{ip, loopback}]),
    {ok, Port} = inet:port(Socket),
    ok = gen_tcp:close(Socket),
    Args = ["--pooler", integer_to_list(Upstream), Dir ++ "/pooler", integer_to_list(Port)],
    Pooler = open_port({spawn_executable, "../postgres.sh"}, [{args, Args}, stderr_to_stdout]),
    Pooled = uri_string:recompose(Parts#{port := Port}),
    try
        bench:await(fun() -> psql(Server#{url := Pooled}, "select 1") =:= "1" end),
        Rings = [bench_store:ring(Dir, 3, [{store, Store}, {store_schema, Schema}])
                 || {Store, Schema} <- [{Url, direct}, {Pooled, pooled}]],
        io:format("updates a second in PostgreSQL, directly / through PgBouncer~n"),
        lists:foreach(fun(Callers) -> compare(Rings, Callers) end, ?CALLERS),
        lists:foreach(fun({Members, _}) -> stop(Members) end, Rings)
    after
        kill(Pooler)
    end.

compare([Direct, Pooled], Callers) ->
    Runs = [{bench_store:rate(Direct, Callers), bench_store:rate(Pooled, Callers)}
            || _ <- lists:seq(1, ?RUNS)],
    [Without, With] = lists:map(fun bench:median/1, tuple_to_list(lists:unzip(Runs))),
    io:format("    ~3b callers: ~b / ~b = ~.2f~n", [Callers, Without, With, With / Without]).

-spec database(file:filename(), server()) -> ok.
database(Dir, Server) ->
    [Three, Twelve] = [cpu_per_update(Dir, Server, Size) || Size <- [3, bench:scaled(12, 4)]],
    io:format("us of PostgreSQL's CPU per update, 12 / 3 members: ~b / ~b = ~.2f~n",
              [Twelve, Three, Twelve / Three]).

cpu_per_update(Dir, #{url := Url} = Server, Size) ->
    Schema = "of_" ++ integer_to_list(Size),
    {Members, Pids} = bench_store:ring(Dir, Size, [{store, Url}, {store_schema, Schema}]),
    Count = bench:scaled(400, 20),
    Update = fun() ->
        Results = erpc:multicall([Node || {_, Node} <- Members], ?MODULE, paced, [Pids, Count]),
        [{ok, ok}] = lists:usort(Results),
        ok
    end,
    Run = fun(_) -> cpu_us(Server, Update) div (Count * Size) end,
    Median = bench:median(lists:map(Run, lists:seq(1, ?RUNS))),
    stop(Members),
    Median.

%% Updates one of this member's servers every 5 ms, so no two updates share a transaction.
-spec paced([pid()], pos_integer()) -> ok.
paced(Pids, Count) ->
    Own = [Pid || Pid <- Pids, node(Pid) =:= node()],
    Began = erlang:monotonic_time(millisecond),
    lists:foreach(fun(N) ->
        timer:sleep(max(0, Began + 5 * N - erlang:monotonic_time(millisecond))),
        ok = gen_server:call(lists:nth(1 + N rem length(Own), Own), update)
    end, lists:seq(1, Count)).

%% Returns the CPU time that the server takes while the function runs.
-spec cpu_us(server(), fun(() -> ok)) -> integer().
cpu_us(#{program := Program}, Run) ->
    {os_pid, OsPid} = erlang:port_info(Program, os_pid),
    Before = cpu_us(integer_to_list(OsPid)),
    ok = Run(),
    cpu_us(integer_to_list(OsPid)) - Before.

%% It counts the process and its descendants, also those that have exited. Ticks would be too
%% coarse for the others, which are mostly idle.
-spec cpu_us(string()) -> non_neg_integer().
cpu_us(OsPid) ->
    Sum = fun(File, Positions) ->
        lists:sum([binary_to_integer(lists:nth(N, string:lexemes(Text, " ")))
                   || {ok, Text} <- [file:read_file("/proc/" ++ OsPid ++ File)], N <- Positions])
    end,
    Children = string:lexemes(os:cmd("ps -o pid= --ppid " ++ OsPid), " \n"),
    Sum("/schedstat", [1]) div 1000 + 10000 * Sum("/stat", [16, 17])
        + lists:sum(lists:map(fun cpu_us/1, Children)).

-spec growth(file:filename(), server()) -> ok.
growth(Dir, #{url := Url} = Server) ->
    [{_, Node} | _] = Members = bench_store:members(Dir, 3, [{store, Url}], bench_servers),
    Count = bench:scaled(10000),
    Ids = [{small, Id} || Id <- lists:seq(1, Count)],
    Rounds = max(1, list_to_integer(os:getenv("BENCH_UPDATES", "1000000")) div 50000),
    Number = fun(Query) -> list_to_integer(psql(Server, Query)) end,
    Log = fun() -> Number("select pg_current_wal_lsn() - $$0/0$$") end,
    io:format("10,000 servers in PostgreSQL~n"),
    lists:foreach(fun(Fifth) ->
        Before = Log(),
        _ = [erpc:call(Node, bench_servers, each, [Ids, update, 256]) || _ <- lists:seq(1, Rounds)],
        Bytes = Number("select sum(pg_total_relation_size(relid)) from pg_stat_user_tables "
                       "where schemaname = $$supervisorring$$"),
        io:format("    after ~7b updates: ~b KiB of tables, ~b bytes of WAL per update~n",
                  [Fifth * Rounds * Count, Bytes div 1024, (Log() - Before) div (Rounds * Count)])
    end, lists:seq(1, 5)),
    stop(Members).

with_server(Dir, Row) ->
    ok = file:make_dir(Dir),
    {Program, Url, Bin} = bench_store:start_postgres(Dir),
    try Row(Dir, #{program => Program, url => Url, bin => Bin})
    after kill(Program)
    end.

-spec psql(server(), string()) -> string().
psql(#{bin := Bin, url := Url}, Query) ->
    string:trim(os:cmd([Bin, "/psql -XAt ", Url, " -c '", Query, "'"])).

stop(Members) -> lists:foreach(fun({Peer, _}) -> peer:stop(Peer) end, Members).

kill(Program) ->
    {os_pid, OsPid} = erlang:port_info(Program, os_pid),
    os:cmd("kill -KILL " ++ integer_to_list(OsPid)).
