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
%% `strategy', `max_restarts', `max_seconds', `members', `max_children', `rebalance', `handoff'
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

%% @doc The member that owns the child, whether or not such a child exists.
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

%% @doc Starts a child on its owner and tells the handler that matches its id.
-spec start_child(supervisorring:sup(), supervisorring:child_spec()) -> term().
start_child(Sup, Spec) -> supervisorring:start_child(Sup, Spec).

%% @doc `start_child/2' of many, side by side. The answers come in the order of the specs.
-spec start_children(supervisorring:sup(), [supervisorring:child_spec()]) -> [term()].
start_children(Sup, Specs) -> supervisorring:start_children(Sup, Specs).

%% @doc Writes the children that the supervisor's handlers name into the list that the members keep,
%% for the time when it has no handlers any more. Answers how many.
-spec copy_list(supervisorring:sup()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) -> supervisorring:copy_list(Sup).

%% @doc In a child's `init/1': the state that the last copy gave to `checkpoint/1', on whichever node
%% that ran; the default when there is none.
-spec restored(Default :: term()) -> State :: term().
restored(Default) -> supervisorring:restored(Default).

%% @doc In a child's `init/1': what the last copy gave to `checkpoint/2' for this part.
-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) -> supervisorring:restored(Part, Default).

%% @doc In a child's process: saves its state on every node of the ring, and returns when it is
%% there. What the child answers afterwards is not lost with its node. `{:error, :superseded}': the
%% child has been replaced on another node, and does not know yet.
-spec checkpoint(State :: term()) -> ok | {error, supervisorring_checkpoint:error()}.
checkpoint(State) -> supervisorring:checkpoint(State).

%% @doc The same for a part of the state. Only that is sent, so a large state costs what has
%% changed.
-spec checkpoint(Part :: atom(), State :: term()) ->
          ok | {error, supervisorring_checkpoint:error()}.
checkpoint(Part, State) -> supervisorring:checkpoint(Part, State).

%% @doc In a child's process: a number that is greater than that of each copy before it. A database
%% that refuses writes with a smaller one than it has seen is safe from a copy that still runs.
-spec epoch() -> pos_integer().
epoch() -> supervisorring:epoch().

%% @doc In a child's `terminate/2': whether the child is being handed off, and so goes on elsewhere.
-spec 'handoff?'() -> boolean().
'handoff?'() -> supervisorring:is_handoff().

%% @doc Stops a child on its owner; a change of the ring starts it again.
-spec terminate_child(supervisorring:sup(), supervisorring:id()) -> ok | {error, term()}.
terminate_child(Sup, Id) -> supervisorring:terminate_child(Sup, Id).

%% @doc Forgets a terminated child and tells its handler.
-spec delete_child(supervisorring:sup(), supervisorring:id()) -> term().
delete_child(Sup, Id) -> supervisorring:delete_child(Sup, Id).

%% @doc Starts a terminated child again.
-spec restart_child(supervisorring:sup(), supervisorring:id()) -> {ok, pid()} | {error, term()}.
restart_child(Sup, Id) -> supervisorring:restart_child(Sup, Id).

%% @doc The children of all up members. Those of this one: `:supervisor.which_children(Sup)'.
-spec which_children(supervisorring:sup()) ->
          [{supervisorring:id(), pid() | undefined | restarting,
            worker | supervisor, [module()] | dynamic}].
which_children(Sup) -> supervisorring:which_children(Sup).

%% @doc The numbers of children of all up members, summed.
-spec count_children(supervisorring:sup()) -> supervisorring:counts().
count_children(Sup) -> supervisorring:count_children(Sup).

%% @doc `GenServer.call' of the child, wherever it runs; five seconds.
-spec call(supervisorring:sup(), supervisorring:id(), term()) -> term().
call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request).

%% @doc The same with a time in milliseconds, or `:infinity'.
-spec call(supervisorring:sup(), supervisorring:id(), term(), timeout()) -> term().
call(Sup, Id, Request, Timeout) -> supervisorring:call(Sup, Id, Request, Timeout).

%% @doc `GenServer.cast' to the child, wherever it runs.
-spec cast(supervisorring:sup(), supervisorring:id(), term()) -> ok.
cast(Sup, Id, Request) -> supervisorring:cast(Sup, Id, Request).

%% @doc Why the child is where it is, as this member knows it.
-spec explain(supervisorring:sup(), supervisorring:id()) ->
          supervisorring:explained() | {error, binary()}.
explain(Sup, Id) -> supervisorring:explain(Sup, Id).

%% @doc Which children would move if these members came (`with') or were gone (`without').
-spec plan([{with | without, node()}]) -> supervisorring:plan() | {error, binary()}.
plan(Changes) -> supervisorring:plan(Changes).

%% @doc What this member sees: members, shares, children, moves.
-spec status() -> term().
status() -> supervisorring:status().

%% @doc Has this member hand its children over and own none; it stays up.
-spec drain() -> ok | {error, term()}.
drain() -> supervisorring:drain().

%% @doc The same with options: `rate: moves_a_second', `node: another_member'.
-spec drain([{rate, pos_integer()} | {node, node()}]) -> ok | {error, term()}.
drain(Options) -> supervisorring:drain(Options).

%% @doc Has this member own children again.
-spec undrain() -> ok.
undrain() -> supervisorring:undrain().

%% @doc The same of `node: another_member'.
-spec undrain([{node, node()}]) -> ok.
undrain(Options) -> supervisorring:undrain(Options).

%% @doc Has this member leave the ring, and returns when its children are handed over.
-spec leave() -> ok.
leave() -> supervisorring:leave().

%% @doc The same with options: `:forget', for good; `timeout_ms: time_for_handing_over'.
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
