%% One caller's casts and calls keep their order while the child restarts or begins to move.
%% This module is also the child, which keeps the casts that it gets.
-module(cast_order_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(MS, 20000).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [a_client_casts_to_a_child_that_restarts, a_call_follows_its_cast_when_a_move_begins].

%% Each cast waited in a process of its own, as it did for a child on a C node.
a_client_casts_to_a_child_that_restarts(_Config) ->
    [#{node := Member} = Beam] = shortcut_kit:ring(["a"]),
    in(Beam, fun() -> start_journal(1) end),

    in(ring_cluster:start_client("client", [Member]), fun() ->
        register(?MODULE, self()),
        ok = erpc:call(Member, persistent_term, put, [?MODULE, {?MODULE, node()}]),
        exit(supervisorring:whereis(listed, 1), kill),
        Starting = receive {starting, Pid} -> Pid end,

        %% No cast waits for the start, which would take 5 s each.
        Lines = lists:seq(1, 20),
        {Us, _} = timer:tc(fun() -> [supervisorring:cast(listed, 1, Line) || Line <- Lines] end),
        Starting ! go,
        ?assertEqual(Lines, supervisorring:call(listed, 1, lines, ?MS)),
        ?assert(Us < 1000 * ?MS)
    end).

%% The gate held the cast, and the call went straight to the instance that it had lent. Here the
%% suspended location cache keeps the caller from hearing of the move.
a_call_follows_its_cast_when_a_move_begins(_Config) ->
    [Caller, #{node := Owner}] = shortcut_kit:ring(["a", "b"]),
    in(Caller, fun() ->
        [Id] = shortcut_kit:ids_at(listed, Owner, 1),
        Pid = start_journal(Id),
        Lines = fun() -> supervisorring:call(listed, Id, lines, ?MS) end,
        eventually(fun() -> {Lines(), supervisorring_places:pid({listed, Id})} end, {[], Pid}, ?MS),

        ok = sys:suspend(supervisorring_places),
        ok = erpc:call(Owner, supervisorring, drain, []),
        Gate = {supervisorring_gate, Owner},
        eventually(fun() -> gen_server:call(Gate, {way, {listed, Id}, nobody}) end, hold, ?MS),
        supervisorring:cast(listed, Id, first),
        ?assertEqual([first], Lines()),

        ok = sys:resume(supervisorring_places),
        eventually(fun() -> node(supervisorring:whereis(listed, Id)) end, node(), ?MS),
        ?assertEqual([first], Lines())
    end).

start_journal(Id) ->
    Spec = shortcut_kit:spec(Id, {gen_server, start_link, [?MODULE, [], []]}),
    {ok, Pid} = supervisorring:start_child(listed, Spec),
    Pid.

%% The child

init([]) ->
    case persistent_term:get(?MODULE, nobody) of
        nobody -> {ok, []};
        Observer -> Observer ! {starting, self()}, receive go -> {ok, []} end
    end.

handle_call(lines, _From, Lines) -> {reply, Lines, Lines};
handle_call({swap, New}, _From, Lines) -> {reply, Lines, New}.

handle_cast(Line, Lines) -> {noreply, Lines ++ [Line]}.
