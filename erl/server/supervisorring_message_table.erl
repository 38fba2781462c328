%% The timers, messages, receipts and dead letters of an active server, as its next write will leave
%% them. It executes the operations of docs/internals/messages.md, and the port program's dispatcher
%% decides on them. cnode/worker/server/message_table.h is the same for a C++ server, and gives the
%% reasons for the limits.
-module(supervisorring_message_table).

-export([load/1, post/3, activate/2, drop_own/1, serve/3, commit/1, is_empty/1]).

-type time() :: supervisorring_requests:time().
-type kind() :: timer | message | receipt | dead.
-type queue_id() :: {kind(), Key :: term()}.
-type id() :: {Origin :: binary(), Counter :: pos_integer()}.
%% What a handler asks for. Its message is in the external format.
-type post() :: {tell, supervisorring:child_name(), binary()}
              | {schedule, Name :: term(), binary(), {at | 'after', integer()}, Every :: integer()}
              | {cancel, Name :: term()}.
-type job() :: {cast | info, binary()} | delete.
-type edits() :: #{Name :: binary() => supervisorring_checkpoint:side_row() | erase}.

-record(row, {queue :: queue_id(),
              id :: id(),
              due :: time(),
              body :: tuple(),
              bytes = 0 :: non_neg_integer()}).

-record(table, {origin :: binary(),
                next = 1 :: pos_integer(), % the next number, and the next counter
                rows = #{} :: #{Number :: pos_integer() => #row{}},
                queues = #{} :: #{queue_id() => gb_sets:set(pos_integer())},
                %% It has the first row of each queue.
                heads :: gb_sets:set({time(), pos_integer()}),
                bytes = #{} :: #{kind() => non_neg_integer()},
                edits = #{} :: edits()}).
%% A server without rows pays for no table.
-opaque table() :: #table{} | unused.
-export_type([table/0, post/0, job/0, edits/0]).

-define(FORMAT, 1).
-define(MAX_BACKLOG_BYTES, (4 * 1024 * 1024)).
-define(MAX_RECEIPT_BYTES, (12 * 1024 * 1024)).
-define(LISTED_LANES, 128).
-define(LISTED_ROWS, 128).

%% Exits if a row has another format.
-spec load([supervisorring_checkpoint:side_row()]) -> table().
load(SideRows) -> lists:foldl(fun load_row/2, unused, SideRows).

load_row({<<Letter, Number:64>>, Due, Bytes}, Before)
  when Letter =:= $t; Letter =:= $m; Letter =:= $i; Letter =:= $d ->
    #table{next = Next} = Table = used(Before),
    case binary_to_term(Bytes) of
        {?FORMAT, Queue, Id, Body} ->
            Row = #row{queue = Queue, id = Id, due = Due, body = Body, bytes = byte_size(Bytes)},
            insert(Number, Row, remove(Number, Table#table{next = max(Next, Number + 1)}));
        _ -> exit({bad_state, unknown_format})
    end;
load_row(_OfAnotherKind, Table) ->
    Table.

used(unused) ->
    #table{origin = erlang:md5(term_to_binary({make_ref(), os:system_time()})),
           heads = gb_sets:new()};
used(Table) ->
    Table.

-spec is_empty(table()) -> boolean().
is_empty(Table) -> Table =:= unused orelse Table#table.rows =:= #{}.

%% Returns the edits since the last commit.
-spec commit(table()) -> {edits(), table()}.
commit(unused) -> {#{}, unused};
commit(#table{edits = Edits} = Table) -> {Edits, Table#table{edits = #{}}}.

%% For handlers

-spec post(post(), Now :: time(), table()) -> {ok, table()} | full.
post(Post, Now, Table) ->
    try {ok, execute(operation(Post, Now), always, used(Table))}
    catch throw:full -> full
    end.

%% Applies the posts of an activation, each with its time. A timer keeps its time unless its period
%% has changed, since it may be what has woken the server. There is no limit, since only an active
%% server can work off its backlog.
-spec activate([{post(), time()}], table()) -> table().
activate(Posts, Table) ->
    Execute = fun({Post, Now}, Acc) -> ensure(operation(Post, Now), Acc) end,
    lists:foldl(Execute, used(Table), Posts).

ensure({set, Queue, _, {_, Bytes, _, Every, _}} = Operation, #table{rows = Rows} = Table) ->
    case [{Number, map_get(Number, Rows)} || {_, Number} <- head(Queue, Table)] of
        [{_, #row{body = {_, Bytes, _, Every, _}}}] -> Table;
        [{Number, #row{body = {Callback, _, At, Every, Crashes}} = Row}] ->
            put_row(Number, Row#row{body = {Callback, Bytes, At, Every, Crashes}}, never, Table);
        _ -> execute(Operation, never, Table)
    end;
ensure(Operation, Table) ->
    execute(Operation, never, Table).

%% `Now' is rounded down, and a timer must not fire early. The time 0 means "never" to the store.
operation({tell, Target, Bytes}, Now) ->
    {append, {message, Target}, Now, {Bytes, 0, 0}};
operation({schedule, Name, Bytes, First, Every}, Now) ->
    At = case First of {at, Time} -> max(Time, 1); {'after', Ms} -> Now + 1 + Ms end,
    {set, {timer, Name}, At, {info, Bytes, At, Every, 0}};
operation({cancel, Name}, _Now) ->
    {clear, {timer, Name}}.

%% The server has deleted itself, so its timers and dead letters go.
-spec drop_own(table()) -> table().
drop_own(unused) ->
    unused;
drop_own(#table{rows = Rows} = Table) ->
    lists:foldl(fun erase_row/2, Table,
                [Number || {Number, #row{queue = {Kind, _}}} <- maps:to_list(Rows),
                           Kind =:= timer orelse Kind =:= dead]).

%% For the dispatcher

%% After `done', the table has to commit together with the job.
-spec serve(Request :: tuple(), Now :: time(), table()) ->
          {reply, term()} | {done, job() | [], table()}.
serve({'$messages', Busy}, Now, Before) ->
    #table{heads = Heads} = Table = used(Before),
    {reply, due_queues(gb_sets:iterator(Heads), maps:from_keys(Busy, []), Now, [], Table)};
serve({'$messages', Guard, Operations, Job}, _Now, Before) ->
    Execute = fun(Operation, Table) -> execute(Operation, for_new_rows, Table) end,
    try
        case guard(Guard, used(Before)) of
            {holds, Table} -> {done, Job, lists:foldl(Execute, Table, Operations)};
            {repeated, Table} -> {done, [], Table};
            Refusal -> {reply, Refusal}
        end
    catch
        throw:full -> {reply, full}
    end.

guard(always, Table) ->
    {holds, Table};
guard({has, Number, Id}, #table{rows = Rows} = Table) ->
    case Rows of
        #{Number := #row{id = Id}} -> {holds, Table};
        #{} -> stale
    end;
guard({next, Queue, Previous, Counter, Due}, #table{rows = Rows} = Table) ->
    Seen = case head(Queue, Table) of
               [{_, Number}] -> element(1, (map_get(Number, Rows))#row.body);
               [] -> 0
           end,
    Receipt = {set, Queue, Due, {max(Seen, Counter), false}},
    if
        Seen < Previous -> early;
        Counter =< Seen -> {repeated, execute(Receipt, for_new_rows, Table)};
        true -> {holds, execute(Receipt, for_new_rows, Table)}
    end.

due_queues(Heads, Busy, Now, Listed, #table{rows = Rows, queues = Queues} = Table) ->
    case gb_sets:next(Heads) of
        none -> {lists:reverse(Listed), none};
        {{Due, Head}, Rest} ->
            #row{queue = Queue} = map_get(Head, Rows),
            if
                is_map_key(Queue, Busy) -> due_queues(Rest, Busy, Now, Listed, Table);
                Due > Now; length(Listed) =:= ?LISTED_LANES -> {lists:reverse(Listed), Due};
                true ->
                    Numbers = map_get(Queue, Queues),
                    First = first_rows(gb_sets:iterator(Numbers), ?LISTED_ROWS, Rows),
                    Entry = {Queue, gb_sets:size(Numbers), First},
                    due_queues(Rest, Busy, Now, [Entry | Listed], Table)
            end
    end.

first_rows(Numbers, Left, Rows) ->
    case Left > 0 andalso gb_sets:next(Numbers) of
        {Number, Rest} ->
            #row{id = Id, due = Due, body = Body} = map_get(Number, Rows),
            [{Number, Id, Due, Body} | first_rows(Rest, Left - 1, Rows)];
        _ -> []
    end.

%% Changes. They throw `full'.

execute({Verb, Queue, Due, Body}, Limit, #table{origin = Origin, next = Next} = Table) ->
    Number = case {Verb, head(Queue, Table)} of {set, [{_, Old}]} -> Old; _ -> Next end,
    put_row(Number, #row{queue = Queue, id = {Origin, Next}, due = Due, body = Body}, Limit,
            Table#table{next = Next + 1});
execute({clear, Queue}, _Limit, #table{queues = Queues} = Table) ->
    gb_sets:fold(fun erase_row/2, Table, maps:get(Queue, Queues, gb_sets:new()));
execute({erase, Number, Id}, _Limit, #table{rows = Rows} = Table) ->
    case Rows of
        #{Number := #row{id = Id}} -> erase_row(Number, Table);
        #{} -> Table
    end;
execute({update, Number, Id, Due, Body}, Limit, #table{rows = Rows} = Table) ->
    case Rows of
        #{Number := #row{id = Id} = Row} ->
            put_row(Number, Row#row{due = Due, body = Body}, Limit, Table);
        #{} -> Table
    end.

put_row(Number, #row{queue = {Kind, _} = Queue, id = Id, due = Due} = Row, Limit, Before) ->
    Bytes = term_to_binary({?FORMAT, Queue, Id, Row#row.body}, [{minor_version, 2}]),
    #table{bytes = #{Kind := Total}, edits = Edits} = Table =
        insert(Number, Row#row{bytes = byte_size(Bytes)}, remove(Number, Before)),
    IsLimited = Limit =:= always orelse
        Limit =:= for_new_rows andalso not is_map_key(Number, Before#table.rows),
    IsLimited andalso Total > limit(Kind) andalso throw(full),
    Name = name(Number, Row),
    Table#table{edits = Edits#{Name => {Name, Due, Bytes}}}.

limit(receipt) -> ?MAX_RECEIPT_BYTES;
limit(_Kind) -> ?MAX_BACKLOG_BYTES.

erase_row(Number, #table{rows = Rows, edits = Edits} = Table) ->
    remove(Number, Table#table{edits = Edits#{name(Number, map_get(Number, Rows)) => erase}}).

name(Number, #row{queue = {Kind, _}}) ->
    <<(map_get(Kind, #{timer => $t, message => $m, receipt => $i, dead => $d})), Number:64>>.

%% The indexes

insert(Number, #row{queue = Queue, bytes = Bytes} = Row, #table{rows = Rows} = Table) ->
    Numbers = maps:get(Queue, Table#table.queues, gb_sets:new()),
    set_queue(Queue, gb_sets:insert(Number, Numbers), Rows#{Number => Row}, Bytes, Table).

remove(Number, #table{rows = Rows, queues = Queues} = Table) ->
    case maps:take(Number, Rows) of
        {#row{queue = Queue, bytes = Bytes}, Rest} ->
            set_queue(Queue, gb_sets:delete(Number, map_get(Queue, Queues)), Rest, -Bytes, Table);
        error -> Table
    end.

set_queue({Kind, _} = Queue, Numbers, Rows, Growth,
          #table{queues = Queues, bytes = Bytes} = Before) ->
    Table = Before#table{rows = Rows, bytes = Bytes#{Kind => maps:get(Kind, Bytes, 0) + Growth},
                         queues = case gb_sets:is_empty(Numbers) of
                                      true -> maps:remove(Queue, Queues);
                                      false -> Queues#{Queue => Numbers}
                                  end},
    Others = lists:foldl(fun gb_sets:delete/2, Before#table.heads, head(Queue, Before)),
    Table#table{heads = lists:foldl(fun gb_sets:insert/2, Others, head(Queue, Table))}.

head(Queue, #table{queues = Queues, rows = Rows}) ->
    case Queues of
        #{Queue := Numbers} ->
            Number = gb_sets:smallest(Numbers),
            [{(map_get(Number, Rows))#row.due, Number}];
        #{} -> []
    end.
