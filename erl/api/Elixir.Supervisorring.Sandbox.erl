%% @doc Gives a test servers on demand of its own, without a ring, so that tests can be async. The
%% application's calls reach them, and the test decides when saved messages arrive and when time
%% passes.
%%
%% The sandbox serves the process that starts it, the processes that this one spawns, and those that
%% have it in `$callers'. So start it in `setup' or in the test, and not in `setup_all'.
-module('Elixir.Supervisorring.Sandbox').

-export([start/1, stop/0, settle/0, advance/1]).
-export(['__info__'/1]).

%% @doc Starts an empty sandbox with these supervisors, each with the module of its servers, as in
%% `[{Orders, Order}]'. It ends with the calling process. Requests for any other supervisor still go
%% to the ring.
-spec start(Supervisors :: [{supervisorring:sup(), module()}]) -> ok.
start(Supervisors) -> supervisorring_sandbox:start(Supervisors).

%% @doc Ends the sandbox that the calling process has started, so that it can start another one.
-spec stop() -> ok.
stop() -> supervisorring_sandbox:stop().

%% @doc Returns when the servers have handled all casts, saved messages and due timers, including
%% those that their handlers have added. It does not wait for tasks.
%%
%% If a handler crashes, all else is still delivered, and the function then exits with
%% `{reason, {:delivering, message, {supervisor, id}}}'. That message or timer stays pending.
-spec settle() -> ok.
settle() -> supervisorring_sandbox:settle().

%% @doc Moves the clock of all servers on. It stops at the time of each timer and of each postponed
%% message, and does what `settle/0' does there.
-spec advance(Milliseconds :: non_neg_integer()) -> ok.
advance(Milliseconds) -> supervisorring_sandbox:advance(Milliseconds).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
