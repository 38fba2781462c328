%% The cost of an operation depends on what has changed, and not on the size of a server.
%% paged_rows_test.cpp counts the rows of each step.
%%
%% VOLUME=limits fills each limit on rows and timers. VOLUME=table prints the cost of each
%% operation instead, as medians of BENCH_ROUNDS rounds.
-module(volume_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

-define(MS, 120000).

suite() -> [{timetrap, {minutes, case os:getenv("VOLUME") of false -> 2; _ -> 120 end}}].

all() ->
    case os:getenv("VOLUME") of
        "table" -> [table];
        _ -> [{group, embedded}, {group, postgres}]
    end.

groups() ->
    Cases = [no_operation_takes_a_whole_server_into_memory, a_killed_restore_leaves_the_old_rows,
             a_rolling_upgrade_keeps_the_rows, listing_ids_reads_no_states],
    [{embedded, Cases}, {postgres, Cases}].

init_per_group(embedded, Config) -> Config;
init_per_group(postgres, Config) -> [{postgres, true} | Config].

end_per_group(_Store, _Config) -> ok.

no_operation_takes_a_whole_server_into_memory(Config) ->
    [{restart, Restart} | _] = Costs = volume_kit:run(rooms(), env(Config)),
    ct:pal("~p", [Costs]),
    ?assertMatch(#{received_kb := Kb} when Kb < 500, Restart),
    ?assertEqual([], [Cost || {_, #{more_mb := Mb}} = Cost <- Costs, Mb > 45]).

a_killed_restore_leaves_the_old_rows(Config) ->
    [A] = volume_kit:ring(["a"], (env(Config))#{cluster_size => 1}),
    volume_kit:fill(A, [{1, 5000, 100}]),
    [{large, Head} | Pieces] = in(A, fun() ->
        {ok, Cursor} = supervisorring:store({snapshot, rooms, 1}),
        pieces(Cursor)
    end),
    ?assertEqual([], [Rows || {rows, Rows, _, _} <- Pieces, length(Rows) > 1024]),
    volume_kit:fill(A, [{1, 1, 100}]),

    Import = fun(Some) -> [supervisorring:store({import_rows, 7, Piece}) || Piece <- Some] end,
    Begin = fun() -> ok = supervisorring:store({begin_import, 7, Head, true}) end,
    Lines = fun() -> supervisorring:call(rooms, 1, check, ?MS) end,
    in(A, fun() ->
        Begin(),
        [ok] = lists:usort(Import(lists:droplast(Pieces))),
        "" = os:cmd("kill -KILL " ++ ring_cluster:program_pid()),
        eventually(fun() -> maps:with([generation, ready], supervisorring_port:program()) end,
                   #{generation => 2, ready => true}),
        ?assertEqual(5001, Lines()),
        ?assertMatch([{error, _}], Import([lists:last(Pieces)])),

        Begin(),
        [ok] = lists:usort(Import(Pieces)),
        eventually(Lines, 5000)
    end).

pieces({done, _Epoch}) -> [];
pieces(Cursor) ->
    {ok, Page, Next, _, _} = supervisorring:store({export_pieces, Cursor}),
    Page ++ pieces(Next).

%% Each release also restores what the other has backed up, with the command of either.
a_rolling_upgrade_keeps_the_rows(Config) ->
    release_kit:with_last(fun(Root) ->
        Env = (env(Config))#{join => connected, partitions => quorum, cluster_size => 3},
        Boot = fun(Name, Earlier) -> Earlier ++ [release_kit:boot(Root, Name, Earlier, Env)] end,
        [OldA, OldB, OldC] = Old = lists:foldl(Boot, [], ["a", "b", "c"]),
        server_kit:in_parallel(3, fun(N) -> volume_kit:supervise(lists:nth(N, Old)) end),
        Rooms = [hd(rooms()), {binary:copy(<<"long">>, 100), 2000, 8}],
        volume_kit:fill(OldA, Rooms),

        Upgrade = fun(Name, Member, Other) ->
            voters_kit:stop(Member),
            volume_kit:fill(Other, [{Id, 1, 8} || {Id, _, _} <- Rooms]),
            volume_kit:start(Name, Other, Env)
        end,
        A = Upgrade("a", OldA, OldB),
        File = store_kit:file(Config, "mixed.backup"),
        volume_kit:ringnode(Root ++ "/priv/ringnode", A, ["backup", File]),
        volume_kit:ringnode(A, ["restore", "--overwrite", File]),
        volume_kit:ringnode(OldB, ["backup", File]),
        volume_kit:ringnode(OldB, ["restore", "--overwrite", File]),

        C = Upgrade("c", OldC, Upgrade("b", OldB, A)),
        volume_kit:check(C, [{Id, Rows + 3, Bytes} || {Id, Rows, Bytes} <- Rooms])
    end).

%% The states of the even ids are spliced. That of a deleted server is as large as any.
listing_ids_reads_no_states(Config) ->
    [A] = volume_kit:ring(["a"], (env(Config))#{cluster_size => 1}),
    server_kit:supervise(A, [{name, large}, {on_demand, ?MODULE}]),
    in(A, fun() ->
        Ids = lists:seq(1, 100),
        [supervisorring:call(large, Id, save) || Id <- Ids, _ <- lists:seq(0, 2 * (1 - Id rem 2))],
        [supervisorring:call(large, Id, delete, [{idempotency_key, k}]) || Id <- [1, 2]],

        Before = bytes_read(Config),
        Listed = 'Elixir.Enum':sort('Elixir.Supervisorring':stored_ids(large)),
        ?assertMatch(Bytes when Bytes < 8000000, bytes_read(Config) - Before),
        ?assertEqual(Ids -- [1, 2], Listed)
    end).

bytes_read(Config) ->
    Program = ring_cluster:program_pid(),
    Command = case proplists:get_bool(postgres, Config) of
                  true -> ["ss -tinpO | grep pid=", Program, ", | grep -o 'bytes_received:[0-9]*'"];
                  false -> ["grep rchar /proc/", Program, "/io"]
              end,
    {match, Counts} = re:run(os:cmd(Command), "[0-9]+", [global, {capture, all, list}]),
    lists:sum([list_to_integer(Count) || [Count] <- Counts]).

init(Id) -> {ok, {Id, 0, element(1, rand:bytes_s(400000, rand:seed_s(exsss, 1)))}}.

handle_call(save, _From, {Id, Saves, Ballast}) -> {reply, ok, {Id, Saves + 1, Ballast}};
handle_call(delete, _From, {Id, _, _} = State) ->
    {reply, supervisorring:remove_child(large, Id), State}.

%% The table

table(_Config) ->
    Shapes = [{20, 100000}, {20, 10000}, {20, 100}, {20000, 100}],
    Rounds = lists:seq(1, list_to_integer(os:getenv("BENCH_ROUNDS", "5"))),
    Runs = [{Shape, costs_of(Shape)} || _ <- Rounds, Shape <- Shapes],
    Median = fun(Shape, Operation, Figure) ->
        All = [maps:get(Figure, proplists:get_value(Operation, Costs))
               || Costs <- proplists:get_all_values(Shape, Runs)],
        lists:nth((length(All) + 1) div 2, lists:sort(All))
    end,
    [{_, First} | _] = Runs,
    ct:pal("{servers, rows}: ~w~n~s",
           [Shapes, [io_lib:format("~-16s~-8s~8b~8b~8b~8b~n",
                                   [Figure, Name | [Median(Each, Name, Figure) || Each <- Shapes]])
                     || Figure <- [received_kb, ms, longest_call_ms, peak_mb],
                        {Name, _} <- First]]).

costs_of({Servers, Rows}) ->
    Mark = ring_cluster:mark(),
    try volume_kit:run([{Id, Rows, 100} || Id <- lists:seq(1, Servers)], #{})
    after ring_cluster:stop_since(Mark)
    end.

%% Helpers

%% The calls that go on meanwhile need some room.
rooms() ->
    case os:getenv("VOLUME") of
        "limits" -> [{many, 195000, 200}, {large, 49, 1000000}, {{timers, 20000}, 1, 8}];
        false -> [{many, 40000, 200}, {large, 6, 1000000}, {{timers, 2000}, 1, 8}]
    end.

env(Config) ->
    maps:from_list([{store, postgres_kit:url(postgres_kit:start("database"))}
                    || proplists:get_bool(postgres, Config)]).
