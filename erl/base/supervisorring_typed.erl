%% Reads each kind of setting as people type it. The functions raise an error for a wrong value.
%%
%% cnode/program/files/typed_values.h has the same rules for flags. The tests of both read
%% test/compat/golden/typed_values.txt.
-module(supervisorring_typed).

-export([is_blank/1, without_blanks/1]).
-export([literal/1, text/1, word/1, number/1, time_ms/2, list/1, path/1]).

-type value() :: unicode:chardata() | atom() | integer().
-export_type([value/0]).

%% No-break spaces and byte order marks count as white space.
-define(PADDING, [$\s, $\t, $\r, $\n, "\r\n", 16#A0, 16#FEFF]).

-spec literal(value()) -> string().
literal(Value) when is_atom(Value) -> atom_to_list(Value);
literal(Value) when is_integer(Value) -> integer_to_list(Value);
literal(Value) ->
    case unicode:characters_to_list(Value) of
        Text when is_list(Text) -> Text
    end.

%% Removes white space and one pair of quotes, which `docker run --env-file' leaves in a value.
-spec text(value()) -> string().
text(Value) ->
    unquoted(unpadded(literal(Value))).

unquoted([Quote | Rest] = Text) when Quote =:= $"; Quote =:= $' ->
    case lists:splitwith(fun(Char) -> Char =/= Quote end, Rest) of
        {Quoted, [Quote]} -> unpadded(Quoted);
        _ -> Text
    end;
unquoted(Text) ->
    Text.

%% Returns it in lower case, with dashes and without an atom's colon: `:Keep_All' is "keep-all".
-spec word(value()) -> string().
word(Value) ->
    Word = string:lowercase(string:trim(text(Value), leading, ":")),
    lists:flatten(string:replace(Word, "_", "-", all)).

%% Takes decimal digits.
-spec number(value()) -> non_neg_integer().
number(Value) ->
    case list_to_integer(text(Value)) of
        Number when Number >= 0 -> Number
    end.

%% Takes "5m", "1.5s" or "1h30m". A bare number counts in the given unit.
-spec time_ms(value(), UnitMs :: pos_integer()) -> non_neg_integer().
time_ms(Value, UnitMs) ->
    try number(Value) * UnitMs
    catch error:_ -> round(sum_of_times(text(Value)))
    end.

sum_of_times(Text) ->
    {match, [Whole, Fraction, Unit, Rest]} =
        re:run(Text, "^(\\d+)(?:\\.(\\d+))?([a-z]+)(.*)$", [{capture, all_but_first, list}]),
    UnitMs = map_get(Unit, #{"ms" => 1, "s" => 1000, "m" => 60000, "h" => 3600000,
                             "d" => 86400000}),
    Ms = list_to_float(Whole ++ "." ++ Fraction ++ "0") * UnitMs,
    case Rest of
        "" -> Ms;
        _ -> Ms + sum_of_times(Rest)
    end.

%% Splits the value at commas and white space.
-spec list(value()) -> [string()].
list(Value) ->
    [Item || Each <- string:lexemes(text(Value), [$, | ?PADDING]),
             [_ | _] = Item <- [text(Each)]].

%% Expands a leading tilde.
-spec path(value()) -> string().
path(Value) ->
    case {text(Value), os:getenv("HOME", "")} of
        {"~", [_ | _] = Home} -> Home;
        {"~/" ++ Below, [_ | _] = Home} -> Home ++ "/" ++ Below;
        {Path, _} -> Path
    end.

unpadded(Text) -> string:trim(Text, both, ?PADDING).

%% Tells whether that is what an unset variable, a missing header or an empty field gives. The empty
%% list is left to the caller, since it is a value of many options.
-spec is_blank(term()) -> boolean().
is_blank(Text) when is_binary(Text), Text =/= <<>> ->
    lists:member(binary:first(Text), " \t\r\n") andalso
        is_blank(binary_part(Text, 1, byte_size(Text) - 1));
is_blank(Value) ->
    lists:member(Value, [nil, undefined, null, <<>>]).

-spec without_blanks(Options :: list()) -> list().
without_blanks(Options) ->
    lists:filter(fun({_Key, Value}) -> not is_blank(Value); (_) -> true end, Options).
