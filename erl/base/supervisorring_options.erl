%% Checks the options of a public function, and names the first that is wrong.
-module(supervisorring_options).

-export([check/2]).

%% A `flag' is an atom without a value.
-type kind() :: timeout | milliseconds | positive | boolean | atom | map | function | flag | term.
-export_type([kind/0]).

%% Returns the options as a list, without those that are blank.
-spec check(Given :: term(), #{Name :: atom() => kind()}) -> [atom() | {atom(), term()}].
check([], _Kinds) ->
    [];
check(Given, Kinds) when length(Given) > 0 ->
    Options = supervisorring_typed:without_blanks(Given),
    lists:foreach(fun(Option) -> check_option(Option, Kinds) end, Options),
    Options;
check(Other, _Kinds) ->
    refuse(Other, <<"a list of options">>).

check_option(Name, Kinds) when map_get(Name, Kinds) =:= flag ->
    ok;
check_option({Name, Value} = Option, Kinds) when is_map_key(Name, Kinds) ->
    Kind = map_get(Name, Kinds),
    case is(Kind, Value) of
        true -> ok;
        false -> refuse(Option, describe(Kind))
    end;
%% Names that begin with a dollar sign are for this library's own callers.
check_option(Unknown, Kinds) ->
    refuse(Unknown, [Name || Name <- lists:sort(maps:keys(Kinds)), hd(atom_to_list(Name)) =/= $$]).

is(timeout, Value) -> Value =:= infinity orelse is(milliseconds, Value);
is(milliseconds, Value) -> is_integer(Value) andalso Value >= 0;
is(positive, Value) -> is_integer(Value) andalso Value > 0;
is(boolean, Value) -> is_boolean(Value);
is(atom, Value) -> is_atom(Value);
is(map, Value) -> is_map(Value);
is(function, Value) -> is_function(Value, 1);
is(flag, _Value) -> false;
is(term, _Value) -> true.

describe(timeout) -> <<"milliseconds as an integer, or infinity">>;
describe(milliseconds) -> <<"milliseconds as an integer">>;
describe(positive) -> <<"a positive integer">>;
describe(boolean) -> <<"true or false">>;
describe(atom) -> <<"an atom">>;
describe(map) -> <<"a map">>;
describe(function) -> <<"a function of one argument">>;
describe(flag) -> <<"that atom alone in the list, without a value">>.

-spec refuse(Culprit :: term(), Expected :: binary() | [atom()]) -> no_return().
refuse(Culprit, Expected) -> error({supervisorring, {bad_option, Culprit}, {expected, Expected}}).
