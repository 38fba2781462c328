%% Large calls, which the caller encodes for a C++ child and for no other.
-module(encoded_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(FLOATS, [N / 3 || N <- lists:seq(1, 1000)]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [on_a_c_node, beside_this_beam_and_another, a_module_gets_plain_calls_after_a_handoff].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/encoded_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

on_a_c_node(Config) ->
    [Beam] = dropin_kit:members(["beam"]),
    supervise(Beam, native),
    _ = c_node(Config, Beam, [children, servers]),
    in(Beam, fun() -> start(scaler, 1) end),
    check(Beam).

beside_this_beam_and_another(Config) ->
    Env = #{workers => [proplists:get_value(workers, Config)]},
    [Owner, _] = Members = dropin_kit:members(["owner", "other"], Env),
    [supervise(Member, [node_name("owner")]) || Member <- Members],
    in(Owner, fun() -> start(scaler, 1) end),
    lists:foreach(fun check/1, Members).

%% Calls wait behind a slow handler while the child moves, so its old instance passes them on.
a_module_gets_plain_calls_after_a_handoff(Config) ->
    [Beam] = dropin_kit:members(["beam"]),
    in(Beam, fun() -> start_supervisor([{name, children}]) end),
    #{node := Node} = CNode = c_node(Config, Beam, [children]),
    Id = in(Beam, fun() ->
        [Own | _] = [N || N <- lists:seq(1, 64), supervisorring:find(children, N) =:= Node],
        start(?MODULE, Own),
        Own
    end),
    await_encoding(Beam, {children, Id}),

    Doubled = [2 * Each || Each <- ?FLOATS],
    UntilMoved = fun Again() ->
        Doubled = supervisorring:call(children, Id, {scale, ?FLOATS, 20}, 30000),
        supervisorring:call(children, Id, is_module, 30000) =:= true orelse Again()
    end,
    Callers = in(Beam, fun() -> [move_kit:spawn_answering(UntilMoved) || _ <- lists:seq(1, 8)] end),
    ring_cluster:signal(CNode, "TERM"),
    [?assert(move_kit:answer(Beam, Caller)) || Caller <- Callers],

    in(Beam, fun() ->
        [?assertEqual(Doubled, supervisorring:call(children, Id, {scale, ?FLOATS, 0}))
         || _ <- lists:seq(1, 100)]
    end).

%% A plain gen_server:call is never encoded, so it shows what each request has to give.
check(Beam) ->
    Deep = lists:foldl(fun(_, Inner) -> {Inner} end, [], lists:seq(1, 10000)),
    Requests = [{scale, ?FLOATS}, {scale, ?FLOATS ++ [1]}, {scale, ?FLOATS ++ [x]},
                {unknown, ?FLOATS}, {echo, [make_ref(), fun lists:sum/1, 1 bsl 70 | ?FLOATS]},
                {echo, [Deep | ?FLOATS]}],
    [begin
         await_encoding(Beam, {Sup, 1}),
         in(Beam, fun() ->
             Pid = supervisorring:whereis(Sup, 1),
             [?assertEqual(outcome(fun() -> gen_server:call(Pid, Request) end),
                           outcome(fun() -> supervisorring:call(Sup, 1, Request) end))
              || Request <- Requests],
             _ = supervisorring:call(Sup, 1, {swap, ?FLOATS}),
             ?assertEqual(?FLOATS, supervisorring:call(Sup, 1, {swap, tl(?FLOATS)})),

             %% After a large reply, a small request of its kind is encoded too.
             Halves = lists:duplicate(1000, 0.5),
             ?assertEqual(plain, supervisorring_encoded:request({Sup, 1}, Pid, {halves, 1})),
             ?assertEqual(Halves, supervisorring:call(Sup, 1, {halves, 1000})),
             Encoded = supervisorring_encoded:request({Sup, 1}, Pid, {halves, 1000}),
             ?assertMatch({'$encoded_reply', _}, gen_server:call(Pid, Encoded)),
             ?assertEqual([Halves, [0.5]],
                          [supervisorring:call(Sup, 1, {halves, N}) || N <- [1000, 1]]),

             ?assertEqual(tl(?FLOATS), supervisorring:call(Sup, 1, get)),
             Get = supervisorring_encoded:request({Sup, 1}, Pid, get),
             ?assertMatch({'$encoded_reply', _}, gen_server:call(Pid, Get)),
             ?assertEqual(tl(?FLOATS), supervisorring:call(Sup, 1, get))
         end)
     end || Sup <- [children, servers]].

%% The text of a refusal may have an offset in the message.
outcome(Call) ->
    try Call()
    catch exit:{{unsupported_term, _Text}, _Where} -> unsupported_term
    end.

await_encoding(Beam, {Sup, Id} = Key) ->
    eventually(Beam, fun() ->
        [_ | _] = supervisorring:call(Sup, Id, {scale, ?FLOATS, 0}, 30000),
        supervisorring_places:takes_encoded(Key, supervisorring:whereis(Sup, Id))
    end, true).

supervise(Beam, Members) ->
    in(Beam, fun() ->
        start_supervisor([{name, children}, {members, Members}]),
        start_supervisor([{name, servers}, {members, Members}, {on_demand, scaler}])
    end).

start_supervisor(Options) ->
    {ok, Pid} = 'Elixir.Supervisorring':start_link(Options),
    unlink(Pid).

c_node(Config, Beam, Sups) ->
    Args = ["--join", atom_to_list(node_name("beam")),
            "--workers", proplists:get_value(workers, Config)
            | lists:append([["--supervisor", atom_to_list(Sup)] || Sup <- Sups])],
    #{node := Node} = CNode = ring_cluster:start_ringnode("cpp", Args),
    Owns = fun(Sup) ->
        lists:member(Node, [catch supervisorring:find(Sup, Id) || Id <- lists:seq(1, 64)])
    end,
    eventually(Beam, fun() -> lists:all(Owns, Sups) end, true),
    CNode.

start(Module, Id) ->
    {ok, _} = supervisorring:start_child(children, #{id => Id, start => {Module, start_link, []}}).

%% The child on a BEAM without the library

start_link() -> gen_server:start_link(?MODULE, [], []).
init([]) -> {ok, []}.
handle_call(is_module, _From, State) -> {reply, true, State};
handle_call({scale, All, _Pause}, _From, State) -> {reply, [2 * Each || Each <- All], State}.
