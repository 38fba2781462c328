%% The owner of the program: starts it as a port, tells it what there is (supervisorring_inputs),
%% has its orders carried out (supervisorring_orders), and replaces it when it dies.
%%
%% Each life of the program is a generation. A program that is silent for a second is killed. One
%% that is busy or transferring a large frame gets most of the lease, and the time for which it
%% waits for a processor does not count.
%%
%% The lease: without a program children run on for lease_ms after its last sign of life. Then they
%% are stopped, and only then gossip is no longer acknowledged: no other member starts them earlier.
-module(supervisorring_port).
-behaviour(gen_server).

-include("../supervisorring.hrl").

-export([start_link/1, leave/2, program/0]).
-export_type([leave_cause/0, left/0]).
-export([init/1, handle_continue/2, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

%% The owner reaches the layers above it through a handler module with these callbacks.
-callback execute(supervisorring_protocol:member_command(),
                  supervisorring_protocol:generation()) -> Ignored :: term().
%% Returns the registered processes that a new program speaks for.
-callback relays() -> supervisorring_protocol:relays().
%% Runs when a program has ended, and before each one starts.
-callback program_gone() -> ok.
%% Runs in a process of its own when the lease ends, and returns the number of children.
-callback stop_all_children() -> non_neg_integer().
%% Runs when this member has left the ring.
-callback left() -> ok.

-define(TICK_MS, 200).
-define(SILENT_TICKS, 5).           % heartbeats come every 200 ms
-define(SILENT_TICKS_AT_START, 25). % loading the program and its files
-define(FLUSH_MS, 1000).            % for the last log lines and messages
-define(MIN_HEAP_WORDS, 16000).     % It keeps little, so its heap would fill with each frame.
-define(PIPE_BYTES, 65536).
-define(EXIT_MS, 10000).            % Only a disk that hangs takes so long.
-define(LOAD_MS, 1000).             % The program waits so long for the first worker process.
-define(TELL_TIMEOUT_MS, 25000).    % for all steps of a leave that follow the handoffs

%% `forget' is for good, and `fault' is a stop that nobody has asked for.
-type leave_cause() :: stop | forget | fault.
-type left() :: ok | {error, not_replicated | {not_handed_off, Children :: pos_integer()}}.

-record(state,
        {handler :: module(),
         phase = down :: down | starting | attached | left,
         port :: port() | undefined,
         inputs = supervisorring_inputs:none(0) :: supervisorring_inputs:inputs(),
         os_pid :: non_neg_integer() | undefined,
         process :: supervisorring_program:process() | undefined,
         node :: node() | undefined,           % this node's name when the program attached
         generation = 0 :: non_neg_integer(),
         orders :: supervisorring_orders:orders(),
         workers = #{} :: #{Owner :: pid() => supervisorring_worker_port:group()},
         silent = 0 :: non_neg_integer(),      % ticks
         traffic = 0 :: non_neg_integer(),     % at the last silent tick
         cpu_ms = 0 :: integer(),              % likewise
         started_at = 0 :: integer(),
         at_work_since = 0 :: integer(),       % its start, until it has attached
         short_lives = 0 :: non_neg_integer(),
         ready = false :: boolean(),
         halted = none :: none | {refused, Why :: term()}
                        | {halt, Status :: integer(), Why :: term()},
         sign_of_life :: integer(),            % of any generation
                ticked_at :: integer(),
         lease = running :: running | ending | ended,
         why_none = starting :: term(),        % why there is no program
         left_with = ok :: left(),
         leaving = [] :: [gen_server:from()]}). % who waits until this member has left

-type noreply() :: {noreply, #state{}} | {noreply, #state{}, 0 | 1}.

%% Starts the owner, and by it the program.
-spec start_link(Handler :: module()) -> {ok, pid()} | {error, term()}.
start_link(Handler) ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, Handler, []).

%% Has this member leave the ring. Handing its children off may take HandOverMs.
-spec leave(leave_cause(), HandOverMs :: non_neg_integer()) -> left().
leave(Cause, HandOverMs) ->
    Leave = {leave, Cause, HandOverMs},
    case await(gen_server:send_request(?MODULE, Leave), HandOverMs + ?TELL_TIMEOUT_MS) of
        {reply, Result} -> Result;
        {error, {Reason, _}} -> exit({Reason, {gen_server, call, [?MODULE, Leave]}});
        timeout -> exit({timeout, {gen_server, call, [?MODULE, Leave]}})
    end.

%% Waits in slices, so that a pause of this BEAM uses up only one of them.
await(Request, Ms) when Ms =< ?TICK_MS -> gen_server:receive_response(Request, Ms);
await(Request, Ms) ->
    case gen_server:wait_response(Request, ?TICK_MS) of
        timeout -> await(Request, Ms - ?TICK_MS);
        Response -> Response
    end.

%% The program that runs now: its operating system's pid, which of its line it is, and
%% whether it does its work.
-spec program() -> #{os_pid := non_neg_integer() | undefined, generation := non_neg_integer(),
                     ready := boolean()}.
program() ->
    gen_server:call(?MODULE, program).

%% The process

-spec init(Handler :: module()) -> {ok, #state{}, {continue, start}}.
init(Handler) ->
    process_flag(trap_exit, true),
    process_flag(message_queue_data, off_heap),
    _ = process_flag(min_heap_size, ?MIN_HEAP_WORDS),
    _ = process_flag(priority, high),
    _ = net_kernel:monitor_nodes(true, [{node_type, all}, nodedown_reason]),
    lists:foreach(fun supervisorring_tcp:limit_backoff/1, nodes(connected)),
    erlang:send_after(?TICK_MS, self(), tick),
    supervisorring_port_state:set(has_left, false),
    %% An owner before this one may have left a program that is stopped.
    supervisorring_program:kill(supervisorring_port_state:get(os_process, undefined)),
    {ok, #state{handler = Handler, orders = supervisorring_orders:new(Handler, 0),
                generation = supervisorring_port_state:get(generation, 0), sign_of_life = now_ms(),
                ticked_at = now_ms()},
     {continue, start}}.

-spec handle_continue(start, #state{}) -> noreply().
handle_continue(start, State) ->
    noreply(start_program(State)).

-spec handle_call(program | {leave, leave_cause(), integer()} | term(), gen_server:from(),
                  #state{}) -> noreply().
handle_call(program, From, State) ->
    gen_server:reply(From, #{os_pid => State#state.os_pid, generation => State#state.generation,
                             ready => State#state.ready}),
    noreply(State);
handle_call({leave, _, _}, From, #state{phase = Phase, lease = ended} = State)
  when Phase =/= attached ->
    noreply(program_left(State#state{leaving = [From]}));
%% Kept until it is done, as what others ask: a successor of the program goes on with it.
handle_call({leave, _, _} = Leave, From, #state{leaving = []} = State) ->
    supervisorring_inputs:request_message(leave, Leave),
    noreply(State#state{leaving = [From]});
handle_call({leave, _, _}, From, #state{leaving = Others} = State) ->
    noreply(State#state{leaving = [From | Others]});
handle_call(_Unknown, _From, State) ->
    noreply(State).

-spec handle_cast(term(), #state{}) -> noreply().
handle_cast(_Unknown, State) ->
    noreply(State).

-spec handle_info(term(), #state{}) -> noreply().
handle_info(timeout, #state{inputs = Inputs} = State) ->
    {noreply, flush(State#state{inputs = supervisorring_inputs:waited(Inputs)})};
handle_info(Message, State) ->
    noreply(handle(Message, State)).

%% What has gathered for the program is written when no message is left to handle, and before
%% its orders are carried out, which may take a while.
noreply(#state{inputs = Inputs} = State) ->
    case supervisorring_inputs:due(Inputs) of
        no -> {noreply, State};
        {within, Milliseconds} -> {noreply, State, Milliseconds};
        now -> noreply(flush(State))
    end.

handle({Port, {data, Frame}}, #state{port = Port} = State) ->
    handle_frame(Frame, flush(State#state{silent = 0, sign_of_life = now_ms()}));
handle({?ORDER, {relay, Bytes}}, State) ->
    lists:foldl(fun report/2, State, supervisorring_worker_port:pieces(Bytes));
handle({?ORDER, {workers_up, #{port := Owner}} = Up}, #state{workers = Workers} = State) ->
    report(case Workers of #{Owner := _} -> Up; #{} -> none end, State);
handle({'EXIT', Owner, Reason}, #state{workers = Workers} = State)
  when is_map_key(Owner, Workers) ->
    {Group, Others} = maps:take(Owner, Workers),
    report({workers_gone, Group, supervisorring_worker_port:describe(Reason)},
           State#state{workers = Others});
handle({?ORDER, Message}, State) ->
    take(Message, State);
handle({nodeup, Node, _Info}, State) ->
    supervisorring_tcp:limit_backoff(Node),
    case supervisorring_long_orders:can_be_member(Node) of
        true -> report({nodeup, Node}, State);
        false -> State
    end;
handle({nodedown, Node, Info}, State) ->
    Why = proplists:get_value(nodedown_reason, Info, connection_closed),
    report({nodedown, Node, text(Why)}, State);
handle({not_connected, Node, Why}, State) ->
    report({nodedown, Node, Why}, State);
handle(tick, State) ->
    erlang:send_after(?TICK_MS, self(), tick),
    Inputs = supervisorring_inputs:report_resources(State#state.inputs),
    Ticked = skip_pause(State#state{inputs = Inputs}),
    Elapsed = min(Ticked#state.ticked_at - State#state.ticked_at, 2 * ?TICK_MS),
    check_lease(check_life(skip_work(Elapsed, Ticked)));
handle(write_again, #state{inputs = Inputs} = State) ->
    State#state{inputs = supervisorring_inputs:write_again(Inputs)};
handle(start, State) ->
    start_program(State);
handle({children_stopped, _Count}, #state{leaving = [_ | _]} = State) ->
    program_left(State);
handle({children_stopped, Count}, State) ->
    lease_ended(Count, State);
handle({Port, {exit_status, Status}}, #state{port = Port} = State) ->
    program_ended({exit_status, Status}, State);
handle({'EXIT', Port, Reason}, #state{port = Port} = State) ->
    program_ended(Reason, State);
handle({'EXIT', Pid, killed}, #state{lease = ending} = State) when is_pid(Pid) ->
    end_lease(helper_failed(Pid, killed, State));
handle({'EXIT', Pid, Reason}, State) when is_pid(Pid), Reason =/= normal ->
    helper_failed(Pid, Reason, State);
handle(Message, #state{orders = Before} = State) ->
    {Input, Orders} = supervisorring_orders:outcome(Message, Before),
    report(Input, State#state{orders = Orders}).

helper_failed(Pid, Reason, #state{orders = Before} = State) ->
    case supervisorring_orders:helper_failed(Pid, Reason, Before) of
        {ok, Orders} -> State#state{orders = Orders};
        {replace_program, Orders} -> kill(State#state{orders = Orders})
    end.

-spec terminate(term(), #state{}) -> ok.
terminate(_Reason, #state{port = Port, process = Process} = State) ->
    _ = stop_workers(State),
    supervisorring_program:close(Port, Process),
    supervisorring_background:flush(?FLUSH_MS).

%% Lives of the program

start_program(#state{phase = down, lease = ending} = State) ->
    erlang:send_after(?TICK_MS, self(), start),
    State;
start_program(#state{phase = down, generation = Before, orders = Orders} = State) ->
    supervisorring_hiding:set(false),
    Generation = Before + 1,
    supervisorring_port_state:set(generation, Generation),
    Now = now_ms(),
    State1 = State#state{generation = Generation, started_at = Now, at_work_since = Now, silent = 0,
                         ready = false,
                         inputs = supervisorring_inputs:none(Generation),
                         orders = supervisorring_orders:next_life(Generation, Orders)},
    case load_workers(supervisorring_settings:get(workers), State1) of
        {ok, Loading} -> open_program(Loading);
        {refused, Why} -> program_ended(refused, handle_program({refused, Why}, State1))
    end;
start_program(State) ->
    State.

open_program(#state{generation = Generation, handler = Handler} = State) ->
    case supervisorring_program:open() of
        {ok, Port, OsPid, Process} ->
            supervisorring_port_state:set(os_process, Process),
            Inputs = supervisorring_inputs:open(Port, Generation, Handler:relays()),
            State#state{phase = starting, port = Port, os_pid = OsPid, process = Process,
                        node = node(), inputs = Inputs};
        {error, Reason} ->
            program_ended(Reason, State)
    end.

%% Most libraries load at once, and then the program knows their classes before its first child. A
%% member that has not served yet does not start with a library that is refused.
load_workers([], State) ->
    {ok, State};
load_workers(_Libraries, State) ->
    Owner = supervisorring_worker_port:start_link([]),
    Loading = {ok, State#state{workers = #{Owner => []}}},
    HasServed = supervisorring_port_state:get(acks, false),
    receive
        {'EXIT', Owner, {shutdown, {refused, Why}}} when not HasServed -> {refused, Why};
        {'EXIT', Owner, _} = Gone -> self() ! Gone, Loading;
        {?ORDER, {workers_up, #{port := Owner}}} = Up -> self() ! Up, Loading
    after ?LOAD_MS -> Loading
    end.

owners_of(Group, Workers) -> [Owner || {Owner, Of} <- maps:to_list(Workers), Of =:= Group].

%% The worker processes end with their program, so that its fencing also holds for their children.
stop_workers(#state{workers = Workers} = State) ->
    lists:foreach(fun supervisorring_worker_port:stop/1, maps:keys(Workers)),
    lists:foreach(fun supervisorring_worker_port:await_stop/1, maps:keys(Workers)),
    State#state{workers = #{}}.

program_ended(_Reason, #state{halted = Halted} = State) when Halted =/= none ->
    program_ended(Halted, State#state{halted = none});
program_ended(Reason, #state{at_work_since = Since} = State) ->
    supervisorring_program:close(State#state.port, undefined),
    Short = supervisorring_program:short_lives(Reason, now_ms() - Since,
                                               State#state.short_lives),
    BackOff = supervisorring_program:back_off(Short),
    log(level(Reason, State), "the program ~ts; ~ts",
        [supervisorring_program:describe(Reason), supervisorring_program:announce(BackOff)]),
    %% Its orders are void from here on: also for calls and proxies.
    Generation = State#state.generation,
    Orders = supervisorring_orders:next_life(Generation, State#state.orders),
    State1 = stop_workers(State#state{phase = down, port = undefined, os_pid = undefined,
                                      ready = false, short_lives = Short, why_none = Reason,
                                      inputs = supervisorring_inputs:none(Generation),
                                      orders = Orders}),
    case BackOff of
        0 ->
            start_program(State1);
        _ ->
            erlang:send_after(BackOff, self(), start),
            refuse_fatal(State1),
            give_up_early(State1)
    end.

%% A request that each of so many short-lived programs had may be what they die of.
refuse_fatal(State) ->
    Lives = supervisorring_program:short_lives(),
    case supervisorring_pending:unanswered_by(Lives) of
        [] ->
            ok;
        Fatal ->
            [begin refuse(Seq, State), supervisorring_pending:drop(Seq) end || Seq <- Fatal],
            log(error, "~b requests are given up: ~b programs in a row died having them",
                [length(Fatal), Lives])
    end.

%% A file that is not there, or a refusal, is news once.
level({exit_status, _}, _State) -> error;
level(epipe, _State) -> error;
level(Reason, #state{why_none = Reason}) -> debug;
level(Reason, _State) ->
    case supervisorring_program:is_planned(Reason) of
        true -> notice;
        false -> error
    end.

program_left(State) ->
    program_left(State#state.left_with, State).

program_left(Result, #state{leaving = Leaving, handler = Handler} = Before) ->
    State = stop_workers(Before),
    supervisorring_pending:answered(leave),
    supervisorring_port_state:set(has_left, true),
    supervisorring_port_state:set(acks, false),
    supervisorring_program:close(State#state.port, undefined),
    %% The program dies with this BEAM, and has yet to move its write-ahead logs into the databases.
    supervisorring_program:await_exit(State#state.process, ?EXIT_MS) orelse
        log(warning, "the program has not exited within ~b ms, so its databases may be complete "
            "only together with their -wal files", [?EXIT_MS]),
    supervisorring_background:flush(?FLUSH_MS),
    [gen_server:reply(From, Result) || From <- Leaving],
    supervisorring_hiding:set(false),
    Handler:left(),
    refuse_all(State#state{phase = left, port = undefined, leaving = [], ready = false,
                           inputs = supervisorring_inputs:none(State#state.generation),
                           lease = ended, why_none = left}).

kill(#state{process = Process} = State) ->
    supervisorring_program:kill(Process),
    State.

%% The second silent tick only takes the readings with which the later ones compare theirs.
skip_work(Elapsed, #state{phase = Phase, silent = Silent, os_pid = OsPid} = Before)
  when Phase =:= attached, Silent >= 2, Silent < ?SILENT_TICKS;
       Phase =:= starting, Silent >= 2, Silent < ?SILENT_TICKS_AT_START ->
    State = Before#state{traffic = supervisorring_os_process:traffic(OsPid),
                         cpu_ms = supervisorring_os_process:cpu_ms(OsPid)},
    case Silent > 2 andalso supervisorring_os_process:activity(OsPid) of
        runnable ->
            Starved = max(0, Elapsed - (State#state.cpu_ms - Before#state.cpu_ms)),
            excuse_silence(State#state{sign_of_life = State#state.sign_of_life + Starved});
        awaits_disk ->
            excuse_silence(State);
        idle when State#state.traffic - Before#state.traffic >= ?PIPE_BYTES ->
            excuse_silence(State);
        _ ->
            State
    end;
skip_work(_Elapsed, State) ->
    State.

%% The rest of the lease is for a successor.
excuse_silence(#state{sign_of_life = Last} = State) ->
    case now_ms() - Last < supervisorring_settings:get(lease_ms) * 3 div 5 of
        true -> State#state{silent = 2};
        false -> State
    end.

check_life(#state{phase = Phase} = State) when Phase =:= down; Phase =:= left ->
    State;
check_life(#state{node = Node, phase = attached} = State) when Node =/= node() ->
    log(notice, "this node's name is ~ts now: the program is replaced", [node()]),
    kill(State#state{node = node()});
check_life(#state{silent = Silent, phase = Phase} = State) ->
    Limit = case Phase of starting -> ?SILENT_TICKS_AT_START; attached -> ?SILENT_TICKS end,
    case Silent + 1 of
        Limit ->
            log(error, "the program, pid ~b, has been silent for ~b ms: it is killed",
                [State#state.os_pid, Limit * ?TICK_MS]),
            kill(State#state{silent = Limit});
        Ticks when Ticks > 2 * Limit ->
            %% Not even its end is seen.
            program_ended(not_ended_by_kill, State);
        Ticks ->
            State#state{silent = Ticks}
    end.

%% The lease

%% The time for which this BEAM itself did not run says nothing about the program.
skip_pause(#state{ticked_at = Before, sign_of_life = Last} = State) ->
    Now = now_ms(),
    State#state{ticked_at = Now,
                sign_of_life = min(Now, Last + max(0, Now - Before - 2 * ?TICK_MS))}.

check_lease(#state{lease = running, sign_of_life = Last} = State) ->
    case now_ms() - Last >= supervisorring_settings:get(lease_ms) of
        true -> end_lease(State);
        false -> State
    end;
check_lease(State) ->
    State.

%% Where no program has been yet, one whose file is missing, or that refuses, does not come
%% within the lease either.
give_up_early(#state{why_none = Why, lease = running} = State)
  when element(1, Why) =/= exit_status ->
    case supervisorring_port_state:get(acks, false) of
        false -> end_lease(State);
        true -> State
    end;
give_up_early(State) ->
    State.

end_lease(#state{handler = Handler} = State) ->
    Owner = self(),
    spawn_link(fun() -> Owner ! {children_stopped, Handler:stop_all_children()} end),
    %% One that is silent must not come back to children that are gone.
    kill(State#state{lease = ending}).

lease_ended(Count, State) ->
    supervisorring_port_state:set(acks, false),
    log(error, "no program for ~b ms: the lease has ended, ~b children were stopped, gossip is not "
        "acknowledged any more", [now_ms() - State#state.sign_of_life, Count]),
    refuse_all(State#state{lease = ended}).

refuse_all(State) ->
    [refuse(Seq, State) || Seq <- supervisorring_pending:all()],
    State.

%% What is waited for on this node, maybe without a time-out. Callers elsewhere are answered by the
%% program that comes, if one does.
refuse(Seq, #state{why_none = Why, handler = Handler, generation = Generation}) ->
    case supervisorring_pending:lookup(Seq) of
        {Tag, {request, ReqId, Function, Args}, _} ->
            ReqId ! {ReqId, {exit, {{no_program, Why}, {supervisorring, Function, Args}}}},
            supervisorring_pending:answered(Tag);
        {_Tag, {supervisor, Sup}, _} ->
            _ = Handler:execute({supervisor_refused, Sup, {no_program, Why}}, Generation),
            ok;
        {Tag, {message, To, {'$gen_call', {Caller, _} = From, Request}}, SentTo}
          when node(Caller) =:= node(); Why =:= left ->
            Locals = [Local || #{local := Local} <- supervisorring_supervisors:all()],
            [begin
                 supervisorring_remote:reply(From, refusal(Request, Why, SentTo)),
                 supervisorring_pending:answered(Tag)
             end || lists:member(To, [whereis('Elixir.NanoRing') | Locals])],
            ok;
        _ ->
            ok
    end.

%% Callers take `left' to mean that nothing has changed. A program that has got the request may have
%% made the change, so the answer is that of a lost member.
refusal(Request, Why, SentTo) ->
    case Why =:= left andalso SentTo > 0 andalso is_change(Request) of
        true -> {error, noconnection};
        false -> alone(Request, Why)
    end.

is_change({routed, _Hops, Request}) ->
    is_change(Request);
is_change({fall_back, _Request, _Owner, _View, _Reason}) ->
    true;
is_change({Tag, _SpecOrId}) ->
    lists:member(Tag, [add_child, add_child_here, start_new_child, terminate_child, restart_child,
                       delete_child]);
is_change(_Other) ->
    false.

%% What a supervisor answers whose children have been stopped (OTP's calls of it wait for ever), and
%% 'Elixir.NanoRing': the members as they were last known, of whom none counts as up.
alone(which_children, _Why) -> [];
alone(count_children, _Why) -> [{specs, 0}, {active, 0}, {supervisors, 0}, {workers, 0}];
alone(get_all, _Why) ->
    maps:get(node_set, supervisorring_ring:view(), 'Elixir.LWWElemSet':new());
alone(get_up, _Why) -> 'Elixir.LWWElemSet':new();
alone(_Request, Why) -> {error, {no_program, Why}}.

%% What comes from the program

handle_frame(Frame, State) ->
    try supervisorring_undecodable:frame(Frame) of
        Steps -> lists:foldl(fun substitute/2, State, Steps)
    catch
        error:_ -> not_ours(Frame, State)
    end.

substitute({order, Order}, State) ->
    handle_program(Order, State);
substitute({input, Input}, State) ->
    report(Input, State);
substitute({attach_again, Attach}, #state{inputs = Inputs} = State) ->
    State#state{inputs = supervisorring_inputs:attach_again(Attach, Inputs)}.

not_ours(What, State) ->
    log(error, "~ts is not the program that belongs here, it sends ~tP",
        [supervisorring_config:program(), What, 10]),
    kill(State).

-spec handle_program(supervisorring_protocol:command(), #state{}) -> #state{}.
handle_program({heartbeat}, State) ->
    State;
handle_program({attached, Version, OsPid}, #state{phase = starting} = State) ->
    log(debug, "program ~ts attached, pid ~b", [Version, OsPid]),
    State#state{phase = attached, at_work_since = now_ms(),
                inputs = supervisorring_inputs:attached(State#state.inputs)};
handle_program({ready}, State) ->
    supervisorring_port_state:set(acks, true),
    logger:compare_levels(supervisorring_config:log_level(), info) =:= gt orelse
        log(info, "the program, pid ~b, is ready after ~b ms",
            [State#state.os_pid, now_ms() - State#state.started_at]),
    State#state{ready = true, lease = running};
handle_program({unreadable, Bytes, Why}, State) ->
    lists:foldl(fun substitute/2, State, supervisorring_undecodable:unreadable(Bytes, Why));
handle_program({start_workers, Group}, #state{workers = Workers} = State) ->
    case owners_of(Group, Workers) of
        [] ->
            State#state{workers = Workers#{supervisorring_worker_port:start_link(Group) => Group}};
        [_] ->
            State
    end;
handle_program({stop_workers, Group}, #state{workers = Workers} = State) ->
    lists:foreach(fun supervisorring_worker_port:stop/1, owners_of(Group, Workers)),
    State;
handle_program({acks, Acks}, State) ->
    supervisorring_port_state:set(acks, Acks),
    State;
handle_program({refused, Text}, State) ->
    log(level({refused, Text}, State), "the program refuses to start: ~ts", [text(Text)]),
    State#state{halted = {refused, Text}};
handle_program({not_handed_off, Count}, State) ->
    State#state{left_with = {error, {not_handed_off, Count}}};
handle_program({halt, 0, _Why}, State) ->
    program_left(State);
handle_program({halt, 7, Why}, State) ->
    log(notice, "this node has been removed from the ring and stops: ~ts", [text(Why)]),
    init:stop(),
    program_left(State);
handle_program({halt, 14, Why}, State) ->
    log(error, "this node has ~ts", [text(Why)]),
    program_left({error, not_replicated}, State);
handle_program({halt, Status, Why}, State) ->
    log(level({halt, Status, Why}, State), "the program gives up, status ~b: ~ts",
        [Status, text(Why)]),
    supervisorring_port_state:set(acks, false),
    State#state{halted = {halt, Status, Why}};
handle_program(Order, #state{orders = Orders, inputs = Inputs} = State) ->
    try
        State#state{orders = supervisorring_orders:perform(Order, Orders),
                    inputs = supervisorring_inputs:ordered(Order, Inputs)}
    catch
        Class:Reason:Stack ->
            log(error, "an order could not be carried out: ~tP~n~tp",
                [Order, 20, {Class, Reason, Stack}]),
            State
    end.

%% What comes for the program

take({request, Seq}, #state{lease = ended, phase = Phase} = State) when Phase =/= attached ->
    refuse(Seq, State),
    State;
take({end_native, _Sup, Proxy}, #state{phase = Phase} = State) when Phase =/= attached ->
    Proxy ! {?ORDER, {end_proxy, shutdown}},
    State;
take(relay_started, #state{phase = attached} = State) ->
    log(notice, "a process that the program speaks by has been started again: the program is "
        "replaced", []),
    kill(State);
take(Message, #state{inputs = Inputs} = State) ->
    State#state{inputs = supervisorring_inputs:take(Message, Inputs)}.

report(Input, #state{inputs = Inputs} = State) ->
    State#state{inputs = supervisorring_inputs:report(Input, Inputs)}.

flush(#state{inputs = Inputs} = State) ->
    {Substitutes, Others} = supervisorring_inputs:take_oversized(Inputs),
    write(lists:foldl(fun substitute/2, State#state{inputs = Others}, Substitutes)).

write(#state{inputs = Inputs} = State) ->
    State#state{inputs = supervisorring_inputs:flush(Inputs)}.

%%

text(Text) when is_binary(Text) -> Text;
text(Term) -> unicode:characters_to_binary(io_lib:format("~tp", [Term])).

now_ms() ->
    erlang:monotonic_time(millisecond).

log(Level, Format, Args) ->
    supervisorring_background:log(Level, "supervisorring: " ++ Format, Args).
