%% @doc Gives a test servers on demand of its own, without a ring, so that tests can be async. The
%% application's calls reach them, and the test decides when saved messages arrive and when time
%% passes.
%%
%% The sandbox serves the process that starts it, the processes that this one spawns, those that
%% have it in `$callers', and those of `allow/2'. So start it in `setup' or in the test, and not in
%% `setup_all'.
-module('Elixir.Supervisorring.Sandbox').

-export([start/1, start/2, allow/2, stop/0, settle/0, advance/1]).
-export(['__info__'/1]).

%% @doc Starts a sandbox that is not strict. See `start/2'.
-spec start(Supervisors :: [{supervisorring:sup(), module()}]) -> ok.
start(Supervisors) -> supervisorring_sandbox:start(Supervisors).

%% @doc Starts an empty sandbox with these supervisors, each with the module of its servers, as in
%% `[{Orders, Order}]'. It ends with the calling process. Requests for any other supervisor still go
%% to the ring.
%%
%% With `strict: true' it behaves as a ring does. It passivates idle servers by its own clock, and
%% retries a message or timer whose handler crashes. From then on, the node also refuses requests
%% for these supervisors from processes that belong to no running test.
-spec start(Supervisors :: [{supervisorring:sup(), module()}], Options :: [{strict, boolean()}]) ->
          ok.
start(Supervisors, Options) -> supervisorring_sandbox:start(Supervisors, Options).

%% @doc Has the sandbox of `test' also serve that process and its descendants, until the sandbox
%% ends, as in `allow(self(), MyApp.Mailer)'. `test' can be any process that the sandbox serves.
%% Raises if the sandbox of another running test serves the process.
-spec allow(Test :: supervisorring_sandbox:process(),
            Process :: supervisorring_sandbox:process()) -> ok.
allow(Test, Process) -> supervisorring_sandbox:allow(Test, Process).

%% @doc Ends the sandbox that the calling process has started, so that it can start another one.
-spec stop() -> ok.
stop() -> supervisorring_sandbox:stop().

%% @doc Returns when the servers have handled all casts, saved messages and due timers, including
%% those that their handlers have added. It does not wait for tasks.
%%
%% If a handler crashes, all else is still delivered, and the function then exits with
%% `{reason, {:delivering, message, {supervisor, id}}}'. That message or timer stays pending. A
%% strict sandbox retries it as `advance/1' moves the clock, and exits so when it becomes a dead
%% letter.
-spec settle() -> ok.
settle() -> supervisorring_sandbox:settle().

%% @doc Moves the clock of all servers on. It stops at the time of each timer and of each postponed
%% message, and does what `settle/0' does there.
-spec advance(Milliseconds :: non_neg_integer()) -> ok.
advance(Milliseconds) -> supervisorring_sandbox:advance(Milliseconds).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
