%% Servers answer from memory only within their member's lease, with both stores. The BEAM `c' has
%% servers in Erlang and in C++, and `x' is a C node.
-module(read_lease_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).

-define(SUPERVISORS, [{tallies, tally_server}, {natives, native_tally}]).

suite() -> [{timetrap, {seconds, 150}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [a_paused_member_answers_no_old_value],
    [{embedded, Cases}, {postgres, Cases ++ [reads_go_on_while_the_database_is_down]}].

init_per_suite(Config) -> server_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(Store, Config) -> [{store, Store} | Config].
end_per_group(_Store, _Config) -> ok.

%% The calls wait in the paused member's sockets ahead of any news of the failover. It cannot tell
%% when they were made, so it must not answer them.
a_paused_member_answers_no_old_value(Config) ->
    {Caller, Beam, CNode, _Database} = ring(Config),
    OfBeam = in(Beam, fun() -> os:getpid() ++ " " ++ ring_cluster:program_pid() end),
    OfCNode = integer_to_list(maps:get(os_pid, CNode)),
    [begin
         [server_kit:await_owners(Caller, Sup, ["a", "b", "c", "x"]) || {Sup, _} <- ?SUPERVISORS],
         Read = fun() -> read_beside_successors(servers_of(Name), OsPids) end,
         ?assertEqual({Name, []}, {Name, ring_cluster:in(Caller, Read, 60000)})
     end || {Name, OsPids} <- [{"c", OfBeam}, {"x", OfCNode}]].

read_beside_successors(Servers, OsPids) ->
    Old = [{supervisorring:call(Sup, Id, {add, 1}, 30000), supervisorring:whereis(Sup, Id)}
           || {Sup, Id} <- Servers],
    Reads = hanging_kit:while_frozen(OsPids, fun() ->
        Early = [gen_server:send_request(Pid, get) || {_, Pid} <- Old],
        [2 = supervisorring:call(Sup, Id, {add, 1}, 30000) || {Sup, Id} <- Servers],
        Early
    end),
    [Reply || Read <- Reads, {reply, _} = Reply <- [gen_server:receive_response(Read, 30000)]].

reads_go_on_while_the_database_is_down(Config) ->
    {Caller, _Beam, _CNode, Database} = ring(Config),
    Servers = in(Caller, fun() -> servers_of("c") ++ servers_of("x") end),
    Call = fun(Request) -> [supervisorring:call(Sup, Id, Request) || {Sup, Id} <- Servers] end,
    Counts = in(Caller, fun() -> Call({add, 1}) end),

    %% This outlasts the lease in the database.
    postgres_kit:kill(Database),
    [begin
         ?assertEqual(Counts, in(Caller, fun() -> Call(get) end)),
         timer:sleep(100)
     end || _ <- lists:seq(1, 70)].

ring(Config) ->
    {Database, Env, Flags} = case proplists:get_value(store, Config) of
        embedded -> {none, #{}, []};
        postgres ->
            Server = postgres_kit:start("database"),
            {Server, #{store => postgres_kit:url(Server)}, ["--store", postgres_kit:url(Server)]}
    end,
    Workers = [proplists:get_value(workers, Config)],
    [Caller, _, Beam] = Beams = dropin_kit:members(["a", "b", "c"], Env#{workers => Workers}),
    [server_kit:supervise(Member, [{name, Sup}, {on_demand, Module}])
     || {Sup, Module} <- ?SUPERVISORS, Member <- Beams],
    CNode = server_kit:c_node("x", ["a"], proplists:get_keys(?SUPERVISORS), Flags, Config),
    [server_kit:await_owners(Caller, Sup, ["a", "b", "c", "x"]) || {Sup, _} <- ?SUPERVISORS],
    {Caller, Beam, CNode, Database}.

servers_of(Name) ->
    [hd([{Sup, {Name, N}} || N <- lists:seq(1, 200),
                             supervisorring:find(Sup, {Name, N}) =:= node_name(Name)])
     || {Sup, _} <- ?SUPERVISORS].
