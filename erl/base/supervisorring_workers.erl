%% Where the libraries are that supervisorring_compiler has built, and whether one has changed.
%%
%% An application's library is priv/workers/APP.so. A file beside it marks it as ours, since a
%% project may have had other libraries in that folder all along. That file is empty, or has the
%% path of the sanitizer's runtime that the library needs.
-module(supervisorring_workers).

-include_lib("kernel/include/file.hrl").

-export([library/2, mark/1, discover/0, discovered/0, stamps/1, may_have_class/1]).
-export([environment/1, sanitizer_environment/1]).

-type stamp() :: {Inode :: integer(), Size :: integer(), ModifiedAt :: integer()} | missing.
-export_type([stamp/0]).

-define(MARK, ".supervisorring").

-spec library(Priv :: binary(), App :: atom()) -> binary().
library(Priv, App) -> <<Priv/binary, "/workers/", (atom_to_binary(App))/binary, ".so">>.

-spec mark(Library :: file:filename_all()) -> file:filename_all().
mark(Library) when is_binary(Library) -> <<Library/binary, ?MARK>>;
mark(Library) -> Library ++ ?MARK.

%% Returns the variables for a process that loads these libraries.
-spec environment([file:filename_all()]) -> [{string(), string()}].
environment(Libraries) ->
    Runtimes = [Runtime || Library <- Libraries, {ok, Runtime} <- [file:read_file(mark(Library))],
                           Runtime =/= <<>>],
    sanitizer_environment(hd(Runtimes ++ [<<>>])).

%% guides/cpp/debugging-cpp.md gives the reasons. The user's values follow, so that their options
%% win.
-spec sanitizer_environment(Runtime :: binary()) -> [{string(), string()}].
sanitizer_environment(<<>>) ->
    [];
sanitizer_environment(Runtime) ->
    [{Name, lists:append([Ours, ":", os:getenv(Name, "")])}
     || {Name, Ours} <- [{"LD_PRELOAD", unicode:characters_to_list(Runtime)},
                         {"ASAN_OPTIONS", "abort_on_error=1"},
                         {"TSAN_OPTIONS", "ignore_interceptors_accesses=1"}]].

%% Searches the code path, since an application that depends on this one may not be loaded yet.
-spec discover() -> ok.
discover() ->
    OnPath = [filename:absname(filename:join(Folder, filename:rootname(Mark)))
              || Ebin <- code:get_path(), filename:basename(Ebin) =:= "ebin",
                 Folder <- [filename:join(filename:dirname(Ebin), "priv/workers")],
                 Mark <- filelib:wildcard("*.so" ?MARK, Folder)],

    %% Mix may take the others of an umbrella off the path while it compiles one application.
    Existing = lists:filter(fun filelib:is_regular/1, OnPath ++ discovered()),
    ByApp = lists:ukeysort(1, [{filename:basename(File), File} || File <- Existing]),
    persistent_term:put(?MODULE, [File || {_Name, File} <- ByApp]).

%% Returns what the last search has found, in the order of the applications' names.
-spec discovered() -> [file:filename()].
discovered() -> persistent_term:get(?MODULE, []).

-spec stamps([file:filename_all()]) -> [stamp()].
stamps(Files) -> lists:map(fun stamp/1, Files).

-spec stamp(file:filename_all()) -> stamp().
stamp(File) ->
    case file:read_file_info(File, [raw, {time, posix}]) of
        {ok, #file_info{inode = Inode, size = Size, mtime = Time}} -> {Inode, Size, Time};
        {error, _} -> missing
    end.

%% The port program asks this while the libraries load, so that a BEAM child need not wait for them.
%% A class wins over a module, and its name is a string in its library. A name that a library
%% computes is missed, and that child then runs the module until its next start.
-spec may_have_class(module()) -> boolean().
may_have_class(Module) ->
    Name = <<(atom_to_binary(Module))/binary, 0>>,
    Libraries = supervisorring_settings:get(workers),
    code:ensure_loaded(Module) =/= {module, Module} orelse
        lists:any(fun(Library) -> contains(Library, Name) end, Libraries).

-spec contains(file:filename_all(), binary()) -> boolean().
contains(File, Text) ->
    case file:read_file(File) of
        {ok, Bytes} -> binary:match(Bytes, Text) =/= nomatch;
        {error, _} -> false
    end.
