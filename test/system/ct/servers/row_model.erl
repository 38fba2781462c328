%% Random requests for the rows of a scripted server, and what an ordered map answers to them.
-module(row_model).

-export([request/0, apply/2]).

-compile({no_auto_import, [apply/2]}).

%% One name is a prefix of another, so a range that leaves its collection finds a neighbour.
-define(COLLECTIONS, [line, lines, 'é']).
-define(EDGES, [-(1 bsl 63), (1 bsl 63) - 1, 255, 256, <<>>, <<0>>, <<0, 0>>, <<"a">>, <<"a", 0>>,
                <<"ab">>, <<255>>, <<255, 255>>]).

%% Returns the operations of one callback.
request() ->
    Operations = [operation(rand:uniform(10)) || _ <- lists:seq(1, rand:uniform(6))],
    case rand:uniform(60) of
        1 -> Operations ++ [delete_self];
        N when N < 8 -> Operations ++ [crash];
        _ -> Operations
    end.

operation(N) when N =< 4 -> {put, pick(?COLLECTIONS), key(), rand:bytes(rand:uniform(40))};
operation(N) when N =< 6 -> {delete, pick(?COLLECTIONS), key()};
operation(7) -> {get, pick(?COLLECTIONS), key()};
operation(_) ->
    Options = [{'after', key()}, {before, key()}, {pick([first, last]), rand:uniform(6) - 1}],
    {pick([range, range, range, range, delete_range]), pick(?COLLECTIONS),
     maps:from_list([Each || Each <- Options, rand:uniform(2) =:= 1])}.

key() -> pick(lists:seq(-6, 6) ++ ?EDGES).

pick(List) -> lists:nth(rand:uniform(length(List)), List).

%% Takes and returns a map from {Collection, Key} to values.
apply(Operations, Before) ->
    case lists:last(Operations) of
        crash -> {failed, Before};
        _ ->
            {Results, After} = lists:mapfoldl(fun step/2, Before, Operations),
            {{ok, Results}, After}
    end.

step({put, Collection, Key, Value}, Rows) -> {ok, Rows#{{Collection, Key} => Value}};
step({delete, Collection, Key}, Rows) -> {ok, maps:remove({Collection, Key}, Rows)};
step({get, Collection, Key}, Rows) -> {maps:get({Collection, Key}, Rows, none), Rows};
step(delete_self, _Rows) -> {ok, #{}};
step({delete_range, Collection, Options}, Rows) ->
    {Found, _} = step({range, Collection, Options}, Rows),
    {length(Found), maps:without([{Collection, Key} || {Key, _} <- Found], Rows)};
step({range, Collection, Options}, Rows) ->
    Within = [{Key, Value} || {{Of, Key}, Value} <- lists:sort(maps:to_list(Rows)),
                              Of =:= Collection, is_within(Key, Options)],
    {case Options of
         #{first := Count} -> lists:sublist(Within, Count);
         #{last := Count} -> lists:nthtail(max(0, length(Within) - Count), Within);
         #{} -> Within
     end, Rows}.

is_within(Key, #{'after' := After}) when Key =< After -> false;
is_within(Key, #{before := Before}) when Key >= Before -> false;
is_within(_Key, _Options) -> true.
