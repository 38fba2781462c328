%% The port owner's handler, which executes the commands about the ring, the supervisors and their
%% children. It runs in the port owner's process, so no command waits for another process.
-module(supervisorring_commands).
-behaviour(supervisorring_port).

-include("../supervisorring.hrl").

-export([relays/0, program_gone/0, stop_all_children/0, left/0, execute/2]).

-spec relays() -> supervisorring_protocol:relays().
relays() -> supervisorring_relay:pids().

%% The C++ children have died with the port program, and nobody will adopt its candidates.
-spec program_gone() -> ok.
program_gone() ->
    _ = [kill_proxy(Child) || #child{kind = proxy} = Child <- supervisorring_children:all()],
    supervisorring_gate:program_gone(),
    _ = [discard(Child)
         || #child{key = {_, _, {candidate, _}}} = Child <- supervisorring_children:all()],
    ok.

-spec stop_all_children() -> non_neg_integer().
stop_all_children() -> supervisorring_local:stop_all_children().

-spec left() -> ok.
left() -> in_turn(fun supervisorring_ring:left/0).

-spec execute(supervisorring_protocol:member_command(), supervisorring_protocol:generation()) ->
          Ignored :: term().
execute({ring, Up, Nodes, Format, Settled, NodeSet, UpSet}, _) ->
    Ring = #{up => Up, nodes => Nodes, format => Format, settled => Settled,
             node_set => NodeSet, up_set => UpSet},
    in_turn(fun() -> supervisorring_ring:put(Ring) end);
execute({owners, Sup, Owners}, _) ->
    in_turn(fun() -> supervisorring_ring:restrict(Sup, Owners) end);
execute({notify, nano_ring, {What, Before, Now}}, _) ->
    Event = {What, supervisorring_elixir:map_set(Before), supervisorring_elixir:map_set(Now)},
    Managers = ['Elixir.NanoRing.Events', supervisorring_own_events],
    in_turn(fun() -> [gen_event:notify({Manager, node()}, Event) || Manager <- Managers] end);
execute({notify, supervisorring, Event}, _) ->
    in_turn(fun() -> gen_event:notify({'Elixir.Supervisorring.Events', node()}, Event) end);
execute({start_child, Sup, Token, Id, Spec, Request, Place}, Generation) ->
    start(#child{key = {Sup, Id}, kind = keeper, spec = Spec, token = Token, request = Request,
                 seq = Place, generation = Generation});
execute({start_proxy, Sup, Token, Id, Name, Request, Place}, Generation) ->
    start(#child{key = {Sup, Id}, kind = proxy, spec = Name, token = Token, request = Request,
                 seq = Place, generation = Generation});
execute({start_candidate, Sup, Token, Id, Kind, Spec}, Generation) ->
    start(#child{key = {Sup, Id, {candidate, Token}}, kind = Kind, spec = Spec, token = Token,
                 generation = Generation});
execute({discard, Sup, Id, Token, []}, _) ->
    discard(supervisorring_children:lookup({Sup, Id, {candidate, Token}}));
execute({discard, _Sup, _Id, _Token, Pid}, _) -> discard(supervisorring_children:by_pid(Pid));
execute({handoff, Sup, Id, Command, Verb}, _) ->
    supervisorring_gate:execute({Sup, Id}, Command, Verb);
execute({view, Nodes}, _) -> view(Nodes);
execute({state_dropped, Sup, Id, Cause}, _) ->
    emit(fun() -> supervisorring_emitter:state_dropped(Sup, Id, Cause) end);
execute({child_failed, Sup, Id, Reason, DelayMs}, _) ->
    emit(fun() -> supervisorring_emitter:child_failed(Sup, Id, Reason, DelayMs) end);
execute({dead_letter, Metadata}, _) ->
    emit(fun() -> supervisorring_emitter:dead_letter(Metadata) end);
execute({end_start, Sup, Id, Token}, _) ->
    [supervisorring_keeper:end_start(Child)
     || #child{token = Of, state = starting} = Child <- [supervisorring_children:lookup({Sup, Id})],
        Of =:= Token];
execute({warn_links, Pid}, _) ->
    %% Its keeper or proxy gets the order to end it next.
    [Keeper ! {?ORDER, warn_links}
     || #child{keeper = Keeper} <- [supervisorring_children:by_pid(Pid)], is_pid(Keeper)];
execute({exit_child, Sup, Pid, Reason}, Generation) ->
    exit_child(Sup, Pid, Reason, Generation);
execute({child_done, _Sup, PidOrToken}, _) ->
    child_done(PidOrToken);
execute({end_proxy, Pid, Reason}, _) ->
    %% The next command may start the child again, before the proxy has run.
    supervisorring_children:retire(Pid),
    Pid ! {?ORDER, {end_proxy, Reason}};
execute({supervisor_up, Sup}, _) ->
    supervisorring_supervisors:update(Sup, #{up => true}),
    in_turn(fun() -> supervisor_answered(Sup, up) end);
execute({supervisor_refused, Sup, Reason}, _) ->
    supervisor_answered(Sup, {refused, Reason});
execute({supervisor_ended, Sup, Reason}, _) ->
    order(Sup, {ended, Reason});
execute({supervisor_done, Sup, Reason}, _) ->
    supervisor_done(Sup, Reason);
execute(Unknown, _) ->
    logger:warning("supervisorring: the program orders what this application does not know: ~tP",
                   [Unknown, 15]).

%% The handlers of telemetry events are user code.
emit(Fun) -> supervisorring_background:run(telemetry, Fun).

%% The ring

%% Cached locations on a member that was declared down are void, even if it is still connected.
view(Nodes) ->
    Before = supervisorring_port_state:get(view, []),
    supervisorring_port_state:set(view, Nodes),
    case Before -- Nodes of
        [] -> ok;
        Gone -> supervisorring_places:members_gone(Gone), supervisorring_gate:members_gone(Gone)
    end.

%% Computing a large ring takes a moment. Notifications wait behind it, so their receivers find it.
in_turn(Fun) ->
    supervisorring_estate:in_turn(Fun).

%% Children

start(#child{key = Key} = Child) ->
    case supervisorring_children:add(Child) orelse
             give_way(supervisorring_children:lookup(Key), Child) of
        true -> supervisorring_places:forget(Key), start_keeper(Child);
        false -> ok
    end.

start_keeper(#child{key = Key} = Child) ->
    case order(element(1, Key), {start, Key}) of
        ok -> ok;
        gone -> supervisorring_children:remove(Key), not_started(noproc, Child)
    end.

kill_proxy(#child{key = Key, keeper = undefined}) ->
    supervisorring_children:remove(Key);
kill_proxy(#child{key = Key, keeper = Proxy}) ->
    supervisorring_children:remove(Key),
    exit(Proxy, kill).

%% The supervisor's process does it, since that may not have started the keeper yet.
discard(#child{key = Key, token = Token, pid = Pid}) ->
    order(element(1, Key), {discard, Key, Token, Pid});
discard(undefined) -> ok.

%% A row of an earlier child of that name, whose end the program knows, gives way.
give_way(#child{state = running, pid = Pid}, Child) ->
    not_started({already_started, Pid}, Child);
give_way(#child{state = starting, token = Other}, #child{token = Token} = Child)
  when Other =/= Token ->
    not_started({already_started, undefined}, Child);
give_way(_Earlier, #child{key = Key} = Child) ->
    supervisorring_children:remove(Key),
    supervisorring_children:add(Child).

not_started(Reason, #child{key = Key, generation = Generation, token = Token}) ->
    supervisorring_inputs:child_started(Key, Generation, Token, {error, Reason}),
    false.

exit_child(Sup, Pid, Reason, Generation) ->
    case supervisorring_children:by_pid(Pid) of
        #child{state = running, pid = Pid, keeper = Keeper} ->
            supervisorring_keeper:exit_child(Keeper, Generation, Pid, Reason);
        #child{pid = Pid} ->
            ok;
        _ ->
            supervisorring_inputs:report({child_exited, Sup, Pid, noproc})
    end.

%% A child has ended, or a start has failed, and the program has taken note of it.
child_done(Pid) when is_pid(Pid) ->
    case supervisorring_children:by_pid(Pid) of
        #child{key = Key, pid = Pid, state = {exited, _}} ->
            supervisorring_children:remove(Key);
        _ -> ok
    end;
child_done(Token) ->
    supervisorring_children:remove_failed(Token).

%% Supervisors

supervisor_answered(Sup, Answer) ->
    supervisorring_pending:answered({supervisor, Sup}),
    case supervisorring_supervisors:lookup(Sup) of
        #{manager := Manager} -> Manager ! {?ORDER, Answer}, ok;
        undefined -> ok
    end.

%% After an auto_shutdown, the supervisor's top process ends as if its parent had stopped it.
supervisor_done(Sup, Reason) ->
    case supervisorring_supervisors:lookup(Sup) of
        #{global := Global} -> _ = spawn(fun() -> sys:terminate(Global, Reason, infinity) end), ok;
        undefined -> ok
    end.

%% Sends to the local supervisor by its pid, since another process may have its name by now.
order(Sup, Order) ->
    case supervisorring_supervisors:lookup(Sup) of
        #{local := Local} ->
            case is_process_alive(Local) of
                true -> Local ! {?ORDER, Order}, ok;
                false -> gone
            end;
        undefined ->
            gone
    end.
