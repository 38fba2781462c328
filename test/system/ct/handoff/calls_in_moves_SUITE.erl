%% Calls and casts by {Sup, Id} to children that move while members join and leave. Each answered
%% call is in the state once, each cast has come once and in order.
%%
%% MOVE_SECONDS=300 is the long form.
-module(calls_in_moves_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(SUP, move_sup).
-define(IDS, move_child:ids(40)).
-define(COUNTERS, 'Elixir.MySup').

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [nothing_is_lost_while_members_join_and_leave,
     nothing_is_lost_when_a_c_node_gives_its_children_to_beams,
     what_there_is_none_of_is_noproc, no_call_fails_while_children_in_cpp_move].

nothing_is_lost_while_members_join_and_leave(_Config) ->
    Seconds = list_to_integer(os:getenv("MOVE_SECONDS", "12")),
    ct:timetrap({seconds, 90 + 2 * Seconds}),
    [One, Two] = Members = dropin_kit:members(["moves1", "moves2"]),
    [{ok, _} = in(M, fun() -> move_child:start(?SUP, ?IDS) end) || M <- Members],
    await_each_once(Members),
    Client = client(Members),
    Loads = [{Node, in(Node, fun() -> move_child:load(?SUP, ?IDS, Callers, 1) end)}
             || {Node, Callers} <- [{One, 4}, {Two, 4}, {Client, 2}]],
    Until = erlang:monotonic_time(second) + Seconds,
    Moves = join_and_leave(Members, Until, 0),
    Said = [in(Node, fun() -> move_child:stop_load(Pids) end) || {Node, Pids} <- Loads],
    {Calls, Casts, Failures} = move_child:sum(Said),
    ct:pal("~b children moved, ~b calls, ~b casts; failed: ~p",
           [Moves, lists:sum(maps:values(Calls)), lists:sum(maps:values(Casts)), Failures]),
    ?assertEqual([], Failures),
    ?assert(Moves > 0),
    Counts = in(One, fun() -> move_child:tallies(?SUP, ?IDS) end),
    ?assertEqual([], [{Id, Disorder} || {Id, #{disorder := [_ | _] = Disorder}} <- Counts]),
    ?assertEqual(Calls, maps:from_list([{Id, Count} || {Id, #{count := Count}} <- Counts])),
    ?assertEqual(Casts,
                 maps:from_list([{{Caller, Id}, Seq} || {Id, #{casts := Came}} <- Counts,
                                                        {Caller, Seq} <- maps:to_list(Came)])).

%% Children in C++ that become BEAM children, by migrate/3, while they are called by {Sup, Id} and
%% by pid: a call that is open, or comes while migrate/3 runs, is answered by the new copy.
nothing_is_lost_when_a_c_node_gives_its_children_to_beams(_Config) ->
    Sup = my_sup:name(),
    [#{node := First} = One, _] = Members = dropin_kit:members(["given1", "given2"]),
    [in(M, fun() ->
         {ok, Pid} = supervisorring:start_link({local, Sup}, conflict_sup, []),
         unlink(Pid)
     end) || M <- Members],
    _ = ring_cluster:start_ringnode("given_cpp", ["--join", atom_to_list(First), "--supervisor",
                                                  lists:flatten(io_lib:format("~p=conflict_sup@~s",
                                                                              [Sup, First]))]),
    Cpp = ring_cluster:node_name("given_cpp"),
    Nodes = [Cpp | [Node || #{node := Node} <- Members]],
    There = fun() -> in(One, fun() -> length(ring_view:running(Sup, [Cpp])) end) end,
    Settled = fun() ->
        eventually(One, fun() -> ring_view:misplaced(Sup, my_sup:ids(), Nodes) end, {[], []})
    end,
    eventually(fun() -> There() > 0 end),
    Settled(),
    Client = client(Members),
    Expected = lists:foldl(fun(_Round, Before) ->
        Loads = [{Node, in(Node, fun() ->
            [spawn(fun() -> rand:seed(exsss, N), counting(Sup, How, #{}, []) end)
             || {N, How} <- lists:enumerate([id, id, {pid, Cpp}])]
        end)} || Node <- [Client | Members]],
        timer:sleep(200),
        ?assertEqual(ok, in(One, fun() -> supervisorring:drain([{node, Cpp}]) end)),
        eventually(There, 0),
        timer:sleep(200),
        Said = [in(Node, fun() -> move_child:stop_load(Pids) end) || {Node, Pids} <- Loads],
        {Done, _, Failed} = move_child:sum([{Before, #{}, []} | Said]),
        ?assertEqual([], Failed),
        ?assertEqual(Done, in(One, fun() -> counts(Sup, maps:keys(Done)) end)),
        ?assertEqual(ok, in(One, fun() -> supervisorring:undrain([{node, Cpp}]) end)),
        Settled(),
        Done
    end, #{}, [1, 2, 3]),
    ct:pal("~b calls", [lists:sum(maps:values(Expected))]),
    ?assertEqual(Expected, in(One, fun() -> counts(Sup, maps:keys(Expected)) end)).

counts(Sup, Ids) ->
    maps:from_list([{Id, supervisorring:call(Sup, Id, get)} || Id <- Ids]).

what_there_is_none_of_is_noproc(_Config) ->
    {Client, _First, _Args} = client_of_cpp(),
    in(Client, fun() ->
        Reason = fun(Sup, Id) ->
            try supervisorring:call(Sup, Id, get, 20000) catch exit:Why -> Why end
        end,
        ?assertEqual({noproc, {supervisorring, call, [?COUNTERS, nobody, get, 20000]}},
                     Reason(?COUNTERS, nobody)),
        ?assertEqual({noproc, {supervisorring, call, [no_sup, c1, get, 20000]}},
                     Reason(no_sup, c1)),
        ok = supervisorring:terminate_child(?COUNTERS, c1),
        ?assertMatch({noproc, _}, Reason(?COUNTERS, c1)),
        {ok, _} = supervisorring:restart_child(?COUNTERS, c1),
        ?assertEqual(0, supervisorring:call(?COUNTERS, c1, get)),
        ok = supervisorring:cast(?COUNTERS, c1, anything)
    end).

%% A second member joins and leaves again and again.
no_call_fails_while_children_in_cpp_move(_Config) ->
    {Client, First, Args} = client_of_cpp(),
    Callers = in(Client, fun() ->
        [spawn(fun() -> rand:seed(exsss, N), counting(?COUNTERS, id, #{}, []) end)
         || N <- lists:seq(1, 8)]
    end),
    Nodes = fun() ->
        lists:usort([node(supervisorring:whereis_name({?COUNTERS, Id})) || Id <- my_sup:ids()])
    end,
    [begin
         #{node := Second} = Program = ring_cluster:start_ringnode("call2", Args),
         eventually(Client, Nodes, lists:sort([First, Second])),
         {0, _} = ring_cluster:command(Second, ["leave"]),
         ring_cluster:await_exit(Program)
     end || _ <- [1, 2, 3]],
    {Counts, _, Failed} = in(Client, fun() -> move_child:stop_load(Callers) end),
    ct:pal("answered: ~p", [Counts]),
    ?assertEqual([], Failed),
    ?assertEqual(Counts, in(Client, fun() -> counts(?COUNTERS, my_sup:ids()) end)).

%% A client, the C++ node that it asks, and what another is started with that joins.
client_of_cpp() ->
    First = ring_cluster:node_name("call1"),
    #{node := Dev} = Client = ring_cluster:start_client("call_client", [First]),
    Sup = my_sup:arguments(Dev),
    _ = ring_cluster:start_ringnode("call1", Sup),
    eventually(Client, fun() -> maps:values(counts(?COUNTERS, my_sup:ids())) end,
               [0 || _ <- my_sup:ids()]),
    {Client, First, ["--join", atom_to_list(First) | Sup]}.

%% By pid: a copy that has gone is looked for again; a call that was taken by a copy that goes is
%% answered all the same.
counting(Sup, How, Counts, Failed) ->
    receive
        {stop, From} -> From ! {self(), {Counts, #{}, Failed}}
    after 1 ->
        Id = lists:nth(rand:uniform(12), my_sup:ids()),
        try increment(Sup, Id, How) of
            _ -> counting(Sup, How, maps:update_with(Id, fun(N) -> N + 1 end, 1, Counts), Failed)
        catch
            exit:{noproc, _} when How =/= id -> counting(Sup, How, Counts, Failed);
            exit:{{shutdown, {moved, _}}, _} when How =/= id -> counting(Sup, How, Counts, Failed);
            Class:Reason -> counting(Sup, How, Counts, [{Id, How, Class, Reason} | Failed])
        end
    end.

increment(Sup, Id, id) ->
    supervisorring:call(Sup, Id, increment, 20000);
increment(Sup, Id, {pid, Node}) ->
    case supervisorring:whereis_name({Sup, Id}) of
        Pid when is_pid(Pid), node(Pid) =:= Node -> gen_server:call(Pid, increment, 20000);
        _ -> exit({noproc, Id})
    end.

client(Members) ->
    ring_cluster:start_client("moves_client", [Node || #{node := Node} <- Members]).

%% A third member comes and goes; how many children moved. It halts as soon as it has left.
join_and_leave([#{node := First} | _] = Members, Until, Moved) ->
    case erlang:monotonic_time(second) >= Until andalso Moved > 0 of
        true ->
            Moved;
        false ->
            file:del_dir_r(ring_cluster:data_dir("moves3")),
            Third = ring_cluster:start_dropin("moves3", #{join => [First]}),
            eventually(Third, fun ring_cluster:is_ready/0, true),
            {ok, _} = in(Third, fun() -> move_child:start(?SUP, ?IDS) end),
            dropin_kit:await_up([Third | Members]),
            await_each_once([Third | Members]),
            Here = in(Third, fun() -> length(ring_view:running(?SUP, [node()])) end),
            ok = in(Third, fun() -> supervisorring:leave() end),
            ring_cluster:stop_beam(Third),
            await_each_once(Members),
            join_and_leave(Members, Until, Moved + 2 * Here)
    end.

await_each_once([Asked | _] = Members) ->
    Nodes = [Node || #{node := Node} <- Members],
    eventually(Asked, fun() -> ring_view:misplaced(?SUP, ?IDS, Nodes) end, {[], []}).
