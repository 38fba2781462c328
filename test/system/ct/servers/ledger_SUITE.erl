%% A ledger alone. The case plays the server, its callers and the store, so it decides when a write
%% ends. The helpers check the invariants of each ledger that passes through them.
-module(ledger_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-define(LEDGER, supervisorring_ledger).
-define(NOW, 1700000000000).
-define(KEEP, (?NOW + 60000)).

all() ->
    [a_reply_waits_for_its_write, a_read_waits_only_behind_a_change,
     a_read_without_a_lease_waits_for_a_write,
     steps_during_a_write_share_the_next, a_repeat_gets_the_saved_reply,
     a_repeat_of_an_open_call_needs_a_write, an_acknowledged_reply_leaves_the_record,
     a_reused_key_is_refused, a_deferred_call_is_saved_as_lost, a_failure_is_kept_in_memory,
     a_failure_after_an_inner_call_is_saved, only_a_refusal_of_the_store_fails_the_callers,
     an_overloaded_ledger_refuses_at_once, a_change_by_activate_waits_for_the_first_step,
     posts_are_saved_or_undone_with_their_step, posts_of_an_activation_wait_for_a_request,
     an_erasure_waits_for_the_next_write, a_deleted_record_lasts_as_long_as_its_replies,
     a_record_of_another_format_is_refused].

a_reply_waits_for_its_write(_Config) ->
    Stepped = serve(a, request(make_ref()), 1, new()),
    {{Record, _Rows}, Writing} = take_write(Stepped),
    ?assertEqual({[], false}, {replies(), ?LEDGER:is_settled(Writing)}),

    Saved = written(Writing),
    ?assertEqual({[{a, {ok, 1}}], true}, {replies(), ?LEDGER:is_settled(Saved)}),
    ?assertMatch({'$server', 1, 1, 1, 0, #{}}, binary_to_term(Record)).

a_read_waits_only_behind_a_change(_Config) ->
    Read = serve(a, request(make_ref()), unchanged, new()),
    ?assertEqual({[{a, {ok, unchanged}}], none}, {replies(), take_write(Read)}),

    {_, Writing} = take_write(serve(b, request(make_ref()), 1, Read)),
    Behind = serve(c, request(make_ref()), unchanged, Writing),
    ?assertEqual([], replies()),
    ?assertEqual(none, take_write(written(Behind))),
    ?assertEqual([{b, {ok, 1}}, {c, {ok, unchanged}}], replies()).

a_read_without_a_lease_waits_for_a_write(_Config) ->
    Read = serve(a, request(make_ref()), unchanged, ?LEDGER:confirm(new())),
    ?assertEqual([], replies()),

    {Stored, _} = save(Read),
    ?assertEqual([{a, {ok, unchanged}}], replies()),
    ?assertMatch({initial, _}, ?LEDGER:load(Stored)).

steps_during_a_write_share_the_next(_Config) ->
    {_, Writing} = take_write(serve(a, request(make_ref()), 1, new())),
    Queued = serve(c, request(make_ref()), 3, serve(b, request(make_ref()), 2, Writing)),
    ?assertEqual({none, 1, 2}, {take_write(Queued), ?LEDGER:writes_needed(Writing),
                                ?LEDGER:writes_needed(Queued)}),

    First = written(Queued),
    ?assertEqual([{a, {ok, 1}}], replies()),
    {Stored, Second} = save(First),
    ?assertEqual({[{b, {ok, 2}}, {c, {ok, 3}}], 2}, {replies(), ?LEDGER:writes_done(Second)}),
    ?assertMatch({{1, 3}, _}, ?LEDGER:load(Stored)).

a_repeat_gets_the_saved_reply(_Config) ->
    Request = request(make_ref()),
    {Stored, _} = save(serve(a, Request, 1, new())),
    ?assertMatch({retry, _}, admit(b, Request, successor(Stored))),
    ?assertEqual([{a, {ok, 1}}, {b, {ok, 1}}], replies()).

a_repeat_of_an_open_call_needs_a_write(_Config) ->
    Request = request(make_ref()),
    {new, Open} = admit(a, Request, new()),
    {retry, Joined} = admit(b, Request, Open),
    Read = ?LEDGER:step(from(a), unchanged, read, Joined),
    ?assertEqual([], replies()),

    {Stored, Saved} = save(Read),
    ?assertEqual([{a, {ok, read}}, {b, {ok, read}}], replies()),
    ?assertMatch({true, {initial, _}}, {?LEDGER:is_blank(Saved), ?LEDGER:load(Stored)}).

an_acknowledged_reply_leaves_the_record(_Config) ->
    [First, Second, Third] = [make_ref() || _ <- [1, 2, 3]],
    {_, Saved} = save(serve(b, request(Second), 2, serve(a, request(First), 1, new()))),
    Acknowledging = request(Third, [Second], add),
    {Stored, _} = save(serve(c, Acknowledging, 3, ?LEDGER:forget(First, Saved))),
    ?assertEqual(#{Third => {?KEEP, {ok, 3}}}, entries(Stored)).

a_reused_key_is_refused(_Config) ->
    Refund = request({key, 1}, true, {refund, 1}),
    {new, Open} = admit(a, request({key, 1}, true, {pay, 1}), new()),
    ?assertMatch({refusal, _}, admit(b, Refund, Open)),

    {Stored, _} = save(?LEDGER:step(from(a), snapshot(1), 1, Open)),
    ?assertMatch({retry, _}, admit(c, request({key, 1}, true, {pay, 2}), successor(Stored))),
    ?assertMatch({refusal, _}, admit(d, Refund, successor(Stored))),
    Refused = {failed, {key_reused, pay}},
    ?assertEqual([{b, Refused}, {a, {ok, 1}}, {c, {ok, 1}}, {d, Refused}], replies()).

a_deferred_call_is_saved_as_lost(_Config) ->
    Key = make_ref(),
    {new, Open} = admit(a, request(Key), new()),
    {Stored, Deferred} = save(?LEDGER:step(from(a), snapshot(1), Open)),
    ?assertEqual(#{Key => {?KEEP, {failed, reply_lost}}}, entries(Stored)),
    ?assertEqual({[], [from(a)]}, {?LEDGER:deferred(Open), ?LEDGER:deferred(Deferred)}),
    ?assertEqual([1, 0], [?LEDGER:open_calls(?LEDGER:sweep(Now, Deferred))
                          || Now <- [?KEEP - 1, ?KEEP]]),

    {Answered, _} = save(?LEDGER:answer(from(a), {ok, done}, Deferred)),
    ?assertEqual({#{Key => {?KEEP, {ok, done}}}, [{a, {ok, done}}]},
                 {entries(Answered), replies()}).

a_failure_is_kept_in_memory(_Config) ->
    Request = request(make_ref()),
    {new, Open} = admit(a, Request, new()),
    Failed = ?LEDGER:answer(from(a), {failed, bad}, Open),
    ?assertEqual(none, take_write(Failed)),
    ?assertMatch({retry, _}, admit(b, Request, Failed)),
    ?assertEqual([{a, {failed, bad}}, {b, {failed, bad}}], replies()).

a_failure_after_an_inner_call_is_saved(_Config) ->
    Request = request({key, 1}, true, add),
    {new, Open} = admit(a, Request, new()),
    Calling = ?LEDGER:inner_call(from(a), ?KEEP + 1, Open),
    {Stored, _} = save(?LEDGER:answer(from(a), {failed, bad}, Calling)),
    ?assertMatch(#{{key, 1} := {?KEEP + 1, {failed, bad}}}, entries(Stored)),
    ?assertMatch({failed_before, _}, admit(b, Request, successor(Stored))).

only_a_refusal_of_the_store_fails_the_callers(_Config) ->
    {_, Writing} = take_write(serve(a, request(make_ref()), 1, new())),
    ?assertEqual({not_saved, no_quorum}, ?LEDGER:written({error, no_quorum}, Writing)),
    ?assertEqual([], replies()),
    ?assertEqual({not_saved, <<"full">>}, ?LEDGER:written({error, <<"full">>}, Writing)),
    ?assertEqual([{a, {failed, {not_saved, <<"full">>}}}], replies()).

an_overloaded_ledger_refuses_at_once(_Config) ->
    Admit = fun(Name, Ledger) ->
        element(2, {new, _} = ?LEDGER:admit(from(Name), request(make_ref()), ?NOW, Ledger))
    end,
    Full = lists:foldl(Admit, serve(a, request(make_ref()), 1, new()), lists:seq(1, 10000)),
    ?assertMatch({refusal, _}, admit(b, request(make_ref()), Full)),
    ?assertEqual([{b, {failed, overloaded}}], replies()).

a_change_by_activate_waits_for_the_first_step(_Config) ->
    Activated = ?LEDGER:activated(changed, snapshot(7), new()),
    ?assertEqual({none, true}, {take_write(Activated), ?LEDGER:is_settled(Activated)}),

    Read = serve(a, request(make_ref()), unchanged, Activated),
    ?assertEqual([], replies()),
    ?assertMatch({{1, 7}, _}, ?LEDGER:load(element(1, save(Read)))).

posts_are_saved_or_undone_with_their_step(_Config) ->
    Staged = post(tell(), post(schedule(), new())),
    ?assertEqual(none, take_write(Staged)),
    ?assertEqual("mt", kinds_of_rows(?LEDGER:step(none, unchanged, Staged))),
    ?assertEqual("", kinds_of_rows(?LEDGER:step(none, snapshot(1), ?LEDGER:roll_back(Staged)))).

posts_of_an_activation_wait_for_a_request(_Config) ->
    Held = ?LEDGER:activated(unchanged, snapshot(0), ?LEDGER:hold([schedule()], ?NOW, new())),
    Read = ?LEDGER:step(none, unchanged, Held),
    ?assertEqual(none, take_write(Read)),
    ?assertEqual("t", kinds_of_rows(?LEDGER:step(none, unchanged, ?LEDGER:save_held(Read)))),
    ?assertEqual("t", kinds_of_rows(?LEDGER:step(none, snapshot(1), Read))).

an_erasure_waits_for_the_next_write(_Config) ->
    {{_, [{<<"m", Number:64>> = Name, _, Row}]}, Saved} =
        save(?LEDGER:step(none, unchanged, post(tell(), new()))),
    {1, _Queue, Id, _Body} = binary_to_term(Row),
    Erase = {'$messages', delivered, [{erase, Number, Id}], []},
    {new, Open} = admit(a, request(make_ref(), false, Erase), Saved),
    {{erased, Write}, Erased} = ?LEDGER:serve_dispatcher(from(a), Erase, ?NOW, Open),
    ?assertEqual({[{a, {ok, done}}], none}, {replies(), take_write(Erased)}),

    ?assertEqual(none, take_write(?LEDGER:save_erasures(Write - 1, Erased))),
    ?assertMatch({_, {[Name], []}, _},
                 ?LEDGER:take_write(fun clock/0, ?LEDGER:save_erasures(Write, Erased))).

a_deleted_record_lasts_as_long_as_its_replies(_Config) ->
    {_, Saved} = save(serve(a, request(make_ref()), 1, post(schedule(), new()))),
    ?assertEqual(none, ?LEDGER:deletion(?KEEP, Saved)),

    {Stored, Deleted} = save(?LEDGER:activated(deleted, snapshot(0), Saved)),
    ?assertMatch({initial, _}, ?LEDGER:load(Stored)),
    ?assertEqual([{pending, 1}, due], [?LEDGER:deletion(At, Deleted) || At <- [?KEEP - 1, ?KEEP]]).

a_record_of_another_format_is_refused(_Config) ->
    [?assertEqual(unknown_format, ?LEDGER:load({term_to_binary(Record), []}))
     || Record <- [{'$server', 99, 1, 0, 0, #{}}, {'$server', 1, 1, 0, 0, []}, checkpoint]].

%% The server

new() -> successor([]).

successor(Stored) ->
    {_Start, Ledger} = ?LEDGER:load(Stored),
    ?LEDGER:activated(unchanged, snapshot(0), Ledger).

checked(Ledger) -> ?assertEqual([], ?LEDGER:check_invariants(Ledger)), Ledger.

admit(Caller, Request, Ledger) -> ?LEDGER:admit(from(Caller), Request, ?NOW, checked(Ledger)).

%% The handler replies with the state that it returns.
serve(Caller, Request, State, Ledger) ->
    {new, Open} = admit(Caller, Request, Ledger),
    ?LEDGER:step(from(Caller), snapshot(State), State, checked(Open)).

snapshot(unchanged) -> unchanged;
snapshot(State) -> supervisorring_saved_state:snapshot(1, State).

post(Post, Ledger) ->
    {ok, Staged} = ?LEDGER:post(Post, ?NOW, Ledger),
    checked(Staged).

tell() -> {tell, {sup, id}, term_to_binary(message), #{}}.

schedule() -> {schedule, name, term_to_binary(message), {'after', 1000}, 0, #{}}.

clock() -> ?NOW.

%% The callers

from(Caller) -> {self(), Caller}.

request(Key) -> request(Key, false, add).

request(Key, Mode, Request) -> {'$request', Key, ?KEEP, ?KEEP, Mode, Request}.

replies() ->
    receive {Caller, {'$served', _Holder, Result}} -> [{Caller, Result} | replies()]
    after 0 -> []
    end.

%% The store

%% Returns the record with the rows that this write puts.
take_write(Ledger) ->
    case ?LEDGER:take_write(fun clock/0, checked(Ledger)) of
        {Record, {_Erase, Put}, Writing} -> {{iolist_to_binary(Record), Put}, Writing};
        none -> none
    end.

written(Writing) ->
    {ok, Ledger} = ?LEDGER:written(ok, checked(Writing)),
    checked(Ledger).

save(Ledger) ->
    {Stored, Writing} = take_write(Ledger),
    {Stored, written(Writing)}.

entries({Record, _Rows}) ->
    {'$server', 1, _Version, _State, _Horizon, Entries} = binary_to_term(Record),
    Entries.

kinds_of_rows(Ledger) ->
    {{_Record, Rows}, _} = take_write(Ledger),
    lists:sort([Letter || {<<Letter, _:64>>, _Due, _Bytes} <- Rows]).
