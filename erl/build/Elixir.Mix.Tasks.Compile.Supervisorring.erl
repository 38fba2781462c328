%% @doc Compiles the C++ workers in `c_src/', and has a running member load them.
%%
%% Add the compiler and its options to the list that `project/0' returns in `mix.exs':
%% ```
%% [
%%   app: :my_app,
%%   compilers: [:supervisorring | Mix.compilers()],
%%   supervisorring: [cxxflags: ["-Wall"], ldflags: ["-lz"]]
%% ]
%% '''
%% It builds the `.cpp', `.cc' and `.cxx' files below `c_src/' into `priv/workers/APP.so', with
%% `-O2 -g'. Exactly one of them has `SUPERVISORRING_WORKERS'. Each application of an umbrella, and
%% each dependency, can have its own library.
%%
%% The options `cxxflags' and `ldflags' are empty by default. Each is a list, or one string as from
%% `pkg-config'. They follow the flags of the variables `CPPFLAGS', `CXXFLAGS' and `LDFLAGS'. The
%% variable `CXX' names the compiler.
%%
%% The build loads the library once, so `SUPERVISORRING_WORKERS' also runs on the build machine,
%% unless the flags have `-fsanitize'. A library that does not compile or load fails the build, and
%% leaves the last one in place.
%%
%% Have git ignore `/priv/workers/', and `/compile_commands.json', which is written for clangd.
-module('Elixir.Mix.Tasks.Compile.Supervisorring').

-export([run/1, clean/0, '__info__'/1]).

%% In an umbrella, Mix runs it in each application.
-recursive(true).

%% @doc Compiles what has changed, and reloads the workers of this node with
%% `:supervisorring_reload.workers/0'. After a change of system headers, pass `--force' to compile
%% everything.
%%
%% Returns `{:ok, []}', or `{:noop, []}' if nothing has changed. After a failure it prints the
%% cause, and returns `{:error, []}'.
-spec run(Arguments :: [binary()]) -> {ok | noop | error, Diagnostics :: []}.
run(Arguments) ->
    %% `recompile' in an umbrella enables only the compilers that its root names.
    _ = supervisorring_elixir:call('Elixir.Mix.Task', reenable, [<<"compile.supervisorring">>]),
    _ = mix_project(ensure_structure),

    case supervisorring_compiler:compile(project(lists:member(<<"--force">>, Arguments))) of
        {error, Why} -> complain(Why), {error, []};
        Status -> {reload(Status), []}
    end.

%% @doc Deletes what `run/1' has written, and returns `:ok'. `mix clean' calls it.
-spec clean() -> ok.
clean() -> supervisorring_compiler:clean(project(false)).

%% An editor or another terminal may have built the library, so this also follows a `noop'.
-spec reload(ok | noop) -> ok | noop.
reload(Status) ->
    case supervisorring_reload:workers() of
        ok ->
            io:put_chars("Reloaded the C++ workers, which restart from their saved states\n");
        noop ->
            Status;
        {error, Why} ->
            complain(["the C++ workers are not reloaded: ", Why]),
            Status
    end.

-spec complain(iodata()) -> ok.
complain(Why) -> supervisorring_command:say(standard_error, ["supervisorring: ", Why]).

-spec project(Force :: boolean()) -> supervisorring_compiler:project().
project(Force) ->
    Config = mix_project(config),
    #{app => proplists:get_value(app, Config),
      options => proplists:get_value(supervisorring, Config, []),
      package => package(),
      priv => filename:join(mix_project(app_path), "priv"),
      objects => filename:join(mix_project(manifest_path), "supervisorring"),
      force => Force}.

-spec package() -> binary().
package() ->
    case mix_project(deps_paths) of
        #{supervisorring := Folder} -> Folder;
        #{} ->
            Why = <<"the compiler :supervisorring needs :supervisorring in this project's deps">>,
            supervisorring_elixir:call('Elixir.Mix', raise, [Why])
    end.

-spec mix_project(Function :: atom()) -> term().
mix_project(Function) -> supervisorring_elixir:call('Elixir.Mix.Project', Function, []).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
