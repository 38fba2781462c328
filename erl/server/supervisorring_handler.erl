%% The process that runs the callbacks of a server on demand, one job of supervisorring_front at a
%% time. It dies with a bad request, and the server starts another one.
%%
%% What others send to this process takes its turn in the server's queue. Requests are passed on,
%% and other messages stay in supervisorring_mailbox.
-module(supervisorring_handler).

-include("supervisorring_requests.hrl").

-export([start_link/4, restart_link/4, run/4, ask/2, stop/4, traps_exits/1]).
-export([init/5, init_again/5, loop/2]).

-type child() :: supervisorring:child_name().
-type host() :: supervisorring_host:host().
%% A callback has these in `$callers', so that it finds the mocks of the test that it works for.
-type callers() :: [term()].
%% These are of the request that causes an activation.
-type cause() :: {callers(), supervisorring_meta:meta()}.
-type effects() :: [supervisorring_effects:effect()].
-type start() :: initial | {Version :: pos_integer(), Saved :: term()}.
-type job() :: {call, From :: {pid(), term()}, Request :: term()} | {cast | info, term()}
             | {message, Number :: non_neg_integer()} | {effects, effects()}
             | {saved, supervisorring_message_table:job()}.
-type question() :: get_state | get_status | {replace_state, fun((term()) -> term())}
                  | {code_change, OldVersion :: term(), Extra :: term()}.
%% The callback that runs before anything that is queued. `at_once' is a timeout of 0 ms.
-type continuation() :: {continue | at_once, term()}.
%% What an idle handler waits for, besides its next job.
-type waiting() :: timeout() | hibernate | {timer, supervisorring_deadline:t(), Message :: term()}.
-type next() :: idle | continue | deleted | {stop, Reason :: term()}.
%% It is about to exit: after a failure that it has logged, with a state that its module cannot
%% load, or before its job, because the module has been reloaded.
-type ending() :: failed | refused | outdated.
%% The server gets these as {?MODULE, Handler, Event}.
-type event() :: {activated, changed | unchanged, supervisorring_ledger:change(), next()}
               | {step, supervisorring_ledger:step(), [Reply :: term()], next()}
               | {message, Number :: non_neg_integer()} | skipped | delayed
               | {timed_out, Message :: term()}
               | {post, Alias :: reference(), supervisorring_message_table:post()}
               | {view_rows, Alias :: reference(), supervisorring_row_format:query()}
               | {store_failed, Alias :: reference(), Why :: term()}
               | {activation_posts, [supervisorring_message_table:post(), ...]}
               | {effects, effects()} | {count, crash} | {ending, ending()}
               | {inner_call, Expires :: supervisorring_requests:time()}
               | {inner_reply, supervisorring_inner_replies:receipt()}
               | {metadata, logger:metadata()}.
-export_type([cause/0, start/0, job/0, continuation/0, ending/0, event/0]).

-record(handler, {server :: pid(),
                  module :: module(),
                  child :: child(),
                  host :: host(),
                  last_callers = [] :: callers(),
                  %% These three are of the code that has made the state.
                  md5 = <<>> :: binary(),
                  version = 1 :: pos_integer(),
                  has_dump = false :: boolean(),
                  state :: term(),
                  reported :: term(), % the dump that the server has
                  metadata = #{} :: logger:metadata(), % likewise
                  timeout = infinity :: waiting(), % from the last callback
                  stopped_by = {other, []} :: job() | continuation() | {other, term()},
                  mailbox = supervisorring_mailbox:new() :: supervisorring_mailbox:mailbox(),
                  is_watched = false :: boolean()}).

-define(SAVED, supervisorring_saved_state).
-define(IS_CONTINUATION(Job), (element(1, Job) =:= continue orelse element(1, Job) =:= at_once)).
-define(LONGEST_RECEIVE_MS, 4294967295).
%% A smaller heap would be collected after nearly every call. Hibernation still shrinks it.
-define(CALLS_HEAP_WORDS, 1598).

%% For the server

-spec start_link(module(), host(), start(), cause()) -> pid().
start_link(Module, Host, Start, Cause) ->
    proc_lib:spawn_link(?MODULE, init, [self(), Module, Host, Start, Cause]).

%% The same for a server that is active, which waits for a missing module and keeps its queue.
-spec restart_link(module(), host(), start(), cause()) -> pid().
restart_link(Module, Host, Start, Cause) ->
    proc_lib:spawn_link(?MODULE, init_again, [self(), Module, Host, Start, Cause]).

%% These three require that the handler is idle.
-spec run(pid(), job(), callers(), supervisorring_meta:meta()) -> ok.
run(Handler, Job, Callers, Meta) -> order(Handler, {run, Job, Callers, Meta}).

%% Raises what the user's code has raised, which leaves the handler as it was.
-spec ask(pid(), question()) -> {Answer :: term(), supervisorring_ledger:step()}.
ask(Handler, Question) ->
    Alias = monitor(process, Handler, [{alias, reply_demonitor}]),
    order(Handler, {ask, Alias, Question}),
    receive
        {Alias, {ok, Answer, Step}} -> {Answer, Step};
        {Alias, {Class, Reason, Stack}} -> erlang:raise(Class, Reason, Stack);
        {'DOWN', Alias, _, _, Reason} -> exit(Reason)
    end.

%% Returns its exit reason when the effects and terminate/2 have run.
-spec stop(pid(), Reason :: term(), effects(), callers()) -> term().
stop(Handler, Reason, Effects, Callers) ->
    Monitor = monitor(process, Handler),
    order(Handler, {stop, Reason, Effects, Callers}),
    receive {'DOWN', Monitor, _, _, Exit} -> Exit end.

-spec traps_exits(pid()) -> boolean().
traps_exits(Handler) -> process_info(Handler, trap_exit) =:= {trap_exit, true}.

order(Handler, Order) ->
    Handler ! {?MODULE, Order},
    ok.

%% Activation

-spec init(Server :: pid(), module(), host(), start(), cause()) -> no_return().
init(Server, Module, Host, Start, {Callers, Meta}) ->
    put('$initial_call', {Module, init, 1}),
    _ = process_flag(min_heap_size, ?CALLS_HEAP_WORDS),
    Child = supervisorring_host:child(Host),
    supervisorring_meta:adopt(Meta),
    supervisorring_context:open(Child, activation),
    New = #handler{server = Server, module = Module, child = Child, host = Host,
                   last_callers = Callers},
    work_for(Callers, New),

    try activate(Start, with_code(New)) of
        {Action, Event, Handler} -> go_on(Action, Event, Handler);
        refused -> finish(refused, {bad_state, {version, element(1, Start)}}, New)
    catch
        Class:Reason:Stack ->
            log_failure({Class, Reason, Stack}, {other, activation}, New),
            finish(failed, exit_reason({Class, Reason, Stack}), New)
    end.

-spec init_again(Server :: pid(), module(), host(), start(), cause()) -> no_return().
init_again(Server, Module, Host, Start, Cause) ->
    supervisorring_code:await(Module),
    init(Server, Module, Host, Start, Cause).

with_code(#handler{module = Module, host = Host} = Handler) ->
    Md5 = Module:module_info(md5),
    Version = ?SAVED:version(Module),
    supervisorring_rows:open(Module, Version, Host),
    Handler#handler{md5 = Md5, version = Version,
                    has_dump = supervisorring_code:exports(Module, dump, 1)}.

activate(initial, #handler{module = Module, child = {_, Id}} = Handler) ->
    supervisorring_rows:begin_activation(),
    Init = fun() -> returned(Module, init, [Id]) end,
    {State, Action} = started(traced(init, #{callback => init}, Init, Handler), infinity),
    activate(State, Action, Handler);
activate({Version, Saved}, #handler{module = Module} = Handler) ->
    supervisorring_rows:begin_activation(),
    case ?SAVED:can_load(Module, Version) of
        true -> activate(?SAVED:load_for_activation(Module, Version, Saved), infinity, Handler);
        false -> refused
    end.

activate(Loaded, First, #handler{module = Module, child = {_, Id}} = Handler) ->
    Activate = fun() -> returned(Module, activate, [Id, Loaded]) end,
    {State, Action} =
        case supervisorring_code:exports(Module, activate, 2) of
            true -> started(traced(activate, #{callback => activate}, Activate, Handler), First);
            false -> {Loaded, First}
        end,
    Dump = dump(State, Handler),
    check_version(Handler),
    Snapshot = ?SAVED:snapshot(Handler#handler.version, Dump),
    Rows = supervisorring_rows:take_change(),
    How = case Rows =:= none andalso
              (State =:= Loaded orelse Dump =:= Loaded orelse dumps_as(Dump, Loaded, Handler)) of
              true -> unchanged;
              false -> ?SAVED:check(Module, Dump, Snapshot), changed
          end,
    {Action, {activated, How, with_rows(Rows, Snapshot), next(Action)},
     Handler#handler{state = State, reported = Dump}}.

started({ok, State}, Default) -> {State, Default};
started({ok, State, Action} = Result, _Default) -> {State, action(Action, Result)};
started({stop, Reason}, _Default) -> exit(Reason);
started(Other, _Default) -> exit({bad_return_value, Other}).

%% dump/1 need not accept a state that has not been activated.
dumps_as(Dump, Loaded, Handler) ->
    try dump(Loaded, Handler) =:= Dump
    catch error:_ -> false
    end.

%% Code changes

%% Brings the state up to date if the module has been reloaded. The server's copy stays as it is,
%% with its version. A failure is left to the next activation, which meets it again.
current(#handler{module = Module, md5 = Md5} = Handler) ->
    try
        case Module:module_info(md5) of
            Md5 -> Handler;
            _ -> reloaded(Handler#handler.version, with_code(Handler))
        end
    catch
        _:_ -> outdated
    end.

reloaded(Version, #handler{version = Version, state = State, reported = Dump} = Handler) ->
    Handler#handler{state = supervisorring_structs:complete(State),
                    reported = supervisorring_structs:complete(Dump)};
%% With dump/1, only activate/2 can make a state of what upgrade/2 returns. It needs a new process,
%% where it does not subscribe a second time.
reloaded(Old, #handler{module = Module, state = State, reported = Dump} = Handler) ->
    case State =:= Dump andalso not Handler#handler.has_dump andalso ?SAVED:can_load(Module, Old) of
        true ->
            Upgraded = ?SAVED:load(Module, Old, State),
            Handler#handler{state = Upgraded, reported = Upgraded};
        false ->
            outdated
    end.

%% The module may have gone while the callback ran.
dump(State, #handler{has_dump = false}) ->
    State;
dump(State, #handler{module = Module}) ->
    supervisorring_code:await(Module),
    Module:dump(State).

check_version(#handler{module = Module, version = Version}) ->
    supervisorring_code:await(Module),
    case ?SAVED:version(Module) of
        Version -> ok;
        _ -> exit({version_changed, Module})
    end.

%% A callback of the old code may return after a reload, and the new dump/1 would misread its state.
%% Rows always come with a snapshot, so that none has a later version than its record.
step(State, #handler{module = Module, version = Version, reported = Reported} = Handler) ->
    Dump = dump(State, Handler),
    case supervisorring_rows:take_change() of
        none when Dump =:= Reported ->
            {unchanged, Handler#handler{state = State}};
        Rows ->
            case Dump of
                State -> ok;
                _ -> check_version(Handler)
            end,
            Snapshot = ?SAVED:snapshot(Version, Dump),
            ?SAVED:check(Module, Dump, Snapshot),
            {with_rows(Rows, Snapshot), Handler#handler{state = State, reported = Dump}}
    end.

with_rows(none, Snapshot) -> Snapshot;
with_rows(Rows, Snapshot) -> {with_rows, Rows, Snapshot}.

%% Jobs

-spec loop(waiting(), #handler{}) -> no_return().
loop(hibernate, Handler) ->
    proc_lib:hibernate(?MODULE, loop, [infinity, Handler]);
loop({timer, Deadline, _Message} = Timer, Handler) ->
    Left = supervisorring_deadline:left(Deadline),
    wait(supervisorring_hibernation:first_wait(), Left, Timer, Handler);
loop(Timeout, Handler) ->
    wait(supervisorring_hibernation:first_wait(), Timeout, Timeout, Handler).

%% `Left' is what remains of the callback's timeout, which a hibernating process could not keep.
wait(hibernate, infinity, _Timeout, Handler) ->
    loop(hibernate, Handler);
wait(hibernate, Left, Timeout, Handler) ->
    garbage_collect(),
    wait(min(Left, ?LONGEST_RECEIVE_MS), Left, Timeout, Handler);
wait(Ms, Left, Timeout, #handler{module = Module, child = Child} = Handler) ->
    receive
        {?MODULE, {run, Job, Callers, Meta}} ->
            supervisorring_meta:adopt(Meta),
            run_job(Job, begin_job(Job, Callers, Handler));
        {?MODULE, {ask, Alias, Question}} ->
            supervisorring_meta:adopt(none),
            work_for([], Handler),
            loop(Timeout, answer(Alias, Question, Handler));
        {?MODULE, {stop, Reason, Effects, Callers}} ->
            run_effects(Effects, Handler),
            supervisorring_meta:adopt(none),
            Ending = begin_job(stop, Callers, Handler),
            terminate({stop, Reason, []}, Handler#handler.stopped_by, expose(Ending));
        Message ->
            supervisorring_server_log:unsaved_timer(Module, Child, Message),
            loop(case Message of {system, _, _} -> Timeout; _ -> infinity end,
                 pass_on(Message, Handler))
    after min(Ms, Left) ->
        case Left of
            _ when Left =< Ms ->
                report({timed_out, timeout_message(Timeout)}, Handler),
                loop(infinity, Handler);
            infinity -> wait(supervisorring_hibernation:further_wait(Ms), Left, Timeout, Handler);
            _ -> wait(supervisorring_hibernation:further_wait(Ms), Left - Ms, Timeout, Handler)
        end
    end.

timeout_message({timer, _Deadline, Message}) -> Message;
timeout_message(_Ms) -> timeout.

%% A plain message has no known sender. It runs for the last caller, whose request has usually
%% caused it, so that it finds the mocks of that test. So does a cast by pid. But one from another
%% node looks the same, and would run in the trace of that caller.
begin_job({saved, _}, Callers, Handler) ->
    work_for(Callers, Handler),
    Handler;
begin_job({cast, _}, [], #handler{last_callers = Last} = Handler) ->
    begin_request(case nodes(connected) of [] -> Last; _ -> [] end, Handler);
begin_job(_Job, [], #handler{last_callers = Last} = Handler) ->
    work_for(Last, Handler),
    Handler;
begin_job(_Job, Callers, Handler) ->
    begin_request(Callers, Handler).

begin_request(Callers, Handler) ->
    work_for(Callers, Handler),
    Handler#handler{last_callers = Callers}.

work_for(Callers, #handler{server = Server, host = Host}) ->
    All = case supervisorring_host:callers(Host) of
              [] -> Callers;
              OfHost -> Callers ++ (OfHost -- Callers)
          end,
    supervisorring_callers:adopt(All, Server).

run_job({message, Number}, #handler{mailbox = Mailbox} = Handler) ->
    case supervisorring_mailbox:take(Number, Mailbox) of
        {Message, Rest} -> handle({info, Message}, Handler#handler{mailbox = Rest});
        received -> skip(Handler)
    end;
run_job({effects, Effects}, Handler) ->
    run_effects(Effects, Handler),
    skip(Handler);
run_job(Job, Handler) ->
    handle(Job, Handler).

skip(#handler{timeout = Timeout} = Handler) ->
    report(skipped, Handler),
    loop(Timeout, Handler).

expose(#handler{mailbox = Mailbox} = Handler) ->
    Handler#handler{mailbox = supervisorring_mailbox:expose(Mailbox)}.

handle(Job, #handler{module = Module} = Handler) ->
    case erlang:module_loaded(Module) of
        true ->
            handle_with_code(Job, Handler);
        false ->
            supervisorring_code:await(Module),
            handle_after_wait(Job, Handler)
    end.

%% Only the server knows whether the caller still waits.
handle_after_wait({call, _, _}, Handler) ->
    report(delayed, Handler),
    loop(Handler#handler.timeout, Handler);
handle_after_wait(Job, Handler) ->
    handle(Job, Handler).

handle_with_code(Job, #handler{module = Module, child = Child} = Before) ->
    case current(Before) of
        outdated when ?IS_CONTINUATION(Job) ->
            terminate({stop, {version_changed, Module}, []}, Job, Before);
        outdated ->
            supervisorring_server_log:reloaded(Module, Child),
            finish(outdated, {shutdown, code_change}, Before);
        Handler when ?IS_CONTINUATION(Job) -> callback(Job, Handler);
        Handler -> callback(Job, expose(Handler))
    end.

callback(Job, Handler) ->
    try
        {Replies, State, Action} = outcome(Job, Handler),
        {Step, Changed} = step(State, Handler),
        Then = case supervisorring_context:returned(Replies) of
                   deleted -> deleted;
                   kept -> Action
               end,
        {Then, {step, Step, Replies, next(Then)}, Changed}
    of
        {{stop, _} = Stop, Event, After} -> go_on(Stop, Event, After#handler{stopped_by = Job});
        {Next, Event, After} -> go_on(Next, Event, After)
    catch
        exit:{bad_return_value, _} = Reason -> terminate({stop, Reason, []}, Job, Handler);
        Class:Reason:Stack -> terminate({Class, Reason, Stack}, Job, Handler)
    end.

outcome({saved, _} = Job, Handler) -> continued(result(cast, invoke(Job, Handler)), Handler);
outcome(Job, Handler) -> result(element(1, Job), invoke(Job, Handler)).

%% A saved message and its continuations are one step. So it is tried again if any of them fails,
%% and still counts once.
continued({[], State, Action}, Handler) ->
    case {next(Action), supervisorring_context:returned([])} of
        {continue, kept} ->
            %% The state cannot be upgraded in the middle of a step.
            check_version(Handler),
            supervisorring_rows:begin_continuation(),
            continued(outcome(Action, Handler#handler{state = State}), Handler);
        _ ->
            {[done], State, Action}
    end.

invoke({call, From, Message}, #handler{child = Child} = Handler) ->
    {Blocked, Call} = supervisorring_envelope:unwrap(Message),
    {Id, Request} =
        case Call of
            #'$request'{key = Key, keep = Keep, request = Inner} -> {{Key, Keep}, Inner};
            _ -> {none, Call}
        end,
    supervisorring_context:open_call(Child, Id, Blocked),
    span(handle_call, [Request, From], Handler);
invoke({cast, Request}, #handler{child = Child} = Handler) ->
    supervisorring_context:open(Child, message),
    span(handle_cast, [Request], Handler);
invoke({info, Message}, #handler{child = Child} = Handler) ->
    supervisorring_context:open(Child, message),
    invoke({at_once, Message}, Handler);
invoke({at_once, Message}, #handler{module = Module, child = {_, Id}} = Handler) ->
    case supervisorring_code:exports(Module, handle_info, 2) of
        true ->
            span(handle_info, [Message], Handler);
        false ->
            logger:warning("~tp ~tP has no handle_info/2 for ~tP", [Module, Id, 10, Message, 20]),
            {noreply, Handler#handler.state}
    end;
invoke({continue, Argument}, Handler) ->
    span(handle_continue, [Argument], Handler);
invoke({saved, delete}, #handler{child = Child, state = State}) ->
    supervisorring_context:open(Child, deletion),
    {noreply, State};
invoke({saved, {Kind, Bytes}}, #handler{child = Child} = Handler) ->
    supervisorring_context:open(Child, message),
    Message = supervisorring_structs:complete(binary_to_term(Bytes)),
    span(case Kind of cast -> handle_cast; info -> handle_info end, [Message], Handler).

%% Without a tracer, each request is spared the garbage of the fun and the map.
span(Function, Args, #handler{module = Module, state = State} = Handler) ->
    case supervisorring_emitter:is_loaded() of
        true ->
            Run = fun() -> returned(Module, Function, Args ++ [State]) end,
            traced(callback, #{callback => Function, message => hd(Args)}, Run, Handler);
        false ->
            returned(Module, Function, Args ++ [State])
    end.

%% A tracer replaces the meta when the span starts.
traced(Span, Details, Run, #handler{module = Module, child = {Sup, Id}}) ->
    case supervisorring_emitter:is_loaded() of
        true ->
            Metadata = Details#{supervisor => Sup, id => Id, module => Module,
                                meta => supervisorring_meta:get()},
            InSpan = fun() -> supervisorring_context:note_inherited_meta(), Run() end,
            supervisorring_emitter:server_span(Span, Metadata, InSpan);
        false ->
            Run()
    end.

result(call, {reply, Reply, State}) -> {[Reply], State, infinity};
result(call, {reply, Reply, State, Action} = All) -> {[Reply], State, action(Action, All)};
result(call, {stop, Reason, Reply, State}) -> {[Reply], State, {stop, Reason}};
result(_, {noreply, State}) -> {[], State, infinity};
result(_, {noreply, State, Action} = All) -> {[], State, action(Action, All)};
result(_, {stop, Reason, State}) -> {[], State, {stop, Reason}};
result(_, Other) -> exit({bad_return_value, Other}).

action({continue, _} = Action, _Result) -> Action;
action(Action, _Result)
  when is_integer(Action), Action >= 0; Action =:= infinity; Action =:= hibernate -> Action;
%% These came with OTP 28. A handler with a timer only collects its garbage, and does that anyway.
action({How, Time, Message}, Result) -> action({How, Time, Message, []}, Result);
action({How, Time, Message, Options}, Result) when How =:= timeout; How =:= hibernate ->
    case {Time, time_base(Options, relative)} of
        {_, invalid} -> exit({bad_return_value, Result});
        {infinity, _} when How =:= hibernate -> hibernate;
        {infinity, _} -> infinity;
        {0, relative} -> {at_once, Message};
        %% The clock is rounded down, and a timer must not fire early.
        {_, relative} when is_integer(Time), Time > 0 ->
            {timer, supervisorring_deadline:from_timeout(Time + 1), Message};
        {_, absolute} when is_integer(Time) -> {timer, Time, Message};
        _ -> exit({bad_return_value, Result})
    end;
action(_Action, Result) -> exit({bad_return_value, Result}).

time_base([], Base) -> Base;
time_base([{abs, true} | Options], _Base) -> time_base(Options, absolute);
time_base([{abs, false} | Options], _Base) -> time_base(Options, relative);
time_base({abs, _} = Option, Base) -> time_base([Option], Base);
time_base(_Other, _Base) -> invalid.

next(Action) when ?IS_CONTINUATION(Action) -> continue;
next({stop, _} = Stop) -> Stop;
next(deleted) -> deleted;
next(_Timeout) -> idle.

%% What a callback has sent to itself is queued before the caller can send its next request.
go_on(Action, Event, Handler) when ?IS_CONTINUATION(Action) ->
    handle(Action, report_step(Event, Handler));
go_on(Action, Event, Before) ->
    {New, Mailbox} = supervisorring_mailbox:collect(Before#handler.mailbox),
    [supervisorring_host:note_own_cast(Own, Before#handler.host) || {'$gen_cast', Own} <- New],
    Handler = lists:foldl(fun pass_on/2, Before#handler{mailbox = Mailbox}, New),
    Timeout = case next(Action) of idle -> Action; _ -> infinity end,
    loop(Timeout, report_step(Event, Handler#handler{timeout = Timeout})).

pass_on({Tag, _, _} = Request, Handler) when Tag =:= '$gen_call'; Tag =:= system ->
    Handler#handler.server ! Request,
    Handler;
pass_on({'$gen_cast', Request}, Handler) ->
    gen_server:cast(Handler#handler.server, Request),
    Handler;
pass_on(Message, Handler) ->
    {Number, Mailbox} = supervisorring_mailbox:add(Message, Handler#handler.mailbox),
    report({message, Number}, Handler),
    Handler#handler{mailbox = Mailbox}.

%% The server logs a death by a link, and needs the Logger metadata for that.
report_step(Event, #handler{metadata = Known} = Handler) ->
    case logger:get_process_metadata() of
        #{} = Metadata when Metadata =/= Known ->
            report({metadata, Metadata}, Handler),
            report_step(Event, Handler#handler{metadata = Metadata});
        _ ->
            [report(Each, Handler) || Each <- supervisorring_context:take_events() ++ [Event]],
            watched(Handler)
    end.

report(Event, #handler{server = Server}) ->
    Server ! {?MODULE, self(), Event},
    ok.

%% The link does not end a handler that traps exits when its server is killed.
watched(#handler{is_watched = false, server = Server} = Handler) ->
    Self = self(),
    Watch = fun() ->
        _ = [monitor(process, Pid) || Pid <- [Server, Self]],
        receive {'DOWN', _, _, _, _} -> exit(Self, kill) end
    end,
    Handler#handler{is_watched = traps_exits(Self) andalso is_pid(spawn(Watch))};
watched(Handler) ->
    Handler.

%% The step of an effect is saved, so its failure undoes nothing and spares the others.
run_effects(Effects, #handler{child = Child} = Handler) ->
    supervisorring_context:open(Child, unsaved),
    LogMetadata = logger:get_process_metadata(),
    lists:foreach(fun(Effect) -> run_effect(Effect, Handler) end, Effects),
    set_log_metadata(LogMetadata).

%% Later requests have run since its own, and have left their Logger metadata behind.
run_effect({Fun, Callers, Meta, LogMetadata}, Handler) ->
    supervisorring_callers:adopt(Callers),
    supervisorring_meta:adopt(Meta),
    set_log_metadata(LogMetadata),

    try
        traced(after_save, #{callback => after_save}, Fun, Handler)
    catch
        Class:Reason:Stack ->
            log_failure({Class, Reason, Stack}, {other, {after_save, Fun}}, Handler),
            report({count, crash}, Handler)
    end.

set_log_metadata(undefined) -> logger:unset_process_metadata();
set_log_metadata(Metadata) -> logger:set_process_metadata(Metadata).

%% System messages

answer(Alias, Question, #handler{child = Child} = Before) ->
    supervisorring_context:open(Child, unsaved),
    try system(Question, current(Before), Before) of
        {Answer, {Step, Handler}} -> Alias ! {Alias, {ok, Answer, Step}}, Handler
    catch
        Class:Reason:Stack -> Alias ! {Alias, {Class, Reason, Stack}}, Before
    end.

system({replace_state, _}, outdated, #handler{module = Module}) ->
    exit({version_changed, Module});
system({replace_state, Fun}, #handler{state = State} = Handler, _Before) ->
    Replaced = Fun(State),
    {Replaced, step(Replaced, Handler)};
%% A new version is for upgrade/2, and code_change/3 would convert the state a second time.
system({code_change, Old, Extra}, #handler{version = Same} = Handler, #handler{version = Same}) ->
    #handler{module = Module, state = State} = Handler,
    case optional(Module, code_change, [Old, State, Extra], {ok, State}) of
        {ok, Changed} -> {ok, step(Changed, Handler)};
        Refusal -> throw(Refusal)
    end;
system(Question, outdated, Before) ->
    {read(Question, Before), {unchanged, Before}};
system(Question, Handler, _Before) ->
    {read(Question, Handler), {unchanged, Handler}}.

read(get_status, #handler{module = Module, state = State}) ->
    supervisorring_server_log:status(Module, State);
read(_Question, #handler{state = State}) ->
    State.

%% Ending. A cause is {Class, Reason, Stack}, with the class `stop' if nothing was raised.

-spec terminate({atom(), term(), list()}, job() | continuation() | {other, term()}, #handler{}) ->
          no_return().
terminate(Cause, Job, #handler{child = Child} = Handler) ->
    supervisorring_context:open(Child, unsaved),
    Last = try call_terminate(exit_reason(Cause), current(Handler)) of
               _ -> Cause
           catch
               Class:Reason:Stack -> {Class, Reason, Stack}
           end,
    log_failure(Last, Job, Handler),
    finish(failed, exit_reason(Last), Handler).

call_terminate(_Reason, outdated) -> ok;
call_terminate(Reason, #handler{module = Module, state = State}) ->
    optional(Module, terminate, [Reason, State], ok).

exit_reason({error, Reason, Stack}) -> {Reason, Stack};
exit_reason({throw, Value, Stack}) -> {{nocatch, Value}, Stack};
exit_reason({_Class, Reason, _Stack}) -> Reason.

log_failure(Cause, Job, #handler{module = Module, child = Child, state = State}) ->
    Reason = exit_reason(Cause),
    Logged = case Cause of {exit, _, Stack} -> {Reason, Stack}; _ -> Reason end,
    case supervisorring_server_log:is_abnormal(Reason) of
        true -> supervisorring_server_log:crash(Module, Child, Job, State, Logged);
        false -> ok
    end.

-spec finish(ending(), Reason :: term(), #handler{}) -> no_return().
finish(Ending, Reason, #handler{child = Child} = Handler) ->
    supervisorring_rows:close(),
    supervisorring_tasks:log_loss(self(), Child),
    report({ending, Ending}, Handler),
    exit(Reason).

optional(Module, Function, Args, Default) ->
    case supervisorring_code:exports(Module, Function, length(Args)) of
        true -> returned(Module, Function, Args);
        false -> Default
    end.

returned(Module, Function, Args) ->
    try apply(Module, Function, Args)
    catch throw:Result -> Result
    end.
