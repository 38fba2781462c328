%% What got through when a node was attacked on loopback, first without the cookie, then with it.
%% The same over TLS, by a peer that has a certificate; and what one without can do there.
-module(hostile_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1]).
-import(wire_kit, [is_well/1, log_size/1, eventually_logged/3, rss_kib/1]).

-define(CHILDREN, 20000).
%% TermType::pid and TermType::atom.
-define(PID, 9).
-define(ATOM, 4).

all() -> [{group, tcp}, {group, tls}].

groups() ->
    [{tcp, [], cases()},
     {tls, [], cases() ++ [nonsense_in_tls_is_refused, hellos_without_end_keep_nobody_out,
                           stalled_tls_keeps_nobody_out, new_keys_without_end_delay_no_call]}].

cases() ->
    [strangers_who_come_and_go_delay_no_call, lines_about_strangers_are_few_and_say_the_address,
     refused_connections_that_stay_open_keep_nobody_out, the_node_does_not_answer_its_own_challenge,
     nobody_ends_what_the_node_cannot_live_without, pids_made_to_have_one_hash_delay_no_call,
     a_frame_of_many_elements_takes_no_memory].

init_per_group(Carrier, Config) ->
    Crowd = lists:flatten(io_lib:format("'Elixir.Crowd'=my_sup@~s={counters,~b}",
                                        [ring_cluster:node_name("dev"), ?CHILDREN])),
    Target = wire_kit:start_target(Carrier, ["--supervisor", Crowd], Config),
    #{node := Node} = proplists:get_value(program, Target),
    in(Target, fun() ->
        eventually:eventually(
            fun() ->
                proplists:get_value(active, supervisor:count_children({'Elixir.Crowd', Node}))
            end, ?CHILDREN)
    end),
    Target.

end_per_group(_Carrier, _Config) -> raw_peer:speak_tls(none).

%% Without the cookie

%% For each of them the node looked at every process it has. Some hundred stopped it for seconds.
strangers_who_come_and_go_delay_no_call(Config) ->
    Names = [list_to_atom("s" ++ integer_to_list(N) ++ "@127.0.0.1") || N <- lists:seq(1, 2000)],
    [begin
         Socket = raw_peer:connect("target"),
         ok = raw_peer:send_name(Socket, Name, raw_peer:all_flags()),
         ok = raw_peer:close(Socket)
     end || Name <- Names],
    is_well(Config).

%% 7,100 lines a second.
lines_about_strangers_are_few_and_say_the_address(Config) ->
    Before = log_size(Config),
    [wrong_cookie(list_to_atom("liar" ++ integer_to_list(N) ++ "@127.0.0.1"))
     || N <- lists:seq(1, 500)],
    is_well(Config),
    <<_:Before/binary, Text/binary>> = ring_cluster:log(proplists:get_value(program, Config)),
    Lines = [Line || Line <- string:lexemes(binary_to_list(Text), "\n"),
                     string:find(Line, "liar") =/= nomatch],
    ?assert(length(Lines) < 100),
    ?assertEqual([], [Line || Line <- Lines, string:find(Line, "from 127.0.0.1:") =:= nomatch]).

%% They counted as open until both sides had closed.
refused_connections_that_stay_open_keep_nobody_out(Config) ->
    Refused = [wrong_cookie('held@127.0.0.1') || _ <- lists:seq(1, 800)],
    [begin
         Good = raw_peer:up("target", 'good@127.0.0.1'),
         ok = raw_peer:close(Good)
     end || _ <- lists:seq(1, 50)],
    [raw_peer:close(Socket) || Socket <- Refused],
    is_well(Config).

%% Somebody has registered the name of an absent member. When the node connects to it, he sends the
%% challenge that the node has posed to him on another connection. The answer would log him in.
the_node_does_not_answer_its_own_challenge(Config) ->
    Before = log_size(Config),
    #{node := Node} = proplists:get_value(program, Config),
    {ok, Listener} = gen_tcp:listen(0, [binary, {active, false}, {ip, {127, 0, 0, 1}}]),
    {ok, Port} = inet:port(Listener),
    Epmd = register_name("absent", Port),
    in(Config, fun() -> gen_server:cast({'Elixir.NanoRing', Node}, {add_node, 'absent@127.0.0.1'})
               end),
    Dialled = raw_peer:accept(Listener),
    <<$N, Flags:64, _/binary>> = raw_peer:recv_packet(Dialled),
    Login = raw_peer:connect("target"),
    ok = raw_peer:send_name(Login, 'thief@127.0.0.1', raw_peer:all_flags()),
    <<"sok">> = raw_peer:recv_packet(Login),
    <<$N, _:64, Challenge:32, _/binary>> = raw_peer:recv_packet(Login),
    ok = raw_peer:send(Dialled, [raw_peer:packet(<<"sok">>),
                                 raw_peer:packet([<<$N, Flags:64, Challenge:32, 7:32, 16:16>>,
                                                  "absent@127.0.0.1"])]),
    ?assertEqual({error, closed}, raw_peer:recv(Dialled, 5000)),
    ?assertMatch([_ | _], eventually_logged(Config, Before, ["absent@127.0.0.1", "challenge"])),
    in(Config, fun() -> gen_server:cast({'Elixir.NanoRing', Node}, {del_node, 'absent@127.0.0.1'})
               end),
    ok = raw_peer:close(Login),
    [gen_tcp:close(Socket) || Socket <- [Listener, Epmd]],
    is_well(Config).

%% With the cookie

%% exit(NanoRingPid, kill): no line in the log, and `status' said that all was well.
nobody_ends_what_the_node_cannot_live_without(Config) ->
    Before = log_size(Config),
    #{node := Node} = proplists:get_value(program, Config),
    Names = ['Elixir.NanoRing', supervisorring_peer, net_kernel, rex],
    Whereis = fun() -> [erpc:call(Node, erlang, whereis, [Name]) || Name <- Names] end,
    Pids = in(Config, Whereis),
    in(Config, fun() -> [exit(Pid, Reason) || Pid <- Pids, Reason <- [kill, boom]] end),
    is_well(Config),
    ?assertEqual(Pids, in(Config, Whereis)),
    ?assertMatch([_ | _], eventually_logged(Config, Before, ["refused to end 'Elixir.NanoRing'",
                                                             "dev@127.0.0.1", "kill"])).

%% 40,000 links from pids that all had one hash, in 2.6 MB: 25 s.
pids_made_to_have_one_hash_delay_no_call(Config) ->
    #{node := Node} = proplists:get_value(program, Config),
    Self = 'peer@hst',
    Socket = raw_peer:up("target", Self),
    [NanoRing] = in(Config, fun() -> [erpc:call(Node, erlang, whereis, ['Elixir.NanoRing'])] end),
    <<131, To/binary>> = term_to_binary(NanoRing),
    Links = [<<112, 131, 104, 3, 97, 1, From/binary, To/binary>>
             || From <- pids_of_one_hash(40000)],
    ok = raw_peer:send(Socket, [[<<(byte_size(Link)):32>>, Link] || Link <- Links]),
    is_well(Config),
    ok = raw_peer:close(Socket),
    is_well(Config).

%% 60 MB of []: 1.9 GB, and 3 s.
a_frame_of_many_elements_takes_no_memory(Config) ->
    Before = rss_kib(Config),
    Log = log_size(Config),
    Self = 'many@127.0.0.1',
    Socket = raw_peer:up("target", Self),
    Count = 60000000,
    Body = [<<112>>, term_to_binary({6, raw_peer:pid(Self, 1), '', nobody}),
            <<131, 108, Count:32>>, binary:copy(<<106>>, Count + 1)],
    ok = raw_peer:send(Socket, [<<(iolist_size(Body)):32>>, Body]),
    ?assertMatch([_], eventually_logged(Config, Log, ["many@127.0.0.1", "elements"])),
    ?assertNot(raw_peer:closed(Socket, 100)),
    is_well(Config),
    %% The frame itself may stay in the buffer of the allocator.
    ?assertMatch(Grown when Grown < 200 * 1024, rss_kib(Config) - Before).

%% Over TLS. First without a certificate.

%% At once, or when the time for a handshake is over.
nonsense_in_tls_is_refused(Config) ->
    <<Version:3/binary, Size:16, Hello/binary>> = Whole = client_hello(),
    Record = fun(Bytes) -> <<Version/binary, (byte_size(Bytes)):16, Bytes/binary>> end,
    Sent = [<<Version/binary, 65535:16, 0:800000>>,
            <<Version/binary, 0:16>>, binary:copy(<<Version/binary, 0:16>>, 10000),
            <<Version/binary, Size:16, 0:Size/unit:8>>,
            %% A message of 16 MiB, in records
            Record(<<1, 16#FFFFFF:24, 0:80000>>),
            [Record(<<1, 16#FFFFFF:24>>) | lists:duplicate(1000, Record(<<0:128000>>))],
            %% A byte a record
            [Record(<<Byte>>) || <<Byte>> <= Hello],
            [Whole, Whole], [Whole, rand:bytes(10000)], [Whole, <<20, 3, 3, 1:16, 1>>, Whole],
            [Whole | lists:duplicate(10000, <<21, 3, 3, 2:16, 1, 90>>)],
            [Whole | lists:duplicate(1000, <<23, 3, 3, 16384:16, 0:131072>>)]],
    Sockets = [begin
                   {ok, Socket} = gen_tcp:connect("127.0.0.1", raw_peer:port_of("target"),
                                                  [binary, {active, false}, {send_timeout, 1000}]),
                   _ = gen_tcp:send(Socket, Bytes),
                   Socket
               end || Bytes <- Sent],
    is_well(Config),
    ?assertEqual([], [Socket || Socket <- Sockets, not raw_peer:closed(Socket, 15000)]),
    is_well(Config).

%% 4,000 a second: each had its turn, also when its sender had gone, and nobody else came in time.
hellos_without_end_keep_nobody_out(Config) ->
    Hello = client_hello(),
    Port = raw_peer:port_of("target"),
    Flooders = [spawn_link(fun() -> flood(Port, Hello) end) || _ <- lists:seq(1, 10)],
    timer:sleep(1000),
    eventually(fun() -> raw_peer:close(raw_peer:up("target", 'good@127.0.0.1')) =:= ok end),
    [begin unlink(Flooder), exit(Flooder, kill) end || Flooder <- Flooders],
    is_well(Config).

flood(Port, Hello) ->
    {ok, Socket} = gen_tcp:connect("127.0.0.1", Port, [binary, {active, false}]),
    _ = gen_tcp:send(Socket, Hello),
    ok = gen_tcp:close(Socket),
    flood(Port, Hello).

%% More than are held at once. They have an answer, and take no notice of it.
stalled_tls_keeps_nobody_out(Config) ->
    Hello = client_hello(),
    Port = raw_peer:port_of("target"),
    Sockets = [begin
                   {ok, Socket} = gen_tcp:connect("127.0.0.1", Port, [binary, {active, false}]),
                   ok = gen_tcp:send(Socket, Hello),
                   Socket
               end || _ <- lists:seq(1, 600)],
    is_well(Config),
    [gen_tcp:close(Socket) || Socket <- Sockets],
    is_well(Config).

%% Then with one.

%% 100,000 of them, in 2.7 MB, stopped the node for 4 s.
new_keys_without_end_delay_no_call(Config) ->
    Before = log_size(Config),
    Socket = raw_peer:up("target", 'keys@127.0.0.1'),
    _ = [ssl:update_keys(Socket, write) || _ <- lists:seq(1, 1000)],
    ?assert(raw_peer:closed(Socket, 5000)),
    ?assertMatch([_], eventually_logged(Config, Before, ["keys@127.0.0.1", "asks for new keys"])),
    is_well(Config).

%% What the cases use

%% The first that a client of TLS says.
client_hello() ->
    {ok, _} = application:ensure_all_started(ssl),
    {ok, Listener} = gen_tcp:listen(0, [binary, {active, false}, {ip, {127, 0, 0, 1}}]),
    {ok, Port} = inet:port(Listener),
    Client = spawn(fun() -> ssl:connect("127.0.0.1", Port, [{verify, verify_none}]) end),
    {ok, Socket} = gen_tcp:accept(Listener, 5000),
    {ok, Hello} = gen_tcp:recv(Socket, 0, 5000),
    exit(Client, kill),
    [gen_tcp:close(Each) || Each <- [Socket, Listener]],
    Hello.

%% Shakes hands as far as one gets without the cookie, and leaves the connection open.
wrong_cookie(Self) ->
    Socket = raw_peer:connect("target"),
    ok = raw_peer:send_name(Socket, Self, raw_peer:all_flags()),
    <<"sok">> = raw_peer:recv_packet(Socket),
    ok = raw_peer:send(Socket, raw_peer:packet([<<$r, 1:32>>, erlang:md5("guess")])),
    Socket.

%% The name is registered as long as the connection to epmd is open.
register_name(Name, Port) ->
    {ok, Epmd} = gen_tcp:connect("127.0.0.1", ring_cluster:epmd_port(), [binary, {active, false}]),
    Request = [<<$x, Port:16, 77, 0, 6:16, 5:16, (length(Name)):16>>, Name, <<0:16>>],
    ok = gen_tcp:send(Epmd, [<<(iolist_size(Request)):16>>, Request]),
    {ok, <<_, 0, _/binary>>} = gen_tcp:recv(Epmd, 0, 5000),
    Epmd.

%% Pids of peer@hst, as bytes, that had one place in every table when the hash had no seed.
pids_of_one_hash(Count) ->
    <<Word:64/little>> = <<"peer@hst">>,
    Name = lists:foldl(fun(Each, Hash) ->
                           Product = cut((Hash bxor Each) * factor()),
                           Product bxor (Product bsr 29)
                       end, cut(8 * factor()), [Word, 0]),
    Atom = Name bxor (Name bsr 32),
    %% The types of pids and atoms, the node and its creation.
    Hash = lists:foldl(fun mixed/2, 16#51ED270B9F3C1A77, [?PID, ?ATOM, Atom, 7]),
    Inverse = inverse(factor(), 5, factor()),
    [begin
         Wanted = cut(Inverse * (77 bsl 32 bor N)),
         Last = cut((Wanted bxor (Wanted bsr 32)) * Inverse) bxor Hash,
         <<88, 119, 8, "peer@hst", Last:32, (Last bsr 32):32, 7:32>>
     end || N <- lists:seq(1, Count)].

factor() -> 16#9E3779B97F4A7C15.

cut(Number) -> Number band 16#FFFFFFFFFFFFFFFF.

mixed(Word, Hash) ->
    Product = cut((Hash bxor Word) * factor()),
    Product bxor (Product bsr 32).

inverse(Found, 0, _Odd) -> Found;
inverse(Found, Steps, Odd) -> inverse(cut(Found * (2 - Odd * Found)), Steps - 1, Odd).
