%% C++ workers beside a BEAM. For bench.erl.
%%
%%   beside     calls a second to plain C++ children on one member, small and with 1 MB
%%   small      the small ones to a C node
%%   cpp_state  small changes a second to a C++ server with 9,000 orders (0.9 MB) on one member
%%   cpp_saves  synced saves a second of C++ servers on three members under `quorum'
%%   faults     what BENCH_FAULTS (1000) segmentation faults, five a second, do to the Elixir
%%              servers and children of such a ring, beside exceptions at the same rate
%%
%% BENCH_ROUNDS, BENCH_MS and EARLIER are as in bench_quorum.erl, but a turn of the first three
%% takes 500 ms by default, and no earlier release takes part in `faults'.
-module(bench_workers).

-export([rows/0]).

-import(bench_quorum, [on/3, releases/0, stop/1]).

%% A turn with exceptions only has to give a steady percentile.
-define(MOST_EXCEPTIONS, 50).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    [{"beside", fun beside/1}, {"small", fun small/1}, {"cpp_state", fun state/1},
     {"cpp_saves", fun saves/1}, {"faults", fun faults/1}].

beside(Dir) ->
    Rings = [{Name, ring(Dir, Release, 1)} || {Name, Release} <- releases()],
    [begin
         bench_cnode:supervise([Node], beside_beam, all),
         bench_cnode:start_children(Node, beside_beam, cpp_engine, lists:seq(1, 16))
     end || {_, [{_, Node}]} <- Rings],

    Rate = fun(Kind, Callers) ->
        fun() -> bench_cnode:rate(bench_cnode:by_id(beside_beam), Kind, Callers) end
    end,
    bench_quorum:compare(
      "calls a second beside a BEAM",
      ["small, 1 caller", "small, 16 callers", "1 MB binary"], Rings,
      fun([{_, Node}]) ->
          [erpc:call(Node, Run) || Run <- [Rate(small, 1), Rate(small, 16), Rate(binary, 1)]]
      end),
    [stop(Members) || {_, Members} <- Rings].

small(Dir) ->
    Start = fun(Release) ->
        [{_, Node}] = Members = bench_quorum:ring(Dir, Release, [{partitions, keep_all}], 1),
        bench_cnode:supervise([Node], on_c_node, native),
        CNode = bench_cnode:start_c_node(Dir, Node, Release),
        bench_cnode:start_children(Node, on_c_node, cpp_engine, lists:seq(1, 16)),
        {Members, CNode}
    end,
    Rings = [{Name, Start(Release)} || {Name, Release} <- releases()],

    bench_quorum:compare(
      "small calls a second to a C node", ["1 caller", "16 callers"],
      Rings, fun({[{_, Node}], _}) -> [small_calls(Node, on_c_node, N) || N <- [1, 16]] end),
    [begin bench:kill(CNode), stop(Members) end || {_, {Members, CNode}} <- Rings].

state(Dir) ->
    Fill = fun() ->
        {ok, Sup} = supervisorring_plain:start_link([{name, orders}, {on_demand, cpp_orders}]),
        unlink(Sup),
        ok = supervisorring:call(orders, 1, {fill, 9000})
    end,
    Rings = [{Name, bench_quorum:ring(Dir, Release, [{workers, [Engine]}, {cluster_size, 1}], 1)}
             || {Name, #{engine := Engine} = Release} <- releases()],
    [erpc:call(Node, Fill) || {_, [{_, Node}]} <- Rings],

    bench_quorum:compare(
      "small changes a second to a C++ state of 0.9 MB",
      ["1 caller"], Rings, fun([{_, Node}]) -> [small_calls(Node, orders, 1)] end),
    [stop(Members) || {_, Members} <- Rings].

small_calls(Node, Sup, Callers) ->
    erpc:call(Node, fun() -> bench_cnode:rate(bench_cnode:by_id(Sup), small, Callers) end).

saves(Dir) ->
    Ids = lists:seq(1, bench:scaled(1000)),
    Callers = [1, 16, 256],
    Rings = [{Name, ring(Dir, Release, 3)} || {Name, Release} <- releases()],
    _ = [on(First, each, [Ids, update]) || {_, [First | _]} <- Rings],

    bench_quorum:compare(
      "synced saves a second of C++ servers",
      lists:append([[io_lib:format("~b callers", [N]) | bench_cost:labels()] || N <- Callers]),
      Rings,
      fun(Members) ->
          lists:append([bench_quorum:rate_and_cost(Members, Ids, N, update) || N <- Callers])
      end),
    [stop(Members) || {_, Members} <- Rings].

%% The two kinds take turns, and the figures are of all turns together.
faults(Dir) ->
    [{_, Release} | _] = releases(),
    [{_, First} | _] = Members = ring(Dir, Release, 3),
    Nodes = bench_quorum:nodes_of(Members),
    [erpc:call(Node, bench_faults, supervise, []) || Node <- Nodes],
    Counters = erpc:call(First, bench_faults, start_counters, [length(Nodes)]),

    Rounds = bench_quorum:rounds(),
    Each = ceil(list_to_integer(os:getenv("BENCH_FAULTS", "1000")) / Rounds),
    Turn = fun(Request, Count) ->
        erpc:call(First, bench_faults, turn, [Counters, Request, Count])
    end,
    Turns = [[Turn(segfault, Each), Turn(crash, min(Each, ?MOST_EXCEPTIONS))]
             || _ <- lists:seq(1, Rounds)],
    Figures = [figures(Own) || Own <- bench_quorum:transpose(Turns)],

    bench_quorum:report(
      "Elixir work during five faults a second",
      ["faults", "    with another result than their own", "calls to Elixir", "    failed",
       "    median, us", "    99th percentile, us", "    longest, us", "Elixir processes reset"],
      [{"segfaults", segfault}, {"exceptions", crash}], [Figures]),
    stop(Members).

figures(Turns) ->
    Sum = fun(Key) -> lists:sum([map_get(Key, Turn) || Turn <- Turns]) end,
    Times = lists:sort(lists:append([Us || #{times_us := Us} <- Turns])),
    Percentile = fun(Share) -> lists:nth(ceil(Share * length(Times)), Times) end,
    [Sum(faults), Sum(unexpected), length(Times), Sum(failed),
     Percentile(0.5), Percentile(0.99), lists:last(Times), Sum(reset)].

%% A release loads only workers that were compiled with its own headers.
ring(Dir, #{engine := Engine} = Release, Size) ->
    Settings = [{workers, [Engine]}, {sync, true}, {cluster_size, Size}],
    bench_quorum:ring(Dir, Release, Settings, Size).
