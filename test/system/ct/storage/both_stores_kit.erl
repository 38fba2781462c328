%% A ring of two members that the cases of a group share. The group is `embedded' or `postgres'.
-module(both_stores_kit).

-export([init_per_group/2, on/2, ringnode/2, supervise/2, unsupervise/2]).

-define(NAMES, ["a", "b"]).

init_per_group(embedded, Config) -> start(#{partitions => quorum}, Config);
init_per_group(postgres, Config) ->
    Server = postgres_kit:start("database"),
    start(#{store => postgres_kit:url(Server)}, Config).

start(Env, Config) -> [{members, dropin_kit:members(?NAMES, Env)} | Config].

members(Config) -> proplists:get_value(members, Config).

on(Config, Fun) -> ring_cluster:in(hd(members(Config)), Fun).

ringnode(Config, Args) -> ring_cluster:command(maps:get(node, lists:last(members(Config))), Args).

%% It cannot wait for readiness, which a member loses for good by unsupervise/2.
supervise(Config, Options) ->
    [server_kit:supervise(Member, Options) || Member <- members(Config)],
    Sup = proplists:get_value(name, Options),
    Owners = fun() -> lists:usort([catch supervisorring:find(Sup, N) || N <- lists:seq(1, 64)]) end,
    [eventually:eventually(Member, Owners, store_kit:nodes_of(?NAMES))
     || Member <- members(Config)].

%% Returns when every member knows that nobody runs the supervisor.
unsupervise(Config, Sup) ->
    Stop = fun() -> gen_server:stop('Elixir.Supervisorring':global_sup_ref(Sup)) end,
    [ok = ring_cluster:in(Member, Stop) || Member <- members(Config)],

    Ask = fun() -> supervisorring:store({delete_all, Sup, []}) end,
    [eventually:eventually(Member, Ask, ok) || Member <- members(Config)].
