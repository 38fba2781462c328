%% @doc A supervisor whose children are spread over the nodes of a cluster.
%%
%% Put `{Supervisorring, name: Counters}' into the supervision tree of every node. The examples here
%% assume that supervisor, with the `Counter' of guides/supervise/children.md as its child 42.
%% guides/reference/functions.md has each function's options and errors.
%% ```
%% Supervisorring.call(Counters, 42, :increment)  # => 1
%% GenServer.call({:via, Supervisorring, {Counters, 42}}, :get)  # => 1
%% '''
%% `use Supervisorring' defines a supervisor by a module with `init/1', as the legacy library did.
%% It sets the behaviours `:supervisorring' and `:dyn_child_handler' with defaults that can be
%% overridden: `migrate/3' and `conflict/3' call the child's `migrate/2' and `conflict/2', `add/1'
%% and `del/1' return `:ok', `match/1' `true' and `get_all/0' `[]'. It also defines `child_spec/1'
%% and `dynamic/0', which is `{:dyn_child_handler, __MODULE__}', and imports `Supervisor.Spec'.
%% `child_spec/1' calls the module's `start_link/1', if it has one.
-module('Elixir.Supervisorring').

-export([child_spec/1, start_link/1, start_link/3]).
-export([find/2, exec/3, exec/4, exec/5]).
-export([start_child/2, start_children/2, terminate_child/2, delete_child/2, restart_child/2]).
-export([ensure_started/2, remove_child/2, whereis/2, copy_list/1]).
-export([whereis_name/1, register_name/2, unregister_name/1, send/2]).
-export([restored/1, restored/2, checkpoint/1, checkpoint/2, epoch/0, 'handoff?'/0]).
-export([which_children/1, count_children/1]).
-export([call/3, call/4, cast/3, cast/4, stream/3, stream/4, explain/2, plan/1]).
-export([meta/0, put_meta/1]).
-export([stored/1, stored_ids/1, write_backup/3]).
-export([status/0, bootstrap/0, drain/0, drain/1, undrain/0, undrain/1, leave/0, leave/1]).
-export([cordon/0, cordon/1, uncordon/0, uncordon/1]).
-export([global_sup_ref/1, local_sup_ref/1, child_manager_ref/1]).
-export(['MACRO-__using__'/2, '__info__'/1]).

-export_type([name/0, id/0, child/0, option/0, on_start_child/0]).

-type name() :: atom().
%% The name of a supervisor, which is the same on every node.

-type id() :: term().
%% The id of a child. It is unique in its supervisor, and decides where the child runs.

-type child() :: module() | {module(), Arg :: term()} | supervisorring:child_spec().
%% A child spec as `Supervisor' takes it. In `{Counter, id: 42}' the option `id' is the child's id.
%% A map may also have `node' and `node_down', which pin the child.

-type option() :: {name, name()}
                | {children, [child()]}
                | {strategy, one_for_one | one_for_all | rest_for_one}
                | {max_restarts, non_neg_integer()}
                | {max_seconds, pos_integer()}
                | {max_children, non_neg_integer() | infinity}
                | {on_crash_loop, escalate | backoff}
                | {members, all | native | beam | [node(), ...]}
                | {rebalance, join | drain}
                | {handoff, start_first | stop_first}
                | {on_demand, module()}
                | {passivate_after, timeout()}
                | {max_active, pos_integer() | infinity}
                | {persist, boolean()}.
%% An option of a supervisor. Only `name' is required, and the first of several atoms is the
%% default, but a plain child without `migrate' or `save_state' has `handoff: :stop_first'.
%% With `persist: false' the supervisor starts empty unless another node runs it.
%% `on_demand:' names a `Supervisorring.Server' or a C++ class, whose children start with their
%% first request. With it, `on_crash_loop:' defaults to `:backoff'.

-type on_start_child() :: {ok, pid() | undefined} | {ok, pid(), Info :: term()}
                        | {error, {already_started, pid()} | already_present | max_children
                                  | not_replicated | {no_member_up, Members :: term()} | term()}
                        | {OfHandler :: term(), pid()} | {OfHandler :: term(), pid(), term()}.
%% The result of `start_child/2'. What a handler's `add/1' returns takes the place of `:ok'.

%% @doc Returns the spec of a supervisor with these options, for a supervision tree.
%% ```
%% Supervisorring.child_spec(name: Rooms, on_crash_loop: :backoff)  # => %{id: Rooms}
%% '''
-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) -> supervisorring_plain:child_spec(Options).

%% @doc Starts a supervisor on this node, and returns `{:ok, pid}'. The errors include
%% `{:already_started, pid}', and `:no_program' on a client.
-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) -> supervisorring_plain:start_link(Options).

%% @doc Starts the supervisor that the module defines on this member. The only option is `name:'.
-spec start_link(module(), Arg :: term(), Options :: [{name, name()}]) ->
          {ok, pid()} | ignore | {error, term()}.
start_link(Module, Arg, [{name, Name}]) when is_atom(Name) ->
    supervisorring:start_link({local, Name}, Module, Arg).

%% @doc Returns the member that owns the id, whether or not such a child exists. If the owner cannot
%% take the child, it returns the member that runs it. Exits with `{{:no_member_up, members}, _}' if
%% no eligible member is up.
%% ```
%% Supervisorring.find(Counters, 42) == node()  # => true
%% '''
-spec find(name(), id()) -> node().
find(Sup, Id) -> supervisorring:find(Sup, Id).

%% @doc Runs the function on the member that owns the child: 30 seconds a try, three tries.
-spec exec(name(), id(), fun(() -> term())) -> term().
exec(Sup, Id, Fun) -> supervisorring:exec(Sup, Id, Fun).

%% @doc Like `exec/3', with a timeout in milliseconds for each of three tries.
-spec exec(name(), id(), fun(() -> term()), timeout()) -> term().
exec(Sup, Id, Fun, Timeout) -> supervisorring:exec(Sup, Id, Fun, Timeout).

%% @doc Like `exec/4', with a number of tries.
-spec exec(name(), id(), fun(() -> term()), timeout(),
           non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Tries) -> supervisorring:exec(Sup, Id, Fun, Timeout, Tries).

%% @doc Starts a dynamic child on its owner and persists its spec. Returns `{:ok, pid}'.
%%
%% The errors include `{:already_started, pid}', `:already_present' for a terminated child,
%% `:max_children', `{:no_member_up, members}', and `:not_replicated', after which you can retry.
%%
%% A supervisor with servers on demand takes no other children, and returns `{:error, :on_demand}'.
%% ```
%% Supervisorring.start_child(Counters, {Counter, id: 43})  # => {:ok, _}
%% Supervisorring.start_child(Counters, {Counter, id: 43})  # => {:error, {:already_started, _}}
%% '''
-spec start_child(name(), child()) -> on_start_child().
start_child(Sup, Spec) -> supervisorring:start_child(Sup, Spec).

%% @doc Returns `{:ok, pid}' of the child with the spec's id, and starts it first unless it runs.
%%
%% A terminated child restarts by the spec that it had. The errors are those of a failed start in
%% `start_child/2', and `:restarting' for a child in backoff or quarantine.
%% ```
%% Supervisorring.ensure_started(Counters, {Counter, id: 42})  # => {:ok, _}
%% '''
-spec ensure_started(name(), child()) -> {ok, pid()} | {error, term()}.
ensure_started(Sup, Spec) -> supervisorring:ensure_started(Sup, Spec).

%% @doc Terminates the child and deletes it with its checkpoints. Returns `:ok', or
%% `{:error, :not_found}' if there is no such child. The removal is completed even if the caller
%% dies, so a child can remove itself.
%%
%% A server on demand loses its saved state and timers, also while it is passivated. If its own
%% callback calls this, that happens when the callback returns.
%% ```
%% Supervisorring.remove_child(Counters, 42)  # => :ok
%% '''
-spec remove_child(name(), id()) -> ok | {error, term()}.
remove_child(Sup, Id) -> supervisorring:remove_child(Sup, Id).

%% @doc Returns the pid of the child, on any node, or `nil' if it does not run.
%%
%% It does not activate a server on demand.
%% ```
%% Supervisorring.whereis(Counters, :nobody)  # => nil
%% '''
-spec whereis(name(), id()) -> pid() | nil.
whereis(Sup, Id) ->
    case supervisorring:whereis(Sup, Id) of
        undefined -> nil;
        Pid -> Pid
    end.

%% @private
-spec whereis_name({name(), id()}) -> pid() | undefined.
whereis_name(Name) -> supervisorring:whereis_name(Name).

%% @private
-spec register_name({name(), id()}, pid()) -> yes | no.
register_name(Name, Pid) -> supervisorring:register_name(Name, Pid).

%% @private
-spec unregister_name({name(), id()}) -> ok.
unregister_name(Name) -> supervisorring:unregister_name(Name).

%% @private
-spec send({name(), id()}, Message :: term()) -> pid().
send(Name, Message) -> supervisorring:send(Name, Message).

%% @doc Starts the children concurrently, and returns the results in the order of the specs.
-spec start_children(name(), [child()]) -> [term()].
start_children(Sup, Specs) -> supervisorring:start_children(Sup, Specs).

%% @doc Copies the dynamic children of the supervisor's handlers into the built-in list, so that the
%% handlers can be removed. Returns their number.
-spec copy_list(name()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) -> supervisorring:copy_list(Sup).

%% @doc Returns the child's last checkpoint, or the default if it has none. Call it in `init/1'.
%%
%% A server on demand gets its saved state in `activate/2' instead.
-spec restored(Default :: term()) -> State :: term().
restored(Default) -> supervisorring:restored(Default).

%% @doc Returns the last checkpoint of this part of the state, or the default.
-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) -> supervisorring:restored(Part, Default).

%% @doc Saves the calling child's state, and returns `:ok' when the store has it. The errors
%% `:superseded' (another instance has replaced this one) and `:no_quorum' mean that nothing was
%% written. After `:not_replicated' the outcome is unknown.
%%
%% In a server on demand it does nothing and warns, since the returned state is saved. Use
%% `Supervisorring.Server.after_save/1' for what has to follow that.
-spec checkpoint(State :: term()) -> ok | {error, supervisorring_checkpoint:error()}.
checkpoint(State) -> supervisorring:checkpoint(State).

%% @doc Saves one part of the state, so that a large state need not be sent whole.
-spec checkpoint(Part :: atom(), State :: term()) ->
          ok | {error, supervisorring_checkpoint:error()}.
checkpoint(Part, State) -> supervisorring:checkpoint(Part, State).

%% @doc Returns the calling instance's fencing token, a 64-bit integer above those of earlier
%% instances. Under `keep_all', each side of a partition issues its own.
-spec epoch() -> pos_integer().
epoch() -> supervisorring:epoch().

%% @doc Tells a child's `terminate/2' whether the child is being handed off.
-spec 'handoff?'() -> boolean().
'handoff?'() -> supervisorring:is_handoff().

%% @doc Terminates the child. It stays defined, so a change of membership starts it again unless it
%% is deleted. Returns `:ok' or `{:error, :not_found}'. `remove_child/2' does both.
%%
%% A server on demand keeps its saved state, and the next request activates it again. If its own
%% callback calls this, it is passivated after that callback.
%% ```
%% Supervisorring.terminate_child(Counters, 42)  # => :ok
%% '''
-spec terminate_child(name(), id()) -> ok | {error, term()}.
terminate_child(Sup, Id) -> supervisorring:terminate_child(Sup, Id).

%% @doc Deletes a terminated child and its checkpoints on all members. Returns `:ok', or an error:
%% `:running', `:restarting' or `:not_found'.
%% ```
%% Supervisorring.delete_child(Counters, 42)  # => {:error, :running}
%% '''
-spec delete_child(name(), id()) -> term().
delete_child(Sup, Id) -> supervisorring:delete_child(Sup, Id).

%% @doc Restarts a child that is terminated, in backoff or quarantined. Returns `{:ok, pid}', or an
%% error: `:running', `:not_found' or that of its start.
%% ```
%% Supervisorring.terminate_child(Counters, 42)
%% Supervisorring.restart_child(Counters, 42)  # => {:ok, _}
%% '''
-spec restart_child(name(), id()) ->
          {ok, pid() | undefined} | {error, term()}.
restart_child(Sup, Id) -> supervisorring:restart_child(Sup, Id).

%% @doc Lists the children of all members that are up. `:supervisor.which_children/1' lists the
%% local ones.
%%
%% Of servers on demand, it lists only the active ones.
%% ```
%% Supervisorring.which_children(Counters)  # => [{42, _pid, :worker, [Counter]}]
%% '''
-spec which_children(name()) ->
          [{id(), pid() | undefined | restarting,
            worker | supervisor, [module()] | dynamic}].
which_children(Sup) -> supervisorring:which_children(Sup).

%% @doc Counts the children of all members that are up.
%%
%% Of servers on demand, it counts only the active ones.
%% ```
%% Supervisorring.count_children(Counters)  # => %{specs: 1, active: 1, workers: 1}
%% '''
-spec count_children(name()) -> supervisorring:counts().
count_children(Sup) -> supervisorring:count_children(Sup).

%% @doc Calls the child on any node, like `GenServer.call/2', and returns the reply. It waits while
%% the child starts, restarts or is handed off, and exits with `{:timeout, _}' after 5 seconds. It
%% is then unknown whether the request has run.
%%
%% A plain child gets the request at most once. The call exits with `{:noproc, _}' if there is no
%% such child, or with the reason for which the child ended.
%%
%% A server on demand is activated, and the request is repeated after a failover and counts once. If
%% its handler crashes, the call exits with that reason, and the state stays as it was.
%% ```
%% Supervisorring.call(Counters, 42, :increment)  # => 1
%% '''
-spec call(name(), id(), term()) -> term().
call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request).

%% @doc Like `call/3', with a timeout in milliseconds, `:infinity', or options.
%%
%% A call of a server on demand is repeated until `timeout:', and counts once. With
%% `consistent: true' it is confirmed by the store even if it changes nothing. Calls with the same
%% `idempotency_key:' count once within `keep_key:' milliseconds, by default ten minutes.
%% `meta:' is a map that the call carries in place of `meta/0'.
-spec call(name(), id(), term(), timeout() | [supervisorring_on_demand:option()]) -> term().
call(Sup, Id, Request, Options) -> supervisorring:call(Sup, Id, Request, Options).

%% @doc Returns a lazy `Enumerable' of `{id, state}' for all saved states, in constant memory and in
%% no particular order. It activates no server. If this node has the servers' module, its
%% `upgrade/2' converts older versions, and otherwise they come as they were saved. The states are
%% not from one instant.
%%
%% On a member, it also reads a supervisor that nobody runs. It exits if a state is damaged, or the
%% store stays unavailable.
-spec stored(name()) -> Enumerable :: term().
stored(Sup) -> supervisorring_stored:stream(Sup).

%% @doc Returns the ids of the children that have a saved state, as a lazy `Enumerable'. If children
%% are deleted meanwhile, another one may come twice.
-spec stored_ids(name()) -> Enumerable :: term().
stored_ids(Sup) -> supervisorring_stored:stream_ids(Sup).

%% @doc Writes an `Enumerable' of `{id, state}' into a backup file, which `ringnode restore' loads
%% in bulk, and returns the number of states. It needs no ring, and constant memory.
%%
%% The options `name:' and `on_demand:' are those of the supervisor. Each state is saved as that
%% module would save it, with its `dump/1' and its version. For a C++ class without a module, pass
%% the saved form, which has to load without a loss. The optional `progress:' is called with the
%% count so far, at least once in 1,000 states.
%%
%% Bad input raises `{:supervisorring, what, why}', as for a duplicate id or a state beyond 1 MiB.
%% The file at the path is replaced only by a complete one.
-spec write_backup(Enumerable :: term(), Path :: file:filename_all(),
                   [supervisorring_import:option()]) -> non_neg_integer().
write_backup(States, Path, Options) ->
    supervisorring_import:write_enumerable(States, Path, Options).

%% @doc Sends a cast to the child on any node, at most once. It is held while the child starts or is
%% handed off. Returns `:ok', also if there is no such child.
%%
%% It activates a server on demand, and waits until the child's node has the cast.
-spec cast(name(), id(), term()) -> ok.
cast(Sup, Id, Request) -> supervisorring:cast(Sup, Id, Request).

%% @doc Sends a cast with options. With `wait: false' it returns at once, as `GenServer.cast/2'
%% does. One caller's casts and calls to the child keep their order. `meta:' is as for a call.
-spec cast(name(), id(), term(), [{wait, boolean()} | {meta, map()}]) -> ok.
cast(Sup, Id, Request, Options) -> supervisorring:cast(Sup, Id, Request, Options).

%% @doc Returns the map that this process adds to its requests to servers on demand, unless they
%% have the option `meta:'. In a callback of such a server, that is the map which its own request
%% has carried.
-spec meta() -> map().
meta() -> supervisorring:meta().

%% @doc Replaces the map of `meta/0', in a callback until its request has been handled. It can have
%% 4,096 bytes in the external format, and the library does not look into it.
-spec put_meta(map()) -> ok.
put_meta(Map) -> supervisorring:put_meta(Map).

%% @doc Returns the values that a C++ child streams in answer to the request, as a lazy
%% `Enumerable'. A slow consumer slows the child, and one that halts cancels the stream.
%%
%% The consumer exits with `{reason, _}' if the child fails, so a stream that ends is complete.
-spec stream(name(), id(), Request :: atom() | tuple()) -> Enumerable :: term().
stream(Sup, Id, Request) -> stream(Sup, Id, Request, []).

%% @doc Streams with options. `timeout:' is the longest wait for one value, by default 5 seconds.
%% `window:' is how many bytes the child may be ahead, by default 8 MiB.
-spec stream(name(), id(), Request :: atom() | tuple(), [supervisorring_stream:option()]) ->
          Enumerable :: term().
stream(Sup, Id, Request, Options) -> supervisorring_stream:enumerable(Sup, Id, Request, Options).

%% @doc Explains the child's placement.
-spec explain(name(), id()) ->
          supervisorring:explained() | {error, binary()}.
explain(Sup, Id) -> supervisorring:explain(Sup, Id).

%% @doc Returns which children would move if these members joined (`with') or left (`without').
-spec plan([{with | without, node()}]) -> supervisorring:plan() | {error, binary()}.
plan(Changes) -> supervisorring:plan(Changes).

%% @doc Returns this member's view of the members, the children and the handoffs.
-spec status() -> term().
status() -> supervisorring:status().

%% @doc Founds a cluster with this member and those connected to it, unless they know of one. In
%% production, no state is saved before that. A release with the embedded store returns an error
%% until `data_dir' is set.
-spec bootstrap() -> ok | {error, Text :: binary()}.
bootstrap() -> supervisorring:bootstrap().

%% @doc Hands off all children of this member. It stays up, and gets no children until `undrain/0'
%% or a restart. Returns `:ok' at once, or an error: `:no_other_member', `:not_up',
%% `{:only_owner, supervisors}', `{:legacy_members, nodes}' or `{:not_heard_yet, nodes}'.
%% ```
%% Supervisorring.drain()  # => {:error, :no_other_member}
%% '''
-spec drain() -> ok | {error, term()}.
drain() -> supervisorring:drain().

%% @doc Drains with options: `rate:' limits the handoffs per second, and `node:' names another
%% member.
-spec drain([{rate, pos_integer()} | {node, node()}]) -> ok | {error, term()}.
drain(Options) -> supervisorring:drain(Options).

%% @doc Lets this member own children again.
-spec undrain() -> ok.
undrain() -> supervisorring:undrain().

%% @doc Undrains the member that `node:' names.
-spec undrain([{node, node()}]) -> ok.
undrain(Options) -> supervisorring:undrain(Options).

%% @doc Has this member keep its children and get no new ones, until `uncordon/0' or a restart. The
%% errors are those of `drain/0', and `:older_members'.
-spec cordon() -> ok | {error, term()}.
cordon() -> supervisorring:cordon().

%% @doc Cordons the member that `node:' names.
-spec cordon([{node, node()}]) -> ok | {error, term()}.
cordon(Options) -> supervisorring:cordon(Options).

%% @doc The same as `undrain/0'.
-spec uncordon() -> ok.
uncordon() -> supervisorring:uncordon().

%% @doc The same as `undrain/1'.
-spec uncordon([{node, node()}]) -> ok.
uncordon(Options) -> supervisorring:uncordon(Options).

%% @doc Leaves the ring gracefully, and returns when the children are handed off.
-spec leave() -> ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave() -> supervisorring:leave().

%% @doc Leaves with options: `timeout_ms:' overrides `leave_timeout_ms'. `:forget' leaves
%% permanently, and deletes this node's stored children and states once a member that stays has
%% them.
-spec leave([forget | {timeout_ms, non_neg_integer()}] | boolean()) ->
          ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave(Options) -> supervisorring:leave(Options).

%% @doc The name of the supervisor's top process.
-spec global_sup_ref(name()) -> atom().
global_sup_ref(Sup) -> supervisorring_global:global_name(Sup).

%% @doc The name of the process that supervises the children on each member: the supervisor's own.
-spec local_sup_ref(name()) -> atom().
local_sup_ref(Sup) -> Sup.

%% @doc The name of the process that knows where children belong.
-spec child_manager_ref(name()) -> atom().
child_manager_ref(Sup) -> supervisorring_names:manager_name(Sup).

%% @private
-spec 'MACRO-__using__'(Caller :: term(), Options :: term()) -> Quoted :: term().
'MACRO-__using__'(_Caller, _Options) ->
    supervisorring_elixir:quoted(used()).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).

used() ->
    <<"@behaviour :dyn_child_handler\n"
      "@behaviour :supervisorring\n"
      "import Supervisor.Spec, warn: false\n"
      "def migrate(child, old, new), do: :supervisorring_plain.default_migrate(child, old, new)\n"
      "def conflict(child, other, kept),\n"
      "  do: :supervisorring_plain.default_conflict(__MODULE__, child, other, kept)\n"
      "def match(_), do: true\n"
      "def get_all, do: []\n"
      "def add(_), do: :ok\n"
      "def del(_), do: :ok\n"
      "def dynamic, do: {:dyn_child_handler, __MODULE__}\n"
      "def child_spec(arg) do\n"
      "  start = if function_exported?(__MODULE__, :start_link, 1),\n"
      "    do: {__MODULE__, :start_link, [arg]},\n"
      "    else: {Supervisorring, :start_link, [__MODULE__, arg, [name: __MODULE__]]}\n"
      "  %{id: __MODULE__, start: start, type: :supervisor}\n"
      "end\n"
      "defoverridable migrate: 3, conflict: 3,\n"
      "  match: 1, get_all: 0, add: 1, del: 1, child_spec: 1\n"
      "Module.register_attribute(__MODULE__, :supervisorring_defaults, persist: true)\n"
      "@supervisorring_defaults [:migrate, :conflict]\n"
      "@on_definition {:supervisorring_plain, :on_definition}\n">>.
