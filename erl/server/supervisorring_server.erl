%% @doc The behaviour of a server on demand: the first call activates it, its state is saved before
%% each reply, and it is passivated when it is idle.
%%
%% Name the module as `on_demand' of a supervisor, and use `supervisorring:call/3,4' and `cast/3'.
%% Only `init/1' is required, and the callbacks return what those of a
%% `gen_server' do.
%%
%% {@link 'Elixir.Supervisorring.Server'} has the same callbacks and functions, and its entries have
%% their rules, options and errors. Pass options as a property list or a map. Except for `now/0',
%% the functions work only in a callback.
-module(supervisorring_server).

-include("../supervisorring.hrl").

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1, after_save/1, now/0]).
-export([put_row/3, get_row/2, get_row/3, delete_row/2, delete_rows/1, delete_rows/2]).
-export([rows/1, rows/2]).
-export([start_link/3]).

-export_type([id/0, action/0, started/0, noreply/0, row_key/0]).

-type id() :: supervisorring:id().
%% The id of a server, which is unique in its supervisor.

-type action() :: timeout() | hibernate | {continue, term()}
                | {timeout | hibernate, timeout(), Message :: term()}
                | {timeout | hibernate, integer() | infinity, Message :: term(),
                   {abs, boolean()} | [{abs, boolean()}]}.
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

-optional_callbacks([handle_call/3, handle_cast/2, handle_info/2, handle_continue/2, activate/2,
                     dump/1, version/0, upgrade/2, upgrade_row/3, terminate/2, code_change/3,
                     format_status/1]).

%% @doc Sends a saved message to `handle_cast/2' of that server. See
%% {@link 'Elixir.Supervisorring.Server':tell/3}.
%% ```
%% supervisorring_server:tell(shows, hamlet, {reserve, ada, 2}).  % => ok
%% '''
-spec tell(supervisorring:sup(), id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

%% @doc Like `tell/3', with the options `attempts', `backoff' and `meta'. See
%% {@link 'Elixir.Supervisorring.Server':tell/4}.
%% ```
%% supervisorring_server:tell(payments, ada, {charge, 5000}, [{attempts, infinity}]).  % => ok
%% '''
-spec tell(supervisorring:sup(), id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

%% @doc Sets a saved timer, whose message goes to `handle_info/2'. See
%% {@link 'Elixir.Supervisorring.Server':schedule/3}.
%% ```
%% supervisorring_server:schedule(expiry, expire, [{'after', timer:minutes(15)}]).  % => ok
%% '''
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer of that name. See {@link 'Elixir.Supervisorring.Server':cancel/1}.
%% ```
%% supervisorring_server:cancel(expiry).  % => ok
%% '''
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @doc Delivers the saved message or timer that is being handled again later. See
%% {@link 'Elixir.Supervisorring.Server':postpone/1}.
%% ```
%% supervisorring_server:postpone(timer:seconds(30)).  % => ok
%% '''
-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

%% @doc Runs the function once the state that the callback returns is saved. See
%% {@link 'Elixir.Supervisorring.Server':after_save/1}.
%% ```
%% supervisorring_server:after_save(fun() -> logger:info("the booking is saved") end).  % => ok
%% '''
-spec after_save(Function :: fun(() -> term())) -> ok.
after_save(Function) -> supervisorring_context:after_save(Function).

%% @doc Adds or replaces a row. See {@link 'Elixir.Supervisorring.Server':put_row/3}.
%% ```
%% supervisorring_server:put_row(sales, 1, #{buyer => ada, seats => 2}).  % => ok
%% '''
-spec put_row(Collection :: atom(), row_key(), Value :: term()) -> ok.
put_row(Collection, Key, Value) -> supervisorring_rows:put(Collection, Key, Value).

%% @doc Returns the value of the row, or `undefined' if there is none. See
%% {@link 'Elixir.Supervisorring.Server':get_row/2}.
%% ```
%% supervisorring_server:get_row(sales, 1).  % => undefined
%% '''
-spec get_row(Collection :: atom(), row_key()) -> Value :: term().
get_row(Collection, Key) -> supervisorring_rows:get(Collection, Key, undefined).

%% @doc Returns the value of the row, or the default. See
%% {@link 'Elixir.Supervisorring.Server':get_row/3}.
%% ```
%% supervisorring_server:get_row(visits, <<"ada">>, 0).  % => 0
%% '''
-spec get_row(Collection :: atom(), row_key(), Default :: term()) -> Value :: term().
get_row(Collection, Key, Default) -> supervisorring_rows:get(Collection, Key, Default).

%% @doc Deletes the row, if there is one. See {@link 'Elixir.Supervisorring.Server':delete_row/2}.
%% ```
%% supervisorring_server:delete_row(sales, 1).  % => ok
%% '''
-spec delete_row(Collection :: atom(), row_key()) -> ok.
delete_row(Collection, Key) -> supervisorring_rows:delete(Collection, Key).

%% @doc Deletes all rows of the collection, and returns their number. See
%% {@link 'Elixir.Supervisorring.Server':delete_rows/1}.
%% ```
%% supervisorring_server:put_row(sales, 1, ada),
%% supervisorring_server:delete_rows(sales).  % => 1
%% '''
-spec delete_rows(Collection :: atom()) -> Deleted :: non_neg_integer().
delete_rows(Collection) -> supervisorring_rows:delete_range(Collection, []).

%% @doc Deletes a range of rows, and returns their number. See
%% {@link 'Elixir.Supervisorring.Server':delete_rows/2}.
%% ```
%% [supervisorring_server:put_row(sales, Number, ada) || Number <- [1, 2, 3]],
%% supervisorring_server:delete_rows(sales, [{before, 3}]).  % => 2
%% '''
-spec delete_rows(Collection :: atom(), supervisorring_rows:options()) ->
          Deleted :: non_neg_integer().
delete_rows(Collection, Options) -> supervisorring_rows:delete_range(Collection, Options).

%% @doc Returns all rows of the collection, in the order of their keys. See
%% {@link 'Elixir.Supervisorring.Server':rows/1}.
%% ```
%% supervisorring_server:put_row(sales, 1, ada),
%% supervisorring_server:rows(sales).  % => [{1, ada}]
%% '''
-spec rows(Collection :: atom()) -> [{row_key(), Value :: term()}].
rows(Collection) -> supervisorring_rows:range(Collection, []).

%% @doc Returns a range of rows, in the order of their keys. See
%% {@link 'Elixir.Supervisorring.Server':rows/2}.
%% ```
%% [supervisorring_server:put_row(sales, Number, ada) || Number <- [1, 2, 3]],
%% supervisorring_server:rows(sales, [{'after', 1}, {first, 1}]).  % => [{2, ada}]
%% '''
-spec rows(Collection :: atom(), supervisorring_rows:options()) -> [{row_key(), Value :: term()}].
rows(Collection, Options) -> supervisorring_rows:range(Collection, Options).

%% @doc Returns the time by which timers go, in Unix milliseconds. See
%% {@link 'Elixir.Supervisorring.Server':now/0}.
%% ```
%% ExpiresAt = supervisorring_server:now() + timer:hours(8),
%% supervisorring_server:schedule(expiry, expire, [{at, ExpiresAt}]).  % => ok
%% '''
-spec now() -> Ms :: integer().
now() -> supervisorring_test_scope:now_ms().

%% @private
%% The specs that members send each other name this function.
-spec start_link(module(), id(), PassivateAfter :: timeout()) -> {ok, pid()} | {error, term()}.
start_link(Module, Id, PassivateAfter) ->
    Child = {element(1, get(?KEEPER_KEY)), Id},
    supervisorring_front:start_link(Module, PassivateAfter, supervisorring_host:ring(Child),
                                    supervisorring_callers:of_activation(Child)).
