%% The static binary for ARM64, under qemu, in one ring with this machine's. `make test-arm64' runs
%% this suite.
-module(arm64_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(NAMES, ["a", "b", "c"]).

suite() -> [{timetrap, {seconds, 120}}].

all() -> [children_move_both_ways, each_cpu_opens_the_data_of_the_other].

init_per_suite(Config) ->
    Folder = ring_cluster:root() ++ "/_build/arm64/cnode/program/cli/",
    case filelib:wildcard(Folder ++ "ringnode-*-linux-*") of
        [] ->
            {skip, "There is no binary for ARM64: run 'make test-arm64'."};
        Binaries ->
            Program = filename:join(proplists:get_value(priv_dir, Config), "ringnode-arm64"),
            Script = ["#!/bin/sh\nexec qemu-aarch64 '", lists:last(Binaries), "' \"$@\"\n"],
            ok = file:write_file(Program, Script),
            ok = file:change_mode(Program, 8#755),
            [{arm64, Program} | Config]
    end.

end_per_suite(_Config) -> ok.

%% The children of `pool' save nothing here, so only a handoff keeps their counts.
children_move_both_ways(Config) ->
    [A, _B] = ring(["a", "b"], ring_cluster:executable()),
    start_children(A, migrate),
    assert_counts_to(1, A),

    Arm = member("c", proplists:get_value(arm64, Config)),
    server_kit:await_owners(A, servers, ?NAMES),
    [eventually(Member, fun misplaced/0, []) || Member <- [A, Arm]],
    ?assert(lists:member(node_name("c"), in(A, fun() -> lists:map(fun host/1, ids()) end))),
    assert_counts_to(2, A),
    assert_counts_to(3, Arm),

    stop([Arm]),
    assert_counts_to(4, A).

each_cpu_opens_the_data_of_the_other(Config) ->
    First = ring(?NAMES, ring_cluster:executable()),
    start_children(hd(First), checkpoints),
    assert_counts_to(1, hd(First)),
    stop(First),

    Second = ring(?NAMES, proplists:get_value(arm64, Config)),
    assert_counts_to(2, hd(Second)),
    stop(Second),

    assert_counts_to(3, hd(ring(?NAMES, ring_cluster:executable()))).

%% Helpers

%% A char is unsigned on ARM, which matters for negative numbers and for bytes above 127.
ids() ->
    [Id || N <- lists:seq(1, 8),
           Id <- [N, -N, N / 3, -N bsl 70, <<255, 128, N>>, {'é', N}, #{user => [N, 200]}]].

ring(Names, Program) ->
    Members = [member(Name, Program) || Name <- Names],
    server_kit:await_owners(hd(Members), servers, Names),
    Members.

member(Name, Program) ->
    Member = ring_cluster:start_dropin(
               Name, #{join => lists:map(fun ring_cluster:node_name/1, ?NAMES),
                       partitions => quorum, cluster_size => 3, program => Program}),
    server_kit:supervise(Member, [{name, servers}, {on_demand, tally_server}]),
    server_kit:supervise(Member, [{name, pool}]),
    Member.

stop(Members) ->
    [in(Member, fun init:stop/0) || Member <- Members],
    [eventually(fun() -> is_process_alive(Peer) end, false) || #{peer := Peer} <- Members].

start_children(Member, Way) ->
    in(Member, fun() ->
        [{ok, _} = supervisorring:start_child(pool, handoff_child:spec(Id, Way)) || Id <- ids()]
    end).

host(Id) -> catch node(supervisorring:whereis(pool, Id)).

misplaced() -> [Id || Id <- ids(), host(Id) =/= supervisorring:find(pool, Id)].

assert_counts_to(Count, Member) ->
    in(Member, fun() ->
        [?assertEqual({Id, Count, Count},
                      {Id, supervisorring:call(servers, Id, {add, 1}, 60000),
                       supervisorring:call(pool, Id, increment, 60000)}) || Id <- ids()]
    end).
