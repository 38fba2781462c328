%% Keeps compile_commands.json in the application's folder, where clangd and editors look for it.
%%
%% A build does not need the file. So it is no error if the folder is read-only, and a file from
%% another tool stays as it is.
-module(supervisorring_compile_commands).

-export([write/1, delete/0]).

-define(NAME, "compile_commands.json").
%% Other tools do not begin with this key on the first line.
-define(START, "[{\"file\": \"").

-spec write([{Source :: binary(), supervisorring_command:t()}]) -> ok.
write(Commands) ->
    Json = iolist_to_binary(["[", lists:join(",\n ", lists:map(fun entry/1, Commands)), "]\n"]),
    _ = case file:read_file(?NAME) of
            {ok, Old} when Old =/= Json -> is_ours(Old) andalso file:write_file(?NAME, Json);
            {error, enoent} -> file:write_file(?NAME, Json);
            _ -> ok
        end,
    ok.

-spec delete() -> ok.
delete() ->
    case file:read_file(?NAME) of
        {ok, Json} -> _ = is_ours(Json) andalso file:delete(?NAME), ok;
        _ -> ok
    end.

-spec is_ours(binary()) -> boolean().
is_ours(Json) -> lists:prefix(?START, binary_to_list(Json)).

-spec entry({Source :: binary(), supervisorring_command:t()}) -> iolist().
entry({Source, Command}) ->
    {ok, Folder} = file:get_cwd(),
    Arguments = lists:map(fun quoted/1, Command ++ ["-c", Source]),
    ["{\"file\": ", quoted(Source), ",\n  \"directory\": ", quoted(Folder),
     ",\n  \"arguments\": [", lists:join(", ", Arguments), "]}"].

%% OTP has a JSON module only since release 27.
-spec quoted(file:filename_all()) -> iolist().
quoted(Text) -> [$", [escaped(Byte) || <<Byte>> <= supervisorring_command:bytes(Text)], $"].

-spec escaped(byte()) -> byte() | io_lib:chars().
escaped(Byte) when Byte < $\s; Byte =:= $"; Byte =:= $\\ -> io_lib:format("\\u~4.16.0b", [Byte]);
escaped(Byte) -> Byte.
