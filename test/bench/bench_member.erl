%% Starts the BEAM members of the benchmarks.
-module(bench_member).

-export([start_member/3]).

%% `More': of the application's configuration.
-spec start_member(file:filename(), string(), [{atom(), term()}]) -> {Peer :: pid(), node()}.
start_member(Dir, Name, More) ->
    {ok, Peer, Member} = peer:start(#{name => Name, host => "127.0.0.1", longnames => true,
                                      args => ["-setcookie", atom_to_list(erlang:get_cookie()),
                                               "-pa", os:getenv("BENCH_EBIN")]}),
    {ok, [Application]} = file:consult(os:getenv("BENCH_APPLICATION")),
    DataDir = filename:join(Dir, "member" ++ integer_to_list(erlang:unique_integer([positive]))),
    Environment = [{program, os:getenv("BENCH_RINGNODE")}, {data_dir, DataDir},
                   {log_level, warning} | More],
    ok = erpc:call(Member, logger, set_primary_config, [level, none]),
    ok = erpc:call(Member, application, load, [Application]),
    [ok = erpc:call(Member, application, set_env, [supervisorring, Key, Value]) || {Key, Value} <- Environment],
    {ok, _} = erpc:call(Member, application, ensure_all_started, [supervisorring]),
    bench:await(fun() -> maps:get(ready, erpc:call(Member, supervisorring_port, program, [])) end),
    {Peer, Member}.
