%% Nodes that find each other by one port, as BEAMs with -start_epmd false -erl_epmd_port do, and
%% those beside them that are known to an epmd. Each has an address of its own.
-module(without_epmd_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(eventually, [eventually/1, eventually/3]).

all() ->
    [a_ring_without_epmd, a_ring_with_one_who_uses_epmd].

init_per_suite(Config) ->
    [{port, integer_to_list(free_port:reserve())} | Config].

end_per_suite(_Config) -> ok.

a_ring_without_epmd(Config) ->
    Port = proplists:get_value(port, Config),
    ok = ring_cluster:stop_epmd(),
    Site = #{host => "127.0.0.2", enter => ["env"]},
    #{node := Beam} = Member =
        ring_cluster:start_dropin({"beam1", Site}, #{},
                                  ["-start_epmd", "false", "-erl_epmd_port", Port,
                                   "-kernel", "inet_dist_use_interface", "{127,0,0,2}"]),
    eventually(Member, fun ring_cluster:is_ready/0, true),
    _ = program('cpp1@127.0.0.3', Config, [Beam]),
    _ = program('cpp2@127.0.0.4', Config, ['cpp1@127.0.0.3']),
    eventually(Member, fun() -> ring_view:up(node()) end,
               [Beam, 'cpp1@127.0.0.3', 'cpp2@127.0.0.4']),
    [await_status(Node, Config, "3 of 3 up") || Node <- ['cpp1@127.0.0.3', 'cpp2@127.0.0.4']],
    ok = ring_cluster:start_epmd().

%% The second one is found by its epmd, and finds nobody but by one.
a_ring_with_one_who_uses_epmd(Config) ->
    #{node := Other} = ring_cluster:start_ringnode("cpp2"),
    _ = program('cpp1@127.0.0.3', Config, [Other]),
    await_status('cpp1@127.0.0.3', Config, "2 of 2 up"),
    await_status(Other, Config, "2 of 2 up").

program(Node, Config, Join) ->
    Name = atom_to_list(Node),
    ring_cluster:run_ringnode(Name, ["run", "--name", Name, "--cookie-file",
                                     ring_cluster:cookie_file(), "--data-dir",
                                     ring_cluster:data_dir(Name), "--node-port",
                                     proplists:get_value(port, Config)
                                     | lists:append([["--join", atom_to_list(To)] || To <- Join])]).

await_status(Node, Config, Text) ->
    eventually(fun() ->
        {0, Status} = ring_cluster:command(Node, ["status", "--node-port",
                                                  proplists:get_value(port, Config)]),
        string:find(Status, Text) =/= nomatch
    end).
