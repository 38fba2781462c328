%% @doc The behaviour of a child on demand: a server that the first call activates, whose state is
%% saved before each reply, and that is passivated when it is idle.
%%
%% Name the module as `on_demand' of a supervisor, and use `supervisorring:call/3,4' and `cast/3'.
%% In Elixir, `use Supervisorring.Server'. The callbacks return what those of a `gen_server' do.
-module(supervisorring_server).

%% This process is the front of docs/internals/servers.md: it has the queue and the ledger, and runs
%% no code of the user. supervisorring_handler does that.

-include("../supervisorring.hrl").

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1, after_save/1]).
-export([start_link/3, start_in_test/3, init/1, loop/1]).
-export([system_continue/3, system_terminate/4, system_get_state/1, system_replace_state/2,
         system_code_change/4, format_status/2]).

-export_type([id/0, action/0, started/0, noreply/0]).

-type id() :: supervisorring:id().
%% The id of a server, which is unique in its supervisor.

-type action() :: timeout() | hibernate | {continue, term()}.
%% What the server does after a callback, as in a `gen_server'.

-type started() :: {ok, State :: term()} | {ok, State :: term(), action()}
                 | {stop, Reason :: term()}.
%% The result of `init/1' and `activate/2'.

-type noreply() :: {noreply, State :: term()} | {noreply, State :: term(), action()}
                 | {stop, Reason :: term(), State :: term()}.
%% The result of a callback that does not reply.

-callback init(id()) -> started().
%% Returns the state of a server that has none saved. That state is not saved until it changes.

-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()} | {reply, Reply :: term(), State :: term(), action()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
%% Handles a call. The reply leaves once the state is saved. If the callback fails, the server goes
%% on from its last good state.

-callback handle_cast(Request :: term(), State :: term()) -> noreply().
%% Handles a cast, or a saved message from `tell/3'.

-callback handle_info(Message :: term(), State :: term()) -> noreply().
%% Handles any other message, including that of a saved timer from `schedule/3'.

-callback handle_continue(Argument :: term(), State :: term()) -> noreply().
%% Runs right after a callback that has asked for it, before the next message.

-callback activate(id(), State :: term()) -> started().
%% Makes the state of what was saved or initialised. It runs at each activation and after each
%% crash, so subscribe and start helper processes here.

-callback dump(State :: term()) -> Saved :: term().
%% Returns what is saved of the state, without pids, funs and caches. `activate/2' gets that.

-callback version() -> pos_integer().
%% Returns the version of what is saved. The default is 1.

-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
%% Converts what an older version has saved, at an activation or after a reload of the module. It
%% returns the new state itself, not a tuple with `ok'.

-callback terminate(Reason :: term(), State :: term()) -> term().
%% Runs when the server stops, crashes or is passivated, and at a shutdown if it traps exits.
%% Nothing that it does is saved.

-callback code_change(OldVersion :: term(), State :: term(), Extra :: term()) ->
    {ok, State :: term()} | {error, Reason :: term()}.
%% Converts the state of an active server in a release upgrade that leaves `version/0' as it is.
%% Prefer `upgrade/2', which also reaches the passivated ones.

-callback format_status(Status :: map()) -> map().
%% Hides parts of the state or the message from crash reports and from `get_status' of `sys'.

-optional_callbacks([handle_cast/2, handle_info/2, handle_continue/2, activate/2, dump/1,
                     version/0, upgrade/2, terminate/2, code_change/3, format_status/1]).

-type from() :: {pid(), Tag :: term()}.
-type microseconds() :: integer().
%% An `own' message was sent to that handler, and is void once it has died.
-type item() :: {call, from(), Request :: term(), Deadline :: integer() | none}
              | {cast | info, term()} | {own, Handler :: pid(), Number :: non_neg_integer()}.
-type host() :: ring | {test, ets:table(), Callers :: [pid()]}.
-type closing() :: passivate | {system, from(), term()} | {stop | abort, Reason :: term()}.
-type phase() :: idle | activating | deleting | {stopping, Reason :: term()}
               | {request | other, from() | none, Began :: microseconds()}.

-record(server, {module :: module(),
                 child :: {supervisorring:sup(), id()},
                 parent :: pid(),
                 host :: host(),
                 debug = [] :: [sys:dbg_opt()],
                 handler :: pid(),
                 handler_since = now_us() :: microseconds(),
                 phase = activating :: phase(),
                 %% These tell what to do and to log if the handler ends.
                 item = none :: none | item(),
                 job = {other, activation} :: supervisorring_handler:job() | {other, term()},
                 ending = none :: none | supervisorring_handler:ending(),
                 metadata = #{} :: logger:metadata(),
                 effects = supervisorring_effects:new() :: supervisorring_effects:effects(),
                 %% It is empty whenever an idle server waits for a message.
                 queue = queue:new() :: queue:queue(item()),
                 ledger :: supervisorring_ledger:ledger(),
                 write = none :: none | reference(),
                 written = {0, 0} :: {Began :: microseconds(), Bytes :: integer()},
                 sent = none :: none | {supervisorring_checkpoint:save(),
                                        supervisorring_checkpoint:edits(), Generation :: term()},
                 splicer = supervisorring_splicer:new() :: supervisorring_splicer:splicer(),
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
                 write_us = 0 :: microseconds(),
                 passivate_after :: timeout(),
                 used_at :: microseconds(),
                 served = 0 :: non_neg_integer(), % requests since the last crash
                 has_many_rows = false :: boolean(),
                 load = none :: none | #{retry | refusal | crash | slowest_ms => pos_integer(),
                                         served => non_neg_integer(), reason => term(),
                                         fullest => atom(), fullest_percent => integer()}}).
-type server() :: #server{}.

-define(HANDLER, supervisorring_handler).
-define(LOG, supervisorring_server_log).
%% cnode/worker/server/server_protocol.h gives the reasons for these.
-define(FIRST_REQUEST_US, 1000000).
-define(CLOCK_SKEW_MS, 30000).
-define(TRUSTED_LATENESS_MS, 1000).
-define(TIME_TO_PAUSE_US, 250000).
-define(MAX_IDLE_CRASHES, 3).
-define(REPORT_MS, 1000).
-define(NOTABLE_PERCENT, 50).
%% A server that only owes replies just keeps its last report valid, which lasts for 3 s.
-define(IDLE_REPORT_MS, 2500).
-define(SLOW_CALLBACK_US, 100000).
-define(LONGEST_TIMER_MS, 4294967295).
%% A saving call fits into this, so it takes one garbage collection after a hibernation, not three.
-define(CALL_HEAP_WORDS, 1598).
%% ServerLedger::kErasuresWait is the same.
-define(ERASURES_WAIT_MS, 500).
%% A deleted server does not stay active for replies that last longer, as by a wrong clock.
-define(LONGEST_ERASURE_WAIT_MS, 900000).

%% @doc Sends the message to `handle_cast/2' of that server. It is saved with the state that the
%% running handler returns, and then changes its target exactly once. Messages to one server keep
%% their order. Exits with `{backlog_full, Text}' if too many messages wait for that server.
-spec tell(supervisorring:sup(), id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

%% @doc Like `tell/3', and says how the message is retried if its handler crashes. It becomes a dead
%% letter after `attempts', which is 10 by default and may be `infinity'. `backoff' is the pause in
%% milliseconds, or a pair of the first pause and the one at which the doubling ends.
-spec tell(supervisorring:sup(), id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

%% @doc Sets a timer that is saved with the state, in place of one of that name. Its message goes to
%% `handle_info/2'. The options are `after' and `every' in milliseconds, and `at' in milliseconds
%% since 1970 or as a `DateTime'. In `init/1' and `activate/2', a timer of that name and period
%% keeps its time, and none is saved before the server has a saved state. It also takes the options
%% of `tell/4'.
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer of that name, if there is one. It does not fire even if it is due.
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @doc Has the saved message or timer whose handler runs come again after so many milliseconds,
%% without counting an attempt. The handler's state is saved as usual. Raises in other callbacks.
-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

%% @doc Runs the function in the server once the state that the running callback returns is saved.
%% Such functions run in their order and at most once. None runs if its callback or the write fails.
-spec after_save(Function :: fun(() -> term())) -> ok.
after_save(Function) -> supervisorring_context:after_save(Function).

%% @private
-spec start_link(module(), id(), PassivateAfter :: timeout()) -> {ok, pid()} | {error, term()}.
start_link(Module, Id, PassivateAfter) ->
    Child = {element(1, get(?KEEPER_KEY)), Id},
    proc_lib:start_link(?MODULE, init, [{self(), Module, Child, PassivateAfter, ring}]).

%% @private
-spec start_in_test(module(), supervisorring:child_name(), Callers :: [pid()]) ->
          {ok, pid()} | {error, term()}.
start_in_test(Module, Child, Callers) ->
    Host = {test, supervisorring_test_store:table(starting), Callers},
    proc_lib:start_link(?MODULE, init, [{self(), Module, Child, infinity, Host}]).

%% @private
-spec init({Parent :: pid(), module(), supervisorring:child_name(), timeout(), host()}) ->
          no_return().
init({Parent, Module, Child, PassivateAfter, Host}) ->
    Began = now_us(),
    {Start, Ledger} = case supervisorring_ledger:load(restore(Host, Module)) of
                          unknown_format -> exit({bad_state, unknown_format});
                          Loaded -> Loaded
                      end,
    process_flag(trap_exit, true),
    _ = process_flag(min_heap_size, ?CALL_HEAP_WORDS),
    Handler = ?HANDLER:start_link(Module, Child, Start, callers(Host)),
    Server = await_activation(#server{module = Module, child = Child, parent = Parent, host = Host,
                                      handler = Handler, ledger = Ledger, alias = alias(),
                                      passivate_after = PassivateAfter, used_at = Began}),
    proc_lib:init_ack({ok, self()}),
    supervisorring_emitter:server(activation, #{duration_us => now_us() - Began}, Child),
    remind(idle, PassivateAfter),
    Deletion = supervisorring_ledger:deletion(wall_ms(), Ledger),
    Deletion =:= none orelse await_erasure(),
    Grace = case Deletion of due -> 0; _ -> ?FIRST_REQUEST_US end,
    advance(note_fullness(Server#server{used_at = now_us() + Grace})).

await_activation(#server{phase = activating, handler = Handler} = Server) ->
    receive
        {?HANDLER, Handler, Event} -> await_activation(event(Event, Server));
        {'EXIT', Handler, Reason} ->
            report_load(note_crash(Reason, Server)),
            proc_lib:init_ack({error, Reason}),
            exit_with(normal, Server);
        {'EXIT', _, Reason} when Reason =/= normal -> abort(Reason, Server)
    after ?REPORT_MS ->
        notify(server_load, #{running_ms => running_ms(Server)}, Server),
        await_activation(Server)
    end;
await_activation(Server) ->
    Server.

callers(ring) -> [];
callers({test, _Table, Callers}) -> Callers.

%% An outage of the store fails the start without a crash report. A binary describes damage.
restore({test, Table, _}, Module) ->
    supervisorring_test_server:restore(Table, Module);
restore(ring, _Module) ->
    try supervisorring_checkpoint:restore([])
    catch exit:Why when not is_binary(Why) -> proc_lib:init_ack({error, Why}), exit(normal)
    end.

%% The loop

%% @private
-spec loop(server()) -> no_return().
%% A server with open calls keeps waking for its reports, so it does not hibernate.
loop(#server{phase = idle, write = none, load = none} = Server) ->
    loop(supervisorring_hibernation:first_wait(), Server);
%% This timeout notices a long callback, and leaves no timer behind after a short one.
loop(#server{phase = Phase, load = none} = Server) when Phase =/= idle ->
    loop(?REPORT_MS, Server);
loop(Server) ->
    loop(infinity, Server).

loop(hibernate, Server) ->
    proc_lib:hibernate(?MODULE, loop, [Server]);
loop(Ms, #server{handler = Handler, write = Write, closing = Closing, parent = Parent} = Server) ->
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
        {?MODULE, load} -> reminded(load, Server);
        Message when Closing =:= none -> take(Message, debug(Message, Server))
    after Ms -> silence
    end,
    case Next of
        silence when Server#server.phase =/= idle ->
            advance(reminded(load, Server#server{load = #{}}));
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
            _ = ?HANDLER:stop(Server#server.handler, Reason, Due),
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

take({'$gen_call', {_, _} = From, Request}, #server{ledger = Before} = Server) ->
    Now = wall_ms(),
    {_Callers, Call} = supervisorring_server_call:unwrap(Request),
    {Verdict, Ledger} = supervisorring_ledger:admit(From, Call, Now, Before),
    Admitted = Server#server{ledger = Ledger},
    case {Verdict, Server#server.phase} of
        {new, idle} -> begin_item({call, From, Request, none}, Admitted);
        {new, _} -> enqueue({call, From, Request, deadline(Call, Now)}, Admitted);
        {reuse, _} ->
            {key, Key} = element(2, Call),
            ?LOG:reused_key(Server#server.child, Key),
            count(retry, Admitted#server{used_at = now_us()});
        {failed_before, _} ->
            {key, Key} = element(2, Call),
            ?LOG:saved_failure(Server#server.module, Server#server.child, Key),
            count(retry, Admitted#server{used_at = now_us()});
        _ -> count(Verdict, Admitted#server{used_at = now_us()})
    end;
take({'$forget', Key}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:forget(Key, Ledger)};
take({'$gen_cast', '$passivate'}, #server{was_replaced = true} = Server) ->
    Ledger = supervisorring_ledger:save_activation(Server#server.ledger),
    Server#server{closing = passivate, ledger = Ledger};
take({'$gen_cast', '$passivate'}, Server) -> Server#server{closing = passivate};
take({'$gen_cast', Request}, Server) -> enqueue({cast, Request}, Server);
take({system, _, _} = System, Server) -> Server#server{closing = System};
take({?MODULE, Reminder}, Server) -> reminded(Reminder, Server);
take({?HANDLER, _Dead, _Event}, Server) -> Server;
take({'EXIT', _, Reason} = Exit, #server{handler = Handler} = Server) ->
    case ?HANDLER:traps_exits(Handler) of
        true -> enqueue({info, Exit}, Server);
        false when Reason =:= normal -> Server;
        false -> abort(Reason, drop_queue(Server))
    end;
take(Message, Server) -> enqueue({info, Message}, Server).

%% The queue

deadline({'$request', _, Expires, _, _, _}, Now)
  when Expires - ?CLOCK_SKEW_MS > Now - ?TRUSTED_LATENESS_MS -> Expires - ?CLOCK_SKEW_MS;
deadline(_Request, _Now) -> none.

enqueue(Item, #server{phase = idle, queue = Queue} = Server) ->
    Server#server{queue = queue:in(Item, Queue)};
enqueue(Item, #server{queue = Queue} = Server) ->
    report_soon(Server#server{queue = queue:in(Item, Queue)}).

%% The handler of a server that stops may be dead, so stop/2 sees to the effects.
dispatch(#server{phase = idle, closing = {stop, _}} = Server) ->
    dequeue(Server);
dispatch(#server{phase = idle} = Server) ->
    case take_effects(Server) of
        {[], _} -> dequeue(Server);
        {Due, Rest} -> run(other, none, {effects, Due}, Rest)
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

start({call, From, Request, Deadline}, Server) ->
    NeededMs = 2 * (Server#server.handler_us + Server#server.write_us) div 1000,
    case Deadline =/= none andalso wall_ms() + NeededMs >= Deadline of
        true -> count(refusal, answer(From, late, Server));
        false when element(1, Request) =:= '$request',
                   element(1, element(6, Request)) =:= '$messages' ->
            serve_dispatcher(From, element(6, Request), Server);
        false -> serve(From, Request, Server)
    end;
start({cast, _} = Job, Server) ->
    _ = [put(?CASTS_KEY, {Child, Queued - 1}) || {Child, Queued} <- [get(?CASTS_KEY)]],
    run(request, none, Job, Server);
start({info, _} = Job, Server) -> run(other, none, Job, Server);
start({own, Pid, Number}, #server{handler = Pid} = Server) ->
    run(other, none, {message, Number}, Server);
start({own, _Dead, _Number}, Server) -> Server.

%% The caller repeats a call that is turned back, and then waits at the gate.
-dialyzer({no_improper_lists, serve/3}).
serve(From, {'$request', _, _, _, _, _} = Request, #server{handoff = {pauses_by, Us}} = Server) ->
    case now_us() < Us of
        true -> answer(From, late, Server);
        false -> serve(From, Request, Server#server{handoff = none})
    end;
serve({Caller, _} = From, Request, #server{alias = Alias} = Server) ->
    run(request, From, {call, {Caller, [[alias | Alias] | From]}, Request}, Server).

%% Only a request that runs a handler counts as a use.
serve_dispatcher(From, Request, #server{ledger = Before} = Server) ->
    case supervisorring_ledger:serve_dispatcher(From, Request, timer_ms(Server), Before) of
        {[], Ledger} -> watch_deletion(Server#server{ledger = Ledger});
        {{erased, Write}, Ledger} ->
            remind({erasures, Write}, ?ERASURES_WAIT_MS),
            watch_deletion(Server#server{ledger = Ledger});
        {Job, Ledger} -> run(request, From, {saved, Job}, Server#server{ledger = Ledger})
    end.

watch_deletion(Server) ->
    case deletion(Server) of
        none -> Server;
        _ -> await_erasure(), Server
    end.

run(Kind, From, Job, #server{handler = Handler, used_at = UsedAt} = Server) ->
    ?HANDLER:run(Handler, Job),
    Now = now_us(),
    Server#server{phase = {Kind, From, Now}, job = Job,
                  used_at = case Kind of request -> Now; other -> UsedAt end}.

%% The handler

%% This precedes the reply, or the caller's next server could seem to be less recently used.
note_use(#server{phase = {request, _, _}} = Server) -> Server#server{used_at = now_us()};
note_use(Server) -> Server.

event({step, _, Replies, deleted}, #server{phase = {_, From, _}} = Server) ->
    #server{handler = Handler, ledger = Ledger, held = Held} = Server,
    unlink(Handler),
    _ = ?HANDLER:stop(Handler, {shutdown, deleted}, []),
    Noted = supervisorring_ledger:step(From, unchanged, Ledger),
    restart(deleting, initial,
            Server#server{ledger = supervisorring_ledger:roll_back(Noted),
                          held = [{From, Reply} || Reply <- Replies] ++ Held});
event({step, Step, [Reply], Next}, #server{phase = {_, From, _}, held = []} = Server) ->
    Ledger = supervisorring_ledger:step(From, Step, Reply, Server#server.ledger),
    next(Next, Server#server{ledger = Ledger});
event({step, Step, Replies, Next}, #server{phase = {_, From, _}, held = Held} = Server) ->
    Ledger = supervisorring_ledger:step(From, Step, Server#server.ledger),
    next(Next, release([{From, Reply} || Reply <- Replies] ++ Held, Ledger, Server));
event({activated, How, Snapshot, Next}, #server{phase = Phase, held = Held} = Server) ->
    Change = case Phase of
                 deleting -> await_erasure(), deleted;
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
event({activation_posts, Posts}, #server{ledger = Ledger} = Server) ->
    Now = timer_ms(Server),
    [remind(held_posts, case element(4, Post) of {at, At} -> max(0, At - Now); {_, Ms} -> Ms end)
     || Post <- Posts, element(1, Post) =:= schedule],
    Server#server{ledger = supervisorring_ledger:hold(Posts, Now, Ledger)};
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
event(delayed, #server{item = {call, From, Request, Known}, queue = Queue} = Server) ->
    {_Callers, Call} = supervisorring_server_call:unwrap(Request),
    Deadline = case Known of none -> deadline(Call, wall_ms() - running_ms(Server)); _ -> Known end,
    %% The wait for the module must not count as the time that a handler takes.
    event(skipped, Server#server{phase = {other, none, now_us()},
                                 queue = queue:in_r({call, From, Request, Deadline}, Queue)});
event(timed_out, #server{phase = idle} = Server) -> enqueue({info, timeout}, Server);
event(timed_out, Server) -> Server.

next(Next, #server{ledger = Ledger, effects = Effects} = Server) ->
    proceed(Next, Server#server{effects = supervisorring_effects:commit(Ledger, Effects),
                                item = none, job = {other, []}}).

proceed(continue, Server) ->
    Server;
proceed(idle, #server{phase = {request, _, Began}, used_at = Now, handler_us = Mean} = Server) ->
    note_duration(Now - Began, Server#server{phase = idle, idle_crashes = 0,
                                             served = Server#server.served + 1,
                                             handler_us = average(Mean, Now - Began)});
proceed(idle, #server{phase = {other, _, Began}} = Server) ->
    note_duration(now_us() - Began, Server#server{phase = idle});
proceed(idle, Server) ->
    Server#server{phase = idle};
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
    Failed = fail_deferred(Reason, fail_current(Reason, note_reason(Reason, Noted))),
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

note_reason(Reason, #server{load = Load, served = Served} = Server) ->
    Server#server{served = 0, load = Load#{reason => ?LOG:brief_reason(Reason),
                                           served => maps:get(served, Load, 0) + Served}}.

restart(Phase, Start, #server{module = Module, child = Child, host = Host} = Server) ->
    Server#server{phase = Phase, job = {other, activation}, ending = none, metadata = #{},
                  handler_since = now_us(),
                  handler = ?HANDLER:restart_link(Module, Child, Start, callers(Host))}.

%% Writes

%% The entry of a request that deletes the server must not be saved before its effect.
write(#server{phase = deleting} = Server) ->
    Server;
write(#server{ledger = Before} = Server) ->
    case supervisorring_ledger:take_write(fun wall_ms/0, Before) of
        none -> Server;
        {Record, Edits, Ledger} ->
            {Save, Splicer} = supervisorring_splicer:save(Record, Server#server.splicer),
            watch_blank(supervisorring_ledger:is_blank(Ledger), Server),
            send_write(Save, Edits, Server#server{ledger = Ledger, splicer = Splicer,
                                                  written = {now_us(), iolist_size(Record)}})
    end.

send_write(Save, Edits, Server) ->
    {Write, Generation} = begin_commit(Save, Edits, Server#server.host),
    Server#server{write = Write, sent = {Save, Edits, Generation}}.

begin_commit(Record, Edits, ring) -> supervisorring_checkpoint:begin_commit(Record, Edits);
begin_commit(Record, Edits, {test, Table, _}) ->
    {supervisorring_test_server:commit(Table, Record, Edits), test}.

commit_result({_Write, Result}, test) -> Result;
commit_result(Answer, Generation) -> supervisorring_checkpoint:commit_result(Answer, Generation).

%% In release 0.4 this write stored the initial state, and so started the timers of init/1.
watch_blank(true, Server) ->
    warn_of_held_posts(Server),
    await_erasure();
watch_blank(false, _Server) ->
    ok.

written(Answer, #server{sent = {Save, Edits, Generation}, splicer = Before} = Server) ->
    case supervisorring_splicer:written(commit_result(Answer, Generation), Before) of
        {again, Whole} ->
            send_write(Whole, Edits, Server);
        %% Only the store knows what fits, and a reply that does not must not fail its call.
        {{error, Refusal}, _} when is_binary(Refusal) ->
            case supervisorring_ledger:without_largest(Edits, Server#server.ledger) of
                {Smaller, Ledger} -> send_write(Save, Smaller, Server#server{ledger = Ledger});
                none -> end_write({error, Refusal}, Server)
            end;
        {Result, Splicer} ->
            end_write(Result, Server#server{splicer = Splicer})
    end.

end_write(Result, #server{written = {Began, Bytes}, ledger = Before} = Server) ->
    case supervisorring_ledger:written(Result, Before) of
        {ok, Ledger} ->
            Took = now_us() - Began,
            Measured = #{duration_us => Took, bytes => Bytes,
                         open_calls => supervisorring_ledger:open_calls(Ledger)},
            supervisorring_emitter:server(save, Measured, Server#server.child),
            note_fullness(Server#server{ledger = Ledger, write = none, sent = none,
                                        write_us = average(Server#server.write_us, Took)});
        {not_saved, Why} = NotSaved ->
            is_binary(Why) andalso logger:error("supervisorring: server ~tP: not saved: ~ts",
                                                [Server#server.child, 12, Why]),
            case Server#server.phase of
                idle -> stop({shutdown, NotSaved}, drop_queue(Server));
                _ -> abort({shutdown, NotSaved}, drop_queue(Server))
            end
    end.

average(Mean, Sample) -> Mean + (Sample - Mean) div 4.

%% What the supervisor is told

idle_for(#server{phase = Phase, ledger = Ledger, used_at = UsedAt, handler = Handler}) ->
    Idle = now_us() - UsedAt,
    case Idle >= 0 andalso Phase =:= idle andalso supervisorring_ledger:is_settled(Ledger) andalso
        not supervisorring_tasks:is_any_running(Handler) andalso
        supervisorring_ledger:open_calls(supervisorring_ledger:sweep(wall_ms(), Ledger)) of
        0 -> Idle;
        _ -> busy
    end.

last_use(#server{used_at = UsedAt} = Server) ->
    case idle_for(Server) of busy -> busy; _ -> UsedAt end.

reminded(idle, #server{passivate_after = After} = Server) ->
    Deletion = case supervisorring_ledger:is_blank(Server#server.ledger) of
                   true -> none;
                   false -> deletion(Server)
               end,
    case {idle_for(Server), Deletion} of
        {busy, _} -> remind(idle, After);
        {Idle, _} when Idle < 1000 * After -> remind(idle, After - Idle div 1000);
        {_, none} -> ask_for_passivation(Server);
        {_, {pending, Ms}} when Ms > ?LONGEST_ERASURE_WAIT_MS -> ask_for_passivation(Server);
        _ -> await_erasure(), remind(idle, After)
    end,
    Server;
reminded(deletion, Server) ->
    Deletion = deletion(Server),
    case Deletion =:= due andalso may_end_early(Server) andalso idle_for(Server) =/= busy of
        true -> notify(passivate, self(), Server);
        false -> ok
    end,
    erase(?SERVER_KEY),
    Deletion =:= none orelse await_erasure(),
    Server;
reminded({erasures, Write}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:save_erasures(Write, Ledger)};
reminded(held_posts, Server) ->
    warn_of_held_posts(Server),
    Server;
reminded(load, #server{load = Load} = Server) ->
    Ledger = supervisorring_ledger:sweep(wall_ms(), Server#server.ledger),
    Open = supervisorring_ledger:open_calls(Ledger),
    Unawaited = case keeps_caller_waiting(Server) of true -> 0; false -> 1 end,
    notify(server_load, Load#{open_calls => Open, queued => queued(Server),
                              running_ms => running_ms(Server), unawaited => Unawaited}, Server),
    Reported = Server#server{load = none, ledger = Ledger},
    case {Open, Server#server.phase} of
        {0, idle} ->
            Reported;
        {_, idle} when Load =:= #{} ->
            remind(load, ?IDLE_REPORT_MS),
            Reported#server{load = #{}};
        _ ->
            report_soon(Reported)
    end.

%% Thousands of servers may be waiting for their turn, and each repeat crosses the port.
ask_for_passivation(#server{passivate_after = After} = Server) ->
    notify(passivate, self(), Server),
    remind(idle, max(After, ?REPORT_MS)).

%% While the server is closing, as for sys:get_state/1, requests wait in its mailbox.
queued(#server{closing = none, queue = Queue}) -> queue:len(Queue);
queued(#server{queue = Queue}) ->
    queue:len(Queue) + element(2, process_info(self(), message_queue_len)).

keeps_caller_waiting(#server{item = Item, queue = Queue} = Server) ->
    is_users_call(Item) orelse queue:any(fun is_users_call/1, Queue) orelse
        queued(Server) > queue:len(Queue).

is_users_call({call, _, {'$request', _, _, _, _, Request}, _})
  when element(1, Request) =:= '$messages' -> false;
is_users_call({call, _, _, _}) -> true;
is_users_call(_Item) -> false.

running_ms(#server{phase = idle}) -> 0;
running_ms(#server{phase = {_, _, Began}}) -> (now_us() - Began) div 1000;
running_ms(#server{phase = {stopping, _}}) -> 0;
running_ms(#server{handler_since = Since}) -> (now_us() - Since) div 1000.

note_duration(Us, Server) when Us < ?SLOW_CALLBACK_US ->
    Server;
note_duration(Us, Server) ->
    #server{load = Load} = report_soon(Server),
    Server#server{load = Load#{slowest_ms => max(Us div 1000, maps:get(slowest_ms, Load, 0))}}.

%% One more report follows when the rows have shrunk.
note_fullness(#server{ledger = Ledger, has_many_rows = HadMany} = Server) ->
    case supervisorring_ledger:fullness(Ledger) of
        {Percent, What} when Percent >= ?NOTABLE_PERCENT; HadMany ->
            #server{load = Load} = report_soon(Server),
            Server#server{load = Load#{fullest => What, fullest_percent => Percent},
                          has_many_rows = Percent >= ?NOTABLE_PERCENT};
        _ ->
            Server
    end.

%% A server that has never had a state may still have subscribers or a cache.
may_end_early(#server{module = Module, ledger = Ledger}) ->
    not supervisorring_ledger:is_blank(Ledger) orelse
        not lists:any(fun({Name, Arity}) -> supervisorring_code:may_export(Module, Name, Arity) end,
                      [{activate, 2}, {handle_info, 2}, {dump, 1}]).

warn_of_held_posts(#server{module = Module, child = Child, ledger = Ledger}) ->
    case supervisorring_ledger:holds_posts(Ledger) of
        true -> ?LOG:unsaved_posts(Module, Child);
        false -> ok
    end.

%% The process dictionary has this while the reminder runs.
await_erasure() -> put(?SERVER_KEY, deleted) =:= deleted orelse remind(deletion, ?REPORT_MS).

deletion(#server{ledger = Ledger}) -> supervisorring_ledger:deletion(wall_ms(), Ledger).

count(What, #server{child = Child} = Server) ->
    supervisorring_emitter:server(What, #{count => 1}, Child),
    #server{load = Load} = report_soon(Server),
    Server#server{load = Load#{What => maps:get(What, Load, 0) + 1}}.

report_soon(#server{load = none} = Server) -> remind(load, ?REPORT_MS), Server#server{load = #{}};
report_soon(Server) -> Server.

report_load(#server{load = none}) -> ok;
report_load(#server{load = Load} = Server) -> notify(server_load, Load, Server).

notify(_Tag, _Value, #server{host = {test, _, _}}) ->
    ok;
notify(Tag, Value, #server{child = {Sup, Id}}) ->
    {Sup, node()} ! {Tag, Id, Value},
    ok.

remind(_What, infinity) -> ok;
remind(What, Ms) ->
    _ = erlang:send_after(min(Ms, ?LONGEST_TIMER_MS), self(), {?MODULE, What}),
    ok.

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

queued_casts(#server{queue = Queue}) -> length([Cast || {cast, Cast} <- queue:to_list(Queue)]).

-spec close(closing(), server()) -> no_return().
close({system, From, Request}, #server{parent = Parent, debug = Debug} = Server) ->
    %% The guard of a handoff reads this, since a suspended server answers no call.
    Ledger = supervisorring_ledger:sweep(wall_ms(), Server#server.ledger),
    put(?OWES_KEY, supervisorring_ledger:has_deferred(Ledger)),
    sys:handle_system_msg(Request, From, Parent, ?MODULE, Debug, Server);
close(passivate, Server) ->
    Why = case deletion(Server) of
              none -> passivated;
              {pending, Ms} -> notify(activate_after, Ms, Server), passivated;
              due -> erased
          end,
    stop({shutdown, Why}, Server);
close({abort, Reason}, Server) ->
    abort(Reason, drop_queue(Server));
close({stop, Reason}, Server) ->
    stop(Reason, drop_queue(Server)).

-spec stop(Reason :: term(), server()) -> no_return().
stop(Reason, #server{handler = Handler, child = Child} = Server) ->
    {Due, Rest} = take_effects(Server),
    case ?HANDLER:stop(Handler, Reason, Due) of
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
    warn_of_held_posts(Server),
    report_load(Server).

%% @private
-spec system_continue(pid(), [sys:dbg_opt()], server()) -> no_return().
system_continue(_Parent, Debug, Server) -> advance(Server#server{debug = Debug}).

%% @private
-spec system_terminate(Reason :: term(), pid(), [sys:dbg_opt()], server()) -> no_return().
system_terminate(Reason, _Parent, _Debug, #server{handler = Handler} = Server) ->
    Reason =/= shutdown orelse ?HANDLER:traps_exits(Handler) orelse abort(Reason, Server),
    stop(Reason, Server).

%% @private
-spec system_get_state(server()) -> {ok, State :: term()}.
system_get_state(#server{handler = Handler}) -> {ok, element(1, ?HANDLER:ask(Handler, get_state))}.

%% @private
-spec system_replace_state(fun((term()) -> term()), server()) -> {ok, State :: term(), server()}.
system_replace_state(Fun, #server{handler = Handler} = Server) ->
    {State, Step} = ?HANDLER:ask(Handler, {replace_state, Fun}),
    {ok, State, save_now(Step, Server)}.

%% @private
-spec system_code_change(server(), module(), term(), term()) -> {ok, server()}.
system_code_change(#server{handler = Handler} = Server, _Module, OldVersion, Extra) ->
    {_, Step} = ?HANDLER:ask(Handler, {code_change, OldVersion, Extra}),
    {ok, save_now(Step, Server)}.

%% @private
-spec format_status(normal, [term()]) -> [term()].
format_status(normal, [_Dictionary, Status, Parent, Debug, #server{child = Child} = Server]) ->
    [{header, lists:flatten(io_lib:format("Status for server ~0tp", [Child]))},
     {data, [{"Status", Status}, {"Parent", Parent}, {"Logged events", sys:get_log(Debug)}]}
     | element(1, ?HANDLER:ask(Server#server.handler, get_status))].

%% The loop does not run while the server is suspended. A candidate of a handoff cannot write yet.
save_now(unchanged, Server) ->
    Server;
save_now(Snapshot, #server{host = Host, ledger = Ledger} = Server) ->
    case Host =:= ring andalso supervisorring_identity:own_child() of
        {_Sup, _Id, _Candidate} ->
            Server#server{ledger = supervisorring_ledger:activated(changed, Snapshot, Ledger),
                          was_replaced = true};
        _ ->
            Changed = supervisorring_ledger:step(none, Snapshot, Ledger),
            await_write(write(Server#server{ledger = Changed}))
    end.

%% A failed write has to end the server by a signal, since `sys' catches an exit.
await_write(#server{write = Write} = Server) ->
    try
        receive
            {Write, _} = Answer -> written(Answer, Server);
            {'DOWN', Write, _, _, _} = Down -> written(Down, Server)
        end
    of
        #server{write = none} = Written -> Written;
        Repeating -> await_write(Repeating)
    catch
        exit:Reason -> process_flag(trap_exit, false), exit(self(), Reason), exit(Reason)
    end.

timer_ms(#server{host = ring}) -> wall_ms();
timer_ms(#server{host = {test, Table, _}}) -> supervisorring_test_server:now_ms(Table).

now_us() -> erlang:monotonic_time(microsecond).

wall_ms() -> supervisorring_time:now_ms().
