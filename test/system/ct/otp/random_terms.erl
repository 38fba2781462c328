%% Terms and CRDT operations from the calling process's `rand' state. PropEr is not used, since it
%% is not installed for every release of OTP.
-module(random_terms).

-export([term/1, similar/1, operation/1, pick/1, nested/1, negative_zero/0]).

-type kind() :: literal | identifier | closure | negative_zero | large_map.

%% Returns a term with only these kinds of parts. No map has both zeros as keys.
-spec term([kind()]) -> term().
term(Kinds) -> term(Kinds, rand:uniform(4) - 1).

term(Kinds, 0) ->
    leaf(pick([literal, literal, literal | Kinds]));
term(Kinds, Depth) ->
    Inner = fun() -> term(Kinds, rand:uniform(Depth) - 1) end,
    Key = fun() -> term(Kinds -- [negative_zero], rand:uniform(Depth) - 1) end,
    case rand:uniform(4) of
        1 -> some(Inner);
        2 -> some(Inner) ++ Inner();
        3 -> list_to_tuple(some(Inner));
        4 -> maps:from_list(some(fun() -> {Key(), Inner()} end))
    end.

leaf(negative_zero) -> negative_zero();
leaf(large_map) -> maps:from_list([{{N, leaf(literal)}, N} || N <- lists:seq(1, 33)]);
leaf(closure) -> Captured = leaf(literal), fun() -> Captured end;
leaf(identifier) -> pick([self(), whereis(init), make_ref(), alias(), hd(erlang:ports())]);
leaf(literal) ->
    case rand:uniform(9) of
        1 -> rand:uniform(4) - 2;
        2 -> integer();
        3 -> pick([0.0, 1.0, 5.0e-324, 1.7976931348623157e308, float(1 bsl 53), float(1 bsl 63)]);
        4 -> rand:normal() * math:pow(10, rand:uniform(60) - 30);
        5 -> list_to_atom(text());
        6 -> text();
        7 -> unicode:characters_to_binary(text());
        8 -> <<(rand:uniform(1 bsl 20)):(rand:uniform(20))>>;
        9 -> pick([nil, 'end', 'Elixir.A', fun lists:map/2, erlang:make_tuple(256, 0),
                   list_to_atom(lists:duplicate(255, 233))])
    end.

%% It lies next to a size at which a representation changes.
integer() ->
    pick([1, -1]) * (1 bsl pick([8, 31, 32, 49, 53, 59, 63, 64, 2040])) + rand:uniform(3) - 2.

text() -> some(fun() -> pick("abZ_@ '\"\\\n" ++ [0, 127, 160, 233, 255, 256, 16#1F600]) end).

some(Make) -> [Make() || _ <- lists:seq(2, rand:uniform(5))].

%% Returns a term that differs in few parts, so that a comparison has to go deep.
-spec similar(term()) -> term().
similar([Head | Tail]) -> [similar(Head) | similar(Tail)];
similar(Tuple) when is_tuple(Tuple) -> list_to_tuple([similar(E) || E <- tuple_to_list(Tuple)]);
similar(Map) when is_map(Map) -> maps:from_list([similar(Pair) || Pair <- maps:to_list(Map)]);
similar(N) when is_integer(N), abs(N) < 1 bsl 100 -> pick([N, N, float(N), N + 1]);
similar(Leaf) -> pick([Leaf, Leaf, Leaf, leaf(literal)]).

%% A new field of a map is given as its payload, as C++ takes it.
-spec operation('Elixir.Supervisorring.Crdt':type()) -> term().
operation(set) ->
    pick([{add, value()}, {add, value()}, {remove, value()}, {add_all, some(fun value/0)},
          {remove_all, some(fun value/0)}, {update, [{remove, value()}, {add, value()}]}]);
operation(counter) ->
    Direction = pick([increment, decrement]),
    pick([Direction, {Direction, rand:uniform(5) - 3}, {Direction, integer()}]);
operation(flag) ->
    pick([enable, enable, disable]);
operation(reg) ->
    {assign, value(), rand:uniform(3) - 1};
operation(map) ->
    {update, some(fun field_change/0)}.

field_change() ->
    Type = pick([set, counter, flag, reg, map]),
    Name = pick([Type, Type, Type, 1, 1.0]),
    case rand:uniform(5) of
        1 -> {remove, Name};
        _ -> {update, Name, operation(Type), 'Elixir.Supervisorring.Crdt':new(Type)}
    end.

value() ->
    pick([1, 1.0, [1], [1.0], #{true => 1, a => 1.0}, #{true => 1.0, a => 1},
          term([identifier])]).

-spec pick([Choice, ...]) -> Choice.
pick(Choices) -> lists:nth(rand:uniform(length(Choices)), Choices).

-spec nested(Depth :: non_neg_integer()) -> term().
nested(Depth) -> lists:foldl(fun(_, Inner) -> {Inner} end, x, lists:seq(1, Depth)).

%% The compiler of OTP 25 may take the literal for 0.0.
-spec negative_zero() -> float().
negative_zero() -> binary_to_term(<<131, 70, 1:1, 0:63>>).
