%% What bench_distance.erl runs on its nodes. It is also a server with handle_info/2, which is
%% activated at its new owner when it moves.
-module(bench_distance_node).
-behaviour(supervisorring_server).

-export([start/4, is_serving/2, owned_by/3, create/2, count_lost/2, instances/1]).
-export([times_ms/3, ra_has/2]).
-export([init/1, handle_call/3, handle_info/2]).

-define(TIMEOUT_MS, 60000).

%% Each kind of child has a supervisor of its own.
-type kind() :: idle | listening | migrating.
-type id() :: {Number :: pos_integer(), StateBytes :: pos_integer()}.
-type target() :: {kind(), id()} | {ra, Leader :: {atom(), node()}, id()}.
-type request() :: save | read | cast | start_child.

%% Starts a member as the README does: the application, then the connections, then the supervisor.
-spec start(AppFile :: string(), [{atom(), term()}], Others :: [node()], kind()) -> true.
start(AppFile, Settings, Others, Kind) ->
    bench_quorum_load:start_application(AppFile, Settings),

    Connections = [erpc:send_request(node(), net_kernel, connect_node, [Node]) || Node <- Others],
    _ = [true = erpc:receive_response(Connection) || Connection <- Connections],

    {ok, Sup} = supervisorring:start_link([{name, supervisor(Kind)} | options(Kind)]),
    unlink(Sup).

%% The idle servers are those of bench_quorum_load.erl, whose functions name this supervisor.
supervisor(idle) -> 'Elixir.BenchQuorum';
supervisor(Kind) -> Kind.

options(idle) -> [{on_demand, bench_quorum_load}, {passivate_after, infinity}];
options(listening) -> [{on_demand, ?MODULE}, {passivate_after, infinity}];
options(migrating) -> [].

-spec is_serving(kind(), Owners :: pos_integer()) -> boolean().
is_serving(Kind, Owners) ->
    #{health := #{problems := Problems}} = supervisorring:status(),
    Problems =:= [] andalso
        Owners =:= length(lists:usort([find(Kind, Id) || Id <- lists:seq(1, 128)])).

-spec owned_by(kind(), node(), [id()]) -> [id()].
owned_by(Kind, Node, Ids) -> [Id || Id <- Ids, find(Kind, Id) =:= Node].

find(Kind, Id) -> supervisorring:find(supervisor(Kind), Id).

%% Gives each child a state that differs from its initial one. Two calls by id leave its location in
%% this node's cache, as a move finds it in a ring that is in use.
-spec create(kind(), [id()]) -> term().
create(migrating, Ids) ->
    each(Ids, fun(Id) ->
        gen_server:cast(request({migrating, Id}, start_child), marked),
        [call(migrating, Id, get) || _ <- [1, 2]]
    end);
create(Kind, Ids) ->
    each(Ids, fun(Id) -> [request({Kind, Id}, Request) || Request <- [save, read]] end).

%% Counts the children that no longer have the state of create/2.
-spec count_lost(kind(), [id()]) -> non_neg_integer().
count_lost(Kind, Ids) ->
    IsKept = fun(Id) when Kind =:= migrating -> call(Kind, Id, get) =:= marked;
                (Id) -> call(Kind, Id, has_been_updated)
             end,
    length([lost || false <- each(Ids, IsKept)]).

each(Ids, Fun) ->
    Callers = 64,
    lists:append(bench_servers:in_parallel(Callers, fun(Caller) ->
        [Fun(Id) || {Position, Id} <- lists:enumerate(Ids), Position rem Callers =:= Caller]
    end)).

-spec instances(kind()) -> [pid()].
instances(Kind) -> [Pid || {_, Pid, _, _} <- supervisor:which_children(supervisor(Kind))].

%% Returns the time of each request. The pause before each lets the work of the last one end.
-spec times_ms(target(), [request()], PauseMs :: non_neg_integer()) -> [float()].
times_ms(Target, Requests, PauseMs) ->
    [begin
         timer:sleep(PauseMs),
         bench_quorum:ms(fun() -> request(Target, Request) end)
     end || Request <- Requests].

request({ra, Leader, {Number, Bytes}}, save) ->
    {ok, ok, _} = ra:process_command(Leader, {Number, rand:bytes(Bytes)}, ?TIMEOUT_MS);
request({ra, Leader, _Id}, read) ->
    {ok, _, _} = ra:leader_query(Leader, fun erlang:map_size/1, ?TIMEOUT_MS);
request({ra, Leader, {Number, Bytes}}, cast) ->
    ok = ra:pipeline_command(Leader, {Number, rand:bytes(Bytes)});
request({Kind, Id}, save) ->
    true = call(Kind, Id, update);
request({Kind, Id}, read) ->
    true = call(Kind, Id, has_been_updated);
request({Kind, Id}, cast) ->
    ok = supervisorring:cast(supervisor(Kind), Id, credit);
request({Kind, Id}, start_child) ->
    Spec = #{id => Id, start => {bench_children, start_link, []}},
    {ok, Pid} = supervisorring:start_child(supervisor(Kind), Spec),
    Pid.

call(Kind, Id, Request) -> supervisorring:call(supervisor(Kind), Id, Request, ?TIMEOUT_MS).

%% Tells whether the local server of ra has applied its log up to that index.
-spec ra_has(Server :: {atom(), node()}, Index :: non_neg_integer()) -> boolean().
ra_has(Server, Index) ->
    {ok, {{Applied, _Term}, _}, _} = ra:local_query(Server, fun erlang:map_size/1),
    Applied >= Index.

%% The server

init(Id) -> bench_quorum_load:init(Id).

handle_call(Request, From, State) -> bench_quorum_load:handle_call(Request, From, State).

handle_info(_Message, State) -> {noreply, State}.
