%% Precompiles the large headers of an application's sources, in development.
%%
%% A source gets only those that it includes before it defines or tests any macro. So it means the
%% same as in production, which precompiles nothing.
-module(supervisorring_prelude).

-export([prepare/3]).

%% `flags' are for the compiler, and `version' changes with the precompiled files.
-type t() :: #{flags := [file:filename_all()], version := binary()}.
-export_type([t/0]).

%% Each set of them takes over 100 MB on the disk, so there are few.
-define(LARGE, "^\\h*#\\h*include\\h*<(gtest/gtest|supervisorring/(?:actor|durable|worker))\\.h>").
-define(INCLUDE_GUARD, "^\\h*#\\h*ifndef\\h+(\\w+)\\s+#\\h*define\\h+\\1\\h*\\r?$").
-define(OTHER_DIRECTIVE, "^\\h*#(?!\\h*(?:include|pragma\\h+once))").
-define(NONE, #{flags => [], version => <<>>}).

-spec prepare([binary()], supervisorring_toolchain:t(), supervisorring_compiler:project()) ->
          #{Source :: binary() => t()}.
prepare(Sources, _Tools, #{purpose := production}) ->
    maps:from_keys(Sources, ?NONE);
prepare(Sources, Tools, #{purpose := development}) ->
    Wanted = [{Source, large_headers(Source)} || Source <- Sources],
    Preludes = maps:from_list([{Headers, precompile(Headers, Tools)}
                               || Headers <- lists:usort([Each || {_, Each} <- Wanted])]),
    maps:from_list([{Source, maps:get(Headers, Preludes)} || {Source, Headers} <- Wanted]).

-spec large_headers(Source :: binary()) -> [binary()].
large_headers(Source) ->
    {Text, _Seen} = expand(Source, []),
    [Head | _] = re:split(Text, ?OTHER_DIRECTIVE, [multiline, {parts, 2}]),
    case re:run(Head, ?LARGE, [multiline, global, {capture, all_but_first, binary}]) of
        {match, Headers} -> lists:usort(lists:append(Headers));
        nomatch -> []
    end.

%% Puts the project's own headers in place of their #include, each only once.
-spec expand(File :: binary(), Seen) -> {iodata(), Seen} when Seen :: [binary()].
expand(File, Seen) ->
    case lists:member(filename:basename(File), Seen) orelse file:read_file(File) of
        true ->
            {[], Seen};
        {ok, Guarded} ->
            Text = re:replace(Guarded, ?INCLUDE_GUARD, "", [multiline]),
            Parts = re:split(Text, "^\\h*#\\h*include\\h*\"([^\"]+)\"", [multiline, group]),
            lists:mapfoldl(fun(Part, Known) -> expand_part(Part, File, Known) end,
                           [filename:basename(File) | Seen], Parts);
        %% A file that only the compiler finds may define a macro.
        {error, _} ->
            {"#define", Seen}
    end.

-spec expand_part([binary()], Includer :: binary(), Seen) -> {iodata(), Seen}
          when Seen :: [binary()].
expand_part([Text], _Includer, Seen) ->
    {Text, Seen};
expand_part([Text, Name], Includer, Seen) ->
    Places = [filename:join(Folder, Name) || Folder <- [filename:dirname(Includer), <<"c_src">>]],
    {Included, Known} = expand(hd(lists:filter(fun filelib:is_regular/1, Places) ++ [Name]), Seen),
    {[Text, Included, "\n"], Known}.

-spec precompile(Headers :: [binary()], supervisorring_toolchain:t()) -> t().
precompile([], _Tools) ->
    ?NONE;
precompile(Headers, Tools) ->
    Name = lists:join("_", lists:map(fun filename:basename/1, Headers)),
    Prelude = iolist_to_binary([supervisorring_toolchain:folder(Tools), "/", Name, ".h"]),
    Record = <<Prelude/binary, ".version">>,

    case filelib:is_regular(Record) andalso {file:read_file(Record), version(Prelude, Tools)} of
        {{ok, Version}, Version} -> included(Prelude, Version);
        _Outdated -> renew(Prelude, Record, Headers, Tools)
    end.

-spec renew(Prelude :: binary(), Record :: binary(), [binary()], supervisorring_toolchain:t()) ->
          t().
renew(Prelude, Record, Headers, Tools) ->
    case compile(Prelude, Headers, Tools) of
        true ->
            Version = version(Prelude, Tools),
            _ = file:write_file(Record, Version),
            included(Prelude, Version);
        %% The source then reports the error, with its own line.
        false ->
            _ = file:delete(Record),
            ?NONE
    end.

-spec included(Prelude :: binary(), Version :: binary()) -> t().
included(Prelude, Version) -> #{flags => ["-include", Prelude], version => Version}.

-spec compile(Prelude :: binary(), [binary()], supervisorring_toolchain:t()) -> boolean().
compile(Prelude, Headers, Tools) ->
    Text = [["#include <", Header, ".h>\n"] || Header <- Headers],
    supervisorring_toolchain:checked(filelib:ensure_dir(Prelude), Prelude),
    supervisorring_toolchain:checked(file:write_file(Prelude, Text), Prelude),

    Command = supervisorring_toolchain:compile_command(Tools) ++ ["-x", "c++-header", Prelude]
        ++ supervisorring_toolchain:output_flags(precompiled(Prelude)),
    {Status, _Output} = supervisorring_command:run(Command),
    Status =:= 0.

%% It goes by the times of all files, since clang refuses the result once one of them has changed.
-spec version(Prelude :: binary(), supervisorring_toolchain:t()) -> binary().
version(Prelude, Tools) ->
    Files = [precompiled(Prelude) | supervisorring_toolchain:prerequisites(precompiled(Prelude))],
    erlang:md5(term_to_binary({supervisorring_toolchain:stamp(Tools),
                               supervisorring_workers:stamps(Files)})).

%% g++ and clang both look for this name.
-spec precompiled(Prelude :: binary()) -> binary().
precompiled(Prelude) -> <<Prelude/binary, ".gch">>.
