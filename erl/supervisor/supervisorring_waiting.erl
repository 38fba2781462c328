%% Calls and casts by {Sup, Id} that wait for their child, in the order in which they came.
%%
%% A value of the gate (supervisorring_gate), which knows what they wait for. Their number is
%% bounded, for each child and for all. A caller that dies waits no longer, and no cast waits for a
%% child that does not run for longer than 30 s.
-module(supervisorring_waiting).

-export([new/0, children/1, count_casts/1, is_empty/2, has_room/1, has_room/2]).
-export([enter/4, cast/3, take/2, deliver/2]).
-export([drop/3, drop_late/2, caller_gone/2]).

-type key() :: supervisorring_tickets:key().
-type ticket() :: supervisorring_tickets:ticket().
-type monitor() :: supervisorring_remote:monitor().
%% The monitor is of the caller, from when it waits.
-type item() :: {enter, gen_server:from(), ticket(), monitor()}
              | {cast, Request :: term(), Until :: integer()}.
-export_type([waiting/0]).

-record(waiting,
        {queues = #{} :: #{key() => #{Place :: integer() => item()}},
         total = 0 :: non_neg_integer(),
         next = 1 :: integer(), % a place behind all others
         callers = #{} :: #{monitor() => {key(), ticket()}},
         places = #{} :: #{ticket() => Place :: integer()}}).
-opaque waiting() :: #waiting{}.

-define(MAX_OF_CHILD, 10000).
-define(MAX_OF_ALL, 200000).
-define(CAST_TIMEOUT_MS, 30000).

%% Nothing waits.
-spec new() -> waiting().
new() ->
    #waiting{}.

%% The children that something waits for.
-spec children(waiting()) -> [key()].
children(#waiting{queues = Queues}) ->
    maps:keys(Queues).

-spec count_casts(waiting()) -> #{key() => non_neg_integer()}.
count_casts(#waiting{queues = Queues}) ->
    maps:map(fun(_, Items) -> length([Cast || {cast, Cast, _} <- maps:values(Items)]) end, Queues).

%% Whether nothing waits for the child.
-spec is_empty(key(), waiting()) -> boolean().
is_empty(Key, #waiting{queues = Queues}) ->
    not is_map_key(Key, Queues).

%% Whether one more may wait: for any child, for this one.
-spec has_room(waiting()) -> boolean().
has_room(#waiting{total = Total}) ->
    Total < ?MAX_OF_ALL.

-spec has_room(key(), waiting()) -> boolean().
has_room(Key, Waiting) ->
    map_size(queue(Key, Waiting)) < ?MAX_OF_CHILD andalso has_room(Waiting).

%% A caller that wants in, behind the others.
-spec enter(gen_server:from(), ticket(), key(), waiting()) -> waiting().
enter({Caller, _} = From, Ticket, Key,
      #waiting{callers = Callers, places = Places, next = Next} = Waiting) ->
    Monitor = supervisorring_remote:monitor(Caller, 'DOWN'),
    append([{enter, From, Ticket, Monitor}], Key,
           Waiting#waiting{callers = Callers#{Monitor => {Key, Ticket}},
                           places = Places#{Ticket => Next}}).

%% A cast, behind the others.
-spec cast(Request :: term(), key(), waiting()) -> waiting().
cast(Request, Key, Waiting) ->
    append([{cast, Request, now_ms() + ?CAST_TIMEOUT_MS}], Key, Waiting).

append(Items, Key, #waiting{next = Next} = Waiting) ->
    Queue = maps:merge(queue(Key, Waiting), maps:from_list(lists:enumerate(Next, Items))),
    set_queue(Key, Queue, Waiting#waiting{next = Next + length(Items)}).

%% All that waits for the child, taken out.
-spec take(key(), waiting()) -> {Casts :: [term()], Callers :: [gen_server:from()], waiting()}.
take(Key, Waiting) ->
    {Items, Rest} = take_items(Key, Waiting),
    {[Request || {cast, Request, _} <- Items], [From || {enter, From, _, _} <- Items], Rest}.

take_items(Key, Waiting) ->
    {_, Items} = lists:unzip(lists:keysort(1, maps:to_list(queue(Key, Waiting)))),
    {Items, set_queue(Key, #{}, forget_callers(Items, Waiting))}.

%% What waits for the child goes to the copy that runs here. Where none does, casts wait on, and
%% callers look for themselves.
-spec deliver(key(), waiting()) -> waiting().
deliver(Key, Waiting) ->
    {Items, Rest} = take_items(Key, Waiting),
    case supervisorring_tickets:running(Key) of
        undefined ->
            [supervisorring_remote:reply(From, again) || {enter, From, _, _} <- Items],
            append([Item || {cast, _, _} = Item <- Items], Key, Rest);
        Pid ->
            [deliver(Item, Key, Pid) || Item <- Items],
            Rest
    end.

deliver({cast, Request, _}, _Key, Pid) ->
    gen_server:cast(Pid, Request);
deliver({enter, {Caller, _} = From, Ticket, _}, Key, Pid) ->
    supervisorring_tickets:add(Ticket, Caller, Key),
    supervisorring_remote:reply(From, {go, Pid}).

%% The caller with that ticket waits no longer.
-spec drop(key(), ticket(), waiting()) -> waiting().
drop(Key, Ticket, #waiting{places = Places} = Waiting) ->
    case maps:take(maps:get(Ticket, Places, none), queue(Key, Waiting)) of
        {Item, Rest} -> set_queue(Key, Rest, forget_callers([Item], Waiting));
        error -> Waiting
    end.

%% Casts that have waited too long are dropped. REQUIRES: no caller waits for the child.
-spec drop_late(key(), waiting()) -> waiting().
drop_late({Sup, Id} = Key, Waiting) ->
    Now = now_ms(),
    {Casts, Rest} = take_items(Key, Waiting),
    {Late, InTime} = lists:partition(fun({cast, _, Until}) -> Until =< Now end, Casts),
    Late =:= [] orelse
        supervisorring_background:log(
          warning, "supervisorring: ~b casts to ~tP of ~tp are dropped: it has not run for ~b s",
          [length(Late), Id, 10, Sup, ?CAST_TIMEOUT_MS div 1000]),
    append(InTime, Key, Rest).

%% A monitored process is gone. If it waited, for which child.
-spec caller_gone(monitor(), waiting()) -> {key(), waiting()} | none.
caller_gone(Monitor, #waiting{callers = Callers} = Waiting) ->
    case Callers of
        #{Monitor := {Key, Ticket}} -> {Key, drop(Key, Ticket, Waiting)};
        #{} -> none
    end.

forget_callers(Items, #waiting{callers = Callers, places = Places} = Waiting) ->
    {Tickets, Monitors} = lists:unzip([{Ticket, Monitor} || {enter, _, Ticket, Monitor} <- Items]),
    [supervisorring_remote:demonitor(Monitor) || Monitor <- Monitors],
    Waiting#waiting{callers = maps:without(Monitors, Callers),
                    places = maps:without(Tickets, Places)}.

queue(Key, #waiting{queues = Queues}) ->
    maps:get(Key, Queues, #{}).

set_queue(Key, Queue, #waiting{queues = Queues, total = Total} = Waiting) ->
    Before = map_size(queue(Key, Waiting)),
    Changed = case map_size(Queue) of
                  0 -> maps:remove(Key, Queues);
                  _ -> Queues#{Key => Queue}
              end,
    Waiting#waiting{queues = Changed, total = Total + map_size(Queue) - Before}.

now_ms() ->
    erlang:monotonic_time(millisecond).
