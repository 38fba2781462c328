%% Fills a ring with rows, and takes it through each operation that handles all of them, while calls
%% go on. It checks that no row is lost, and returns what each operation has cost.
-module(volume_kit).
-include_lib("stdlib/include/assert.hrl").

-export([run/2, ring/2, fill/2, check/2, ringnode/2, ringnode/3, start/3, supervise/1]).

-import(ring_cluster, [in/2, in/3, node_name/1]).
-import(eventually, [for_up_to/3]).

-define(MS, 1800000).
-define(README, #{join => connected, partitions => quorum, cluster_size => 3}).

%% A room is {Id, Rows, BytesOfRow}. Returns [{Operation, Figures}].
run(Rooms, Env) ->
    IsEmbedded = not is_map_key(store, Env),
    Older = [hd(ring(["older"], #{cluster_size => 1})) || IsEmbedded],
    [A, B, Stopped] = ring(["a", "b", "c"], Env),
    fill(A, Rooms),
    Busy = [Id || {Id, _, _} <- lists:sublist(Rooms, 20)],

    ok = in(Stopped, fun supervisorring:leave/0),
    ring_cluster:stop_beam(Stopped),
    in(A, fun() -> lists:foreach(fun say/1, Busy) end),
    {C, Restart} = measure([A, B], [], fun() -> start("c", A, Env) end),
    Members = [A, B, C],
    Measure = fun(Written, Fun) -> element(2, measure(Members, Written, Fun)) end,
    %% A start begins the scrub.
    Scrub = Measure(Busy, fun() -> timer:sleep(2000) end),

    {D, Join} = measure(Members, Busy, fun() -> start("d", A, Env) end),
    check(D, Rooms),
    ok = in(D, fun() -> supervisorring:leave([forget]) end),
    ring_cluster:stop_beam(D),

    [File, Json] = [filename:join(ring_cluster:dir(), Name) || Name <- ["backup", "json"]],
    Backup = Measure(Busy, fun() -> ringnode(A, ["backup", File]) end),
    Export = Measure(Busy, fun() -> ringnode(A, ["export", "rooms", Json]) end),
    check_export(Json, length(Rooms)),
    %% A cluster no longer merges once it has been restored.
    Merges = [{merge, merge(Each, Members, Rooms)} || Each <- Older],
    Delete = Measure([], fun() -> delete(A, Rooms) end),
    Restore = Measure([], fun() -> ringnode(A, ["restore", File, "rooms"]) end),
    check(B, Rooms),
    [ok = file:delete(Each) || Each <- [File, Json]],

    [{restart, Restart}, {scrub, Scrub}, {join, Join}, {backup, Backup}, {export, Export},
     {delete, Delete}, {restore, Restore} | Merges].

%% The ring

ring(Names, Env) ->
    Boot = fun(Name, Earlier) -> Earlier ++ [boot(Name, Earlier, Env)] end,
    Members = lists:foldl(Boot, [], Names),
    server_kit:in_parallel(length(Members), fun(N) -> supervise(lists:nth(N, Members)) end),
    server_kit:await_owners(hd(Members), rooms, Names),
    server_kit:supervise(hd(Members), [{name, probed(node_name(hd(Names)))},
                                       {on_demand, room_server}]),
    Members.

%% Only the first member runs this supervisor, so its server never moves.
probed(Node) -> list_to_atom("on_" ++ atom_to_list(Node)).

boot(Name, Others, Env) -> embedded_kit:boot(Name, Others, maps:merge(?README, Env)).

supervise(Member) -> server_kit:supervise(Member, [{name, rooms}, {on_demand, room_server}]).

start(Name, Other, Env) ->
    Member = boot(Name, [Other], Env),
    supervise(Member),
    await_ready(Member),
    Member.

await_ready(Member) ->
    IsReady = fun() ->
        #{health := #{verdict := Verdict}} = supervisorring:status(),
        Verdict =/= not_serving andalso
            lists:member(node(), [supervisorring:find(rooms, N) || N <- lists:seq(1, 100)])
    end,
    for_up_to(?MS, fun() -> in(Member, IsReady) end, true).

ringnode(Member, Args) -> ringnode(ring_cluster:executable(), Member, Args).

ringnode(Executable, #{node := Node}, [Command | Args]) ->
    Flags = ["--name", atom_to_list(Node), "--cookie-file", ring_cluster:cookie_file()],
    Program = ring_cluster:run("command", Executable, [Command | Flags ++ Args]),
    ?assertEqual(0, ring_cluster:await_exit(Program), ring_cluster:log(Program)).

%% The rooms

fill(Member, Rooms) -> each(Member, Rooms, fun fill/1).

fill({_Id, 0, _Bytes}) -> ok;
fill({{timers, Count} = Id, 1, Bytes}) ->
    [call(Id, {remind, lists:seq(First, First + 999)}) || First <- lists:seq(1, Count, 1000)],
    call(Id, {say, 1, Bytes});
fill({Id, Rows, Bytes}) ->
    Count = lists:min([Rows, 1000, 1 + 200000 div Bytes]),
    call(Id, {say, Count, Bytes}),
    fill({Id, Rows - Count, Bytes}).

check(Member, Rooms) ->
    each(Member, Rooms, fun({Id, Rows, _}) -> ?assert(call(Id, check) >= Rows) end).

check_export(Path, Count) ->
    {ok, File} = file:open(Path, [read, raw, binary, {read_ahead, 1 bsl 20}]),
    [begin
         {ok, Line} = file:read_line(File),
         {match, [State]} = re:run(Line, "\"state\":([0-9]+)", [{capture, [1], binary}]),
         ?assertEqual(binary_to_integer(State), length(binary:matches(Line, <<"{\"collection\"">>)))
     end || _ <- lists:seq(1, Count)],
    ?assertEqual(eof, file:read_line(File)),
    ok = file:close(File).

delete(Member, Rooms) ->
    each(Member, Rooms, fun({Id, _, _}) -> ok = supervisorring:remove_child(rooms, Id) end),
    File = filename:join(ring_cluster:data_dir("a"), "states.db"),
    %% Each room leaves a tombstone.
    for_up_to(?MS, fun() -> filelib:file_size(File) < 8000000 + 500 * length(Rooms) end, true).

merge(#{node := Node} = Older, Members, Rooms) ->
    Cluster = voters_kit:status(Older, cluster),
    {_, Figures} = measure([Older | Members], [], fun() ->
        true = in(hd(Members), fun() -> net_kernel:connect_node(Node) end),
        [for_up_to(?MS, fun() -> voters_kit:status(Each, cluster) end, Cluster)
         || Each <- Members],
        lists:foreach(fun await_ready/1, Members)
    end),
    check(Older, Rooms),
    Figures.

each(Member, Rooms, Fun) ->
    Numbered = lists:enumerate(Rooms),
    Share = fun(Caller) -> [Fun(Room) || {N, Room} <- Numbered, N rem 4 =:= Caller - 1] end,
    in(Member, fun() -> server_kit:in_parallel(4, Share), ok end, ?MS).

say(Id) -> call(Id, {say, 1, 8}).

call(Id, Request) -> supervisorring:call(rooms, Id, Request, 60000).

%% Measuring

%% The first member makes the calls. If the function returns a member, that is measured too.
measure([First | _] = Members, Written, Fun) ->
    Programs = [in(Member, fun ring_cluster:program_pid/0) || Member <- Members],
    [ok = file:write_file(["/proc/", Program, "/clear_refs"], "5") || Program <- Programs],
    Before = lists:max(lists:map(fun peak_mb/1, Programs)),
    Probe = fun() -> supervisorring:call(probed(node()), 1, {say, 1, 8}, 60000) end,
    Callers = in(First, fun() ->
        [spawn(fun() -> repeat(Probe, 10, 0) end),
         spawn(fun() -> repeat(fun() -> lists:foreach(fun say/1, Written) end, 200, 0) end)]
    end),

    {Us, Result} = timer:tc(Fun),
    [Longest, _] = in(First, fun() -> lists:map(fun stop/1, Callers) end),
    New = [Result || is_map(Result)],
    All = Programs ++ [in(Member, fun ring_cluster:program_pid/0) || Member <- New],
    Peak = lists:max(lists:map(fun peak_mb/1, All)),
    {Result, #{ms => Us div 1000, longest_call_ms => Longest div 1000,
               peak_mb => Peak, more_mb => Peak - Before,
               received_kb => lists:sum([in(Member, fun received/0) || Member <- New]) div 1000}}.

repeat(Call, Pause, Longest) ->
    {Us, _} = timer:tc(Call),
    receive stop -> exit({longest, max(Us, Longest)})
    after Pause -> repeat(Call, Pause, max(Us, Longest))
    end.

stop(Caller) ->
    Monitor = monitor(process, Caller),
    Caller ! stop,
    receive {'DOWN', Monitor, _, _, Reason} -> {longest, Us} = Reason, Us end.

peak_mb(OsPid) ->
    {ok, Status} = file:read_file(["/proc/", OsPid, "/status"]),
    {match, [Kb]} = re:run(Status, "VmHWM:\\s*([0-9]+)", [{capture, [1], binary}]),
    binary_to_integer(Kb) div 1000.

received() ->
    lists:sum([Bytes || {_, Port} <- erlang:system_info(dist_ctrl),
                        {ok, [{recv_oct, Bytes}]} <- [inet:getstat(Port, [recv_oct])]]).
