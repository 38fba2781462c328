%% Compiles an application's C and C++ sources into object files, for its workers and their tests.
-module(supervisorring_objects).

-export([build/2, compile/3, file/2, prerequisites/2]).

-type project() :: supervisorring_compiler:project().
-type tools() :: supervisorring_toolchain:t().

%% These headers change only with the system or the package, and are too many to read in each build.
-define(NOT_WATCHED,
        "^/usr/(include|bin|lib/gcc|lib/llvm[^/]*)/|/prebuilt/include/boost/|\\.sdk/usr/include/").

%% Compiles the application's sources, and passes them to the next stage.
-spec build(project(), Next :: fun(([binary()], tools()) -> supervisorring_build:result())) ->
          supervisorring_build:result().
build(#{package := Package, options := Options, objects := Objects} = Project, Next) ->
    Sources = supervisorring_sources:select(Options),
    Tools = supervisorring_toolchain:new(Package, Options),
    Commands = [{Source, command(Source, Tools)} || Source <- Sources],
    supervisorring_compile_commands:write(Commands),
    _ = maps:get(force, Project) andalso file:del_dir_r(Objects),

    supervisorring_build:then(compile(Sources, Tools, Project), fun() -> Next(Sources, Tools) end).

-spec compile(Sources :: [binary()], tools(), project()) -> supervisorring_build:result().
compile(Sources, Tools, Project) ->
    Compile = fun(Source) -> compile_one(Source, Tools, Project) end,
    supervisorring_build:in_parallel(Compile, Sources).

%% A source may be outside of the application's folder.
-spec file(Source :: binary(), project()) -> Object :: binary().
file(Source, #{objects := Objects}) ->
    iolist_to_binary([Objects, "/", string:replace(Source, "../", "__/", all), ".o"]).

%% Returns the files that the last compilation has read. They are in a rule for make, in which a
%% backslash protects a blank or a # in a name.
-spec prerequisites(Source :: binary(), project()) -> [binary()].
prerequisites(Source, Project) ->
    {ok, Text} = file:read_file(rule(Source, Project)),
    [_Target | Names] = re:split(Text, "(?:\\\\\n|(?<!\\\\)[ \n])+", [trim]),
    [re:replace(Name, "\\\\(?=[ #])|\\$(?=\\$)", "", [global, {return, binary}]) || Name <- Names].

-spec compile_one(binary(), tools(), project()) -> supervisorring_build:result().
compile_one(Source, Tools, #{tell := Tell} = Project) ->
    Object = file(Source, Project),
    Command = command(Source, Tools)
        ++ ["-MD", "-MT", "object", "-MF", rule(Source, Project), "-c", Source, "-o", Object],

    Run = fun() ->
        _ = Tell(["Compiling ", Source]),
        %% A C file may belong to a NIF, or to a library that has its own build.
        Advice = ["; if the workers do not need it, list their files in the option sources"
                  || supervisorring_sources:is_c(Source)],
        Explain = fun(_Output) -> [Source, " does not compile", Advice] end,
        Output = supervisorring_build:run(Command, Explain),
        {[File || File <- prerequisites(Source, Project), re:run(File, ?NOT_WATCHED) =:= nomatch],
         Output}
    end,
    Likely = fun() -> [Source | supervisorring_sources:files("c_src/**")] end,
    supervisorring_build:step(#{target => Object, record => <<Object/binary, ".inputs">>,
                                recipe => {Command, supervisorring_toolchain:stamp(Tools)},
                                likely_inputs => Likely, run => Run}, Project).

-spec command(Source :: binary(), tools()) -> supervisorring_command:t().
command(Source, Tools) ->
    case supervisorring_sources:is_c(Source) of
        true -> supervisorring_toolchain:c_command(Tools);
        false -> supervisorring_toolchain:compile_command(Tools)
    end.

-spec rule(Source :: binary(), project()) -> binary().
rule(Source, Project) -> <<(file(Source, Project))/binary, ".d">>.
