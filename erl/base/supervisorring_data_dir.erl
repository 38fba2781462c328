%% Where this node keeps its files.
%%
%% Without `data_dir' that is data/NAME, by the part of the node's name before the @, so that
%% several nodes can start from one folder. It is below the working directory or the root of the
%% release. Files of an earlier release directly in data/ count as this name's.
%%
%% Tests get a temporary directory. So does a node without a name whose directory another VM holds,
%% and it then saves nothing.
%%
%% A node does not start empty where its data seems to be close by, since only the user can tell
%% whether that is so. cnode/program/files/default_directory.h does the same for a C node, whose
%% directories have other names.
-module(supervisorring_data_dir).

-include_lib("kernel/include/file.hrl").

-export([check/0, path/0, origin/0, is_held/0, was_member/0, release/0]).
-export([of_serverring/0, of_original/2]).

-type origin() :: chosen | default | temporary | {held, Directory :: binary()}.

-spec check() -> ok | {error, {invalid_config, data_dir, term(), Expected :: binary()}}.
check() ->
    case [Dir || {Path, Why} <- [choose()], not has_files(Path), Dir <- close_by(Path, Why)] of
        [] ->
            ok;
        [Used | _] ->
            Text = unicode:characters_to_binary(
                     [Used, " if that has this node's data, or else a new directory"]),
            logger:error("supervisorring: the node would start empty; set data_dir to ~ts", [Text]),
            {error, {invalid_config, data_dir, supervisorring_settings:get(data_dir), Text}}
    end.

%% The user may have named the volume in which the default directory is.
close_by(Path, chosen) ->
    lists:filter(fun has_files/1, [filename:join(Path, node()), named(Path)])
        ++ of_former_name(Path);
close_by(_Path, default) ->
    [Dir || is_alive(), Dir <- last_used() ++ lists:flatmap(fun of_former_name/1, roots())];
close_by(_Path, _Temporary) ->
    [].

%% The path is absolute, and stays the same when the working directory changes.
-spec path() -> binary().
path() -> element(1, chosen()).

-spec origin() -> origin().
origin() -> element(2, chosen()).

-spec is_held() -> boolean().
is_held() -> is_tuple(origin()).

chosen() ->
    Key = {node(), setting()},
    case persistent_term:get(?MODULE, none) of
        {Key, Chosen} ->
            Chosen;
        _ ->
            {Path, Origin} = unless_held(choose()),
            tell(Path, Origin),
            persistent_term:put(?MODULE, {Key, {unicode:characters_to_binary(Path), Origin}}),
            chosen()
    end.

-spec choose() -> {file:filename(), origin()}.
choose() ->
    case {intended(setting()), supervisorring_environment:test_run(), is_alive()} of
        {default, none, _} -> default();
        %% A peer node that a test restarts finds its data again.
        {default, Run, true} -> {filename:join(temporary(Run), node()), temporary};
        {Dir, Run, IsNamed} when IsNamed; Run =:= none -> {filename:absname(Dir), chosen};
        {_Dir, _Run, false} -> {temporary(), temporary}
    end.

%% Mix tasks often run beside the project's server. A second node of the same name is an error.
unless_held({Path, _Origin} = Chosen) ->
    case not is_alive() andalso has_files(Path) andalso not is_unlocked(Path) of
        true -> {temporary(), {held, unicode:characters_to_binary(Path)}};
        false -> Chosen
    end.

%% A VM that halts leaves its directory behind, and a later one may have the same process id.
temporary() -> temporary(lists:concat([os:getpid(), "-", os:system_time()])).

temporary(Name) ->
    filename:absname(filename:join(os:getenv("TMPDIR", "/tmp"), "supervisorring-" ++ Name)).

tell(Path, chosen) ->
    Dir = intended(setting()),
    _ = [logger:warning("supervisorring: data_dir ~0tp is taken literally, because that directory "
                        "has data. To correct it, stop this node and rename the directory to ~ts",
                        [Dir, case Meant of "" -> named("data"); _ -> Meant end])
         || Meant <- [supervisorring_typed:path(Dir)], Meant =/= Dir],
    _ = [logger:warning("supervisorring: this node uses the data directory ~ts, and does not serve "
                        "its data in ~ts; set data_dir to choose that one", [Path, Former])
         || not has_files(Path), Former <- lists:sublist(own(), 1)],
    ok;
tell(Path, Origin) ->
    _ = [logger:info("supervisorring: this node starts with the empty data directory ~ts; set "
                     "data_dir to choose another", [Path])
         || is_alive(), Origin =/= temporary, not has_files(Path)],
    ok.

setting() ->
    case supervisorring_settings:get(data_dir) of
        undefined -> of_original(nano_ring, default);
        Own -> Own
    end.

%% Data under the literal spelling comes first.
intended(default) ->
    default;
intended(Setting) ->
    Literal = supervisorring_typed:literal(Setting),
    Path = supervisorring_typed:path(Setting),
    case {Path =:= Literal orelse has_files(Literal), Path} of
        {true, _} -> Literal;
        {false, ""} -> default;
        {false, _} -> Path
    end.

%% Tells whether this named node has been a member under its present name. It changes no file.
-spec was_member() -> boolean().
was_member() ->
    lists:member(node(), members(element(1, choose()))).

%% Called when the application has stopped.
-spec release() -> ok.
release() ->
    _ = case persistent_term:get(?MODULE, none) of
            {{nonode@nohost, _}, {Path, temporary}} -> file:del_dir_r(Path);
            {_, {Path, {held, _}}} -> file:del_dir_r(Path);
            _ -> ok
        end,
    _ = persistent_term:erase(?MODULE),
    ok.

%% The members of a GenServerring are kept beside the ring file, unless the library of that name was
%% configured.
-spec of_serverring() -> file:filename_all().
of_serverring() ->
    case of_original(gen_serverring, default) of
        default -> path();
        Dir -> Dir
    end.

%% The configuration of a legacy library shows only once an application of that name is loaded.
-spec of_original(nano_ring | gen_serverring, Default) -> file:filename_all() | Default.
of_original(Original, Default) ->
    _ = application:get_env(Original, data_dir) =:= undefined andalso
        application:load({application, Original, [{vsn, "0"}, {applications, [kernel, stdlib]}]}),
    application:get_env(Original, data_dir, Default).

default() ->
    {hd(own() ++ [named(root_for_new())]), default}.

roots() ->
    [filename:absname("data") | [filename:join(Root, "data") || Root <- env("RELEASE_ROOT")]].

%% Phoenix's bin/server changes into bin/, whereas the volume is mounted below the release's root.
root_for_new() ->
    {ok, Cwd} = file:get_cwd(),
    case [Root || Root <- env("RELEASE_ROOT"), is_inside(Cwd, inode(Root))] of
        [Root] -> filename:absname(filename:join(Root, "data"));
        [] -> filename:absname("data")
    end.

%% Inodes are compared, since the root may be named through a link.
is_inside(Dir, Root) ->
    case {inode(Dir), filename:dirname(Dir)} of
        {[_] = Root, _} -> true;
        {_, Dir} -> false;
        {_, Parent} -> is_inside(Parent, Root)
    end.

named(Root) -> filename:join(Root, hd(parts(node()))).

%% A node without a name has never had files directly in data/.
own() ->
    [Dir || Root <- roots(),
            Dir <- [filename:join(Root, node()), named(Root)
                    | [Root || is_alive(), not is_of_neighbour(Root)]],
            has_files(Dir)].

%% Release 0.9 has linked each node's directory, and followed that link except under Mix.
last_used() ->
    Homes = env("XDG_STATE_HOME") ++ [filename:join(Home, ".local/state") || Home <- env("HOME")],
    [Dir || not supervisorring_environment:is_mix(), Home <- lists:sublist(Homes, 1),
            {ok, Dir} <- [file:read_link(filename:join([Home, "supervisorring", node()]))],
            has_files(Dir)].

env(Name) -> [Value || [_ | _] = Value <- [os:getenv(Name)]].

%% Outside a release, another name on the same host is another node, as dev1 is for dev2. A
%% directory with an @ and another name belongs to a C node.
of_former_name(Root) ->
    Names = [Name || File <- filelib:wildcard("*/ring", Root), Name <- [filename:dirname(File)],
                     Name =/= "nonode",
                     not lists:member($@, Name) orelse
                         lists:prefix(hd(parts(node())) ++ "@", Name)],
    [Dir || [Only] <- [Names], Dir <- [filename:join(Root, Only)],
            env("RELEASE_ROOT") =/= [] orelse not has_this_host(members(Dir)), is_unlocked(Dir)].

%% OTP has no flock(2). macOS has no such command, and a node may have no port program.
is_unlocked(Dir) ->
    Command = case supervisorring_settings:get(program) of
                  false -> ["flock", "-n", filename:join(Dir, "lock"), "true"];
                  _ -> [supervisorring_config:program(), "unlocked", Dir]
              end,
    Words = [["'", string:replace(Word, "'", "'\\''", all), "' "] || Word <- Command],
    os:cmd(unicode:characters_to_list([Words, ">/dev/null 2>&1 && echo free"])) =:= "free\n".

%% Each version of a release may have its own link to one directory.
inode(Dir) ->
    [{Device, Inode}
     || {ok, #file_info{major_device = Device, inode = Inode}} <- [file:read_file_info(Dir)]].

has_files(Dir) ->
    filelib:wildcard("{ring,lock,children.db,*.ring}", Dir) =/= [].

%% A ring file that names nobody of this host may be this node's, from before its address changed.
is_of_neighbour(Dir) ->
    Members = members(Dir),
    not lists:member(node(), Members) andalso has_this_host(Members).

has_this_host(Members) ->
    lists:any(fun(Member) -> tl(parts(Member)) =:= tl(parts(node())) end, Members).

members(Dir) ->
    try
        {ok, Content} = file:read_file(filename:join(Dir, "ring")),
        lists:filter(fun is_atom/1, 'Elixir.LWWElemSet':to_list(binary_to_term(Content)))
    catch
        error:_ -> []
    end.

parts(Node) ->
    string:split(atom_to_list(Node), "@").
