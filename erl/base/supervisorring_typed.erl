%% Reads each kind of setting as people type it. The functions raise an error for a wrong value.
%%
%% cnode/program/files/typed_values.h has the same rules for flags. The tests of both read
%% test/golden/typed_values.txt.
-module(supervisorring_typed).

-export([is_blank/1, without_blanks/1]).
-export([literal/1, text/1, word/1, number/1, time_ms/2, list/1, path/1]).

-type value() :: unicode:chardata() | atom() | integer().
-export_type([value/0]).

%% No-break spaces and byte order marks count as white space.
-define(PADDING, [$\s, $\t, $\r, $\n, 16#A0, 16#FEFF]).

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
    case literal(string:lowercase(string:trim(text(Value), leading, ":"))) of
        "warn" -> "warning";
        Word -> [case Char of $_ -> $-; _ -> Char end || Char <- Word]
    end.

%% Takes decimal digits, which may be grouped by underscores.
-spec number(value()) -> integer().
number(Value) when is_integer(Value) ->
    Value;
number(Value) ->
    {match, [Digits]} = captures(text(Value), "^\\+?(\\d(?:[\\d_]*\\d)?)$"),
    list_to_integer([Digit || Digit <- Digits, Digit =/= $_]).

%% Takes "5m", "1.5 s" or "1h30m". A bare number counts in the given unit.
-spec time_ms(value(), UnitMs :: pos_integer()) -> integer().
time_ms(Value, UnitMs) ->
    try number(Value) * UnitMs
    catch error:_ -> round(sum_of_times(string:lowercase(text(Value))))
    end.

sum_of_times(Text) ->
    {match, [Whole, Fraction, Unit, Rest]} =
        captures(Text, "^([\\d_]+)(?:\\.(\\d+))? *([a-z]+) *(.*)$"),
    Ms = (number(Whole) + list_to_float("0." ++ Fraction ++ "0")) * unit_ms(Unit),
    case Rest of
        "" -> Ms;
        _ -> Ms + sum_of_times(Rest)
    end.

unit_ms(Name) ->
    hd([Ms || {Names, Ms} <- [{["ms", "msec", "millisecond", "milliseconds"], 1},
                              {["s", "sec", "secs", "second", "seconds"], 1000},
                              {["m", "min", "mins", "minute", "minutes"], 60000},
                              {["h", "hr", "hour", "hours"], 3600000},
                              {["d", "day", "days"], 86400000}],
              lists:member(Name, Names)]).

%% Splits the value at commas and white space.
-spec list(value()) -> [string()].
list(Value) ->
    [Item || Each <- string:lexemes(text(Value), [$,, "\r\n" | ?PADDING]),
             [_ | _] = Item <- [text(Each)]].

%% Expands a leading tilde.
-spec path(value()) -> string().
path(Value) ->
    case {text(Value), os:getenv("HOME", "")} of
        {"~", [_ | _] = Home} -> Home;
        {"~/" ++ Below, [_ | _] = Home} -> Home ++ "/" ++ Below;
        {Path, _} -> Path
    end.

unpadded(Text) ->
    IsPadding = fun(Char) -> lists:member(Char, ?PADDING) end,
    lists:dropwhile(IsPadding, lists:reverse(lists:dropwhile(IsPadding, lists:reverse(Text)))).

captures(Text, Pattern) -> re:run(Text, Pattern, [unicode, {capture, all_but_first, list}]).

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
