%% GenServerrings of C nodes and BEAM nodes together: on C nodes cnode/examples/visits.cpp, on BEAM
%% nodes this module as the callback module.
-module(mixed_serverring_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(RING, 'Elixir.GenServerring').
-define(CRDT, 'Elixir.Supervisorring.Crdt').
-define(NAME, visits).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [every_node_counts_and_all_agree, a_c_node_that_was_killed_is_back_with_the_count,
     a_c_node_that_leaves_tells_its_last_changes, a_removed_c_node_leaves_the_ring,
     what_a_c_node_refuses_harms_nobody].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("cnode/examples/visits.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

%% Two C nodes and two BEAM nodes in one ring.
init_per_testcase(Case, Config) ->
    Nodes = [c_node(Name, Config) || Name <- ["cpp1", "cpp2"]],
    Beams = [#{node := First} = Beam | _] = [beam(Name) || Name <- ["app1", "app2"]],
    Members = lists:sort([Node || #{node := Node} <- Nodes ++ Beams]),
    in(Beam, fun() -> [?RING:add_node(?NAME, Node) || Node <- Members, Node =/= First] end),
    await(Beam, Members, fun(Node) -> ?RING:up({?NAME, Node}) end, Members),
    ct:log("~p begins", [Case]),
    [{c_nodes, Nodes}, {beam, Beam}, {members, Members} | Config].

end_per_testcase(_Case, _Config) -> ok.

every_node_counts_and_all_agree(Config) ->
    Members = proplists:get_value(members, Config),
    in(Config, fun() ->
        [?RING:cast({?NAME, Node}, increment) || Node <- Members, _ <- lists:seq(1, 100)]
    end),
    await_count(Config, Members, 400),
    [First | _] = Members,
    Shown = "GenServerring visits: 4 of 4 members up.*" ++ atom_to_list(First)
            ++ "  up, has all changes",
    eventually(fun() ->
        re:run(ring_cluster:status(node_name("cpp1")), Shown, [dotall, {capture, none}])
    end, match).

%% Its ring file names the others, and they have its own changes, too.
a_c_node_that_was_killed_is_back_with_the_count(Config) ->
    Members = proplists:get_value(members, Config),
    [Cpp1 | _] = proplists:get_value(c_nodes, Config),
    in(Config, fun() -> ?RING:cast({?NAME, node_name("cpp1")}, increment) end),
    await_count(Config, Members, 1),
    ring_cluster:kill(Cpp1),
    in(Config, fun() -> ?RING:cast({?NAME, node_name("cpp2")}, increment) end),
    #{} = c_node("cpp1", Config),
    in(Config, fun() ->
        eventually(fun() -> is_list(catch ?RING:all({?NAME, node_name("cpp1")})) end, true),
        ?RING:cast({?NAME, node_name("cpp1")}, increment)
    end),
    await_count(Config, Members, 3).

a_c_node_that_leaves_tells_its_last_changes(Config) ->
    Cpp1 = node_name("cpp1"),
    in(Config, fun() -> [?RING:cast({?NAME, Cpp1}, increment) || _ <- lists:seq(1, 1000)] end),
    {0, _} = ring_cluster:command(Cpp1, ["leave"]),
    await_count(Config, proplists:get_value(members, Config) -- [Cpp1], 1000).

a_removed_c_node_leaves_the_ring(Config) ->
    Cpp2 = node_name("cpp2"),
    Others = proplists:get_value(members, Config) -- [Cpp2],
    in(Config, fun() -> ?RING:del_node(?NAME, Cpp2) end),
    await(Config, Others, fun(Node) -> ?RING:all({?NAME, Node}) end, Others),
    in(Config, fun() ->
        eventually(fun() -> element(1, catch ?RING:all({?NAME, Cpp2})) end, 'EXIT')
    end).

what_a_c_node_refuses_harms_nobody(Config) ->
    Cpp1 = node_name("cpp1"),
    [Program | _] = proplists:get_value(c_nodes, Config),
    in(Config, fun() ->
        [?RING:cast({?NAME, Cpp1}, Message)
         || Message <- [{reconcile, #{from_node => [node()]}}, {changes, self(), 0, 2, all, oops},
                        {reconcile, #{from_node => [node()], node_set => ?CRDT:new(set),
                                      forced_down => ?CRDT:new(set),
                                      payload => ?CRDT:new(set)}}]],
        ?RING:cast({?NAME, Cpp1}, increment)
    end),
    await_count(Config, proplists:get_value(members, Config), 1),
    eventually(fun() -> re:run(ring_cluster:log(Program), "refused: ", [{capture, none}]) end,
               match).

%% ---- members ------------------------------------------------------------------------------------

c_node(Name, Config) ->
    ring_cluster:start_ringnode(Name, ["--workers", proplists:get_value(workers, Config)]).

beam(Name) ->
    Beam = ring_cluster:start_beam(Name),
    Dir = ring_cluster:data_dir(Name),
    ok = filelib:ensure_path(Dir),
    in(Beam, fun() ->
        application:load({application, gen_serverring, [{vsn, "0"}]}),
        application:set_env(gen_serverring, data_dir, list_to_binary(Dir)),
        {ok, Pid} = ?RING:start_link({?NAME, ?MODULE}),
        unlink(Pid)
    end),
    Beam.

await_count(Where, Members, Count) ->
    await(Where, Members, fun(Node) -> ?RING:call({?NAME, Node}, get) end, Count).

%% Where: from there all these members are asked, until each answers the same.
await(Where, Members, Ask, Expected) ->
    in(Where, fun() ->
        eventually(fun() -> [catch Ask(Node) || Node <- Members] end, [Expected || _ <- Members])
    end).

%% ---- the callback module ------------------------------------------------------------------------

init([]) -> {ok, ?CRDT:new(counter)}.

handle_call(get, _From, Payload) -> {reply, ?CRDT:value(Payload), Payload}.

handle_cast(increment, Payload) ->
    {ok, Updated} = ?CRDT:update(Payload, self(), increment),
    {noreply, Updated}.

handle_info(_Message, Payload) -> {noreply, Payload}.
handle_state_change(_Payload) -> ok.
handle_ring_change(_Change) -> ok.
