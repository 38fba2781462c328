%% Children are called, and looked up, without asking for them each time; what is known of them is
%% never in the way of a move or a restart.
%%
%% That no call is lost meanwhile: calls_in_moves_SUITE, move_SUITE.
-module(places_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, move_sup).
-define(IDS, move_child:ids(8)).
-define(NAMED, named).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [one_that_was_called_is_known, one_that_was_looked_up_is_known,
     a_restarted_one_is_found_anew, it_moves_when_its_callers_are_gone,
     a_named_one_comes_to_a_node_that_calls_it, a_paused_node_is_asked_only_once].

%% One runs all children, Two calls them, and so does a client.
init_per_testcase(_Case, Config) ->
    [One] = dropin_kit:members(["known1"]),
    {ok, _} = in(One, fun() -> move_child:start(?SUP, ?IDS) end),
    eventually(One, fun() -> length(ring_view:running(?SUP, [node()])) end, length(?IDS)),
    #{node := Node} = One,
    Client = ring_cluster:start_client("known_client", [Node]),
    [{one, One}, {client, Client} | Config].

one_that_was_called_is_known(Config) ->
    #{one := One, client := Client} = maps:from_list(Config),
    [Id | _] = ?IDS,
    Pid = pid(One, Id),
    ?assertEqual(undefined, in(Client, fun() -> supervisorring_places:pid({?SUP, Id}) end)),
    ?assertEqual(1, in(Client, fun() -> supervisorring:call(?SUP, Id, increment) end)),
    eventually(Client, fun() -> supervisorring_places:pid({?SUP, Id}) end, Pid),
    ?assertEqual(2, in(Client, fun() -> supervisorring:call(?SUP, Id, increment) end)).

one_that_was_looked_up_is_known(Config) ->
    #{one := One, client := Client} = maps:from_list(Config),
    [Id | _] = ?IDS,
    Pid = pid(One, Id),
    ?assertEqual(Pid, in(Client, fun() -> supervisorring:whereis_name({?SUP, Id}) end)),
    eventually(Client, fun() -> supervisorring_places:pid({?SUP, Id}) end, Pid).

a_restarted_one_is_found_anew(Config) ->
    #{one := One, client := Client} = maps:from_list(Config),
    [Id | _] = ?IDS,
    Old = known(Client, Id),
    in(One, fun() -> exit(Old, kill) end),
    eventually(One, fun() -> is_pid(supervisorring:whereis_name({?SUP, Id})) end, true),
    New = pid(One, Id),
    ?assertNotEqual(Old, New),
    eventually(Client, fun() -> supervisorring:whereis_name({?SUP, Id}) end, New),
    ?assertEqual(1, in(Client, fun() -> supervisorring:call(?SUP, Id, increment) end)).

%% A caller that was killed cannot say that its call is over.
it_moves_when_its_callers_are_gone(Config) ->
    #{one := One, client := Client} = maps:from_list(Config),
    [known(Client, Id) || Id <- ?IDS],
    in(Client, fun() ->
        Callers = [spawn(fun() -> supervisorring:call(?SUP, Id, never_answered, infinity) end)
                   || Id <- ?IDS],
        eventually(fun() -> ets:info(supervisorring_places_tickets, size) end, length(?IDS)),
        [exit(Caller, kill) || Caller <- Callers]
    end),
    #{node := Node} = One,
    Two = ring_cluster:start_dropin("known2", #{join => [Node]}),
    eventually(Two, fun ring_cluster:is_ready/0, true),
    {ok, _} = in(Two, fun() -> move_child:start(?SUP, ?IDS) end),
    %% An open call would be waited for, for a minute.
    eventually(Two, fun() -> ring_view:misplaced(?SUP, ?IDS, [Node, node()]) end, {[], []}),
    ?assertEqual([1 || _ <- ?IDS], in(Client, fun() ->
        [supervisorring:call(?SUP, Id, increment) || Id <- ?IDS]
    end)).

%% There it starts while the old copy still has its name, and is known by it.
a_named_one_comes_to_a_node_that_calls_it(Config) ->
    #{one := One} = maps:from_list(Config),
    #{node := Node} = One,
    Two = ring_cluster:start_dropin("known3", #{join => [Node]}),
    eventually(Two, fun ring_cluster:is_ready/0, true),
    {ok, _} = in(Two, fun() -> move_child:start(?SUP, ?IDS) end),
    [in(Member, fun() ->
         {ok, Sup} = supervisorring_plain:start_link([{name, ?NAMED}]),
         unlink(Sup)
     end) || Member <- [One, Two]],
    Ids = lists:seq(1, 20),
    Specs = [#{id => Id, start => {?MODULE, start_named, [Id]}} || Id <- Ids],
    in(One, fun() -> [{ok, _} = supervisorring:start_child(?NAMED, Spec) || Spec <- Specs] end),
    in(Two, fun() ->
        [?assertEqual(1, supervisorring:call(?NAMED, Id, increment)) || Id <- Ids],
        Unknown = fun() ->
            [Id || Id <- Ids, not is_pid(supervisorring_places:pid({?NAMED, Id}))]
        end,
        eventually(Unknown, [])
    end),
    ok = in(One, fun() -> supervisorring:drain() end),
    Homes = fun() ->
        lists:usort([node(supervisorring:whereis_name({?NAMED, Id})) || Id <- Ids])
    end,
    eventually(Two, Homes, [ring_cluster:node_name("known3")]),
    in(Two, fun() -> [supervisorring:call(?NAMED, Id, increment) || Id <- Ids] end).

%% Each whereis/2 waited a second for the node.
a_paused_node_is_asked_only_once(Config) ->
    #{one := #{node := Node} = One, client := Client} = maps:from_list(Config),
    [Id | _] = ?IDS,
    [Old | _] = Pids = [known(Client, Each) || Each <- ?IDS],
    OsPid = in(One, fun os:getpid/0),
    ring_cluster:freeze(OsPid),
    in(Client, fun() ->
        Ask = {supervisorring_remote, multicall, 5},
        1 = erlang:trace_pattern(Ask, true, [call_count]),
        ?assertEqual(Pids, [supervisorring:whereis(?SUP, Each) || Each <- ?IDS]),
        ?assertEqual({call_count, 1}, erlang:trace_info(Ask, call_count))
    end),

    "" = os:cmd("kill -CONT " ++ OsPid),
    in(Client, fun() ->
        eventually(fun() -> supervisorring_liveness:is_late(Node) end, false),
        ok = sys:suspend(supervisorring_places),
        Monitor = monitor(process, Old),
        exit(Old, kill),
        receive {'DOWN', Monitor, process, Old, killed} -> ok end,
        ?assertNotEqual(Old, supervisorring:whereis(?SUP, Id))
    end).

start_named(Id) ->
    Name = {via, supervisorring, {?NAMED, Id}},
    gen_server:start_link(Name, beam_child, {child, Id, #{}}, []).

pid(Member, Id) ->
    in(Member, fun() -> supervisorring:whereis_name({?SUP, Id}) end).

%% Its process, when the client has learnt it.
known(Client, Id) ->
    in(Client, fun() ->
        _ = supervisorring:call(?SUP, Id, state),
        eventually(fun() -> is_pid(supervisorring_places:pid({?SUP, Id})) end, true),
        supervisorring_places:pid({?SUP, Id})
    end).
