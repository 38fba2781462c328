%% The row `starts' of bench.erl: the calls that change or find a child, and a join.
%%
%% BEAM members with `sync: false' take turns with the stand-in of the legacy library
%% (test/system/legacy), and with the release in EARLIER if that names a built checkout. There is
%% one caller, whose ids belong to all members. CPU times are sums over all BEAMs and port programs.
-module(bench_starts).

-export([rows/0, ring/3]).

-import(bench, [scaled/2]).

-type member() :: {Peer :: pid(), node()}.

-define(LOAD, bench_starts_load).
-define(RUNNING, scaled(500, 20)).
-define(BEFORE_JOIN, scaled(1000, 40)).
-define(PATIENCE_MS, 120000).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() -> [{"starts", fun(Dir) -> calls(Dir), joins(Dir) end}].

calls(Dir) ->
    Rings = [{Name, ring(Dir, Release, 3)} || {Name, Release} <- bench_quorum:releases()],
    All = Rings ++ [{"legacy stand-in", legacy_ring(Dir)}],
    _ = [on(First, fill, [handled, ?RUNNING]) || {_, [First | _]} <- All],
    _ = [on(First, fill, [listed, ?RUNNING]) || {_, [First | _]} <- Rings],

    compare("exec", All, exec, scaled(4000, 20)),
    compare("ensure_started of a running child", Rings,
            ensure_started, scaled(4000, 20)),
    compare("start_child with a handler", All,
            start_with_handler, scaled(500, 10)),
    compare("start_child", Rings, start, scaled(1000, 10)),
    bench_quorum:compare("the first call after a crash",
                         ["median time, us", "mean time, us"], Rings,
                         fun([First | _]) -> on(First, first_call_us, [scaled(100, 5)]) end),
    [bench_quorum:stop(Members) || {_, Members} <- All].

%% Two passes over the running children fill the caches.
compare(Title, Rings, Operation, Count) ->
    _ = [on(First, repeat, [Operation, 2 * ?RUNNING, ?RUNNING])
         || lists:member(Operation, [exec, ensure_started]), {_, [First | _]} <- Rings],

    Measure = fun([First | _] = Members) ->
        Before = usage(Members),
        Us = on(First, repeat, [Operation, Count, ?RUNNING]),
        [Count * 1.0e6 / Us | [Used / Count || Used <- used_since(Before, Members)]]
    end,
    bench_quorum:compare(Title, ["calls a second", "CPU time of each, us", {tenths, "packets"}],
                         Rings, Measure).

joins(Dir) ->
    Rings = [{Name, {Release, ring(Dir, Release, 2)}}
             || {Name, Release} <- bench_quorum:releases()],
    _ = [on(First, fill, [listed, ?BEFORE_JOIN]) || {_, {_, [First | _]}} <- Rings],
    bench_quorum:compare("a third member joins 1,000 children that both others have called",
                         ["CPU time for 333 that move, ms", "packets for 333", "time, ms"], Rings,
                         fun({Release, Members}) -> join(Dir, Release, Members) end),
    [bench_quorum:stop(Members) || {_, {_, Members}} <- Rings].

%% The new member's share depends on its name.
join(Dir, Release, [{_, FirstNode} = First | _] = Members) ->
    {_, Node} = New = bench_quorum:beam(Release),
    on(New, load_code, [maps:get(app, Release)]),
    _ = [on(Member, call_all, [?BEFORE_JOIN]) || Member <- Members],

    Before = usage([New | Members]),
    {Us, Moved} = timer:tc(fun() ->
        start(New, Dir, Release, [FirstNode]),
        on(New, await_share, [?BEFORE_JOIN])
    end),
    [CpuUs, Packets] = used_since(Before, [New | Members]),

    ok = erpc:call(Node, supervisorring, leave, [[forget]]),
    bench_quorum:stop([New]),
    await(fun() -> on(First, owners, [listed]) =:= 2 end),
    [CpuUs / 1000 * 333 / Moved, Packets * 333 / Moved, Us / 1000].

usage(Members) ->
    lists:map(fun lists:sum/1, bench_quorum:transpose([on(Each, usage, []) || Each <- Members])).

used_since(Before, Members) -> [New - Old || {Old, New} <- lists:zip(Before, usage(Members))].

%% Members

ring(Dir, Release, Size) ->
    [{_, First} | _] = Members = [bench_quorum:beam(Release) || _ <- lists:seq(1, Size)],
    _ = [start(Member, Dir, Release, [First] -- [Node]) || {_, Node} = Member <- Members],
    _ = [on(Member, supervise, [handled, First]) || Size =:= 3, Member <- Members],
    _ = [await(fun() -> on(Member, owners, [Sup]) =:= Size end)
         || Member <- Members, Sup <- [listed | [handled || Size =:= 3]]],
    _ = [bench_quorum:await_ready(Member, Dir, Release) || Member <- Members],
    Members.

start({_, Node} = Member, Dir, #{app := App, program := Program} = Release, Join) ->
    Settings = [{join, Join}, {program, Program}, {log_level, warning},
                {data_dir, filename:join(Dir, Node)}
                | maps:get(settings, Release, [{sync, false}])],
    ok = erpc:call(Node, bench_quorum_load, start_application, [App, Settings]),
    on(Member, supervise, [listed, Node]).

%% Its module `supervisorring' comes before ours in the code path.
legacy_ring(Dir) ->
    Ebin = filename:join(Dir, "legacy"),
    "0\n" = os:cmd(["elixirc -o ", Ebin,
                    " $(find ../system/legacy/lib -name '*.ex') >&2; echo $?"]),
    Elixir = os:cmd("elixir -e 'IO.write(Path.dirname(:code.lib_dir(:elixir)))'"),
    Release = #{ebin => Ebin, flags => ["-pa", Elixir ++ "/elixir/ebin", Elixir ++ "/logger/ebin"]},

    [{_, First} | Others] = Members = [bench_quorum:beam(Release) || _ <- [1, 2, 3]],
    _ = [on(Member, start_legacy, [filename:join(Dir, Node)]) || {_, Node} = Member <- Members],
    _ = [on(Member, supervise, [handled, First]) || Member <- Members],
    _ = [erpc:call(First, 'Elixir.NanoRing', add_node, [Node]) || {_, Node} <- Others],
    _ = [await(fun() -> on(Member, owners, [handled]) =:= 3 end) || Member <- Members],
    Members.

await(Fun) -> bench:await(Fun, 50, ?PATIENCE_MS).

-spec on(member(), atom(), [term()]) -> term().
on({_, Node}, Function, Args) -> erpc:call(Node, ?LOAD, Function, Args).
