%% The server and its callers for bench_quorum.erl. All of it runs on a member.
-module(bench_quorum_load).
-behaviour(supervisorring_server).

-export([start/2, owners/0, owned_by/2, active/0, passivate/0, each/2, backup_entry/1]).
-export([start_load/2, start_load/3, stop_load/1, prepare_rewrites/1, transfers/2]).
-export([start_application/2, start_client/2, start_supervisors/1, start_waiting/2]).
-export([os_pids/0, reset_peak/0, peak/0, stream/3]).
-export([init/1, handle_call/3, handle_cast/2]).

-type id() :: {Number :: pos_integer(), StateBytes :: pos_integer()}.
%% The servers that save in Mnesia or ra are called by pid.
-type server() :: id() | pid().
-type request() :: update | rewrite | has_been_updated | updates | {pay, id()} | wait
                 | {timers, pos_integer()} | {pay, id(), Times :: pos_integer()}.
-type state() :: {Updates :: non_neg_integer(), binary()}.
-type load() :: {BeganUs :: integer(), Callers :: [pid()]}.

-define(SUP, 'Elixir.BenchQuorum').
-define(CALLERS, 64).
-define(CONTENTS, 7).
-define(TIMEOUT_MS, 600000).

-spec start(AppFile :: string(), [{atom(), term()}]) -> true.
start(AppFile, Settings) ->
    start_application(AppFile, Settings),
    start_supervisor(?SUP).

-spec start_client(AppFile :: string(), [node()]) -> ok.
start_client(AppFile, Members) -> start_application(AppFile, [{members, Members}]).

-spec start_supervisors(Count :: non_neg_integer()) -> [true].
start_supervisors(Count) ->
    [start_supervisor(list_to_atom("further" ++ integer_to_list(N))) || N <- lists:seq(1, Count)].

-spec start_waiting([id()], CallersEach :: pos_integer()) -> [pid()].
start_waiting(Ids, Each) ->
    [spawn(fun() -> call(Id, wait) end) || _ <- lists:seq(1, Each), Id <- Ids].

-spec start_application(AppFile :: string(), [{atom(), term()}]) -> ok.
start_application(AppFile, Settings) ->
    {ok, [Application]} = file:consult(AppFile),
    ok = application:load(Application),
    ok = application:set_env([{supervisorring, Settings}]),
    {ok, _} = application:ensure_all_started(supervisorring),
    ok.

%% A member with workers has C++ servers.
start_supervisor(Name) ->
    Module = case application:get_env(supervisorring, workers, []) of
                 [] -> ?MODULE;
                 [_] -> cpp_engine
             end,
    {ok, Sup} = supervisorring_plain:start_link([{name, Name}, {on_demand, Module},
                                                 {passivate_after, infinity}]),
    unlink(Sup).

-spec owners() -> pos_integer().
owners() -> length(lists:usort([supervisorring:find(?SUP, N) || N <- lists:seq(1, 512)])).

-spec owned_by(node(), [id()]) -> [id()].
owned_by(Node, Ids) -> [Id || Id <- Ids, supervisorring:find(?SUP, Id) =:= Node].

-spec active() -> non_neg_integer().
active() -> proplists:get_value(active, supervisor:count_children(?SUP)).

-spec passivate() -> ok.
passivate() ->
    lists:foreach(fun({Id, Pid, _, _}) -> ?SUP ! {passivate, Id, Pid} end,
                  supervisor:which_children(?SUP)).

%% Calls each server once.
-spec each([server()], request()) -> ok.
each(Servers, Request) -> call_all([{Server, Request} || Server <- Servers]).

call_all(Requests) ->
    Shares = maps:groups_from_list(fun({N, _}) -> N rem ?CALLERS end, lists:enumerate(Requests)),
    Call = fun(Share) -> [call(To, What) || {_, {To, What}} <- Share] end,
    bench_servers:map_in_parallel(Call, maps:values(Shares)),
    ok.

%% Returns the rate. A transfer is complete when its payee has saved the credit. Only one server is
%% polled at a time, so that the polling does not compete with the deliveries.
-spec transfers([id()], Count :: pos_integer()) -> float().
transfers(Ids, Count) ->
    Any = fun() -> lists:nth(rand:uniform(length(Ids)), Ids) end,
    Payments = [{Any(), {pay, Any()}} || _ <- lists:seq(1, Count)],
    Updates = fun(Id) -> supervisorring:call(?SUP, Id, updates, ?TIMEOUT_MS) end,
    Expected = lists:foldl(fun(Id, Sums) -> Sums#{Id := map_get(Id, Sums) + 1} end,
                           maps:from_list([{Id, Updates(Id)} || Id <- Ids]),
                           [Id || {From, {pay, To}} <- Payments, Id <- [From, To]]),
    Began = now_us(),
    call_all(Payments),
    maps:foreach(fun(Id, Sum) -> bench:await(fun() -> Updates(Id) =:= Sum end, 5, ?TIMEOUT_MS) end,
                 Expected),
    1.0e6 * Count / (now_us() - Began).

%% Returns when the target has saved so many messages of the sender.
-spec stream(Sender :: id(), Target :: id(), Count :: pos_integer()) -> ok.
stream(Sender, Target, Count) ->
    Updates = fun() -> supervisorring:call(?SUP, Target, updates, ?TIMEOUT_MS) end,
    Expected = Updates() + Count,
    call(Sender, {pay, Target, Count}),
    bench:await(fun() -> Updates() =:= Expected end, 5, ?TIMEOUT_MS).

%% The states take turns among unrelated contents, since making one would cost more than saving it.
-spec prepare_rewrites(StateBytes :: pos_integer()) -> ok.
prepare_rewrites(Bytes) ->
    Contents = [crypto:strong_rand_bytes(Bytes - 8) || _ <- lists:seq(1, ?CONTENTS)],
    persistent_term:put({?MODULE, contents}, list_to_tuple(Contents)).

-spec backup_entry(id()) -> {state, {atom(), id()}, Record :: tuple()}.
backup_entry({_Number, Bytes} = Id) ->
    {state, {?SUP, Id}, {'$server', 1, 1, {1, crypto:strong_rand_bytes(Bytes - 8)}, 0, #{}}}.

call(Pid, Request) when is_pid(Pid) -> ok = gen_server:call(Pid, Request, ?TIMEOUT_MS);
call(Id, Request) -> true = supervisorring:call(?SUP, Id, Request, ?TIMEOUT_MS).

-spec start_load([server()], Callers :: pos_integer()) -> load().
start_load(Servers, Callers) -> start_load(Servers, Callers, update).

-spec start_load([server()], Callers :: pos_integer(), update | rewrite) -> load().
start_load(Servers, Callers, Request) ->
    persistent_term:put(?MODULE, list_to_tuple(Servers)),
    Began = now_us(),
    {Began, [spawn(fun() -> update(Request, []) end) || _ <- lists:seq(1, Callers)]}.

update(Request, Times) ->
    Servers = persistent_term:get(?MODULE),
    {Us, _} = timer:tc(fun call/2, [element(rand:uniform(tuple_size(Servers)), Servers), Request]),
    receive {'$gen_call', From, stop} -> gen_server:reply(From, [Us | Times])
    after 0 -> update(Request, [Us | Times])
    end.

%% Fails if a call has failed.
-spec stop_load(load()) ->
          #{calls := pos_integer(), rate := float(), p99_us := integer(), longest_ms := float()}.
stop_load({Began, Callers}) ->
    Await = fun(Sent) -> {reply, Reply} = gen_server:receive_response(Sent, infinity), Reply end,
    OfEach = lists:map(Await, [gen_server:send_request(Pid, stop) || Pid <- Callers]),
    Took = now_us() - Began,

    Times = lists:sort(lists:append(OfEach)),
    Calls = length(Times),
    #{calls => Calls, rate => 1.0e6 * Calls / Took, p99_us => lists:nth(ceil(0.99 * Calls), Times),
      longest_ms => lists:last(Times) / 1000}.

now_us() -> erlang:monotonic_time(microsecond).

%% Returns the BEAM, followed by its port program and its worker processes. Asking for the status
%% would add to the costs that are measured.
-spec os_pids() -> [string()].
os_pids() ->
    Programs = [integer_to_list(OsPid)
                || Port <- erlang:ports(), {name, Path} <- [erlang:port_info(Port, name)],
                   string:find(Path, "ringnode") =/= nomatch,
                   {os_pid, OsPid} <- [erlang:port_info(Port, os_pid)]],
    [os:getpid() | Programs].

%% Returns the MiB that are resident now, from which peak/0 starts.
-spec reset_peak() -> float().
reset_peak() ->
    _ = [ok = file:write_file("/proc/" ++ OsPid ++ "/clear_refs", "5") || OsPid <- os_pids()],
    peak().

-spec peak() -> float().
peak() -> lists:sum(lists:map(fun peak_kib/1, os_pids())) / 1024.

peak_kib(OsPid) ->
    {ok, Status} = file:read_file("/proc/" ++ OsPid ++ "/status"),
    {match, [KiB]} = re:run(Status, "VmHWM:\\s+(\\d+)", [{capture, all_but_first, list}]),
    list_to_integer(KiB).

-spec init(id()) -> {ok, state()}.
init({_Number, Bytes}) -> {ok, {0, rand:bytes(Bytes - 8)}}.

-spec handle_call(request(), gen_server:from(), state()) ->
          {reply, boolean() | integer(), state()} | {noreply, state()}.
handle_call(wait, _From, State) -> {noreply, State};
handle_call({timers, Count}, From, State) ->
    _ = [supervisorring_server:schedule(N, due, [{'after', 86400000}]) || N <- lists:seq(1, Count)],
    handle_call(update, From, State);
handle_call(has_been_updated, _From, {Count, _} = State) -> {reply, Count > 0, State};
handle_call(updates, _From, {Count, _} = State) -> {reply, Count, State};
handle_call(update, _From, {Count, Bytes}) -> {reply, true, {Count + 1, Bytes}};
handle_call(rewrite, _From, {Count, _}) ->
    Contents = persistent_term:get({?MODULE, contents}),
    {reply, true, {Count + 1, element(1 + Count rem ?CONTENTS, Contents)}};
handle_call({pay, To, Times}, From, State) ->
    _ = [ok = supervisorring_server:tell(?SUP, To, credit) || _ <- lists:seq(1, Times)],
    handle_call(update, From, State);
handle_call({pay, To}, From, State) ->
    ok = supervisorring_server:tell(?SUP, To, credit),
    handle_call(update, From, State).

-spec handle_cast(credit, state()) -> {noreply, state()}.
handle_cast(credit, {Count, Bytes}) -> {noreply, {Count + 1, Bytes}}.
