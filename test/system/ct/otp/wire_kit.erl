%% A C node as the target of a raw peer.
-module(wire_kit).
-include_lib("stdlib/include/assert.hrl").

-export([answer/2, eventually_logged/3, is_well/1, log_size/1, rss_kib/1, start_target/3]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1]).

%% Below the 5 s of gen_server:call/2, far above a round trip on a slow machine.
-define(AT_ONCE_MS, 4000).

%% A BEAM and the program that is attacked, which runs my_sup. Peers made by hand speak as they do.
start_target(Carrier, Arguments, Config) ->
    {BeamFlags, Flags} = speak(Carrier, proplists:get_value(priv_dir, Config)),
    #{node := DevNode} = Dev = ring_cluster:start_beam("dev", BeamFlags),
    Program = ring_cluster:start_ringnode("target",
                                          Flags ++ my_sup:arguments(DevNode) ++ Arguments),
    [{beam, Dev}, {program, Program} | Config].

speak(tcp, _Dir) ->
    {[], []};
speak(tls, Private) ->
    Dir = filename:join(Private, "tls"),
    Authority = certificates:authority("ring"),
    ok = certificates:issue(Authority, Authority, Dir, good),
    File = certificates:options(Dir, []),
    {ok, _} = application:ensure_all_started(ssl),
    ok = ssl:clear_pem_cache(),  % the files of another suite had the same names
    ok = raw_peer:speak_tls(certificates:own(Dir) ++ [{verify, verify_none}, {log_level, none}]),
    {["-proto_dist", "inet_tls", "-ssl_dist_optfile", File], ["--tls", File]}.

%% A new connection, an old one and every child are served at once.
is_well(Config) ->
    #{node := Node} = proplists:get_value(program, Config),
    pong = in(Config, fun() -> promptness:within(?AT_ONCE_MS, fun() -> net_adm:ping(Node) end) end),
    Fresh = raw_peer:up("target", 'fresh@127.0.0.1'),
    Pid = raw_peer:pid('fresh@127.0.0.1', 1),
    Ref = raw_peer:ref('fresh@127.0.0.1', 1),
    ok = raw_peer:send(Fresh, raw_peer:frame({6, Pid, '', net_kernel},
                                             {'$gen_call', {Pid, Ref}, {is_auth, a}})),
    ?assertMatch({_, {Ref, yes}}, answer(Fresh, Ref)),
    ok = raw_peer:close(Fresh),
    in(Config, fun() ->
        eventually:eventually(fun() -> [true = is_integer(gen_server:call({Id, Node}, get))
                                          || Id <- my_sup:ids()], ok end,
                                ok)
    end).

%% What the program's processes send on their own account (hello, gossip) comes in between.
answer(Socket, Ref) ->
    Receive = fun() -> raw_peer:recv_frame(Socket, eventually:deadline_ms()) end,
    case promptness:within(?AT_ONCE_MS, Receive) of
        {error, _} = Error -> Error;
        {_, {Ref, _}} = Answer -> Answer;
        {_, _} -> answer(Socket, Ref)
    end.

rss_kib(Config) ->
    #{os_pid := OsPid} = proplists:get_value(program, Config),
    {ok, Status} = file:read_file("/proc/" ++ integer_to_list(OsPid) ++ "/status"),
    {match, [KiB]} = re:run(Status, "VmRSS:\\s+([0-9]+) kB", [{capture, all_but_first, list}]),
    ct:log("VmRSS ~s KiB", [KiB]),
    list_to_integer(KiB).

log_size(Config) ->
    byte_size(ring_cluster:log(proplists:get_value(program, Config))).

%% The lines logged after Before that have all of these parts, once there are some.
eventually_logged(Config, Before, Parts) ->
    Lines = fun() ->
        <<_:Before/binary, Text/binary>> = ring_cluster:log(proplists:get_value(program, Config)),
        [Line || Line <- string:lexemes(binary_to_list(Text), "\n"),
                 lists:all(fun(Part) -> string:find(Line, Part) =/= nomatch end, Parts)]
    end,
    eventually(fun() -> Lines() =/= [] end),
    Lines().
