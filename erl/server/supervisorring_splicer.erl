%% Turns the successive records of one server into what it sends to the store: a large record that
%% has changed little becomes a delta. cnode/worker/server/splicer.h is the same for a C++ server,
%% and explains the forms of a save.
-module(supervisorring_splicer).

-export([new/0, save/2, written/2]).

-define(LEAST_BYTES, 8192).
-define(PATIENCE, 4).
-define(RETRY_EVERY, 16).

%% The record shares its binaries with the ledger's snapshot.
-record(splicer, {record :: erlang:iovec(),
                  head = none :: none | binary(),
                  misses = 0 :: non_neg_integer()}).
-opaque splicer() :: #splicer{} | none.
-export_type([splicer/0]).

-spec new() -> splicer().
new() -> none.

%% No write may be open.
-spec save(Record :: erlang:iovec(), splicer()) -> {supervisorring_checkpoint:save(), splicer()}.
save(Record, Last) ->
    case {iolist_size(Record) >= ?LEAST_BYTES, Last} of
        {false, _} -> {iolist_to_binary(Record), none};
        {true, none} -> {iolist_to_binary(Record), #splicer{record = Record}};
        {true, #splicer{head = Head, misses = Misses}} ->
            case compare(Record, Last) of
                {none, Bytes} ->
                    {iolist_to_binary(Bytes), #splicer{record = Record, misses = Misses + 1}};
                {_Delta, Bytes} when Head =:= none ->
                    {{base, iolist_to_binary(Bytes)}, #splicer{record = Record}};
                {Delta, _Bytes} ->
                    {{splice, Head, Delta}, #splicer{record = Record}}
            end
    end.

%% It also returns the record, so that one that had to be flattened is not copied again.
compare(Record, #splicer{misses = Misses}) when Misses >= ?PATIENCE, Misses rem ?RETRY_EVERY > 0 ->
    {none, Record};
compare(Record, #splicer{record = Before}) ->
    case supervisorring_delta:between_parts(Before, Record) of
        none ->
            Bytes = iolist_to_binary(Record),
            {supervisorring_delta:between(iolist_to_binary(Before), Bytes), Bytes};
        Delta ->
            {Delta, Record}
    end.

%% Takes the store's answer. After `again', the write is still open, and is to be sent in that form.
-spec written(supervisorring_checkpoint:commit_result(), splicer()) ->
          {ok | {error, supervisorring_checkpoint:error()}, splicer()}
          | {again, supervisorring_checkpoint:save()}.
written({ok, Head}, #splicer{record = Record}) ->
    {ok, #splicer{record = Record, head = Head}};
written({error, needs_whole}, #splicer{record = Record}) ->
    {again, {base, iolist_to_binary(Record)}};
written(Result, Splicer) ->
    {Result, Splicer}.
