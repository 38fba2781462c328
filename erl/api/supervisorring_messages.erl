%% @doc Lists the saved timers, messages and dead letters of servers on demand, and retries or drops
%% them. Call it on a member that runs the supervisor. `ringnode messages' does the same.
%%
%% A change also reaches a server that cannot start or is quarantined. One that stays busy for two
%% seconds is killed for it, and starts again from its saved state.
-module(supervisorring_messages).

-export([list/2, dead_letters/1, retry/3, drop/3, drop_all/2]).
-export([retry_dead_letters/1, drop_dead_letters/1]).

-export_type([entry/0]).

-type entry() :: #{id := supervisorring:id(), number := pos_integer(),
                   kind := timer | message | dead, message := term(), at := integer(),
                   name => term(), every => pos_integer(), to => supervisorring:child_name(),
                   from => supervisorring:child_name(), overdue => boolean(),
                   crashes => non_neg_integer(), reason => binary(), suspended => true}.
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

%% @doc Deletes all timers, messages and dead letters of the server, and leaves its state. That ends
%% a loop of messages in which it takes part.
-spec drop_all(supervisorring:sup(), supervisorring:id()) -> ok | {error, binary()}.
drop_all(Sup, Id) -> ask(Sup, {drop_all, Id}).

%% @doc Has all dead letters of the supervisor delivered again. An error names the servers for which
%% that has failed.
-spec retry_dead_letters(supervisorring:sup()) -> ok | {error, [{supervisorring:id(), binary()}]}.
retry_dead_letters(Sup) -> for_dead_letters(Sup, retry_dead).

%% @doc Deletes all dead letters of the supervisor. An error names the servers that still have some.
-spec drop_dead_letters(supervisorring:sup()) -> ok | {error, [{supervisorring:id(), binary()}]}.
drop_dead_letters(Sup) -> for_dead_letters(Sup, drop_dead).

for_dead_letters(Sup, Verb) ->
    Ids = maps:keys(ids(Sup, start, #{})),
    case [{Id, Why} || Id <- Ids, {error, Why} <- [ask(Sup, {Verb, Id})]] of
        [] -> ok;
        Failures -> {error, Failures}
    end.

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

ask(Sup, Request) ->
    case sandbox(Sup, element(1, Request)) of
        none -> supervisorring:store({messages, Sup, Request});
        Sandbox -> supervisorring_sandbox_calls:messages(Sup, Request, Sandbox)
    end.

sandbox(Sup, Verb) when Verb =:= list; Verb =:= dead ->
    supervisorring_test_scope:sandbox_to_read(Sup);
sandbox(Sup, _Change) ->
    supervisorring_test_scope:sandbox(Sup).
