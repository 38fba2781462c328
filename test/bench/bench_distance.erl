%% The row `distance': what synced BEAM members wait for when the network, the disks or PostgreSQL
%% are slow. bench_quorum.erl has its options, and ra takes part where it can if RA_EBINS is set.
%%
%% BENCH_PARTS selects some of these parts:
%%
%%   far       a save while one of three members is far from the others
%%   requests  single requests to a server of another member, from a member and from a client
%%   tells     one stream of saved messages
%%   start     start_child with PostgreSQL
%%   stop      a graceful stop of one member of four, until its last child has left
%%   join      a join of a fourth member, until the first child moves
%%   copy      a join that copies 20 MB, and what it takes more than one with an empty store
%%
%% R is a round trip between nodes, D one to PostgreSQL, and S a sync. To count one of them, it
%% alone is lengthened by BENCH_DELAY_MS (80). The count is the time that this adds, divided by that
%% delay. Where work overlaps the waiting, that count is too low, so some counts are of the whole
%% time, with that of the CPU. Those are too high, by less with a longer delay.
-module(bench_distance).

-export([rows/0]).

-import(bench, [scaled/1]).
-import(bench_quorum, [ms/1, ids/2, nodes_of/1, stop/1]).

-define(SMALL, 100).
-define(PATIENCE_MS, 300000).

%% The owner has the measured servers, or is ra's leader. Clients and newcomers are `others'.
-record(cluster, {contender :: map(),
                  kind :: idle | listening | migrating | ra,
                  owner, second, third,
                  others = []}).

rows() -> [{"distance", fun distance/1}].

distance(Dir) ->
    Parts = [{"far", fun far/1}, {"requests", fun requests/1}, {"tells", fun tells/1},
             {"start", fun start/1}, {"stop", fun stops/1}, {"join", fun join/1},
             {"copy", fun copy/1}],
    Wanted = case string:lexemes(os:getenv("BENCH_PARTS", ""), " ") of
                 [] -> [Name || {Name, _} <- Parts];
                 Named -> Named
             end,
    [(map_get(Name, maps:from_list(Parts)))(Dir) || Name <- Wanted].

%% The parts

far(Dir) ->
    Labels = ["all are near, ms", "more while one of three is far, ms"],
    compare("a save on its server's member", Labels, releases(Dir) ++ ra(Dir), fun(Contender) ->
        #cluster{owner = Owner, third = Third} = Cluster = cluster(Contender, idle, []),
        [Target] = targets(Cluster, 1),
        Saves = lists:duplicate(scaled(21), save),
        Save = fun() -> bench:median(on(Owner, times_ms, [Target, Saves, 0])) end,

        _ = on(Owner, times_ms, [Target, [save, save], 0]),
        Near = Save(),
        set_far([Third], everyone(Cluster)),
        Far = Save(),

        stop(everyone(Cluster)),
        [Near, Far - Near]
    end).

requests(Dir) ->
    Labels = [[What, " from a ", Who, ", ", Unit]
              || Who <- ["member", "client"],
                 What <- ["first save", "second save", "later save", "read", "cast/3"],
                 Unit <- ["R", "S"]],
    compare("requests to a server of another member", Labels, releases(Dir) ++ ra(Dir),
            fun(Contender) ->
                #cluster{second = Member, others = [Client]} = Cluster =
                    add_client(cluster(Contender, idle, [])),
                Counts = [count_requests(Cluster, Caller, [save, save, save, read, cast],
                                         [network, syncs])
                          || Caller <- [Member, Client]],
                stop(everyone(Cluster)),
                lists:append(Counts)
            end).

tells(Dir) ->
    Count = scaled(1280),
    Labels = ["one stream in a new ring, a second", "one stream later, a second"],
    compare("saved messages to a server of another member", Labels, releases(Dir),
            fun(Contender) ->
                #cluster{second = Member} = Cluster = cluster(Contender, idle, []),
                [Target] = owned(Cluster, Cluster#cluster.owner, 1),
                [Sender] = owned(Cluster, Member, 1),
                _ = [on(Member, create, [idle, [Sender, Target]]) || _ <- [1, 2]],

                slow_down(network, Cluster),
                Stream = fun() -> bench_quorum:on(Member, stream, [Sender, Target, Count]) end,
                %% Right after a ring has formed, as after a failover, messages are suspects.
                AsSuspects = ms(Stream),
                timer:sleep(scaled(3000)),
                Later = ms(Stream),

                stop(everyone(Cluster)),
                [1000 * Count / Ms || Ms <- [AsSuspects, Later]]
            end).

start(Dir) ->
    bench_postgres:with_server(filename:join(Dir, "postgres_distance"), fun(_, #{url := Url}) ->
        #{port := Port} = Parts = uri_string:parse(Url),
        Detour = uri_string:recompose(Parts#{port := slow_wire:listen(database, Port)}),
        compare("start_child with PostgreSQL", ["from a member, R", "from a member, D"],
                releases(Dir), fun(Contender) -> count_start(Contender, Detour) end)
    end).

count_start(Contender, Url) ->
    Schema = "of_" ++ integer_to_list(erlang:unique_integer([positive])),
    Cluster = cluster(Contender, migrating, [{store, Url}, {store_schema, Schema}]),
    Counts = count_requests(Cluster, Cluster#cluster.second, [start_child], [network, database]),
    stop(everyone(Cluster)),
    Counts.

stops(Dir) ->
    Count = scaled(780),
    Kinds = [{idle, "idle servers"}, {listening, "servers with handle_info"},
             {migrating, "children with migrate"}],
    Labels = lists:append([[[Name, ", R"], "    states lost"] || {_, Name} <- Kinds]),
    Title = io_lib:format("a graceful stop that moves ~b, CPU time included", [Count]),
    compare(Title, Labels, releases(Dir), fun(Contender) ->
        lists:append([count_stop(Contender, Kind, Count) || {Kind, _} <- Kinds])
    end).

count_stop(Contender, Kind, Count) ->
    #cluster{owner = {_, Node} = Leaver, second = Caller} = Cluster =
        cluster(Contender, Kind, [], 4),
    Ids = owned(Cluster, Leaver, Count),
    on(Caller, create, [Kind, Ids]),
    Monitors = monitor_instances(Cluster, [Leaver]),
    Count = length(Monitors),

    slow_down(network, Cluster),
    Leave = erpc:send_request(Node, supervisorring, leave, []),
    Ms = ms(fun() -> [receive {'DOWN', Monitor, _, _, _} -> ok end || Monitor <- Monitors] end),

    slow_down(nothing, Cluster),
    ok = erpc:receive_response(Leave),
    Lost = on(Caller, count_lost, [Kind, Ids]),
    stop(everyone(Cluster)),
    [count(0, Ms), Lost].

join(Dir) ->
    Labels = ["until the first move, R", "    with its CPU time, R", "until the first move, S"],
    compare("a join among idle servers", Labels, releases(Dir), fun(Contender) ->
        [Near, Far, Synced] = [time_first_move(Contender, Slow)
                               || Slow <- [nothing, network, syncs]],
        [count(Near, Far), count(0, Far), count(Near, Synced)]
    end).

time_first_move(Contender, Slow) ->
    Ring = cluster(Contender, idle, []),
    on(Ring#cluster.owner, create, [idle, ids(300, ?SMALL)]),
    Monitors = maps:from_keys(monitor_instances(Ring, everyone(Ring)), []),
    New = beam(Contender),
    Cluster = Ring#cluster{others = [New]},

    slow_down(Slow, Cluster),
    Start = erpc:send_request(node(), fun() -> start_member(New, Ring, []) end),
    Ms = ms(fun() -> receive {'DOWN', Ref, _, _, _} when is_map_key(Ref, Monitors) -> ok end end),

    slow_down(nothing, Cluster),
    _ = erpc:receive_response(Start),
    _ = [demonitor(Monitor, [flush]) || Monitor <- maps:keys(Monitors)],
    stop(everyone(Cluster)),
    Ms.

copy(Dir) ->
    Ids = ids(scaled(200), 100000),
    Labels = ["until it is ready, R", "    with its CPU time, R",
              "the copy alone, with its CPU time, R"],
    compare(io_lib:format("a join that copies ~.1f MB", [length(Ids) / 10]), Labels,
            releases(Dir) ++ ra(Dir), fun(Contender) ->
                Empty = time_copy(Contender, [], network),
                [Near, Far] = [time_copy(Contender, Ids, Slow) || Slow <- [nothing, network]],
                [count(Near, Far), count(0, Far), count(Empty, Far)]
            end).

time_copy(Contender, Ids, Slow) ->
    #cluster{owner = Owner} = Ring = cluster(Contender, idle, []),
    _ = [on(Owner, times_ms, [target(Ring, Id), [save], 0]) || Id <- Ids],
    New = beam(Contender),
    Cluster = Ring#cluster{others = [New]},

    slow_down(Slow, Cluster),
    Ms = ms(fun() -> join_until_ready(New, Ring) end),

    slow_down(nothing, Cluster),
    stop(everyone(Cluster)),
    Ms.

%% Counting

%% Makes the requests to a new id. For each request, it returns a count for each of `Slowed'.
count_requests(Cluster, Caller, Requests, Slowed) ->
    Time = fun(Slow, PauseMs) ->
        slow_down(Slow, Cluster),
        %% Waits for the CPU only add time, so the lesser of two samples is the better one.
        Samples = [on(Caller, times_ms, [Target, Requests, PauseMs])
                   || Target <- targets(Cluster, 2)],
        slow_down(nothing, Cluster),
        lists:map(fun lists:min/1, bench_quorum:transpose(Samples))
    end,

    _LoadsTheCode = Time(nothing, 0),
    Near = Time(nothing, 10),
    %% A cast returns before its server has saved, which takes up to two delays more.
    Counts = [lists:zipwith(fun count/2, Near, Time(Slow, 2 * delay_ms())) || Slow <- Slowed],
    lists:append(bench_quorum:transpose(Counts)).

count(NearMs, SlowedMs) -> (SlowedMs - NearMs) / delay_ms().

delay_ms() -> list_to_integer(os:getenv("BENCH_DELAY_MS", "80")).

compare(Title, Labels, Contenders, Measure) ->
    bench_quorum:compare(io_lib:format("~s, with delays of ~b ms", [Title, delay_ms()]),
                         [{tenths, Label} || Label <- Labels], Contenders, Measure).

%% Delays one thing, and nothing else.
slow_down(What, #cluster{contender = #{dir := Dir}} = Cluster) ->
    Ms = fun(Thing) when Thing =:= What -> delay_ms(); (_) -> 0 end,
    All = everyone(Cluster),

    set_far([Member || What =:= network, Member <- All], All),
    slow_wire:set_round_trips([{database, Ms(database)}]),
    ok = file:write_file(sync_file(Dir), integer_to_list(Ms(syncs))).

%% Each of these is far from all others.
set_far(Far, All) ->
    [erpc:call(Node, slow_wire, set_round_trips,
               [[{Other, delay_ms()}
                 || {_, Other} = To <- All, lists:member(From, Far) orelse lists:member(To, Far)]])
     || {_, Node} = From <- All].

sync_file(Dir) -> filename:join(Dir, "sync_ms").

monitor_instances(#cluster{kind = Kind}, Members) ->
    [monitor(process, Pid) || Member <- Members, Pid <- on(Member, instances, [Kind])].

%% Returns ids of the owner that have not been used yet.
targets(#cluster{kind = ra} = Cluster, Count) ->
    [target(Cluster, Id) || Id <- new_ids(Count)];
targets(#cluster{owner = Owner} = Cluster, Count) ->
    [target(Cluster, Id) || Id <- owned(Cluster, Owner, Count)].

target(#cluster{kind = ra, owner = Leader}, Id) -> {ra, ra_server(Leader), Id};
target(#cluster{kind = Kind}, Id) -> {Kind, Id}.

%% A member owns about a third or a quarter of the ids.
owned(#cluster{kind = Kind}, {_, Node} = Member, Count) ->
    lists:sublist(on(Member, owned_by, [Kind, Node, new_ids(8 * Count + 100)]), Count).

new_ids(Count) -> [{erlang:unique_integer([positive]), ?SMALL} || _ <- lists:seq(1, Count)].

%% Clusters

releases(Dir) ->
    [{Name, with_delays(Release, Dir, [])} || {Name, Release} <- bench_quorum:releases()].

ra(Dir) ->
    [{"ra", with_delays(#{ebin => os:getenv("BENCH_EBIN"), is_ra => true}, Dir, ["-pa" | Paths])}
     || Paths <- [bench_store:ra_paths()], Paths =/= []].

%% The members mostly wait, and their schedulers would take each other's CPU time by spinning.
with_delays(Contender, Dir, Flags) ->
    NoSpinning = ["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none"],
    Contender#{dir => Dir, flags => NoSpinning ++ ["-epmd_module", "slow_wire" | Flags],
               env => [{"LD_PRELOAD", os:getenv("BENCH_SLOW_SYNC")},
                       {"BENCH_SYNC_MS", sync_file(Dir)}]}.

cluster(Contender, Kind, Settings) -> cluster(Contender, Kind, Settings, 3).

cluster(#{is_ra := true} = Contender, _Kind, _Settings, Size) ->
    [{_, First} | _] = Members = beams(Contender, Size),
    _ = [start_ra(Member, Contender) || Member <- Members],
    Servers = lists:map(fun ra_server/1, Members),
    {ok, _, []} = erpc:call(First, ra, start_cluster, [default, states, ra_machine(), Servers]),

    {ok, _, {_, LeaderNode}} = erpc:call(First, ra, members, [hd(Servers)]),
    {value, Leader, [Second, Third]} = lists:keytake(LeaderNode, 2, Members),
    #cluster{contender = Contender, kind = ra, owner = Leader, second = Second, third = Third};
cluster(Contender, Kind, Settings, Size) ->
    [Owner, Second, Third | Others] = Members = beams(Contender, Size),
    Cluster = #cluster{contender = Contender, kind = Kind, owner = Owner, second = Second,
                       third = Third, others = Others},

    bench_servers:in_parallel(Size, fun(N) ->
        start_member(lists:nth(N + 1, Members), Cluster, Settings)
    end),
    _ = [await(fun() -> on(Member, is_serving, [Kind, Size]) end) || Member <- Members],
    Cluster.

beams(Contender, Count) -> bench_servers:in_parallel(Count, fun(_) -> beam(Contender) end).

%% Loading a module in the middle of a measurement would add its time.
beam(#{ebin := Ebin} = Contender) ->
    {_, Node} = Beam = bench_quorum:beam(Contender),
    Modules = [list_to_atom(filename:rootname(File))
               || not is_map_key(is_ra, Contender),
                  File <- filelib:wildcard("supervisorring*.beam", Ebin)],
    ok = erpc:call(Node, code, ensure_modules_loaded, [Modules]),
    Beam.

start_member({_, Node} = Member, #cluster{contender = Contender, kind = Kind} = Cluster, More) ->
    #{dir := Dir, app := App, program := Program} = Contender,
    Settings = [{join, connected}, {partitions, quorum}, {cluster_size, 3}, {sync, true},
                {program, Program}, {log_level, warning}, {data_dir, filename:join(Dir, Node)}],
    on(Member, start, [App, Settings ++ More, nodes_of(everyone(Cluster)) -- [Node], Kind]).

add_client(#cluster{kind = ra, contender = Contender} = Cluster) ->
    Cluster#cluster{others = [beam(Contender)]};
add_client(#cluster{contender = #{app := App} = Contender, second = {_, Contact}} = Cluster) ->
    Client = beam(Contender),
    bench_quorum:on(Client, start_client, [App, [Contact]]),
    Cluster#cluster{others = [Client]}.

%% A new server of ra is ready when it has applied the entry that added it.
join_until_ready({_, Node} = New, #cluster{kind = ra, owner = Leader} = Ring) ->
    Server = ra_server(New),
    Known = lists:map(fun ra_server/1, everyone(Ring)),
    start_ra(New, Ring#cluster.contender),
    ok = erpc:call(Node, ra, start_server, [default, states, Server, ra_machine(), Known]),
    {ok, {Index, _Term}, _} = erpc:call(Node, ra, add_member, [ra_server(Leader), Server]),
    await(fun() -> on(New, ra_has, [Server, Index]) end);
join_until_ready(New, #cluster{kind = Kind} = Ring) ->
    start_member(New, Ring, []),
    await(fun() -> on(New, is_serving, [Kind, 4]) end).

start_ra({_, Node}, #{dir := Dir}) -> ok = erpc:call(Node, bench_store, prepare_ra, [Dir]).

ra_server({_, Node}) -> {states, Node}.

ra_machine() -> {module, bench_store, #{}}.

everyone(#cluster{owner = Owner, second = Second, third = Third, others = Others}) ->
    [Owner, Second, Third | Others].

await(Fun) -> bench:await(Fun, 20, ?PATIENCE_MS).

on({_, Node}, Function, Args) -> erpc:call(Node, bench_distance_node, Function, Args).
