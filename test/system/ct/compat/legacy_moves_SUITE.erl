%% Moves to and from members that run the Elixir library, with a fault at some steps: move_SUITE has
%% those between our own.
-module(legacy_moves_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).
-import(move_kit, [source/1, target/2, counts/1, run_in_background/1, run/1, fault/2, crash/1,
                   state/1, number/1, begin_migrate/2, tell_of_migrations/1, migrations/1, go/2,
                   call_in_background/2, answer/2, moving_to/2, where/1, await_once/1,
                   await_counts/3]).

-define(SUP, move_sup).
-define(IDS, move_child:ids(8)).
-define(LEGACY_MANAGER, 'move_sup.ChildManager').
-define(FROM_LEGACY, [a_legacy_member_that_gives_it_away_dies_before_migrate,
                      a_legacy_member_that_gives_it_away_dies_during_migrate,
                      a_legacy_member_that_gives_it_away_dies_before_its_copy_ends]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_legacy_member_gets_it_without_state_when_migrate_raises,
     to_a_legacy_member_and_back, a_child_that_a_third_beam_still_runs_is_not_started_again,
     a_legacy_member_dies_during_migrate | ?FROM_LEGACY].

init_per_testcase(Case, Config) ->
    case lists:member(Case, ?FROM_LEGACY) of
        true -> from_legacy(Config);
        false -> from_ours(Config)
    end.

%% A legacy member runs them all; it gives none away before the target runs the supervisor, and
%% joins.
from_legacy(With) ->
    Legacy = ring_cluster:start_legacy("legacy"),
    run(Legacy),
    eventually(Legacy, fun() -> length(ring_view:running(?SUP, [node()])) end, length(?IDS)),
    in(Legacy, fun() -> [ok = gen_server:call(Id, {take, state(Id)}) || Id <- ?IDS] end),
    [{legacy, Legacy}, {target, target(Legacy, #{})} | With].

from_ours(With) ->
    [{source, source(#{migrate_timeout_ms => 4000})} | With].

%% The new owner would start one of its own: without its state, as with the original.
a_legacy_member_gets_it_without_state_when_migrate_raises(Config) ->
    Source = proplists:get_value(source, Config),
    fault(Source, raise),
    Legacy = join_legacy(Source),
    Moving = moving_to(Source, Legacy),
    await_once([Source, Legacy]),
    ?assertEqual([case lists:member(Id, Moving) of true -> 0; false -> number(Id) end
                  || Id <- ?IDS],
                 in(Source, fun() ->
                     [Count || {_, #{count := Count}} <- move_child:tallies(?SUP, ?IDS)]
                 end)).

%% What was called meanwhile is answered by the new copy; and home again it brings the count.
to_a_legacy_member_and_back(Config) ->
    {Source, Legacy, {Id, Migrating}} = begin_migrate(Config, fun join_legacy/1),
    fault(Source, none),
    Caller = call_in_background(Source, Id),
    go(Source, Migrating),
    ?assertEqual(number(Id) + 1, answer(Source, Caller)),
    await_once([Source, Legacy]),
    await_counts([Source, Legacy], [Id], 1).

%% The child's handoff to its owner keeps failing, and then that owner leaves. The next owner asked
%% the leaver and the C nodes, but not the BEAM that still ran the child.
a_child_that_a_third_beam_still_runs_is_not_started_again(Config) ->
    #{node := Holder} = Source = proplists:get_value(source, Config),
    #{node := LegacyNode} = Legacy = join_legacy(Source),
    await_once([Source, Legacy]),
    [Id | _] = moving_to(Source, Source),
    fault(Source, raise),
    #{node := NextNode} = Next = join_as_owner(Id, "next", [Holder, LegacyNode]),
    Leaver = join_as_owner(Id, "leaver", [Holder, LegacyNode, NextNode]),
    dropin_kit:await_up([Source, Next, Leaver]),
    %% For five seconds after a change of the ring, the first round asks every member.
    timer:sleep(5500),
    in(Leaver, fun() -> spawn(fun supervisorring:leave/0) end),
    Waits = iolist_to_binary(["asking who runs it: '", atom_to_list(Holder), "'"]),
    eventually(Next, fun() ->
        #{owner := Owner, here := Here, doing := Doing} = supervisorring:explain(?SUP, Id),
        Owner =:= node() andalso (Here =:= running orelse Doing =:= Waits)
    end, true),
    ?assertEqual([Holder], [Node || {Child, Node} <- where([Source, Next]), Child =:= Id]),
    fault(Source, none),
    eventually(fun() -> lists:member({Id, NextNode}, where([Next])) end),
    ?assertEqual({Id, number(Id)}, lists:keyfind(Id, 1, counts(Next))).

%% Starts a member with a name that makes it the child's owner.
join_as_owner(Id, Prefix, [First | _] = Nodes) ->
    Owns = fun(Name) ->
        Node = ring_cluster:node_name(Name),
        Ring = 'Elixir.ConsistentHash':ring_for_nodes([Node | Nodes]),
        'Elixir.ConsistentHash':node_for_key(Ring, {?SUP, Id}) =:= Node
    end,
    {value, Name} = lists:search(Owns, [Prefix ++ integer_to_list(N) || N <- lists:seq(1, 500)]),
    Member = ring_cluster:start_dropin(Name, #{join => [First]}),
    run_in_background(Member),
    eventually(Member, fun() -> supervisorring:find(?SUP, Id) =:= node() end, true),
    Member.

a_legacy_member_dies_during_migrate(Config) ->
    {Source, Legacy, {Id, Migrating}} = begin_migrate(Config, fun join_legacy/1),
    Caller = call_in_background(Source, Id),
    crash(Legacy),
    go(Source, Migrating),
    ?assertEqual(number(Id) + 1, answer(Source, Caller)),
    await_counts([Source], [Id], 1).

%% Nobody else knows the states that it did not hand over: those children start anew, each once.

a_legacy_member_that_gives_it_away_dies_before_migrate(Config) ->
    #{legacy := Legacy, target := Target} = maps:from_list(Config),
    Teller = tells(Target, tell_start),
    run_in_background(Target),
    _ = told(Target, Teller),
    eventually(fun() -> is_giving_away(Legacy) end),
    crash(Legacy),
    go(Target, {Teller, none}),
    await_all_on(Target),
    ?assertEqual([{Id, 0} || Id <- ?IDS], counts(Target)).

a_legacy_member_that_gives_it_away_dies_during_migrate(Config) ->
    #{legacy := Legacy, target := Target} = maps:from_list(Config),
    Teller = tells(Legacy, tell),
    run_in_background(Target),
    _ = told(Legacy, Teller),
    crash(Legacy),
    await_all_on(Target),
    ?assertEqual([{Id, 0} || Id <- ?IDS], counts(Target)).

a_legacy_member_that_gives_it_away_dies_before_its_copy_ends(Config) ->
    #{legacy := Legacy, target := Target} = maps:from_list(Config),
    Teller = tells(Legacy, tell_end),
    run_in_background(Target),
    Id = told(Legacy, Teller),
    crash(Legacy),
    await_all_on(Target),
    ?assertEqual({Id, number(Id)}, lists:keyfind(Id, 1, counts(Target))).

%% What the cases are made of

%% Sets that fault there: a process is told which child it is about.
tells(Member, Fault) ->
    Teller = in(Member, fun() -> spawn(fun() -> tell_of_migrations([]) end) end),
    fault(Member, {Fault, Teller}),
    Teller.

%% The first child.
told(Member, Teller) ->
    eventually(fun() -> in(Member, fun() -> migrations(Teller) end) =/= [] end),
    [{Id, _} | _] = in(Member, fun() -> migrations(Teller) end),
    Id.

%% Its child manager waits for a start.
is_giving_away(Legacy) ->
    in(Legacy, fun() ->
        {current_stacktrace, Stack} = process_info(whereis(?LEGACY_MANAGER), current_stacktrace),
        lists:any(fun(Module) -> lists:keymember(Module, 1, Stack) end, [rpc, erpc])
    end).

await_all_on(#{node := Node} = Member) ->
    eventually(fun() -> where([Member]) end, lists:sort([{Id, Node} || Id <- ?IDS])).

join_legacy(#{node := First} = Source) ->
    #{node := Node} = Legacy = ring_cluster:start_legacy("legacy", [First]),
    eventually(Source, fun() -> lists:member(Node, ring_view:up(node())) end, true),
    eventually(Legacy, fun() -> lists:member(First, ring_view:up(node())) end, true),
    run(Legacy),
    Legacy.
