%% Where a member of a GenServerring remembers the members: `NAME.ring' in the data directory.
%%
%% The original has one file for all rings of a node, `ring'. The first ring that finds no file of
%% ours starts from that. It is left as it is, for the way back. A node without a name can have no
%% other members, and remembers nothing.
-module(supervisorring_ring_file).

-export([read/1, write/2, delete/1]).

%% The set of members, or `none'.
-spec read(Name :: atom()) -> Set :: term() | none.
read(Name) ->
    IsNew = filelib:wildcard("*.ring", dir()) =:= [],
    case is_alive() andalso file:read_file(file(Name)) of
        {ok, Bytes} -> decode(Bytes);
        {error, enoent} when IsNew -> read_original();
        _ -> none
    end.

read_original() ->
    Dir = supervisorring_data_dir:of_original(gen_serverring, "./data"),
    case file:read_file(filename:join(unicode:characters_to_list(Dir), "ring")) of
        {ok, Bytes} -> decode(Bytes);
        {error, _} -> none
    end.

decode(Bytes) ->
    try binary_to_term(Bytes)
    catch error:badarg -> none
    end.

%% Replaces the file, or leaves it as it was and says why.
-spec write(Name :: atom(), Set :: term()) -> ok.
write(Name, Set) ->
    File = file(Name),
    New = File ++ ".new",
    try
        _ = is_alive() andalso begin
            ok = filelib:ensure_dir(File),
            ok = file:write_file(New, term_to_binary(Set), [sync]),
            ok = file:rename(New, File)
        end,
        ok
    catch error:{badmatch, {error, Reason}} ->
        logger:warning("GenServerring ~tp: cannot write ~ts: ~ts",
                       [Name, File, file:format_error(Reason)])
    end.

-spec delete(Name :: atom()) -> ok.
delete(Name) ->
    _ = file:delete(file(Name)),
    ok.

file(Name) ->
    filename:join(dir(), uri_string:quote(atom_to_list(Name)) ++ ".ring").

dir() ->
    unicode:characters_to_list(supervisorring_data_dir:of_serverring()).
