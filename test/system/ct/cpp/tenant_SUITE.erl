%% tenant-databases.md with real nodes: databases move between C nodes while a BEAM queries
%% them (cnode/examples/tenant_db.cpp).
-module(tenant_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(SUP, 'Elixir.Tenants').
-define(IDS, [<<"acme">>, <<"bolt">>, <<"core">>, <<"dune">>, <<"echo">>]).
-define(SCHEMA, [<<"create table notes (id integer primary key, note text)">>]).
-define(MEGABYTES, 4).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [databases_move_with_their_data_while_they_are_queried].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("cnode/examples/tenant_db.cpp", ["-lsqlite3"])}
     | Config].

end_per_suite(_Config) -> ok.

databases_move_with_their_data_while_they_are_queried(Config) ->
    [Cpp1, Cpp2, Cpp3] = [ring_cluster:node_name(Name) || Name <- ["cpp1", "cpp2", "cpp3"]],
    Client = ring_cluster:start_client("app", [Cpp1, Cpp2]),
    c_node("cpp1", [], Client, Config),
    c_node("cpp2", ["--join", atom_to_list(Cpp1)], Client, Config),
    await_owners(Client, [Cpp1, Cpp2], []),
    in(Client, fun() -> [create(Id) || Id <- ?IDS] end),
    await_owners(Client, [Cpp1, Cpp2], ?IDS),
    Sums = in(Client, fun() -> sums() end),
    Users = in(Client, fun() -> [spawn(fun() -> use(Id, 0, 0) end) || Id <- ?IDS] end),

    Third = c_node("cpp3", ["--join", atom_to_list(Cpp1)], Client, Config),
    await_owners(Client, [Cpp1, Cpp2, Cpp3], ?IDS),
    {0, _} = ring_cluster:command(Cpp3, ["leave"]),
    ring_cluster:await_exit(Third),
    await_owners(Client, [Cpp1, Cpp2], ?IDS),

    Said = in(Client, fun() ->
        [begin
             User ! {stop, self()},
             receive {User, Written, Slowest} -> {Written, Slowest} end
         end || User <- Users]
    end),
    ct:pal("notes written meanwhile, and the slowest answer in ms: ~p", [Said]),
    ?assertEqual([[Written] || {Written, _} <- Said],
                 in(Client, fun() ->
                     [hd(rows(Id, <<"select count(*) from notes where note = 'while'">>))
                      || Id <- ?IDS]
                 end)),
    ?assertEqual(Sums, in(Client, fun() -> sums() end)).

c_node(Name, Args, #{node := Node}, Config) ->
    Workers = proplists:get_value(workers, Config),
    Argument = "={specs,[{dyn_child_handler,my_sup}]}",
    ring_cluster:start_ringnode(Name, ["--workers", Workers, "--supervisor",
                                       lists:flatten(io_lib:format("~p=my_sup@~s~s",
                                                                   [?SUP, Node, Argument]))
                                       | Args]).

%% These nodes own the tenants, each of them some, and those that exist run there and only there.
await_owners(Client, Nodes, Existing) ->
    eventually(Client, fun() ->
        Owners = [{Id, supervisorring:find(?SUP, Id)} || Id <- ?IDS],
        {lists:usort([Owner || {_, Owner} <- Owners]),
         lists:sort([{Id, node(Pid)} || {Id, Pid, _, _} <- supervisorring:which_children(?SUP)])
             =:= [Owner || {Id, _} = Owner <- Owners, lists:member(Id, Existing)]}
    end, {Nodes, true}).

%% On the client

create(Id) ->
    {ok, _} = supervisorring:start_child(?SUP, {Id, {'Elixir.TenantDb', start_link, [?SCHEMA]},
                                                permanent, 5000, worker, ['Elixir.TenantDb']}),
    [query(Id, <<"insert into notes (note) values (hex(randomblob(500000)))">>)
     || _ <- lists:seq(1, ?MEGABYTES)].

sums() ->
    [rows(Id, <<"select id, length(note), substr(note, 9, 20) from notes where note <> 'while'">>)
     || Id <- ?IDS].

rows(Id, Sql) ->
    #{rows := Rows} = query(Id, Sql),
    Rows.

query(Id, Sql) ->
    {ok, Result} = supervisorring:call(?SUP, Id, {query, Sql, []}, 20000),
    Result.

%% Writes until it is told to stop. A query that fails ends it, and so the case.
use(Id, Written, Slowest) ->
    receive
        {stop, From} -> From ! {self(), Written, Slowest}
    after 2 ->
        {Micros, #{num_rows := 1}} =
            timer:tc(fun() -> query(Id, <<"insert into notes (note) values ('while')">>) end),
        use(Id, Written + 1, max(Slowest, Micros div 1000))
    end.
