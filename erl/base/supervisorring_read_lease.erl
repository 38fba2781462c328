%% Until when this node's servers may answer from memory. The port program decides that
%% (cnode/placement/watches/read_lease.h).
-module(supervisorring_read_lease).

-export([set/1, is_held/0]).

%% The end is a time by the machine's clock, since the command may have waited through a pause.
-spec set(EndUs :: integer()) -> ok.
set(End) ->
    Cell = case persistent_term:get(?MODULE, none) of
               none -> atomics:new(1, []);
               Known -> Known
           end,
    Elapsed = erlang:monotonic_time(microsecond),
    atomics:put(Cell, 1, Elapsed + End - os:system_time(microsecond)),
    persistent_term:put(?MODULE, Cell).

-spec is_held() -> boolean().
is_held() ->
    case persistent_term:get(?MODULE, none) of
        none -> true;
        Cell -> erlang:monotonic_time(microsecond) < atomics:get(Cell, 1)
    end.
