%% Takes the gate's ticket and makes the call on a server's owner, for a caller on another node that
%% knows no instance. The caller would need a round trip for each.
%% cnode/api/calls/relayed_call.h is the same on a C node.
%%
%% A request whose deadline has passed is answered with {unsent, none}, since it might otherwise run
%% after the later calls of its caller.
-module(supervisorring_first_call).

-export([call/5, serve/5]).

%% `unsent' has the gate's answer, or `no_relay'. After `down', the request may have run.
-type outcome() :: {reply, term(), {go | pid, pid()}} | {down, pid(), Reason :: term()}
                 | {unsent, Way :: term()}.
-export_type([outcome/0]).

%% Only a call that takes longer is worth the signals of a monitor of its caller.
-define(PROMPT_MS, 1000).

%% Exits if the outcome is unknown, so the request must be one that can be repeated.
-spec call(Owner :: node(), fresh | stale, supervisorring:child_name(), Request :: term(),
           timeout()) -> outcome().
call(Owner, Age, {Sup, Id} = Key, Request, Timeout) ->
    Args = [Key, Request, self(), supervisorring_places:borrower(), Timeout],
    Relay = fun() ->
        %% C nodes serve the function under this name too.
        Sent = erpc:send_request(Owner, supervisorring_call, relay, [Args]),
        case Age =:= fresh orelse supervisorring_owners:find(Sup, Id, Timeout) =:= Owner of
            true -> erpc:receive_response(Sent);
            false -> exit(owner_changed)
        end
    end,
    try supervisorring_step:run(Owner, Relay, Timeout, [down]) of
        {ok, Outcome} -> supervisorring_liveness:replied(Owner), Outcome;
        {error, Why} ->
            %% The owner may have been given up before the copy could be renewed.
            supervisorring_owners:distrust(Sup),
            exit({Why, {supervisorring, call, []}})
    catch
        %% A legacy node lacks the function.
        error:{exception, undef, _} -> {unsent, no_relay};
        %% No process was spawned. The request by itself shows why.
        error:{erpc, Refusal} when Refusal =/= noconnection -> {unsent, no_relay};
        %% A C node replaces a reply that this node could not decode by the reason for that.
        exit:{signal, Why} -> exit({Why, {supervisorring, call, []}});
        _:Why -> exit({Why, {supervisorring, call, []}})
    end.

%% Runs on the owner, in a process of its own.
-spec serve(supervisorring:child_name(), Request :: term(), Caller :: pid(),
            Borrower :: pid() | nobody, timeout()) -> outcome().
serve({Sup, _Id} = Key, Request, Caller, Borrower, Timeout) ->
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    %% Many nodes may call at once, and C++ callers have no flow control of their own.
    IsAdmitted = fun() ->
        node(Caller) =:= node() orelse
            supervisorring_admission:await(Sup, node(), find, Deadline) =:= ok
    end,
    case not is_late(Request) andalso IsAdmitted() of
        true -> activate_and_call(Key, Request, Caller, Borrower, Deadline);
        false -> {unsent, none}
    end.

activate_and_call(Key, Request, Caller, Borrower, Deadline) ->
    Timeout = supervisorring_deadline:left(Deadline),
    Ticket = {activate, make_ref(), Borrower},
    try enter(Key, Ticket, supervisorring_envelope:meta(Request), Timeout) of
        {go, Pid} ->
            case is_late(Request) of
                true -> {unsent, none};
                false -> call_as(Caller, Pid, Request, Deadline)
            end;
        Way -> {unsent, Way}
    catch
        exit:_NoAnswer -> {unsent, again}
    after
        gen_server:cast(supervisorring_gate, {leave, Key, Ticket})
    end.

enter({_, Id} = Key, Ticket, none, Timeout) ->
    Activation = supervisorring_on_demand:activation(node(), Id, Timeout),
    gen_server:call(supervisorring_gate, {enter, Key, Ticket, Activation}, Timeout);
enter(Key, Ticket, Meta, Timeout) ->
    Enter = fun() -> enter(Key, Ticket, none, Timeout) end,
    supervisorring_callers:while_activating(Key, {[], Meta}, Enter).

%% A request that a partition has held back would run after the later ones of its caller. If only
%% the clocks differ, the caller still waits, and makes the call itself.
is_late(Request) ->
    {_Blocked, Call} = supervisorring_envelope:unwrap(Request),
    Deadline = supervisorring_envelope:deadline(Call),
    is_integer(Deadline) andalso Deadline < supervisorring_time:now_ms().

%% The handler sees the caller's pid in its `From'.
-dialyzer({no_improper_lists, call_as/4}).
call_as(Caller, Pid, Request, Deadline) ->
    Alias = monitor(process, Pid, [{alias, reply_demonitor}]),
    Pid ! {'$gen_call', {Caller, [alias | Alias]}, Request},
    case await(Alias, Pid, min(supervisorring_deadline:left(Deadline), ?PROMPT_MS)) of
        none ->
            _ = monitor(process, Caller),
            case await(Alias, Pid, supervisorring_deadline:left(Deadline)) of
                none -> {down, Pid, timeout};
                Late -> Late
            end;
        Outcome ->
            Outcome
    end.

await(Alias, Pid, Timeout) ->
    receive
        {[alias | Alias], Reply} -> {reply, Reply, {go, Pid}};
        {'DOWN', _OfServerOrCaller, _, _, Reason} -> {down, Pid, Reason}
    after Timeout -> none
    end.
