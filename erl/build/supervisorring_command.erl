%% Runs a program of the build, without a shell. File names and output are bytes here, since neither
%% has to be valid UTF-8.
-module(supervisorring_command).

-export([run/1, show/1, find/1, bytes/1, say/2]).

%% The program's path, and its arguments.
-type t() :: [file:filename_all(), ...].
-type reader() :: fun((Output :: binary(), More :: binary()) -> binary()).
-export_type([t/0]).

%% A shell's status for a program that it cannot start.
-define(NOT_STARTED, 127).

-spec run(t()) -> {Status :: non_neg_integer(), Output :: binary()}.
run(Command) -> run(Command, fun(Output, More) -> <<Output/binary, More/binary>> end).

%% Prints the output as it comes.
-spec show(t()) -> Status :: non_neg_integer().
show(Command) ->
    {Status, Error} = run(Command, fun(Output, More) -> say(standard_io, More), Output end),
    say(standard_error, Error),
    Status.

-spec run(t(), reader()) -> {non_neg_integer(), binary()}.
run([Program | Arguments], Read) ->
    Options = [{args, Arguments}, exit_status, stderr_to_stdout, binary],
    try open_port({spawn_executable, Program}, Options) of
        Port -> collect(Port, Read, <<>>)
    catch
        error:Reason ->
            {?NOT_STARTED, iolist_to_binary([bytes(Program), ": ", file:format_error(Reason)])}
    end.

-spec collect(port(), reader(), binary()) -> {non_neg_integer(), binary()}.
collect(Port, Read, Output) ->
    receive
        {Port, {data, More}} ->
            collect(Port, Read, Read(Output, More));
        {Port, {exit_status, Status}} ->
            %% The caller may be a user's process that traps exits.
            unlink(Port),
            receive {'EXIT', Port, _} -> ok after 0 -> ok end,
            {Status, Output}
    end.

-spec find(Name :: binary()) -> {true, Path :: binary()} | false.
find(Name) ->
    Path = case filename:basename(Name) of
               Name -> Name;
               _ -> filename:absname(Name)
           end,
    case os:find_executable(unicode:characters_to_list(Path, file:native_name_encoding())) of
        false -> false;
        Found -> {true, bytes(Found)}
    end.

-spec bytes(file:filename_all()) -> binary().
bytes(Name) when is_binary(Name) -> Name;
bytes(Name) -> unicode:characters_to_binary(Name, unicode, file:native_name_encoding()).

%% Prints whole lines, or nothing.
-spec say(standard_io | standard_error, iodata()) -> ok.
say(Device, Lines) ->
    Bytes = iolist_to_binary(Lines),
    Text = case unicode:characters_to_list(Bytes) of
               Valid when is_list(Valid) -> Valid;
               _ -> binary_to_list(Bytes)
           end,
    io:put_chars(Device, [[string:chomp(Text), "\n"] || Text =/= []]).
