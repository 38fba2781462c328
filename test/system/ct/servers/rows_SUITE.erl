%% The rows beside a state, for each kind of server on each backend and in the sandbox. ROW_SEEDS is
%% the number of seeds, and a failure names its seed.
-module(rows_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(scripted_kit,
        [each/3, each/4, flag/0, kill/1, new_id/1, pid/1, result/1, run/2, stored/1,
         sup/2]).
-import(eventually, [eventually/2]).

-define(MS, 60000).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, Group} || Group <- [embedded, postgres, sandbox, strict_sandbox, of_own_ring]].

groups() ->
    Cases = [rows_are_an_ordered_map, a_range_spans_pages, rows_are_saved_with_messages,
             an_activation_saves_its_rows_with_the_first_step, a_deleted_server_has_no_rows,
             beyond_a_limit_a_request_fails_alone],
    OfRing = [stored_rows_load_and_are_upgraded, a_class_takes_over_the_rows_of_a_module,
              rows_are_backed_up_and_exported, an_activation_and_a_range_change_all_rows_at_once],
    OfUpgrades = [a_new_version_may_change_only_rows, a_listing_saves_nothing_of_an_upgrade],
    [{embedded, Cases ++ OfRing}, {postgres, Cases ++ OfRing},
     {sandbox, Cases ++ OfUpgrades ++ [bad_input_is_named]}, {strict_sandbox, Cases},
     {of_own_ring, [rows_move_with_their_servers, the_last_release_shares_the_rows]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(of_own_ring, Config) -> Config;
init_per_group(Group, Config) -> scripted_kit:init_per_group(Group, Config).

end_per_group(_Group, _Config) -> ok.

%% The requests of a batch are queued at once, so most of them read what is not saved yet.
rows_are_an_ordered_map(Config) ->
    Seeds = lists:seq(1, list_to_integer(os:getenv("ROW_SEEDS", "2"))),
    each(Config, lasting, fun({Sup, _}) ->
        [begin
             _ = rand:seed(exsss, Seed),
             Id = {Sup, {seed, Seed}},
             lists:foldl(fun(N, Model) -> check_batch(N, Id, Model) end, #{}, lists:seq(1, 12))
         end || Seed <- Seeds]
    end).

check_batch(Number, Id, Before) ->
    Requests = [row_model:request() || _ <- lists:seq(1, rand:uniform(30))],
    {Expected, After} = lists:mapfoldl(fun row_model:apply/2, Before, Requests),

    %% After a kill, only a call that is answered shows that the next instance runs.
    [] = rows(Id, []),
    Pid = pid(Id),
    Sent = [send(Pid, Request) || Request <- Requests],
    Results = [case result(Each) of {failed, _} -> failed; Reply -> Reply end || Each <- Sent],
    [?assertEqual(Right, Result, {Id, Request})
     || {Request, Right, Result} <- lists:zip3(Requests, Expected, Results)],

    %% A fourth kill would make the server back off.
    lists:member(Number, [2, 5, 9]) andalso kill(Id),
    After.

a_range_spans_pages(Config) ->
    each(Config, lasting, fun(Id) ->
        Puts = [{put, n, N, N} || N <- lists:seq(2, 9000, 2)],
        {_, Saved} = row_model:apply(Puts, #{}),
        rows(Id, Puts),

        Edits = [{delete, n, N} || N <- lists:seq(2, 4200, 2) ++ lists:seq(5000, 9000, 10)]
            ++ [{put, n, N, new} || N <- lists:seq(3991, 5011, 2) ++ [0, 9001]],
        Ranges = [{range, n, Options} || Options <- [#{}, #{first => 3}, #{last => 2500},
                                                     #{first => 2100, 'after' => 4100}]],
        {Expected, _} = row_model:apply(Edits ++ Ranges, Saved),
        ?assert(Expected =:= {ok, rows(Id, Edits ++ Ranges)})
    end).

rows_are_saved_with_messages(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Other = new_id(Sup),
        Step = fun(N) -> [{add, N}, {row, {put, log, N, sent}},
                          {tell, Other, [{row, {put, log, N, received}}]}] end,
        ?assertExit(_, run(Id, Step(10) ++ [raise])),
        ?assertEqual(1, run(Id, Step(1))),
        proplists:get_bool(sandbox, Config) andalso supervisorring_sandbox:settle(),

        kill(Id),
        ?assertEqual([{1, sent}], all_of(Id, log)),
        eventually(fun() -> all_of(Other, log) end, [{1, received}])
    end).

an_activation_saves_its_rows_with_the_first_step(Config) ->
    each(Config, lasting, fun({Sup, _}) ->
        [begin
             Script = flag(),
             ok = file:write_file(Script, term_to_binary([{row, {put, seed, 1, Callback}}])),
             Id = {Sup, {Callback, Script}},
             pid(Id),
             ?assertEqual([], stored(Id)),
             ?assertExit(_, rows(Id, [{put, seed, 2, lost}, crash])),
             ?assertEqual([{1, Callback}], all_of(Id, seed)),

             ok = file:write_file(Script, term_to_binary([])),
             kill(Id),
             ?assertEqual([{1, Callback}], all_of(Id, seed))
         end || Callback <- [init, activate]]
    end).

an_activation_and_a_range_change_all_rows_at_once(Config) ->
    Count = list_to_integer(os:getenv("ROWS", "40000")),
    each(Config, [erlang, c_node], lasting, fun({Sup, _}) ->
        Script = flag(),
        ok = file:write_file(Script, term_to_binary([{row, {fill, score, 1, Count, x}}])),
        Id = {Sup, {activate, Script}},
        ?assertEqual([x], rows(Id, [{get, score, Count}])),
        ok = file:write_file(Script, term_to_binary([])),
        ?assertExit({{not_saved, <<"the callback changes more", _/binary>>}, _},
                    rows(Id, [{fill, score, 1, Count, y}])),

        kill(Id),
        ?assertEqual([Count - 2, ok],
                     rows(Id, [{delete_range, score, #{'after' => 1, before => Count}},
                               {put, score, 7, y}])),
        kill(Id),
        ?assertEqual([{1, x}, {7, y}, {Count, x}], all_of(Id, score)),
        ?assertEqual([3], rows(Id, [{delete_range, score, #{}}])),
        ?assertEqual(1, format(Id))
    end).

a_deleted_server_has_no_rows(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        rows(Id, [{put, old, N, N} || N <- lists:seq(1, 100)]),
        ?assertEqual(2, format(Id)),
        ok = supervisorring:remove_child(Sup, Id),
        ?assertEqual([ok, [{0, new}]], rows(Id, [{put, old, 0, new}, {range, old, #{}}])),

        run(Id, [{schedule, gone, ?MS, []}, {row, {put, old, 1, new}}]),
        rows(Id, [{put, old, 2, new}, delete_self]),
        ?assertEqual(1, format(Id)),
        kill(Id),
        rows(Id, [{put, old, 3, newer}]),
        ?assertEqual([{3, newer}], all_of(Id, old)),

        %% Release 0.6 can load a server again once its last row has gone.
        rows(Id, [{delete, old, 3}]),
        ?assertEqual(1, format(Id))
    end).

beyond_a_limit_a_request_fails_alone(Config) ->
    Kinds = case proplists:get_bool(sandbox, Config) of true -> [erlang]; _ -> [erlang, c_node] end,
    each(Config, Kinds, lasting, fun(Id) ->
        Put = fun(Keys) -> rows(Id, [{put, blob, N, <<N:1000000/unit:8>>} || N <- Keys]) end,
        ?assertExit({{not_saved, <<"the row has 10", _/binary>>}, _},
                    rows(Id, [{put, blob, 0, <<0:(1 bsl 20)/unit:8>>}])),
        ?assertExit({{not_saved, <<"the callback changes more than 8 MiB of rows">>}, _},
                    Put(lists:seq(1, 9))),

        [Put(lists:seq(First, First + 4)) || First <- lists:seq(1, 50, 5)],
        kill(Id),
        ?assertExit({{not_saved, <<"the rows would have 51", _/binary>>}, _}, Put([51])),
        ?assertEqual([ok], Put([50])),
        proplists:get_bool(sandbox, Config) orelse await_warning(Id),

        rows(Id, [{delete, blob, 1}]),
        ?assertEqual([ok], Put([51])),
        ?assertMatch([[{2, _}], [{51, _}]],
                     rows(Id, [{range, blob, #{first => 1}}, {range, blob, #{last => 1}}])),
        rows(Id, [delete_self])
    end).

await_warning({Sup, _}) ->
    eventually(fun() -> [What || #{what := What} <- near_limits(Sup)] end, [rows]).

near_limits(Sup) ->
    #{supervisors := All} = erpc:call(supervisorring:find(Sup, any), supervisorring, status, []),
    hd([Near || #{name := Name, near_limits := Near} <- All, Name =:= Sup]).

bad_input_is_named(Config) ->
    each(Config, [erlang, elixir], lasting, fun(Id) ->
        [?assertExit({{{supervisorring, Cause, {expected, _}}, _}, _}, rows(Id, [Operation]))
         || {Cause, Operation} <- [{{bad_row_key, 1.5}, {put, a, 1.5, x}},
                                   {{bad_row_key, 1 bsl 63}, {get, a, 1 bsl 63}},
                                   {{bad_row_key, <<0:8200>>}, {delete, a, <<0:8200>>}},
                                   {{bad_collection, <<"a">>}, {range, <<"a">>, #{}}},
                                   {{bad_option, {limit, 1}}, {range, a, #{limit => 1}}},
                                   {{bad_option, {last, -1}}, {range, a, #{last => -1}}},
                                   {{bad_option, {last, 1}},
                                    {range, a, #{first => 1, last => 1}}}]],
        ?assertEqual([ok, [{1, x}]],
                     rows(Id, [{put, a, 1, x}, {range, a, #{before => nil, last => undefined}}])),
        ?assertError({supervisorring, {not_in_a_handler, put_row}, _},
                     supervisorring_server:put_row(a, 1, x))
    end).

stored_rows_load_and_are_upgraded(Config) ->
    {ok, [Record | Rows]} = file:consult(store_kit:fixture("server-2-rows.term")),
    each(Config, lasting, fun(Id) ->
        messages_kit:store_record(Id, Record, Rows),
        Stored = [{-1, {upgraded, 0, old}}, {7, #{text => <<"seven">>}}, {<<"key">>, [1, 2]}],
        ?assertEqual(Stored, all_of(Id, line)),
        ?assertEqual([{upgraded, 0, old}], rows(Id, [{get, line, -1}])),

        rows(Id, [{delete, line, Key} || {Key, _} <- Stored]),
        ?assertEqual(1, format(Id))
    end).

%% A module with upgrade_row/3 but no upgrade/2 refused all its older states.
a_new_version_may_change_only_rows(Config) ->
    Code = "upgrade_row(1, prices, Euros) -> 100 * Euros.",
    with_upgrades(Config, fun() ->
        [change(Id, fun(_) -> supervisorring_server:put_row(prices, 1, 25), kept end)
         || Id <- [active, passive]],
        ok = supervisorring:terminate_child(upgraded, passive),

        define_version(2, Code),
        ?assertEqual(#{active => kept, passive => kept}, listing()),
        [?assertEqual({kept, 2500},
                      change(Id, fun(Old) -> {Old, supervisorring_server:get_row(prices, 1)} end))
         || Id <- [active, passive]]
    end).

%% A listing raised if upgrade/2 put a row. In a callback, that callback's server got the row.
a_listing_saves_nothing_of_an_upgrade(Config) ->
    Code = "upgrade(1, reads) -> supervisorring_server:rows(lines); "
           "upgrade(1, Lines) -> "
           "  [supervisorring_server:put_row(lines, N, Line) || {N, Line} <- Lines], "
           "  supervisorring_server:schedule(expiry, expire, [{'after', 60000}]), "
           "  length(Lines).",
    with_upgrades(Config, fun() ->
        change(puts, fun(_) -> [{1, a}, {2, b}] end),
        change(reads, fun(_) -> reads end),
        [ok = supervisorring:terminate_child(upgraded, Id) || Id <- [puts, reads]],

        define_version(2, Code),
        Listed = #{puts => 2, reads => reads},
        ?assertEqual(Listed, listing()),
        ?assertError({supervisorring, {not_in_a_handler, _}, _}, supervisorring_server:rows(lines)),
        ?assertEqual({Listed, [{1, own}]}, change(lister, fun(_) ->
            supervisorring_server:put_row(lines, 1, own),
            States = listing(),
            {States, supervisorring_server:rows(lines)}
        end)),
        [?assertEqual([], supervisorring_messages:list(upgraded, Id)) || Id <- [puts, lister]],
        ?assertEqual([{1, a}, {2, b}],
                     change(puts, fun(2) -> supervisorring_server:rows(lines) end))
    end).

with_upgrades(Config, Fun) ->
    in(proplists:get_value(member, Config), fun() ->
        define_version(1, ""),
        ok = supervisorring_sandbox:start([{upgraded, upgraded}]),
        Fun()
    end).

define_version(Version, Code) ->
    dropin_kit:define(upgraded, ["version() -> ", integer_to_list(Version), ". "
                                 "init(_) -> {ok, new}. "
                                 "handle_call(Fun, _, Old) -> New = Fun(Old), {reply, New, New}. ",
                                 Code]).

change(Id, Fun) -> supervisorring:call(upgraded, Id, Fun, ?MS).

listing() -> supervisorring:fold_states(upgraded, fun maps:put/3, #{}).

a_class_takes_over_the_rows_of_a_module(Config) ->
    Member = proplists:get_value(member, Config),
    Id = {taken, 1},
    Step = fun(Module, Key) ->
        Options = [{name, taken}, {on_demand, Module}, {members, [node()]}],
        {ok, Sup} = 'Elixir.Supervisorring':start_link(Options),
        rows(Id, [{put, line, Key, Module}, {delete, line, Key - 2}]),
        Rows = all_of(Id, line),
        ok = proc_lib:stop(Sup),
        Rows
    end,
    Elixir = 'Elixir.ScriptedServer',
    ?assertEqual([[{1, Elixir}], [{1, Elixir}, {2, scripted_worker}],
                  [{2, scripted_worker}, {3, Elixir}]],
                 in(Member, fun() ->
                     [Step(Module, Key)
                      || {Key, Module} <- lists:enumerate([Elixir, scripted_worker, Elixir])]
                 end)).

rows_are_backed_up_and_exported(Config) ->
    Member = proplists:get_value(member, Config),
    Sup = sup(erlang, bounded),
    Id = {Sup, 1},
    File = store_kit:file(Config, "with_rows.backup"),
    Ringnode = fun(Args) -> {0, Text} = ring_cluster:command(node_name("a"), Args), Text end,
    in(Member, fun() -> rows(Id, [{put, line, 1, <<"one">>}, {put, tag, <<"a">>, true}]) end),
    Ringnode(["backup", File]),

    in(Member, fun() -> rows(Id, [{delete, line, 1}, {put, line, 2, <<"two">>}]) end),
    Ringnode(["restore", "--overwrite", File, atom_to_list(Sup)]),
    ?assertEqual([{1, <<"one">>}], in(Member, fun() -> all_of(Id, line) end)),

    ?assertEqual(<<"{\"id\":[\"erlang_bounded\",1],\"version\":1,\"state\":{\"count\":0},\"rows\":["
                   "{\"collection\":\"tag\",\"key\":\"a\",\"version\":1,\"value\":true},"
                   "{\"collection\":\"line\",\"key\":1,\"version\":1,\"value\":\"one\"}]}\n">>,
                 Ringnode(["export", atom_to_list(Sup), "-"])),
    ?assertMatch({match, _}, re:run(Ringnode(["show", atom_to_list(Sup), "{erlang_bounded,1}"]),
                                    "row bytes 512\nrows +1 in line\nrows +1 in tag\n$")),
    ?assertEqual([{Id, #{count => 0}}], in(Member, fun() ->
        supervisorring:fold_states(Sup, fun(Each, State, Acc) -> [{Each, State} | Acc] end, [])
    end)).

%% Each call appends a row and reads the last two, while its server is handed off and back.
rows_move_with_their_servers(_Config) ->
    [A] = dropin_kit:members(["a"]),
    Options = [{name, moving}, {on_demand, scripted_server}],
    server_kit:supervise(A, Options),
    Start = fun(N) -> spawn(fun() -> append({moving, N}, 1) end) end,
    Callers = in(A, fun() -> lists:map(Start, lists:seq(1, 12)) end),

    B = ring_cluster:start_dropin("b", #{join => [node_name("a")]}),
    eventually:eventually(B, fun ring_cluster:is_ready/0, true),
    server_kit:supervise(B, Options),
    eventually:eventually(A, fun() -> ring_view:running(moving, [node_name("b")]) =/= [] end, true),
    ok = in(B, fun supervisorring:leave/0),

    in(A, fun() ->
        [begin
             Monitor = monitor(process, Caller),
             Caller ! stop,
             receive
                 {'DOWN', Monitor, _, _, Reason} ->
                     {appended, Id, Count} = Reason,
                     ?assertEqual([{N, N} || N <- lists:seq(1, Count)], all_of(Id, log))
             end
         end || Caller <- Callers]
    end).

append(Id, N) ->
    Last = [{Key, Key} || Key <- [N - 1, N], Key > 0],
    [ok, Last] = rows(Id, [{put, log, N, N}, {range, log, #{last => 2}}]),
    receive stop -> exit({appended, Id, N}) after 5 -> append(Id, N + 1) end.

the_last_release_shares_the_rows(_Config) -> release_kit:with_last(fun beside_last_release/1).

beside_last_release(Root) ->
    [A] = dropin_kit:members(["a"]),
    Options = [{name, mixed}, {on_demand, scripted_server}],
    server_kit:supervise(A, Options),
    Ids = [{mixed, N} || N <- lists:seq(1, 20)],
    in(A, fun() -> [rows(Id, [{put, log, 1, x}, {put, log, 2, y}]) || Id <- Ids] end),

    Old = release_kit:beam(Root, "old", node_name("a")),
    server_kit:supervise(Old, Options),
    server_kit:await_owners(A, mixed, ["a", "old"]),
    Holders = fun() -> lists:usort([node(supervisorring:whereis(mixed, Id)) || Id <- Ids]) end,
    Change = [{delete, log, 1}, {put, log, 3, z}, {range, log, #{}}],
    in(A, fun() -> [?assertEqual([ok, ok, [{2, y}, {3, z}]], rows(Id, Change)) || Id <- Ids] end),
    eventually:eventually(A, Holders, [node_name("a"), node_name("old")]),
    in(A, fun() -> [rows(Id, [{put, log, 4, w}]) || Id <- Ids] end),

    ok = in(Old, fun supervisorring:leave/0),
    ring_cluster:stop_beam(Old),
    in(A, fun() -> [?assertEqual([{2, y}, {3, z}, {4, w}], all_of(Id, log)) || Id <- Ids] end).

rows({Sup, _} = Id, Operations) -> supervisorring:call(Sup, Id, {rows, Operations}, ?MS).

all_of(Id, Collection) -> hd(rows(Id, [{range, Collection, #{}}])).

%% The requests of one process are queued in their order.
send(Pid, Operations) ->
    Until = os:system_time(millisecond) + ?MS + 30000,
    Request = {'$request', make_ref(), Until, Until, false, {rows, Operations}},
    gen_server:send_request(Pid, Request).

format(Id) ->
    {Record, _SideRows} = stored(Id),
    element(2, binary_to_term(Record)).
