%% Servers on demand on three BEAM members, and helpers for the rows that use such a ring.
-module(bench_servers).
-behaviour(supervisorring_server).

-export([supervise/0, each/3, memory/0]).
-export([small_servers/2, with_postgres/2, in_parallel/2, map_in_parallel/2, medians/1, stop/1]).
-export([init/1, handle_call/3]).

-define(SUP, 'Elixir.BenchServers').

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
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}, {on_demand, ?MODULE}]),
    unlink(Sup),
    ok.

%% Calls each child once, and returns the microseconds that it took.
each(Ids, Request, Callers) ->
    Shares = maps:groups_from_list(fun({N, _}) -> N rem Callers end, lists:enumerate(Ids)),
    Call = fun(Share) ->
        [true = supervisorring:call(?SUP, Id, Request, 60000) || {_, Id} <- Share]
    end,
    element(1, timer:tc(fun() -> map_in_parallel(Call, maps:values(Shares)) end)).

in_parallel(Count, Fun) -> map_in_parallel(Fun, lists:seq(0, Count - 1)).

%% Each process gets a copy of all that `Fun' refers to.
map_in_parallel(Fun, Arguments) ->
    Requests = [erpc:send_request(node(), fun() -> Fun(Argument) end) || Argument <- Arguments],
    lists:map(fun erpc:receive_response/1, Requests).

%% Returns the bytes of the BEAM and of its port program.
memory() ->
    lists:foreach(fun erlang:garbage_collect/1, processes()),
    erlang:memory(total) + 1024 * bench_store:peak().

%% The server

init({small, _}) -> {ok, {0, rand:bytes(92)}}.

handle_call(update, _From, {Count, Bytes}) -> {reply, true, {Count + 1, Bytes}}.
