%% What the front of a server knows of its rows: their size, and the edits that the store may lack.
%%
%% Invariants:
%%   - The rows are those of the store, after the edits of the open write and then the unsaved ones.
%%   - `bytes' is the sum of their costs.
-module(supervisorring_row_table).

-export([load/1, percent_full/1, max_bytes/0, view/2, select/2, change/2, clear/1]).
-export([drop_activation/1, take_write/2, keep_write/1, written/1]).

-type name() :: supervisorring_row_format:name().
-type edits() :: #{name() => binary() | erase}.
%% The edits of a step, and the size of all rows after it.
-type change() :: {edits(), Bytes :: non_neg_integer()}.
%% With `none', the store has no row that counts.
-type view() :: #{bytes := non_neg_integer(), stored := some | none, edits := edits()}.

-record(layer, {clears = false :: boolean(), % all rows are erased before the edits
                edits = #{} :: edits()}).
-record(table, {bytes = 0 :: non_neg_integer(),
                writing = #layer{} :: #layer{},
                unsaved = #layer{} :: #layer{}}).
-opaque table() :: #table{}.
-export_type([table/0, edits/0, change/0, view/0]).

%% kMaxLazyRowBytes of cnode/storage/interface/types.h is the same.
-define(MAX_BYTES, (48 * 1024 * 1024)).

-spec load(Bytes :: non_neg_integer()) -> table().
%% Servers without rows share this literal.
load(0) -> #table{};
load(Bytes) -> #table{bytes = Bytes}.

-spec percent_full(table()) -> non_neg_integer().
percent_full(#table{bytes = Bytes}) -> 100 * Bytes div ?MAX_BYTES.

-spec max_bytes() -> pos_integer().
max_bytes() -> ?MAX_BYTES.

%% Returns what has to be laid over the store's answer to that query.
-spec view(supervisorring_row_format:query(), table()) -> view().
view(_Query, #table{bytes = 0}) ->
    #{bytes => 0, stored => none, edits => #{}};
view(Query, #table{bytes = Bytes, writing = Writing, unsaved = Unsaved}) ->
    Narrow = fun(Layer) -> Layer#layer{edits = select(Query, Layer#layer.edits)} end,
    #layer{clears = Clears, edits = Edits} = stack(Narrow(Writing), Narrow(Unsaved)),
    #{bytes => Bytes, stored => case Clears of true -> none; false -> some end, edits => Edits}.

%% Returns the edits that may affect the answer to that query.
-spec select(supervisorring_row_format:query(), edits()) -> edits().
select({names, Names}, Edits) ->
    maps:with(Names, Edits);
select({_Side, _Count, From, End}, Edits) ->
    maps:filter(fun(Name, _Edit) -> From =< Name andalso Name < End end, Edits).

stack(_Older, #layer{clears = true} = Newer) ->
    Newer;
stack(#layer{edits = Older} = Layer, #layer{edits = Newer}) ->
    Layer#layer{edits = maps:merge(Older, Newer)}.

-spec change(change(), table()) -> table().
change({Edits, Bytes}, #table{unsaved = Unsaved} = Table) ->
    Table#table{bytes = Bytes, unsaved = stack(Unsaved, #layer{edits = Edits})}.

%% The server deletes itself.
-spec clear(table()) -> table().
clear(Table) when Table =:= #table{} -> Table;
clear(Table) -> Table#table{bytes = 0, unsaved = #layer{clears = true}}.

%% REQUIRES: the server has no state, so that all its rows are those of init/1 and activate/2.
-spec drop_activation(table()) -> table().
drop_activation(#table{unsaved = Unsaved} = Table) ->
    Table#table{bytes = 0, unsaved = Unsaved#layer{edits = #{}}}.

%% Returns the edits for a write, and the size of the stored rows after it. A record without a state
%% gets no rows, since its next activation puts them again.
-spec take_write(with_state | without_state, table()) -> {change(), table()}.
take_write(_Record, #table{bytes = Bytes, unsaved = Unsaved} = Table) when Unsaved =:= #layer{} ->
    {{#{}, Bytes}, Table};
take_write(with_state, #table{bytes = Bytes, unsaved = Unsaved} = Table) ->
    {{edits_of(Unsaved), Bytes}, Table#table{writing = Unsaved, unsaved = #layer{}}};
take_write(without_state, #table{unsaved = Unsaved} = Table) ->
    Writing = Unsaved#layer{edits = #{}},
    Kept = Unsaved#layer{clears = false},
    {{edits_of(Writing), 0}, Table#table{writing = Writing, unsaved = Kept}}.

edits_of(#layer{clears = false, edits = Edits}) -> Edits;
edits_of(#layer{clears = true, edits = Edits}) -> Edits#{supervisorring_row_format:all() => erase}.

%% The open write may be answered before the store has it, so its edits go with the next one too.
-spec keep_write(table()) -> table().
keep_write(#table{writing = Writing, unsaved = Unsaved} = Table) ->
    Table#table{writing = #layer{}, unsaved = stack(Writing, Unsaved)}.

-spec written(table()) -> table().
written(#table{writing = Writing} = Table) when Writing =:= #layer{} -> Table;
written(Table) -> Table#table{writing = #layer{}}.
