%% What a child has answered after a checkpoint is there when its node is killed, in a ring of BEAMs
%% and a C++ node.
%%
%% KILLS=100 is the long form.
-module(checkpoint_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(SUP, saved_sup).
-define(IDS, lists:seq(1, 24)).
-define(BEAMS, ["saved1", "saved2"]).
-define(CPP, "saved_cpp").

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [a_crashed_child_goes_on, parts_are_saved_by_themselves, a_deleted_child_begins_anew,
     each_start_has_a_greater_epoch,
     a_replaced_copy_saves_nothing, nothing_that_was_answered_is_lost].

%% One BEAM alone

init_per_testcase(Case, Config) when Case =:= nothing_that_was_answered_is_lost;
                                     Case =:= a_replaced_copy_saves_nothing ->
    Config;
init_per_testcase(_Case, Config) ->
    [One] = dropin_kit:members(["saved"]),
    run(One),
    {ok, Pid} = start_child(One, 1),
    3 = in(One, fun() -> lists:last([gen_server:call(Pid, increment) || _ <- [1, 2, 3]]) end),
    [{one, One}, {child, Pid} | Config].

a_crashed_child_goes_on(Config) ->
    One = crash_child(Config),
    ?assertEqual(4, call(One, 1, increment)).

%% The whole, as `increment' saves it, is a state beside them.
parts_are_saved_by_themselves(Config) ->
    One = proplists:get_value(one, Config),
    [?assertEqual(ok, call(One, 1, {save, Part, Value}))
     || {Part, Value} <- [{name, anna}, {basket, [eggs]}, {basket, [eggs, milk]}]],
    _ = crash_child(Config),
    Parts = fun() -> [call(One, 1, {restored, Part}) || Part <- [name, basket, colour]] end,
    ?assertEqual([anna, [eggs, milk], none], Parts()),
    ?assertEqual(3, call(One, 1, get)),
    ?assertEqual(ok, call(One, 1, {save, name, bert})),
    in(One, fun() ->
        ok = supervisorring:terminate_child(?SUP, 1),
        ok = supervisorring:delete_child(?SUP, 1)
    end),
    {ok, _} = start_child(One, 1),
    ?assertEqual([none, none, none], Parts()).

a_deleted_child_begins_anew(Config) ->
    One = proplists:get_value(one, Config),
    in(One, fun() ->
        ok = supervisorring:terminate_child(?SUP, 1),
        ok = supervisorring:delete_child(?SUP, 1)
    end),
    {ok, _} = start_child(One, 1),
    ?assertEqual(0, call(One, 1, get)).

each_start_has_a_greater_epoch(Config) ->
    Before = call(proplists:get_value(one, Config), 1, epoch),
    One = crash_child(Config),
    After = call(One, 1, epoch),
    ?assert(After > Before),
    ?assertEqual(After, call(One, 1, epoch)).

%% Its member was paused, and tries to save as soon as it runs again.
a_replaced_copy_saves_nothing(_Config) ->
    [First | _] = Members = dropin_kit:members(["saved1", "saved2", "saved3"],
                                               #{partitions => quorum}),
    [run(Member) || Member <- Members],
    {ok, Pid} = start_child(First, 1),
    {[Holder], [Other, _]} =
        lists:partition(fun(#{node := Node}) -> Node =:= node(Pid) end, Members),
    ?assertEqual(1, call(Other, 1, increment)),
    {OsPids, Late} = in(Holder, fun() ->
        {os:getpid() ++ " " ++ ring_cluster:program_pid(),
         move_kit:spawn_answering(fun() -> timer:sleep(1500), gen_server:call(Pid, {save, 7}) end)}
    end),
    ring_cluster:freeze(OsPids),
    try
        eventually(Other, fun() -> catch supervisorring:call(?SUP, 1, get, 500) end, 1),
        ?assertEqual(2, call(Other, 1, increment))
    after
        os:cmd("kill -CONT " ++ OsPids)
    end,
    ?assertNotEqual(ok, move_kit:answer(Holder, Late)),
    dropin_kit:await_up(Members),
    eventually(Other, fun() -> node(supervisorring:whereis_name({?SUP, 1})) end, node(Pid)),
    ?assertEqual(2, call(Other, 1, get)).

crash_child(Config) ->
    #{one := One, child := Pid} = maps:from_list(Config),
    in(One, fun() -> exit(Pid, kill) end),
    eventually(One, fun() -> lists:member(supervisorring:whereis_name({?SUP, 1}),
                                          [Pid, undefined]) end, false),
    One.

%% Three members, of which one after the other is killed, while 16 callers count

nothing_that_was_answered_is_lost(_Config) ->
    Kills = list_to_integer(os:getenv("KILLS", "4")),
    ct:timetrap({seconds, 60 + 30 * Kills}),
    Workers = cpp_workers:compile("test/system/ct/workers/saving_worker.cpp", []),
    [First | _] = Beams = dropin_kit:members(?BEAMS),
    [run(Beam) || Beam <- Beams],
    Cpp = start_cpp(Workers),
    [{ok, _} = start_child(First, Id) || Id <- ?IDS],
    Client = ring_cluster:start_client("saved_client", nodes_of_ring()),
    settled(Client),
    Callers = in(Client, fun() ->
        [spawn(fun() -> rand:seed(exsss, N), count(#{}, #{}) end) || N <- lists:seq(1, 16)]
    end),
    _ = lists:foldl(fun(Round, Members) ->
        timer:sleep(300),
        {Killed, Rest} = lists:split(1, Members),
        ct:log("round ~b: ~p is killed", [Round, Killed]),
        New = restart(hd(Killed), Workers),
        settled(Client),
        Rest ++ [New]
    end, [lists:last(Beams), Cpp, First], lists:seq(1, Kills)),
    Said = in(Client, fun() -> [stop(Caller) || Caller <- Callers] end),
    {Answered, Open} = lists:foldl(fun({A, O}, {As, Os}) -> {sum(A, As), sum(O, Os)} end,
                                   {#{}, #{}}, Said),
    Counts = in(Client, fun() ->
        [{Id, supervisorring:call(?SUP, Id, get, 20000)} || Id <- ?IDS]
    end),
    ct:pal("~b answered, open when a node was killed: ~p",
           [lists:sum(maps:values(Answered)), [{Why, N} || {{why, Why}, N} <- maps:to_list(Open)]]),
    %% An open one may have been counted.
    ?assertEqual([], [{Id, Count, maps:get(Id, Answered, 0), maps:get(Id, Open, 0)}
                      || {Id, Count} <- Counts,
                         Count < maps:get(Id, Answered, 0)
                             orelse Count > maps:get(Id, Answered, 0) + maps:get(Id, Open, 0)]).

count(Answered, Open) ->
    receive
        {stop, From} -> From ! {self(), {Answered, Open}}
    after 0 ->
        Id = rand:uniform(length(?IDS)),
        try supervisorring:call(?SUP, Id, increment, 20000) of
            _ -> count(one_more(Id, Answered), Open)
        catch
            exit:{Why, _} -> count(Answered, one_more(Id, one_more({why, Why}, Open)))
        end
    end.

stop(Caller) ->
    Caller ! {stop, self()},
    receive {Caller, Said} -> Said end.

one_more(Id, Counts) -> maps:update_with(Id, fun(N) -> N + 1 end, 1, Counts).

sum(A, B) -> maps:merge_with(fun(_, X, Y) -> X + Y end, A, B).

restart(#{peer := _, node := Node} = Beam, _Workers) ->
    catch in(Beam, fun() -> os:cmd("kill -KILL " ++ os:getpid()) end),
    [Name, _] = string:split(atom_to_list(Node), "@"),
    New = ring_cluster:start_dropin(Name, #{join => nodes_of_ring() -- [Node]}),
    eventually(New, fun ring_cluster:is_ready/0, true),
    run(New),
    New;
restart(Program, Workers) ->
    ring_cluster:kill(Program),
    start_cpp(Workers).

start_cpp(Workers) ->
    [First, _ | _] = Nodes = [atom_to_list(node_name(Name)) || Name <- ?BEAMS],
    ring_cluster:start_ringnode(?CPP, lists:append([["--join", Node] || Node <- Nodes])
                                      ++ ["--workers", Workers, "--supervisor",
                                          atom_to_list(?SUP) ++ "@" ++ First]).

nodes_of_ring() ->
    [node_name(Name) || Name <- ?BEAMS ++ [?CPP]].

%% Each child runs once, on its owner.
settled(Client) ->
    Nodes = nodes_of_ring(),
    eventually(Client, fun() ->
        #{up := Up} = supervisorring:status(),
        {lists:sort(Up), lists:sort([Id || {Id, Pid, _, _} <- supervisorring:which_children(?SUP),
                                           is_pid(Pid)])}
    end, {lists:sort(Nodes), ?IDS}).

run(Beam) ->
    in(Beam, fun() ->
        {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, ?SUP}, {max_restarts, 1000}]),
        unlink(Pid)
    end).

start_child(Beam, Id) ->
    in(Beam, fun() -> supervisorring:start_child(?SUP, saving_child:spec(Id)) end).

call(Beam, Id, Request) ->
    in(Beam, fun() -> supervisorring:call(?SUP, Id, Request) end).
