%% A C node answers the public functions by rpc as a BEAM does.
-module(c_node_rpc_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [it_answers_as_a_beam].

it_answers_as_a_beam(_Config) ->
    Workers = cpp_workers:compile("test/system/ct/workers/server_worker.cpp", []),
    #{node := BeamNode} = Beam = embedded_kit:start("a", [], #{bootstrap => manual}),
    server_kit:supervise(Beam, [{name, elsewhere}, {on_demand, tally_server}]),
    #{node := CNode} =
        ring_cluster:start_ringnode("x", ["--join", atom_to_list(BeamNode), "--workers", Workers,
                                          "--supervisor", "pool", "--bootstrap", "manual"]),
    eventually:eventually(fun() -> length(voters_kit:status(Beam, up)) end, 2),

    ?assertEqual("ok", erl_call(CNode, "supervisorring bootstrap")),
    server_kit:await_owners(Beam, pool, ["a", "x"]),
    [?assertEqual(answers(Beam, BeamNode, Module, Sup), answers(Beam, CNode, Module, Sup))
     || Module <- [supervisorring, 'Elixir.Supervisorring'], Sup <- [pool, elsewhere]],
    ?assertEqual("5", erl_call(CNode, "supervisorring call [pool, page, {add, 5}]")).

%% Each id has no state afterwards.
answers(Caller, Node, Module, Sup) ->
    in(Caller, fun() ->
        Ask = fun(Function, Arguments) -> erpc:call(Node, Module, Function, Arguments) end,
        [[Ask(bootstrap, []),
          Ask(remove_child, [Sup, {unknown, Id}]),
          1 = Ask(call, [Sup, Id, {add, 1}]),
          Ask(cast, [Sup, Id, {add, 2}]),
          3 = Ask(call, [Sup, Id, get, 60000]),
          ok = Ask(remove_child, [Sup, Id]),
          0 = Ask(call, [Sup, Id, get])] || Id <- lists:seq(1, 6)]
    end).

%% That program is built on ei_rpc.
erl_call(Node, Apply) ->
    [Program] = filelib:wildcard(code:root_dir() ++ "/erts-*/bin/erl_call"),
    {ok, Cookie} = file:read_file(ring_cluster:cookie_file()),
    os:cmd(io_lib:format("~s -r -name ~s -c ~s -a '~s'", [Program, Node, Cookie, Apply])).
