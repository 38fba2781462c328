%% Actors on three C nodes under `quorum', which a C++ client calls. For bench.erl.
%%
%%   actor_reads  reads by one caller, of the same servers with states of 100 bytes and of 1 MB
%%   actor_saves  saving calls a second with states of 100 bytes, beside Mnesia's sync_transaction
%%
%% BENCH_ROUNDS and BENCH_MS are as in bench_quorum.erl.
-module(bench_actors).

-export([rows/0]).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() -> [{"actor_reads", fun reads/1}, {"actor_saves", fun saves/1}].

reads(Dir) ->
    with_nodes(Dir, fun(Member) ->
        bench_quorum:compare("reads of an actor a second",
                             ["1 caller"], [{"100 bytes", 100}, {"1 MB", 1000000}],
                             fun(Bytes) -> [rate(Dir, Member, "read", [6, Bytes, 1])] end)
    end).

saves(Dir) ->
    [{Rival, {[First | _] = Beams, Pids}}] = bench_store:rivals(mnesia, Dir, 1000, 100),
    with_nodes(Dir, fun(Member) ->
        bench_quorum:compare(
          "saving calls a second",
          ["16 callers", "256 callers"],
          [{"C nodes", fun(Callers) -> rate(Dir, Member, "update", [1000, 100, Callers]) end},
           {Rival, fun(Callers) -> bench_quorum:rate(First, Pids, Callers) end}],
          fun(Rate) -> lists:map(Rate, [16, 256]) end)
    end),
    [peer:stop(Peer) || {Peer, _} <- Beams].

rate(Dir, Member, Request, Numbers) ->
    Words = [os:getenv("BENCH_ACTORS"), cookie(Dir), Request, Member
             | lists:map(fun integer_to_list/1, Numbers)] ++ [os:getenv("BENCH_MS", "2000")],
    {Rate, ""} = string:to_integer(os:cmd(lists:join(" ", Words))),
    Rate.

with_nodes(Dir, Fun) ->
    Names = [peer:random_name("actors") ++ "@127.0.0.1" || _ <- [1, 2, 3]],
    Programs = [start([cookie(Dir), "node", Name | Names]) || Name <- Names],
    Ready = [os:getenv("BENCH_RINGNODE"), " ready --cookie-file ", cookie(Dir), " --name "],
    try
        _ = [bench:await(fun() -> os:cmd([Ready, Name]) =:= "ready\n" end, 100, 60000)
             || Name <- Names],
        Fun(hd(Names))
    after
        lists:foreach(fun bench:kill/1, Programs)
    end.

start(Args) ->
    Port = open_port({spawn_executable, os:getenv("BENCH_ACTORS")}, [{args, Args}, exit_status]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    {Port, OsPid}.

cookie(Dir) -> filename:join(Dir, "cookie").
