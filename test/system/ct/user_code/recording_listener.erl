%% A listener of a DistributedSupervisor, which records the events of its node.
-module(recording_listener).

-export([on_process_start/3, on_process_stop/3, on_node_up/3, on_node_down/3, on_node_terminate/4]).
-export([handle_node_up/2, handle_node_down/2, told/2]).

on_process_start(Sup, Id, Pid) -> note(Sup, on_process_start, {Sup, Id, Pid}).
on_process_stop(Sup, Id, Pid) -> note(Sup, on_process_stop, {Sup, Id, Pid}).
on_node_up(Sup, Node, Info) -> note(Sup, on_node_up, {Sup, Node, Info}).
on_node_down(Sup, Node, Info) -> note(Sup, on_node_down, {Sup, Node, Info}).
on_node_terminate(Sup, Node, Reason, Statuses) ->
    note(Sup, on_node_terminate, {Sup, Node, Reason, Statuses}).

handle_node_up(Node, #{name := Sup} = State) ->
    note(Sup, handle_node_up, Node),
    {ok, State#{last_up => Node}}.

handle_node_down(Node, #{name := Sup} = State) ->
    note(Sup, handle_node_down, {Node, State}),
    {ok, State}.

%% One process calls the listeners of an instance.
note(Sup, Callback, Event) ->
    persistent_term:put({?MODULE, Sup, Callback}, told(Sup, Callback) ++ [Event]).

told(Sup, Callback) -> persistent_term:get({?MODULE, Sup, Callback}, []).
