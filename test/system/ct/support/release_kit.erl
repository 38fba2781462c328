%% Members of this checkout or of the last release.
-module(release_kit).

-export([with_last/1, c_node/4, beam/3, boot/4]).

%% Gives the function the root of that release, or skips the case.
with_last(Fun) ->
    {ok, Commits} = file:read_file(ring_cluster:root() ++ "/test/compat/releases/commits.txt"),
    Commit = lists:last(string:lexemes(binary_to_list(Commits), " \n")),
    Release = ring_cluster:root() ++ "/_build/releases/" ++ Commit,
    case filelib:is_file(Release ++ "/built") of
        true -> Fun(Release);
        false -> {skip, "The last release is missing; test/compat/releases/build.sh builds it."}
    end.

%% Starts the program below that root, with its own counter in place of the default workers.
c_node(Root, Name, Sup, Join) ->
    ring_cluster:run(Name, Root ++ "/priv/ringnode",
                     lists:droplast(ring_cluster:run_args(Name)) ++
                         [Root ++ "/priv/libcounter.so", "--supervisor", atom_to_list(Sup),
                          "--join", atom_to_list(Join)]).

%% Starts a BEAM with the application and the program below that root.
beam(Root, Name, Join) ->
    Beam = boot(Root, Name, [], #{join => [Join]}),
    eventually:eventually(Beam, fun ring_cluster:is_ready/0, true),
    Beam.

%% The same without waiting, since a member of a new quorum is not ready before the others run.
boot(Root, Name, Connected, Env) ->
    Beam = ring_cluster:start_beam(Name),
    %% A member needs Elixir beside a legacy node.
    Elixir = legacy_project:elixir_ebins(),
    ring_cluster:in(Beam, fun() ->
        ok = code:add_pathsz(Elixir),
        [true = net_kernel:connect_node(Node) || #{node := Node} <- Connected],
        true = code:replace_path(supervisorring, Root ++ "/_build/default/lib/supervisorring/ebin")
    end),
    {ok, _} = ring_cluster:start_application(Beam, Env#{program => Root ++ "/priv/ringnode"}),
    Beam.
