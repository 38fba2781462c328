%% The default data directory of a BEAM member. test/io/default_directory_test.cpp has a C node's.
-module(data_dir_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [another_working_directory_finds_the_data, a_renamed_release_finds_its_volume,
     a_renamed_node_without_a_program_finds_its_files,
     a_node_inside_its_release_uses_the_root, data_below_bin_is_still_found,
     a_release_remembers_its_data_dir].

another_working_directory_finds_the_data(Config) ->
    [Home, Other] = [folder(Name, Config) || Name <- ["home", "other"]],
    First = start("a", Home, []),
    ?assertEqual(1, add(First)),
    ?assertMatch([_], dropin_kit:lines(First, "the empty data directory " ++ Home ++ "/data/a")),
    in(First, fun() ->
        ok = file:set_cwd(Other),
        os:cmd("kill -KILL " ++ ring_cluster:program_pid())
    end),
    ?assertEqual(2, add(First)),
    stop(First, Home),
    ?assertEqual(1, add(start("neighbour", Home, []))),
    Second = start("a", Other, []),
    ?assertEqual(3, add(Second)),
    ?assertMatch([_], dropin_kit:lines(Second, "uses " ++ Home ++ "/data/a")),
    ?assertEqual([], filelib:wildcard("*", Other)).

a_renamed_release_finds_its_volume(Config) ->
    Root = folder("it's a release", Config),
    Release = ["-env", "RELEASE_ROOT", Root],
    First = start("app-1", Root, Release),
    ?assertEqual(1, add(First)),
    stop(First, Root),
    Second = start("app-2", folder("elsewhere", Config), Release),
    ?assertEqual(2, add(Second)),
    ?assertEqual(1, add(start("beside", Root, Release))),
    ?assertEqual(["data/app-2", "data/beside"], filelib:wildcard("data/*", Root)).

a_renamed_node_without_a_program_finds_its_files(Config) ->
    Root = folder("client", Config),
    ok = file:write_file(filename:join(folder("client/data/former", Config), "ring"), ""),
    Beam = ring_cluster:start_beam("client", ["-env", "RELEASE_ROOT", Root]),
    in(Beam, fun() ->
        ok = file:set_cwd(Root),
        ok = application:set_env(supervisorring, program, false),
        supervisorring_data_dir:path()
    end),
    ?assertEqual(["data/client/ring"], filelib:wildcard("data/*/ring", Root)).

a_release_remembers_its_data_dir(Config) ->
    [Root, Volume] = [folder(Name, Config) || Name <- ["release", "volume"]],
    Run = fun(DataDir) ->
        Beam = start("app", Root, ["-env", "RELEASE_ROOT", Root], DataDir),
        Seen = {add(Beam), length(dropin_kit:lines(Beam, "does not serve its data in " ++ Volume))},
        stop(Beam, Volume),
        Seen
    end,
    ?assertEqual([{1, 0}, {2, 0}, {1, 1}], lists:map(Run, [Volume ++ "/data/app", nil, "typo"])).

%% Phoenix's bin/server put the data into bin/data, beside the volume.
a_node_inside_its_release_uses_the_root(Config) ->
    Root = folder("shop", Config),
    ok = file:make_symlink(Root, Root ++ "-current"),
    Release = ["-env", "RELEASE_ROOT", Root ++ "-current/"],
    ?assertEqual(1, add(start("inside", folder("shop/bin", Config), Release))),
    ?assertEqual(1, add(start("outside", folder("shop2", Config), Release))),
    ?assertEqual(["data/inside/states.db"], filelib:wildcard("**/states.db", Root)),
    ?assertEqual(["data/outside/states.db"], filelib:wildcard("**/states.db", Root ++ "2")).

data_below_bin_is_still_found(Config) ->
    Bin = folder("older/bin", Config),
    Release = ["-env", "RELEASE_ROOT", filename:dirname(Bin)],
    Run = fun(Name, Args) ->
        Beam = start(Name, Bin, Args),
        try add(Beam) after stop(Beam, Bin) end
    end,
    ?assertEqual([1, 2, 3], [Run("old", []), Run("old", Release), Run("renamed", Release)]).

folder(Name, Config) ->
    Folder = filename:join(proplists:get_value(priv_dir, Config), Name),
    ok = filelib:ensure_path(Folder),
    Folder.

start(Name, Folder, Args) -> start(Name, Folder, Args, nil).

start(Name, Folder, Args, Dir) ->
    Beam = ring_cluster:start_beam(Name, Args),
    ok = in(Beam, fun() -> log_lines:start(), file:set_cwd(Folder) end),
    {ok, _} = dropin_kit:start(Beam, ring_cluster:executable(), #{data_dir => Dir, sync => true}),
    server_kit:supervise(Beam, [{name, tallies}, {on_demand, tally_server}]),
    Beam.

stop(Beam, Folder) ->
    ok = in(Beam, fun() -> application:stop(supervisorring) end),
    ring_cluster:stop_beam(Beam),
    "" = os:cmd("flock \"" ++ Folder ++ "\"/data/*/lock true").

add(Beam) -> in(Beam, fun() -> supervisorring:call(tallies, 1, {add, 1}, 20000) end).
