%% The compiler of C++ workers as a hook of rebar3. priv/rebar-hook starts a VM for it, in the
%% folder of the application.
-module(supervisorring_rebar).

-export([main/0]).

%% The VM's plain arguments are the package's folder, and perhaps `clean' or `--force'.
-spec main() -> no_return().
main() ->
    ok = io:setopts(standard_io, [{encoding, unicode}]),
    ok = io:setopts(standard_error, [{encoding, unicode}]),

    case run(filelib:wildcard("src/*.app.src"), init:get_plain_arguments()) of
        {error, _Diagnostics} -> halt(1);
        _ -> halt(0)
    end.

-spec run(AppFiles :: [file:filename()], [string()]) -> supervisorring_build:result() | ok.
run([AppFile], [Package | Arguments]) ->
    App = filename:basename(AppFile, ".app.src"),
    MixFolder = os:getenv("REBAR_BARE_COMPILER_OUTPUT_DIR"),
    Objects = case MixFolder of
                  false -> filename:join([build_folder(), "workers", App]);
                  _ -> filename:join(MixFolder, ".mix/supervisorring")
              end,
    {Purpose, Cache} =
        case MixFolder =:= false andalso is_own() andalso profiles() -- [default, test] =:= [] of
            true -> {development, [filename:dirname(build_folder()), "/default/workers/", App]};
            false -> {production, Objects}
        end,
    Project = #{app => list_to_atom(App), options => options(), priv => <<"priv">>,
                package => supervisorring_command:bytes(Package),
                objects => supervisorring_command:bytes(Objects),
                cache => supervisorring_command:bytes(Cache), purpose => Purpose,
                force => lists:member("--force", Arguments),
                is_fetched => MixFolder =/= false, repeats_warnings => false,
                tell => fun(Line) -> supervisorring_command:say(standard_io, Line) end},

    case lists:member("clean", Arguments) of
        true -> supervisorring_compiler:clean(Project);
        false -> supervisorring_compiler:compile(Project)
    end;
run(_AppFiles, _Arguments) ->
    Why = "the hook belongs in the rebar.config of the application, beside its src and c_src",
    {error, [supervisorring_build:complain(error, Why)]}.

%% rebar3 tells a hook neither its configuration nor its profiles. So this follows its rules: an
%% umbrella's configuration applies to its applications, and a dependency has the profile `prod'.
-spec options() -> [term()].
options() ->
    Root = root(),
    Top = filename:absname(os:getenv("REBAR_CONFIG", "rebar.config"), Root),
    Own = absolute("rebar.config"),
    case is_own() of
        false -> options([Own], [prod], Root);
        true -> options([Top | [Own || filename:dirname(Own) =/= Root]], profiles(), Root)
    end.

%% Tells whether the application belongs to the project, and is no dependency of it.
-spec is_own() -> boolean().
is_own() ->
    Foreign = [filename:dirname(build_folder()), os:getenv("REBAR_CHECKOUTS_DIR", "_checkouts")],
    is_inside(root()) andalso not lists:any(fun is_inside/1, Foreign).

-spec root() -> file:filename().
root() -> absolute(os:getenv("REBAR_ROOT_DIR", ".")).

-spec profiles() -> [atom()].
profiles() ->
    [list_to_atom(Each) || Each <- string:lexemes(filename:basename(build_folder()), "+")].

-spec options([file:filename()], Profiles :: [atom()], Root :: file:filename()) -> [term()].
options(Files, Profiles, Root) ->
    Configs = [config(File, Root) || File <- Files],
    OfProfiles = [proplists:get_value(Profile, proplists:get_value(profiles, Config, []), [])
                  || Profile <- Profiles, Config <- Configs],
    proplists:append_values(supervisorring, lists:append(Configs ++ OfProfiles)).

%% rebar3 runs each script in the project's root.
-spec config(file:filename(), Root :: file:filename()) -> [term()].
config(File, Root) ->
    Config = case file:consult(File) of
                 {ok, Terms} -> Terms;
                 {error, _OnlyAScript} -> []
             end,
    Script = File ++ ".script",

    {ok, Folder} = file:get_cwd(),
    ok = file:set_cwd(Root),
    Result = file:script(Script, [{'CONFIG', Config}, {'SCRIPT', Script}]),
    ok = file:set_cwd(Folder),

    case Result of
        {ok, Changed} ->
            lists:flatten([Changed]);
        {error, enoent} ->
            Config;
        {error, Reason} ->
            _ = supervisorring_build:complain(
                    warning, [supervisorring_command:bytes(Script), " sets no flags for C++, ",
                              "since it fails without the modules of rebar3: ",
                              unicode:characters_to_binary(file:format_error(Reason))]),
            Config
    end.

%% Its name has the profiles, as in `prod+test'.
-spec build_folder() -> file:filename().
build_folder() -> os:getenv("REBAR_BUILD_DIR", "_build/default").

-spec is_inside(file:filename()) -> boolean().
is_inside(Folder) -> lists:prefix(filename:split(absolute(Folder)), filename:split(absolute("."))).

%% rebar3's paths may end with a dot.
-spec absolute(file:filename()) -> file:filename().
absolute(Path) -> filename:join(filename:split(filename:absname(Path)) -- ["."]).
