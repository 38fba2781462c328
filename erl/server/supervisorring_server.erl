%% @doc The behaviour of a child on demand: a server that the first call activates, whose state is
%% saved before each reply, and that is passivated when it is idle.
%%
%% Name the module as `on_demand' of a supervisor, and use `supervisorring:call/3,4' and `cast/3'.
%% In Elixir, `use Supervisorring.Server'. The callbacks return what those of a `gen_server' do.
-module(supervisorring_server).

%% This process is the front of docs/internals/servers.md: it has the queue and the ledger, and runs
%% no code of the user. supervisorring_handler does that.

-include("../supervisorring.hrl").

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1]).
-export([start_link/3, init/1]).
-export([system_continue/3, system_terminate/4, system_get_state/1, system_replace_state/2,
         system_code_change/4]).

-type id() :: supervisorring:id().
-type action() :: timeout() | hibernate | {continue, term()}.
-type started() :: {ok, State :: term()} | {ok, State :: term(), action()}
                 | {stop, Reason :: term()}.
-type noreply() :: {noreply, State :: term()} | {noreply, State :: term(), action()}
                 | {stop, Reason :: term(), State :: term()}.

%% Returns the state of a child that has none saved. That state is not saved until it changes.
-callback init(id()) -> started().
-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()} | {reply, Reply :: term(), State :: term(), action()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
-callback handle_cast(Request :: term(), State :: term()) -> noreply().
-callback handle_info(Message :: term(), State :: term()) -> noreply().
-callback handle_continue(Argument :: term(), State :: term()) -> noreply().
%% Runs at each activation, after the state has been loaded, and again after a crash.
-callback activate(id(), State :: term()) -> started().
%% Returns what is saved of the state. activate/2 gets that.
-callback dump(State :: term()) -> Saved :: term().
%% Returns the version of what is saved. The default is 1.
-callback version() -> pos_integer().
-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
-callback terminate(Reason :: term(), State :: term()) -> term().
-optional_callbacks([handle_cast/2, handle_info/2, handle_continue/2, activate/2, dump/1,
                     version/0, upgrade/2, terminate/2]).

-type from() :: {pid(), Tag :: term()}.
-type microseconds() :: integer().
%% An `own' message was sent to that handler, and is void once it has died.
-type item() :: {call, from(), Request :: term(), Deadline :: integer() | none}
              | {cast | info, term()} | {own, Handler :: pid(), Number :: non_neg_integer()} | save.
-type phase() :: idle | activating | deleting | {stopping, Reason :: term()}
               | {request | other, from() | none, Began :: microseconds()}.

-record(server, {module :: module(),
                 child :: {supervisorring:sup(), id()},
                 parent :: pid(),
                 debug = [] :: [sys:dbg_opt()],
                 handler :: pid(),
                 phase = activating :: phase(),
                 %% It is empty whenever an idle server waits for a message.
                 queue = queue:new() :: queue:queue(item()),
                 ledger :: supervisorring_ledger:ledger(),
                 write = none :: none | reference(),
                 written = {0, 0, false} :: {Began :: microseconds(), Bytes :: integer(), term()},
                 %% Deferred replies come to this alias. They are held while a callback runs.
                 alias :: reference(),
                 held = [] :: [{from(), Reply :: term()}],
                 %% No request is taken until the queue is empty and saved, and this is done.
                 closing = none :: none | passivate | {system, from(), term()} | {stop, term()},
                 was_replaced = false :: boolean(), % by sys:replace_state/2, which saves nothing
                 idle_crashes = 0 :: non_neg_integer(),
                 handler_us = 0 :: microseconds(),
                 write_us = 0 :: microseconds(),
                 passivate_after :: timeout(),
                 used_at :: microseconds(),
                 load = none :: none | #{retry | refusal | crash => pos_integer()}}).
-type server() :: #server{}.

-define(HANDLER, supervisorring_handler).
%% cnode/worker/server/server_protocol.h gives the reasons for these.
-define(FIRST_REQUEST_US, 1000000).
-define(CLOCK_SKEW_MS, 30000).
-define(TRUSTED_LATENESS_MS, 1000).
-define(MAX_IDLE_CRASHES, 3).
-define(REPORT_MS, 1000).
-define(LONGEST_TIMER_MS, 4294967295).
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

%% @doc Sets a timer that is saved likewise, and replaces one of that name. The message comes to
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

%% @private
-spec start_link(module(), id(), PassivateAfter :: timeout()) -> {ok, pid()} | {error, term()}.
start_link(Module, Id, PassivateAfter) ->
    proc_lib:start_link(?MODULE, init, [{self(), Module, Id, PassivateAfter}]).

%% @private
-spec init({Parent :: pid(), module(), id(), timeout()}) -> no_return().
init({Parent, Module, Id, PassivateAfter}) ->
    Began = now_us(),
    {Start, Ledger} = case supervisorring_ledger:load(restore()) of
                          unknown_format -> exit({bad_state, unknown_format});
                          Loaded -> Loaded
                      end,
    Child = {element(1, supervisorring_identity:own_child()), Id},
    Handler = ?HANDLER:start_link(Module, Child, Start),
    Events = ?HANDLER:await_activation(Handler),
    process_flag(trap_exit, true),
    proc_lib:init_ack({ok, self()}),
    supervisorring_emitter:server(activation, #{duration_us => now_us() - Began}, Child),
    remind(idle, PassivateAfter),
    Deletion = supervisorring_ledger:deletion(wall_ms(), Ledger),
    Deletion =:= none orelse await_erasure(),
    Grace = case Deletion of due -> 0; _ -> ?FIRST_REQUEST_US end,
    Server = #server{module = Module, child = Child, parent = Parent, handler = Handler,
                     ledger = Ledger, alias = alias(), passivate_after = PassivateAfter,
                     used_at = now_us() + Grace},
    advance(lists:foldl(fun event/2, Server, Events)).

%% An outage of the store fails the start without a crash report. A binary describes damage.
restore() ->
    try supervisorring_checkpoint:restore([])
    catch exit:Why when not is_binary(Why) -> proc_lib:init_ack({error, Why}), exit(normal)
    end.

%% The loop

loop(#server{handler = Handler, write = Write, closing = Closing, parent = Parent} = Server) ->
    advance(receive
        {?HANDLER, Handler, Event}
          when Closing =:= none; Event =:= skipped; element(1, Event) =/= message ->
            event(Event, Server);
        {[[alias | Alias] | From], Reply} when Alias =:= Server#server.alias ->
            deferred(From, Reply, Server);
        {Write, _} = Answer when Write =/= none -> written(Answer, Server);
        {'DOWN', Write, _, _, _} = Down -> written(Down, Server);
        {'EXIT', Handler, Reason} -> crashed(Reason, Server);
        {'EXIT', Parent, Reason} ->
            ?HANDLER:traps_exits(Handler) orelse abort(Reason, Server),
            Server#server{closing = {stop, Reason}};
        {'$gen_call', From, '$last_use'} -> gen_server:reply(From, last_use(Server)), Server;
        Message when Closing =:= none -> take(Message, debug(Message, Server))
    end).

advance(Before) ->
    #server{phase = Phase, closing = Closing, ledger = Ledger} = Server = write(dispatch(Before)),
    case {Phase, supervisorring_ledger:is_settled(Ledger)} of
        {idle, true} when Closing =/= none -> close(Closing, Server#server{closing = none});
        {{stopping, Reason}, true} ->
            ?HANDLER:stop(Server#server.handler, Reason),
            loop(Server#server{phase = {request, none, now_us()}});
        _ -> loop(Server)
    end.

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
        {new, idle} -> start({call, From, Request, none}, Admitted);
        {new, _} -> enqueue({call, From, Request, deadline(Call, Now)}, report_soon(Admitted));
        _ -> count(Verdict, Admitted#server{used_at = now_us()})
    end;
take({'$forget', Key}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:forget(Key, Ledger)};
take({'$gen_cast', '$passivate'}, #server{was_replaced = true} = Server) ->
    enqueue(save, Server#server{closing = passivate});
take({'$gen_cast', '$passivate'}, Server) -> Server#server{closing = passivate};
take({'$gen_cast', Request}, Server) -> enqueue({cast, Request}, Server);
take({system, _, _} = System, Server) -> Server#server{closing = System};
take({?MODULE, Reminder}, Server) -> reminded(Reminder, Server);
take({?HANDLER, _Dead, _Event}, Server) -> Server;
take({'EXIT', _, Reason} = Exit, #server{handler = Handler} = Server) ->
    case ?HANDLER:traps_exits(Handler) of
        true -> enqueue({info, Exit}, Server);
        false when Reason =:= normal -> Server;
        false -> abort(Reason, Server)
    end;
take(Message, Server) -> enqueue({info, Message}, Server).

%% The queue

deadline({'$request', _, Expires, _, _, _}, Now)
  when Expires - ?CLOCK_SKEW_MS > Now - ?TRUSTED_LATENESS_MS -> Expires - ?CLOCK_SKEW_MS;
deadline(_Request, _Now) -> none.

enqueue(Item, #server{queue = Queue} = Server) -> Server#server{queue = queue:in(Item, Queue)}.

dispatch(#server{phase = idle, queue = Queue} = Server) ->
    case queue:out(Queue) of
        {{value, Item}, Rest} -> dispatch(start(Item, Server#server{queue = Rest}));
        {empty, _} -> Server
    end;
dispatch(Server) ->
    Server.

-dialyzer({no_improper_lists, start/2}).
start({call, {Caller, _} = From, Request, Deadline}, #server{alias = Alias} = Server) ->
    NeededMs = 2 * (Server#server.handler_us + Server#server.write_us) div 1000,
    case Deadline =/= none andalso wall_ms() + NeededMs >= Deadline of
        true -> count(refusal, answer(From, late, Server));
        false when element(1, Request) =:= '$request',
                   element(1, element(6, Request)) =:= '$messages' ->
            serve_dispatcher(From, element(6, Request), Server);
        false -> run(request, From, {call, {Caller, [[alias | Alias] | From]}, Request}, Server)
    end;
start({cast, _} = Job, Server) -> run(request, none, Job, Server);
start(save, Server) -> run(other, none, save, Server);
start({info, _} = Job, Server) -> run(other, none, Job, Server);
start({own, Pid, Number}, #server{handler = Pid} = Server) ->
    run(other, none, {message, Number}, Server);
start({own, _Dead, _Number}, Server) -> Server.

%% Only a request that runs a handler counts as a use.
serve_dispatcher(From, Request, #server{ledger = Before} = Server) ->
    case supervisorring_ledger:serve_dispatcher(From, Request, wall_ms(), Before) of
        {[], Ledger} ->
            supervisorring_ledger:deletion(wall_ms(), Ledger) =:= none orelse await_erasure(),
            Server#server{ledger = Ledger};
        {Job, Ledger} -> run(request, From, {saved, Job}, Server#server{ledger = Ledger})
    end.

run(Kind, From, Job, #server{handler = Handler, used_at = UsedAt} = Server) ->
    ?HANDLER:run(Handler, Job),
    Now = now_us(),
    Server#server{phase = {Kind, From, Now},
                  used_at = case Kind of request -> Now; other -> UsedAt end}.

%% The handler

event({step, {_, KeptUntil}, Replies, deleted}, #server{phase = {_, From, _}} = Server) ->
    #server{handler = Handler, ledger = Ledger, held = Held} = Server,
    unlink(Handler),
    ?HANDLER:stop(Handler, {shutdown, deleted}),
    Noted = supervisorring_ledger:step(From, {unchanged, KeptUntil}, Ledger),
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
    next(Next, release(Held, Ledger, Server#server{phase = {other, none, now_us()}}));
event({post, Alias, Post}, #server{ledger = Before} = Server) ->
    {Result, Ledger} = supervisorring_ledger:post(Post, wall_ms(), Before),
    Alias ! {Alias, Result},
    Server#server{ledger = Ledger};
event({activation_posts, Posts}, #server{ledger = Ledger} = Server) ->
    Server#server{ledger = supervisorring_ledger:hold(Posts, wall_ms(), Ledger)};
event({message, Number}, Server) -> enqueue({own, Server#server.handler, Number}, Server);
event(skipped, #server{held = Held, ledger = Ledger} = Server) ->
    next(idle, release(Held, Ledger, Server));
event(timed_out, #server{phase = idle} = Server) -> enqueue({info, timeout}, Server);
event(timed_out, Server) -> Server.

next(continue, Server) ->
    Server;
next(idle, #server{phase = {request, _, Began}, handler_us = Mean} = Server) ->
    Now = now_us(),
    Server#server{phase = idle, idle_crashes = 0, used_at = Now,
                  handler_us = average(Mean, Now - Began)};
next(idle, Server) ->
    Server#server{phase = idle};
next({stop, Reason}, #server{phase = {Kind, _, _}} = Server) ->
    Failed = fail_current(Reason, Server),
    case Kind =:= request andalso is_abnormal(Reason) of
        true -> Failed#server{phase = {stopping, Reason}};
        false -> stop_when_saved(Reason, Failed)
    end.

is_abnormal({shutdown, _}) -> false;
is_abnormal(Reason) -> Reason =/= normal andalso Reason =/= shutdown.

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

crashed(Reason, #server{phase = Phase, child = {Sup, Id}, idle_crashes = Before} = Server) ->
    logger:error("supervisorring: server ~tP of ~tp has crashed: ~tP", [Id, 10, Sup, Reason, 40]),
    Crashes = case Phase of {request, _, _} -> 0; _ -> Before + 1 end,
    Failed = count(crash, fail_current(Reason, Server#server{idle_crashes = Crashes})),
    if
        Phase =:= deleting -> exit(Reason);
        Phase =:= activating; Crashes > ?MAX_IDLE_CRASHES -> stop_when_saved(Reason, Failed);
        true -> restart(activating, supervisorring_ledger:snapshot(Failed#server.ledger), Failed)
    end.

restart(Phase, Start, #server{module = Module, child = Child} = Server) ->
    Server#server{phase = Phase, handler = ?HANDLER:start_link(Module, Child, Start)}.

%% Writes

%% The entry of a request that deletes the server must not be saved before its effect.
write(#server{phase = deleting} = Server) ->
    Server;
write(#server{ledger = Before} = Server) ->
    case supervisorring_ledger:take_write(fun wall_ms/0, Before) of
        none -> Server;
        {Record, Edits, Ledger} ->
            {Write, Generation} = supervisorring_checkpoint:begin_commit(Record, Edits),
            Server#server{ledger = Ledger, write = Write,
                          written = {now_us(), byte_size(Record), Generation}}
    end.

written(Answer, #server{written = {Began, Bytes, Generation}, ledger = Before} = Server) ->
    Result = supervisorring_checkpoint:commit_result(Answer, Generation),
    case supervisorring_ledger:written(Result, Before) of
        {ok, Ledger} ->
            Took = now_us() - Began,
            Measured = #{duration_us => Took, bytes => Bytes,
                         open_calls => supervisorring_ledger:open_calls(Ledger)},
            supervisorring_emitter:server(save, Measured, Server#server.child),
            Server#server{ledger = Ledger, write = none,
                          write_us = average(Server#server.write_us, Took)};
        {not_saved, Why} = NotSaved ->
            is_binary(Why) andalso logger:error("supervisorring: server ~tP: not saved: ~ts",
                                                [Server#server.child, 12, Why]),
            Server#server.phase =:= idle orelse abort({shutdown, NotSaved}, Server),
            stop({shutdown, NotSaved}, Server)
    end.

average(Mean, Sample) -> Mean + (Sample - Mean) div 4.

%% What the supervisor is told

idle_for(#server{phase = Phase, ledger = Ledger, used_at = UsedAt}) ->
    Idle = now_us() - UsedAt,
    case Idle >= 0 andalso Phase =:= idle andalso supervisorring_ledger:is_settled(Ledger) andalso
        supervisorring_ledger:open_calls(supervisorring_ledger:sweep(wall_ms(), Ledger)) of
        0 -> Idle;
        _ -> busy
    end.

last_use(#server{used_at = UsedAt} = Server) ->
    case idle_for(Server) of busy -> busy; _ -> UsedAt end.

reminded(idle, #server{passivate_after = After} = Server) ->
    case {idle_for(Server), deletion(Server)} of
        {busy, _} -> remind(idle, After);
        {Idle, _} when Idle < 1000 * After -> remind(idle, After - Idle div 1000);
        {_, none} -> notify(passivate, self(), Server), remind(idle, After);
        {_, {pending, Ms}} when Ms > ?LONGEST_ERASURE_WAIT_MS ->
            notify(passivate, self(), Server),
            remind(idle, After);
        _ -> await_erasure(), remind(idle, After)
    end,
    Server;
reminded(deletion, Server) ->
    Deletion = deletion(Server),
    Deletion =:= due andalso idle_for(Server) =/= busy andalso notify(passivate, self(), Server),
    erase(?SERVER_KEY),
    Deletion =:= none orelse await_erasure(),
    Server;
reminded(load, #server{load = Load} = Server) ->
    Ledger = supervisorring_ledger:sweep(wall_ms(), Server#server.ledger),
    Open = supervisorring_ledger:open_calls(Ledger),
    notify(server_load, Load#{open_calls => Open}, Server),
    Reported = Server#server{load = none, ledger = Ledger},
    case Open of 0 -> Reported; _ -> report_soon(Reported) end.

%% The process dictionary has this while the reminder runs.
await_erasure() -> put(?SERVER_KEY, deleted) =:= deleted orelse remind(deletion, ?REPORT_MS).

deletion(#server{ledger = Ledger}) -> supervisorring_ledger:deletion(wall_ms(), Ledger).

count(What, #server{child = Child} = Server) ->
    supervisorring_emitter:server(What, #{count => 1}, Child),
    #server{load = Load} = report_soon(Server),
    Server#server{load = Load#{What => maps:get(What, Load, 0) + 1}}.

report_soon(#server{load = none} = Server) -> remind(load, ?REPORT_MS), Server#server{load = #{}};
report_soon(Server) -> Server.

notify(Tag, Value, #server{child = {Sup, Id}}) ->
    {Sup, node()} ! {Tag, Id, Value},
    ok.

remind(_What, infinity) -> ok;
remind(What, Ms) ->
    _ = erlang:send_after(min(Ms, ?LONGEST_TIMER_MS), self(), {?MODULE, What}),
    ok.

%% Ending, and system messages

stop_when_saved(Reason, Server) ->
    Server#server{phase = idle, queue = queue:new(), closing = {stop, Reason}}.

-spec close(passivate | {system, from(), term()} | {stop, term()}, server()) -> no_return().
close({system, From, Request}, #server{parent = Parent, debug = Debug} = Server) ->
    sys:handle_system_msg(Request, From, Parent, ?MODULE, Debug, Server);
close(passivate, Server) ->
    Why = case deletion(Server) of
              none -> passivated;
              {pending, Ms} -> notify(activate_after, Ms, Server), passivated;
              due -> erased
          end,
    stop({shutdown, Why}, Server);
close({stop, Reason}, Server) ->
    stop(Reason, Server).

-spec stop(Reason :: term(), server()) -> no_return().
stop(Reason, #server{handler = Handler, child = Child, load = Load} = Server) ->
    ?HANDLER:stop(Handler, Reason),
    Load =:= none orelse notify(server_load, Load, Server),
    Reason =:= {shutdown, passivated} andalso
        supervisorring_emitter:server(passivation, #{count => 1}, Child),
    exit(Reason).

%% Ends without terminate/2. The handler's names are free before a successor can start.
-spec abort(Reason :: term(), server()) -> no_return().
abort(Reason, #server{handler = Handler}) ->
    Monitor = monitor(process, Handler),
    [exit(Handler, Signal) || Signal <- [Reason, kill]],
    receive {'DOWN', Monitor, _, _, _} -> exit(Reason) end.

%% @private
-spec system_continue(pid(), [sys:dbg_opt()], server()) -> no_return().
system_continue(_Parent, Debug, Server) -> loop(Server#server{debug = Debug}).

%% @private
-spec system_terminate(Reason :: term(), pid(), [sys:dbg_opt()], server()) -> no_return().
system_terminate(Reason, _Parent, _Debug, #server{handler = Handler} = Server) ->
    Reason =/= shutdown orelse ?HANDLER:traps_exits(Handler) orelse abort(Reason, Server),
    stop(Reason, Server).

%% @private
-spec system_get_state(server()) -> {ok, State :: term()}.
system_get_state(#server{handler = Handler}) -> {ok, ?HANDLER:get_state(Handler)}.

%% @private
-spec system_replace_state(fun((term()) -> term()), server()) -> {ok, State :: term(), server()}.
system_replace_state(Fun, #server{handler = Handler} = Server) ->
    State = Fun(?HANDLER:get_state(Handler)),
    ?HANDLER:set_state(Handler, State),
    {ok, State, Server#server{was_replaced = true}}.

%% @private
-spec system_code_change(server(), module(), term(), term()) -> {ok, server()}.
system_code_change(Server, _Module, _OldVersion, _Extra) -> {ok, Server}.

now_us() -> erlang:monotonic_time(microsecond).

wall_ms() -> supervisorring_time:now_ms().
