%% Reads the errors and warnings in the output of g++, clang and their linkers.
-module(supervisorring_diagnostics).

-export([parse/1, general/2]).

%% `file' is `none' if the message is about the whole build.
-type t() :: #{severity := error | warning, message := binary(), file := binary() | none,
               position := position()}.
-type position() :: {Line :: pos_integer(), Column :: pos_integer()} | (Line :: non_neg_integer()).
-export_type([t/0]).

%% A path, a line, and perhaps a column.
-define(PLACE, "([^ ].*?):([0-9]+)(?::([0-9]+))?").
%% The lines that are searched for the cause of one error. A template can print many thousands.
-define(CONTEXT, 100).

-spec parse(Output :: binary()) -> [t()].
parse(Output) ->
    Plain = re:replace(Output, "\e\\[[0-9;]*[mK]", "", [global, {return, binary}]),
    parse(binary:split(Plain, <<"\n">>, [global]), []).

-spec general(error | warning, Message :: iodata()) -> t().
general(Severity, Message) ->
    #{severity => Severity, message => iolist_to_binary(Message), file => none, position => 0}.

%% `Before' has the earlier lines, the nearest first.
-spec parse(Lines :: [binary()], Before :: [binary()]) -> [t()].
parse([], _Before) ->
    [];
parse([Line | After], Before) ->
    case match(Line, "^(?:" ?PLACE ": |(?:[^ ]+: )*)(?:fatal )?(error|warning): (.*)") of
        [File, Number, Column, Severity, Message] ->
            Diagnostic = general(binary_to_atom(Severity), Message),
            [maps:merge(Diagnostic, own_place([File, Number, Column], Before, After))
             | parse(After, [Line | Before])];
        nomatch ->
            parse(After, [Line | Before])
    end.

%% A mistake with a template or macro is reported in the library's header, whose path is absolute.
%% The project's line that has caused it follows in a note, except that g++ has a template's first.
-spec own_place(Place :: [binary()], Before :: [binary()], After :: [binary()]) -> map().
own_place([File | _] = Place, Before, After) ->
    case filename:pathtype(File) of
        _ when File =:= <<>> -> #{};
        absolute -> place(hd(causes(Before, After) ++ [Place]));
        _ -> place(Place)
    end.

-spec causes(Before :: [binary()], After :: [binary()]) -> Places :: [[binary()]].
causes(Before, After) ->
    Notes = lists:takewhile(fun(Line) -> match(Line, ": (error|warning): ") =:= nomatch end, After),
    Places = [match(Line, "^" ?PLACE ": note: in ") || Line <- Notes]
        ++ [match(Line, "^" ?PLACE ": +required from") || Line <- lists:sublist(Before, ?CONTEXT)],
    [Place || [File | _] = Place <- Places, filename:pathtype(File) =:= relative].

-spec place([binary()]) -> map().
place([File, Line, Column]) when Column =/= <<>> ->
    #{file => File, position => {binary_to_integer(Line), binary_to_integer(Column)}};
place([File, Line | _NoColumn]) ->
    #{file => File, position => binary_to_integer(Line)}.

-spec match(Line :: binary(), Pattern :: string()) -> [binary()] | nomatch.
match(Line, Pattern) ->
    case re:run(Line, Pattern, [{capture, all_but_first, binary}]) of
        {match, Groups} -> Groups;
        nomatch -> nomatch
    end.
