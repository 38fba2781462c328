%% @doc The optional callbacks by which a child's state follows it to another node.
%%
%% Declare `@behaviour Supervisorring.Child' in the child's module, and mark each callback with
%% `@impl Supervisorring.Child'.
-module('Elixir.Supervisorring.Child').

-export(['__info__'/1]).

-callback migrate(Old :: pid(), New :: pid()) -> term().
%% Copies the state of the old instance to the new one during a handoff. It must leave the old
%% instance unchanged, since it may run again. Its result is ignored. If it raises, exits or times
%% out, the child stays where it is, and the handoff is tried again later.
%% ```
%% GenServer.call(new, {:set, GenServer.call(old, :get)})
%% '''

-callback conflict(Other :: pid(), Kept :: pid()) -> term().
%% Merges the state of the other instance into the one that is kept, after a split brain. It may see
%% a state twice, so it should be idempotent. Its result is ignored. Without it, the other state is
%% dropped with a warning.
%% ```
%% GenServer.call(kept, {:set, max(GenServer.call(other, :get), GenServer.call(kept, :get))})
%% '''

-optional_callbacks([migrate/2, conflict/2]).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
