%% Compiles an application's C and C++ sources into object files, for its workers and their tests.
-module(supervisorring_objects).

-export([compile/3, command/2, file/2, prerequisites/2]).

-type project() :: supervisorring_compiler:project().
-type tools() :: supervisorring_toolchain:t().

%% These headers change only with the system or the package, and are too many to read in each build.
-define(NOT_WATCHED,
        "^/usr/(include|bin|lib/gcc|lib/llvm[^/]*)/|/prebuilt/include/boost/|\\.sdk/usr/include/").

-spec compile(Sources :: [binary()], tools(), project()) -> supervisorring_build:result().
compile(Sources, Tools, Project) ->
    Preludes = supervisorring_prelude:prepare(Sources, Tools, Project),
    Compile = fun(Source) -> compile_one(Source, maps:get(Source, Preludes), Tools, Project) end,
    supervisorring_build:in_parallel(Compile, Sources).

%% A source may be outside of the application's folder.
-spec file(Source :: binary(), tools()) -> Object :: binary().
file(Source, Tools) ->
    Name = string:replace(Source, "../", "__/", all),
    iolist_to_binary([supervisorring_toolchain:folder(Tools), "/", Name, ".o"]).

%% Returns the files that the last compilation has read, except for those of its prelude.
-spec prerequisites(Source :: binary(), tools()) -> [binary()].
prerequisites(Source, Tools) -> supervisorring_toolchain:prerequisites(file(Source, Tools)).

-spec compile_one(binary(), supervisorring_prelude:t(), tools(), project()) ->
          supervisorring_build:result().
compile_one(Source, #{flags := Flags, version := Version}, Tools, #{tell := Tell} = Project) ->
    Object = file(Source, Tools),
    Command = command(Source, Tools) ++ Flags ++ ["-c", Source]
        ++ supervisorring_toolchain:output_flags(Object),

    Run = fun() ->
        _ = Tell(["Compiling ", Source]),
        %% A C file may belong to a NIF, or to a library that has its own build.
        Advice = ["; if the workers do not need it, list their files in the option sources"
                  || supervisorring_sources:is_c(Source)],
        Explain = fun(_Output) -> [Source, " does not compile", Advice] end,
        Output = supervisorring_build:run(Command, Explain),
        {[File || File <- prerequisites(Source, Tools), re:run(File, ?NOT_WATCHED) =:= nomatch],
         Output}
    end,
    Likely = fun() -> [Source | supervisorring_sources:files("c_src/**")] end,
    supervisorring_build:step(#{target => Object, record => <<Object/binary, ".inputs">>,
                                recipe => {Command, supervisorring_toolchain:stamp(Tools), Version},
                                likely_inputs => Likely, run => Run}, Project).

-spec command(Source :: binary(), tools()) -> supervisorring_command:t().
command(Source, Tools) ->
    case supervisorring_sources:is_c(Source) of
        true -> supervisorring_toolchain:c_command(Tools);
        false -> supervisorring_toolchain:compile_command(Tools)
    end.
