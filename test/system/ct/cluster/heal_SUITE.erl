%% Members that were told of a time that no clock shows. Legacy ones keep it for ever and go by it;
%% ours mend that.
-module(heal_SUITE).

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(GHOST, 'ghost@127.0.0.1').
%% The first is the greatest that members of ours could hold once. Legacy ones hold any term.
-define(TIMES, [{9000000, 0, 0}, {1 bsl 100, 0, 0}, soon]).

all() ->
    [a_member_that_never_was_is_gone_while_the_ring_runs,
     a_removal_in_an_impossible_year_removes_nobody].

%% Two legacy members, whose ring ours join.
init_per_testcase(_Case, Config) ->
    L1 = ring_cluster:start_legacy("legacy1"),
    L2 = ring_cluster:start_legacy("legacy2", [maps:get(node, L1)]),
    await_all([L1, L2], [L1, L2]),
    [{legacy, [L1, L2]} | Config].

%% One gossip with a timestamp in the year 285,000 made a member that does not exist be up for
%% ever. del_node did not help, nor did restarts, and its children ran nowhere.
a_member_that_never_was_is_gone_while_the_ring_runs(Config) ->
    [#{node := N1} = L1, L2] = Legacy = proplists:get_value(legacy, Config),
    [tell(L1, N1, ?GHOST, add_set, Time) || Time <- ?TIMES],
    ok = in(L1, fun() -> 'Elixir.NanoRing':del_node(?GHOST) end),
    [eventually(L, fun() -> lists:member(?GHOST, ring_view:up(node())) end, true)
     || L <- Legacy],
    %% A program that took it, too, kept it in its file.
    File = in(L1, fun() -> term_to_binary('Elixir.NanoRing':all()) end),
    ok = filelib:ensure_path(ring_cluster:data_dir("cpp1")),
    ok = file:write_file(filename:join(ring_cluster:data_dir("cpp1"), "ring"), File),
    Ours = start_ours(N1),
    await_all(Legacy ++ Ours, Legacy ++ Ours),
    %% What is said of that name counts again, whoever says it.
    [begin
         ok = in(L2, fun() -> 'Elixir.NanoRing':Change(?GHOST) end),
         [eventually(L1, fun() -> lists:member(?GHOST, ring_view:all(Node)) end, IsThere)
          || #{node := Node} <- Legacy ++ Ours]
     end || {Change, IsThere} <- [{add_node, true}, {del_node, false}]].

%% The same as a removal made every member leave.
a_removal_in_an_impossible_year_removes_nobody(Config) ->
    [#{node := N1} = L1, _] = Legacy = proplists:get_value(legacy, Config),
    Ours = start_ours(N1),
    All = Legacy ++ Ours,
    await_all(All, All),
    [tell(L1, To, About, rem_set, Time)
     || Time <- ?TIMES, #{node := To} <- All, #{node := About} <- Ours],
    timer:sleep(7000),  % a member that is removed ends after 5 s
    await_all(All, All),
    %% Legacy members still see who goes.
    [Program, _] = Ours,
    ring_cluster:kill(Program),
    await_all(All -- [Program], All -- [Program]).

%% A program, and a BEAM with one beside it.
start_ours(Join) ->
    Program = ring_cluster:start_ringnode("cpp1", ["--join", atom_to_list(Join)]),
    [Program, ring_cluster:start_dropin("beam1", #{join => [Join]})].

%% That all of these count exactly Expected as members that are up.
await_all([Legacy | _] = Members, Expected) ->
    Nodes = lists:sort([Node || #{node := Node} <- Expected]),
    [eventually(Legacy, fun() -> ring_view:up(Node) end, Nodes)
     || #{node := Node} <- Members].

%% Gossip to To: About was added or removed at that time, in both sets.
tell(Legacy, To, About, Kind, Time) ->
    in(Legacy, fun() ->
        Set = #{'__struct__' => 'Elixir.LWWElemSet', add_set => 'Elixir.MapSet':new(),
                rem_set => 'Elixir.MapSet':new()},
        Told = Set#{Kind := 'Elixir.MapSet':new([{About, Time}])},
        Ring = #{'__struct__' => 'Elixir.NanoRing', node_set => Told, up_set => Told},
        gen_server:cast({'Elixir.NanoRing', To}, {reconcile, Ring, self(), make_ref()})
    end).
