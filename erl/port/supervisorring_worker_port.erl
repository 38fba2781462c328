%% The owner of the port of one worker process, which runs C++ children apart from the port program.
%%
%% It writes what the proxies of those children receive, executes their commands
%% (supervisorring_orders), and passes the bytes on that the two programs send each other. It lives
%% as long as that operating system process, and its exit reason says why that has ended.
%%
%% The port program decides when one starts and stops (cnode/supervision/port/worker_processes.h).
%% There is no heartbeat, so a worker process may stand at a breakpoint.
-module(supervisorring_worker_port).
-behaviour(gen_server).

-include("../supervisorring.hrl").

-export([start_link/1, report/2, relay/2, pieces/1, stop/1, await_stop/1, describe/1]).
-export([init/1, handle_continue/2, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).
-export([program_gone/0]).

%% The process that all classes share is [], and another has the name of its class.
-type group() :: [] | atom().
%% In a test, the BEAM also sends what a port program would (cnode/worker/remote/worker_messages.h).
-type event() :: supervisorring_protocol:event()
               | {hello, reference()} | {no_core} | {read_lease | test_clock, integer()}
               | {start, map()} | {stored, Proxy :: pid(), pos_integer(), Result :: term(), false}
               | {check_import, reference(), Start :: tuple(), State :: term()}.
-export_type([group/0]).

-record(state,
        {parent :: pid(),
         group :: group(),
         %% If its port has broken, the process may still run.
         phase = loading :: loading | running | broken | gone,
         port :: port() | undefined,
         os_pid = 0 :: non_neg_integer(),
         process :: supervisorring_program:process() | undefined,
         orders = supervisorring_orders:new(?MODULE, 1) :: supervisorring_orders:orders(),
         gathered = [] :: [supervisorring_protocol:event()], % the newest first
         count = 0 :: non_neg_integer(),
         unread = supervisorring_program:nothing_unread() :: supervisorring_program:unread()}).

-type result() :: {noreply, #state{}} | {noreply, #state{}, 0} | {stop, {shutdown, _}, #state{}}.

-define(MAX_GATHERED, 256).
-define(PIECE_BYTES, (8 bsl 20)).
-define(STOP_MS, 1000).          % for the static destructors of the libraries
-define(FLUSH_MS, 100).          % for replies that wait for a congested connection
-define(MIN_HEAP_WORDS, 16000).  % It keeps little, so its heap would fill with each frame.

%% The caller gets {?ORDER, {workers_up, Details}} when the libraries are loaded.
-spec start_link(group()) -> pid().
start_link(Group) ->
    {ok, Pid} = gen_server:start_link(?MODULE, {self(), Group}, []),
    Pid.

%% A proxy has no owner if the worker process has ended before the proxy's start.
-spec report(Owner :: pid() | [], event()) -> ok.
report([], _Event) -> ok;
report(Owner, Event) -> Owner ! {?ORDER, {report, Event}}, ok.

%% Gives an encoded event to the program whose port that process owns.
-spec relay(Owner :: pid(), binary()) -> ok.
relay(Owner, Bytes) -> Owner ! {?ORDER, {relay, Bytes}}, ok.

%% The state in a handoff may be larger than a frame. No other piece may come between these.
-spec pieces(binary()) -> [supervisorring_protocol:event(), ...].
pieces(Bytes) when byte_size(Bytes) > ?PIECE_BYTES ->
    %% OTP 29 does not load a binary pattern that OTP 25 has compiled.
    {Piece, Rest} = split_binary(Bytes, ?PIECE_BYTES),
    [{relayed, more, Piece} | pieces(Rest)];
pieces(Last) ->
    [{relayed, last, Last}].

%% Only the process that has started the owner may call these two.
-spec stop(Owner :: pid()) -> ok.
stop(Owner) -> true = exit(Owner, {shutdown, stopped}), ok.

-spec await_stop(Owner :: pid()) -> ok.
await_stop(Owner) -> receive {'EXIT', Owner, _} -> ok end.

%% The search of the code path can take long.
-spec log_if_module(#{module := binary(), atom() => term()}) -> ok.
log_if_module(#{module := Name}) ->
    File = unicode:characters_to_list([Name, ".beam"]),
    case is_list(File) andalso is_list(code:where_is_file(File)) of
        true ->
            supervisorring_once:log({class_wins, Name}, notice, "the C++ class ~ts runs in place "
                                    "of the module of that name", [Name]);
        false ->
            ok
    end.

%% Completes the sentence "the worker process ...".
-spec describe(ExitReason :: term()) -> binary().
describe({shutdown, {refused, Why}}) -> <<"does not start: ", Why/binary>>;
describe({shutdown, Reason}) -> describe(Reason);
describe(Reason) -> unicode:characters_to_binary(supervisorring_program:describe(Reason)).

%% As the handler of supervisorring_orders, it has nothing to clean up.
-spec program_gone() -> ok.
program_gone() -> ok.

%% The process

-spec init({Parent :: pid(), group()}) -> {ok, #state{}, {continue, open}}.
init({Parent, Group}) ->
    process_flag(trap_exit, true),
    process_flag(message_queue_data, off_heap),
    _ = process_flag(min_heap_size, ?MIN_HEAP_WORDS),
    _ = process_flag(priority, high),
    {ok, #state{parent = Parent, group = Group}, {continue, open}}.

-spec handle_continue(open, #state{}) -> result().
handle_continue(open, State) ->
    case supervisorring_program:open_worker_process() of
        {ok, Port, OsPid, Process} ->
            Opened = State#state{port = Port, os_pid = OsPid, process = Process},
            {noreply, flush(add({attach, self()}, Opened))};
        {error, Reason} ->
            {stop, {shutdown, Reason}, State#state{phase = gone}}
    end.

-spec handle_call(term(), gen_server:from(), #state{}) -> result().
handle_call(_Unknown, _From, State) -> noreply(State).

-spec handle_cast(term(), #state{}) -> result().
handle_cast(_Unknown, State) -> noreply(State).

-spec handle_info(term(), #state{}) -> result().
handle_info({?ORDER, {report, Event}}, State) ->
    noreply(add(Event, State));
handle_info({Port, {data, Frame}}, #state{port = Port} = State) ->
    Steps = supervisorring_undecodable:frame(Frame),
    case [Why || State#state.phase =:= loading, {order, {refused, Why}} <- Steps] of
        [] -> noreply(lists:foldl(fun take_step/2, flush(State), Steps));
        [Why | _] -> {stop, {shutdown, {refused, Why}}, State}
    end;
handle_info(timeout, State) ->
    {noreply, flush(State)};
handle_info({?ORDER, {relay, Bytes}}, State) ->
    noreply(lists:foldl(fun add/2, State, pieces(Bytes)));
handle_info(write_again, #state{port = Port, unread = Unread} = State) ->
    noreply(State#state{unread = supervisorring_program:write_again(Port, Unread)});
handle_info({Port, {exit_status, Status}}, #state{port = Port} = State) ->
    {stop, {shutdown, {exit_status, Status}}, State#state{phase = gone}};
handle_info({'EXIT', Port, Reason}, #state{port = Port} = State) ->
    {stop, {shutdown, Reason}, State#state{phase = broken}};
handle_info({'EXIT', Helper, Reason}, #state{orders = Before} = State) when Reason =/= normal ->
    case supervisorring_orders:helper_failed(Helper, Reason, Before) of
        {ok, Orders} -> noreply(State#state{orders = Orders});
        {replace_program, _} -> {stop, {shutdown, {helper_failed, Reason}}, State}
    end;
handle_info(Message, #state{orders = Before} = State) ->
    {Event, Orders} = supervisorring_orders:outcome(Message, Before),
    noreply(add(Event, State#state{orders = Orders})).

%% What has gathered is written when no message is left to handle.
-spec noreply(#state{}) -> result().
noreply(#state{count = 0} = State) -> {noreply, State};
noreply(#state{count = Count} = State) when Count >= ?MAX_GATHERED -> {noreply, flush(State)};
noreply(State) -> {noreply, State, 0}.

-spec terminate(term(), #state{}) -> ok.
terminate(_Reason, #state{phase = Phase, port = Port, process = Process} = State) ->
    _ = supervisorring_orders:next_life(2, State#state.orders),
    supervisorring_program:forget_overload(),

    case Phase =:= gone orelse Phase =:= running andalso exits_gracefully(Port) of
        true -> supervisorring_program:close(Port, undefined);
        false ->
            supervisorring_program:close(Port, Process),
            _ = supervisorring_program:await_exit(Process, ?STOP_MS),
            ok
    end,
    supervisorring_background:flush(?FLUSH_MS).

-spec exits_gracefully(port()) -> boolean().
exits_gracefully(Port) ->
    _ = supervisorring_program:write(Port, [{stop}], supervisorring_program:nothing_unread()),
    receive
        {Port, {exit_status, _}} -> true;
        {'EXIT', Port, _} -> false
    after ?STOP_MS -> false
    end.

%% What comes from the worker process

-spec take_step(supervisorring_undecodable:substitute(), #state{}) -> #state{}.
take_step({input, Event}, State) ->
    add(Event, State);
take_step({order, {relay, Bytes}}, #state{parent = Parent} = State) ->
    relay(Parent, Bytes),
    State;
take_step({order, {spawned, Proxy}}, State) ->
    Proxy ! {?ORDER, spawned},
    State;
take_step({order, {loaded, Classes, Warnings, Build}}, #state{parent = Parent} = State) ->
    Parent ! {?ORDER, {workers_up, #{group => State#state.group, port => self(),
                                     os_pid => State#state.os_pid, classes => Classes,
                                     warnings => Warnings, build => Build}}},
    supervisorring_background:run(classes, fun() -> [log_if_module(Each) || Each <- Classes] end),
    State#state{phase = running};
take_step({order, {halt, _Status, _Why}}, State) ->
    State;
take_step({order, {unreadable, Bytes, Why}}, State) ->
    lists:foldl(fun take_step/2, State, supervisorring_undecodable:unreadable(Bytes, Why));
take_step({order, Order}, #state{orders = Orders} = State) ->
    try State#state{orders = supervisorring_orders:perform(Order, Orders)}
    catch
        Class:Reason:Stack ->
            supervisorring_background:log(
              error, "supervisorring: a command of a worker process has failed: ~tP~n~tp",
              [Order, 20, {Class, Reason, Stack}]),
            State
    end.

%% What goes to it

-spec add(supervisorring_protocol:event() | none, #state{}) -> #state{}.
add(none, State) ->
    State;
add(Event, #state{gathered = Gathered, count = Count} = State) ->
    State#state{gathered = [Event | Gathered], count = Count + 1}.

-spec flush(#state{}) -> #state{}.
flush(#state{count = 0} = State) ->
    State;
flush(#state{port = Port, gathered = Gathered, unread = Unread} = State) ->
    {Steps, Events} = supervisorring_undecodable:without_oversized(lists:reverse(Gathered)),
    Rest = case Events of
               [] -> Unread;
               _ -> supervisorring_program:write(Port, Events, Unread)
           end,

    Flushed = State#state{gathered = [], count = 0, unread = Rest},
    flush(lists:foldl(fun take_step/2, Flushed, Steps)).
