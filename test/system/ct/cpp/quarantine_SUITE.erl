%% C++ children that kill their node, block or crash again and again.
-module(quarantine_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, workers).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [the_crash_line_names_the_child, a_first_start_kills_one_node,
     a_first_start_kills_one_node_with_postgres, an_established_child_kills_two,
     a_static_child_kills_one, a_child_beside_a_beam_is_quarantined,
     the_disk_tells_what_the_store_has_missed, an_unblamed_death_quarantines_nobody,
     operators_act_while_no_member_can_own, a_c_node_calls_a_child_in_backoff,
     blocked_children_hold_up_nobody].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/faulty_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

the_crash_line_names_the_child(Config) ->
    Beam = beam(#{}, []),
    [begin
         [Node] = c_nodes(Config, Beam, ["x"], []),
         {ok, _} = add(Beam, How, fine),
         %% A child whose calls are quick runs on the node's own thread.
         [ok = call(Beam, How, fine) || _ <- lists:seq(1, Calls)],
         ?assertMatch({exit, {cpp_fault, _}}, call(Beam, How, {logged, How})),
         ?assertEqual(128 + Number, ring_cluster:await_exit(Node)),
         Pattern = ["last words\n.*", Signal, " in the code of the C\\+\\+ child faulty_worker ",
                    "\\(class .*Faulty\\), in handle_call, as child ", atom_to_list(How),
                    " of workers"],
         ?assertMatch({match, _}, re:run(ring_cluster:log(Node), Pattern))
     end || {How, Signal, Number, Calls} <- [{segv, "SIGSEGV", 11, 0}, {abort, "SIGABRT", 6, 50},
                                             {stack, "SIGSEGV", 11, 50}]].

a_first_start_kills_one_node(Config) -> first_start_kills_one(Config, #{}, []).

a_first_start_kills_one_node_with_postgres(Config) ->
    Url = postgres_kit:url(postgres_kit:start("database")),
    %% For so long after the server's start, a dead node keeps its claims against a deletion.
    timer:sleep(5000),
    first_start_kills_one(Config, #{store => Url}, ["--store", Url]).

first_start_kills_one(Config, Env, Args) ->
    Beam = beam(Env, []),
    Nodes = c_nodes(Config, Beam, ["x", "y"], Args),
    ?assertMatch({error, {{quarantined, <<"SIGSEGV in init on ", _/binary>>}, _}},
                 add(Beam, bad, segv)),
    eventually(fun() -> length(dead(Nodes)) end, 1),
    [#{name := Dead}] = dead(Nodes),
    Back = start(Config, Dead, Args),
    server_kit:await_owners(Beam, ?SUP, ["x", "y"]),
    ?assertMatch({exit, {quarantined, _}}, call(Beam, bad, fine)),
    ?assertMatch({error, _}, add(Beam, bad, fine)),
    ?assertEqual(ok, ask(Beam, delete_child, [bad])),
    ?assertMatch({ok, _}, add(Beam, bad, fine)),
    ?assertMatch([_], dead([Back | Nodes])).

an_established_child_kills_two(Config) ->
    Beam = beam(#{}, []),
    Nodes = c_nodes(Config, Beam, ["x", "y", "z"], []),
    File = quarantine(Config, Beam),
    eventually(fun() -> length(dead(Nodes)) end, 2),
    [#{node := Survivor}] = Nodes -- dead(Nodes),
    eventually(fun() -> listed(Beam, bad) end, [restarting]),
    ?assertNotEqual(nomatch, string:find(ring_cluster:status(Survivor), "bad: QUARANTINED: SIG")),
    ok = file:delete(File),
    ?assertMatch({0, _}, ring_cluster:command(Survivor, ["restart", "workers", "bad"])),
    ?assertEqual(ok, call(Beam, bad, fine)).

a_static_child_kills_one(Config) ->
    Beam = beam(#{}, [{children, [spec(bad, segv)]}]),
    First = start(Config, "x", []),
    ?assertEqual(139, ring_cluster:await_exit(First)),
    Nodes = c_nodes(Config, Beam, ["x", "y"], []),
    eventually(fun() -> listed(Beam, bad) end, [restarting]),
    ?assertMatch({exit, {quarantined, _}}, call(Beam, bad, fine)),
    ?assertEqual([], dead(Nodes)).

a_child_beside_a_beam_is_quarantined(Config) ->
    Beam = beam(#{workers => [proplists:get_value(workers, Config)]}, [{members, all}]),
    {ok, Sibling} = ask(Beam, start_child, [failing_child:spec(sibling)]),
    ?assertMatch({error, {{quarantined, _}, _}}, add(Beam, first, segv)),
    _ = quarantine(Config, Beam),
    ?assertEqual(Sibling, call(Beam, sibling, pid)),
    Lines = dropin_kit:lines(Beam, "as child bad of workers: the worker process ends"),
    ?assertMatch([_InCall, _, _], Lines).

%% The node has no quorum when its child faults, so the store acknowledges nothing.
the_disk_tells_what_the_store_has_missed(Config) ->
    Args = ["--partitions", "quorum"],
    Gate = filename:join(proplists:get_value(priv_dir, Config), "no_quorum"),
    Options = [{children, [spec(bad, [{await_file, Gate}, segv])]}],
    First = beam(#{partitions => quorum}, Options),
    [#{node := Name} = Node] = c_nodes(Config, First, ["x"], Args),
    Here = fun() -> maps:get(here, dropin_kit:ask(Name, explain, [?SUP, bad])) end,
    eventually(First, Here, starting),
    eventually(First, fun() -> length(maps:get(voters, supervisorring:status())) end, 2),
    ring_cluster:stop_beam(First),
    ok = file:write_file(Gate, <<>>),
    ?assertEqual(139, ring_cluster:await_exit(Node)),
    Crash = filename:join(ring_cluster:data_dir("x"), "crash"),
    ?assert(filelib:is_regular(Crash)),
    [ok = file:delete(File) || File <- filelib:wildcard(ring_cluster:data_dir("x") ++ "/*.db*")],
    Beam = beam(#{partitions => quorum}, Options),
    [Back] = c_nodes(Config, Beam, ["x"], Args),
    eventually(fun() -> filelib:is_regular(Crash) end, false),
    ?assertMatch({exit, {quarantined, _}}, call(Beam, bad, fine)),
    ?assertEqual([], dead([Back])).

an_unblamed_death_quarantines_nobody(Config) ->
    Beam = beam(#{}, []),
    _ = c_nodes(Config, Beam, ["x"], []),
    {ok, _} = add(Beam, innocent, fine),
    {exit, _} = call(Beam, innocent, kill),
    [begin
         [Node] = c_nodes(Config, Beam, ["x"], []),
         eventually(fun() -> call(Beam, innocent, fine) end, ok),
         {exit, timeout} = call(Beam, innocent, {sleep, 10000}, 100),
         ring_cluster:signal(Node, Signal),
         ring_cluster:await_exit(Node)
     end || Signal <- ["ABRT", "SEGV"]],
    _ = c_nodes(Config, Beam, ["x"], []),
    eventually(fun() -> call(Beam, innocent, fine) end, ok).

operators_act_while_no_member_can_own(Config) ->
    %% A founded cluster would stop altogether with two of its three voters.
    #{node := Node} = Beam = beam(#{partitions => keep_all}, []),
    _ = c_nodes(Config, Beam, ["x", "y"], []),
    [{ok, _} = add(Beam, Id, fine) || Id <- [kept, deleted]],
    File = break(Config, Beam),
    eventually(fun() -> [listed(Beam, Id) || Id <- [bad, kept, deleted]] end,
               [[restarting], [restarting], [restarting]]),
    eventually(fun() -> string:find(ring_cluster:status(Node), "bad: QUARANTINED") =/= nomatch end,
               true),
    {_, Explained} = ring_cluster:command(Node, ["explain", "workers", "bad"]),
    ?assertNotEqual(nomatch, string:find(Explained, "quarantined")),
    ?assertEqual({error, restarting}, ask(Beam, delete_child, [kept])),
    ?assertMatch({0, _}, ring_cluster:command(Node, ["delete", "workers", "deleted"])),
    ok = file:delete(File),
    ?assertEqual({ok, undefined}, ask(Beam, restart_child, [bad])),
    _ = c_nodes(Config, Beam, ["x"], []),
    [eventually(fun() -> call(Beam, Id, fine) end, ok) || Id <- [bad, kept]],
    ?assertEqual([], listed(Beam, deleted)).

a_c_node_calls_a_child_in_backoff(Config) ->
    Beam = beam(#{}, [{on_crash_loop, backoff}]),
    Nodes = c_nodes(Config, Beam, ["x", "y"], []),
    {ok, _} = add(Beam, bad, fine),
    Args = [?SUP, bad, crash, 500],
    [eventually(Beam, fun() -> catch dropin_kit:ask(Node, call, Args) end,
                {'EXIT', {exception, {{backoff, bad_row}, {supervisorring, call, Args}}}})
     || #{node := Node} <- Nodes].

blocked_children_hold_up_nobody(Config) ->
    Beam = beam(#{}, []),
    [#{node := Name} = Node] = c_nodes(Config, Beam, ["x"], ["--threads", "1"]),
    Blocked = lists:seq(1, 64),
    [{ok, _} = add(Beam, Id, fine) || Id <- [idle | Blocked]],
    in(Beam, fun() ->
        [gen_server:send_request(supervisorring:whereis(?SUP, Id), {sleep, 600000})
         || Id <- Blocked]
    end),
    ?assertEqual(ok, call(Beam, idle, fine)),
    Stuck = fun() ->
        #{stuck := All} = erpc:call(Name, supervisorring, status, []),
        lists:sort([Id || #{id := Id, supervisor := ?SUP, callback := <<"handle_call">>} <- All])
    end,
    eventually(Beam, Stuck, Blocked),
    eventually(fun() -> string:find(ring_cluster:log(Node), "handle_call, as child 64 of workers")
                            =/= nomatch end, true).

%% Helpers

%% A member that defines the supervisor, and by default owns none of its children.
beam(Env, Options) ->
    [Beam] = dropin_kit:members(["beam"], Env),
    server_kit:supervise(Beam, [{name, ?SUP}, {members, native} | Options]),
    Beam.

c_nodes(Config, Beam, Names, Args) ->
    Nodes = [start(Config, Name, Args) || Name <- Names],
    server_kit:await_owners(Beam, ?SUP, Names),
    Nodes.

start(Config, Name, Args) -> server_kit:c_node(Name, ["beam"], [?SUP], Args, Config).

dead(Nodes) -> [Node || Node <- Nodes, is_integer(ring_cluster:exit_status(Node))].

spec(Id, How) -> #{id => Id, start => {faulty_worker, start_link, [How]}}.
add(Beam, Id, How) -> ask(Beam, start_child, [spec(Id, How)]).

%% Adds the child `bad', which faults in a call and then in each load_state while the file exists.
break(Config, Beam) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "poison"),
    Poison = {if_file, File, segv},
    {ok, _} = add(Beam, bad, fine),
    Poison = call(Beam, bad, {keep, Poison}),
    ok = file:write_file(File, <<>>),
    {exit, _} = call(Beam, bad, abort),
    File.

quarantine(Config, Beam) ->
    File = break(Config, Beam),
    Reason = fun() -> catch element(1, element(2, call(Beam, bad, fine))) end,
    eventually(Reason, quarantined),
    File.

ask(Beam, Function, Args) ->
    in(Beam, fun() -> apply(supervisorring, Function, [?SUP | Args]) end).

call(Beam, Id, Request) -> call(Beam, Id, Request, 5000).

call(Beam, Id, Request, Timeout) ->
    in(Beam, fun() ->
        try supervisorring:call(?SUP, Id, Request, Timeout)
        catch exit:{Reason, {supervisorring, call, _}} -> {exit, Reason}
        end
    end).

listed(Beam, Id) -> [Pid || {Of, Pid, _, _} <- ask(Beam, which_children, []), Of =:= Id].
