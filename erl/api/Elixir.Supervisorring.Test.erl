%% @doc Runs one server on demand, or one child that saves checkpoints, in a unit test. It needs no
%% ring or store, and you call the pid like any GenServer.
%%
%% The examples use `Order' and `Account' of the guide "Testing", and `alias Supervisorring.Test'.
%% ```
%% {:ok, order} = Test.start_link(server: Order, id: "ada")
%% GenServer.call(order, {:place, "hamlet", 2})  # => :ok
%% Test.saved(order)  # => {:ok, %{status: :placed}}
%% '''
%% A server runs as it does on a ring, so a bad request fails alone. The functions that inspect it
%% first wait until it has handled and saved what you have sent it. They raise for a pid that this
%% module has not started.
%%
%% The module needs no Elixir, so you can also call it from Erlang.
%%
%% == What it cannot test ==
%%
%% To test several servers together, use `Supervisorring.Sandbox'. This module has these limits:
%% <ul>
%% <li>It runs a C++ class only as a server. Call a plain C++ child on the ring of the test node, or
%%   use `mix supervisorring.test'.</li>
%% <li>A fault in C++, such as a segmentation fault, ends the server with
%%   `{:shutdown, {:workers_died, text}}'.</li>
%% <li>It does not run `upgrade/2' on `:restore', so call that function directly.</li>
%% <li>It delivers no saved messages. A `GenServer.cast/2' reaches the same handler, but `postpone'
%%   raises there. In a timer's handler, `postpone' works.</li>
%% <li>It has no retries, dead letters or idempotency keys, and does not passivate an idle
%%   server.</li>
%% <li>`Supervisorring.call/3' and `Supervisorring.stored/1' do not find the server, and a
%%   `Supervisorring.call/3' in its handler goes to the ring.</li>
%% </ul>
-module('Elixir.Supervisorring.Test').

-export([child_spec/1, start_link/1, saved/1, saved/2, rows/2, told/1, timers/1, advance/2]).
-export(['__info__'/1]).

-export_type([option/0]).

-define(OPTIONS, [checkpoint, child, id, restore, restore_parts, server, supervisor]).

-type option() :: {child, supervisorring:child_spec()}
                | {server, module()} | {id, supervisorring:id()} | {supervisor, atom()}
                | {restore, State :: term()}
                | {restore_parts, [{Part :: atom(), State :: term()}]}
                | {checkpoint, ok | {error, supervisorring_checkpoint:error()}}.
%% An option of `start_link/1'.

%% @doc Returns a child spec for `start_supervised!/1' of ExUnit. It takes the options of
%% `start_link/1', and the child is not restarted.
%% ```
%% {:ok, _} = Supervisor.start_link([{Test, server: Order, id: "ada"}], strategy: :one_for_one)
%% Test.child_spec(server: Order)  # => %{restart: :temporary}
%% '''
-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) ->
    (maps:with([id, shutdown, type, modules], spec(Options)))#{
        start => {?MODULE, start_link, [[{'$callers', supervisorring_callers:own()} | Options]]},
        restart => temporary}.

%% @doc Starts the server or child, linked to the caller. It returns `{:ok, pid}', or the error of
%% the start function.
%% ```
%% {:ok, order} = Test.start_link(server: Order, id: "ada", restore: %{status: :paid})
%% GenServer.call(order, :status)  # => :paid
%%
%% {:ok, account} = Test.start_link(child: Account, restore: 40)
%% GenServer.call(account, {:pay, 2})  # => 42
%% '''
%% Pass either `:server' or `:child'.
%% <ul>
%% <li>`:server': the module or C++ class of a server on demand.</li>
%% <li>`:id' (default `nil'): the id of that server.</li>
%% <li>`:supervisor' (default `nil'): the name of its supervisor, which it needs to delete
%%   itself.</li>
%% <li>`:child': the spec of a child that saves checkpoints.</li>
%% <li>`:restore' (default: nothing is saved): a saved state of the current version. A server gets
%%   it in place of the result of `init/1', and a child gets it from
%%   `Supervisorring.restored/1'.</li>
%% <li>`:restore_parts' (default `[]'): a keyword list of the parts that `Supervisorring.restored/2'
%%   finds.</li>
%% <li>`:checkpoint' (default `:ok'): the result of every write, which can be an error such as
%%   `{:error, :no_quorum}'.</li>
%% </ul>
-spec start_link([option()]) -> term().
start_link(Options) ->
    _ = supervisorring_options:check(Options, maps:from_keys(['$callers' | ?OPTIONS], term)),
    #{start := Start} = spec(Options),
    check_module(Start),
    Whole = [{[], State} || {restore, State} <- Options],
    Saved = maps:from_list(Whole ++ proplists:get_value(restore_parts, Options, [])),
    supervisorring_test_store:start(Start, Saved, proplists:get_value(checkpoint, Options, ok)).

%% @doc Returns `{:ok, state}' with the server's saved state or the child's last checkpoint, or
%% `:error' if nothing is saved. For a server with `dump/1', that state is the result of `dump/1'.
%% ```
%% {:ok, order} = Test.start_link(server: Order)
%% Test.saved(order)  # => :error
%% GenServer.call(order, {:place, "hamlet", 2})
%% Test.saved(order)  # => {:ok, %{show: "hamlet", count: 2}}
%% '''
-spec saved(pid()) -> {ok, State :: term()} | error.
saved(Pid) ->
    supervisorring_test_server:await_writes(Pid),
    supervisorring_test_store:saved(Pid, []).

%% @doc Returns `{:ok, state}' with the part that a child has saved with
%% `Supervisorring.checkpoint/2', or `:error' if there is none.
%% ```
%% {:ok, agent} = Test.start_link(child: {Agent, fn -> nil end})
%% Agent.get(agent, fn _ -> Supervisorring.checkpoint(:theme, :dark) end)
%% Test.saved(agent, :theme)  # => {:ok, :dark}
%% '''
-spec saved(pid(), Part :: atom()) -> {ok, State :: term()} | error.
saved(Pid, Part) when is_atom(Part) ->
    supervisorring_test_store:saved(Pid, Part).

%% @doc Returns `{key, value}' for the rows that the server has saved in the collection, in the
%% order of their keys.
%% ```
%% {:ok, order} = Test.start_link(server: Order)
%% GenServer.call(order, {:place, "hamlet", 2})
%% Test.rows(order, :history)  # => [{_time, :placed}]
%% '''
-spec rows(pid(), Collection :: atom()) -> [{Key :: integer() | binary(), Value :: term()}].
rows(Pid, Collection) ->
    supervisorring_test_server:await_writes(Pid),
    supervisorring_test_table:rows(supervisorring_test_store:table(Pid), Collection).

%% @doc Returns `{supervisor, id, message}' for each `tell' of the server since the last call of
%% this function. The messages are not delivered.
%% ```
%% {:ok, order} = Test.start_link(server: Order)
%% GenServer.call(order, {:place, "hamlet", 2})
%% Test.told(order)  # => [{Shows, "hamlet", {:reserve, 2}}]
%% Test.told(order)  # => []
%% '''
-spec told(pid()) -> [supervisorring_test_server:told()].
told(Pid) -> supervisorring_test_server:told(Pid).

%% @doc Returns `{name, message, milliseconds_left}' for each timer of the server, the next one
%% first.
%% ```
%% {:ok, order} = Test.start_link(server: Order)
%% GenServer.call(order, {:place, "hamlet", 2})
%% Test.timers(order)  # => [{:expiry, :expire, 900_000}]
%% '''
-spec timers(pid()) -> [supervisorring_test_server:timer()].
timers(Pid) -> supervisorring_test_server:timers(Pid).

%% @doc Moves the server's clock forward, and returns `:ok' when the timers that are due have fired.
%% A repeating timer fires once for each period.
%% ```
%% {:ok, order} = Test.start_link(server: Order)
%% GenServer.call(order, {:place, "hamlet", 2})
%% Test.advance(order, :timer.minutes(15))  # => :ok
%% GenServer.call(order, :status)  # => :expired
%% '''
%% The clock stands still otherwise. Callbacks read it with `Supervisorring.Server.now/0'.
%%
%% Exits with `{reason, _}' if a handler crashes, and that timer stays due.
-spec advance(pid(), Milliseconds :: non_neg_integer()) -> ok.
advance(Pid, Milliseconds) -> supervisorring_test_server:advance(Pid, Milliseconds).

check_module({supervisorring_test_server, start_link, [Module | _]}) ->
    IsServer = supervisorring_code:is_server(Module),
    check_module(IsServer orelse supervisorring_test_workers:is_class(Module), Module);
check_module({Module, _Function, _Arguments}) ->
    check_module(code:which(Module) =/= non_existing, Module).

check_module(true, _Module) ->
    ok;
check_module(false, Module) ->
    error({supervisorring, {not_a_server, Module},
           {expected, <<"a module, or a C++ class as the option server">>}}).

spec(Options) when is_list(Options) ->
    spec(maps:from_list(Options));
spec(#{server := Module} = Options) ->
    Child = {maps:get(supervisor, Options, nil), maps:get(id, Options, nil)},
    Callers = maps:get('$callers', Options, supervisorring_callers:own()),
    #{id => {Module, Child},
      start => {supervisorring_test_server, start_link, [Module, Child, Callers]}};
spec(Options) ->
    case supervisorring_specs:complete(maps:get(child, Options)) of
        {Id, Start, _Restart, _Shutdown, _Type, _Modules} -> #{id => Id, start => Start};
        Map -> Map
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
