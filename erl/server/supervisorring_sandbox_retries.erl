%% What a strict sandbox does when the handler of a saved message or timer has crashed. It follows
%% timer_firing.cpp and message_delivery.cpp in cnode/supervision/timers/, which do it on a ring.
-module(supervisorring_sandbox_retries).

-include("supervisorring_test.hrl").

-export([next_attempt/1, dead_letter/4]).

-type row() :: supervisorring_test_rows:row().

%% These are the defaults of RetryPolicy in cnode/worker/server/message_rows.h.
-define(ATTEMPTS, 10).
-define(BACKOFF_MS, {250, 30000}).
%% So many doublings take any pause beyond the longest one that an option can name.
-define(MAX_DOUBLINGS, 48).
-define(REASON_CHARS, 500).

%% Returns the pause, and the row with this crash counted.
-spec next_attempt(row()) -> {Ms :: pos_integer(), row()} | none.
next_attempt(#row{notes = Notes} = Row) ->
    Earlier = supervisorring_test_rows:crashes(Row),
    {First, Longest} = maps:get(backoff, Notes, ?BACKOFF_MS),

    case Earlier + 1 < maps:get(attempts, Notes, ?ATTEMPTS) of
        true ->
            {min(First bsl min(Earlier, ?MAX_DOUBLINGS), Longest),
             supervisorring_test_rows:with_crashes(Earlier + 1, Row)};
        false ->
            none
    end.

%% Returns the body of the dead letter for a row of that server.
-spec dead_letter(supervisorring:child_name(), row(), Reason :: term(),
                  Now :: supervisorring_requests:time()) -> supervisorring_test_rows:dead_letter().
dead_letter(Sender, #row{queue = {message, _}, body = {Bytes, _, _}}, Reason, Now) ->
    {cast, Bytes, {from, Sender}, text(Reason), Now};
dead_letter(_Server, #row{queue = {timer, Name}, body = {Callback, Bytes, _, _, _}}, Reason, Now) ->
    {Callback, Bytes, {name, Name}, text(Reason), Now}.

text(Reason) ->
    unicode:characters_to_binary(io_lib:format("~0tp", [Reason], [{chars_limit, ?REASON_CHARS}])).
