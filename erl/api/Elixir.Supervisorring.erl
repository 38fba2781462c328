%% @doc A supervisor whose children are spread over the nodes of a cluster.
%%
%% Put `{Supervisorring, name: Counters}' into the supervision tree of every node. The entries of
%% the functions come from guides/reference/functions.md, which also has the supervisor options,
%% `use Supervisorring', and the modules that the examples use.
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
%% An option of a supervisor, as guides/reference/functions.md lists them.

-type on_start_child() :: {ok, pid() | undefined} | {ok, pid(), Info :: term()}
                        | {error, {already_started, pid()} | already_present | max_children
                                  | not_replicated | {no_member_up, Members :: term()} | term()}
                        | {OfHandler :: term(), pid()} | {OfHandler :: term(), pid(), term()}.
%% The result of `start_child/2'. What a handler's `add/1' returns takes the place of `:ok'.

-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) -> supervisorring_plain:child_spec(Options).

-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) -> supervisorring_plain:start_link(Options).

-spec start_link(module(), Arg :: term(), Options :: [{name, name()}]) ->
          {ok, pid()} | ignore | {error, term()}.
start_link(Module, Arg, [{name, Name}]) when is_atom(Name) ->
    supervisorring:start_link({local, Name}, Module, Arg).

-spec find(name(), id()) -> node().
find(Sup, Id) -> supervisorring:find(Sup, Id).

-spec exec(name(), id(), fun(() -> term())) -> term().
exec(Sup, Id, Fun) -> supervisorring:exec(Sup, Id, Fun).

-spec exec(name(), id(), fun(() -> term()), timeout()) -> term().
exec(Sup, Id, Fun, Timeout) -> supervisorring:exec(Sup, Id, Fun, Timeout).

-spec exec(name(), id(), fun(() -> term()), timeout(),
           non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Tries) -> supervisorring:exec(Sup, Id, Fun, Timeout, Tries).

-spec start_child(name(), child()) -> on_start_child().
start_child(Sup, Spec) -> supervisorring:start_child(Sup, Spec).

-spec ensure_started(name(), child()) -> {ok, pid()} | {error, term()}.
ensure_started(Sup, Spec) -> supervisorring:ensure_started(Sup, Spec).

-spec remove_child(name(), id()) -> ok | {error, term()}.
remove_child(Sup, Id) -> supervisorring:remove_child(Sup, Id).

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

-spec start_children(name(), [child()]) -> [term()].
start_children(Sup, Specs) -> supervisorring:start_children(Sup, Specs).

-spec copy_list(name()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) -> supervisorring:copy_list(Sup).

-spec restored(Default :: term()) -> State :: term().
restored(Default) -> supervisorring:restored(Default).

-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) -> supervisorring:restored(Part, Default).

-spec checkpoint(State :: term()) -> ok | {error, supervisorring_checkpoint:error()}.
checkpoint(State) -> supervisorring:checkpoint(State).

-spec checkpoint(Part :: atom(), State :: term()) ->
          ok | {error, supervisorring_checkpoint:error()}.
checkpoint(Part, State) -> supervisorring:checkpoint(Part, State).

-spec epoch() -> pos_integer().
epoch() -> supervisorring:epoch().

-spec 'handoff?'() -> boolean().
'handoff?'() -> supervisorring:is_handoff().

-spec terminate_child(name(), id()) -> ok | {error, term()}.
terminate_child(Sup, Id) -> supervisorring:terminate_child(Sup, Id).

-spec delete_child(name(), id()) -> term().
delete_child(Sup, Id) -> supervisorring:delete_child(Sup, Id).

-spec restart_child(name(), id()) ->
          {ok, pid() | undefined} | {error, term()}.
restart_child(Sup, Id) -> supervisorring:restart_child(Sup, Id).

-spec which_children(name()) ->
          [{id(), pid() | undefined | restarting,
            worker | supervisor, [module()] | dynamic}].
which_children(Sup) -> supervisorring:which_children(Sup).

-spec count_children(name()) -> supervisorring:counts().
count_children(Sup) -> supervisorring:count_children(Sup).

-spec call(name(), id(), term()) -> term().
call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request).

-spec call(name(), id(), term(), timeout() | [supervisorring_on_demand:option()]) -> term().
call(Sup, Id, Request, Options) -> supervisorring:call(Sup, Id, Request, Options).

-spec stored(name()) -> Enumerable :: term().
stored(Sup) -> supervisorring_stored:stream(Sup).

-spec stored_ids(name()) -> Enumerable :: term().
stored_ids(Sup) -> supervisorring_stored:stream_ids(Sup).

-spec write_backup(Enumerable :: term(), Path :: file:filename_all(),
                   [supervisorring_import:option()]) -> non_neg_integer().
write_backup(States, Path, Options) ->
    supervisorring_import:write_enumerable(States, Path, Options).

-spec cast(name(), id(), term()) -> ok.
cast(Sup, Id, Request) -> supervisorring:cast(Sup, Id, Request).

-spec cast(name(), id(), term(), [{wait, boolean()} | {meta, map()}]) -> ok.
cast(Sup, Id, Request, Options) -> supervisorring:cast(Sup, Id, Request, Options).

-spec meta() -> map().
meta() -> supervisorring:meta().

-spec put_meta(map()) -> ok.
put_meta(Map) -> supervisorring:put_meta(Map).

-spec stream(name(), id(), Request :: atom() | tuple()) -> Enumerable :: term().
stream(Sup, Id, Request) -> stream(Sup, Id, Request, []).

-spec stream(name(), id(), Request :: atom() | tuple(), [supervisorring_stream:option()]) ->
          Enumerable :: term().
stream(Sup, Id, Request, Options) -> supervisorring_stream:enumerable(Sup, Id, Request, Options).

-spec explain(name(), id()) ->
          supervisorring:explained() | {error, binary()}.
explain(Sup, Id) -> supervisorring:explain(Sup, Id).

-spec plan([{with | without, node()}]) -> supervisorring:plan() | {error, binary()}.
plan(Changes) -> supervisorring:plan(Changes).

-spec status() -> term().
status() -> supervisorring:status().

-spec bootstrap() -> ok | {error, Text :: binary()}.
bootstrap() ->
    case supervisorring:bootstrap() of
        {error, Text} -> {error, unicode:characters_to_binary(Text)};
        ok -> ok
    end.

-spec drain() -> ok | {error, term()}.
drain() -> supervisorring:drain().

-spec drain([{rate, pos_integer()} | {node, node()}]) -> ok | {error, term()}.
drain(Options) -> supervisorring:drain(Options).

-spec undrain() -> ok.
undrain() -> supervisorring:undrain().

-spec undrain([{node, node()}]) -> ok.
undrain(Options) -> supervisorring:undrain(Options).

-spec cordon() -> ok | {error, term()}.
cordon() -> supervisorring:cordon().

-spec cordon([{node, node()}]) -> ok | {error, term()}.
cordon(Options) -> supervisorring:cordon(Options).

-spec uncordon() -> ok.
uncordon() -> supervisorring:uncordon().

-spec uncordon([{node, node()}]) -> ok.
uncordon(Options) -> supervisorring:uncordon(Options).

-spec leave() -> ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave() -> supervisorring:leave().

-spec leave([forget | {timeout_ms, non_neg_integer()}] | boolean()) ->
          ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave(Options) -> supervisorring:leave(Options).

-spec global_sup_ref(name()) -> atom().
global_sup_ref(Sup) -> supervisorring_global:global_name(Sup).

-spec local_sup_ref(name()) -> atom().
local_sup_ref(Sup) -> Sup.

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
