%% Tells the listeners of a `DistributedSupervisor' what happens: a process for each instance that
%% has some. It hears of a child when that registers its name, and the events of the ring say who is
%% up. The program announces C++ children (cnode/supervision/supervisor/listeners.h).
%%
%% This process waits for nothing. Each listener has a process of its own (supervisorring_listener),
%% and the questions about each node have a queue (supervisorring_background).
-module(supervisorring_listeners).
-behaviour(gen_server).

-export([name/1, start_link/2, started/2, terminating/4]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-record(state, {sup :: supervisorring:sup(), listeners :: [pid()],
                hidden :: [node()], % remembered for when they are down
                children = #{} :: #{supervisorring_remote:monitor() => supervisorring:id()}}).

-define(ASK_TIMEOUT_MS, 5000).
-define(FLUSH_MS, 4000).
-define(STATUS_TIMEOUT_MS, 1000).

%% A child of this node has registered its name.
-spec started(supervisorring:child_name(), pid()) -> ok.
started({Sup, Id}, Pid) ->
    gen_server:cast(name(Sup), {started, Id, Pid}).

%% The registered name of the process that calls the listeners.
-spec name(supervisorring:sup()) -> atom().
name(Sup) ->
    binary_to_atom(<<(atom_to_binary(Sup))/binary, ".Notifier">>).

%% Starts the process that calls the listeners.
-spec start_link(supervisorring:sup(), [module()]) -> {ok, pid()} | {error, term()}.
start_link(Sup, Listeners) ->
    gen_server:start_link({local, name(Sup)}, ?MODULE, {Sup, Listeners}, []).

-spec init({supervisorring:sup(), [module()]}) -> {ok, #state{}}.
init({Sup, Listeners}) ->
    process_flag(trap_exit, true),
    ok = supervisorring_ring_events:subscribe(),
    {ok, #state{sup = Sup, hidden = nodes(hidden),
                listeners = [supervisorring_listener:start_link(Module, Sup)
                             || Module <- Listeners, is_there(Module)]}}.

is_there(Module) ->
    case code:ensure_loaded(Module) of
        {module, Module} -> true;
        {error, Reason} ->
            logger:warning("supervisorring: there is no listener ~tp: ~tp", [Module, Reason]),
            false
    end.

-spec handle_call(term(), gen_server:from(), #state{}) -> {noreply, #state{}}.
handle_call(_Unknown, _From, State) ->
    {noreply, State}.

-spec handle_cast(term(), #state{}) -> {noreply, #state{}}.
handle_cast({started, Id, Pid}, #state{children = Children} = State) ->
    tell(on_process_start, [Id, Pid], State),
    {noreply, State#state{children = Children#{supervisorring_remote:monitor(Pid, 'DOWN') => Id}}};
handle_cast({node_terminate, Node, Reason, Statuses}, State) ->
    tell(on_node_terminate, [Node, Reason, Statuses], State),
    {noreply, State}.

-spec handle_info(term(), #state{}) -> {noreply, #state{}} | {stop, term(), #state{}}.
handle_info({'DOWN', Monitor, process, Pid, _Reason}, #state{children = Children} = State) ->
    {Id, Rest} = maps:take(Monitor, Children),
    tell(on_process_stop, [Id, Pid], State),
    {noreply, State#state{children = Rest}};
handle_info({stopped, Id, Pid}, State) ->
    tell(on_process_stop, [Id, Pid], State),
    {noreply, State};
handle_info({up, Before, Now}, #state{sup = Sup} = State) ->
    [examine(on_node_up, Node, Now, Sup) || Node <- Now -- [node() | Before]],
    [examine(on_node_down, Node, Now, Sup) || Node <- Before -- [node() | Now]],
    {noreply, State#state{hidden = lists:usort(nodes(hidden) ++ State#state.hidden)}};
handle_info({examined, Callback, Node, IsHidden, Tells}, #state{hidden = Hidden} = Old) ->
    Others = lists:delete(Node, Hidden),
    State = Old#state{hidden = [Node || IsHidden] ++ Others},
    Type = node_type(Node, case Callback of on_node_up -> State; on_node_down -> Old end),
    [tell(Callback, [Node, [{node_type, Type}]], State) || Tells],
    {noreply, State};
%% Without events this process is of no use; its successor subscribes again.
handle_info({gen_event_EXIT, _Handler, Reason}, State) ->
    {stop, Reason, State};
handle_info({'EXIT', _Linked, Reason}, State) when Reason =/= normal ->
    {stop, Reason, State};
handle_info(_Unknown, State) ->
    {noreply, State}.

-spec terminate(term(), #state{}) -> ok.
terminate(_Reason, #state{listeners = Listeners}) ->
    supervisorring_listener:stop(Listeners, ?FLUSH_MS).

%% One node tells: of those that are up and have listeners, that whose name sorts first.
examine(Callback, Node, Up, Sup) ->
    Self = self(),
    Before = [Other || Other <- Up, Other < node(), Other =/= Node],
    supervisorring_background:run({node, Node}, fun() ->
        %% Gossip can name a member before it is connected, and only a connection has a type.
        _ = [net_kernel:connect_node(Node) || Callback =:= on_node_up],
        IsHidden = lists:member(Node, nodes(hidden)),
        Tells = not lists:any(fun(Other) -> has_listeners(Other, Sup) end, Before),
        Self ! {examined, Callback, Node, IsHidden, Tells}
    end).

%% A C++ node has none.
has_listeners(Node, Sup) ->
    Ask = fun() -> is_pid(erpc:call(Node, erlang, whereis, [name(Sup)])) end,
    try supervisorring_step:run(Node, Ask, ?ASK_TIMEOUT_MS, [down]) =:= {ok, true}
    catch _:_ -> false
    end.

node_type(Node, #state{hidden = Hidden}) ->
    case lists:member(Node, Hidden) of
        true -> hidden;
        false -> visible
    end.

tell(Callback, Args, #state{sup = Sup, listeners = Listeners}) ->
    Tell = fun(Listener) -> supervisorring_listener:tell(Listener, Callback, [Sup | Args]) end,
    lists:foreach(Tell, Listeners).

%% The instance of this node is being stopped: the listeners on these other nodes hear of it, and
%% how its children are.
-spec terminating(supervisorring:sup(), [node()], Reason :: term(), Children :: [pid()]) -> ok.
terminating(Sup, Nodes, Reason, Children) ->
    case whereis(name(Sup)) of
        undefined -> ok;
        _ ->
            Cast = {node_terminate, node(), Reason, statuses(Children)},
            [supervisorring_remote:cast({name(Sup), Node}, Cast) || Node <- Nodes],
            supervisorring_background:flush(?STATUS_TIMEOUT_MS)
    end.

%% Not every process answers: all are asked at once.
statuses(Children) ->
    Asked = [spawn_monitor(fun() -> exit({status, sys:get_status(Pid, ?STATUS_TIMEOUT_MS)}) end)
             || Pid <- Children],
    [Status || {_, Monitor} <- Asked,
               {status, Status} <- [receive {'DOWN', Monitor, process, _, Reason} -> Reason end]].
