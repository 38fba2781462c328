%% What the suites of moves share: a member that runs all children, others that join, a fault on one
%% of them, and what comes of it. The children: move_child.
-module(move_kit).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).

-define(SUP, move_sup).
-define(IDS, move_child:ids(8)).

%% A member that runs them all, with counts that tell them apart.
source(Env) ->
    [Source] = dropin_kit:members(["source"], Env),
    run(Source),
    await_once([Source]),
    in(Source, fun() -> [ok = supervisorring:call(?SUP, Id, {take, state(Id)}) || Id <- ?IDS] end),
    Source.

%% A member that does not run the supervisor yet: it can call the children after run/1.
target(#{node := First}, Env) ->
    Target = ring_cluster:start_dropin("target", Env#{join => [First]}),
    eventually(Target, fun ring_cluster:is_ready/0, true),
    Target.

counts(Member) ->
    in(Member,
       fun() -> [{Id, Count} || {Id, #{count := Count}} <- move_child:tallies(?SUP, ?IDS)] end).

run_in_background(Member) ->
    in(Member, fun() -> spawn(fun() -> move_child:start(?SUP, ?IDS) end) end),
    ok.

run(Member) ->
    {ok, _} = in(Member, fun() -> move_child:start(?SUP, ?IDS) end).

fault(Member, Fault) ->
    in(Member, fun() -> move_child:fault(Fault) end).

crash(Member) ->
    catch in(Member, fun() -> os:cmd("kill -KILL " ++ os:getpid()) end).

state(Id) ->
    #{id => Id, count => number(Id), casts => #{}, disorder => []}.

number(Id) ->
    "k" ++ Number = atom_to_list(Id),
    100 * list_to_integer(Number).

%% The other member joins while there is that fault on one of them.
begin_move(Config, Where, Fault) ->
    #{source := Source, target := Target} = maps:from_list(Config),
    fault(case Where of source -> Source; target -> Target end, Fault),
    run(Target),
    dropin_kit:await_up([Source, Target]),
    {Source, Target, moving_to(Source, Target)}.

%% The same up to migrate/3 of one child, which waits to be told to go on; others are held up as
%% well.
begin_migrate(Config) ->
    begin_migrate(Config, fun(_Source) ->
        Target = proplists:get_value(target, Config),
        %% It returns when the children have come, or after a while.
        run_in_background(Target),
        Target
    end).

begin_migrate(Config, Join) ->
    Source = proplists:get_value(source, Config),
    Teller = in(Source, fun() -> spawn(fun() -> tell_of_migrations([]) end) end),
    fault(Source, {tell, Teller}),
    Target = Join(Source),
    eventually(fun() -> in(Source, fun() -> length(migrations(Teller)) end) > 0 end),
    [{Id, Pid} | _] = in(Source, fun() -> migrations(Teller) end),
    {Source, Target, {Id, {Teller, Pid}}}.

tell_of_migrations(Seen) ->
    receive
        {migrating, Pid, Old, _New} ->
            {registered_name, Id} = process_info(Old, registered_name),
            tell_of_migrations([{Id, Pid} | Seen]);
        {What, Id} when What =:= starting; What =:= ending ->
            tell_of_migrations([{Id, none} | Seen]);
        {seen, From} -> From ! {seen, lists:reverse(Seen)}, tell_of_migrations(Seen)
    end.

migrations(Teller) ->
    Teller ! {seen, self()},
    receive {seen, Seen} -> Seen end.

%% All of them, those to come as well.
go(Source, {Teller, _Pid}) ->
    in(Source, fun() -> exit(Teller, kill) end).

call_in_background(Member, Id) ->
    call_in_background(Member, Id, increment).

call_in_background(Member, Id, Request) ->
    in(Member,
       fun() -> spawn_answering(fun() -> supervisorring:call(?SUP, Id, Request, 30000) end) end).

spawn_answering(Fun) ->
    spawn(fun() ->
        Answer = (catch Fun()),
        receive {answer, From} -> From ! {answer, Answer} end
    end).

answer(Member, Caller) ->
    in(Member, fun() ->
        Caller ! {answer, self()},
        receive {answer, Answer} -> Answer after 40000 -> error(no_answer) end
    end).

%% find/2 names the holder of a child whose handoff fails.
owners(Member) ->
    Owner = fun(Id) -> map_get(owner, supervisorring:explain(?SUP, Id)) end,
    in(Member, fun() -> lists:sort([{Id, Owner(Id)} || Id <- ?IDS]) end).

moving_to(Asked, #{node := Target}) ->
    Moving = [Id || {Id, Owner} <- owners(Asked), Owner =:= Target],
    ?assertNotEqual([], Moving),
    Moving.

%% Before the target runs the supervisor.
would_move(Source, #{node := Target}) ->
    in(Source, fun() ->
        Ring = 'Elixir.ConsistentHash':ring_for_nodes([node(), Target]),
        [Id || Id <- ?IDS, 'Elixir.ConsistentHash':node_for_key(Ring, {?SUP, Id}) =:= Target]
    end).

running(Sup, Members) ->
    [{Id, node(Pid)} || M <- Members,
                        {Id, Pid} <- in(M, fun() -> ring_view:running(Sup, [node()]) end)].

where(Members) ->
    lists:sort(running(?SUP, Members)).

moving(Member) ->
    in(Member,
       fun() -> #{supervisors := [#{moving := Moving}]} = supervisorring:status(), Moving end).

%% Each child runs once, where it belongs when it can be moved.
await_once([Asked | _] = Members) ->
    eventually(fun() ->
        {Where, Owners} = {where(Members), owners(Asked)},
        {Where -- Owners, Owners -- Where}
    end, {[], []}).

await_moved(Source, Target) ->
    await_once([Source, Target]),
    await_states([Source, Target]).

await_states(Members) ->
    await_counts(Members, [], 0).

%% Each child runs once, and its state is what it was set to, and More for these.
await_counts([Asked | _] = Members, Ids, More) ->
    eventually(fun() -> [Id || {Id, _} <- where(Members)] end, lists:sort(?IDS)),
    ?assertEqual([{Id, number(Id) + case lists:member(Id, Ids) of true -> More; false -> 0 end}
                  || Id <- ?IDS],
                 counts(Asked)).

%% Status and explain name the reason, and when it is tried again.
await_pending(Source, Moving, Reason) ->
    eventually(Source, fun() ->
        #{supervisors := [#{pending := Pending}]} = supervisorring:status(),
        lists:any(fun({Id, What}) ->
            lists:member(Id, Moving) andalso binary:match(What, Reason) =/= nomatch
        end,
                  Pending)
    end, true).

%% The pauses grow.
await_retry(Source, Id) ->
    eventually(Source, fun() ->
        case supervisorring:explain(?SUP, Id) of
            #{next_try_ms := Ms} when is_integer(Ms) -> Ms > 500;
            _ -> false
        end
    end, true).
