%% A synced write is acknowledged before it reaches a far member. Whatever goes through that member
%% directly afterwards has to see the write all the same.
%%
%% The cases reach each node without delay. So they ask the far member while the write is under way.
-module(far_member_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(embedded_kit, [call/3]).
-import(eventually, [eventually/3]).

-define(SUP, pool).
%% The default timeouts are meant for round trips of up to 300 ms.
-define(FAR_MS, 300).
%% The far member can ask the other near one, and so a majority, before the write has arrived.
-define(OTHER_MS, 20).
%% Of so many ids of one member, each of the two others takes some.
-define(MOVED, 40).

-record(ring, {writer, other, far}).

suite() -> [{timetrap, {seconds, 60}}].

%% The last case kills the writer.
all() ->
    [a_listing_of_ids_has_the_save, a_listing_of_states_has_the_save, list_has_the_save,
     show_has_the_save, a_backup_has_the_save, a_restore_keeps_the_save,
     a_restore_overwrites_the_save, an_exact_restore_deletes_the_save, a_deletion_deletes_the_save,
     a_listing_lacks_a_deleted_state, an_activation_has_a_restored_state,
     a_far_member_is_neither_fenced_nor_degraded, an_activation_after_a_drain_has_the_save,
     an_activation_after_a_kill_has_the_save].

init_per_suite(Config) ->
    Names = ["writer", "other", "far"],
    Env = #{partitions => quorum, cluster_size => 3, sync => true, join => connected},
    [Writer, Other, Far] = Members =
        [ring_cluster:start_dropin(Name, Env, ["-epmd_module", "slow_wire"]) || Name <- Names],
    [true = in(From, fun() -> net_kernel:connect_node(To) end)
     || From <- Members, #{node := To} <- Members -- [From]],
    server_kit:in_parallel(3, fun(N) -> embedded_kit:supervise(lists:nth(N, Members)) end),
    server_kit:await_owners(Writer, ?SUP, Names),
    [eventually(Member, fun() -> length(maps:get(voters, supervisorring:status())) end, 3)
     || Member <- Members],

    Ring = #ring{writer = Writer, other = Other, far = Far},
    set_round_trips(Ring, ?FAR_MS, ?OTHER_MS),
    [{ring, Ring} | Config].

end_per_suite(_Config) -> ok.

a_listing_of_ids_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    7 = call(Writer, Id, {add, 7}),
    ?assert(lists:member(Id, stored_ids(Far))).

a_listing_of_states_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    [begin
         Count = call(Writer, Id, {add, 1}),
         ?assertMatch(#{Id := #{count := Count}}, stored_states(Far))
     end || Count <- [1, 2, 3]].

list_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    7 = call(Writer, Id, {add, 7}),
    Lines = string:lexemes(command(Far, ["list", "pool"]), "\n"),
    ?assert(lists:member(integer_to_binary(Id), Lines), Lines).

show_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    [begin
         Count = call(Writer, Id, {add, 1}),
         Text = command(Far, ["show", "pool", integer_to_list(Id)]),
         ?assertEqual({match, [integer_to_list(Count)]},
                      re:run(Text, "count\\W+(\\d+)", [{capture, all_but_first, list}]), Text)
     end || Count <- [1, 2]].

a_backup_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),
    File = store_kit:file(Config, "far.backup"),

    7 = call(Writer, Id, {add, 7}),
    ?assertEqual(nomatch, string:find(command(Far, ["backup", File]), "warning")),

    8 = call(Writer, Id, {add, 1}),
    command(Writer, ["restore", "--overwrite", File, "pool", integer_to_list(Id)]),
    ?assertEqual(7, call(Writer, Id, get)).

a_restore_keeps_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    [Saved, Unused] = new_ids(Writer, 2),

    7 = call(Writer, Saved, {add, 7}),
    embedded_kit:restore(Far, [Saved, Unused], 100, [], Config, 10),

    ?assertMatch(#{Saved := #{count := 7}, Unused := #{count := 100}}, stored_states(Far)),
    ?assertEqual([7, 100], [call(Writer, Id, get) || Id <- [Saved, Unused]]).

a_restore_overwrites_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    7 = call(Writer, Id, {add, 7}),
    embedded_kit:restore(Far, [Id], 100, ["--overwrite"], Config),

    ?assertMatch(#{Id := #{count := 100}}, stored_states(Writer)),
    ?assertEqual(100, call(Writer, Id, get)).

an_exact_restore_deletes_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    [Saved, Restored] = new_ids(Writer, 2),

    7 = call(Writer, Saved, {add, 7}),
    embedded_kit:restore(Far, [Restored], 100, ["--exact"], Config),

    ?assertEqual([Restored], stored_ids(Writer)),
    ?assertEqual(0, call(Writer, Saved, get)).

a_deletion_deletes_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),

    7 = call(Writer, Id, {add, 7}),
    command(Far, ["delete", "pool", integer_to_list(Id)]),

    [?assertNot(lists:member(Id, stored_ids(Member))) || Member <- [Far, Writer]],
    ?assertEqual(0, call(Writer, Id, get)).

a_listing_lacks_a_deleted_state(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Writer),
    7 = call(Writer, Id, {add, 7}),
    ?assert(lists:member(Id, stored_ids(Far))),

    ok = in(Writer, fun() -> supervisorring:remove_child(?SUP, Id) end),
    ?assertNot(lists:member(Id, stored_ids(Far))).

an_activation_has_a_restored_state(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Id = new_id(Far),

    embedded_kit:restore(Writer, [Id], 100, [], Config),
    ?assertEqual(100, call(Far, Id, get)).

a_far_member_is_neither_fenced_nor_degraded(Config) ->
    #ring{writer = Writer, other = Other, far = Far} = Ring = ring(Config),
    {Near, Own} = {new_id(Writer), new_id(Far)},
    set_round_trips(Ring, ?FAR_MS, ?FAR_MS),
    1 = call(Far, Own, {add, 1}),
    Instance = fun() -> in(Far, fun() -> supervisorring:whereis(?SUP, Own) end) end,
    Before = Instance(),

    %% The far member's saves take three seconds in all, during which it lags behind the writer.
    [begin
         [call(Writer, Near, {add, 1}) || _ <- lists:seq(1, 10)],
         [?assertMatch(#{health := #{problems := []}, up := [_, _, _]},
                       in(Member, fun supervisorring:status/0)) || Member <- [Writer, Other, Far]],
         ?assertEqual(Count, call(Far, Own, {add, 1}))
     end || Count <- lists:seq(2, 11)],

    ?assert(is_pid(Before)),
    ?assertEqual(Before, Instance()),
    set_round_trips(Ring, ?FAR_MS, ?OTHER_MS).

an_activation_after_a_drain_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = ring(Config),
    Ids = new_ids(Writer, ?MOVED),

    [7] = call_all(Writer, Ids, {add, 7}),
    ok = in(Writer, fun supervisorring:drain/0),
    assert_taken_over(Far, Ids, 7),

    ok = in(Writer, fun supervisorring:undrain/0),
    [server_kit:await_owners(Member, ?SUP, ["writer", "other", "far"]) || Member <- [Writer, Far]].

%% The writer's last bytes never reach the far member, which has to get the saves from the other.
an_activation_after_a_kill_has_the_save(Config) ->
    #ring{writer = Writer, far = Far} = Ring = ring(Config),
    Ids = new_ids(Writer, ?MOVED),
    [1] = call_all(Writer, Ids, {add, 1}),

    set_round_trips(Ring, 10000, ?FAR_MS),
    [7] = call_all(Writer, Ids, {add, 6}),
    ring_cluster:kill_together([Writer]),
    assert_taken_over(Far, Ids, 7).

assert_taken_over(#{node := Node} = Far, Ids, Count) ->
    Owned = fun() -> [Id || Id <- Ids, supervisorring:find(?SUP, Id) =:= Node] end,
    eventually(Far, fun() -> Owned() =/= [] end, true),
    ?assertEqual([Count], call_all(Far, in(Far, Owned), get)).

%% Helpers

ring(Config) -> proplists:get_value(ring, Config).

set_round_trips(#ring{writer = Writer, other = Other, far = Far}, WriterMs, OtherMs) ->
    Set = fun(From, Times) ->
        in(From, fun() -> slow_wire:set_round_trips([{To, Ms} || {#{node := To}, Ms} <- Times]) end)
    end,
    Set(Far, [{Writer, WriterMs}, {Other, OtherMs}]),
    Set(Writer, [{Far, WriterMs}]),
    Set(Other, [{Far, OtherMs}]).

new_id(Owner) -> hd(new_ids(Owner, 1)).

%% Returns ids of that member which no case has used.
new_ids(Owner, Count) ->
    Candidates = [erlang:unique_integer([positive]) || _ <- lists:seq(1, 10 * Count + 100)],
    IsOwn = fun(Id) -> supervisorring:find(?SUP, Id) =:= node() end,
    lists:sublist(in(Owner, fun() -> lists:filter(IsOwn, Candidates) end), Count).

%% Calls the servers at once, and returns the different replies.
call_all(Member, Ids, Request) ->
    Call = fun(N) -> supervisorring:call(?SUP, lists:nth(N, Ids), Request, 15000) end,
    lists:usort(in(Member, fun() -> server_kit:in_parallel(length(Ids), Call) end)).

stored_ids(Member) ->
    in(Member, fun() -> supervisorring:fold_stored(?SUP, fun(Id, Ids) -> [Id | Ids] end, []) end).

stored_states(Member) ->
    in(Member, fun() -> supervisorring:fold_states(?SUP, fun maps:put/3, #{}) end).

%% Returns the output of a command of ringnode, which has to succeed.
command(#{node := Node}, Args) ->
    {Status, Text} = ring_cluster:command(Node, Args),
    ?assertEqual(0, Status, Text),
    Text.
