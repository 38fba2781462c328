%% Has a ringnode of its own load libraries of workers, before a member depends on them. A member
%% whose worker process cannot start runs no C++ child.
-module(supervisorring_load_check).

-export([check/2, check_built/3, stamp/0, provide_program/1, program/0]).

%% `Warnings' names the classes that are registered twice.
-spec check(Program :: file:filename_all(), Libraries :: [file:filename_all()]) ->
          {ok, Warnings :: iodata()} | {error, Why :: iodata()}.
check(_Program, []) ->
    {ok, []};
check(Program, Libraries) ->
    Environment = supervisorring_workers:environment(Libraries),
    case supervisorring_command:run([Program, "workers", "--" | Libraries], Environment) of
        {0, Output} ->
            Lines = binary:split(Output, <<"\n">>, [global]),
            {ok, [["warning: ", Text, "\n"] || <<"warning: ", Text/binary>> <- Lines]};
        {Status, Output} when Status > 128 ->
            {error, ["the C++ workers crash or hang while they are loaded (signal ",
                     integer_to_list(Status - 128), ")\n", Output]};
        {_Status, Output} ->
            {error, Output}
    end.

%% Ends the build unless the application's own program loads the library.
-spec check_built(Library :: binary(), Package :: binary(), supervisorring_toolchain:t()) ->
          Warnings :: iodata().
check_built(Library, Package, Tools) ->
    provide_program(Package),

    %% A build for a client has no program, and one for another machine none that runs here. A
    %% sanitizer's runtime has to be preloaded.
    {Status, _Version} = supervisorring_command:run([program(), "--version"]),
    CanLoad = Status =:= 0 andalso not supervisorring_toolchain:has_sanitizer(Tools),
    case check(program(), [Library || CanLoad]) of
        {ok, Warnings} -> Warnings;
        {error, Why} -> supervisorring_toolchain:fail(Why)
    end.

%% It changes with the program, which then has to load the library again.
-spec stamp() -> non_neg_integer().
stamp() -> filelib:file_size(program()).

-spec provide_program(Package :: binary()) -> ok.
provide_program(Package) ->
    Script = ["/bin/sh", "-c", "cd \"$0\" && sh scripts/program --for-workers \"$1\"",
              Package, program()],
    case supervisorring_command:show(Script) of
        0 -> ok;
        _ -> supervisorring_toolchain:fail("there is no ringnode that can load C++ workers")
    end.

-spec program() -> file:filename_all().
program() -> filename:absname(filename:join(code:priv_dir(supervisorring), "ringnode")).
