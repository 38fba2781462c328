%% Finds the modules of a legacy member: test/system/legacy, or the real libraries in LEGACY_EBINS.
-module(legacy_project).

-export([ebin/0, elixir_ebins/0, application/0, has/1]).

ebin() -> hd(paths()).

elixir_ebins() -> tl(paths()).

%% Returns the application to start, and the directories that replace our stand-in's modules.
application() ->
    case real_ebins() of
        [] ->
            skip_report:note("Our stand-in test/system/legacy ran in place of nano_ring and "
                             "supervisorring: LEGACY_EBINS is not set."),
            {legacy, []};
        Ebins ->
            [has(Module) orelse error({not_in_legacy_ebins, Module, Ebins})
             || Module <- ['Elixir.NanoRing', 'Elixir.Supervisorring.App']],
            {supervisorring, Ebins}
    end.

%% Returns whether a directory in LEGACY_EBINS has this module.
has(Module) ->
    lists:any(fun(Ebin) -> filelib:is_regular(filename:join(Ebin, Module) ++ ".beam") end,
              real_ebins()).

real_ebins() -> string:lexemes(os:getenv("LEGACY_EBINS", ""), ":").

%% run.sh compiles the project once for all suites, and then sets ELIXIR_LIB.
paths() ->
    Project = filename:join([ring_cluster:root(), "test/system/legacy"]),
    Ebin = filename:join(Project, "_build/prod/lib/legacy/ebin"),
    os:getenv("ELIXIR_LIB") =:= false andalso compile(Project, Ebin),
    [Ebin | [filename:join([filename:dirname(os:getenv("ELIXIR_LIB")), Application, "ebin"])
             || Application <- ["elixir", "logger"]]].

compile(Project, Ebin) ->
    Output = os:cmd("cd '" ++ Project ++ "' && MIX_ENV=prod mix compile 2>&1"),
    filelib:is_dir(Ebin) orelse error({legacy_not_built, Output}),
    os:putenv("ELIXIR_LIB", os:cmd("elixir -e 'IO.write(:code.lib_dir(:elixir))'")).
