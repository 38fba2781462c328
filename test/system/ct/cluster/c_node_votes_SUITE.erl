%% The BEAM members keep serving when all C nodes die at once. The C nodes' names sort first.
-module(c_node_votes_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(voters_kit, [status/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [{group, embedded}, {group, postgres}, a_beam_beside_a_legacy_member_is_no_minority].

groups() ->
    Cases = [one_beam_outlives_three_c_nodes, two_of_three_beams_outlive_three_c_nodes,
             a_beam_breaks_the_tie],
    [{embedded, Cases}, {postgres, Cases}].

init_per_suite(Config) -> server_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

init_per_group(embedded, Config) -> Config;
init_per_group(postgres, Config) -> [{postgres, true} | Config].
end_per_group(_Store, _Config) -> ok.

one_beam_outlives_three_c_nodes(Config) -> outlive(["dev1"], 1, 0, Config).

two_of_three_beams_outlive_three_c_nodes(Config) -> outlive(["dev1", "dev2", "dev3"], 3, 1, Config).

%% Half of the voters formed a view, but its reads waited for a strict majority.
a_beam_breaks_the_tie(Config) -> outlive(["dev1", "dev2", "dev3"], 6, 0, Config).

a_beam_beside_a_legacy_member_is_no_minority(Config) ->
    #{node := Legacy} = ring_cluster:start_legacy("legacy1"),
    Beam = embedded_kit:start("dev1", [], #{partitions => quorum, join => [Legacy]}),
    CNodes = c_nodes(["dev1"], [], Config),
    eventually(fun() -> length(status(Beam, up)) end, 5),
    kill([Pid || #{os_pid := Pid} <- CNodes]),
    eventually(fun() -> {length(status(Beam, up)), status(Beam, minority)} end, {2, false}),
    timer:sleep(1000),
    ?assertNot(status(Beam, minority)).

outlive(Names, ClusterSize, DyingBeams, Config) ->
    {Store, Flags} = store(Config),
    Env = Store#{join => connected, partitions => quorum, cluster_size => ClusterSize},
    Start = fun(Name, Earlier) -> Earlier ++ [voters_kit:begin_start(Name, Earlier, Env)] end,
    {Dying, [Survivor | _]} = lists:split(DyingBeams, lists:foldl(Start, [], Names)),
    CNodes = c_nodes(Names, Flags, Config),
    server_kit:await_owners(Survivor, pool, Names ++ [Name || #{name := Name} <- CNodes]),
    Add = fun() ->
        lists:usort([embedded_kit:call(Survivor, Id, {add, 1}) || Id <- lists:seq(1, 64)])
    end,
    [1] = Add(),
    kill([Pid || #{os_pid := Pid} <- CNodes]
         ++ [list_to_integer(in(Beam, fun os:getpid/0)) || Beam <- Dying]),
    ?assertEqual([2], Add()).

store(Config) ->
    case proplists:get_bool(postgres, Config) of
        true ->
            Url = postgres_kit:url(postgres_kit:start("database")),
            {#{store => Url}, ["--store", Url]};
        false ->
            {#{}, []}
    end.

c_nodes(Join, Flags, Config) ->
    [server_kit:c_node(Name, Join, [pool], ["--partitions", "quorum" | Flags], Config)
     || Name <- ["cpp1", "cpp2", "cpp3"]].

kill(OsPids) -> "" = os:cmd(lists:concat(lists:join(" ", ["kill -KILL" | OsPids]))).
