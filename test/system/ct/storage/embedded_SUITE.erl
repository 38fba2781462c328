%% The embedded store under servers on demand, with the README's configuration: large copies, hung
%% members and damaged files.
-module(embedded_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/1, eventually/2, eventually/3]).
-import(embedded_kit, [await_ready/1, backup_file/1, call/3, restore/5, ring/2, start/3]).

-define(SUP, pool).
-define(README, #{join => connected, partitions => quorum, cluster_size => 3}).
-define(THREE, ["a", "b", "c"]).
%% Its external form can be found in a file.
-define(BALANCE, 16#42414C41).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [members_are_replaced_without_a_loss, a_leave_fails_while_nobody_has_the_data,
     {group, on_one_ring}, a_damaged_state_is_repaired, a_damaged_key_replaces_the_file,
     without_a_good_copy_only_that_id_fails, an_overwrite_reaches_busy_servers,
     a_lone_member_refuses_a_damaged_log, a_damaged_list_is_repaired,
     an_exact_restore_removes_a_damaged_state].

groups() ->
    [{on_one_ring, [reading_an_unknown_id_stores_nothing, a_hung_bystander_holds_up_no_save]}].

init_per_group(on_one_ring, Config) ->
    shared_ring:start(fun(Shared) -> [{members, ring(?THREE, ?README)} | Shared] end, Config).

end_per_group(on_one_ring, _Config) -> ok.

members_are_replaced_without_a_loss(Config) ->
    [First | _] = Old = ring(?THREE, ?README),
    restore(First, lists:seq(1, 30000), 7, [], Config),
    Replace = fun(Name, [Leaver | Rest] = Members) ->
        New = start(Name, Members, ?README),
        await_ready(New),
        ?assertMatch(#{states := 30000}, saved(New)),
        ok = in(Leaver, fun() -> supervisorring:leave([forget]) end),
        ring_cluster:stop_beam(Leaver),
        Rest ++ [New]
    end,
    [Last | _] = lists:foldl(Replace, Old, ["d", "e", "f"]),
    Count = fun() -> supervisorring:fold_stored(?SUP, fun(_, Sum) -> Sum + 1 end, 0) end,
    ?assertEqual(30000, in(Last, Count)),
    ?assertEqual([8], lists:usort([call(Last, Id, {add, 1}) || Id <- lists:seq(1, 30000, 999)])).

a_leave_fails_while_nobody_has_the_data(_Config) ->
    [Leaver, Other] = ring(["a", "b"], #{join => connected}),
    [Id | _] = owned_by(Leaver),
    0 = call(Leaver, Id, get),
    while_hung(Other, fun() ->
        ok = in(Leaver, fun() -> supervisorring:cast(?SUP, Id, {add, 1}) end),
        eventually(fun() -> maps:get(states, saved(Leaver)) end, 1),
        Leave = fun() -> supervisorring:leave([forget, {timeout_ms, 100}]) end,
        ?assertEqual({error, not_replicated}, in(Leaver, Leave))
    end),
    ring_cluster:stop_beam(Leaver),
    ?assert(filelib:is_file(states_file("a"))).

%% The saves and the activation succeed before the failure detector has dropped the bystander.
a_hung_bystander_holds_up_no_save(Config) ->
    [Holder, _, Bystander] = proplists:get_value(members, Config),
    [Active, Passive | _] = owned_by(Holder),
    eventually(Holder, fun() -> length(maps:get(voters, supervisorring:status())) end, 3),
    1 = call(Holder, Active, {add, 1}),
    View = fun() -> maps:get(view, supervisorring:status()) end,
    Before = in(Holder, View),
    while_hung(Bystander, fun() ->
        ?assertEqual([2, 3, 1], [call(Holder, Id, {add, 1}) || Id <- [Active, Active, Passive]]),
        ?assertEqual(Before, in(Holder, View))
    end).

reading_an_unknown_id_stores_nothing(Config) ->
    [First | _] = Members = proplists:get_value(members, Config),
    [0 = call(First, Id, get) || Id <- lists:seq(1, 20)],
    [?assertMatch(#{states := 0}, saved(Member)) || Member <- Members].

a_damaged_state_is_repaired(_Config) ->
    [Owner | Others] = ring(?THREE, ?README),
    [Id | _] = owned_by(Owner),
    ?BALANCE = call(Owner, Id, {add, ?BALANCE}),
    Again = restart_damaged(Owner, Others, <<?BALANCE:32>>, ?README),
    server_kit:await_owners(Again, ?SUP, ?THREE),
    ?assertEqual(?BALANCE, call(Again, Id, get)),
    eventually(fun() -> maps:with([damaged, repaired], saved(Again)) end,
               #{damaged => 0, repaired => 1}).

a_damaged_key_replaces_the_file(_Config) ->
    [First | Others] = ring(?THREE, ?README),
    5 = call(First, <<"an account">>, {add, 5}),
    Again = restart_damaged(First, Others, <<"an account">>, ?README),
    eventually(fun() -> filelib:is_file(states_file("a") ++ ".damaged") end),
    server_kit:await_owners(Again, ?SUP, ?THREE),
    ?assertMatch(#{states := 1, damage := <<>>}, saved(Again)),
    ?assertEqual(6, call(Again, <<"an account">>, {add, 1})).

without_a_good_copy_only_that_id_fails(Config) ->
    Env = (?README)#{cluster_size := 1},
    [#{node := Node} = Lone] = ring(["a"], Env),
    [?BALANCE, 2] = [call(Lone, Id, {add, N}) || {Id, N} <- [{1, ?BALANCE}, {2, 2}]],
    Again = restart_damaged(Lone, [], <<?BALANCE:32>>, Env),
    {'EXIT', {Why, _}} = in(Again, fun() -> catch supervisorring:call(?SUP, 1, get) end),
    ?assertMatch(<<"the saved state of child 1 of pool is damaged, and no member", _/binary>>, Why),
    ?assertEqual(2, call(Again, 2, get)),
    ?assertMatch({_, _}, binary:match(element(2, command(Node, ["status"])), <<"DAMAGED">>)),
    ?assertMatch({9, _}, command(Node, ["backup", backup_file(Config)])),
    {10, Exported} = command(Node, ["export", atom_to_list(?SUP)]),
    [?assertMatch({_, _}, binary:match(Exported, Part))
     || Part <- [<<"child 1 of pool is damaged">>, <<"{\"id\":2,">>]],
    restore(Again, [1], 7, ["--overwrite"], Config),
    eventually(Again, fun() -> catch supervisorring:call(?SUP, 1, get) end, 7),
    ?assertMatch(#{damaged := 0}, saved(Again)).

an_exact_restore_removes_a_damaged_state(Config) ->
    Env = (?README)#{cluster_size := 1},
    [Lone] = ring(["a"], Env),
    ?BALANCE = call(Lone, 1, {add, ?BALANCE}),
    Again = restart_damaged(Lone, [], <<?BALANCE:32>>, Env),
    restore(Again, [2], 7, ["--exact"], Config),
    ?assertEqual([0, 7], [call(Again, Id, get) || Id <- [1, 2]]),
    ?assertMatch(#{damaged := 0}, saved(Again)).

an_overwrite_reaches_busy_servers(Config) ->
    Ids = lists:seq(1, 12),
    [begin
         [First, Second, _] = ring(Names, (?README)#{partitions := Policy}),
         Callers = server_kit:spawn_callers(12, fun(Id) ->
             in(Second, fun() -> add_until(Id, ?BALANCE) end)
         end),
         eventually(fun() -> maps:get(states, saved(First)) end, 12),
         restore(First, Ids, ?BALANCE, ["--overwrite"], Config),
         server_kit:await(Callers),
         ?assertEqual([?BALANCE + 1], lists:usort([call(First, Id, get) || Id <- Ids]))
     end || {Names, Policy} <- [{?THREE, quorum}, {["d", "e", "f"], keep_all}]].

%% SQLite ignored such a log, and the member started without the records in it.
a_lone_member_refuses_a_damaged_log(_Config) ->
    [begin
         #{node := Node} = Program = ring_cluster:start_ringnode(Name),
         await_ready(#{node => Node}),
         ring_cluster:kill(Program),
         Log = filename:join(ring_cluster:data_dir(Name), Name ++ ".db-wal"),
         {ok, <<_:32, Rest/binary>>} = file:read_file(Log),
         ok = file:write_file(Log, [<<0:32>>, Rest]),
         {Status, Text} = ring_cluster:command(ring_cluster:run_args(Name)),
         ?assertNotEqual(0, Status),
         ?assertMatch({_, _}, binary:match(Text, <<"-wal has a damaged header">>))
     end || Name <- ["states", "children"]].

a_damaged_list_is_repaired(_Config) ->
    %% A founded pair does not survive the crash of its tie-breaker.
    Env = #{join => connected, partitions => keep_all},
    [First, Second] = ring(["a", "b"], Env),
    Spec = #{id => 1, start => {gen_event, start_link, []}},
    server_kit:supervise(Second, [{name, plain}]),
    ok = in(Second, fun() -> supervisorring:keep_child(plain, 1, Spec) end),
    stop_first(First),
    File = filename:join(ring_cluster:data_dir("a"), "children.db"),
    ok = file:write_file(File, <<>>),
    Again = start("a", [Second], Env),
    await_ready(Again),
    ?assert(filelib:is_file(File ++ ".damaged")),
    ring_cluster:stop_beam(Second),
    server_kit:supervise(Again, [{name, plain}]),
    eventually(Again, fun() -> is_pid(catch supervisorring:whereis(plain, 1)) end, true).

add_until(Id, Least) ->
    supervisorring:call(?SUP, Id, {add, 1}, 30000) > Least orelse add_until(Id, Least).

%% Members

while_hung(Member, Fun) ->
    Pids = in(Member, fun() -> os:getpid() ++ " " ++ ring_cluster:program_pid() end),
    "" = os:cmd("kill -STOP " ++ Pids),
    try Fun() after os:cmd("kill -CONT " ++ Pids) end.

%% Stops member "a", and waits until it has closed its files.
stop_first(Member) ->
    ok = in(Member, fun supervisorring:leave/0),
    eventually(fun() -> filelib:wildcard(states_file("a") ++ "-*") end, []),
    ring_cluster:stop_beam(Member).

%% Flips one bit wherever the files of member "a" have these bytes.
restart_damaged(Member, Others, <<Byte, Rest/binary>> = Bytes, Env) ->
    stop_first(Member),
    {ok, Intact} = file:read_file(states_file("a")),
    Damaged = binary:replace(Intact, Bytes, <<(Byte bxor 1), Rest/binary>>, [global]),
    ?assertNotEqual(Intact, Damaged),
    ok = file:write_file(states_file("a"), Damaged),
    start("a", Others, Env).

states_file(Name) -> filename:join(ring_cluster:data_dir(Name), "states.db").

%% States

saved(Member) -> in(Member, fun() -> maps:get(saved, supervisorring:status()) end).

owned_by(Member) ->
    IsOwn = fun(Id) -> supervisorring:find(?SUP, Id) =:= node() end,
    in(Member, fun() -> lists:filter(IsOwn, lists:seq(1, 64)) end).
