%% Runs a program of the build, without a shell. File names and output are bytes here, since neither
%% has to be valid UTF-8.
-module(supervisorring_command).

-export([run/1, run/2, show/1, attach/1, find/1, bytes/1, text/1, say/2]).

%% The program's path, and its arguments.
-type t() :: [file:filename_all(), ...].
-type reader() :: fun((Output :: binary(), More :: binary()) -> binary()).
-export_type([t/0]).

%% A shell's status for a program that it cannot start.
-define(NOT_STARTED, 127).

%% The output is in English, since the build reads it.
-spec run(t()) -> {Status :: non_neg_integer(), Output :: binary()}.
run(Command) -> run(Command, [{"LANGUAGE", "en"}]).

-spec run(t(), Environment :: [{string(), string()}]) -> {non_neg_integer(), binary()}.
run(Command, Environment) ->
    Append = fun(Output, More) -> <<Output/binary, More/binary>> end,
    run(Command, [{env, Environment}, stderr_to_stdout], Append).

%% Prints the output as it comes.
-spec show(t()) -> Status :: non_neg_integer().
show(Command) ->
    Print = fun(Output, More) -> say(standard_error, More), Output end,
    {Status, Error} = run(Command, [stderr_to_stdout], Print),
    say(standard_error, Error),
    Status.

%% Gives the program this VM's terminal. Ctrl-C does not reach it there, so a shell kills it when
%% the VM's pipe closes.
-spec attach(t()) -> Status :: non_neg_integer().
attach(Command) ->
    Script = "\"$@\" 3<&- 4>&- & program=$!; { read -r _ <&3; kill -9 $program; } 4>&- & "
             "wait $program; status=$?; kill $! 2>/dev/null; exit $status",
    Ignore = fun(Output, _More) -> Output end,
    {Status, _} = run(["/bin/sh", "-c", Script, "sh" | Command], [nouse_stdio], Ignore),
    Status.

-spec run(t(), PortOptions :: [term()], reader()) -> {non_neg_integer(), binary()}.
run([Program | Arguments], PortOptions, Read) ->
    Options = [{args, Arguments}, exit_status, binary | PortOptions],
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

%% A compiler quotes sources in any encoding, and `~ts' takes any bytes.
-spec text(iodata()) -> unicode:unicode_binary().
text(Data) -> unicode:characters_to_binary(io_lib:format("~ts", [iolist_to_binary(Data)])).

%% Prints whole lines, or nothing.
-spec say(standard_io | standard_error, iodata()) -> ok.
say(Device, Lines) ->
    case text(Lines) of
        <<>> -> ok;
        Text -> io:put_chars(Device, [string:chomp(Text), "\n"])
    end.
