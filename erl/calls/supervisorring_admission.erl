%% Flow control for the requests that callers send to a supervisor's children on one node.
%%
%% A burst would fill the connection and the mailboxes on its way, until no request were served in
%% time and the gossip were late too. So a node sends only a window of requests ahead of a probe
%% that takes the same way, and the other callers wait here, which costs nothing. The probe runs no
%% code of the user, so slow handlers hold nobody up.
%%
%% The newest caller goes first. Under overload the oldest would be served just when it gives up,
%% and so would every one after it.
-module(supervisorring_admission).
-behaviour(gen_server).

-export([start_link/0, try_pass/3, await/4]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

%% A request that has to `find' its child may have to start it too.
-type kind() :: find | cached.
-type way() :: {supervisorring:sup(), node()}.
-type waiter() :: {gen_server:from(), kind(), supervisorring_deadline:t()}.

-define(WINDOW, 2048).
-define(LEAST_BATCH, 64).
%% The gossip has to get through in a second, and two round trips to a far node take almost this.
-define(SLOW_PROBE_MS, 350).
%% A node that hangs gets a batch each time.
-define(PROBE_MS, 2000).
%% A caller that has more time then joins the queue again, so the queue keeps no killed callers.
-define(WAIT_MS, 5000).

-record(probe, {began = erlang:monotonic_time(millisecond) :: integer(),
                %% It is the cost of the callers that were let go ahead of this probe.
                batch = ?WINDOW div 4 :: pos_integer(),
                callers = queue:new() :: queue:queue(waiter())}). % the oldest first
-type waiting() :: #{way() => #probe{}}.

-spec start_link() -> {ok, pid()} | {error, term()}.
start_link() ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, [],
                          [{spawn_opt, [{priority, high}, {message_queue_data, off_heap}]}]).

%% Returns true if the request may go at once.
-spec try_pass(supervisorring:sup(), node(), kind()) -> boolean().
try_pass(Sup, Node, Kind) ->
    Way = {Sup, Node},
    Cost = cost(Kind),
    try ets:update_counter(?MODULE, Way, Cost, {Way, 0}) of
        Sent when Sent < ?WINDOW div 2 -> true;
        %% The probe is back before the window is full, unless the node is behind.
        Sent when Sent - Cost < ?WINDOW div 2 -> gen_server:cast(?MODULE, {probe, Way}), true;
        Sent -> Sent =< ?WINDOW
    catch
        error:badarg -> true  % A client need not start the application.
    end.

%% Returns `gone' if the node or its supervisor has ended meanwhile.
-spec await(supervisorring:sup(), node(), kind(), supervisorring_deadline:t()) ->
          ok | gone | timeout.
await(Sup, Node, Kind, Deadline) ->
    case try_pass(Sup, Node, Kind) of
        true -> ok;
        false -> wait({Sup, Node}, Kind, Deadline)
    end.

wait(Way, Kind, Deadline) ->
    Ms = min(supervisorring_deadline:left(Deadline), ?WAIT_MS),
    try
        gen_server:call(?MODULE, {wait, Way, Kind, supervisorring_deadline:from_timeout(Ms)}, Ms)
    catch
        exit:{timeout, _} when Ms =:= ?WAIT_MS -> wait(Way, Kind, Deadline);
        exit:{timeout, _} -> timeout;
        exit:_Stopped -> ok
    end.

cost(find) -> 8;
cost(cached) -> 1.

%% The table has {Way, Sent}, which counts the requests since the last probe has returned.
-spec init([]) -> {ok, waiting()}.
init([]) ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {write_concurrency, true}]),
    {ok, #{}}.

-spec handle_call(term(), gen_server:from(), waiting()) -> {noreply, waiting()}.
handle_call({wait, Way, Kind, Until}, From, Before) ->
    #{Way := #probe{callers = Callers} = Probe} = Waiting = probe(Way, Before),
    {noreply, Waiting#{Way := Probe#probe{callers = queue:in({From, Kind, Until}, Callers)}}};
handle_call(_Unknown, _From, Waiting) ->
    {noreply, Waiting}.

-spec handle_cast(term(), waiting()) -> {noreply, waiting()}.
handle_cast({probe, Way}, Waiting) -> {noreply, probe(Way, Waiting)};
handle_cast(_Unknown, Waiting) -> {noreply, Waiting}.

-spec handle_info(term(), waiting()) -> {noreply, waiting()}.
handle_info({{probed, Way}, _Monitor, process, _, gone}, Waiting) ->
    true = ets:delete(?MODULE, Way),
    #{Way := #probe{callers = Callers}} = Waiting,
    _ = [gen_server:reply(From, gone) || {From, _, _} <- queue:to_list(Callers)],
    {noreply, maps:remove(Way, Waiting)};
handle_info({{probed, Way}, _Monitor, process, _, _}, Before) ->
    {#probe{callers = Callers} = Probe, Waiting} = maps:take(Way, Before),
    Batch = next_batch(Probe),
    case admit(without_late(Callers), Batch) of
        {Batch, _Empty} ->
            true = ets:delete(?MODULE, Way),
            {noreply, Waiting};
        {Room, Rest} ->
            true = ets:insert(?MODULE, {Way, ?WINDOW - Room}),
            {noreply, (probe(Way, Waiting))#{Way := #probe{batch = Batch, callers = Rest}}}
    end;
handle_info(_Unknown, Waiting) ->
    {noreply, Waiting}.

%% A probe that has timed out shows a node that hangs, which a smaller batch would not help.
next_batch(#probe{began = Began, batch = Batch}) ->
    case erlang:monotonic_time(millisecond) - Began of
        Ms when Ms >= ?PROBE_MS -> Batch;
        Ms when Ms > ?SLOW_PROBE_MS -> max(Batch div 2, ?LEAST_BATCH);
        _ -> min(Batch + Batch div 8, ?WINDOW)
    end.

probe(Way, Waiting) when is_map_key(Way, Waiting) ->
    Waiting;
probe(Way, Waiting) ->
    _ = try spawn_opt(fun() -> travel(Way) end, [{monitor, [{tag, {probed, Way}}]}])
        catch error:system_limit -> self() ! {{probed, Way}, none, process, none, system_limit}
        end,
    Waiting#{Way => #probe{}}.

%% Both requests are answered at once, and any answer will do. A legacy node has no gate, and the
%% second request would crash its supervisor.
travel({Sup, Node}) ->
    Call = fun(Name, Ask) -> supervisorring_step:call({Name, Node}, Ask, ?PROBE_MS, [down]) end,
    try
        _ = Call(supervisorring_gate, {way, {Sup, make_ref()}, nobody}),
        Call(Sup, {server_load, make_ref()})
    catch
        exit:{Why, _} -> Why =:= timeout orelse exit(gone)
    end.

without_late(Queue) ->
    case queue:peek(Queue) =/= empty andalso is_late(queue:get(Queue)) of
        true -> without_late(queue:drop(Queue));
        false -> Queue
    end.

admit(Queue, Room) ->
    case Room > 0 andalso queue:out_r(Queue) of
        {{value, {From, Kind, _} = Waiter}, Rest} ->
            case is_late(Waiter) of
                true -> admit(Rest, Room);
                false -> gen_server:reply(From, ok), admit(Rest, Room - cost(Kind))
            end;
        _ ->
            {Room, Queue}
    end.

is_late({_From, _Kind, Until}) -> supervisorring_deadline:left(Until) =:= 0.
