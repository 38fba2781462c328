%% What the tasks of Mix share: the current project as supervisorring_compiler takes it.
-module(supervisorring_mix).

-export([project/1, prepare/0, restore_dependencies/0, diagnostic/1, tell/1]).

-import(supervisorring_elixir, [call/3]).

-spec project(Arguments :: [binary()]) -> supervisorring_compiler:project().
project(Arguments) ->
    Config = mix_project(config),
    App = proplists:get_value(app, Config),
    Objects = filename:join(mix_project(manifest_path), "supervisorring"),
    %% Mix compiles a dependency in `prod'.
    Purpose = case lists:member(call('Elixir.Mix', env, []), [dev, test]) of
                  true -> development;
                  false -> production
              end,
    #{app => App,
      options => proplists:get_value(supervisorring, Config, []),
      package => package(),
      priv => filename:join(mix_project(app_path), "priv"),
      objects => Objects,
      cache => cache(Purpose, App, Objects),
      purpose => Purpose,
      force => lists:member(<<"--force">>, Arguments),
      is_fetched => is_fetched(),
      repeats_warnings => repeats_warnings(Arguments),
      tell => fun tell/1}.

%% `mix test' takes the object files of `dev', so that an edit is compiled once.
-spec cache(supervisorring_compiler:purpose(), App :: atom(), Objects :: binary()) -> binary().
cache(Purpose, App, Objects) ->
    Build = mix_project(build_path),
    case {Purpose, filename:basename(Build)} of
        {development, <<"test">>} ->
            filename:join([filename:dirname(Build), "dev/lib", App, ".mix/supervisorring"]);
        _ ->
            Objects
    end.

%% Mix links the project's priv/ into the build only if the build has no such folder yet. Otherwise
%% it copies the files, and never deletes one. Those of a fetched dependency do not change.
-spec prepare() -> ok.
prepare() ->
    _ = case not is_fetched() andalso file:make_dir("priv") of
            ok -> mix_project(build_structure);
            _ -> mix_project(ensure_structure)
        end,
    ok.

%% Mix does not run the compilers of a dependency that it has fetched and compiled before.
-spec restore_dependencies() -> supervisorring_build:result().
restore_dependencies() ->
    Folder = filename:dirname(mix_project(app_path)),
    {ok, Names} = file:list_dir(Folder),
    Restore = fun(Name) ->
        supervisorring_compiler:restore(
            #{app => list_to_atom(Name), priv => filename:join([Folder, Name, "priv"]),
              objects => filename:join([Folder, Name, ".mix/supervisorring"])})
    end,
    supervisorring_build:attempt(fun() -> lists:foreach(Restore, Names), {noop, []} end).

%% Returns a %Mix.Task.Compiler.Diagnostic{}, which has `source' only in later releases of Elixir.
-spec diagnostic(supervisorring_diagnostics:t()) -> map().
diagnostic(#{file := none} = Diagnostic) ->
    diagnostic(Diagnostic#{file := <<"mix.exs">>});
diagnostic(#{file := File, message := Message} = Diagnostic) ->
    Path = call('Elixir.Path', expand, [File]),
    Fields = Diagnostic#{file := Path, source => Path, compiler_name => <<"supervisorring">>,
                         message := supervisorring_command:text(Message)},
    call('Elixir.Kernel', struct, ['Elixir.Mix.Task.Compiler.Diagnostic', Fields]).

%% The shell of Mix is silent under MIX_QUIET.
-spec tell(Line :: iodata()) -> term().
tell(Line) -> call(call('Elixir.Mix', shell, []), info, [supervisorring_command:text(Line)]).

%% Elixir's own compiler does that by default since 1.15.
-spec repeats_warnings(Arguments :: [binary()]) -> boolean().
repeats_warnings(Arguments) ->
    Has = fun(Flag) -> lists:member(Flag, Arguments) end,
    Version = call('Elixir.System', version, []),
    ByDefault = call('Elixir.Version', compare, [Version, <<"1.15.0">>]) =/= lt,
    Has(<<"--warnings-as-errors">>) orelse Has(<<"--all-warnings">>)
        orelse ByDefault andalso not Has(<<"--no-all-warnings">>).

-spec is_fetched() -> boolean().
is_fetched() ->
    Scm = proplists:get_value(build_scm, mix_project(config), 'Elixir.Mix.SCM.Path'),
    call(Scm, 'fetchable?', []).

-spec package() -> binary().
package() ->
    case mix_project(deps_paths) of
        #{supervisorring := Folder} -> Folder;
        #{} ->
            Why = <<"the compiler :supervisorring needs :supervisorring in this project's deps">>,
            call('Elixir.Mix', raise, [Why])
    end.

-spec mix_project(Function :: atom()) -> term().
mix_project(Function) -> call('Elixir.Mix.Project', Function, []).
