%% A real PostgreSQL server for one test case, its pooler and standby, and a proxy that loses
%% replies.
-module(postgres_kit).

-export([start/1, restart/1, kill/1, url/1, psql/2, psql_file/2]).
-export([start_proxy/1, start_proxy/2, lose_next_commit/1, hold_marked/1, marked_requests/1]).
-export([start_pooler/2, start_standby/2, dump/2]).

%% Without PostgreSQL, this skips the running case or group. CI installs it, so there that fails.
start(Name) ->
    Why = string:trim(os:cmd(script() ++ " --bin")),
    case {filelib:is_dir(Why), os:getenv("REQUIRE_TEST_TOOLS")} of
        {true, _} -> start(Name, []);
        {false, false} -> throw({skip, Why});
        {false, _} -> ct:fail(Why)
    end.

start_pooler(Name, #{port := Port}) -> start(Name, ["--pooler", integer_to_list(Port)]).

%% Returns when the standby is synchronous.
start_standby(Name, #{port := Port} = Primary) ->
    Standby = start(Name, ["--standby", integer_to_list(Port)]),
    "" = psql(Primary, "alter system set synchronous_standby_names = '*'"),
    "t" = psql(Primary, "select pg_reload_conf()"),
    State = fun() -> psql(Primary, "select sync_state from pg_stat_replication") end,
    eventually:eventually(State, "sync"),
    Standby.

start(Name, Role) ->
    Port = free_port:reserve(),
    restart(#{name => Name, port => Port, role => Role}).

restart(#{name := Name, port := Port, role := Role} = Server) ->
    Program = ring_cluster:run(Name, script(),
                               Role ++ [ring_cluster:data_dir(Name), integer_to_list(Port)]),
    eventually:eventually(fun() -> psql(Server, "select 1") end, "1"),
    Server#{program => Program}.

kill(#{program := Program, port := Port}) ->
    ring_cluster:kill(Program),
    Connect = fun() -> gen_tcp:connect({127, 0, 0, 1}, Port, []) end,
    eventually:eventually(Connect, {error, econnrefused}).

url(#{port := Port}) -> "postgres://ring:sesame@127.0.0.1:" ++ integer_to_list(Port) ++ "/postgres".

psql(Server, Query) -> run_psql(Server, ["-c", Query]).
psql_file(Server, File) -> run_psql(Server, ["-1", "-o", "/dev/null", "-f", File]).

dump(Server, File) -> run("pg_dump", Server, ["-n", "supervisorring", "-f", File]).

run_psql(Server, Args) -> run("psql", Server, ["-XqAt" | Args]).

run(Name, Server, Args) ->
    Program = filename:join(string:trim(os:cmd(script() ++ " --bin")), Name),
    Options = [{args, ["-d", url(Server) | Args]}, exit_status, stderr_to_stdout],
    string:trim(output(open_port({spawn_executable, Program}, Options))).

output(Port) ->
    receive
        {Port, {data, Text}} -> Text ++ output(Port);
        {Port, {exit_status, _}} -> ""
    end.

script() -> filename:join([ring_cluster:root(), "test", "postgres.sh"]).

%% The proxy

%% Returns a server for url/1. The proxy ends with the calling process.
start_proxy(Server) -> start_proxy(Server, <<"unanswered">>).

%% A request is marked if it contains these bytes.
start_proxy(#{port := Target}, Mark) ->
    {ok, Listener} = gen_tcp:listen(0, [binary, {ip, loopback}, {active, false}, {buffer, 65536}]),
    {ok, Port} = inet:port(Listener),
    Proxy = #{port => Port, mark => Mark, marked => atomics:new(1, []),
              losses => atomics:new(1, []), holds => atomics:new(1, [])},
    spawn(fun() -> accept(Listener, Target, Proxy) end),
    Proxy.

marked_requests(#{marked := Marked}) -> atomics:get(Marked, 1).

%% The server commits the next marked transaction, and the client's connection closes in place of
%% the reply.
lose_next_commit(#{losses := Losses}) -> atomics:put(Losses, 1, 1).

%% From now on, a connection hangs at its first marked request.
hold_marked(#{holds := Holds}) -> atomics:put(Holds, 1, 1).

accept(Listener, Target, Proxy) ->
    case gen_tcp:accept(Listener) of
        {ok, Client} ->
            spawn(fun() -> accept(Listener, Target, Proxy) end),
            {ok, Server} = gen_tcp:connect({127, 0, 0, 1}, Target, [binary]),
            ok = inet:setopts(Client, [{active, true}]),
            relay(Client, Server, Proxy);
        {error, closed} ->
            ok
    end.

relay(Client, Server, #{mark := Mark, marked := Marked, losses := Losses} = Proxy) ->
    receive
        {tcp, Client, Bytes} ->
            IsMarked = binary:match(Bytes, Mark) =/= nomatch,
            IsMarked andalso atomics:add(Marked, 1, 1),
            IsMarked andalso atomics:get(maps:get(holds, Proxy), 1) =:= 1
                andalso receive {tcp_closed, _} -> exit(normal) end,
            ok = gen_tcp:send(Server, Bytes),
            case IsMarked andalso atomics:exchange(Losses, 1, 0) =:= 1 of
                true -> lose_reply(Client, Server);
                false -> relay(Client, Server, Proxy)
            end;
        {tcp, Server, Bytes} ->
            _ = gen_tcp:send(Client, Bytes),
            relay(Client, Server, Proxy);
        {tcp_closed, _} ->
            ok
    end.

%% The server's end stays open, as it does when a network fails.
lose_reply(Client, Server) ->
    receive {tcp, Server, _Reply} -> gen_tcp:close(Client) end,
    receive {tcp_closed, Server} -> ok end.
