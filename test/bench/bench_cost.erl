%% What the nodes of a contender spend on an operation. For bench_quorum.erl.
%%
%% The figures are sums over the BEAMs and their programs, which are the port programs and the
%% worker processes. Unlike a rate, they depend little on what else the machine does.
-module(bench_cost).

-export([labels/0, per_operation/2, memory/1]).

-spec labels() -> [string()].
labels() ->
    ["    CPU time of the BEAMs, us each", "    CPU time of the programs, us each",
     "    reductions each", "    packets for 100", "    bytes written to disk each"].

%% Returns the result of the function, followed by the figures that labels/0 names.
-spec per_operation([node()], fun(() -> {Operations :: pos_integer(), Result})) ->
          [Result | number()].
per_operation(Nodes, Run) ->
    Before = sums(Nodes, fun counters/0),
    {Count, Result} = Run(),
    After = sums(Nodes, fun counters/0),
    [Result | [(New - Old) / Count || {Old, New} <- lists:zip(Before, After)]].

%% Returns the bytes that the BEAMs have allocated, and those that are resident in the programs.
-spec memory([node()]) -> [number()].
memory(Nodes) ->
    sums(Nodes, fun() -> [erlang:memory(total), 1024 * field(programs(), "status", "VmRSS")] end).

sums(Nodes, Read) ->
    lists:map(fun lists:sum/1, bench_quorum:transpose([erpc:call(Node, Read) || Node <- Nodes])).

counters() ->
    Packets = [Count || Node <- nodes(), {ok, Count} <- [net_kernel:node_info(Node, out)]],
    [cpu_us(os:getpid()), lists:sum(lists:map(fun cpu_us/1, programs())),
     element(1, statistics(exact_reductions)), 100 * lists:sum(Packets),
     field([os:getpid() | programs()], "io", "write_bytes")].

programs() ->
    case is_pid(whereis(supervisorring_port)) of
        true -> tl(bench_quorum_load:os_pids());
        false -> []
    end.

cpu_us(OsPid) ->
    {ok, Stat} = file:read_file("/proc/" ++ OsPid ++ "/stat"),
    [_, Fields] = string:split(Stat, ")", trailing),
    [User, System | _] = lists:nthtail(11, string:lexemes(Fields, " ")),
    10000 * (binary_to_integer(User) + binary_to_integer(System)).

field(OsPids, File, Name) ->
    Read = fun(OsPid) ->
        {ok, Text} = file:read_file(filename:join(["/proc", OsPid, File])),
        {match, [Value]} = re:run(Text, ["\n", Name, ":\\s+(\\d+)"], [{capture, [1], list}]),
        list_to_integer(Value)
    end,
    lists:sum(lists:map(Read, OsPids)).
