%% A client's first request to an id goes straight to its owner, by a copy of the hash ring.
%% round_trips_test.cpp has the same for C nodes and the C++ client.
-module(first_calls_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(scripted_kit, [new_id/1, run/2]).
-import(eventually, [eventually/2]).

-define(NAMES, ["a", "b", "c"]).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, languages}, {group, three_members}].

groups() ->
    [{languages, [a_first_call_looks_nothing_up, first_calls_share_a_start,
                  a_call_past_its_deadline_is_not_relayed]},
     {three_members, [the_copy_names_the_owners, a_child_is_found_where_no_guess_leads,
                      an_idle_client_outlives_a_failover,
                      no_cast_goes_to_a_member_that_has_left]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(languages, Config) ->
    with_client(scripted_kit:init_per_group(embedded, Config));
init_per_group(three_members, Config) ->
    Env = #{partitions => quorum, cluster_size => 3},
    [First | _] = Light = dropin_kit:members(["a", "c"], Env),
    Members = Light ++ dropin_kit:members(["b"], Env#{weight => 3, join => [node_name("a")]}),
    [server_kit:supervise(Member, Options)
     || Member <- Members,
        Options <- [[{name, servers}, {on_demand, scripted_server}], [{name, children}]]],
    [server_kit:await_owners(First, Sup, ?NAMES) || Sup <- [servers, children]],
    with_client([{members, Members} | Config]).

with_client(Config) -> [{client, ring_cluster:start_client("client", [node_name("a")])} | Config].

end_per_group(_Group, _Config) -> ok.

a_first_call_looks_nothing_up(Config) ->
    Sups = [scripted_kit:sup(Kind, lasting) || Kind <- [erlang, beside, c_node]],
    Lookups = [{supervisorring_client, ask, 3}, {supervisorring_on_demand, activate, 4}],
    in(client(Config), fun() ->
        [0 = run(new_id(Sup), []) || Sup <- Sups],
        [1 = erlang:trace_pattern(Lookup, true, [local, call_count]) || Lookup <- Lookups],

        [?assertEqual(1, run(new_id(Sup), [{add, 1}])) || Sup <- Sups, _ <- lists:seq(1, 10)],
        ?assertEqual([{call_count, 0}, {call_count, 0}],
                     [erlang:trace_info(Lookup, call_count) || Lookup <- Lookups])
    end).

%% When a start was given up, as it is in a minority, the server was started and given up once more
%% for each call that had waited for it.
first_calls_share_a_start(Config) ->
    scripted_kit:each(Config, [beside, c_node], lasting, fun({Sup, _}) ->
        Starts = scripted_kit:flag(),
        Id = messages_kit:scripted(Sup, init, [{note, Starts}, {sleep, 500}]),
        %% Only a start that has a state to load can be given up after its setup has begun.
        1 = run(Id, [{add, 1}]),
        ok = supervisorring:terminate_child(Sup, Id),
        ok = file:delete(Starts),

        Callers = server_kit:spawn_callers(20, fun(_) -> run(Id, [{add, 1}]) end),
        scripted_kit:await_notes(Starts, 1),
        timer:sleep(200),

        %% It answers `not_found' if that has made the start fail, and `ok' if it comes too late.
        _ = supervisorring:terminate_child(Sup, Id),
        ?assertEqual(lists:seq(2, 21), lists:sort(server_kit:await(Callers))),
        ?assertMatch(Count when Count =< 3, filelib:file_size(Starts))
    end).

%% Calls that had timed out in a partition ran when it healed, after a later call of their caller.
a_call_past_its_deadline_is_not_relayed(Config) ->
    Sups = [scripted_kit:sup(Kind, lasting) || Kind <- [erlang, beside, c_node]],
    Check = fun({Sup, _} = Id) ->
        %% A request expires 30 s after its deadline.
        Expires = supervisorring_time:now_ms() + 25000,
        Request = {'$request', make_ref(), Expires, Expires, false, {run, [{add, 1}]}},
        Owner = supervisorring:find(Sup, Id),
        ?assertEqual({unsent, none}, erpc:call(Owner, supervisorring_call, relay,
                                               [[{Sup, Id}, Request, self(), nobody, 5000]])),

        %% The same request comes from a caller whose clock is behind.
        ?assertMatch({'$served', _, {ok, 1}}, supervisorring_call:call(Sup, Id, Request, 5000))
    end,
    in(client(Config), fun() -> [Check(new_id(Sup)) || Sup <- Sups] end).

the_copy_names_the_owners(Config) ->
    Ids = [{user, N} || N <- lists:seq(1, 500)] ++ [#{region => eu}, <<"ada">>, 'ünï', 1.5],
    in(client(Config), fun() ->
        [true = net_kernel:connect_node(node_name(Name)) || Name <- ?NAMES],
        Owners = fun() -> erpc:call(node_name("a"), supervisorring, owners, [servers]) end,
        eventually(fun() -> element(2, Owners()) end,
                   lists:map(fun ring_cluster:node_name/1, ["a", "b", "b", "b", "c"])),
        ?assertEqual([supervisorring:find(servers, Id) || Id <- Ids],
                     [supervisorring_owners:find(servers, Id, 5000) || Id <- Ids])
    end).

a_child_is_found_where_no_guess_leads(Config) ->
    in(client(Config), fun() ->
        [Called, Told, Missing | _] = [Id || Id <- lists:seq(1, 100),
                                             supervisorring:find(children, Id) =:= node_name("b")],
        Pinned = fun(Id) -> (saving_child:spec(Id))#{node => node_name("c")} end,
        [{ok, _} = supervisorring:start_child(children, Pinned(Id)) || Id <- [Called, Told]],

        ?assertEqual(1, supervisorring:call(children, Called, increment)),
        Pid = erpc:call(node_name("c"), supervisorring, whereis, [children, Told]),
        ok = sys:suspend(Pid),
        ok = supervisorring:cast(children, Told, hello),
        eventually(fun() -> erpc:call(node(Pid), erlang, process_info, [Pid, messages]) end,
                   {messages, [{'$gen_cast', hello}]}),
        ok = sys:resume(Pid),
        ?assertExit({noproc, _}, supervisorring:call(children, Missing, increment))
    end).

%% The client's copy still names the member that hangs, and their connection stays open.
an_idle_client_outlives_a_failover(Config) ->
    [First, Hanging, _] = proplists:get_value(members, Config),
    [Called, Told | _] = in(client(Config), fun() ->
        [Id || N <- lists:seq(1, 100), Id <- [{servers, N}],
               supervisorring_owners:find(servers, Id, 5000) =:= node_name("c")]
    end),

    hanging_kit:while_frozen(in(Hanging, fun os:getpid/0), fun() ->
        server_kit:await_owners(First, servers, ["a", "b"]),
        in(client(Config), fun() ->
            ?assertEqual({stale, node_name("c")}, supervisorring_owners:guess(servers, Called)),
            ?assertEqual(1, supervisorring:call(servers, Called, {run, [{add, 1}]})),
            ok = supervisorring:cast(servers, Told, {run, [{add, 1}]}),
            ?assertEqual(1, run(Told, []))
        end)
    end),

    %% The member has got the first attempt, and must not count it when it returns.
    server_kit:await_owners(First, servers, ?NAMES),
    ?assertEqual(1, in(client(Config), fun() -> run(Called, []) end)).

%% A client's cast went to the owner in its copy, and was lost if that member halted just then. The
%% suspended gate stands for that moment.
no_cast_goes_to_a_member_that_has_left(Config) ->
    [First, Leaver, _] = proplists:get_value(members, Config),
    server_kit:await_owners(First, children, ?NAMES),
    Id = in(client(Config), fun() ->
        true = net_kernel:connect_node(node_name("c")),
        [Own | _] = [N || N <- lists:seq(101, 300),
                          supervisorring:find(children, N) =:= node_name("c")],
        eventually(fun() -> supervisorring_owners:find(children, Own, 5000) end, node_name("c")),
        %% The copy stays fresh, however long the rest takes.
        true = ets:insert(supervisorring_owners, {children, erlang:monotonic_time(millisecond) +
                                                                timer:hours(1)}),
        Own
    end),
    {ok, _} = in(First, fun() -> supervisorring:start_child(children, saving_child:spec(Id)) end),

    ok = in(Leaver, fun() -> ok = supervisorring:leave(), sys:suspend(supervisorring_gate) end),
    Pid = in(First, fun() -> supervisorring:whereis(children, Id) end),
    in(client(Config), fun() ->
        ok = sys:suspend(Pid),
        ok = supervisorring:cast(children, Id, hello),
        ?assertEqual({messages, [{'$gen_cast', hello}]},
                     erpc:call(node(Pid), erlang, process_info, [Pid, messages])),
        ok = sys:resume(Pid)
    end).

client(Config) -> proplists:get_value(client, Config).
