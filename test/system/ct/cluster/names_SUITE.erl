%% Members that find each other by a name (--join dns:), which a small name server here answers.
%% Each has a host of its own (netns), so all are called alike before the @.
-module(names_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(eventually, [eventually/1, eventually/2]).

-define(SERVER, {127, 0, 0, 99}).
-define(NAME, "dns:ring.test").
-define(FAILS, <<"try again later">>).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [a_name_makes_a_ring].

init_per_suite(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "resolv.conf"),
    ok = file:write_file(File, ["nameserver ", inet:ntoa(?SERVER),
                                "\noptions timeout:1 attempts:1\n"]),
    hosts_kit:with_hosts(3, [{name_servers, File} | Config]).

end_per_suite(Config) -> hosts_kit:end_per_suite(Config).

a_name_makes_a_ring(Config) ->
    #{hosts := Hosts} = proplists:get_value(net, Config),
    Server = spawn_link(fun() -> name_server(Hosts) end),
    [One, Two] = [program(Config, I) || I <- [1, 2]],
    %% Silence, and an answer without them: neither may start a ring.
    [eventually(fun() -> failures(Each) > 0 end) || Each <- [One, Two]],
    %% The resolver would wait for a second, and then fail with a reason of its own.
    Ready = run(Config, 1, [ring_cluster:executable(), "ready", "--name", "ring@ring.test",
                            "--cookie-file", ring_cluster:cookie_file(), "--timeout", "50ms"]),
    ?assertEqual(9, ring_cluster:await_exit(Ready)),
    ?assertMatch({match, _}, re:run(ring_cluster:log(Ready), "DNS did not answer for ring.test")),
    Server ! {answers, []},
    ?assertMatch({13, _}, ask(Config, 1, "ready")),
    Server ! {answers, [1, 2]},
    [eventually(fun() -> members(Config, I) end, ["2", "2"]) || I <- [1, 2]],
    %% A BEAM is found in the same way.
    Server ! {answers, [1, 2, 3]},
    #{host := Host} = netns:site(proplists:get_value(net, Config), 3),
    _ = ring_cluster:start_dropin({"ring", #{host => Host, enter => enter(Config, 3)}},
                                  #{join => [?NAME]}),
    [eventually(fun() -> members(Config, I) end, ["3", "3"]) || I <- [1, 2, 3]],
    %% A server that falls silent is one line in the log, and nothing else.
    Before = failures(One),
    Server ! silent,
    eventually(fun() -> failures(One) > Before end),
    timer:sleep(5000),  % it is asked again
    ?assertEqual(Before + 1, failures(One)),
    ?assertEqual(["3", "3"], members(Config, 1)).

program(Config, I) ->
    run(Config, I, [ring_cluster:executable(), "run", "--name", name(Config, I), "--join", ?NAME,
                    "--cookie-file", ring_cluster:cookie_file(),
                    "--data-dir", ring_cluster:data_dir("host" ++ integer_to_list(I))]).

run(Config, I, [Program | _] = Command) ->
    [Enter | Into] = enter(Config, I),
    ring_cluster:run(filename:basename(Program) ++ integer_to_list(I), os:find_executable(Enter),
                     Into ++ Command).

%% A command that runs there, with the name server of the suite.
enter(Config, I) ->
    #{enter := Host} = netns:site(proplists:get_value(net, Config), I),
    Host ++ ["unshare", "-m", "sh", "-c", "mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"",
             proplists:get_value(name_servers, Config)].

ask(Config, I, Command) ->
    Program = run(Config, I, [ring_cluster:executable(), Command, "--name", name(Config, I),
                              "--cookie-file", ring_cluster:cookie_file()]),
    {ring_cluster:await_exit(Program), ring_cluster:log(Program)}.

%% How many are up, and how many there are.
members(Config, I) ->
    {0, Text} = ask(Config, I, "status"),
    {match, Counts} = re:run(Text, "members: (\\d+) of (\\d+) up",
                             [{capture, all_but_first, list}]),
    Counts.

name(Config, I) -> atom_to_list(netns:node_name(proplists:get_value(net, Config), "ring", I)).

failures(Program) -> length(binary:matches(ring_cluster:log(Program), ?FAILS)).

%% Answers every question for addresses alike, on each host; silent at first.
name_server(Hosts) ->
    _ = [{ok, _} = gen_udp:open(53, [binary, {ip, ?SERVER}, {netns, "/run/netns/" ++ Host}])
         || Host <- Hosts],
    answer(silent).

answer(Says) ->
    receive
        silent -> answer(silent);
        {answers, _} = Answers -> answer(Answers);
        {udp, _, _, _, _} when Says =:= silent -> answer(Says);
        {udp, Socket, Ip, Port, <<Id:16, _Flags:16, 1:16, _:48, Question/binary>>} ->
            {answers, Hosts} = Says,
            Records = [<<16#C00C:16, 1:16, 1:16, 0:32, 4:16, 10, 77, 0, I>> || I <- Hosts],
            ok = gen_udp:send(Socket, Ip, Port,
                              [<<Id:16, 16#8180:16, 1:16, (length(Hosts)):16, 0:32>>, Question
                               | Records]),
            answer(Says)
    end.
