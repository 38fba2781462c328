%% The one open write of a server on demand. It takes a record from the ledger to the store, sends
%% it again in another form if the store asks for that, and measures how long it takes.
%%
%% A large record that has changed little is sent as a delta. cnode/worker/server/splicer.h does the
%% same for a C++ server, and explains the forms of a save.
-module(supervisorring_write).

-export([new/0, request/1, mean_us/1, start/5, answered/4]).

-type host() :: supervisorring_host:host().
-type ledger() :: supervisorring_ledger:ledger().

-record(sent, {request :: reference(),
               generation :: term(),
               save :: supervisorring_checkpoint:save(),
               edits :: supervisorring_checkpoint:edits()}).

%% The record shares its binaries with the ledger's snapshot.
-record(splicer, {record :: erlang:iovec(),
                  head = none :: none | binary(),
                  misses = 0 :: non_neg_integer()}).

-record(write, {sent = none :: none | #sent{},
                began_us = 0 :: integer(),
                bytes = 0 :: non_neg_integer(),
                splicer = none :: none | #splicer{},
                mean_us = 0 :: integer()}).
-opaque write() :: #write{}.
-export_type([write/0]).

-define(LEAST_BYTES, 8192).
-define(PATIENCE, 4).
-define(RETRY_EVERY, 16).

-spec new() -> write().
new() -> #write{}.

%% The store's answer is {Request, _}, or the 'DOWN' of that monitor.
-spec request(write()) -> none | reference().
request(#write{sent = none}) -> none;
request(#write{sent = #sent{request = Request}}) -> Request.

%% Returns a moving average of the time that a write takes.
-spec mean_us(write()) -> integer().
mean_us(#write{mean_us = Mean}) -> Mean.

%% REQUIRES: no write is open.
-spec start(Record :: erlang:iovec(), supervisorring_checkpoint:edits(), ledger(), host(),
            write()) -> write().
start(Record, Edits, Ledger, Host, Write) ->
    %% A listing of ids does not look for the mark of deletion in splices.
    Before = case supervisorring_ledger:has_state(Ledger) of
                 true -> Write#write.splicer;
                 false -> none
             end,
    {Save, Splicer} = splice(Record, Before),
    Begun = Write#write{splicer = Splicer, began_us = now_us(), bytes = iolist_size(Record)},
    send(Save, Edits, Host, Begun).

splice(Record, Last) ->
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

send(Save, Edits, Host, Write) ->
    {Request, Generation} = supervisorring_host:begin_commit(Save, Edits, Host),
    Write#write{sent = #sent{request = Request, generation = Generation, save = Save,
                             edits = Edits}}.

%% Takes the store's answer. After `not_saved', the server has to end.
-spec answered(Answer :: tuple(), ledger(), host(), write()) ->
          {saved | open, ledger(), write()} | {not_saved, Why :: term()}.
answered(Answer, Ledger, Host, #write{sent = Sent, splicer = Splicer} = Write) ->
    #sent{generation = Generation, save = Save, edits = Edits} = Sent,
    case {supervisorring_host:commit_result(Answer, Generation), Splicer} of
        {{ok, Head}, #splicer{record = Record}} ->
            finish(ok, Ledger, Host, Write#write{splicer = #splicer{record = Record, head = Head}});
        {{error, needs_whole}, #splicer{record = Record}} ->
            {open, Ledger, send({base, iolist_to_binary(Record)}, Edits, Host, Write)};
        %% Only the store knows what fits, and a reply that does not must not fail its call.
        {{error, Refusal}, _} when is_binary(Refusal) ->
            case supervisorring_ledger:without_largest(Edits, Ledger) of
                {Smaller, Lighter} -> {open, Lighter, send(Save, Smaller, Host, Write)};
                none -> finish({error, Refusal}, Ledger, Host, Write)
            end;
        {Result, _} ->
            finish(Result, Ledger, Host, Write)
    end.

finish(Result, Before, Host, #write{began_us = Began, bytes = Bytes, mean_us = Mean} = Write) ->
    Child = supervisorring_host:child(Host),
    case supervisorring_ledger:written(Result, Before) of
        {ok, Ledger} ->
            Took = now_us() - Began,
            Measured = #{duration_us => Took, bytes => Bytes,
                         open_calls => supervisorring_ledger:open_calls(Ledger)},
            supervisorring_emitter:server(save, Measured, Child),
            {saved, Ledger, Write#write{sent = none, mean_us = Mean + (Took - Mean) div 4}};
        {not_saved, Refusal} when is_binary(Refusal) ->
            logger:error("supervisorring: server ~tP: not saved: ~ts", [Child, 12, Refusal]),
            {not_saved, Refusal};
        {not_saved, Outage} ->
            {not_saved, Outage}
    end.

now_us() -> erlang:monotonic_time(microsecond).
