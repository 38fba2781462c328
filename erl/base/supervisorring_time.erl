%% The time of day by which this node runs and calls servers. cnode/otp/node/ring_time.h is the same
%% in the port program.
%%
%% It is the machine's clock plus a correction, and goes on by elapsed time when that clock steps.
%% A member gets the correction from its port program, and a client from the replies of servers.
-module(supervisorring_time).

-export([now_ms/0, doubt/0, set/2, learn/2]).

-define(TOLERANCE_MS, 2000).
%% The port program repeats its correction twice in this time.
-define(SETTING_LASTS_MS, 60000).

%% The indexes of the atomics. The base is the time at the zero of the monotonic clock.
-define(BASE, 1).
-define(CORRECTION, 2).
-define(DOUBT, 3).
-define(SET_UNTIL, 4).

%% Returns milliseconds since 1970.
-spec now_ms() -> integer().
now_ms() ->
    Wall = os:system_time(millisecond),
    case persistent_term:get(?MODULE, none) of
        none -> Wall;
        Cells ->
            Corrected = Wall + atomics:get(Cells, ?CORRECTION),
            ByElapsed = elapsed() + atomics:get(Cells, ?BASE),
            case abs(Corrected - ByElapsed) > ?TOLERANCE_MS of
                true -> ByElapsed;
                false -> Corrected
            end
    end.

%% The time has recently stepped ahead by so much, which may yet turn out to be wrong.
-spec doubt() -> Ms :: non_neg_integer().
doubt() ->
    case persistent_term:get(?MODULE, none) of
        none -> 0;
        Cells -> atomics:get(Cells, ?DOUBT)
    end.

-spec set(CorrectionMs :: integer(), DoubtMs :: non_neg_integer()) -> ok.
set(Correction, Doubt) -> store(Correction, Doubt, elapsed() + ?SETTING_LASTS_MS).

%% A server has read that time at most so long ago.
-spec learn(Time :: integer(), AgeMs :: integer()) -> ok.
learn(Time, Age) ->
    Ahead = now_ms() - Time,
    case Ahead >= -?TOLERANCE_MS andalso Ahead =< Age + ?TOLERANCE_MS orelse is_set() of
        true -> ok;
        false -> store(Time - os:system_time(millisecond), 0, elapsed())
    end.

is_set() ->
    case persistent_term:get(?MODULE, none) of
        none -> false;
        Cells -> elapsed() < atomics:get(Cells, ?SET_UNTIL)
    end.

%% The doubt comes first, so that no reader prunes by a new time without it.
store(Correction, Doubt, Until) ->
    Cells = case persistent_term:get(?MODULE, none) of
                none -> atomics:new(4, []);
                Known -> Known
            end,
    atomics:put(Cells, ?DOUBT, Doubt),
    atomics:put(Cells, ?BASE, os:system_time(millisecond) + Correction - elapsed()),
    atomics:put(Cells, ?CORRECTION, Correction),
    atomics:put(Cells, ?SET_UNTIL, Until),
    persistent_term:put(?MODULE, Cells).

elapsed() -> erlang:monotonic_time(millisecond).
