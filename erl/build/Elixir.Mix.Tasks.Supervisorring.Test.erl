%% @doc Runs the project's GoogleTest files, in which a `TestWorker' runs a C++ class.
%%
%% `mix supervisorring.test' builds and runs each `_test.cpp', `_test.cc' and `_test.cxx' file below
%% `test/'. It needs GoogleTest, which is `libgtest-dev' and `libgmock-dev' on Debian.
%%
%% Each file is a program of its own, and needs no `main'. It is compiled with the workers' flags,
%% and linked with those of their sources that it does not include.
-module('Elixir.Mix.Tasks.Supervisorring.Test').

-export([run/1, '__info__'/1]).

-shortdoc([<<"Runs the GoogleTest files of the C++ workers">>]).
-recursive(true).

%% @doc Returns `:ok' if all tests pass, and raises otherwise. The arguments are files or folders to
%% run instead of all tests, and flags of GoogleTest such as `--gtest_filter=Seats.*'.
-spec run(Arguments :: [binary()]) -> ok.
run(Arguments) ->
    IsFlag = fun(Argument) -> string:prefix(Argument, "-") =/= nomatch end,
    {Flags, Paths} = lists:partition(IsFlag, Arguments),
    case supervisorring_build:attempt(fun() -> test(tests(Paths), Flags) end) of
        {error, _} -> supervisorring_elixir:call('Elixir.Mix', raise, [<<"The C++ tests failed">>]);
        {_, _} -> ok
    end.

-spec tests(Paths :: [binary()]) -> [binary()].
tests([]) ->
    supervisorring_sources:files("test/**/*_test.{cpp,cc,cxx}");
tests(Paths) ->
    Patterns = lists:map(fun unicode:characters_to_list/1, Paths),
    supervisorring_sources:matching(Patterns, "the command").

%% The package has no library to link the tests with, so each becomes a shared object that runs
%% inside ringnode, which exports TestWorker. `Flags' are for GoogleTest. The status is `error' if a
%% test does not build or fails.
-spec test(Tests :: [binary()], Flags :: [binary()]) -> supervisorring_build:result().
test([], _Flags) ->
    %% Some applications of an umbrella have no C++.
    case supervisorring_elixir:call('Elixir.Mix.Task', 'recursing?', []) of
        true -> {noop, []};
        false -> supervisorring_toolchain:fail("there is no file test/**/*_test.cpp")
    end;
test(Tests, Flags) ->
    #{package := Package, options := Options} = Project = supervisorring_mix:project([]),
    Tools = supervisorring_toolchain:new(Project),
    Entry = <<Package/binary, "/scripts/test-entry.c">>,
    Sources = [Entry | supervisorring_sources:select(Options)],

    supervisorring_build:then(supervisorring_objects:compile(Tests, Tools, Project), fun() ->
        Linked = [{Test, not_included(Sources, Test, Tools)} || Test <- Tests],
        Needed = lists:usort(lists:append([Others || {_Test, Others} <- Linked])),
        supervisorring_build:then(supervisorring_objects:compile(Needed, Tools, Project), fun() ->
            supervisorring_load_check:provide_program(Package),
            run_all([link(Test, Others, Tools) || {Test, Others} <- Linked], Flags, Tools)
        end)
    end).

%% A test may include a source for the class in it. That is also why each test has its own library.
-spec not_included(Sources :: [binary()], Test :: binary(), supervisorring_toolchain:t()) ->
          [binary()].
not_included(Sources, Test, Tools) ->
    Stamps = supervisorring_workers:stamps(supervisorring_objects:prerequisites(Test, Tools)),
    [Each || Each <- Sources, supervisorring_workers:stamps([Each]) -- Stamps =/= []].

-spec link(Test :: binary(), Others :: [binary()], supervisorring_toolchain:t()) ->
          Library :: binary().
link(Test, Others, Tools) ->
    Objects = [supervisorring_objects:file(Source, Tools) || Source <- [Test | Others]],
    Mocks = ["-lgmock" || File <- supervisorring_objects:prerequisites(Test, Tools),
                          filename:basename(File) =:= <<"gmock.h">>],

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

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
