%% The commands as an operator types them into a shell, and reading states without activating them.
-module(commands_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 240}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Both = [states_are_read_in_pages, a_retired_supervisor_is_named_and_reached],
    [{embedded, [an_id_is_the_stored_one, an_unknown_id_is_an_error, any_id_can_be_typed,
                 a_flag_stays_a_flag, terms_are_exported_as_json, a_native_record_shows_its_fields,
                 pipes_work_and_failed_writes_fail, the_help_has_every_command | Both]},
     {postgres, Both}].

init_per_group(embedded, Config) -> ring(["a", "b"], #{partitions => quorum}, Config);
init_per_group(postgres, Config) ->
    ring(["p"], #{store => postgres_kit:url(postgres_kit:start("database"))}, Config).

end_per_group(_Group, _Config) -> ok.

ring(Names, Env, Config) ->
    [One | _] = Members = dropin_kit:members(Names, Env),
    [server_kit:supervise(Each, [{name, Sup}, {on_demand, Module}])
     || Each <- Members,
        {Sup, Module} <- [{ids, tally_server}, {tallies, tally_server}, {jobs, scripted_server}]],
    server_kit:await_owners(One, jobs, Names),
    [{beam, One}, {members, Members} | Config].

%% `delete 007' used to delete the server 7.
an_id_is_the_stored_one(Config) ->
    Texts = [<<"007">>, <<"43">>, <<"SKU42">>, <<"+4915112345678">>, <<"1.10">>, <<"a%20b">>,
             <<"550e8400-e29b-41d4-a716-446655440000">>, <<"-x">>, <<"status">>, <<"[1,2]">>,
             <<>>, <<"Заказ-17"/utf8>>],
    store(Config, ids, [7, 42, <<"42">>, 4915112345678, 1.1, a, "SKU43" | Texts], 2, #{count => 1}),
    [expect(Config, ["ring show ids -- '", Text, "' | grep ^id"], 0, Text) || Text <- Texts],
    expect(Config, "ring show ids status", 0, "<<\"status\">>"),
    expect(Config, "ring show ids SKU43", 0, " \"SKU43\""),
    expect(Config, "ring delete ids 007", 0, "<<\"007\">> is deleted"),
    expect(Config, "ring delete ids 007", 1, "is unknown"),
    expect(Config, "ring show ids 7", 0, "count => 1"),
    expect(Config, "ring delete ids 42", 1, "ambiguous: write 42. or <<\"42\">>"),
    expect(Config, "ring show ids '\"42\"'", 0, "<<\"42\">>"),
    expect(Config, "ring delete ids 42.", 0, "child 42 is deleted").

an_unknown_id_is_an_error(Config) ->
    [expect(Config, ["ring ", Command, " tallies ", Id], 1, "is unknown")
     || Command <- ["show", "messages", "explain", "terminate", "restart", "delete"],
        Id <- ["404", "''"]],
    [expect(Config, ["ring ", Command], 1, "runs no supervisor")
     || Command <- ["list misspelt", "export misspelt"]],
    %% These are active on either member, and have saved nothing.
    [begin
         0 = in(Config, fun() -> supervisorring:call(ids, <<"0", Digit>>, get, 30000) end),
         expect(Config, ["ring terminate ids 0", Digit], 0, "\">> is terminated")
     end || Digit <- "123456"].

%% `delete ids -hX3k' used to print the help and succeed, and a restore of `++' covered all ids.
any_id_can_be_typed(Config) ->
    rand:seed(exsss, 1),
    Random = [list_to_binary([Start, [$\s + rand:uniform(95) - 1 || _ <- lists:seq(1, Length)]])
              || Start <- ["", "-", "--", "-h"], Length <- [1, 6]],
    Plain = lists:usort(Random) ++ [<<"++">>, <<"--">>, <<"-">>, <<"--version">>, <<"[[a]]">>],
    Flags = [<<"-h">>, <<"--name=x">>],
    store(Config, ids, Plain ++ Flags, 2, #{count => 1}),
    File = store_kit:file(Config, "ids.backup"),
    {0, _} = command(Config, ["backup", File]),

    [type_id(Config, File, Id, [Id]) || Id <- Plain],
    [type_id(Config, File, Id, ["--", Id]) || Id <- Flags].

type_id(Config, File, Id, Typed) ->
    Printed = io_lib:format("~p", [Id]),
    Check = fun(Command, Status, Part) ->
        {Exit, Text} = command(Config, Command ++ ["ids" | Typed]),
        ?assertEqual({Status, true}, {Exit, string:find(Text, Part) =/= nomatch}, {Id, Text})
    end,

    [Check([Command], 0, Printed) || Command <- ["show", "explain", "terminate"]],
    %% A server on demand starts only for a request.
    Check(["restart"], 1, [Printed, ": there is no such child"]),
    Check(["displaced"], 1, [Printed, "} has no displaced state"]),
    Check(["delete"], 0, [Printed, " is deleted"]),
    Check(["messages"], 1, [Id, " of ids is unknown"]),
    Check(["restore", "--overwrite", File], 0, "restored 1 records"),
    ?assertEqual({0, <<>>}, command(Config, ["messages", "ids" | Typed])).

a_flag_stays_a_flag(Config) ->
    store(Config, ids, [<<"-t">>], 2, #{count => 1}),
    [expect(Config, ["ring ", Line], Status, Part)
     || {Line, Status, Part} <- [{"explain ids --term -t", 0, "id => <<\"-t\">>"},
                                 {"explain ids -t --term", 0, "id => <<\"-t\">>"},
                                 {"delete ids --help", 0, "Usage"},
                                 {"delete -help", 0, "Usage"},
                                 {"delete ids --tiemout 5s -t", 1, "unknown: --tiemout"},
                                 {"delete ids 7 ++", 1, "unknown: ++"},
                                 {"backup -hourly", 1, "unknown: -hourly"}]].

terms_are_exported_as_json(Config) ->
    Date = #{calendar => 'Elixir.Calendar.ISO', year => 2026, month => 3, day => 1},
    Time = Date#{hour => 9, minute => 5, second => 0, microsecond => {20000, 3}},
    Deep = lists:foldl(fun(_, Inner) -> {Inner} end, a, lists:seq(1, 101)),
    Cases = [{[nil, undefined, true, open, []], "[null,null,true,\"open\",[]]"},
             {{-1, 1.0e30, 1 bsl 64, "ab"}, "[-1,1.0e30,18446744073709551616,[97,98]]"},
             {<<"東京\n\"\\\0"/utf8>>, "\"東京\\n\\\"\\\\\\u0000\""},
             {<<255, 0>>, "{\"__base64__\":\"/wA=\"}"},
             {#{1 => a, {b} => c, <<"d">> => e}, "{\"1\":\"a\",\"{b}\":\"c\",\"d\":\"e\"}"},
             {#{a => 1, <<"a">> => 2}, "{\"a\":1,\"<<\\\"a\\\">>\":2}"},
             {#{'__struct__' => 'Elixir.Order'}, "{\"__struct__\":\"Elixir.Order\"}"},
             {supervisorring_elixir:map_set([2, 1]), "[1,2]"},
             {Date#{'__struct__' => 'Elixir.Date'}, "\"2026-03-01\""},
             {Time#{'__struct__' => 'Elixir.NaiveDateTime'}, "\"2026-03-01T09:05:00.020\""},
             {Time#{'__struct__' => 'Elixir.DateTime', utc_offset => -12600, std_offset => 3600},
              "\"2026-03-01T09:05:00.020-02:30\""},
             {{<<1:3>>, fun lists:sort/1}, "[\"<<1:3>>\",\"fun lists:sort/1\"]"},
             {Deep, [lists:duplicate(100, $[), "\"{a}\"", lists:duplicate(100, $])]}],
    Lines = [begin
                 store(Config, terms, [Id], 3, Term),
                 ["{\"id\":", integer_to_list(Id), ",\"version\":3,\"state\":", Json, "}\n"]
             end || {Id, {Term, Json}} <- lists:enumerate(Cases)],
    ?assertEqual({0, unicode:characters_to_binary(Lines)},
                 shell(Config, "ring export terms | tee terms.jsonl")).

%% Both printed only its name. Only OTP 29 can make the term, so its bytes replace an atom's.
a_native_record_shows_its_fields(Config) ->
    Point = fun(X) -> <<67, 1:32, 1, 119, 2, "nr", 119, 2, "pt", 119, 1, "x", X/binary>> end,
    Plain = term_to_binary({'$server', 1, 2, here, 0, #{}}, [{minor_version, 2}]),
    Bytes = binary:replace(Plain, <<119, 4, "here">>, Point(Point(<<97, 7>>))),
    Import = {import, [{state, {ids, point}, Bytes, []}], false},
    ?assertEqual({ok, 0}, in(Config, fun() -> supervisorring:store(Import) end)),

    expect(Config, "ring show ids point", 0, "#nr:pt{x = #nr:pt{x = 7}}"),
    expect(Config, "ring export ids; ring delete ids point", 0,
           "{\"__record__\":\"nr:pt\",\"x\":{\"__record__\":\"nr:pt\",\"x\":7}}").

pipes_work_and_failed_writes_fail(Config) ->
    store(Config, ids, [piped], 2, #{count => 5}),
    expect(Config, "ring backup - | gzip > b.gz; ring delete ids piped; ring restore <(zcat b.gz);"
                   "ring show ids piped", 0, "count => 5"),
    expect(Config, "ring backup /dev/fd/1 > b; cat b | ring restore -", 0, "restored 0"),
    expect(Config, "ring restore b.gz", 10, "is compressed"),
    expect(Config, "head -c 100 b | ring restore -", 10, "standard input is cut short"),
    expect(Config, "ln -s b link; ring export ids link; test -L link; cat b", 0, "\"piped\""),
    [expect(Config, ["ring ", Command, Sink], 5, "cannot write")
     || Command <- ["backup -", "export ids", "list ids", "show ids piped", "status"],
        Sink <- [" > /dev/full", " >&-"]].

the_help_has_every_command(_Config) ->
    Source = filename:join(ring_cluster:root(), "cnode/program/cli/commands/table.h"),
    {ok, Table} = file:read_file(Source),
    {match, Commands} = re:run(Table, "{\"(\\w+)", [global, {capture, all_but_first, list}]),
    {0, Help} = ring_cluster:command(["--help"]),
    [begin
         ?assertNotEqual(nomatch, string:find(Help, ["\n  ", Command, " "]), Command),
         {0, Own} = ring_cluster:command([Command, "--help"]),
         [Flags, Example] = string:split(Own, ["Example:\n  ringnode ", Command]),
         [?assertNotEqual(nomatch, string:find(Flags, Flag), Flag)
          || <<"--", _, _/binary>> = Flag <- string:lexemes(Example, " \n")]
     end || [Command] <- Commands -- [["port"], ["host"], ["gtest"], ["unlocked"]]].

%% Some pages are full by their number of states, and some by their bytes.
states_are_read_in_pages(Config) ->
    Old = lists:seq(1001, 2100),
    Large = #{count => binary:copy(<<"x">>, 600000)},
    store(Config, tallies, Old, 1, #{tens => 4}),
    store(Config, tallies, [a, b, c], 2, Large),
    store(Config, ids, [other], 2, #{count => 0}),
    Deleted = {'$server', 1, 2, #{count => 0}, 0, #{'$deleted' => {0, {ok, []}}}},
    in(Config, fun() -> server_kit:import(tallies, [deleted], Deleted) end),
    #{node := Node} = Member = lists:last(proplists:get_value(members, Config)),
    Client = ring_cluster:start_client(peer:random_name("client"), [Node]),
    Expected = [{Id, #{count => 40}} || Id <- Old] ++ [{Id, Large} || Id <- [a, b, c]],
    [?assert(Expected =:= states(Reader, tallies)) || Reader <- [Member, Client]],
    expect(Config, "ring export tallies all.jsonl", 0, "all.jsonl has 1103 states"),
    expect(Config, "sort -u all.jsonl | grep -c '\"version\":1,\"state\":{\"tens\":4}'", 0, "1100"),
    ?assertEqual([], in(Member, fun() -> supervisorring:which_children(tallies) end)),
    ?assertExit({noproc, _}, states(Member, misspelt)).

a_retired_supervisor_is_named_and_reached(Config) ->
    Steps = [{add, 3}, {schedule, first, 3600000, []}, {schedule, second, 3600000, []}],
    [3 = in(Config, fun() -> supervisorring:call(jobs, Id, {run, Steps}, 30000) end)
     || Id <- [7, <<"007">>]],
    [in(Each, fun() -> gen_server:stop(supervisorring_global:global_name(jobs)) end)
     || Each <- proplists:get_value(members, Config)],
    await_unowned(Config, [{2, 4}]),
    expect(Config, "ring list jobs", 0, "<<\"007\">>"),
    expect(Config, "ring show jobs 007", 0, "count => 3"),
    expect(Config, "ring export jobs", 0, "{\"id\":7,\"version\":1,\"state\":{\"count\":3}}"),
    expect(Config, "ring explain jobs 7", 0, "no member runs its supervisor"),
    expect(Config, "ring restart jobs 7", 1, "no member runs its supervisor"),
    expect(Config, "ring delete jobs 8", 1, "is unknown"),
    expect(Config, "ring messages jobs 7 --drop 1; ring messages jobs 7", 0, "name second"),
    ?assertEqual({0, <<>>},
                 shell(Config, "ring messages jobs 007 --drop-all; ring messages jobs 007")),
    await_unowned(Config, [{2, 1}]),
    ?assertEqual([{7, #{count => 3}}, {<<"007">>, #{count => 3}}], states(Config, jobs)),
    expect(Config, "ring list jobs | while read -r id; do ring delete jobs \"$id\"; done", 0,
           "child 7 is deleted"),
    await_unowned(Config, []).

await_unowned(Config, Counts) ->
    eventually:eventually(proplists:get_value(beam, Config), fun() ->
        [{maps:get(states, Data, uncounted), maps:get(timers, Data, uncounted)}
         || #{supervisor := jobs} = Data <- maps:get(unowned, supervisorring:status(), [])]
    end, Counts).

store(Config, Sup, Ids, Version, State) ->
    in(Config, fun() -> server_kit:import(Sup, Ids, {'$server', 1, Version, State, 0, #{}}) end).

states(Reader, Sup) ->
    Add = fun(Id, State, All) -> [{Id, State} | All] end,
    in(Reader, fun() -> lists:sort(supervisorring:fold_states(Sup, Add, [])) end).

command(Config, Args) ->
    ring_cluster:command(maps:get(node, proplists:get_value(beam, Config)), Args).

expect(Config, Script, Status, Part) ->
    {Exit, Text} = shell(Config, Script),
    ?assertEqual({Status, true}, {Exit, string:find(Text, Part) =/= nomatch}, {Script, Text}).

%% In the script, `ring' is ringnode with the flags that reach the first member.
shell(Config, Script) ->
    #{node := Node} = proplists:get_value(beam, Config),
    File = store_kit:file(Config, "script.sh"),
    ok = file:write_file(File, ["set -eo pipefail; cd \"${0%/*}\"; program=$1; shift\n"
                                "flags=(\"$@\")\n"
                                "ring() { \"$program\" \"$1\" \"${flags[@]}\" \"${@:2}\"; }\n",
                                Script]),
    Program = ring_cluster:run("shell", os:find_executable("bash"),
                               [File, ring_cluster:executable(), "--name", atom_to_list(Node),
                                "--cookie-file", ring_cluster:cookie_file(), "--timeout", "30s"]),
    Status = ring_cluster:await_exit(Program),
    {Status, ring_cluster:log(Program)}.
