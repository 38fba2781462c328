%% Holds calls and casts to a child while it is paused for a handoff, so that none is lost.
%%
%% There is one process on each member beside a BEAM. A caller by {Sup, Id} has a ticket while its
%% call is open (supervisorring_tickets). The gate decides nothing: it executes these verbs of the
%% program, and supervisorring_protocol has their arguments and results.
%%
%%   pause      holds new calls (supervisorring_waiting), waits for the open ones, then holds casts
%%   transfer   runs migrate/3 or conflict/3 (supervisorring_transfer)
%%   adopt      makes a candidate the child's instance here, which is paused
%%   resume     delivers what was held
%%   retire     sends what was held to the successor, and terminates the instance
%%   passivate  pauses, has the instance end itself, and activates the child for what was held
%%   passivate_paused  terminates a paused instance without a successor, unless something waits
%%
%% Casts to a child that does not run wait at its owner until it does, and are passed on if the
%% owner changes. A cast that has been answered is in the child's mailbox or held by one gate, and
%% its caller stays behind it (supervisorring_held_casts).
%%
%% The gate never waits for another node, so all its signals go through supervisorring_remote.
-module(supervisorring_gate).
-behaviour(gen_server).

-include("../supervisorring.hrl").

-export([start_link/0, started/2, execute/3, members_gone/1]).
-export([program_gone/0, supervisor_gone/1, leave_ring/2, cast_all/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-type key() :: supervisorring_tickets:key().
-type verb() :: supervisorring_protocol:verb().

%% `open' has the calls for which the verb `draining' waits. `was_reachable' tells that nothing was
%% held for the instance when that verb came.
-record(pause, {pid :: pid(),
                open = #{} :: #{supervisorring_tickets:ticket() => []},
                draining = none :: none | {Command :: term(), verb(), Timer :: reference()},
                was_reachable = false :: boolean(),
                is_handoff = true :: boolean(),
                guard = none :: none | pid()}).
%% `telling' has the processes that pass on casts to children that are elsewhere.
-record(gate, {paused = #{} :: #{key() => #pause{}},
               waiting = supervisorring_waiting:new() :: supervisorring_waiting:waiting(),
               watched = supervisorring_tickets:nobody_watched()
                   :: supervisorring_tickets:watched(),
               activating = #{} :: #{supervisorring_tickets:ticket() =>
                                         {key(), gen_server:from(), Monitor :: reference()}},
               telling = #{} :: #{key() => pid()},
               crowded_until = supervisorring_deadline:from_timeout(0)
                   :: supervisorring_deadline:t()}).

-define(SWEEP_MS, 1000).
%% Only few children are paused at a time. After a grace has passed in vain while this many were,
%% the next ones are short, so that thousands still move within seconds.
-define(CROWD, 16).
-define(SHORT_GRACE_MS, 25).
-define(SETTLE_TRIES, 200).           % of 10 ms each
%% So many other children are lent along with one: who looks for one will soon look for more.
%% Servers on demand are not, since most are passivated before the borrower has called them.
-define(LENT_ALONG, 15).

%% Starts the gate of this member.
-spec start_link() -> {ok, pid()} | {error, term()}.
start_link() -> gen_server:start_link({local, ?MODULE}, ?MODULE, [], []).

%% Records that the child runs here, and has the gate deliver what waits for it.
-spec started(supervisorring_children:row_key(), pid()) -> ok.
started(Key, Pid) ->
    case supervisorring_children:started(Key, Pid) andalso is_awaited(Key) of
        true -> gen_server:cast(?MODULE, {started, Key});
        false -> ok
    end.

is_awaited(Key) ->
    ets:whereis(supervisorring_tickets_shut) =/= undefined andalso
        supervisorring_tickets:is_shut(Key).

%% Executes a verb. The program gets the result together with `Command', its name for it.
-spec execute(key(), Command :: term(), verb()) -> ok.
execute(Key, Command, Verb) -> gen_server:cast(?MODULE, {execute, Key, Command, Verb}).

%% These members have been declared down, so no handoff waits for their callers.
-spec members_gone([node()]) -> ok.
members_gone(Nodes) -> gen_server:cast(?MODULE, {members_gone, Nodes}).

%% Resumes every child whose handoff the next program does not take up. Once this has returned, no
%% verb of the last program changes the table of children any more.
-spec program_gone() -> ok.
program_gone() -> gen_server:call(?MODULE, program_gone, infinity).

%% The children of a supervisor are gone, or start anew.
-spec supervisor_gone(supervisorring:sup()) -> ok.
supervisor_gone(Sup) -> gen_server:cast(?MODULE, {supervisor_gone, Sup}).

%% Delivers all casts if the child runs here and nothing is held for it, and otherwise none.
-spec cast_all(supervisorring:child_name(), [{supervisorring_meta:meta(), Request :: term()}]) ->
          boolean().
cast_all(Key, Casts) -> gen_server:call(?MODULE, {cast_all, Key, Casts}, infinity).

%% Has this member leave the ring, and waits until the casts that are held here have been passed on.
-spec leave_ring(supervisorring_port:leave_cause(), HandOverMs :: non_neg_integer()) ->
          supervisorring_port:left().
leave_ring(Cause, HandOverMs) ->
    Result = supervisorring_port:leave(Cause, HandOverMs),
    settle(?SETTLE_TRIES),
    Result.

settle(0) ->
    try gen_server:call(?MODULE, held_casts) of
        Held -> maps:foreach(fun supervisorring_casts:dropped/2, Held)
    catch exit:_NoGate -> ok
    end;
settle(Tries) ->
    try gen_server:call(?MODULE, is_settled) of
        true -> ok;
        false -> timer:sleep(10), settle(Tries - 1)
    catch exit:_NoGate -> ok
    end.

%% The process

-spec init([]) -> {ok, #gate{}}.
init([]) ->
    process_flag(message_queue_data, off_heap),
    supervisorring_tickets:new(),
    erlang:send_after(?SWEEP_MS, self(), sweep),
    {ok, #gate{}}.

-spec handle_call(term(), gen_server:from(), #gate{}) ->
          {reply, term(), #gate{}} | {noreply, #gate{}}.
handle_call({enter, {_, Id} = Key, {activate, _, _} = Ticket}, From, State) ->
    handle_call({enter, Key, Ticket, {activate, Id}}, From, State);
%% A server is lent at its second call, because many are called only once while they are active.
handle_call({enter, Key, {activate, _, Borrower} = Ticket, Activation}, From, State) ->
    case way(Key, State) of
        none -> {noreply, activate(Key, Ticket, Activation, From, State)};
        Way -> {noreply, enter(Way, Key, Ticket, From, lend(Way, Key, Borrower, State))}
    end;
handle_call({enter, Key, Ticket}, From, State) ->
    {noreply, enter(way(Key, State), Key, Ticket, From, State)};
handle_call({try_enter, Key, Ticket}, {Caller, _}, State) ->
    case way(Key, State) of
        {go, _Pid} -> supervisorring_tickets:add(Ticket, Caller, Key), {reply, true, State};
        _ -> {reply, false, State}
    end;
handle_call({cast, Key, Request, Where}, {Caller, _} = From, Before) ->
    Cast = supervisorring_meta:from_gate_request(Key, Request, Where),
    {Answer, State} = cast(way_for(node(Caller), Key, Before), Key, Cast, Where, Before),
    supervisorring_remote:reply(From, Answer),
    {noreply, State};
handle_call({cast_all, {Sup, _Id} = Key, Casts}, _From, State) ->
    case way(Key, State) of
        {go, Pid} ->
            [gen_server:cast(Pid, supervisorring_meta:wrap_cast(Sup, Meta, Request))
             || {Meta, Request} <- Casts],
            {reply, true, State};
        _ ->
            {reply, false, State}
    end;
handle_call({way, Key, _Borrower}, From, State) when is_map_key(Key, State#gate.telling) ->
    supervisorring_remote:reply(From, again),
    {noreply, State};
handle_call({way, Key, Borrower}, From, State) ->
    Way = way(Key, State),
    supervisorring_remote:reply(From, Way),
    {noreply, lend(Way, Key, Borrower, State)};
handle_call(program_gone, _From, #gate{paused = Paused} = State) ->
    Undone = [Key || {Sup, Id} = Key <- maps:keys(Paused),
                     supervisorring_routing:handoff_phase(Sup, Id) =/= committing],
    {reply, ok, lists:foldl(fun resume/2, State, Undone)};
handle_call(held_casts, _From, #gate{waiting = Waiting} = State) ->
    {reply, supervisorring_waiting:count_casts(Waiting), State};
handle_call(is_settled, _From, State) ->
    #gate{telling = Telling, waiting = Waiting} = Swept = sweep_waiting(State),
    {reply, Telling =:= #{} andalso supervisorring_waiting:children(Waiting) =:= [], Swept};
handle_call(_Unknown, _From, State) -> {noreply, State}.

-spec handle_cast(term(), #gate{}) -> {noreply, #gate{}}.
handle_cast({leave, _Key, Ticket}, State) when is_map_key(Ticket, State#gate.activating) ->
    {noreply, activated(Ticket, abandoned, State)};
handle_cast({leave, Key, Ticket}, State) -> {noreply, left(Key, Ticket, State)};
handle_cast({lend, Key, Borrower}, State) -> {noreply, lend(way(Key, State), Key, Borrower, State)};
handle_cast({greeting, Cache}, State) ->
    supervisorring_remote:cast(Cache, {supervisorring_greetings, {answered, node()}}),
    {noreply, State};
handle_cast({ask_encoded, Cache, {_Key, Pid} = Tag}, State) ->
    _ = [supervisorring_remote:send(Cache, {takes_encoded_calls, Tag}, [])
         || #child{kind = proxy} <- [supervisorring_children:by_pid(Pid)]],
    {noreply, State};
%% A monitor would tell the caller the same, but it doubles the packets.
handle_cast({exec, Manager, {onnode, _Id, {Caller, Ref}, _Fun} = Request}, State) ->
    case whereis(Manager) of
        undefined -> supervisorring_remote:send(Caller, {Ref, no_manager}, []);
        Relay -> gen_server:cast(Relay, Request)
    end,
    {noreply, State};
handle_cast({is_steady, Key, Pid, Alias}, State) ->
    supervisorring_remote:send(Alias, {Alias, supervisorring_steady:is(Key, Pid)}, []),
    {noreply, State};
handle_cast({started, Key}, State) -> {noreply, deliver(Key, State)};
handle_cast({execute, Key, Command, Verb}, State) -> {noreply, execute(Verb, Key, Command, State)};
handle_cast({members_gone, Nodes}, State) ->
    {noreply, all_left(supervisorring_tickets:revoke(Nodes), State)};
handle_cast({supervisor_gone, Sup}, #gate{paused = Paused} = State) ->
    Keys = [Key || {Of, _} = Key <- maps:keys(Paused), Of =:= Sup],
    {noreply, lists:foldl(fun resume/2, State, Keys)};
handle_cast(_Unknown, State) -> {noreply, State}.

-spec handle_info(term(), #gate{}) -> {noreply, #gate{}}.
handle_info({'DOWN', Monitor, process, _, _}, State) -> {noreply, caller_gone(Monitor, State)};
handle_info({{told, Key}, _, process, _, _}, #gate{telling = Telling} = State) ->
    {noreply, State#gate{telling = maps:remove(Key, Telling)}};
handle_info({{activate, _, _} = Ticket, Answer}, State) ->
    {noreply, activated(Ticket, Answer, State)};
handle_info({{activate, _, _} = Ticket, _, process, _Sup, _}, State) ->
    {noreply, activated(Ticket, no_supervisor, State)};
handle_info({borrower_gone, _, process, Borrower, _}, #gate{watched = Before} = State) ->
    {Tickets, Watched} = supervisorring_tickets:borrower_gone(Borrower, Before),
    {noreply, all_left(Tickets, State#gate{watched = Watched})};
handle_info({timeout, Timer, {draining, Key}}, #gate{paused = Paused} = State) ->
    case Paused of
        #{Key := #pause{draining = {_, _, Timer}} = Pause} -> {noreply, drained(Key, Pause, State)};
        _ -> {noreply, State}
    end;
handle_info({overdue, Key, Timer} = Overdue, #gate{paused = Paused} = State) ->
    case Paused of
        #{Key := #pause{draining = {_, _, Timer}} = Pause} ->
            erlang:send_after(?DEFERRED_GRACE_MS, self(), Overdue),
            {noreply, hurry(Key, Pause, State)};
        _ -> {noreply, State}
    end;
handle_info({{caught_up, Key, Timer}, _}, #gate{paused = Paused} = State) ->
    case Paused of
        #{Key := #pause{draining = {_, _, Timer}} = Pause} ->
            {noreply, drained(Key, Pause, note_crowd(State))};
        _ -> {noreply, State}
    end;
handle_info({{passivated, Key}, _, process, Pid, _} = Down, #gate{paused = Paused} = State) ->
    case {Paused, supervisorring_tickets:running(Key)} of
        %% Its keeper has yet to note the exit.
        {_, Pid} -> erlang:send_after(1, self(), Down), {noreply, State};
        {#{Key := #pause{pid = Pid}}, _} -> {noreply, sweep_casts(Key, resume(Key, State))};
        _ -> {noreply, State}
    end;
handle_info(sweep, State) ->
    erlang:send_after(?SWEEP_MS, self(), sweep),
    #gate{watched = Watched} = Swept = sweep_waiting(State),
    {noreply, Swept#gate{watched = supervisorring_tickets:sweep(Watched)}};
handle_info(_Late, State) -> {noreply, State}.

%% Calls and casts

cast({go, Pid}, _Key, Request, _Where, State) -> {gen_server:cast(Pid, Request), State};
cast(hold, Key, Request, _Where, State) -> {ok, hold_cast(Request, Key, State)};
cast(none, Key, Request, wait, State) ->
    case is_up() andalso supervisorring_waiting:has_room(State#gate.waiting) of
        %% It may have begun to run just now.
        true -> {ok, deliver(Key, hold_cast(Request, Key, State))};
        false -> {again, State}
    end;
cast(Way, _Key, _Request, _Where, State) -> {Way, State}.

enter(hold, Key, Ticket, From, #gate{waiting = Waiting} = State) ->
    set_waiting(Key, supervisorring_waiting:enter(From, Ticket, Key, Waiting), State);
enter(Way, Key, Ticket, {Caller, _} = From, State) ->
    _ = [supervisorring_tickets:add(Ticket, Caller, Key) || {go, _} <- [Way]],
    supervisorring_remote:reply(From, Way),
    State.

activate({Sup, _Id} = Key, Ticket, Activation, From, #gate{activating = Activating} = State) ->
    Monitor = erlang:monitor(process, Sup, [{tag, Ticket}]),
    {Sup, node()} ! {'$gen_call', {self(), Ticket}, Activation},
    State#gate{activating = Activating#{Ticket => {Key, From, Monitor}}}.

%% If the server runs on another member, the answer is `none', and the caller looks for it.
activated(Ticket, Answer, #gate{activating = Activating} = State) ->
    case maps:take(Ticket, Activating) of
        {{Key, From, Monitor}, Rest} ->
            erlang:demonitor(Monitor),
            Way = case Answer of
                      {ok, _Pid} -> way(Key, State);
                      {failed, _Reason} -> Answer;
                      _NotNow -> again
                  end,
            enter(Way, Key, Ticket, From, State#gate{activating = Rest});
        error -> State
    end.

%% Verbs

execute(Verb, Key, Command, #gate{watched = Before} = State)
  when element(1, Verb) =:= pause; element(1, Verb) =:= passivate ->
    {Pid, Ms} = {element(2, Verb), element(tuple_size(Verb), Verb)},
    {Open, Watched} = supervisorring_tickets:ask_back(Key, Before),
    Timer = erlang:start_timer(Ms, self(), {draining, Key}),
    _ = [erlang:send_after(grace(Verb, State), self(), {overdue, Key, Timer}) || Open =/= []],
    Pause = #pause{pid = Pid, open = maps:from_keys(Open, []), draining = {Command, Verb, Timer},
                   was_reachable = way(Key, State) =:= {go, Pid},
                   is_handoff = element(1, Verb) =:= pause},
    check_drained(Key, Pause, State#gate{watched = Watched});
execute({transfer, Call, Pid, Ms}, Key, Command, #gate{paused = Paused} = State) ->
    Pause = guarded(Key, maps:get(Key, Paused, #pause{pid = Pid})),
    supervisorring_transfer:transfer(Pause#pause.guard, Command, Call, Ms),
    set_pause(Key, Pause, State);
execute({adopt, Pid, Place}, Key, Command, #gate{paused = Paused} = State) ->
    Pause = maps:get(Key, Paused, #pause{pid = Pid}),
    case supervisorring_children:adopt(Key, Pid, Place) of
        true -> report(Key, Command, adopted), set_pause(Key, Pause, State);
        false -> report(Key, Command, gone), State
    end;
execute({passivate_paused, Pid}, Key, Command, #gate{paused = Paused} = State) ->
    IsIdle = supervisorring_waiting:is_empty(Key, State#gate.waiting) andalso
        process_info(Pid, message_queue_len) =:= {message_queue_len, 0},
    case Paused of
        #{Key := #pause{pid = Pid, guard = Guard}} when IsIdle, is_pid(Guard) ->
            supervisorring_children:retire(Pid),
            report(Key, Command, {passivated, Pid}),
            supervisorring_transfer:passivate(Guard),
            State#gate{paused = maps:remove(Key, Paused)};
        _ ->
            report(Key, Command, {busy, Pid}),
            State
    end;
execute(resume, Key, _Command, State) -> resume(Key, State);
execute({retire, Old, Successor, ByPid}, Key, Command, #gate{paused = Paused} = State) ->
    supervisorring_children:retire(Old),
    Pause = guarded(Key, maps:get(Key, Paused, #pause{pid = Old})),
    supervisorring_transfer:retire(Pause#pause.guard, Old, Successor),
    case node(Successor) =:= node() of
        true -> report(Key, Command, retired), set_pause(Key, #pause{pid = Successor}, State);
        false -> send_on(Key, Command, Successor, ByPid, State)
    end.

%% A pause waits neither for a client that hangs nor for the deferred replies of a server, which
%% its guard reports. A server answers a system message once it has handled its queue.
hurry({Sup, _} = Key, #pause{pid = Pid, open = Open, draining = {_, _, Timer}}, State) ->
    Tickets = maps:keys(Open),
    _ = [Pid ! {system, {self(), {caught_up, Key, Timer}}, {debug, {remove, ?MODULE}}}
         || is_server(Sup, Pid), not lists:keymember(exec, 1, Tickets)],
    Nodes = supervisorring_tickets:nodes_of(Key, Tickets),
    case lists:filter(fun supervisorring_liveness:is_silent_client/1, Nodes) of
        [] -> State;
        Silent -> all_left(supervisorring_tickets:revoke(Silent), State)
    end.

grace(Verb, #gate{crowded_until = Until}) ->
    case element(1, Verb) =:= pause andalso supervisorring_deadline:left(Until) > 0 of
        true -> ?SHORT_GRACE_MS;
        false -> ?DEFERRED_GRACE_MS
    end.

note_crowd(#gate{paused = Paused} = State) ->
    case map_size(Paused) >= ?CROWD of
        true -> State#gate{crowded_until = supervisorring_deadline:from_timeout(?SWEEP_MS)};
        false -> State
    end.

is_server(Sup, Pid) ->
    case supervisorring_children:by_pid(Pid) of
        #child{kind = proxy} -> supervisorring_on_demand:is(Sup, 0);
        #child{spec = #{start := {supervisorring_server, _, _}}} -> true;
        #child{spec = {_, {supervisorring_server, _, _}, _, _, _, _}} -> true;
        _ -> false
    end.

check_drained(Key, #pause{open = Open} = Pause, State) when map_size(Open) =:= 0 ->
    drained(Key, Pause, State);
check_drained(Key, Pause, State) -> set_pause(Key, Pause, State).

drained(Key, #pause{draining = {Command, Verb, Timer}} = Pause, State) ->
    _ = erlang:cancel_timer(Timer, [{async, true}, {info, false}]),
    Drained = Pause#pause{open = #{}, draining = none},
    case Verb of
        {passivate, Pid, _Ms} ->
            _ = erlang:monitor(process, Pid, [{tag, {passivated, Key}}]),
            gen_server:cast(Pid, '$passivate'),
            set_pause(Key, Drained, State);
        {pause, _Pid, _Suspend = true, Ms} ->
            Guarded = guarded(Key, Drained),
            supervisorring_transfer:suspend(Guarded#pause.guard, Command, Ms),
            set_pause(Key, Guarded, State);
        {pause, Pid, _Suspend = false, _Ms} ->
            report(Key, Command, {paused, Pid}),
            set_pause(Key, Drained, State)
    end.

guarded(Key, #pause{guard = none, pid = Pid} = Pause) ->
    Pause#pause{guard = supervisorring_transfer:start(Key, Pid)};
guarded(_Key, Pause) -> Pause.

resume(Key, #gate{paused = Paused} = State) ->
    case Paused of
        #{Key := #pause{guard = Guard}} when is_pid(Guard) -> supervisorring_transfer:resume(Guard);
        _ -> ok
    end,
    deliver(Key, State#gate{paused = maps:remove(Key, Paused)}).

%% No later request may overtake the casts.
send_on(Key, Command, Successor, ByPid, #gate{paused = Paused, waiting = Waiting} = State) ->
    {Casts, Callers, Rest} = supervisorring_waiting:take(Key, Waiting),
    Where = case ByPid of true -> {pid, Successor}; false -> {at, node(Successor)} end,
    [supervisorring_remote:cast(Successor, supervisorring_meta:bare_cast(Cast)) || Cast <- Casts],
    Release = fun() ->
        [supervisorring_remote:reply(Caller, Where) || Caller <- Callers],
        report(Key, Command, retired)
    end,
    case Casts of
        [] -> Release();
        _ -> supervisorring_remote:after_sent(node(Successor), Release)
    end,
    set_waiting(Key, Rest, State#gate{paused = maps:remove(Key, Paused)}).

report(Key, Command, Result) -> supervisorring_inputs:handoff_done(Key, Command, Result).

%% Where requests go

way(Key, #gate{paused = Paused, waiting = Waiting}) ->
    case is_map_key(Key, Paused) orelse not supervisorring_waiting:is_empty(Key, Waiting) of
        true ->
            case supervisorring_waiting:has_room(Key, Waiting) of true -> hold; false -> full end;
        false ->
            case supervisorring_tickets:running(Key) of undefined -> none; Pid -> {go, Pid} end
    end.

%% A C++ client, which is a hidden node, does not stay behind its held casts. So these are held only
%% in a handoff, which delivers them before the child takes other requests. Otherwise it retries.
way_for(Node, Key, #gate{paused = Paused} = State) ->
    case {way_of_cast(Key, State), Paused} of
        {hold, #{Key := #pause{is_handoff = true}}} -> hold;
        {hold, _} ->
            case lists:member(Node, nodes(hidden) -- supervisorring_ring:up()) of
                true -> none;
                false -> hold
            end;
        {Way, _} -> Way
    end.

%% While a pause drains, a node that has borrowed the child may still call it directly. Such a call
%% would overtake a cast of the same caller that was held.
way_of_cast(Key, #gate{paused = Paused} = State) ->
    case Paused of
        #{Key := #pause{pid = Pid, draining = {_, _, _}, was_reachable = true}} ->
            case supervisorring_tickets:running(Key) of
                Pid -> {go, Pid};
                _ -> way(Key, State)
            end;
        #{} ->
            way(Key, State)
    end.

set_pause(Key, Pause, #gate{paused = Paused} = State) ->
    State#gate{paused = Paused#{Key => Pause}}.

%% While something waits for a child, its start is reported to the gate.
set_waiting(Key, Waiting, State) ->
    case supervisorring_waiting:is_empty(Key, Waiting) of
        true -> supervisorring_tickets:reopen(Key);
        false -> supervisorring_tickets:shut(Key)
    end,
    State#gate{waiting = Waiting}.

hold_cast(Request, Key, #gate{waiting = Waiting} = State) ->
    set_waiting(Key, supervisorring_waiting:cast(Request, Key, Waiting), State).

deliver(Key, #gate{paused = Paused} = State) when is_map_key(Key, Paused) -> State;
deliver(Key, #gate{waiting = Waiting} = State) ->
    set_waiting(Key, supervisorring_waiting:deliver(Key, Waiting), State).

%% The callers of the borrower's node then need not come here.
lend({go, Pid}, Key, Borrower, #gate{watched = Watched} = State) when is_pid(Borrower) ->
    Others = [{Other, There} || not supervisorring_on_demand:is(element(1, Key), 0),
                                Other <- supervisorring_children:some_after(Key, ?LENT_ALONG),
                                tuple_size(Other) =:= 2,
                                not supervisorring_tickets:is_lent(Other, Borrower),
                                {go, There} <- [way(Other, State)]],
    State#gate{watched = supervisorring_tickets:lend([{Key, Pid} | Others], Borrower, Watched)};
lend(_Way, _Key, _Borrower, State) -> State.

all_left(Tickets, State) ->
    lists:foldl(fun({Key, Ticket}, Acc) -> left(Key, Ticket, Acc) end, State, Tickets).

%% A call to the child is over, or its caller waits no longer.
left(Key, Ticket, #gate{paused = Paused, watched = Watched, waiting = Waiting} = Before) ->
    supervisorring_tickets:remove(Key, Ticket),
    State = Before#gate{watched = supervisorring_tickets:unwatch(Ticket, Watched)},
    case Paused of
        #{Key := #pause{open = #{Ticket := _} = Open} = Pause} ->
            check_drained(Key, Pause#pause{open = maps:remove(Ticket, Open)}, State);
        _ ->
            case supervisorring_waiting:is_empty(Key, Waiting) of
                true -> State;
                false -> set_waiting(Key, supervisorring_waiting:drop(Key, Ticket, Waiting), State)
            end
    end.

caller_gone(Monitor, #gate{watched = Watched, waiting = Waiting} = State) ->
    case supervisorring_tickets:caller_gone(Monitor, Watched) of
        {Key, Ticket} -> left(Key, Ticket, State);
        none ->
            case supervisorring_waiting:caller_gone(Monitor, Waiting) of
                {Key, Rest} -> set_waiting(Key, Rest, State);
                none -> State
            end
    end.

%% Casts that wait for a child that does not run here

sweep_waiting(#gate{paused = Paused, waiting = Waiting} = State) ->
    lists:foldl(fun(Key, Acc) -> sweep_casts(Key, deliver(Key, Acc)) end, State,
                [Key || Key <- supervisorring_waiting:children(Waiting),
                        not is_map_key(Key, Paused)]).

%% Only casts are left by deliver/2.
sweep_casts({Sup, Id} = Key, #gate{waiting = Waiting, telling = Telling} = State) ->
    InTime = supervisorring_waiting:drop_late(Key, Waiting),
    AreWaiting = not supervisorring_waiting:is_empty(Key, InTime),
    AreWaiting andalso supervisorring_on_demand:is(Sup, 0) andalso
        spawn(fun() ->
            try supervisorring_on_demand:activate(Sup, Id, ?SWEEP_MS) catch _:_NextSweep -> ok end
        end),
    case AreWaiting andalso not is_map_key(Key, Telling) andalso is_elsewhere(Sup, Id) of
        true ->
            {Casts, [], Rest} = supervisorring_waiting:take(Key, InTime),
            Options = [{monitor, [{tag, {told, Key}}]}],
            {Pid, _} = spawn_opt(supervisorring_call, pass_on, [Key, Casts], Options),
            set_waiting(Key, Rest, State#gate{telling = Telling#{Key => Pid}});
        false -> set_waiting(Key, InTime, State)
    end.

is_elsewhere(Sup, Id) ->
    case supervisorring_ring:owner(Sup, Id) of
        undecided -> not is_up();
        Owner -> Owner =/= node()
    end.

%% One that has left the ring may end at any time: nothing waits there.
is_up() -> lists:member(node(), supervisorring_ring:up()).
