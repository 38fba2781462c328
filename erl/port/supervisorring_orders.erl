%% Carries out what the program orders, for the owner of its port.
%%
%% Nothing here waits: what may take long is done by supervisorring_long_orders. What belongs to one
%% life of the program (monitors, calls) ends with it.
-module(supervisorring_orders).

-include("../supervisorring.hrl").

-export([new/1, next_life/2, perform/2, refuse_supervisor/2]).
-export([down/4, called/3, lane_idle/3, helper_failed/3]).

-record(orders, {generation :: non_neg_integer(),
                 monitors = #{} :: #{supervisorring_long_orders:watch() => Ref :: term()},
                 refs = #{} :: #{Ref :: term() => supervisorring_long_orders:watch()},
                 calls = #{} :: #{Id :: term() => pid()},
                 lanes = #{} :: supervisorring_long_orders:lanes()}).
-opaque orders() :: #orders{}.
-export_type([orders/0]).

%% For the program of that generation.
-spec new(Generation :: non_neg_integer()) -> orders().
new(Generation) ->
    #orders{generation = Generation}.

%% The program is gone: its monitors and calls are, too, and its native children die.
-spec next_life(Generation :: pos_integer(), orders()) -> orders().
next_life(Generation, #orders{monitors = Monitors, calls = Calls, lanes = Lanes}) ->
    [supervisorring_long_orders:unwatch(Monitor) || Monitor <- maps:keys(Monitors)],
    [supervisorring_long_orders:forget(Pid) || Pid <- maps:values(Calls)],
    [begin
         is_pid(Proxy) andalso exit(Proxy, kill),
         supervisorring_estate:remove_child(Key)
     end || #child{kind = proxy, key = Key, keeper = Proxy} <- supervisorring_estate:children()],
    supervisorring_gate:program_gone(),
    [discard(Child) || #child{key = {_, _, {candidate, _}}} = Child
                           <- supervisorring_estate:children()],
    #orders{generation = Generation, lanes = Lanes}.

%% Carries out one order.
-spec perform(Order :: tuple(), orders()) -> orders().
perform(Order, Orders) ->
    case carry_out(Order, Orders) of
        #orders{} = Changed -> Changed;
        _Done -> Orders
    end.

%% The orders that the program may give. What is to be remembered of one is in the result.

carry_out({send, To, Message}, Orders) ->
    send(To, Message, [], Orders);
carry_out({send_noconnect, To, Message}, Orders) ->
    send(To, Message, [noconnect], Orders);
carry_out({monitor, Ref, Target}, Orders) ->
    watch(Ref, Target, Orders);
carry_out({demonitor, Ref}, Orders) ->
    unwatch(Ref, Orders);
carry_out({link, Self, Pid}, _) ->
    Self ! {?ORDER, {link, Pid}};
carry_out({unlink, Self, Pid}, _) ->
    Self ! {?ORDER, {unlink, Pid}};
carry_out({exit_signal, none, To, Reason}, _) ->
    exit(To, Reason);
carry_out({exit_signal, Self, To, Reason}, _) ->
    Self ! {?ORDER, {exit_signal, To, Reason}};
carry_out({call, Id, To, Request, Timeout}, Orders) ->
    Pid = supervisorring_long_orders:call(self(), call_id(Id, Orders), To, Request, Timeout),
    calling(Id, Pid, Orders);
carry_out({erpc, Id, Node, Module, Function, Args, Timeout}, Orders) ->
    erpc(Id, Node, {Module, Function, Args}, Timeout, Orders);
carry_out({run, Id, Fun, Timeout, Tag, Key}, Orders) ->
    Pid = supervisorring_long_orders:run(self(), call_id(Id, Orders), Fun, Timeout, Tag, Key),
    calling(Id, Pid, Orders);
carry_out({await_run, Id, Tag}, Orders) ->
    calling(Id, supervisorring_long_orders:await_run(self(), call_id(Id, Orders), Tag), Orders);
carry_out({cancel, Id}, Orders) ->
    cancel(Id, Orders);
carry_out({connect, Node}, _) ->
    connect(Node);
carry_out({keep, Key, Value}, _) ->
    supervisorring_estate:keep(Key, Value);
carry_out({unkeep, Key}, _) ->
    supervisorring_estate:unkeep(Key);
carry_out({ring, Up, Nodes, Format, Settled, NodeSet, UpSet}, _) ->
    Ring = #{up => Up, nodes => Nodes, format => Format, settled => Settled,
             node_set => NodeSet, up_set => UpSet},
    in_turn(fun() -> supervisorring_ring:put(Ring) end);
carry_out({owners, Sup, Owners}, _) ->
    in_turn(fun() -> supervisorring_ring:restrict(Sup, Owners) end);
carry_out({notify, nano_ring, {What, Before, Now}}, _) ->
    Event = {What, supervisorring_elixir:map_set(Before), supervisorring_elixir:map_set(Now)},
    in_turn(fun() -> gen_event:notify({'Elixir.NanoRing.Events', node()}, Event) end);
carry_out({notify, supervisorring, Event}, _) ->
    in_turn(fun() -> gen_event:notify({'Elixir.Supervisorring.Events', node()}, Event) end);
carry_out({start_child, Sup, Token, Id, Spec, Request, Place}, Orders) ->
    start(#child{key = {Sup, Id}, kind = keeper, spec = Spec, token = Token, request = Request,
                 seq = Place, generation = Orders#orders.generation});
carry_out({start_proxy, Sup, Token, Id, Name, Request, Place}, Orders) ->
    start(#child{key = {Sup, Id}, kind = proxy, spec = Name, token = Token, request = Request,
                 seq = Place, generation = Orders#orders.generation});
carry_out({start_candidate, Sup, Token, Id, Kind, Spec}, Orders) ->
    start(#child{key = {Sup, Id, {candidate, Token}}, kind = Kind, spec = Spec, token = Token,
                 generation = Orders#orders.generation});
carry_out({discard, Sup, Id, Token, []}, _) ->
    discard(supervisorring_estate:child({Sup, Id, {candidate, Token}}));
carry_out({discard, _Sup, _Id, _Token, Pid}, _) -> discard(supervisorring_estate:child_of(Pid));
carry_out({handoff, Sup, Id, Command, Verb}, _) ->
    supervisorring_gate:execute({Sup, Id}, Command, Verb);
carry_out({view, Nodes}, _) -> view(Nodes);
carry_out({state_dropped, Sup, Id, Cause}, _) ->
    in_turn(fun() -> supervisorring_telemetry:state_dropped(Sup, Id, Cause) end);
carry_out({child_failed, Sup, Id, Reason, DelayMs}, _) ->
    in_turn(fun() -> supervisorring_telemetry:child_failed(Sup, Id, Reason, DelayMs) end);
carry_out({end_start, Sup, Token}, _) ->
    [supervisorring_keeper:end_start(Child)
     || #child{token = Of, state = starting} = Child <- supervisorring_estate:children(Sup),
        Of =:= Token],
    ok;
carry_out({exit_child, Sup, Pid, Reason}, #orders{generation = Generation}) ->
    exit_child(Sup, Pid, Reason, Generation);
carry_out({child_done, _Sup, PidOrToken}, _) ->
    child_done(PidOrToken);
carry_out({end_proxy, Pid, Reason}, _) ->
    %% The next order may start the child again, before the proxy has run.
    supervisorring_estate:retire(Pid),
    Pid ! {?ORDER, {end_proxy, Reason}};
carry_out({supervisor_up, Sup}, _) ->
    supervisorring_estate:update_supervisor(Sup, #{up => true}),
    in_turn(fun() -> supervisor_answered(Sup, up) end);
carry_out({supervisor_refused, Sup, Reason}, _) ->
    refuse_supervisor(Sup, Reason);
carry_out({supervisor_ended, Sup, Reason}, _) ->
    order(Sup, {ended, Reason});
carry_out({supervisor_done, Sup, Reason}, _) ->
    supervisor_done(Sup, Reason);
carry_out({answer, ReqId, Answer}, _) ->
    ReqId ! {ReqId, Answer},
    supervisorring_estate:end_request(ReqId);
carry_out({log, Level, Text, Meta}, _) ->
    logger:log(Level, "~ts", [Text], Meta);
carry_out(Unknown, _) ->
    logger:warning("supervisorring: the program orders what this application does not know: ~tP",
                   [Unknown, 15]).

%% The points of a great ring take a moment. Who is told that there is a new ring, or that a
%% supervisor is up, finds it.
in_turn(Fun) ->
    supervisorring_estate:in_turn(Fun).

%% Sending. What is sent may be the answer that a request waits for.

send(supervisorring_telemetry, {Proxy, Event, Measurements}, _Options, Orders) when is_pid(Proxy) ->
    _ = supervisorring_telemetry:is_loaded() andalso
        (Proxy ! {?ORDER, {telemetry, Event, Measurements}}),
    Orders;
send(To, Message, Options, #orders{lanes = Lanes} = Orders) ->
    answered(Message),
    try
        Orders#orders{lanes = supervisorring_long_orders:send(To, Message, Options, Lanes)}
    catch
        error:_NoSuchName -> Orders
    end.

answered({'$gen_cast', {onnode, _Id, {_Pid, Ref}, _Fun}}) ->
    supervisorring_estate:end_request(Ref);
answered(Message) when is_tuple(Message), tuple_size(Message) >= 2 ->
    supervisorring_estate:end_request(element(1, Message));
answered(_Message) ->
    ok.

%% A lane has nothing left to send.
-spec lane_idle(pid(), non_neg_integer(), orders()) -> orders().
lane_idle(Lane, Sent, #orders{lanes = Lanes} = Orders) ->
    Orders#orders{lanes = supervisorring_long_orders:lane_idle(Lane, Sent, Lanes)}.

%% A linked process has failed. A call gets an error. After a lane or a watcher, the program has
%% missed something that only its replacement makes up for.
-spec helper_failed(pid(), Reason :: term(), orders()) -> {ok | replace_program, orders()}.
helper_failed(Pid, Reason, #orders{monitors = Monitors, calls = Calls, lanes = Lanes} = Orders) ->
    _ = [self() ! {called, Orders#orders.generation, Id, {error, {exit, Reason}}}
         || {Id, Caller} <- maps:to_list(Calls), Caller =:= Pid],
    case maps:filter(fun(_Node, {Lane, _Sent}) -> Lane =/= Pid end, Lanes) of
        Lanes when not is_map_key(Pid, Monitors) -> {ok, Orders};
        Alive -> {replace_program, Orders#orders{lanes = Alive}}
    end.

%% Monitors

watch(Ref, Target, #orders{monitors = Monitors, refs = Refs} = Orders) ->
    Monitor = supervisorring_long_orders:watch(Target),
    Orders#orders{monitors = Monitors#{Monitor => Ref}, refs = Refs#{Ref => Monitor}}.

unwatch(Ref, #orders{monitors = Monitors, refs = Refs} = Orders) ->
    case maps:take(Ref, Refs) of
        {Monitor, Rest} ->
            supervisorring_long_orders:unwatch(Monitor),
            Orders#orders{monitors = maps:remove(Monitor, Monitors), refs = Rest};
        error ->
            Orders
    end.

%% A monitored process is gone: what the program is told, if it still wants to know.
-spec down(supervisorring_long_orders:watch(), Object :: term(), Reason :: term(), orders()) ->
          {Input :: tuple() | none, orders()}.
down(Monitor, Object, Reason, #orders{monitors = Monitors, refs = Refs} = Orders) ->
    case maps:take(Monitor, Monitors) of
        {Ref, Rest} ->
            {{down, Ref, Object, Reason},
             Orders#orders{monitors = Rest, refs = maps:remove(Ref, Refs)}};
        error ->
            {none, Orders}
    end.

%% Calls

call_id(Id, #orders{generation = Generation}) ->
    {Generation, Id}.

calling(Id, Pid, #orders{calls = Calls} = Orders) ->
    Orders#orders{calls = Calls#{Id => Pid}}.

erpc(Id, Node, Function, Timeout, Orders) ->
    Pid = supervisorring_long_orders:erpc(self(), call_id(Id, Orders), Node, Function, Timeout),
    calling(Id, Pid, Orders).

cancel(Id, #orders{calls = Calls} = Orders) ->
    case maps:take(Id, Calls) of
        {Pid, Rest} ->
            supervisorring_long_orders:forget(Pid),
            Orders#orders{calls = Rest};
        error ->
            Orders
    end.

%% A call has been answered: whether the program waits for it.
-spec called(Generation :: pos_integer(), Id :: term(), orders()) -> {boolean(), orders()}.
called(Generation, Id, #orders{generation = Generation, calls = Calls} = Orders) ->
    {is_map_key(Id, Calls), Orders#orders{calls = maps:remove(Id, Calls)}};
called(_Older, _Id, Orders) ->
    {false, Orders}.

connect(Node) ->
    case lists:member(Node, nodes(connected)) of
        true -> supervisorring_inputs:report({nodeup, Node});
        false -> _ = supervisorring_long_orders:connect(self(), Node), ok
    end.

%% Children

start(#child{key = Key} = Child) ->
    Added = supervisorring_estate:add_child(Child)
        orelse give_way(supervisorring_estate:child(Key), Child),
    Added andalso supervisorring_places:forget(Key),
    Added andalso (order(element(1, Key), {start, Key}) =:= ok orelse cannot_start(Child)).

%% By the supervisor's process, which may not have started the keeper yet.
discard(#child{key = Key, token = Token, pid = Pid}) ->
    order(element(1, Key), {discard, Key, Token, Pid});
discard(undefined) -> ok.

%% What is cached of a member that was declared down counts no more, connected or not.
view(Nodes) ->
    Gone = supervisorring_estate:get(view, []) -- Nodes,
    supervisorring_estate:set(view, Nodes),
    Gone =/= [] andalso
        [supervisorring_places:members_gone(Gone), supervisorring_gate:members_gone(Gone)].

%% A row of an earlier child of that name, whose end the program knows, gives way.
give_way(#child{state = running, pid = Pid}, Child) ->
    not_started({already_started, Pid}, Child);
give_way(#child{state = starting, token = Other}, #child{token = Token} = Child)
  when Other =/= Token ->
    not_started({already_started, undefined}, Child);
give_way(_Earlier, #child{key = Key} = Child) ->
    supervisorring_estate:remove_child(Key),
    supervisorring_estate:add_child(Child).

not_started(Reason, #child{key = Key, generation = Generation, token = Token}) ->
    supervisorring_inputs:child_started(Key, Generation, Token, {error, Reason}),
    false.

cannot_start(#child{key = Key} = Child) ->
    supervisorring_estate:remove_child(Key),
    not_started(noproc, Child).

exit_child(Sup, Pid, Reason, Generation) ->
    case supervisorring_estate:child_of(Pid) of
        #child{state = running, pid = Pid, keeper = Keeper} ->
            supervisorring_keeper:exit_child(Keeper, Generation, Pid, Reason);
        #child{pid = Pid} ->
            ok;
        _ ->
            supervisorring_inputs:report({child_exited, Sup, Pid, noproc})
    end.

%% A child has ended, or a start has failed, and the program has taken note of it.
child_done(Pid) when is_pid(Pid) ->
    case supervisorring_estate:child_of(Pid) of
        #child{key = Key, pid = Pid, state = {exited, _}} ->
            supervisorring_estate:remove_child(Key);
        _ -> ok
    end;
child_done(Token) ->
    supervisorring_estate:remove_failed(Token).

%% A supervisor that the program does not take on, or that no program could.
-spec refuse_supervisor(supervisorring:sup(), Reason :: term()) -> ok.
refuse_supervisor(Sup, Reason) ->
    supervisor_answered(Sup, {refused, Reason}).

supervisor_answered(Sup, Answer) ->
    supervisorring_estate:end_request({supervisor, Sup}),
    case supervisorring_estate:supervisor(Sup) of
        #{manager := Manager} -> Manager ! {?ORDER, Answer}, ok;
        undefined -> ok
    end.

%% By auto_shutdown: the supervisor's top process ends as if its parent had stopped it.
supervisor_done(Sup, Reason) ->
    case supervisorring_estate:supervisor(Sup) of
        #{global := Global} -> _ = spawn(fun() -> sys:terminate(Global, Reason, infinity) end), ok;
        undefined -> ok
    end.

%% The local supervisor's process; not whoever has its name now.
order(Sup, Order) ->
    case supervisorring_estate:supervisor(Sup) of
        #{local := Local} ->
            case is_process_alive(Local) of
                true -> Local ! {?ORDER, Order}, ok;
                false -> gone
            end;
        undefined ->
            gone
    end.
