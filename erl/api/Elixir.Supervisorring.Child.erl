%% @doc The optional callbacks by which a child's state follows it to another node.
%%
%% Declare the behaviour in the child's module, beside `use GenServer' or the like. A server on
%% demand does not need it, since its state travels through the store.
%% ```
%% defmodule HighScore do
%%   use GenServer
%%   @@behaviour Supervisorring.Child
%%
%%   def start_link(score), do: GenServer.start_link(__MODULE__, score)
%%
%%   @@impl GenServer
%%   def init(score), do: {:ok, score}
%%
%%   @@impl GenServer
%%   def handle_call(:get, _from, score), do: {:reply, score, score}
%%   def handle_call({:offer, new}, _from, score), do: {:reply, :ok, max(score, new)}
%%
%%   @@impl Supervisorring.Child
%%   def migrate(old, new), do: GenServer.call(new, {:offer, GenServer.call(old, :get)})
%%
%%   @@impl Supervisorring.Child
%%   def conflict(other, kept), do: GenServer.call(kept, {:offer, GenServer.call(other, :get)})
%% end
%% '''
%% Both callbacks take pids, so you can test them without a cluster, as their examples do.
-module('Elixir.Supervisorring.Child').

-export(['__info__'/1]).

-callback migrate(Old :: pid(), New :: pid()) -> term().
%% Copies the state of the old instance to the new one during a handoff. Its result is ignored.
%% Without it or checkpoints, the new instance starts from its initial state.
%% ```
%% {:ok, old} = HighScore.start_link(70)
%% {:ok, new} = HighScore.start_link(0)
%% HighScore.migrate(old, new)
%% GenServer.call(new, :get)  # => 70
%% '''
%% Use the pids that you are given, because a call by id would wait for its own handoff. Timers,
%% links and monitors do not move. It is not called under `handoff: :stop_first'.
%%
%% If it raises, exits or outlasts `migrate_timeout_ms' (default 10,000), the child stays where it
%% is, and the handoff is tried again later. It must therefore leave the old instance unchanged.

-callback conflict(Other :: pid(), Kept :: pid()) -> term().
%% Merges the state of the other instance into the one that is kept, after a split brain under
%% `partitions: :keep_all'. Requests by id wait meanwhile, and the other instance then terminates.
%% Its result is ignored.
%% ```
%% {:ok, other} = HighScore.start_link(90)
%% {:ok, kept} = HighScore.start_link(70)
%% HighScore.conflict(other, kept)
%% GenServer.call(kept, :get)  # => 90
%% '''
%% It may see a state twice, so make it idempotent. It is not called if the checkpoints show that
%% only one side has saved since the split. Without it, the state with the longer history survives,
%% and the other is dropped with a warning.

-optional_callbacks([migrate/2, conflict/2]).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
