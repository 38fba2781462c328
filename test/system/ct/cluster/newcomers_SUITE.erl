%% What a newcomer must not do to a ring, where the chaos class `newcomers' does not reach: other
%% supervisors than the README's, and what is reported.
-module(newcomers_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, ported).
-define(QUORUM, #{partitions => quorum, cluster_size => 1}).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_c_node_takes_only_the_children_with_a_class, a_crashing_child_goes_back_to_a_beam,
     a_refused_call_fails_the_handoff, a_refused_cast_fails_the_handoff,
     a_move_between_c_nodes_reports_the_state_that_it_drops,
     a_slow_start_answers_no_caller_by_name, a_slow_start_answers_no_erpc_by_name,
     migrate_may_call_the_new_instance_by_name,
     migrate_may_call_a_c_child_by_name, the_longer_history_survives_with_a_childs_migrate,
     a_c_node_learns_the_policy, a_ring_changes_its_policy_by_restarts,
     a_merge_resets_no_busy_server, a_merge_keeps_rows_that_differ].

%% Porting

a_c_node_takes_only_the_children_with_a_class(_Config) ->
    {Ported, Static, Dynamic} = {ids(partial), ids(unported), ids(added)},
    A = beam("a", [], {call, specs(Ported, partial) ++ specs(Static, unported)}, #{}),
    set(A, Ported ++ Static),
    #{node := Cpp} = CNode = c_node("x", A),
    await_nodes(A, Ported, ["a", "x"]),

    [{ok, _} = in(A, fun() -> supervisorring:start_child(?SUP, Spec) end)
     || Spec <- specs(Dynamic, unported)],
    set(A, Dynamic),
    ?assert(lists:member(Cpp, owners(A, Static)) andalso lists:member(Cpp, owners(A, Dynamic))),
    All = Ported ++ Static ++ Dynamic,
    await_values(A, All),
    await_nodes(A, Static ++ Dynamic, ["a"]),
    eventually(fun() -> problems(A) end, []),

    %% The holder passes them on, although their owner stays the same.
    B = beam("b", [A], {call, specs(Ported, partial) ++ specs(Static, unported)}, #{}),
    await_nodes(B, Ported, ["a", "b", "x"]),
    voters_kit:stop(A),
    await_nodes(B, Static ++ Dynamic, ["b"]),
    await_values(B, All),

    stop(CNode),
    await_values(B, All).

a_crashing_child_goes_back_to_a_beam(_Config) ->
    Ids = ids(partial),
    A = beam("a", [], {call, specs(Ids, partial)}, #{}),
    #{node := Cpp} = CNode = c_node("x", A),
    await_nodes(A, Ids, ["a", "x"]),
    set(A, Ids),

    [Victim | _] = [Id || Id <- Ids, owners(A, [Id]) =:= [Cpp]],
    eventually(A, fun() -> supervisorring:call(?SUP, Victim, increment) end, 1),
    await_nodes(A, [Victim], ["a"]),
    await_nodes(A, Ids -- [Victim], ["a", "x"]),
    await_values(A, Ids -- [Victim]),
    eventually(fun() -> problems(A) end, [children_sent_back]),

    stop(CNode),
    c_node("x", A),
    await_nodes(A, [Victim], ["x"]),
    eventually(fun() -> problems(A) end, []).

%% Transfers

a_refused_call_fails_the_handoff(_Config) -> refuse(call).
a_refused_cast_fails_the_handoff(_Config) -> refuse(cast).

refuse(How) ->
    Ids = ids(picky),
    A = beam("a", [], {How, specs(Ids, picky)}, #{}),
    set(A, Ids),
    c_node("x", A),

    eventually(fun() -> voters_kit:has(dropin_kit:lines(A), "move to .x@.*bad_request") end, true),
    eventually(fun() -> problems(A) end, [children_failing]),
    await_nodes(A, Ids, ["a"]),
    await_values(A, Ids).

a_move_between_c_nodes_reports_the_state_that_it_drops(_Config) ->
    Ids = ids(partial),
    A = beam("a", [], {call, specs(Ids, partial)}, #{}),
    First = c_node("x", A),
    await_nodes(A, Ids, ["a", "x"]),

    c_node("y", A),
    Pattern = "state dropped: .*migrate does not run between C nodes",
    eventually(fun() -> voters_kit:has(ring_cluster:log(First), Pattern) end, true).

a_slow_start_answers_no_caller_by_name(_Config) ->
    Ids = ids(slow),
    Definition = {call, specs(Ids, slow)},
    A = beam("a", [], Definition, #{}),
    set(A, Ids),

    Get = fun(Id) -> fun() -> gen_server:call({Id, node_name("b")}, get) end end,
    Callers = in(A, fun() -> [spawn(fun() -> repeat(Get(Id), []) end) || Id <- Ids] end),
    beam("b", [A], Definition, #{}),
    await_nodes(A, Ids, ["a", "b"]),
    await_values(A, Ids),
    ?assertEqual([1000], lists:usort(replies(A, Callers))).

%% A C node runs migrate/3 by erpc too, so these callers were taken for that.
a_slow_start_answers_no_erpc_by_name(_Config) ->
    Ids = ids(slow),
    Definition = {call, specs(Ids, slow) ++ specs(ids(partial), partial)},
    A = beam("a", [], Definition, #{}),
    set(A, Ids),
    server_kit:supervise(A, [{name, relays}, {members, native}]),
    c_node("x", A, ["--supervisor", "relays"]),
    await_nodes(A, ids(partial), ["a", "x"]),
    Spec = ported_child:spec(relay, relay),
    {ok, Relay} = in(A, fun() -> supervisorring:start_child(relays, Spec) end),

    Web = ring_cluster:start_beam("web"),
    Get = fun(Id) -> [node_name("b"), gen_server, call, [Id, get]] end,
    FromBeam = fun(Id) -> try apply(erpc, call, Get(Id)) catch error:_NoNode -> failed end end,
    FromCpp = fun(Id) -> gen_server:call(Relay, {erpc, Get(Id)}) end,
    Start = fun(Call) -> [spawn(fun() -> repeat(fun() -> Call(Id) end, []) end) || Id <- Ids] end,
    Groups = in(Web, fun() -> lists:map(Start, [FromBeam, FromCpp]) end),

    beam("b", [A], Definition, #{}),
    await_nodes(A, Ids, ["a", "b"]),
    await_values(A, Ids),
    ?assertEqual([[1000], [1000]],
                 [lists:usort(replies(Web, Callers)) -- [failed] || Callers <- Groups]).

migrate_may_call_the_new_instance_by_name(_Config) ->
    Ids = ids(unported),
    Definition = {by_name, specs(Ids, unported)},
    A = beam("a", [], Definition, #{}),
    set(A, Ids),

    beam("b", [A], Definition, #{}),
    await_nodes(A, Ids, ["a", "b"]),
    await_values(A, Ids).

migrate_may_call_a_c_child_by_name(_Config) ->
    Ids = ids(partial),
    A = beam("a", [], {by_name, specs(Ids, partial)}, #{}),
    set(A, Ids),

    CNode = c_node("x", A),
    await_nodes(A, Ids, ["a", "x"]),
    await_values(A, Ids),
    stop(CNode),
    await_values(A, Ids).

%% Merges

the_longer_history_survives_with_a_childs_migrate(_Config) ->
    Ids = ids(unported),
    Alone = fun(Name) ->
        Beam = ring_cluster:start_dropin(Name, #{join => connected}),
        server_kit:supervise(Beam, [{name, ?SUP}, {children, specs(Ids, unported)}]),
        await_nodes(Beam, Ids, [Name]),
        Beam
    end,
    A = Alone("a"),
    set(A, Ids),

    true = in(Alone("b"), fun() -> net_kernel:connect_node(node_name("a")) end),
    await_nodes(A, Ids, ["a", "b"]),
    eventually(A, fun() -> length(supervisorring:which_children(?SUP)) end, length(Ids)),
    await_values(A, Ids).

%% The other states make the merge take several pages.
a_merge_resets_no_busy_server(_Config) ->
    Readme = (?QUORUM)#{join => connected},
    [#{node := Older} = Old] = embedded_kit:ring(["x"], Readme),
    [New] = embedded_kit:ring(["a"], Readme),
    fill(New, 5000),
    Busy = [{Member, keep_adding(Member)} || Member <- [Old, New]],

    true = in(New, fun() -> net_kernel:connect_node(Older) end),
    server_kit:await_owners(New, pool, ["a", "x"]),
    Cluster = voters_kit:status(Old, cluster),
    eventually(fun() -> voters_kit:status(New, cluster) end, Cluster),

    ?assertEqual([11, 11], [lists:min(replies(Member, Callers)) || {Member, Callers} <- Busy]),
    ?assertEqual(false, voters_kit:status(Old, displaced)).

%% A restore would keep the cluster from merging.
fill(Member, Count) ->
    Add = fun(First) ->
        [1 = supervisorring:call(pool, Id, {add, 1}, 30000) || Id <- lists:seq(First, Count, 50)]
    end,
    in(Member, fun() -> _ = server_kit:in_parallel(50, Add), ok end).

%% Returns the callers of servers that have counted to 10, and that only this member knows.
keep_adding(#{node := Node} = Member) ->
    Ids = [{Node, N} || N <- lists:seq(1, 20)],
    [10 = embedded_kit:call(Member, Id, {add, 10}) || Id <- Ids],

    Add = fun(Id) -> fun() -> supervisorring:call(pool, Id, {add, 1}) end end,
    in(Member, fun() -> [spawn(fun() -> repeat(Add(Id), []) end) || Id <- Ids] end).

%% A cast leaves no reply in the record, so the two records differ only in their rows.
a_merge_keeps_rows_that_differ(_Config) ->
    Id = {pool, board},
    Get = fun() -> supervisorring:call(pool, Id, {rows, [{get, scores, 1}]}, 30000) end,
    Alone = fun(Name) ->
        Beam = ring_cluster:start_dropin(Name, (?QUORUM)#{join => connected}),
        server_kit:supervise(Beam, [{name, pool}, {on_demand, scripted_server}]),
        server_kit:await_owners(Beam, pool, [Name]),
        Put = {run, [{row, {put, scores, 1, Name}}]},
        in(Beam, fun() -> supervisorring:cast(pool, Id, Put) end),
        eventually(Beam, Get, [Name]),
        Beam
    end,
    #{node := Older} = Old = Alone("x"),

    true = in(Alone("a"), fun() -> net_kernel:connect_node(Older) end),
    server_kit:await_owners(Old, pool, ["a", "x"]),
    eventually(fun() -> voters_kit:status(Old, displaced) end, true),
    ?assertEqual(["x"], in(Old, Get)).

%% The policy

a_c_node_learns_the_policy(_Config) ->
    Ids = ids(partial),
    A = beam("a", [], {call, specs(Ids, partial)}, ?QUORUM),
    #{node := Cpp} = CNode = c_node("x", A),
    await_nodes(A, Ids, ["a", "x"]),
    ?assertMatch(#{partitions := quorum}, in(A, fun() -> dropin_kit:ask(Cpp, status, []) end)),

    ring_cluster:kill(CNode),
    await_nodes(A, Ids, ["a"]).

a_ring_changes_its_policy_by_restarts(_Config) ->
    Ids = ids(unported),
    Definition = {call, specs(Ids, unported)},
    Names = ["a", "b", "c"],
    A = beam("a", [], Definition, #{partitions => keep_all}),
    First = [A | [beam(Name, [A], Definition, #{partitions => keep_all}) || Name <- tl(Names)]],
    await_nodes(A, Ids, Names),
    set(A, Ids),

    Restart = fun({Name, Policy, Expected}, [Old | Others]) ->
        voters_kit:stop(Old),
        New = beam(Name, Others, Definition, #{partitions => Policy}),
        Ring = Others ++ [New],
        [eventually(fun() -> voters_kit:status(Each, partitions) end, Expected)
         || Each <- Ring],
        eventually(fun() -> problems(New) end, [other_policy || Policy =/= Expected]),
        await_nodes(New, Ids, Names),
        await_values(New, Ids),
        Ring
    end,
    lists:foldl(Restart, First,
                [{"a", quorum, keep_all}, {"b", quorum, keep_all}, {"c", quorum, quorum},
                 {"a", keep_all, quorum}, {"b", keep_all, quorum}, {"c", keep_all, keep_all}]).

%% Callers

repeat(Call, Replies) ->
    Last = receive {'$gen_call', Asker, stop} -> [Asker] after 20 -> [] end,
    All = try [Call() | Replies] catch exit:_ -> Replies end,
    case Last of
        [From] -> gen_server:reply(From, All);
        [] -> repeat(Call, All)
    end.

replies(Beam, Callers) ->
    in(Beam, fun() -> lists:append([gen_server:call(Pid, stop, 30000) || Pid <- Callers]) end).

%% The nodes

ids(Kind) -> [list_to_atom(lists:concat([Kind, N])) || N <- lists:seq(1, 24)].
specs(Ids, Kind) -> [ported_child:spec(Id, Kind) || Id <- Ids].

beam(Name, Others, Definition, Env) ->
    Beam = ring_cluster:start_dropin(Name, Env#{join => [Node || #{node := Node} <- Others]}),
    in(Beam, fun() ->
        {ok, Pid} = supervisorring:start_link({local, ?SUP}, ported_child, Definition),
        unlink(Pid)
    end),
    Beam.

c_node(Name, Beam) -> c_node(Name, Beam, []).

c_node(Name, #{node := Node}, Flags) ->
    Library = cpp_workers:compile("test/system/ct/workers/ported_worker.cpp", []),
    ring_cluster:start_ringnode(Name, ["--join", atom_to_list(Node), "--workers", Library,
                                       "--supervisor", atom_to_list(?SUP) | Flags]).

stop(CNode) ->
    ring_cluster:signal(CNode, "TERM"),
    ?assertEqual(0, ring_cluster:await_exit(CNode)).

set(Beam, Ids) ->
    in(Beam, fun() -> [1000 = supervisorring:call(?SUP, Id, {set, 1000}) || Id <- Ids] end).

await_values(Beam, Ids) ->
    Get = fun(Id) -> gen_server:call({Id, supervisorring:find(?SUP, Id)}, get) end,
    eventually(Beam, fun() -> lists:usort(lists:map(Get, Ids)) end, [1000]).

await_nodes(Beam, Ids, Names) ->
    Nodes = fun() -> lists:usort([node(supervisorring:whereis(?SUP, Id)) || Id <- Ids]) end,
    eventually(Beam, Nodes, lists:map(fun ring_cluster:node_name/1, Names)).

owners(Beam, Ids) ->
    in(Beam, fun() -> [maps:get(owner, supervisorring:explain(?SUP, Id)) || Id <- Ids] end).

problems(Beam) ->
    #{problems := Problems} = voters_kit:status(Beam, health),
    lists:usort([Cause || #{cause := Cause} <- Problems]).
