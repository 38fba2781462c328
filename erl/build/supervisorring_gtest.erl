%% Builds and runs an application's GoogleTest files. The package has no library to link them with,
%% so each becomes a shared object that runs inside ringnode, which exports TestWorker.
-module(supervisorring_gtest).

-export([run/3]).

-type project() :: supervisorring_compiler:project().

%% `Flags' are for GoogleTest. The status is `error' if a test does not build or fails.
-spec run(Tests :: [binary()], Flags :: [binary()], project()) -> supervisorring_build:result().
run(Tests, Flags, #{package := Package} = Project) ->
    Entry = <<Package/binary, "/scripts/test-entry.c">>,
    supervisorring_objects:build(Project, fun(Sources, Tools) ->
        Compiled = supervisorring_objects:compile(Tests ++ [Entry], Tools, Project),
        supervisorring_build:then(Compiled, fun() ->
            supervisorring_load_check:provide_program(Package),
            Libraries = [link(Test, [Entry | Sources], Tools, Project) || Test <- Tests],
            run_all(Libraries, Flags, Tools)
        end)
    end).

%% A test may include a source for the class in it. That is also why each test has its own library.
-spec link(Test :: binary(), Sources :: [binary()], supervisorring_toolchain:t(), project()) ->
          Library :: binary().
link(Test, Sources, Tools, Project) ->
    Included = supervisorring_objects:prerequisites(Test, Project),
    Stamps = supervisorring_workers:stamps(Included),
    Others = [Each || Each <- Sources, supervisorring_workers:stamps([Each]) -- Stamps =/= []],
    Objects = [supervisorring_objects:file(Source, Project) || Source <- [Test | Others]],
    Mocks = ["-lgmock" || File <- Included, filename:basename(File) =:= <<"gmock.h">>],

    Library = <<(filename:rootname(hd(Objects)))/binary, ".so">>,
    Command = supervisorring_toolchain:link_command(Tools, Objects)
        ++ Mocks ++ ["-lgtest_main", "-lgtest", "-o", Library],
    _ = supervisorring_build:run(Command, fun(_Output) -> [Test, " does not link"] end),
    Library.

-spec run_all(Libraries :: [binary()], Flags :: [binary()], supervisorring_toolchain:t()) ->
          supervisorring_build:result().
run_all(Libraries, Flags, Tools) ->
    Runtime = supervisorring_toolchain:sanitizer_runtime(Tools),
    Variables = [Name ++ "=" ++ Value
                 || {Name, Value} <- supervisorring_workers:sanitizer_environment(Runtime)],
    Program = supervisorring_load_check:program(),
    Commands = [["env" | Variables] ++ [Program, "gtest", "--workers", Library, "--" | Flags]
                || Library <- Libraries],

    case [Command || Command <- Commands, supervisorring_command:attach(Command) =/= 0] of
        [] -> {ok, []};
        Failed -> {error, lists:map(fun complain/1, Failed)}
    end.

%% The command is there for a debugger.
-spec complain(supervisorring_command:t()) -> supervisorring_diagnostics:t().
complain(["env" | Command]) ->
    Words = lists:join(" ", lists:map(fun supervisorring_command:bytes/1, Command)),
    supervisorring_build:complain(error, ["these tests have failed: ", Words]).
