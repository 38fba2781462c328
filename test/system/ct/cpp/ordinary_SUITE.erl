%% Workers that do what any C++ program does, and workers that start slowly.
-module(ordinary_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, in/3, node_name/1]).
-import(scripted_kit, [await_notes/2]).
-import(eventually, [eventually/2]).

%% It is longer than any timeout of a handoff.
-define(SLOW_MS, 33000).

suite() -> [{timetrap, {seconds, 240}}].

all() -> [a_worker_uses_its_process_freely, slow_starts_fail_no_call,
          slow_starts_fail_no_call_with_postgres, thread_sanitizer_reports_only_a_real_race].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/ordinary_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

a_worker_uses_its_process_freely(Config) ->
    Env = #{workers => [proplists:get_value(workers, Config)], data_dir => "relative",
            http => "127.0.0.1:0"},
    [Beam] = dropin_kit:members(["a"], Env),
    [server_kit:supervise(Beam, [{name, Sup}, {on_demand, guest}, {members, Sup}])
     || Sup <- [beam, native]],
    Node = server_kit:c_node("x", ["a"], [native], ["--http", "127.0.0.1:0"], Config),
    server_kit:await_owners(Beam, native, ["x"]),
    Empty = filename:join(proplists:get_value(priv_dir, Config), <<"elsewhere">>),
    ok = file:make_dir(Empty),
    [in(Beam, fun() ->
        Call = fun(Request) -> supervisorring:call(Sup, 1, Request, 30000) end,
        Program = Call(print),
        [?assertEqual(-1, Call(read_input)) || Sup =:= beam],
        ?assertEqual(<<"the worker's">>, Call(sqlite)),
        ?assertEqual({0, <<"0\n1\n2\n">>}, Call({shell, <<"ls /proc/$$/fd; true">>})),
        ?assertEqual([{13, <<>>}, {15, <<>>}],
                     [Call({shell, Kill}) || Kill <- [<<"kill -PIPE $$">>, <<"kill $$">>]]),
        ?assertEqual([0, 15], [Call({fork_until, Signal}) || Signal <- [0, 15]]),
        ?assertEqual(1, Call({settle_in, Empty})),
        ?assertEqual(Program, Call(print))
     end) || Sup <- [beam, native]],
    %% The leave makes the BEAM's program write its files again.
    ring_cluster:signal(Node, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(Node)),
    ok = in(Beam, fun() -> application:stop(supervisorring) end),
    ?assertEqual({ok, []}, file:list_dir(Empty)).

thread_sanitizer_reports_only_a_real_race(_Config) ->
    Workers = cpp_workers:compile("test/system/ct/workers/ordinary_worker.cpp",
                                  ["-fsanitize=thread"]),
    [_, Variables] = runbook_kit:blocks("cpp/debugging-cpp.md", "Sanitizers"),
    [#{node := Node} = Beam] = dropin_kit:members(["a"]),
    server_kit:supervise(Beam, [{name, guests}, {on_demand, guest}, {members, native}]),
    Program = ring_cluster:run("x", "/bin/sh",
                               ["-c", Variables ++ " exec \"$@\"", "sh", ring_cluster:executable()]
                               ++ ring_cluster:run_args("x")
                               ++ ["--workers", Workers, "--supervisor", "guests",
                                   "--join", atom_to_list(Node)]),
    server_kit:await_owners(Beam, guests, ["x"]),
    Call = fun(Id, Request) -> supervisorring:call(guests, Id, Request, 30000) end,
    Count = fun(Id) -> lists:last([Call(Id, {count_in_threads, 1}) || _ <- lists:seq(1, 50)]) end,
    ?assertEqual([50], lists:usort(in(Beam, fun() -> server_kit:in_parallel(8, Count) end))),
    Reports = fun() -> string:find(ring_cluster:log(Program), "ThreadSanitizer") end,
    ?assertEqual(nomatch, Reports()),
    Race = fun() -> Call(1, {count_in_threads, 4}) end,
    eventually(fun() -> in(Beam, Race), Reports() =/= nomatch end, true).

slow_starts_fail_no_call(Config) -> slow_starts(#{}, [], Config).

slow_starts_fail_no_call_with_postgres(Config) ->
    Url = postgres_kit:url(postgres_kit:start("database")),
    slow_starts(#{store => Url}, ["--store", Url], Config).

%% Draining the BEAM a and the C node x moves workers between all kinds of members at once.
slow_starts(Env, Flags, Config) ->
    Workers = #{workers => [proplists:get_value(workers, Config)]},
    [_, Beam] = Beams = dropin_kit:members(["a", "b"], maps:merge(Env, Workers)),
    Routes = [{scripted_server, "a", "b"} |
              [{Kind, From, To} || Kind <- [child, index, cache], From <- ["a", "x"],
                                   To <- ["b", "y"]]],
    [server_kit:supervise(Each, [{name, sup(Route)}, {members, [node_name(From), node_name(To)]}
                                 | [{on_demand, Kind} || Kind =/= child]])
     || {Kind, From, To} = Route <- Routes, Each <- Beams],
    [server_kit:c_node(Name, ["a"], lists:map(fun sup/1, tl(Routes)), Flags, Config)
     || Name <- ["x", "y"]],
    [server_kit:await_owners(Beam, sup(Route), [From, To]) || {_, From, To} = Route <- Routes],
    Cases = [{Route, Way} || {Kind, _, _} = Route <- Routes, Way <- ways(Kind)],
    Dir = proplists:get_value(priv_dir, Config),
    Started = each(Beam, Cases, fun({Route, Way}) -> {Route, Way, start(Route, Way, Dir)} end),
    [{0, _} = ring_cluster:command(node_name(Name), ["drain"]) || Name <- ["a", "x"]],
    each(Beam, Started, fun({Route, Way, {Id, Path}}) ->
        await_notes(Path, 2),
        follow(Route, Way, Id, Path)
    end).

ways(Kind) when Kind =:= child; Kind =:= index ->
    [{How, Writes} || How <- [blocks, awaits, saves], Writes <- [0, 1]];
ways(_Kind) ->
    [{activates, 0}].

sup({Kind, From, To}) -> list_to_atom(lists:concat([Kind, "_", From, To])).

each(Beam, Cases, Fun) ->
    Try = fun(Case) ->
        try Fun(Case) catch _:Reason -> {failed, Case, Reason} end
    end,
    Results = in(Beam, fun() ->
        server_kit:in_parallel(length(Cases), fun(N) -> Try(lists:nth(N, Cases)) end)
    end, 150000),
    ?assertEqual([], [Failure || {failed, _, _} = Failure <- Results]),
    Results.

start({Kind, From, _} = Route, {How, _} = Way, Dir) ->
    Path = filename:join(Dir, binary:encode_hex(rand:bytes(8))),
    Id = case Kind of
             scripted_server -> {sup(Route), {activate, <<Path/binary, ".script">>}};
             _ -> {How, Path}
         end,
    case supervisorring:find(sup(Route), Id) =:= node_name(From) of
        true ->
            Spec = #{id => Id, start => {index, start_link, [Id]}},
            [{ok, _} = supervisorring:start_child(sup(Route), Spec) || Kind =:= child],
            script(Path, []),
            1 = grow(Route, Id),
            script(Path, [{sleep, ?SLOW_MS}]),
            scripted_kit:set(<<Path/binary, ".closed">>),
            {Id, Path};
        false ->
            start(Route, Way, Dir)
    end.

script(Path, Steps) ->
    ok = file:write_file(<<Path/binary, ".script">>, term_to_binary([{note, Path} | Steps])).

grow({scripted_server, _, _} = Route, Id) -> call(Route, Id, {run, [{add, 1}]});
grow(Route, Id) -> call(Route, Id, grow).

call(Route, Id, Request) -> supervisorring:call(sup(Route), Id, Request, 90000).

follow({Kind, _, To} = Route, {activates, _}, Id, Path) ->
    {ok, _} = timer:apply_after(?SLOW_MS, file, delete, [<<Path/binary, ".closed">>]),
    ?assertEqual(2, grow(Route, Id)),
    [?assertNot(filelib:is_file(<<Path/binary, ".closed">>)) || Kind =:= cache],
    %% The old instance on a C node has forwarded that call, and may not have ended yet.
    eventually(fun() -> node(supervisorring:whereis(sup(Route), Id)) end, node_name(To)),
    ?assertEqual(2, filelib:file_size(Path));
follow({Kind, From, To} = Route, {How, Writes}, Id, Path) ->
    timer:sleep(?SLOW_MS),
    ?assertEqual(node_name(From), element(1, call(Route, Id, look))),
    [2 = grow(Route, Id) || Writes =:= 1],
    ok = file:delete(<<Path/binary, ".closed">>),
    Size = 1 + Writes,
    {BuiltFor, Starts} = case How of blocks -> {-1, 2}; _ -> {Size, 2 + Writes} end,
    Look = fun() -> catch call(Route, Id, look) end,
    eventually(fun() -> call(Route, Id, look) end, {node_name(To), Size, BuiltFor}),
    ?assertEqual(Starts, filelib:file_size(Path)),
    %% No early checkpoint has replaced the later state.
    [begin
         server_kit:kill(sup(Route), Id),
         eventually(Look, {node_name(To), Size, BuiltFor})
     end || Kind =:= index orelse How =:= saves].
