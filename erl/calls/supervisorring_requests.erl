%% The requests that a child on demand has served, so that a repeat gets the same reply. The table
%% is saved with the state. cnode/worker/request_table.h is the same for a C++ child.
%%
%% Invariant: a request whose entry has been pruned expires at or before the horizon, so it is
%% refused, whatever the clock of this member says.
-module(supervisorring_requests).

-export([new/0, check/4, add/4, forget/2, has/2, prune/2]).

-type key() :: term().
%% Milliseconds since 1970.
-type time() :: integer().
-type result() :: {ok, Reply :: term()} | {failed, Reason :: term()}.
-type table() :: {Horizon :: time(), #{key() => {Until :: time(), result()}}}.
-export_type([key/0, time/0, result/0, table/0]).

-define(MAX_REQUESTS, 4096).

-spec new() -> table().
new() -> {0, #{}}.

%% Returns the result of a request that must not run: its earlier one, or a refusal.
-spec check(key(), Expires :: time(), Now :: time(), table()) -> new | result().
check(Key, Expires, Now, {Horizon, Entries} = Table) ->
    case Entries of
        #{Key := {Until, Result}} when Until > Now -> Result;
        _ when Expires =< Now; Expires =< Horizon -> {failed, expired};
        _ when map_size(Entries) < ?MAX_REQUESTS -> new;
        _ ->
            case map_size(element(2, prune(Now, Table))) < ?MAX_REQUESTS of
                true -> new;
                false -> {failed, too_many_requests}
            end
    end.

-spec add(key(), Until :: time(), result(), table()) -> table().
add(Key, Until, Result, {Horizon, Entries}) -> {Horizon, Entries#{Key => {Until, Result}}}.

-spec forget(key(), table()) -> table().
forget(Key, {Horizon, Entries}) -> {Horizon, maps:remove(Key, Entries)}.

-spec has(key(), table()) -> boolean().
has(Key, {_Horizon, Entries}) -> is_map_key(Key, Entries).

-spec prune(Now :: time(), table()) -> table().
prune(Now, {_Horizon, Entries} = Table) ->
    Prune = fun(Key, {Until, _}, {Horizon, Left}) when Until =< Now ->
                    {max(Horizon, Until), maps:remove(Key, Left)};
               (_Key, _Entry, Acc) -> Acc
            end,
    maps:fold(Prune, Table, Entries).
