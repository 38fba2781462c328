%% @doc Elixir's `Supervisorring': the calls of module `supervisorring' under the name that
%% Elixir programs use, the registered names of a supervisor's processes, and `use Supervisorring'.
%%
%% `use Supervisorring' makes a module both a supervisor's and its children's handler: it sets the
%% behaviours `supervisorring' and `dyn_child_handler' with defaults that can be overridden
%% (`migrate/3' and `conflict/3' call the child's `migrate/2' and `conflict/2',
%% `add/1' and `del/1' give `:ok', `match/1' `true', `get_all/0' `[]'), defines
%% `dynamic/0', which is `{:dyn_child_handler, __MODULE__}' for the specs of `init/1', and
%% `child_spec/1', so that the module's name is enough in a supervision tree. It imports
%% `Supervisor.Spec' for old code, which the compiler warns of where it is used. `init/1' is the
%% module's own.
%%
%% A supervisor needs no module: `{Supervisorring, name: MyApp.Rooms}' in a supervision tree, with
%% `strategy', `max_restarts', `max_seconds', `members', `max_children', `rebalance', `handoff',
%% `on_crash_loop'
%% and `children' as further options.
-module('Elixir.Supervisorring').

-export([child_spec/1, start_link/1, start_link/3]).
-export([find/2, exec/3, exec/4, exec/5]).
-export([start_child/2, start_children/2, terminate_child/2, delete_child/2, restart_child/2]).
-export([copy_list/1]).
-export([restored/1, restored/2, checkpoint/1, checkpoint/2, epoch/0, 'handoff?'/0]).
-export([which_children/1, count_children/1]).
-export([call/3, call/4, cast/3, explain/2, plan/1]).
-export([status/0, drain/0, drain/1, undrain/0, undrain/1, leave/0, leave/1]).
-export([global_sup_ref/1, local_sup_ref/1, child_manager_ref/1]).
-export(['MACRO-__using__'/2, '__info__'/1]).

%% @doc Of a supervisor without a module: `{Supervisorring, name: MyApp.Rooms}'.
-spec child_spec([supervisorring_plain:option()]) -> supervisor:child_spec().
child_spec(Options) -> supervisorring_plain:child_spec(Options).

%% @doc Starts a supervisor without a module on this member.
-spec start_link([supervisorring_plain:option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) -> supervisorring_plain:start_link(Options).

%% @doc Starts the supervisor `Name' on this member: `start_link(Module, Arg, name: Name)'.
-spec start_link(module(), Arg :: term(), [{name, supervisorring:sup()}]) ->
          {ok, pid()} | ignore | {error, term()}.
start_link(Module, Arg, [{name, Name}]) when is_atom(Name) ->
    supervisorring:start_link({local, Name}, Module, Arg).

%% @doc Returns the member that owns the id, whether or not such a child exists.
-spec find(supervisorring:sup(), supervisorring:id()) -> node().
find(Sup, Id) -> supervisorring:find(Sup, Id).

%% @doc Runs the function on the member that owns the child: 30 seconds a try, three tries.
-spec exec(supervisorring:sup(), supervisorring:id(), fun(() -> term())) -> term().
exec(Sup, Id, Fun) -> supervisorring:exec(Sup, Id, Fun).

%% @doc The same with a time in milliseconds for each of three tries.
-spec exec(supervisorring:sup(), supervisorring:id(), fun(() -> term()), timeout()) -> term().
exec(Sup, Id, Fun, Timeout) -> supervisorring:exec(Sup, Id, Fun, Timeout).

%% @doc The same with a number of tries.
-spec exec(supervisorring:sup(), supervisorring:id(), fun(() -> term()), timeout(),
           non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Tries) -> supervisorring:exec(Sup, Id, Fun, Timeout, Tries).

%% @doc Starts a dynamic child on its owner and persists its spec.
-spec start_child(supervisorring:sup(), supervisorring:child_spec()) -> term().
start_child(Sup, Spec) -> supervisorring:start_child(Sup, Spec).

%% @doc Starts the children concurrently, and returns the results in the order of the specs.
-spec start_children(supervisorring:sup(), [supervisorring:child_spec()]) -> [term()].
start_children(Sup, Specs) -> supervisorring:start_children(Sup, Specs).

%% @doc Copies the dynamic children of the supervisor's handlers into the built-in list, so that the
%% handlers can be removed. Returns their number.
-spec copy_list(supervisorring:sup()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) -> supervisorring:copy_list(Sup).

%% @doc Returns the child's last checkpoint, or the default if it has none. Call it in `init/1'.
-spec restored(Default :: term()) -> State :: term().
restored(Default) -> supervisorring:restored(Default).

%% @doc Returns the last checkpoint of this part of the state, or the default.
-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) -> supervisorring:restored(Part, Default).

%% @doc Saves the calling child's state, and returns `:ok' when every member has it. The errors
%% `:superseded' (another instance has replaced this one) and `:no_quorum' mean that nothing was
%% written. After `:not_replicated' the outcome is unknown.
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
%% is deleted.
-spec terminate_child(supervisorring:sup(), supervisorring:id()) -> ok | {error, term()}.
terminate_child(Sup, Id) -> supervisorring:terminate_child(Sup, Id).

%% @doc Deletes a terminated child and its checkpoints on all members.
-spec delete_child(supervisorring:sup(), supervisorring:id()) -> term().
delete_child(Sup, Id) -> supervisorring:delete_child(Sup, Id).

%% @doc Restarts a terminated child on its owner.
-spec restart_child(supervisorring:sup(), supervisorring:id()) ->
          {ok, pid() | undefined} | {error, term()}.
restart_child(Sup, Id) -> supervisorring:restart_child(Sup, Id).

%% @doc Lists the children of all members that are up. `:supervisor.which_children/1' lists the
%% local ones.
-spec which_children(supervisorring:sup()) ->
          [{supervisorring:id(), pid() | undefined | restarting,
            worker | supervisor, [module()] | dynamic}].
which_children(Sup) -> supervisorring:which_children(Sup).

%% @doc Counts the children of all members that are up.
-spec count_children(supervisorring:sup()) -> supervisorring:counts().
count_children(Sup) -> supervisorring:count_children(Sup).

%% @doc Calls the child on any node, like `GenServer.call/2' and at most once. It waits while the
%% child starts, restarts or is handed off.
-spec call(supervisorring:sup(), supervisorring:id(), term()) -> term().
call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request).

%% @doc The same with a time in milliseconds, or `:infinity'.
-spec call(supervisorring:sup(), supervisorring:id(), term(), timeout()) -> term().
call(Sup, Id, Request, Timeout) -> supervisorring:call(Sup, Id, Request, Timeout).

%% @doc Sends a cast to the child on any node, at most once. It is held while the child starts or is
%% handed off.
-spec cast(supervisorring:sup(), supervisorring:id(), term()) -> ok.
cast(Sup, Id, Request) -> supervisorring:cast(Sup, Id, Request).

%% @doc Explains the child's placement.
-spec explain(supervisorring:sup(), supervisorring:id()) ->
          supervisorring:explained() | {error, binary()}.
explain(Sup, Id) -> supervisorring:explain(Sup, Id).

%% @doc Returns which children would move if these members joined (`with') or left (`without').
-spec plan([{with | without, node()}]) -> supervisorring:plan() | {error, binary()}.
plan(Changes) -> supervisorring:plan(Changes).

%% @doc Returns this member's view of the members, the children and the handoffs.
-spec status() -> term().
status() -> supervisorring:status().

%% @doc Hands off all children of this member. It stays up, and gets no children until `undrain/0'
%% or a restart.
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

%% @doc Leaves the ring gracefully, and returns when the children are handed off.
-spec leave() -> ok.
leave() -> supervisorring:leave().

%% @doc Leaves with options: `:forget' leaves permanently, and `timeout_ms:' overrides
%% `leave_timeout_ms'.
-spec leave([forget | {timeout_ms, non_neg_integer()}] | boolean()) -> ok.
leave(Options) -> supervisorring:leave(Options).

%% @doc The name of the supervisor's top process.
-spec global_sup_ref(supervisorring:sup()) -> atom().
global_sup_ref(Sup) -> supervisorring_global:global_name(Sup).

%% @doc The name of the process that supervises the children on each member: the supervisor's own.
-spec local_sup_ref(supervisorring:sup()) -> atom().
local_sup_ref(Sup) -> Sup.

%% @doc The name of the process that knows where children belong.
-spec child_manager_ref(supervisorring:sup()) -> atom().
child_manager_ref(Sup) -> supervisorring_global:manager_name(Sup).

%% @private
-spec 'MACRO-__using__'(Caller :: term(), Options :: term()) -> Quoted :: term().
'MACRO-__using__'(_Caller, _Options) ->
    quoted(supervisorring_elixir:call('Elixir.Code', 'string_to_quoted!', [used()])).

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
      "  start = {Supervisorring, :start_link, [__MODULE__, arg, [name: __MODULE__]]}\n"
      "  %{id: __MODULE__, start: start, type: :supervisor}\n"
      "end\n"
      "defoverridable migrate: 3, conflict: 3,\n"
      "  match: 1, get_all: 0, add: 1, del: 1, child_spec: 1\n">>.

%% As `quote' would give it: no lines of its own, so that the compiler puts in that of `use'.
quoted({Name, _Meta, Arguments}) ->
    {quoted(Name), [{generated, true}, {context, ?MODULE}], quoted(Arguments)};
quoted({Left, Right}) ->
    {quoted(Left), quoted(Right)};
quoted(List) when is_list(List) ->
    [quoted(Each) || Each <- List];
quoted(Literal) ->
    Literal.
