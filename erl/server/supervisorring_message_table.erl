%% The timers, messages, receipts and dead letters of an active server, as its next write will leave
%% them. It executes the operations of docs/internals/protocol.md, and the port program's dispatcher
%% decides on them. cnode/worker/server/message_table.h is the same for a C++ server, and gives the
%% rules for an activation and the reasons for the limits.
%%
%% This table also keeps the `$callers' of the handler that has posted a row, in memory only. A job
%% runs for them if its row is in the same table, as that of a timer is.
-module(supervisorring_message_table).

-export([load/1, post/3, postpone/1, activate/2, drop_own/1, serve/3, commit/1, is_empty/1]).
-export([fullness/1, callers/2]).

-type time() :: supervisorring_requests:time().
-type kind() :: timer | message | receipt | dead.
-type queue_id() :: {kind(), Key :: term()}.
-type id() :: {Origin :: binary(), Counter :: pos_integer()}.
%% What a handler asks for. Its message is in the external format.
-type post() :: {tell, supervisorring:child_name(), binary(), notes()}
              | {schedule, Name :: term(), binary(), {at | 'after', integer()}, Every :: integer(),
                 notes()}
              | {cancel, Name :: term()} | {postpone, Ms :: non_neg_integer()}.
-type notes() :: #{attempts | backoff | since | marks | marked_in | meta => integer() | tuple(),
                   callers | unsaved_callers => [pid()]}.
-type job() :: {cast | info, binary()} | delete.
-type edits() :: #{Name :: binary() => supervisorring_checkpoint:side_row() | erase}.

-record(row, {queue :: queue_id(),
              id :: id(),
              due :: time(),
              body :: tuple(),
              notes :: notes(),
              callers = [] :: [pid()], % of the handler that has posted it; they are not saved
              bytes = 0 :: non_neg_integer()}).

-record(table, {origin :: binary(),
                next = 1 :: pos_integer(), % the next number, and the next counter
                rows = #{} :: #{Number :: pos_integer() => #row{}},
                queues = #{} :: #{queue_id() => gb_sets:set(pos_integer())},
                %% It has the first row of each queue.
                %% Timers come last, so that a listing need not pass them.
                heads :: gb_sets:set({IsTimer :: boolean(), {time(), pos_integer()}}),
                bytes = #{} :: #{kind() | {message, term()} => pos_integer()},
                %% This queue was the longest when it last changed.
                longest_outbox = none :: none | queue_id(),
                %% The queue that the request of the running job has changed, and its row before.
                before_job = none :: none | replaced | {queue_id(), [{pos_integer(), #row{}}]},
                edits = #{} :: edits()}).
%% A server without rows pays for no table.
-opaque table() :: #table{} | unused.
-export_type([table/0, post/0, job/0, edits/0]).

-define(FORMAT, 1).
-define(MAX_BACKLOG_BYTES, (4 * 1024 * 1024)).
-define(MAX_OUTBOX_BYTES, (2 * ?MAX_BACKLOG_BYTES)).
-define(MAX_RECEIPT_BYTES, (12 * 1024 * 1024)).
-define(LISTED_LANES, 128).
-define(LISTED_ROWS, 256).
-define(BATCH_MS, 15000).

%% Exits if a row has another format.
-spec load([supervisorring_checkpoint:side_row()]) -> table().
load(SideRows) -> lists:foldl(fun load_row/2, unused, SideRows).

load_row({<<Letter, Number:64>>, Due, Bytes}, Before)
  when Letter =:= $t; Letter =:= $m; Letter =:= $i; Letter =:= $d ->
    #table{next = Next} = Table = used(Before),
    case binary_to_term(Bytes) of
        {?FORMAT, Queue, StoredId, StoredBody} ->
            {Id, NotesOfId} = take_notes(StoredId),
            {Body, NotesOfBody} = take_notes(StoredBody),
            Row = #row{queue = Queue, id = Id, due = Due, body = Body,
                       notes = maps:merge(NotesOfId, NotesOfBody), bytes = byte_size(Bytes)},
            insert(Number, Row, remove(Number, Table#table{next = max(Next, Number + 1)}));
        _ -> exit({bad_state, unknown_format})
    end;
load_row(_OfAnotherKind, Table) ->
    Table.

take_notes(Tuple) when is_map(element(tuple_size(Tuple), Tuple)) ->
    {erlang:delete_element(tuple_size(Tuple), Tuple), element(tuple_size(Tuple), Tuple)};
take_notes(Tuple) ->
    {Tuple, #{}}.

add_notes(Tuple, Notes) when map_size(Notes) =:= 0 -> Tuple;
add_notes(Tuple, Notes) -> erlang:append_element(Tuple, Notes).

used(unused) ->
    #table{origin = erlang:md5(term_to_binary({make_ref(), os:system_time()})),
           heads = gb_sets:new()};
used(Table) ->
    Table.

-spec is_empty(table()) -> boolean().
is_empty(Table) -> Table =:= unused orelse Table#table.rows =:= #{}.

%% Returns the kind of rows that is closest to its limit.
-spec fullness(table()) -> supervisorring_ledger:fullness().
fullness(unused) ->
    {0, messages};
fullness(#table{bytes = Bytes, longest_outbox = Longest}) ->
    Used = fun(Key) -> maps:get(Key, Bytes, 0) end,
    lists:max([{100 * (Used(message) + Used(Longest)) div ?MAX_OUTBOX_BYTES, messages},
               {100 * Used(timer) div ?MAX_BACKLOG_BYTES, timers},
               {100 * Used(dead) div ?MAX_BACKLOG_BYTES, dead_letters},
               {100 * Used(receipt) div ?MAX_RECEIPT_BYTES, senders}]).

%% Returns the edits since the last commit.
-spec commit(table()) -> {edits(), table()}.
commit(unused) -> {#{}, unused};
commit(#table{edits = Edits} = Table) -> {Edits, Table#table{edits = #{}, before_job = none}}.

%% For handlers

-spec post(post(), Now :: time(), table()) -> {ok, table()} | full.
post(Post, Now, Table) ->
    Operation = operation(Post, Now),
    try execute(Operation, always, used(Table)) of
        #table{before_job = {Queue, _}} = Changed when Queue =:= element(2, Operation) ->
            {ok, Changed#table{before_job = replaced}};
        Changed -> {ok, Changed}
    catch
        throw:full -> full
    end.

%% Leaves the running job pending, unless it is a timer that its handler has replaced or cancelled.
-spec postpone(table()) -> {ok, table()} | no_job.
postpone(#table{before_job = {Queue, Rows}} = Table) ->
    Restore = fun({Number, Row}, Acc) -> put_row(Number, Row, never, Acc) end,
    {ok, lists:foldl(Restore, execute({clear, Queue}, never, Table), Rows)};
postpone(#table{before_job = replaced} = Table) -> {ok, Table};
postpone(_Table) -> no_job.

%% Applies the posts of an activation, each with its time. A timer keeps its time unless its period
%% has changed, since it may be what has woken the server. There is no limit, since only an active
%% server can work off its backlog.
-spec activate([{post(), time()}], table()) -> table().
activate(Posts, Table) ->
    Execute = fun({Post, Now}, Acc) -> ensure(operation(Post, Now), Acc) end,
    lists:foldl(Execute, used(Table), Posts).

ensure({set, Queue, _, {_, Bytes, _, Every, _, Wanted}} = Operation, Table) ->
    case first_row(Queue, Table) of
        [{Number, #row{body = {_, _, _, Every, _} = Body, notes = Old} = Row}] ->
            Retry = [attempts, backoff],
            Notes = maps:merge(maps:without(Retry, Old), maps:with([meta | Retry], Wanted)),
            case Row#row{body = setelement(2, Body, Bytes), notes = Notes} of
                Row -> Table;
                Changed -> put_row(Number, Changed, never, Table)
            end;
        _ -> execute(Operation, never, Table)
    end;
ensure(Operation, Table) ->
    execute(Operation, never, Table).

%% `Now' is rounded down, and a timer must not fire early. The time 0 means "never" to the store.
operation({tell, Target, Bytes, Notes}, Now) ->
    {append, {message, Target}, Now, {Bytes, 0, 0, Notes}};
operation({schedule, Name, Bytes, {'after', Ms}, Every, Notes}, Now) ->
    operation({schedule, Name, Bytes, {at, Now + 1 + Ms}, Every, Notes#{since => Now + 1}}, Now);
operation({schedule, Name, Bytes, {at, Time}, Every, Notes}, _Now) ->
    At = max(Time, 1),
    {set, {timer, Name}, At, {info, Bytes, At, Every, 0, Notes}};
operation({cancel, Name}, _Now) ->
    {clear, {timer, Name}}.

%% The server has deleted itself, so its timers and dead letters go.
-spec drop_own(table()) -> table().
drop_own(unused) ->
    unused;
drop_own(Table) ->
    erase_kinds([timer, dead], Table).

erase_kinds(Kinds, #table{rows = Rows} = Table) ->
    lists:foldl(fun erase_row/2, Table,
                [Number || {Number, #row{queue = {Kind, _}}} <- maps:to_list(Rows),
                           lists:member(Kind, Kinds)]).

%% For the dispatcher

%% After `done', the table has to commit together with the job.
-spec serve(Request :: tuple(), Now :: time(), table()) ->
          {reply, term()} | {done, job() | [], table()}.
serve({'$messages', Busy}, Now, Before) ->
    #table{heads = Heads} = Table = used(Before),
    Skipped = maps:from_keys(Busy, []),
    [{Others, OfOthers}, {Timers, OfTimers}] =
        [due_queues(gb_sets:iterator_from({IsTimer, 0}, Heads), {IsTimer, Skipped, Now},
                    ?LISTED_LANES, [], Table)
         || IsTimer <- [false, true]],
    %% An atom sorts after all times.
    {reply, {[Entry || {_Head, Entry} <- lists:keymerge(1, Others, Timers)],
             min(OfOthers, OfTimers)}};
serve({'$messages', Guard, Operations, Job}, _Now, Before) ->
    Execute = fun(Operation, Table) -> execute(Operation, for_new_rows, Table) end,
    try
        Used = used(Before),
        case guard(Guard, Used) of
            {holds, Table} ->
                Changed = lists:foldl(Execute, Table, Operations),
                {done, Job, Changed#table{before_job = before_job(Guard, Job, Used)}};
            {repeated, Table} -> {done, [], Table};
            Refusal -> {reply, Refusal}
        end
    catch
        throw:full -> {reply, full}
    end.

%% Returns for whom a job runs that this instance has posted itself: a timer, or a message to its
%% own id. Nobody else's row has this origin.
-spec callers(Guard :: term(), table()) -> [pid()].
callers({has, Number, Id}, #table{} = Table) ->
    case find(Number, Id, Table) of
        none -> [];
        #row{callers = Callers} -> Callers
    end;
callers({next, {receipt, {_Sender, Origin}}, _, Counter, _}, #table{origin = Origin} = Table) ->
    callers({has, Counter, {Origin, Counter}}, Table);
callers(_Guard, _Table) ->
    [].

before_job({has, Number, _}, {_, _}, #table{rows = Rows} = Table) ->
    #row{queue = Queue} = map_get(Number, Rows),
    {Queue, first_row(Queue, Table)};
before_job({next, Queue, _, _, _}, {_, _}, Table) -> {Queue, first_row(Queue, Table)};
before_job(_Guard, _Job, _Table) -> none.

guard(Guard, Table) when Guard =:= always; Guard =:= delivered ->
    {holds, Table};
guard({has, _, _} = Guard, Table) ->
    guard([Guard], Table);
guard(Guards, Table) when is_list(Guards) ->
    case lists:all(fun({has, Number, Id}) -> find(Number, Id, Table) =/= none end, Guards) of
        true -> {holds, Table};
        false -> stale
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

due_queues(Heads, {IsTimer, Busy, Now} = Wanted, Left, Listed, #table{rows = Rows} = Table) ->
    case gb_sets:next(Heads) of
        {{IsTimer, {Due, Number} = Head}, Rest} ->
            #row{queue = Queue} = map_get(Number, Rows),
            if
                is_map_key(Queue, Busy) -> due_queues(Rest, Wanted, Left, Listed, Table);
                Due > Now; Left =:= 0 -> {lists:reverse(Listed), Due};
                true ->
                    Numbers = map_get(Queue, Table#table.queues),
                    First = first_rows(gb_sets:iterator(Numbers), ?LISTED_ROWS, Rows),
                    Entry = {Queue, gb_sets:size(Numbers), First},
                    due_queues(Rest, Wanted, Left - 1, [{Head, Entry} | Listed], Table)
            end;
        _NoneOfThatKind ->
            {lists:reverse(Listed), none}
    end.

first_rows(Numbers, Left, Rows) ->
    case Left > 0 andalso gb_sets:next(Numbers) of
        {Number, Rest} ->
            #row{id = Id, due = Due, body = Body, notes = Notes} = map_get(Number, Rows),
            [{Number, Id, Due, add_notes(Body, Notes)} | first_rows(Rest, Left - 1, Rows)];
        _ -> []
    end.

%% Changes. They throw `full'.

execute({Verb, Queue, Due, Noted}, Limit, #table{origin = Origin, next = Next} = Table) ->
    Number = case {Verb, head(Queue, Table)} of {set, [{_, Old}]} -> Old; _ -> Next end,
    {Body, Notes} = take_notes(Noted),
    Callers = case {Limit, Table#table.rows} of
                  %% The dispatcher sets a periodic timer to its next time.
                  {for_new_rows, #{Number := Replaced}} -> Replaced#row.callers;
                  _ -> maps:get(unsaved_callers, Notes, [])
              end,

    Row = #row{queue = Queue, id = {Origin, Next}, due = Due, body = Body,
               notes = maps:remove(unsaved_callers, Notes), callers = Callers},
    put_row(Number, Row, Limit, Table#table{next = Next + 1});
execute(purge, _Limit, Table) ->
    erase_kinds([timer, message, dead], Table);
execute({clear, Queue}, _Limit, #table{queues = Queues} = Table) ->
    gb_sets:fold(fun erase_row/2, Table, maps:get(Queue, Queues, gb_sets:new()));
execute({erase, Number, Id}, _Limit, Table) ->
    case find(Number, Id, Table) of
        none -> Table;
        #row{} -> erase_row(Number, Table)
    end;
execute({update, Number, Id, Due, Noted}, Limit, Table) ->
    {Body, Notes} = take_notes(Noted),
    case find(Number, Id, Table) of
        none -> Table;
        Row -> put_row(Number, Row#row{due = Due, body = Body, notes = Notes}, Limit, Table)
    end.

%% The notes are stored in the id, where release 0.4 keeps them without looking at them.
put_row(Number, #row{queue = Queue, id = Id, due = Due, notes = Notes} = Row, Limit, Before) ->
    Stored = {?FORMAT, Queue, add_notes(Id, Notes), Row#row.body},
    Bytes = term_to_binary(Stored, [{minor_version, 2}]),
    #table{bytes = Used, edits = Edits} = Table =
        insert(Number, Row#row{bytes = byte_size(Bytes)}, remove(Number, Before)),
    IsLimited = Limit =:= always orelse
        Limit =:= for_new_rows andalso not is_map_key(Number, Before#table.rows),
    Name = name(Number, Row),
    case IsLimited andalso is_over_limit(Queue, Used) of
        true -> throw(full);
        false -> Table#table{edits = Edits#{Name => {Name, Due, Bytes}}}
    end.

is_over_limit({message, _} = Queue, #{message := Total} = Used) ->
    Total + map_get(Queue, Used) > ?MAX_OUTBOX_BYTES;
is_over_limit({receipt, _}, #{receipt := Total}) -> Total > ?MAX_RECEIPT_BYTES;
is_over_limit({Kind, _}, Used) -> map_get(Kind, Used) > ?MAX_BACKLOG_BYTES.

erase_row(Number, #table{rows = Rows, edits = Edits} = Table) ->
    remove(Number, Table#table{edits = Edits#{name(Number, map_get(Number, Rows)) => erase}}).

name(Number, #row{queue = {Kind, _}}) ->
    <<(map_get(Kind, #{timer => $t, message => $m, receipt => $i, dead => $d})), Number:64>>.

%% The indexes

find(Number, StoredId, #table{rows = Rows}) ->
    {Id, _Notes} = take_notes(StoredId),
    case Rows of
        #{Number := #row{id = Id} = Row} -> Row;
        #{} -> none
    end.

first_row(Queue, #table{rows = Rows} = Table) ->
    [{Number, map_get(Number, Rows)} || {_, Number} <- head(Queue, Table)].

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
    OfQueue = case Kind of message -> add_bytes(Queue, Growth, Bytes); _ -> Bytes end,
    Table = Before#table{rows = Rows, bytes = add_bytes(Kind, Growth, OfQueue),
                         longest_outbox = longer(Queue, Before#table.longest_outbox, OfQueue),
                         queues = case gb_sets:is_empty(Numbers) of
                                      true -> maps:remove(Queue, Queues);
                                      false -> Queues#{Queue => Numbers}
                                  end},
    Entries = fun(Of) -> [{Kind =:= timer, Head} || Head <- head(Queue, Of)] end,
    Others = lists:foldl(fun gb_sets:delete/2, Before#table.heads, Entries(Before)),
    Table#table{heads = lists:foldl(fun gb_sets:insert/2, Others, Entries(Table))}.

longer(Queue, Other, Bytes) ->
    case maps:get(Queue, Bytes, 0) > maps:get(Other, Bytes, 0) of
        true -> Queue;
        false -> Other
    end.

add_bytes(Key, Growth, Bytes) ->
    case maps:get(Key, Bytes, 0) + Growth of
        0 -> maps:remove(Key, Bytes);
        Sum -> Bytes#{Key => Sum}
    end.

head(Queue, #table{queues = Queues, rows = Rows}) ->
    case Queues of
        #{Queue := Numbers} ->
            Number = gb_sets:smallest(Numbers),
            [{turn_of(Queue, (map_get(Number, Rows))#row.due), Number}];
        #{} -> []
    end.

%% Receipts expire in batches, as by turn_of() of cnode/worker/server/message_rows.h.
turn_of({receipt, _}, Due) -> (Due + ?BATCH_MS - 1) div ?BATCH_MS * ?BATCH_MS;
turn_of(_Queue, Due) -> Due.
