%% Servers on demand that are called by id, on three BEAM members under `quorum'. For bench.erl.
%%
%%   saves      saving calls a second with states of 100 bytes, beside Mnesia's sync_transaction
%%   synced     the same with `sync', beside ra if RA_EBINS is set
%%   megabyte   the same with states of 1 MB, beside Mnesia
%%   rewritten  the same with states of 1 MB that each call changes wholly
%%   transfers  calls that each send a saved message, with and without `sync'
%%   idle       the memory of 4,000 active servers after three idle seconds, and their next calls
%%   moves      activations, a join and a graceful stop with BENCH_ACTIVE active servers (10000)
%%   bystander  the longest save while a member hangs that has neither the server nor the caller
%%   fill       memory, and the time to fill a fourth member, with each number of stored states in
%%              BENCH_STORED ("200000 2000000")
%%
%% Each figure is the median of BENCH_ROUNDS rounds (5), in which the contenders take turns. A rate
%% is measured for BENCH_MS milliseconds (2000). If EARLIER names a built checkout, that release
%% takes part in all rows but `fill'. The rows have `sync: false' unless they say otherwise.
-module(bench_quorum).

-export([rows/0, compare/4, report/4, rounds/0, rate/3, transpose/1]).
-export([releases/0, ring/4, beam/1, start/4, await_ready/3, on/3, nodes_of/1, ids/2, stop/1]).
-export([await_owners/2, ms/1, rate_and_cost/4]).

-import(bench, [scaled/1, scaled/2]).

-type member() :: {Peer :: pid(), node()}.

-define(LOAD, bench_quorum_load).
-define(SMALL, 100).
-define(CALLERS, [1, 16, 256]).
-define(PATIENCE_MS, 3600000).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    {Small, Large} = {ids(scaled(1000), ?SMALL), ids(scaled(48), 1000000)},
    [{"saves", fun(Dir) -> saves(Dir, [{sync, false}], Small, ?CALLERS, mnesia) end},
     {"synced", fun(Dir) -> saves(Dir, [{sync, true}], Small, ?CALLERS, ra) end},
     {"megabyte", fun(Dir) -> saves(Dir, [{sync, false}], Large, [1, 16], mnesia) end},
     {"rewritten", fun rewritten/1}, {"transfers", fun transfers/1}, {"idle", fun idle/1},
     {"moves", fun moves/1}, {"bystander", fun bystander/1}, {"fill", fun fill/1}].

saves(Dir, Settings, [{_, Bytes} | _] = Ids, Callers, Rival) ->
    Clusters = [{Name, {ring(Dir, Release, Settings), Ids}}
                || {Name, Release} <- releases()]
        ++ bench_store:rivals(Rival, Dir, length(Ids), Bytes),
    _ = [on(First, each, [Servers, update]) || {_, {[First | _], Servers}} <- Clusters],
    compare(io_lib:format("saving calls a second, ~b bytes, settings ~w", [Bytes, Settings]),
            lists:append([[io_lib:format("~b callers", [Count]), "    99th percentile, us"
                           | bench_cost:labels()]
                          || Count <- Callers]),
            Clusters,
            fun({Members, Servers}) ->
                lists:append([with_percentile(Members, Servers, Count) || Count <- Callers])
            end),
    [stop(Members) || {_, {Members, _}} <- Clusters].

with_percentile(Members, Servers, Callers) ->
    [#{rate := Rate, p99_us := Percentile} | Cost] =
        load_and_cost(Members, Servers, Callers, update),
    [Rate, Percentile | Cost].

rewritten(Dir) ->
    Ids = ids(scaled(48), 1000000),
    Rings = [{Name, ring(Dir, Release, [])} || {Name, Release} <- releases()],
    _ = [on(Member, prepare_rewrites, [1000000]) || {_, Members} <- Rings, Member <- Members],
    _ = [on(First, each, [Ids, update]) || {_, [First | _]} <- Rings],
    compare("saving calls a second, 1000000 bytes that change wholly",
            ["16 callers" | bench_cost:labels()], Rings,
            fun(Members) -> rate_and_cost(Members, Ids, 16, rewrite) end),
    [stop(Members) || {_, Members} <- Rings].

transfers(Dir) -> [transfers(Dir, [{sync, Sync}]) || Sync <- [true, false]].

transfers(Dir, Settings) ->
    Count = 5 * hd(option("BENCH_MS", "2000")) div 2,
    Ids = ids(scaled(500), ?SMALL),
    Rings = [{Name, ring(Dir, Release, Settings)} || {Name, Release} <- releases()],
    _ = [on(First, each, [Ids, update]) || {_, [First | _]} <- Rings],
    compare(io_lib:format("transfers a second, settings ~w", [Settings]),
            ["64 callers" | bench_cost:labels()], Rings,
            fun([First | _] = Members) ->
                bench_cost:per_operation(nodes_of(Members), fun() ->
                    Rate = on(First, transfers, [Ids, Count]),
                    %% The last erasures count, and disturb no other contender.
                    timer:sleep(scaled(2000)),
                    {Count, Rate}
                end)
            end),
    [stop(Members) || {_, Members} <- Rings].

idle(Dir) ->
    compare("4000 active servers that are idle",
            ["bytes each", "    in the BEAMs", "    in the programs",
             "first saving calls a second, 64 callers"],
            releases(),
            fun(Release) -> rest(ring(Dir, Release, []), ids(scaled(4000), ?SMALL)) end).

%% The first servers load the code, and do not count. Nothing forces a garbage collection.
rest([First | _] = Members, Ids) ->
    Memory = fun(Servers) ->
        _ = [on(First, each, [Servers, update]) || _ <- [1, 2, 3]],
        timer:sleep(scaled(3000)),
        bench_cost:memory(nodes_of(Members))
    end,
    Before = Memory(ids(scaled(200), ?SMALL + 1)),
    Bytes = [(New - Old) / length(Ids) || {Old, New} <- lists:zip(Before, Memory(Ids))],
    Ms = ms(fun() -> on(First, each, [Ids, update]) end),
    stop(Members),
    [lists:sum(Bytes) | Bytes] ++ [1000 * length(Ids) / Ms].

%% A passivated server costs an activation later, so each move is also timed up to one more call.
moves(Dir) ->
    [Active] = option("BENCH_ACTIVE", "10000"),
    compare(io_lib:format("~b active servers", [Active]),
            ["activations a second, 64 callers", "join, ms",
             "    and a call to each that moved, ms", "graceful stop, ms",
             "    and a call to each that moved, ms"],
            releases(), fun(Release) -> move(Dir, Release, ids(Active, ?SMALL)) end).

move(Dir, Release, Ids) ->
    [First | _] = Members = ring(Dir, Release, []),
    Call = fun(Some) -> ms(fun() -> on(First, each, [Some, has_been_updated]) end) end,
    on(First, each, [Ids, update]),
    passivate(Members),
    Activation = Call(Ids),
    {_, Node} = New = beam(Release),
    Owned = fun() -> on(First, owned_by, [Node, Ids]) end,
    {JoinUs, _} = timer:tc(fun() ->
        start(New, Dir, Release, [{join, [element(2, First)]}]),
        await(fun() ->
            Gone = length(Ids) - active(Members),
            Gone > 0 andalso Gone =:= length(Owned())
        end)
    end),
    Moved = Owned(),
    AfterJoin = Call(Moved),
    await_ready(New, Dir, Release),
    Stop = ms(fun() -> ok = erpc:call(Node, supervisorring, leave, []) end),
    AfterStop = Call(Moved),
    stop([New | Members]),
    [1000 * length(Ids) / Activation, JoinUs / 1000, JoinUs / 1000 + AfterJoin,
     Stop, Stop + AfterStop].

bystander(Dir) ->
    compare("one bystander of three hangs for 8 s", ["longest save, ms"], releases(),
            fun(Release) -> hang(ring(Dir, Release, [])) end).

hang([First, _, {_, Node} = Bystander] = Members) ->
    Ids = ids(300, ?SMALL) -- on(First, owned_by, [Node, ids(300, ?SMALL)]),
    on(First, each, [Ids, update]),
    OsPids = lists:join(" ", on(Bystander, os_pids, [])),
    Load = on(First, start_load, [Ids, 16]),
    try
        "" = os:cmd(["kill -STOP " | OsPids]),
        timer:sleep(scaled(8000)),
        [maps:get(longest_ms, on(First, stop_load, [Load]))]
    after
        _ = os:cmd(["kill -CONT " | OsPids]),
        stop(Members)
    end.

fill(Dir) ->
    [{_, Release} | _] = releases(),
    Rings = [begin
                 [First | _] = Members = ring(Dir, Release, []),
                 restore(First, Dir, Release, Stored),
                 {integer_to_list(Stored), Members}
             end || Stored <- lists:reverse(option("BENCH_STORED", "200000 2000000"))],
    compare("stored states (memory: BEAM and program)",
            ["largest member at rest, MiB", "largest member while it fills, MiB",
             "the new member meanwhile, MiB", "time to fill, ms", "calls a second before",
             "calls a second meanwhile"],
            Rings, fun(Members) -> fill(Dir, Release, Members) end),
    [stop(Members) || {_, Members} <- Rings].

%% Restoring a backup stores the states several times as fast as calling each server.
restore({_, Node}, Dir, #{program := Program}, Count) ->
    Frame = fun(Term) -> Bytes = term_to_binary(Term), [<<(byte_size(Bytes)):32>>, Bytes] end,
    Page = fun(First) ->
        [?LOAD:backup_entry({N, ?SMALL}) || N <- lists:seq(First, min(Count, First + 1999))]
    end,
    Body = [Frame({supervisorring_backup, 1})
            | [Frame(Page(First)) || First <- lists:seq(1, Count, 2000)]],
    File = filename:join(Dir, "backup"),
    ok = file:write_file(File, [Body, Frame({'end', 1, crypto:hash(sha256, Body)})]),
    "0\n" = os:cmd([Program, " restore ", File, " --name ", atom_to_list(Node),
                    " --cookie-file ", Dir, "/cookie >/dev/null; echo $?"]),
    ok = file:delete(File).

%% The new member is filled when it is ready and has served a stored state.
fill(Dir, Release, [First | _] = Members) ->
    %% The new member has to own one of them.
    Ids = ids(scaled(1000, 100), ?SMALL),
    passivate(Members),
    AtRest = lists:max([on(Member, reset_peak, []) || Member <- Members]),
    {_, Node} = New = beam(Release),
    on(First, each, [Ids, update]),
    Before = rate(First, Ids, 16),
    Load = on(First, start_load, [Ids, 16]),
    Time = ms(fun() ->
        start(New, Dir, Release, [{join, [element(2, First)]}]),
        await_owners([First], 4),
        await_ready(New, Dir, Release),
        on(New, each, [[hd(on(First, owned_by, [Node, Ids]))], has_been_updated])
    end),
    #{rate := Meanwhile} = on(First, stop_load, [Load]),
    [OfNew | Peaks] = [on(Member, peak, []) || Member <- [New | Members]],
    ok = erpc:call(Node, supervisorring, leave, [[forget]]),
    stop([New]),
    await_owners(Members, 3),
    [AtRest, lists:max(Peaks), OfNew, Time, Before, Meanwhile].

%% Measuring

%% Prints a column for each contender, and in brackets the first one's figure divided by its own.
%% Figures are rounded to integers, unless their label asks for tenths.
-spec compare(iodata(), [iodata() | {tenths, iodata()}], [{string(), Each}],
              fun((Each) -> [number()])) -> [ok].
compare(Title, Labels, Contenders, Measure) ->
    report(Title, Labels, Contenders,
           [[Measure(Each) || {_, Each} <- Contenders] || _ <- lists:seq(1, rounds())]).

rounds() -> hd(option("BENCH_ROUNDS", "5")).

%% A round has the figures of each contender.
report(Title, Labels, Contenders, Rounds) ->
    Medians = [lists:map(fun bench:median/1, transpose(Own)) || Own <- transpose(Rounds)],
    case Rounds of
        [_] -> io:format("~s~n", [Title]);
        _ -> io:format("~s; medians of ~b~n", [Title, length(Rounds)])
    end,
    print("", [Name || {Name, _} <- Contenders]),
    lists:zipwith(fun print_figures/2, Labels, transpose(Medians)).

print_figures({tenths, Label}, Figures) ->
    print(Label, cells([round(10 * Figure) / 10 || Figure <- Figures],
                       fun(Figure) -> io_lib:format("~.1f", [Figure]) end));
print_figures(Label, Figures) ->
    print(Label, cells(Figures, fun(Figure) -> integer_to_list(round(Figure)) end)).

cells([First | Others], Format) -> [Format(First) | [cell(First, Own, Format) || Own <- Others]].

cell(_First, Own, Format) when Own == 0 -> Format(Own);
cell(First, Own, Format) -> io_lib:format("~s (~.2f)", [Format(Own), First / Own]).

print(Label, Cells) -> io:format("    ~-40s~s~n", [Label, bench:each("~16s", Cells)]).

-spec transpose([[Cell], ...]) -> [[Cell]].
transpose([[] | _]) -> [];
transpose(Rows) -> [[hd(Row) || Row <- Rows] | transpose([tl(Row) || Row <- Rows])].

-spec rate(member(), Servers :: list(), Callers :: pos_integer()) -> float().
rate(Member, Servers, Callers) -> map_get(rate, load(Member, Servers, Callers, update)).

-spec rate_and_cost([member(), ...], Servers :: list(), pos_integer(), update | rewrite) ->
          [number()].
rate_and_cost(Members, Servers, Callers, Request) ->
    [#{rate := Rate} | Cost] = load_and_cost(Members, Servers, Callers, Request),
    [Rate | Cost].

load_and_cost([First | _] = Members, Servers, Callers, Request) ->
    Run = fun() ->
        #{calls := Calls} = Load = load(First, Servers, Callers, Request),
        {Calls, Load}
    end,
    bench_cost:per_operation(nodes_of(Members), Run).

load(Member, Servers, Callers, Request) ->
    Load = on(Member, start_load, [Servers, Callers, Request]),
    timer:sleep(hd(option("BENCH_MS", "2000"))),
    on(Member, stop_load, [Load]).

ms(Fun) -> element(1, timer:tc(Fun)) / 1000.

option(Name, Default) ->
    [list_to_integer(Word) || Word <- string:lexemes(os:getenv(Name, Default), " ")].

ids(Count, Bytes) -> [{Number, Bytes} || Number <- lists:seq(1, Count)].

%% Members

releases() ->
    Own = #{ebin => os:getenv("BENCH_EBIN"), app => os:getenv("BENCH_APPLICATION"),
            program => os:getenv("BENCH_RINGNODE"), engine => os:getenv("BENCH_ENGINE")},
    [{"this release", Own}
     | [{"earlier", #{ebin => Ebin, app => Ebin ++ "/supervisorring.app",
                      program => Root ++ "/priv/ringnode",
                      engine => os:getenv("BENCH_EARLIER_ENGINE")}}
        || Root <- [os:getenv("EARLIER", "")], Root =/= "",
           Ebin <- [Root ++ "/_build/default/lib/supervisorring/ebin"]]].

ring(Dir, Release, Settings) -> ring(Dir, Release, Settings, 3).

ring(Dir, Release, Settings, Size) ->
    [{_, First} | _] = Members = [beam(Release) || _ <- lists:seq(1, Size)],
    _ = [start(Member, Dir, Release, [{join, [First] -- [Node]} | Settings])
         || {_, Node} = Member <- Members],
    await_owners(Members, Size),
    _ = [await_ready(Member, Dir, Release) || Member <- Members],
    Members.

%% This node is hidden from it, so that the nodes of different contenders do not connect.
-spec beam(#{ebin := string(), flags => [string()], env => [{string(), string()}], _ => _}) ->
          member().
beam(#{ebin := Ebin} = Release) ->
    Args = ["-kernel", "logger_level", "none", "-pa", Ebin | maps:get(flags, Release, [])],
    {Peer, Node} = bench_member:start_beam(#{name => peer:random_name("quorum"),
                                             connection => standard_io, args => Args,
                                             env => maps:get(env, Release, [])}),
    true = net_kernel:hidden_connect_node(Node),
    {Peer, Node}.

start({_, Node} = Member, Dir, #{app := App, program := Program}, Settings) ->
    Defaults = #{partitions => quorum, cluster_size => 3, program => Program, log_level => warning,
                 data_dir => filename:join(Dir, Node), sync => false},
    on(Member, start, [App, maps:to_list(maps:merge(Defaults, proplists:to_map(Settings)))]).

nodes_of(Members) -> [Node || {_, Node} <- Members].

active(Members) -> lists:sum([on(Member, active, []) || Member <- Members]).

%% A server that is busy or moving ignores the request.
passivate(Members) ->
    bench:await(fun() -> _ = [on(One, passivate, []) || One <- Members], active(Members) =:= 0 end,
                1000, 60000).

await_owners(Members, Count) ->
    await(fun() -> lists:all(fun(Member) -> on(Member, owners, []) =:= Count end, Members) end).

%% Each probe starts a program, which competes with the members.
await_ready({_, Node}, Dir, #{program := Program}) ->
    Ask = [Program, " ready --name ", atom_to_list(Node), " --cookie-file ", Dir, "/cookie"],
    bench:await(fun() -> os:cmd(Ask) =:= "ready\n" end, 250, ?PATIENCE_MS).

await(Fun) -> bench:await(Fun, 10, ?PATIENCE_MS).

on({_, Node}, Function, Args) -> erpc:call(Node, ?LOAD, Function, Args).

stop(Members) -> lists:foreach(fun({Peer, _}) -> peer:stop(Peer) end, Members).
