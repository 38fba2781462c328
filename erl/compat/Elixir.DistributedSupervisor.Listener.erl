%% @doc Callbacks of the modules in the option `listeners' of a `DistributedSupervisor'.
%%
%% `on_process_start/3' and `on_process_stop/3' are called on the node of the process, for children
%% that register their name. `on_node_up/3' and `on_node_down/3' are called on one of the other
%% nodes. `on_node_terminate/4' is called on all others when an instance is stopped on a node. Its
%% children still run then: there is what `:sys.get_status/1' says of each.
%%
%% The children of a C node are reported on one BEAM node. When a C node stops gracefully,
%% `on_node_terminate/4' gets an empty list of statuses.
-module('Elixir.DistributedSupervisor.Listener').

-export(['__info__'/1]).

-callback on_process_start(supervisorring:sup(), supervisorring:id(), pid()) -> term().
%% Runs on the node where a named child has started.

-callback on_process_stop(supervisorring:sup(), supervisorring:id(), pid()) -> term().
%% Runs on the node where a named child has stopped.

-callback on_node_up(supervisorring:sup(), node(), [{node_type, visible | hidden}]) -> term().
%% Runs on one of the other nodes when a node has come up.

-callback on_node_down(supervisorring:sup(), node(), [{node_type, visible | hidden}]) -> term().
%% Runs on one of the other nodes when a node has gone down.

-callback on_node_terminate(supervisorring:sup(), node(), Reason :: term(), Statuses :: [term()]) ->
    term().
%% Runs on all other nodes when the supervisor is stopped on a node.

-callback handle_node_up(node(), State :: term()) -> {ok, State :: term()}.
%% Runs after `on_node_up/3'. Each node has a state for this callback and `handle_node_down/2',
%% which begins as `%{name: supervisor}'.

-callback handle_node_down(node(), State :: term()) -> {ok, State :: term()}.
%% Runs after `on_node_down/3'.

-optional_callbacks([on_process_start/3, on_process_stop/3, on_node_up/3, on_node_down/3,
                     on_node_terminate/4, handle_node_up/2, handle_node_down/2]).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
