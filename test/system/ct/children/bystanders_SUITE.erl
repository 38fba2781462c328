%% Processes that are not ours are left alone: those that a start function has linked, with OTP's
%% supervisor as the oracle, and those of the operating system.
-module(bystanders_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(dropin_kit, [await_gone/1]).
-import(eventually, [eventually/1, eventually/2]).

-define(SUP, workers).
-define(KINDS, [{Link, Traps} || Link <- [linked, spawned], Traps <- [true, false]]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [shared_processes_fare_as_under_otp, an_aborted_init_kills_only_the_child,
     a_keeper_that_is_awake_loses_its_child, an_aborted_start_function_that_returns_leaves_no_child,
     handoffs_leave_shared_processes_alone, a_program_that_has_ended_gets_no_signal].

init_per_testcase(_Case, Config) -> [{beam, member("beam", [])} | Config].

shared_processes_fare_as_under_otp(Config) ->
    in(Config, fun() ->
        {ok, Otp} = supervisor:start_link({local, otp}, ?MODULE, supervisor),
        unlink(Otp),
        Spawned = [begin
                       OfOtp = after_end(End, otp),
                       Ours = after_end(End, ?SUP),
                       ?assertEqual({End, fates(OfOtp)}, {End, fates(Ours)}),
                       [Pid || {{spawned, _}, Pid} <- OfOtp ++ Ours]
                   end || End <- [terminate, crash, ignore, {stop, shutdown}]],
        {ok, _} = supervisor:start_child(?SUP, spec(running, ok)),
        OfRunning = [Pid || {{spawned, _}, Pid} <- shared()],
        [ok = gen_server:stop(Top, shutdown, infinity)
         || Top <- [Otp, supervisorring_global:global_name(?SUP)]],
        lists:foreach(fun dropin_kit:await_gone/1, lists:append([OfRunning | Spawned]))
    end).

after_end(End, Sup) when End =:= terminate; End =:= crash ->
    {ok, Pid} = supervisor:start_child(Sup, (spec(End, ok))#{restart => temporary}),
    case End of
        terminate -> ok = supervisor:terminate_child(Sup, End);
        crash -> exit(Pid, kill)
    end,
    eventually(fun() -> supervisor:which_children(Sup) end, []),
    shared();
after_end(Init, Sup) ->
    _ = supervisor:start_child(Sup, spec(Init, Init)),
    shared().

%% OTP would wait for this start for ever.
an_aborted_init_kills_only_the_child(Config) ->
    in(Config, fun() ->
        spawn(supervisorring, start_child, [?SUP, spec(slow, hang)]),
        Child = receive {child, Pid} -> Pid end,
        ?assertEqual(ok, supervisorring:terminate_child(?SUP, slow)),
        await_gone(Child),
        assert_untouched(shared())
    end).

%% The order to abort wakes the keeper just before its stack is read. Many messages keep it awake.
a_keeper_that_is_awake_loses_its_child(_Config) ->
    Test = self(),
    [begin
         Keeper = spawn(fun() -> process_flag(trap_exit, true), start_link(Test, hang) end),
         Child = receive {child, Pid} -> Pid end,
         [Keeper ! wake || _ <- lists:seq(1, 10 * Round)],
         supervisorring_links:kill_start(Keeper, Test),
         await_gone(Child),
         [exit(Shared, kill) || {_, Shared} <- shared()]
     end || Round <- lists:seq(1, 1000)].

an_aborted_start_function_that_returns_leaves_no_child(Config) ->
    in(Config, fun() ->
        Late = (spec(slow, ok))#{start := {?MODULE, start_late, [self()]}},
        {_, Starting} = spawn_monitor(supervisorring, start_child, [?SUP, Late]),
        Starter = receive {waiting, Pid} -> Pid end,
        Shared = shared(),
        ?assertEqual(ok, supervisorring:terminate_child(?SUP, slow)),
        receive {'DOWN', Starting, process, _, _} -> ok end,
        {ok, Next} = supervisorring:start_child(?SUP, spec(slow, ok)),
        Starter ! go,
        await_gone(receive {child, Unwanted} when Unwanted =/= Next -> Unwanted end),
        await_gone(Starter),
        ?assertEqual(Next, supervisorring:whereis(?SUP, slow)),
        assert_untouched(Shared)
    end).

%% The first candidate is discarded because migrate fails, and the old instance is retired later.
handoffs_leave_shared_processes_alone(Config) ->
    #{node := Source} = Beam = proplists:get_value(beam, Config),
    dropin_kit:await_up([Beam, member("target", [Source])]),
    in(Beam, fun() ->
        {ok, Old} = supervisorring:start_child(?SUP, (spec(moving, ok))#{node => Source}),
        eventually(fun supervisorring:drain/0, ok),
        await_gone(receive {child, Candidate} when Candidate =/= Old -> Candidate end),
        persistent_term:put(?MODULE, ok),
        eventually(fun() -> not is_process_alive(Old) end),
        [assert_untouched(shared()) || _ <- [old, discarded, adopted]]
    end).

%% Its pid may belong to another process by then.
a_program_that_has_ended_gets_no_signal(Config) ->
    in(Config, fun() ->
        OsPid = ring_cluster:program_pid(),
        ok = supervisorring:leave(),
        eventually(fun() -> dropin_kit:is_gone(OsPid) end),
        1 = erlang:trace_pattern({os, cmd, 1}, true, [call_count]),
        ok = application:stop(supervisorring),
        ?assertEqual({call_count, 0}, erlang:trace_info({os, cmd, 1}, call_count))
    end).

%% Helpers

member(Name, Join) ->
    [Beam] = dropin_kit:members([Name], #{join => Join}),
    in(Beam, fun() -> {ok, Pid} = supervisorring:start_link([{name, ?SUP}]), unlink(Pid) end),
    Beam.

spec(Id, Init) -> #{id => Id, start => {?MODULE, start_link, [self(), Init]}, shutdown => 100}.

shared() -> receive {shared, Shared} -> Shared end.

%% Returns for each process the messages that it has received, or `dead'.
fates(Shared) ->
    [{Kind, try gen_server:call(Pid, received) catch exit:_ -> dead end} || {Kind, Pid} <- Shared].

assert_untouched(Shared) -> ?assertEqual([{Kind, []} || {Kind, _} <- Shared], fates(Shared)).

%% The child, the shared processes and OTP's supervisor

start_link(Test, Init) ->
    Test ! {shared, [{Kind, share(Kind)} || Kind <- ?KINDS]},
    gen_server:start_link(?MODULE, {child, Test, Init}, []).

start_late(Test) ->
    Test ! {shared, [{Kind, share(Kind)} || {linked, _} = Kind <- ?KINDS]},
    Test ! {waiting, self()},
    receive go -> gen_server:start_link(?MODULE, {child, Test, ok}, []) end.

share({spawned, Traps}) ->
    {ok, Pid} = gen_server:start_link(?MODULE, {shared, Traps}, []),
    Pid;
share({linked, Traps}) ->
    Request = erpc:send_request(node(), gen_server, start, [?MODULE, {shared, Traps}, []]),
    {ok, Pid} = erpc:receive_response(Request),
    link(Pid),
    Pid.

init(supervisor) ->
    {ok, {#{}, []}};
init({shared, Traps}) ->
    process_flag(trap_exit, Traps),
    {ok, []};
init({child, Test, Init}) ->
    process_flag(trap_exit, true),
    Test ! {child, self()},
    case Init of
        ok -> {ok, []};
        hang -> timer:sleep(infinity);
        Failure -> Failure
    end.

handle_call(received, _From, Received) -> {reply, Received, Received}.

handle_info(Message, Received) -> {noreply, [Message | Received]}.

migrate(_Old, _New) -> ok = persistent_term:get(?MODULE, not_yet).
