%% Compiles the C++ children that the suites load.
-module(cpp_workers).

-export([odd/0, compile/2]).

-import(ring_cluster, [dir/0, root/0]).

%% A shared object of the classes in odd_worker.cpp.
-spec odd() -> file:filename().
odd() ->
    compile("test/ct/workers/odd_worker.cpp", []).

%% A shared object of the classes in that file of the repository, compiled as a user would. The
%% suites of one run share it.
-spec compile(file:filename(), Flags :: [string()]) -> file:filename().
compile(Source, Flags) ->
    Dir = filename:join(os:getenv("COMPILED_WORKERS", dir()),
                        "workers_" ++ integer_to_list(erlang:phash2(Flags))),
    Object = filename:join(Dir, "lib" ++ filename:basename(Source, ".cpp") ++ ".so"),
    ok = filelib:ensure_dir(Object),
    Compile = lists:join(" ", ["g++ -std=c++20 -shared -fPIC -I", root() ++ "/cnode/include",
                               filename:join(root(), Source), "-o", Object | Flags]),
    Built = os:cmd(["(flock 9; [ -f ", Object, " ] || ", Compile, ") 2>&1 9>", Object, ".lock"]),
    filelib:is_regular(Object) orelse error({not_built, Built}),
    Object.
