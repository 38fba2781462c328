%% Where this node keeps its files.
%%
%% Without `data_dir' that is data/NAME, by the part of the node's name before the @, so that
%% several nodes can start from one folder. An existing directory comes first, in this order:
%%
%%   1. this name's, below the working directory or the root of the release;
%%   2. the one that this node used last, to which a link in the user's state directory leads;
%%   3. the only one in data/, if the node has been renamed.
%%
%% cnode/program/files/default_directory.h does the same for a C node, whose directories have other
%% names.
%%
%% Files of an earlier release directly in data/ count as this name's. The directory of a former
%% name is renamed. Outside a release it has to be from another host, and a C node takes only one
%% with its NAME. A new directory inside a release goes below the release's root.
%%
%% A node whose `data_dir' has no files yet warns if one of the first two has data. A named release
%% also keeps the link for a configured directory, so it notices when that setting is lost or
%% changed. A node with a temporary directory and the embedded store warns that it keeps nothing,
%% except under `mix test'.
-module(supervisorring_data_dir).

-include_lib("kernel/include/file.hrl").

-export([path/0, was_member/0, release/0, of_serverring/0, of_original/2]).

%% The path is absolute, and stays the same when the working directory changes. A node without a
%% name gets a temporary directory, unless it is a release with `data_dir'.
-spec path() -> binary().
path() ->
    Key = {node(), setting()},
    case persistent_term:get(?MODULE, none) of
        {Key, _Configured, Path} ->
            Path;
        _ ->
            Configured = configured(),
            Path = unicode:characters_to_binary(choose(Configured)),
            persistent_term:put(?MODULE, {Key, Configured, Path}),
            Path
    end.

configured() ->
    case {is_alive(), intended(setting())} of
        {true, Dir} -> Dir;
        {false, default} -> temporary;
        {false, Dir} -> case is_release() of true -> Dir; false -> temporary end
    end.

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

%% `bin/app eval' may run beside the node that owns the directory.
is_release() ->
    not is_mix() andalso env("RELEASE_COMMAND") =/= ["eval"] andalso
        (env("RELEASE_ROOT") =/= [] orelse code:get_mode() =:= embedded).

%% A VM that halts leaves its directory behind, and a later one may have the same process id.
choose(temporary) ->
    _ = [logger:warning("supervisorring: this node has no name, so it keeps no data when it "
                        "stops. To keep it, start the node with --name or --sname, or as a release "
                        "with data_dir")
         || supervisorring_settings:get(store) =:= "embedded", mix_env() =/= test],
    Name = lists:concat(["supervisorring-", os:getpid(), "-", os:system_time()]),
    filename:absname(filename:join(os:getenv("TMPDIR", "/tmp"), Name));
choose(default) ->
    default();
choose(Dir) ->
    _ = [logger:warning("supervisorring: data_dir ~0tp is taken literally, because that directory "
                        "has data. To correct it, stop this node and rename the directory to ~ts",
                        [Dir, case Path of "" -> named("data"); _ -> Path end])
         || Path <- [supervisorring_typed:path(Dir)], Path =/= Dir],
    Absolute = filename:absname(Dir),
    warn_of_others(Absolute, [Former || not has_files(Dir), Former <- last_used() ++ own()]),
    case is_alive() andalso is_release() of
        true -> remember(Absolute);
        false -> Absolute
    end.

warn_of_others(_Dir, []) ->
    ok;
warn_of_others(Dir, [Former | _]) ->
    logger:warning("supervisorring: this node uses the data directory ~ts, and does not serve its "
                   "data in ~ts; set data_dir to choose that one", [Dir, Former]).

%% Tells whether this named node has been a member under its present name. It changes no file.
-spec was_member() -> boolean().
was_member() ->
    Dirs = case configured() of default -> own() ++ last_used(); Dir -> [Dir] end,
    lists:member(node(), lists:flatmap(fun members/1, Dirs)).

%% Called when the application has stopped.
-spec release() -> ok.
release() ->
    _ = [file:del_dir_r(Path) || {_, temporary, Path} <- [persistent_term:get(?MODULE, none)]],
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

-spec default() -> file:filename().
default() ->
    case own() of
        [Own | _] ->
            warn_of_others(Own, [Last || Last <- last_used(), inode(Last) =/= inode(Own)]),
            remember(Own);
        [] ->
            remember(other(last_used(), lists:flatmap(fun of_former_name/1, roots())))
    end.

remember(Dir) ->
    _ = [{filelib:ensure_dir(Link), file:delete(Link), file:make_symlink(Dir, Link)}
         || Link <- links(), file:read_link(Link) =/= {ok, Dir}],
    Dir.

other([Last], _OfFormerName) ->
    log(warning, "uses ~ts, where it last kept its data", Last),
    Last;
other([], [Former | _]) ->
    log(warning, "takes over ~ts, the data directory of a former node name", Former),
    Own = named(filename:dirname(Former)),
    case file:rename(Former, Own) of
        ok -> Own;
        {error, _IsAMountPoint} -> Former
    end;
other([], []) ->
    New = named(root_for_new()),
    log(case lists:member(mix_env(), [dev, test]) of true -> info; false -> warning end,
        "starts with the empty data directory ~ts", New),
    New.

log(Level, What, Dir) ->
    logger:log(Level, "supervisorring: this node " ++ What ++ "; set data_dir to choose another",
               [Dir]).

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

own() ->
    [Dir || Root <- roots(),
            Dir <- [filename:join(Root, node()), named(Root) | [Root || not is_of_neighbour(Root)]],
            has_files(Dir)].

last_used() ->
    [Dir || Link <- links(), {ok, Dir} <- [file:read_link(Link)], has_files(Dir)].

%% Mix always runs in the project's folder, and two projects may use one node name.
links() ->
    Homes = env("XDG_STATE_HOME") ++ [filename:join(Home, ".local/state") || Home <- env("HOME")],
    [filename:join([Home, "supervisorring", node()])
     || not is_mix(), Home <- lists:sublist(Homes, 1)].

is_mix() -> whereis('Elixir.Mix.ProjectStack') =/= undefined.

mix_env() ->
    case is_mix() of
        true -> supervisorring_elixir:call('Elixir.Mix', env, []);
        false -> none
    end.

env(Name) -> [Value || [_ | _] = Value <- [os:getenv(Name)]].

%% Outside a release, another name on the same host is another node, as dev1 is for dev2. A
%% directory with an @ and another name belongs to a C node.
of_former_name(Root) ->
    Names = [Name || File <- filelib:wildcard("*/ring", Root), Name <- [filename:dirname(File)],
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
