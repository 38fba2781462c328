%% A ring with scripted servers in each language, and the requests to them. For the groups `sandbox'
%% and `strict_sandbox' it is a node without a ring, on which each case has a sandbox.
-module(scripted_kit).
-include_lib("stdlib/include/assert.hrl").

-export([async/1, await_notes/2, await_passivation/1, each/3, each/4,
         evict/1, figures/1, flag/0, init_per_group/2, init_per_suite/1, keyed/3, kill/1, new_id/1,
         occupy/2, pid/1, result/1, ring/3, run/2, send/2, send/3, set/1, stored/1, sup/2]).

-import(ring_cluster, [in/2, node_name/1]).
-import(server_kit, [in_parallel/2]).
-import(eventually, [eventually/2]).

-define(KINDS, [{erlang, scripted_server, "a"}, {elixir, 'Elixir.ScriptedServer', "a"},
                {beside, scripted_worker, "a"}, {c_node, scripted_worker, "x"}]).
-define(FLAVOURS, [{lasting, []}, {idle, [{passivate_after, 20}]}, {bounded, [{max_active, 3}]}]).
-define(MS, 30000).

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", [])} | Config].

init_per_group(embedded, Config) -> ring(#{}, [], Config);
init_per_group(sandbox, Config) ->
    Beam = ring_cluster:start_beam("a", ["-pa" | legacy_project:elixir_ebins()]),
    load_elixir_server(Beam),
    Workers = [proplists:get_value(workers, Config)],
    in(Beam, fun() -> application:set_env(supervisorring, workers, Workers) end),
    in(Beam, fun sandbox_kit:count_crashes/0),
    [{member, Beam}, {sandbox, true} | Config];
init_per_group(strict_sandbox, Config) -> [{strict, true} | init_per_group(sandbox, Config)];
init_per_group(postgres, Config) ->
    Server = postgres_kit:start("database"),
    Url = postgres_kit:url(Server),
    ring(#{store => Url}, ["--store", Url], [{server, Server} | Config]).

ring(Env, Flags, Config) ->
    [Beam] = dropin_kit:members(["a"], Env#{workers => [proplists:get_value(workers, Config)]}),
    load_elixir_server(Beam),
    [server_kit:supervise(Beam, [{name, sup(Kind, Flavour)}, {on_demand, Module},
                                 {members, [node_name(Host)]} | Options])
     || {Kind, Module, Host} <- ?KINDS, {Flavour, Options} <- ?FLAVOURS],
    Native = [sup(c_node, Flavour) || {Flavour, _} <- ?FLAVOURS],
    server_kit:c_node("x", ["a"], [sup(erlang, lasting) | Native], Flags, Config),
    [server_kit:await_owners(Beam, Sup, ["x"]) || Sup <- Native],
    [{member, Beam} | Config].

load_elixir_server(Beam) ->
    Source = filename:join(ring_cluster:root(), <<"test/system/ct/user_code/scripted_server.exs">>),
    in(Beam, fun() ->
        {ok, _} = application:ensure_all_started(elixir),
        'Elixir.Code':require_file(Source)
    end).

evict(Pid) -> gen_server:cast(Pid, '$passivate').

%% Runs the function on the member for all kinds at once, each with a new id.
each(Config, Flavour, Fun) ->
    case proplists:get_bool(sandbox, Config) of
        true -> each(Config, [erlang, elixir, beside], Flavour, Fun);
        false -> each(Config, [Kind || {Kind, _, _} <- ?KINDS], Flavour, Fun)
    end.

each(Config, Kinds, Flavour, Fun) ->
    Check = fun(Kind) ->
        put(directory, proplists:get_value(priv_dir, Config)),
        proplists:get_bool(sandbox, Config) andalso sandbox_kit:start(sandboxed(), Config),
        try Fun(new_id(sup(Kind, Flavour))) of _ -> []
        catch _:Reason:Stack -> [{Kind, Reason, lists:sublist(Stack, 3)}]
        end
    end,
    ?assertEqual([], in(proplists:get_value(member, Config), fun() ->
        lists:append(in_parallel(length(Kinds), fun(N) -> Check(lists:nth(N, Kinds)) end))
    end)).

sandboxed() ->
    [{sup(Kind, Flavour), Module} || {Kind, Module, _} <- ?KINDS, Kind =/= c_node,
                                     {Flavour, _} <- ?FLAVOURS].

sup(Kind, Flavour) -> list_to_atom(lists:concat([Kind, "_", Flavour])).

%% Members and clients both make ids, and unique_integer/1 is unique only on one node.
new_id(Sup) -> {Sup, rand:uniform(1 bsl 56)}.

run({Sup, _} = Id, Steps) -> supervisorring:call(Sup, Id, {run, Steps}, ?MS).

keyed({Sup, _} = Id, Request, Key) ->
    supervisorring:call(Sup, Id, Request, [{idempotency_key, Key}, {timeout, ?MS}]).

%% The requests of one process are queued in their order.
send(Id, Steps) -> send(Id, Steps, ?MS).

send(Id, Steps, Timeout) ->
    Until = os:system_time(millisecond) + Timeout + 30000,
    gen_server:send_request(pid(Id), {'$request', make_ref(), Until, Until, false, {run, Steps}}).

result(Sent) ->
    {reply, {'$served', _, Result}} = gen_server:receive_response(Sent, ?MS),
    Result.

async(Fun) -> server_kit:spawn_callers(1, fun(_) -> Fun() end).

%% Keeps the server in the handler of a cast until the returned flag is set.
occupy({Sup, _} = Id, How) ->
    [Begun, Go] = [flag(), flag()],
    supervisorring:cast(Sup, Id, {run, [{note, Begun}, {How, Go}]}),
    await_notes(Begun, 1),
    Go.

pid({Sup, _} = Id) ->
    case on_host(Id, fun() -> supervisorring_on_demand:activate(Sup, Id, ?MS) end,
                 fun sandbox_kit:activate/2) of
        undefined -> pid(Id);
        Pid -> Pid
    end.

kill({Sup, _} = Id) -> server_kit:kill(Sup, Id).

stored({Sup, _} = Id) ->
    Read = fun() -> {ok, Stored} = supervisorring:store({read, Sup, Id}), Stored end,
    on_host(Id, Read, fun supervisorring_sandbox_calls:read/2).

figures(Sup) ->
    on_host({Sup, any}, fun() -> figures_of_ring(Sup) end, fun sandbox_kit:figures/2).

figures_of_ring(Sup) ->
    #{supervisors := All} = erpc:call(supervisorring:find(Sup, any), supervisorring, status, []),
    hd([Figures || #{name := Name, servers := Figures} <- All, Name =:= Sup]).

flag() -> filename:join(get(directory), binary:encode_hex(rand:bytes(8))).

set(Flag) -> ok = file:write_file(Flag, "").

await_notes(Flag, Count) -> eventually(fun() -> filelib:file_size(Flag) end, Count).

await_passivation({Sup, _} = Id) ->
    on_host(Id, fun() -> ok end, fun sandbox_kit:passivate/2),
    eventually(fun() -> supervisorring:whereis(Sup, Id) end, undefined).

on_host({Sup, _} = Id, OnRing, InSandbox) ->
    case supervisorring_test_scope:sandbox(Sup) of
        none -> OnRing();
        Sandbox -> InSandbox({Sup, Id}, Sandbox)
    end.
