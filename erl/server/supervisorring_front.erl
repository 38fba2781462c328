%% The *front* of a server on demand, which is the process that has the child's pid. It has the
%% queue and the ledger, and runs no code of the user. supervisorring_handler does that.
%% cnode/worker/server/server_front.h is the same for a C++ server, and has the state machine.
%%
%% These are its further parts:
%%
%%   supervisorring_write        the open write
%%   supervisorring_load         the load reports
%%   supervisorring_idleness     when to passivate the server, or to erase its record
%%   supervisorring_hibernation  when the front and the handler hibernate
%%   supervisorring_host         the store, the supervisor and the timers' clock
%%
%% Its state is `phase' and `closing'. These pairs are legal:
%%
%%   phase         closing = none                   any other closing
%%   idle          It waits, with an empty queue.   It waits for the last write, and then closes.
%%   activating    A new handler starts.            The same, and only the queue is served next.
%%   deleting      The same, and nothing is saved.  The same.
%%   {request, ..} A call or a cast runs.           The same.
%%   {other, ..}   Any other callback runs.         The same.
%%   {stopping, _} It waits for the last write, and then restarts the handler, in either case.
%%
%% Two more fields qualify any of these. `ending' is set from the handler's last event until its
%% exit, and selects the clause of crashed/2. `handoff' goes from `none' to `waits' to `pauses_by'
%% and back, and only serve/3 acts on it.
-module(supervisorring_front).

-include("../supervisorring.hrl").
-include("supervisorring_requests.hrl").

-export([start_link/4, cast/3, init/5, loop/1]).
-export([system_continue/3, system_terminate/4, system_get_state/1, system_replace_state/2,
         system_code_change/4, format_status/2]).

-type from() :: {pid(), Tag :: term()}.
-type microseconds() :: integer().

-record(call, {from :: from(), request :: term(), deadline = none :: none | integer()}).

%% An `own' message was sent to that handler, and is void once it has died.
-type item() :: #call{} | {cast, Request :: term(), Callers :: [pid()]} | {info, term()}
              | {own, Handler :: pid(), Number :: non_neg_integer()}.
-type closing() :: passivate | {system, from(), term()} | {stop | abort, Reason :: term()}.
-type phase() :: idle | activating | deleting | {stopping, Reason :: term()}
               | {request | other, from() | none, Began :: microseconds()}.

-record(server, {module :: module(),
                 child :: supervisorring:child_name(),
                 parent :: pid(),
                 host :: supervisorring_host:host(),
                 debug = [] :: [sys:dbg_opt()],
                 handler :: pid(),
                 handler_since = now_us() :: microseconds(),
                 phase = activating :: phase(),
                 %% These tell what to do and to log if the handler ends.
                 item = none :: none | item(),
                 job = {other, activation} :: supervisorring_handler:job() | {other, term()},
                 callers :: [term()], % for whom the job runs
                 meta :: supervisorring_meta:meta(), % of the job
                 ending = none :: none | supervisorring_handler:ending(),
                 metadata = #{} :: logger:metadata(),
                 effects = supervisorring_effects:new() :: supervisorring_effects:effects(),
                 %% It is empty whenever an idle server waits for a message.
                 queue = queue:new() :: queue:queue(item()),
                 ledger :: supervisorring_ledger:ledger(),
                 write = supervisorring_write:new() :: supervisorring_write:write(),
                 %% Deferred replies come to this alias. They are held while a callback runs.
                 alias :: reference(),
                 held = [] :: [{from(), Reply :: term()}],
                 %% No request is taken until the queue is empty and saved, and this is done.
                 closing = none :: none | closing(),
                 was_replaced = false :: boolean(), % by sys:replace_state/2, in a handoff
                 %% A handoff waits for the deferred replies, or is about to pause the server.
                 handoff = none :: none | {waits, from()} | {pauses_by, microseconds()},
                 idle_crashes = 0 :: non_neg_integer(),
                 handler_us = 0 :: microseconds(),
                 idleness :: supervisorring_idleness:idleness(),
                 load = supervisorring_load:new() :: supervisorring_load:load()}).
-type server() :: #server{}.

-define(HANDLER, supervisorring_handler).
-define(LOG, supervisorring_server_log).
-define(REMINDER, supervisorring_reminder).
%% cnode/worker/server/server_protocol.h gives the reasons for these.
-define(TRUSTED_LATENESS_MS, 1000).
-define(TIME_TO_PAUSE_US, 250000).
-define(MAX_IDLE_CRASHES, 3).
%% A saving call fits into this, so it takes one garbage collection after a hibernation, not three.
-define(CALL_HEAP_WORDS, 1598).
%% ServerLedger::kErasuresWait is the same.
-define(ERASURES_WAIT_MS, 500).

-spec start_link(module(), PassivateAfter :: timeout(), supervisorring_host:host(),
                 supervisorring_handler:cause()) -> {ok, pid()} | {error, term()}.
start_link(Module, PassivateAfter, Host, Cause) ->
    proc_lib:start_link(?MODULE, init, [self(), Module, PassivateAfter, Host, Cause]).

%% Sends a cast that brings its callers along. Only a server on this node understands it.
-spec cast(pid(), Request :: term(), Callers :: [pid()]) -> ok.
cast(Pid, Request, Callers) -> gen_server:cast(Pid, {?MODULE, Request, Callers}).

-spec init(Parent :: pid(), module(), timeout(), supervisorring_host:host(),
           supervisorring_handler:cause()) -> no_return().
init(Parent, Module, PassivateAfter, Host, {Callers, Meta} = Cause) ->
    %% A handoff recognizes a server by this, and tools show the behaviour that users know.
    put('$initial_call', {supervisorring_server, init, 1}),
    Began = now_us(),
    {Start, Ledger} = restore(Module, Host),

    process_flag(trap_exit, true),
    _ = process_flag(min_heap_size, ?CALL_HEAP_WORDS),
    Child = supervisorring_host:child(Host),
    Handler = ?HANDLER:start_link(Module, Host, Start, Cause),
    Idleness = supervisorring_idleness:new(Module, PassivateAfter),
    Server = await_activation(#server{module = Module, child = Child, parent = Parent, host = Host,
                                      handler = Handler, ledger = Ledger, alias = alias(),
                                      idleness = Idleness, callers = Callers, meta = Meta}),

    proc_lib:init_ack({ok, self()}),
    supervisorring_emitter:server(activation, #{duration_us => now_us() - Began}, Child),
    Active = Server#server{idleness = supervisorring_idleness:start(Ledger, Idleness)},
    advance(note_fullness(Active)).

restore(Module, Host) ->
    case supervisorring_host:restore(Module, Host) of
        {ok, Stored} ->
            case supervisorring_ledger:load(Stored) of
                unknown_format -> exit({bad_state, unknown_format});
                Loaded -> Loaded
            end;
        %% An outage of the store fails the start without a crash report.
        {error, _} = Outage ->
            proc_lib:init_ack(Outage),
            exit(normal)
    end.

await_activation(#server{phase = activating, handler = Handler} = Server) ->
    receive
        %% It fails the start as an outage in restore/2 does.
        {?HANDLER, Handler, {store_failed, _Alias, Why}} ->
            proc_lib:init_ack({error, Why}),
            abort(normal, Server);
        {?HANDLER, Handler, Event} -> await_activation(event(Event, Server));
        {'EXIT', Handler, Reason} ->
            flush_load(note_crash(Reason, Server)),
            proc_lib:init_ack({error, Reason}),
            exit_with(normal, Server);
        {'EXIT', _, Reason} when Reason =/= normal -> abort(Reason, Server)
    after supervisorring_load:interval_ms() ->
        Report = #{running_ms => running_ms(Server)},
        supervisorring_host:notify(server_load, Report, Server#server.host),
        await_activation(Server)
    end;
await_activation(Server) ->
    Server.

%% The loop

-spec loop(server()) -> no_return().
loop(#server{phase = Phase, write = Write, load = Load} = Server) ->
    case {supervisorring_load:is_pending(Load), Phase, supervisorring_write:request(Write)} of
        %% A server with open calls keeps waking for its reports, so it does not hibernate.
        {false, idle, none} -> loop(supervisorring_hibernation:first_wait(), Server);
        %% This timeout notices a long callback, and leaves no timer behind after a short one.
        {false, _, _} when Phase =/= idle -> loop(supervisorring_load:interval_ms(), Server);
        _ -> loop(infinity, Server)
    end.

loop(hibernate, Server) ->
    proc_lib:hibernate(?MODULE, loop, [Server]);
loop(Ms, #server{handler = Handler, closing = Closing, parent = Parent} = Server) ->
    Write = supervisorring_write:request(Server#server.write),
    Next = receive
        {?HANDLER, Handler, Event}
          when Closing =:= none; Event =:= skipped; Event =:= delayed;
               element(1, Event) =/= message ->
            event(Event, note_use(Server));
        {[[alias | Alias] | From], Reply} when Alias =:= Server#server.alias ->
            deferred(From, Reply, Server);
        {Write, _} = Answer when Write =/= none -> written(Answer, Server);
        {'DOWN', Write, _, _, _} = Down -> written(Down, Server);
        {'EXIT', Handler, Reason} -> crashed(Reason, Server);
        {'EXIT', Parent, Reason} -> shut_down(Reason, Server);
        {'$gen_call', From, '$last_use'} -> gen_server:reply(From, last_use(Server)), Server;
        {'$gen_call', From, '$await_replies'} -> Server#server{handoff = {waits, From}};
        {?REMINDER, load} -> report_load(Server);
        Message when Closing =:= none -> take(Message, debug(Message, Server))
    after Ms -> silence
    end,
    case Next of
        silence when Server#server.phase =/= idle -> advance(report_load(Server));
        silence -> loop(supervisorring_hibernation:further_wait(Ms), Server);
        #server{} -> advance(Next)
    end.

advance(Before) ->
    Server = write(prepare_closing(dispatch(release_handoff(Before)))),
    #server{phase = Phase, closing = Closing, ledger = Ledger} = Server,
    case {Phase, supervisorring_ledger:is_settled(Ledger)} of
        {idle, true} when Closing =/= none -> close(Closing, Server#server{closing = none});
        {{stopping, Reason}, true} ->
            {Due, Rest} = take_effects(Server),
            _ = ?HANDLER:stop(Server#server.handler, Reason, Due, Server#server.callers),
            loop(Rest#server{phase = {request, none, now_us()}});
        _ -> loop(Server)
    end.

release_handoff(#server{handoff = {waits, From}, ledger = Ledger} = Server) ->
    case supervisorring_ledger:has_deferred(Ledger) of
        true ->
            Server;
        false ->
            gen_server:reply(From, ok),
            Server#server{handoff = {pauses_by, now_us() + ?TIME_TO_PAUSE_US}}
    end;
release_handoff(Server) ->
    Server.

%% A delivered message that stayed in the store would activate the server again.
prepare_closing(#server{closing = none} = Server) -> Server;
prepare_closing(Server) -> reminded({erasures, all}, Server).

debug(_Message, #server{debug = []} = Server) ->
    Server;
debug(Message, #server{debug = Debug, child = Child} = Server) ->
    Print = fun(Device, {in, In}, Name) -> io:format(Device, "*DBG* ~tp got ~tp~n", [Name, In]) end,
    Server#server{debug = sys:handle_debug(Debug, Print, Child, {in, Message})}.

take({'$gen_call', {_, _} = From, Request}, #server{ledger = Last} = Server) ->
    Now = wall_ms(),
    Before = case supervisorring_host:has_read_lease(Server#server.host) of
                 true -> Last;
                 false -> supervisorring_ledger:confirm(Last)
             end,
    {_Callers, Call} = supervisorring_envelope:unwrap(Request),
    {Verdict, Ledger} = supervisorring_ledger:admit(From, Call, Now, Before),
    Admitted = Server#server{ledger = Ledger},
    case {Verdict, Server#server.phase} of
        {new, idle} ->
            begin_item(#call{from = From, request = Request}, Admitted);
        {new, _} ->
            Deadline = deadline(Call, Now),
            enqueue(#call{from = From, request = Request, deadline = Deadline}, Admitted);
        _ ->
            note_verdict(Verdict, Call, used(now_us(), Admitted))
    end;
take({'$forget', Key}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:forget(Key, Ledger)};
take({'$gen_cast', '$passivate'}, #server{was_replaced = true} = Server) ->
    Ledger = supervisorring_ledger:save_activation(Server#server.ledger),
    Server#server{closing = passivate, ledger = Ledger};
take({'$gen_cast', '$passivate'}, Server) -> Server#server{closing = passivate};
take({'$gen_cast', {?MODULE, Request, Callers}}, Server) ->
    enqueue({cast, Request, Callers}, Server);
take({'$gen_cast', Cast}, #server{child = Child} = Server) ->
    Callers = supervisorring_callers:take_cast(Child, supervisorring_meta:bare_cast(Cast)),
    enqueue({cast, Cast, Callers}, Server);
take({system, _, _} = System, Server) -> Server#server{closing = System};
take({?REMINDER, Reminder}, Server) -> reminded(Reminder, Server);
take({?HANDLER, _Dead, _Event}, Server) -> Server;
take({'EXIT', _, Reason} = Exit, #server{handler = Handler} = Server) ->
    case ?HANDLER:traps_exits(Handler) of
        true -> enqueue({info, Exit}, Server);
        false when Reason =:= normal -> Server;
        false -> abort(Reason, drop_queue(Server))
    end;
take(Message, Server) -> enqueue({info, Message}, Server).

note_verdict(failed_before, #'$request'{key = {key, Key}}, #server{child = Child} = Server) ->
    ?LOG:saved_failure(Server#server.module, Child, Key),
    count(retry, Server);
note_verdict(RetryOrRefusal, _Call, Server) ->
    count(RetryOrRefusal, Server).

reminded({erasures, Write}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:save_erasures(Write, Ledger)};
reminded(IdleOrDeletion, #server{ledger = Ledger, host = Host, idleness = Idleness} = Server) ->
    supervisorring_idleness:reminded(IdleOrDeletion, activity(Server), Ledger, Host, Idleness),
    Server.

%% The queue

deadline(Call, Now) ->
    case supervisorring_envelope:deadline(Call) of
        Given when is_integer(Given), Given > Now - ?TRUSTED_LATENESS_MS -> Given;
        _NoneOrUntrusted -> none
    end.

enqueue(Item, #server{phase = idle, queue = Queue} = Server) ->
    Server#server{queue = queue:in(Item, Queue)};
enqueue(Item, #server{queue = Queue, load = Load} = Server) ->
    Server#server{queue = queue:in(Item, Queue), load = supervisorring_load:report_soon(Load)}.

%% The handler of a server that stops may be dead, so stop/2 sees to the effects.
dispatch(#server{phase = idle, closing = {stop, _}} = Server) ->
    dequeue(Server);
dispatch(#server{phase = idle} = Server) ->
    case take_effects(Server) of
        {[], _} -> dequeue(Server);
        {Due, Rest} -> run(other, none, {effects, Due}, [], none, Rest)
    end;
dispatch(Server) ->
    Server.

dequeue(#server{queue = Queue} = Server) ->
    case queue:out(Queue) of
        {{value, Item}, Rest} -> dispatch(begin_item(Item, Server#server{queue = Rest}));
        {empty, _} -> Server
    end.

take_effects(#server{ledger = Ledger, effects = Effects} = Server) ->
    case supervisorring_effects:take_due(Ledger, Effects) of
        {[], _} -> {[], Server};
        {Due, Rest} -> {Due, Server#server{effects = Rest}}
    end.

begin_item(Item, Server) -> start(Item, Server#server{item = Item}).

start(#call{from = From, request = Request, deadline = Deadline}, Server) ->
    WriteUs = supervisorring_write:mean_us(Server#server.write),
    NeededMs = 2 * (Server#server.handler_us + WriteUs) div 1000,
    {_Blocked, Call} = supervisorring_envelope:unwrap(Request),

    case Deadline =/= none andalso wall_ms() + NeededMs >= Deadline of
        true -> count(refusal, answer(From, late, Server));
        false when ?IS_FOR_MESSAGE_TABLE(Call) ->
            serve_dispatcher(From, Call#'$request'.request, Request, Server);
        false -> serve(From, Request, Server)
    end;
start({cast, Cast, Callers}, Server) ->
    _ = [put(?CASTS_KEY, {Child, Queued - 1}) || {Child, Queued} <- [get(?CASTS_KEY)]],
    {Meta, Request} = supervisorring_meta:unwrap_cast(Cast),
    run(request, none, {cast, Request}, Callers, Meta, Server);
start({info, _} = Job, Server) -> run(other, none, Job, [], none, Server);
start({own, Pid, Number}, #server{handler = Pid} = Server) ->
    run(other, none, {message, Number}, [], none, Server);
start({own, _Dead, _Number}, Server) -> Server.

%% The caller repeats a call that is turned back, and then waits at the gate.
-dialyzer({no_improper_lists, serve/3}).
serve(From, #'$request'{} = Request, #server{handoff = {pauses_by, Us}} = Server) ->
    case now_us() < Us of
        true -> answer(From, late, Server);
        false -> serve(From, Request, Server#server{handoff = none})
    end;
serve({Caller, _} = From, Request, #server{alias = Alias} = Server) ->
    Job = {call, {Caller, [[alias | Alias] | From]}, Request},
    Callers = [Caller | supervisorring_envelope:callers(Request)],
    run(request, From, Job, Callers, supervisorring_envelope:meta(Request), Server).

%% Only a request that runs a handler counts as a use. Its envelope has callers only in a sandbox.
serve_dispatcher(From, Request, Envelope, #server{ledger = Before} = Server) ->
    case supervisorring_ledger:serve_dispatcher(From, Request, timer_ms(Server), Before) of
        {[], Ledger} ->
            supervisorring_idleness:watch_deletion(Ledger),
            Server#server{ledger = Ledger};
        {{erased, Write}, Ledger} ->
            ?REMINDER:set({erasures, Write}, ?ERASURES_WAIT_MS),
            supervisorring_idleness:watch_deletion(Ledger),
            Server#server{ledger = Ledger};
        {Job, Ledger} ->
            Callers = supervisorring_envelope:callers(Envelope) ++
                supervisorring_ledger:callers(Request, Before),
            Meta = supervisorring_envelope:meta(Envelope),
            run(request, From, {saved, Job}, Callers, Meta, Server#server{ledger = Ledger})
    end.

run(Kind, From, Job, Callers, Meta, #server{handler = Handler} = Server) ->
    ?HANDLER:run(Handler, Job, Callers, Meta),
    Now = now_us(),
    Running = Server#server{phase = {Kind, From, Now}, job = Job, callers = Callers, meta = Meta},
    supervisorring_host:note_job(Kind, Server#server.host),
    case Kind of
        request -> used(Now, Running);
        other -> Running
    end.

%% The handler

%% This precedes the reply, or the caller's next server could seem to be less recently used.
note_use(#server{phase = {request, _, _}} = Server) -> used(now_us(), Server);
note_use(Server) -> Server.

event({step, _, Replies, deleted}, #server{phase = {_, From, _}} = Server) ->
    #server{handler = Handler, ledger = Ledger, held = Held} = Server,
    unlink(Handler),
    _ = ?HANDLER:stop(Handler, {shutdown, deleted}, [], Server#server.callers),
    Noted = supervisorring_ledger:step(From, unchanged, Ledger),
    Cleared = supervisorring_ledger:clear_rows(supervisorring_ledger:roll_back(Noted)),
    restart(deleting, initial,
            Server#server{ledger = Cleared,
                          held = [{From, Reply} || Reply <- Replies] ++ Held});
event({step, Step, [Reply], Next}, #server{phase = {_, From, _}, held = []} = Server) ->
    Ledger = supervisorring_ledger:step(From, Step, Reply, ledger_for_step(Server)),
    next(Next, Server#server{ledger = Ledger});
event({step, Step, Replies, Next}, #server{phase = {_, From, _}, held = Held} = Server) ->
    Ledger = supervisorring_ledger:step(From, Step, ledger_for_step(Server)),
    next(Next, release([{From, Reply} || Reply <- Replies] ++ Held, Ledger, Server));
event({activated, How, Snapshot, Next}, #server{phase = Phase, held = Held} = Server) ->
    Change = case Phase of
                 deleting -> supervisorring_idleness:await_erasure(), deleted;
                 activating -> How
             end,
    Ledger = supervisorring_ledger:activated(Change, Snapshot, Server#server.ledger),
    Active = release(Held, Ledger, Server#server{phase = {other, none, now_us()}}),
    next(Next, case Change of
                   deleted -> fail_deferred({shutdown, deleted}, Active);
                   _ -> Active
               end);
event({post, Alias, Post}, #server{ledger = Before} = Server) ->
    {Result, Ledger} = supervisorring_ledger:post(Post, timer_ms(Server), Before),
    Alias ! {Alias, Result},
    Server#server{ledger = Ledger};
event({view_rows, Alias, Query}, #server{ledger = Ledger} = Server) ->
    Alias ! {Alias, supervisorring_ledger:view_rows(Query, Ledger)},
    Server;
event({store_failed, _Alias, Why}, Server) ->
    abort({shutdown, {not_saved, Why}}, drop_queue(Server));
event({activation_posts, Posts}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:hold(Posts, timer_ms(Server), Ledger)};
event({inner_call, Expires}, #server{phase = {_, From, _}, ledger = Ledger} = Server) ->
    Timed = note_duration(1000 * running_ms(Server), Server),
    Timed#server{ledger = supervisorring_ledger:inner_call(From, Expires, Ledger)};
event({inner_reply, Receipt}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:inner_reply(Receipt, Ledger)};
event({effects, More}, #server{effects = Effects} = Server) ->
    Server#server{effects = supervisorring_effects:stage(More, Effects)};
event({ending, Ending}, Server) -> Server#server{ending = Ending};
event({metadata, Metadata}, Server) -> Server#server{metadata = Metadata};
event({count, What}, Server) -> count(What, Server);
event({message, Number}, Server) -> enqueue({own, Server#server.handler, Number}, Server);
event(skipped, #server{held = Held, ledger = Ledger} = Server) ->
    next(idle, release(Held, Ledger, Server));
event(delayed, #server{item = #call{request = Request, deadline = Known} = Item} = Server) ->
    {_Callers, Call} = supervisorring_envelope:unwrap(Request),
    Deadline = case Known of none -> deadline(Call, wall_ms() - running_ms(Server)); _ -> Known end,
    Queue = queue:in_r(Item#call{deadline = Deadline}, Server#server.queue),

    %% The wait for the module must not count as the time that a handler takes.
    event(skipped, Server#server{phase = {other, none, now_us()}, queue = Queue});
event({timed_out, Message}, #server{phase = idle} = Server) -> enqueue({info, Message}, Server);
event({timed_out, _Message}, Server) -> Server.

%% Any other step than a request's would bring back a server that has deleted itself.
ledger_for_step(#server{phase = {request, _, _}, ledger = Ledger}) ->
    supervisorring_ledger:save_held(Ledger);
ledger_for_step(#server{ledger = Ledger}) ->
    Ledger.

next(Next, #server{ledger = Ledger, effects = Effects, host = Host} = Server) ->
    supervisorring_host:count_step(Host),
    proceed(Next, Server#server{effects = supervisorring_effects:commit(Ledger, Effects),
                                item = none, job = {other, []}}).

proceed(continue, Server) ->
    Server;
proceed(idle, #server{phase = {request, _, Began}, handler_us = Mean, load = Load} = Server) ->
    Took = supervisorring_idleness:used_at(Server#server.idleness) - Began,
    Served = supervisorring_load:note_served(Load),
    Server#server{phase = idle, callers = [], meta = none, idle_crashes = 0,
                  handler_us = Mean + (Took - Mean) div 4,
                  load = supervisorring_load:note_duration(Took, Served)};
proceed(idle, #server{phase = {other, _, Began}} = Server) ->
    note_duration(now_us() - Began, Server#server{phase = idle, callers = [], meta = none});
proceed(idle, Server) ->
    Server#server{phase = idle, callers = [], meta = none};
proceed({stop, Reason}, #server{phase = {Kind, _, _}} = Server) ->
    Failed = fail_deferred(Reason, fail_current(Reason, Server)),
    case Kind =:= request andalso ?LOG:is_abnormal(Reason) of
        true -> Failed#server{phase = {stopping, Reason}};
        false -> stop_when_saved(Reason, Failed)
    end.

deferred(From, Reply, #server{phase = idle} = Server) -> answer(From, {ok, Reply}, Server);
deferred(From, Reply, Server) -> Server#server{held = [{From, Reply} | Server#server.held]}.

release(Replies, Ledger, Server) ->
    Answer = fun({From, Reply}, Acc) -> supervisorring_ledger:answer(From, {ok, Reply}, Acc) end,
    Server#server{held = [], ledger = lists:foldr(Answer, Ledger, Replies)}.

answer(From, Result, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:answer(From, Result, Ledger)}.

%% A reply that is held may show a state that is lost now.
fail_current(Reason, #server{phase = Phase, held = Held, ledger = Ledger} = Server) ->
    Callers = lists:usort([From || {_, From, _} <- [Phase]] ++ [From || {From, _} <- Held]),
    lists:foldl(fun(From, Acc) -> answer(From, {failed, Reason}, Acc) end,
                Server#server{held = [], ledger = supervisorring_ledger:roll_back(Ledger)},
                [From || From <- Callers, supervisorring_ledger:is_open(From, Ledger)]).

%% What would have answered them has ended with the handler.
fail_deferred(Reason, #server{child = Child, ledger = Ledger} = Server) ->
    Callers = supervisorring_ledger:deferred(Ledger),
    ?LOG:stranded_calls(Child, length(Callers)),
    lists:foldl(fun(From, Acc) -> answer(From, {failed, Reason}, Acc) end, Server, Callers).

crashed(Reason, #server{ending = outdated, item = Item, queue = Queue} = Server) ->
    Ledger = supervisorring_ledger:roll_back(Server#server.ledger),
    Again = release(Server#server.held, Ledger, Server#server{queue = queue:in_r(Item, Queue)}),
    restart(activating, supervisorring_ledger:snapshot(Ledger), fail_deferred(Reason, Again));
%% It is not restarted, so that the next activation can look for a member that loads the state.
crashed(Reason, #server{ending = refused, child = Child} = Server) ->
    ?LOG:refused_state(Child, Reason),
    stop_when_saved({shutdown, Reason}, Server);
crashed(Reason, #server{phase = Phase, idle_crashes = Before, effects = Effects} = Server) ->
    Crashes = case Phase of {request, _, _} -> 0; _ -> Before + 1 end,
    Committed = supervisorring_effects:stage(void, Effects),
    Timed = note_duration(1000 * running_ms(Server), Server),
    Noted = note_crash(Reason, Timed#server{idle_crashes = Crashes, effects = Committed}),
    Load = supervisorring_load:note_reason(Reason, Noted#server.load),
    Failed = fail_deferred(Reason, fail_current(Reason, Noted#server{load = Load})),
    if
        Phase =:= deleting -> exit_with(Reason, Server);
        Phase =:= activating; Crashes > ?MAX_IDLE_CRASHES -> give_up(Reason, Failed);
        true -> restart(activating, supervisorring_ledger:snapshot(Failed#server.ledger), Failed)
    end.

%% Restarts would not bring a missing module back, and their backoff would outlast its return. After
%% a shutdown, the next request activates the server.
give_up(Reason, Server) ->
    case supervisorring_code:is_missing(Reason) of
        true -> stop_when_saved({shutdown, Reason}, Server);
        false -> stop_when_saved(Reason, Server)
    end.

note_crash(_Reason, #server{ending = refused} = Server) ->
    Server;
note_crash(_Reason, #server{ending = failed} = Server) ->
    count(crash, Server);
note_crash(Reason, #server{module = Module, child = Child, job = Job} = Server) ->
    ?LOG:crash_by_signal(Module, Child, Job, Reason, Server#server.metadata),
    count(crash, Server).

%% The new handler is activated for the request that has ended the last one.
restart(Phase, Start, #server{module = Module, host = Host} = Server) ->
    Cause = {Server#server.callers, Server#server.meta},
    Server#server{phase = Phase, job = {other, activation}, ending = none, metadata = #{},
                  handler_since = now_us(),
                  handler = ?HANDLER:restart_link(Module, Host, Start, Cause)}.

%% Writes

%% The entry of a request that deletes the server must not be saved before its effect.
write(#server{phase = deleting} = Server) ->
    Server;
write(#server{ledger = Before, host = Host, write = Write} = Server) ->
    case supervisorring_ledger:take_write(fun wall_ms/0, Before) of
        none ->
            Server;
        {Record, Edits, Ledger} ->
            _ = supervisorring_ledger:is_blank(Ledger) andalso
                supervisorring_idleness:await_erasure(),
            Server#server{ledger = keep_rows_of_candidate(Edits, Ledger, Host),
                          write = supervisorring_write:start(Record, Edits, Ledger, Host, Write)}
    end.

%% The store answers a candidate at once, and writes only when that has become the holder.
keep_rows_of_candidate({[], []}, Ledger, _Host) ->
    Ledger;
keep_rows_of_candidate(_Edits, Ledger, Host) ->
    case supervisorring_host:is_candidate(Host) of
        true -> supervisorring_ledger:keep_written_rows(Ledger);
        false -> Ledger
    end.

written(Answer, #server{ledger = Before, host = Host, phase = Phase} = Server) ->
    case supervisorring_write:answered(Answer, Before, Host, Server#server.write) of
        {saved, Ledger, Write} -> note_fullness(Server#server{ledger = Ledger, write = Write});
        {open, Ledger, Write} -> Server#server{ledger = Ledger, write = Write};
        NotSaved when Phase =:= idle -> stop({shutdown, NotSaved}, drop_queue(Server));
        NotSaved -> abort({shutdown, NotSaved}, drop_queue(Server))
    end.

%% What the supervisor is told

used(Us, #server{idleness = Idleness} = Server) ->
    Server#server{idleness = supervisorring_idleness:used(Us, Idleness)}.

last_use(#server{ledger = Ledger, idleness = Idleness} = Server) ->
    supervisorring_idleness:last_use(activity(Server), Ledger, Idleness).

activity(#server{phase = idle, handler = Handler}) -> {idle, Handler};
activity(#server{}) -> running.

report_load(#server{phase = Phase, host = Host, load = Load} = Server) ->
    Ledger = supervisorring_ledger:sweep(wall_ms(), Server#server.ledger),
    Levels = #{open_calls => supervisorring_ledger:open_calls(Ledger), queued => queued(Server),
               running_ms => running_ms(Server),
               unawaited => case keeps_caller_waiting(Server) of true -> 0; false -> 1 end},
    Activity = case Phase of idle -> idle; _ -> running end,
    Server#server{ledger = Ledger, load = supervisorring_load:report(Levels, Activity, Host, Load)}.

%% While the server is closing, as for sys:get_state/1, requests wait in its mailbox.
queued(#server{closing = none, queue = Queue}) -> queue:len(Queue);
queued(#server{queue = Queue}) ->
    queue:len(Queue) + element(2, process_info(self(), message_queue_len)).

keeps_caller_waiting(#server{item = Item, queue = Queue} = Server) ->
    is_users_call(Item) orelse queue:any(fun is_users_call/1, Queue) orelse
        queued(Server) > queue:len(Queue).

is_users_call(#call{request = Request}) when ?IS_FOR_MESSAGE_TABLE(Request) -> false;
is_users_call(#call{}) -> true;
is_users_call(_Item) -> false.

running_ms(#server{phase = idle}) -> 0;
running_ms(#server{phase = {_, _, Began}}) -> (now_us() - Began) div 1000;
running_ms(#server{phase = {stopping, _}}) -> 0;
running_ms(#server{handler_since = Since}) -> (now_us() - Since) div 1000.

note_duration(Us, #server{load = Load} = Server) ->
    Server#server{load = supervisorring_load:note_duration(Us, Load)}.

note_fullness(#server{ledger = Ledger, load = Load} = Server) ->
    Fullness = supervisorring_ledger:fullness(Ledger),
    Server#server{load = supervisorring_load:note_fullness(Fullness, Load)}.

count(What, #server{child = Child, load = Load} = Server) ->
    Server#server{load = supervisorring_load:count(What, Child, Load)}.

flush_load(#server{host = Host, load = Load}) -> supervisorring_load:flush(Host, Load).

%% Ending, and system messages

%% As in a gen_server, terminate/2 runs only if exits are trapped. Effects run in any case.
shut_down(Reason, #server{handler = Handler, effects = Effects, job = Job} = Server) ->
    HasEffects = is_process_alive(Handler) andalso
        (element(1, Job) =:= effects orelse supervisorring_effects:count(Effects) > 0),
    case ?HANDLER:traps_exits(Handler) of
        true ->
            put(?CASTS_KEY, {Server#server.child, queued_casts(Server)}),
            Server#server{closing = {stop, Reason}};
        false when HasEffects -> drop_queue(Server#server{closing = {abort, Reason}});
        false -> abort(Reason, drop_queue(write(reminded({erasures, all}, Server))))
    end.

stop_when_saved(Reason, Server) ->
    drop_queue(Server#server{phase = idle, closing = {stop, Reason}}).

%% The callers of the queued calls repeat them.
drop_queue(#server{child = Child} = Server) ->
    erase(?CASTS_KEY),
    supervisorring_casts:dropped(Child, queued_casts(Server) + supervisorring_casts:flush()),
    Server#server{queue = queue:new()}.

queued_casts(#server{queue = Queue}) -> length([Cast || {cast, Cast, _} <- queue:to_list(Queue)]).

-spec close(closing(), server()) -> no_return().
close({system, From, Request}, #server{parent = Parent, debug = Debug} = Server) ->
    %% The guard of a handoff reads this, since a suspended server answers no call.
    Ledger = supervisorring_ledger:sweep(wall_ms(), Server#server.ledger),
    put(?OWES_KEY, supervisorring_ledger:has_deferred(Ledger)),
    sys:handle_system_msg(Request, From, Parent, ?MODULE, Debug, Server);
close(passivate, #server{ledger = Ledger, host = Host} = Server) ->
    stop({shutdown, supervisorring_idleness:prepare_passivation(Ledger, Host)}, Server);
close({abort, Reason}, Server) ->
    abort(Reason, drop_queue(Server));
close({stop, Reason}, Server) ->
    stop(Reason, drop_queue(Server)).

-spec stop(Reason :: term(), server()) -> no_return().
stop(Reason, #server{handler = Handler, child = Child} = Server) ->
    {Due, Rest} = take_effects(Server),
    case ?HANDLER:stop(Handler, Reason, Due, Server#server.callers) of
        noproc -> report_end(Server);
        Exit ->
            report_end(case ?LOG:is_abnormal(Exit) of true -> count(crash, Rest); false -> Rest end)
    end,
    Reason =:= {shutdown, passivated} andalso
        supervisorring_emitter:server(passivation, #{count => 1}, Child),
    exit_with(Reason, Server).

%% Ends without terminate/2. The handler's names are free before a successor can start.
-spec abort(Reason :: term(), server()) -> no_return().
abort(Reason, #server{handler = Handler, child = Child} = Server) ->
    supervisorring_tasks:log_loss(Handler, Child),
    report_end(Server),
    Monitor = monitor(process, Handler),
    [exit(Handler, Signal) || Signal <- [Reason, kill]],
    receive {'DOWN', Monitor, _, _, _} -> exit_with(Reason, Server) end.

%% OTP 25 never frees an alias that is active when its process ends.
-spec exit_with(Reason :: term(), server()) -> no_return().
exit_with(Reason, #server{alias = Alias}) ->
    _ = unalias(Alias),
    exit(Reason).

report_end(#server{child = Child, effects = Effects} = Server) ->
    ?LOG:lost_effects(Child, supervisorring_effects:count(Effects)),
    flush_load(Server).

-spec system_continue(pid(), [sys:dbg_opt()], server()) -> no_return().
system_continue(_Parent, Debug, Server) -> advance(Server#server{debug = Debug}).

-spec system_terminate(Reason :: term(), pid(), [sys:dbg_opt()], server()) -> no_return().
system_terminate(Reason, _Parent, _Debug, #server{handler = Handler} = Server) ->
    Reason =/= shutdown orelse ?HANDLER:traps_exits(Handler) orelse abort(Reason, Server),
    stop(Reason, Server).

-spec system_get_state(server()) -> {ok, State :: term()}.
system_get_state(#server{handler = Handler}) -> {ok, element(1, ?HANDLER:ask(Handler, get_state))}.

-spec system_replace_state(fun((term()) -> term()), server()) -> {ok, State :: term(), server()}.
system_replace_state(Fun, #server{handler = Handler} = Server) ->
    {State, Step} = ?HANDLER:ask(Handler, {replace_state, Fun}),
    {ok, State, save_now(Step, Server)}.

-spec system_code_change(server(), module(), term(), term()) -> {ok, server()}.
system_code_change(#server{handler = Handler} = Server, _Module, OldVersion, Extra) ->
    {_, Step} = ?HANDLER:ask(Handler, {code_change, OldVersion, Extra}),
    {ok, save_now(Step, Server)}.

-spec format_status(normal, [term()]) -> [term()].
format_status(normal, [_Dictionary, Status, Parent, Debug, #server{child = Child} = Server]) ->
    [{header, lists:flatten(io_lib:format("Status for server ~0tp", [Child]))},
     {data, [{"Status", Status}, {"Parent", Parent}, {"Logged events", sys:get_log(Debug)}]}
     | element(1, ?HANDLER:ask(Server#server.handler, get_status))].

%% The loop does not run while the server is suspended. A candidate of a handoff cannot write yet.
save_now(unchanged, Server) ->
    Server;
save_now(Snapshot, #server{host = Host, ledger = Ledger} = Server) ->
    case supervisorring_host:is_candidate(Host) of
        true ->
            Server#server{ledger = supervisorring_ledger:activated(changed, Snapshot, Ledger),
                          was_replaced = true};
        false ->
            Changed = supervisorring_ledger:step(none, Snapshot, Ledger),
            await_write(write(Server#server{ledger = Changed}))
    end.

%% A failed write has to end the server by a signal, since `sys' catches an exit.
await_write(Server) ->
    Write = supervisorring_write:request(Server#server.write),
    try
        receive
            {Write, _} = Answer -> written(Answer, Server);
            {'DOWN', Write, _, _, _} = Down -> written(Down, Server)
        end
    of
        Next ->
            case supervisorring_write:request(Next#server.write) of
                none -> Next;
                _Repeated -> await_write(Next)
            end
    catch
        exit:Reason -> process_flag(trap_exit, false), exit(self(), Reason), exit(Reason)
    end.

timer_ms(#server{host = Host}) -> supervisorring_host:timer_ms(Host).

now_us() -> erlang:monotonic_time(microsecond).

wall_ms() -> supervisorring_time:now_ms().
