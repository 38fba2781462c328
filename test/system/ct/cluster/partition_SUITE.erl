%% Members on hosts that are cut from each other and healed: C nodes, and BEAMs with the program
%% beside them.
%%
%% Each side runs all children while it is alone; after the heal each runs once, on its owner.
%% Where there is neither root nor iproute2 no host can be cut off, and the suite is skipped, with
%% that reason.
-module(partition_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2]).
-import(hosts_kit, [copies/2, ids/1, owners/1, program/6, programs/3, settled/1]).

-define(SUP, 'Elixir.MySup').

suite() -> [{timetrap, {seconds, 180}}].

all() ->
    [one_from_one, one_from_two, two_that_both_hear_the_third, beams_one_from_two,
     beams_that_otp_cuts_apart,
     a_c_node_among_legacy_members, one_that_was_stopped_for_ten_seconds,
     beams_bring_two_copies_together, a_child_that_both_sides_added,
     a_child_that_ran_twice_goes_on_saving, a_dropped_state_does_not_come_back,
     a_minority_under_quorum, a_minority_of_beams_under_quorum].

init_per_suite(Config) -> hosts_kit:init_per_suite(Config).

end_per_suite(Config) -> hosts_kit:end_per_suite(Config).

end_per_testcase(_Case, Config) ->
    Net = proplists:get_value(net, Config),
    [catch netns:heal(Net, I, J) || {I, J} <- [{1, 2}, {1, 3}, {2, 3}]],
    ok.

%% C nodes

one_from_one(Config) ->
    Members = programs(Config, [1, 2]),
    divided(Config, Members, [{1, 2}], [[1], [2]]).

one_from_two(Config) ->
    Members = programs(Config, [1, 2, 3]),
    divided(Config, Members, [{1, 2}, {1, 3}], [[1], [2, 3]]).

%% 1 and 2 do not hear each other, 3 hears both: whatever they make of it, no child is without a
%% copy for good, and it heals.
two_that_both_hear_the_third(Config) ->
    Net = proplists:get_value(net, Config),
    Members = programs(Config, [1, 2, 3]),
    settled(Members),
    netns:cut(Net, 1, 2),
    timer:sleep(10000),
    eventually(fun() -> homeless(Members) end, []),
    netns:heal(Net, 1, 2),
    settled(Members).

%% Cuts, lets each side find out, and heals. Every child is counted on while the sides are apart; a
%% copy of it keeps its count.
divided(Config, Members, Cuts, Sides) ->
    Net = proplists:get_value(net, Config),
    settled(Members),
    Owners = owners(Members),
    [set(Members, Id, 100) || Id <- ids(Members)],
    [netns:cut(Net, I, J) || {I, J} <- Cuts],
    Parts = [[Member || #{host := I} = Member <- Members, lists:member(I, Side)] || Side <- Sides],
    timed("cut, until each side runs all children", fun() -> [settled(Part) || Part <- Parts] end),
    [set(Part, Id, 200) || Part <- Parts, Id <- ids(Part)],
    [netns:heal(Net, I, J) || {I, J} <- Cuts],
    timed("healed, until each child runs once", fun() -> settled(Members) end),
    ?assertEqual(Owners, owners(Members)),
    ?assertEqual([{Id, 200} || Id <- ids(Members)], [{Id, get(Members, Id)} || Id <- ids(Members)]).

%% What the two copies of a child were given apart is brought together by conflict/3, which hears
%% of both.
beams_bring_two_copies_together(Config) ->
    Net = proplists:get_value(net, Config),
    Members = beams(Config, [1, 2], ["-kernel", "prevent_overlapping_partitions", "false"],
                    #{sup_module => conflict_sup}),
    settled(Members),
    netns:cut(Net, 1, 2),
    [settled([Member]) || Member <- Members],
    [set([Member], Id, Count) || {Member, Count} <- lists:zip(Members, [100, 1000]),
                                 Id <- ids(Members)],
    netns:heal(Net, 1, 2),
    settled(Members),
    ?assertEqual([{Id, 1100} || Id <- ids(Members)],
                 [{Id, get(Members, Id)} || Id <- ids(Members)]).

%% Both are answered. One copy stays, hears of the other once, and is on the list.
a_child_that_both_sides_added(Config) ->
    Net = proplists:get_value(net, Config),
    Members = beams(Config, [1, 2], ["-kernel", "prevent_overlapping_partitions", "false"]),
    On = fun(#{ask := Ask}, Fun) -> in(Ask, Fun) end,
    Ids = lists:seq(1, 20),
    [On(Member, fun() ->
         {ok, Sup} = supervisorring_plain:start_link([{name, both_add}]), unlink(Sup)
     end) || Member <- Members],
    settled(Members),
    netns:cut(Net, 1, 2),
    [settled([Member]) || Member <- Members],
    [On(Member, fun() ->
         [{ok, _} = supervisorring:start_child(both_add, #{id => Id, start => {?MODULE, start_link,
                                                                               [Count]}})
          || Id <- Ids]
     end) || {Member, Count} <- lists:zip(Members, [1, 10])],
    netns:heal(Net, 1, 2),
    settled(Members),
    eventually(fun() ->
        On(hd(Members), fun() ->
            lists:sort([Id || {Id, _, _, _} <- supervisorring:which_children(both_add)])
        end)
    end, Ids),
    [On(Member, fun() ->
         ?assertEqual([{Id, 11, true} || Id <- Ids],
                      [{Id, supervisorring:call(both_add, Id, get),
                        maps:get(named, supervisorring:explain(both_add, Id))} || Id <- Ids])
     end) || Member <- Members].

%% The other side had claimed a newer epoch, and the copy that stayed could not save any more.
a_child_that_ran_twice_goes_on_saving(Config) ->
    Net = proplists:get_value(net, Config),
    Members = beams(Config, [1, 2], ["-kernel", "prevent_overlapping_partitions", "false"],
                    #{partitions => keep_all}),
    On = fun(#{ask := Ask}, Fun) -> in(Ask, Fun) end,
    [On(Member, fun() ->
         {ok, Sup} = supervisorring_plain:start_link([{name, twice}]), unlink(Sup)
     end) || Member <- Members],
    settled(Members),
    Ids = lists:seq(1, 20),
    [{ok, _} = On(hd(Members), fun() ->
         supervisorring:start_child(twice, saving_child:spec(Id))
     end) || Id <- Ids],
    Save = fun(Member) ->
        eventually(fun() -> On(Member, fun() ->
            lists:usort([supervisorring:call(twice, Id, {save, 7}) || Id <- Ids])
        end) end, [ok])
    end,
    Save(hd(Members)),
    netns:cut(Net, 1, 2),
    [settled([Member]) || Member <- Members],
    [Save(Member) || Member <- Members],
    netns:heal(Net, 1, 2),
    settled(Members),
    [Save(Member) || Member <- Members].

%% After a merge without `conflict', the next failover restores the state that survived it.
a_dropped_state_does_not_come_back(Config) ->
    Net = proplists:get_value(net, Config),
    Members = beams(Config, [1, 2], ["-kernel", "prevent_overlapping_partitions", "false"],
                    #{partitions => keep_all}),
    Ids = lists:seq(1, 20),
    Call = fun(#{ask := Ask}, Request) ->
        in(Ask, fun() -> [supervisorring:call(dropping, Id, Request, 15000) || Id <- Ids] end)
    end,
    [in(Ask, fun() ->
         {ok, Sup} = supervisorring_plain:start_link([{name, dropping}]), unlink(Sup)
     end) || #{ask := Ask} <- Members],
    settled(Members),
    in(maps:get(ask, hd(Members)), fun() ->
        [{ok, _} = supervisorring:start_child(dropping, saving_child:spec(Id)) || Id <- Ids]
    end),
    Split = fun() -> netns:cut(Net, 1, 2), [settled([Member]) || Member <- Members] end,
    Split(),
    [Call(Member, increment) || Member <- [hd(Members) | Members]],
    netns:heal(Net, 1, 2),
    settled(Members),
    eventually(fun() -> lists:usort([Call(Member, epoch) || Member <- Members]) =:=
                            [Call(hd(Members), epoch)] end, true),
    Survived = Call(hd(Members), get),
    ?assertEqual([1, 2], lists:usort(Survived)),
    Split(),
    ?assertEqual([Survived, Survived], [Call(Member, get) || Member <- Members]).

%% The child of a_child_that_both_sides_added.
start_link(Count) -> gen_server:start_link(?MODULE, Count, []).
init(Count) -> {ok, Count}.
handle_call(get, _From, Count) -> {reply, Count, Count}.
handle_cast({add, More}, Count) -> {noreply, Count + More}.
conflict(Other, Kept) -> gen_server:cast(Kept, {add, gen_server:call(Other, get)}).

a_minority_under_quorum(Config) ->
    minority_stops(Config, programs(Config, [1, 2, 3],
                                    ["--partitions", "quorum", "--bootstrap", "auto"])).

a_minority_of_beams_under_quorum(Config) ->
    minority_stops(Config, beams(Config, [1, 2, 3],
                                 ["-kernel", "prevent_overlapping_partitions", "false"],
                                 #{partitions => quorum, bootstrap => auto})).

%% The first is cut from the others: they run everything, it runs nothing and says why.
minority_stops(Config, [#{ask := Ask, node := Node, sup := Sup} = First | Others] = Members) ->
    Net = proplists:get_value(net, Config),
    settled(Members),
    [netns:cut(Net, 1, J) || J <- [2, 3]],
    timed("cut, until the others run all children", fun() -> settled(Others) end),
    eventually(fun() -> [Id || Id <- ids(Members), copies([First], Id) =/= []] end, []),
    Spec = {new, {gen_server, start_link, [counter, [], []]}, permanent, 1000, worker, []},
    ?assertMatch({error, {minority, [Node], [_, _, _]}},
                 in(Ask, fun() -> supervisor:start_child({Sup, Node}, Spec) end)),
    ?assertMatch({error, {minority, [Node], [_, _, _]}}, exec(First, hd(ids(Members)))),
    [#{node := Other} | _] = Others,
    ?assertMatch({error, {minority, [Node], [_, _, _]}}, in(Ask, fun() ->
        erpc:call(Node, 'Elixir.NanoRing', del_node, [atom_to_binary(Other)])
    end)),
    [netns:heal(Net, 1, J) || J <- [2, 3]],
    timed("healed, until each child runs once", fun() -> settled(Members) end),
    ?assertMatch([_, _, _], in(Ask, fun() -> maps:get(members, erpc:call(Node, supervisorring,
                                                                         status, [])) end)).

exec(#{ask := Ask, node := Node, sup := Sup}, Id) ->
    in(Ask, fun() -> erpc:call(Node, supervisorring, exec, [Sup, Id, fun erlang:node/0]) end).

timed(What, Fun) ->
    {Took, _} = timer:tc(Fun),
    ct:pal("~ts: ~.1f s", [What, Took / 1.0e6]).

%% SIGSTOP: the others run its children meanwhile; when it goes on it takes nobody for gone, and
%% its children come home.
one_that_was_stopped_for_ten_seconds(Config) ->
    [_, _, #{program := Third}] = Members = programs(Config, [1, 2, 3]),
    settled(Members),
    ring_cluster:signal(Third, "STOP"),
    Stopped = erlang:monotonic_time(millisecond),
    Others = lists:droplast(Members),
    timed("stopped, until the others run all children", fun() -> settled(Others) end),
    [set(Others, Id, 300) || Id <- ids(Others)],
    timer:sleep(max(0, Stopped + 10000 - erlang:monotonic_time(millisecond))),
    Before = byte_size(ring_cluster:log(Third)),
    ring_cluster:signal(Third, "CONT"),
    timed("goes on, until each child runs once", fun() -> settled(Members) end),
    <<_:Before/binary, Since/binary>> = ring_cluster:log(Third),
    ?assertEqual([], [Line || Line <- string:lexemes(Since, "\n"),
                              string:find(Line, " down, ") =/= nomatch]),
    ?assertEqual([{Id, 300} || Id <- ids(Members)], [{Id, get(Members, Id)} || Id <- ids(Members)]).

%% BEAMs with the program beside them

%% As OTP's documentation tells those who want a mesh of their own.
beams_one_from_two(Config) ->
    Members = beams(Config, [1, 2, 3], ["-kernel", "prevent_overlapping_partitions", "false"]),
    divided(Config, Members, [{1, 2}, {1, 3}], [[1], [2, 3]]).

%% By default OTP's global cuts more than the network does; the heal is what is shown.
beams_that_otp_cuts_apart(Config) ->
    Net = proplists:get_value(net, Config),
    Members = beams(Config, [1, 2, 3], ["-kernel", "net_ticktime", "4"]),
    settled(Members),
    netns:cut(Net, 1, 2),
    eventually(fun() -> homeless(Members) end, []),
    timer:sleep(7000),
    netns:heal(Net, 1, 2),
    settled(Members).

%% Legacy members do not look for each other; the C node finds both again. A child manager of
%% theirs waits without limit for a member that is silent: until OTP closes that connection, here
%% after some seconds instead of a minute.
a_c_node_among_legacy_members(Config) ->
    Net = proplists:get_value(net, Config),
    [#{node := L1} | _] = Legacy = legacy(Net, [1, 2]),
    Asked = ring_cluster:start_beam({"ask", netns:site(Net, 3)}, ["-hidden"]),
    Program = program(Net, 3, "'Elixir.MixedSup'='Elixir.MixedSup'@" ++ atom_to_list(L1),
                      [L1], Asked),
    #{sup := Sup, ids := Ids} = hd(Legacy),
    Members = Legacy ++ [Program#{sup := Sup, ids := Ids}],
    settled(Members),
    [netns:cut(Net, 1, J) || J <- [2, 3]],
    timed("cut, until each side runs all children",
          fun() -> settled([hd(Legacy)]), settled(tl(Members)) end),
    [netns:heal(Net, 1, J) || J <- [2, 3]],
    timed("healed, until each child runs once", fun() -> settled(Members) end).

legacy(Net, Hosts) ->
    Seed = netns:node_name(Net, "legacy1", hd(Hosts)),
    [begin
         Name = "legacy" ++ integer_to_list(I),
         Others = [Seed || I =/= hd(Hosts)],
         #{node := Node} =
             Beam = ring_cluster:start_legacy({Name, netns:site(Net, I)}, Others,
                                              ["-kernel", "prevent_overlapping_partitions", "false",
                                               "net_ticktime", "8"]),
         {Sup, Ids} = in(Beam, fun() ->
             {ok, _} = 'Elixir.MixedSup':start(),
             {'Elixir.MixedSup', 'Elixir.MixedSup':ids()}
         end),
         #{host => I, node => Node, ask => Beam, sup => Sup, ids => Ids}
     end || I <- Hosts].

%% Members. Each has a BEAM on its host by which it is asked: a C node one that is no member, a
%% drop-in member its own.

programs(Config, Hosts) ->
    programs(Config, Hosts, []).

program(Net, I, Supervisor, Join, Asked) ->
    program(Net, I, Supervisor, Join, Asked, []).

beams(Config, Hosts, Args) ->
    beams(Config, Hosts, Args, #{}).

beams(Config, Hosts, Args, More) ->
    Net = proplists:get_value(net, Config),
    [begin
         Name = "beam" ++ integer_to_list(I),
         Join = [netns:node_name(Net, "beam" ++ integer_to_list(hd(Hosts)), hd(Hosts))
                 || I =/= hd(Hosts)],
         Module = maps:get(sup_module, More, my_sup),
         Env = (maps:remove(sup_module,
                            More))#{join => Join,
                                    workers => [filename:join([ring_cluster:root(), "priv",
                                                               "libcounter.so"])]},
         #{node := Node} = Beam = ring_cluster:start_dropin({Name, netns:site(Net, I)}, Env, Args),
         in(Beam, fun() ->
             spawn(fun() ->
                 {ok, _} = supervisorring:start_link({local, ?SUP}, Module, []),
                 receive after infinity -> ok end
             end)
         end),
         #{host => I, node => Node, ask => Beam, sup => ?SUP, ids => my_sup:ids()}
     end || I <- Hosts].

homeless(Members) ->
    [Id || Id <- ids(Members), copies(Members, Id) =:= []].

%% On the one among them that runs it.
get(Members, Id) ->
    #{ask := Ask, node := Node} = runner(Members, Id),
    in(Ask, fun() -> gen_server:call({Id, Node}, get) end).

set(Members, Id, Count) ->
    #{ask := Ask, node := Node} = runner(Members, Id),
    Count = in(Ask, fun() -> gen_server:cast({Id, Node},
                                             {set, Count}), gen_server:call({Id, Node}, get) end).

runner(Members, Id) ->
    [Node | _] = copies(Members, Id),
    hd([Member || #{node := Of} = Member <- Members, Of =:= Node]).
