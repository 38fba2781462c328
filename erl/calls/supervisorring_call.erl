%% Calls and casts to a child by {Sup, Id}, wherever it runs. One that moves, starts or is
%% restarted is waited for.
%%
%% A request goes to the child's process with a ticket of its member's gate (supervisorring_gate),
%% so that a move neither ends a call nor loses what it did. Where the child has been called before,
%% the ticket is had here (supervisorring_places). A C++ node and a legacy member give no
%% tickets: there the process is called as it is found, and a C++ child's old instance passes on
%% what it gets while it moves.
%%
%% A call is sent again only when the instance that it found was gone before the request reached it.
%% Its member has to confirm that (cnode/otp/node/ambiguous_exits.h). A call exits with noproc when
%% its owner does not know the child, or the child has been terminated or has ended for good. It
%% exits with {backoff, Reason} or {quarantined, Text} when the child cannot start, and waits in an
%% outage.
-module(supervisorring_call).

-export([call/4, call/5, cast/3, cast_async/3, pass_on/2, send/2]).
-export([await_own_casts/1]).
-export([place/2, place_of/1, may_repeat/2, relay/1]).

%% A restart takes about as long as one attempt, and less than the shortest sleep. So the pauses
%% between attempts are 0, 1, 3, 7 and so on.
-define(LAST_PAUSE_MS, 200).
%% A child that is named, and neither runs nor waits for anything, may be about to be placed.
-define(NO_SIGN_OF_LIFE_MS, 2000).
%% For how long a cast waits for a child that does not run; of it, in the caller's process.
-define(CAST_TIMEOUT_MS, 30000).
-define(CAST_IN_CALLER_MS, 5000).
%% Two gates may each name the other for the moment that a message takes.
-define(HOPS_AT_ONCE, 3).
-define(HOPS_PAUSE_MS, 10).
%% This is lost::kEndsWithin of cnode/otp/supervisor/lost_child.h.
-define(FAULTED_ENDS_MS, 2000).

%% Where requests for a child go: the gate of a member, a process, or nowhere yet. `unknown': to
%% the process, if its member does not say more about itself.
-type place() :: {gate, node()} | {pid, pid()} | {unknown, pid()} | undefined.
-export_type([place/0]).

-record(request,
        {sup :: supervisorring:sup(), id :: supervisorring:id(),
         what :: {call | cast | late, term()},
         until :: supervisorring_deadline:t(),
         pause = 0 :: non_neg_integer(),
         hops = 0 :: non_neg_integer(),
         %% A client guesses the owner only once, since the guess may be why it has to try again.
         guess = allowed :: allowed | made | over,
         %% When the place was first looked for at a member that had said nothing about itself.
         since = none :: none | integer(),
         %% Since when the child shows no sign of life.
         idle = unknown :: unknown | integer()}).

-spec call(supervisorring:sup(), supervisorring:id(), Request :: term(), timeout()) ->
          Reply :: term().
call(Sup, Id, Request, Timeout) -> call(Sup, Id, Request, Timeout, until(Timeout)).

%% The same, for a caller that has just read the clock.
-spec call(supervisorring:sup(), supervisorring:id(), Request :: term(), timeout(),
           supervisorring_deadline:t()) -> Reply :: term().
call(Sup, Id, Request, Timeout, Until) ->
    Call = #request{sup = Sup, id = Id, what = {call, Request}, until = Until},
    try
        case call_known(Call, after_own_casts(Call, Timeout)) of
            {reply, Reply} -> Reply;
            {gone, Pid, Why} -> confirm_undelivered(Pid, Why, Call), search(Call);
            unknown -> search(Call)
        end
    catch
        exit:{Reason, {Module, _, _}} when Module =:= gen_server; Module =:= supervisorring ->
            exit({Reason, {supervisorring, call, [Sup, Id, Request, Timeout]}})
    end.

%% Returns the time that is left.
after_own_casts(#request{sup = Sup, id = Id, until = Until} = Call, Timeout) ->
    Waited = case supervisorring_cast_queue:await({Sup, Id}, Timeout) of
                 none -> supervisorring_held_casts:await({Sup, Id}, Until);
                 ForCourier -> ForCourier
             end,
    case Waited of
        none -> Timeout;
        done -> left(Call);
        timeout -> exit({timeout, {supervisorring, call, []}})
    end.

%% To find the owner takes longer than to find a child that has been called before.
call_known(#request{sup = Sup, id = Id, what = {call, Message}} = Call, Timeout) ->
    Key = {Sup, Id},
    Pid = supervisorring_places:enter(Key),
    case is_pid(Pid) andalso not supervisorring_admission:try_pass(Sup, node(Pid), cached) of
        false ->
            call_entered(Key, Pid, Message, Timeout);
        true ->
            %% A handoff would wait for the ticket.
            supervisorring_places:leave(Key),
            _ = await_turn(node(Pid), cached, Call),
            call_entered(Key, supervisorring_places:enter(Key), Message, left(Call))
    end.

%% Nobody gives a cast up, so its time does not run while its caller is slowed down.
await_turn(Node, Kind, #request{sup = Sup, what = {call, _}, until = Until} = Call) ->
    case supervisorring_admission:await(Sup, Node, Kind, Until) of
        timeout -> exit({timeout, {supervisorring, call, []}});
        Outcome -> {Outcome, Call}
    end;
await_turn(Node, Kind, #request{sup = Sup} = Cast) ->
    Left = left(Cast),
    Outcome = supervisorring_admission:await(Sup, Node, Kind, infinity),
    {Outcome, Cast#request{until = until(Left)}}.

call_entered(_Key, undefined, _Message, _Timeout) ->
    unknown;
call_entered(Key, Pid, Message, Timeout) ->
    try call_encoded(Key, Pid, Message, Timeout)
    catch
        %% Its member may hang, which a client does not hear of otherwise.
        exit:{Why, _} = Exit when Why =:= timeout; Why =:= {nodedown, node(Pid)} ->
            supervisorring_places:forget(Key),
            exit(Exit)
    after supervisorring_places:leave(Key)
    end.

call_encoded(Key, Pid, Message, Timeout) ->
    case supervisorring_encoded:request(Key, Pid, Message) of
        plain ->
            Outcome = call_process(cached, Key, Pid, Message, Timeout),
            supervisorring_encoded:note_reply(Key, Message, Outcome);
        Encoded ->
            Until = until(Timeout),
            case supervisorring_encoded:outcome(call_process(cached, Key, Pid, Encoded, Timeout)) of
                refused ->
                    call_process(cached, Key, Pid, Message, supervisorring_deadline:left(Until));
                Outcome -> Outcome
            end
    end.

call_process(Place, Key, Pid, Message, Timeout) ->
    try
        case give_up(Message) of
            GiveUp when Place =:= uncached; node(Pid) =:= node() ->
                supervisorring_step:call(Pid, Message, Timeout, GiveUp);
            [down] -> supervisorring_step:call_cached(Key, Pid, Message, Timeout);
            [] -> supervisorring_step:call_once(Key, Pid, Message, Timeout)
        end
    of
        Reply -> {reply, after_any_fault(Key, Pid, Reply)}
    catch
        exit:{{cpp_fault, _}, {gen_server, call, _}} = Exit -> await_end(Key, Pid), exit(Exit);
        exit:{{shutdown, {moved, _New}} = Why, {gen_server, call, [Pid | _]}} -> {gone, Pid, Why};
        exit:{noproc, {gen_server, call, [Pid | _]}} -> {gone, Pid, noproc}
    end.

after_any_fault(Key, Pid, {'$served', none, {failed, {cpp_fault, _}}} = Reply) ->
    await_end(Key, Pid),
    Reply;
after_any_fault(_Key, _Pid, Reply) ->
    Reply.

%% The caller's next cast would be lost with the instance that has faulted.
await_end(Key, Pid) ->
    Monitor = monitor(process, Pid),
    receive {'DOWN', Monitor, _, _, _} -> true
    after ?FAULTED_ENDS_MS -> demonitor(Monitor, [flush])
    end,
    supervisorring_places:forget(Key).

%% Only a server on demand recognizes a request that it gets again.
give_up({'$request', _, _, _, _, _}) -> [down];
give_up(_Message) -> [].

%% Exits if the request may have reached the instance. If the holder has left or is a legacy member,
%% the reason is taken at its word.
confirm_undelivered(Pid, Why, #request{sup = Sup, what = {_, Message}} = Request) ->
    Node = node(Pid),
    Ask = fun() -> erpc:call(Node, supervisorring, may_repeat, [Sup, Pid]) end,
    try lists:member(Node, nodes([this, connected])) andalso
            supervisorring_step:run(Node, Ask, left(Request), give_up(Message)) of
        {ok, false} -> exit({Why, {supervisorring, call, []}});
        {ok, not_yet} -> confirm_undelivered(Pid, Why, pause(Request));
        {error, Unanswered} -> exit({Unanswered, {supervisorring, call, []}});
        _ -> ok
    catch
        _:_ -> ok
    end.

%% A child's row stays until the program has heard of its exit.
-spec may_repeat(supervisorring:sup(), pid()) -> boolean() | not_yet.
may_repeat(Sup, Pid) ->
    case supervisorring_children:by_pid(Pid) of
        undefined -> supervisorring_inputs:request(may_repeat, [Sup, Pid]);
        _ -> not_yet
    end.

%% Returns when the cast is in the child's mailbox, or in the queue of a gate. Where there is none
%% for a child that does not run, the caller's courier holds it (supervisorring_cast_queue).
-spec cast(supervisorring:sup(), supervisorring:id(), Request :: term()) -> ok.
cast(Sup, Id, Request) ->
    case is_behind_own_casts({Sup, Id}) of
        true -> hold_cast(Sup, Id, Request);
        false -> cast_now(Sup, Id, Request)
    end.

%% A cast does not wait for a child that does not run, and so neither for casts that do.
is_behind_own_casts(Name) ->
    supervisorring_cast_queue:is_holding(Name) orelse
        supervisorring_cast_queue:await(Name, ?CAST_IN_CALLER_MS) =:= timeout.

%% Its time runs from now, so that the casts to a child that never starts do not pile up.
hold_cast(Sup, Id, Request) ->
    Until = until(?CAST_TIMEOUT_MS),
    Deliver = fun(Held) -> cast_late(Sup, Id, Held, Until) end,
    supervisorring_held_casts:hand_over({Sup, Id}),
    supervisorring_cast_queue:hold({Sup, Id}, Request, Deliver).

-spec cast_async(supervisorring:sup(), supervisorring:id(), Request :: term()) -> ok.
cast_async(Sup, Id, Request) ->
    Deliver = fun(Next) -> cast_late(Sup, Id, Next, until(?CAST_TIMEOUT_MS)) end,
    supervisorring_held_casts:hand_over({Sup, Id}),
    supervisorring_cast_queue:cast({Sup, Id}, Request, Deliver).

%% Waits until the request of another process cannot overtake the caller's casts. It does not wait
%% for a handoff, which keeps their order, and whose pause may be waiting for the caller.
-spec await_own_casts(supervisorring:child_name()) -> ok.
await_own_casts({Sup, Id} = Name) ->
    Until = until(?CAST_TIMEOUT_MS),
    _ = supervisorring_cast_queue:await(Name, ?CAST_TIMEOUT_MS),
    _ = case supervisorring_held_casts:holder(Name, Until) of
            {gate, Node} ->
                runs_on(Node, Sup, Id) orelse supervisorring_held_casts:await(Name, Until);
            _ ->
                ok
        end,
    ok.

runs_on(Node, Sup, Id) ->
    try supervisorring_lookup:ask(locate, [Sup, Id], ?CAST_IN_CALLER_MS) of
        Pid -> is_pid(Pid) andalso node(Pid) =:= Node
    catch
        exit:_ -> false
    end.

%% Passes on the casts that a gate has held, and returns when they have all left this node. Their
%% callers wait for this process, so it must not wait for a gate as they do.
-spec pass_on(supervisorring:child_name(), Requests :: [term()]) -> ok.
pass_on({Sup, Id} = Name, Requests) ->
    [begin cast(Sup, Id, Request), supervisorring_held_casts:forget(Name) end
     || Request <- Requests],
    _ = supervisorring_cast_queue:await(Name, infinity),
    ok.

cast_now(Sup, Id, Request) ->
    IsInTurn = not supervisorring_held_casts:is_noted({Sup, Id}),
    case IsInTurn andalso supervisorring_places:enter({Sup, Id}) of
        Pid when node(Pid) =:= node() ->
            gen_server:cast(Pid, supervisorring_meta:cast_for(Sup, Pid, Request)),
            supervisorring_places:leave({Sup, Id});
        Elsewhere ->
            is_pid(Elsewhere) andalso supervisorring_places:leave({Sup, Id}),
            cast_by_gate(Sup, Id, Request)
    end.

%% Sends with a ticket, so that a handoff that begins later finds the message in the mailbox.
-spec send(supervisorring:child_name(), Message :: term()) -> pid().
send(Name, Message) ->
    IsInTurn = supervisorring_cast_queue:await(Name, 0) =/= timeout andalso
        not (supervisorring_held_casts:is_noted(Name) andalso is_cast(Message)),
    case IsInTurn andalso supervisorring_places:enter(Name) of
        Pid when is_pid(Pid) ->
            Pid ! Message,
            supervisorring_places:leave(Name),
            Pid;
        _ ->
            send_uncached(Name, Message)
    end.

is_cast({'$gen_cast', _}) -> true;
is_cast(_Message) -> false.

send_uncached({Sup, Id} = Name, Message) ->
    Found = case {Message, supervisorring_member:runs(Sup)} of
                {{'$gen_cast', _}, true} -> supervisorring_lookup:ask(locate, [Sup, Id]);
                _ -> supervisorring_lookup:whereis_name(Name)
            end,
    is_pid(Found) orelse exit({badarg, {Name, Message}}),
    _ = case Message of
            {'$gen_cast', Request} ->
                supervisorring_member:runs(Sup) andalso
                    supervisorring_places:learn(Name, place_of(Found)),
                case is_behind_own_casts(Name) of
                    true -> hold_cast(Sup, Id, Request);
                    false -> cast_by_gate(Sup, Id, Request)
                end;
            _ -> Found ! Message
        end,
    Found.

cast_by_gate(Sup, Id, Request) ->
    Cast = #request{sup = Sup, id = Id, what = {cast, Request}, until = until(?CAST_IN_CALLER_MS)},
    try
        deliver_cast(Cast)
    catch
        exit:NotNow ->
            %% A call would have failed by now, unless the child only has yet to start.
            NotNow =:= not_now orelse supervisorring_outcomes:failed(Sup, Id, NotNow),
            hold_cast(Sup, Id, Request)
    end.

%% It waits for the child as a call does. The caller's next requests wait only for the courier, so
%% no gate may hold the cast when this returns.
cast_late(Sup, Id, Request, Until) ->
    try
        deliver_cast(#request{sup = Sup, id = Id, what = {late, Request}, until = Until}),
        _ = supervisorring_held_casts:await({Sup, Id}, Until),
        ok
    catch
        _:TooLate ->
            supervisorring_outcomes:failed(Sup, Id, TooLate),
            supervisorring_casts:undelivered({Sup, Id}, TooLate)
    end.

%% Exits unless the cast has been delivered, or is dropped for good.
deliver_cast(#request{sup = Sup, id = Id} = Cast) ->
    try
        supervisorring_last_calls:searching(fun() -> cast_in_turn(Cast) end)
    catch
        exit:{too_many_waiting_calls, _} = Exit ->
            supervisorring_outcomes:failed(Sup, Id, Exit),
            logger:warning("supervisorring: a cast to ~tP of ~tp is dropped: too many wait for it",
                           [Id, 10, Sup]);
        exit:{noproc, {supervisorring, _, _}} ->
            ok;
        exit:{{not_started, Reason}, _} ->
            supervisorring_casts:undelivered({Sup, Id}, Reason)
    end.

cast_in_turn(#request{sup = Sup, id = Id, until = Until} = Cast) ->
    case supervisorring_held_casts:holder({Sup, Id}, Until) of
        none -> cast_to_known(Cast);
        {gate, Node} -> cast_at_gate(Node, Cast, fun cast_in_turn/1);
        timeout -> exit(not_now)
    end.

%% The gate beside a cached instance says so if the child is elsewhere by now.
cast_to_known(#request{sup = Sup, id = Id, what = {How, _}} = Waiting) ->
    {_, Cast} = case supervisorring_places:pid({Sup, Id}) of
                    undefined -> {ok, Waiting};
                    Cached -> await_turn(node(Cached), cached, Waiting)
                end,
    Pid = supervisorring_places:pid({Sup, Id}),
    case is_pid(Pid) andalso is_still_there(Pid, Cast) of
        true ->
            case How =:= late andalso has_gate(Sup, node(Pid)) of
                true -> go({gate, node(Pid)}, Cast);
                false -> cast_at_gate(node(Pid), Cast, fun find/1)
            end;
        false ->
            find(Cast)
    end.

%% A member that leaves clears the cache, and may do so while the guess takes its round trip.
is_still_there(Pid, #request{sup = Sup, id = Id} = Request) ->
    supervisorring_liveness:is_known_up(node(Pid)) orelse
        guessed_owner(Request) =:= node(Pid) andalso supervisorring_places:pid({Sup, Id}) =:= Pid.

%% On a member: for its clients, too.
-spec place(supervisorring:sup(), supervisorring:id()) -> place().
place(Sup, Id) -> place(Sup, Id, infinity).

place(Sup, Id, Until) ->
    IsOwner = supervisorring_lookup:find(Sup, Id, supervisorring_deadline:left(Until)) =:= node(),
    case IsOwner andalso supervisorring_children:running({Sup, Id}) of
        Pid when is_pid(Pid) -> {gate, node()};
        _ ->
            Left = supervisorring_deadline:left(Until),
            place_of(supervisorring_member:ask(locate, [Sup, Id], Left))
    end.

%% The same for a child's process.
-spec place_of(pid() | undefined) -> place().
place_of(undefined) ->
    undefined;
place_of(Pid) ->
    case supervisorring_routing:has_gate(node(Pid)) of
        true -> {gate, node(Pid)};
        false -> {pid, Pid};
        unknown -> {unknown, Pid}
    end.

search(Request) -> supervisorring_last_calls:searching(fun() -> find(Request) end).

find(#request{sup = Sup} = Request) ->
    case supervisorring_on_demand:is(Sup, left(Request)) of
        true ->
            Find = fun() -> find_on_demand(Request) end,
            Cause = {supervisorring_callers:own(), meta_of(Request#request.what)},
            supervisorring_callers:while_activating({Sup, Request#request.id}, Cause, Find);
        false -> find_at_owner(Request)
    end.

meta_of({call, Message}) -> supervisorring_envelope:meta(Message);
meta_of({_, Cast}) -> element(1, supervisorring_meta:unwrap_cast(Cast)).

find_on_demand(#request{what = {How, _}} = Before) ->
    case owner_of_server(Before) of
        undecided ->
            activate(Before#request{guess = over});
        {Age, Owner} ->
            case await_turn(Owner, find, Before#request{guess = over}) of
                {ok, Request} when How =:= call -> call_at_owner(Owner, Age, Request);
                {ok, Request} -> activate_at(Owner, Request);
                {gone, Request} -> again(Request)
            end
    end.

%% Only a call can be repeated, so only it may go by a stale guess.
owner_of_server(#request{sup = Sup, id = Id, what = {How, _}} = Request) ->
    Guess = case may_guess(Request) of
                true when How =:= call -> supervisorring_owners:guess(Sup, Id);
                _ -> none
            end,
    case Guess =:= none andalso guessed_owner(Request) of
        false -> Guess;
        undecided ->
            try {fresh, supervisorring_lookup:find(Sup, Id, left(Request))}
            catch exit:_NoOwner -> undecided
            end;
        Owner -> {fresh, Owner}
    end.

may_guess(#request{sup = Sup, guess = Guess}) ->
    Guess =:= allowed andalso not supervisorring_member:runs(Sup).

guessed_owner(#request{sup = Sup, id = Id} = Request) ->
    case may_guess(Request) of
        true -> supervisorring_owners:find(Sup, Id, left(Request));
        false -> undecided
    end.

%% The owner activates the server and makes the call in one exchange.
call_at_owner(Owner, Age, #request{sup = Sup, id = Id, what = {call, Message}} = Request) ->
    Key = {Sup, Id},
    Outcome = case lists:member(Owner, nodes(connected)) andalso give_up(Message) =/= [] of
                  true -> supervisorring_first_call:call(Owner, Age, Key, Message, left(Request));
                  false when Age =:= stale -> {unsent, none};
                  false -> {unsent, no_relay}
              end,
    case Outcome of
        %% A gate lends its servers by itself.
        {reply, Reply, {go, Pid}} -> after_any_fault(Key, Pid, Reply);
        {reply, Reply, {pid, Pid} = Place} ->
            supervisorring_places:learn(Key, Place),
            after_any_fault(Key, Pid, Reply);
        {down, Pid, noproc} -> confirm_undelivered(Pid, noproc, Request), again(Request);
        {down, _Pid, Why} -> exit({Why, {supervisorring, call, []}});
        {unsent, no_relay} -> call_in_steps(Owner, Request);
        {unsent, none} -> activate(Request);
        {unsent, Way} -> sent_on(Way, Request)
    end.

call_in_steps(Owner, #request{sup = Sup} = Request) ->
    case has_gate(Sup, Owner) of
        true -> enter(Owner, {activate, make_ref(), supervisorring_places:borrower()}, Request);
        false -> activate_at(Owner, Request)
    end.

-spec relay(Args :: [term()]) -> supervisorring_first_call:outcome().
relay([Key, Request, Caller, Borrower, Timeout]) ->
    supervisorring_first_call:serve(Key, Request, Caller, Borrower, Timeout).

has_gate(Sup, Node) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_routing:has_gate(Node) =:= true;
        false ->
            supervisorring_places:knows_gate(Node) orelse supervisorring_owners:has_gate(Sup, Node)
    end.

activate(Request) -> activate_at(undecided, Request).

activate_at(Owner, #request{sup = Sup, id = Id} = Request) ->
    activated(supervisorring_on_demand:activate(Sup, Id, Owner, left(Request)), Request).

activated(undefined, Request) ->
    again(Request);
activated(Pid, #request{sup = Sup, id = Id} = Request) ->
    Place = case {supervisorring_member:runs(Sup), has_gate(Sup, node(Pid))} of
                {true, _} -> place_of(Pid);
                {false, true} -> {gate, node(Pid)};
                {false, false} -> supervisorring_client:ask(place, [Sup, Id], left(Request))
            end,
    supervisorring_places:learn({Sup, Id}, Place),
    case Place of undefined -> again(Request); _ -> go(Place, Request) end.

%% A guess may name a member that has left and is about to halt. A cast that its gate does not
%% answer cannot be repeated, so it goes only where the child has been seen.
find_at_owner(#request{sup = Sup, id = Id, what = {How, _}} = Request) ->
    Guess = case How of cast -> undecided; _ -> guessed_owner(Request) end,
    {Place, Guessed} = case Guess =/= undecided andalso has_gate(Sup, Guess) of
                           true -> {{gate, Guess}, made};
                           false -> {place_at(owner(Request), Request), over}
                       end,
    supervisorring_places:learn({Sup, Id}, Place),
    go_in_turn(Place, Request#request{guess = Guessed}).

%% A cast must not go to a member that may have left during the wait.
go_in_turn({gate, Node} = Place, #request{what = {call, _}} = Call) ->
    _ = await_turn(Node, find, Call),
    go(Place, Call);
go_in_turn(Place, Request) ->
    go(Place, Request).

%% `false': this node is a client.
owner(#request{sup = Sup, id = Id} = Request) ->
    supervisorring_member:runs(Sup) andalso supervisorring_lookup:find(Sup, Id, left(Request)).

place_at(false, #request{sup = Sup, id = Id} = Request) ->
    supervisorring_client:ask(place, [Sup, Id], left(Request));
place_at(Owner, #request{sup = Sup, id = Id, until = Until}) ->
    case supervisorring_routing:has_gate(Owner) of
        true -> {gate, Owner};
        _ -> place(Sup, Id, Until)
    end.

go({gate, Node}, #request{what = {cast, _}} = Request) ->
    cast_at_gate(Node, Request, fun again/1);
%% Only a gate takes the meta of a cast from another node.
go({gate, Node}, #request{sup = Sup, what = {late, Cast}} = Request) ->
    case supervisorring_meta:has_meta(Cast) andalso supervisorring_on_demand:may_be(Sup) of
        true -> cast_at_gate(Node, Request, fun again/1);
        false -> enter(Node, make_ref(), Request)
    end;
go({gate, Node}, Request) ->
    enter(Node, make_ref(), Request);
go({pid, Pid}, #request{what = {call, _}} = Request) ->
    to_process(Pid, Request, fun() -> ok end);
%% A cast to the process itself would be lost if that has been handed off and has ended meanwhile.
go({pid, Pid}, Request) ->
    cast_at_gate(node(Pid), Request, fun(_) -> to_process(Pid, Request, fun() -> ok end) end);
go({unknown, _Pid}, #request{since = none} = Request) ->
    again(Request#request{since = now_ms()});
go({unknown, Pid}, #request{since = Since} = Request) ->
    case now_ms() - Since > ?NO_SIGN_OF_LIFE_MS of
        true -> go({pid, Pid}, Request);
        false -> again(Request)
    end;
go(undefined, #request{what = {cast, Message}} = Request) ->
    wait_at_owner(owner(Request), supervisorring_meta:bare_cast(Message), Request);
go(undefined, Request) ->
    not_running(Request).

enter(Node, Ticket, #request{sup = Sup, id = Id} = Request) ->
    Gate = {supervisorring_gate, Node},
    Leave = fun() ->
        supervisorring_remote:send_unordered(Gate, {'$gen_cast', {leave, {Sup, Id}, Ticket}})
    end,
    Left = left(Request),
    Enter = case is_tuple(Ticket) andalso supervisorring_on_demand:activation(Node, Id, Left) of
                {activate, _, _Deadline} = Activation -> {enter, {Sup, Id}, Ticket, Activation};
                _ -> {enter, {Sup, Id}, Ticket}
            end,
    try supervisorring_step:call(Gate, Enter, Left, [down]) of
        {go, Pid} -> to_process(Pid, Request, Leave);
        %% The server runs on another member.
        none when is_tuple(Ticket) -> activate(Request);
        Other -> sent_on(Other, Request)
    catch
        exit:{timeout, {gen_server, call, [Gate | _]} = Where} -> Leave(), exit({timeout, Where});
        exit:{_GateIsGone, {gen_server, call, [Gate | _]}} -> Leave(), again(Request)
    end.

cast_at_gate(Node, #request{sup = Sup, id = Id, what = {_, Message}} = Request, WithoutGate) ->
    Gate = {supervisorring_gate, Node},
    Cast = supervisorring_meta:gate_request({Sup, Id}, Message),
    try is_connected(Node, Request) andalso gen_server:call(Gate, Cast, left(Request)) of
        ok ->
            supervisorring_liveness:replied(Node),
            supervisorring_held_casts:taken_by({Sup, Id}, Node);
        false -> again(Request);
        full -> sent_on(full, Request);
        Refusal ->
            %% The gate may have just begun to pass on the caller's earlier casts.
            case supervisorring_held_casts:is_noted({Sup, Id}) of
                true -> cast_in_turn(pause(Request));
                false -> sent_on(Refusal, Request)
            end
    catch
        exit:{noproc, {gen_server, call, [Gate | _]}} -> WithoutGate(Request);
        %% It may have arrived.
        exit:{_Reason, {gen_server, call, [Gate | _]}} = Exit ->
            supervisorring_outcomes:failed(Sup, Id, Exit)
    end.

%% What a gate answered.
sent_on({at, Node}, #request{hops = Hops} = Request) when Hops < ?HOPS_AT_ONCE ->
    go({gate, Node}, Request#request{hops = Hops + 1});
sent_on({at, _Node}, Request) ->
    again(Request#request{hops = 0, pause = ?HOPS_PAUSE_MS});
sent_on({pid, Pid}, Request) ->
    go({pid, Pid}, Request);
sent_on(none, #request{sup = Sup} = Request) ->
    case supervisorring_on_demand:is(Sup, left(Request)) of
        true -> again(Request);
        false -> look(Request)
    end;
sent_on({failed, Reason}, Request) ->
    restart_or_exit(Reason, {not_started, Reason}, Request);
sent_on(again, Request) ->
    again(Request);
sent_on(full, _Request) ->
    exit({too_many_waiting_calls, {supervisorring, call, []}}).

%% It does not run at its owner: it may run elsewhere.
look(#request{sup = Sup, id = Id} = Request) ->
    case supervisorring_member:runs(Sup) of
        true -> go(place(Sup, Id, Request#request.until), Request);
        false when Request#request.guess =:= made -> find(Request);
        false -> not_running(Request)
    end.

%% To a member that has left since it was looked for nothing is sent: the child has moved.
to_process(Pid, Request, Leave) ->
    case is_connected(node(Pid), Request) of
        true -> send_to(Pid, Request, Leave);
        false -> Leave(), again(Request)
    end.

is_connected(Node, Request) -> supervisorring_step:connect(Node, left(Request), [down]) =:= true.

send_to(Pid, #request{sup = Sup, id = Id, what = {call, Message}} = Request, Leave) ->
    Answer = try call_process(uncached, {Sup, Id}, Pid, Message, left(Request)) after Leave() end,
    case Answer of
        {reply, Reply} -> Reply;
        {gone, Pid, Why} -> confirm_undelivered(Pid, Why, Request), again(Request)
    end;
%% The caller's next request may take another way, such as an old instance that passes it on. The
%% answer of the gate beside the process shows that the cast has arrived.
send_to(Pid, #request{sup = Sup, id = Id, what = {_, Message}}, Leave) ->
    gen_server:cast(Pid, supervisorring_meta:cast_for(Sup, Pid, Message)),
    Leave(),
    supervisorring_held_casts:taken_by({Sup, Id}, node(Pid)).

%% A cast to a child that does not run waits at its owner, behind those that wait there.
wait_at_owner(false, _Message, _Request) ->
    exit(not_now);
wait_at_owner(Owner, Message, #request{sup = Sup, id = Id} = Request) ->
    Expected = is_expected(Request),
    case supervisorring_routing:has_gate(Owner) of
        true when Expected =/= no ->
            try gen_server:call({supervisorring_gate, Owner}, {cast, {Sup, Id}, Message, wait},
                                left(Request)) of
                ok -> supervisorring_held_casts:waits_at({Sup, Id}, Owner);
                Other -> sent_on(Other, Request)
            catch
                exit:{noproc, _} -> exit(not_now);
                %% It may have arrived.
                exit:{_Reason, {gen_server, call, _}} = Exit ->
                    supervisorring_outcomes:failed(Sup, Id, Exit)
            end;
        true ->
            ok;
        _ ->
            exit(not_now)
    end.

not_running(Request) ->
    case is_expected(Request) of
        no -> exit({noproc, {supervisorring, call, []}});
        {fails, Reason} -> restart_or_exit(Reason, Reason, Request);
        Idle -> again(Request#request{idle = Idle})
    end.

%% A child that lacked a module, as under a code reloader, need not wait for the end of its backoff.
restart_or_exit({backoff, Reason}, Exit, #request{sup = Sup, id = Id} = Request) ->
    Owner = supervisorring_lookup:find(Sup, Id, left(Request)),
    case supervisorring_code:is_mended(Owner, Reason, left(Request)) of
        true ->
            Restart = fun() -> supervisorring_lookup:change(restart_child, [Sup, Id]) end,
            _ = supervisorring_step:run(Owner, Restart, left(Request), [down]),
            again(Request);
        false ->
            exit({Exit, {supervisorring, call, []}})
    end;
restart_or_exit(_Failure, Exit, _Request) ->
    exit({Exit, {supervisorring, call, []}}).

again(Request) -> find(pause(Request)).

pause(#request{pause = Pause} = Request) ->
    case left(Request) of
        0 ->
            exit({timeout, {supervisorring, call, []}});
        Left ->
            timer:sleep(min(Pause, Left)),
            Request#request{pause = min(2 * Pause + 1, ?LAST_PAUSE_MS)}
    end.

%% What the owner says of a child that does not run. An owner that cannot be asked may be on its
%% way out of the ring.
is_expected(#request{sup = Sup, id = Id, idle = Idle, what = {How, _}} = Request) ->
    Owner = supervisorring_lookup:find(Sup, Id, left(Request)),
    Ask = fun() -> explanation(Owner, Sup, Id) end,
    try element(2, supervisorring_step:run(Owner, Ask, left(Request), [down])) of
        #{failure := #{state := State, reason := Reason}} when State =/= retrying, How =:= call ->
            {fails, {State, Reason}};
        #{here := terminated, doing := <<>>} -> no;
        #{named := false, here := none, doing := <<>>} -> no;
        #{here := none, doing := <<>>} -> idle(Idle);
        _ -> unknown
    catch
        _:_ -> unknown
    end.

%% An owner without a quorum runs no child, and its list may be out of date.
explanation(Owner, Sup, Id) ->
    case erpc:call(Owner, supervisorring, explain, [Sup, Id], 5000) of
        #{here := none, doing := <<>>} = Absent ->
            case erpc:call(Owner, supervisorring, is_serving, [], 5000) of
                true -> Absent;
                false -> outage
            end;
        Other ->
            Other
    end.

idle(unknown) ->
    now_ms();
idle(Since) ->
    case now_ms() - Since > ?NO_SIGN_OF_LIFE_MS of
        true -> no;
        false -> Since
    end.

until(Timeout) -> supervisorring_deadline:from_timeout(Timeout).

left(#request{until = Until}) -> supervisorring_deadline:left(Until).

now_ms() ->
    erlang:monotonic_time(millisecond).
