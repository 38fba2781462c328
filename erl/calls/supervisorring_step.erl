%% One step of a request, which ends at its timeout whatever the other node does.
%%
%% OTP's timeouts cover neither a connection's setup nor the time for which a congested connection
%% suspends the caller. So a helper process sends the signals, and the caller only waits. A step
%% that may be repeated elsewhere is also given up when its node fails (supervisorring_liveness).
%%
%% A helper would add a quarter to the cost of a call. So the caller sends the signals itself if the
%% node has replied a moment ago, and then only setting the monitor could suspend it.
-module(supervisorring_step).

-export([call/4, call_cached/4, call_once/4, run/4, connect/3, awaited_node/1]).

%% The step is given up when its node has one of these.
-type give_up() :: [supervisorring_liveness:status()].

%% A caller that has waited so long has the node watched (supervisorring_waiters).
-define(FIRST_CHECK_MS, 100).
%% It looks this often whether the application has started, which does the watching.
-define(UNWATCHED_CHECK_MS, 1000).
%% A node that has replied this recently is unlikely to hang behind a congested connection already.
-define(JUST_NOW_MS, 20).
%% Replies are noted only this often, so that callers do not contend.
-define(NOTE_REPLY_MS, 5).
%% This covers a round trip to a far C node.
-define(LATE_ANSWER_MS, 500).

%% Behaves like gen_server:call/3. Giving up exits like a lost connection.
-spec call(pid() | {atom(), node()}, Request :: term(), timeout(), give_up()) -> Reply :: term().
call(To, Request, Timeout, GiveUp) ->
    case supervisorring_remote:node_of(To) of
        Node when Node =:= node() -> gen_server:call(To, Request, Timeout);
        Node ->
            Quiet = supervisorring_liveness:ms_since_reply(Node),
            Result = case Quiet < ?JUST_NOW_MS of
                         true -> call_directly(Node, To, Request, Timeout, GiveUp);
                         false -> call_by_helper(Node, To, Request, Timeout, GiveUp)
                     end,
            case Result of
                {ok, Reply} when Quiet < ?NOTE_REPLY_MS -> Reply;
                {ok, Reply} -> supervisorring_liveness:replied(Node), Reply;
                {error, Why} ->
                    exit({reason(Why, Node), {gen_server, call, [To, Request, Timeout]}})
            end
    end.

%% The same for a request that may be repeated, by a caller that has a ticket for that process. The
%% location cache monitors it, so only the request and the reply cross the connection.
-dialyzer({no_improper_lists, call_cached/4}).
-spec call_cached(supervisorring:child_name(), pid(), Request :: term(), timeout()) -> term().
call_cached(Key, Pid, Request, Timeout) ->
    Node = node(Pid),
    Alias = alias(),
    Call = {'$gen_call', {self(), [alias | Alias]}, Request},
    put(?MODULE, Node),
    Result = case supervisorring_places:watch(Key, Pid, Alias) andalso
                      erlang:send(Pid, Call, [noconnect, nosuspend]) of
                 ok -> await(Alias, Node, Timeout, [down, no_ticket]);
                 _ -> not_sent
             end,
    erase(?MODULE),
    _ = unalias(Alias),
    case flush(Alias, Result) of
        {ok, Reply} -> _ = note_reply(Node), Reply;
        not_sent -> call(Pid, Request, Timeout, [down]);
        {_, Why} -> exit({reason(Why, Node), {gen_server, call, [Pid, Request, Timeout]}})
    end.

%% The same for a request that must not be repeated, with the exit reasons of call/4. It needs a
%% monitor of its own unless a C node answers the requests that come too late
%% (cnode/otp/node/unmonitored_calls.h). A large request can suspend its sender, so a node that has
%% been quiet is left to the helper.
-spec call_once(supervisorring:child_name(), pid(), Request :: term(), timeout()) -> term().
call_once(Key, Pid, Request, Timeout) ->
    Node = node(Pid),
    case supervisorring_liveness:ms_since_reply(Node) < ?JUST_NOW_MS andalso
             call_unmonitored(Key, Pid, Request, Timeout) of
        {ok, Reply} -> _ = note_reply(Node), Reply;
        {_, Why} -> exit({reason(Why, Node), {gen_server, call, [Pid, Request, Timeout]}});
        false -> call(Pid, Request, Timeout, [])
    end.

%% Returns false if nothing was sent.
-dialyzer({no_improper_lists, call_unmonitored/4}).
call_unmonitored(Key, Pid, Request, Timeout) ->
    Alias = alias(),
    Call = {'$unmonitored_call', {self(), [alias | Alias]}, Request},
    put(?MODULE, node(Pid)),
    Result = supervisorring_places:watch_exit(Key, Pid, Alias) andalso
        erlang:send(Pid, Call, [noconnect, nosuspend]) =:= ok andalso
        await_unmonitored(Alias, Pid, Timeout),
    erase(?MODULE),
    _ = unalias(Alias),
    flush(Alias, Result).

await_unmonitored(Alias, Pid, Timeout) ->
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    case await(Alias, node(Pid), Timeout, [no_ticket]) of
        %% If the request came too late, the answer to it arrives before that to a new monitor.
        {exited, Reason} ->
            case monitor_late(Alias, Pid, after_exit(Reason, Deadline)) of
                {ok, _} = Reply -> Reply;
                {error, _} = Refused -> Refused;
                _ -> {error, Reason}
            end;
        %% The location cache has restarted, and has lost its monitor.
        {given_up, noconnection} ->
            case monitor_late(Alias, Pid, Deadline) of
                {exited, noproc} -> {error, interrupted};
                Result -> Result
            end;
        Result ->
            Result
    end.

%% A child can exit with `noconnection' too. But if the connection was lost and is back, the child
%% still runs, and no answer will come.
after_exit(noconnection, Deadline) ->
    min(Deadline, supervisorring_deadline:from_timeout(?LATE_ANSWER_MS));
after_exit(_Reason, Deadline) ->
    Deadline.

monitor_late(Alias, Pid, Deadline) ->
    Caller = self(),
    Helper = spawn(fun() -> report_exit(Pid, Caller, Alias) end),
    Result = await(Alias, node(Pid), supervisorring_deadline:left(Deadline), []),
    exit(Helper, kill),
    Result.

%% A monitor would connect to a node that has gone.
report_exit(Pid, Caller, Alias) ->
    Report = fun(Reason) -> Alias ! {'DOWN', Alias, cached, Pid, Reason}, ok end,
    case lists:member(node(Pid), nodes(connected)) of
        true ->
            Monitor = monitor(process, Pid),
            _ = monitor(process, Caller),
            receive
                {'DOWN', Monitor, process, Pid, Reason} -> Report(Reason);
                {'DOWN', _, process, Caller, _} -> ok
            end;
        false ->
            Report(noconnection)
    end.

%% A client's casts go only to a member that has replied lately.
note_reply(Node) ->
    supervisorring_liveness:ms_since_reply(Node) < ?NOTE_REPLY_MS orelse
        supervisorring_liveness:replied(Node).

reason(noconnection, Node) -> {nodedown, Node};
reason(Why, _Node) -> Why.

-dialyzer({no_improper_lists, call_directly/5}).
call_directly(Node, To, Request, Timeout, GiveUp) ->
    Alias = monitor(process, To, [{alias, reply_demonitor}]),
    Call = {'$gen_call', {self(), [alias | Alias]}, Request},
    case erlang:send(To, Call, [noconnect, nosuspend]) of
        nosuspend ->
            _ = end_monitor(Alias, {given_up, congested}),
            call_by_helper(Node, To, Request, Timeout, GiveUp);
        _ ->
            end_monitor(Alias, await(Alias, Node, Timeout, GiveUp))
    end.

%% Unlike demonitor/1, a message to the alias removes the monitor without suspending anybody.
end_monitor(Alias, {given_up, Why}) ->
    Alias ! {'DOWN', Alias, process, self(), Why},
    end_monitor(Alias, await(Alias, node(), infinity, []));
end_monitor(Alias, Result) ->
    demonitor(Alias),
    flush(Alias, Result).

call_by_helper(Node, To, Request, Timeout, GiveUp) ->
    in_helper(Node, fun(From) -> send_call(To, From, Request) end, Timeout, GiveUp).

%% The reply goes straight to the caller.
send_call(To, {Caller, [alias | Alias]} = From, Request) ->
    Monitor = monitor(process, To),
    _ = erlang:send(To, {'$gen_call', From, Request}, [noconnect]),
    _ = monitor(process, Caller),
    receive
        {'DOWN', Monitor, process, _, Reason} -> Alias ! {'DOWN', Alias, process, To, Reason}, ok;
        {'DOWN', _, process, Caller, _} -> ok
    end.

%% Runs a function that waits for that node, and raises what it raises.
-spec run(node(), fun(() -> Result), timeout(), give_up()) ->
          {ok, Result} | {error, timeout | noconnection}.
run(Node, Fun, Timeout, GiveUp) ->
    Run = fun({_, [alias | Alias] = Tag}) -> Alias ! {Tag, outcome(Fun)} end,
    case in_helper(Node, Run, Timeout, GiveUp) of
        {ok, {raised, Class, Reason, Stack}} -> erlang:raise(Class, Reason, Stack);
        {ok, Returned} -> Returned;
        {error, _} = Error -> Error
    end.

outcome(Fun) ->
    try {ok, Fun()}
    catch Class:Reason:Stack -> {raised, Class, Reason, Stack}
    end.

%% Behaves like net_kernel:connect_node/1. The attempt goes on after the timeout.
-spec connect(node(), timeout(), give_up()) -> boolean() | ignored.
connect(Node, Timeout, GiveUp) ->
    case Node =:= node() orelse lists:member(Node, nodes(connected)) of
        true -> true;
        false ->
            case run(Node, fun() -> net_kernel:connect_node(Node) end, Timeout, GiveUp) of
                {ok, Result} -> Result;
                {error, _} -> false
            end
    end.

%% Returns the node for which the process with this dictionary waits in a step.
-spec awaited_node(Dictionary :: [{term(), term()}]) -> [node()].
awaited_node(Dictionary) -> [Node || {?MODULE, Node} <- Dictionary].

-dialyzer({no_improper_lists, in_helper/4}).
in_helper(Node, Fun, Timeout, GiveUp) ->
    Alias = alias(),
    From = {self(), [alias | Alias]},
    Helper = spawn(fun() -> Fun(From) end),
    put(?MODULE, Node),
    Result = await(Alias, Node, Timeout, GiveUp),
    erase(?MODULE),
    exit(Helper, kill),
    _ = unalias(Alias),
    case flush(Alias, Result) of
        {ok, _} = Reply -> Reply;
        %% This waits for the kill, so the helper's request cannot follow the caller's next one.
        {_, Why} -> false = is_process_alive(Helper), {error, Why}
    end.

%% A prompt reply costs no look at the clock.
await(Alias, Node, Timeout, GiveUp) ->
    Ms = case GiveUp of [] -> Timeout; _ -> min(Timeout, ?FIRST_CHECK_MS) end,
    case receive_result(Alias, Ms) of
        none when Ms =:= Timeout -> {given_up, timeout};
        none ->
            Left = case Timeout of infinity -> infinity; _ -> Timeout - Ms end,
            await_long(Alias, Node, supervisorring_deadline:from_timeout(Left), GiveUp);
        Result -> Result
    end.

await_long(Alias, Node, Deadline, GiveUp) ->
    Left = supervisorring_deadline:left(Deadline),
    Watch = supervisorring_waiters:add(Node, GiveUp -- [no_ticket], Alias),
    Result = case {has_failed(Node, GiveUp), Watch} of
                 {true, _} -> {given_up, noconnection};
                 {false, no_table} -> receive_result(Alias, min(Left, ?UNWATCHED_CHECK_MS));
                 {false, {ok, _}} -> receive_result(Alias, Left)
             end,
    _ = [supervisorring_waiters:remove(Waiter) || {ok, Waiter} <- [Watch]],
    case Result =:= none andalso supervisorring_deadline:left(Deadline) of
        false -> Result;
        0 -> {given_up, timeout};
        _ -> await_long(Alias, Node, Deadline, GiveUp)
    end.

receive_result(Alias, Timeout) ->
    receive
        {[alias | Alias], Reply} -> {ok, Reply};
        {'DOWN', Alias, cached, _, Reason} -> {exited, Reason};
        {'DOWN', Alias, _, _, Reason} -> {error, Reason};
        {Alias, _Monitor, process, _Watcher, _} -> none
    after Timeout -> none
    end.

%% A location cache that has restarted has lost its tickets together with its monitors.
has_failed(Node, GiveUp) ->
    lists:member(supervisorring_liveness:status(Node), GiveUp) orelse
        lists:member(no_ticket, GiveUp) andalso not supervisorring_places:has_ticket(self()).

flush(Alias, Result) ->
    receive
        {[alias | Alias], Reply} when element(1, Result) =:= given_up -> flush(Alias, {ok, Reply});
        {[alias | Alias], _} -> flush(Alias, Result);
        {'DOWN', Alias, _, _, _} -> flush(Alias, Result)
    after 0 -> Result
    end.
