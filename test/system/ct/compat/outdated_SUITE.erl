%% Members of the releases before 0.10 are kept apart, and upgrade with a stop. Such a member is
%% played by the legacy gossip and a process that says the hello of 0.9.
-module(outdated_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).
-import(embedded_kit, [call/3]).
-import(voters_kit, [status/2, has/2]).

-define(QUORUM, #{join => connected, partitions => quorum, cluster_size => 3}).
-define(KEEP_ALL, #{join => connected, partitions => keep_all}).
-define(IDS, lists:seq(1, 20)).
-define(ADVICE,
        " runs a release before 0.10 (upgrade all members to 0.10 first, or stop them all").

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [under_quorum, under_keep_all, voters_of_0_3_upgrade_with_a_stop, with_postgres_under_quorum,
     with_postgres_under_keep_all, a_schema_in_use_by_0_3_keeps_its_version].

under_quorum(_Config) -> kept_apart(?QUORUM).
under_keep_all(_Config) -> kept_apart(?KEEP_ALL).
with_postgres_under_quorum(_Config) -> with_postgres(?QUORUM, "quorum").
with_postgres_under_keep_all(_Config) -> with_postgres(?KEEP_ALL, "keep_all").

with_postgres(Env, Database) ->
    Url = postgres_kit:url(postgres_kit:start(Database)),
    kept_apart(Env#{store => Url}).

kept_apart(#{partitions := Policy} = Env) ->
    [#{node := Node} = First | _] = Members = embedded_kit:ring(["x", "y"], Env),
    [1 = call(First, Id, {add, 1}) || Id <- ?IDS],
    Voters = status(First, voters),
    Hello = #{key => make_ref(), views => 7, pieces => true,
              partitions => Policy, setting => Policy},
    Store = maps:from_list([{store, postgres} || is_map_key(store, Env)]),
    Outdated = [join("old", maps:merge(Hello, Store), Node)],
    Pairs = [{Member, Old} || Member <- Members, Old <- Outdated],
    [eventually(fun() -> length(advice(Member, Old)) end, 1) || {Member, Old} <- Pairs],
    [in(Old, fun() -> meddle(To) end) || {#{node := To}, Old} <- Pairs],
    ?assertEqual([2], lists:usort([call(First, Id, {add, 1}) || Id <- ?IDS])),
    server_kit:await_owners(First, pool, ["x", "y"]),
    [begin
         ?assertEqual({fenced, Voters}, {status(Member, guarantees), status(Member, voters)}),
         ?assertEqual([], dropin_kit:lines(Member, "not recorded")),
         ?assertEqual([], dropin_kit:lines(Member, "expected")),
         ?assertMatch([_], advice(Member, Old))
     end || {Member, Old} <- Pairs],
    Children = in(First, fun() -> supervisorring:which_children(pool) end),
    ?assertEqual(?IDS, lists:sort([Id || {Id, _, _, _} <- Children])),
    Heard = fun() -> gen_server:call(supervisorring_peer, heard) end,
    [eventually(fun() -> in(Old, Heard) end, {[[], []], [gossip]}) || Old <- Outdated],
    a_newcomer_is_refused(Env, Node).

advice(Member, #{node := Node}) -> dropin_kit:lines(Member, lists:concat([Node, "'", ?ADVICE])).

a_newcomer_is_refused(Env, Node) ->
    Args = ["--join", atom_to_list(Node)]
        ++ [Arg || #{partitions := quorum} <- [Env], Arg <- ["--partitions", "quorum"]]
        ++ [Arg || #{store := Url} <- [Env], Arg <- ["--store", Url]],
    {Status, Text} = ring_cluster:command(ring_cluster:run_args("z") ++ Args),
    ?assert(Status > 0 andalso has(Text, "not joining: .*runs a release before 0.10"), Text).

%% Their file `views' has neither replica ids nor the cluster's id.
voters_of_0_3_upgrade_with_a_stop(_Config) ->
    Names = ["store1", "store2", "store3"],
    Nodes = store_kit:nodes_of(Names),
    Views = term_to_binary({supervisorring_views, 1, 19, 4, {77, 3, Nodes, []}}),
    [begin
         store_kit:copy_fixture("store-1/data", Name),
         ok = file:write_file(filename:join(ring_cluster:data_dir(Name), "views"), Views)
     end || Name <- Names],
    [First | _] = Members = store_kit:restart(Names, ?QUORUM),
    lists:foreach(fun embedded_kit:await_ready/1, Members),
    ?assertEqual([1], lists:usort(store_kit:counts(First))),
    ?assertEqual(2, store_kit:call(First, 1, increment)),
    ?assertEqual(Nodes, status(First, voters)).

%% A member of 0.3 holds the advisory lock on its id for as long as it is connected.
a_schema_in_use_by_0_3_keeps_its_version(_Config) ->
    Server = postgres_kit:start("database"),
    Psql = fun(Query) -> postgres_kit:psql(Server, Query) end,
    "" = postgres_kit:psql_file(Server, store_kit:fixture("store-1/postgres.sql")),
    "" = Psql("insert into supervisorring.members values (7, 'old', now() + interval '1 hour')"),
    spawn(fun() -> Psql("select pg_advisory_lock(7), pg_sleep(300)") end),
    Holder = " from pg_locks where locktype = 'advisory' and objid = 7",
    eventually(fun() -> Psql("select count(*)" ++ Holder) end, "1"),
    Member = ring_cluster:start_dropin("store1", #{store => postgres_kit:url(Server)}),
    Advice = "old runs a release before 0.4 (upgrade all members to 0.4 first, or stop them all",
    eventually(fun() -> dropin_kit:lines(Member, Advice) =/= [] end, true),
    Version = "select version from supervisorring.supervisorring_store",
    ?assertEqual("1", Psql(Version)),
    "t" = Psql("select pg_terminate_backend(pid)" ++ Holder),
    eventually(fun() -> Psql(Version) end, "2"),
    store_kit:supervise(Member),
    embedded_kit:await_ready(Member),
    ?assertEqual(2, store_kit:call(Member, 1, increment)).

%% The outdated member

join(Name, Hello, Member) ->
    Old = ring_cluster:start_legacy(Name),
    in(Old, fun() ->
        register(supervisorring_peer, spawn(fun() -> peer(Hello, #{}, []) end)),
        gen_server:cast({'Elixir.NanoRing', Member}, {add_node, node()})
    end),
    Old.

%% It remembers the supervisors that each member has announced last, and all other messages.
peer(Own, Announced, Other) ->
    receive
        {supervisorring_peer, From, {Tag, 1, #{supervisors := Sups, format := Format}}} ->
            Hello = Own#{kind => beam, supervisors => [pool], format => Format},
            [say(node(From), {hello, 1, Hello}) || Tag =:= hello],
            peer(Own, Announced#{node(From) => Sups}, Other);
        {supervisorring_peer, _, {news, _Nodes, _Up}} ->
            peer(Own, Announced, [gossip | Other]);
        {'$gen_call', From, heard} ->
            gen_server:reply(From, {maps:values(Announced), lists:usort(Other)}),
            peer(Own, Announced, Other);
        Message ->
            peer(Own, Announced, [Message | Other])
    end.

%% Asks for the data, writes some, offers a child and proposes a view. The call follows all that.
%% Only its stale gossip is to be answered.
meddle(Member) ->
    Alone = 'Elixir.LWWElemSet':new([node()]),
    Stale = #{'__struct__' => 'Elixir.NanoRing', node_set => Alone, up_set => Alone},
    gen_server:cast({'Elixir.NanoRing', Member},
                    {reconcile, Stale, whereis('Elixir.NanoRing'), make_ref()}),
    Spec = saving_child:spec(intruder),
    Want = {want, 1, {9, {0, 0, 0}, #{}}},
    [say(Member, Body)
     || Body <- [{children, Want}, {checkpoints, Want}, {ask, pool, ?IDS},
                 {children, {changes, [{9, 1, {pool, intruder}, [], [Spec]}]}},
                 {checkpoints, {changes, [{9, 1, {pool, 1}, [], [{1 bsl 30, 1 bsl 62, {lost}}]}]}},
                 {move, offer, pool, 1, Spec},
                 {handoff, pool, [{intruder, 1, {offer, Spec, start, false}}]},
                 {views, {prepare, 1000, 0, [node(), node_name("x"), node_name("y")]}},
                 {views, {excluded, 1000}}]],
    {error, _} = gen_server:call({supervisorring_peer, Member}, sync, 20000).

say(Member, Body) ->
    {supervisorring_peer, Member} ! {supervisorring_peer, whereis(supervisorring_peer), Body}.
