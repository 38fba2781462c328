%% The timers and messages of cnode/supervision/timers/, on the ring of server_conformance_SUITE:
%% on each backend, for Erlang, Elixir, C++ beside a BEAM, and C++ on a C node.
-module(messages_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit,
        [each/3, each/4, sup/2, new_id/1, run/2, occupy/2, kill/1, stored/1, figures/1, flag/0,
         set/1, await_notes/2, await_passivation/1]).
-import(eventually, [eventually/2]).
-import(messages_kit,
        [append/2, as_dispatcher/2, await_count/2, backup_of/1, list/1, restore/1, scripted/3,
         store_rows/2]).

-define(KINDS, [erlang, elixir, beside, c_node]).
-define(DAY, 86400000).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [messages_keep_their_order, a_failed_handler_sends_nothing, a_timer_wakes_its_server,
             a_due_timer_can_be_cancelled, a_deleted_server_still_tells,
             a_removed_server_still_tells, a_sender_that_cannot_start_is_not_removed,
             a_dead_letter_is_retried_or_dropped, a_twin_takes_over_from_a_backup, format_1_loads,
             a_repeat_counts_once, an_activation_posts_with_the_first_request,
             an_activation_leaves_a_timer_its_time, a_message_is_done_after_its_continuations],
    [{embedded, Cases ++ [a_full_backlog_fails_the_sender, bad_input_is_named,
                          an_activation_revives_no_deleted_server,
                          suspects_leave_room_for_calls]},
     {postgres, Cases}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Backend, Config) -> scripted_kit:init_per_group(Backend, Config).

end_per_group(_Backend, _Config) -> ok.

%% The C node runs only two of the targets' supervisors.
messages_keep_their_order(Config) ->
    each(Config, idle, fun({Sup, _} = Sender) ->
        Stuck = new_id(Sup),
        Go = occupy(Stuck, await),
        run(Sender, [{tell, Stuck, [{add, 1}]}, {tell, {nowhere, 1}, []}]),
        Targets = [new_id(sup(Kind, lasting)) || Kind <- ?KINDS],
        [run(Sender, [{tell, To, [{digit, Digit}]} || Digit <- Digits, To <- Targets])
         || Digits <- [[1, 2, 3, 4], [5], [6, 7, 8, 9]]],
        [await_count(To, 123456789) || To <- Targets],
        set(Go),
        eventually(fun() -> [To || #{to := {To, _}} <- list(Sender)] end, [nowhere]),
        ?assertEqual(1, run(Stuck, []))
    end).

%% After a failover all due messages are suspects, and they used to fill their target's queue.
suspects_leave_room_for_calls(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _} = Target) ->
        Go = occupy(Target, block),
        Suspect = {term_to_binary({run, [{add, 1}]}), 0, 0, #{marks => {0, [], 0}}},
        [append(new_id(Sup), lists:duplicate(20, {{message, {Sup, Target}}, Suspect}))
         || _ <- lists:seq(1, 10)],

        timer:sleep(2000),
        Read = scripted_kit:send(Target, []),
        set(Go),
        %% The first window is 16, and a batch that is marked already may follow it.
        ?assertMatch({ok, Before} when Before =< 32, scripted_kit:result(Read)),
        await_count(Target, 200)
    end).

a_failed_handler_sends_nothing(Config) ->
    each(Config, lasting, fun(Id) ->
        run(Id, [{schedule, kept, ?DAY, []}]),
        ?assertExit(_, run(Id, [{tell, Id, [{digit, 1}]}, {schedule, new, 0, [{digit, 2}]},
                                {cancel, kept}, raise])),
        run(Id, [{tell, Id, [{digit, 3}]}]),
        eventually(fun() -> [maps:get(name, Entry, none) || Entry <- list(Id)] end, [kept]),
        ?assertEqual(3, run(Id, []))
    end).

%% A timer or message was done when its handler had returned {continue, _}, so a failure of the
%% continuation lost it.
a_message_is_done_after_its_continuations(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _} = Id) ->
        Row = {row, {put, notes, 1, first}},
        Steps = [{digit, 1}, Row, {continue, [{digit, 2}, {continue, [{expect, 712}]}]}],
        Target = new_id(Sup),
        run(Id, [{retried, 2, 1, {schedule, name, Steps}}, {retried, 2, 1, {tell, Target, Steps}}]),
        Kinds = fun() -> [Kind || #{kind := Kind} <- list(Id) ++ list(Target)] end,
        eventually(Kinds, [dead, dead]),
        Read = fun(Each) ->
            {run(Each, []), supervisorring:call(Sup, Each, {rows, [{get, notes, 1}]}, 30000)}
        end,
        ?assertEqual([{0, [none]}, {0, [none]}], lists:map(Read, [Id, Target])),

        [run(Each, [{add, 7}]) || Each <- [Id, Target]],
        [ok = supervisorring_messages:retry(Sup, Each, Number)
         || Each <- [Id, Target], #{number := Number} <- list(Each)],
        eventually(Kinds, []),
        ?assertEqual([{712, [first]}, {712, [first]}], lists:map(Read, [Id, Target]))
    end).

%% Restoring the sender brings back a message that has arrived.
a_repeat_counts_once(Config) ->
    each(Config, lasting, fun({Sup, _} = Sender) ->
        [Target, Runs, Go] = [new_id(Sup), flag(), flag()],
        run(Sender, [{tell, Target, [{digit, 1}, {note, Runs}, {await, Go}]}]),
        await_notes(Runs, 1),
        Backup = backup_of(Sender),
        kill(Target),
        await_notes(Runs, 2),
        set(Go),
        eventually(fun() -> list(Sender) end, []),
        restore(Backup),
        run(Sender, [{tell, Target, [{digit, 2}]}]),
        eventually(fun() -> list(Sender) end, []),
        ?assertEqual(12, run(Target, []))
    end).

a_timer_wakes_its_server(Config) ->
    each(Config, idle, fun(Id) ->
        Rang = flag(),
        run(Id, [{schedule, name, ?DAY, [{digit, 1}]}]),
        await_passivation(Id),
        Began = os:system_time(millisecond),
        run(Id, [{schedule, name, 500, [{digit, 2}, {note, Rang}]}]),
        await_notes(Rang, 1),
        ?assert(os:system_time(millisecond) >= Began + 500),
        ?assertEqual({2, []}, {run(Id, []), list(Id)})
    end).

an_activation_posts_with_the_first_request(Config) ->
    [each(Config, lasting, fun({Sup, _} = Target) ->
         Steps = [{every, a, ?DAY, []}, {every, b, ?DAY, []}, {tell, Target, [{digit, 1}]}],
         [Id, Read] = [scripted(Sup, Callback, Steps) || _ <- [1, 2]],
         ?assertExit(_, run(Id, [{cancel, a}, raise])),
         ?assertEqual([], stored(Id)),
         run(Id, [{cancel, b}, {tell, Target, [{digit, 2}]}]),
         await_count(Target, 12),
         0 = run(Read, []),
         await_count(Target, 121),
         ?assertEqual([[a], [a, b]], [timer_names(Id), timer_names(Read)]),
         run(Id, [delete]),
         ?assertEqual([], timer_names(Id)),
         ?assertEqual({0, [a, b]}, {run(Id, []), timer_names(Id)})
     end) || Callback <- [init, activate, continue]].

%% The activation that a timer causes would otherwise put it off for ever.
an_activation_leaves_a_timer_its_time(Config) ->
    [each(Config, idle, fun({Sup, _}) ->
         Rang = flag(),
         {_, {_, Script}} = Id = scripted(Sup, Callback, [{every, a, ?DAY, []}]),
         Deploy = fun(Steps) ->
             await_passivation(Id),
             ok = file:write_file(Script, term_to_binary(Steps)),
             run(Id, []),
             list(Id)
         end,
         run(Id, [{add, 1}]),
         [Timer] = list(Id),
         ?assertEqual([Timer#{message := {run, [exit]}}], Deploy([{every, a, ?DAY, [exit]}])),
         ?assertMatch([#{every := 2 * ?DAY}], Deploy([{every, a, 2 * ?DAY, []}])),
         Deploy([{cancel, a}, {schedule, b, ?DAY, [{note, Rang}]}]),
         ?assertEqual([b], timer_names(Id)),
         run(Id, [{schedule, b, 200, [{note, Rang}]}]),
         await_notes(Rang, 1)
     end) || Callback <- [activate, continue]].

%% It is activated once more to erase its record, and a change by that activation was saved in C++.
an_activation_revives_no_deleted_server(Config) ->
    each(Config, lasting, fun({Sup, _}) ->
        Id = scripted(Sup, activate, [{add, 1}, {every, a, ?DAY, []}]),
        scripted_kit:evict(server_kit:call_briefly(Sup, Id, {run, [delete]})),
        eventually(fun() -> stored(Id) end, [])
    end).

%% Both are due, and queued, when the first runs.
a_due_timer_can_be_cancelled(Config) ->
    each(Config, lasting, fun(Id) ->
        run(Id, [{schedule, a, 0, [{add, 1}, {cancel, b}]},
                 {schedule, b, 0, [{add, 1}, {cancel, a}]}]),
        eventually(fun() -> list(Id) end, []),
        ?assertEqual(1, run(Id, []))
    end).

a_deleted_server_still_tells(Config) ->
    each(Config, idle, fun({Sup, _} = Id) ->
        Target = new_id(Sup),
        Go = occupy(Target, await),
        Steps = [{schedule, name, 0, [{add, 1}]}, {tell, Target, [{add, 5}]}, delete],
        supervisorring:cast(Sup, Id, {run, Steps}),
        eventually(fun() -> [Kind || #{kind := Kind} <- list(Id)] end, [message]),
        await_passivation(Id),
        set(Go),
        eventually(fun() -> stored(Id) end, []),
        ?assertEqual(5, run(Target, []))
    end).

%% The second message waits behind the first, so only the sender has it.
a_removed_server_still_tells(Config) ->
    [each(Config, Life, fun({Sup, _} = Id) ->
         [Target, Runs, Go] = [new_id(Sup), flag(), flag()],
         run(Id, [{add, 7}, {tell, Target, [{digit, 1}, {note, Runs}, {await, Go}]}]),
         await_notes(Runs, 1),
         run(Id, [{schedule, name, ?DAY, []}, {tell, Target, [{digit, 2}]}]),
         Life =:= idle andalso await_passivation(Id),
         ok = supervisorring:remove_child(Sup, Id),
         ?assertEqual({0, [message, message]}, {run(Id, []), [K || #{kind := K} <- list(Id)]}),
         set(Go),
         await_count(Target, 12),
         eventually(fun() -> list(Id) end, []),
         ok = supervisorring:remove_child(Sup, Id),
         ?assertEqual([], stored(Id))
     end) || Life <- [lasting, idle]].

a_sender_that_cannot_start_is_not_removed(Config) ->
    each(Config, lasting, fun({Sup, _}) ->
        {_, {_, Script}} = Id = scripted(Sup, activate, []),
        run(Id, [{tell, {nowhere, 1}, []}]),
        ok = file:write_file(Script, term_to_binary([raise])),
        ?assertMatch({error, {unsent_messages, _}}, supervisorring:remove_child(Sup, Id)),
        ok = file:write_file(Script, term_to_binary([])),
        eventually(fun() -> supervisorring:remove_child(Sup, Id) end, ok),
        ?assertMatch([#{kind := message}], list(Id))
    end).

%% The rows are at their last attempt, which
%% test/sim/clusters/supervision/timers/messages_test.cpp waits for.
a_dead_letter_is_retried_or_dropped(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Lane = {message, {Sup, Id}},
        append(Id, [{Lane, {term_to_binary({run, [{expect, 1}, {digit, 2}]}), 9, 0}},
                    {Lane, {term_to_binary({run, [{digit, 1}]}), 0, 0}},
                    {{timer, name}, {info, term_to_binary(unheard_of), 1, 0, 9}}]),
        eventually(fun() -> [Kind || #{kind := Kind} <- list(Id)] end, [dead, dead]),
        ?assertEqual(list(Id), supervisorring_messages:dead_letters(Sup)),
        eventually(fun() -> maps:get(dead_letters, figures(Sup)) end, 2),
        [Told] = [Number || #{from := _, number := Number} <- list(Id)],
        [Timer] = [Number || #{name := name, message := unheard_of, number := Number} <- list(Id)],
        ok = supervisorring_messages:retry(Sup, Id, Told),
        await_count(Id, 12),
        Sup =:= sup(c_node, lasting) orelse (ok = supervisorring_messages:drop(Sup, Id, Timer)),
        ?assertMatch({error, _}, supervisorring_messages:drop(Sup, Id, 1000))
    end),
    #{node := Node} = proplists:get_value(member, Config),
    Messages = fun(Args) -> ring_cluster:command(Node, ["messages", "c_node_lasting" | Args]) end,
    {0, Listed} = Messages([]),
    {match, [IdText, NumberText]} = re:run(Listed, "(\\S+) (\\d+) dead name name .*: unheard_of",
                                           [{capture, all_but_first, list}]),
    ?assertMatch({0, _}, Messages([IdText, "--drop", NumberText])),
    {0, Left} = Messages([IdText]),
    ?assert(string:is_empty(Left)).

a_twin_takes_over_from_a_backup(Config) ->
    each(Config, [elixir, c_node], lasting, fun({Sup, _} = Id) ->
        [Twin] = [new_id(Other) || Other <- [sup(elixir, lasting), sup(c_node, lasting)] -- [Sup]],
        Name = {<<"name">>, #{a => 1.5}},
        run(Id, [{schedule, Name, ?DAY, []}, {schedule, other, ?DAY, []},
                 {tell, {nowhere, 1}, []}]),
        {state, _, _, Rows, _} = backup_of(Id),
        store_rows(Twin, Rows),
        run(Twin, [{cancel, Name}, {schedule, other, 0, [{add, 1}]}]),
        await_count(Twin, 1),
        eventually(fun() -> [Kind || #{kind := Kind} <- list(Twin)] end, [message])
    end).

format_1_loads(Config) ->
    {ok, Rows} = file:consult(store_kit:fixture("messages-1.term")),
    each(Config, lasting, fun({Sup, _} = Lasting) ->
        store_rows(Lasting, [{<<"t", 1:64>>, 0, term_to_binary({2, future})}]),
        ?assertExit({{_BadStateOrBackoff, _}, _}, run(Lasting, [])),
        ok = supervisorring:remove_child(Sup, Lasting)
    end),
    each(Config, idle, fun({Sup, _} = Id) ->
        store_rows(Id, Rows),
        [Dead] = [Number || #{kind := dead, number := Number} <- list(Id)],
        eventually(fun() -> supervisorring_messages:retry(Sup, Id, Dead) end, ok),
        await_count(Id, 111),
        eventually(fun() -> [Letter || {<<Letter, _:64>>, _, _} <- element(2, stored(Id))] end, "t")
    end),
    each(Config, [erlang], lasting, fun({Sup, _}) -> await_count({Sup, fixture}, 4) end).

a_full_backlog_fails_the_sender(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Large = [binary:copy(<<0>>, 2200000)],
        Tell = {tell, {nowhere, 1}, Large},
        [?assertExit({{backlog_full, <<"a server can have 4 MiB", _/binary>>}, _}, run(Id, Steps))
         || Steps <- [[Tell, Tell], [{schedule, Name, ?DAY, Large} || Name <- [a, b]]]],
        run(Id, [{schedule, a, ?DAY, Large}, {schedule, a, ?DAY, Large}, {cancel, a}]),
        ?assertEqual([], list(Id)),
        ok = supervisorring:remove_child(Sup, Id)
    end).

bad_input_is_named(Config) ->
    ?assertError({supervisorring, {not_in_a_handler, cancel}, _}, supervisorring_server:cancel(a)),
    ?assertError({supervisorring, {not_on_demand, "a"}, _}, supervisorring_server:tell("a", 1, a)),
    [?assertError({supervisorring, {bad_option, _}, _}, supervisorring_server:schedule(a, a, Bad))
     || Bad <- [[], 5, [{in, 5}], [{every, 0}], #{at => 1.5}, [{at, 0}, {'after', 1}],
                [{at, os:system_time(second) + 86400}]]],
    each(Config, lasting, fun(Id) ->
        [?assertExit(_, run(Id, [{schedule, Name, Ms, []}]))
         || {Name, Ms} <- [{a, -1}, {a, 1 bsl 49}, {<<0:10000>>, 0}]],
        ?assertMatch({failed, _}, as_dispatcher(Id, {'$messages', nonsense, [], []})),
        ?assertEqual({0, []}, {run(Id, []), list(Id)})
    end).

timer_names(Id) -> [Name || #{kind := timer, name := Name} <- list(Id)].
