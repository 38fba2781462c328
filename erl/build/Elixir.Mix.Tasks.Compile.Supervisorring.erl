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
%% It builds the `.cpp', `.cc', `.cxx' and `.c' files below `c_src/' into `priv/workers/APP.so'.
%% Exactly one of them has `SUPERVISORRING_WORKERS'. Each application of an umbrella, and each
%% dependency, can have its own library.
%%
%% The flags are `-O2 -g'. In `dev' and `test', C++ gets `-O0 -g' and a precompiled header instead,
%% and the two share their object files. Add `-O2' to `cxxflags' before you measure there.
%%
%% The option `sources' names the C and C++ files instead, for example to leave out a NIF. It is a
%% list of files, folders and wildcards, such as `["c_src/*.cpp", "c_src/miniz"]'.
%%
%% The options `cxxflags', `cflags' and `ldflags' are empty by default. Each is a list, or one
%% string as from `pkg-config'. They follow the flags of the variables `CPPFLAGS', `CXXFLAGS',
%% `CFLAGS' and `LDFLAGS'. C files also get the include paths, macros and sanitizers of the C++
%% flags. The variables `CXX' and `CC' name the compilers.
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
%% `:supervisorring_reload.workers/0'. After a change of the headers in `/usr/include', pass
%% `--force' to compile everything.
%%
%% Returns `:ok', `:noop' or `:error' with the diagnostics, which include the warnings of unchanged
%% files. With `--warnings-as-errors', any warning fails the build. It is a warning that there is no
%% source, unless you set `sources: []'.
-spec run(Arguments :: [binary()]) -> {ok | noop | error, Diagnostics :: [map()]}.
run(Arguments) ->
    %% `recompile' in an umbrella enables only the compilers that its root names.
    _ = supervisorring_elixir:call('Elixir.Mix.Task', reenable, [<<"compile.supervisorring">>]),
    supervisorring_mix:prepare(),

    Compile = fun() -> supervisorring_compiler:compile(supervisorring_mix:project(Arguments)) end,
    {Status, Diagnostics} =
        supervisorring_build:then(supervisorring_mix:restore_dependencies(), Compile),
    IsRefused = Diagnostics =/= [] andalso lists:member(<<"--warnings-as-errors">>, Arguments),
    {finish(Status, IsRefused), lists:map(fun supervisorring_mix:diagnostic/1, Diagnostics)}.

%% @doc Deletes what `run/1' has written, and returns `:ok'. `mix clean' calls it.
-spec clean() -> ok.
clean() -> supervisorring_compiler:clean(supervisorring_mix:project([])).

-spec finish(ok | noop | error, IsRefused :: boolean()) -> ok | noop | error.
finish(error, _IsRefused) ->
    error;
finish(_Status, true) ->
    _ = supervisorring_build:complain(error, "the warnings above fail --warnings-as-errors"),
    error;
finish(Status, false) ->
    %% An editor or another terminal may have built the library, so this also follows a `noop'.
    case supervisorring_reload:workers() of
        ok ->
            _ = supervisorring_mix:tell(
                    "Reloaded the C++ workers, which restart from their saved states"),
            ok;
        noop ->
            Status;
        {error, Why} ->
            _ = supervisorring_build:complain(error, ["the C++ workers are not reloaded: ", Why]),
            Status
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
