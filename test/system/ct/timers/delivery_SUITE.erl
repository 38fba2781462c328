%% Fair delivery, retries and the operator's commands, on the ring of server_conformance_SUITE.
-module(delivery_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit,
        [each/3, each/4, new_id/1, run/2, occupy/2, flag/0, set/1, await_notes/2]).
-import(eventually, [eventually/2]).
-import(messages_kit, [list/1, await_count/2, scripted/3]).

-define(DAY, 86400000).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [a_handler_postpones, a_loop_is_ended, the_sender_chooses_the_attempts,
             a_passivation_adds_no_attempt, a_stuck_server_is_purged,
             bad_messages_share_their_wait,
             rows_of_a_wrong_clock_are_corrected, notes_load],
    [{embedded, Cases ++ [a_dead_target_leaves_room, an_invalid_id_is_refused, bad_input_is_named,
                          a_dead_letter_is_an_event, slow_handlers_delay_no_other_timer]},
     {postgres, Cases}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Backend, Config) -> scripted_kit:init_per_group(Backend, Config).

end_per_group(_Backend, _Config) -> ok.

the_sender_chooses_the_attempts(Config) ->
    each(Config, idle, fun({Sup, _} = Id) ->
        [Target, Runs] = [new_id(Sup), flag()],
        Steps = [{note, Runs}, {expect, 1}, {digit, 2}],
        run(Id, [{retried, 12, 1, {tell, Target, Steps}}, {retried, 2, 1, {schedule, a, Steps}}]),
        await_dead_letters(Sup, 2),
        ?assertEqual(14, filelib:file_size(Runs)),
        run(Target, [{add, 1}]),
        ok = supervisorring_messages:retry_dead_letters(Sup),
        await_count(Target, 12),
        await_notes(Runs, 17),
        await_dead_letters(Sup, 1)
    end),
    [?assertMatch({0, _}, messages(Config, ["c_node_idle", Flag]))
     || Flag <- ["--drop-dead", "--retry-dead"]],
    each(Config, [erlang, elixir, beside], idle, fun({Sup, _}) ->
        ok = supervisorring_messages:drop_dead_letters(Sup)
    end),
    each(Config, idle, fun({Sup, _}) -> await_dead_letters(Sup, 0) end).

%% One after the other, these would take three minutes.
bad_messages_share_their_wait(Config) ->
    each(Config, idle, fun({Sup, _} = Target) ->
        Bad = lists:duplicate(180, {tell_unknown, Target, #{attempts => 2, backoff => 1000}}),
        run(new_id(erlang_idle), Bad ++ [{tell, Target, [{add, 1}]}]),
        await_count(Target, 1),
        await_dead_letters(Sup, 180),
        ok = supervisorring_messages:drop_dead_letters(Sup),
        await_dead_letters(Sup, 0)
    end).

%% The sender is passivated while the handler runs, and in the second round a timer wakes it. The
%% target is passivated while the sender starts again to confirm the dead letter.
a_passivation_adds_no_attempt(Config) ->
    each(Config, idle, fun({Sup, _}) ->
        [begin
             [Sender, Runs] = [scripted(Sup, activate, [{sleep, 200}]), flag()],
             Steps = [{note, Runs}, {sleep, 900}, raise],
             run(Sender, [{retried, 1, 1, {tell, new_id(Sup), Steps}} | Timers]),
             await_dead_letters(Sup, 1),
             ?assertEqual(1, filelib:file_size(Runs)),
             ok = supervisorring_messages:drop_dead_letters(Sup),
             await_dead_letters(Sup, 0)
         end || Timers <- [[], [{schedule, a, 200, []}]]]
    end).

%% Each run adds 1, and none of them counts as the only attempt.
a_handler_postpones(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        [Target, Steps] = [new_id(Sup), [{add, 1}, {postpone_below, 3}]],
        run(Id, [{retried, 1, 1, {tell, Target, Steps}}, {tell, Target, [{digit, 4}]},
                 {retried, 1, 1, {schedule, a, Steps}},
                 {schedule, b, 0, [{cancel, b}, {postpone_below, 9}]},
                 {schedule, c, 0, [{postpone_below, 9}, {cancel, c}]}]),
        eventually(fun() -> list(Id) end, []),
        ?assertEqual({3, 34}, {run(Id, []), run(Target, [])}),
        ?assertExit(_, run(Id, [{postpone_below, 9}])),
        ?assertExit(_, run(scripted(Sup, activate, [{postpone_below, 9}]), []))
    end).

a_loop_is_ended(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Other = new_id(Sup),
        run(Id, [{bounce, Other}, {bounce, Id}, {every, a, 5, [{add, 1}]}]),
        eventually(fun() -> run(Other, []) > 2 end, true),
        ok = supervisorring_messages:drop_all(Sup, Id),
        Count = run(Id, []),
        ?assertEqual({[], [], Count}, {list(Id), list(Other), run(Id, [])})
    end),
    ring_cluster:in(proplists:get_value(member, Config),
                    fun() -> run({erlang_lasting, typed}, [{schedule, a, 3600000, []}]) end),
    Server = ["erlang_lasting", "{erlang_lasting, typed}"],
    ?assertMatch({0, _}, messages(Config, Server ++ ["--drop-all"])),
    ?assertEqual({0, <<>>}, messages(Config, Server)).

a_stuck_server_is_purged(Config) ->
    each(Config, lasting, fun({Sup, _} = Busy) ->
        {_, {_, Script}} = Broken = scripted(Sup, activate, []),
        [run(Id, [{add, 7}, {schedule, a, ?DAY, []}, {tell, {nowhere, 1}, []}])
         || Id <- [Busy, Broken]],
        Go = occupy(Busy, block),
        ok = file:write_file(Script, term_to_binary([raise])),
        ?assertExit(_, run(Broken, [raise])),
        [Timer] = [Number || #{kind := timer, number := Number} <- list(Broken)],
        ok = supervisorring_messages:drop(Sup, Broken, Timer),
        ?assertMatch([#{kind := message}], list(Broken)),
        [ok = supervisorring_messages:drop_all(Sup, Id) || Id <- [Busy, Broken]],
        ?assertEqual([], list(Busy) ++ list(Broken)),
        set(Go),
        ok = file:write_file(Script, term_to_binary([])),
        [eventually(fun() -> catch run(Id, []) end, 7) || Id <- [Busy, Broken]]
    end).

%% Release 0.4 has written the record a day ahead. The last timer is meant to begin later.
rows_of_a_wrong_clock_are_corrected(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Then = os:system_time(millisecond) + ?DAY,
        Job = fun(Steps) -> term_to_binary({run, Steps}) end,
        Later = Then + ?DAY,
        Rows = [{<<Letter, Number:64>>, Due, term_to_binary({1, Queue, {<<"o">>, Number}, Body})}
                || {Number, {Letter, Due, Queue, Body}} <- lists:enumerate(
                       [{$m, Then, {message, {Sup, Id}}, {Job([{add, 1}]), 0, 0}},
                        {$t, Then, {timer, a}, {info, Job([{add, 10}, {cancel, a}]), Then, 50, 0}},
                        {$t, Later, {timer, b}, {info, Job([{add, 100}]), Later, 50, 0}}])],
        Replies = #{make_ref() => {Then + 60000, {ok, done}}},
        Record = {'$server', 1, 1, #{count => 0}, Then - 60000, Replies},
        messages_kit:store_record(Id, Record, Rows),
        messages_kit:restore(messages_kit:backup_of(Id)),
        eventually(fun() -> [At || #{at := At} <- list(Id)] end, [Later]),
        await_count(Id, 11)
    end).

notes_load(Config) ->
    {ok, Rows} = file:consult(store_kit:fixture("messages-1-notes.term")),
    each(Config, lasting, fun({Sup, _} = Id) ->
        messages_kit:store_rows(Id, Rows),
        eventually(fun() -> [Kind || #{kind := Kind} <- list(Id)] end, [timer, dead, dead]),
        ?assertMatch([#{name := marked, suspended := true} | _], list(Id)),
        [Dead] = [Number || #{reason := <<"killed_its_node">>, number := Number} <- list(Id)],
        ok = supervisorring_messages:retry(Sup, Id, Dead),
        eventually(fun() -> run(Id, []) > 1 end, true),
        run(Id, [{cancel, marked}])
    end).

a_dead_target_leaves_room(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Padding = fun(Bytes) -> {schedule, a, ?DAY, [binary:copy(<<0>>, Bytes)]} end,
        Target = new_id(Sup),
        run(Id, [{tell, {nowhere, 1}, [Padding(4190000)]}]),
        ?assertExit({{backlog_full, _}, _}, run(Id, [{tell, {nowhere, 1}, [Padding(10000)]}])),
        run(Id, [{tell, Target, [Padding(10000), {add, 1}]}]),
        await_count(Target, 1),
        ok = supervisorring_messages:drop_all(Sup, Id)
    end).

an_invalid_id_is_refused(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Nested = fun(N, Core) -> lists:foldl(fun(_, T) -> {T} end, Core, lists:seq(1, N)) end,
        [begin
             ?assertExit({{unsupported_term, _}, _}, run({Sup, Name}, [])),
             ?assertExit(_, run(Id, [{tell, {Sup, Name}, []}]))
         end || Name <- [maps:from_keys(lists:seq(1, 33), 1), Nested(255, #{}), Nested(9899, x)]],
        ?assertEqual([], list(Id)),
        [?assertEqual(0, run({Sup, Name}, [])) || Name <- [Nested(254, #{}), Nested(9890, x)]]
    end).

bad_input_is_named(_Config) ->
    [?assertError({supervisorring, {bad_option, Bad}, _},
                  supervisorring_server:tell(a, 1, a, [Bad]))
     || Bad <- [{attempts, 0}, {backoff, 0}, {backoff, {5, 4}}, {'after', 1}]],
    ?assertError({supervisorring, {bad_delay, -1}, _}, supervisorring_server:postpone(-1)),
    ?assertError({supervisorring, {not_in_a_handler, _}, _}, supervisorring_server:postpone(1)).

a_dead_letter_is_an_event(Config) ->
    ring_cluster:in(proplists:get_value(member, Config), fun() ->
        dropin_kit:define(telemetry, "execute([_, _, dead_letter], _, #{id := {_, To}} = Metadata)"
                                     " -> To ! Metadata; execute(_, _, _) -> ok.")
    end),
    each(Config, lasting, fun({Sup, _} = Id) ->
        run(Id, [{retried, 1, 1, {tell, {erlang_lasting, self()}, [exit]}}]),
        ?assertMatch(#{supervisor := erlang_lasting, from := {Sup, Id}, message := {run, [exit]},
                       reason := <<"{shutdown,asked}">>},
                     receive Event -> Event after 30000 -> none end)
    end).

%% Slow handlers were admitted at 64 a second, and a sender stopped at 1,024 busy targets.
slow_handlers_delay_no_other_timer(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _} = Id) ->
        Slow = [new_id(Sup) || _ <- lists:seq(1, 1300)],
        [Target, Rang] = [new_id(Sup), flag()],
        run(Id, [{tell, To, [{schedule, a, 0, [{sleep, ?DAY}]}]} || To <- Slow]),
        eventually(fun() -> list(Id) end, []),
        run(Target, [{schedule, a, 0, [{note, Rang}]}]),
        eventually:eventually(fun() -> filelib:file_size(Rang) end, 1),
        run(Id, [{tell, To, [{sleep, ?DAY}]} || To <- Slow] ++ [{tell, Target, [{add, 1}]}]),
        await_count(Target, 1)
    end).

await_dead_letters(Sup, Count) ->
    eventually(fun() -> length(supervisorring_messages:dead_letters(Sup)) end, Count).

messages(Config, Args) ->
    #{node := Node} = proplists:get_value(member, Config),
    ring_cluster:command(Node, ["messages" | Args]).
