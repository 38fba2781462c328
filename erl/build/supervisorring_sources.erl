%% Finds the C and C++ files of an application, in whose folder it runs.
-module(supervisorring_sources).

-export([select/1, matching/2, files/1, is_c/1]).

-import(supervisorring_toolchain, [fail/1]).

-define(CPP, [<<".cpp">>, <<".cc">>, <<".cxx">>]).
-define(C, <<".c">>).

-spec select(Options :: term()) -> Sources :: [binary()].
select(Options) ->
    case [Value || is_list(Options), {sources, Value} <- Options] of
        [] -> sources("c_src");
        Values -> matching(patterns(lists:last(Values)), "the option sources")
    end.

%% Each pattern is a file, a folder or a wildcard, and must match a source.
-spec matching([string()], Origin :: string()) -> [binary()].
matching(Patterns, Origin) ->
    Match = fun(Pattern) ->
        case sources(Pattern) of
            [] -> fail([Origin, " has ", supervisorring_command:bytes(Pattern),
                        ", which matches no C or C++ source"]);
            Sources -> Sources
        end
    end,
    lists:usort(lists:flatmap(Match, Patterns)).

%% Editors and macOS leave hidden files with the extension of the original.
-spec files(Pattern :: string()) -> [binary()].
files(Pattern) ->
    [supervisorring_command:bytes(File)
     || File <- filelib:wildcard(Pattern),
        not lists:any(fun(Name) -> hd(Name) =:= $. end,
                      filename:split(File) -- filename:split(Pattern))].

-spec is_c(Source :: binary()) -> boolean().
is_c(Source) -> filename:extension(Source) =:= ?C.

-spec sources(Pattern :: string()) -> [binary()].
sources(Pattern) ->
    [File || File <- files(Pattern) ++ files(filename:join(Pattern, "**/*")),
             lists:member(filename:extension(File), [?C | ?CPP])].

-spec patterns(term()) -> [string()].
patterns(Value) when is_binary(Value); is_integer(hd(Value)) ->
    patterns([Value]);
patterns(Values) ->
    try [[_ | _] = unicode:characters_to_list(Value) || Value <- Values]
    catch error:_ ->
        fail(io_lib:format("the option sources takes a list of strings, and is ~0p", [Values]))
    end.
