%% The requests that a server on demand has served, so that a repeat gets the same reply.
%% cnode/worker/server/request_table.h is the same for a C++ server. It has the invariants, and its
%% source gives the reasons for the limits.
-module(supervisorring_requests).

-export([load/3, check/4, add/4, forget/2, has/2, find/2, last_expiry/1, horizon/2, take_write/4]).
-export([add_failure/3, without_largest/2, percent_full/1]).

-type key() :: term().
%% Milliseconds since 1970.
-type time() :: integer().
-type result() :: {ok, Reply :: term()} | {failed, Reason :: term()}.
-type entry() :: {Until :: time(), result()}.

-record(table, {horizon :: time(),
                inline = #{} :: #{key() => entry()},
                rows = #{} :: #{key() => {entry(), Number :: integer(), Bytes :: integer()}},
                by_expiry = gb_trees:empty() :: gb_trees:tree({time(), integer()}, key()),
                row_bytes = 0 :: integer(),
                next_row = 0 :: integer(),
                failures = [] :: [{reference(), result()}],
                erased = [] :: [Name :: binary()]}).
-opaque table() :: #table{}.
-export_type([key/0, time/0, result/0, table/0]).

-define(MAX_LASTING_INLINE, 8).
-define(MAX_INLINE_BYTES, 65536).
-define(MAX_ROW_BYTES, (32 * 1024 * 1024)).
-define(PRUNED_ROWS, 64).
-define(MAX_FAILURES, 16).
-define(MOST_HORIZON_AHEAD_MS, 60000).

-spec load(Horizon :: time(), #{key() => entry()}, [supervisorring_checkpoint:side_row()]) ->
          table().
load(Horizon, Inline, Rows) ->
    maps:fold(fun(Key, {Until, Result}, Table) -> add(Key, Until, Result, Table) end,
              lists:foldl(fun load_row/2, #table{horizon = Horizon}, Rows), Inline).

load_row({<<"r", Number:64>>, _Due, Bytes}, Table) ->
    {Key, Entry} = binary_to_term(Bytes),
    add_row(Key, Entry, Number, Bytes, forget(Key, Table));
load_row(_OfAnotherKind, Table) ->
    Table.

%% Returns the result of a request that must not run: its earlier one, or a refusal.
-spec check(key(), Expires :: time(), Now :: time(), table()) ->
          new | {retry | refusal, result()}.
check(Key, Expires, Now, Table) ->
    Horizon = horizon(Now, Table),
    %% A key is used again only by a request that its entry does not cover.
    Over = case may_be_reused(Key) of
               true -> min(Now - supervisorring_time:doubt(), Expires - 1);
               false -> 0
           end,
    case Table of
        #table{inline = #{Key := {Until, Result}}} when Until > Over -> {retry, Result};
        #table{rows = #{Key := {{Until, Result}, _, _}}} when Until > Over -> {retry, Result};
        _ when Expires =< Now; Expires =< Horizon -> {refusal, {failed, expired}};
        #table{failures = Failures} when is_reference(Key) ->
            case lists:keyfind(Key, 1, Failures) of
                {_, Result} -> {retry, Result};
                false -> new
            end;
        _ ->
            case is_full(Table) andalso is_full(prune(Now, Table)) of
                true -> {refusal, {failed, too_many_requests}};
                false -> new
            end
    end.

%% An idempotency key may be, and with it the keys of its inner calls.
may_be_reused({'$inner', Outer, _, _}) -> may_be_reused(Outer);
may_be_reused(Key) -> not is_reference(Key).

-spec horizon(Now :: time(), table()) -> time().
horizon(Now, #table{horizon = Horizon}) when Horizon > Now + ?MOST_HORIZON_AHEAD_MS -> Now;
horizon(_Now, #table{horizon = Horizon}) -> Horizon.

-spec percent_full(table()) -> non_neg_integer().
percent_full(#table{row_bytes = Bytes}) -> 100 * Bytes div ?MAX_ROW_BYTES.

is_full(#table{row_bytes = Bytes}) -> Bytes >= ?MAX_ROW_BYTES.

-spec add(key(), Until :: time(), result(), table()) -> table().
add(Key, Until, Result, #table{rows = Rows} = Table) when is_map_key(Key, Rows) ->
    add(Key, Until, Result, forget(Key, Table));
add(Key, Until, Result, #table{inline = Inline} = Table) ->
    Table#table{inline = Inline#{Key => {Until, Result}}}.

%% Keeps the result of a request that has failed without a trace in the state. It is not saved.
-spec add_failure(reference(), result(), table()) -> table().
add_failure(Key, Result, #table{failures = Failures} = Table) ->
    Table#table{failures = lists:sublist([{Key, Result} | Failures], ?MAX_FAILURES)}.

-spec forget(key(), table()) -> table().
forget(Key, #table{inline = Inline, rows = Rows, failures = Failures} = Table) ->
    case maps:take(Key, Rows) of
        error -> Table#table{inline = maps:remove(Key, Inline),
                             failures = [Other || {Of, _} = Other <- Failures, Of =/= Key]};
        {{{Until, _}, Number, Bytes}, Rest} ->
            Table#table{rows = Rest, row_bytes = Table#table.row_bytes - Bytes,
                        by_expiry = gb_trees:delete({Until, Number}, Table#table.by_expiry),
                        erased = [<<"r", Number:64>> | Table#table.erased]}
    end.

-spec has(key(), table()) -> boolean().
has(Key, #table{inline = Inline, rows = Rows, failures = Failures}) ->
    is_map_key(Key, Inline) orelse is_map_key(Key, Rows) orelse lists:keymember(Key, 1, Failures).

-spec find(key(), table()) -> result() | none.
find(Key, Table) ->
    case Table of
        #table{inline = #{Key := {_, Result}}} -> Result;
        #table{rows = #{Key := {{_, Result}, _, _}}} -> Result;
        #table{} -> none
    end.

%% Returns when all entries will have expired.
-spec last_expiry(table()) -> time().
last_expiry(#table{inline = Inline, by_expiry = Tree}) ->
    Last = [element(1, gb_trees:largest(Tree)) || not gb_trees:is_empty(Tree)],
    lists:max([0 | [Until || {Until, _} <- Last ++ maps:values(Inline)]])
        + supervisorring_time:doubt().

%% Returns the encoded horizon and inline entries, and the edits that have to commit with them.
%% The marks are further inline entries of this record only.
-spec take_write(Now :: time(), RoomInRecord :: integer(), Marks :: #{key() => entry()}, table()) ->
          {binary(), supervisorring_checkpoint:edits(), table()}.
take_write(Now, Room, Marks, Before) ->
    #table{horizon = Horizon, inline = Inline, erased = Erased} = Table = prune(Now, Before),
    Bytes = encode(Horizon, maps:merge(Inline, Marks)),
    Spills = byte_size(Bytes) > min(Room, ?MAX_INLINE_BYTES) orelse
        map_size(Inline) > ?MAX_LASTING_INLINE andalso
        length([Key || Key <- maps:keys(Inline), not is_reference(Key)]) > ?MAX_LASTING_INLINE,
    case Spills of
        true ->
            {Rows, Next} = maps:fold(fun spill/3, {[], Table}, Inline),
            {encode(Horizon, Marks), {Erased, Rows}, Next#table{inline = #{}, erased = []}};
        false -> {Bytes, {Erased, []}, Table#table{erased = []}}
    end.

%% Returns those edits with `reply_lost' in place of their largest replies, if any is large.
-spec without_largest(supervisorring_checkpoint:edits(), table()) ->
          {supervisorring_checkpoint:edits(), table()} | none.
without_largest({Erased, Rows}, Before) ->
    Halves = [byte_size(Bytes) div 2 || {<<"r", _:64>>, _, Bytes} <- Rows],
    Most = lists:max([?MAX_INLINE_BYTES | Halves]),
    case lists:mapfoldl(fun(Row, Acc) -> drop_reply(Row, Most, Acc) end, Before, Rows) of
        {Rows, _} -> none;
        {Smaller, Table} -> {{Erased, Smaller}, Table}
    end.

drop_reply({<<"r", Number:64>> = Name, Due, Large}, Most, #table{rows = Rows} = Table)
  when byte_size(Large) > Most ->
    {Key, {Until, _}} = binary_to_term(Large),
    Entry = {Until, {failed, reply_lost}},
    Bytes = term_to_binary({Key, Entry}, [{minor_version, 2}]),
    {{Name, Due, Bytes},
     case Rows of
         #{Key := {_, Number, Size}} ->
             Table#table{rows = Rows#{Key := {Entry, Number, byte_size(Bytes)}},
                         row_bytes = Table#table.row_bytes - Size + byte_size(Bytes)};
         #{} -> Table
     end};
drop_reply(Row, _Most, Table) ->
    {Row, Table}.

encode(Horizon, Inline) ->
    <<131, 104, 2, Elements/binary>> = term_to_binary({Horizon, Inline}, [{minor_version, 2}]),
    Elements.

spill(Key, Entry, {Rows, #table{next_row = Number} = Table}) ->
    Bytes = term_to_binary({Key, Entry}, [{minor_version, 2}]),
    {[{<<"r", Number:64>>, 0, Bytes} | Rows], add_row(Key, Entry, Number, Bytes, Table)}.

add_row(Key, {Until, _} = Entry, Number, Bytes, #table{rows = Rows} = Table) ->
    Table#table{rows = Rows#{Key => {Entry, Number, byte_size(Bytes)}},
                by_expiry = gb_trees:insert({Until, Number}, Key, Table#table.by_expiry),
                row_bytes = Table#table.row_bytes + byte_size(Bytes),
                next_row = max(Table#table.next_row, Number + 1)}.

prune(Time, #table{inline = Inline} = Before) ->
    Table = Before#table{horizon = horizon(Time, Before)},
    Now = Time - supervisorring_time:doubt(),
    Prune = fun(Key, {Until, _}, Acc) when Until =< Now -> expire(Key, Until, Acc);
               (_Key, _Entry, Acc) -> Acc
            end,
    prune_rows(Now, ?PRUNED_ROWS + map_size(Inline), maps:fold(Prune, Table, Inline)).

prune_rows(Now, Left, #table{by_expiry = Tree} = Table) ->
    case Left > 0 andalso not gb_trees:is_empty(Tree) andalso gb_trees:smallest(Tree) of
        {{Until, _}, Key} when Until =< Now -> prune_rows(Now, Left - 1, expire(Key, Until, Table));
        _ -> Table
    end.

expire(Key, Until, #table{horizon = Horizon} = Table) ->
    forget(Key, Table#table{horizon = max(Horizon, Until)}).
