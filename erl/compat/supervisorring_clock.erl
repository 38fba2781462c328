%% Vector clocks: how many events of each actor are known.
%%
%% A clock is a list of `{Actor, Count}'. One event is a dot, `{Actor, N}', and several dots look
%% like a clock. Joined clocks are sorted by actor; a clock that was advanced by an actor's name has
%% that one in front, as Crdtex leaves it.
-module(supervisorring_clock).

-export([count/2, advance/2, join/2, meet/2, covers/2, unseen/2, surviving/4, is_clock/1]).

-export_type([actor/0, dot/0, t/0]).

-type actor() :: term().
-type dot() :: {actor(), pos_integer()}.
-type t() :: [dot()].

%% No actor has more events: C nodes take no greater number.
-define(MOST, (1 bsl 59 - 1)).

%% How many events of the actor the clock knows.
-spec count(actor(), t()) -> non_neg_integer().
count(Actor, Clock) ->
    case [Count || {Of, Count} <- Clock, Of =:= Actor] of
        [Count | _] -> Count;
        [] -> 0
    end.

%% The clock with one more event: the dot that is given, or the next one of the actor.
-spec advance(dot() | actor(), t()) -> {dot(), t()}.
advance({_Actor, N} = Dot, Clock) when is_integer(N), N > 0 ->
    {Dot, join([Dot], Clock)};
advance(Actor, Clock) ->
    Dot = {Actor, count(Actor, Clock) + 1},
    {Dot, [Dot | [Other || {Of, _} = Other <- Clock, Of =/= Actor]]}.

%% What either clock knows.
-spec join(t(), t()) -> t().
join(Clock, Clock) ->
    lists:sort(Clock);
join(Clock1, Clock2) ->
    Later = fun(_Actor, Count1, Count2) -> max(Count1, Count2) end,
    lists:sort(maps:to_list(maps:merge_with(Later, maps:from_list(Clock1),
                                            maps:from_list(Clock2)))).

%% What both clocks know.
-spec meet(t(), t()) -> t().
meet(Clock1, Clock2) ->
    lists:sort([{Actor, min(Count, Other)}
                || {Actor, Count} <- Clock1, Other <- [count(Actor, Clock2)], Other > 0]).

%% Whether the clock knows all of these dots.
-spec covers(t(), [dot()]) -> boolean().
covers(Clock, Dots) ->
    unseen(Dots, Clock) =:= [].

%% The dots that the clock does not know.
-spec unseen([dot()], t()) -> [dot()].
unseen(Dots, Clock) ->
    [Dot || {Actor, N} = Dot <- Dots, N > count(Actor, Clock)].

%% The dots of two replicas that are left when they merge: one that only one side has was removed
%% by the other if the other's clock knows it.
-spec surviving([dot()], t(), [dot()], t()) -> [dot()].
surviving(Dots1, Clock1, Dots2, Clock2) ->
    Common = [Dot || Dot <- Dots1, lists:member(Dot, Dots2)],
    join(Common ++ unseen(Dots1 -- Common, Clock2), unseen(Dots2 -- Common, Clock1)).

%% Whether a term from elsewhere is a clock.
-spec is_clock(term()) -> boolean().
is_clock(Clock) when length(Clock) >= 0 ->
    Counts = [Dot || {_Actor, N} = Dot <- Clock, is_integer(N), N > 0, N =< ?MOST],
    map_size(maps:from_list(Counts)) =:= length(Clock);
is_clock(_Other) ->
    false.
