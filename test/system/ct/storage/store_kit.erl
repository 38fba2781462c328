%% Rings whose children save checkpoints, and the fixtures of stored formats.
-module(store_kit).

-export([await_end/1, call/3, copy_fixture/2, counts/1, file/2, fixture/1, large/1, nodes_of/1,
         restart/2, start/2, supervise/1, with_children/2]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/3]).

-define(SUP, stored_sup).
-define(IDS, lists:seq(1, 12)).

fixture(Name) -> filename:join([ring_cluster:root(), "test/compat/golden", Name]).

copy_fixture(Fixture, Name) ->
    Directory = ring_cluster:data_dir(Name),
    ok = file:make_dir(Directory),
    ok = file:change_mode(Directory, 8#700),
    [{ok, _} = file:copy(File, filename:join(Directory, filename:basename(File)))
     || File <- filelib:wildcard(fixture(Fixture) ++ "/*")].

with_children(Names, Env) ->
    [First | _] = Members = dropin_kit:members(Names, Env),
    lists:foreach(fun supervise/1, Members),
    [{ok, _} = in(First, fun() -> supervisorring:start_child(?SUP, saving_child:spec(Id)) end)
     || Id <- ?IDS],
    Members.

start(Name, Env) ->
    Member = ring_cluster:start_dropin(Name, Env),
    eventually(Member, fun ring_cluster:is_ready/0, true),
    supervise(Member),
    Member.

restart(Names, Env) ->
    Members = [ring_cluster:start_dropin(Name, Env#{join => nodes_of(Names)}) || Name <- Names],
    dropin_kit:await_up(Members),
    lists:foreach(fun supervise/1, Members),
    Members.

supervise(Member) -> server_kit:supervise(Member, [{name, ?SUP}, {max_restarts, 1000}]).

await_end(Names) ->
    eventually:eventually(fun() -> Names -- ring_cluster:epmd_names() =:= Names end).

nodes_of(Names) -> [node_name(Name) || Name <- Names].

file(Config, Name) -> filename:join(proplists:get_value(priv_dir, Config), Name).

large(Id) -> binary:copy(<<Id>>, 1000000).

counts(Member) ->
    Running = fun() ->
        length([Pid || {_, Pid, _, _} <- supervisorring:which_children(?SUP), is_pid(Pid)])
    end,
    eventually(Member, Running, length(?IDS)),
    [call(Member, Id, get) || Id <- ?IDS].

call(Member, Id, Request) ->
    in(Member, fun() -> supervisorring:call(?SUP, Id, Request, 15000) end).
