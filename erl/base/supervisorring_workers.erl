%% Where the libraries are that supervisorring_compiler has built, and whether one has changed.
%%
%% An application's library is priv/workers/APP.so. An empty file beside it marks it as ours, since
%% a project may have had other libraries in that folder all along.
-module(supervisorring_workers).

-include_lib("kernel/include/file.hrl").

-export([library/2, mark/1, discover/0, discovered/0, stamps/1, may_have_class/1]).

-type stamp() :: {Inode :: integer(), Size :: integer(), ModifiedAt :: integer()} | missing.
-export_type([stamp/0]).

-define(MARK, ".supervisorring").

-spec library(Priv :: binary(), App :: atom()) -> binary().
library(Priv, App) -> <<Priv/binary, "/workers/", (atom_to_binary(App))/binary, ".so">>.

-spec mark(Library :: binary()) -> binary().
mark(Library) -> <<Library/binary, ?MARK>>.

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
