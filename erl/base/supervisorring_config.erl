%% What follows from the application's environment (supervisorring_settings) for this node and its
%% port program.
-module(supervisorring_config).

-export([role/0, version/0, program/0, program_args/0, program_env/0, join/0, log_level/0,
         leave_timeout_ms/0, may_need_quorum/0, joins_connected/0, worker_process_args/0]).

-define(APP, supervisorring).

%% A member has a program beside it, and a client asks members. A node on standby is a client until
%% its first supervisor starts, and a member from then on.
-type role() :: member | standby | client.
-export_type([role/0]).

-spec role() -> role().
role() ->
    case {setting(program), setting(members)} of
        {false, _} -> client;
        {undefined, [_ | _]} -> client;
        {true, _} -> member;
        {_, [_ | _]} -> member;
        {_, []} -> default_role(joins_connected(), supervisorring_job:is_job())
    end.

default_role(JoinsConnected, _IsJob = true) ->
    case JoinsConnected orelse is_alive() of true -> client; false -> member end;
default_role(JoinsConnected, _IsJob = false) ->
    %% A former member may be needed for a quorum, even if it runs no supervisor.
    case JoinsConnected andalso is_alive() andalso not supervisorring_data_dir:was_member() of
        true -> standby;
        false -> member
    end.

%% Without `join', a job does so if the release's node holds the data directory. It could save
%% nothing by itself, and takes a name only as a client.
-spec joins_connected() -> boolean().
joins_connected() ->
    case setting(join) of
        undefined ->
            supervisorring_job:is_job()
                andalso (is_alive() orelse supervisorring_data_dir:is_held());
        Join ->
            Join =:= connected
    end.

%% Of this application. Its program has the same one, or refuses to start.
-spec version() -> binary().
version() ->
    {ok, Version} = application:get_key(?APP, vsn),
    list_to_binary(Version).

%% The program's file.
-spec program() -> file:filename_all().
program() ->
    case setting(program) of
        Own when Own =:= true; Own =:= undefined -> filename:join(priv_dir(), "ringnode");
        Path -> filename:absname(Path)
    end.

%% What the program is started with; the rest it is told when it attaches.
-spec program_args() -> [string() | binary()].
program_args() ->
    Names = [["--join", Name] || Name <- listed_to_join(), not is_atom(Name)],
    ["port" | supervisorring_settings:flags()] ++ lists:append(Names)
        ++ ["--join-connected" || is_alive(), setting(join) =:= connected]
        ++ ["--hidden" || is_hidden()]
        ++ ["--bootstrap=auto" || setting(bootstrap) =:= auto]
        ++ ["--bootstrap=manual" || is_alive(), setting(bootstrap) =:= manual]
        ++ ["--no-sync" || setting(sync) =:= false]
        ++ ["--log-level", atom_to_list(log_level())].

-spec worker_process_args() -> [string() | binary()].
worker_process_args() ->
    ["host", "--log-level", atom_to_list(log_level())
     | lists:append([["--workers", Library] || Library <- setting(workers)])].

%% The store's URL may have a password, and other users can read a program's arguments.
-spec program_env() -> [{os:env_var_name(), os:env_var_value()}].
program_env() ->
    [{"SUPERVISORRING_STORE", setting(store)}].

%% A node without a name, as in `mix test', is quiet by default.
-spec log_level() -> logger:level().
log_level() ->
    case {setting(log_level), is_alive()} of
        {undefined, true} -> info;
        {undefined, false} -> warning;
        {Level, _} -> Level
    end.

%% Whether a minority may stand down in a partition. Without the setting, the program decides.
-spec may_need_quorum() -> boolean().
may_need_quorum() ->
    setting(partitions) =/= keep_all.

%% Members to join the ring by; none for a node without a name, which nobody could reach.
-spec join() -> [node()].
join() ->
    [Member || Member <- listed_to_join(), is_atom(Member)].

listed_to_join() ->
    case is_alive() andalso setting(join) of
        Listed when is_list(Listed) -> Listed;
        _ -> []
    end.

is_hidden() ->
    lists:member(init:get_argument(hidden), [{ok, [[]]}, {ok, [["true"]]}]).

%% How long handing children over may take when this member leaves.
-spec leave_timeout_ms() -> non_neg_integer().
leave_timeout_ms() ->
    setting(leave_timeout_ms).

setting(Key) ->
    supervisorring_settings:get(Key).

%% Beside the folder of this module's code; code:priv_dir/1 goes by the folder's name only.
priv_dir() ->
    case code:priv_dir(?APP) of
        {error, bad_name} ->
            filename:join(filename:dirname(filename:dirname(code:which(?MODULE))), "priv");
        Dir ->
            Dir
    end.
