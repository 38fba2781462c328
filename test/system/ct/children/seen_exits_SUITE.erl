%% No reply names a pid whose exit the caller has already seen. The children run on a BEAM, beside
%% one and on a C node, and their callers are a member and a client.
-module(seen_exits_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, in/3, node_name/1]).

-define(SUP, deployed).
-define(FLAGS, #{intensity => 100000}).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [with_the_built_in_list, with_a_handler, a_child_without_a_link_holds_nobody_up].

with_the_built_in_list(Config) -> probe_all([], Config).
with_a_handler(Config) -> probe_all([{dyn_child_handler, deployed_sup}], Config).

%% As in OTP, the supervisor never hears of its exit.
a_child_without_a_link_holds_nobody_up(_Config) ->
    [A] = dropin_kit:members(["a"]),
    deployed_sup:start(A, {?FLAGS, []}, none),
    in(A, fun() ->
        Spec = #{id => loose, start => {gen_server, start, [counter, 0, []]}},
        {ok, Pid} = supervisorring:start_child(?SUP, Spec),
        ok = gen_server:stop(Pid),
        ?assertMatch([{loose, Pid, _, _}], supervisor:which_children(?SUP))
    end).

probe_all(Handlers, Config) ->
    Dir = filename:join(proplists:get_value(priv_dir, Config), "list"),
    ok = filelib:ensure_path(Dir),
    #{node := Node} = A = ring_cluster:start_dropin("a", #{}),
    Workers = [ring_cluster:root() ++ "/priv/libcounter.so"],
    B = ring_cluster:start_dropin("b", #{join => [Node], workers => Workers}),
    [deployed_sup:start(Beam, {?FLAGS, Handlers}, Dir) || Beam <- [A, B]],
    ring_cluster:start_ringnode("x", ["--join", atom_to_list(Node), "--supervisor", "deployed"]),
    [server_kit:await_owners(Beam, ?SUP, ["a", "b", "x"]) || Beam <- [A, B]],

    Probe = fun() -> lists:usort(lists:append(probes())) end,
    [?assertEqual([], in(Caller, Probe, 120000))
     || Caller <- [A, B, ring_cluster:start_client("job", [node_name("a")])]].

probes() ->
    Requests = [erpc:send_request(node(), ?MODULE, probe, [Id]) || Id <- lists:seq(1, 12)],
    lists:map(fun erpc:receive_response/1, Requests).

%% Returns the combinations that have named the dead pid.
probe(Id) ->
    Spec = (deployed_sup:counter(Id, 0))#{restart => transient},
    [{Function, How, node(Pid)}
     || _ <- lists:seq(1, 4), How <- [stop, kill],
        Function <- [ensure_started, start_child, which_children, whereis],
        Pid <- [start_and_end(Spec, How)], names(Function, Spec, Pid)].

start_and_end(#{id := Id} = Spec, How) ->
    {ok, Pid} = supervisorring:ensure_started(?SUP, Spec),
    %% This puts the pid into the location cache.
    0 = supervisorring:call(?SUP, Id, get),
    Monitor = monitor(process, Pid),
    case How of
        stop -> gen_server:stop(Pid);
        kill -> exit(Pid, kill)
    end,
    receive {'DOWN', Monitor, process, Pid, _} -> Pid end.

names(ensure_started, Spec, Pid) -> supervisorring:ensure_started(?SUP, Spec) =:= {ok, Pid};
names(whereis, #{id := Id}, Pid) -> supervisorring:whereis(?SUP, Id) =:= Pid;
names(which_children, _Spec, Pid) -> lists:keymember(Pid, 2, supervisorring:which_children(?SUP));
names(start_child, Spec, Pid) ->
    supervisorring:start_child(?SUP, Spec) =:= {error, {already_started, Pid}}.
