%% Follows guides/supervise/adding-a-c-node.md, in a ring of legacy nodes and in one of this
%% application.
-module(c_node_guide_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, 'Elixir.Meters').
-define(IDS, [list_to_atom("meter" ++ integer_to_list(N)) || N <- lists:seq(1, 20)]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [with_legacy_nodes, with_this_application, a_legacy_node_adds_a_c_node_that_came_first,
     a_c_node_stays_out_without_the_definition, the_examples_reach_the_c_node_on_every_otp].

init_per_suite(Config) ->
    Dir = proplists:get_value(priv_dir, Config),
    ok = file:write_file(filename:join(Dir, "meter.cpp"), blocks("cpp")),
    "" = os:cmd(["cd ", Dir, " && ", command("g++"), " -I", ring_cluster:root(), "/cnode/include"]),
    Config.

end_per_suite(_Config) -> ok.

init_per_testcase(Case, Config) ->
    Dir = filename:join(proplists:get_value(priv_dir, Config), Case),
    ok = file:make_dir(Dir),
    [{dir, Dir} | Config].

with_legacy_nodes(Config) -> follow(legacy, Config).
with_this_application(Config) -> follow(ours, Config).

follow(Kind, Config) ->
    [_, _, Before, After] = blocks("elixir"),
    Old = member(Kind, "dev1", 1, [], Config),
    eval(Old, Before),
    start_meters(Old),

    %% The guide's own names decide where its child runs, on every OTP.
    First = c_node("cpp1", fun(Flags) -> Flags end, Config),
    await_places(Old, [total, heat | ?IDS], First),
    ?assertEqual(node_name("cpp1"), in(Old, fun() -> supervisorring:find(?SUP, heat) end)),
    eval(Old, After),
    ring_cluster:signal(First, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(First)),

    #{node := Cpp} = CNode = c_node(c_node_name(Old), fun(Flags) -> Flags end, Config),
    await_places(Old, [total, heat | ?IDS], CNode),
    ?assertEqual([2], tick(Old, ?IDS)),
    ?assertEqual([1], tick(Old, [total])),
    ?assertEqual({error, {no_beam, Cpp}},
                 in(Old, fun() -> supervisorring:exec(?SUP, total, fun erlang:node/0) end)),

    %% Neither the node that it has joined nor its name comes back.
    ring_cluster:stop_beam(Old),
    New = member(Kind, "dev2", 2, [Cpp], Config),
    Step = fun() ->
        {ok, #{start := {_, _, [_, _, Argument, _]}}} =
            supervisor:get_childspec({?SUP, Cpp}, total),
        Argument
    end,
    eventually(New, Step, 2),
    await_places(New, [total, heat | ?IDS], CNode),
    ?assertEqual([3], tick(New, [total])),
    Spec = in(New, fun() -> 'Elixir.Meter':spec(water, 1) end),
    ?assertMatch({ok, _}, in(New, fun() -> dropin_kit:ask(Cpp, start_child, [?SUP, Spec]) end)),

    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)),
    ?assertEqual(5, in(New, fun() -> gen_server:call(total, tick) end)).

%% The legacy node hands children over before the C node has even heard of it.
a_legacy_node_adds_a_c_node_that_came_first(Config) ->
    Alone = fun(Flags) -> Flags -- ["--join", "dev1@127.0.0.1"] end,
    #{node := Cpp} = CNode = c_node("cpp1", Alone, Config),
    Legacy = member(legacy, "dev1", 1, [], Config),
    start_meters(Legacy),
    in(Legacy, fun() -> 'Elixir.NanoRing':add_node(Cpp) end),
    await_places(Legacy, [total | ?IDS], CNode),
    ?assertEqual([2], tick(Legacy, ?IDS)).

%% Another version of the library may build its supervision tree differently.
a_c_node_stays_out_without_the_definition(Config) ->
    Legacy = member(legacy, "dev1", 1, [], Config),
    start_meters(Legacy),
    in(Legacy, fun() -> unregister('Elixir.Meters.GlobalSup') end),
    Refused = c_node("cpp1", fun(Flags) -> Flags end, Config),
    ?assertNotEqual(0, ring_cluster:await_exit(Refused)),
    Log = ring_cluster:log(Refused),
    ?assertMatch({match, _}, re:run(Log, "not joining: .*--supervisor .*=MODULE@dev1@"), Log),
    ?assertEqual([2], tick(Legacy, ?IDS)),

    Advised = fun("Meters") -> "Meters=Meters@dev1@127.0.0.1=1"; (Flag) -> Flag end,
    CNode = c_node("cpp2", fun(Flags) -> lists:map(Advised, Flags) end, Config),
    await_places(Legacy, [total | ?IDS], CNode),
    ?assertEqual([3], tick(Legacy, ?IDS)).

%% OTP 26 has changed the external form of atoms, and with it the hash of a key.
the_examples_reach_the_c_node_on_every_otp(_Config) ->
    [Cpp, _] = Nodes = [node_name("cpp1"), node_name("dev1")],
    Points = lists:sort(supervisorring_ring:positions(Nodes)),
    Owner = fun(Page, Format) ->
        {ok, Text} = file:read_file(filename:join(ring_cluster:root(), Page)),
        {match, [Sup, Id]} = re:run(Text, "find\\((\\w+), :(\\w+)\\)",
                                    [{capture, all_but_first, list}]),
        Key = {list_to_atom("Elixir." ++ Sup), list_to_atom(Id)},
        Position = supervisorring_ring:position(supervisorring_key:digest(Key, Format)),
        element(2, hd([Point || {At, _} = Point <- Points, At >= Position] ++ Points))
    end,
    [?assertEqual(Cpp, Owner(Page, Format), {Page, Format})
     || Page <- ["README.md", "guides/supervise/adding-a-c-node.md"], Format <- [25, 26]].

%% The guide

blocks(Language) ->
    {ok, Page} = file:read_file(ring_cluster:root() ++ "/guides/supervise/adding-a-c-node.md"),
    {match, Blocks} = re:run(Page, ["^```", Language, "\n(.*?)^```"],
                             [global, multiline, dotall, {capture, all_but_first, binary}]),
    lists:append(Blocks).

command(Program) ->
    Lines = string:lexemes(binary_to_list(hd(blocks("sh"))), "\n"),
    hd([Line || Line <- Lines, lists:prefix(Program, Line)]).

eval(Beam, Code) -> in(Beam, fun() -> 'Elixir.Code':eval_string(Code), ok end).

%% The nodes

member(Kind, Name, Step, Join, Config) ->
    Beam = case Kind of
               legacy -> ring_cluster:start_legacy(Name, Join);
               ours -> ring_cluster:start_dropin(Name, #{join => Join})
           end,
    in(Beam, fun() ->
        ok = file:set_cwd(proplists:get_value(dir, Config)),
        {ok, _} = application:ensure_all_started(elixir)
    end),
    [Meter, Meters | _] = blocks("elixir"),
    WithStep = string:replace(Meters, "Meters, 1)", ["Meters, ", integer_to_list(Step), ")"]),
    eval(Beam, iolist_to_binary([Meter, WithStep, "Process.unlink(_pid)"])),
    Beam.

%% Returns a name under which the C node owns the static child beside either BEAM.
c_node_name(Beam) ->
    Owns = fun(Name, Other) ->
        Ring = 'Elixir.ConsistentHash':ring_for_nodes([Name, Other]),
        'Elixir.ConsistentHash':node_for_key(Ring, {?SUP, total}) =:= Name
    end,
    Names = [{Name, node_name(Name)} || Letter <- lists:seq($a, $z), Name <- ["cpp" ++ [Letter]]],
    [First, Second] = [node_name("dev1"), node_name("dev2")],
    in(Beam, fun() ->
        hd([Name || {Name, Node} <- Names, Owns(Node, First), Owns(Node, Second)])
    end).

c_node(Name, Change, Config) ->
    ["ringnode", "run", "--name", _ | Flags] = string:lexemes(command("ringnode"), " "),
    Library = filename:join(proplists:get_value(priv_dir, Config), lists:last(Flags)),
    ring_cluster:start_ringnode(Name, Change(lists:droplast(Flags)) ++ [Library]).

start_meters(Beam) ->
    in(Beam, fun() ->
        [{ok, _} = supervisorring:start_child(?SUP, 'Elixir.Meter':spec(Id, 1)) || Id <- ?IDS]
    end),
    [1] = tick(Beam, ?IDS).

tick(Beam, Ids) ->
    in(Beam, fun() ->
        lists:usort([gen_server:call({Id, supervisorring:find(?SUP, Id)}, tick) || Id <- Ids])
    end).

await_places(#{node := Node} = Beam, Ids, #{node := Cpp}) ->
    Places = fun() ->
        {lists:usort([supervisorring:find(?SUP, Id) || Id <- Ids]),
         ring_view:misplaced(?SUP, Ids, [Cpp, Node])}
    end,
    eventually(Beam, Places, {[Cpp, Node], {[], []}}).
