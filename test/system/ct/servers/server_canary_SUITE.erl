%% A state of version 2 runs on a member that can load it. The members a and x have version 1 of a
%% module and of a class, and the canaries b and y have version 2. x and y are C nodes.
-module(server_canary_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).

-define(SUPS, [{modules, plain_server, "a", "b"}, {beside, native_plain, "a", "b"},
               {c_nodes, native_plain, "x", "y"}]).
-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [on_the_embedded_store, on_postgres, a_renamed_module_takes_over].

init_per_suite(Config) ->
    [{old, cpp_workers:compile("test/system/ct/workers/server_worker.cpp", [])},
     {new, cpp_workers:compile("test/system/ct/workers/plain_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

on_the_embedded_store(Config) -> check(ring(#{}, [], Config)).

on_postgres(Config) ->
    Url = postgres_kit:url(postgres_kit:start("database")),
    check(ring(#{store => Url}, ["--store", Url], Config)).

a_renamed_module_takes_over(_Config) ->
    [A] = dropin_kit:members(["a"], #{}),
    [B] = dropin_kit:members(["b"], #{join => [node_name("a")]}),
    Supervise = fun(Member, Module) ->
        in(Member, fun() ->
            dropin_kit:define(Module, "init(_) -> {ok, 0}. handle_info(_, N) -> {noreply, N}."
                                      " handle_call(_, _, N) -> {reply, N + 1, N + 1}.")
        end),
        server_kit:supervise(Member, [{name, renamed}, {on_demand, Module}])
    end,
    Add = fun() -> lists:usort([call(renamed, Id, add) || Id <- lists:seq(1, 20)]) end,
    Supervise(A, old_name),
    ?assertEqual([1], in(A, Add)),
    Supervise(B, new_name),
    ok = in(A, fun() -> supervisorring:drain([]) end),
    Hosts = fun() -> [node(Pid) || {_, Pid, _, _} <- supervisorring:which_children(renamed)] end,
    eventually:eventually(B, Hosts, lists:duplicate(20, node_name("b"))),
    ?assertEqual([2], in(B, Add)).

ring(Env, Flags, Config) ->
    [Old, New] = [proplists:get_value(Key, Config) || Key <- [old, new]],
    [A] = dropin_kit:members(["a"], Env#{workers => [Old]}),
    [B] = dropin_kit:members(["b"], Env#{workers => [New], join => [node_name("a")]}),
    in(A, fun() -> persistent_term:put(plain_server, 1) end),
    [server_kit:supervise(Member, [{name, Sup}, {on_demand, Module}, {passivate_after, 20},
                                   {members, [node_name(Stable), node_name(Canary)]}])
     || Member <- [A, B], {Sup, Module, Stable, Canary} <- ?SUPS],
    [_, Y] = [server_kit:c_node(Name, ["a"], [c_nodes], Flags, [{workers, Workers}])
              || {Name, Workers} <- [{"x", Old}, {"y", New}]],
    [server_kit:await_owners(A, Sup, [Stable, Canary]) || {Sup, _, Stable, Canary} <- ?SUPS],
    {A, B, Y}.

check({A, B, Y}) ->
    Newer = in(A, fun() ->
        older_states_without_upgrade(),
        [newer_state_counts(Sup, Stable) || {Sup, _, Stable, _} <- ?SUPS]
    end),
    ring_cluster:signal(Y, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(Y)),
    ok = in(B, fun() -> application:stop(supervisorring) end),
    in(A, fun() -> lists:foreach(fun newer_state_is_left_alone/1, Newer) end).

%% A class gives an added field its default. A module leaves the state to a member of its version.
older_states_without_upgrade() ->
    [begin
         Id = import(Sup, Canary, 1, #{count => 7}),
         ?assertEqual(8, call(Sup, Id, {add, 1})),
         case Module of
             plain_server -> await_stored(Sup, Id, 1, #{count => 8});
             native_plain -> await_stored(Sup, Id, 2, #{count => 8, padding => <<>>})
         end
     end || {Sup, Module, _, Canary} <- ?SUPS].

newer_state_counts(Sup, Stable) ->
    Id = import(Sup, Stable, 2, #{count => 0, padding => <<"new">>}),
    Add = fun() ->
        Counts = server_kit:in_parallel(4, fun(_) -> call(Sup, Id, {add, 1}) end),
        eventually:eventually(fun() -> supervisorring:which_children(Sup) end, []),
        Counts
    end,
    ?assertEqual(lists:seq(1, 8), lists:sort(Add() ++ Add())),
    {Sup, Id}.

newer_state_is_left_alone({Sup, Id}) ->
    ?assertExit({{bad_state, _}, _}, call(Sup, Id, {add, 1})),
    await_stored(Sup, Id, 2, #{count => 8, padding => <<"new">>}).

%% Stores the state under an id of that owner.
import(Sup, Owner, Version, State) ->
    IsOwned = fun(Id) -> supervisorring:find(Sup, Id) =:= node_name(Owner) end,
    {value, Id} = lists:search(IsOwned, lists:seq(1, 64)),
    server_kit:import(Sup, [Id], {'$server', 1, Version, State, 0, #{}}),
    Id.

%% The store refuses a read while a view changes.
await_stored(Sup, Id, Version, State) ->
    eventually:eventually(fun() ->
        case supervisorring:store({read, Sup, Id}) of
            {ok, {Record, _Rows}} -> lists:sublist(tuple_to_list(binary_to_term(Record)), 3, 2);
            Other -> Other
        end
    end, [Version, State]).

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, ?MS).
