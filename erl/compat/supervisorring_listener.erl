%% The process that runs the callbacks of one listener of a `DistributedSupervisor'. It lasts as
%% long as that supervisor, so a listener can keep ETS tables and a process dictionary.
%%
%% A listener gets its events in order. Those of a child on a C node go to one of the BEAM nodes
%% that have listeners, and a lost connection to the C node counts as the child's exit. When a C
%% node stops gracefully, `on_node_terminate' gets an empty list of statuses.
-module(supervisorring_listener).

-export([start_link/2, tell/3, stop/2]).
-export([loop/2]).

%% A listener that hangs must not use up the node's memory.
-define(MAX_EVENTS, 100000).

-spec start_link(module(), supervisorring:sup()) -> pid().
start_link(Module, Sup) -> spawn_link(?MODULE, loop, [Module, #{name => Sup}]).

%% Does not wait for the listener. A full queue drops the event.
-spec tell(pid(), Callback :: atom(), Args :: [term()]) -> ok.
tell(Listener, Callback, Args) ->
    case process_info(Listener, message_queue_len) of
        {_, Length} when Length < ?MAX_EVENTS ->
            Listener ! {?MODULE, Callback, Args},
            ok;
        _ ->
            ok
    end.

%% Gives the listeners that long to handle the events that they have.
-spec stop([pid()], Ms :: non_neg_integer()) -> ok.
stop(Listeners, Ms) ->
    Deadline = supervisorring_deadline:from_timeout(Ms),
    lists:foreach(fun(Listener) ->
        Monitor = monitor(process, Listener),
        Listener ! {?MODULE, stop},
        receive {'DOWN', Monitor, process, _, _} -> true
        after supervisorring_deadline:left(Deadline) -> exit(Listener, kill)
        end
    end, Listeners).

-spec loop(module(), State :: term()) -> no_return().
loop(Module, State) ->
    receive
        {?MODULE, stop} ->
            exit(shutdown);
        {?MODULE, Callback, Args} ->
            _ = call(Module, Callback, Args),
            ?MODULE:loop(Module, call_with_state(Module, Callback, Args, State));
        _Other ->
            ?MODULE:loop(Module, State)
    end.

%% The legacy library's README has these two callbacks, although it never calls them.
call_with_state(Module, on_node_up, [_Sup, Node, _Info], State) ->
    next_state(call(Module, handle_node_up, [Node, State]), State);
call_with_state(Module, on_node_down, [_Sup, Node, _Info], State) ->
    next_state(call(Module, handle_node_down, [Node, State]), State);
call_with_state(_Module, _Callback, _Args, State) ->
    State.

next_state({ok, State}, _Before) -> State;
next_state(_Other, Before) -> Before.

%% Callbacks are optional, and one that raises does not end the process.
call(Module, Callback, Args) ->
    try
        case supervisorring_code:exports(Module, Callback, length(Args)) of
            true -> apply(Module, Callback, Args);
            false -> ok
        end
    catch
        Class:Reason:Stack ->
            logger:error("supervisorring: the listener ~tp:~tp failed: ~tp",
                         [Module, Callback, {Class, Reason, Stack}])
    end.
