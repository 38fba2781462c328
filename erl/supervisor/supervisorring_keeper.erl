%% The OTP parent of one child. It decides nothing.
%%
%% It runs the start function as OTP's supervisor does, reports how that went and how the child
%% ended, and sends the child the exit signals that the program orders. An order of a program that
%% has been replaced is not carried out.
%%
%% When the supervisor's tree stops, it ends the child as the specification says. When its
%% supervisor is killed it ends too, and the child gets the exit signal of its parent.
%%
%% It outlives its child while it is the parent of other processes (supervisorring_links).
-module(supervisorring_keeper).

-include("../supervisorring.hrl").

-export([start_link/2, go/1, end_start/1, discard/1, exit_child/4, stop/1]).
-export([init/3, loop/2]).

%% A keeper has this key in its dictionary while the start function runs.
-define(IN_START, supervisorring_in_start).

%% Starts the keeper of a child whose row is in the table; called by its supervisor.
-spec start_link(supervisorring_children:child(), pid()) -> pid().
start_link(#child{key = Key, spec = Spec, token = Token, generation = Generation},
           Parent) ->
    Keeper = #{'$ancestors' => [element(1, Key) | get('$ancestors')], ?KEEPER_KEY => Key},
    spawn_link(?MODULE, init, [Keeper, {Generation, Token, start_function(Spec)}, Parent]).

%% Lets the keeper begin, once its pid stands in the child's row.
-spec go(Keeper :: pid()) -> ok.
go(Keeper) ->
    Keeper ! {?ORDER, go},
    ok.

%% Kills a child that still starts when its shutdown time is over. The keeper's supervisor reports
%% that.
-spec end_start(supervisorring_children:child()) -> ok.
end_start(#child{key = Key, token = Token, spec = Spec}) ->
    _ = spawn(fun() ->
        timer:sleep(case shutdown(Spec) of brutal_kill -> 0; Time -> Time end),
        case supervisorring_children:lookup(Key) of
            #child{token = Token, state = starting} = Child -> discard(Child);
            _Started ->
                ok
        end
    end),
    ok.

%% Kills the child, whether that starts or runs.
-spec discard(supervisorring_children:child()) -> ok.
discard(#child{keeper = undefined}) ->
    ok;
discard(#child{kind = proxy, keeper = Proxy}) ->
    unlink(Proxy),
    exit(Proxy, kill),
    ok;
discard(#child{pid = undefined} = Child) ->
    _ = abort_start(Child),
    ok;
discard(#child{keeper = Keeper, pid = Pid}) ->
    exit(Pid, kill),
    Keeper ! {?ORDER, discard},
    ok.

%% The keeper looks for the order before and after the start function. So one that is in that
%% function now will report no child, even if it survives.
abort_start(#child{key = Key, keeper = Keeper}) ->
    Keeper ! {?ORDER, discard},
    Dictionary = supervisorring_identity:dictionary(Keeper),
    case {lists:keymember(?IN_START, 1, Dictionary), whereis(element(1, Key))} of
        {true, Parent} when is_pid(Parent) ->
            supervisorring_links:kill_start(Keeper, Parent),
            Parent ! {?ORDER, {start_aborted, Key, Keeper}},
            aborted;
        _ ->
            left_to_keeper
    end.

%% Has the keeper send its child an exit signal, ordered by the program of that generation.
-spec exit_child(Keeper :: pid(), Generation :: pos_integer(), Child :: pid(), Reason :: term()) ->
          ok.
exit_child(Keeper, Generation, Pid, Reason) ->
    Keeper ! {?ORDER, {exit_child, Generation, Pid, Reason}},
    ok.

%% Has the child's keeper, or its proxy, end it without the program, and waits for that. A keeper
%% minds the time itself once its child runs.
-spec stop(supervisorring_children:child()) -> ok.
stop(#child{key = Key, keeper = Keeper, spec = Spec, kind = Kind, state = State} = Child) ->
    Monitor = erlang:monitor(process, Keeper, [{alias, reply_demonitor}]),
    Keeper ! {?ORDER, {stop, Key, Spec}},
    Keeper ! {?ORDER, {confirm_stop, Monitor}},
    Patience = case {Kind, State} of
                   {keeper, starting} -> case shutdown(Spec) of brutal_kill -> 0; Time -> Time end;
                   _ -> infinity
               end,
    await_stop(Child, Monitor, Patience).

await_stop(Child, Monitor, Patience) ->
    receive
        {Monitor, stopped} -> ok;
        {'DOWN', Monitor, process, _, _} -> ok
    after Patience ->
        case abort_start(Child) of
            aborted -> demonitor(Monitor, [flush]), ok;
            left_to_keeper -> await_stop(Child, Monitor, infinity)
        end
    end.

%% Runs in the keeper's process.
-spec init(Dictionary :: #{atom() => term()},
           {pos_integer(), integer(), {module(), atom(), [term()]}}, pid()) -> ok.
init(#{?KEEPER_KEY := Key} = Dictionary, {Generation, Token, Start}, Parent) ->
    receive {?ORDER, go} -> ok end,
    process_flag(trap_exit, true),
    maps:foreach(fun put/2, Dictionary),
    Child = case start_unless_aborted(Key, Start) of
                aborted ->
                    Parent ! {?ORDER, {start_aborted, Key, self()}},
                    none;
                Result ->
                    report_start(Key, Generation, Token, Result)
            end,
    %% A quarter of its memory, of each child. So this is no process of proc_lib: Observer would
    %% need its dictionary.
    _ = erase(),
    case Child of
        none -> linger(Parent);
        Pid -> erlang:hibernate(?MODULE, loop, [Pid, Parent])
    end.

report_start(Key, Generation, Token, Result) ->
    case Result of
        {ok, Pid} -> supervisorring_gate:started(Key, Pid);
        {ok, Pid, _Info} -> supervisorring_gate:started(Key, Pid);
        ignore -> Pid = none, supervisorring_children:failed(Key, Token, ignore);
        {error, Reason} -> Pid = none, supervisorring_children:failed(Key, Token, Reason)
    end,
    supervisorring_inputs:child_started(Key, Generation, Token, Result),
    Pid.

start_unless_aborted(Key, Start) ->
    put(?IN_START, true),
    Result = case is_discarded() of
                 true -> aborted;
                 false -> start(Key, Start)
             end,
    erase(?IN_START),
    case is_discarded() orelse not supervisorring_identity:is_keeper(self(), Key) of
        false -> Result;
        true when element(1, Result) =:= ok -> exit(element(2, Result), kill), aborted;
        true -> aborted
    end.

is_discarded() ->
    receive {?ORDER, discard} -> true
    after 0 -> false
    end.

start({_Sup, _Id, {candidate, _}} = Key, {Module, _, _} = Start)
  when Module =/= supervisorring_server ->
    Watcher = supervisorring_stand_in:watch_start(),
    Result = start(Start),
    Child = case Result of
                {ok, Pid} -> Pid;
                {ok, Pid, _Info} -> Pid;
                _NotStarted -> none
            end,
    StandIn = supervisorring_stand_in:start_returned(Watcher, Child),
    supervisorring_children:update(Key, [{#child.stand_in, StandIn}]),
    Result;
start(_Key, Start) ->
    start(Start).

%% As supervisor:do_start_child_i/3: whatever else comes back is an error. An earlier release of the
%% application may have stored the spec.
start({Module, Function, Args}) ->
    try apply(Module, Function, supervisorring_structs:complete(Args)) of
        Result -> started(Result)
    catch
        throw:Result -> started(Result);
        exit:Reason -> {error, {'EXIT', Reason}};
        error:Reason:Stack -> {error, {'EXIT', {Reason, Stack}}}
    end.

started({ok, Pid} = Result) when is_pid(Pid) -> Result;
started({ok, Pid, _Info} = Result) when is_pid(Pid) -> Result;
started(ignore) -> ignore;
started({error, _Reason} = Error) -> Error;
started(What) -> {error, What}.

%% Exported for erlang:hibernate/3.
-spec loop(Child :: pid(), Parent :: pid()) -> ok | no_return().
loop(Pid, Parent) ->
    receive
        {'EXIT', Pid, Reason} ->
            exited(Pid, Reason, Parent),
            linger(Parent);
        {'DOWN', _Monitor, process, Pid, Reason} ->
            exited(Pid, Reason, Parent),
            linger(Parent);
        {?ORDER, {exit_child, Generation, Pid, Reason}} ->
            obey(Pid, Generation, Reason),
            loop(Pid, Parent);
        {?ORDER, {stop, Key, Spec}} ->
            stop_child(Key, Pid, Spec),
            linger(Parent);
        {?ORDER, {confirm_stop, Alias}} ->
            confirm_exit(Pid, Parent, Alias);
        {?ORDER, warn_links} ->
            supervisorring_bystanders:warn([Pid]),
            loop(Pid, Parent);
        {?ORDER, bystander} ->
            supervisorring_bystanders:note_warning(),
            loop(Pid, Parent);
        {?ORDER, discard} ->
            _ = erlang:monitor(process, Pid),
            exit(Pid, kill),
            loop(Pid, Parent);
        {'EXIT', Parent, Reason} ->
            exit(Reason);
        _Other ->
            loop(Pid, Parent)
    end.

%% The sender has found the child dead. Its exit signal is still to come while the link exists, and
%% never comes if the child has removed the link.
confirm_exit(Pid, Parent, Alias) ->
    {links, Links} = process_info(self(), links),
    Patience = case lists:member(Pid, Links) of true -> infinity; false -> 0 end,
    receive
        {'EXIT', Pid, Reason} ->
            exited(Pid, Reason, Parent),
            Alias ! {Alias, stopped},
            linger(Parent)
    after Patience ->
        Alias ! {Alias, stopped},
        loop(Pid, Parent)
    end.

linger(Parent) ->
    case supervisorring_links:release(Parent) of
        [] ->
            ok;
        [_ | _] ->
            receive
                {'EXIT', Parent, Reason} -> exit(Reason);
                {?ORDER, {confirm_stop, Alias}} -> Alias ! {Alias, stopped}, linger(Parent);
                _Other -> linger(Parent)
            end
    end.

%% A child that has unlinked itself from its parent is still seen to end: by the monitor.
obey(Pid, Generation, Reason) ->
    case supervisorring_port_state:get(generation, 0) of
        Current when Generation >= Current ->
            _ = erlang:monitor(process, Pid),
            case Reason of
                kill -> supervisorring_casts:kill(Pid);
                _ -> warn_if_handed_off(Pid), exit(Pid, Reason)
            end;
        _ ->
            ok
    end.

warn_if_handed_off(Pid) ->
    IsHandedOff = case supervisorring_children:by_pid(Pid) of
                      #child{key = {_, _, {retired, _}}} -> true;
                      #child{key = {Sup, Id}} ->
                          supervisorring_routing:handoff_phase(Sup, Id) =:= stopping;
                      _ -> false
                  end,
    case IsHandedOff of
        true -> supervisorring_bystanders:warn([Pid]);
        false -> ok
    end.

exited(Pid, Reason, Parent) ->
    case supervisorring_children:by_pid(Pid) of
        #child{key = Key, spec = Spec} ->
            Reported = supervisorring_bystanders:exit_reason(Reason, Spec, Parent),
            supervisorring_children:exited(Key, Reported),
            supervisorring_inputs:child_exited(Key, Pid);
        undefined ->
            ok
    end.

%% As supervisor:shutdown/1.
stop_child(Key, Pid, Spec) ->
    Monitor = erlang:monitor(process, Pid),
    Shutdown = shutdown(Spec),
    warn_if_handed_off(Pid),
    exit(Pid, case Shutdown of brutal_kill -> kill; _ -> shutdown end),
    Reason = receive
                 {'DOWN', Monitor, process, Pid, Ended} -> Ended
             after timeout(Shutdown) ->
                 supervisorring_casts:kill(Pid),
                 receive {'DOWN', Monitor, process, Pid, Ended} -> Ended end
             end,
    tuple_size(Key) =:= 3 andalso supervisorring_children:remove(Key),
    report(Key, Pid, Spec, Shutdown, Reason).

timeout(brutal_kill) -> infinity;
timeout(Shutdown) -> Shutdown.

%% What OTP's supervisor reports as shutdown_error.
report(_Key, _Pid, _Spec, brutal_kill, killed) -> ok;
report(_Key, _Pid, _Spec, _Shutdown, normal) -> ok;
report(_Key, _Pid, _Spec, _Shutdown, shutdown) -> ok;
report(_Key, _Pid, _Spec, _Shutdown, {shutdown, _}) -> ok;
report(_Key, _Pid, _Spec, _Shutdown, noproc) -> ok;
report(Key, Pid, Spec, _Shutdown, Reason) ->
    [Sup, Id | _] = tuple_to_list(Key),
    logger:error(#{label => {supervisor, shutdown_error},
                   report => [{supervisor, {local, Sup}}, {errorContext, shutdown_error},
                              {reason, Reason},
                              {offender, [{pid, Pid}, {id, Id},
                                          {mfargs, start_function(Spec)}]}]},
                 #{report_cb => fun supervisor:format_log/1,
                   error_logger => #{tag => error_report, type => supervisor_report}}).

%% What a specification says, a tuple or a map, which the supervisor has checked already.

start_function({_Id, Start, _Restart, _Shutdown, _Type, _Modules}) -> Start;
start_function(#{start := {_, _, _} = Start}) -> Start;
start_function(#{start := Module}) -> {Module, start_link, []}.

%% OTP's defaults where a map does not say it.
shutdown({_Id, _Start, _Restart, Shutdown, _Type, _Modules}) -> Shutdown;
shutdown(#{shutdown := Shutdown}) -> Shutdown;
shutdown(#{type := supervisor}) -> infinity;
shutdown(#{}) -> 5000.
