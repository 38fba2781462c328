%% A change of a child, or a function of `exec', goes to the next owner if the owner's supervisor
%% ends before the caller has heard of that. This happens at the end of each graceful shutdown.
-module(stopped_owner_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, stopped_owner).
%% Each change, and what it returns where nothing happens.
-define(CHANGES, [{start_child, ok}, {terminate_child, ok}, {restart_child, {error, running}},
                  {delete_child, {error, running}}]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [the_supervisor_has_ended, the_supervisor_ends_with_requests_open,
     a_function_runs_once_at_the_next_owner].

the_supervisor_has_ended(_Config) ->
    {Owner, Other, Requests} = ring(),
    in(Owner, fun() -> sys:suspend(supervisorring_port), stop_supervisor() end),
    Collector = in(Other, fun() -> send(Requests) end),
    timer:sleep(200),
    in(Owner, fun() -> sys:resume(supervisorring_port) end),
    ?assertEqual([], in(Other, fun() -> unexpected(Collector) end)).

the_supervisor_ends_with_requests_open(_Config) ->
    {Owner, Other, Requests} = ring(),
    in(Owner, fun() -> sys:suspend(supervisorring_port) end),
    Collector = in(Other, fun() -> send(Requests) end),
    timer:sleep(200),
    in(Owner, fun() -> stop_supervisor(), sys:resume(supervisorring_port) end),
    ?assertEqual([], lists:filter(fun(Seen) -> not is_taken_for_restarted(Seen) end,
                                  in(Other, fun() -> unexpected(Collector) end))).

%% With one try, a function that is lost makes its caller exit.
a_function_runs_once_at_the_next_owner(_Config) ->
    {Owner, #{node := Next} = Other, Requests} = ring(),
    in(Owner, fun() -> sys:suspend(supervisorring_port), stop_supervisor() end),
    Collector = in(Other, fun() ->
        register(runs, spawn(fun() -> receive after infinity -> ok end end)),
        send([{Caller, {exec, Next}, Id} || {Caller, _, Id} <- Requests])
    end),
    timer:sleep(200),
    in(Owner, fun() -> sys:resume(supervisorring_port) end),
    ?assertEqual([], in(Other, fun() -> unexpected(Collector) end)),
    {messages, Runs} = in(Other, fun() -> process_info(whereis(runs), messages) end),
    ?assertEqual(lists:sort([Id || {_, _, Id} <- Requests]), lists:sort(Runs)).

%% As after a crash, the first owner may have made the change, so a running child is a success.
is_taken_for_restarted({{_, {restart_child, _}, _}, {ok, Pid}}) -> is_pid(Pid);
is_taken_for_restarted(_Seen) -> false.

stop_supervisor() ->
    Monitor = monitor(process, ?SUP),
    parent ! stop,
    receive {'DOWN', Monitor, process, _, shutdown} -> ok end.

%% Returns a process that collects the results.
send(Requests) ->
    spawn(fun() ->
        Open = [{Request, erpc:send_request(Caller, supervisorring, Change, arguments(Change, Id))}
                || {Caller, {Change, _}, Id} = Request <- Requests],
        Results = [{Request, catch erpc:receive_response(Sent)} || {Request, Sent} <- Open],
        receive {results, To} -> To ! {results, Results} end
    end).

arguments(start_child, Id) -> [?SUP, spec(Id)];
arguments(exec, Id) -> [?SUP, Id, fun() -> runs ! Id, node() end, 8000, 1];
arguments(_Change, Id) -> [?SUP, Id].

unexpected(Collector) ->
    Collector ! {results, self()},
    receive {results, Results} ->
        [{Request, Result} || {{_, {_, Expected}, _} = Request, Result} <- Results,
                              without_pid(Result) =/= Expected]
    end.

without_pid({ok, Pid}) when is_pid(Pid) -> ok;
without_pid(Result) -> Result.

%% Returns two BEAM members, and a request for each kind of caller and change. The first member owns
%% their ids.
ring() ->
    [#{node := OwnerNode} = Owner, #{node := OtherNode} = Other] = Members =
        dropin_kit:members(["owner", "other"], #{}),
    [in(Member, fun() -> supervise([OwnerNode, OtherNode]) end) || Member <- Members],
    _ = ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(OtherNode),
                                            "--supervisor", atom_to_list(?SUP)]),
    #{node := Client} = ring_cluster:start_client("client", [OtherNode]),
    Callers = [OtherNode, node_name("cpp"), Client],
    Requests = in(Other, fun() -> prepare(Callers, OwnerNode) end),
    {Owner, Other, Requests}.

prepare(Callers, Owner) ->
    eventually(fun() -> length(supervisorring_ring:up(?SUP)) end, 2),
    Ways = [{Caller, Change} || Caller <- Callers, Change <- ?CHANGES],
    Owned = [Id || Id <- lists:seq(1, 200), supervisorring:find(?SUP, Id) =:= Owner],
    Requests = lists:zipwith(fun({Caller, Change}, Id) -> {Caller, Change, Id} end,
                             Ways, lists:sublist(Owned, length(Ways))),
    [eventually(fun() -> catch erpc:call(Caller, supervisorring, find, [?SUP, Id]) end, Owner)
     || {Caller, _, Id} <- Requests],
    [{ok, _} = supervisorring:start_child(?SUP, spec(Id))
     || {_, {Change, _}, Id} <- Requests, Change =/= start_child],
    Requests.

supervise(Owners) ->
    Self = self(),
    register(parent, spawn(fun() ->
        Self ! 'Elixir.Supervisorring':start_link([{name, ?SUP}, {members, Owners}]),
        receive stop -> exit(shutdown) end
    end)),
    receive Started -> {ok, _} = Started end.

spec(Id) -> #{id => Id, start => {gen_event, start_link, []}}.
