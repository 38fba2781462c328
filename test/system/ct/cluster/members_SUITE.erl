%% BEAMs with the real program as members of one ring, with legacy members and without.
%% DROPIN_KILLS=50 is the long form of programs_killed_under_load.
-module(members_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(dropin_kit, [supervisor/1, members/1, members/2, await_up/1, start_mixed/1,
                     await_one_of_each/2, pids/2, lines/2, define/2]).
-import(ring_cluster, [in/2, program_pid/0]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(MIXED, 'Elixir.MixedSup').

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [members_share_children, programs_killed_under_load, legacy_members_are_replaced_under_load,
     an_intensity_that_is_exceeded_ends_it, a_node_that_stops_hands_its_children_over,
     a_node_that_stops_takes_the_time_it_is_given, the_command_leave_takes_a_beam_out,
     a_beam_on_which_the_application_has_not_started_says_so,
     the_program_dies_while_its_member_leaves, the_program_dies_in_the_middle_of_a_leave,
     peers_take_over_when_the_lease_ends, a_legacy_owner_gets_a_request_that_it_knows,
     a_start_at_a_legacy_owner_outlives_the_program].

members_share_children(_Config) ->
    [M1 | _] = Members = members(["share1", "share2", "share3"]),
    Nodes = [Node || #{node := Node} <- Members],
    start_mixed(Members),
    await_one_of_each(M1, Members),
    Owners = [in(M, fun() -> [supervisorring:find(?MIXED, Id) || Id <- ?MIXED:ids()] end)
              || M <- Members],
    ?assertMatch([_], lists:usort(Owners)),
    ?assertEqual(Nodes, lists:usort(hd(Owners))),
    ?assertMatch(#{active := 12}, in(M1, fun() -> supervisorring:count_children(?MIXED) end)),
    [in(Member, fun() ->
         {ok, Pid} = supervisorring:start_child(?MIXED, ?MIXED:counter(Id)),
         ?assertEqual(supervisorring:find(?MIXED, Id), node(Pid)),
         ?assertEqual({error, {already_started, Pid}},
                      supervisorring:start_child(?MIXED, ?MIXED:counter(Id))),
         ?assertEqual(node(Pid), supervisorring:exec(?MIXED, Id, fun erlang:node/0)),
         ?assertEqual(Pid, supervisorring:whereis_name({?MIXED, Id})),
         ?assertEqual(1, gen_server:call({via, supervisorring, {?MIXED, Id}}, increment)),
         ?assertEqual({error, running}, supervisorring:restart_child(?MIXED, Id)),
         ok = supervisorring:terminate_child(?MIXED, Id),
         {ok, _} = supervisorring:restart_child(?MIXED, Id),
         ok = supervisorring:terminate_child(?MIXED, Id),
         ok = supervisorring:delete_child(?MIXED, Id),
         ?assertEqual([], ?MIXED:get_all())
     end) || Member <- Members, Id <- [x1, x2, x3]],
    %% A client of theirs.
    Client = ring_cluster:start_client("share_client", Nodes),
    ring_cluster:legacy_modules(Client),
    in(Client, fun() ->
        [?assertEqual(Owner, supervisorring:exec(?MIXED, Id, fun erlang:node/0))
         || {Id, Owner} <- [{Id, supervisorring:find(?MIXED, Id)} || Id <- [m1, m2, m3, m4]]],
        {ok, Pid} = supervisorring:start_child(?MIXED, 'Elixir.MixedSup':counter(x4)),
        ?assertEqual(Pid, supervisorring:whereis_name({?MIXED, x4})),
        ?assertMatch(#{active := 13}, supervisorring:count_children(?MIXED)),
        ok = supervisorring:terminate_child(?MIXED, x4),
        ok = supervisorring:delete_child(?MIXED, x4)
    end),
    %% A BEAM that dies: the others have its children.
    [_, #{node := N2} = M2, M3] = Members,
    catch in(M3, fun() -> erlang:halt(0) end),
    eventually(M1, fun() -> ring_view:up(N2) end, Nodes -- [maps:get(node, M3)]),
    await_one_of_each(M1, [M1, M2]).

%% For a supervisor without a handler, a member asks the owner directly. An OTP supervisor crashes
%% on that request.
a_legacy_owner_gets_a_request_that_it_knows(_Config) ->
    #{node := Old} = Legacy = ring_cluster:start_legacy("owner1"),
    [New] = members(["owner2"], #{join => [Old]}),
    await_up([Legacy, New]),
    [in(Member, fun() ->
         define(plain, "init(_) -> {ok, {{one_for_one, 1, 5}, []}}. migrate(_, _, _) -> ok."),
         {ok, Top} = 'Elixir.Supervisorring':start_link(plain, [], [{name, plain}]),
         unlink(Top)
     end) || Member <- [Legacy, New]],

    in(New, fun() ->
        OfLegacy = fun() -> [Id || Id <- ?MIXED:ids(), supervisorring:find(plain, Id) =:= Old] end,
        eventually(fun() -> supervisorring_routing:has_gate(Old) end, false),
        eventually(fun() -> OfLegacy() =/= [] end),
        Supervisor = erpc:call(Old, erlang, whereis, [plain]),
        ?assert(is_pid(Supervisor)),

        %% The legacy library gives the same answer, since only a handler can list its children.
        [Id | _] = OfLegacy(),
        ?assertEqual({error, {cannot_match_handler, Id}},
                     supervisorring:start_child(plain, ?MIXED:counter(Id))),
        ?assertEqual(Supervisor, erpc:call(Old, erlang, whereis, [plain]))
    end).

%% The repeated request found its own child, got `already_started', and left it out of the list.
a_start_at_a_legacy_owner_outlives_the_program(_Config) ->
    #{node := Old} = Legacy = ring_cluster:start_legacy("again1"),
    Members = [Legacy, New] = [Legacy | members(["again2"], #{join => [Old]})],
    await_up(Members),
    start_mixed(Members),
    await_one_of_each(Legacy, Members),
    Ids = [list_to_atom("again" ++ integer_to_list(N)) || N <- lists:seq(1, 64)],
    [Id | _] = in(New, fun() -> [Id || Id <- Ids, supervisorring:find(?MIXED, Id) =:= Old] end),

    First = start_through_a_kill(New, Legacy, Id),
    Pid = in(Legacy, fun() -> whereis(Id) end),
    ?assertEqual({ok, Pid}, First),
    ?assertMatch([{Id, _, _, _, _, _}], in(New, fun() -> ?MIXED:get_all() end)),
    ?assertEqual({error, {already_started, Pid}}, start_through_a_kill(New, Legacy, Id)).

%% Kills the caller's program while the owner has the request.
start_through_a_kill(Caller, Owner, Id) ->
    Test = self(),
    in(Owner, fun() -> sys:suspend(?MIXED) end),
    Start = fun() -> supervisorring:start_child(?MIXED, ?MIXED:counter(Id)) end,
    spawn_link(fun() -> Test ! {started, in(Caller, Start)} end),
    eventually(Owner, fun() ->
        {messages, Messages} = process_info(whereis(?MIXED), messages),
        [start || {'$gen_call', _, {start_child, _}} <- Messages]
    end, [start]),
    kill_one(Caller, "KILL"),
    in(Owner, fun() -> sys:resume(?MIXED) end),
    receive {started, Answer} -> Answer end.

%% 50 and 5 with DROPIN_KILLS=50.
programs_killed_under_load(_Config) ->
    Kills = list_to_integer(os:getenv("DROPIN_KILLS", "6")),
    ct:timetrap({seconds, 60 + 3 * Kills}),
    Legacy = ring_cluster:start_legacy("load1"),
    Members = [Legacy | Dropins] =
        [Legacy | members(["load2", "load3"], #{join => [maps:get(node, Legacy)]})],
    await_up(Members),
    start_mixed(Members),
    await_one_of_each(Legacy, Members),
    [in(M, fun up_watch:start/0) || M <- Members],
    Before = pids(Legacy, Members),
    Loads = [{M, in(M, fun() -> load:start(?MIXED, ?MIXED:ids(), load_options(M, hd(Dropins))) end)}
             || M <- Dropins],
    Took = [kill_one(lists:nth(1 + N rem 2, Dropins), Signal)
            || {N, Signal} <- [{N, "KILL"} || N <- lists:seq(1, Kills)]
                                  ++ [{N, "STOP"} || N <- lists:seq(1, max(1, Kills div 10))]],
    timer:sleep(1000),
    Tallies = [in(M, fun() -> load:stop(Pids) end) || {M, Pids} <- Loads],
    ct:pal("ms from kill to ready: ~p~n~p", [Took, Tallies]),
    ?assertEqual([[], [], []], [in(M, fun up_watch:gone/0) || M <- Members]),
    ?assertEqual(Before, pids(Legacy, Members)),
    [?assertEqual(#{}, Failed) || #{failed := Failed} <- Tallies].

load_options(Member, Member) -> #{readers => 4, changing => fun 'Elixir.MixedSup':counter/1};
load_options(_Member, _First) -> #{readers => 4}.

kill_one(Beam, Signal) ->
    in(Beam, fun() ->
        #{generation := Before} = supervisorring_port:program(),
        Since = erlang:monotonic_time(millisecond),
        os:cmd("kill -" ++ Signal ++ " " ++ program_pid()),
        soon(fun() ->
                 #{generation := Generation, ready := Ready} = supervisorring_port:program(),
                 Ready andalso Generation > Before
             end),
        Took = erlang:monotonic_time(millisecond) - Since,
        %% Three lives of less than a second would delay the next one.
        timer:sleep(700),
        Took
    end).

soon(Fun) ->
    Fun() orelse begin timer:sleep(2), soon(Fun) end.

legacy_members_are_replaced_under_load(_Config) ->
    Names = ["roll1", "roll2", "roll3"],
    [L1, L2, L3] = Legacies =
        [ring_cluster:start_legacy(Name, [ring_cluster:node_name(hd(Names)) || Name =/= hd(Names)])
         || Name <- Names],
    await_up(Legacies),
    start_mixed(Legacies),
    await_one_of_each(L1, Legacies),
    Ids = in(L1, fun() -> ?MIXED:ids() end),
    Owners = in(L1, fun() -> [supervisorring:find(?MIXED, Id) || Id <- Ids] end),
    Replaced = lists:foldl(fun(Name, Members) -> replace(Name, Members, Owners) end,
                           maps:from_list(lists:zip(Names, [L1, L2, L3])), Names),
    Members = maps:values(Replaced),
    await_one_of_each(hd(Members), Members),
    ?assertEqual([Owners, Owners, Owners],
                 [in(M, fun() -> [supervisorring:find(?MIXED, Id) || Id <- Ids] end)
                  || M <- Members]).

%% One member stops and comes back as ours. Its children run elsewhere meanwhile and bring their
%% state home; nobody else's move.
replace(Name, Members, Owners) ->
    Old = maps:get(Name, Members),
    [Other | _] = Others = maps:values(maps:remove(Name, Members)),
    OldNode = maps:get(node, Old),
    Staying = [{Id, Pid} || {Id, Pid} <- pids(Other, maps:values(Members)), node(Pid) =/= OldNode],
    Load = in(Other, fun() -> load:start(?MIXED, ?MIXED:ids(), #{readers => 4}) end),
    timer:sleep(300),
    ring_cluster:stop_beam(Old),
    await_one_of_each(Other, Others),
    Moved = in(Other, fun() -> ?MIXED:ids() end) -- [Id || {Id, _} <- Staying],
    [in(Other, fun() -> gen_server:cast({Id, supervisorring:find(?MIXED, Id)}, {set, 7}) end)
     || Id <- Moved],
    New = ring_cluster:start_dropin(Name, #{}),
    ring_cluster:legacy_modules(New),
    %% In a release other applications start before the one with the supervisor. A legacy member
    %% would end a child that belongs where its supervisor does not run yet: the program joins when
    %% it does.
    timer:sleep(500),
    {ok, _} = in(New, fun() -> ?MIXED:start() end),
    await_up([New | Others]),
    await_one_of_each(New, [New | Others]),
    ?assertEqual(Owners,
                 in(New, fun() -> [supervisorring:find(?MIXED, Id) || Id <- ?MIXED:ids()] end)),
    ?assertEqual([7 || _ <- Moved],
                 in(New, fun() -> [gen_server:call(Id, get) || Id <- Moved] end)),
    ?assertEqual(Staying, [{Id, Pid} || {Id, Pid} <- pids(Other, [New | Others]),
                                        not lists:member(Id, Moved)]),
    timer:sleep(300),
    ct:pal("~s replaced: ~p", [Name, in(Other, fun() -> load:stop(Load) end)]),
    Members#{Name := New}.

%% More than ten restarts within five seconds, three times: then it ends on the other member too.
an_intensity_that_is_exceeded_ends_it(_Config) ->
    [One, Two] = Members = members(["give1", "give2"]),
    Specs = [beam_child:spec(Id) || Id <- [a, b, c, d, e, f]],
    Globals = [in(M, fun() -> {ok, G} = supervisor(Specs), unlink(G), G end) || M <- Members],
    Ids = [a, b, c, d, e, f],
    Mine = eventually_value(fun() ->
        in(One, fun() -> [Id || Id <- Ids, whereis(Id) =/= undefined] end)
    end),
    Reason = in(One, fun() ->
        Monitor = monitor(process, hd(Globals)),
        crash_until_down(hd(Mine), Monitor)
    end),
    ?assertEqual(shutdown, Reason),
    eventually(Two, fun() -> whereis('Elixir.BeamSup.GlobalSup') end, undefined).

eventually_value(Fun) ->
    eventually(fun() -> Fun() =/= [] end),
    timer:sleep(500),
    Fun().

crash_until_down(Id, Monitor) ->
    catch exit(whereis(Id), kill),
    receive {'DOWN', Monitor, process, _, Reason} -> Reason
    after 5 -> crash_until_down(Id, Monitor)
    end.

%% The children of a node that stops as a release does, tree by tree.
a_node_that_stops_hands_its_children_over(_Config) ->
    [One, #{node := N2} = Two] = Members = members(["stop1", "stop2"]),
    [ok = in(M, fun() -> user_app:launch(?MIXED) end) || M <- Members],
    await_one_of_each(One, Members),
    Held = in(One, fun() ->
        Held = [Id || Id <- ?MIXED:ids(), is_pid(whereis(Id))],
        [gen_server:cast(Id, {set, 7}) || Id <- Held],
        Held
    end),
    ?assertNotEqual([], Held),
    in(Two, fun up_watch:start/0),
    ok = in(One, fun() -> init:stop() end),
    eventually(Two, fun() -> [catch gen_server:call(Id, get) || Id <- Held] end,
               [7 || _ <- Held]),
    %% The children are over before it says that it leaves.
    eventually(Two, fun() -> ring_view:up(N2) end, [N2]).

%% A BEAM that stopped as a whole handed its children over for 10 s at most, whatever
%% leave_timeout_ms said. Here migrate/3 takes longer.
a_node_that_stops_takes_the_time_it_is_given(_Config) ->
    Ids = move_child:ids(6),
    [One, Two] = Members = members(["slow1", "slow2"],
                                   #{migrate_timeout_ms => 60000, leave_timeout_ms => 60000}),
    [ok = in(M, fun() ->
         move_child:load_start(),
         define(slow_sup, "init([]) -> move_child:init({children, move_child:ids(6)}). "
                          "migrate(Child, Old, New) -> move_child:migrate(Child, Old, New)."),
         user_app:launch(slow_sup)
     end) || M <- Members],
    eventually(One, fun() -> [supervisorring:call(slow_sup, Id, increment) || Id <- Ids],
                             [Id || Id <- Ids, is_pid(whereis(Id))] =:=
                                 [Id || Id <- Ids, supervisorring:find(slow_sup, Id) =:= node()]
                    end, true),
    Counts = fun() -> [Count || {_, #{count := Count}} <- move_child:tallies(slow_sup, Ids)] end,
    Before = in(Two, Counts),
    ok = in(One, fun() -> move_child:fault({hang, 13000}), init:stop() end),
    eventually(Two, fun() -> [Id || Id <- Ids, not is_pid(whereis(Id))] end, []),
    ?assertEqual(Before, in(Two, Counts)).

%% Every BEAM refused `ringnode leave`: the command sends a list of options.
the_command_leave_takes_a_beam_out(_Config) ->
    [#{node := N1} = One, #{node := N2} = Two] = Members = members(["leave1", "leave2"]),
    start_mixed(Members),
    await_one_of_each(One, Members),
    Held = in(One, fun() -> [Id || Id <- ?MIXED:ids(), is_pid(whereis(Id))] end),
    in(One, fun() -> [gen_server:cast(Id, {set, 7}) || Id <- Held] end),
    {0, Text} = ring_cluster:command(N1, ["leave", "--leave-timeout", "20s"]),
    ?assertEqual(<<"leave1@127.0.0.1 has left; the BEAM itself runs on\n">>, Text),
    eventually(Two, fun() -> ring_view:up(N2) end, [N2]),
    ?assertEqual([7 || _ <- Held], in(Two, fun() -> [gen_server:call(Id, get) || Id <- Held] end)),
    ?assertExit({{no_program, left}, _}, in(One, fun supervisorring:status/0)),
    ?assertEqual([], in(One, fun() -> supervisor:which_children(?MIXED) end)),
    %% It is a client of the others now.
    ?assertEqual([{N2, 7} || _ <- Held],
                 in(One, fun() -> [{supervisorring:find(?MIXED, Id),
                                    supervisorring:call(?MIXED, Id, get)} || Id <- Held] end)),
    in(One, fun() ->
        {ok, Pid} = supervisorring:start_child(?MIXED, ?MIXED:counter(x1)),
        ?assertEqual(N2, node(Pid)),
        ok = supervisorring:terminate_child(?MIXED, x1),
        ok = supervisorring:delete_child(?MIXED, x1)
    end),
    ?assertEqual([], in(One, fun() -> ring_view:up(N1) end)),
    ?assertEqual([N1, N2], in(One, fun() -> ring_view:all(N1) end)),
    [?assertError({supervisorring, {bad_option, Bad}, {expected, _}},
                  in(Two, fun() -> supervisorring:Function([Bad]) end))
     || {Function, Bad} <- [{leave, now}, {leave, {timeout, 1}}, {leave, {timeout_ms, "1"}},
                            {drain, {rat, 50}}, {drain, {rate, 0}}, {cordon, {node, "a"}},
                            {undrain, {rate, 1}}, {uncordon, now}]],
    ?assertError({supervisorring, {bad_option, {timeout, <<"5000">>}}, _},
                 in(Two, fun() -> supervisorring:call(?MIXED, x1, get, <<"5000">>) end)),
    {0, _} = ring_cluster:command(N2, ["leave", "--forget"]),
    File = filename:join(ring_cluster:data_dir("leave2"), "ring"),
    eventually(fun() -> not filelib:is_regular(File) end).

a_beam_on_which_the_application_has_not_started_says_so(_Config) ->
    #{node := Node} = ring_cluster:start_beam("early1"),
    {Status, Text} = ring_cluster:command(Node, ["status"]),
    ?assertNotEqual(0, Status),
    ?assertNotEqual(nomatch, string:find(Text, "has not started (yet)"), Text).

%% The children ran on, beside those of the new owner.
the_program_dies_while_its_member_leaves(_Config) ->
    [One, Two] = Members = members(["dies1", "dies2"]),
    start_mixed(Members),
    await_one_of_each(One, Members),
    ok = in(One, fun() ->
        Program = program_pid(),
        os:cmd("kill -STOP " ++ Program),
        spawn(fun() -> timer:sleep(200), os:cmd("kill -KILL " ++ Program) end),
        supervisorring:leave()
    end),
    ?assertEqual([], lines(One, "state dropped")),
    ?assertEqual([], pids(Two, [One])),
    await_one_of_each(Two, [Two]).

%% The other member's program is stopped meanwhile, so that no handoff can end before the kill.
the_program_dies_in_the_middle_of_a_leave(_Config) ->
    [One, #{node := N2} = Two] = Members = members(["middle1", "middle2"]),
    start_mixed(Members),
    await_one_of_each(One, Members),
    Other = in(Two, fun() -> program_pid() end),
    ok = in(One, fun() ->
        Caller = self(),
        Program = program_pid(),
        os:cmd("kill -STOP " ++ Other),
        spawn(fun() -> Caller ! {left, supervisorring:leave()} end),
        eventually(fun() -> maps:get(up, supervisorring_ring:view()) =:= [N2] end),
        os:cmd("kill -KILL " ++ Program ++ "; kill -CONT " ++ Other),
        receive {left, Result} -> Result end
    end),
    ?assertEqual([], lines(One, "state dropped")),
    ?assertEqual([], pids(Two, [One])),
    eventually(Two, fun() -> ring_view:up(N2) end, [N2]),
    await_one_of_each(Two, [Two]).

peers_take_over_when_the_lease_ends(_Config) ->
    [One, #{node := N2} = Two] = Members = members(["lease1", "lease2"], #{lease_ms => 1500}),
    start_mixed(Members),
    await_one_of_each(One, Members),
    Held = in(One, fun() ->
        application:set_env(supervisorring, program, "/no/such/program"),
        os:cmd("kill -KILL " ++ program_pid()),
        [Id || Id <- ?MIXED:ids(), is_pid(whereis(Id))]
    end),
    ?assertNotEqual([], Held),
    eventually(One, fun() -> [Id || Id <- Held, is_pid(whereis(Id))] end, []),
    eventually(Two, fun() -> ring_view:up(N2) end, [N2]),
    eventually(Two, fun() -> [Id || Id <- Held, not is_pid(whereis(Id))] end, []),
    ?assertMatch([_], lines(One, "the lease has ended")),
    %% The program is back: its children come home.
    Program = ring_cluster:executable(),
    in(One, fun() -> application:set_env(supervisorring, program, Program) end),
    eventually(One, fun() -> [Id || Id <- Held, not is_pid(whereis(Id))] end, []),
    await_one_of_each(One, Members).
