%% @doc Lists the saved timers, messages and dead letters of servers on demand, and retries or drops
%% them. Call it on a member that runs the supervisor. `ringnode messages' does the same.
-module(supervisorring_messages).

-export([list/2, dead_letters/1, retry/3, drop/3]).

-export_type([entry/0]).

-type entry() :: #{id := supervisorring:id(), number := pos_integer(),
                   kind := timer | message | dead, message := term(), at := integer(),
                   name => term(), every => pos_integer(), to => supervisorring:child_name(),
                   from => supervisorring:child_name(), overdue => boolean(),
                   crashes => non_neg_integer(), reason => binary()}.
%% `id' is the server that keeps it: the sender of a message, or the target of a dead letter. `at'
%% is its next attempt, or the last one of a dead letter, in milliseconds since 1970.

%% @doc Returns what the server keeps, without activating it. Exits if the store cannot be read.
-spec list(supervisorring:sup(), supervisorring:id()) -> [entry()].
list(Sup, Id) ->
    {ok, Entries} = read(Sup, {list, Id}),
    [maps:update_with(message, fun binary_to_term/1, Entry) || Entry <- Entries].

%% @doc Returns the dead letters of all servers of the supervisor.
-spec dead_letters(supervisorring:sup()) -> [entry()].
dead_letters(Sup) ->
    [Entry || Id <- maps:keys(ids(Sup, start, #{})), #{kind := dead} = Entry <- list(Sup, Id)].

%% @doc Has the dead letter of that number delivered again.
-spec retry(supervisorring:sup(), supervisorring:id(), pos_integer()) -> ok | {error, binary()}.
retry(Sup, Id, Number) -> ask(Sup, {retry, Id, Number}).

%% @doc Deletes the entry of that number. A pending message may have arrived already.
-spec drop(supervisorring:sup(), supervisorring:id(), pos_integer()) -> ok | {error, binary()}.
drop(Sup, Id, Number) -> ask(Sup, {drop, Id, Number}).

ids(_Sup, done, Found) ->
    Found;
ids(Sup, Cursor, Found) ->
    {ok, Ids, Next} = read(Sup, {dead, Cursor}),
    ids(Sup, Next, maps:merge(Found, maps:from_keys(Ids, []))).

read(Sup, Request) ->
    case ask(Sup, Request) of
        {error, Why} -> exit({Why, {?MODULE, element(1, Request), [Sup]}});
        Answer -> Answer
    end.

ask(Sup, Request) -> supervisorring:store({messages, Sup, Request}).
