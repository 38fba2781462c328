%% Runs the cases for a ring against both kinds of sandbox, in Erlang, Elixir and C++, on a node
%% without a port program. Those that are left out need a C node, a real store, eviction or an
%% operator.
-module(sandbox_conformance_SUITE).

-compile([export_all, nowarn_export_all]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, sandbox}, {group, strict_sandbox}].

%% The last case replaces the telemetry handler by which the others count crashes.
groups() ->
    Cases = of_servers() ++ of_messages() ++ [a_handler_postpones],
    [{sandbox, Cases}, {strict_sandbox, Cases ++ [a_dead_letter_is_an_event]}].

of_servers() ->
    [a_reply_does_not_wait_for_a_later_handler, a_cycle_names_its_ids,
     an_inner_call_counts_once, replies_move_to_side_rows_and_expire,
     a_late_request_does_not_run, a_long_queue_refuses_at_once, a_bad_request_fails_alone,
     a_repeat_of_a_crashed_request_does_not_run, a_stop_causes_no_back_off,
     gen_server_stop_saves_earlier_casts, a_broken_link_fails_one_request,
     a_deferred_reply_counts_once, a_server_deletes_itself, idleness_begins_when_a_cast_ends,
     a_change_in_activate_is_saved, modules_return_what_a_gen_server_does,
     a_use_is_dated_before_its_reply].

of_messages() ->
    [a_failed_handler_sends_nothing, a_timer_wakes_its_server, a_due_timer_can_be_cancelled,
     a_removed_server_still_tells, a_deleted_server_still_tells,
     a_sender_that_cannot_start_is_not_removed, an_activation_posts_with_the_first_request,
     an_activation_leaves_a_timer_its_time, a_full_backlog_fails_the_sender, bad_input_is_named].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Group, Config) -> scripted_kit:init_per_group(Group, Config).

end_per_group(_Group, _Config) -> ok.

servers(Case, Config) -> server_conformance_SUITE:Case(Config).

messages(Case, Config) -> messages_SUITE:Case([delivers | Config]).

delivery(Case, Config) -> delivery_SUITE:Case([delivers | Config]).

a_reply_does_not_wait_for_a_later_handler(Config) -> servers(?FUNCTION_NAME, Config).
a_cycle_names_its_ids(Config) -> servers(?FUNCTION_NAME, Config).
an_inner_call_counts_once(Config) -> servers(?FUNCTION_NAME, Config).
replies_move_to_side_rows_and_expire(Config) -> servers(?FUNCTION_NAME, Config).
a_late_request_does_not_run(Config) -> servers(?FUNCTION_NAME, Config).
a_long_queue_refuses_at_once(Config) -> servers(?FUNCTION_NAME, Config).
a_bad_request_fails_alone(Config) -> servers(?FUNCTION_NAME, Config).
a_repeat_of_a_crashed_request_does_not_run(Config) -> servers(?FUNCTION_NAME, Config).
a_stop_causes_no_back_off(Config) -> servers(?FUNCTION_NAME, Config).
gen_server_stop_saves_earlier_casts(Config) -> servers(?FUNCTION_NAME, Config).
a_broken_link_fails_one_request(Config) -> servers(?FUNCTION_NAME, Config).
a_deferred_reply_counts_once(Config) -> servers(?FUNCTION_NAME, Config).
a_server_deletes_itself(Config) -> servers(?FUNCTION_NAME, Config).
idleness_begins_when_a_cast_ends(Config) -> servers(?FUNCTION_NAME, Config).
a_change_in_activate_is_saved(Config) -> servers(?FUNCTION_NAME, Config).
modules_return_what_a_gen_server_does(Config) -> servers(?FUNCTION_NAME, Config).
a_use_is_dated_before_its_reply(Config) -> servers(?FUNCTION_NAME, Config).

a_failed_handler_sends_nothing(Config) -> messages(?FUNCTION_NAME, Config).
a_timer_wakes_its_server(Config) -> messages(?FUNCTION_NAME, Config).
a_due_timer_can_be_cancelled(Config) -> messages(?FUNCTION_NAME, Config).
a_removed_server_still_tells(Config) -> messages(?FUNCTION_NAME, Config).
a_deleted_server_still_tells(Config) -> messages(?FUNCTION_NAME, Config).
a_sender_that_cannot_start_is_not_removed(Config) -> messages(?FUNCTION_NAME, Config).
an_activation_posts_with_the_first_request(Config) -> messages(?FUNCTION_NAME, Config).
an_activation_leaves_a_timer_its_time(Config) -> messages(?FUNCTION_NAME, Config).
a_full_backlog_fails_the_sender(Config) -> messages(?FUNCTION_NAME, Config).
bad_input_is_named(Config) -> messages(?FUNCTION_NAME, Config).

a_handler_postpones(Config) -> delivery(?FUNCTION_NAME, Config).
a_dead_letter_is_an_event(Config) -> delivery(?FUNCTION_NAME, Config).
