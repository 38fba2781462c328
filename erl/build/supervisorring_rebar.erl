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
        {error, Why} ->
            supervisorring_command:say(standard_error, ["supervisorring: ", Why]),
            halt(1);
        _ ->
            halt(0)
    end.

-spec run(AppFiles :: [file:filename()], [string()]) -> supervisorring_compiler:result().
run([AppFile], [Package | Arguments]) ->
    App = filename:basename(AppFile, ".app.src"),
    Objects = filename:join([os:getenv("REBAR_BUILD_DIR", "_build/default"), "workers", App]),
    Project = #{app => list_to_atom(App), options => options(), priv => <<"priv">>,
                package => supervisorring_command:bytes(Package),
                objects => supervisorring_command:bytes(Objects),
                force => lists:member("--force", Arguments)},

    case lists:member("clean", Arguments) of
        true -> supervisorring_compiler:clean(Project);
        false -> supervisorring_compiler:compile(Project)
    end;
run(_AppFiles, _Arguments) ->
    {error, "the hook belongs in the rebar.config of the application, beside its src and c_src"}.

-spec options() -> term().
options() ->
    case file:consult("rebar.config") of
        {ok, Config} -> proplists:get_value(supervisorring, Config, []);
        {error, _OnlyAScript} -> []
    end.
