%% @doc A GenServer that is always there: the first call activates it, its state is saved before
%% each reply, and it is passivated when it is idle.
%% ```
%% defmodule Counter do
%%   use Supervisorring.Server
%%
%%   def init(_id), do: {:ok, 0}
%%   def handle_call(:increment, _from, count), do: {:reply, count + 1, count + 1}
%% end
%%
%% {:ok, _} = Supervisorring.start_link(name: Counters, on_demand: Counter)
%% Supervisorring.call(Counters, "home", :increment)  # => 1
%% '''
%% `use Supervisorring.Server' sets the behaviour `:supervisorring_server'. Its only option is
%% `version:', which defines `version/0'. Only `init/1' is required.
%%
%% A server needs no `migrate/2', and `Supervisorring.checkpoint/1' only logs a warning in it. Its
%% supervisor takes no other children. Servers need a ring in which no legacy node is up.
%%
%% == Functions for callbacks ==
%%
%% The functions of this module act on the server whose callback is running, and their examples
%% assume `import Supervisorring.Server'. Their timers, messages and rows are saved in the same
%% write as the state that the callback returns. If the callback crashes or that write fails, they
%% have no effect.
%%
%% Except for `now/0', they raise `{:supervisorring, {:not_in_a_handler, function}, _}' in
%% `terminate/2', in a function of `after_save/1', and in any other process, such as a task. A bad
%% argument raises `{:supervisorring, what, expected}'.
%%
%% == Tasks ==
%%
%% A server is not passivated while a task of `Task.async', `Task.start_link', `async_nolink' or
%% `spawn_monitor' runs. It loses its tasks when it crashes, is handed off or stops, and logs a
%% warning then. Start work that must finish with `tell/3' or `schedule/3'.
%%
%% == Code reloading ==
%%
%% If you reload the module, each active server is upgraded before its next callback. If the version
%% has changed and the module has `dump/1', the server is activated again for that. It then loses
%% its tasks, and the plain messages that were sent to its `self()'.
%%
%% Mix and Phoenix remove a module while they compile it, and for as long as it does not compile.
%% Its active servers then wait with their queues, and a call that times out meanwhile does not run.
%% Its other servers cannot activate, so calls to them exit with `:undef', and their timers and
%% messages wait.
%%
%% A handler that calls another missing module fails as for any error, so a timer or message uses up
%% an attempt. The server does not back off for that.
%%
%% == Mocks and callers ==
%%
%% Mox and Ecto's sandbox find their test through `$callers'. In `Supervisorring.Sandbox', every
%% callback has the test's process there, and a saved message or timer also has the `$callers' of
%% the handler that has sent it. On a ring, a callback has its caller there only if both are on one
%% node:
%% <ul>
%% <li>A call, or a cast by id, has its sender.</li>
%% <li>An activation has the process whose request has caused it.</li>
%% <li>A timer, or a message that the server has told itself, has the caller of the handler that has
%%   sent it, while the server stays active.</li>
%% <li>A message from another server has none.</li>
%% <li>A plain message and `terminate/2' have the server's last caller. So does a cast by pid, but
%%   only on a node without connections.</li>
%% </ul>
%% A test can also allow the pid that `Supervisorring.whereis/2' returns, for as long as the server
%% stays active. That pid ends the list if there is no caller, or in ExUnit with those libraries.
-module('Elixir.Supervisorring.Server').

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1, after_save/1, now/0]).
-export([put_row/3, get_row/2, get_row/3, delete_row/2, delete_rows/1, delete_rows/2]).
-export([rows/1, rows/2]).
-export(['MACRO-__using__'/2, '__after_compile__'/2, '__info__'/1]).

-export_type([id/0, action/0, started/0, noreply/0, row_key/0]).

-type id() :: supervisorring:id().
%% The id of a server, which is unique in its supervisor.

-type action() :: timeout() | hibernate | {continue, term()}
                | {timeout | hibernate, timeout(), Message :: term()}
                | {timeout | hibernate, integer() | infinity, Message :: term(),
                   {abs, boolean()} | [{abs, boolean()}]}.
%% What the server does after a callback, as in a `GenServer'.

-type started() :: {ok, State :: term()} | {ok, State :: term(), action()}
                 | {stop, Reason :: term()}.
%% The result of `init/1' and `activate/2'.

-type noreply() :: {noreply, State :: term()} | {noreply, State :: term(), action()}
                 | {stop, Reason :: term(), State :: term()}.
%% The result of a callback that does not reply.

-type row_key() :: integer() | binary().
%% An integer of 64 bits, or a binary of at most 1,024 bytes. Integers sort first.

-callback init(id()) -> started().
%% Gets the id of a server that has no saved state, and returns its first state.
%% ```
%% def init(id), do: {:ok, %{id: id, items: []}}
%% '''
%% Reading an unknown id stores nothing, unless this callback or `activate/2' sets a timer, sends a
%% message or puts a row. Once a state is saved, this callback no longer runs. Put what every
%% process needs, such as a subscription, into `activate/2'.
%%
%% It can return `{:stop, reason}' to fail the activation, but it cannot return `:ignore'.

-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()} | {reply, Reply :: term(), State :: term(), action()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
%% Handles a request of `Supervisorring.call/4'. The reply is sent once the returned state is saved.
%% ```
%% def handle_call({:add, item}, _from, cart),
%%   do: {:reply, :ok, %{cart | items: [item | cart.items]}}
%%
%% def handle_call(:items, _from, cart), do: {:reply, cart.items, cart}
%% '''
%% If the callback crashes, the caller exits with that reason, and the server goes on from its last
%% good state. If the encoded state would exceed 1 MiB, the caller exits with `{:not_saved, text}'.
%%
%% To answer later, return `{:noreply, state}' and use `GenServer.reply/2'. If the server crashes
%% before that, the calls whose replies it has deferred exit at once with the same reason.

-callback handle_cast(Request :: term(), State :: term()) -> noreply().
%% Handles a request of `Supervisorring.cast/3', or a saved message from `tell/3'.
%% ```
%% def handle_cast({:remove, item}, cart), do: {:noreply, %{cart | items: cart.items -- [item]}}
%% '''
%% If the callback crashes, the server goes on from its last good state. A cast is then lost,
%% whereas a saved message is retried as `tell/4' describes.

-callback handle_info(Message :: term(), State :: term()) -> noreply().
%% Handles the message of a timer from `schedule/3', or any other message that the process receives.
%% ```
%% def handle_info(:expire, cart), do: {:noreply, %{cart | items: []}}
%% '''
%% If the callback crashes, a timer is retried as `tell/4' describes, and any other message is lost.

-callback handle_continue(Argument :: term(), State :: term()) -> noreply().
%% Runs right after a callback that has returned `{:continue, argument}', before the next message.
%% ```
%% def handle_continue(:load_prices, cart), do: {:noreply, %{cart | prices: %{ticket: 25}}}
%% '''
%% After `init/1' or `activate/2', it counts as a part of the activation for `tell/3' and
%% `schedule/3'. After a saved message or timer, it counts as a part of that handler: they are saved
%% together, and if it crashes, the message is retried from the state before it.

-callback activate(id(), State :: term()) -> started().
%% Turns the saved state into the state of the running process. Subscribe, start helper processes
%% and fill caches here.
%% ```
%% def activate(_id, saved), do: {:ok, Map.put(saved, :prices, %{}), {:continue, :load_prices}}
%% '''
%% It runs at each activation and after each crash. If nothing is saved, it gets the result of
%% `init/1'. If it changes what `dump/1' returns, that change is saved before any reply.
%%
%% It runs after `upgrade/2', and after each struct in the state, at any depth, has been given the
%% defaults of the fields that it lacked. It therefore cannot tell which fields were missing, and
%% the log names them once.

-callback dump(State :: term()) -> Saved :: term().
%% Returns the part of the state that is saved, which `activate/2' gets back. By default, the whole
%% state is saved.
%% ```
%% def dump(cart), do: Map.delete(cart, :prices)
%% '''
%% Leave out pids, funs, timer references and caches. It runs after every callback, and a result
%% that has not changed is not saved again.

-callback version() -> pos_integer().
%% Returns the version that is saved with each state and row. The default is 1, and
%% `use Supervisorring.Server, version: 2' defines the same function as this:
%% ```
%% def version, do: 2
%% '''
%% To load an older state, the module needs `upgrade/2'. If it has only `upgrade_row/3', it loads
%% that state as it was saved.
%%
%% A state of a newer version is never overwritten. If its owner cannot load it, the server runs on
%% a member that can. While no such member is up, calls exit with `{:bad_state, why}'.

-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
%% Converts a state of an older version. It returns the new state itself, and not `{:ok, state}'.
%% ```
%% def upgrade(1, old), do: Map.put(old, :coupons, [])
%% '''
%% It is called once for each load, however old the state is, so it has to return the current form.
%% It gets the state exactly as it was saved. Structs get the defaults of their missing fields
%% afterwards. A struct whose module has been renamed stays as it was saved unless you replace that
%% name here, and the log names it once.
%%
%% An upgrade alone is not saved. Until the server next saves a change, this callback runs at each
%% activation, so it should have no side effects. It also runs in an active server when its module
%% is reloaded, and in `Supervisorring.stored/1'.

-callback upgrade_row(OldVersion :: pos_integer(), Collection :: atom(), Old :: term()) -> term().
%% Converts the value of a row that was put under an older version, and returns the new value.
%% ```
%% def upgrade_row(1, :sales, buyer), do: %{buyer: buyer, seats: 1}
%% def upgrade_row(_version, _collection, value), do: value
%% '''
%% It gets the rows of all collections. It runs each time that such a row is read, and the stored
%% row stays as it is. Without this callback, the row is read as it was saved. Structs get the
%% defaults of their missing fields in either case.

-callback terminate(Reason :: term(), State :: term()) -> term().
%% Runs when the server stops, crashes or is passivated. At a shutdown by its supervisor, as for
%% `Supervisorring.terminate_child/2', it runs only if the server traps exits.
%% ```
%% def terminate(reason, cart), do: :logger.info("cart #{cart.id} stops: #{inspect(reason)}")
%% '''
%% Its result is ignored, and nothing that it does is saved.

-callback code_change(OldVersion :: term(), State :: term(), Extra :: term()) ->
    {ok, State :: term()} | {error, Reason :: term()}.
%% Converts the state of an active server in a release upgrade that leaves `version/0' as it is.
%% ```
%% def code_change(_old_version, cart, _extra), do: {:ok, %{cart | prices: %{}}}
%% '''
%% Prefer `upgrade/2', which also reaches the servers that are passivated.

-callback format_status(Status :: map()) -> map().
%% Hides parts of the state or the message from crash reports and from `:sys.get_status/1'.
%% ```
%% def format_status(status), do: Map.replace(status, :state, :redacted)
%% '''

-optional_callbacks([handle_call/3, handle_cast/2, handle_info/2, handle_continue/2, activate/2,
                     dump/1, version/0, upgrade/2, upgrade_row/3, terminate/2, code_change/3,
                     format_status/1]).

%% @doc Sends `message' to `handle_cast/2' of the server `id' of the supervisor `sup', and returns
%% `:ok'. The message is saved with the state, and then changes the state of its target exactly
%% once.
%% ```
%% tell(Shows, "hamlet", {:reserve, "ada", 2})  # => :ok
%% '''
%% Messages from one server to another keep their order, but calls and casts can overtake them. If
%% the handler crashes, the message is retried as `tell/4' describes.
%%
%% A message from `init/1' or `activate/2' counts as a change, and is saved with the first request.
%% One from `activate/2' is sent again at every activation.
%%
%% Raises `{:supervisorring, {:not_on_demand, sup}, _}' if that supervisor is known to have no
%% servers on demand, and exits if the id exceeds the limits on ids. Exits with
%% `{:backlog_full, text}' beyond 4 MiB of undelivered messages for one target, or sooner if other
%% targets have a backlog too. An activation is exempt from that limit.
-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

%% @doc Like `tell/3', with options.
%% ```
%% tell(Payments, "ada", {:charge, 5000}, attempts: 50, backoff: {1_000, 600_000})  # => :ok
%% '''
%% <ul>
%% <li>`:attempts' (default 10): how often the message is tried, or `:infinity'.</li>
%% <li>`:backoff' (default `{250, 30_000}'): the pause after a failed attempt, in milliseconds. A
%%   number is a fixed pause. With `{first, longest}', the pause doubles from `first' up to
%%   `longest'.</li>
%% <li>`:meta' (default `Supervisorring.meta/0'): a map that is saved with the message, as for
%%   tracing.</li>
%% </ul>
%%
%% An attempt fails if the handler crashes, or if no handler takes the message. Later messages from
%% the same sender wait meanwhile. An attempt that is under way while the members change may not be
%% counted.
%%
%% With the defaults, the attempts take about a minute and a half. After the last one, the target
%% keeps the message as a dead letter, which `:supervisorring_messages' can list, retry and drop.
%% A repeating timer then goes on with its next period.
-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

%% @doc Sends `message' to this server's `handle_info/2' later, and returns `:ok'. The timer is
%% saved with the state, and replaces any timer called `name'.
%% ```
%% schedule(:expiry, :expire, after: :timer.minutes(15))  # => :ok
%% schedule(:report, :report, at: ~U[2040-01-01 06:00:00Z], every: :timer.hours(24))  # => :ok
%% '''
%% <ul>
%% <li>`:after': the delay in milliseconds.</li>
%% <li>`:at': instead, a `DateTime' or Unix milliseconds. Seconds are refused.</li>
%% <li>`:every': repeats at this interval in milliseconds. Without `:after' or `:at', the timer
%%   first fires after one interval.</li>
%% <li>`:attempts' (default 10), `:backoff' (default `{250, 30_000}') and `:meta': see
%%   `tell/4'.</li>
%% </ul>
%%
%% You can call it in `init/1' or `activate/2' without resetting an existing timer that has the same
%% name and interval. That timer only takes the new message. A new server's timer is saved with its
%% first request. Since `init/1' does not run for a saved state, use `activate/2' to give existing
%% servers a timer.
%%
%% The name is any term of up to 1,024 encoded bytes. Exits with `{:backlog_full, text}' beyond
%% 4 MiB of timers, except in an activation.
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer called `name', and returns `:ok', also if there is none. A cancelled timer
%% does not fire, even if it was already due.
%% ```
%% schedule(:expiry, :expire, after: 0)
%% cancel(:expiry)  # => :ok
%% '''
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @doc Delivers the saved message or timer that is being handled again after `ms' milliseconds, and
%% returns `:ok'. Use it when the handler has to wait, as for a service that is down.
%% ```
%% postpone(:timer.seconds(30))  # => :ok
%% '''
%% It counts no attempt, so the message does not become a dead letter however long it waits. The
%% state that the handler returns is saved as usual.
%%
%% Raises `{:supervisorring, {:not_in_a_handler, :postpone}, _}' unless a saved message or timer is
%% being handled. That includes an ordinary cast to the same handler.
-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

%% @doc Runs the function once the state that the callback returns is saved, and returns `:ok'. Use
%% it for quick effects that must not show an unsaved state, such as a broadcast.
%% ```
%% after_save(fn -> :logger.info("the booking is saved") end)  # => :ok
%% '''
%% Such functions run in the server's process, between its callbacks, in the order in which they
%% were given. The reply does not wait for them. If one raises, the error is logged and the others
%% still run.
%%
%% Each function runs at most once. It does not run if its callback or the write fails, or if the
%% node dies just after the write. For an effect that must happen, use `tell/3'.
-spec after_save(Function :: fun(() -> term())) -> ok.
after_save(Function) -> supervisorring_context:after_save(Function).

%% @doc Adds or replaces the row `key' of the collection, and returns `:ok'. Rows are saved with the
%% state, but read only on demand.
%% ```
%% put_row(:sales, 1, %{buyer: "ada", seats: 2})  # => :ok
%% '''
%% A key is an integer of 64 bits or a binary of up to 1,024 bytes. Any other key raises
%% `{:supervisorring, {:bad_row_key, key}, _}'.
%%
%% The request fails with `{:not_saved, text}' if the encoded value exceeds 1 MiB, if one callback
%% puts and deletes more than 8 MiB, or if all rows of the server would exceed 48 MiB. In the last
%% two limits, a row counts as its encoded key and value, but as at least 256 bytes. A server
%% therefore has at most 196,608 rows.
%%
%% A change in `init/1' or `activate/2' is saved with the first request, and is exempt from the
%% 8 MiB.
%%
%% Rows are moved, deleted, backed up, restored and exported together with their server. After a
%% split brain under `partitions: :keep_all', the surviving state keeps its own rows.
%% `Supervisorring.stored/1' leaves them out, and `ringnode show' counts those of each collection.
-spec put_row(Collection :: atom(), row_key(), Value :: term()) -> ok.
put_row(Collection, Key, Value) -> supervisorring_rows:put(Collection, Key, Value).

%% @doc Returns the value of the row, or `nil' if there is none. A callback sees its own changes.
%% ```
%% put_row(:sales, 1, "ada")
%% get_row(:sales, 1)  # => "ada"
%% get_row(:sales, 2)  # => nil
%% '''
%% Each read asks the store. The value of an older version first passes through `upgrade_row/3'.
-spec get_row(Collection :: atom(), row_key()) -> Value :: term().
get_row(Collection, Key) -> supervisorring_rows:get(Collection, Key, nil).

%% @doc Like `get_row/2', but returns `default' if there is no such row.
%% ```
%% get_row(:visits, "ada", 0)  # => 0
%% '''
-spec get_row(Collection :: atom(), row_key(), Default :: term()) -> Value :: term().
get_row(Collection, Key, Default) -> supervisorring_rows:get(Collection, Key, Default).

%% @doc Deletes the row, and returns `:ok', also if there is none. It works even when the rows have
%% reached their limit of 48 MiB.
%% ```
%% put_row(:sales, 1, "ada")
%% delete_row(:sales, 1)  # => :ok
%% get_row(:sales, 1)  # => nil
%% '''
-spec delete_row(Collection :: atom(), row_key()) -> ok.
delete_row(Collection, Key) -> supervisorring_rows:delete(Collection, Key).

%% @doc Deletes all rows of the collection, and returns their number.
%% ```
%% for number <- 1..3, do: put_row(:sales, number, "ada")
%% delete_rows(:sales)  # => 3
%% '''
-spec delete_rows(Collection :: atom()) -> Deleted :: non_neg_integer().
delete_rows(Collection) -> supervisorring_rows:delete_range(Collection, []).

%% @doc Deletes the rows that `rows/2' would return for these options, and returns their number.
%% They do not count toward the 8 MiB that one callback can change.
%% ```
%% for number <- 1..5, do: put_row(:sales, number, "ada")
%% delete_rows(:sales, before: 4)  # => 3
%% '''
-spec delete_rows(Collection :: atom(), supervisorring_rows:options()) ->
          Deleted :: non_neg_integer().
delete_rows(Collection, Options) -> supervisorring_rows:delete_range(Collection, Options).

%% @doc Returns `{key, value}' for all rows of the collection, in the order of their keys. Integers
%% sort before binaries, and binaries sort by their bytes.
%% ```
%% put_row(:seats, "A1", "ada")
%% put_row(:seats, 7, "ben")
%% rows(:seats)  # => [{7, "ben"}, {"A1", "ada"}]
%% '''
-spec rows(Collection :: atom()) -> [{row_key(), Value :: term()}].
rows(Collection) -> supervisorring_rows:range(Collection, []).

%% @doc Returns `{key, value}' for a range of rows, in the order of their keys.
%% ```
%% for {buyer, number} <- Enum.with_index(~w(ada ben cleo), 1), do: put_row(:sales, number, buyer)
%% rows(:sales, last: 2)  # => [{2, "ben"}, {3, "cleo"}]
%% rows(:sales, after: 1, first: 1)  # => [{2, "ben"}]
%% '''
%% <ul>
%% <li>`:after': only the rows whose keys are greater than this key.</li>
%% <li>`:before': only the rows whose keys are less than this key.</li>
%% <li>`:first': only so many rows from the start of that range.</li>
%% <li>`:last': instead, so many rows from its end.</li>
%% </ul>
%%
%% An option whose value is `nil' is ignored, so the first page of a listing needs no special case.
-spec rows(Collection :: atom(), supervisorring_rows:options()) -> [{row_key(), Value :: term()}].
rows(Collection, Options) -> supervisorring_rows:range(Collection, Options).

%% @doc Returns the time by which timers go, in Unix milliseconds. That is the ring's time, or the
%% clock that a test moves, so prefer it to `DateTime.utc_now/0' in a callback. It works in any
%% process.
%% ```
%% expires_at = now() + :timer.hours(8)
%% schedule(:expiry, :expire, at: expires_at)  # => :ok
%% '''
-spec now() -> Ms :: integer().
now() -> supervisorring_test_scope:now_ms().

%% @private
-spec 'MACRO-__using__'(Caller :: term(), Options :: [{version, Quoted :: term()}]) ->
          Quoted :: term().
'MACRO-__using__'(_Caller, Options) ->
    _ = supervisorring_options:check(Options, #{version => term}),
    {'__block__', [],
     [supervisorring_elixir:quoted(<<"@behaviour :supervisorring_server">>),
      define(version, proplists:get_value(version, Options, 1)),
      supervisorring_elixir:quoted(<<"defoverridable version: 0">>)
      | [Quoted || {version, Version} <- Options,
                   Quoted <- [define('__version_option__', Version),
                              {'@', [], [{after_compile, [], [?MODULE]}]}]]]}.

define(Name, Body) ->
    {def, [{generated, true}, {context, ?MODULE}],
     [{Name, [{context, ?MODULE}], []}, [{do, Body}]]}.

%% @private
-spec '__after_compile__'(Env :: map(), Bytecode :: binary()) -> ok.
'__after_compile__'(#{module := Module}, _Bytecode) ->
    try [Module:'__version_option__'(), Module:version()] of
        [Same, Same] ->
            ok;
        Versions ->
            Text = io_lib:format("use Supervisorring.Server has version: ~p, but def version "
                                 "returns ~p. Remove one of them.", Versions),
            error(supervisorring_elixir:call('Elixir.ArgumentError', exception,
                                             [iolist_to_binary(Text)]))
    catch
        error:_KnownOnlyAtRunTime -> ok
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
