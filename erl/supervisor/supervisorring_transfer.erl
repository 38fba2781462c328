%% The guard of one paused instance: it runs migrate/3 or conflict/3, and keeps out the callers that
%% hold the instance's pid and so do not pass the gate.
%%
%% An OTP process is suspended except while the callback runs. During that time a debug function
%% (sys:install/2) sees who calls it, and the program is told if anybody else did. What is in the
%% mailbox when the instance is retired goes to its successor.
%%
%% In a merge with known histories, the program names conflict_or_migrate or conflict_or_keep of
%% this module as the function.
-module(supervisorring_transfer).

-include("../supervisorring.hrl").

-export([start/2, suspend/3, transfer/4, resume/1, retire/3, passivate/1]).
-export([may_migrate/2, process_may_migrate/2, conflict_or_migrate/4, conflict_or_keep/4]).
-export([note_no_migrate/1, runner/2]).

-type call() :: supervisorring_protocol:callback().

-record(guard, {key :: supervisorring_children:key(),
                pid :: pid(),
                monitor :: reference(),
                is_otp :: boolean(),
                suspended = false :: boolean(),
                runner = none :: none | pid()}).

%% For the calls that were left in the mailbox, whose own timeouts are not known here.
-define(FORWARD_MS, 5000).
%% The shutdown time of a server on demand.
-define(TERMINATE_MS, 5000).

%% Starts the guard of that instance. It ends after resume/1, retire/3 or passivate/1. It is linked
%% to the gate, since an instance without its guard would stay suspended.
-spec start(supervisorring_children:key(), pid()) -> pid().
start(Key, Pid) ->
    spawn_link(fun() ->
        loop(#guard{key = Key, pid = Pid, monitor = monitor(process, Pid), is_otp = is_otp(Pid)})
    end).

%% Lets the instance handle what is in its mailbox, and then nothing more.
-spec suspend(Guard :: pid(), Command :: term(), Ms :: pos_integer()) -> ok.
suspend(Guard, Command, Ms) -> tell(Guard, {suspend, Command, Ms}).

%% Runs the callback, for at most that time, and then suspends the instance.
-spec transfer(Guard :: pid(), Command :: term(), call(), Ms :: pos_integer()) -> ok.
transfer(Guard, Command, Call, Ms) -> tell(Guard, {transfer, Command, Call, Ms}).

%% Ends the callback, if it runs, and lets the instance go on.
-spec resume(Guard :: pid()) -> ok.
resume(Guard) -> tell(Guard, resume).

%% Passes on what is in the instance's mailbox, and terminates it.
-spec retire(Guard :: pid(), Old :: pid(), Successor :: pid()) -> ok.
retire(Guard, Old, Successor) -> tell(Guard, {retire, Old, Successor}).

%% Terminates a suspended server on demand. The program does that for a C++ one.
-spec passivate(Guard :: pid()) -> ok.
passivate(Guard) -> tell(Guard, passivate).

tell(Guard, Message) ->
    Guard ! {?ORDER, Message},
    ok.

loop(#guard{key = Key, pid = Pid} = Guard) ->
    Report = fun(Command, Result) -> supervisorring_inputs:handoff_done(Key, Command, Result) end,
    receive
        {?ORDER, {suspend, Command, Ms}} ->
            Suspended = Guard#guard{suspended = true},
            Report(Command, case system(suspend, Suspended, Ms) of
                                timeout -> {raised, suspend, timeout};
                                _ -> {pause_result(Suspended, Ms), Pid}
                            end),
            loop(Suspended);
        {?ORDER, {transfer, Command, Call, Ms}} ->
            Report(Command, run(Call, Ms, Guard)),
            loop(Guard#guard{suspended = true});
        {?ORDER, resume} -> release(Guard);
        {?ORDER, passivate} -> Guard#guard.is_otp andalso terminate(Guard);
        {?ORDER, {retire, Old, Successor}} ->
            Old =:= Pid andalso forward_mailbox(Successor, Guard),
            stop_if_retired(Old)
    end.

pause_result(#guard{key = {Sup, _}, pid = Pid} = Guard, Ms) ->
    case supervisorring_on_demand:is(Sup, 0) andalso
        lists:member({?OWES_KEY, true}, supervisorring_identity:dictionary(Pid)) of
        true -> owes_replies;
        false -> paused_or_idle(Guard, Ms)
    end.

%% The program knows more of a C++ server, once its proxy has passed on all that it was sent.
paused_or_idle(#guard{key = {Sup, _}, pid = Pid} = Guard, Ms) ->
    IsIdle = case supervisorring_on_demand:is(Sup, 0) andalso supervisorring_children:by_pid(Pid) of
                 #child{kind = proxy} ->
                     system({debug, {remove, ?MODULE}}, Guard#guard{is_otp = true}, Ms) =:= ok;
                 #child{spec = #{start := Start}} -> only_serves(Start, Pid);
                 #child{spec = {_, Start, _, _, _, _}} -> only_serves(Start, Pid);
                 _ -> false
             end,
    case IsIdle of true -> idle; false -> paused end.

%% Tells whether this is a server that need not run between requests. Timers and subscriptions are
%% set up in activate/2, or arrive in handle_info/2. A deleted one has yet to erase its record.
-spec only_serves(Start :: {module(), atom(), [term()]} | module(), pid()) -> boolean().
only_serves({supervisorring_server, start_link, [Module | _]}, Pid) ->
    not lists:any(fun(Callback) -> supervisorring_code:may_export(Module, Callback, 2) end,
                  [activate, handle_info, migrate]) andalso
        not lists:member({?SERVER_KEY, deleted}, supervisorring_identity:dictionary(Pid));
only_serves(_Start, _Pid) ->
    false.

terminate(#guard{pid = Pid, monitor = Monitor} = Guard) ->
    supervisorring_bystanders:warn([Pid]),
    _ = send_system({terminate, {shutdown, passivated}}, Guard),
    receive {'DOWN', Monitor, process, _, _} -> true
    after ?TERMINATE_MS -> exit(Pid, kill)
    end.

-spec release(#guard{}) -> no_return().
release(#guard{pid = Pid, runner = Runner, suspended = Suspended} = Guard) ->
    is_pid(Runner) andalso exit(Runner, kill),
    (Suspended orelse is_pid(Runner)) andalso
        [send_system(Request, Guard) || Request <- [{debug, {remove, ?MODULE}}, resume]],
    stop_if_retired(Pid),
    exit(normal).

stop_if_retired(Pid) ->
    case supervisorring_children:by_pid(Pid) of
        #child{key = {_, _, {retired, _}}, kind = keeper} = Child ->
            supervisorring_keeper:stop(Child);
        _ -> ok
    end.

%% The callback

%% Tells the target of a C++ child whether a function of the user may call its candidate.
-spec may_migrate(SupervisorModule :: module() | [], ChildModules :: [module()] | dynamic) ->
          boolean().
may_migrate(supervisorring_plain, [Module]) -> has_migrate(Module, 2);
may_migrate(supervisorring_plain, _Modules) -> false;
may_migrate([], _Modules) -> false;
may_migrate(Module, Modules) ->
    has_migrate(Module, 3) andalso
        (not lists:member(migrate, defaults(Module)) orelse
             may_migrate(supervisorring_plain, Modules)).

%% The same for a BEAM process, whose module is missing while it is being compiled.
-spec process_may_migrate(module(), [module()] | dynamic) -> boolean() | unknown.
process_may_migrate(Module, Modules) ->
    Needed = case Modules of [OfChild] -> [Module, OfChild]; _ -> [Module] end,
    case lists:all(fun supervisorring_code:is_loaded/1, Needed) of
        true ->
            May = may_migrate(Module, Modules),
            _ = [note_no_migrate(OfChild) || not May, [OfChild] <- [Modules],
                                             not has_migrate(OfChild, 2)],
            May;
        false ->
            unknown
    end.

%% Many children have no state to speak of. For those that have, this is the only hint.
-spec note_no_migrate(module()) -> ok.
note_no_migrate(Module) ->
    supervisorring_once:log({no_migrate, Module}, notice,
                            "~tp has no migrate/2: when its children move, they keep only what "
                            "they have saved in a checkpoint", [Module]).

%% These two settle a merge. A C node calls them on the BEAM of `Kept'. Here `Other' has the longer
%% history, so a child's migrate/2 also stands in for its conflict/2.
-spec conflict_or_migrate(module(), Child :: tuple(), Other :: pid(), Kept :: pid()) -> term().
conflict_or_migrate(Module, Child, Other, Kept) ->
    Result = case has_conflict(Module) of
                 true -> Module:conflict(Child, Other, Kept);
                 false -> ?RAN(none)
             end,
    case Result =:= ?RAN(none) of
        true -> migrate_if_any(Module, Child, Other, Kept);
        false -> Result
    end.

%% Here `Kept' has the longer history.
-spec conflict_or_keep(module(), Child :: tuple(), Other :: pid(), Kept :: pid()) -> term().
conflict_or_keep(Module, Child, Other, Kept) ->
    case {has_conflict(Module), has_migrate(Module, 3)} of
        {true, _} -> Module:conflict(Child, Other, Kept);
        {false, true} -> migrate_from_kept(Module, Child, Other, Kept);
        {false, false} -> ?RAN(none)
    end.

%% The default conflict/3 only calls migrate/3, if that is the user's.
has_conflict(Module) ->
    {module, Module} = code:ensure_loaded(Module),
    erlang:function_exported(Module, conflict, 3) andalso defaults(Module) =/= [conflict].

defaults(Module) ->
    proplists:get_value(supervisorring_defaults, Module:module_info(attributes), []).

migrate_if_any(Module, {_Id, _Type, Modules} = Child, Other, Kept) ->
    case may_migrate(Module, Modules) of
        true -> _ = Module:migrate(Child, Other, Kept), ?RAN(migrate);
        false -> ?RAN(none)
    end.

%% A migrate function may merge the old state into the new one, so what `Other' has afterwards is
%% brought back. If `Other' fails, `Kept' goes on without it.
migrate_from_kept(Module, Child, Other, Kept) ->
    _ = supervisorring_remote:multicall([node(Kept)], supervisorring_stand_in, hold_for,
                                        [Kept, self()], ?FORWARD_MS),
    try
        _ = Module:migrate(Child, Kept, Other),
        Module:migrate(Child, Other, Kept)
    catch
        Class:Reason ->
            logger:warning("supervisorring: migrate/3 failed in the merge of child ~tP: ~tP",
                           [element(1, Child), 10, {Class, Reason}, 20])
    end,
    ?RAN(none).

has_migrate(Module, Arity) -> supervisorring_code:is_callable(Module, migrate, Arity).

run({_Module, Function, [_Child | Pids]} = Call, Ms, #guard{key = {Sup, Id}} = Before) ->
    Event = supervisorring_emitter:span(#{supervisor => Sup, id => Id, from => node(),
                                          to => node(lists:last(Pids))}),
    {Runner, Monitor} = spawn_monitor(?MODULE, runner, [Call, Event]),
    Guard = Before#guard{runner = Runner},
    Guard#guard.suspended andalso send_system(resume, Guard),
    send_system({debug, {remove, ?MODULE}}, Guard),
    Watch = {debug, {install, {?MODULE, fun watch/3, {self(), Runner, Pids}}}},
    Outcome = case system(Watch, Guard, Ms) of
                  timeout -> exit(Runner, kill), {error, timeout};
                  _ -> Runner ! go, await(Monitor, Event, Ms, Guard)
              end,
    case Outcome =/= {error, timeout} andalso system(suspend, Guard, Ms) =/= timeout of
        true -> result(callback(Function), Outcome, was_disturbed(false));
        false -> {raised, callback(Function), timeout}
    end.

result(_Function, {ok, none}, _Disturbed) -> {transferred, none, false};
result(_Function, {ok, Ran}, Disturbed) -> {transferred, Ran, Disturbed};
result(Function, {error, Reason}, _Disturbed) -> {raised, Function, Reason}.

await(Monitor, Event, Ms, #guard{runner = Runner} = Guard) ->
    receive
        {'DOWN', Monitor, process, _, {?MODULE, Outcome}} -> Outcome;
        {'DOWN', Monitor, process, _, Reason} -> {error, Reason};
        {?ORDER, resume} -> release(Guard)
    after Ms ->
        exit(Runner, kill),
        supervisorring_emitter:handoff_killed(Event, Ms),
        {error, timeout}
    end.

%% Runs in a process of its own, whose exit reason has the outcome.
-spec runner(call(), Event :: map()) -> no_return().
runner({Module, Function, Args}, Event) ->
    put(?TRANSFER_KEY, runner),
    receive go -> ok end,
    Apply = fun() -> apply_callback(Module, Function, Args) end,
    exit({?MODULE, case Function of
                       migrate -> supervisorring_emitter:handoff(Event, Apply);
                       _Merge -> Apply()
                   end}).

%% Returns which function of the user has run. A module need not have either, but one that is
%% missing may.
apply_callback(Module, Function, Args) ->
    try call(Module, Function, Args) of
        ?RAN(Ran) -> {ok, Ran};
        _ -> {ok, callback(Function)}
    catch
        error:undef:Stack ->
            case erlang:module_loaded(Module) andalso Stack of
                [{Module, conflict, Args, _} | _] -> apply_callback(Module, migrate, Args);
                [{Module, migrate, Args, _} | _] -> {ok, none};
                _ -> {error, {undef, Stack}}
            end;
        error:Reason:Stack -> {error, {Reason, Stack}};
        exit:Reason -> {error, Reason};
        throw:Thrown -> {error, {nocatch, Thrown}}
    end.

call(Module, Function, Args) when Function =:= migrate; Function =:= conflict ->
    apply(Module, Function, Args);
call(Module, Merge, Args) ->
    apply(?MODULE, Merge, [Module | Args]).

callback(migrate) -> migrate;
callback(_Merge) -> conflict.

%% Other callers

%% Runs in the instance, for each of its events.
watch({Guard, Runner, Pids} = Watching, Event, _State) ->
    case caller(Event) of
        none -> ok;
        Caller ->
            IsOurs = Caller =:= Runner orelse lists:member(Caller, Pids) orelse
                (node(Caller) =:= node() andalso process_info(Caller, parent) =:= {parent, Runner}),
            _ = IsOurs orelse (Guard ! disturbed),
            ok
    end,
    Watching.

caller({in, {'$gen_call', {Pid, _}, _}}) when is_pid(Pid) -> Pid;
caller({in, {{call, {Pid, _}}, _}, _State}) when is_pid(Pid) -> Pid;
caller(_Event) -> none.

was_disturbed(Seen) -> receive disturbed -> was_disturbed(true) after 0 -> Seen end.

forward_mailbox(Successor, #guard{pid = Pid, suspended = Suspended} = Guard) ->
    case Suspended andalso process_info(Pid, message_queue_len) of
        {message_queue_len, Length} when Length > 0 ->
            Self = self(),
            Take = fun(State) -> Self ! {taken, take_requests()}, State end,
            _ = system({replace_state, Take}, Guard, ?FORWARD_MS),
            Requests = receive {taken, Taken} -> Taken after 0 -> [] end,
            Forward = fun(Request, Calls) -> forward(Request, Successor, Calls) end,
            Calls = lists:foldl(Forward, gen_server:reqids_new(), Requests),
            relay_replies(Calls, lists:max([0 | lists:map(fun patience/1, Requests)])),
            Requests =/= [] andalso forward_mailbox(Successor, Guard);
        _ -> false
    end.

take_requests() ->
    receive
        {'$gen_call', _, _} = Call -> [Call | take_requests()];
        {'$gen_cast', _} = Cast -> [Cast | take_requests()]
    after 0 -> []
    end.

forward({'$gen_call', From, Request}, Successor, Calls) ->
    gen_server:send_request(Successor, Request, From, Calls);
forward({'$gen_cast', Request}, Successor, Calls) ->
    gen_server:cast(Successor, supervisorring_meta:bare_cast(Request)),
    Calls.

%% The reply of a server may be deferred, and its caller repeats the request.
patience({'$gen_call', _, {'$request', _, _, _, _, _}}) -> ?DEFERRED_GRACE_MS;
patience({'$gen_call', _, _}) -> ?FORWARD_MS;
patience({'$gen_cast', _}) -> 0.

%% The callers monitor the old instance, which therefore lives until the replies are there.
relay_replies(Calls, Ms) ->
    case gen_server:receive_response(Calls, Ms, true) of
        {{reply, Reply}, From, Rest} -> gen_server:reply(From, Reply), relay_replies(Rest, Ms);
        {{error, _}, _From, Rest} -> relay_replies(Rest, Ms);
        _NoneLeftOrTimeout -> ok
    end.

%% System messages

%% Any other process would take a system message for one of its own.
is_otp(Pid) ->
    case process_info(Pid, [current_stacktrace, dictionary]) of
        [{_, Stack}, {_, Dictionary}] ->
            InitialCall = proplists:get_value('$initial_call', Dictionary),
            lists:any(fun is_server_frame/1, Stack) orelse has_behaviour(InitialCall) orelse
                (InitialCall =/= undefined andalso is_in_loop(Pid));
        undefined -> false
    end.

is_server_frame({Module, Function, _Arity, _Location}) ->
    is_behaviour(Module) andalso not lists:member(Function, [call, call_clean, call_dirty]).

%% A stack trace has only the innermost frames, and the initial call of an Agent is the user's
%% function. The backtrace is complete, but costly, since it prints the terms on the stack.
is_in_loop(Pid) ->
    case process_info(Pid, backtrace) of
        {backtrace, Text} ->
            Frames = [<<" (gen_server:", Name/binary>>
                      || Name <- [<<"try_">>, <<"handle_">>, <<"loop/">>, <<"decode_msg/">>]],
            binary:match(Text, [<<" (gen_statem:loop">> | Frames]) =/= nomatch;
        undefined -> false
    end.

has_behaviour({supervisorring_server, init, 1}) -> true;
has_behaviour({Module, init, 1}) ->
    erlang:module_loaded(Module) andalso
        lists:any(fun is_behaviour/1,
                  [Name || {Key, Names} <- Module:module_info(attributes),
                           Key =:= behaviour orelse Key =:= behavior, Name <- Names]);
has_behaviour(_) -> false.

is_behaviour(Module) -> lists:member(Module, [gen_server, gen_statem, 'Elixir.GenServer']).

send_system(Request, #guard{pid = Pid, is_otp = IsOtp}) ->
    Tag = make_ref(),
    _ = IsOtp andalso (Pid ! {system, {self(), Tag}, Request}),
    Tag.

system(_Request, #guard{is_otp = false}, _Ms) -> ok;
system(Request, #guard{monitor = Monitor} = Guard, Ms) ->
    Tag = send_system(Request, Guard),
    receive
        {Tag, _Reply} -> ok;
        {'DOWN', Monitor, process, _, _} = Down -> self() ! Down, gone;
        {?ORDER, resume} -> release(Guard)
    after Ms -> timeout
    end.
