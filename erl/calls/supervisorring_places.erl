%% Where the children are that are called from here, so that callers need not ask for them.
%%
%% A call finds the child by its member's gate (supervisorring_gate), which then lends the child to
%% this process. From there on callers of this node call the child itself, and have their tickets
%% here. Before the child moves, its gate asks for it back, and has it when the last open call is
%% answered; who calls meanwhile goes to the gate. So no call is lost, as if each had its ticket
%% from the gate.
%%
%% A child without a gate, on a C++ node, is not lent: it is known while it lives.
%%
%% This process monitors each child that it knows, and tells the callers that rely on it (watch/3).
%%
%% One process on each member, for the children that run there, too, and on each client.
-module(supervisorring_places).
-behaviour(gen_server).

-export([ensured/2, note_ensured/3]).
-export([start_link/0, find/2, learn/2, pid/1, enter/1, leave/1, callers/1, forget/1,
         members_gone/1, changed/2, forget_member/1, has_ticket/1, borrower/0, watch/3,
         knows_gate/1, is_at/2]).
-export([watch_exit/3, takes_encoded/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-type key() :: supervisorring_children:key().

%% Callers read it without asking. `returning': it is asked back, and has open calls. `ensured' is a
%% hash of the pid and of a spec for which the owner has returned that pid.
-record(place, {key :: key(),
                pid :: pid() | returning,
                %% Whether its node has our monitor, and takes calls that have none of their own.
                unmonitored = unasked :: unasked | asked | offered,
                encoded = unasked :: unasked | asked | offered, % see supervisorring_encoded
                monitor :: supervisorring_remote:monitor(),
                ensured = none :: none | non_neg_integer(),
                lender = none :: none | {Gate :: pid(), supervisorring_tickets:ticket()}}).

%% Of the children that are asked back: who still calls them. Finding that out takes a look at all
%% tickets, so the children in `unscanned' share one.
-record(state, {open = #{} :: #{key() => #{Caller :: pid() => Monitor :: reference()}},
                unscanned = #{} :: #{key() => asked_back | {ended, Reason :: term()}},
                waiters = idle :: supervisorring_waiters:activity()}).

-define(PLACES, supervisorring_places).
%% {Caller, Key, Alias | {exit, Alias} | none}: a process has one call open at a time.
-define(TICKETS, supervisorring_places_tickets).
%% {Node} for each connected member whose gate has lent a child.
-define(GATES, supervisorring_places_gates).
%% What is called beyond these goes by the gate each time.
-define(MAX_PLACES, 100000).
%% With more tickets, a scan waits behind the messages that have come meanwhile.
-define(FEW_TICKETS, 64).
-define(SWEEP_MS, 60000).
-define(FIND_MS, 1000).

%% Starts the process, which owns the tables.
-spec start_link() -> {ok, pid()} | {error, term()}.
start_link() ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, [], []).

%% For callers. No lookup waits for this process.

%% The process of a child that runs on that member and does not move, as its gate says, which lends
%% it. `undefined': ask the program, which knows more.
-spec find(node() | undecided, key()) -> pid() | undefined.
find(Owner, Key) ->
    Gate = {supervisorring_gate, Owner},
    try supervisorring_routing:has_gate(Owner) =:= true
             andalso supervisorring_step:call(Gate, {way, Key, borrower()}, ?FIND_MS, []) of
        {go, Pid} -> Pid;
        _ -> undefined
    catch
        exit:_ -> undefined
    end.

%% Nobody tells a client which members have a gate, so it goes by what it has seen.
-spec knows_gate(node()) -> boolean().
knows_gate(Node) ->
    try ets:member(?GATES, Node)
    catch error:badarg -> false
    end.

%% Returns the process to which a gate may lend children for this node.
-spec borrower() -> pid() | nobody.
borrower() ->
    case has_room() andalso whereis(?MODULE) of Pid when is_pid(Pid) -> Pid; _ -> nobody end.

%% The child was found there.
-spec learn(key(), supervisorring_call:place()) -> ok.
learn(Key, Place) ->
    case has_room() andalso not ets:member(?PLACES, Key) of
        true -> learn_new(Key, Place);
        false -> ok
    end.

has_room() ->
    Size = ets:info(?PLACES, size),
    is_integer(Size) andalso Size < ?MAX_PLACES.

learn_new(Key, {gate, Node}) ->
    Lend = {'$gen_cast', {lend, Key, whereis(?MODULE)}},
    _ = erlang:send({supervisorring_gate, Node}, Lend, [nosuspend]),
    ok;
learn_new(Key, {pid, Pid}) ->
    gen_server:cast(?MODULE, {known, Key, Pid});
learn_new(_Key, _Place) ->
    ok.

%% Its process, if that is known here.
-spec pid(key()) -> pid() | undefined.
pid(Key) ->
    try ets:lookup_element(?PLACES, Key, #place.pid) of
        returning -> undefined;
        Pid -> Pid
    catch
        error:badarg -> undefined
    end.

%% Tells whether the child is known on that member. If not, this waits for the process here, which
%% may not have read yet that the child has been lent.
-spec is_at(key(), node()) -> boolean().
is_at(Key, Node) ->
    IsKnown = fun() -> Pid = pid(Key), is_pid(Pid) andalso node(Pid) =:= Node end,
    try IsKnown() orelse (gen_server:call(?MODULE, sync, ?FIND_MS) =:= ok andalso IsKnown())
    catch exit:_ -> false
    end.

%% Returns the child's process if note_ensured/3 has been called with it and this spec.
-spec ensured(key(), supervisorring:child_spec()) -> pid() | undefined.
ensured(Key, Spec) ->
    try ets:lookup(?PLACES, Key) of
        [#place{pid = Pid, ensured = Hash}] when is_pid(Pid), Hash =/= none ->
            case hash(Pid, Spec) of
                Hash -> Pid;
                _ -> undefined
            end;
        _ ->
            undefined
    catch
        error:badarg -> undefined
    end.

%% Only a child that is known here can be noted, so the first call just asks its gate to lend it.
-spec note_ensured(key(), supervisorring:child_spec(), pid()) -> ok.
note_ensured(Key, Spec, Pid) ->
    try ets:update_element(?PLACES, Key, {#place.ensured, hash(Pid, Spec)}) of
        true -> ok;
        false -> learn(Key, {gate, node(Pid)})
    catch
        error:badarg -> ok
    end.

hash(Pid, Spec) -> erlang:phash2({Pid, Spec}, 1 bsl 32).

%% Takes a ticket for one call. The ticket comes before the look, as the process does it the other
%% way round: so either the caller sees that the child is asked back, or the process sees the
%% ticket.
-spec enter(key()) -> pid() | undefined.
enter(Key) ->
    try ets:insert(?TICKETS, {self(), Key, none}) of
        true ->
            case pid(Key) of
                undefined -> leave(Key), undefined;
                Pid -> Pid
            end
    catch
        error:badarg -> undefined
    end.

%% Has a 'DOWN' sent to the alias if the process or its connection ends while the caller has its
%% ticket. Returns false if that may have happened already.
-spec watch(key(), pid(), Alias :: reference()) -> boolean().
watch(Key, Pid, Alias) ->
    try ets:update_element(?TICKETS, self(), {3, Alias}) andalso pid(Key) =:= Pid
    catch error:badarg -> false
    end.

%% The same for an unmonitored call, whose alias gets {'DOWN', Alias, cached, _, ExitReason}. It
%% also returns false until the process's node has offered such calls, which only a C node does.
-spec watch_exit(key(), pid(), Alias :: reference()) -> boolean().
watch_exit(Key, Pid, Alias) ->
    try ets:update_element(?TICKETS, self(), {3, {exit, Alias}}) andalso ets:lookup(?PLACES, Key) of
        [#place{pid = Pid, unmonitored = offered}] ->
            true;
        [#place{pid = Pid, unmonitored = unasked, lender = none}] ->
            gen_server:cast(?MODULE, {ask_unmonitored, Key}),
            false;
        _ ->
            false
    catch
        error:badarg -> false
    end.

%% Returns whether that instance is known to take encoded calls. The first time, its node is asked.
-spec takes_encoded(key(), pid()) -> boolean().
takes_encoded(Key, Pid) ->
    try ets:lookup(?PLACES, Key) of
        [#place{pid = Pid, encoded = offered}] ->
            true;
        [#place{pid = Pid, encoded = unasked}] ->
            gen_server:cast(?MODULE, {ask_encoded, Key}),
            false;
        _ ->
            false
    catch
        error:badarg -> false
    end.

%% Gives the ticket back.
-spec leave(key()) -> ok.
leave(Key) ->
    try
        true = ets:delete(?TICKETS, self()),
        ets:lookup_element(?PLACES, Key, #place.pid) =:= returning
            andalso gen_server:cast(?MODULE, {left, Key, self()}),
        ok
    catch
        error:badarg -> ok
    end.

%% Who has such a ticket.
-spec callers(key()) -> [pid()].
callers(Key) -> [Caller || {Caller, Of, _} <- ets:tab2list(?TICKETS), Of =:= Key].

%% The child may be elsewhere by now, so the next caller asks for it.
-spec forget(supervisorring_children:row_key()) -> ok.
forget(Key) ->
    try ets:update_element(?PLACES, Key, {#place.pid, returning}) of
        true -> gen_server:cast(?MODULE, {forget, Key});
        false -> ok
    catch
        error:badarg -> ok
    end.

%% Returns the result of a start or stop, once the caller can no longer find the earlier instance
%% here. This process may not have seen it end yet.
-spec changed(key(), Result) -> Result when Result :: term().
changed(_Key, {error, _} = Error) ->
    Error;
changed(Key, ok) ->
    try gen_server:call(?MODULE, {forget, Key}) catch exit:_NotRunning -> ok end;
changed(Key, Started) ->
    forget(Key),
    Started.

%% These members have been declared down, and their children run elsewhere.
-spec members_gone([node()]) -> ok.
members_gone(Nodes) -> gen_server:cast(?MODULE, {members_gone, Nodes}).

%% Forgets the locations on that member, and returns the callers that may have read one before.
-spec forget_member(node()) -> [pid()].
forget_member(Node) ->
    members_gone([Node]),
    gen_server:call(?MODULE, callers).

-spec has_ticket(Caller :: pid()) -> boolean().
has_ticket(Caller) ->
    try ets:member(?TICKETS, Caller)
    catch error:badarg -> false
    end.

%% The process

-spec init([]) -> {ok, #state{}}.
init([]) ->
    process_flag(message_queue_data, off_heap),
    ?PLACES = ets:new(?PLACES, [named_table, public, {keypos, #place.key},
                                {read_concurrency, true}]),
    ?TICKETS = ets:new(?TICKETS, [named_table, public, {write_concurrency, true}]),
    ?GATES = ets:new(?GATES, [named_table, {read_concurrency, true}]),
    supervisorring_last_calls:new(),
    supervisorring_liveness:new(),
    supervisorring_waiters:new(),
    supervisorring_acks:new(),
    supervisorring_cast_queue:new(),
    supervisorring_owners:new(),
    supervisorring_affinity:new(),
    supervisorring_greetings:new(),
    _ = net_kernel:monitor_nodes(true, [{node_type, all}]),
    erlang:send_after(?SWEEP_MS, self(), sweep),
    {ok, #state{}}.

-spec handle_call(term(), gen_server:from(), #state{}) ->
          {reply, [pid()] | ok, #state{}} | {noreply, #state{}}.
handle_call(callers, _From, State) ->
    {reply, [Caller || {Caller, _, _} <- ets:tab2list(?TICKETS)], State};
handle_call(sync, _From, State) ->
    {reply, ok, State};
handle_call({forget, _Key} = Forget, _From, Before) ->
    {noreply, State} = handle_cast(Forget, Before),
    {reply, ok, State};
handle_call(_Unknown, _From, State) ->
    {noreply, State}.

-spec handle_cast(term(), #state{}) -> {noreply, #state{}}.
handle_cast({known, Key, Pid}, State) ->
    ets:member(?PLACES, Key) orelse add(Key, Pid, none),
    {noreply, State};
handle_cast({lent, Gate, Children}, State) ->
    _ = node(Gate) =:= node() orelse ets:insert(?GATES, {node(Gate)}),
    [case ets:member(?PLACES, Key) orelse has_come(Key, Pid) of
         true -> give_back(Key, {Gate, Ticket});
         false -> add(Key, Pid, {Gate, Ticket})
     end || {Key, Pid, Ticket} <- Children],
    {noreply, State};
handle_cast({give_back, Key, Ticket}, State) ->
    case ets:lookup(?PLACES, Key) of
        [#place{lender = {_, Ticket}} = Place] -> {noreply, asked_back(Place, State)};
        _ -> {noreply, State}
    end;
handle_cast({forget, Key}, State) ->
    case ets:lookup(?PLACES, Key) of
        [Place] -> {noreply, asked_back(Place, State)};
        [] -> {noreply, State}
    end;
handle_cast({members_gone, Nodes}, State) ->
    Gone = [Place || #place{pid = Pid} = Place <- ets:tab2list(?PLACES),
                     is_pid(Pid), lists:member(node(Pid), Nodes)],
    {noreply, lists:foldl(fun asked_back/2, State, Gone)};
%% A monitor that comes too late has the reason `noproc', so the question follows the monitor.
handle_cast({ask_unmonitored, Key}, State) ->
    case ets:lookup(?PLACES, Key) of
        [#place{pid = Pid, monitor = Monitor, unmonitored = unasked}] when is_pid(Pid) ->
            true = ets:update_element(?PLACES, Key, {#place.unmonitored, asked}),
            supervisorring_remote:send_behind(Monitor, {supervisorring_unmonitored, node(Pid)},
                                              {ask, self(), {Key, Monitor}});
        _ -> ok
    end,
    {noreply, State};
handle_cast({ask_encoded, Key}, State) ->
    _ = [ask_encoded(Place)
         || #place{pid = Pid, encoded = unasked} = Place <- ets:lookup(?PLACES, Key), is_pid(Pid)],
    {noreply, State};
handle_cast({left, Key, Caller}, State) ->
    {noreply, left(Key, Caller, State)};
handle_cast({supervisorring_greetings, Event}, State) ->
    supervisorring_greetings:handle(Event),
    {noreply, State};
handle_cast(_Unknown, State) ->
    {noreply, State}.

-spec handle_info(term(), #state{}) -> {noreply, #state{}}.
handle_info({takes_unmonitored_calls, {Key, Monitor}}, State) ->
    _ = [ets:update_element(?PLACES, Key, {#place.unmonitored, offered})
         || #place{monitor = Current} <- ets:lookup(?PLACES, Key), Current =:= Monitor],
    {noreply, State};
handle_info({takes_encoded_calls, {Key, Pid}}, State) ->
    _ = pid(Key) =:= Pid andalso ets:update_element(?PLACES, Key, {#place.encoded, offered}),
    {noreply, State};
handle_info({{ended, Key}, Monitor, process, _, Reason}, State) ->
    case ets:lookup(?PLACES, Key) of
        [#place{monitor = Monitor}] -> {noreply, scan_soon(Key, {ended, Reason}, State)};
        _ -> {noreply, State}
    end;
handle_info(scan, State) ->
    {noreply, scan(State)};
%% A monitor is set a moment after its child is known, and so maybe only on the next connection.
handle_info({nodedown, Node, _Info}, State) ->
    true = ets:delete(?GATES, Node),
    interrupt(noconnection,
              [Ticket || {_, Key, Alias} = Ticket <- ets:tab2list(?TICKETS), is_reference(Alias),
                         Pid <- [pid(Key)], is_pid(Pid), node(Pid) =:= Node]),
    {noreply, State};
handle_info({supervisorring_waiters, Event}, #state{waiters = Activity} = State) ->
    {noreply, State#state{waiters = supervisorring_waiters:handle(Event, Activity)}};
handle_info({{supervisorring_greetings, Event}, _, process, _, _}, State) ->
    supervisorring_greetings:handle(Event),
    {noreply, State};
handle_info(flush_acks, State) ->
    supervisorring_acks:flush(),
    {noreply, State};
handle_info({acks, Acks}, State) ->
    supervisorring_acks:pass_on(Acks),
    {noreply, State};
handle_info({{caller_ended, Key}, _, process, Caller, _}, State) ->
    true = ets:delete(?TICKETS, Caller),
    {noreply, left(Key, Caller, State)};
%% Callers that were killed have left their tickets.
handle_info(sweep, State) ->
    erlang:send_after(?SWEEP_MS, self(), sweep),
    [ets:delete(?TICKETS, Caller) || {Caller, _, _} <- ets:tab2list(?TICKETS),
                                     not is_process_alive(Caller)],
    supervisorring_last_calls:sweep(),
    supervisorring_liveness:sweep(),
    supervisorring_waiters:sweep(),
    supervisorring_acks:flush(),
    {noreply, State};
handle_info(_Late, State) ->
    {noreply, State}.

%% A C node answers for all its children, and a gate for those in C++.
ask_encoded(#place{key = Key, pid = Pid, lender = Lender}) ->
    true = ets:update_element(?PLACES, Key, {#place.encoded, asked}),
    Question = {ask_encoded, self(), {Key, Pid}},
    case Lender of
        {Gate, _Ticket} -> supervisorring_remote:cast(Gate, Question);
        none -> supervisorring_remote:send({supervisorring_unmonitored, node(Pid)}, Question, [])
    end.

%% The process's own reason would not tell whether it has got their requests.
interrupt(Reason, Tickets) ->
    _ = [Alias ! {'DOWN', Alias, process, self(), interrupted}
         || {_, _, Alias} <- Tickets, is_reference(Alias)],
    _ = [Alias ! {'DOWN', Alias, cached, self(), Reason} || {_, _, {exit, Alias}} <- Tickets],
    ok.

%% It has started on this node since it was lent.
has_come(Key, Pid) ->
    node(Pid) =/= node() andalso supervisorring_children:is_here(Key).

add(Key, Pid, Lender) ->
    Monitor = supervisorring_remote:monitor(Pid, {ended, Key}),
    ets:insert(?PLACES, #place{key = Key, pid = Pid, monitor = Monitor, lender = Lender}).

asked_back(#place{key = Key}, #state{open = Open, unscanned = Unscanned} = State)
  when is_map_key(Key, Open); is_map_key(Key, Unscanned) ->
    State;
asked_back(#place{key = Key}, State) ->
    scan_soon(Key, asked_back, State).

scan_soon(Key, Why, #state{unscanned = Unscanned} = Before) ->
    true = ets:update_element(?PLACES, Key, {#place.pid, returning}),
    State = Before#state{unscanned = Unscanned#{Key => Why}},
    case ets:info(?TICKETS, size) of
        Few when Few =< ?FEW_TICKETS -> scan(State);
        _ when map_size(Unscanned) =:= 0 -> self() ! scan, State;
        _ -> State
    end.

scan(#state{unscanned = Unscanned} = State) ->
    Spec = [{{'_', '$1', '_'}, [{is_map_key, '$1', {const, Unscanned}}], ['$_']}],
    ByKey = maps:groups_from_list(fun({_, Key, _}) -> Key end, ets:select(?TICKETS, Spec)),
    maps:fold(fun(Key, Why, Acc) -> scanned(Key, Why, maps:get(Key, ByKey, []), Acc) end,
              State#state{unscanned = #{}}, Unscanned).

%% A child that had been asked back before its end is given back when its callers have left.
scanned(Key, {ended, Reason}, Tickets, #state{open = Open} = State) ->
    _ = [drop(Place) || not is_map_key(Key, Open), Place <- ets:lookup(?PLACES, Key)],
    interrupt(Reason, Tickets),
    State;
scanned(Key, asked_back, [], State) ->
    _ = [drop(Place) || Place <- ets:lookup(?PLACES, Key)],
    State;
scanned(Key, asked_back, Tickets, #state{open = Open} = State) ->
    Monitors = [{Caller, erlang:monitor(process, Caller, [{tag, {caller_ended, Key}}])}
                || {Caller, _, _} <- Tickets],
    State#state{open = Open#{Key => maps:from_list(Monitors)}}.

%% A later place of that child must not be taken for the one that has ended.
left(Key, Caller, #state{open = Open, unscanned = Unscanned} = State)
  when is_map_key(Key, Open), is_map_key(Key, Unscanned) ->
    left(Key, Caller, scan(State));
left(Key, Caller, #state{open = Open} = State) ->
    case Open of
        #{Key := #{Caller := Monitor} = Callers} ->
            erlang:demonitor(Monitor),
            case maps:remove(Caller, Callers) of
                None when map_size(None) =:= 0 ->
                    [drop(Place) || Place <- ets:lookup(?PLACES, Key)],
                    State#state{open = maps:remove(Key, Open)};
                Rest ->
                    State#state{open = Open#{Key := Rest}}
            end;
        _ ->
            State
    end.

drop(#place{key = Key, monitor = Monitor, lender = Lender}) ->
    supervisorring_remote:demonitor(Monitor),
    true = ets:delete(?PLACES, Key),
    give_back(Key, Lender).

give_back(_Key, none) -> ok;
give_back(Key, {Gate, Ticket}) -> supervisorring_remote:cast(Gate, {leave, Key, Ticket}).
