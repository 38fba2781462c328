%% The replies that other servers remember for the inner calls of this one, by outer call.
%% cnode/worker/server/inner_replies.h is the same for a C++ server, and gives the rules.
-module(supervisorring_inner_replies).

-export([new/0, add/2, has/2, release/3]).

-type key() :: supervisorring_requests:key().
-type receipt() :: {Holder :: pid(), InnerKey :: key(), Keep :: supervisorring_requests:time(),
                    WasSentOnce :: boolean()}.
-opaque receipts() :: #{Outer :: key() => [receipt()]}.
-export_type([receipt/0, receipts/0]).

-define(MAX_OUTER_CALLS, 10000).

-spec new() -> receipts().
new() -> #{}.

-spec add(receipt(), receipts()) -> receipts().
add(Receipt, Receipts) when map_size(Receipts) >= ?MAX_OUTER_CALLS ->
    add(Receipt, #{});
add({_, {'$inner', Outer, _, _}, _, _} = Receipt, Receipts) ->
    Receipts#{Outer => [Receipt | maps:get(Outer, Receipts, [])]}.

-spec has(Outer :: key(), receipts()) -> boolean().
has(Outer, Receipts) -> is_map_key(Outer, Receipts).

-spec release(Outer :: key(), entries | replies, receipts()) -> receipts().
release(Outer, What, Receipts) ->
    case maps:take(Outer, Receipts) of
        {Taken, Rest} -> lists:foreach(fun(Receipt) -> send(What, Receipt) end, Taken), Rest;
        error -> Receipts
    end.

send(entries, {Holder, Key, _Keep, true}) ->
    erlang:send(Holder, {'$forget', Key}, [noconnect, nosuspend]);
send(_What, {Holder, Key, Keep, _}) ->
    erlang:send(Holder, {'$forget', {'$reply', Key, Keep}}, [noconnect, nosuspend]).
