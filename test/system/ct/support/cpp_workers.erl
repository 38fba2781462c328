%% Compiles the C++ children that the suites load.
-module(cpp_workers).

-export([odd/0, compile/2]).

-import(ring_cluster, [dir/0, root/0]).

%% A shared object of the classes in odd_worker.cpp.
-spec odd() -> file:filename().
odd() ->
    compile("test/system/ct/workers/odd_worker.cpp", []).

%% A shared object of the classes in that file of the repository, compiled as a user would. The
%% suites of one run share it.
-spec compile(file:filename(), Flags :: [string()]) -> file:filename().
compile(Source, Flags) ->
    Dir = filename:join(os:getenv("COMPILED_WORKERS", dir()),
                        "workers_" ++ integer_to_list(erlang:phash2(Flags))),
    Object = filename:join(Dir, "lib" ++ filename:basename(Source, ".cpp") ++ ".so"),
    ok = filelib:ensure_dir(Object),
    %% The cache takes only a command that has one source, and does not link.
    Compiler = "g++ -std=c++23 -fPIC $CXXFLAGS -I " ++ root() ++ "/cnode/include",
    Compile = lists:join(" ", ["scripts/cached", Compiler, "-c", Source, "-o", Object ++ ".o"
                               | [Flag || Flag <- Flags, filename:extension(Flag) =/= ".cpp"]]),
    Link = lists:join(" ", [Compiler, "-shared", Object ++ ".o", "-o", Object | Flags]),
    Built = os:cmd(["(cd ", root(), "; flock 9; [ -f ", Object, " ] || { ", Compile, " && ", Link,
                    "; }) 2>&1 9>", Object, ".lock"]),
    filelib:is_regular(Object) orelse error({not_built, Built}),
    Object.
