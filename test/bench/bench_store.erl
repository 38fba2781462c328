%% The benchmarks of checkpoints on BEAM members, for bench.erl.
%%
%%   checkpoints  updates a second on three members, beside Mnesia and ra, and on larger rings. A
%%                caller calls one of 1,000 servers by pid, which stores 100 bytes and then replies.
%%                ra takes part if RA_EBINS lists the directories of ra and its dependencies.
-module(bench_store).
-behaviour(gen_server).

-export([rows/0, supervise/0, start_server/3, load/3, prepare_mnesia/1, prepare_ra/1, peak/0]).
-export([start_postgres/1, members/4, rivals/4, ring/3, rate/2, ra_paths/0]).
-export([start_link/2, init/1, handle_call/3, handle_cast/2]).
-export([apply/3]).  % With init/1, this is a state machine of ra.

-compile({no_auto_import, [apply/3]}).

-define(SUP, 'Elixir.BenchStore').
%% Each member has to get some of the servers.
-define(SERVERS, bench:scaled(1000, 100)).
-define(RUN_MS, bench:scaled(600, 100)).

rows() ->
    [{"checkpoints", fun checkpoints/1}].

checkpoints(Dir) ->
    io:format("updates a second                    1 caller  16 callers  256 callers~n"),
    compare([{"embedded", ring(Dir, 3, [])}, {"memory", ring(Dir, 3, [{store, memory}])},
             {"Mnesia transactions", mnesia(Dir)}]),
    compare([{"embedded, sync", ring(Dir, 3, [{sync, true}])},
             {"on demand by id, sync", bench_servers:small_servers(Dir, ids())}
             | [{"ra", ra(Dir, Paths)} || Paths <- [ra_paths()], Paths =/= []]]),
    [compare([{io_lib:format("embedded, ~b members", [Size]), ring(Dir, Size, [])}])
     || Size <- lists:usort([bench:scaled(5, 4), bench:scaled(10, 4)])],
    ok.

%% The contenders take turns in each run.
compare(Contenders) ->
    Rates = [{Name, Callers, rate(Cluster, Callers)}
             || _ <- lists:seq(1, bench_quorum:rounds()), {Name, Cluster} <- Contenders,
                Callers <- [1, 16, 256]],
    Median = fun(Name, Callers) ->
        bench:median([Rate || {Of, By, Rate} <- Rates, Of =:= Name, By =:= Callers])
    end,
    [io:format("    ~-30s~10b~12b~13b~n", [Name | [Median(Name, N) || N <- [1, 16, 256]]])
     || {Name, _} <- Contenders],
    [peer:stop(Peer) || {_, {Members, _}} <- Contenders, {Peer, _} <- Members].

rate({[{_, First} | _], Pids}, Callers) ->
    erpc:call(First, ?MODULE, load, [Pids, Callers, ?RUN_MS]) * 1000 div ?RUN_MS.

start_postgres(Dir) ->
    {ok, Socket} = gen_tcp:listen(0, [{ip, loopback}]),
    {ok, Port} = inet:port(Socket),
    ok = gen_tcp:close(Socket),
    Bin = string:trim(os:cmd("../postgres.sh --bin")),
    Url = "postgres://ring:sesame@127.0.0.1:" ++ integer_to_list(Port) ++ "/postgres",
    Args = [filename:join(Dir, "database"), integer_to_list(Port)],
    Server = open_port({spawn_executable, "../postgres.sh"}, [{args, Args}, stderr_to_stdout]),
    bench:await(fun() -> os:cmd(Bin ++ "/psql -XAt -c 'select 1' " ++ Url) =:= "1\n" end),
    {Server, Url, Bin}.

%% Clusters, as {Members, Pids}

ring(Dir, Size, Settings) ->
    [{_, First} | _] = Members = members(Dir, Size, Settings, ?MODULE),
    {Members, [erpc:call(First, ?MODULE, start_server, [ring, Id, none]) || Id <- ids()]}.

members(Dir, Size, Settings, Module) ->
    {_, First} = Founder = member(Dir, Settings),
    Members = [Founder | [member(Dir, [{join, [First]} | Settings]) || _ <- lists:seq(2, Size)]],
    [bench:await(fun() -> length(erpc:call(Node, supervisorring_ring, up, [])) =:= Size end)
     || {_, Node} <- Members],
    [ok = erpc:call(Node, Module, supervise, []) || {_, Node} <- Members],
    timer:sleep(1000),
    Members.

member(Dir, Settings) -> bench_member:start_member(Dir, peer:random_name("store"), Settings).

%% Returns that cluster with its name, unless it is not installed.
rivals(mnesia, Dir, Count, Bytes) -> [{"Mnesia", resize(mnesia(Dir), Count, Bytes)}];
rivals(ra, Dir, Count, Bytes) ->
    [{"ra", resize(ra(Dir, Paths), Count, Bytes)} || Paths <- [ra_paths()], Paths =/= []].

resize({Members, Pids}, Count, Bytes) ->
    Used = lists:sublist(Pids, Count),
    [ok = gen_server:call(Pid, {resize, Bytes}) || Pid <- Used],
    {Members, Used}.

mnesia(Dir) ->
    [{_, First} | _] = Members = beams([]),
    Nodes = [Node || {_, Node} <- Members],
    [ok = erpc:call(Node, ?MODULE, prepare_mnesia, [Dir]) || Node <- Nodes],
    ok = erpc:call(First, mnesia, create_schema, [Nodes]),
    [ok = erpc:call(Node, mnesia, start, []) || Node <- Nodes],
    {atomic, ok} = erpc:call(First, mnesia, create_table, [states, [{disc_copies, Nodes}]]),
    {Members, spread(Nodes, mnesia, none)}.

ra(Dir, Paths) ->
    [{_, First} | _] = Members = beams(Paths),
    Nodes = [Node || {_, Node} <- Members],
    [ok = erpc:call(Node, ?MODULE, prepare_ra, [Dir]) || Node <- Nodes],
    Servers = [{states, Node} || Node <- Nodes],
    Machine = {module, ?MODULE, #{}},
    {ok, _, []} = erpc:call(First, ra, start_cluster, [default, states, Machine, Servers]),
    {ok, _, Leader} = erpc:call(First, ra, members, [hd(Servers)]),
    {Members, spread(Nodes, ra, Leader)}.

ra_paths() -> string:lexemes(os:getenv("RA_EBINS", ""), ":").

beams(Paths) ->
    Args = ["-kernel", "logger_level", "error", "-pa" | Paths],
    [bench_member:start_beam(#{name => peer:random_name("store"), args => Args})
     || _ <- [1, 2, 3]].

spread(Nodes, Store, Leader) ->
    [erpc:call(lists:nth(1 + Id rem 3, Nodes), ?MODULE, start_server, [Store, Id, Leader])
     || Id <- ids()].

ids() -> lists:seq(1, ?SERVERS).

%% On a member

supervise() ->
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}]),
    unlink(Sup),
    ok.

%% With its default thresholds, Mnesia reports that it is overloaded.
prepare_mnesia(Dir) ->
    application:set_env([{mnesia, [{dir, filename:join(Dir, node())}, {dc_dump_limit, 40},
                                   {dump_log_write_threshold, 50000}]}], [{persistent, true}]).

prepare_ra(Dir) ->
    {ok, _} = ra:start_in(filename:join(Dir, node())),
    ok.

start_server(ring, Id, _Leader) ->
    Spec = #{id => Id, start => {?MODULE, start_link, [ring, Id]}},
    {ok, Pid} = supervisorring:start_child(?SUP, Spec),
    Pid;
start_server(Store, Id, Leader) ->
    {ok, Pid} = gen_server:start(?MODULE, {{Store, Leader}, Id}, []),
    Pid.

%% Returns the number of updates.
load(Pids, Callers, Ms) ->
    persistent_term:put(?MODULE, list_to_tuple(Pids)),
    Until = erlang:monotonic_time(millisecond) + Ms,
    Requests = [erpc:send_request(node(), fun() -> update(Until, 0) end)
                || _ <- lists:seq(1, Callers)],
    lists:sum([erpc:receive_response(Request) || Request <- Requests]).

update(Until, Count) ->
    Servers = persistent_term:get(?MODULE),
    case element(rand:uniform(tuple_size(Servers)), Servers) of
        {Sup, Id} -> true = supervisorring:call(Sup, Id, update);
        Pid -> ok = gen_server:call(Pid, update)
    end,
    case erlang:monotonic_time(millisecond) < Until of
        true -> update(Until, Count + 1);
        false -> Count
    end.

%% Returns the most KiB that the port program has had resident.
peak() ->
    #{os_pid := OsPid} = supervisorring_port:program(),
    {ok, Status} = file:read_file("/proc/" ++ integer_to_list(OsPid) ++ "/status"),
    {match, [KiB]} = re:run(Status, "VmHWM:\\s+(\\d+)", [{capture, all_but_first, list}]),
    list_to_integer(KiB).

%% The server

start_link(Store, Id) -> gen_server:start_link(?MODULE, {Store, Id}, []).

init(#{}) -> #{};
init({ring, Id}) -> {ok, {ring, Id, supervisorring:restored(rand:bytes(100))}};
init({Store, Id}) -> {ok, {Store, Id, rand:bytes(100)}}.

handle_call(update, _From, {Store, Id, <<Count:64, Rest/binary>>}) ->
    State = <<(Count + 1):64, Rest/binary>>,
    {reply, store(Store, Id, State), {Store, Id, State}};
handle_call({resize, Bytes}, _From, {Store, Id, _}) ->
    {reply, ok, {Store, Id, rand:bytes(Bytes)}}.

handle_cast(_Request, Server) -> {noreply, Server}.

store(ring, _Id, State) ->
    supervisorring:checkpoint(State);
store({mnesia, _}, Id, State) ->
    {atomic, ok} = mnesia:sync_transaction(fun() -> mnesia:write({states, Id, State}) end),
    ok;
store({ra, Leader}, Id, State) ->
    {ok, ok, _} = ra:process_command(Leader, {Id, State}),
    ok.

apply(#{index := Index}, {Id, State}, States) when is_integer(Id) ->
    Next = States#{Id => State},
    {Next, ok, [{release_cursor, Index, Next} || Index rem 20000 =:= 0]};
apply(_Meta, _Command, States) ->
    {States, ok}.
