%% The contract of cnode/storage/interface/store.h, as a child sees it. Each case is one store,
%% which passes all steps on three members. A new backend adds a case.
-module(store_conformance_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(SUP, conforming_sup).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [embedded, embedded_with_sync, memory, postgres, pgbouncer].

embedded(_Config) -> conforms(#{store => embedded}).
embedded_with_sync(_Config) -> conforms(#{store => embedded, sync => true}).
memory(_Config) -> conforms(#{store => memory}).
postgres(_Config) -> conforms(#{store => postgres_kit:url(postgres_kit:start("database"))}).

pgbouncer(_Config) ->
    Pooler = postgres_kit:start_pooler("pooler", postgres_kit:start("database")),
    conforms(#{store => postgres_kit:url(Pooler)}).

conforms(Env) ->
    [First | _] = Members =
        dropin_kit:members(["conform1", "conform2", "conform3"], Env#{partitions => quorum}),
    lists:foreach(fun supervise/1, Members),
    eventually(First, fun() ->
        #{voters := Voters, store := Store} = supervisorring:status(),
        length(Voters) =:= 3 orelse Store =:= postgres
    end, true),
    {ok, _} = start_child(First),
    a_new_instance_restores_each_part(First),
    a_refused_write_changes_nothing(First),
    terminating_keeps_the_state(First),
    deleting_removes_the_state_but_not_the_epoch(First),
    an_id_is_any_term(First),
    a_late_attempt_brings_no_child_back(Members),
    a_replaced_instance_writes_nothing(Members).

a_new_instance_restores_each_part(Member) ->
    1 = call(Member, increment),
    [ok = call(Member, {save, Part, State}) || {Part, State} <- [{large, old} | parts()]],
    Epoch = call(Member, epoch),
    Pid = pid(Member),
    in(Member, fun() -> exit(Pid, kill) end),
    eventually(Member, fun() -> catch supervisorring:call(?SUP, id, epoch) > Epoch end, true),
    ?assertEqual({1, parts()}, restored(Member)).

a_refused_write_changes_nothing(Member) ->
    ?assertMatch({error, <<_/binary>>}, call(Member, {save, large, <<0:(2 bsl 20)/unit:8>>})),
    ?assertEqual({1, parts()}, restored(Member)).

terminating_keeps_the_state(Member) ->
    ok = in(Member, fun() -> supervisorring:terminate_child(?SUP, id) end),
    {ok, _} = in(Member, fun() -> supervisorring:restart_child(?SUP, id) end),
    ?assertEqual({1, parts()}, restored(Member)).

deleting_removes_the_state_but_not_the_epoch(Member) ->
    Epoch = call(Member, epoch),
    ok = in(Member, fun() -> supervisorring:terminate_child(?SUP, id) end),
    ok = in(Member, fun() -> supervisorring:delete_child(?SUP, id) end),
    {ok, _} = start_child(Member),
    ?assertEqual({0, [{Part, none} || {Part, _} <- parts()]}, restored(Member)),
    ?assert(call(Member, epoch) > Epoch).

an_id_is_any_term(Member) ->
    Ids = [1, 1.0, "'; --", crypto:strong_rand_bytes(10000), maps:from_keys(lists:seq(1, 30), a)],
    in(Member, fun() ->
        [begin
             {ok, _} = supervisorring:start_child(?SUP, saving_child:spec(Id)),
             ok = supervisorring:call(?SUP, Id, {save, part, Id})
         end || Id <- Ids],
        ?assertEqual(Ids, [supervisorring:call(?SUP, Id, {restored, part}) || Id <- Ids])
    end).

%% The first attempt of a start_child reaches a member after the repeat and the deletion.
a_late_attempt_brings_no_child_back([First | _] = Members) ->
    Late = supervisorring_change:first_attempt(saving_child:spec(late)),
    Repeat = supervisorring_change:next_attempt(Late, 1),
    in(First, fun() ->
        {ok, _} = supervisorring:start_child(?SUP, Repeat),
        ok = supervisorring:terminate_child(?SUP, late),
        ok = supervisorring:delete_child(?SUP, late)
    end),
    Children = fun() -> [Id || {late = Id, _, _, _} <- supervisorring:which_children(?SUP)] end,
    [begin
         ?assertEqual({error, superseded},
                      in(Member, fun() -> gen_server:call(?SUP, {add_child, Late}) end)),
         eventually(Member, Children, [])
     end || Member <- Members],
    {ok, _} = in(First, fun() -> supervisorring:start_child(?SUP, saving_child:spec(late)) end).

%% The holder's member is paused until the child has failed over, and then tries to write.
a_replaced_instance_writes_nothing([First | _] = Members) ->
    1 = call(First, increment),
    [ok = call(First, {save, Part, State}) || {Part, State} <- parts()],
    {Pid, Epoch} = {pid(First), call(First, epoch)},
    {[Holder], [Other, _]} = lists:partition(fun(#{node := N}) -> N =:= node(Pid) end, Members),
    Write = fun() -> timer:sleep(1500), gen_server:call(Pid, {save, large, stale}) end,
    {OsPids, Late} = in(Holder, fun() ->
        {os:getpid() ++ " " ++ ring_cluster:program_pid(), move_kit:spawn_answering(Write)}
    end),
    ring_cluster:freeze(OsPids),
    try
        eventually(Other, fun() -> catch supervisorring:call(?SUP, id, get, 500) end, 1),
        ?assert(call(Other, epoch) > Epoch)
    after
        os:cmd("kill -CONT " ++ OsPids)
    end,
    ?assertNotEqual(ok, move_kit:answer(Holder, Late)),
    eventually(Other, fun() -> node(supervisorring:whereis_name({?SUP, id})) end, node(Pid)),
    ?assertEqual({1, parts()}, restored(Other)).

parts() -> [{empty, []}, {small, #{<<"ü"/utf8>> => 1.5}}, {large, binary:copy(<<0, 255>>, 50000)}].

restored(Member) ->
    {call(Member, get), [{Part, call(Member, {restored, Part})} || {Part, _} <- parts()]}.

supervise(Member) -> server_kit:supervise(Member, [{name, ?SUP}]).

start_child(Member) ->
    in(Member, fun() -> supervisorring:start_child(?SUP, saving_child:spec(id)) end).

pid(Member) -> in(Member, fun() -> supervisorring:whereis_name({?SUP, id}) end).

call(Member, Request) -> in(Member, fun() -> supervisorring:call(?SUP, id, Request, 15000) end).
