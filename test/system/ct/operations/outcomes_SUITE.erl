%% Health follows what becomes of the work, and ordinary mistakes lose nothing. Most cases run
%% against the four kinds of server of scripted_kit, on a BEAM member and a C node.
-module(outcomes_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(scripted_kit, [each/3, flag/0, keyed/3, new_id/1, run/2, set/1]).
-import(eventually, [eventually/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Both = [a_restore_uses_the_operators_pause, an_exact_restore_ends_running_handlers,
            all_listings_have_the_same_ids],
    [{embedded, [what_the_guides_teach_stays_ok, a_blank_option_is_none, a_blank_flag_is_none,
                 a_huge_id_or_key_is_refused, a_wrong_pipe_is_refused_at_once | Both] ++
          [explain_finds_what_the_status_names, a_limit_announces_itself,
           work_that_keeps_failing_is_reported, the_http_port_shows_no_state]},
     {postgres, Both ++ [a_locked_table_is_reported]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Store, Config) -> scripted_kit:init_per_group(Store, Config).

end_per_group(_Store, _Config) -> ok.

%% Health

what_the_guides_teach_stays_ok(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        ?assertExit(_, run(Id, [raise])),
        ?assertExit(_, run(activating(Sup, [raise]), [])),
        [?assertExit(_, run(activating(Sup, [exit]), [])) || _ <- lists:seq(1, 12)],

        [Slow, Postponing] = [new_id(Sup), new_id(Sup)],
        Answered = flag(),
        run(Id, [{tell, Slow, [{block, Answered}]}, {tell, Slow, [{add, 1}]},
                 {tell, Postponing, [{sleep, 200}, {postpone_below, 1}]}]),
        [begin timer:sleep(1000), ?assertEqual([], problems(Sup)) end || _ <- lists:seq(1, 10)],

        set(Answered),
        run(Postponing, [{add, 1}]),
        eventually(fun() -> supervisorring_messages:list(Sup, Id) end, [])
    end).

work_that_keeps_failing_is_reported(Config) ->
    Member = proplists:get_value(member, Config),
    server_kit:supervise(Member, [{name, games}, {members, beam},
                                  {children, [saving_child:spec(Id) || Id <- [large, hung]]}]),
    #{node := Client} = ring_cluster:start_client("client", [node_name("a")]),
    in(Member, fun() ->
        eventually(fun() -> catch sys:suspend(supervisorring:whereis(games, hung)) end, ok)
    end),

    each(Config, idle, fun({Sup, _} = Silent) ->
        [Crashing, Timed] = [new_id(Sup), new_id(Sup)],
        run(Timed, [{schedule, alarm, 0, [raise]}]),
        Owner = supervisorring:find(Sup, Silent),
        Fail = fun() ->
            [?assertExit(_, run(Crashing, [raise])) || _ <- [1, 2]],
            ?assertExit(_, erpc:call(Owner, supervisorring, call, [Sup, Silent, defer, 500])),
            ?assertExit(_, erpc:call(Client, supervisorring, call, [games, hung, get, 500])),
            {error, _} = supervisorring:call(games, large, {save, <<0:(8 bsl 20)>>}),
            [[Cause || {Cause, _} <- problems(Each)] || Each <- [Sup, games]]
        end,
        eventually(Fail, [[servers_failing, overdue, calls_failing],
                          [saves_failing, calls_failing]]),
        assert_has(detail(Sup, overdue), "a timer of .* keeps failing: .*(asked|RuntimeError)"),
        assert_has(detail(games, saves_failing), "large cannot save: .*the limit is 1 MiB")
    end).

a_locked_table_is_reported(Config) ->
    Sql = fun(Text) -> postgres_kit:psql(proplists:get_value(server, Config), Text) end,
    spawn(fun() -> Sql("begin; lock supervisorring.states; select pg_sleep(100)") end),
    each(Config, lasting, fun({Sup, _} = Id) ->
        eventually(fun() ->
            catch supervisorring:call(Sup, Id, {run, [{add, 1}]}),
            has(detail(Sup, not_written), "PostgreSQL keep failing: .*lock timeout")
        end, true)
    end),

    Sql("select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'"),
    each(Config, lasting, fun({Sup, _} = Id) ->
        1 = run(Id, [{add, 1}]),
        eventually(fun() -> detail(Sup, not_written) end, <<>>)
    end).

a_limit_announces_itself(Config) ->
    each(Config, bounded, fun({Sup, _} = Id) ->
        Await = fun(Text) -> eventually(fun() -> has(detail(Sup, near_limit), Text) end, true) end,
        Large = [binary:copy(<<"x">>, 3200000)],
        run(Id, [{schedule, large, 3600000, Large}]),
        Await("76% of the limit on its timers"),
        scripted_kit:kill(Id),
        run(Id, [{cancel, large}]),
        Await("^$"),

        run(Id, [{tell, {retired, 1}, Large}]),
        Await("76% of the limit on its messages"),
        ok = supervisorring_messages:drop_all(Sup, Id),
        Await("^$"),

        [keyed(Id, {large, 1 bsl 20}, Key) || Key <- lists:seq(1, 24)],
        Await("75% of the limit on its replies"),
        ok = supervisorring:remove_child(Sup, Id),
        Await("^$")
    end),
    ?assertNotEqual([], dropin_kit:lines(proplists:get_value(member, Config), "has reached 76%")).

a_huge_id_or_key_is_refused(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Huge = fun(MiB) -> <<0:((MiB bsl 20) + 1)/unit:8>> end,
        Refusal = fun(Target, Key) ->
            Arguments = [Sup, Target, {run, [{add, 1}]}, [{idempotency_key, Key}]],
            try erpc:call(supervisorring:find(Sup, Id), supervisorring, call, Arguments)
            %% Common Test would take minutes to print the arguments.
            catch exit:{exception, {Reason, _}} -> {unsupported_term, Cause} = Reason, Cause
            end
        end,
        assert_has(Refusal(Huge(32), key), "the id .* larger than 32 MiB"),
        assert_has(Refusal(Id, Huge(64)), "the idempotency key .* larger than 64 MiB"),
        %% A member refuses it before any waiting, so that a busy machine gives the same answer.
        [?assertEqual(unsupported_term,
                      try supervisorring:call(Sup, Each, get, 0)
                      catch exit:{{Tag, _}, _} -> Tag; exit:{Other, _} -> Other
                      end)
         || Each <- [Huge(32), {id, Huge(32)}, [Huge(16), #{part => Huge(16)}]]],
        ?assertEqual(0, run(Id, []))
    end).

the_http_port_shows_no_state(_Config) ->
    Port = free_port:reserve(),
    [Member] = dropin_kit:members(["alone"], #{http => http_kit:address(Port)}),
    in(Member, fun() ->
        dropin_kit:define(login, "init(unknown) -> {stop, not_found}; init(_) -> {ok, #{}}. "
                                 "activate(_, S) -> true = S =:= #{} orelse S, {ok, S}. "
                                 "handle_call({set, P}, _, _) -> {reply, ok, #{password => P}}.")
    end),
    server_kit:supervise(Member, [{name, logins}, {on_demand, login}]),
    in(Member, fun() ->
        ?assertExit({not_found, _}, supervisorring:call(logins, unknown, get, 30000)),
        ?assertMatch(#{failures := []}, scripted_kit:figures(logins)),
        [ok = supervisorring:call(logins, Id, {set, horse}) || Id <- [ann, bob]],
        %% One fails in its next activation, and the other in its restart after a crash.
        ok = supervisorring:terminate_child(logins, bob),
        eventually(fun() ->
            [?assertExit(_, supervisorring:call(logins, Id, get)) || Id <- [ann, bob]],
            has(detail(logins, servers_failing), "cannot activate") andalso
                has(detail(logins, children_failing), "ann")
        end, true)
    end),
    [begin
         {200, Body} = http_kit:get(Port, Path),
         assert_has(Body, "badmatch in login:activate/2"),
         ?assertNot(has(Body, "horse"), Body)
     end || Path <- ["/status", "/state", "/metrics", "/child?sup=logins&id=ann",
                     "/child?sup=logins&id=bob"]].

%% Restores

a_restore_uses_the_operators_pause(Config) ->
    File = backup(Config),
    Interrupt = fun() ->
        Begin = fun() -> supervisorring:store({restore, pause}) end,
        eventually(fun() -> in(proplists:get_value(member, Config), Begin) end, ok),
        await_status("PAUSED: a restore", true)
    end,
    [begin
         Interrupt(),
         [{0, _} = ringnode(Command) || Command <- Commands],
         await_status("PAUSED: a restore", false),
         await_status("PAUSED", StaysPaused)
     end || {Commands, StaysPaused} <- [{[["resume"]], false}, {[["restore", File]], false},
                                        {[["pause"], ["restore", File]], true}]],
    {0, _} = ringnode(["resume"]).

an_exact_restore_ends_running_handlers(Config) ->
    %% `--exact' refuses an empty backup.
    each(Config, lasting, fun(Id) -> run(Id, [{add, 1}]) end),
    File = backup(Config),
    Answered = File ++ ".answered",
    each(Config, lasting, fun({Sup, _}) ->
        Begun = flag(),
        Pay = [{note, Begun}, {await, list_to_binary(Answered)}, {tell, {Sup, order}, [{add, 1}]}],
        run({Sup, order}, [{tell, {Sup, payment}, Pay}]),
        supervisorring:cast(Sup, {Sup, refund}, {run, Pay}),
        scripted_kit:await_notes(Begun, 2)
    end),
    {0, _} = ringnode(["restore", "--exact", File]),
    set(Answered),
    each(Config, lasting, fun({Sup, _}) ->
        Ids = [{Sup, payment}, {Sup, refund}, {Sup, order}],
        ?assertEqual([{0, []}], lists:usort([{run(Id, []), scripted_kit:stored(Id)} || Id <- Ids]))
    end).

%% The pipe stays open.
a_wrong_pipe_is_refused_at_once(_Config) ->
    Port = open_port({spawn_executable, ring_cluster:executable()},
                     [{args, ["restore", "--name", "a@127.0.0.1", "-"]}, stderr_to_stdout,
                      {line, 1000}]),
    port_command(Port, binary:copy(<<"no backup ">>, 10)),
    receive {Port, {data, {eol, Line}}} -> assert_has(Line, "not a file of ringnode backup") end.

%% Blank values

a_blank_option_is_none(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Add = fun(Key) ->
            Options = [{idempotency_key, Key}, {timeout, nil}, {consistent, <<>>}],
            erpc:call(supervisorring:find(Sup, Id), supervisorring, call,
                      [Sup, Id, {run, [{add, 1}]}, Options])
        end,
        Keys = [nil, undefined, null, [], <<>>, <<" ">>],
        ?assertEqual(lists:seq(1, 12), lists:map(Add, Keys ++ Keys))
    end),
    Member = proplists:get_value(member, Config),
    ?assertMatch([_], dropin_kit:lines(Member, "counts as none")),
    server_kit:supervise(Member, [{name, blank}, {on_demand, tally_server}, {members, beam},
                                  {max_active, nil}, {passivate_after, <<>>}]).

a_blank_flag_is_none(Config) ->
    Add = fun(Count) ->
        each(Config, lasting, fun({Sup, _}) -> Count = run({Sup, kept}, [{add, 1}]) end)
    end,
    Add(1),
    File = backup(Config),
    Add(2),
    %% It keeps the states that have changed, and says so.
    {10, _} = ringnode(["restore", "--exact=", "--overwrite= ", "--paused=", "--timeout=", File]),
    Add(3),
    await_status("PAUSED", false),
    ?assertMatch({1, _}, ringnode(["displaced", "--drop", "", ""])).

%% Ways of looking

all_listings_have_the_same_ids(Config) ->
    each(Config, bounded, fun({Sup, _}) ->
        [1 = run({Sup, Name}, [{add, 1}]) || Name <- [kept, deleted]],
        keyed({Sup, deleted}, {run, [delete]}, key),
        keyed({Sup, read}, {run, []}, key),
        [scripted_kit:evict(scripted_kit:pid({Sup, Name})) || Name <- [deleted, read]],
        [scripted_kit:await_passivation({Sup, Name}) || Name <- [deleted, read]],
        ?assertEqual({[{Sup, kept}], [{Sup, kept}]},
                     {supervisorring:fold_stored(Sup, fun(Id, Ids) -> [Id | Ids] end, []),
                      supervisorring:fold_states(Sup, fun(Id, _, Ids) -> [Id | Ids] end, [])})
    end),
    [?assertMatch({Status, _}, ringnode([Command, Sup, lists:concat(["{", Sup, ",", Name, "}"])]),
                  {Command, Sup, Name})
     || Sup <- ["erlang_bounded", "c_node_bounded"],
        {Command, Name, Status} <- [{"show", kept, 0}, {"show", deleted, 1}, {"show", read, 1},
                                    {"explain", kept, 0}, {"explain", deleted, 1},
                                    {"delete", deleted, 0}, {"delete", deleted, 1}]].

explain_finds_what_the_status_names(Config) ->
    Member = proplists:get_value(member, Config),
    in(Member, fun() -> dropin_kit:define(broken, "init(Id) -> 1 = Id.") end),
    server_kit:supervise(Member, [{name, broken}, {on_demand, broken}, {members, beam}]),
    #{failures := [#{ids := Named}]} = in(Member, fun() ->
        [?assertExit(_, supervisorring:call(broken, Id, get, 30000))
         || Id <- [<<"ann">>, <<"17">>, {cart, <<"a b">>}, binary:copy(<<"long">>, 50)]],
        scripted_kit:figures(broken)
    end),
    [begin
         {0, Text} = ringnode(["explain", "broken", Id]),
         assert_has(Text, "it cannot activate: badmatch in broken:init/1")
     end || Id <- ["ann", "17", "{:cart, \"a b\"}" | lists:map(fun binary_to_list/1, Named)]].

%% Helpers

%% Returns an id whose activation runs the steps.
activating(Sup, Steps) ->
    Script = flag(),
    ok = file:write_file(Script, term_to_binary(Steps)),
    {Sup, {activate, Script}}.

%% Returns those problems of the supervisor's member that concern it or the database.
problems(Sup) ->
    #{health := #{problems := All}} =
        erpc:call(supervisorring:find(Sup, any), supervisorring, status, []),
    [{Cause, Detail} || #{cause := Cause, detail := Detail} <- All,
                        has(Detail, atom_to_list(Sup) ++ "|PostgreSQL")].

detail(Sup, Cause) -> proplists:get_value(Cause, problems(Sup), <<>>).

backup(Config) ->
    Name = integer_to_list(erlang:unique_integer([positive])),
    File = filename:join(proplists:get_value(priv_dir, Config), Name),
    {0, _} = ringnode(["backup", "--no-strict", File]),
    File.

ringnode(Command) -> ring_cluster:command(node_name("a"), Command).

await_status(Pattern, Is) ->
    [eventually(fun() -> has(ring_cluster:status(node_name(Name)), Pattern) end, Is)
     || Name <- ["a", "x"]].

has(Text, Pattern) -> re:run(Text, Pattern, [{capture, none}]) =:= match.

assert_has(Text, Pattern) -> ?assert(has(Text, Pattern), {Pattern, Text}).
