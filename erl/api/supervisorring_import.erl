%% Writes ids and states into a backup file, which `ringnode restore' then loads in bulk. It needs
%% no ring. cnode/program/cli/backup_file.h has the format.
%%
%% The entries are first spooled to a folder beside the file, and sorted there by their ids. That
%% reveals duplicates in constant memory, and the embedded store takes sorted keys much faster.
%%
%% A duplicate is therefore found only after the last state. The folder is called import.*, needs
%% room for three times the size of the file, and stays only if the calling process is killed.
-module(supervisorring_import).

-include("../supervisorring.hrl").

-include_lib("kernel/include/file.hrl").

-export([write/3, write_enumerable/3]).

-type entry() :: {supervisorring:id(), State :: term()}.
-type source() :: [entry()] | nonempty_improper_list(entry(), fun(() -> source()))
                | fun(() -> source()).
-type option() :: {name, supervisorring:sup()} | {on_demand, module()}
                | {progress, fun((Written :: pos_integer()) -> term())}.
-export_type([source/0, option/0]).

-record(import, {sup :: supervisorring:sup(),
                 module :: module(),
                 progress :: fun((pos_integer()) -> term()),
                 path :: file:filename_all()}).

%% An entry of the spool is an id followed by its record, both in the external format.
-record(spool, {import :: #import{},
                source = {module, 1, false} :: {class, Workers :: pid()}
                    | {module, Version :: pos_integer(), HasDump :: boolean()},
                file :: file:fd(),
                count = 0 :: non_neg_integer()}).

-record(writer, {import :: #import{},
                 file :: file:fd(),
                 digest :: crypto:hash_state(),
                 last_id = <<>> :: binary(),
                 page = [] :: [tuple()],
                 page_states = 0 :: non_neg_integer(),
                 page_bytes = 0 :: non_neg_integer()}).

-type fold() :: fun((fun((term(), #spool{}) -> #spool{}), #spool{}) -> #spool{}).

-define(WORKERS, supervisorring_test_workers).
-define(FILE_VERSION, 3).
%% A member imports a page at once, so these are the limits of the pages that it exports itself.
-define(PAGE_STATES, 1000).
-define(PAGE_BYTES, (1 bsl 20)).
-define(PROGRESS_STATES, 1000).
%% cnode/otp/term/extent.h has the same.
-define(MAX_ID_MIB, 32).

%% Returns the number of states. The errors are those of supervisorring:write_backup/3.
-spec write(source(), file:filename_all(), [option()]) -> non_neg_integer().
write(Source, Path, Options) ->
    write_whole(fun(Add, Spool) -> fold_source(Add, Spool, Source) end, import(Path, Options)).

-spec write_enumerable(Enumerable :: term(), file:filename_all(), [option()]) -> non_neg_integer().
write_enumerable(States, Path, Options) ->
    Fold = fun(Add, Spool) ->
        supervisorring_elixir:call('Elixir.Enum', reduce, [States, Spool, Add])
    end,
    write_whole(Fold, import(Path, Options)).

fold_source(_Add, Spool, []) -> Spool;
fold_source(Add, Spool, [Entry | Rest]) -> fold_source(Add, Add(Entry, Spool), Rest);
fold_source(Add, Spool, Next) when is_function(Next, 0) -> fold_source(Add, Spool, Next());
fold_source(_Add, _Spool, Other) ->
    refuse({bad_states, Other}, <<"a list of {Id, State}, whose tail may be a fun without "
                                  "arguments that returns the rest">>).

%% Options

import(Path, Given) ->
    Kinds = #{name => atom, on_demand => atom, progress => function},
    Options = maps:from_list(supervisorring_options:check(Given, Kinds)),
    case Options of
        #{name := Sup, on_demand := Module} ->
            #import{sup = Sup, module = server_module(Module), path = checked_path(Path),
                    progress = maps:get(progress, Options, fun(_) -> ok end)};
        #{} ->
            refuse({missing_options, [name, on_demand] -- maps:keys(Options)},
                   <<"the name: and on_demand: of the supervisor">>)
    end.

server_module(Module) ->
    case supervisorring_code:is_callable(Module, init, 1) orelse ?WORKERS:is_class(Module) of
        true -> Module;
        false ->
            refuse({unknown_module, Module},
                   <<"a server's module or C++ class that this node can load">>)
    end.

%% The rename at the end would replace a device or a pipe.
checked_path(Path) when is_list(Path), Path =/= []; is_binary(Path), Path =/= <<>> ->
    case file:read_file_info(Path) of
        {ok, #file_info{type = Type}} when Type =/= regular ->
            refuse({bad_path, Path}, <<"the path of a regular file">>);
        _ -> Path
    end;
checked_path(Other) ->
    refuse({bad_path, Other}, <<"the path of a regular file">>).

%% The files

-spec write_whole(fold(), #import{}) -> non_neg_integer().
write_whole(Fold, #import{path = Path} = Import) ->
    Unique = binary_to_list(binary:encode_hex(crypto:strong_rand_bytes(6))),
    Folder = as_string(filename:join(filename:dirname(Path), "import." ++ Unique)),
    [Spool, Backup] = [filename:join(Folder, Name) || Name <- ["spool", "backup"]],
    written(file:make_dir(Folder), Import),
    try
        written(file:change_mode(Folder, 8#700), Import),
        Count = with_file(Spool, Import, fun(File) -> spool(Fold, File, Import) end),
        with_file(Backup, Import, fun(File) -> write_sorted(Spool, File, Import) end),

        written(file:change_mode(Backup, 8#600), Import),
        written(file:rename(Backup, Path), Import),
        Count
    after
        _ = file:del_dir_r(Folder)
    end.

%% file_sorter takes no binary as its folder.
as_string(Name) when is_list(Name) -> Name;
as_string(Name) -> unicode:characters_to_list(Name, file:native_name_encoding()).

%% A delayed write may fail as late as the file is closed.
with_file(Name, Import, Use) ->
    File = written(file:open(Name, [write, raw, binary, delayed_write]), Import),
    try
        Result = Use(File),
        written(file:close(File), Import),
        Result
    after
        _ = file:close(File)
    end.

%% Both the backup and file_sorter have this framing.
framed(Bytes) -> [<<(iolist_size(Bytes)):32>>, Bytes].

written(ok, _Import) -> ok;
written({ok, Result}, _Import) -> Result;
written({error, Why}, #import{path = Path}) ->
    error({supervisorring, {cannot_write, Path}, {reason, Why}}).

%% Spooling

spool(Fold, File, #import{module = Module, progress = Progress} = Import) ->
    Empty = #spool{import = Import, file = File},
    #spool{count = Count} =
        case supervisorring_code:is_callable(Module, init, 1) of
            false ->
                Workers = ?WORKERS:start(none),
                try Fold(fun add/2, Empty#spool{source = {class, Workers}})
                after ?WORKERS:stop(Workers)
                end;
            true ->
                Source = {module, supervisorring_saved_state:version(Module),
                          supervisorring_code:exports(Module, dump, 1)},
                Fold(fun add/2, Empty#spool{source = Source})
        end,

    _ = case Count rem ?PROGRESS_STATES of 0 -> told; _ -> Progress(Count) end,
    Count.

add({Id, State}, #spool{import = Import, file = File, count = Before} = Spool) ->
    Count = Before + 1,
    Entry = [encoded_id(Id, Count), saved_record(Id, State, Spool)],
    written(file:write(File, framed(Entry)), Import),

    _ = case Count rem ?PROGRESS_STATES of 0 -> (Import#import.progress)(Count); _ -> later end,
    Spool#spool{count = Count};
add(Other, _Spool) ->
    refuse({bad_entry, Other}, <<"a pair of an id and a state">>).

%% An id that is refused may be too large to print, so the error has its position.
encoded_id(Id, Position) ->
    Encoded = term_to_binary(Id, [deterministic, {minor_version, 2}]),
    case supervisorring_key:check_id(Id) of
        ok when byte_size(Encoded) =< ?MAX_ID_MIB bsl 20 -> Encoded;
        ok -> refuse_id(Position, <<"the id is larger than ",
                                    (integer_to_binary(?MAX_ID_MIB))/binary, " MiB">>);
        {error, {unsupported_term, Cause}} -> refuse_id(Position, Cause)
    end.

-spec refuse_id(pos_integer(), binary()) -> no_return().
refuse_id(Position, Cause) -> error({supervisorring, {bad_id, {entry, Position}}, {reason, Cause}}).

%% Returns the record of docs/internals/formats.md, as a server without open calls saves it.
saved_record(Id, State, #spool{import = #import{module = Module}} = Spool) ->
    {Version, Saved} = dump(Id, State, Spool),
    Snapshot = supervisorring_saved_state:snapshot(Version, Saved),
    try supervisorring_saved_state:check(Module, Saved, Snapshot)
    catch exit:{not_saved, Why} -> error({supervisorring, {not_saved, Id}, {reason, Why}})
    end,
    term_to_binary(#'$server'{version = Version, state = Saved}, [{minor_version, 2}]).

dump(Id, State, #spool{import = #import{module = Class}, source = {class, Workers}}) ->
    case ?WORKERS:check_state(Class, State, Workers) of
        {ok, Checked} -> Checked;
        {error, Why} -> error({supervisorring, {bad_state, Id}, {reason, Why}})
    end;
dump(_Id, State, #spool{source = {module, Version, false}}) ->
    {Version, State};
dump(Id, State, #spool{import = #import{module = Module}, source = {module, Version, true}}) ->
    try {Version, Module:dump(State)}
    catch
        _:Why:Stack ->
            erlang:raise(error, {supervisorring, {dump_failed, Id}, {reason, Why}}, Stack)
    end.

%% The backup

write_sorted(Spool, File, Import) ->
    Empty = #writer{import = Import, file = File, digest = crypto:hash_init(sha256)},
    Begun = write_term({supervisorring_backup, ?FILE_VERSION}, Empty),
    Options = [{format, binary}, {tmpdir, filename:dirname(Spool)}],
    Filled = written(file_sorter:sort([Spool], output(Begun), Options), Import),

    %% No instance has had these states, so there is no epoch to stay above.
    Ended = write_term({'end', 0, import}, Filled),
    _ = write_term(crypto:hash_final(Ended#writer.digest), Ended),
    written(file:sync(File), Import).

%% Returns an output function of file_sorter, which gets the sorted entries in chunks.
output(Writer) ->
    fun(close) -> {ok, flush(Writer)};
       (Entries) -> output(lists:foldl(fun add_sorted/2, Writer, Entries))
    end.

add_sorted(Entry, #writer{import = #import{sup = Sup}, page = Page} = Writer) ->
    {Id, IdBytes} = binary_to_term(Entry, [used]),
    case split_binary(Entry, IdBytes) of
        {Repeated, _} when Repeated =:= Writer#writer.last_id ->
            refuse({duplicate_id, Id}, <<"each id once">>);
        {EncodedId, Record} ->
            flush_if_full(Writer#writer{last_id = EncodedId,
                                        page = [{state, {Sup, Id}, Record, []} | Page],
                                        page_states = Writer#writer.page_states + 1,
                                        page_bytes = Writer#writer.page_bytes + byte_size(Entry)})
    end.

flush_if_full(#writer{page_states = States, page_bytes = Bytes} = Writer)
  when States >= ?PAGE_STATES; Bytes >= ?PAGE_BYTES ->
    flush(Writer);
flush_if_full(Writer) ->
    Writer.

flush(#writer{page = Page} = Writer) ->
    write_term(lists:reverse(Page), Writer#writer{page = [], page_states = 0, page_bytes = 0}).

write_term(Term, #writer{import = Import, file = File, digest = Digest} = Writer) ->
    Frame = framed(term_to_binary(Term, [{minor_version, 2}])),
    written(file:write(File, Frame), Import),
    Writer#writer{digest = crypto:hash_update(Digest, Frame)}.

-spec refuse(tuple(), Expected :: binary()) -> no_return().
refuse(What, Expected) -> error({supervisorring, What, {expected, Expected}}).
