%% A rolling upgrade from release bc717d0. `make test-first-release' builds it and runs this suite.
-module(first_release_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/4]).

-define(IDS, lists:seq(1, 20)).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [c_nodes_hand_over_with_their_state, beams_hand_over_with_their_state].

init_per_suite(Config) ->
    case os:getenv("FIRST_RELEASE") of
        false -> {skip, "FIRST_RELEASE does not name a built checkout of bc717d0."};
        Dir -> [{old, Dir} | Config]
    end.

end_per_suite(_Config) -> ok.

c_nodes_hand_over_with_their_state(Config) ->
    Client = client(),
    Start = fun(Name, Root, Join) ->
        Args = lists:droplast(ring_cluster:run_args(Name)) ++
            [Root ++ "/priv/libcounter.so", "--supervisor", "tally=tally@client@127.0.0.1"
             | lists:append([["--join", atom_to_list(Node)] || Node <- Join])],
        ring_cluster:run(Name, Root ++ "/priv/ringnode", Args)
    end,
    upgrade(Config, Client, Start, fun(Program) -> ring_cluster:signal(Program, "TERM") end).

beams_hand_over_with_their_state(Config) ->
    Start = fun(Name, Root, Join) ->
        Beam = ring_cluster:start_beam(Name),
        in(Beam, fun() -> code:add_patha(Root ++ "/_build/default/lib/supervisorring/ebin") end),
        in(Beam, fun define_modules/0),
        Env = #{join => Join, program => Root ++ "/priv/ringnode"},
        {ok, _} = ring_cluster:start_application(Beam, Env),
        ok = in(Beam, fun() -> user_app:launch(tally) end),
        Beam
    end,
    upgrade(Config, client(), Start, fun(Beam) -> in(Beam, fun init:stop/0) end).

%% Children move from old to new members by a join and by a leave, and back to an old one.
upgrade(Config, Client, Start, Stop) ->
    Old = proplists:get_value(old, Config),
    #{node := One} = First = Start("one", Old, []),
    await_holders(Client, [One]),
    in(Client, fun() -> [Id = gen_server:call(Pid, {add, Id}) || {Id, Pid} <- children()] end),
    #{node := Two} = Start("two", ring_cluster:root(), [One]),
    await_holders(Client, [One, Two]),
    #{node := Three} = Third = Start("three", Old, [Two]),
    await_holders(Client, [One, Three, Two]),
    Stop(First),
    await_holders(Client, [Three, Two]),
    Stop(Third),
    await_holders(Client, [Two]),
    Counts = in(Client, fun() -> [gen_server:call(Pid, get) || {_, Pid} <- children()] end),
    ?assertEqual(?IDS, Counts).

client() ->
    Client = ring_cluster:start_client("client", ['two@127.0.0.1', 'one@127.0.0.1']),
    in(Client, fun define_modules/0),
    Client.

await_holders(Client, Nodes) ->
    eventually(Client, fun() ->
        Placed = [{Id, node(Pid)} || {Id, Pid} <- children()],
        Placed =:= [{Id, supervisorring:find(tally, Id)} || Id <- ?IDS]
            andalso lists:usort([Node || {_, Node} <- Placed])
    end, Nodes, 20000).

children() ->
    lists:sort([{Id, Pid} || {Id, Pid, _, _} <- supervisorring:which_children(tally), is_pid(Pid)]).

define_modules() ->
    dropin_kit:define(tally, "
        init(_) -> {ok, {{one_for_one, 3, 5},
                         [{Id, {gen_server, start_link, [counter, 0, []]}, permanent, 2000, worker,
                           [counter]} || Id <- lists:seq(1, 20)]}}.
        migrate(_, Old, New) -> gen_server:call(New, {set, gen_server:call(Old, get)})."),
    dropin_kit:define(counter, "
        init(Count) -> {ok, Count}.
        handle_call(get, _, Count) -> {reply, Count, Count};
        handle_call({set, Count}, _, _) -> {reply, ok, Count};
        handle_call({add, More}, _, Count) -> {reply, Count + More, Count + More}.").
