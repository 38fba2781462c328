%% The row `import', for bench.erl: a million states of 100 bytes are written by
%% write_backup/3 and restored into three members, with each store. Beside that, 256 callers create
%% a tenth as many servers by calls, which is how they would be loaded otherwise.
%%
%% The peaks of memory are taken after a tenth of the states, and after all of them.
-module(bench_import).

-export([rows/0, write/3]).

-define(CALLERS, 256).

-spec rows() -> [{string(), fun((file:filename()) -> ok)}].
rows() -> [{"import", fun import/1}].

import(Dir) ->
    Count = bench:scaled(1000000),
    measure("the embedded store", Dir, [], Count),
    bench_servers:with_postgres(Dir, fun(Settings, _Psql) ->
        measure("PostgreSQL", Dir, Settings, Count)
    end).

measure(Store, Dir, Settings, Count) ->
    Members = bench_store:members(Dir, 3, [{partitions, quorum} | Settings], bench_servers),
    [{_, Node} | _] = Members,
    Tenth = Count div 10,
    {_, FewKiB} = import(Dir, Node, -Tenth, -1),
    {ImportUs, ManyKiB} = import(Dir, Node, 1, Count),

    Fresh = [{small, {called, Id}} || Id <- lists:seq(1, Tenth)],
    CallsUs = erpc:call(Node, bench_servers, each, [Fresh, update, ?CALLERS]),
    Imported = Count * 1000000 div ImportUs,
    Called = Tenth * 1000000 div CallsUs,
    io:format("new states a second in ~s, imported / by calls: ~b / ~b = ~.1f~n",
              [Store, Imported, Called, Imported / Called]),
    [io:format("    peak MiB of ~s, with ~b / ~b states: ~b / ~b~n",
               [Who, Tenth, Count, Few div 1024, Many div 1024])
     || {Who, Few, Many} <- lists:zip3(["the writer", "ringnode restore", "the member's program"],
                                       FewKiB, ManyKiB)],
    _ = bench_servers:stop(Members),
    ok.

%% Returns the microseconds of both steps together, and the peaks of memory.
import(Dir, Node, First, Last) ->
    File = filename:join(Dir, "import.backup"),
    {Writer, _} = bench_member:start_beam(#{connection => standard_io}),
    {WriteUs, WriterKiB} = peer:call(Writer, ?MODULE, write, [File, First, Last], infinity),
    peer:stop(Writer),

    Args = ["restore", "--name", Node, "--cookie-file", filename:join(Dir, "cookie"), File],
    {RestoreUs, RestoreKiB} = timer:tc(fun() -> restore(Args) end),
    {WriteUs + RestoreUs, [WriterKiB, RestoreKiB, erpc:call(Node, bench_store, peak, [])]}.

-spec write(file:filename(), integer(), integer()) -> {Us :: integer(), PeakKiB :: integer()}.
write(File, First, Last) ->
    Options = [{name, 'Elixir.BenchServers'}, {on_demand, bench_servers}],
    {Us, _Count} = timer:tc(supervisorring, write_backup, [states(First, Last), File, Options]),
    {Us, peak(os:getpid())}.

%% The ids are in no order, as those of real data.
states(Id, Last) when Id > Last -> [];
states(Id, Last) ->
    [{{small, {erlang:phash2(Id), Id}}, {0, rand:bytes(92)}} | fun() -> states(Id + 1, Last) end].

restore(Args) ->
    Port = open_port({spawn_executable, os:getenv("BENCH_RINGNODE")},
                     [{args, [lists:concat([Arg]) || Arg <- Args]}, exit_status]),
    {os_pid, OsPid} = erlang:port_info(Port, os_pid),
    await_exit(Port, integer_to_list(OsPid), 0).

await_exit(Port, OsPid, Peak) ->
    receive
        {Port, {exit_status, Status}} -> 0 = Status, Peak;
        {Port, {data, _Progress}} -> await_exit(Port, OsPid, Peak)
    after 100 ->
        await_exit(Port, OsPid, max(Peak, peak(OsPid)))
    end.

%% Returns 0 for a process that has just exited.
peak(OsPid) ->
    Status = case file:read_file("/proc/" ++ OsPid ++ "/status") of
                 {ok, Text} -> Text;
                 {error, _} -> <<>>
             end,
    case re:run(Status, "VmHWM:\\s+(\\d+)", [{capture, all_but_first, list}]) of
        {match, [KiB]} -> list_to_integer(KiB);
        nomatch -> 0
    end.
