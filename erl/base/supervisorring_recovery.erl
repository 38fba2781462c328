%% The recovery state of the port program: the entries that it gets back when it is restarted.
%% cnode/supervision/port/beam.h describes them. Only supervisorring_routing interprets their
%% values.
-module(supervisorring_recovery).

-export([new/0, keep/2, unkeep/1, get/2, all/0, forget_children/1, forget_handlers/1]).

-type key() :: atom() | tuple().
-export_type([key/0]).

%% Creates the table, which the caller owns.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {read_concurrency, true}]),
    ok.

-spec keep(key(), Value :: term()) -> ok.
keep(Key, Value) ->
    true = ets:insert(?MODULE, {Key, Value}),
    ok.

-spec unkeep(key()) -> ok.
unkeep(Key) ->
    true = ets:delete(?MODULE, Key),
    ok.

-spec get(key(), Default :: term()) -> Value :: term().
get(Key, Default) ->
    case ets:lookup(?MODULE, Key) of
        [{_, Value}] -> Value;
        [] -> Default
    end.

-spec all() -> [{key(), Value :: term()}].
all() -> ets:tab2list(?MODULE).

%% Deletes the entries about the supervisor's children, which start anew.
-spec forget_children(supervisorring:sup()) -> ok.
forget_children(Sup) ->
    lists:foreach(fun forget/1,
                  [{child, Sup, '_'}, {history, Sup}, {handoff, Sup, '_'}, {ending, Sup}]).

%% Deletes the lists that the supervisor's handlers returned last.
-spec forget_handlers(supervisorring:sup()) -> ok.
forget_handlers(Sup) -> forget({handler, Sup, '_'}).

forget(KeyPattern) ->
    true = ets:match_delete(?MODULE, {KeyPattern, '_'}),
    ok.
