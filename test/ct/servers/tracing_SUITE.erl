%% For whom a callback runs: its `$callers'.
-module(tracing_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [a_remote_cast_runs_for_nobody].

%% It ran for the server's last caller, and so in the trace of another user.
a_remote_cast_runs_for_nobody(_Config) ->
    [A] = dropin_kit:members(["a"]),
    server_kit:supervise(A, [{name, funs}, {on_demand, fun_server}]),
    #{node := Client} = ring_cluster:start_client("web", [node_name("a")]),

    in(A, fun() ->
        Test = self(),
        Report = fun(State) -> Test ! {callers, get('$callers')}, State end,
        Repeat = fun(State) -> gen_server:cast(self(), Report), State end,
        Pass = fun(State) -> self() ! Report, State end,
        supervisorring:call(funs, 1, Repeat, ?MS),
        ?assertEqual([Test], receive {callers, Own} -> Own end),

        [begin
             supervisorring:call(funs, 1, fun(State) -> State end, ?MS),
             erpc:call(Client, Module, cast, Args),
             ?assertEqual([], receive {callers, Callers} -> Callers end)
         end || {Module, Args} <- [{supervisorring, [funs, 1, Report]},
                                   {supervisorring, [funs, 1, Repeat]},
                                   {supervisorring, [funs, 1, Pass]},
                                   {gen_server, [supervisorring:whereis(funs, 1), Report]}]]
    end).
