%% @doc Lists the saved timers, messages and dead letters of servers on demand, and retries or drops
%% them. Call it on a member that runs the supervisor. `ringnode messages' does the same from a
%% shell.
%%
%% A change also reaches a server that cannot start or is quarantined. If a server stays busy for
%% two seconds while a change waits, it is killed, and starts again from its saved state.
%%
%% A timer or message is overdue when it is five seconds late. A message is also overdue if it has
%% failed or was postponed, and is due again within 30 seconds.
%%
%% A handler can kill its node, as by a segmentation fault or by running out of memory. After four
%% such deaths, its message or timer becomes a dead letter with the reason `killed_its_node'. A
%% repeating timer is then suspended until you retry that letter, or a handler schedules it again. A
%% harmless message can be blamed too, if its target's members die or are cut off during several
%% attempts in a row.
%%
%% If the node dies in the first ten seconds of the server's activation instead, that server is
%% quarantined after five deaths, in any language. The log names it, and its timers and messages
%% wait until you restart it. A slow activation can be blamed wrongly if its nodes keep dying for
%% another reason.
%%
%% In the examples, the server `ada' of the supervisor `orders' has one dead letter.
-module(supervisorring_messages).

-export([list/2, dead_letters/1, retry/3, drop/3, drop_all/2]).
-export([retry_dead_letters/1, drop_dead_letters/1]).

-export_type([entry/0]).

-type entry() :: #{id := supervisorring:id(), number := pos_integer(),
                   kind := timer | message | dead, message := term(), at := integer(),
                   name => term(), every => pos_integer(), to => supervisorring:child_name(),
                   from => supervisorring:child_name(), overdue => boolean(),
                   crashes => non_neg_integer(), reason => binary(), suspended => true}.
%% A timer, a pending message or a dead letter.
%% <ul>
%% <li>`id' is the server that keeps it. That is the sender of a pending message, and the target of
%%   a dead letter.</li>
%% <li>`number' identifies it among the entries of that server.</li>
%% <li>`at' is the time of its next attempt, or of a dead letter's last one, in Unix
%%   milliseconds.</li>
%% <li>`name' and `every' are the name and the interval of a timer.</li>
%% <li>`to' is the target of a pending message, and `from' is the sender of a dead one.</li>
%% <li>`reason' says why the last attempt of a dead letter has failed.</li>
%% </ul>

%% @doc Returns the timers, pending messages and dead letters of the server, without activating it.
%% ```
%% supervisorring_messages:list(orders, ada).  % => [#{kind := dead, message := expire}]
%% supervisorring_messages:list(orders, nobody).  % => []
%% '''
%% Exits if the store cannot be read.
-spec list(supervisorring:sup(), supervisorring:id()) -> [entry()].
list(Sup, Id) ->
    {ok, Entries} = read(Sup, {list, Id}),
    [maps:update_with(message, fun binary_to_term/1, Entry) || Entry <- Entries].

%% @doc Returns the dead letters of all servers of the supervisor.
%% ```
%% supervisorring_messages:dead_letters(orders).  % => [#{id := ada, reason := _}]
%% '''
%% Exits if the store cannot be read.
-spec dead_letters(supervisorring:sup()) -> [entry()].
dead_letters(Sup) ->
    [Entry || Id <- maps:keys(ids(Sup, start, #{})), #{kind := dead} = Entry <- list(Sup, Id)].

%% @doc Delivers the dead letter of that number again, and returns `ok'. It does not wait for the
%% handler.
%% ```
%% [#{id := Id, number := Number}] = supervisorring_messages:dead_letters(orders),
%% supervisorring_messages:retry(orders, Id, Number).  % => ok
%% '''
%% Returns `{error, Text}' if the server has no such dead letter, or if the change cannot be saved.
-spec retry(supervisorring:sup(), supervisorring:id(), pos_integer()) -> ok | {error, binary()}.
retry(Sup, Id, Number) -> ask(Sup, {retry, Id, Number}).

%% @doc Deletes the timer, message or dead letter of that number, and returns `ok' or
%% `{error, Text}'. A pending message may have arrived already.
%% ```
%% [#{number := Number}] = supervisorring_messages:list(orders, ada),
%% supervisorring_messages:drop(orders, ada, Number).  % => ok
%% '''
-spec drop(supervisorring:sup(), supervisorring:id(), pos_integer()) -> ok | {error, binary()}.
drop(Sup, Id, Number) -> ask(Sup, {drop, Id, Number}).

%% @doc Deletes all timers, messages and dead letters of the server, and keeps its state. Returns
%% `ok' or `{error, Text}'.
%% ```
%% supervisorring_messages:drop_all(orders, ada).  % => ok
%% supervisorring_messages:list(orders, ada).  % => []
%% '''
%% That also ends a loop of messages in which the server takes part. For a slow loop, call it for
%% each server of the loop.
-spec drop_all(supervisorring:sup(), supervisorring:id()) -> ok | {error, binary()}.
drop_all(Sup, Id) -> ask(Sup, {drop_all, Id}).

%% @doc Delivers all dead letters of the supervisor again, and returns `ok'.
%% ```
%% supervisorring_messages:retry_dead_letters(orders).  % => ok
%% '''
%% Returns `{error, [{Id, Text}]}' with the servers for which that has failed. Exits if the store
%% cannot be read.
-spec retry_dead_letters(supervisorring:sup()) -> ok | {error, [{supervisorring:id(), binary()}]}.
retry_dead_letters(Sup) -> for_dead_letters(Sup, retry_dead).

%% @doc Deletes all dead letters of the supervisor, and returns `ok'.
%% ```
%% supervisorring_messages:drop_dead_letters(orders).  % => ok
%% supervisorring_messages:dead_letters(orders).  % => []
%% '''
%% Returns `{error, [{Id, Text}]}' with the servers that still have some. Exits if the store cannot
%% be read.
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
