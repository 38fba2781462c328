%% The application's environment.
%%
%%   program    true: the program of this application; a path: that one; false: none.
%%              Not set: none where `members' are configured, else true
%%   members    the nodes that a client asks, or "dns:NAME" for those at the addresses of that host
%%   data_dir   where the ring file is kept; else nano_ring's data_dir, else "./data",
%%              which is nano_ring's default
%%   join       members to join the ring by, or "dns:NAME" for those at the addresses of that host
%%   workers    shared objects with children in C++
%%   log_level  from which level on the program's lines are logged
%%   migrate_timeout_ms  how long the migrate/3 of a child that moves may take
%%   leave_timeout_ms  how long handing children over may take when this member leaves
%%   forget_names_after_days  names that are no members and were not used for so long are
%%              forgotten while all members are ours; 0: never
%%   http       "ADDRESS:PORT" for a page to look at, health probes and metrics
%%   list_copies  how many members know an added child when start_child/2 answers
%%   list_sync  they also have it on their disks by then
%%   store      where checkpoints are kept: embedded, on the disk of every member, memory, or
%%              "postgres://user:password@host/database"
%%   store_schema  the schema of this cluster in PostgreSQL
%%   sync       children and checkpoints are on disk when they are acknowledged
%%   weight     1 to 16: a node of weight 2 owns twice as many children as one of weight 1
%%   max_concurrent_starts  how many children of one supervisor may be starting at once
%%   partitions  keep_all or quorum: what a partition does, the same on every member
%%   lease_ms   how long children run on without a program
-module(supervisorring_config).

-export([role/0, version/0, program/0, program_args/0, program_env/0, join/0,
         data_dir/0, nameless_data_dir/0, serverring_data_dir/0, original_data_dir/2,
         lease_ms/0, leave_timeout_ms/0, has_quorum/0]).

-define(APP, supervisorring).

%% A member has a program beside it; a client asks configured members.
-spec role() -> member | client.
role() ->
    case {application:get_env(?APP, program), application:get_env(?APP, members, [])} of
        {{ok, false}, _} -> client;
        {{ok, _}, _} -> member;
        {undefined, []} -> member;
        {undefined, _} -> client
    end.

%% Of this application. Its program has the same one, or refuses to start.
-spec version() -> binary().
version() ->
    {ok, Version} = application:get_key(?APP, vsn),
    list_to_binary(Version).

%% The program's file.
-spec program() -> file:filename_all().
program() ->
    case application:get_env(?APP, program, true) of
        true -> filename:join(priv_dir(), "ringnode");
        Path -> filename:absname(Path)
    end.

%% What the program is started with; the rest it is told when it attaches.
-spec program_args() -> [string() | binary()].
program_args() ->
    Workers = [["--workers", Path] || Path <- application:get_env(?APP, workers, [])],
    Names = [["--join", Name] || Name <- all_to_join(), not is_atom(Name)],
    Http = [["--http", Address] || {ok, Address} <- [application:get_env(?APP, http)]],
    Level = application:get_env(?APP, log_level, info),
    Migrate = application:get_env(?APP, migrate_timeout_ms, 10000),
    Forget = application:get_env(?APP, forget_names_after_days, 30),
    Starts = application:get_env(?APP, max_concurrent_starts, 256),
    Weight = application:get_env(?APP, weight, 1),
    Copies = application:get_env(?APP, list_copies, 2),
    ["port" | lists:append(Workers ++ Names ++ Http)]
        ++ ["--partitions=quorum" || has_quorum()]
        ++ ["--list-sync" || application:get_env(?APP, list_sync, false)]
        ++ ["--sync" || application:get_env(?APP, sync, false)]
        ++ ["--store-schema", text(store_schema, supervisorring)]
        ++ ["--migrate-timeout", integer_to_list(Migrate) ++ "ms",
            "--leave-timeout", integer_to_list(leave_timeout_ms()) ++ "ms",
            "--forget-names-after", integer_to_list(Forget) ++ "d",
            "--max-concurrent-starts", integer_to_list(Starts),
            "--weight", integer_to_list(Weight),
            "--list-copies", integer_to_list(Copies),
            "--log-level", atom_to_list(Level)].

%% The store's URL may have a password, and other users can read a program's arguments.
-spec program_env() -> [{os:env_var_name(), os:env_var_value()}].
program_env() ->
    [{"SUPERVISORRING_STORE", text(store, embedded)}].

text(Key, Default) ->
    case application:get_env(?APP, Key, Default) of
        Name when is_atom(Name) -> atom_to_list(Name);
        Text -> unicode:characters_to_list(Text)
    end.

%% Whether a minority stands down in a partition.
-spec has_quorum() -> boolean().
has_quorum() ->
    case application:get_env(?APP, partitions, keep_all) of
        quorum -> true;
        keep_all -> false
    end.

%% The folder of the ring file, relative to the BEAM's working directory. A node without a name, as
%% in `mix test', remembers nothing: its folder is new each time, and goes with the application.
-spec data_dir() -> binary().
data_dir() ->
    Dir = case is_alive() of
              true -> named_data_dir();
              false -> nameless_data_dir()
          end,
    unicode:characters_to_binary(Dir).

-spec nameless_data_dir() -> file:filename().
nameless_data_dir() ->
    filename:join(os:getenv("TMPDIR", "/tmp"), "supervisorring-" ++ os:getpid()).

named_data_dir() ->
    case application:get_env(?APP, data_dir) of
        {ok, Own} -> Own;
        undefined -> original_data_dir(nano_ring, "./data")
    end.

%% Where the members of a GenServerring are remembered: beside the ring file, unless the library of
%% that name was configured.
-spec serverring_data_dir() -> file:filename() | binary().
serverring_data_dir() ->
    original_data_dir(gen_serverring, data_dir()).

%% There is no application nano_ring any more, and no gen_serverring. What a release's configuration
%% says for one is to be had only once an application of that name is loaded.
-spec original_data_dir(Original :: nano_ring | gen_serverring, Default) -> Default
              when Default :: file:filename() | binary().
original_data_dir(Original, Default) ->
    case application:get_env(Original, data_dir) of
        {ok, Dir} ->
            Dir;
        undefined ->
            _ = application:load({application, Original,
                                  [{vsn, "0"}, {applications, [kernel, stdlib]}]}),
            application:get_env(Original, data_dir, Default)
    end.

%% Members to join the ring by; none for a node without a name, which nobody could reach.
-spec join() -> [node()].
join() ->
    [Member || Member <- all_to_join(), is_atom(Member)].

all_to_join() ->
    case is_alive() of
        true -> application:get_env(?APP, join, []);
        false -> []
    end.

%% How long children run on without a program.
-spec lease_ms() -> non_neg_integer().
lease_ms() ->
    application:get_env(?APP, lease_ms, 5000).

%% How long handing children over may take when this member leaves.
-spec leave_timeout_ms() -> non_neg_integer().
leave_timeout_ms() ->
    application:get_env(?APP, leave_timeout_ms, 30000).

%% Beside the folder of this module's code; code:priv_dir/1 goes by the folder's name only.
priv_dir() ->
    case code:priv_dir(?APP) of
        {error, bad_name} ->
            filename:join(filename:dirname(filename:dirname(code:which(?MODULE))), "priv");
        Dir ->
            Dir
    end.
