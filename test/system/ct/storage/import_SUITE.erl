%% supervisorring:write_backup/3, and the restore of its files into both stores.
-module(import_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(both_stores_kit, [on/2, ringnode/2, supervise/2]).
-import(postgres_ring_kit, [has/2]).

-define(PRICES, [{name, prices}, {on_demand, price_server}]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [bad_input_leaves_the_file_alone, a_duplicate_is_found_beyond_one_run_of_the_sort,
     {group, embedded}, {group, postgres}].

groups() ->
    Cases = [states_are_saved_as_their_module_saves_them, existing_states_stay_unless_overwritten,
             ids_without_a_state_are_imported, the_first_format_opens],
    [{embedded, Cases}, {postgres, Cases}].

init_per_group(Group, Config) -> both_stores_kit:init_per_group(Group, Config).

end_per_group(_Group, _Config) -> ok.

bad_input_leaves_the_file_alone(Config) ->
    Folder = store_kit:file(Config, "refused"),
    File = filename:join(Folder, "prices.backup"),
    ok = file:make_dir(Folder),
    ok = file:write_file(File, "earlier"),
    Refusal = fun(States, Path, Options) ->
        try supervisorring:write_backup(States, Path, Options)
        catch error:{supervisorring, What, _Why} -> What
        end
    end,

    Good = [price(Id) || Id <- lists:seq(1, 1500)],
    [?assertEqual(What, Refusal(Good ++ Bad, File, ?PRICES))
     || {What, Bad} <- [{{duplicate_id, 7}, [price(7)]},
                        {{not_saved, large}, [{large, #{cents => <<0:(8 bsl 20)>>}}]},
                        {{bad_id, {entry, 1501}}, [price(<<0:(8 * 33 bsl 20)>>)]},
                        {{bad_id, {entry, 1501}}, [price(maps:from_list(Good))]},
                        {{dump_failed, bare}, [{bare, 25}]},
                        {{bad_entry, 25}, [25]},
                        {{bad_states, done}, fun() -> done end}]],
    [?assertEqual(What, Refusal(Good, File, Options))
     || {What, Options} <- [{{unknown_module, typo}, [{name, prices}, {on_demand, typo}]},
                            {{unknown_module, lists}, [{name, prices}, {on_demand, lists}]},
                            {{missing_options, [name]}, [{name, nil}, {on_demand, price_server}]},
                            {{bad_option, {name, "prices"}}, [{name, "prices"} | ?PRICES]},
                            {{bad_option, {version, 1}}, [{version, 1} | ?PRICES]}]],
    Nowhere = filename:join([Folder, "missing", "prices.backup"]),
    [?assertEqual({What, Path}, Refusal(Good, Path, ?PRICES))
     || {What, Path} <- [{cannot_write, Nowhere}, {bad_path, Folder}, {bad_path, <<>>}]],
    Failing = Good ++ fun() -> exit(closed) end,
    ?assertExit(closed, supervisorring:write_backup(Failing, File, ?PRICES)),

    ?assertEqual({ok, ["prices.backup"]}, file:list_dir(Folder)),
    ?assertEqual({ok, <<"earlier">>}, file:read_file(File)).

%% file_sorter keeps 512 KiB in memory.
a_duplicate_is_found_beyond_one_run_of_the_sort(Config) ->
    File = unicode:characters_to_binary(store_kit:file(Config, "long.backup")),
    States = [price(<<N:800>>) || N <- lists:seq(1, 20000)],
    ?assertError({supervisorring, {duplicate_id, <<1:800>>}, _},
                 supervisorring:write_backup(States ++ [hd(States)], File, ?PRICES)),
    Distinct = [price(1), price(1.0) | States],
    ?assertEqual(20002, supervisorring:write_backup(Distinct, File, ?PRICES)).

%% A state of version 1 would be multiplied by 100, and one without dump/1 would not load.
states_are_saved_as_their_module_saves_them(Config) ->
    File = store_kit:file(Config, "prices.backup"),
    Progress = {progress, fun(Count) -> self() ! {written, Count} end},
    ?assertEqual(2500, supervisorring:write_backup(prices(1, 2500), File, [Progress | ?PRICES])),
    ?assertEqual([1000, 2000, 2500], [receive {written, N} -> N after 0 -> none end || _ <- "123"]),

    supervise(Config, ?PRICES),
    {0, Text} = ringnode(Config, ["restore", File]),
    ?assert(has(Text, "restored 2500 records\n"), Text),
    Stored = fun() -> supervisorring:fold_states(prices, fun maps:put/3, #{}) end,
    ?assertEqual(maps:from_list([{N, N} || N <- lists:seq(1, 2500)]), on(Config, Stored)),
    ?assertEqual([8, 2501], [add(Config, prices, Id, 1) || Id <- [7, 2500]]).

existing_states_stay_unless_overwritten(Config) ->
    Options = [{name, offers}, {on_demand, price_server}],
    supervise(Config, Options),
    [add(Config, offers, Id, 50) || Id <- [1, 4]],
    0 = add(Config, offers, 2, 0),
    File = store_kit:file(Config, "offers.backup"),
    3 = supervisorring:write_backup(prices(1, 3), File, Options),
    Prices = fun() -> [add(Config, offers, Id, 0) || Id <- [1, 2, 3, 4]] end,

    {10, Skipped} = ringnode(Config, ["restore", File]),
    ?assert(has(Skipped, "skipped 1 of offers\n1 of offers differs from the backup\n"
                         "restored 2 records, and skipped 1"), Skipped),
    ?assertEqual([50, 2, 3, 50], Prices()),

    {1, Refusal} = ringnode(Config, ["restore", "--exact", File]),
    ?assert(has(Refusal, "would remove the data of all others"), Refusal),
    {0, _} = ringnode(Config, ["restore", "--exact", File, "offers"]),
    ?assertEqual([1, 2, 3, 0], Prices()).

%% A server that had only been read, or had deleted itself, used to be skipped.
ids_without_a_state_are_imported(Config) ->
    Options = [{name, wallets}, {on_demand, price_server}],
    supervise(Config, Options),
    Call = fun(Id, Fun, More) ->
        on(Config, fun() -> supervisorring:call(wallets, Id, Fun, [{timeout, 30000} | More]) end)
    end,
    0 = Call(1, fun(Cents) -> Cents end, [{consistent, true}]),
    0 = Call(2, fun(Cents) -> Cents end, [{idempotency_key, read}]),
    7 = add(Config, wallets, 3, 7),
    _ = Call(3, fun(Cents) -> ok = supervisorring:remove_child(wallets, 3), Cents end, []),

    %% This one has deleted itself too, but has yet to send a message.
    {0, _} = ringnode(Config, ["pause"]),
    Close = fun(Cents) ->
        ok = supervisorring_server:tell(wallets, 5, fun(Sum) -> Sum + 1000 end),
        ok = supervisorring:remove_child(wallets, 4),
        Cents
    end,
    _ = Call(4, Close, []),
    %% This state only has the bytes of the mark, and is beyond PostgreSQL's first transaction.
    on(Config, fun() ->
        server_kit:import(wallets, [130], {'$server', 1, 2, '$deleted', 0, #{}})
    end),

    File = store_kit:file(Config, "wallets.backup"),
    150 = supervisorring:write_backup(prices(1, 150), File, Options),
    {10, Text} = ringnode(Config, ["restore", File]),
    Parts = ["skipped 4 of wallets\n", "skipped 130 of wallets\n", "restored 148 records"],
    [?assert(has(Text, Part), Text) || Part <- Parts],
    ?assertEqual([1, 2, 3, 0], [add(Config, wallets, Id, 0) || Id <- [1, 2, 3, 4]]),

    {0, _} = ringnode(Config, ["resume"]),
    bank_kit:await(fun() -> add(Config, wallets, 5, 0) end, 1005).

the_first_format_opens(Config) ->
    supervise(Config, [{name, imported}, {on_demand, price_server}]),
    {0, _} = ringnode(Config, ["restore", store_kit:fixture("import-1")]),
    ?assertEqual([25, 50, 75], [add(Config, imported, Id, 0) || Id <- [1, 2, 3]]).

price(Id) -> {Id, #{cents => 1}}.

prices(Id, Last) when Id > Last -> [];
prices(Id, Last) -> [{Id, #{cents => Id, cache => self()}} | fun() -> prices(Id + 1, Last) end].

add(Config, Sup, Id, Cents) ->
    on(Config, fun() -> supervisorring:call(Sup, Id, fun(Sum) -> Sum + Cents end, 30000) end).
