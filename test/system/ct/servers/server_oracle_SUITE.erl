%% Runs seeded scripts of callbacks, tasks, links, crashes and sys calls on a real gen_server, which
%% is restarted from its last good state. Each kind of server must show the same replies, exits,
%% states, messages and crash reports after each operation.
%%
%% ORACLE_SEED is the first seed, and ORACLE_SEEDS their number.
-module(server_oracle_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

-define(UNIT, 'Elixir.Supervisorring.Test').
-define(MS, 20000).

-record(subject, {kind :: oracle | unit_test | module | class | test_worker,
                  pid :: pid() | undefined,
                  count = 0 :: integer(),
                  deferred = [] :: [term()]}).

suite() -> [{timetrap, {minutes, 60}}].

all() -> [modules_behave_like_a_gen_server, classes_behave_like_a_gen_server].

init_per_suite(Config) ->
    Workers = cpp_workers:compile("test/system/ct/workers/compared_worker.cpp", []),
    [Beam] = dropin_kit:members(["a"], #{workers => [Workers], sync => false}),
    [server_kit:supervise(Beam, [{name, Sup}, {on_demand, Module}, {max_restarts, 1000}])
     || {Sup, Module} <- [{module, compared_server}, {class, compared_worker},
                          {test_worker, in_test_worker}]],
    Root = ring_cluster:root(),
    in(Beam, fun() ->
        add_elixir(code:ensure_loaded('Elixir.Task'), Root),
        [logger:remove_handler(Handler) || Handler <- logger:get_handler_ids()],
        ok = logger:add_handler(?MODULE, ?MODULE, #{level => error})
    end),
    [{beam, Beam} | Config].

%% The scripts use Elixir's tasks, and the newer OTP cannot load the system's Elixir.
add_elixir({error, _}, Root) ->
    true = code:add_patha(filename:join(Root, "_build/otp/elixir/lib/elixir/lib/elixir/ebin"));
add_elixir({module, _}, _Root) ->
    true.

end_per_suite(_Config) -> ok.

modules_behave_like_a_gen_server(Config) -> for_seeds(Config, beam, [module, unit_test]).

classes_behave_like_a_gen_server(Config) -> for_seeds(Config, portable, [class, test_worker]).

for_seeds(Config, Dialect, Kinds) ->
    First = list_to_integer(os:getenv("ORACLE_SEED", "1")),
    Seeds = lists:seq(First, First + list_to_integer(os:getenv("ORACLE_SEEDS", "100")) - 1),
    lists:foreach(fun(Seed) -> in(Config, fun() -> compare(Dialect, Kinds, Seed) end) end, Seeds).

compare(Dialect, Kinds, Seed) ->
    Script = compared_scripts:script(Dialect, Seed),
    All = [oracle | Kinds],
    Play = fun(N) ->
        try play(lists:nth(N, All), Script)
        catch _:Reason:Stack -> error({{seed, Seed}, lists:nth(N, All), Reason, Stack})
        end
    end,
    [Oracle | Others] = server_kit:in_parallel(length(All), Play),
    [?assertEqual(expected(Dialect, Expected), Seen, {{seed, Seed}, Kind, Operation})
     || {Kind, Trace} <- lists:zip(Kinds, Others),
        {Operation, Expected, Seen} <- lists:zip3(Script, Oracle, Trace)],
    ok.

%% The log of C++ does not show the state.
expected(beam, Seen) -> Seen;
expected(portable, #{logs := Logs} = Seen) ->
    Seen#{logs := [{Reason, Message} || {Reason, Message, _State} <- Logs]}.

%% The calling process is the observer, and the id of its server.
play(Kind, Script) ->
    process_flag(trap_exit, true),
    register(observer_name(Kind), self()),
    {Trace, Last} = lists:mapfoldl(fun observe/2, start(#subject{kind = Kind}), Script),
    case Kind =:= oracle orelse Kind =:= unit_test of
        true -> exit(Last#subject.pid, kill);
        false -> ok = supervisorring:remove_child(Kind, self())
    end,
    Trace.

observer_name(Kind) -> list_to_atom(lists:concat([Kind, "_observer"])).

start(#subject{kind = oracle, count = Before} = Subject) ->
    Count = lists:last([Before | flush(committed)]),
    {ok, Pid} = gen_server:start_link(compared_server, {oracle, self(), Count}, []),
    Subject#subject{pid = Pid, count = Count};
start(#subject{kind = unit_test, pid = Old} = Subject) ->
    Restore = [{restore, Saved} || is_pid(Old), {ok, Saved} <- [?UNIT:saved(Old)]],
    {ok, Pid} = ?UNIT:start_link([{server, compared_server}, {id, self()} | Restore]),
    Subject#subject{pid = Pid};
start(#subject{kind = Sup} = Subject) ->
    case supervisorring_on_demand:activate(Sup, self(), ?MS) of
        undefined -> start(Subject);
        Pid -> Subject#subject{pid = Pid}
    end.

observe(defer, #subject{pid = Pid, deferred = Deferred} = Subject) ->
    observed(ok, Subject#subject{deferred = Deferred ++ [gen_server:send_request(Pid, defer)]});
observe(Operation, Subject) ->
    observed(try operate(Operation, Subject)
             catch
                 exit:{Reason, {_, call, _}} -> {failed, Reason};
                 error:{callback_failed, _, Cause} -> {callback_failed, Cause}
             end, Subject).

operate({call, Request}, #subject{kind = Kind, pid = Pid})
  when Kind =:= oracle; Kind =:= unit_test ->
    gen_server:call(Pid, Request, ?MS);
operate({call, Request}, #subject{kind = Sup}) -> supervisorring:call(Sup, self(), Request, ?MS);
operate({cast, Run}, #subject{pid = Pid}) -> gen_server:cast(Pid, Run);
operate({info, Run}, #subject{pid = Pid}) -> Pid ! Run;
operate({timeout, Run}, #subject{pid = Pid}) ->
    gen_server:cast(Pid, Run),
    receive timed_out -> ok after ?MS -> error(no_timeout) end;
operate(get_state, #subject{pid = Pid}) ->
    case sys:get_state(Pid, ?MS) of #{count := Count} -> Count; Count -> Count end;
operate(get_status, #subject{pid = Pid}) ->
    {status, Pid, _, [_, Status, _, _, [_Header, _Process | OfModule]]} = sys:get_status(Pid, ?MS),
    {Status, OfModule};
operate({replace_state, Amount}, #subject{pid = Pid}) ->
    Add = fun(#{count := N} = State) -> compared_server:committed(State#{count := N + Amount}) end,
    map_get(count, sys:replace_state(Pid, Add, ?MS));
operate({change_code, Extra}, #subject{pid = Pid}) ->
    suspended(Pid, fun() -> sys:change_code(Pid, compared_server, old, Extra, ?MS) end);
operate({suspended, Run}, #subject{pid = Pid} = Subject) ->
    suspended(Pid, fun() -> gen_server:cast(Pid, Run), operate(get_state, Subject) end).

suspended(Pid, Fun) ->
    ok = sys:suspend(Pid, ?MS),
    try Fun() after ok = sys:resume(Pid, ?MS) end.

observed(Result, Before) ->
    {Count, #subject{deferred = Deferred} = Subject} = settle(4, Before),
    Subject#subject.kind =:= class andalso await_log(),
    Answers = [{Request, answer(gen_server:wait_response(Request, 0))} || Request <- Deferred],
    Seen = #{result => Result, count => Count, saved => saved(Count, Subject),
             deferred => [Answer || {_, Answer} <- Answers], notes => flush(note),
             effects => flush(effect), logs => flush(log) ++ crashes_in(flush(line))},
    {maps:map(fun(_, Value) -> normalised(Value) end, Seen),
     Subject#subject{deferred = [Request || {Request, timeout} <- Answers]}}.

%% A line of the worker process passes the port program, and then a helper of that port's owner. The
%% helper ends when it has caught up.
await_log() ->
    true = supervisorring_inputs:request(has_class, [compared_worker]),
    {dictionary, Keys} = process_info(whereis(supervisorring_port), dictionary),
    [receive {'DOWN', Monitor, process, _, _} -> ok end
     || {{supervisorring_background, log}, {Helper, _}} <- Keys,
        Monitor <- [monitor(process, Helper)]].

answer({reply, Reply}) -> Reply;
answer({error, {Reason, _Server}}) -> {failed, Reason};
answer(timeout) -> timeout.

saved(Count, #subject{kind = oracle}) -> Count;
saved(_Count, #subject{kind = unit_test, pid = Pid}) ->
    case ?UNIT:saved(Pid) of {ok, Saved} -> Saved; error -> 0 end;
saved(_Count, #subject{kind = Sup}) ->
    case supervisorring:store({read, Sup, self()}) of
        {ok, []} -> 0;
        {ok, {Record, _Rows}} -> element(4, binary_to_term(Record))
    end.

%% Each call lets the server handle one more level of what it has sent to itself.
settle(Calls, #subject{pid = Pid} = Subject) ->
    try gen_server:call(Pid, get, ?MS) of
        busy -> settle(4, Subject);
        Count when Calls =:= 1 -> {Count, Subject};
        _ -> settle(Calls - 1, Subject)
    catch
        exit:{Reason, _} when Reason =/= timeout -> settle(4, start(ended(Subject)))
    end.

%% Unlike a server, a gen_server that a link kills logs nothing.
ended(#subject{kind = oracle, pid = Pid} = Subject) ->
    receive
        {'EXIT', Pid, broken} -> self() ! {log, {broken, unknown, unknown}};
        {'EXIT', Pid, _} -> ok
    end,
    Subject;
ended(Subject) ->
    Subject.

flush(Tag) -> receive {Tag, Value} -> [Value | flush(Tag)] after 0 -> [] end.

normalised({cpp_exception, What}) -> binary_to_atom(What);
normalised({Reason, [{compared_server, _, _, _} | _]}) -> Reason;
normalised(Tuple) when is_tuple(Tuple) -> list_to_tuple(normalised(tuple_to_list(Tuple)));
normalised(List) when is_list(List) -> lists:map(fun normalised/1, List);
normalised(Ref) when is_reference(Ref) -> reference;
normalised(Other) -> Other.

crashes_in(Lines) ->
    [{parse(Reason), parse(Message)}
     || Line <- Lines,
        {match, [Reason, Message]} <- [re:run(Line, "has crashed: (.*)\\. Last message: (.*)",
                                              [{capture, all_but_first, list}])]].

parse(Text) ->
    {ok, Tokens, _} = erl_scan:string(Text ++ "."),
    {ok, Term} = erl_parse:parse_term(Tokens),
    Term.

%% The logger handler. A report finds its observer only if it has the Logger metadata.
log(#{msg := {report, #{label := {gen_server, terminate}} = Report}, meta := Meta}, _Config) ->
    #{reason := Reason, last_message := Message, state := State} = Report,
    map_get(observer, Meta) ! {log, {Reason, Message, State}};
log(#{msg := {report, _}}, _Config) ->
    ok;
log(Event, _Config) ->
    Line = logger_formatter:format(Event, #{template => [msg]}),
    {observer_name(class), node()} ! {line, Line}.
