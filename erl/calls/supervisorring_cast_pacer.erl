%% Lets only so many couriers of one caller (supervisorring_cast_queue) work at a time.
%%
%% A job that casts to all its ids would otherwise begin all their activations at once. Those would
%% time out, and delay the gossip. A caller gets a pacer only after it has had many couriers.
-module(supervisorring_cast_pacer).

-export([spawn_courier/1]).

-define(AT_ONCE, 256).
%% If no courier ends for so long, their children cannot be reached, and must not hold up the rest.
-define(STUCK_MS, 1000).

-record(pacer, {caller :: pid() | ended,
                working = #{} :: #{pid() => true},
                waiting = queue:new() :: queue:queue(pid()),
                stuck_at = infinity :: supervisorring_deadline:t()}).

%% Returns a process that runs the function when its turn has come.
-spec spawn_courier(fun(() -> term())) -> pid().
spawn_courier(Carry) ->
    case own_pacer(get(?MODULE)) of
        none ->
            spawn(Carry);
        Pacer ->
            Courier = spawn(fun() -> await_turn(Pacer), Carry() end),
            Pacer ! {courier, Courier},
            Courier
    end.

%% The dictionary has the number of the caller's couriers so far, or its pacer.
own_pacer(undefined) ->
    own_pacer(0);
own_pacer(?AT_ONCE) ->
    Caller = self(),
    Pacer = spawn(fun() -> _ = monitor(process, Caller), loop(#pacer{caller = Caller}) end),
    put(?MODULE, Pacer),
    Pacer;
own_pacer(Count) when is_integer(Count) ->
    put(?MODULE, Count + 1),
    none;
own_pacer(Pacer) ->
    Pacer.

await_turn(Pacer) ->
    Monitor = monitor(process, Pacer),
    receive
        {Pacer, go} -> demonitor(Monitor, [flush]);
        {'DOWN', Monitor, process, _, _} -> true
    end.

loop(#pacer{caller = Caller, working = Working, waiting = Waiting} = Pacer) ->
    case queue:peek(Waiting) of
        {value, Courier} when map_size(Working) < ?AT_ONCE ->
            _ = monitor(process, Courier),
            Courier ! {self(), go},
            loop(Pacer#pacer{working = Working#{Courier => true}, waiting = queue:drop(Waiting),
                             stuck_at = supervisorring_deadline:from_timeout(?STUCK_MS)});
        {value, _} -> loop(next(Pacer, supervisorring_deadline:left(Pacer#pacer.stuck_at)));
        empty when Caller =:= ended -> ok;
        empty -> loop(next(Pacer, infinity))
    end.

next(#pacer{caller = Caller, working = Working, waiting = Waiting} = Pacer, Timeout) ->
    receive
        {courier, Courier} -> Pacer#pacer{waiting = queue:in(Courier, Waiting)};
        {'DOWN', _, process, Caller, _} -> Pacer#pacer{caller = ended};
        {'DOWN', _, process, Courier, _} -> Pacer#pacer{working = maps:remove(Courier, Working)}
    after Timeout ->
        Pacer#pacer{working = #{}}
    end.
