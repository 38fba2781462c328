%% @doc The behaviour of a child on demand: a server that the first call activates, whose state is
%% saved before each reply, and that is passivated when it is idle.
%%
%% Name the module as `on_demand' of a supervisor, and use `supervisorring:call/3,4' and `cast/3'.
%% In Elixir, `use Supervisorring.Server'. The callbacks return what those of a `gen_server' do.
-module(supervisorring_server).

-include("../supervisorring.hrl").

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1, after_save/1, now/0]).
-export([put_row/3, get_row/2, get_row/3, delete_row/2, delete_rows/1, delete_rows/2]).
-export([rows/1, rows/2]).
-export([start_link/3]).

-export_type([id/0, action/0, started/0, noreply/0, row_key/0]).

-type id() :: supervisorring:id().
%% The id of a server, which is unique in its supervisor.

-type action() :: timeout() | hibernate | {continue, term()}.
%% What the server does after a callback, as in a `gen_server'.

-type started() :: {ok, State :: term()} | {ok, State :: term(), action()}
                 | {stop, Reason :: term()}.
%% The result of `init/1' and `activate/2'.

-type noreply() :: {noreply, State :: term()} | {noreply, State :: term(), action()}
                 | {stop, Reason :: term(), State :: term()}.
%% The result of a callback that does not reply.

-type row_key() :: integer() | binary().
%% An integer of 64 bits, or a binary of at most 1,024 bytes. Integers sort first.

-callback init(id()) -> started().
%% Returns the state of a server that has none saved. That state is not saved until it changes.

-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()} | {reply, Reply :: term(), State :: term(), action()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
%% Handles a call. The reply leaves once the state is saved. If the callback fails, the server goes
%% on from its last good state.

-callback handle_cast(Request :: term(), State :: term()) -> noreply().
%% Handles a cast, or a saved message from `tell/3'.

-callback handle_info(Message :: term(), State :: term()) -> noreply().
%% Handles any other message, including that of a saved timer from `schedule/3'.

-callback handle_continue(Argument :: term(), State :: term()) -> noreply().
%% Runs right after a callback that has asked for it, before the next message.

-callback activate(id(), State :: term()) -> started().
%% Makes the state of what was saved or initialised. It runs at each activation and after each
%% crash, so subscribe and start helper processes here.

-callback dump(State :: term()) -> Saved :: term().
%% Returns what is saved of the state, without pids, funs and caches. `activate/2' gets that.

-callback version() -> pos_integer().
%% Returns the version of what is saved. The default is 1.

-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
%% Converts what an older version has saved, at an activation or after a reload of the module. It
%% returns the new state itself, not a tuple with `ok'.

-callback upgrade_row(OldVersion :: pos_integer(), Collection :: atom(), Old :: term()) -> term().
%% Converts the value of a row that an older version has put, each time that it is read. Without
%% this callback, such a row is read as it was saved.

-callback terminate(Reason :: term(), State :: term()) -> term().
%% Runs when the server stops, crashes or is passivated, and at a shutdown if it traps exits.
%% Nothing that it does is saved.

-callback code_change(OldVersion :: term(), State :: term(), Extra :: term()) ->
    {ok, State :: term()} | {error, Reason :: term()}.
%% Converts the state of an active server in a release upgrade that leaves `version/0' as it is.
%% Prefer `upgrade/2', which also reaches the passivated ones.

-callback format_status(Status :: map()) -> map().
%% Hides parts of the state or the message from crash reports and from `get_status' of `sys'.

-optional_callbacks([handle_cast/2, handle_info/2, handle_continue/2, activate/2, dump/1,
                     version/0, upgrade/2, upgrade_row/3, terminate/2, code_change/3,
                     format_status/1]).

%% @doc Sends the message to `handle_cast/2' of that server. It is saved with the state that the
%% running handler returns, and then changes its target exactly once. Messages to one server keep
%% their order. Exits with `{backlog_full, Text}' if too many messages wait for that server.
-spec tell(supervisorring:sup(), id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

%% @doc Like `tell/3', and says how the message is retried if its handler crashes. It becomes a dead
%% letter after `attempts', which is 10 by default and may be `infinity'. `backoff' is the pause in
%% milliseconds, or a pair of the first pause and the one at which the doubling ends. `meta' is a
%% map that is saved with the message, in place of that of the running request.
-spec tell(supervisorring:sup(), id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

%% @doc Sets a timer that is saved with the state, in place of one of that name. Its message goes to
%% `handle_info/2'. The options are `after' and `every' in milliseconds, and `at' in milliseconds
%% since 1970 or as a `DateTime'. In `init/1' and `activate/2', a timer of that name and period
%% keeps its time, and none is saved before the server has a saved state. It also takes the options
%% of `tell/4'.
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer of that name, if there is one. It does not fire even if it is due.
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @doc Has the saved message or timer whose handler runs come again after so many milliseconds,
%% without counting an attempt. The handler's state is saved as usual. Raises in other callbacks.
-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

%% @doc Runs the function in the server once the state that the running callback returns is saved.
%% Such functions run in their order and at most once. None runs if its callback or the write fails.
-spec after_save(Function :: fun(() -> term())) -> ok.
after_save(Function) -> supervisorring_context:after_save(Function).

%% @doc Puts a row beside the state, in place of one with that key. It is saved with the state that
%% the running callback returns, and not at all if that fails. A row may have 1 MiB, and all rows of
%% a server 48 MiB. Beyond that, the request fails with `{not_saved, Text}'.
-spec put_row(Collection :: atom(), row_key(), Value :: term()) -> ok.
put_row(Collection, Key, Value) -> supervisorring_rows:put(Collection, Key, Value).

%% @doc Returns the value of that row, or `undefined'. A callback sees its own changes.
-spec get_row(Collection :: atom(), row_key()) -> Value :: term().
get_row(Collection, Key) -> supervisorring_rows:get(Collection, Key, undefined).

%% @doc Returns the value of that row, or the default.
-spec get_row(Collection :: atom(), row_key(), Default :: term()) -> Value :: term().
get_row(Collection, Key, Default) -> supervisorring_rows:get(Collection, Key, Default).

%% @doc Deletes that row, if there is one. It is saved as `put_row/3' is.
-spec delete_row(Collection :: atom(), row_key()) -> ok.
delete_row(Collection, Key) -> supervisorring_rows:delete(Collection, Key).

%% @doc Deletes all rows of the collection, and returns their number.
-spec delete_rows(Collection :: atom()) -> Deleted :: non_neg_integer().
delete_rows(Collection) -> supervisorring_rows:delete_range(Collection, []).

%% @doc Deletes the rows that `rows/2' returns for these options, and returns their number.
-spec delete_rows(Collection :: atom(), supervisorring_rows:options()) ->
          Deleted :: non_neg_integer().
delete_rows(Collection, Options) -> supervisorring_rows:delete_range(Collection, Options).

%% @doc Returns all rows of the collection, in the order of their keys.
-spec rows(Collection :: atom()) -> [{row_key(), Value :: term()}].
rows(Collection) -> supervisorring_rows:range(Collection, []).

%% @doc Returns rows in the order of their keys. The options `after' and `before' are keys, which
%% bound the range and are not part of it. `first' or `last' takes so many rows of that range.
-spec rows(Collection :: atom(), supervisorring_rows:options()) -> [{row_key(), Value :: term()}].
rows(Collection, Options) -> supervisorring_rows:range(Collection, Options).

%% @doc Returns the time by which timers go, in milliseconds since 1970. That is the ring's time, or
%% the clock that a test moves. It also works outside of callbacks.
-spec now() -> Ms :: integer().
now() -> supervisorring_test_scope:now_ms().

%% @private
%% The specs that members send each other name this function.
-spec start_link(module(), id(), PassivateAfter :: timeout()) -> {ok, pid()} | {error, term()}.
start_link(Module, Id, PassivateAfter) ->
    Child = {element(1, get(?KEEPER_KEY)), Id},
    supervisorring_front:start_link(Module, PassivateAfter, supervisorring_host:ring(Child),
                                    supervisorring_callers:of_activation(Child)).
