%% A ring that is given no rest: what is lost, what grows, who is not well afterwards?
%%
%% Host 1 has a BEAM member and a C++ node that stay; theirs are the figures. Hosts 2 to 4 have
%% members that are killed, cut off, drained, that leave and come back. Callers start, call and
%% delete children meanwhile, and strangers send nonsense to the C++ node's port.
%%
%% A round does each fault once. Then all is quiet for a moment, and the ring has to be well.
%% `make soak MINUTES=60` goes on for that long; without MINUTES it is one round. SANITIZER, asan or
%% tsan: the C++ programs are those of that preset.
-module(soak_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).

-define(SUP, soak).
-define(CALLERS, 8).
%% Of each caller.
-define(CHILDREN, 25).

all() -> [no_rest].

init_per_suite(Config) ->
    Reports = filename:join(proplists:get_value(priv_dir, Config), "sanitizer"),
    Flags = sanitize(os:getenv("SANITIZER", ""), Reports),
    Workers = cpp_workers:compile("test/system/ct/workers/saving_worker.cpp", Flags),
    hosts_kit:with_hosts(4, [{workers, Workers}, {reports, Reports} | Config]).

%% Every report is a file.
sanitize("", _Reports) ->
    [];
sanitize(Preset, Reports) ->
    os:putenv("RINGNODE", filename:join([ring_cluster:root(), "_build", Preset, "cnode/program/cli",
                                         "ringnode"])),
    [os:putenv(Options, "quarantine_size_mb=16:log_path=" ++ Reports)
     || Options <- ["ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"]],
    [maps:get(Preset, #{"asan" => "-fsanitize=address,undefined", "tsan" => "-fsanitize=thread"})].

end_per_suite(Config) ->
    hosts_kit:end_per_suite(Config).

no_rest(Config) ->
    Minutes = list_to_integer(os:getenv("MINUTES", "0")),
    ct:timetrap({minutes, Minutes + 5}),
    #{reports := Reports} = Soak = maps:from_list(Config),
    Ring = lists:foldl(fun(Member, Ring) -> start(Soak, Member, Ring) end, #{},
                       [{beam, 1}, {cpp, 1}, {beam, 2}, {cpp, 2}, {cpp, 3}]),
    in(stays(Ring), fun start_load/0),
    Start = erlang:monotonic_time(second),
    Samples = rounds(Soak, Ring, Start, Start + Minutes * 60),
    ?assertEqual([], filelib:wildcard(Reports ++ "*")),
    %% A sanitizer keeps freed memory and stacks.
    Kept = case os:getenv("SANITIZER", "") of "" -> []; _ -> [cnode_kib, program_kib] end,
    ?assertEqual([], [{Name, Before, After} || {Name, Before, After} <- grows(Samples),
                                               not lists:member(Name, Kept)]).

rounds(Soak, Ring, Start, End) ->
    Next = lists:foldl(fun(Fault, Before) -> fault(Fault, Soak, Before) end, Ring, faults()),
    {Counts, Figures} = quiet(Next),
    Now = erlang:monotonic_time(second),
    ct:pal("~b min ~b s: ~ts", [(Now - Start) div 60, (Now - Start) rem 60,
                                lists:join(", ", [io_lib:format("~p ~b", [Name, Figure])
                                                  || {Name, Figure} <- Counts ++ Figures])]),
    [Figures | case Now < End of
                  true -> rounds(Soak, Next, Start, End);
                  false -> []
              end].

%% What is done to the ring

faults() ->
    [{kill, {cpp, 3}}, {leave, {cpp, 2}}, {cut, 3}, {guest, {cpp, 4}}, kill_program,
     {kill, {beam, 2}}, {drain, {cpp, 3}}, {cut, 2}].

fault({kill, Member}, Soak, Ring) ->
    kill(maps:get(Member, Ring)),
    timer:sleep(1000),
    start(Soak, Member, maps:remove(Member, Ring));
fault({leave, Member}, Soak, Ring) ->
    Program = maps:get(program, maps:get(Member, Ring)),
    ring_cluster:signal(Program, "TERM"),
    0 = ring_cluster:await_exit(Program),
    start(Soak, Member, maps:remove(Member, Ring));
fault({guest, Member}, Soak, Ring) ->
    #{program := Guest, node := Node} = maps:get(Member, start(Soak, Member, Ring)),
    ok = in(stays(Ring), fun() -> erpc:call(Node, supervisorring, leave, [[forget]]) end),
    0 = ring_cluster:await_exit(Guest),
    Ring;
fault(kill_program, _Soak, #{{beam, 2} := #{ask := Beam}} = Ring) ->
    [] = in(Beam, fun() -> os:cmd("kill -KILL " ++ ring_cluster:program_pid()) end),
    await_up(Ring);
fault({drain, Member}, _Soak, Ring) ->
    #{node := Node} = maps:get(Member, Ring),
    Ask = fun(What) -> ok = in(stays(Ring), fun() -> supervisorring:What([{node, Node}]) end) end,
    Ask(drain),
    timer:sleep(1000),
    Ask(undrain),
    Ring;
%% For long enough that each side goes on alone.
fault({cut, Host}, #{net := Net}, Ring) ->
    Others = [1, 2, 3, 4] -- [Host],
    [netns:cut(Net, Host, Other) || Other <- Others],
    timer:sleep(6000),
    [netns:heal(Net, Host, Other) || Other <- Others],
    await_up(Ring).

kill(#{program := Program}) -> ring_cluster:kill(Program);
kill(#{ask := Beam}) ->
    %% Its program ends with it.
    [] = os:cmd("kill -KILL " ++ in(Beam, fun os:getpid/0)),
    ring_cluster:stop_beam(Beam).

%% Members

start(#{net := Net}, {beam, I}, Ring) ->
    Beam = ring_cluster:start_dropin({"beam" ++ integer_to_list(I), netns:site(Net, I)},
                                     #{join => nodes_of(Ring), partitions => keep_all},
                                     ["-kernel", "prevent_overlapping_partitions", "false"]),
    in(Beam, fun() ->
        ok = logger:remove_handler(log_lines),  % it keeps them all
        {ok, Sup} = supervisorring_plain:start_link([{name, ?SUP}, {max_restarts, 1000}]),
        unlink(Sup)
    end),
    await_up(Ring#{{beam, I} => #{ask => Beam, node => maps:get(node, Beam)}});
start(#{net := Net, workers := Workers}, {cpp, I}, Ring) ->
    #{ask := Beam, node := Source} = maps:get({beam, 1}, Ring),
    Program = hosts_kit:program(Net, I, lists:concat([?SUP, "@", Source]), nodes_of(Ring),
                                      Beam, ["--workers", Workers]),
    await_up(Ring#{{cpp, I} => Program}).

%% The one that is asked.
stays(#{{beam, 1} := #{ask := Beam}}) -> Beam.

nodes_of(Ring) -> lists:sort([Node || #{node := Node} <- maps:values(Ring)]).

%% For each of them, all are up and nothing is wrong.
await_up(Ring) ->
    Nodes = nodes_of(Ring),
    eventually(fun() -> in(stays(Ring), fun() -> [trouble(Node, Nodes) || Node <- Nodes] end) end,
               [none || _ <- Nodes]),
    Ring.

trouble(Node, Nodes) ->
    case erpc:call(Node, supervisorring, status, [], 5000) of
        #{up := Nodes, settled := true, stuck := [], unwritten := [], cannot_run := <<>>} -> none;
        Status -> {Node, maps:with([up, settled, stuck, unwritten, cannot_run], Status)}
    end.

%% Quiet moments

%% Each child that was answered for runs once, and no other does. One whose start had no answer may
%% have been written down by a node that was cut off or killed then. It is deleted once more.
quiet(Ring) ->
    Nodes = nodes_of(Ring),
    _ = await_up(Ring),
    in(stays(Ring), fun pause/0),
    Known = in(stays(Ring), fun() -> lists:sort([Id || {Id} <- ets:tab2list(children)]) end),
    eventually(fun() -> in(stays(Ring), fun() ->
                   Running = [Id || {Id, _} <- ring_view:running(?SUP, Nodes)],
                   [delete(Id) || Id <- Running -- Known, ets:member(doubtful, Id)],
                   {Known -- Running, Running -- Known}
               end) end, {[], []}),
    Tally = in(stays(Ring), fun() -> lists:sort(ets:tab2list(tally)) end),
    Figures = figures(Ring),
    in(stays(Ring), fun go_on/0),
    {[{members, length(Nodes)}, {children, length(Known)} | Tally], Figures}.

%% Load, on the BEAM that stays

start_load() ->
    spawn(fun() ->
        [ets:new(Table, [named_table, public]) || Table <- [children, doubtful, tally]],
        ets:insert(tally, {slowest_ms, 0}),
        register(load, self()),
        timer:sleep(infinity)
    end),
    eventually(fun() -> whereis(load) =/= undefined end, true),
    persistent_term:put(callers, [spawn(fun() -> caller(Name, 1) end)
                                  || Name <- lists:seq(1, ?CALLERS)]),
    spawn(fun strangers/0),
    ok.

%% Starts, calls and deletes. In the table `children' are those that were answered for, and in
%% `doubtful' those that were not.
caller(Name, N) ->
    receive {pause, From} -> From ! self(), receive go_on -> ok end
    after 1 -> ok
    end,
    case asked(fun() -> supervisorring:start_child(?SUP, saving_child:spec({Name, N})) end) of
        {ok, _} -> ets:insert(children, {{Name, N}});
        _ -> ets:insert(doubtful, {{Name, N}}), delete({Name, N})
    end,
    First = max(1, N - ?CHILDREN),
    [asked(fun() -> supervisorring:call(?SUP, {Name, Of}, What) end)
     || What <- [increment, get, increment], Of <- lists:seq(First, N),
        ets:member(children, {Name, Of})],
    N > ?CHILDREN andalso delete({Name, First}),
    caller(Name, N + 1).

%% Until it is answered. What failed before may have been done.
delete(Id) ->
    ets:delete(children, Id),
    _ = asked(fun() -> supervisorring:terminate_child(?SUP, Id) end),
    case asked(fun() -> supervisorring:delete_child(?SUP, Id) end) of
        ok -> ok;
        {error, not_found} -> ok;
        _ -> timer:sleep(100), delete(Id)
    end.

%% What is answered is counted, and why not.
asked(Fun) ->
    {Micros, Answer} = timer:tc(fun() -> try Fun() catch _:Why -> {failed, first(Why)} end end),
    count(calls),
    [count({How, first(Why)}) || {How, Why} <- [Answer], How =/= ok],
    [{_, Slowest}] = ets:lookup(tally, slowest_ms),
    ets:insert(tally, {slowest_ms, max(Micros div 1000, Slowest)}),
    Answer.

first(Why) when is_tuple(Why), Why =/= {} -> first(element(1, Why));
first(Why) -> Why.

count(What) -> ets:update_counter(tally, What, 1, {What, 0}).

pause() -> [begin Caller ! {pause, self()}, receive Caller -> ok end end
            || Caller <- persistent_term:get(callers)].

go_on() -> [Caller ! go_on || Caller <- persistent_term:get(callers)].

%% Without the cookie: nonsense at once, or after a name.
strangers() ->
    [_, Host] = string:lexemes(atom_to_list(node()), "@"),
    {ok, Socket} = gen_tcp:connect(Host, raw_peer:port_of("cpp"), [binary, {active, false}]),
    rand:uniform(2) =:= 1
        andalso raw_peer:send_name(Socket, 'stranger@127.0.0.1', raw_peer:all_flags()),
    _ = raw_peer:send(Socket, rand:bytes(rand:uniform(2000))),
    ok = gen_tcp:close(Socket),
    count(strangers),
    timer:sleep(10),
    strangers().

%% Figures, of what stays

figures(#{{cpp, 1} := #{program := #{os_pid := Cpp}}} = Ring) ->
    Beam = stays(Ring),
    Program = in(Beam, fun ring_cluster:program_pid/0),
    [{cnode_kib, resident(integer_to_list(Cpp))}, {cnode_files, files(integer_to_list(Cpp))},
     {program_kib, resident(Program)}, {program_files, files(Program)},
     {beam_kib, in(Beam, fun() -> [garbage_collect(Pid) || Pid <- processes()],
                                  erlang:memory(total) div 1024 end)}].

resident(OsPid) ->
    {ok, Status} = file:read_file("/proc/" ++ OsPid ++ "/status"),
    {match, [KiB]} = re:run(Status, "VmRSS:\\s+([0-9]+) kB", [{capture, all_but_first, list}]),
    list_to_integer(KiB).

files(OsPid) ->
    {ok, Files} = file:list_dir("/proc/" ++ OsPid ++ "/fd"),
    length(Files).

%% Half of the time is to warm up: members keep their last changes for those who come back. Of the
%% rest, is there more in the second half than in the first?
grows(Samples) ->
    Warm = lists:nthtail((length(Samples) + 1) div 2, Samples),
    {First, Second} = lists:split(length(Warm) div 2, Warm),
    [{Name, mean(Name, First), mean(Name, Second)}
     || First =/= [], {Name, _} <- hd(First), mean(Name, Second) > 1.1 * mean(Name, First)].

mean(Name, Samples) ->
    lists:sum([proplists:get_value(Name, Sample) || Sample <- Samples]) / length(Samples).
