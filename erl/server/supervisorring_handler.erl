%% The process that runs the callbacks of a server on demand, one job of supervisorring_server at a
%% time. It dies with a bad request, and the server starts another one.
%%
%% What others send to this process takes its turn in the server's queue. Requests are passed on,
%% and other messages stay in supervisorring_mailbox.
-module(supervisorring_handler).

-include("../supervisorring.hrl").

-export([start_link/3, await_activation/1, run/2, get_state/1, set_state/2, stop/2]).
-export([traps_exits/1, version/1]).
-export([inner_call/2, blocked/0, delete_if_own/1, post/1]).
-export([init/4, loop/2]).

-type child() :: {supervisorring:sup(), supervisorring:id()}.
-type start() :: initial | {Version :: pos_integer(), Saved :: term()}.
-type job() :: {call, From :: {pid(), term()}, Request :: term()} | {cast | info, term()}
             | {message, Number :: non_neg_integer()} | save
             | {saved, supervisorring_message_table:job()}.
-type next() :: idle | continue | deleted | {stop, Reason :: term()}.
%% The server gets these as {?MODULE, Handler, Event}.
-type event() :: {activated, changed | unchanged, supervisorring_ledger:snapshot(), next()}
               | {step, supervisorring_ledger:step(), [Reply :: term()], next()}
               | {message, Number :: non_neg_integer()} | skipped | timed_out
               | {post, Alias :: reference(), supervisorring_message_table:post()}
               | {activation_posts, [supervisorring_message_table:post(), ...]}.
-export_type([start/0, job/0, event/0]).

-record(handler, {server :: pid(),
                  module :: module(),
                  child :: child(),
                  state :: term(),
                  reported :: term(), % the dump that the server has
                  mailbox = supervisorring_mailbox:new() :: supervisorring_mailbox:mailbox(),
                  is_watched = false :: boolean()}).

%% The process dictionary has this for the functions that a callback calls.
-record(context, {child :: child(),
                  request = none :: none | {supervisorring_requests:key(), Keep :: integer()},
                  callers = [] :: [child()], % the servers that wait for the request
                  calls = #{} :: #{child() => pos_integer()},
                  kept_until = 0 :: supervisorring_requests:time(),
                  deletes = false :: boolean(),
                  %% An activation and its continuations collect theirs, the newest first.
                  posts = staged :: staged | refused | [supervisorring_message_table:post()]}).

%% The store takes 1 MiB, which includes the other fields of the record.
-define(MAX_STATE_BYTES, (1024 * 1024 - 64)).

%% For the server

-spec start_link(module(), child(), start()) -> pid().
start_link(Module, Child, Start) ->
    proc_lib:spawn_link(?MODULE, init, [self(), Module, Child, Start]).

%% Returns the events of the activation, or exits with the handler's reason.
-spec await_activation(pid()) -> [event(), ...].
await_activation(Handler) -> await_activation(Handler, monitor(process, Handler)).

await_activation(Handler, Monitor) ->
    receive
        {?MODULE, Handler, {activation_posts, _} = Event} ->
            [Event | await_activation(Handler, Monitor)];
        {?MODULE, Handler, {activated, _, _, _} = Event} -> demonitor(Monitor, [flush]), [Event];
        {'DOWN', Monitor, _, _, Reason} -> exit(Reason)
    end.

%% These four require that the handler is idle.
-spec run(pid(), job()) -> ok.
run(Handler, Job) -> order(Handler, {run, Job}).

-spec get_state(pid()) -> State :: term().
get_state(Handler) ->
    Alias = monitor(process, Handler, [{alias, reply_demonitor}]),
    order(Handler, {get_state, Alias}),
    receive
        {Alias, State} -> State;
        {'DOWN', Alias, _, _, Reason} -> exit(Reason)
    end.

-spec set_state(pid(), State :: term()) -> ok.
set_state(Handler, State) -> order(Handler, {set_state, State}).

%% Returns when terminate/2 has run.
-spec stop(pid(), Reason :: term()) -> ok.
stop(Handler, Reason) ->
    Monitor = monitor(process, Handler),
    order(Handler, {stop, Reason}),
    receive {'DOWN', Monitor, _, _, _} -> ok end.

-spec traps_exits(pid()) -> boolean().
traps_exits(Handler) -> process_info(Handler, trap_exit) =:= {trap_exit, true}.

order(Handler, Order) ->
    Handler ! {?MODULE, Order},
    ok.

%% For any process, which may be running a callback

%% Returns the id of a call to that server, which is the same if the callback is repeated, and until
%% when that can happen.
-spec inner_call(child(), Expires :: supervisorring_requests:time()) ->
          none | {supervisorring_requests:key(), supervisorring_requests:time()}.
inner_call(Target, Expires) ->
    case get(?HANDLER_KEY) of
        undefined -> none;
        #context{child = Child, request = Request, calls = Calls, kept_until = Until} = Context ->
            Number = maps:get(Target, Calls, 0),
            put(?HANDLER_KEY, Context#context{calls = Calls#{Target => Number + 1},
                                              kept_until = max(Until, Expires)}),
            {Outer, Keep} = case Request of none -> {make_ref(), 0}; _ -> Request end,
            {{'$inner', Outer, Child, Number}, Keep}
    end.

%% Returns the servers that would wait for a call of this process, the outermost first.
-spec blocked() -> [child()].
blocked() ->
    case get(?HANDLER_KEY) of
        undefined -> [];
        #context{child = Child, callers = Callers} -> Callers ++ [Child]
    end.

%% If that is the server whose callback runs, it is deleted when the callback returns.
-spec delete_if_own(child()) -> boolean().
delete_if_own(Child) ->
    case get(?HANDLER_KEY) of
        #context{child = Child} = Context ->
            put(?HANDLER_KEY, Context#context{deletes = true}),
            true;
        _ -> false
    end.

%% Has the server stage it, to be saved with the step of the callback that runs.
-spec post(supervisorring_message_table:post()) -> ok | full | no_handler.
post(Post) ->
    case get(?HANDLER_KEY) of
        #context{posts = Posts} = Context when is_list(Posts), element(1, Post) =/= postpone ->
            put(?HANDLER_KEY, Context#context{posts = [Post | Posts]}),
            ok;
        #context{posts = staged} ->
            {parent, Server} = process_info(self(), parent),
            Alias = monitor(process, Server, [{alias, reply_demonitor}]),
            Server ! {?MODULE, self(), {post, Alias, Post}},
            receive
                {Alias, Result} -> Result;
                {'DOWN', Alias, _, _, Reason} -> exit(Reason)
            end;
        _ -> no_handler
    end.

%% Activation

-spec init(Server :: pid(), module(), child(), start()) -> no_return().
init(Server, Module, {_, Id} = Child, Start) ->
    _ = code:ensure_loaded(Module),
    put('$initial_call', {Module, init, 1}),
    put(?HANDLER_KEY, #context{child = Child, posts = []}),
    {Loaded, First} = started(load(Module, Id, Start), infinity),
    {State, Action} = started(optional(Module, activate, [Id, Loaded], {ok, Loaded}), First),
    Dump = dump(Module, State),
    How = case State =:= Loaded orelse Dump =:= Loaded orelse dumps_as(Dump, Module, Loaded) of
              true -> unchanged;
              false -> changed
          end,
    Handler = #handler{server = Server, module = Module, child = Child, state = State,
                       reported = Dump},
    go_on(Action, {activated, How, snapshot(Module, Dump), next(Action)}, Handler).

load(Module, Id, initial) ->
    Module:init(Id);
load(Module, _Id, {Version, Saved}) ->
    Upgrades = erlang:function_exported(Module, upgrade, 2),
    case version(Module) of
        Version -> {ok, Saved};
        Own when Version < Own, Upgrades -> {ok, Module:upgrade(Version, Saved)};
        _ -> {stop, {bad_state, {version, Version}}}
    end.

started({ok, State}, Default) -> {State, Default};
started({ok, State, Action} = Result, _Default) -> {State, action(Action, Result)};
started({stop, Reason}, _Default) -> exit(Reason);
started(Other, _Default) -> exit({bad_return_value, Other}).

%% dump/1 need not accept a state that has not been activated.
dumps_as(Dump, Module, Loaded) ->
    try dump(Module, Loaded) =:= Dump
    catch error:_ -> false
    end.

%% Jobs

-spec loop(timeout() | hibernate, #handler{}) -> no_return().
loop(hibernate, Handler) ->
    proc_lib:hibernate(?MODULE, loop, [infinity, Handler]);
loop(Timeout, #handler{state = State} = Handler) ->
    receive
        {?MODULE, {run, {message, Number}}} ->
            case supervisorring_mailbox:take(Number, Handler#handler.mailbox) of
                {Message, Rest} -> handle({info, Message}, expose(Handler#handler{mailbox = Rest}));
                received -> report(skipped, Handler), loop(Timeout, Handler)
            end;
        {?MODULE, {run, Job}} -> handle(Job, expose(Handler));
        {?MODULE, {get_state, Alias}} -> Alias ! {Alias, State}, loop(Timeout, Handler);
        {?MODULE, {set_state, New}} -> loop(Timeout, Handler#handler{state = New});
        {?MODULE, {stop, Reason}} -> terminate(Reason, expose(Handler)), exit(Reason);
        Message -> loop(infinity, pass_on(Message, Handler))
    after Timeout ->
        report(timed_out, Handler),
        loop(infinity, Handler)
    end.

expose(#handler{mailbox = Mailbox} = Handler) ->
    Handler#handler{mailbox = supervisorring_mailbox:expose(Mailbox)}.

handle({call, From, Message}, #handler{child = Child} = Handler) ->
    {Callers, Call} = supervisorring_server_call:unwrap(Message),
    {Id, Request} = case Call of
                        {'$request', Key, _, Keep, _, Inner} -> {{Key, Keep}, Inner};
                        _ -> {none, Call}
                    end,
    put(?HANDLER_KEY, #context{child = Child, request = Id, callers = Callers}),
    callback(handle_call, [Request, From], Handler);
handle({saved, Job}, #handler{child = Child} = Handler) ->
    put(?HANDLER_KEY, #context{child = Child, deletes = Job =:= delete}),
    callback(saved, [Job], Handler);
handle(save, Handler) ->
    callback(none, [], Handler);
handle({Kind, Message}, #handler{child = Child} = Handler) ->
    put(?HANDLER_KEY, #context{child = Child}),
    callback(case Kind of cast -> handle_cast; info -> handle_info end, [Message], Handler).

callback(Function, Args, #handler{module = Module, child = Child} = Handler) ->
    try
        {Replies, State, Action} = result(Function, invoke(Function, Args, Handler)),
        Dump = dump(Module, State),
        Snapshot = case Handler#handler.reported of
                       Dump -> unchanged;
                       _ -> fitting(snapshot(Module, Dump))
                   end,
        #context{deletes = Deletes, kept_until = KeptUntil} = get(?HANDLER_KEY),
        Replies =/= [] andalso put(?HANDLER_KEY, #context{child = Child}),
        Then = case Deletes of true -> deleted; false -> Action end,
        {Then, {step, {Snapshot, KeptUntil}, Replies, next(Then)},
         Handler#handler{state = State, reported = Dump}}
    of
        {Next, Event, Changed} -> go_on(Next, Event, Changed)
    catch
        Class:Reason:Stack ->
            Why = case Class of error -> {Reason, Stack}; _ -> Reason end,
            terminate(Why, Handler),
            exit(Why)
    end.

invoke(none, [], #handler{state = State}) ->
    {noreply, State};
invoke(saved, [delete], #handler{state = State}) ->
    {noreply, State};
invoke(saved, [{Kind, Bytes}], #handler{module = Module, state = State}) ->
    Function = case Kind of cast -> handle_cast; info -> handle_info end,
    try Module:Function(binary_to_term(Bytes), State)
    catch throw:Result -> Result
    end;
invoke(Function, Args, #handler{module = Module, child = {_, Id}, state = State}) ->
    case Function =/= handle_info orelse erlang:function_exported(Module, handle_info, 2) of
        true ->
            try apply(Module, Function, Args ++ [State])
            catch throw:Result -> Result
            end;
        false ->
            logger:warning("~tp ~tP has no handle_info/2 for ~tP", [Module, Id, 10, hd(Args), 20]),
            {noreply, State}
    end.

result(saved, Result) -> setelement(1, result(handle_cast, Result), [done]);
result(handle_call, {reply, Reply, State}) -> {[Reply], State, infinity};
result(handle_call, {reply, Reply, State, Action} = All) -> {[Reply], State, action(Action, All)};
result(handle_call, {stop, Reason, Reply, State}) -> {[Reply], State, {stop, Reason}};
result(_, {noreply, State}) -> {[], State, infinity};
result(_, {noreply, State, Action} = All) -> {[], State, action(Action, All)};
result(_, {stop, Reason, State}) -> {[], State, {stop, Reason}};
result(_, Other) -> exit({bad_return_value, Other}).

action({continue, _} = Action, _Result) -> Action;
action(Action, _Result)
  when is_integer(Action), Action >= 0; Action =:= infinity; Action =:= hibernate -> Action;
action(_Action, Result) -> exit({bad_return_value, Result}).

next({continue, _}) -> continue;
next({stop, _} = Stop) -> Stop;
next(deleted) -> deleted;
next(_Timeout) -> idle.

%% What a callback has sent to itself is queued before the caller can send its next request.
go_on({continue, Argument}, Event, Handler) ->
    report_step(Event, Handler),
    callback(handle_continue, [Argument], watched(Handler));
go_on(Action, Event, Before) ->
    {New, Mailbox} = supervisorring_mailbox:collect(Before#handler.mailbox),
    Handler = lists:foldl(fun pass_on/2, Before#handler{mailbox = Mailbox}, New),
    report_step(Event, Handler),
    loop(case next(Action) of idle -> Action; _ -> infinity end, watched(Handler)).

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

report_step(Event, Handler) ->
    case get(?HANDLER_KEY) of
        #context{posts = [_ | _] = Posts} = Context ->
            put(?HANDLER_KEY, Context#context{posts = []}),
            report({activation_posts, lists:reverse(Posts)}, Handler);
        _ -> ok
    end,
    report(Event, Handler).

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

terminate(Reason, #handler{module = Module, state = State}) ->
    case get(?HANDLER_KEY) of
        undefined -> ok;
        Context -> put(?HANDLER_KEY, Context#context{posts = refused})
    end,
    _ = optional(Module, terminate, [Reason, State], ok),
    ok.

%% Large binaries of the state are copied only once, into the record.
snapshot(Module, Dump) -> {version(Module), term_to_iovec(Dump, [{minor_version, 2}])}.

fitting({_, Encoded} = Snapshot) ->
    case iolist_size(Encoded) of
        Size when Size =< ?MAX_STATE_BYTES -> Snapshot;
        Size ->
            exit({not_saved, <<"the state has ", (integer_to_binary(Size))/binary,
                               " bytes, and the limit is 1 MiB">>})
    end.

-spec version(module()) -> pos_integer().
version(Module) -> optional(Module, version, [], 1).

dump(Module, State) -> optional(Module, dump, [State], State).

optional(Module, Function, Args, Default) ->
    case erlang:function_exported(Module, Function, length(Args)) of
        true -> apply(Module, Function, Args);
        false -> Default
    end.
