%% Starts the BEAMs of the benchmarks.
-module(bench_member).

-export([start_beam/1, start_member/3]).

%% Takes the options of peer:start/1. The benchmarks' code comes last in the path, so that `-pa'
%% can put an earlier release before it.
-spec start_beam(peer:start_options()) -> {Peer :: pid(), node()}.
start_beam(Options) ->
    Args = ["-setcookie", atom_to_list(erlang:get_cookie()), "-pz", os:getenv("BENCH_EBIN")
            | maps:get(args, Options, [])],
    Placed = case Options of
                 #{name := _} -> Options#{host => "127.0.0.1", longnames => true};
                 #{} -> Options
             end,
    {ok, Peer, Node} = peer:start(Placed#{args => Args}),
    {Peer, Node}.

%% `More': of the application's configuration.
-spec start_member(file:filename(), string(), [{atom(), term()}]) -> {Peer :: pid(), node()}.
start_member(Dir, Name, More) ->
    {Peer, Member} = start_beam(#{name => Name}),
    {ok, [Application]} = file:consult(os:getenv("BENCH_APPLICATION")),
    DataDir = filename:join(Dir, "member" ++ integer_to_list(erlang:unique_integer([positive]))),
    %% The rings of the contenders are connected, and have to stay apart.
    Environment = [{program, os:getenv("BENCH_RINGNODE")}, {data_dir, DataDir}, {join, []},
                   {log_level, warning} | More],
    ok = erpc:call(Member, logger, set_primary_config, [level, none]),
    ok = erpc:call(Member, application, load, [Application]),
    [ok = erpc:call(Member, application, set_env, [supervisorring, Key, Value]) || {Key, Value} <- Environment],
    {ok, _} = erpc:call(Member, application, ensure_all_started, [supervisorring]),
    bench:await(fun() -> maps:get(ready, erpc:call(Member, supervisorring_port, program, [])) end),
    {Peer, Member}.
