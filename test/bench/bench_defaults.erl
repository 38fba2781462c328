%% The rows `defaults' and `lease' of bench.erl: what the default settings and the read lease cost,
%% on three BEAM members.
%%
%% If EARLIER names a built checkout, that release takes part, also with its defaults.
-module(bench_defaults).

-export([rows/0]).

-import(bench, [scaled/1, scaled/2]).

-define(CALLERS, [1, 16, 256]).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    [{"defaults", fun(Dir) -> saves(Dir), starts(Dir) end},
     {"lease", fun(Dir) -> reads(Dir), failover(Dir) end}].

reads(Dir) ->
    Rings = [{Name, bench_quorum:ring(Dir, Release, [], 3)}
             || {Name, Release} <- bench_quorum:releases()],
    Rates = fun([First, Second | _] = Members) ->
        [hd(bench_quorum:rate_and_cost(Members, Ids, Callers, has_been_updated))
         || Owner <- [First, Second], Ids <- [active_on(Owner, First)], Callers <- [1, 16]]
    end,
    bench_quorum:compare("reading calls a second",
                         [[Where, Callers] || Where <- ["local, ", "remote, "],
                                              Callers <- ["1 caller", "16 callers"]],
                         Rings, Rates),
    [bench_quorum:stop(Members) || {_, Members} <- Rings].

failover(Dir) ->
    Time = fun(Release) ->
        [First, _, Last] = Members = bench_quorum:ring(Dir, Release, [], 3),
        Ids = active_on(Last, First),
        OsPids = lists:join(" ", bench_quorum:on(Last, os_pids, [])),
        Ms = bench_quorum:ms(fun() ->
            _ = os:cmd(["kill -9 ", OsPids]),
            bench_quorum:on(First, each, [Ids, update])
        end),
        bench_quorum:stop(Members -- [Last]),
        [Ms]
    end,
    bench_quorum:compare("failover after kill -9", ["until all its servers have saved, ms"],
                         bench_quorum:releases(), Time).

active_on({_, Node}, Caller) ->
    Ids = bench_quorum:on(Caller, owned_by, [Node, bench_quorum:ids(300, 100)]),
    bench_quorum:on(Caller, each, [Ids, update]),
    Ids.

saves(Dir) ->
    [{_, Own} | Earlier] = bench_quorum:releases(),
    Unset = [{partitions, undefined}, {cluster_size, undefined}, {sync, undefined}],
    Rings = [{Name, bench_quorum:ring(Dir, Release, Unset, 3)}
             || {Name, Release} <- [{"no settings", Own} | Earlier]],
    Ids = bench_quorum:ids(scaled(1000), 100),
    _ = [bench_quorum:on(First, each, [Ids, update]) || {_, [First | _]} <- Rings],

    Rates = fun([First | _]) -> [bench_quorum:rate(First, Ids, N) || N <- ?CALLERS] end,
    bench_quorum:compare("saving calls a second", labels(), Rings, Rates),
    [bench_quorum:stop(Members) || {_, Members} <- Rings].

starts(Dir) ->
    [{_, Own} | Earlier] = bench_quorum:releases(),
    Releases = [{"sync: false", Own} | [{Name, Release#{settings => []}}
                                        || {Name, Release} <- [{"no settings", Own} | Earlier]]],
    Rings = [{Name, bench_starts:ring(Dir, Release, 3)} || {Name, Release} <- Releases],

    bench_quorum:compare("start_child a second", labels(), Rings,
                         fun([First | _]) -> [start_rate(First, N) || N <- ?CALLERS] end),
    [bench_quorum:stop(Members) || {_, Members} <- Rings].

start_rate({_, Node}, Callers) ->
    Each = max(scaled(10, 1), scaled(1000) div Callers),
    Start = fun(_Caller) -> bench_starts_load:repeat(start, Each, 1) end,
    {Us, _} = erpc:call(Node, timer, tc, [bench_servers, in_parallel, [Callers, Start]]),
    Callers * Each * 1.0e6 / Us.

labels() -> [io_lib:format("~b callers", [Count]) || Count <- ?CALLERS].
