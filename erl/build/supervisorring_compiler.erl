%% Compiles an application's c_src/ into one library of C++ workers, for Mix and rebar3.
%%
%% It runs in the application's folder, and prints each error and warning that it returns. A library
%% takes the place of the last one only when ringnode has loaded it, so a failed build changes
%% nothing for a node that runs or restarts.
-module(supervisorring_compiler).

-export([compile/1, clean/1, restore/1]).

-import(supervisorring_toolchain, [checked/2]).

%% `package' is the folder with supervisorring's sources, and `objects' one for this module's files.
%% `cache' is the folder for object files, which development shares with its tests.
%% `options' is the entry `supervisorring' of the project's mix.exs or rebar.config. `is_fetched'
%% holds for a dependency that Mix may not compile again. `tell' prints a line of progress.
-type project() :: #{app := atom(), package := binary(), priv := binary(), objects := binary(),
                     cache := binary(), purpose := purpose(),
                     options := term(), force := boolean(), is_fetched := boolean(),
                     repeats_warnings := boolean(), tell := fun((iodata()) -> term())}.
%% It decides between a quick build and fast code.
-type purpose() :: development | production.
-export_type([project/0, purpose/0]).

-spec compile(project()) -> supervisorring_build:result().
compile(#{options := Options, force := Force} = Project) ->
    supervisorring_build:attempt(fun() ->
        Sources = supervisorring_sources:select(Options),
        %% Only C++ can define workers, so C files alone belong to something else, such as a NIF.
        case lists:all(fun supervisorring_sources:is_c/1, Sources) of
            true ->
                clean(Project),
                without_sources(lists:keymember(sources, 1, lists:flatten([Options])));
            false ->
                _ = Force andalso delete_objects(Project),
                build(Sources, Project)
        end
    end).

-spec build(Sources :: [binary()], project()) -> supervisorring_build:result().
build(Sources, Project) ->
    Tools = supervisorring_toolchain:new(Project),
    supervisorring_compile_commands:write(
        [{Source, supervisorring_objects:command(Source, Tools)} || Source <- Sources]),
    supervisorring_build:then(supervisorring_objects:compile(Sources, Tools, Project),
                              fun() -> link(Sources, Tools, Project) end).

-spec delete_objects(project()) -> ok.
delete_objects(#{objects := Objects, cache := Cache}) ->
    lists:foreach(fun file:del_dir_r/1, [Objects, Cache]).

-spec clean(project()) -> ok.
clean(#{app := App, priv := Priv} = Project) ->
    Library = supervisorring_workers:library(Priv, App),
    _ = case file:delete(supervisorring_workers:mark(Library)) of
            ok -> _ = file:delete(Library), file:del_dir(filename:dirname(Library));
            {error, _NotOurs} -> ok
        end,

    delete_objects(Project),
    supervisorring_compile_commands:delete().

%% Puts back the library of a fetched dependency, if it has kept one. Its priv/ is in deps/, where
%% the library may have been deleted, or replaced by that of another environment.
-spec restore(#{app := atom(), priv := binary(), objects := binary()}) -> ok.
restore(#{app := App, priv := Priv, objects := Objects}) ->
    Kept = supervisorring_workers:library(Objects, App),
    case filelib:is_regular(Kept) of
        true ->
            %% The link to a deleted priv/ is in the way.
            _ = filelib:is_dir(Priv) orelse file:delete(Priv),
            copy(Kept, supervisorring_workers:library(Priv, App));
        false ->
            ok
    end.

-spec without_sources(IsOnPurpose :: boolean()) -> supervisorring_build:result().
without_sources(true) ->
    {noop, []};
without_sources(false) ->
    Why = "there is no C++ source in c_src, so this application has no workers",
    {noop, [supervisorring_build:complain(warning, Why)]}.

-spec link(Sources :: [binary()], supervisorring_toolchain:t(), project()) ->
          supervisorring_build:result().
link(Sources, Tools, Project) ->
    #{app := App, priv := Priv, package := Package, objects := Folder} = Project,
    Objects = [supervisorring_objects:file(Source, Tools) || Source <- Sources],
    Library = supervisorring_workers:library(Priv, App),
    Mark = supervisorring_workers:mark(Library),
    Command = supervisorring_toolchain:link_command(Tools, Objects),
    Inputs = Objects ++ supervisorring_toolchain:linked_files(Tools),

    Run = fun() ->
        New = temporary(Library),
        try
            Output = supervisorring_build:run(Command ++ ["-o", New], fun link_error/1),
            make_loadable(New),
            Warnings = supervisorring_load_check:check_built(New, Package, Tools),
            supervisorring_command:say(standard_error, Warnings),

            checked(file:write_file(Mark, supervisorring_toolchain:sanitizer_runtime(Tools)), Mark),
            replace(Library, New),
            {[Mark | Inputs], iolist_to_binary([Output, Warnings])}
        after
            _ = file:delete(New)
        end
    end,
    Result = supervisorring_build:step(#{target => Library, run => Run,
                                         recipe => {Command, supervisorring_load_check:stamp()},
                                         record => <<Folder/binary, "/library.inputs">>,
                                         likely_inputs => fun() -> Inputs end}, Project),

    _ = maps:get(is_fetched, Project)
        andalso copy(Library, supervisorring_workers:library(Folder, App)),
    Result.

-spec link_error(Output :: binary()) -> string().
link_error(Output) ->
    case binary:match(Output, <<"supervisorring_workers_abi">>) of
        nomatch -> "the C++ workers do not link";
        _ -> "only one source can have SUPERVISORRING_WORKERS, so register all classes there"
    end.

%% Copies a library with its mark.
-spec copy(From :: binary(), To :: binary()) -> ok.
copy(From, To) ->
    checked(filelib:ensure_dir(To), To),
    Marks = {supervisorring_workers:mark(From), supervisorring_workers:mark(To)},
    lists:foreach(fun({Source, Target}) ->
                      {ok, Bytes} = file:read_file(Source),
                      file:read_file(Target) =:= {ok, Bytes} orelse write(Target, Bytes)
                  end, [Marks, {From, To}]).

-spec write(File :: binary(), Bytes :: binary()) -> ok.
write(File, Bytes) ->
    New = temporary(File),
    checked(file:write_file(New, Bytes), New),
    make_loadable(New),
    checked(file:rename(New, File), File).

%% The environments of a project may share priv/, and build at the same time.
-spec temporary(File :: binary()) -> binary().
temporary(File) -> iolist_to_binary([File, ".", os:getpid()]).

%% Whatever the umask is, a release's user must read it, and nobody else may write it.
-spec make_loadable(File :: binary()) -> ok.
make_loadable(File) -> checked(file:change_mode(File, 8#755), File).

%% A library that has not changed keeps its file, so that no node reloads it.
-spec replace(Library :: binary(), New :: binary()) -> ok.
replace(Library, New) ->
    case file:read_file(Library) =:= file:read_file(New) of
        true -> ok;
        false -> checked(file:rename(New, Library), Library)
    end.
