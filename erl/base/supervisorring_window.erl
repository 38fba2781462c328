%% Makes many requests concurrently, each in a process of its own.
%%
%% More open requests share more messages and syncs, but slow ones would time out in a long queue.
%% So the window grows with each quick answer, and shrinks with each slow one.
-module(supervisorring_window).

-export([map/2]).

-define(NARROWEST, 32).
-define(WIDEST, 256).
%% A change at another member times out after 10 s.
-define(QUICK_MS, 1000).

%% Returns the results in the order of the list, or exits as the first request that fails.
-spec map(fun((Each) -> Result), [Each]) -> [Result].
map(Request, List) -> map(Request, lists:enumerate(List), ?NARROWEST, #{}, []).

map(_Request, [], _Width, Open, Done) when map_size(Open) =:= 0 ->
    [Result || {_, Result} <- lists:keysort(1, Done)];
map(Request, [{N, Each} | Rest], Width, Open, Done) when map_size(Open) < Width ->
    {_, Monitor} = spawn_monitor(fun() -> exit({?MODULE, timer:tc(Request, [Each])}) end),
    map(Request, Rest, Width, Open#{Monitor => N}, Done);
map(Request, Rest, Width, Open, Done) ->
    receive
        {'DOWN', Monitor, process, _, {?MODULE, {Us, Result}}} when is_map_key(Monitor, Open) ->
            {N, Others} = maps:take(Monitor, Open),
            map(Request, Rest, resized(Width, Us), Others, [{N, Result} | Done]);
        {'DOWN', Monitor, process, _, Reason} when is_map_key(Monitor, Open) ->
            _ = [demonitor(Other, [flush]) || Other <- maps:keys(Open)],
            exit(Reason)
    end.

resized(Width, Us) when Us < 1000 * ?QUICK_MS -> min(Width + 1, ?WIDEST);
resized(Width, _Us) -> max(Width - 1, ?NARROWEST).
