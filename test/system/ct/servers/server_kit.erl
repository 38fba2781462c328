%% Members that run tally_server.erl or server_worker.cpp on demand.
-module(server_kit).

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/server_worker.cpp", [])} | Config].

supervise(Member, Options) ->
    in(Member, fun() ->
        {ok, Pid} = 'Elixir.Supervisorring':start_link(Options),
        unlink(Pid)
    end).

c_node(Name, Join, Sups, Args, Config) ->
    ring_cluster:start_ringnode(
      Name, ["--workers", proplists:get_value(workers, Config) | Args]
            ++ lists:append([["--join", atom_to_list(node_name(Other))] || Other <- Join]
                            ++ [["--supervisor", atom_to_list(Sup)] || Sup <- Sups])).

await_owners(Beam, Sup, Names) ->
    Owners = fun() -> lists:usort([catch supervisorring:find(Sup, N) || N <- lists:seq(1, 64)]) end,
    eventually(Beam, Owners, lists:sort(lists:map(fun ring_cluster:node_name/1, Names))),
    [eventually(fun() -> element(1, ring_cluster:command(node_name(Name), ["ready"])) end, 0)
     || Name <- Names].

%% Stores that record for each id. The store refuses while a view changes.
import(Sup, Ids, Record) ->
    Import = {import, [{state, {Sup, Id}, Record} || Id <- Ids], false},
    eventually(fun() -> element(1, supervisorring:store(Import)) end, ok).

%% Makes a call whose reply is remembered for only a second, and returns the server's pid.
call_briefly(Sup, Id, Request) ->
    case supervisorring_on_demand:activate(Sup, Id, 30000) of
        undefined -> call_briefly(Sup, Id, Request);
        Pid ->
            Now = os:system_time(millisecond),
            Call = {'$request', make_ref(), Now + 60000, Now + 1000, false, Request},
            {'$served', _, {ok, _}} = gen_server:call(Pid, Call, 30000),
            Pid
    end.

%% Runs Fun(Number) in Count processes, and returns their results.
in_parallel(Count, Fun) -> await(spawn_callers(Count, Fun)).

spawn_callers(Count, Fun) ->
    [spawn_monitor(fun() -> exit({result, Fun(Number)}) end) || Number <- lists:seq(1, Count)].

await(Callers) ->
    [receive
         {'DOWN', Monitor, _, _, {result, Result}} -> Result;
         {'DOWN', Monitor, _, _, Reason} -> error({caller_failed, Reason})
     end || {_, Monitor} <- Callers].

%% Each call has added 1 and returned the new count. A lost call makes a count come twice, and one
%% that has counted twice leaves a gap. Returns the ids whose counts are wrong.
miscounted(Sup, Replies) ->
    ById = maps:groups_from_list(fun({Id, _}) -> Id end, fun({_, N}) -> N end, Replies),
    [{Id, twice, Counts -- Due, missing, Due -- Counts, last, Last}
     || {Id, Counts} <- maps:to_list(ById),
        Last <- [supervisorring:call(Sup, Id, get, [{consistent, true}, {timeout, 60000}])],
        Due <- [lists:seq(1, min(Last, 1000000))], lists:sort(Counts) =/= Due].

kill(Sup, Id) ->
    Pid = supervisorring:whereis(Sup, Id),
    Monitor = monitor(process, Pid),
    exit(Pid, kill),
    receive {'DOWN', Monitor, _, _, _} -> ok end.
