%% A member of a GenServerring: the process that calls the callback module and speaks with the other
%% members.
%%
%% What has changed here goes to the relay at once, and by that one to all. supervisorring_peers
%% keeps who is up and what each has been told.
-module(supervisorring_replica).
-behaviour(gen_server).

-export([start_link/3]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

%% `pause': `none', or whether there are new changes since the last ones went out, a moment ago.
%% `unmerged': who has said something that is not merged yet. `missing': who has heard something of
%% a process that this member has not. `timer': the callback's timeout. `refused': what was last not
%% taken from a node.
-type state() :: #{name := atom(), callback := module(), shared := supervisorring_shared:t(),
                   peers := supervisorring_peers:t(), pause := none | unchanged | changed,
                   unmerged := [node()], missing := none | {pid(), Of :: pid(), pos_integer()},
                   timer := reference() | none,
                   refused := #{[node()] => atom()}}.

-type reaction() :: {noreply, state()} | {stop, Reason :: term(), state()}.

-define(API, 'Elixir.GenServerring').

-define(GOSSIP_MS, 1000).
-define(PAUSE_MS, 10).
%% For so long a member that starts waits for the others' answers.
-define(START_MS, 1000).
%% So late the callback module hears of the start: whoever starts the member can prepare for it.
-define(STARTED_MS, 20).
%% So long a member that was removed runs on.
-define(HALT_MS, 5000).

-import(supervisorring_shared, [members/1, forced_down/1]).

%% A member that starts again has what the others have before it is called. It would else count its
%% changes from the beginning, and they would be lost. The calling process asks, so that members
%% that start at once do not wait for each other.
-spec start_link(atom(), module(), supervisorring_shared:payload()) ->
          {ok, pid()} | {error, {already_started, pid()} | term()}.
start_link(Name, Callback, Payload) ->
    Kept = supervisorring_shared:kept(supervisorring_ring_file:read(Name)),
    gen_server:start_link({local, Name}, ?MODULE, {Name, Callback, Payload, Kept, ask(Name, Kept)},
                          []).

ask(_Name, none) ->
    [];
ask(Name, Kept) ->
    Until = {abs, erlang:monotonic_time(millisecond) + ?START_MS},
    Requests = [{Node, gen_server:send_request({Name, Node}, get_ring)}
                || Node <- 'Elixir.Supervisorring.Crdt':value(Kept), Node =/= node()],
    [{Node, Struct} || {Node, Request} <- Requests,
                       {reply, {ok, Struct}} <- [gen_server:receive_response(Request, Until)]].

-spec init({atom(), module(), supervisorring_shared:payload(), supervisorring_shared:set() | none,
            [{node(), map()}]}) -> {ok, state()}.
init({Name, Callback, Payload, Kept, Answers}) ->
    _ = process_flag(trap_exit, true), % for terminate/2
    Alone = supervisorring_shared:new(Kept, Payload),
    _ = erlang:send_after(?GOSSIP_MS, self(), {?MODULE, gossip}),
    _ = Kept =/= none andalso erlang:send_after(?STARTED_MS, self(), {?MODULE, started, Alone}),
    State = #{name => Name, callback => Callback, shared => Alone, timer => none, refused => #{},
              unmerged => [], missing => none, pause => none,
              peers => supervisorring_peers:new(Name)},
    ok = remember(State),
    Merge = fun({Node, Theirs}, Now) -> merge([Node], Theirs, Now) end,
    #{shared := Shared} = Ready = lists:foldl(Merge, State, Answers),
    {ok, tell(members(Shared) -- [node()], Ready)}.

%% ---- calls, casts and messages ------------------------------------------------------------------

-spec handle_call(term(), gen_server:from(), state()) ->
          {reply, Reply :: term(), state()} | reaction()
        | {stop, Reason :: term(), Reply :: term(), state()}.
handle_call(get_all, _From, #{shared := Shared} = State) ->
    {reply, members(Shared), State};
handle_call(get_up, _From, State) ->
    {reply, up(State), State};
handle_call(get_ring, _From, State) ->
    {reply, {ok, struct(State)}, State};
handle_call(supervisorring_status, _From, State) ->
    {reply, status(State), State};
handle_call({forced_down, Node}, _From, State0) when is_atom(Node) ->
    #{shared := Shared} = State = change(forced_down, {add, Node}, State0),
    {reply, forced_down(Shared), State};
handle_call({unforced_down, Node}, _From, #{name := Name, shared := Before} = State0)
  when is_atom(Node) ->
    #{shared := Shared} = State = change(forced_down, {remove, Node}, State0),
    _ = Shared =:= Before
        andalso logger:warning("GenServerring ~tp: ~tp was not forced down", [Name, Node]),
    {reply, forced_down(Shared), State};
handle_call(Request, From, State) ->
    called(handle_call, [Request, From], State).

-spec handle_cast(term(), state()) -> reaction().
handle_cast({reconcile, Said}, State) ->
    {From, Pid, N} = sender(Said),
    Hear = fun() -> heard(From, Pid, N, Said, State) end,
    {noreply, unless_forced_down(From, State, Hear)};
handle_cast({changes, Pid, Base, N, Part, Patch}, State) when is_pid(Pid), is_integer(Base) ->
    From = [node(Pid)],
    Hear = fun() -> changed(Pid, Base, N, Part, Patch, State) end,
    {noreply, unless_forced_down(From, State, Hear)};
handle_cast({has, Pid, Of, N}, State) when is_pid(Pid), is_pid(Of), is_integer(N) ->
    {noreply, unless_forced_down([node(Pid)], State, fun() -> has(Pid, Of, N, State) end)};
handle_cast({resend, Pid, Node}, State) when Pid =:= self() ->
    {noreply, unless_forced_down([Node], State, fun() -> tell_rest(Node, 0, State) end)};
handle_cast({resend, Pid, _Node}, State) when is_pid(Pid) ->
    {noreply, State};  % of the process before this one
handle_cast({add_node, Node}, #{shared := Shared} = State) when is_atom(Node) ->
    case lists:member(Node, members(Shared)) of
        true -> {noreply, State};
        false -> {noreply, tell([Node], change(node_set, {add, Node}, State))}
    end;
handle_cast({del_node, Node}, #{shared := Shared} = State) when is_atom(Node) ->
    case lists:member(Node, members(Shared)) of
        true -> {noreply, tell([Node] -- [node()], change(node_set, {remove, Node}, State))};
        false -> {noreply, State}
    end;
handle_cast(Request, State) ->
    called(handle_cast, [Request], State).

-spec handle_info(term(), state()) -> reaction().
handle_info({?MODULE, gossip}, State) ->
    _ = erlang:send_after(?GOSSIP_MS, self(), {?MODULE, gossip}),
    {noreply, gossip(State)};
handle_info({?MODULE, pause_over}, #{pause := changed} = State) ->
    {noreply, publish(State#{pause := none})};
handle_info({?MODULE, pause_over}, State) ->
    {noreply, State#{pause := none}};
handle_info({?MODULE, merge}, State) ->
    {noreply, merge_now(State)};
handle_info({?MODULE, started, Before}, #{name := Name, callback := Callback} = State) ->
    _ = Callback:handle_ring_change({{[], up(State)}, Name, init}),
    ok = tell_of_payload(Before, State),
    {noreply, State};
handle_info({?MODULE, halt}, #{name := Name} = State) ->
    case is_member(State) of
        true ->
            {noreply, State};
        false ->
            logger:warning("GenServerring ~tp: this node was removed, and stops", [Name]),
            ok = supervisorring_ring_file:delete(Name),
            ok = init:stop(),
            {noreply, State}
    end;
handle_info({timeout, Timer, ?MODULE}, #{timer := Timer} = State) ->
    called(handle_info, [timeout], State);
handle_info({timeout, _Cancelled, ?MODULE}, State) ->
    {noreply, State};
handle_info({'DOWN', Monitor, process, _, _} = Message, State0) ->
    #{peers := Peers0} = State = merge_now(State0),
    case supervisorring_peers:ended(Monitor, Peers0) of
        {ok, Peers} -> {noreply, publish(tell_of_ring(State, State#{peers := Peers}, nodedown))};
        unknown when is_tuple(Monitor) -> {noreply, State};  % of a member that is no longer up
        unknown -> called(handle_info, [Message], State)
    end;
%% As if exits were not trapped.
handle_info({'EXIT', _From, normal}, State) ->
    {noreply, State};
handle_info({'EXIT', _From, Reason}, State) ->
    {stop, Reason, State};
handle_info(Message, State) ->
    called(handle_info, [Message], State).

%% The last changes are not lost when a member stops in order.
-spec terminate(term(), state()) -> term().
terminate(_Reason, State) ->
    Told = tell(up(State) -- [node()], State),
    supervisorring_background:flush(?GOSSIP_MS),
    Told.

%% ---- the callback module ------------------------------------------------------------------------

%% Its state is the payload. Its timeout ends with the next message that is for it; the members'
%% messages leave it alone.
called(Function, Args, #{callback := Callback, shared := #{payload := Payload}} = State) ->
    Result = try apply(Callback, Function, Args ++ [Payload])
             catch throw:Thrown -> Thrown
             end,
    try answered(Result, State#{timer := none})
    catch throw:{unsupported_term, _} = Reason -> refuse(Reason, Args, Result, State)
    end.

%% The payload stays as it was, and a call exits with the reason.
refuse({_, Cause} = Reason, Args, Result, #{name := Name} = State) ->
    logger:error("GenServerring ~tp: refused a change: ~ts", [Name, Cause]),
    _ = case Args of
            [_, {_, [alias | Alias]}] -> Alias ! {'DOWN', Alias, process, self(), Reason};
            [_, {Caller, Monitor}] -> Caller ! {'DOWN', Monitor, process, self(), Reason};
            [_NoCall] -> ok
        end,
    case element(1, Result) of
        stop -> {stop, element(2, Result), State};
        _ -> {noreply, State}
    end.

answered({reply, Reply, New}, State) -> {reply, Reply, put_payload(New, State)};
answered({reply, Reply, New, Time}, State) -> {reply, Reply, wait(Time, put_payload(New, State))};
answered({noreply, New}, State) -> {noreply, put_payload(New, State)};
answered({noreply, New, Time}, State) -> {noreply, wait(Time, put_payload(New, State))};
answered({stop, Reason, New}, State) -> {stop, Reason, put_payload(New, State)};
answered({stop, Reason, Reply, New}, State) -> {stop, Reason, Reply, put_payload(New, State)};
answered(Other, State) -> {stop, {bad_return_value, Other}, State}.

wait(Time, State) when is_integer(Time) ->
    State#{timer := erlang:start_timer(Time, self(), ?MODULE)};
wait(Never, State) when Never =:= infinity; Never =:= hibernate ->
    State.

put_payload(New, #{shared := #{payload := Old} = Shared0} = State) ->
    case supervisorring_shared:put_payload(New, Shared0) of
        Shared0 -> State;
        #{payload := Merged} = Shared ->
            case supervisorring_payload:check(Merged, Old, members(Shared) -- [node()]) of
                ok -> publish(State#{shared := Shared});
                {error, Reason} -> throw(Reason)
            end
    end.

%% ---- changes by this member ---------------------------------------------------------------------

change(Which, Operation, #{shared := Shared} = State) ->
    Changed = State#{shared := supervisorring_shared:change(Which, Operation, Shared)},
    publish(tell_of_ring(State, adopt(State, Changed, []), gossip)).

%% To whom it is due, at once or when the pause after the last changes is over. A member takes about
%% as long for what each other one says as this takes here: with a large payload the pause is
%% longer, so that members have most of their time for other things.
publish(#{pause := none, shared := Shared, peers := Peers} = State) ->
    Up = up(State),
    case [Node || is_member(State), Node <- supervisorring_peers:due(Up, Shared, Peers)] of
        [] ->
            State;
        Due ->
            {Microseconds, #{peers := Told}} = timer:tc(fun() -> tell(Due, State) end),
            Pause = max(?PAUSE_MS, 4 * length(Up) * Microseconds div 1000),
            _ = erlang:send_after(Pause, self(), {?MODULE, pause_over}),
            State#{peers := supervisorring_peers:asked(Due, Told), pause := unchanged}
    end;
publish(State) ->
    State#{pause := changed}.

tell(Nodes, #{peers := Peers, shared := Shared} = State) ->
    State#{peers := supervisorring_peers:tell(Nodes, Shared, Peers)}.

%% To one member that is up, and to one that is not: it may have started without knowing the ring,
%% or be back after a partition.
gossip(State0) ->
    #{shared := Shared, peers := Peers0} = State = ask_for_missing(State0),
    case is_member(State) of
        true ->
            Up = up(State),
            Relay = supervisorring_peers:relay(Up, Peers0),
            Greet = fun(Node, Peers) -> supervisorring_peers:greet(Node, Relay, Shared, Peers) end,
            Peers = lists:foldl(Greet, Peers0, one_of(Up -- [node()])),
            Absent = members(Shared) -- [node() | Up ++ forced_down(Shared)],
            publish(tell(connected(one_of(Absent)), State#{peers := Peers}));
        false ->
            _ = erlang:send_after(?HALT_MS, self(), {?MODULE, halt}),
            State
    end.

is_member(#{shared := Shared}) -> lists:member(node(), members(Shared)).

%% Each in turn.
one_of([]) ->
    [];
one_of(Nodes) ->
    Turn = erlang:system_time(second) + erlang:phash2(node()),
    [lists:nth(1 + Turn rem length(Nodes), Nodes)].

connected(Nodes) ->
    Connected = [Node || Node <- Nodes, lists:member(Node, nodes(connected))],
    _ = [spawn(net_kernel, connect_node, [Node]) || Node <- Nodes -- Connected],
    Connected.

%% ---- what others say ----------------------------------------------------------------------------

%% Nobody says what a program casts itself.
sender(#{from_node := [Node], supervisorring := {Pid, N}}) when node(Pid) =:= Node, is_integer(N) ->
    {[Node], Pid, N};
sender(#{from_node := [Node]}) when is_atom(Node) ->
    {[Node], undefined, 0};
sender(_Said) ->
    {[], undefined, 0}.

unless_forced_down(From, #{shared := Shared} = State, Hear) ->
    case From -- forced_down(Shared) of
        From -> Hear();
        _ -> State
    end.

%% A whole state. The sender may be unknown, and is known after it.
heard(From, Pid, N, Said, State0) ->
    #{peers := Peers} = State = merge_and_tell(From, Said, State0),
    case From -- [node()] of
        [Node] ->
            Heard = supervisorring_peers:said(Node, Pid, {N, Said}, Peers),
            publish(answer(Node, State#{peers := Heard}));
        [] ->
            State
    end.

%% Changes. They are merged after the messages that wait already: where many come, all at once. What
%% is whole is merged before a part of the next state takes its place: the rest may never come.
changed(Pid, Base, N, Part, Patch, #{name := Name, unmerged := Unmerged} = State1) ->
    Node = node(Pid),
    State0 = case Part =:= more andalso lists:member(Node, Unmerged) of
                 true -> merge_now(State1);
                 false -> State1
             end,
    #{peers := Peers} = State = tell_of_ring(State0, adopt(State0, State0, [Node]), gossip),
    case supervisorring_peers:patched(Pid, Base, Patch, Peers) of
        {ok, Theirs} ->
            Heard = State#{peers := supervisorring_peers:said(Node, Pid, {N, Theirs}, Peers)},
            merge_later(Node, Part, Heard);
        unknown ->
            ok = supervisorring_remote:cast({Name, Node}, {resend, Pid, node()}),
            State
    end.

%% The relay has told that member something. If this one has not heard of it, it may be under way:
%% that shows until the next gossip. Who says what it has of this member asks for the rest.
has(Pid, Of, N, State) when Of =:= self() ->
    tell_rest(node(Pid), N, State);
has(Pid, Of, N, #{shared := Shared, peers := Peers} = State) ->
    Known = State#{peers := supervisorring_peers:has(node(Pid), Peers)},
    case {lists:member(node(Pid), members(Shared)), supervisorring_peers:has_heard(Of, N, Peers)} of
        {false, _} -> tell([node(Pid)], State);
        {true, true} -> Known;
        {true, false} -> Known#{missing := {Pid, Of, N}}
    end.

tell_rest(Node, N, #{peers := Peers} = State) ->
    tell([Node], State#{peers := supervisorring_peers:has_of_this(Node, N, Peers)}).

ask_for_missing(#{missing := none} = State) ->
    State;
ask_for_missing(#{missing := {Pid, Of, N}, name := Name, peers := Peers} = State) ->
    Node = node(Pid),
    _ = supervisorring_peers:has_heard(Of, N, Peers)
        orelse supervisorring_remote:cast(
                 {Name, Node}, {has, self(), Pid, supervisorring_peers:heard_of(Node, Peers)}),
    State#{missing := none}.

%% Of a state that lacks a part, what is missing would count as removed.
merge_later(_Node, more, State) ->
    State;
merge_later(Node, all, #{unmerged := Nodes} = State) ->
    _ = Nodes =:= [] andalso (self() ! {?MODULE, merge}),
    State#{unmerged := lists:umerge(Nodes, [Node])}.

merge_now(#{unmerged := Nodes, peers := Peers} = State) ->
    Merge = fun({Node, Theirs}, Now) -> answer(Node, merge_and_tell([Node], Theirs, Now)) end,
    publish(lists:foldl(Merge, State#{unmerged := []}, supervisorring_peers:states(Nodes, Peers))).

merge_and_tell(From, Theirs, #{shared := Before} = State) ->
    Merged = tell_of_ring(State, merge(From, Theirs, State), gossip),
    ok = tell_of_payload(Before, Merged),
    Merged.

%% Who is new; also who is no member any more, so that it learns of that.
answer(Node, #{shared := Shared, peers := Peers0} = State) ->
    {IsNew, Peers} = supervisorring_peers:merged(Node, Shared, Peers0),
    tell([Node || IsNew, is_member(State)], State#{peers := Peers}).

merge(From, Theirs, #{name := Name, shared := Shared0, refused := Refused} = State) ->
    case supervisorring_shared:merge(Theirs, Shared0) of
        {ok, Shared} ->
            adopt(State, State#{shared := Shared, refused := maps:remove(From, Refused)}, From);
        {error, What, _Term} when map_get(From, Refused) =:= What ->
            State;
        {error, What, Term} ->
            logger:warning("GenServerring ~tp: took nothing from ~tp, whose ~tp does not fit: ~0tP",
                           [Name, hd(From ++ [nobody]), What, Term, 15]),
            State#{refused := Refused#{From => What}}
    end.

%% ---- what follows from a change -----------------------------------------------------------------

%% New members count as up until they prove not to be, and so does who was heard.
adopt(#{shared := #{node_set := Set} = Old}, #{shared := Shared, peers := Peers} = State, Heard) ->
    Members = members(Shared),
    Candidates = supervisorring_peers:up(Peers) ++ (Members -- members(Old)) ++ Heard,
    Up = [Node || Node <- Members -- [node()], is_alive(), lists:member(Node, Candidates)],
    ok = case Shared of
             #{node_set := Set} -> ok;
             _ -> remember(State)
         end,
    State#{peers := supervisorring_peers:keep(Up, Peers)}.

remember(#{name := Name, shared := #{node_set := Set}}) ->
    supervisorring_ring_file:write(Name, Set).

tell_of_ring(#{shared := Old} = Before, #{name := Name, callback := Callback} = State, Reason) ->
    #{shared := Shared} = State,
    Was = up(Before),
    _ = case {members(Shared), up(State)} =:= {members(Old), Was} of
            true -> ok;
            false -> Callback:handle_ring_change({{Was, up(State)}, Name, Reason})
        end,
    State.

tell_of_payload(#{payload := Payload}, #{shared := #{payload := Payload}}) ->
    ok;
tell_of_payload(Old, #{callback := Callback, shared := #{payload := Payload} = Shared}) ->
    _ = supervisorring_shared:value(Old) =:= supervisorring_shared:value(Shared)
        orelse Callback:handle_state_change(Payload),
    ok.

%% ---- answers ------------------------------------------------------------------------------------

up(#{peers := Peers, shared := Shared}) ->
    Up = [node() | supervisorring_peers:up(Peers)],
    [Node || Node <- members(Shared), lists:member(Node, Up)] -- forced_down(Shared).

%% As the original keeps it.
struct(#{callback := Callback, peers := Peers, shared := #{node_set := Set} = Shared}) ->
    #{vclock := Clock} = Set,
    UpSet = supervisorring_elixir:map_set([node() | supervisorring_peers:up(Peers)]),
    Counter = supervisorring_clock:count(self(), Clock),
    maps:merge(?API:'__struct__'(), Shared#{up_set => UpSet, counter => Counter,
                                            callback => Callback}).

%% As a member in C++ answers it.
status(#{shared := #{payload := Payload} = Shared, peers := Peers} = State) ->
    Relay = supervisorring_peers:relay(up(State), Peers),
    #{up => up(State), payload_bytes => erlang:external_size(Payload),
      clock_entries => case Payload of
                           #{vclock := Clock} -> length(Clock);
                           _ -> 0
                       end,
      members => maps:from_list(
                   [{Node, (supervisorring_peers:status(Node, Relay, Payload, Peers))#{
                             forced_down => lists:member(Node, forced_down(Shared))}}
                    || Node <- members(Shared) -- [node()]])}.
