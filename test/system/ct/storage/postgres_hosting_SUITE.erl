%% What a hosted PostgreSQL brings along: publications, constraints, limits and proxies.
-module(postgres_hosting_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(bank_kit, [run/3, await/2]).
-import(postgres_kit, [psql/2, url/1]).
-import(postgres_ring_kit, [server/1]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [a_published_schema_is_upgraded, a_refused_save_is_no_outage, a_slow_scan_delays_no_save,
     timers_fire_with_one_connection, full_tls_records_are_read,
     a_new_password_is_read_from_the_passfile, ssl_true_verifies_the_server].

init_per_testcase(_Case, Config) -> [{server, postgres_kit:start("database")} | Config].
end_per_testcase(_Case, _Config) -> ok.

a_published_schema_is_upgraded(Config) ->
    Server = server(Config),
    "" = postgres_kit:psql_file(Server, store_kit:fixture("store-1/postgres-revision-2.sql")),
    "" = psql(Server, "set client_min_messages = error; create publication every for all tables"),
    One = member(url(Server)),
    fire_timer(One),
    assert_no_outage(One).

%% A deferred trigger fails the commit, and no single statement.
a_refused_save_is_no_outage(Config) ->
    One = member(url(server(Config))),
    "" = psql(server(Config),
              "create function refuse() returns trigger language plpgsql as "
              "$$ begin raise 'not this one'; end $$; "
              "create constraint trigger refuse after insert on supervisorring.states initially "
              "deferred for each row when (position('countaM' in new.state) > 0) "
              "execute function refuse()"),
    Add = fun(N) -> catch supervisorring:call(bank, {bank, N}, {run, [{add, N}]}, 10000) end,
    Results = ring_cluster:in(One, fun() -> server_kit:in_parallel(90, Add) end),
    ?assertEqual([$M], lists:seq(1, 90) -- Results),
    postgres_ring_kit:await_line(One, "not this one"),
    assert_no_outage(One).

%% A long snapshot makes the scan for due timers slow. Here it never ends.
a_slow_scan_delays_no_save(Config) ->
    Proxy = postgres_kit:start_proxy(server(Config), <<"and due <= ">>),
    postgres_kit:hold_marked(Proxy),
    One = member(url(Proxy)),
    await(fun() -> postgres_kit:marked_requests(Proxy) > 0 end, true),
    ?assertEqual([1, 2, 3], [run(One, 1, [{add, 1}]) || _ <- [1, 2, 3]]),
    assert_no_outage(One).

timers_fire_with_one_connection(Config) ->
    "" = psql(server(Config), "create role app login password 'sesame' connection limit 1; "
                              "grant create on database postgres to app"),
    fire_timer(member(string:replace(url(server(Config)), "ring", "app"))).

a_new_password_is_read_from_the_passfile(Config) ->
    #{port := Port} = Server = server(Config),
    File = store_kit:file(Config, "pgpass"),
    Write = fun(Password) ->
        ok = file:write_file(File, lists:concat(["127.0.0.1:", Port, ":postgres:app:", Password])),
        ok = file:change_mode(File, 8#600)
    end,
    "" = psql(Server, "create role app login password 'first'; "
                      "grant create on database postgres to app"),
    Write("first"),
    One = member([string:replace(url(Server), "ring:sesame", "app"), "?passfile=", File]),

    "" = psql(Server, "alter role app password 'second'"),
    ?assertEqual(1, run(One, 1, [{add, 1}])),
    _ = psql(Server, "select pg_terminate_backend(pid) from pg_stat_activity "
                     "where usename = 'app'"),
    postgres_ring_kit:await_line(One, "password authentication failed"),
    Write("second"),
    ?assertEqual(2, run(One, 1, [{add, 1}])).

%% libpq left the end of such a record in OpenSSL, and the member waited for the socket.
full_tls_records_are_read(Config) ->
    One = member(url(start_tls_proxy(server(Config))) ++
                     "?ssl=true&sslmode=require&channel_binding=disable"),
    [begin
         Steps = [{note, binary:copy(<<"x">>, Bytes)}],
         run(One, Bytes, [{schedule, Name, 86400000, Steps} || Name <- [a, b, c]]),
         Read = fun() -> supervisorring:store({read, bank, {bank, Bytes}}) end,
         ?assertMatch({ok, {_, [_, _, _]}}, ring_cluster:in(One, Read))
     end || Bytes <- lists:seq(10000, 22000, 1000)],
    assert_no_outage(One).

%% It took any certificate, whereas Postgrex verifies it.
ssl_true_verifies_the_server(Config) ->
    #{port := Port, authorities := Authorities} = start_tls_proxy(server(Config)),
    File = store_kit:file(Config, "root.crt"),
    ok = file:write_file(File, public_key:pem_encode([{'Certificate', Der, not_encrypted}
                                                      || Der <- Authorities])),
    Url = url(#{port => Port}) ++ "?ssl=true&channel_binding=disable",
    [begin
         Node = ring_cluster:start_ringnode(Name, ["--store", Url ++ Query]),
         await(fun() -> re:run(ring_cluster:log(Node), Why ++ ".*sslrootcert.*sslmode=require",
                               [{capture, none}]) end, match),
         ring_cluster:kill(Node)
     end || {Name, Query, Why} <- [{"unknown", "", "certificate"},
                                   {"misnamed", "&sslrootcert=" ++ File, "not match host name"}]],

    Named = string:replace(Url, "127.0.0.1", "localhost"),
    ?assertEqual(1, run(member([Named, "&sslrootcert=", File]), 1, [{add, 1}])).

member(Url) -> hd(bank_kit:bank(["bank1"], #{store => Url})).

%% Only a scan finds a timer that is so far ahead.
fire_timer(Member) ->
    0 = run(Member, 1, [{schedule, alarm, 3500, [{add, 1}]}]),
    await(fun() -> run(Member, 1, []) end, 1).

assert_no_outage(Member) ->
    ?assertEqual([], dropin_kit:lines(Member, "PostgreSQL is not available: ")).

%% It ends TLS, and gathers the server's replies so that they fill whole records.
start_tls_proxy(#{port := Target}) ->
    {ok, _} = application:ensure_all_started(ssl),
    Key = [{key, {namedCurve, secp256r1}}, {digest, sha256}],
    Name = {'Extension', {2, 5, 29, 17}, false, [{dNSName, "localhost"}]},
    Options = public_key:pkix_test_data(#{root => Key, peer => [{extensions, [Name]} | Key]}),
    {ok, Listener} = gen_tcp:listen(0, [binary, {ip, loopback}, {active, false}, {nodelay, true}]),
    {ok, Port} = inet:port(Listener),
    spawn(fun() -> accept(Listener, Target, Options) end),
    #{port => Port, authorities => proplists:get_value(cacerts, Options)}.

accept(Listener, Target, Options) ->
    case gen_tcp:accept(Listener) of
        {ok, Plain} ->
            spawn(fun() -> accept(Listener, Target, Options) end),
            {ok, _RequestForTls} = gen_tcp:recv(Plain, 8),
            ok = gen_tcp:send(Plain, "S"),
            [relay_to(Target, Client) || {ok, Client} <- [ssl:handshake(Plain, Options)]];
        {error, closed} ->
            ok
    end.

relay_to(Target, Client) ->
    _ = ssl:setopts(Client, [{active, true}]),
    {ok, Server} = gen_tcp:connect({127, 0, 0, 1}, Target, [binary, {nodelay, true}]),
    relay(Client, Server).

relay(Client, Server) ->
    receive
        {ssl, Client, Bytes} -> _ = gen_tcp:send(Server, Bytes), relay(Client, Server);
        {tcp, Server, Bytes} -> _ = ssl:send(Client, gather(Bytes)), relay(Client, Server);
        _Closed -> ok
    end.

gather(Bytes) ->
    receive {tcp, _, More} -> gather(<<Bytes/binary, More/binary>>)
    after 10 -> Bytes
    end.
