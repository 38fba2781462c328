%% What a server on demand owes its callers and the store: the open calls, the next write, and the
%% replies that wait for a write. It is a value of the server's process (supervisorring_front), and
%% sends the replies itself. cnode/worker/server/server_ledger.h is the same for a C++ server.
%%
%% admit/4 opens a call, which is then `queued'. When its handler has returned, step/4 answers it,
%% or step/3 leaves it deferred until answer/3. A step is one callback's change of the state, rows,
%% timers and messages. take_write/2 begins a write of all unsaved steps, and written/2 ends it. One
%% write is open at a time, so the steps that end meanwhile share the next one.
%%
%% A saved reply stays on every replica until the next save, or for as long as its idempotency key.
%%
%% Invariants, which check_invariants/1 tests:
%%   1. No reply leaves before the store has every step before it, and none waits without a write.
%%   2. A retry finds its open call, and so gets the same result.
%%   3. A write has an entry for each call that its state may reflect, so that a successor does not
%%      run it again. That of a deferred call is `reply_lost' until the call is answered.
%%   4. A new timer or message is part of the next write. Only an erasure may wait without one.
%%   5. The posts of the activation are held, staged or in the table, and so never lost by a step.
-module(supervisorring_ledger).

-include("../supervisorring.hrl").
-include("supervisorring_requests.hrl").

-export([load/1, snapshot/1, confirm/1, admit/4, activated/3, step/3, step/4, answer/3, forget/2]).
-export([take_write/2, written/2, sweep/2, is_open/2, open_calls/1, is_settled/1, deletion/2]).
-export([post/3, hold/3, serve_dispatcher/4, roll_back/1, save_erasures/2]).
-export([inner_call/3, inner_reply/2, deferred/1, has_deferred/1, is_blank/1, save_held/1]).
-export([save_activation/1, writes_done/1, writes_needed/1, without_largest/2, fullness/1]).
-export([view_rows/2, clear_rows/1, keep_written_rows/1, has_state/1, callers/2]).
-export([check_invariants/1]).

-type from() :: gen_server:from().
-type time() :: supervisorring_requests:time().
%% `late' answers a request that has not run, since its caller was about to give up.
-type result() :: supervisorring_requests:result() | late.
-type snapshot() :: {Version :: pos_integer(), Encoded :: erlang:iovec()}.
-type change() :: snapshot() | {with_rows, supervisorring_row_table:change(), snapshot()}.
-type step() :: change() | unchanged.
-type key() :: plain | {id, supervisorring_requests:key()}.
%% The leading atom of a request, or the module of its struct.
-type kind() :: atom() | [].
-type fullness() :: {Percent :: non_neg_integer(),
                     replies | messages | timers | dead_letters | senders | rows}.

-define(TABLE, supervisorring_message_table).
-define(ROWS, supervisorring_row_table).

-record(call, {key :: key(),
               keep :: time(), % Its caller may repeat it until then.
               must_save = false :: boolean(), % Its reply needs a write even if it only reads.
               ack = at_once :: at_once | later | never, % when its caller acknowledges the reply
               has_inner_calls = false :: boolean(), % Its handler has called another server.
               kind = [] :: kind(), % of a request with an idempotency key
               retries = [] :: [from()], % They get the same result.
               since = queued :: queued | non_neg_integer()}). % `changes' before its handler ran

-record(reply, {to :: {pid(), Tag :: term()},
                key :: key(),
                result :: result(),
                acks_later = false :: boolean()}).

%% A call of the dispatcher whose job runs, and its reply if the handler returns.
-record(job, {from :: from(),
              reply = done :: done | {postponed, Ms :: non_neg_integer()}}).

-record(ledger,
        {%% The calls
         open = #{} :: #{from() => #call{}}, % admitted, and not answered yet
         by_key = #{} :: #{supervisorring_requests:key() => from()}, % those of them with an id
         swept_at = 0 :: time(), % when sweep/2 last closed the expired ones
         requests :: supervisorring_requests:table(), % the entries: results for repeated calls
         %% The replies that other servers keep for this one's handlers, until it releases them.
         inner = supervisorring_inner_replies:new() :: supervisorring_inner_replies:receipts(),

         %% The server after its last step, saved or not
         snapshot = {1, []} :: snapshot(), % its encoded state
         rows = ?ROWS:load(0) :: ?ROWS:table(), % the application's rows that the store may lack
         messages :: ?TABLE:table(), % its timers, messages, receipts and dead letters
         changes = 0 :: non_neg_integer(), % It grows with each change of these.
         is_deleted = false :: boolean(), % Its record has no state, and remains for its entries.
         is_blank = false :: boolean(), % It is marked so only because it has never had a state.

         %% The running callback
         staged = none :: none | {?TABLE:table()}, % `messages' with what it has posted
         job = none :: none | #job{}, % It is the handler of a timer or message.
         %% What the activation has posted waits here while the server has no saved state.
         %% `staged' means that the running callback has taken it along.
         held = [] :: [{?TABLE:post(), time()}] | staged,

         %% The next write
         %% `change' causes it. `activation' is a change that waits for the first step.
         unsaved = nothing :: nothing | activation | change,
         message_edits = #{} :: ?TABLE:edits(), % the rows of `messages' that it puts or erases
         waiting = [] :: [#reply{}], % the replies that wait for it, the newest first

         %% The open write and the earlier ones, which are numbered from 1
         writing = none :: none | [#reply{}], % the replies that wait for the open one, if any
         writes_done = 0 :: non_neg_integer(),
         erasing_write = 0 :: non_neg_integer(), % the last that has to erase delivered messages
         is_stored = false :: boolean()}). % The store has a record, or the open write makes it.
-opaque ledger() :: #ledger{}.
-export_type([ledger/0, result/0, snapshot/0, change/0, step/0, fullness/0]).

-define(MAX_OPEN_CALLS, 10000).
%% The store takes 1 MiB, and the fields before the state take less than 32 bytes.
-define(MAX_RECORD_BYTES, (1024 * 1024 - 32)).
%% A call without an id has no known deadline.
-define(PLAIN_CALL_MS, 60000).
%% A sweep goes through all open calls, so an overloaded server must not make one for each refusal.
-define(SWEEP_MS, 1000).

%% Returns the saved state and the ledger, from what the store has.
-spec load([] | {binary(), [supervisorring_checkpoint:side_row()]}) ->
          {supervisorring_handler:start(), ledger()} | unknown_format.
load([]) ->
    {initial, #ledger{requests = supervisorring_requests:load(0, #{}, []),
                      messages = ?TABLE:load([])}};
load({Bytes, Rows}) ->
    case binary_to_term(Bytes) of
        #'$server'{format = Format, version = Version, state = Saved, horizon = Horizon,
                   entries = #{} = Inline} when ?IS_KNOWN_FORMAT(Format) ->
            Entries = maps:without([?DELETED_MARK, ?ROWS_MARK], Inline),
            Requests = supervisorring_requests:load(Horizon, Entries, Rows),
            IsDeleted = is_map_key(?DELETED_MARK, Inline),
            {0, {ok, RowBytes}} = maps:get(?ROWS_MARK, Inline, {0, {ok, 0}}),
            {case IsDeleted of true -> initial; false -> {Version, Saved} end,
             #ledger{requests = Requests, is_stored = true, is_deleted = IsDeleted,
                     rows = ?ROWS:load(RowBytes), messages = ?TABLE:load(Rows)}};
        _ -> unknown_format
    end.

%% Returns the last good state. While none is saved, init/1 runs again, since it may subscribe.
-spec snapshot(ledger()) -> supervisorring_handler:start().
snapshot(#ledger{snapshot = {Version, Encoded}} = Ledger) ->
    case has_state(Ledger) of
        true -> {Version, binary_to_term(iolist_to_binary(Encoded))};
        false -> initial
    end.

-spec has_state(ledger()) -> boolean().
has_state(#ledger{is_stored = IsStored, unsaved = Unsaved, is_deleted = IsDeleted}) ->
    (IsStored orelse Unsaved =:= change) andalso not IsDeleted.

%% Calls

%% Causes a write, which shows that this instance is still the holder, and for which the next reply
%% waits. A record that exists only for that or for its entries is marked, and erased after them.
-spec confirm(ledger()) -> ledger().
confirm(#ledger{unsaved = nothing, is_stored = false} = Ledger) ->
    Ledger#ledger{unsaved = change, is_deleted = true, is_blank = true};
confirm(#ledger{unsaved = nothing} = Ledger) ->
    Ledger#ledger{unsaved = change};
confirm(Ledger) ->
    Ledger.

%% Only a new call is to be run. `failed_before' is a retry that gets the saved failure of its key.
-spec admit(from(), Request :: term(), time(), ledger()) ->
          {new | retry | failed_before | refusal, ledger()}.
admit(From, #'$request'{key = {key, _} = Key, request = Request} = Call, Now, Ledger) ->
    Kind = kind_of(Request),
    case first_kind(Call, Now, Ledger) of
        {ok, First} when First =/= Kind ->
            Reply = #reply{to = From, key = {id, Key}, result = {failed, {key_reused, First}}},
            {refusal, release(Reply, Ledger)};
        _SameOrUnknown ->
            admit_keyed(From, Call, Kind, Now, Ledger)
    end;
%% In place of MustSave, a caller may list the replies that it has got, which saves it a message.
admit(From, #'$request'{mode = Acks} = Call, Now, Ledger) when length(Acks) > 0 ->
    admit_call(From, Call, Now, lists:foldl(fun forget/2, Ledger, Acks));
admit(From, Call, Now, Ledger) ->
    admit_call(From, Call, Now, Ledger).

kind_of(Request) when tuple_size(Request) > 0, not is_tuple(element(1, Request)) ->
    kind_of(element(1, Request));
kind_of(#{'__struct__' := Module}) when is_atom(Module) -> Module;
kind_of(Request) when is_atom(Request) -> Request;
kind_of(_Other) -> [].

%% The kind has an entry of its own, which release 0.9 passes over.
first_kind(#'$request'{key = Key}, _Now, #ledger{by_key = ByKey, open = Open})
  when is_map_key(Key, ByKey) ->
    {ok, (map_get(map_get(Key, ByKey), Open))#call.kind};
first_kind(#'$request'{key = {key, Given} = Key, expires = Expires}, Now, Ledger) ->
    case supervisorring_requests:check(Key, Expires, Now, Ledger#ledger.requests) of
        {retry, _} -> supervisorring_requests:find({kind, Given}, Ledger#ledger.requests);
        _NewOrRefused -> none
    end.

admit_keyed(From, #'$request'{key = Key} = Call, Kind, Now, Before) ->
    case {admit_call(From, Call, Now, Before),
          supervisorring_requests:find(Key, Before#ledger.requests)} of
        {{new, #ledger{open = #{From := Opened} = Open} = Ledger}, _} ->
            {new, Ledger#ledger{open = Open#{From := Opened#call{kind = Kind}}}};
        {{retry, Ledger}, {failed, Reason}} when Reason =/= reply_lost -> {failed_before, Ledger};
        {RetryOrRefusal, _} -> RetryOrRefusal
    end.

admit_call(From, #'$request'{key = Key, keep = Keep}, _Now, #ledger{by_key = ByKey} = Ledger)
  when is_map_key(Key, ByKey) ->
    First = map_get(Key, ByKey),
    #{First := #call{retries = Retries, keep = Before} = Call} = Open = Ledger#ledger.open,

    %% The first attempt may have run on an instance that has failed since. Only a write shows that
    %% this one is still the holder.
    Joined = Call#call{retries = [From | Retries], keep = max(Keep, Before), must_save = true},
    {retry, Ledger#ledger{open = Open#{First := Joined}}};
admit_call(From, #'$request'{key = Key, expires = Expires, mode = Mode} = Request, Now, Ledger) ->
    case supervisorring_requests:check(Key, Expires, Now, Ledger#ledger.requests) of
        new ->
            Call = #call{key = {id, Key}, keep = Request#'$request'.keep, must_save = Mode =:= true,
                         ack = ack(Mode, Request#'$request'.request)},
            open(From, Call, Now, Ledger);
        %% A remembered result may not be saved yet, so it waits like any other.
        {Verdict, Result} ->
            {Verdict, release(#reply{to = From, key = {id, Key}, result = Result}, Ledger)}
    end;
admit_call(From, _Request, Now, Ledger) ->
    open(From, #call{key = plain, keep = Now + ?PLAIN_CALL_MS}, Now, Ledger).

%% A delivery needs no entry, since its receipt recognizes a repeat.
ack(Acks, _Request) when is_list(Acks) -> later;
ack(false, #'$messages'{guard = {next, _, _, _, _}}) -> never;
ack(_Mode, _Request) -> at_once.

open(From, #call{key = Key} = Call, _Now, #ledger{open = Open, by_key = ByKey} = Ledger)
  when map_size(Open) < ?MAX_OPEN_CALLS ->
    {new, Ledger#ledger{open = Open#{From => Call},
                        by_key = case Key of {id, Id} -> ByKey#{Id => From}; plain -> ByKey end}};
open(From, Call, Now, #ledger{swept_at = At} = Ledger) when abs(Now - At) > ?SWEEP_MS ->
    open(From, Call, Now, sweep(Now, Ledger));
open(From, #call{key = Key}, _Now, Ledger) ->
    %% A refusal shows nothing of the state, so it need not wait for a write.
    send(#reply{to = From, key = Key, result = {failed, overloaded}}, Ledger),
    {refusal, Ledger}.

close(From, #call{key = Key}, #ledger{open = Open, by_key = ByKey} = Ledger) ->
    Ledger#ledger{open = maps:remove(From, Open),
                  by_key = case Key of {id, Id} -> maps:remove(Id, ByKey); plain -> ByKey end}.

%% Closes the deferred calls that nobody waits for any more.
-spec sweep(time(), ledger()) -> ledger().
sweep(Now, #ledger{open = Open} = Ledger) ->
    IsOver = fun(_, #call{since = Since, keep = Keep}) -> Since =/= queued andalso Keep =< Now end,
    maps:fold(fun close/3, Ledger#ledger{swept_at = Now}, maps:filter(IsOver, Open)).

%% Returns the open calls whose handlers have returned.
-spec deferred(ledger()) -> [from()].
deferred(#ledger{open = Open}) ->
    [From || {From, #call{since = Since}} <- maps:to_list(Open), Since =/= queued].

-spec has_deferred(ledger()) -> boolean().
has_deferred(#ledger{open = Open}) -> is_any_deferred(maps:next(maps:iterator(Open))).

is_any_deferred({_, #call{since = queued}, Rest}) -> is_any_deferred(maps:next(Rest));
is_any_deferred(Next) -> Next =/= none.

%% Takes an acknowledgement, and passes it on for the inner calls.
-spec forget(supervisorring_requests:key(), ledger()) -> ledger().
forget({'$reply', Key, Keep}, #ledger{requests = Requests} = Before) ->
    Ledger = release_inner(Key, replies, Before),

    %% The caller no longer needs the reply, but a late repeat still must not run.
    case supervisorring_requests:has(Key, Requests) of
        true -> remember(#call{key = {id, Key}, keep = Keep}, {failed, reply_lost}, Ledger);
        false -> Ledger
    end;
forget(Key, Ledger) ->
    release_inner(Key, entries, remove_entry(Key, Ledger)).

remove_entry({key, Given} = Key, #ledger{requests = Before} = Ledger) ->
    Requests = lists:foldl(fun supervisorring_requests:forget/2, Before, [Key, {kind, Given}]),
    Ledger#ledger{requests = Requests};
remove_entry(Key, #ledger{requests = Requests} = Ledger) ->
    Ledger#ledger{requests = supervisorring_requests:forget(Key, Requests)}.

release_inner(Key, What, #ledger{inner = Inner} = Ledger) ->
    case supervisorring_inner_replies:has(Key, Inner) of
        true -> Ledger#ledger{inner = supervisorring_inner_replies:release(Key, What, Inner)};
        false -> Ledger
    end.

%% What the callbacks have done

%% The handler of that call is about to call another server.
-spec inner_call(from() | none, Expires :: time(), ledger()) -> ledger().
inner_call(From, Expires, #ledger{open = Open} = Ledger) ->
    case Open of
        #{From := #call{keep = Keep} = Call} ->
            Noted = Call#call{keep = max(Keep, Expires), has_inner_calls = true},
            Ledger#ledger{open = Open#{From := Noted}};
        #{} -> Ledger
    end.

-spec inner_reply(supervisorring_inner_replies:receipt(), ledger()) -> ledger().
inner_reply(Receipt, #ledger{inner = Inner} = Ledger) ->
    Ledger#ledger{inner = supervisorring_inner_replies:add(Receipt, Inner)}.

%% A change by activate/2 is written with the first step, since a candidate cannot write yet.
-spec activated(unchanged | changed | deleted, change(), ledger()) -> ledger().
activated(How, {with_rows, Change, Snapshot}, #ledger{rows = Rows} = Ledger) ->
    activated(How, Snapshot, Ledger#ledger{rows = ?ROWS:change(Change, Rows)});
activated(deleted, Snapshot, #ledger{messages = Messages, held = Held} = Ledger) ->
    Changed = change(Snapshot, Ledger#ledger{staged = {?TABLE:drop_own(Messages)}, held = []}),
    Changed#ledger{is_deleted = true, is_blank = false, held = Held};
activated(changed, Snapshot, #ledger{unsaved = nothing} = Ledger) ->
    apply_held(Ledger#ledger{snapshot = Snapshot, unsaved = activation});
activated(_How, Snapshot, Ledger) ->
    apply_held(Ledger#ledger{snapshot = Snapshot}).

-spec save_activation(ledger()) -> ledger().
save_activation(#ledger{unsaved = activation} = Ledger) ->
    Ledger#ledger{unsaved = change, is_deleted = false};
save_activation(Ledger) ->
    Ledger.

%% A callback has returned. Until its call is answered, a successor knows only that it has run.
-spec step(from() | none, step(), ledger()) -> ledger().
step(From, Snapshot, #ledger{open = Open} = Ledger) ->
    case Open of
        #{From := Call} ->
            Begun = begun(Call, Ledger),
            Noted = remember(Begun, {failed, reply_lost}, Ledger),
            change(Snapshot, Noted#ledger{open = Open#{From := Begun}});
        #{} -> change(Snapshot, Ledger)
    end.

%% The same for a callback that has returned the reply to its call.
-spec step(from(), step(), Reply :: term(), ledger()) -> ledger().
step(From, Snapshot, Reply, #ledger{open = Open} = Ledger) ->
    Changed = change(Snapshot, Ledger),
    case Open of
        #{From := Call} -> answer(From, begun(Call, Ledger), {ok, Reply}, Changed);
        #{} -> answer(From, {ok, Reply}, Changed)
    end.

begun(#call{since = queued} = Call, #ledger{changes = Changes}) -> Call#call{since = Changes};
begun(Call, _Ledger) -> Call.

change({with_rows, Change, Snapshot}, #ledger{rows = Rows} = Ledger) ->
    change(Snapshot, Ledger#ledger{rows = ?ROWS:change(Change, Rows)});
%% The step has posted too, so the staged table already has the posts of the activation.
change(Snapshot, #ledger{held = staged} = Ledger) ->
    change(Snapshot, Ledger#ledger{held = [], unsaved = change, is_deleted = false});
%% The held posts come last, since this step may give the server the state that they wait for.
change(Snapshot, #ledger{held = [_ | _] = Held} = Ledger) ->
    Changed = change(Snapshot, Ledger#ledger{held = []}),
    save_posts(apply_held(Changed#ledger{held = Held}));
change(Snapshot, #ledger{staged = {Table}} = Ledger) ->
    Changed = change(Snapshot, Ledger#ledger{staged = none}),
    case ?TABLE:commit(Table) of
        {Edits, _} when map_size(Edits) =:= 0 -> Changed;
        Committed -> edit(Committed, Changed)
    end;
%% A read causes no write, unless its reply may show what activate/2 has changed.
change(unchanged, Ledger) ->
    save_activation(Ledger);
change(Snapshot, #ledger{changes = Changes} = Ledger) ->
    Ledger#ledger{snapshot = Snapshot, changes = Changes + 1, unsaved = change,
                  is_deleted = false}.

remember(#call{key = plain}, _Result, Ledger) ->
    Ledger;
remember(#call{key = {id, {key, Given} = Key}, keep = Keep, kind = Kind}, Result, Ledger) ->
    Requests = supervisorring_requests:add({kind, Given}, Keep, {ok, Kind}, Ledger#ledger.requests),
    Ledger#ledger{requests = supervisorring_requests:add(Key, Keep, Result, Requests)};
remember(#call{key = {id, Key}, keep = Keep}, Result, #ledger{requests = Requests} = Ledger) ->
    Ledger#ledger{requests = supervisorring_requests:add(Key, Keep, Result, Requests)}.

-spec answer(from(), result(), ledger()) -> ledger().
answer(From, Result, #ledger{open = Open} = Ledger) ->
    case Open of
        #{From := Call} -> answer(From, Call, Result, Ledger);
        #{} -> release(#reply{to = From, key = plain, result = Result}, Ledger)
    end.

answer(From, Call, {ok, done}, #ledger{job = #job{from = From, reply = Reply}} = Ledger) ->
    answer(From, Call, {ok, Reply}, Ledger#ledger{job = none});
answer(From, #call{key = Key, ack = later, retries = []} = Call, {ok, _} = Result, Ledger) ->
    Reply = #reply{to = From, key = Key, result = Result, acks_later = true},
    release(Reply, conclude(Call, Result, close(From, Call, Ledger)));
answer(From, #call{key = Key, retries = Retries} = Call, Result, Ledger) ->
    Release = fun(To, Acc) -> release(#reply{to = To, key = Key, result = Result}, Acc) end,
    lists:foldl(Release, conclude(Call, Result, close(From, Call, Ledger)), [From | Retries]).

%% A request during which nothing has changed may run again, so it needs no entry. But one that has
%% failed may have undone its inner calls, whose saved replies would mislead a second attempt.
conclude(#call{has_inner_calls = true} = Call, {failed, _} = Result, Ledger) ->
    save_result(Call, Result, Ledger);
%% The failure is remembered in memory, so that a retry does not crash the handler again.
conclude(#call{key = {id, Key}, since = Since}, {failed, _} = Result, Ledger)
  when is_reference(Key), Since =:= queued orelse Since =:= Ledger#ledger.changes ->
    Requests = supervisorring_requests:forget(Key, Ledger#ledger.requests),
    Ledger#ledger{requests = supervisorring_requests:add_failure(Key, Result, Requests)};
%% The call cannot be repeated, or its handler has not run.
conclude(#call{key = Key, since = Since}, _Result, Ledger) when Key =:= plain; Since =:= queued ->
    Ledger;
conclude(#call{since = Since, must_save = MustSave} = Call, {Tag, _} = Result, Ledger)
  when Since < Ledger#ledger.changes, Call#call.ack =/= never; MustSave, Tag =:= ok ->
    save_result(Call, Result, Ledger);
conclude(#call{key = {id, Key}}, _Result, Ledger) ->
    remove_entry(Key, Ledger).

%% A record that exists only for its entries is marked, so that it is erased after them.
save_result(Call, Result, #ledger{is_stored = false, unsaved = Unsaved} = Ledger)
  when Unsaved =/= change ->
    save_result(Call, Result, Ledger#ledger{unsaved = change, is_deleted = true, is_blank = true});
save_result(Call, Result, Ledger) ->
    remember(Call, Result, apply_held(Ledger#ledger{unsaved = change})).

%% Even the reply of a read may show an earlier change, so it waits for that change's write.
release(Reply, #ledger{unsaved = change, waiting = Waiting} = Ledger) ->
    Ledger#ledger{waiting = [Reply | Waiting]};
release(Reply, #ledger{writing = Replies} = Ledger) when is_list(Replies) ->
    Ledger#ledger{writing = [Reply | Replies]};
release(Reply, Ledger) ->
    send(Reply, Ledger),
    Ledger.

send(#reply{to = From, key = {id, _}, result = late}, _Ledger) ->
    supervisorring_remote:reply(From, {'$served', late, {failed, timeout}});
send(#reply{to = From, key = {id, Key}, result = Result, acks_later = AcksLater}, Ledger) ->
    Holder = case holder(Key, Result, Ledger) of
                 Pid when is_pid(Pid), AcksLater -> {later, Pid, supervisorring_places};
                 Other -> Other
             end,
    supervisorring_remote:reply(From, {'$served', Holder, Result});
send(#reply{to = From, key = plain, result = {ok, Reply}}, _Ledger) ->
    gen_server:reply(From, Reply);
%% gen_server:call/3 exits with the reason of its monitor, although this server goes on.
send(#reply{to = {Caller, Tag}, key = plain, result = {failed, Reason}}, _Ledger) ->
    {To, Monitor} = case Tag of [alias | Alias] -> {Alias, Alias}; _ -> {Caller, Tag} end,
    To ! {'DOWN', Monitor, process, self(), Reason},
    ok.

%% The caller's clock may be wrong, which matters most for an entry that it never acknowledges.
holder(Key, Result, #ledger{requests = Requests})
  when Result =:= {failed, expired}; element(1, Key) =:= key ->
    Now = supervisorring_time:now_ms(),
    {clock, Now, supervisorring_requests:horizon(Now, Requests)};
holder(Key, _Result, #ledger{requests = Requests, inner = Inner}) ->
    case supervisorring_requests:has(Key, Requests) orelse
        supervisorring_inner_replies:has(Key, Inner) of
        true -> self();
        false -> none
    end.

%% Rows

-spec view_rows(supervisorring_row_format:query(), ledger()) -> ?ROWS:view().
view_rows(Query, #ledger{rows = Rows}) -> ?ROWS:view(Query, Rows).

%% The server deletes itself, and init/1 must find no rows. No write may begin before activated/3.
-spec clear_rows(ledger()) -> ledger().
clear_rows(#ledger{rows = Rows} = Ledger) -> Ledger#ledger{rows = ?ROWS:clear(Rows)}.

-spec keep_written_rows(ledger()) -> ledger().
keep_written_rows(#ledger{rows = Rows} = Ledger) -> Ledger#ledger{rows = ?ROWS:keep_write(Rows)}.

%% Timers and messages

%% Stages it for the next step.
-spec post(?TABLE:post(), time(), ledger()) -> {ok | full | no_handler, ledger()}.
post({postpone, Ms}, _Now, #ledger{job = Job} = Ledger) ->
    case {Job, ?TABLE:postpone(staged(Ledger))} of
        {#job{}, {ok, Table}} ->
            {ok, Ledger#ledger{staged = {Table}, job = Job#job{reply = {postponed, Ms}}}};
        _ -> {no_handler, Ledger}
    end;
%% The posts of the activation come first, so that a handler can cancel or replace their timers.
post(Post, Now, #ledger{held = [_ | _] = Held} = Ledger) ->
    post(Post, Now, Ledger#ledger{staged = {?TABLE:activate(Held, staged(Ledger))}, held = staged});
post(Post, Now, Ledger) ->
    case ?TABLE:post(Post, Now, staged(Ledger)) of
        {ok, Changed} -> {ok, Ledger#ledger{staged = {Changed}}};
        full -> {full, Ledger}
    end.

staged(#ledger{staged = none, messages = Table}) -> Table;
staged(#ledger{staged = {Table}}) -> Table.

%% Takes the posts of the activation or step that is reported next.
-spec hold([?TABLE:post()], time(), ledger()) -> ledger().
hold(Posts, Now, #ledger{held = Held} = Ledger) when is_list(Held) ->
    Ledger#ledger{held = Held ++ [{Post, Now} || Post <- Posts]}.

%% Has them count as a change of the next step, even if the server has no saved state.
-spec save_held(ledger()) -> ledger().
save_held(#ledger{held = [_ | _] = Held} = Ledger) ->
    case lists:all(fun({Post, _}) -> element(1, Post) =:= cancel end, Held) of
        true -> Ledger;
        false -> Ledger#ledger{unsaved = change, is_deleted = false}
    end;
save_held(Ledger) ->
    Ledger.

%% Like a change by activate/2, they cause no write before the first step.
apply_held(#ledger{held = []} = Ledger) ->
    Ledger;
apply_held(#ledger{held = Held, messages = Messages} = Ledger) ->
    case has_state(Ledger) of
        true ->
            edit_lazily(?TABLE:commit(?TABLE:activate(Held, Messages)), Ledger#ledger{held = []});
        false ->
            Ledger
    end.

edit_lazily({Edits, _Table}, Ledger) when map_size(Edits) =:= 0 ->
    Ledger;
edit_lazily(Committed, #ledger{unsaved = Unsaved} = Ledger) ->
    Next = case Unsaved of nothing -> activation; _ -> Unsaved end,
    (edit(Committed, Ledger))#ledger{unsaved = Next}.

save_posts(#ledger{unsaved = activation, message_edits = Next} = Ledger) when map_size(Next) > 0 ->
    Ledger#ledger{unsaved = change};
save_posts(Ledger) ->
    Ledger.

%% The handler is gone, and what it has posted is void unless the table has it. Without a state,
%% the next handler runs init/1 again, which puts its rows again.
-spec roll_back(ledger()) -> ledger().
roll_back(#ledger{rows = Rows} = Ledger) ->
    Kept = case has_state(Ledger) of true -> Rows; false -> ?ROWS:drop_activation(Rows) end,
    Ledger#ledger{staged = none, held = [], rows = Kept}.

%% Answers the call, unless it has a job for the handler. No callback may be running.
%% After {erased, Write}, the server has to call save_erasures/2 some time later.
-spec serve_dispatcher(from(), Request :: tuple(), time(), ledger()) ->
          {?TABLE:job() | [] | {erased, Write :: pos_integer()}, ledger()}.
serve_dispatcher(From, Request, Now, #ledger{messages = Messages} = Before) ->
    Ledger = save_posts(Before),
    try ?TABLE:serve(Request, Now, Messages) of
        {reply, Reply} -> {[], answer(From, {ok, Reply}, Ledger)};
        {done, [], Table} when Request#'$messages'.guard =:= delivered ->
            {{erased, next_write(Ledger)},
             answer(From, {ok, done}, erase_later(?TABLE:commit(Table), Ledger))};
        {done, [], Table} ->
            {[], answer(From, {ok, done}, apply_held(edit(?TABLE:commit(Table), Ledger)))};
        {done, Job, Table} -> {Job, Ledger#ledger{staged = {Table}, job = #job{from = From}}}
    catch
        error:Malformed -> {[], answer(From, {failed, Malformed}, Ledger)}
    end.

%% Returns for whom the job of that request runs.
-spec callers(#'$messages'{}, ledger()) -> [pid()].
callers(#'$messages'{guard = Guard}, #ledger{messages = Table}) -> ?TABLE:callers(Guard, Table).

%% A lost erasure only has its message offered again, so it is not worth a write of its own.
erase_later({Edits, Table}, #ledger{message_edits = Next} = Ledger) ->
    Ledger#ledger{messages = Table, message_edits = maps:merge(Next, Edits),
                  erasing_write = next_write(Ledger)}.

%% Causes the write that erases delivered messages, unless it has begun.
-spec save_erasures(Write :: non_neg_integer() | all, ledger()) -> ledger().
save_erasures(all, Ledger) ->
    save_erasures(Ledger#ledger.erasing_write, Ledger);
save_erasures(Write, #ledger{message_edits = Edits} = Ledger) ->
    case next_write(Ledger) of
        Write when map_size(Edits) > 0 -> Ledger#ledger{unsaved = change};
        %% The reminder for an earlier write must not cut the wait for this one short.
        _ -> Ledger
    end.

next_write(#ledger{writes_done = Done, writing = none}) -> Done + 1;
next_write(#ledger{writes_done = Done}) -> Done + 2.

%% The mark of a blank server only stood for a record without a state, which has rows now.
edit({Edits, Table}, #ledger{message_edits = Next, changes = Changes} = Ledger) ->
    Ledger#ledger{messages = Table, message_edits = maps:merge(Next, Edits),
                  changes = Changes + 1, unsaved = change,
                  is_deleted = Ledger#ledger.is_deleted andalso not Ledger#ledger.is_blank}.

add_edit(Name, erase, {Erase, Put}) -> {[Name | Erase], Put};
add_edit(Name, Bytes, {Erase, Put}) when is_binary(Bytes) -> {Erase, [{Name, 0, Bytes} | Put]};
add_edit(_Name, Row, {Erase, Put}) -> {Erase, [Row | Put]}.

%% Writes

%% The record is put together from its encoded elements, so the state is not encoded again.
-spec take_write(Clock :: fun(() -> time()), ledger()) ->
          none | {Record :: erlang:iovec(), supervisorring_checkpoint:edits(), ledger()}.
take_write(Clock, #ledger{unsaved = change, writing = none, requests = Before} = Ledger) ->
    %% The version byte of the external format belongs only before the whole record.
    {Version, [<<131, First/binary>> | Rest]} = Ledger#ledger.snapshot,
    State = [First | Rest],

    Room = ?MAX_RECORD_BYTES - iolist_size(State),
    {Format, Marks, RowEdits, Rows} = take_rows(Ledger),
    {Tail, Edits, Requests} = supervisorring_requests:take_write(Clock(), Room, Marks, Before),
    WithMessages = maps:fold(fun add_edit/3, Edits, Ledger#ledger.message_edits),

    {[head(Format, Version) | State] ++ [Tail], maps:fold(fun add_edit/3, WithMessages, RowEdits),
     Ledger#ledger{unsaved = nothing, requests = Requests, waiting = [], is_stored = true,
                   writing = Ledger#ledger.waiting, message_edits = #{}, rows = Rows}};
%% One write is open at a time, which is what batches the steps.
take_write(_Clock, #ledger{}) ->
    none.

%% Returns the record's format and marks, which depend on whether it has rows.
take_rows(#ledger{is_deleted = true, rows = Before}) ->
    {{Edits, _Bytes}, Rows} = ?ROWS:take_write(without_state, Before),
    {?PLAIN_FORMAT, #{?DELETED_MARK => {0, {ok, []}}}, Edits, Rows};
take_rows(#ledger{rows = Before}) ->
    case ?ROWS:take_write(with_state, Before) of
        {{Edits, 0}, Rows} ->
            {?PLAIN_FORMAT, #{}, Edits, Rows};
        {{Edits, Bytes}, Rows} ->
            {?ROWS_FORMAT, #{?ROWS_MARK => {0, {ok, Bytes}}}, Edits, Rows}
    end.

-spec without_largest(supervisorring_checkpoint:edits(), ledger()) ->
          {supervisorring_checkpoint:edits(), ledger()} | none.
without_largest(Edits, #ledger{requests = Before} = Ledger) ->
    case supervisorring_requests:without_largest(Edits, Before) of
        {Smaller, Requests} -> {Smaller, Ledger#ledger{requests = Requests}};
        none -> none
    end.

%% Returns the external format of a record up to its state.
head(Format, Version) when is_integer(Version), Version >= 0, Version < 256 ->
    <<131, 104, 6, 119, 7, "$server", 97, Format, 97, Version>>;
head(Format, Version) ->
    <<131, 104, 3, Head/binary>> = term_to_binary({'$server', Format, Version}),
    <<131, 104, 6, Head/binary>>.

%% After an error the server has to end. Its callers repeat their requests at the next instance,
%% unless the store has refused this very record.
-spec written(ok | {error, term()}, ledger()) -> {ok, ledger()} | {not_saved, term()}.
written(ok, #ledger{writing = Replies, writes_done = Done} = Ledger) ->
    lists:foreach(fun(Reply) -> send(Reply, Ledger) end, lists:reverse(Replies)),

    %% Nobody acknowledges a keyed request. Once it is saved, its handler cannot run again and ask
    %% for the replies of its inner calls.
    Keyed = [Key || #reply{key = {id, {key, _} = Key}} <- Replies],
    Saved = Ledger#ledger{writing = none, writes_done = Done + 1,
                          rows = ?ROWS:written(Ledger#ledger.rows)},
    {ok, lists:foldl(fun(Key, Acc) -> release_inner(Key, replies, Acc) end, Saved, Keyed)};
written({error, Refusal}, #ledger{writing = Replies} = Ledger) when is_binary(Refusal) ->
    [send(#reply{to = From, key = Key, result = {failed, {not_saved, Refusal}}}, Ledger)
     || #reply{to = From, key = {id, _} = Key} <- Replies],
    {not_saved, Refusal};
written({error, Why}, _Ledger) ->
    {not_saved, Why}.

%% Returns the kind of rows that is closest to its limit.
-spec fullness(ledger()) -> fullness().
fullness(#ledger{requests = Requests, messages = Messages, rows = Rows}) ->
    lists:max([{supervisorring_requests:percent_full(Requests), replies},
               ?TABLE:fullness(Messages), {?ROWS:percent_full(Rows), rows}]).

-spec writes_done(ledger()) -> non_neg_integer().
writes_done(#ledger{writes_done = Done}) -> Done.

%% Returns what writes_done/1 will be once all steps so far are saved.
-spec writes_needed(ledger()) -> non_neg_integer().
writes_needed(#ledger{unsaved = nothing} = Ledger) -> next_write(Ledger) - 1;
writes_needed(Ledger) -> next_write(Ledger).

-spec is_blank(ledger()) -> boolean().
is_blank(#ledger{is_deleted = IsDeleted, is_blank = IsBlank}) -> IsDeleted andalso IsBlank.

-spec is_open(from() | none, ledger()) -> boolean().
is_open(From, #ledger{open = Open}) -> is_map_key(From, Open).

-spec open_calls(ledger()) -> non_neg_integer().
open_calls(#ledger{open = Open}) -> map_size(Open).

-spec is_settled(ledger()) -> boolean().
is_settled(#ledger{unsaved = Unsaved, writing = Writing}) ->
    Unsaved =/= change andalso Writing =:= none.

%% The record of a server that has deleted itself stays for as long as it has replies. One that has
%% rows in its message table is passivated as usual, since the dispatcher comes back.
-spec deletion(time(), ledger()) -> none | {pending, Ms :: pos_integer()} | due.
deletion(Now, #ledger{is_deleted = true, requests = Requests, messages = Messages}) ->
    case ?TABLE:is_empty(Messages) andalso supervisorring_requests:last_expiry(Requests) - Now of
        false -> none;
        Ms when Ms > 0 -> {pending, Ms};
        _ -> due
    end;
deletion(_Now, #ledger{}) ->
    none.

%% Returns the numbers of the invariants that are broken.
-spec check_invariants(ledger()) -> [1..5].
check_invariants(#ledger{open = Open, unsaved = Unsaved, requests = Requests} = Ledger) ->
    WithIds = [{Id, From, Call} || {From, #call{key = {id, Id}} = Call} <- maps:to_list(Open)],
    Deferred = [Id || {Id, _, #call{since = Since}} <- WithIds, Since =/= queued],
    Puts = [Put || Put <- maps:values(Ledger#ledger.message_edits), Put =/= erase],

    Holds = [Ledger#ledger.waiting =:= [] orelse Unsaved =:= change,
             Ledger#ledger.by_key =:= maps:from_list([{Id, From} || {Id, From, _} <- WithIds]),
             lists:all(fun(Id) -> supervisorring_requests:has(Id, Requests) end, Deferred),
             Puts =:= [] orelse Unsaved =/= nothing,
             Ledger#ledger.held =/= staged orelse Ledger#ledger.staged =/= none],
    [Number || {Number, false} <- lists:enumerate(Holds)].
