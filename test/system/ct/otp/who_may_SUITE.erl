%% Who may connect to a C node, and who may tell it what to do. Each host is a network namespace.
-module(who_may_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(hosts_kit, [enter/4, programs/3, settled/1]).
-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2]).

suite() -> [{timetrap, {seconds, 180}}].

all() ->
    [only_allowed_nodes_connect, a_node_that_may_not_connect_is_not_called,
     only_operators_have_a_node_leave_or_drain, who_tries_cookies_is_refused_for_a_while].

init_per_suite(Config) -> hosts_kit:init_per_suite(Config).
end_per_suite(Config) -> hosts_kit:end_per_suite(Config).

only_allowed_nodes_connect(Config) ->
    #{node := Node} = Member = member(Config, ["--allow", "10.77.0.2", "--allow", "friend@"]),
    Ping = fun(Name, Host) -> in(beam(Config, Name, Host), fun() -> net_adm:ping(Node) end) end,
    ?assertEqual(pong, Ping("any", 2)),
    ?assertEqual(pang, Ping("stranger", 3)),
    ?assertEqual(pong, Ping("friend", 3)),
    eventually_logged(Member, ["a connection from 10.77.0.3:", "stranger@10.77.0.3",
                               "it is none of --allow"]),
    ?assertMatch({0, _}, command(Config, 1, Node, ["status"])),
    {9, Text} = command(Config, 3, Node, ["status"]),
    ?assertMatch({match, _}, re:run(Text, "is this host among its --allow\\?")).

%% Members tell each other who else there is.
a_node_that_may_not_connect_is_not_called(Config) ->
    #{node := Node, ask := Here} = Member = member(Config, ["--allow", "friend@"]),
    #{node := Stranger} = Beam = beam(Config, "stranger", 3),
    in(Here, fun() -> gen_server:cast({'Elixir.NanoRing', Node}, {add_node, Stranger}) end),
    eventually_logged(Member, ["no connection to", "stranger@10.77.0.3",
                               "it is none of --allow"]),
    ?assertEqual([], in(Beam, fun() -> nodes(connected) end)).

only_operators_have_a_node_leave_or_drain(Config) ->
    #{node := Node, program := Program} = Member = member(Config, ["--operators", "10.77.0.2"]),
    [begin
         {Status, Text} = command(Config, 3, Node, Command),
         ?assertMatch({match, _}, re:run(Text, "refused supervisorring:" ++ hd(Command) ++ ".*"
                                               "from 10.77.0.3 is none of the --operators"))
     end || {Status, Command} <- [{12, ["drain"]}, {9, ["undrain"]}, {9, ["leave", "--forget"]}]],
    ?assertMatch({0, _}, command(Config, 3, Node, ["status"])),
    Remove = fun() -> rpc:call(Node, 'Elixir.NanoRing', del_node, [<<"gone@10.77.0.9">>]) end,
    ?assertMatch({error, <<"refused 'Elixir.NanoRing':del_node/1: other@", _/binary>>},
                 in(beam(Config, "other", 3), Remove)),
    eventually_logged(Member, ["refused supervisorring:leave/1", "from 10.77.0.3"]),
    ?assertMatch({0, _}, command(Config, 1, Node, ["undrain"])),
    ?assertMatch({0, _}, command(Config, 2, Node, ["leave"])),
    ?assertEqual(0, ring_cluster:await_exit(Program)).

who_tries_cookies_is_refused_for_a_while(Config) ->
    #{node := Node} = Member = member(Config, []),
    Guesser = beam(Config, "guesser", 3),
    Guess = fun() -> erlang:set_cookie(Node, guess), [pang = net_adm:ping(Node)
                                                      || _ <- lists:seq(1, 50)] end,
    Refused = ["10.77.0.3 came with a wrong cookie 100 times in 10 s"],
    eventually(fun() -> in(Guesser, Guess), lines(Member, Refused) =/= [] end),
    eventually(fun() -> in(Guesser, fun() ->
        erlang:set_cookie(Node, erlang:get_cookie()),
        net_adm:ping(Node)
    end) end, pong).

%% A C node on the first host, in a ring of its own.
member(Config, Options) ->
    [Member] = programs(Config, [1], Options),
    settled([Member]),
    Member.

beam(Config, Name, Host) ->
    Site = netns:site(proplists:get_value(net, Config), Host),
    ring_cluster:start_beam({Name, Site}, ["-hidden"]).

%% Runs `ringnode` on that host: its exit status, and what it printed.
command(Config, Host, Node, [Command | Args]) ->
    Program = enter(proplists:get_value(net, Config), Host, "command",
                    [ring_cluster:executable(), Command, "--name", atom_to_list(Node),
                     "--cookie-file", ring_cluster:cookie_file() | Args]),
    {ring_cluster:await_exit(Program), ring_cluster:log(Program)}.

eventually_logged(Member, Parts) ->
    eventually(fun() -> lines(Member, Parts) =/= [] end).

lines(#{program := Program}, Parts) ->
    [Line || Line <- string:lexemes(binary_to_list(ring_cluster:log(Program)), "\n"),
             lists:all(fun(Part) -> string:find(Line, Part) =/= nomatch end, Parts)].
