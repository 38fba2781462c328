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

%% Some applications of an umbrella have no C++.
-spec test(Tests :: [binary()], Flags :: [binary()]) -> supervisorring_build:result().
test([], _Flags) ->
    case supervisorring_elixir:call('Elixir.Mix.Task', 'recursing?', []) of
        true -> {noop, []};
        false -> supervisorring_toolchain:fail("there is no file test/**/*_test.cpp")
    end;
test(Tests, Flags) ->
    supervisorring_gtest:run(Tests, Flags, supervisorring_mix:project([])).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
