%% Casts for which the caller does not wait, or no longer does because the child does not run.
%%
%% Such a cast goes straight to an instance that a gate has lent. Otherwise a courier takes it, and
%% all that follow until it has caught up. There is one for each caller and child, so a child that
%% cannot be reached holds up no other. The caller's other requests to the child wait for it.
%%
%% A cast takes a round trip if the child is on a C node, or if the cast has a meta and goes to
%% another node. The courier then sends those that have gathered meanwhile in one request. Casts to
%% hundreds of unreachable children delay their caller's other casts (supervisorring_cast_pacer).
-module(supervisorring_cast_queue).

-export([new/0, cast/3, hold/3, is_holding/1, await/2, send_together/2]).

%% Only the caller raises the count, and the courier ends when it has lowered it to 0.
-record(queue, {key :: {Caller :: pid(), supervisorring:child_name()},
                count = 0 :: non_neg_integer(),
                held = 0 :: non_neg_integer(), % by hold/3, since a cast last left the queue
                courier = none :: none | pid()}).

%% The entry in the dictionary spares all other callers the look-up, and even a function call.
-define(IS_USED, (get(?MODULE) =:= used)).

-define(BATCH_BYTES, (1 bsl 20)).
-define(BATCH_MS, 30000).

%% Delivers one cast, and waits until it is on its way to an instance.
-type deliver() :: fun((Request :: term()) -> ok).

%% Creates the table for the calling process.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {keypos, #queue.key},
                                {write_concurrency, true}]),
    ok.

%% A client that has not started the application has no table, and waits.
-spec cast(supervisorring:child_name(), Request :: term(), deliver()) -> ok.
cast(Name, Request, Deliver) ->
    case (?IS_USED andalso own_queue(Name)) =:= false andalso send_directly(Name, Request) of
        true -> ok;
        false ->
            try enqueue(ets:whereis(?MODULE), Name, Request, Deliver, 0)
            catch error:badarg -> Deliver(Request)
            end
    end.

%% The same for a cast that cannot be delivered now. Without a table, such casts have no order.
-spec hold(supervisorring:child_name(), Request :: term(), deliver()) -> ok.
hold(Name, Request, Deliver) ->
    try enqueue(ets:whereis(?MODULE), Name, Request, Deliver, 1)
    catch error:badarg -> _ = spawn(fun() -> Deliver(Request) end), ok
    end.

%% Tells whether the caller's courier has made no progress since hold/3.
-spec is_holding(supervisorring:child_name()) -> boolean().
is_holding(Name) ->
    case ?IS_USED andalso own_queue(Name) of
        #queue{held = Held} -> Held > 0;
        false -> false
    end.

%% Waits until the caller's earlier casts to the child have left.
-spec await(supervisorring:child_name(), timeout()) -> none | done | timeout.
await(Name, Timeout) ->
    case ?IS_USED andalso own_queue(Name) of
        false -> none;
        #queue{courier = Courier} ->
            Monitor = monitor(process, Courier),
            receive {'DOWN', Monitor, _, _, _} -> done
            after Timeout -> demonitor(Monitor, [flush]), timeout
            end
    end.

own_queue(Name) ->
    try ets:lookup(?MODULE, {self(), Name}) of
        [Queue] -> Queue;
        [] -> false
    catch
        error:badarg -> false
    end.

%% The ticket makes a handoff or a passivation wait until the cast is in the mailbox.
send_directly({Sup, _Id} = Name, Request) ->
    case supervisorring_places:enter(Name) of
        undefined -> false;
        Pid ->
            Cast = {'$gen_cast', supervisorring_meta:cast_for(Sup, Pid, Request)},
            IsSent = is_direct(node(Pid), Request) andalso
                erlang:send(Pid, Cast, [noconnect, nosuspend]) =:= ok,
            supervisorring_places:leave(Name),
            IsSent
    end.

%% A meta reaches another node only through its gate.
is_direct(Node, _Request) when Node =:= node() ->
    true;
is_direct(Node, Request) ->
    not supervisorring_meta:has_meta(Request) andalso
        supervisorring_places:knows_gate(Node) andalso supervisorring_liveness:is_known_up(Node).

enqueue(Table, Name, Request, Deliver, Held) ->
    await_room(Table, 10),
    put(?MODULE, used),
    Key = {self(), Name},
    Counts = [{#queue.count, 1}, {#queue.held, Held}],
    _ = case ets:update_counter(Table, Key, Counts, #queue{key = Key}) of
            [1, _] ->
                Callers = supervisorring_callers:own(),
                Carry = fun() -> begin_to_carry(Table, Key, Callers) end,
                New = supervisorring_cast_pacer:spawn_courier(Carry),
                ets:update_element(Table, Key, {#queue.courier, New});
            _ -> true
        end,
    ets:lookup_element(Table, Key, #queue.courier) ! {?MODULE, Request, Deliver, Held},
    ok.

%% The servers that the couriers activate need processes too. Thousands of callers may wait here.
await_room(Table, PauseMs) ->
    Most = erlang:system_info(process_limit) div 8,
    case ets:info(Table, size) of
        Couriers when is_integer(Couriers), Couriers >= Most ->
            timer:sleep(PauseMs),
            await_room(Table, min(2 * PauseMs, 1000));
        _ ->
            ok
    end.

begin_to_carry(Table, {Caller, _Name} = Key, Callers) ->
    put('$callers', Callers),
    _ = monitor(process, Caller, [{tag, caller_ended}]),
    carry(Table, Key).

%% The 'DOWN' follows all casts. It is reached only if the caller was killed between counting a cast
%% and sending it.
carry(Table, Key) ->
    receive
        {?MODULE, Request, Deliver, Held} -> carry(Table, Key, Deliver, Request, Held);
        {caller_ended, _, process, _, _} ->
            try ets:delete(Table, Key) catch error:badarg -> true end
    end.

%% The instance for which a cast is held may have ended, and still be in the location cache.
carry(Table, {_Caller, Name} = Key, Deliver, Request, Held) ->
    Count = case deliver(Name, Deliver, Request, Held) of
                directly -> 1;
                by_gate -> 1 + deliver_all(Name, gather(?BATCH_BYTES))
            end,

    %% The second operation resets that counter.
    try ets:update_counter(Table, Key, [{#queue.count, -Count}, {#queue.held, 0, 0, 0}]) of
        [0, _] -> ets:delete_object(Table, #queue{key = Key, courier = self()});
        _ -> carry(Table, Key)
    catch
        error:badarg -> true
    end.

deliver(Name, Deliver, Request, Held) ->
    try Held =:= 0 andalso send_directly(Name, Request) orelse Deliver(Request) of
        true -> directly;
        _ -> by_gate
    catch
        _:Reason -> supervisorring_casts:undelivered(Name, Reason), by_gate
    end.

%% One that is held ends the batch, and may be no cast at all (supervisorring_held_casts).
gather(Room) when Room =< 0 ->
    [];
gather(Room) ->
    receive
        {?MODULE, Request, Deliver, 0} ->
            [{Request, Deliver, 0} | gather(Room - erlang:external_size(Request))];
        {?MODULE, Request, Deliver, Held} ->
            [{Request, Deliver, Held}]
    after 0 ->
        []
    end.

deliver_all(Name, Gathered) ->
    {Unheld, Last} = lists:splitwith(fun({_, _, Held}) -> Held =:= 0 end, Gathered),
    Casts = [supervisorring_meta:unwrap_cast(Request) || {Request, _, _} <- Unheld],
    Singly = case send_together(Name, Casts) of
                 true -> Last;
                 false -> Gathered
             end,
    _ = [deliver(Name, Deliver, Request, Held) || {Request, Deliver, Held} <- Singly],
    length(Gathered).

%% Returns false if the child's node has taken none. A legacy node has no gate.
-spec send_together(supervisorring:child_name(), [{supervisorring_meta:meta(), term()}]) ->
          boolean().
send_together(_Name, []) ->
    true;
send_together(Name, Casts) ->
    supervisorring_last_calls:searching(fun() ->
        Pid = supervisorring_places:pid(Name),
        is_pid(Pid) andalso lists:member(node(Pid), nodes([this, connected])) andalso
            supervisorring_liveness:is_known_up(node(Pid)) andalso ask_gate(node(Pid), Name, Casts)
    end).

ask_gate(Node, {Sup, Id} = Name, Casts) ->
    try
        erpc:call(Node, supervisorring_gate, cast_all, [Name, Casts], ?BATCH_MS)
    catch
        error:{exception, undef, _} -> false;
        exit:{exception, {noproc, _}} -> false;
        %% They may have arrived.
        _:Reason -> supervisorring_outcomes:failed(Sup, Id, {Reason, cast}), true
    end.
