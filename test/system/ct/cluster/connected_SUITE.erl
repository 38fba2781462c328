%% Nodes that something else connects, as libcluster does.
-module(connected_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).
-import(connected_kit, [add/2]).

-define(IDS, lists:seq(1, 20)).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [rings_unite_when_their_nodes_connect, a_new_node_starts_no_second_instance,
     other_nodes_are_left_alone, a_lone_node_founds_no_quorum, a_stranger_gets_a_warning,
     a_node_that_does_not_join_gets_a_warning, a_distributed_supervisor_joins_by_itself,
     nodes_share_a_project_folder].

rings_unite_when_their_nodes_connect(_Config) ->
    [A, B, C] = Members = [member(Name, #{}) || Name <- ["a", "b", "c"]],
    add(A, lists:seq(1, 10)),
    add(B, lists:seq(11, 20)),
    connect(A, B),
    connect(C, B),
    dropin_kit:await_up(Members),
    eventually(C, fun holders/0, names(Members)),
    ?assertEqual(?IDS, counts(C)).

a_new_node_starts_no_second_instance(_Config) ->
    Options = [{children, [count_child:spec(Id) || Id <- ?IDS]}],
    A = member("a", #{}, Options),
    in(A, fun() -> [supervisorring:call(counters, Id, {add, Id}) || Id <- ?IDS] end),
    #{node := Node} = A,
    B = ring_cluster:start_dropin("b", #{join => <<"connected">>}),
    in(B, fun() ->
        {ok, _} = timer:apply_after(100, net_kernel, connect_node, [Node]),
        count_child:supervise(Options)
    end),
    eventually(B, fun holders/0, names([A, B])),
    ?assertEqual(?IDS, counts(B)),
    ?assertEqual([], dropin_kit:lines(B, "it is alone")).

other_nodes_are_left_alone(_Config) ->
    [A, B] = [member(Name, #{}) || Name <- ["a", "b"]],
    Hidden = ring_cluster:start_dropin("hidden", #{join => connected}, ["-hidden"]),
    in(Hidden, fun() -> count_child:supervise([]) end),
    Others = [ring_cluster:start_beam("shell"), ring_cluster:start_client("client", names([A])),
              Hidden],
    [connect(Other, A) || Other <- Others ++ [B]],
    dropin_kit:await_up([A, B]),
    timer:sleep(2500),
    ?assertEqual(names([A, B]), in(A, fun supervisorring_ring:nodes/0)),
    ?assertEqual(names([Hidden]), in(Hidden, fun supervisorring_ring:nodes/0)).

a_lone_node_founds_no_quorum(_Config) ->
    Options = [{children, [count_child:spec(Id) || Id <- ?IDS]}],
    Env = #{join => connected, partitions => quorum, cluster_size => 3},
    [A, B, C] = Members = [ring_cluster:start_dropin(Name, Env) || Name <- ["a", "b", "c"]],
    [in(Each, fun() -> spawn(count_child, supervise, [Options]) end) || Each <- Members],
    timer:sleep(2500),
    [?assertEqual([], in(Each, fun() -> supervisor:which_children(counters) end))
     || Each <- [A, B, C]],
    connect(B, C),
    eventually(B, fun holders/0, names([B, C])),
    in(B, fun() -> [supervisorring:call(counters, Id, {add, Id}) || Id <- ?IDS] end),
    connect(A, B),
    eventually(A, fun holders/0, names([A, B, C])),
    ?assertEqual(?IDS, counts(A)).

a_stranger_gets_a_warning(_Config) ->
    [A, B] = [member(Name, #{join => []}) || Name <- ["a", "b"]],
    connect(A, B),
    Warning = "'b@127.0.0.1' is connected and runs the supervisor counters",
    eventually(fun() -> length(dropin_kit:lines(A, Warning)) end, 1),
    ?assertEqual(names([A]), in(A, fun supervisorring_ring:nodes/0)).

%% The warning advised to set `join: :connected', although that was set.
a_node_that_does_not_join_gets_a_warning(_Config) ->
    A = member("a", #{}),
    connect(A, member("b", #{join => [ring_cluster:node_name("absent")]})),
    eventually(fun() -> length(dropin_kit:lines(A, "It has not joined although")) end, 1),
    ?assertEqual([], dropin_kit:lines(A, "set join")).

a_distributed_supervisor_joins_by_itself(_Config) ->
    [A, B] = Members = [ring_cluster:start_dropin(Name, #{}) || Name <- ["a", "b"]],
    Start = fun() ->
        {ok, Top} = 'Elixir.DistributedSupervisor':start_link([{name, counters}]),
        unlink(Top),
        ['Elixir.DistributedSupervisor':start_child(counters, {count_child, [{name, Id}]})
         || Id <- ?IDS]
    end,
    [{ok, _, _} = Result || Result <- in(A, Start)],
    connect(A, B),
    [{error, {already_started, _}} = Result || Result <- in(B, Start)],
    eventually(B, fun holders/0, names(Members)).

%% `old' has the directory that earlier releases used by default.
nodes_share_a_project_folder(Config) ->
    Folder = filename:join(proplists:get_value(priv_dir, Config), "project"),
    ok = filelib:ensure_path(Folder),
    Start = fun(Name, Dir) ->
        Beam = ring_cluster:start_beam(Name),
        ok = in(Beam, fun() -> file:set_cwd(Folder) end),
        Env = #{data_dir => Dir, program => ring_cluster:executable()},
        {ok, _} = ring_cluster:start_application(Beam, Env),
        in(Beam, fun() -> count_child:supervise([]) end),
        Beam
    end,
    Old = Start("old", "./data"),
    add(Old, ?IDS),
    ok = in(Old, fun() -> application:stop(supervisorring) end),
    ring_cluster:stop_beam(Old),
    [add(Start(Name, nil), [Id]) || {Name, Id} <- [{"new1", 21}, {"new2", 22}]],
    ?assertEqual(?IDS, counts(Start("old", nil))),
    ?assertEqual(["data/new1/ring", "data/new2/ring"], filelib:wildcard("data/*/ring", Folder)).

member(Name, Env) -> member(Name, Env, []).

member(Name, Env, Options) ->
    Beam = ring_cluster:start_dropin(Name, maps:merge(#{join => connected}, Env)),
    in(Beam, fun() -> count_child:supervise(Options) end),
    Beam.

connect(From, #{node := To}) -> true = in(From, fun() -> net_kernel:connect_node(To) end).

names(Members) -> [Node || #{node := Node} <- Members].

counts(Member) -> in(Member, fun() -> [supervisorring:call(counters, Id, get) || Id <- ?IDS] end).

%% The nodes that run children, when each child runs once and on its owner.
holders() ->
    Placed = [{Id, node(Pid)} || {Id, Pid, _, _} <- supervisorring:which_children(counters),
                                 is_pid(Pid)],
    Owners = [{Id, catch supervisorring:find(counters, Id)} || Id <- ?IDS],
    lists:sort(Placed) =:= Owners andalso lists:usort([Node || {_, Node} <- Placed]).
