%% The row `rows', for bench.erl: a server with 100,000 rows of 300 bytes beside one with 100, on
%% three members with each store. The requests come from the server's own member.
%%
%% An append also deletes the oldest row, so that both servers keep their sizes. If EARLIER names
%% a built checkout, that release takes part.
-module(bench_rows).
-behaviour(supervisorring_server).

-export([rows/0, supervise/0, fill/1, measure/1]).
-export([init/1, handle_call/3]).

%% The id of a server is the number of its rows.
-type id() :: pos_integer().
-type state() :: {First :: pos_integer(), Next :: pos_integer()}.

-define(SUP, 'Elixir.BenchRows').
-define(TEXT, <<0:300/unit:8>>).
-define(TIMEOUT_MS, 600000).

-spec rows() -> [{string(), fun((file:filename()) -> ok)}].
rows() -> [{"rows", fun both_stores/1}].

both_stores(Dir) ->
    compare("the embedded store", Dir, fun(_Ring) -> [{sync, true}] end),
    bench_servers:with_postgres(Dir, fun(Settings, _Psql) ->
        compare("PostgreSQL", Dir, fun(Ring) -> [{store_schema, "ring_" ++ Ring} | Settings] end)
    end).

compare(Store, Dir, Settings) ->
    Ids = [bench:scaled(100000), 100],
    Rings = [{Name, ring(Dir, Release, Settings(integer_to_list(Number)), Ids)}
             || {Number, {Name, Release}} <- lists:enumerate(bench_quorum:releases())],
    Measure = fun({First, Id}) -> erpc:call(owner(First, Id), ?MODULE, measure, [Id]) end,
    bench_quorum:compare(["a server with rows in ", Store],
                         ["an append, us", "the last 50 rows, us", "an activation, us",
                          "bytes of its processes"],
                         [{io_lib:format("~b, ~s", [Id, Name]), {First, Id}}
                          || {Name, [{_, First} | _]} <- Rings, Id <- Ids],
                         Measure),
    lists:foreach(fun({_, Members}) -> bench_quorum:stop(Members) end, Rings).

ring(Dir, Release, Settings, Ids) ->
    Members = bench_quorum:ring(Dir, Release, Settings, 3),
    [First | _] = Nodes = bench_quorum:nodes_of(Members),
    _ = [erpc:call(Node, ?MODULE, supervise, []) || Node <- Nodes],
    Owners = fun() -> lists:usort([owner(First, Id) || Id <- lists:seq(1, 64)]) end,
    bench:await(fun() -> length(Owners()) =:= 3 end),

    _ = [erpc:call(First, ?MODULE, fill, [Id]) || Id <- Ids],
    Members.

owner(Member, Id) -> erpc:call(Member, supervisorring, find, [?SUP, Id]).

%% On a member

-spec supervise() -> true.
supervise() ->
    {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}, {on_demand, ?MODULE}]),
    unlink(Sup).

-spec fill(id()) -> ok.
fill(Id) -> lists:foreach(fun(_) -> call(Id, {add, 100}) end, lists:seq(1, Id div 100)).

-spec measure(id()) -> [number()].
measure(Id) ->
    Activate = fun() ->
        ok = supervisorring:terminate_child(?SUP, Id),
        us(fun() -> call(Id, pids) end)
    end,
    Times = [median_of(fun() -> us(fun() -> call(Id, append) end) end),
             median_of(fun() -> us(fun() -> 50 = length(call(Id, last)) end) end),
             median_of(Activate)],

    _ = [call(Id, Request) || Request <- [append, last]],
    Times ++ [lists:sum(lists:map(fun memory/1, call(Id, pids)))].

median_of(Sample) -> bench:median([Sample() || _ <- lists:seq(1, bench:scaled(200))]).

us(Fun) -> element(1, timer:tc(Fun)).

memory(Pid) ->
    true = garbage_collect(Pid),
    [{memory, Bytes}, {binary, Binaries}] = process_info(Pid, [memory, binary]),
    Bytes + lists:sum([Size || {_Id, Size, _References} <- Binaries]).

call(Id, Request) -> supervisorring:call(?SUP, Id, Request, ?TIMEOUT_MS).

%% The server

-spec init(id()) -> {ok, state()}.
init(_Id) -> {ok, {1, 1}}.

-spec handle_call({add, pos_integer()} | append | last | pids, gen_server:from(), state()) ->
          {reply, term(), state()}.
handle_call({add, Count}, _From, {First, Next}) ->
    _ = [supervisorring_server:put_row(line, N, ?TEXT) || N <- lists:seq(Next, Next + Count - 1)],
    {reply, ok, {First, Next + Count}};
handle_call(append, _From, {First, Next}) ->
    ok = supervisorring_server:put_row(line, Next, ?TEXT),
    ok = supervisorring_server:delete_row(line, First),
    {reply, ok, {First + 1, Next + 1}};
handle_call(last, _From, State) ->
    {reply, supervisorring_server:rows(line, [{last, 50}]), State};
handle_call(pids, _From, State) ->
    {parent, Front} = process_info(self(), parent),
    {reply, [Front, self()], State}.
