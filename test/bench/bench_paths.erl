%% Ways to use a ring other than a small call, each beside its nearest neighbour. For bench.erl.
%%
%%   casts     casts without waiting to a C node, and with a meta to a BEAM, beside gen_server:cast
%%   variants  a list of 5,000 values of a std::variant, beside one of structs of one kind
%%   replies   a reply of 5,000 maps from a C node to a small request, and to a large one
%%   maps      a change to one of 5,000 small maps, beside one to a binary of the same size
%%   due       timers of one server that are due together, beside as many saved messages
%%   bulk      start_children of 100,000 on three members, and the two ways to list them
%%
%% BENCH_ROUNDS and EARLIER are as in bench_quorum.erl, but only `bulk' has the earlier release.
-module(bench_paths).
-behaviour(supervisorring_server).

-export([rows/0, start_link/0]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-import(bench, [scaled/1]).
-import(bench_quorum, [compare/4, ms/1]).

-define(MS, 600000).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() ->
    [{"casts", fun casts/1}, {"variants", fun variants/1}, {"replies", fun replies/1},
     {"maps", fun maps/1}, {"due", fun due/1}, {"bulk", fun bulk/1}].

casts(Dir) ->
    with_ring(Dir, fun(Caller) ->
        Measure = fun(Cast) ->
            [erpc:call(Caller, fun() -> cast_us(Sup, Meta, Cast) end)
             || {Sup, Meta} <- [{on_c_node, #{}}, {on_beam, #{request_id => <<"f81d">>}}]]
        end,
        ByPid = fun(_Sup, Pid, Request) -> gen_server:cast(Pid, Request) end,
        ById = fun(Sup, _Pid, Request) -> supervisorring:cast(Sup, 1, Request, [{wait, false}]) end,
        compare("microseconds for each cast",
                [{tenths, "to a C node"}, {tenths, "with a meta to a server on a BEAM"}],
                [{"wait: false", ById}, {"gen_server", ByPid}], Measure)
    end).

cast_us(Sup, Meta, Cast) ->
    Count = scaled(5000),
    Expected = call(Sup, {add, 0}) + Count,
    Pid = supervisorring:whereis(Sup, 1),
    ok = supervisorring:put_meta(Meta),
    us_each(Count, fun() ->
        _ = [Cast(Sup, Pid, {add, 1}) || _ <- lists:seq(1, Count)],
        Expected = call(Sup, {add, 0})
    end).

variants(Dir) ->
    Count = scaled(5000),
    Events = fun(Kinds) ->
        [#{'__struct__' => element(1 + N rem tuple_size(Kinds), Kinds),
           sku => <<"sku-", (integer_to_binary(N))/binary>>, count => N}
         || N <- lists:seq(1, Count)]
    end,
    with_ring(Dir, fun(Caller) ->
        compare("5,000 structs in a call to a C node", ["microseconds"],
                [{"four kinds", {count_events, Events({added, removed, paid, shipped})}},
                 {"one kind", {count_added, Events({added})}}],
                fun(Request) -> [calls_us(Caller, on_c_node, Request)] end)
    end).

replies(Dir) ->
    with_ring(Dir, fun(Caller) ->
        compare("a reply of 5,000 maps from a C node", ["microseconds"],
                [{"small request", []}, {"large request", lists:seq(1, 300)}],
                fun(Padding) -> [calls_us(Caller, on_c_node, {list, scaled(5000), Padding})] end)
    end).

maps(Dir) ->
    Maps = maps:from_list([{N, #{name => <<"customer-", (integer_to_binary(N))/binary>>,
                                 status => open, cents => N, tags => [new, web]}}
                           || N <- lists:seq(1, scaled(5000))]),
    Bytes = erlang:external_size(Maps),
    with_ring(Dir, fun(Caller) ->
        compare(io_lib:format("a small change to a state of ~b kB", [Bytes div 1000]),
                ["microseconds"],
                [{"small maps", Maps}, {"one binary", crypto:strong_rand_bytes(Bytes)}],
                fun(Payload) ->
                    ok = erpc:call(Caller, fun() -> call(on_beam, {keep, Payload}) end),
                    [calls_us(Caller, on_beam, change)]
                end)
    end).

due(Dir) ->
    Count = scaled(4000),
    Deliver = fun(How) ->
        Expected = call(on_beam, {add, 0}) + Count,
        us_each(Count, fun() ->
            ok = call(on_beam, {How, Count}),
            bench:await(fun() -> call(on_beam, {add, 0}) =:= Expected end, 5, ?MS)
        end)
    end,
    with_ring(Dir, fun(Caller) ->
        compare("4,000 posts of a server to itself", ["microseconds each"],
                [{"timers", schedule}, {"messages", tell}],
                fun(How) -> [erpc:call(Caller, fun() -> Deliver(How) end)] end)
    end).

bulk(Dir) ->
    compare("100,000 children on three members",
            ["start_children, ms", "peak memory of all members, MiB",
             "DistributedSupervisor.children, ms", "which_children, ms"],
            bench_quorum:releases(), fun(Release) -> bulk(Dir, Release, scaled(100000)) end).

bulk(Dir, Release, Count) ->
    [{_, First} | _] = Members = bench_quorum:ring(Dir, Release, [], 3),
    Nodes = lists:sort(bench_quorum:nodes_of(Members)),
    _ = bench_cnode:supervise(Nodes, many, all),
    bench:await(fun() -> erpc:call(First, supervisorring_ring, up, [many]) =:= Nodes end),
    Time = fun(Fun) -> erpc:call(First, fun() -> ms(Fun) end) end,

    Start = Time(fun() ->
        Specs = [#{id => Id, start => {?MODULE, start_link, []}} || Id <- lists:seq(1, Count)],
        Count = length([ok || {ok, _} <- supervisorring:start_children(many, Specs)])
    end),
    Peak = lists:sum([bench_quorum:on(Member, peak, []) || Member <- Members]),
    Lists = [Time(fun() -> Count = map_size('Elixir.DistributedSupervisor':children(many)) end),
             Time(fun() -> Count = length(supervisorring:which_children(many)) end)],
    bench_quorum:stop(Members),
    [Start, Peak | Lists].

%% The caller's member runs nothing. Each of the two supervisors has the id 1 on another node.
with_ring(Dir, Fun) ->
    {CallerPeer, Caller} = bench_member:start_member(Dir, peer:random_name("caller"), []),
    {OtherPeer, Other} = bench_member:start_member(Dir, peer:random_name("other"),
                                                   [{join, [Caller]}]),
    Options = [{name, on_beam}, {members, [Other]}, {on_demand, ?MODULE}],
    _ = [erpc:call(Node, fun() -> {ok, Sup} = supervisorring:start_link(Options), unlink(Sup) end)
         || Node <- [Caller, Other]],
    _ = bench_cnode:supervise([Caller], on_c_node, native),
    CNode = bench_cnode:start_c_node(Dir, Caller),
    bench_cnode:start_children(Caller, on_c_node, cpp_engine, [1]),

    Fun(Caller),
    bench:kill(CNode),
    [peer:stop(Peer) || Peer <- [OtherPeer, CallerPeer]].

calls_us(Caller, Sup, Request) ->
    Count = scaled(200),
    Calls = fun() -> lists:foreach(fun(_) -> call(Sup, Request) end, lists:seq(1, Count)) end,
    erpc:call(Caller, fun() -> call(Sup, Request), us_each(Count, Calls) end).

call(Sup, Request) -> supervisorring:call(Sup, 1, Request, ?MS).

us_each(Count, Fun) -> 1000 * ms(Fun) / Count.

%% The server, and the plain child

start_link() -> gen_server:start_link(?MODULE, plain, []).

init(_Id) -> {ok, {0, <<>>}}.

handle_call({add, More}, _From, {Sum, Kept}) -> {reply, Sum + More, {Sum + More, Kept}};
handle_call({keep, Payload}, _From, {Sum, _}) -> {reply, ok, {Sum, Payload}};
handle_call(change, _From, {Sum, Bytes}) when is_binary(Bytes) -> {reply, ok, {Sum + 1, Bytes}};
handle_call(change, _From, {Sum, Maps}) ->
    Pay = fun(Order) -> Order#{cents := Sum} end,
    {reply, ok, {Sum + 1, maps:update_with(1 + 997 * Sum rem map_size(Maps), Pay, Maps)}};
handle_call({schedule, Count}, _From, State) ->
    _ = [supervisorring_server:schedule(N, {add, 1}, [{'after', 0}]) || N <- lists:seq(1, Count)],
    {reply, ok, State};
handle_call({tell, Count}, _From, State) ->
    _ = [ok = supervisorring_server:tell(on_beam, 1, {add, 1}) || _ <- lists:seq(1, Count)],
    {reply, ok, State}.

handle_cast({add, More}, {Sum, Kept}) -> {noreply, {Sum + More, Kept}}.

handle_info(Timer, State) -> handle_cast(Timer, State).
