%% Where this node keeps its files.
%%
%% Without `data_dir' that is data/NAME, by the part of the node's name before the @, so that
%% several nodes can start from one folder. A directory that was used earlier comes first.
-module(supervisorring_data_dir).

-export([path/0, nameless/0, of_serverring/0, of_original/2]).

-define(SHARED, "./data").

%% A node without a name, as in `mix test', gets a new directory, which goes with the application.
-spec path() -> binary().
path() ->
    Dir = case is_alive() andalso supervisorring_settings:get(data_dir) of
              false -> nameless();
              undefined -> of_original(nano_ring, default());
              Own -> Own
          end,
    unicode:characters_to_binary(Dir).

-spec nameless() -> file:filename().
nameless() ->
    filename:join(os:getenv("TMPDIR", "/tmp"), "supervisorring-" ++ os:getpid()).

%% The members of a GenServerring are kept beside the ring file, unless the library of that name was
%% configured.
-spec of_serverring() -> file:filename_all().
of_serverring() ->
    of_original(gen_serverring, path()).

%% The configuration of a legacy library shows only once an application of that name is loaded.
-spec of_original(nano_ring | gen_serverring, file:filename_all()) -> file:filename_all().
of_original(Original, Default) ->
    _ = application:get_env(Original, data_dir) =:= undefined andalso
        application:load({application, Original, [{vsn, "0"}, {applications, [kernel, stdlib]}]}),
    application:get_env(Original, data_dir, Default).

-spec default() -> file:filename().
default() ->
    Own = filename:join(?SHARED, hd(parts(node()))),
    case [Dir || Dir <- [filename:join(?SHARED, atom_to_list(node())), Own], has_files(Dir)] of
        [Used | _] -> Used;
        [] ->
            case has_files(?SHARED) andalso not is_of_neighbour(?SHARED) of
                true -> ?SHARED;
                false -> Own
            end
    end.

has_files(Dir) ->
    filelib:wildcard("{ring,lock,children.db,*.ring}", Dir) =/= [].

%% A ring file that names nobody of this host may be this node's, from before its address changed.
is_of_neighbour(Dir) ->
    try
        {ok, Content} = file:read_file(filename:join(Dir, "ring")),
        Members = 'Elixir.LWWElemSet':to_list(binary_to_term(Content)),
        not lists:member(node(), Members) andalso
            lists:any(fun(Member) -> tl(parts(Member)) =:= tl(parts(node())) end, Members)
    catch
        error:_ -> false
    end.

parts(Node) ->
    string:split(atom_to_list(Node), "@").
