%% A large state is saved as its changes, and nobody who reads it can tell. The ring has a BEAM
%% member and a C node. SPLICE_SEEDS sets how many random changes the two languages compare.
-module(splices_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).
-import(document_server, [edited/2]).

-define(MS, 60000).
-define(HOSTS, ["a", "x"]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [small_changes_are_small_writes, a_state_survives_all_its_forms,
             the_limit_is_that_of_the_whole_state, a_splice_follows_only_its_own_head,
             a_wrong_checksum_is_damage, a_backup_has_whole_states, the_first_format_opens,
             a_scan_has_whole_states, the_other_language_goes_on],
    [{embedded, [both_languages_find_the_same_deltas, usual_changes_have_small_deltas,
                 malformed_deltas_are_refused | Cases]},
     {postgres, Cases}].

%% ringnode does not export its deltas, so the worker gets their source.
init_per_suite(Config) ->
    Sources = ring_cluster:root() ++ "/cnode",
    Flags = ["-I", Sources, Sources ++ "/otp/util/delta.cpp"],
    [{workers, cpp_workers:compile("test/system/ct/workers/document_worker.cpp", Flags)} | Config].

end_per_suite(_Config) -> ok.

init_per_group(embedded, Config) -> ring(embedded, [], Config);
init_per_group(postgres, Config) ->
    Database = postgres_kit:start("database"),
    Url = postgres_kit:url(Database),
    ring(Url, ["--store", Url], [{database, Database} | Config]).

end_per_group(_Group, _Config) -> ok.

ring(Store, Args, Config) ->
    Env = #{store => Store, partitions => quorum},
    Beam = member("a", Env),
    server_kit:c_node("x", ["a"], [pool], ["--partitions", "quorum" | Args], Config),
    server_kit:await_owners(Beam, pool, ?HOSTS),
    [{beam, Beam} | Config].

member(Name, Env) ->
    Beam = ring_cluster:start_dropin(Name, Env),
    server_kit:supervise(Beam, [{name, pool}, {on_demand, document_server}]),
    Beam.

%% Deltas

both_languages_find_the_same_deltas(Config) ->
    Seeds = lists:seq(1, list_to_integer(os:getenv("SPLICE_SEEDS", "150"))),
    Found = in(Config, fun() -> lists:filter(fun compare_languages/1, Seeds) end),
    ?assert(length(Found) > length(Seeds) div 2).

compare_languages(Seed) ->
    rand:seed(exsss, Seed),
    First = case Seed rem 3 of
                0 -> rand:bytes(rand:uniform(40000));
                1 -> binary:copy(rand:bytes(rand:uniform(100)), rand:uniform(800));
                2 -> term_to_binary(orders(rand:uniform(200)))
            end,
    Second = edited(First, random_edits(byte_size(First), rand:uniform(12), 400)),
    Third = edited(Second, random_edits(byte_size(Second), rand:uniform(3), 2000)),
    case {delta(First, Second, Seed), delta(Second, Third, Seed)} of
        {One, Other} when One =:= none; Other =:= none -> false;
        {One, Other} ->
            ?assert(in_cpp({applied, First, in_cpp({composed, One, Other})}) =:= Third, Seed),
            true
    end.

usual_changes_have_small_deltas(Config) ->
    in(Config, fun() ->
        rand:seed(exsss, 1),
        Orders = orders(3000),
        Pay = fun(#{id := Id} = Order) -> Order#{is_paid := Id rem 300 =:= 0} end,
        Map = maps:from_list(lists:enumerate(Orders)),
        <<Front:300000/binary, Back/binary>> = Blob = rand:bytes(900000),
        Sparse = binary:copy(<<1:8000>>, 500),
        Counters = erlang:make_tuple(200000, 0),
        Changes =
            [{prepend, Orders, [order(0) | Orders]}, {queue, Orders, tl(Orders) ++ [order(0)]},
             {ten_fields, Orders, lists:map(Pay, Orders)},
             {drop_many, Orders, lists:nthtail(1000, Orders)},
             {keys, Map, maps:without([7, 1500, 2900], Map#{0 => order(0)})},
             {rotate, Blob, <<Back/binary, Front/binary>>},
             {distant, Blob, edited(Blob, random_edits(900000, 20, 8))},
             {shift_sparse, {255, Sparse}, {256, Sparse}},
             {counters, Counters, setelement(9, setelement(150000, Counters, 300), 1)}],
        [?assertMatch(Delta when byte_size(Delta) < 600,
                      delta(term_to_binary(Old), term_to_binary(New), Name), Name)
         || {Name, Old, New} <- Changes],
        ?assertEqual(none, delta(Blob, rand:bytes(900000), wholly)),
        [Before, After] = [term_to_iovec({N, Front, N, Back, N}) || N <- [255, 256]],
        ByParts = supervisorring_delta:between_parts(Before, After),
        ?assert(byte_size(ByParts) < 100),
        ?assert(in_cpp({applied, iolist_to_binary(Before), ByParts}) =:= iolist_to_binary(After))
    end).

malformed_deltas_are_refused(Config) ->
    Good = <<0, 2:24, 1:24, 1, 2:24, "xy">>,
    Bad = [<<0, 3:24, 1:24>>, <<0, 0:48>>, <<2, 1:24, 0>>
           | [binary_part(Good, 0, Size) || Size <- lists:seq(1, 12) -- [7]]],
    in(Config, fun() ->
        ?assertEqual(<<"bcxy">>, in_cpp({applied, <<"abc">>, Good})),
        [?assertEqual(none, in_cpp({Function, Source, Delta}), Delta)
         || {Function, Source} <- [{applied, <<"abc">>}, {composed, <<0, 3:24, 0:24>>}],
            Delta <- Bad]
    end).

delta(Before, After, Name) ->
    Delta = supervisorring_delta:between(Before, After),
    ?assertEqual(Delta, in_cpp({between, Before, After}), Name),
    ?assert(Delta =:= none orelse in_cpp({applied, Before, Delta}) =:= After, Name),
    Delta.

in_cpp(Request) -> call(id_at("x", oracle), Request).

orders(Count) -> lists:map(fun order/1, lists:seq(1, Count)).

order(Id) -> #{id => Id, is_paid => false, terms => list_to_binary(lists:seq(1, 200))}.

%% Saving and loading

small_changes_are_small_writes(Config) ->
    [begin
         {Id, Text} = in(Config, fun() -> spliced(id_at(Host, small), 1000000) end),
         Before = traffic(Config),
         Edited = in(Config, fun() -> edit_often(Id, Text, 30, 8) end),
         ?assertMatch(Bytes when Bytes < 500000, traffic(Config) - Before),
         in(Config, fun() -> assert_loads(Id, Edited), remove(Id) end)
     end || Host <- ?HOSTS].

%% The long edits fill rows, and bring new bases.
a_state_survives_all_its_forms(Config) ->
    on_each_host(Config, forms, fun(Id) ->
        {Id, First} = spliced(Id, 20000),
        Second = edit_often(Id, First, 40, 600),
        assert_loads(Id, Second),
        Third = replace(Id, edit_often(Id, Second, 4, 600), rand:bytes(50000)),
        assert_loads(Id, Third),
        assert_loads(Id, replace(Id, edit_often(Id, Third, 4, 600), <<"small">>))
    end),
    [?assertEqual("0", query(Database, "select count(*) from supervisorring.side_rows"))
     || {database, Database} <- Config].

the_limit_is_that_of_the_whole_state(Config) ->
    on_each_host(Config, limit, fun(Id) ->
        {Id, Text} = spliced(Id, 1048000),
        Full = edit(Id, Text, [{0, 0, rand:bytes(1048576 - 64 - 6 - byte_size(Text))}]),
        ?assertExit({{not_saved, _}, _}, edit(Id, Full, [{0, 0, <<"!">>}])),
        assert_loads(Id, Full),
        remove(Id)
    end).

a_splice_follows_only_its_own_head(Config) ->
    on_each_host(Config, follows, fun(Id) ->
        {Id, Text} = spliced(Id, 20000),
        Row = {<<"stays">>, 0, <<>>},
        {ok, Head} = commit(Id, {base, <<"abc">>}, {[], [Row]}),
        {ok, _} = commit(Id, {splice, Head, <<0, 2:24, 1:24>>}, {[], []}),
        Edits = {[<<"stays">>], [{<<"refused">>, 0, <<>>}]},
        ?assertEqual({error, needs_whole}, commit(Id, {splice, Head, <<0, 1:24, 0:24>>}, Edits)),
        ?assertEqual({ok, {<<"bc">>, [Row]}}, ask_store(Id, restore_bytes, [])),
        %% The server's own head is outdated too.
        assert_loads(Id, edit_often(Id, Text, 1, 8)),
        remove(Id)
    end).

%% The other base has a good checksum as a row, so only the head can tell.
a_wrong_checksum_is_damage(Config) ->
    Ids = on_each_host(Config, damaged, fun(Id) ->
        <<>> = call(Id, get),
        [Base, Other] = [term_to_binary({'$server', 1, 1, <<N>>, 0, #{}}) || N <- [1, 2]],
        {ok, Head} = commit(Id, {base, Base}, {[], []}),
        {ok, _} = commit(Id, {splice, Head, <<0, (byte_size(Base)):24, 0:24>>},
                         {[], [{<<"splice", 0:16>>, 0, Other}]}),
        passivate(Id),
        assert_names_damage(io_lib:format("~p", [catch call(Id, get)])),
        Id
    end),
    {Status, Text} = ringnode("a", ["backup", store_kit:file(Config, "damaged.backup")]),
    ?assertNotEqual(0, Status),
    assert_names_damage(Text),
    in(Config, fun() -> lists:foreach(fun remove/1, Ids) end).

assert_names_damage(Text) -> ?assertNotEqual(nomatch, string:find(Text, "is damaged"), Text).

a_backup_has_whole_states(Config) ->
    Saved = on_each_host(Config, backup, fun(Id) -> spliced(Id, 100000) end),
    File = store_kit:file(Config, lists:concat([erlang:unique_integer([positive]), ".backup"])),
    {0, _} = ringnode("a", ["backup", File]),
    {ok, Backup} = file:read_file(File),
    ?assertEqual(nomatch, binary:match(Backup, <<"splice">>)),
    in(Config, fun() -> [edit_often(Id, Text, 1, 8) || {Id, Text} <- Saved] end),
    {0, _} = ringnode("a", ["restore", "--overwrite", File]),
    in(Config, fun() -> go_on(Saved) end).

a_scan_has_whole_states(Config) ->
    on_each_host(Config, scan, fun(Id) ->
        {Id, Text} = spliced(Id, 100000),
        ?assert(map_get(Id, supervisorring:fold_states(pool, fun maps:put/3, #{})) =:= Text)
    end).

the_first_format_opens(Config) ->
    ?assertMatch({0, _}, ringnode("a", ["restore", store_kit:fixture("splices-1")])),
    in(Config, fun() -> go_on([{fixture, edited(<<>>, edits_of_fixture())}]) end).

%% These leave two rows of the base, a row with a delta, and a delta in the head.
edits_of_fixture() ->
    Numbers = fun(First, Last) -> << <<N:16>> || N <- lists:seq(First, Last) >> end,
    [{0, 0, Numbers(1, 17000)}, {5, 1, <<"base">>}, {20000, 10, Numbers(20001, 20500)},
     {100, 3000, <<"head">>}].

the_other_language_goes_on(Config) ->
    Saved = in(Config, fun() -> [spliced(id_at("x", moves), 100000)] end),
    {0, _} = ringnode("x", ["drain"]),
    server_kit:await_owners(proplists:get_value(beam, Config), pool, ["a"]),
    InErlang = in(Config, fun() -> await_holder(Saved, "a"), go_on(Saved) end),
    {0, _} = ringnode("x", ["undrain"]),
    server_kit:await_owners(proplists:get_value(beam, Config), pool, ?HOSTS),
    in(Config, fun() -> await_holder(Saved, "x"), go_on(InErlang) end).

%% Returns how many bytes have gone to the database's log, or between the members.
traffic(Config) ->
    case proplists:get_value(database, Config) of
        undefined ->
            in(Config, fun() ->
                {_, Socket} = lists:keyfind(node_name("x"), 1, erlang:system_info(dist_ctrl)),
                {ok, [{_, In}, {_, Out}]} = inet:getstat(Socket, [recv_oct, send_oct]),
                In + Out
            end);
        Database ->
            list_to_integer(query(Database, "select pg_current_wal_insert_lsn() - '0/0'"))
    end.

query(Database, Sql) -> unicode:characters_to_list(string:trim(postgres_kit:psql(Database, Sql))).

ringnode(Name, Args) -> ring_cluster:command(node_name(Name), Args).

on_each_host(Config, Tag, Fun) ->
    in(Config, fun() -> [Fun(id_at(Host, Tag)) || Host <- ?HOSTS] end).

%% On the BEAM member

id_at(Host, Tag) ->
    IsThere = fun(N) -> supervisorring:find(pool, {Tag, N}) =:= node_name(Host) end,
    {value, Number} = lists:search(IsThere, lists:seq(1, 100)),
    {Tag, Number}.

call(Id, Request) -> supervisorring:call(pool, Id, Request, ?MS).

%% The third save of an instance is its first splice.
spliced(Id, Size) ->
    rand:seed(exsss, erlang:phash2(Id)),
    {Id, edit_often(Id, replace(Id, <<>>, rand:bytes(Size)), 3, 8)}.

go_on(Saved) ->
    [begin
         ?assert(call(Id, get) =:= Text, Id),
         {Id, edit_often(Id, Text, 4, 8)}
     end || {Id, Text} <- Saved].

replace(Id, Text, New) -> edit(Id, Text, [{0, byte_size(Text), New}]).

edit_often(_Id, Text, 0, _Longest) ->
    Text;
edit_often(Id, Text, Times, Longest) ->
    edit_often(Id, edit(Id, Text, random_edits(byte_size(Text), 3, Longest)), Times - 1, Longest).

edit(Id, Text, Edits) ->
    ok = call(Id, {edit, Edits}),
    edited(Text, Edits).

random_edits(_Size, 0, _Longest) ->
    [];
random_edits(Size, Count, Longest) ->
    At = rand:uniform(Size + 1) - 1,
    Removed = min(Size - At, rand:uniform(Longest) - 1),
    Inserted = rand:uniform(Longest) - 1,
    [{At, Removed, rand:bytes(Inserted)}
     | random_edits(Size - Removed + Inserted, Count - 1, Longest)].

assert_loads(Id, Text) ->
    passivate(Id),
    ?assert(call(Id, get) =:= Text, Id).

%% A server that is busy or moving ignores the request.
passivate(Id) ->
    eventually(fun() ->
        [{pool, node(Pid)} ! {passivate, Id, Pid}
         || {Active, Pid, _, _} <- supervisorring:which_children(pool), Active =:= Id]
    end, []).

await_holder(Saved, Host) ->
    [eventually(fun() -> catch node(supervisorring_on_demand:activate(pool, Id, ?MS)) end,
                node_name(Host)) || {Id, _} <- Saved].

remove(Id) -> ok = supervisorring:remove_child(pool, Id).

commit(Id, Save, Edits) -> ask_store(Id, commit_bytes, [Save, Edits]).

ask_store(Id, Function, Args) ->
    All = [pool, Id, holder, [] | Args],
    case supervisorring:find(pool, Id) of
        Node when Node =:= node() -> supervisorring_member:request(Function, All);
        Node -> erpc:call(Node, supervisorring, Function, All)
    end.
