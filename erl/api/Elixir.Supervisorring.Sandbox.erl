%% @doc Gives a test its own servers on demand, without a ring or a port program, so that tests can
%% be async. Your application reaches them with its usual calls, and the test decides when saved
%% messages arrive and when time passes.
%%
%% The examples use `Order' and `Show' of the guide "Testing", and `alias Supervisorring.Sandbox'.
%% ```
%% Sandbox.start([{Orders, Order}, {Shows, Show}])
%% Supervisorring.call(Orders, "ada", {:place, "hamlet", 2})
%% Sandbox.settle()
%% Supervisorring.call(Shows, "hamlet", :available)  # => 48
%% '''
%%
%% == What it serves ==
%%
%% The sandbox serves the process that has started it and those of `allow/2'. It also serves their
%% descendants, while the parents between them are alive, and processes that have one of them in
%% `$callers'. So start it in `setup' or in the test, and not in `setup_all'. A server that runs on
%% the ring always reaches the ring.
%%
%% For the supervisors that it was started with, it handles `:via' names and these functions:
%% <ul>
%% <li>`call', `cast', `whereis', `terminate_child', `remove_child', `stored' and `stored_ids' of
%%   `Supervisorring'.</li>
%% <li>`list' and `dead_letters' of `:supervisorring_messages'.</li>
%% </ul>
%%
%% Other functions, such as `which_children', and other supervisors go to the ring.
%%
%% == Differences from a ring ==
%%
%% The servers run the same code as on a ring, with these differences:
%% <ul>
%% <li>Saved messages and timers wait for `settle/0' or `advance/1'.</li>
%% <li>Tasks, `Process.send_after/3', the timeout of a callback and idempotency keys go by real
%%   time.</li>
%% <li>The option `max_active' does not apply, and dead letters cannot be retried or dropped.</li>
%% <li>Its C++ servers have a worker process of their own, so a fault ends those of no other
%%   test. It fails all their open calls with `{:cpp_fault, text}', and counts as a crash of a
%%   saved message. A class wins over a module of the same name.</li>
%% </ul>
-module('Elixir.Supervisorring.Sandbox').

-export([start/1, start/2, allow/2, stop/0, settle/0, advance/1]).
-export(['__info__'/1]).

%% @doc The same as `start/2' without options.
%% ```
%% Sandbox.start([{Orders, Order}, {Shows, Show}])  # => :ok
%% '''
-spec start(Supervisors :: [{supervisorring:sup(), module()}]) -> ok.
start(Supervisors) -> supervisorring_sandbox:start(Supervisors).

%% @doc Starts an empty sandbox, and returns `:ok'. Each pair is the name of a supervisor and the
%% module or C++ class of its servers. The sandbox ends with the calling process.
%% ```
%% Sandbox.start([{Orders, Order}, {Shows, Show}])  # => :ok
%% '''
%% The only option is `:strict' (default `true'). A strict sandbox behaves as a ring does in three
%% more ways:
%% <ul>
%% <li>It passivates idle servers by its own clock. It takes `passivate_after' from the supervisor
%%   if that runs on this node, and otherwise uses five minutes. With `strict: false', servers
%%   stay active.</li>
%% <li>It retries a message or timer whose handler crashes, as `settle/0' describes.</li>
%% <li>A request from a process that has no test raises
%%   `{:supervisorring, {:no_test, supervisor}, _}'. With `strict: false', it reaches the
%%   ring.</li>
%% </ul>
%%
%% A process has no test if no sandbox serves it, and it belongs to an application's supervision
%% tree or has an ancestor that has ended. For a task, its first caller counts. A running ExUnit
%% test without a sandbox is not refused, and reaches the ring. So does an `on_exit' callback. A C++
%% server of the ring has no test.
%%
%% That refusal lasts from the first strict sandbox for a supervisor until the node stops. It
%% applies to the functions that a sandbox handles, except for listing the ring's states and
%% messages.
%%
%% Raises `{:supervisorring, :already_in_a_sandbox, _}' if the caller has started one already, and
%% `{:supervisorring, {:not_a_server, module}, _}' for a module without `init/1'.
-spec start(Supervisors :: [{supervisorring:sup(), module()}], Options :: [{strict, boolean()}]) ->
          ok.
start(Supervisors, Options) -> supervisorring_sandbox:start(Supervisors, Options).

%% @doc Lets another process and its descendants use the sandbox of `test' until that ends, and
%% returns `:ok'. Use it for a process of your application's supervision tree.
%% ```
%% Sandbox.start([{Shows, Show}])
%% Sandbox.allow(self(), MyApp.Cache)  # => :ok
%% Agent.get(MyApp.Cache, fn _ -> Supervisorring.call(Shows, "hamlet", :available) end)  # => 50
%% '''
%% Each argument is a pid or a registered name on this node, and `test' can be any process that the
%% sandbox serves. A process can be in only one sandbox, so tests that allow the same process cannot
%% be async.
%%
%% Raises `{:supervisorring, reason, _}' with one of these reasons:
%% <ul>
%% <li>`:no_sandbox' if no sandbox serves `test'.</li>
%% <li>`{:in_another_sandbox, pid}' if the sandbox of another running test serves the process.</li>
%% <li>`{:bad_process, process}' if it is not a process of this node, or is a server on demand.</li>
%% </ul>
-spec allow(Test :: supervisorring_sandbox:process(),
            Process :: supervisorring_sandbox:process()) -> ok.
allow(Test, Process) -> supervisorring_sandbox:allow(Test, Process).

%% @doc Ends the sandbox that the calling process has started, and returns `:ok'. You need it only
%% if one process runs several tests, as under EUnit.
%% ```
%% Sandbox.start([{Shows, Show}])
%% Sandbox.stop()  # => :ok
%% '''
%% Raises `{:supervisorring, :no_sandbox, _}' if the caller has not started one.
-spec stop() -> ok.
stop() -> supervisorring_sandbox:stop().

%% @doc Returns `:ok' when the servers have handled all casts, saved messages and due timers,
%% including those that their handlers add. It does not wait for tasks.
%% ```
%% Sandbox.start([{Orders, Order}, {Shows, Show}])
%% Supervisorring.call(Orders, "ada", {:place, "hamlet", 2})
%% Supervisorring.call(Shows, "hamlet", :available)  # => 50
%% Sandbox.settle()  # => :ok
%% Supervisorring.call(Shows, "hamlet", :available)  # => 48
%% '''
%% If a message or timer fails, everything else is still delivered. The function then exits with
%% `{reason, {:delivering, message, {supervisor, id}}}' in these cases:
%% <ul>
%% <li>Its handler crashes, and the sandbox is not strict. It stays pending for the next
%%   `settle/0'.</li>
%% <li>Its handler crashes for the last time in a strict sandbox, which retries it as `advance/1'
%%   moves the clock. It becomes a dead letter.</li>
%% <li>Its server cannot activate. It stays pending. If the sandbox was not started with that
%%   supervisor, the reason is `{:not_in_sandbox, name}'.</li>
%% </ul>
%%
%% Raises `{:supervisorring, {:does_not_settle, servers}, _}' if servers still send messages after
%% 10,000 rounds at one instant. It also raises without a sandbox, and in a callback.
-spec settle() -> ok.
settle() -> supervisorring_sandbox:settle().

%% @doc Moves the clock of all servers forward, and returns `:ok'. It stops at the time of each
%% timer and of each postponed message, and does there what `settle/0' does, with the same errors.
%% ```
%% Sandbox.start([{Orders, Order}, {Shows, Show}])
%% Supervisorring.call(Orders, "ada", {:place, "hamlet", 2})
%% Sandbox.advance(:timer.minutes(15))  # => :ok
%% Supervisorring.call(Orders, "ada", :status)  # => :expired
%% '''
%% The clock stands still otherwise. Callbacks read it with `Supervisorring.Server.now/0'.
-spec advance(Milliseconds :: non_neg_integer()) -> ok.
advance(Milliseconds) -> supervisorring_sandbox:advance(Milliseconds).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
