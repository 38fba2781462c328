%% The benchmarks of children on demand, on three BEAM members with states of 1 KB. For bench.erl.
%%
%%   servers  the cost of waking a child, of a call that saves and of one that changes nothing, with
%%            each store
%%   passive  memory and failover with 10,000 active children, among 100,000 and 1,000,000 that are
%%            stored in PostgreSQL. The passive ones are copies of one row, which SQL makes.
-module(bench_servers).
-behaviour(supervisorring_server).

-export([rows/0, supervise/0, each/3, reads/1, start_plain/1, passivate/1, held_by/2, memory/0]).
-export([small_servers/2, with_postgres/2, in_parallel/2, medians/1, stop/1]).
-export([start_link/0, init/1, handle_call/3]).

-define(SUP, 'Elixir.BenchServers').
-define(PLAIN, 'Elixir.BenchPlain').
-define(RUNS, lists:seq(1, 5)).
%% From this id on, the external format of an id has four bytes.
-define(FIRST, 1000).
-define(ACTIVE, 10000).

rows() -> [{"servers", fun servers/1}, {"passive", fun passive/1}].

servers(Dir) ->
    calls("embedded, sync: false", ring(Dir, [{sync, false}])),
    with_postgres(Dir, fun(Settings, _Psql) -> calls("PostgreSQL", ring(Dir, Settings)) end).

calls(Store, [{_, Node} | _] = Members) ->
    Run = fun(Function, Args) -> erpc:call(Node, ?MODULE, Function, Args) end,
    Ids = lists:seq(1, 500),
    Run(each, [Ids, update, 16]),
    Run(start_plain, [Ids]),
    Round = fun() ->
        Run(passivate, [Ids]),
        Wake = Run(each, [Ids, get, 1]),
        Save = Run(each, [Ids, update, 1]),
        [Own, Plain] = [Run(reads, [Sup]) || Sup <- [?SUP, ?PLAIN]],
        [Wake / length(Ids), Save / length(Ids), Wake / Save, Own / Plain]
    end,
    io:format("on demand, ~s: waking ~.1f us, a saving call ~.1f us, ratio ~.2f   (target: 3)~n"
              "    unchanged / plain calls a second, 16 callers: ~.2f   (target: 0.9)~n",
              [Store | medians([Round() || _ <- ?RUNS])]),
    stop(Members).

passive(Dir) ->
    with_postgres(Dir, fun(Settings, Psql) ->
        [{_, Node} | _] = First = ring(Dir, Settings),
        erpc:call(Node, ?MODULE, each, [[?FIRST], update, 1]),
        erpc:call(Node, ?MODULE, passivate, [[?FIRST]]),
        stop(First),
        [begin
             "" = Psql(copy_first_row(Stored)),
             Ids = lists:seq(?FIRST, ?FIRST + Stored - 1, Stored div ?ACTIVE),
             io:format("~b stored, ~b active: ~.1f MiB a member, failover ~.1f ms~n",
                       [Stored, ?ACTIVE | medians([fail(ring(Dir, Settings), Ids) || _ <- ?RUNS])])
         end || Stored <- [100000, 1000000]]
    end).

%% The failover lasts until each child of the killed member has answered.
fail([{_, Node}, _, {_, Victim}] = Members, Ids) ->
    erpc:call(Node, ?MODULE, each, [Ids, has_been_updated, 64]),
    Bytes = lists:sum([erpc:call(Member, ?MODULE, memory, []) || {_, Member} <- Members]),
    Lost = erpc:call(Node, ?MODULE, held_by, [Victim, Ids]),
    _ = os:cmd("kill -KILL " ++ erpc:call(Victim, os, getpid, [])),
    Us = erpc:call(Node, ?MODULE, each, [Lost, has_been_updated, 64]),
    stop(lists:droplast(Members)),
    [Bytes / 3 / (1 bsl 20), Us / 1000].

copy_first_row(Stored) ->
    io_lib:format(
      "with names as materialized (select overlay(name placing int4send(n) from length(name) - 3) "
      "as name from (select name from supervisorring.children limit 1) c, "
      "generate_series(~b, ~b) n), made as (insert into supervisorring.children (key, name) "
      "select sha256(name), name from names on conflict do nothing returning key) "
      "insert into supervisorring.states select made.key, part, state from made, "
      "(select part, state from supervisorring.states limit 1) s; analyze",
      [?FIRST, ?FIRST + Stored - 1]).

medians(Rounds) ->
    [bench:median([lists:nth(N, Round) || Round <- Rounds])
     || N <- lists:seq(1, length(hd(Rounds)))].

with_postgres(Dir, Fun) ->
    Own = filename:join(Dir, peer:random_name()),
    ok = file:make_dir(Own),
    {Server, Url, Bin} = bench_store:start_postgres(Own),
    Psql = fun(Query) -> os:cmd([Bin, "/psql -Xq ", Url, " -c '", Query, "'"]) end,
    try Fun([{store, Url}], Psql)
    after
        {os_pid, OsPid} = erlang:port_info(Server, os_pid),
        os:cmd("kill -KILL " ++ integer_to_list(OsPid))
    end.

ring(Dir, Settings) -> bench_store:members(Dir, 3, [{partitions, quorum} | Settings], ?MODULE).

%% For the row `checkpoints', whose states have 100 bytes.
small_servers(Dir, Ids) ->
    [{_, Node} | _] = Members = ring(Dir, [{sync, true}]),
    erpc:call(Node, ?MODULE, each, [[{small, Id} || Id <- Ids], update, 16]),
    {Members, [{?SUP, {small, Id}} || Id <- Ids]}.

stop(Members) -> [peer:stop(Peer) || {Peer, _} <- Members].

%% On a member

supervise() ->
    [unlink(Sup) || Options <- [[{name, ?SUP}, {on_demand, ?MODULE}], [{name, ?PLAIN}]],
                    {ok, Sup} <- [supervisorring_plain:start_link(Options)]],
    ok.

%% Calls each child once, and returns the microseconds that it took.
each(Ids, Request, Callers) ->
    Call = fun(Caller) ->
        [true = supervisorring:call(?SUP, Id, Request, 60000)
         || {Position, Id} <- lists:enumerate(Ids), Position rem Callers =:= Caller]
    end,
    element(1, timer:tc(fun() -> in_parallel(Callers, Call) end)).

%% Returns the calls of 600 ms.
reads(Sup) ->
    Until = erlang:monotonic_time(millisecond) + 600,
    lists:sum(in_parallel(16, fun(_) -> read(Sup, Until, 0) end)).

read(Sup, Until, Count) ->
    true = supervisorring:call(Sup, rand:uniform(500), get),
    case erlang:monotonic_time(millisecond) < Until of
        true -> read(Sup, Until, Count + 1);
        false -> Count
    end.

in_parallel(Count, Fun) ->
    Requests = [erpc:send_request(node(), fun() -> Fun(N) end) || N <- lists:seq(0, Count - 1)],
    lists:map(fun erpc:receive_response/1, Requests).

start_plain(Ids) ->
    supervisorring:start_children(?PLAIN, [#{id => Id, start => {?MODULE, start_link, []}}
                                           || Id <- Ids]).

passivate(Ids) ->
    [{?SUP, node(Pid)} ! {passivate, Id, Pid}
     || Id <- Ids, Pid <- [supervisorring:whereis(?SUP, Id)]],
    bench:await(fun() -> supervisorring:which_children(?SUP) =:= [] end, 50, 20000),
    timer:sleep(500).

held_by(Node, Ids) -> [Id || Id <- Ids, supervisorring:find(?SUP, Id) =:= Node].

%% Returns the bytes of the BEAM and of its port program.
memory() ->
    lists:foreach(fun erlang:garbage_collect/1, processes()),
    erlang:memory(total) + 1024 * bench_store:peak().

%% The server. It is also the plain child.

start_link() -> gen_server:start_link(?MODULE, plain, []).

init({small, _}) -> {ok, {0, rand:bytes(92)}};
init(_Id) -> {ok, {0, rand:bytes(1000)}}.

handle_call(get, _From, State) -> {reply, true, State};
handle_call(has_been_updated, _From, {Count, _} = State) -> {reply, Count > 0, State};
handle_call(update, _From, {Count, Bytes}) -> {reply, true, {Count + 1, Bytes}}.
