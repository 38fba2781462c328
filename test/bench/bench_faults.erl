%% The Elixir side of the row `faults' in bench_workers.erl. All of it runs on a member.
-module(bench_faults).
-behaviour(gen_server).

-export([supervise/0, start_counters/1, turn/3]).
-export([start_link/0, init/1, handle_call/3, handle_cast/2]).

-type counter() :: {Supervisor :: atom(), Id :: pos_integer()}.

-define(COUNTERS, 30).
-define(FAULT_EVERY_MS, 200).
%% Calls begin on schedule, so that a stall delays all those that it would delay for users.
-define(CALL_EVERY_MS, 5).

-spec supervise() -> [true].
supervise() ->
    [begin {ok, Pid} = supervisorring:start_link(Options), unlink(Pid) end
     || Options <- [[{name, fault_servers}, {on_demand, ?MODULE}], [{name, fault_children}],
                    [{name, faulty}, {on_demand, cpp_engine}, {passivate_after, 5000}]]].

%% The supervisor of the plain children also has C++ children, which restart at each fault.
-spec start_counters(Members :: pos_integer()) -> [counter()].
start_counters(Members) ->
    Owners = fun(Sup) -> lists:usort([supervisorring:find(Sup, N) || N <- lists:seq(1, 512)]) end,
    [bench:await(fun() -> length(Owners(Sup)) =:= Members end)
     || Sup <- [fault_servers, fault_children, faulty]],

    Ids = lists:seq(1, ?COUNTERS),
    [{ok, _} = supervisorring:start_child(fault_children, Spec)
     || Id <- Ids, Spec <- [#{id => Id, start => {?MODULE, start_link, []}},
                            #{id => {cpp, Id}, start => {cpp_engine, start_link, [Id]}}]],
    [{Sup, Id} || Sup <- [fault_servers, fault_children], Id <- Ids].

%% Sends the request to so many new C++ servers, while the counters get 200 calls a second. A
%% counter is reset if its pid has changed, or if it lacks an acknowledged increment.
-spec turn([counter()], segfault | crash, Count :: pos_integer()) ->
          #{times_us := [integer()], faults | unexpected | failed | reset => non_neg_integer()}.
turn(Counters, Request, Count) ->
    Before = lists:map(fun read/1, Counters),
    Fault = fun(_) -> call({faulty, erlang:unique_integer([positive])}, Request) end,
    Faulting = erpc:send_request(node(), fun() -> every(?FAULT_EVERY_MS, Count, Fault) end),
    Calls = every(?CALL_EVERY_MS, Count * ?FAULT_EVERY_MS div ?CALL_EVERY_MS, fun(N) ->
        Counter = lists:nth(1 + N rem length(Counters), Counters),
        {Counter, timer:tc(fun call/2, [Counter, increment])}
    end),
    Results = erpc:receive_response(Faulting),

    Acknowledged = [Counter || {Counter, {_, {ok, _}}} <- Calls],
    IsReset = fun({Counter, {OldPid, Old}}) ->
        {Pid, New} = read(Counter),
        Pid =/= OldPid orelse New < Old + length([It || It <- Acknowledged, It =:= Counter])
    end,
    #{faults => Count,
      unexpected => length([Result || Result <- Results, not is_expected(Request, Result)]),
      times_us => [Us || {_, {Us, _}} <- Calls],
      failed => length(Calls) - length(Acknowledged),
      reset => length(lists:filter(IsReset, lists:zip(Counters, Before)))}.

is_expected(segfault, {exit, {{cpp_fault, _}, _}}) -> true;
is_expected(crash, {exit, {{cpp_exception, _}, _}}) -> true;
is_expected(_Request, _Result) -> false.

%% Runs the function so many times, each in a process of its own, and returns the results.
every(Ms, Count, Fun) ->
    Began = erlang:monotonic_time(millisecond),
    Start = fun(N) ->
        timer:sleep(max(0, Began + N * Ms - erlang:monotonic_time(millisecond))),
        erpc:send_request(node(), fun() -> Fun(N) end)
    end,
    lists:map(fun erpc:receive_response/1, lists:map(Start, lists:seq(1, Count))).

read({Sup, Id} = Counter) ->
    bench:await(fun() -> is_integer(supervisorring:call(Sup, Id, get)) end, 10, 60000),
    {ok, Count} = call(Counter, get),
    {supervisorring:whereis(Sup, Id), Count}.

call({Sup, Id}, Request) ->
    try {ok, supervisorring:call(Sup, Id, Request)}
    catch exit:Reason -> {exit, Reason}
    end.

%% The counter, which is both a server on demand and a plain child

-spec start_link() -> gen_server:start_ret().
start_link() -> gen_server:start_link(?MODULE, child, []).

-spec init(term()) -> {ok, 0}.
init(_Id) -> {ok, 0}.

-spec handle_call(get | increment, gen_server:from(), integer()) -> {reply, integer(), integer()}.
handle_call(get, _From, Count) -> {reply, Count, Count};
handle_call(increment, _From, Count) -> {reply, Count + 1, Count + 1}.

-spec handle_cast(term(), integer()) -> {noreply, integer()}.
handle_cast(_Request, Count) -> {noreply, Count}.
