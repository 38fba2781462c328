%% Has the registered name of an instance whose state is being written, and holds the calls to it.
%%
%% Callers by name do not pass the gate. Without a stand-in, a candidate would answer them from its
%% initial state, and migrate/3 would then overwrite their updates. The instance's own processes get
%% through, as do migrate/3, whoever that or the start function waits for, and every message that is
%% not a call.
%%
%%   watching -> holding -> lingering
%%
%% A gen_server has its name before its start function returns. So the stand-in of a candidate
%% traces the keeper, and has the new process suspend itself ahead of the first call.
%%
%% A child that registers its name by itself is protected only after its start. A C node has no
%% stand-in, so a call to a candidate's name may exit there.
-module(supervisorring_stand_in).

-include("../supervisorring.hrl").

-export([watch_start/0, start_returned/2, hold_name/1, hold_for/2]).
-export([watching/1, holding_name/2, holding_for/2]).

-type call() :: {'$gen_call', gen_server:from(), Request :: term()}.
%% It has the items of process_info/2.
-type process() :: #{pid := pid(), atom() => term()}.

%% `suspend' is the tag of the open request to suspend. `early' has the callers that were in the
%% instance's mailbox when it lost its name.
-record(hold, {pid :: pid(),
               monitor :: reference(),
               keeper :: pid(),
               name = [] :: atom() | [],
               suspend = none :: none | reference(),
               early = [] :: [gen_server:from()],
               calls = [] :: [call()]}).

-define(ASK_MS, 1000).
%% A handoff may wait for a caller through a chain of this many processes.
-define(LONGEST_CHAIN, 5).
-define(LINGER_MS, 1000).

%% A keeper calls this before the start function of a candidate.
-spec watch_start() -> StandIn :: pid().
watch_start() ->
    StandIn = spawn_opt(?MODULE, watching, [self()], [{priority, high}]),

    %% A process has only one tracer. Under a debugger's, the name is taken after the start.
    _ = erlang:trace_info(self(), tracer) =:= {tracer, []} andalso
        erlang:trace(self(), true, [procs, {tracer, StandIn}]),
    StandIn.

%% The keeper calls this afterwards. A stand-in that is returned has to be told of the adoption.
-spec start_returned(StandIn :: pid(), Child :: pid() | none) -> pid() | none.
start_returned(StandIn, Child) ->
    _ = erlang:trace_info(self(), tracer) =:= {tracer, StandIn} andalso
        erlang:trace(self(), false, [procs]),

    Alias = monitor(process, StandIn, [{alias, reply_demonitor}]),
    StandIn ! {?ORDER, {returned, Child, Alias}},
    receive
        {Alias, Answer} -> Answer;
        {'DOWN', Alias, process, _, _} -> none
    end.

%% The proxy of a candidate calls this instead of registering its name.
-spec hold_name(atom()) -> {ok, StandIn :: pid()} | taken.
hold_name(Name) ->
    proc_lib:start(?MODULE, holding_name, [self(), Name], infinity, [{priority, high}]).

%% Holds the calls to the name of a running instance until the process `Runner' has ended.
-spec hold_for(Instance :: pid(), Runner :: pid()) -> ok.
hold_for(Instance, Runner) ->
    proc_lib:start(?MODULE, holding_for, [Instance, Runner]).

%% Watching

-spec watching(Keeper :: pid()) -> ok.
watching(Keeper) ->
    _ = monitor(process, Keeper, [{tag, ?ORDER}]),
    await_child(Keeper).

-spec await_child(Keeper :: pid()) -> ok.
await_child(Keeper) ->
    receive
        {trace, Keeper, spawn, Pid,
         {proc_lib, init_p, [_, _, gen, init_it, [_, _, _, {local, _} | _]]}} ->
            Tag = make_ref(),
            Pid ! {system, {self(), Tag}, suspend},
            holding((new(Pid, Keeper))#hold{suspend = Tag});
        {?ORDER, {returned, Child, Alias}} when is_pid(Child), node(Child) =:= node() ->
            answer(Alias, take_name(new(Child, Keeper)));
        {?ORDER, {returned, _Child, Alias}} ->
            Alias ! {Alias, none},
            ok;
        {?ORDER, _Monitor, process, Keeper, _Reason} ->
            ok;
        _OtherTrace ->
            await_child(Keeper)
    end.

-spec new(Instance :: pid(), Keeper :: pid()) -> #hold{}.
new(Pid, Keeper) -> #hold{pid = Pid, keeper = Keeper, monitor = monitor(process, Pid)}.

-spec answer(reference(), #hold{}) -> ok.
answer(Alias, #hold{name = [], suspend = none}) ->
    Alias ! {Alias, none},
    ok;
answer(Alias, Hold) ->
    Alias ! {Alias, self()},
    holding(Hold).

-spec holding_name(Proxy :: pid(), atom()) -> ok.
holding_name(Proxy, Name) ->
    try register(Name, self()) of
        true ->
            proc_lib:init_ack({ok, self()}),
            holding((new(Proxy, Proxy))#hold{name = Name})
    catch
        error:badarg -> proc_lib:init_ack(taken)
    end.

-spec holding_for(Instance :: pid(), Runner :: pid()) -> ok.
holding_for(Instance, Runner) ->
    _ = monitor(process, Runner, [{tag, ?ORDER}]),
    Hold = take_name(new(Instance, Instance)),
    proc_lib:init_ack(ok),
    holding(Hold).

%% Holding

-spec take_name(#hold{}) -> #hold{}.
take_name(#hold{pid = Pid, name = []} = Hold) ->
    try
        {registered_name, Name} = process_info(Pid, registered_name),
        true = unregister(Name),
        true = register(Name, self()),
        Hold#hold{name = Name, early = early_callers(Hold)}
    catch
        error:_NamelessOrEnded -> Hold
    end;
take_name(Hold) ->
    Hold.

-spec early_callers(#hold{}) -> [gen_server:from()].
early_callers(#hold{suspend = none}) ->
    [];
early_callers(#hold{pid = Pid} = Hold) ->
    [From || {messages, Messages} <- [process_info(Pid, messages)],
             {'$gen_call', {Caller, _} = From, _} <- Messages, not is_own(Caller, Hold)].

-spec holding(#hold{}) -> ok.
holding(#hold{pid = Pid, monitor = Monitor, keeper = Keeper, suspend = Tag} = Hold) ->
    receive
        {Tag, _Suspended} when is_reference(Tag) ->
            holding(resume(take_name(Hold)));
        {?ORDER, {returned, Pid, Alias}} ->
            answer(Alias, take_name(Hold));
        {?ORDER, {returned, _AnotherProcess, Alias}} ->
            Alias ! {Alias, none},
            step_down(Hold);
        {?ORDER, {pass, Call}} ->
            _ = [Pid ! Call || lists:member(Call, Hold#hold.calls)],
            holding(Hold#hold{calls = lists:delete(Call, Hold#hold.calls)});
        {?ORDER, adopted} ->
            step_down(Hold);
        {?ORDER, _Monitor, process, _KeeperOrRunner, _Reason} ->
            step_down(Hold);
        %% None of the held calls has reached the instance. A signal causes no crash report.
        {'DOWN', Monitor, process, _, _} ->
            exit(self(), noproc),
            ok;
        {'$gen_call', {Caller, _}, _} = Call when is_pid(Caller) ->
            holding(hold(Call, Hold));
        Trace when element(1, Trace) =:= trace, element(2, Trace) =:= Keeper ->
            holding(Hold);
        Message ->
            Pid ! Message,
            holding(Hold)
    end.

%% The instance is suspended. It hands its early calls over, and then goes on.
-spec resume(#hold{}) -> #hold{}.
-dialyzer({no_improper_lists, resume/1}).
resume(#hold{pid = Pid, early = Early} = Hold) ->
    StandIn = self(),
    Take = fun(State) ->
        _ = [receive {'$gen_call', From, _} = Call -> StandIn ! Call after 0 -> ok end
             || From <- Early],
        State
    end,

    %% The replies go to an alias that is not active.
    Nobody = alias(),
    true = unalias(Nobody),
    _ = [Pid ! {system, {StandIn, [alias | Nobody]}, Request}
         || Request <- [{replace_state, Take} || Early =/= []] ++ [resume]],
    Hold#hold{suspend = none, early = []}.

-spec hold(call(), #hold{}) -> #hold{}.
hold({'$gen_call', {Caller, _}, _} = Call, #hold{pid = Pid, calls = Calls} = Hold) ->
    case is_own(Caller, Hold) of
        true ->
            Pid ! Call,
            Hold;
        false ->
            StandIn = self(),
            Light = Hold#hold{calls = [], early = []},
            _ = spawn(fun() ->
                serves_handoff(Caller, StandIn, Light) andalso (StandIn ! {?ORDER, {pass, Call}})
            end),
            Hold#hold{calls = [Call | Calls]}
    end.

-spec is_own(Caller :: term(), #hold{}) -> boolean().
is_own(Keeper, #hold{keeper = Keeper}) ->
    true;
is_own(Caller, Hold) when is_pid(Caller), node(Caller) =:= node() ->
    case process_info(Caller, parent) of
        {parent, Parent} -> is_own(Parent, Hold);
        undefined -> false
    end;
is_own(_Caller, _Hold) ->
    false.

%% Who the handoff waits for

%% The old instance has the same name on its own node.
-spec serves_handoff(Caller :: pid(), StandIn :: pid(), #hold{}) -> boolean().
serves_handoff(Caller, StandIn, #hold{name = Name} = Hold) ->
    case inspect([Caller]) of
        [#{registered_name := Name}] when Name =/= [] ->
            true;
        [#{parent := Parent} = Process] ->
            Parents = [Parent || is_pid(Parent)],
            runs_migrate(Process) orelse lists:any(fun runs_migrate/1, inspect(Parents)) orelse
                is_awaited([Process], ?LONGEST_CHAIN, held_callers(StandIn), Hold);
        [] ->
            false
    end.

%% A call, a task and an erpc each monitor the process that they wait for. A monitor may also be a
%% lasting one, so it counts only while its owner waits for another process than this stand-in.
-spec is_awaited([process()], Steps :: non_neg_integer(), Seen :: [pid()], #hold{}) -> boolean().
is_awaited(Processes, Steps, _Seen, _Hold) when Processes =:= []; Steps =:= 0 ->
    false;
is_awaited(Processes, Steps, Seen, #hold{keeper = Keeper} = Hold) ->
    Pids = lists:usort([Pid || #{monitored_by := By} <- Processes, Pid <- By, is_pid(Pid)]) -- Seen,
    Watchers = inspect(Pids),
    Waiting = lists:filter(fun is_waiting/1, Watchers),

    lists:any(fun runs_migrate/1, Watchers) orelse
        lists:any(fun(#{pid := Pid}) -> Pid =:= Keeper end, Waiting) orelse
        is_awaited(Waiting, Steps - 1, Pids ++ Seen, Hold).

-spec held_callers(StandIn :: pid()) -> [pid()].
held_callers(StandIn) ->
    [Pid || {_, By} <- [process_info(StandIn, monitored_by)], Pid <- By, is_pid(Pid)].

-spec is_waiting(process()) -> boolean().
is_waiting(#{current_function := {Module, _, _}}) ->
    lists:member(Module, [gen, erpc, rpc, 'Elixir.Task']);
is_waiting(_Process) ->
    false.

%% A C node spawns the function on the BEAM to which its child moves.
-spec runs_migrate(process()) -> boolean().
runs_migrate(#{initial_call := {supervisorring_transfer, runner, _}}) ->
    true;
runs_migrate(#{pid := Pid, parent := Parent}) when is_pid(Parent), node(Pid) =:= node() ->
    is_program_of_c_node(Parent);
runs_migrate(_Process) ->
    false.

%% Clients and C++ children spawn functions too. A connected BEAM that is not ours has no gate
%% either, and on a C node only the children have a dictionary.
-spec is_program_of_c_node(pid()) -> boolean().
is_program_of_c_node(Pid) ->
    Node = node(Pid),
    supervisorring_routing:is_ours(Node) andalso
        supervisorring_routing:has_gate(Node) =:= false andalso
        supervisorring_remote:multicall([Node], erlang, process_info, [Pid, dictionary], ?ASK_MS)
            =:= [{ok, {dictionary, []}}].

%% Leaves out the processes that have exited or whose node does not tell.
-spec inspect([pid()]) -> [process()].
inspect(Pids) ->
    ByNode = maps:groups_from_list(fun erlang:node/1, Pids),
    lists:append([inspect(Node, There) || {Node, There} <- maps:to_list(ByNode)]).

-spec inspect(node(), [pid()]) -> [process()].
inspect(Node, Pids) ->
    Items = [initial_call, parent, registered_name, current_function, monitored_by],
    Question = [fun erlang:process_info/2, Pids, [Items || _ <- Pids]],
    case supervisorring_remote:multicall([Node], lists, zipwith, Question, ?ASK_MS) of
        [{ok, Infos}] ->
            [maps:from_list([{pid, Pid} | Info])
             || {Pid, [_ | _] = Info} <- lists:zip(Pids, Infos)];
        _ ->
            []
    end.

%% Lingering

-spec step_down(#hold{}) -> ok.
step_down(#hold{pid = Pid, name = Name, calls = Calls} = Hold) ->
    _ = process_flag(priority, normal),
    lists:foreach(fun(Call) -> Pid ! Call end, lists:reverse(Calls)),

    try Name =/= [] andalso unregister(Name) andalso register(Name, Pid)
    catch error:badarg -> has_ended
    end,
    lingering(Hold#hold{calls = [], early = []}, 0).

%% Those who have called the name monitor this process until the instance has answered.
-spec lingering(#hold{}, timeout()) -> ok.
lingering(#hold{pid = Pid, monitor = Monitor, suspend = Tag} = Hold, Ms) ->
    receive
        {Tag, _Suspended} when is_reference(Tag) -> lingering(resume(Hold), 0);
        {'DOWN', Monitor, process, _, Reason} -> exit(self(), Reason), ok;
        Order when element(1, Order) =:= ?ORDER -> lingering(Hold, Ms);
        Message -> Pid ! Message, lingering(Hold, Ms)
    after Ms ->
        case {Tag, process_info(self(), [monitored_by, links])} of
            {none, [{monitored_by, []}, {links, []}]} -> ok;
            _ -> lingering(Hold, ?LINGER_MS)
        end
    end.
