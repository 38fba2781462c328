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
%% A way is in the map while its probe runs. The oldest caller is at the front of its queue.
-type waiting() :: #{way() => queue:queue(waiter())}.

-define(WINDOW, 2048).
%% A node that hangs gets a window each time.
-define(PROBE_MS, 1000).
%% A caller that has more time then joins the queue again, so the queue keeps no killed callers.
-define(WAIT_MS, 5000).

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
    #{Way := Queue} = Waiting = probe(Way, Before),
    {noreply, Waiting#{Way := queue:in({From, Kind, Until}, Queue)}};
handle_call(_Unknown, _From, Waiting) ->
    {noreply, Waiting}.

-spec handle_cast(term(), waiting()) -> {noreply, waiting()}.
handle_cast({probe, Way}, Waiting) -> {noreply, probe(Way, Waiting)};
handle_cast(_Unknown, Waiting) -> {noreply, Waiting}.

-spec handle_info(term(), waiting()) -> {noreply, waiting()}.
handle_info({{probed, Way}, _Monitor, process, _, gone}, Waiting) ->
    true = ets:delete(?MODULE, Way),
    _ = [gen_server:reply(From, gone) || {From, _, _} <- queue:to_list(map_get(Way, Waiting))],
    {noreply, maps:remove(Way, Waiting)};
handle_info({{probed, Way}, _Monitor, process, _, _}, Before) ->
    {Queue, Waiting} = maps:take(Way, Before),
    case admit(without_late(Queue), 0) of
        {0, _Empty} ->
            true = ets:delete(?MODULE, Way),
            {noreply, Waiting};
        {Sent, Rest} ->
            true = ets:insert(?MODULE, {Way, Sent}),
            {noreply, (probe(Way, Waiting))#{Way := Rest}}
    end;
handle_info(_Unknown, Waiting) ->
    {noreply, Waiting}.

probe(Way, Waiting) when is_map_key(Way, Waiting) ->
    Waiting;
probe(Way, Waiting) ->
    _ = try spawn_opt(fun() -> travel(Way) end, [{monitor, [{tag, {probed, Way}}]}])
        catch error:system_limit -> self() ! {{probed, Way}, none, process, none, system_limit}
        end,
    Waiting#{Way => queue:new()}.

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

admit(Queue, Sent) ->
    case Sent < ?WINDOW andalso queue:out_r(Queue) of
        {{value, {From, Kind, _} = Waiter}, Rest} ->
            case is_late(Waiter) of
                true -> admit(Rest, Sent);
                false -> gen_server:reply(From, ok), admit(Rest, Sent + cost(Kind))
            end;
        _ ->
            {Sent, Queue}
    end.

is_late({_From, _Kind, Until}) -> supervisorring_deadline:left(Until) =:= 0.
