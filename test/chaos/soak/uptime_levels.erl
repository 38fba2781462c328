%% Measures what the nodes of uptime_SUITE hold: #{{Where, What} => Amount}.
-module(uptime_levels).

-export([read/1, grown/3, table/2]).

read(#{a := A, b := B, client := Client, x := #{os_pid := CNode}} = Ring) ->
    Program = fun(Beam) -> of_process(ring_cluster:in(Beam, fun ring_cluster:program_pid/0)) end,
    Parts = [{Name, ring_cluster:in(Beam, fun of_beam/0)}
             || {Name, Beam} <- [{a, A}, {b, B}, {client, Client}]]
        ++ [{program_a, Program(A) ++ of_member(A, "a")},
            {program_b, Program(B) ++ of_member(A, "b")},
            {workers_a, of_workers(A)}, {workers_b, of_workers(B)},
            {x, of_process(integer_to_list(CNode)) ++ of_member(A, "x")}]
        ++ [{database, of_database(Server)} || #{database := Server} <- [Ring]],
    maps:from_list([{{Where, What}, Amount} || {Where, Levels} <- Parts, {What, Amount} <- Levels]).

of_beam() ->
    [garbage_collect(Pid) || Pid <- processes()],
    %% That table has a limit on its rows, and is emptied when it is full.
    Cache = case ets:info(supervisorring_callers, memory) of
                undefined -> 0;
                Words -> Words * erlang:system_info(wordsize)
            end,
    Tables = ets:all() -- [supervisorring_callers],
    [{atoms, erlang:system_info(atom_count)}, {processes, erlang:system_info(process_count)},
     {ports, erlang:system_info(port_count)}, {tables, length(Tables)},
     {persistent_terms, maps:get(count, persistent_term:info())}]
        ++ [{{rows, ets:info(Table, name)}, ets:info(Table, size)} || Table <- Tables]
        ++ [{{bytes, Kind}, erlang:memory(Kind)} || Kind <- [processes_used, binary]]
        ++ [{{bytes, Kind}, erlang:memory(Kind) - Cache} || Kind <- [ets, system]]
        ++ lists:keydelete({bytes, resident}, 1, of_process(os:getpid())).

of_process(OsPid) ->
    {ok, Status} = file:read_file("/proc/" ++ OsPid ++ "/status"),
    {match, [KiB]} = re:run(Status, "RssAnon:\\s+(\\d+)", [{capture, [1], list}]),
    [{{bytes, resident}, 1024 * list_to_integer(KiB)}
     | [{What, length(element(2, file:list_dir("/proc/" ++ OsPid ++ Folder)))}
        || {What, Folder} <- [{descriptors, "/fd"}, {threads, "/task"}]]].

%% The members have one worker process each.
of_workers(Beam) ->
    #{workers := #{os_pids := [OsPid]}} = ring_cluster:in(Beam, fun supervisorring:status/0),
    of_process(integer_to_list(OsPid)).

of_member(Beam, Name) ->
    Node = ring_cluster:node_name(Name),
    #{saved := #{states := Records}, resources := #{processes := #{used := Processes}}} =
        ring_cluster:in(Beam, fun() -> erpc:call(Node, supervisorring, status, []) end),
    Files = filelib:wildcard(ring_cluster:data_dir(Name) ++ "/**"),
    [{{rows, records}, Records}, {files, length(Files)},
     {{bytes, files}, lists:sum(lists:map(fun filelib:file_size/1, Files))}
     | [{processes, Processes} || Name =:= "x"]].

of_database(Server) ->
    Ask = fun(Query) -> postgres_kit:psql(Server, Query) end,
    Tables = Ask("select tablename from pg_tables where schemaname = 'supervisorring'"),
    [{connections, list_to_integer(Ask("select count(*) from pg_stat_activity"))}
     | [{{rows, list_to_atom(Table)},
         list_to_integer(Ask("select count(*) from supervisorring." ++ Table))}
        || Table <- string:lexemes(Tables, "\n")]].

%% Returns what has grown by more than it varies at rest, and than is allowed for its unit.
grown(Before, After, Allowed) ->
    [{Key, Old, New} || {{_, What} = Key, New} <- lists:sort(maps:to_list(After)),
                        Old <- [maps:get(Key, Before, 0)],
                        New - Old > noise(What) + maps:get(unit(What), Allowed, 0)].

unit({bytes, _}) -> bytes;
unit(What) -> What.

%% These do not depend on the length of the run, so a longer one finds a smaller leak. SQLite's
%% caches and write-ahead logs take a while to fill.
noise({bytes, Kind}) when Kind =:= resident; Kind =:= files -> 16 bsl 20;
noise({bytes, _}) -> 1 bsl 20;
%% The first status of each kind brings its words, and the first overlap of commands another name.
noise(atoms) -> 32;
noise(_Count) -> 4.

table(Before, After) ->
    [io_lib:format("~-10s ~-45w ~10b ~10b~n", [Where, What, Old, New])
     || {{Where, What} = Key, New} <- lists:sort(maps:to_list(After)),
        Old <- [maps:get(Key, Before, 0)], New =/= Old orelse What =:= atoms].
