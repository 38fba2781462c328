%% The default data directory of a BEAM member. test/unit/io/default_directory_test.cpp has a
%% C node's.
-module(data_dir_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [the_directory_that_0_9_has_linked_is_named, the_directory_of_a_former_name_is_named,
     a_node_does_not_start_empty_above_its_store, a_node_inside_its_release_uses_the_root,
     data_below_bin_is_still_found, a_node_without_a_name_keeps_its_data,
     the_peers_of_a_test_keep_theirs_elsewhere].

the_directory_that_0_9_has_linked_is_named(Config) ->
    [Home, Other, State] = [folder(Name, Config) || Name <- ["home", "other", "state"]],
    Args = ["-env", "XDG_STATE_HOME", State],
    First = start("a", Home, Args),
    ?assertEqual(1, add(First)),
    ?assertMatch([_], dropin_kit:lines(First, "the empty data directory " ++ Home ++ "/data/a")),
    in(First, fun() ->
        ok = file:set_cwd(Other),
        os:cmd("kill -KILL " ++ ring_cluster:program_pid())
    end),
    ?assertEqual(2, add(First)),
    stop(First, Home),
    ?assertEqual(1, add(start("neighbour", Home, Args))),
    ?assertEqual([], filelib:wildcard("*", State)),

    Link = filename:join(folder("state/supervisorring", Config), ring_cluster:node_name("a")),
    ok = file:make_symlink(Home ++ "/data/a", Link),
    assert_names(Home ++ "/data/a", "a", Other, Args, nil),
    ?assertEqual([], filelib:wildcard("*", Other)),
    ?assertEqual(3, add(start("a", Other, Args, Home ++ "/data/a"))).

the_directory_of_a_former_name_is_named(Config) ->
    Root = folder("it's a release", Config),
    Release = ["-env", "RELEASE_ROOT", Root],
    First = start("app-1", Root, Release),
    ?assertEqual(1, add(First)),
    stop(First, Root),
    assert_names(Root ++ "/data/app-1", "app-2", folder("elsewhere", Config), Release, nil),
    ?assertEqual(2, add(start("app-2", Root, Release, Root ++ "/data/app-1"))),
    ?assertEqual(1, add(start("beside", Root, Release))),
    ?assertEqual(["data/app-1", "data/beside"], filelib:wildcard("data/*", Root)).

a_node_does_not_start_empty_above_its_store(Config) ->
    Root = folder("volume", Config),
    First = start("app", Root, []),
    ?assertEqual(1, add(First)),
    stop(First, Root),
    assert_names(Root ++ "/data/app", "app", Root, [], Root ++ "/data").

%% It had a temporary directory, even with `data_dir'.
a_node_without_a_name_keeps_its_data(Config) ->
    Root = folder("unnamed", Config),
    Start = fun(Dir) -> run(unnamed(), Root, Dir) end,
    [begin
         First = Start(Dir),
         ?assertEqual(1, add(First)),
         Beside = Start(Dir),
         {'EXIT', {_, {_, _, [_, _, _, Options]}}} =
             in(Beside, fun() -> catch supervisorring:call(tallies, 1, {add, 1}, 1000) end),
         ?assertMatch(<<"another VM uses the data directory /", _/binary>>,
                      proplists:get_value(unavailable, Options)),
         server_kit:supervise(Beside, [{name, plain}]),
         Spec = #{id => 1, start => {gen_event, start_link, []}},
         ?assertMatch({error, <<"another VM uses the data directory /", _/binary>>},
                      in(Beside, fun() -> supervisorring:start_child(plain, Spec) end)),
         [stop(Beam, Root) || Beam <- [First, Beside]],
         Again = Start(Dir),
         ?assertEqual(2, add(Again)),
         stop(Again, Root)
     end || Dir <- [nil, "volume"]].

the_peers_of_a_test_keep_theirs_elsewhere(Config) ->
    Root = folder("tests", Config),
    Runner = ring_cluster:start_beam("runner", []),
    Count = fun() ->
        Args = ["-setcookie", atom_to_list(erlang:get_cookie()), "-pa" | code:get_path()],
        {ok, Peer, Node} = peer:start(#{name => peer, host => "127.0.0.1", args => Args}),
        try erpc:call(Node, ?MODULE, count_and_stop, [ring_cluster:executable()])
        after peer:stop(Peer)
        end
    end,
    ?assertEqual([1, 2], in(Runner, fun() ->
        ok = file:set_cwd(Root),
        os:putenv("TMPDIR", folder("temporary", Config)),
        register(eunit_server, self()),
        [Count(), Count()]
    end)),
    ?assertEqual([], filelib:wildcard("*", Root)).

count_and_stop(Program) ->
    ok = application:set_env(supervisorring, program, Program, [{persistent, true}]),
    {ok, _} = application:ensure_all_started(supervisorring),
    {ok, Top} = supervisorring:start_link([{name, tallies}, {on_demand, tally_server}]),
    unlink(Top),
    try supervisorring:call(tallies, 1, {add, 1}, 20000)
    after application:stop(supervisorring)
    end.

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
    ?assertEqual([1, 2], [Run("old", []), Run("old", Release)]).

folder(Name, Config) ->
    Folder = filename:join(proplists:get_value(priv_dir, Config), Name),
    ok = filelib:ensure_path(Folder),
    Folder.

start(Name, Folder, Args) -> start(Name, Folder, Args, nil).

start(Name, Folder, Args, Dir) -> run(ring_cluster:start_beam(Name, Args), Folder, Dir).

unnamed() ->
    Args = ["-pa" | code:get_path()],
    {ok, Peer, Node} = peer:start_link(#{connection => standard_io, args => Args}),
    #{peer => Peer, node => Node}.

run(Beam, Folder, Dir) ->
    {ok, _} = start_application(Beam, Folder, Dir),
    server_kit:supervise(Beam, [{name, tallies}, {on_demand, tally_server}]),
    Beam.

start_application(Beam, Folder, Dir) ->
    Env = #{data_dir => Dir, bootstrap => auto, program => ring_cluster:executable()},
    in(Beam, fun() ->
        log_lines:start(),
        ok = file:set_cwd(Folder),
        %% A release founds no cluster without `data_dir'.
        Policy = [{partitions, keep_all} || Dir =:= nil, os:getenv("RELEASE_ROOT") =/= false],
        ring_cluster:configure(maps:merge(Env, maps:from_list(Policy))),
        application:ensure_all_started(supervisorring)
    end).

assert_names(Used, Name, Folder, Args, Dir) ->
    Beam = ring_cluster:start_beam(Name, Args),
    ?assertMatch({error, {_, {{invalid_config, data_dir, _, _}, _}}},
                 start_application(Beam, Folder, Dir)),
    ?assertMatch([_ | _], dropin_kit:lines(Beam, "set data_dir to " ++ Used ++ " if that has")),
    ring_cluster:stop_beam(Beam).

stop(Beam, Folder) ->
    ok = in(Beam, fun() -> application:stop(supervisorring) end),
    ring_cluster:stop_beam(Beam),
    "" = os:cmd("flock \"" ++ Folder ++ "\"/data/*/lock true").

add(Beam) -> in(Beam, fun() -> supervisorring:call(tallies, 1, {add, 1}, 20000) end).
