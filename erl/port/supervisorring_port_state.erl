%% What the port owner publishes to other processes, and finds again after its own restart.
%%
%%   generation   the number of the latest port program
%%   os_process   that program's operating system process
%%   workers      the stamps that the libraries of C++ workers had at its start or its last reload
%%   overloaded   whether the program of that port's owner has too much to read
%%   acks         whether the relays acknowledge gossip
%%   has_left     whether this member has left the ring
%%   view         the members of the last view
%%   hidden_from  the nodes whose connections this member has made hidden
%%   run          the state of the function that an `exec' request runs
%%   last_run     the process of the latest such function for a child
-module(supervisorring_port_state).

-export([new/0, get/2, set/2, unset/1, unset/2]).

-type key() :: generation | os_process | workers | acks | has_left | view | hidden_from
             | {overloaded, pid() | []}
             | {run, supervisorring_pending:tag()} | {last_run, supervisorring_children:key()}.

%% Creates the table, which the caller owns.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {read_concurrency, true}]),
    ok.

-spec get(key(), Default :: term()) -> Value :: term().
get(Key, Default) ->
    case ets:lookup(?MODULE, Key) of
        [{_, Value}] -> Value;
        [] -> Default
    end.

-spec set(key(), Value :: term()) -> ok.
set(Key, Value) ->
    true = ets:insert(?MODULE, {Key, Value}),
    ok.

%% Most keys are not set, and the table's write lock would hold up all its readers.
-spec unset(key()) -> ok.
unset(Key) ->
    case ets:whereis(?MODULE) =/= undefined andalso ets:member(?MODULE, Key) of
        true -> true = ets:delete(?MODULE, Key), ok;
        false -> ok
    end.

%% Deletes the entry only if it still has that value.
-spec unset(key(), Value :: term()) -> ok.
unset(Key, Value) ->
    true = ets:delete_object(?MODULE, {Key, Value}),
    ok.
