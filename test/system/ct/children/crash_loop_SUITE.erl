%% BEAM children that crash again and again, or do not start.
-module(crash_loop_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, looping_sup).
-define(GOOD, lists:seq(1, 20)).
-define(REASON, {shutdown, bad_row}).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [siblings_notice_nothing, operators_see_it, a_child_in_backoff_follows_the_ring,
     a_failed_first_start_can_be_changed, a_start_that_hangs_can_be_terminated,
     an_escalation_is_no_boot_loop, an_escalation_is_no_boot_loop_with_postgres,
     an_anonymous_function_gets_one_warning].

siblings_notice_nothing(Config) ->
    [First | _] = Members = ring(["a", "b", "c"], #{}, [{on_crash_loop, backoff}]),
    Pids = pids(First),
    File = break(Config),
    {ok, _} = ask(First, start_child, [failing_child:spec(bad, later, File)]),
    [await_exit(Member, bad, {backoff, ?REASON}) || Member <- Members],
    eventually(fun() -> listed(First, bad) end, [restarting]),
    eventually(fun() -> ask(First, ensure_started, [failing_child:spec(bad, later, File)]) end,
               {error, restarting}),
    ok = file:delete(File),
    eventually(fun() -> ask(First, restart_child, [bad]), is_pid(call(First, bad)) end, true),
    ?assertEqual(Pids, pids(First)).

operators_see_it(Config) ->
    Port = free_port:reserve(),
    [#{node := Node} = Member] = ring(["a"], #{http => http_kit:address(Port)},
                                      [{on_crash_loop, backoff}]),
    in(Member, fun() ->
        dropin_kit:define(telemetry, "execute(Event, _, Metadata) -> persistent_term:put(Event, "
                                     "Metadata).")
    end),
    File = crash_in_init(Config, Member),
    Shows = fun(Read, Pattern) ->
        eventually(fun() -> re:run(element(2, Read()), Pattern, [{capture, none}]) end, match)
    end,
    Command = fun(Args) -> ring_cluster:command(Node, Args) end,
    Shows(fun() -> Command(["status"]) end, "bad: CRASH LOOP: shutdown: bad_row; next attempt in"),
    Shows(fun() -> Command(["status"]) end, " ms\n    reason: {shutdown,bad_row}\n"),
    Shows(fun() -> Command(["explain", "looping_sup", "bad"]) end, "bad_row; next try in \\d+ ms"),
    Shows(fun() -> http_kit:get(Port, "/metrics") end,
          "next_attempt_seconds{.*id=\"bad\",state=\"backoff\",reason=\"shutdown\"}"),
    Shows(fun() -> http_kit:get(Port, "/state") end,
          "shutdown: bad_row. The next attempt is in \\d+ s"),
    ?assertMatch(#{supervisor := ?SUP, id := bad, reason := ?REASON, next_attempt_ms := Ms}
                   when is_integer(Ms),
                 in(Member, fun() -> persistent_term:get([supervisorring, child, failed]) end)),
    ?assertMatch({0, _}, Command(["terminate", "looping_sup", "bad"])),
    ?assertEqual([undefined], listed(Member, bad)),
    Shows(fun() -> Command(["restart", "looping_sup", "bad"]) end, "bad_row"),
    ok = file:delete(File),
    ?assertEqual({0, <<"child bad is restarted\n">>}, Command(["restart", "looping_sup", "bad"])),
    ?assertEqual({0, <<"child bad is deleted\n">>}, Command(["delete", "looping_sup", "bad"])),
    ?assertEqual([], listed(Member, bad)),
    Shows(fun() -> Command(["delete", "looping_sup", "bad"]) end, "there is no such child").

a_child_in_backoff_follows_the_ring(Config) ->
    [First, _] = Members = ring(["a", "b"], #{}, [{on_crash_loop, backoff}]),
    File = crash_in_init(Config, First),
    {Owner, #{node := Next} = Other} = owner(Members, bad),
    ok = in(Owner, fun supervisorring:drain/0),
    eventually(fun() -> [Id || #{id := Id} <- failures(Other)] end, [bad]),
    await_exit(Owner, bad, {backoff, ?REASON}),
    ?assertEqual([restarting], listed(Owner, bad)),
    ok = file:delete(File),
    eventually(fun() -> catch node(call(Owner, bad)) end, Next).

%% After a failover the children are in no supervisor's table, and nothing escalates.
a_failed_first_start_can_be_changed(Config) ->
    [First, _] = Members = ring(["a", "b"], #{}, []),
    File = filename:join(proplists:get_value(priv_dir, Config), "first_start"),
    {#{node := Node} = Owner, Other} = owner(Members, bad),
    [Terminated, Restarted, Deleted | _] = Ids =
        [Id || Id <- lists:seq(101, 140), ask(First, find, [Id]) =:= Node],
    [{ok, _} = ask(First, start_child, [failing_child:spec(Id, in_init, File)]) || Id <- Ids],
    ok = file:write_file(File, <<>>),
    ring_cluster:stop_beam(Owner),
    eventually(fun() -> lists:sort([Id || #{id := Id, reason := ?REASON} <- failures(Other)]) end,
               Ids),
    ?assertEqual([[restarting] || _ <- Ids], [listed(Other, Id) || Id <- Ids]),
    ?assertEqual(length(?GOOD ++ Ids), maps:get(specs, ask(Other, count_children, []))),
    ?assertEqual(ok, ask(Other, terminate_child, [Terminated])),
    ?assertEqual(ok, ask(Other, delete_child, [Deleted])),
    ?assertEqual({error, ?REASON}, ask(Other, restart_child, [Restarted])),
    ok = file:delete(File),
    eventually(fun() -> failures(Other) end, []),
    ?assertMatch([[undefined], [Pid], []] when is_pid(Pid),
                 [listed(Other, Id) || Id <- [Terminated, Restarted, Deleted]]).

a_start_that_hangs_can_be_terminated(Config) ->
    [First, _] = Members = ring(["a", "b"], #{}, []),
    File = filename:join(proplists:get_value(priv_dir, Config), "hang"),
    {ok, _} = ask(First, start_child, [failing_child:spec(bad, hangs, File)]),
    {Owner, Other} = owner(Members, bad),
    ok = file:write_file(File, <<>>),
    ring_cluster:stop_beam(Owner),
    eventually(fun() -> catch maps:get(here, ask(Other, explain, [bad])) end, starting),
    ?assertEqual(ok, ask(Other, terminate_child, [bad])),
    ok = file:delete(File),
    timer:sleep(1000),
    ?assertEqual([undefined], listed(Other, bad)),
    ?assertMatch({ok, _}, ask(Other, restart_child, [bad])).

an_escalation_is_no_boot_loop(Config) -> escalates_once(Config, #{}).

an_escalation_is_no_boot_loop_with_postgres(Config) ->
    escalates_once(Config, #{store => postgres_kit:url(postgres_kit:start("database"))}).

%% More children are bad than one escalation can blame.
escalates_once(Config, Env) ->
    [First | _] = Members = ring(["a", "b"], Env, []),
    File = filename:join(proplists:get_value(priv_dir, Config), "escalation"),
    _ = file:delete(File),
    Bad = lists:seq(101, 130),
    Pids = [element(2, ask(First, start_child, [failing_child:spec(Id, later, File)]))
            || Id <- Bad],
    ok = file:write_file(File, <<>>),
    in(First, fun() -> [gen_server:cast(Pid, crash) || Pid <- Pids] end),
    Global = fun() -> whereis(supervisorring_global:global_name(?SUP)) end,
    [eventually(Member, Global, undefined) || Member <- Members],
    [ok = in(Member, fun() -> application:stop(supervisorring) end) || Member <- Members],
    lists:foreach(fun ring_cluster:stop_beam/1, Members),

    [Again | _] = Restarted = dropin_kit:members(["a", "b"], Env),
    [supervise(Member, []) || Member <- Restarted],
    Globals = [in(Member, Global) || Member <- Restarted],
    [await_exit(Again, Id, {backoff, ?REASON}) || Id <- Bad],
    Good = pids(Again),
    timer:sleep(2000),
    ?assertEqual({Good, Globals}, {pids(Again), [in(Member, Global) || Member <- Restarted]}).

an_anonymous_function_gets_one_warning(_Config) ->
    [Member] = ring(["a"], #{}, []),
    Add = fun(Id, Fun) ->
        {ok, _} = ask(Member, start_child, [failing_child:spec(Id, #{make => Fun}, "")])
    end,
    Add(external, fun lists:sum/1),
    [Add({closure, N}, fun() -> N end) || N <- [1, 2, 3]],
    Warnings = fun() -> dropin_kit:lines(Member, "will not survive a code change") end,
    eventually(fun() -> length(Warnings()) end, 1),
    ?assertNotEqual(nomatch, string:find(hd(Warnings()), "child {closure,1} of looping_sup")).

%% Helpers

ring(Names, Env, Options) ->
    [First | _] = Members = dropin_kit:members(Names, Env),
    [supervise(Member, Options) || Member <- Members],
    Owners = fun() -> length(lists:usort([ask(First, find, [Id]) || Id <- lists:seq(1, 99)])) end,
    eventually(Owners, length(Members)),
    [{ok, _} = ask(First, start_child, [failing_child:spec(Id)]) || Id <- ?GOOD],
    Misplaced = fun() -> ring_view:misplaced(?SUP, ?GOOD, [Node || #{node := Node} <- Members]) end,
    eventually(First, Misplaced, {[], []}),
    Members.

supervise(Member, Options) -> server_kit:supervise(Member, [{name, ?SUP} | Options]).

break(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "broken"),
    ok = file:write_file(File, <<>>),
    File.

%% Adds the child `bad', which then crashes and does not start again while the file exists.
crash_in_init(Config, Member) ->
    File = break(Config),
    ok = file:delete(File),
    {ok, _} = ask(Member, start_child, [failing_child:spec(bad, in_init, File)]),
    File = break(Config),
    ok = ask(Member, cast, [bad, crash]),
    await_exit(Member, bad, {backoff, ?REASON}),
    File.

ask(Member, Function, Args) ->
    in(Member, fun() -> apply(supervisorring, Function, [?SUP | Args]) end).

call(Member, Id) ->
    in(Member, fun() ->
        try supervisorring:call(?SUP, Id, pid, 1000)
        catch exit:{Reason, {supervisorring, call, _}} -> {exit, Reason}
        end
    end).

await_exit(Member, Id, Reason) -> eventually(fun() -> call(Member, Id) end, {exit, Reason}).

pids(Member) -> [call(Member, Id) || Id <- ?GOOD].

listed(Member, Id) -> [Pid || {Of, Pid, _, _} <- ask(Member, which_children, []), Of =:= Id].

failures(Member) ->
    #{supervisors := [#{failures := Failures}]} = in(Member, fun supervisorring:status/0),
    Failures.

owner([First, _] = Members, Id) ->
    Node = ask(First, find, [Id]),
    {[Owner], [Other]} = lists:partition(fun(#{node := Of}) -> Of =:= Node end, Members),
    {Owner, Other}.
