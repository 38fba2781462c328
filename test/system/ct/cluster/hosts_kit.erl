%% Members on hosts that can be cut off from each other.
-module(hosts_kit).

-export([copies/2, end_per_suite/1, enter/4, ids/1, init_per_suite/1, owners/1, program/6,
         programs/3, settled/1, with_hosts/2]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

-define(SUP, 'Elixir.MySup').

init_per_suite(Config) ->
    with_hosts(3, Config).

%% Each with an epmd.
with_hosts(Count, Config) ->
    case netns:up(Count) of
        {ok, Net} ->
            [_ = enter(Net, I, "epmd", ["epmd", "-port", integer_to_list(ring_cluster:epmd_port())])
             || I <- lists:seq(1, Count)],
            [{net, Net} | Config];
        {error, Why} ->
            {skip, "hosts that can be cut off need root and iproute2: " ++ Why}
    end.

end_per_suite(Config) ->
    ring_cluster:stop(),
    netns:down(proplists:get_value(net, Config)).

enter(Net, I, Name, [Command | Args]) ->
    #{enter := [Enter | Into]} = netns:site(Net, I),
    ring_cluster:run(Name ++ integer_to_list(I), os:find_executable(Enter),
                     Into ++ [os:find_executable(Command) | Args]).

programs(Config, Hosts, Options) ->
    Net = proplists:get_value(net, Config),
    [program(Net, I, hd(Hosts), Options) || I <- Hosts].

program(Net, I, First, Options) ->
    Asked = ring_cluster:start_beam({"ask", netns:site(Net, I)}, ["-hidden"]),
    #{node := Ask} = Asked,
    program(Net, I, "'Elixir.MySup'=my_sup@" ++ atom_to_list(Ask),
            [netns:node_name(Net, "cpp", First) || I =/= First], Asked, Options).

program(Net, I, Supervisor, Join, Asked, Options) ->
    Node = netns:node_name(Net, "cpp", I),
    Name = "cpp_" ++ integer_to_list(I),
    ["run", "--name", _ | Args] = ring_cluster:run_args(Name),
    Program = enter(Net, I, "cpp", [ring_cluster:executable(), "run", "--name",
                                    atom_to_list(Node) | without_listen(Args)]
              ++ Options ++ ["--supervisor", Supervisor]
                  ++ [Option || To <- Join, Option <- ["--join", atom_to_list(To)]]),
    #{host => I, node => Node, ask => Asked, program => Program, sup => ?SUP, ids => my_sup:ids()}.

without_listen(["--listen", _ | Args]) -> Args;
without_listen([Arg | Args]) -> [Arg | without_listen(Args)].

%% All of them, and nobody else, are up for each, and every child runs once, on its owner.
settled(Members) ->
    Nodes = lists:sort([Node || #{node := Node} <- Members]),
    eventually(fun() -> [in(Ask, fun() -> ring_view:up(Node) end)
                         || #{ask := Ask, node := Node} <- Members] end,
               [Nodes || _ <- Members]),
    %% A legacy member's child manager hears of the ring later than its NanoRing: what it says is
    %% asked for each time.
    eventually(fun() -> [{Id, Runs, Owner} || {Id, Owner} <- owners(Members),
                                              Runs <- [copies(Members, Id)], Runs =/= Owner] end,
               []).

owners([#{ask := Ask, node := Node, sup := Sup} | _] = Members) ->
    Ids = ids(Members),
    in(Ask, fun() -> [{Id, [ring_view:owner(Node, Sup, Id)]} || Id <- Ids] end).

ids([#{ids := Ids} | _]) -> Ids.

%% The members on which it runs, each asked on its own host.
copies(Members, Id) ->
    [Node || #{ask := Ask, node := Node, sup := Sup} <- Members,
             lists:keymember(Id, 1, in(Ask, fun() -> ring_view:running(Sup, [Node]) end))].
