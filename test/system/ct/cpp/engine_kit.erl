%% Rings that run engine_worker.cpp: on C nodes, or beside the BEAM members themselves.
-module(engine_kit).

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, engines).

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/engine_worker.cpp", [])} | Config].

%% Returns a BEAM member, and the members that hold children.
ring(Config, Count, Args) ->
    Names = lists:sublist(["x", "y", "z"], Count),
    Workers = proplists:get_value(workers, Config),
    {Beam, Holders} = start(proplists:get_value(kind, Config, c_node), Workers, Names, Args),
    Owners = fun() -> lists:usort([catch supervisorring:find(?SUP, Id) || Id <- ids()]) end,
    eventually(Beam, Owners, lists:map(fun ring_cluster:node_name/1, Names)),
    [eventually(fun() -> element(1, ring_cluster:command(node_name(Name), ["ready"])) end, 0)
     || Name <- Names],
    {Beam, Holders}.

start(c_node, Workers, Names, Args) ->
    [Beam] = dropin_kit:members(["beam"]),
    supervise(Beam, native),
    All = ["--join", atom_to_list(node_name("beam")), "--supervisor", atom_to_list(?SUP),
           "--workers", Workers | Args],
    {Beam, [ring_cluster:start_ringnode(Name, All) || Name <- Names]};
start(beside_a_beam, Workers, Names, _Args) ->
    [Beam | Holders] = Members = dropin_kit:members(["beam" | Names], #{workers => [Workers]}),
    [supervise(Member, lists:map(fun ring_cluster:node_name/1, Names)) || Member <- Members],
    [ok = in(Member, fun global:sync/0) || Member <- Members],
    {Beam, Holders}.

supervise(Member, Owners) -> server_kit:supervise(Member, [{name, ?SUP}, {members, Owners}]).

ids() -> lists:seq(1, 64).

%% Drains the member, and returns when the child runs elsewhere.
drain(Beam, #{node := Node}, Id) ->
    ok = in(Beam, fun() -> supervisorring:drain([{node, Node}]) end),
    eventually(Beam, fun() -> (catch node(pid(Id))) =:= Node end, false).

%% On a BEAM member

held_by(#{node := Node}) -> [Id || Id <- ids(), supervisorring:find(?SUP, Id) =:= Node].

add(Id) -> add(Id, []).

add(Id, Memberships) ->
    {ok, Pid} = supervisorring:start_child(?SUP, #{id => Id,
                                                   start => {engine, start_link, [Memberships]}}),
    Pid.

pid(Id) -> supervisorring:whereis(?SUP, Id).

%% An exit leaves the request out, since it would take minutes to report a large one.
call(Id, Request) ->
    try supervisorring:call(?SUP, Id, Request, 60000)
    catch exit:{Reason, {supervisorring, call, _}} -> exit({Reason, {supervisorring, call, [Id]}})
    end.
