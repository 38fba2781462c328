%% `ringnode restore FILE Old --as New' with both stores.
-module(rename_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(both_stores_kit, [on/2, ringnode/2, supervise/2, unsupervise/2]).
-import(postgres_ring_kit, [has/2]).
-import(bank_kit, [await/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [states_keep_their_versions_timers_and_replies,
             a_message_of_a_timer_waits_for_the_rename,
             a_message_between_its_servers_counts_once, rows_move_with_their_versions,
             a_message_from_or_to_another_supervisor_is_refused, a_backup_that_is_behind_is_refused,
             states_of_the_new_name_are_replaced_only_on_request,
             dynamic_children_move_with_their_checkpoints, bad_arguments_change_nothing],
    [{embedded, Cases}, {postgres, Cases}].

init_per_group(Group, Config) -> both_stores_kit:init_per_group(Group, Config).

end_per_group(_Group, _Config) -> ok.

%% A copy by calls used to skip upgrade/2, and so turned 25 euros into 25 cents.
states_keep_their_versions_timers_and_replies(Config) ->
    supervise(Config, [{name, orders}, {on_demand, fun_server}]),
    {0, _} = ringnode(Config, ["pause"]),
    Order = fun(_) -> ok = supervisorring_server:schedule(fee, add(1), #{'after' => 0}), 25 end,
    Once = [{idempotency_key, order}, {timeout, 30000}],
    25 = on(Config, fun() -> supervisorring:call(orders, ada, Order, Once) end),
    ?assert(refuses(Config, [backup(Config), "orders", "--as", "sales"], "a member runs orders")),

    unsupervise(Config, orders),
    supervise(Config, [{name, sales}, {on_demand, price_server}]),
    ?assertEqual(0, get(Config, sales, ada)),
    {0, Text} = ringnode(Config, ["restore", backup(Config), "orders", "--as", "sales"]),
    ?assert(has(Text, "restored 1 records\ndeleted 1 records of orders"), Text),
    ?assertEqual(2500, get(Config, sales, ada)),
    ?assertEqual([], stored(Config, orders)),

    ?assertEqual(25, on(Config, fun() -> supervisorring:call(sales, ada, add(7), Once) end)),
    {0, _} = ringnode(Config, ["resume"]),
    await(fun() -> get(Config, sales, ada) end, 2501).

%% These are the steps of the guide. Without the pause, the message would create a second state.
a_message_of_a_timer_waits_for_the_rename(Config) ->
    store(Config, [{{ledgers, ada}, 500, []}]),
    {0, _} = ringnode(Config, ["pause"]),
    [supervise(Config, [{name, Sup}, {on_demand, fun_server}]) || Sup <- [bills, books]],
    Bill = fun(State) -> ok = supervisorring_server:tell(books, ada, add(7)), State end,
    Start = fun(_) -> ok = supervisorring_server:schedule(bill, Bill, #{'after' => 0}), open end,
    open = on(Config, fun() -> supervisorring:call(bills, ada, Start, 30000) end),
    [] = read_with_key(Config, books, ada),

    {0, _} = ringnode(Config, ["restore", backup(Config), "ledgers", "--as", "books"]),
    ?assertEqual(500, get(Config, books, ada)),
    {0, _} = ringnode(Config, ["resume"]),
    await(fun() -> get(Config, books, ada) end, 507).

%% So many rows are imported as a large record.
rows_move_with_their_versions(Config) ->
    supervise(Config, [{name, chats}, {on_demand, fun_server}]),
    Lines = lists:seq(1, 6000),
    Write = fun(_) -> [ok = supervisorring_server:put_row(line, N, N) || N <- Lines], 0 end,
    0 = on(Config, fun() -> supervisorring:call(chats, 1, Write, 30000) end),
    unsupervise(Config, chats),

    supervise(Config, [{name, rooms}, {on_demand, price_server}]),
    0 = read_with_key(Config, rooms, 1),
    {0, _} = ringnode(Config, ["restore", backup(Config), "chats", "--as", "rooms"]),
    ?assertEqual([{N, 100 * N} || N <- Lines], rows(Config, rooms, 1)),
    ?assertEqual({ok, []}, on(Config, fun() -> supervisorring:store({read, chats, 1}) end)),

    File = backup(Config),
    Change = fun(Cents) ->
        ok = supervisorring_server:delete_row(line, 1),
        ok = supervisorring_server:put_row(line, 0, 7),
        Cents
    end,
    0 = on(Config, fun() -> supervisorring:call(rooms, 1, Change, 30000) end),
    {10, Text} = ringnode(Config, ["restore", File, "rooms"]),
    ?assert(has(Text, "restored 0 records, and skipped 1"), Text),
    ?assertMatch([{0, 7}, {2, 200} | _], rows(Config, rooms, 1)),
    {0, _} = ringnode(Config, ["restore", "--overwrite", File, "rooms"]),
    ?assertEqual([{N, 100 * N} || N <- Lines], rows(Config, rooms, 1)).

%% The first message has arrived, but its sender has not erased it yet.
a_message_between_its_servers_counts_once(Config) ->
    [Payer, Payee] = [{banks, payer}, {banks, payee}],
    store(Config, [{Payer, 0, [message(1, Payee, 1), message(2, Payee, 10)]},
                   {Payee, 1, [receipt(Payer, 1)]}]),
    supervise(Config, [{name, funds}, {on_demand, fun_server}]),
    {0, _} = ringnode(Config, ["restore", backup(Config), "banks", "--as", "funds"]),

    await(fun() -> on(Config, fun() -> supervisorring_messages:list(funds, payer) end) end, []),
    ?assertEqual(11, get(Config, funds, payee)).

a_message_from_or_to_another_supervisor_is_refused(Config) ->
    store(Config, [{{shops, 1}, 0, [message(1, {depots, 2}, 1)]}, {{depots, 2}, 0, []}]),
    Pending = "1 of shops has a pending message for 2 of depots",
    WithMessage = backup(Config),
    [?assert(refuses(Config, [WithMessage, Old, "--as", "new"], Pending))
     || Old <- ["shops", "depots"]],

    store(Config, [{{shops, 1}, 0, []}]),
    Without = backup(Config),
    store(Config, [{{shops, 1}, 0, [message(1, {depots, 2}, 1)]}]),
    ?assert(refuses(Config, [Without, "depots", "--as", "new"], Pending)),
    ?assertEqual([], stored(Config, new)).

a_backup_that_is_behind_is_refused(Config) ->
    store(Config, [{{carts, 1}, 1, []}, {{carts, 2}, 2, []}]),
    Rename = ["--exact", backup(Config), "carts", "--as", "baskets"],
    store(Config, [{{carts, 2}, 2, [{<<"other">>, 0, <<>>}]}]),
    ?assert(refuses(Config, Rename, "2 of carts has been saved since the backup")),

    ok = on(Config, fun() -> supervisorring:store({delete, carts, 2}) end),
    ?assert(refuses(Config, Rename, "data of carts has been deleted since the backup")),

    store(Config, [{{carts, 2}, 2, []}, {{carts, 3}, 3, []}]),
    ?assert(refuses(Config, Rename, "3 of carts has been saved since the backup")),
    ?assertEqual({[{1, 1}, {2, 2}, {3, 3}], []}, {stored(Config, carts), stored(Config, baskets)}).

%% The new name begins with what an interrupted rename leaves, and with a state of its own.
states_of_the_new_name_are_replaced_only_on_request(Config) ->
    store(Config, [{{users, 1}, 1, []}, {{users, 2}, 2, []},
                   {{people, 1}, 1, []}, {{people, 3}, 30, []}]),
    Rename = [backup(Config), "users", "--as", "people"],
    [?assertMatch({0, _}, ringnode(Config, ["restore" | Rename])) || _ <- [first, again]],
    ?assertEqual({[], [{1, 1}, {2, 2}, {3, 30}]}, {stored(Config, users), stored(Config, people)}),

    store(Config, [{{people, 2}, 20, []}, {{people, 3}, 31, []}]),
    ?assert(refuses(Config, Rename, "2 of people already has another state")),
    {0, _} = ringnode(Config, ["restore", "--overwrite" | Rename]),
    ?assertEqual([{1, 1}, {2, 2}, {3, 31}], stored(Config, people)),
    {0, _} = ringnode(Config, ["restore", "--exact" | Rename]),
    ?assertEqual([{1, 1}, {2, 2}], stored(Config, people)).

dynamic_children_move_with_their_checkpoints(Config) ->
    supervise(Config, [{name, pool}]),
    Name = {via, supervisorring, {pool, 1}},
    Spec = #{id => 1, start => {gen_server, start_link, [Name, saving_child, [], []]},
             modules => [saving_child]},
    Epoch = on(Config, fun() ->
        {ok, _} = supervisorring:start_child(pool, Spec),
        1 = supervisorring:call(pool, 1, increment, 30000),
        ok = supervisorring:call(pool, 1, {save, extra, kept}, 30000),
        supervisorring:call(pool, 1, epoch, 30000)
    end),
    unsupervise(Config, pool),

    supervise(Config, [{name, lake}]),
    {0, _} = ringnode(Config, ["restore", backup(Config), "pool", "--as", "lake"]),
    Call = fun(What) -> on(Config, fun() -> supervisorring:call(lake, 1, What, 30000) end) end,
    ?assertEqual({1, kept}, {Call(get), Call({restored, extra})}),
    ?assert(Call(epoch) > Epoch),
    ?assert(refuses(Config, [backup(Config), "pool"], "has no data of pool")).

bad_arguments_change_nothing(Config) ->
    store(Config, [{{notes, 1}, 1, []}]),
    File = backup(Config),
    store(Config, [{{notes, 1}, 2, []}]),
    [?assert(refuses(Config, ["--overwrite", File | Args], Why))
     || {Args, Why} <- [{["notes", "--as="], "expected a name"},
                        {["notes", "--as", " "], "expected a name"},
                        {["notes", "--as", "notes"], "the new name is the old one"},
                        {["notes", "--as", "'$faults'"], "the store's own"},
                        {["typo", "--as", "memos"], "has no data of typo"},
                        {["--as", "memos"], "--as requires Sup"},
                        {["notes", "1", "--as", "memos"], "excludes"}]],
    ?assertEqual({[{1, 2}], []}, {stored(Config, notes), stored(Config, memos)}).

%% Helpers

add(Amount) -> fun(Sum) -> Sum + Amount end.

get(Config, Sup, Id) -> on(Config, fun() -> supervisorring:call(Sup, Id, add(0), 30000) end).

%% The server saves its reply, but no state.
read_with_key(Config, Sup, Id) ->
    Options = [{idempotency_key, read}, {timeout, 30000}],
    on(Config, fun() -> supervisorring:call(Sup, Id, fun(State) -> State end, Options) end).

rows(Config, Sup, Id) ->
    on(Config, fun() ->
        Caller = self(),
        Read = fun(Cents) -> Caller ! {rows, supervisorring_server:rows(line, [])}, Cents end,
        _ = supervisorring:call(Sup, Id, Read, 30000),
        receive {rows, Rows} -> Rows end
    end).

backup(Config) ->
    File = store_kit:file(Config, integer_to_list(erlang:unique_integer([positive])) ++ ".backup"),
    {0, _} = ringnode(Config, ["backup", File]),
    File.

refuses(Config, Args, Why) ->
    {Status, Text} = ringnode(Config, ["restore" | Args]),
    (Status =:= 1 andalso has(Text, Why)) orelse {Status, Text}.

%% A supervisor that nobody runs and that has no states is unknown.
stored(Config, Sup) ->
    on(Config, fun() ->
        try lists:sort(maps:to_list(supervisorring:fold_states(Sup, fun maps:put/3, #{})))
        catch exit:{noproc, _} -> []
        end
    end).

%% Writes servers of version 1 with these side rows. The store refuses while a view changes.
store(Config, Servers) ->
    Records = [{state, Key, term_to_binary({'$server', 1, 1, State, 0, #{}}), Rows}
               || {Key, State, Rows} <- Servers],
    Import = fun() -> supervisorring:store({import, Records, true}) end,
    await(fun() -> on(Config, Import) end, {ok, 0}).

%% docs/internals/formats.md has the format of these rows.
message(Counter, Target, Amount) ->
    Body = {term_to_binary(add(Amount)), 0, 0},
    {<<$m, Counter:64>>, 1, term_to_binary({1, {message, Target}, {<<"payer">>, Counter}, Body})}.

receipt(Sender, Counter) ->
    Row = {1, {receipt, {Sender, <<"payer">>}}, {<<"payee">>, 1}, {Counter, false}},
    {<<$i, 1:64>>, os:system_time(millisecond) + 3600000, term_to_binary(Row)}.
