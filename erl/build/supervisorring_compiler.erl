%% Compiles an application's c_src/ into one library of C++ workers, for Mix and rebar3.
%%
%% It runs in the application's folder. A library takes the place of the last one only when ringnode
%% has loaded it, so a failed build changes nothing for a node that runs or restarts.
-module(supervisorring_compiler).

-export([compile/1, clean/1]).

-import(supervisorring_toolchain, [fail/1, checked/2]).

%% `package' is the folder with supervisorring's sources, and `objects' one for this module's files.
%% `options' is the entry `supervisorring' of the project's mix.exs or rebar.config.
-type project() :: #{app := atom(), package := binary(), priv := binary(), objects := binary(),
                     options := term(), force := boolean()}.
-type result() :: ok | noop | {error, Why :: iodata()}.
-export_type([project/0, result/0]).

-spec compile(project()) -> result().
compile(Project) ->
    attempt(fun() ->
        case files("c_src/**/*.{cpp,cc,cxx}") of
            [] -> clean(Project), noop;
            Sources -> build(Sources, Project)
        end
    end).

-spec clean(project()) -> ok.
clean(#{app := App, priv := Priv, objects := Objects}) ->
    Library = supervisorring_workers:library(Priv, App),
    _ = case file:delete(supervisorring_workers:mark(Library)) of
            ok -> _ = file:delete(Library), file:del_dir(filename:dirname(Library));
            {error, _NotOurs} -> ok
        end,

    _ = file:del_dir_r(Objects),
    supervisorring_compile_commands:delete().

-spec build(Sources :: [binary()], project()) -> ok | noop.
build(Sources, #{package := Package, options := Options, objects := Objects} = Project) ->
    Tools = supervisorring_toolchain:new(Package, Options),
    supervisorring_compile_commands:write(supervisorring_toolchain:compile_command(Tools), Sources),
    _ = maps:get(force, Project) andalso file:del_dir_r(Objects),

    Compile = fun(Source) -> attempt(fun() -> compile_source(Source, Tools, Project) end) end,
    case [Why || {error, Why} <- in_parallel(Compile, Sources)] of
        [] -> link([object(Source, Project) || Source <- Sources], Tools, Project);
        Errors -> fail(lists:join("\n", Errors))
    end.

%% Compiling

-spec compile_source(binary(), supervisorring_toolchain:t(), project()) -> ok | noop.
compile_source(Source, Tools, Project) ->
    Object = object(Source, Project),
    Rule = <<Object/binary, ".d">>,
    Command = supervisorring_toolchain:compile_command(Tools)
        ++ ["-MMD", "-MT", "object", "-MF", Rule, "-c", Source, "-o", Object],

    Run = fun() ->
        supervisorring_command:say(standard_io, ["Compiling ", Source]),
        run(Command, fun(_Output) -> [Source, " does not compile"] end),
        prerequisites(Rule)
    end,
    supervisorring_build_step:update(#{target => Object, record => <<Object/binary, ".inputs">>,
                                       recipe => {Command, supervisorring_toolchain:stamp(Tools)},
                                       likely_inputs => fun() -> files("c_src/**") end,
                                       run => Run}).

-spec object(Source :: binary(), project()) -> binary().
object(Source, #{objects := Objects}) -> <<Objects/binary, "/", Source/binary, ".o">>.

%% Reads a rule for make, in which a backslash protects a blank or a # in a name.
-spec prerequisites(Rule :: binary()) -> [binary()].
prerequisites(Rule) ->
    {ok, Text} = file:read_file(Rule),
    [_Target | Names] = re:split(Text, "(?:\\\\\n|(?<!\\\\)[ \n])+", [trim]),
    [re:replace(Name, "\\\\(?=[ #])|\\$(?=\\$)", "", [global, {return, binary}]) || Name <- Names].

%% Linking

-spec link(Objects :: [binary()], supervisorring_toolchain:t(), project()) -> ok | noop.
link(Objects, Tools, #{app := App, priv := Priv, package := Package, objects := Folder}) ->
    Library = supervisorring_workers:library(Priv, App),
    Mark = supervisorring_workers:mark(Library),
    Command = supervisorring_toolchain:link_command(Tools, Objects),
    Inputs = Objects ++ supervisorring_toolchain:linked_files(Tools),

    %% The environments of a project may share priv/, and build at the same time.
    New = iolist_to_binary([Library, ".", os:getpid()]),
    Run = fun() ->
        run(Command ++ ["-o", New], fun link_error/1),
        %% Whatever the umask is, a release's user must read it, and nobody else may write it.
        checked(file:change_mode(New, 8#755), New),
        supervisorring_load_check:check_built(New, Package, Tools),

        checked(file:write_file(Mark, <<>>), Mark),
        replace(Library, New),
        [Mark | Inputs]
    end,
    try
        Recipe = {Command, supervisorring_load_check:stamp()},
        supervisorring_build_step:update(#{target => Library, recipe => Recipe, run => Run,
                                           record => <<Folder/binary, "/library.inputs">>,
                                           likely_inputs => fun() -> Inputs end})
    after
        _ = file:delete(New)
    end.

-spec link_error(Output :: binary()) -> string().
link_error(Output) ->
    case binary:match(Output, <<"supervisorring_workers_abi">>) of
        nomatch -> "the C++ workers do not link";
        _ -> "only one source can have SUPERVISORRING_WORKERS, so register all classes there"
    end.

%% A library that has not changed keeps its file, so that no node reloads it.
-spec replace(Library :: binary(), New :: binary()) -> ok.
replace(Library, New) ->
    case file:read_file(Library) =:= file:read_file(New) of
        true -> ok;
        false -> checked(file:rename(New, Library), Library)
    end.

%% Helpers

-spec run(supervisorring_command:t(), Explain :: fun((Output :: binary()) -> iodata())) -> ok.
run(Command, Explain) ->
    {Status, Output} = supervisorring_command:run(Command),
    supervisorring_command:say(standard_error, Output),
    case Status of
        0 -> ok;
        _ -> fail(Explain(Output))
    end.

-spec attempt(fun(() -> ok | noop)) -> result().
attempt(Build) ->
    try Build()
    catch throw:{build_failed, Why} -> {error, Why}
    end.

%% Editors and macOS leave hidden files with the extension of the original.
-spec files(Pattern :: string()) -> [binary()].
files(Pattern) ->
    [supervisorring_command:bytes(File)
     || File <- filelib:wildcard(Pattern), string:find(File, "/.") =:= nomatch].

%% Each scheduler has a process, which takes the next source until none is left.
-spec in_parallel(fun((binary()) -> result()), [binary()]) -> [result()].
in_parallel(Compile, Sources) ->
    Taken = atomics:new(1, []),
    Work = fun Next() ->
        case atomics:add_get(Taken, 1, 1) of
            N when N > length(Sources) -> [];
            N -> Result = Compile(lists:nth(N, Sources)), [Result | Next()]
        end
    end,

    Jobs = lists:seq(1, erlang:system_info(schedulers_online)),
    lists:flatmap(fun erpc:receive_response/1, [erpc:send_request(node(), Work) || _ <- Jobs]).
