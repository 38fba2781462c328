%% What the program orders and may take long: done by other processes, so that the owner of its port
%% never waits.
%%
%% Calls, functions and new connections have a process each. The owner gets the answer as
%% {called, Generation, Id, Result}. So has a monitor of another node's process, since setting or
%% removing it suspends the caller while the connection is congested.
-module(supervisorring_long_orders).

-export([call/5, call_after/5, erpc/5, run/6, await_run/3, connect/2, can_be_member/1, forget/1]).
-export([run_directly/4, watch/1, unwatch/1]).
-export([run_once/4]).

-type id() :: {Generation :: pos_integer(), Id :: term()}.
-type destination() :: supervisorring_remote:destination().
-type watch() :: reference() | pid().
-export_type([id/0, watch/0]).

%% For how long a function waits for the function before it.
-define(WAIT_MS, 30000).

%% Calls

%% gen_server:call/3 of To.
-spec call(pid(), id(), destination(), term(), timeout()) -> pid().
call(Owner, Id, To, Request, Timeout) ->
    answering(Owner, Id, fun() -> gen_call(To, Request, Timeout) end).

gen_call(To, Request, Timeout) ->
    try gen_server:call(To, Request, Timeout) of
        Answer -> {ok, Answer}
    catch
        exit:{{nodedown, _Node}, _} -> {error, noconnection};
        exit:{Reason, {gen_server, call, _}} -> {error, Reason};
        exit:Reason -> {error, Reason}
    end.

%% A call whose request leaves after that of an earlier such call. It waits until it is cancelled.
-spec call_after(Earlier :: pid() | none, pid(), id(), To :: pid(), Request :: term()) -> pid().
call_after(Earlier, Owner, Id, To, Request) ->
    answering(Owner, Id, fun() ->
        await_sent(Earlier),
        await_reply(gen_server:send_request(To, Request))
    end).

await_sent(none) ->
    ok;
await_sent(Earlier) ->
    Alias = monitor(process, Earlier, [{alias, reply_demonitor}]),
    Earlier ! {has_sent, Alias},
    receive
        Alias -> ok;
        {'DOWN', Alias, _, _, _} -> ok
    end.

await_reply(Sent) ->
    receive
        {has_sent, Later} -> Later ! Later, await_reply(Sent);
        Message ->
            case gen_server:check_response(Message, Sent) of
                {reply, Answer} -> {ok, Answer};
                {error, {Reason, _Server}} -> {error, Reason};
                no_reply -> await_reply(Sent)
            end
    end.

%% M:F(A...) at a node, this one too.
-spec erpc(pid(), id(), node(), {module(), atom(), [term()]}, timeout()) -> pid().
erpc(Owner, Id, Node, {Module, Function, Args}, Timeout) ->
    answering(Owner, Id, fun() ->
        outcome(fun() -> erpc:call(Node, Module, Function, Args, Timeout) end)
    end).

outcome(Call) ->
    try Call() of
        Value -> {ok, Value}
    catch
        throw:Thrown -> {error, {throw, Thrown}};
        error:{exception, Reason, Stack} -> {error, {exception, Reason, Stack}};
        error:{erpc, Why} -> {error, {erpc, Why}};
        exit:{exception, Reason} -> {error, {exit, Reason}};
        exit:{signal, Reason} -> {error, {exit, Reason}};
        Class:Reason -> {error, {Class, Reason}}
    end.

%% No answer is wanted any more.
-spec forget(pid()) -> true.
forget(Helper) ->
    unlink(Helper),
    exit(Helper, kill).

answering(Owner, {Generation, Id}, Fun) ->
    spawn_link(fun() -> Owner ! {called, Generation, Id, Fun()} end).

%% Functions

%% Runs Fun() on this node, for the child Key, which stays while it runs, after those that came for
%% that child before. The answer is {error, moved} if the child has left before Fun's turn.
-spec run(pid(), id(), fun(() -> term()), timeout(), Tag :: reference(),
          supervisorring_children:key()) -> pid().
run(Owner, Id, Fun, Timeout, Tag, Key) ->
    Before = supervisorring_port_state:get({last_run, Key}, none),
    WasHere = supervisorring_children:is_here(Key),
    Run = fun() -> with_child(Key, WasHere, Fun, Timeout) end,
    Runner = spawn(?MODULE, run_once, [Run, Tag, Key, Before]),
    supervisorring_port_state:set({last_run, Key}, Runner),
    supervisorring_port_state:set({run, Tag}, {running, Runner}),
    await_run(Owner, Id, Tag).

%% Answers with the result of the function that runs, or has run, under that tag.
-spec await_run(pid(), id(), Tag :: reference()) -> pid().
await_run(Owner, Id, Tag) ->
    case run_state(Tag) of
        {running, Runner} -> answering(Owner, Id, fun() -> await(Runner, Tag) end);
        {done, Result} -> answering(Owner, Id, fun() -> Result end)
    end.

%% Runs in the process of the function: not before somebody waits for it.
-spec run_once(fun(() -> term()), Tag :: term(), supervisorring_children:key(),
               Before :: pid() | none) -> no_return().
run_once(Run, Tag, Key, Before) ->
    receive go -> ok end,
    await_turn(Before),
    Result = Run(),
    supervisorring_port_state:unset({last_run, Key}, self()),
    _ = case Result of
            {error, moved} -> supervisorring_port_state:unset({run, Tag}, {running, self()});
            _ -> supervisorring_pending:finish_run(Tag, Result)
        end,
    exit({done, Result}).

await_turn(none) ->
    ok;
await_turn(Before) ->
    Monitor = erlang:monitor(process, Before),
    receive {'DOWN', Monitor, process, _, _} -> ok after ?WAIT_MS -> ok end.

await(Runner, Tag) ->
    Monitor = erlang:monitor(process, Runner),
    Runner ! go,
    receive
        {'DOWN', Monitor, process, Runner, {done, Result}} -> Result;
        {'DOWN', Monitor, process, Runner, Reason} ->
            case run_state(Tag) of
                {done, Result} -> Result;
                _ -> {error, {exit, Reason}}
            end
    end.

%% A function that has missed its child leaves no record.
run_state(Tag) -> supervisorring_port_state:get({run, Tag}, {done, {error, moved}}).

%% With a ticket, as a call.
with_child(Key, WasHere, Fun, Timeout) ->
    Ticket = {exec, make_ref()},
    case gen_server:call(supervisorring_gate, {enter, Key, Ticket}, infinity) of
        {go, _Pid} ->
            Result = run_here(Fun, Timeout),
            gen_server:cast(supervisorring_gate, {leave, Key, Ticket}),
            Result;
        Answer ->
            case Answer =:= none andalso
                     (supervisorring_children:is_here(Key) orelse not WasHere) of
                true -> run_here(Fun, Timeout);
                false -> {error, moved}
            end
    end.

%% The same as run/6 for a request that the program has not seen, so this answers the caller too.
%% `Return' passes the request to the program, which decides all cases but the plain one.
-spec run_directly(supervisorring_children:key(), fun(() -> term()), {pid(), Tag :: reference()},
                   Return :: fun(() -> ok)) -> ok.
run_directly(Key, Fun, From, Return) ->
    Before = supervisorring_port_state:get({last_run, Key}, none),
    Run = fun() ->
        receive go -> await_turn(Before) end,
        answer(with_steady_child(Key, Fun), From, Return),
        supervisorring_port_state:unset({last_run, Key}, self())
    end,

    try spawn(Run) of
        Runner ->
            supervisorring_port_state:set({last_run, Key}, Runner),
            Runner ! go,
            ok
    catch
        error:system_limit -> Return()
    end.

with_steady_child(Key, Fun) ->
    Ticket = {exec, make_ref()},
    IsPlain = is_pid(supervisorring_steady:pid(Key)) andalso
        supervisorring_term:hazards(Fun) =:= [],
    case IsPlain andalso gen_server:call(supervisorring_gate, {try_enter, Key, Ticket}, infinity) of
        true ->
            Result = try run_here(Fun, infinity) catch error:system_limit -> not_run end,
            gen_server:cast(supervisorring_gate, {leave, Key, Ticket}),
            Result;
        false ->
            not_run
    end.

answer(not_run, _From, Return) ->
    Return();
answer(Result, {Caller, Tag}, Return) ->
    case {supervisorring_term:hazards(Result), Result} of
        {[], {ok, Value}} ->
            reply(Caller, {Tag, executed, Value});
        {[], {error, _}} ->
            reply(Caller, {Tag, executed, Result});
        %% The program fetches a recorded result, and refuses one that a member may not decode.
        {[_ | _], _} ->
            supervisorring_port_state:set({run, Tag}, {done, Result}),
            Return()
    end.

%% The child's next function does not wait for a congested connection.
reply(Caller, Message) ->
    case erlang:send(Caller, Message, [nosuspend]) of
        ok -> ok;
        nosuspend -> _ = spawn(erlang, send, [Caller, Message]), ok
    end.

%% Processes that Fun links itself to live on.
run_here(Fun, Timeout) ->
    Waiting = self(),
    {Pid, Monitor} = spawn_monitor(fun() -> Waiting ! {self(), tried(Fun)} end),
    receive
        {Pid, Result} -> erlang:demonitor(Monitor, [flush]), Result;
        {'DOWN', Monitor, process, Pid, Reason} -> {error, {exit, Reason}}
    after Timeout ->
        erlang:demonitor(Monitor, [flush]),
        exit(Pid, kill),
        {error, {erpc, timeout}}
    end.

tried(Fun) ->
    try {ok, Fun()}
    catch
        throw:Thrown -> {error, {throw, Thrown}};
        exit:Reason -> {error, {exit, Reason}};
        error:Reason:Stack -> {error, {exception, Reason, Stack}}
    end.

%% Connections

%% Connects to a node. Success shows as nodeup; the owner hears of a failure only.
-spec connect(pid(), node()) -> pid().
connect(Owner, Node) ->
    Connect = supervisorring_hiding:connector(Node),
    spawn(fun() ->
              case Connect(Node) of
                  true -> ok;
                  Failed -> Owner ! {not_connected, Node, why_not(Failed)}
              end
          end).

why_not(false) -> <<"it cannot be reached">>;
why_not(ignored) -> <<"this node is not distributed">>.

%% Returns false for a connected `ei' or Jinterface node, which must not be greeted: erl_call takes
%% the first message for its reply. Such a node is hidden and does not support spawn requests, so
%% this BEAM refuses one at once and sends nothing.
-spec can_be_member(node()) -> boolean().
can_be_member(Node) ->
    case lists:member(Node, nodes(hidden)) of
        true -> takes_spawn_requests(Node) andalso lists:member(Node, nodes(hidden));
        false -> lists:member(Node, nodes())
    end.

%% A C node that cannot be probed for lack of a process still says hello itself.
takes_spawn_requests(Node) ->
    try await_blocked(spawn_opt(fun() -> probe(Node) end, [link, {priority, high}])) of
        Probe ->
            IsAccepted = is_process_alive(Probe),
            true = forget(Probe),
            IsAccepted
    catch
        error:system_limit -> false
    end.

probe(Node) ->
    Request = spawn_request(Node, erlang, node, [], [{reply, error_only}]),
    receive {spawn_reply, Request, error, notsup} -> ok end.

%% Monitors

%% As erlang:monitor/2. The monitor precedes what the caller sends next.
-spec watch(destination()) -> watch().
watch(Target) ->
    Owner = self(),
    case supervisorring_remote:node_of(Target) =:= node() of
        true -> erlang:monitor(process, Target);
        false ->
            Watch = fun() -> watching(Owner, Target) end,
            await_blocked(spawn_opt(Watch, [link, {priority, high}]))
    end.

%% The caller may still get the 'DOWN' of another node's process.
-spec unwatch(watch()) -> true.
unwatch(Watcher) when is_pid(Watcher) -> forget(Watcher);
unwatch(Monitor) -> erlang:demonitor(Monitor, [flush]).

watching(Owner, Target) ->
    Monitor = erlang:monitor(process, Target),
    _ = erlang:monitor(process, Owner),
    receive
        {'DOWN', Monitor, process, Object, Why} -> Owner ! {'DOWN', self(), process, Object, Why};
        {'DOWN', _, process, Owner, _} -> ok
    end.

%% A process is suspended only after its signal has been queued on the connection.
await_blocked(Watcher) ->
    erlang:yield(),
    case process_info(Watcher, status) of
        {status, Status} when Status =/= waiting, Status =/= suspended -> await_blocked(Watcher);
        _ -> Watcher
    end.
