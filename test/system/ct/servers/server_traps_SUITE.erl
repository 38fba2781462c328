%% Retries, effects, logs and the functions for plain children, in each kind of server that
%% server_conformance_SUITE runs.
-module(server_traps_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit,
        [each/3, each/4, new_id/1, sup/2, run/2, keyed/3, kill/1, stored/1, pid/1, send/2, result/1,
         occupy/2, flag/0, set/1, await_passivation/1, figures/1]).
-import(eventually, [eventually/2]).
-import(messages_kit, [scripted/3]).

-define(MS, 30000).
%% The BEAM has the log of these kinds.
-define(LOGGED, [erlang, elixir, beside]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, embedded}, {group, postgres}].

groups() ->
    Cases = [a_failure_after_inner_calls_is_remembered, inner_entries_go_with_the_outer_call,
             a_saved_key_frees_the_inner_replies, effects_outlast_their_handler,
             functions_for_plain_children_are_harmless, a_consistent_read_leaves_nothing,
             a_reused_key_is_refused, posts_of_an_activation_count_as_a_change],
    [{embedded, Cases ++ [a_failed_activation_is_logged_and_counted, a_misspelt_module_is_named]},
     {postgres, Cases}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Backend, Config) -> scripted_kit:init_per_group(Backend, Config).

end_per_group(_Backend, _Config) -> ok.

%% The second attempt got the saved reply of an inner call that the first had undone.
a_failure_after_inner_calls_is_remembered(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Runs = flag(),
        Inner = [{call, new_id(Sup), [{add, 1}]}, {note, Runs}],
        Linked = spawn(fun() -> receive break -> exit({shutdown, asked}) end end),
        spawn_link(fun() ->
            eventually(fun() -> process_info(Linked, links) =/= {links, []} end, true),
            Linked ! break
        end),
        Scripts = [Inner ++ [exit], Inner ++ [{link, Linked}, {await, flag()}],
                   [{note, Runs}, exit]],
        Attempt = fun() ->
            [?assertExit({{shutdown, asked}, _}, keyed(Id, {run, Steps}, Key))
             || {Key, Steps} <- lists:enumerate(Scripts)],
            filelib:file_size(Runs)
        end,
        ?assertEqual(3, Attempt()),
        ?assertEqual(4, Attempt()),
        kill(Id),
        ?assertEqual(5, Attempt())
    end).

%% They stayed for a day, and filled the table. The server in the middle saves nothing itself.
inner_entries_go_with_the_outer_call(Config) ->
    each(Config, lasting, fun({Sup, _} = Outer) ->
        [Middle, Last] = [new_id(sup(erlang, lasting)), new_id(Sup)],
        Add = {call, Last, [{add, 1}]},
        [supervisorring:call(Sup, Outer, {run, [Add, {call, Middle, [Add]}, {add, N}]}, infinity)
         || N <- [0, 1]],
        eventually(fun() -> inner_results(Last) end, [])
    end).

a_saved_key_frees_the_inner_replies(Config) ->
    each(Config, lasting, fun({Sup, _} = Outer) ->
        Inner = new_id(Sup),
        keyed(Outer, {run, [{call, Inner, [{add, 1}]}]}, key),
        eventually(fun() -> inner_results(Inner) end, [{failed, reply_lost}])
    end).

inner_results(Id) ->
    run(Id, [{add, 1}]),
    {Record, []} = stored(Id),
    Entries = element(6, binary_to_term(Record)),
    [Result || {{'$inner', _, _, _}, {_, Result}} <- maps:to_list(Entries)].

effects_outlast_their_handler(Config) ->
    each(Config, lasting, fun({Sup, _}) ->
        Effect = fun(N) -> {after_save, self(), {effect, N}} end,
        Id = new_id(Sup),
        Go = occupy(Id, block),
        Sent = [send(Id, Steps) || Steps <- [[{add, 1}, Effect(1), Effect(2)], [Effect(0), raise],
                                             [Effect(3)]]],
        set(Go),
        ?assertEqual(1, effect()),
        ?assertEqual(#{count => 1}, element(4, binary_to_term(element(1, stored(Id))))),
        ?assertEqual([2, 3], [effect(), effect()]),
        ?assertMatch([{ok, 1}, {failed, _}, {ok, 1}], [result(Each) || Each <- Sent]),
        run(Id, [Effect(4), delete]),
        run(Id, [{add, 1}, Effect(5)]),
        ok = supervisorring:terminate_child(Sup, Id),
        ?assertEqual([4, 5], [effect(), effect()]),
        run(scripted(Sup, init, [Effect(6)]), []),
        ?assertEqual(6, effect())
    end).

effect() -> receive {effect, N} -> N after ?MS -> none end.

%% A checkpoint overwrote the record, and terminate_child/2 killed each attempt of its call.
functions_for_plain_children_are_harmless(Config) ->
    each(Config, lasting, fun(Id) ->
        ?assertEqual(1, run(Id, [{add, 1}])),
        ?assertEqual(1, run(Id, [checkpoint, passivate])),
        await_passivation(Id),
        ?assertEqual(1, run(Id, []))
    end).

a_consistent_read_leaves_nothing(Config) ->
    each(Config, idle, fun({Sup, _} = Unknown) ->
        Changed = new_id(Sup),
        [0 = supervisorring:call(Sup, Id, {run, []}, [{consistent, true}, {timeout, infinity}])
         || Id <- [Unknown, Changed]],
        1 = run(Changed, [{add, 1}]),
        eventually(fun() -> stored(Unknown) end, []),
        await_passivation(Changed),
        ?assertEqual(1, run(Changed, []))
    end).

%% A refund got the reply of its payment, and did not run.
a_reused_key_is_refused(Config) ->
    each(Config, lasting, fun(Id) ->
        [Key = keyed(Id, {run, [{add, 1}]}, Key) || Key <- lists:seq(1, 70)],
        kill(Id),
        [?assertExit({{key_reused, run}, _}, keyed(Id, Request, Key))
         || Key <- [1, 70], Request <- [{large, 1}, get, #{'__struct__' => refund}, <<"run">>]],
        ?assertEqual([1, 70], [keyed(Id, {run, [{add, 2}]}, 1), run(Id, [])])
    end).

a_failed_activation_is_logged_and_counted(Config) ->
    [each(Config, ?LOGGED, bounded, fun({Sup, _}) ->
         #{crashes := Before} = figures(Sup),
         Id = scripted(Sup, Callback, [raise]),
         ?assertExit(_, run(Id, [])),
         Parts = [lists:concat([Sup, ",{", Callback]), "asked", "Last message: activation"],
         eventually(fun() -> logged(Parts) =/= [] end, true),
         eventually(fun() -> maps:get(crashes, figures(Sup)) > Before end, true),
         supervisorring:remove_child(Sup, Id)
     end) || Callback <- [init, activate]].

%% A periodic job never ran, since no request had changed its state.
posts_of_an_activation_count_as_a_change(Config) ->
    [each(Config, lasting, fun({Sup, _} = Target) ->
         Job = scripted(Sup, Callback, [{every, tick, 10, [{tell, Target, [{add, 1}]}]}]),
         ok = Start(Job),
         eventually(fun() -> run(Target, []) >= 3 end, true),
         ok = supervisorring:remove_child(Sup, Job)
     end) || {Callback, Start} <- [{init, fun(Id) -> 0 = run(Id, []), ok end},
                                   {activate, fun({Sup, _} = Id) ->
                                                  supervisorring:cast(Sup, Id, {run, []})
                                              end}]].

a_misspelt_module_is_named(Config) ->
    Member = proplists:get_value(member, Config),
    [server_kit:supervise(Member, [{name, Sup}, {on_demand, scritped}, {members, Members}])
     || {Sup, Members} <- [{elsewhere, native}, {here, beam}]],
    ?assertMatch(["supervisorring: here has on_demand: scritped" ++ _],
                 dropin_kit:lines(Member, "has no such module")).

logged(Parts) ->
    [Text
     || {_, Text, _} <- log_lines:events(),
        lists:all(fun(Part) -> string:find(Text, lists:concat([Part])) =/= nomatch end, Parts)].
