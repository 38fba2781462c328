%% The types of the port protocol: the commands that the port program sends, and the events that it
%% receives. docs/internals/protocol.md describes the framing.
%%
%% A frame from the program has all effects of one step, which the BEAM executes in order and never
%% in part. Only a large message of a C++ child ends a frame early. These modules execute the
%% commands, and the last is the handler that the port owner is given when it starts:
%%   - supervisorring_port has lifecycle_command(), about the port program itself.
%%   - supervisorring_orders has process_command(): messages, monitors, calls and recovery state.
%%   - supervisorring_commands has member_command(): the ring, supervisors and children.
%%
%% The BEAM gathers up to 256 results of starts and verbs, so a wave of handoffs takes one frame for
%% each step. The program returns an event that it cannot decode as {unreadable, Bytes, Cause}, and
%% handles the rest of the frame. The command {time, Correction, Doubt} tells the BEAM how far the
%% ring's time is from its clock.
%%
%% Other nodes never see a pid that the program has made up. Each registered process and each child
%% is a BEAM process (a relay or a proxy), to whose pid the program binds its own process. The store
%% is passed in SUPERVISORRING_STORE, since its URL may have a password. When its standard input
%% closes, the program exits without leaving the ring.
%%
%% The BEAM keeps the program's recovery state (cnode/supervision/port/beam.h). When the program
%% restarts, the BEAM kills all candidates and resumes every paused child, except one whose commit
%% is unanswered, which the restarted program repeats.
%%
%% The BEAM also repeats unanswered requests. A call to a supervisor that starts a child carries its
%% tag, so a repeat gets the same pid. A `request' that changes a child is recorded until it is
%% answered, so a repeat that finds the change made counts as a success (supervisorring_change).
-module(supervisorring_protocol).

-export_type([command/0, lifecycle_command/0, process_command/0, member_command/0, event/0]).
-export_type([generation/0, relays/0, start_result/0, verb/0, verb_result/0, callback/0]).

-type sup() :: supervisorring:sup().
-type id() :: supervisorring:id().
-type destination() :: supervisorring_remote:destination().
%% It counts the starts of the port program.
-type generation() :: pos_integer().
%% The port program numbers its monitors, calls and starts, and an event repeats the number.
-type token() :: non_neg_integer().
%% It is a child's position in its supervisor's start order.
-type place() :: non_neg_integer().

%% Commands

-type command() :: lifecycle_command() | worker_command() | process_command() | member_command().

%% supervisorring_port executes these.
-type lifecycle_command() ::
        {attached, Version :: binary(), OsPid :: pos_integer()} | {refused, Why :: binary()}
      | {ready} | {heartbeat} | {acks, boolean()} | {not_handed_off, pos_integer()}
      | {unreadable, Events :: binary(), Why :: binary()}
      | {halt, Status :: non_neg_integer(), Why :: binary()}
      | {start_workers | stop_workers, supervisorring_worker_port:group()}.

%% A worker process sends these, `refused', `unreadable', `halt' and process_command().
-type worker_command() :: {loaded, Classes :: [map()], Warnings :: [binary()], Build :: integer()}
                        | {spawned, Proxy :: pid()} | {relay, EventForPortProgram :: binary()}.

%% supervisorring_orders executes these. `Self' is the relay or proxy that acts.
-type process_command() ::
        {send | send_noconnect, destination(), Message :: term()} | {confirm_sent, node()}
      | {monitor, token(), destination()} | {demonitor, token()}
      | {link | unlink, Self :: pid(), pid()}
      | {exit_signal, Self :: pid() | none, To :: pid(), Reason :: term()}
      | {call, token(), destination(), Request :: term(), timeout()}
      | {erpc, token(), node(), module(), Function :: atom(), Args :: [term()], timeout()}
      | {run, token(), fun(() -> term()), timeout(), Tag :: reference(), {sup(), id()}}
      | {await_run, token(), Tag :: reference()} | {cancel, token()}
      | {connect, node()} | {hide, boolean()} | {relay, WorkerPort :: pid(), Event :: binary()}
      | {keep, supervisorring_recovery:key(), term()} | {unkeep, supervisorring_recovery:key()}
      | {time, CorrectionMs :: integer(), DoubtMs :: non_neg_integer()}
      | {read_lease, EndUs :: integer()}
      | {answer, reference(), {ok | again | exit | error | throw, term()}}
      | {log, logger:level(), Text :: binary(), logger:metadata()}.

%% The port owner's handler executes these.
-type member_command() ::
        {ring, Up :: [node()], All :: [node()], supervisorring_ring:format(), Settled :: boolean(),
         AllSet :: 'Elixir.LWWElemSet':t(), UpSet :: 'Elixir.LWWElemSet':t()}
      | {owners, sup(), all | [node()]} | {view, [node()]}
      | {notify, nano_ring | supervisorring,
         new_ring | {new_node_set | new_up_set, Before :: [node()], Now :: [node()]}}
      | {start_child, sup(), token(), id(), supervisorring:child_spec(), Request :: term(), place()}
      | {start_proxy, sup(), token(), id(), proxy(), Request :: term(), place()}
      | {start_candidate, sup(), token(), id(), keeper | proxy,
         supervisorring:child_spec() | proxy()}
      | {discard, sup(), id(), token(), pid() | []} | {end_start, sup(), id(), token()}
      | {exit_child, sup(), pid(), Reason :: term()} | {end_proxy, pid(), Reason :: term()}
      | {warn_links, Child :: pid()} | {child_done, sup(), pid() | token()}
      | {handoff, sup(), id(), Ticket :: term(), verb()}
      | {state_dropped, sup(), id(), Cause :: binary()}
      | {child_failed, sup(), id(), Reason :: term(), NextAttempt :: timeout()}
      | {dead_letter, Metadata :: #{message := binary(), atom() => term()}}
      | {supervisor_up, sup()}
      | {supervisor_refused | supervisor_ended | supervisor_done, sup(), Reason :: term()}.

%% A proxy with the name [] is not registered. It sends to the owner of its worker process's port.
-type proxy() :: {Name :: atom() | [], WorkerPort :: pid() | []}.

%% supervisorring_gate describes and executes these. `resume' and `passivate' have no result.
-type verb() :: {pause, pid(), Suspend :: boolean(), Ms :: pos_integer()}
              | {transfer, callback(), pid(), Ms :: pos_integer()}
              | {adopt, pid(), place()}
              | resume
              | {passivate, pid(), Ms :: pos_integer()}
              | {passivate_paused, pid()}
              | {retire, Old :: pid(), Successor :: pid(), ByPid :: boolean()}.
-type callback() :: {module(), migrate | conflict | conflict_or_migrate | conflict_or_keep,
                     Args :: [{id(), worker | supervisor, [module()] | dynamic} | pid()]}.

%% Events
%%
%% The first event is `attach', with the recovery state and the running supervisors and children.
%% The program answers {attached, Version, OsPid} and later {ready}, or else {refused, Text}.
%%
%% A child's process reaches the store by the event `request'. Role is `holder', `candidate' or
%% `retired', and Part is an atom, or [] for the whole state. cnode/storage/interface/store.h
%% defines the errors.
%%
%%   restore_bytes(Sup, Id, Role, Part)                            -> {ok, {Bytes, Rows} | []}
%%   save_bytes(Sup, Id, Role, Part, Bytes)                        -> ok
%%   read_rows(Sup, Id, Role, Query)                               -> {ok, Rows}
%%   commit_bytes(Sup, Id, Role, Part, Save, {ErasedNames, Rows})  -> see Save
%%   claim_epoch(Sup, Id, Role)                                    -> {ok, Epoch}
%%
%%   Query = {names, [Name]} | {first | last, Count, FromName, EndName}
%%   Save  = Record                 -> ok
%%         | {base, Record}         -> {ok, Head}, or ok if it was stored whole
%%         | {splice, Head, Delta}  -> {ok, NewHead} | {error, needs_whole}
%%
%% cnode/worker/server/splicer.h says which form a save takes. Erasing the name `k' erases all of a
%% server's own rows.

-type event() ::
        {attach, Version :: binary(), attach()}
      | {message, Self :: pid(), Message :: term()}
      | {exit, Self :: pid(), From :: pid() | port(), Reason :: term()}
      | {proxy_exit, Proxy :: pid(), Proxy :: pid(), Reason :: term()}
      | {down, token(), pid() | {atom(), node()}, Reason :: term()}
      | {called, token(), {ok | error, term()}} | {sent, node()}
      | {nodeup, node()} | {nodedown, node(), Why :: binary()} | supervisorring_resources:report()
      | {request, reference(), Function :: atom(), Args :: [term()]}
      | {leave, supervisorring_port:leave_cause(), HandOverMs :: non_neg_integer()}
      | {supervisor, supervisor()} | {supervisor_gone, sup(), Reason :: term()}
      | {supervisor_restarted, sup(), Local :: pid(), Manager :: pid()}
      | {child_started | proxy_started, sup(), token(), start_result()}
      | {child_exited, sup(), pid(), Reason :: term()} | {end_native, sup(), Proxy :: pid()}
      | {handoff_done, sup(), Ticket :: term(), verb_result()}
      | {workers_up, #{atom() => term()}}
      | {workers_gone, supervisorring_worker_port:group(), Why :: binary()}
      | {relayed, more | last, PieceOfEvent :: binary()}
      | {attach, WorkerPort :: pid()} | {stop}. % These are for a worker process.

-type start_result() :: {ok, pid()} | {ok, pid(), Info :: term()} | ignore | {error, term()}.

%% `Ran' is the user's function that ran. `Disturbed' is true if another process called the instance
%% by its pid meanwhile.
-type verb_result() :: {paused | idle | owes_replies | passivated | busy, pid()}
                     | adopted | gone | retired
                     | {transferred, Ran :: migrate | conflict | none, Disturbed :: boolean()}
                     | {raised, suspend | migrate | conflict, Reason :: term()}.

-type attach() :: #{node := node(), otp := supervisorring_ring:format(), generation := generation(),
                    lease_ms := non_neg_integer(), relays := relays(), connected := [node()],
                    kept := [{supervisorring_recovery:key(), term()}], join := [node()],
                    supervisors := [supervisor()], data_dir := binary(),
                    beam := #{elixir := boolean(), os_pid := pos_integer(), booting := boolean()}}.
-type relays() :: #{nano_ring | super_sup | peer => pid()}.
%% The flags and specs are those that the module's init/1 returned.
-type supervisor() :: #{name := sup(), module := module(), args := term(),
                        flags := supervisor:sup_flags() | supervisorring:flags(),
                        specs := [supervisorring:child_spec() | {dyn_child_handler, module()}],
                        global := pid(), local := pid(), manager := pid(), children := [child()]}.
%% It has `exited' or `failed' until a port program has sent `child_done'.
-type child() :: #{id := id(), spec := supervisorring:child_spec() | [], pid := pid() | undefined,
                   token := token(), request := term(), seq := place(),
                   exited => Reason :: term(), failed => ignore | (Reason :: term())}.
