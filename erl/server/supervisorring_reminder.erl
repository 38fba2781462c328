%% The unsaved timers of a server on demand, which its front gets as {?MODULE, reminder()}.
-module(supervisorring_reminder).

-export([set/2]).

-type reminder() :: idle | deletion | load | {erasures, Write :: pos_integer()}.

-define(LONGEST_TIMER_MS, 4294967295).

-spec set(reminder(), Ms :: timeout()) -> ok.
set(_What, infinity) ->
    ok;
set(What, Ms) ->
    _ = erlang:send_after(min(Ms, ?LONGEST_TIMER_MS), self(), {?MODULE, What}),
    ok.
