%% Reading all states without activating them, on one BEAM member under `quorum'. For bench.erl.
%%
%%   stored  time and peak memory of fold_states/3 and `ringnode export', with each number of states
%%           in BENCH_STATES ("100000 1000000"). BENCH_STORE=postgres takes that store.
%%
%% Each figure is the median of BENCH_ROUNDS rounds (3). The member's memory is the resident size of
%% its BEAM, which runs the fold, and of its port program.
-module(bench_stored).

-export([rows/0, supervise/0, fill/2, fold/0]).

-define(SUP, orders).
-define(BATCH, 2000).

-spec rows() -> [{string(), fun((file:filename()) -> ok)}].
rows() -> [{"stored", fun stored/1}].

stored(Dir) ->
    case os:getenv("BENCH_STORE") of
        "postgres" ->
            {Server, Url, _} = bench_store:start_postgres(Dir),
            {os_pid, OsPid} = erlang:port_info(Server, os_pid),
            try stored(Dir, [{store, Url}])
            after os:cmd("kill -KILL " ++ integer_to_list(OsPid))
            end;
        _ -> stored(Dir, [{partitions, quorum}, {cluster_size, 1}, {sync, false}])
    end.

stored(Dir, Settings) ->
    [{Peer, Node}] = bench_store:members(Dir, 1, Settings, ?MODULE),
    Counts = lists:sort(numbers("BENCH_STATES", "100000 1000000")),
    [Rounds] = numbers("BENCH_ROUNDS", "3"),
    io:format("states     fold: ms  member MiB  export: ms  member MiB  command MiB~n"),
    _ = [begin
             ok = erpc:call(Node, ?MODULE, fill, [Before + 1, Count]),
             Runs = [measure(Dir, Node, Count) || _ <- lists:seq(1, Rounds)],
             io:format("~-9b~10b~12.1f~12b~12.1f~13.1f~n",
                       [Count | lists:map(fun bench:median/1, bench_quorum:transpose(Runs))])
         end || {Before, Count} <- lists:zip([0 | lists:droplast(Counts)], Counts)],
    peer:stop(Peer).

numbers(Variable, Default) ->
    [list_to_integer(Word) || Word <- string:lexemes(os:getenv(Variable, Default), " ")].

measure(Dir, Node, Count) ->
    Watched = fun(Work) ->
        _ = erpc:call(Node, bench_quorum_load, reset_peak, []),
        {Us, Result} = timer:tc(Work),
        {Result, [Us div 1000, erpc:call(Node, bench_quorum_load, peak, [])]}
    end,
    {Count, OfFold} = Watched(fun() -> erpc:call(Node, ?MODULE, fold, []) end),
    {{Count, KiB}, OfExport} = Watched(fun() -> export(Dir, Node) end),
    OfFold ++ OfExport ++ [KiB / 1024].

export(Dir, Node) ->
    Args = ["export", atom_to_list(?SUP), "--name", atom_to_list(Node),
            "--cookie-file", filename:join(Dir, "cookie")],
    Port = open_port({spawn_executable, os:getenv("BENCH_RINGNODE")},
                     [{args, Args}, binary, exit_status]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    count_lines(Port, OsPid, 0, 0).

%% Returns the lines, and the command's peak memory in KiB, which it samples after each batch.
count_lines(Port, OsPid, Before, KiB) ->
    receive
        {Port, {data, Bytes}} ->
            case Before + length(binary:matches(Bytes, <<"\n">>)) of
                Lines when Lines div ?BATCH > Before div ?BATCH ->
                    count_lines(Port, OsPid, Lines, max(KiB, peak_kib(OsPid)));
                Lines -> count_lines(Port, OsPid, Lines, KiB)
            end;
        {Port, {exit_status, Status}} -> 0 = Status, {Before, KiB}
    end.

%% A command that has just ended has no figure.
peak_kib(OsPid) ->
    File = "/proc/" ++ integer_to_list(OsPid) ++ "/status",
    lists:sum([list_to_integer(KiB)
               || {ok, Status} <- [file:read_file(File)],
                  {match, [KiB]} <- [re:run(Status, "VmHWM:\\s+(\\d+)", [{capture, [1], list}])]]).

%% On the member

-spec supervise() -> ok.
supervise() ->
    {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, ?SUP}, {on_demand, bench_quorum_load}]),
    true = unlink(Pid),
    ok.

-spec fill(First :: pos_integer(), Last :: pos_integer()) -> ok.
fill(First, Last) when First > Last -> ok;
fill(First, Last) ->
    Batch = [{state, {?SUP, <<"order-", (integer_to_binary(N))/binary>>},
              {'$server', 1, 1, #{status => open, cents => N, items => [{<<"SKU42">>, 2}]}, 0, #{}}}
             || N <- lists:seq(First, min(Last, First + ?BATCH - 1))],
    bench:await(fun() -> element(1, supervisorring:store({import, Batch, false})) =:= ok end),
    fill(First + ?BATCH, Last).

-spec fold() -> non_neg_integer().
fold() -> supervisorring:fold_states(?SUP, fun(_Id, #{status := open}, N) -> N + 1 end, 0).
