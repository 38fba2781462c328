%% Rings of BEAM members with servers on demand and the embedded store.
-module(embedded_kit).
-include_lib("stdlib/include/assert.hrl").

-export([await_ready/1, backup_file/1, boot/3, call/3, restore/5, restore/6, ring/2, start/3]).
-export([supervise/1]).

-import(ring_cluster, [in/2, command/2]).
-import(eventually, [eventually/2]).

-define(SUP, pool).

ring(Names, Env) ->
    Boot = fun(Name, Earlier) -> Earlier ++ [boot(Name, Earlier, Env)] end,
    Members = lists:foldl(Boot, [], Names),
    server_kit:in_parallel(length(Members), fun(N) -> supervise(lists:nth(N, Members)) end),
    server_kit:await_owners(hd(Members), ?SUP, Names),
    Members.

start(Name, Others, Env) ->
    Member = boot(Name, Others, Env),
    supervise(Member),
    Member.

boot(Name, Others, Env) ->
    Member = ring_cluster:start_dropin(Name, Env),
    [true = in(Member, fun() -> net_kernel:connect_node(Node) end) || #{node := Node} <- Others],
    Member.

supervise(Member) -> server_kit:supervise(Member, [{name, ?SUP}, {on_demand, tally_server}]).

await_ready(#{node := Node}) ->
    eventually(fun() -> element(1, command(Node, ["ready"])) end, 0).

restore(Member, Ids, Count, Flags, Config) -> restore(Member, Ids, Count, Flags, Config, 0).

restore(#{node := Node}, Ids, Count, Flags, Config, ExitStatus) ->
    Frame = fun(Term) -> Bytes = term_to_binary(Term), [<<(byte_size(Bytes)):32>>, Bytes] end,
    Record = fun(Id) -> {state, {?SUP, Id}, {'$server', 1, 2, #{count => Count}, 0, #{}}} end,
    Pages = maps:values(maps:groups_from_list(fun(Id) -> Id div 2000 end, Record, Ids)),
    Body = lists:map(Frame, [{supervisorring_backup, 1} | Pages]),
    ok = file:write_file(backup_file(Config), [Body, Frame({'end', 1, crypto:hash(sha256, Body)})]),
    ?assertMatch({ExitStatus, _}, command(Node, ["restore", backup_file(Config) | Flags])).

backup_file(Config) -> filename:join(proplists:get_value(priv_dir, Config), "backup").

call(Member, Id, Request) -> in(Member, fun() -> supervisorring:call(?SUP, Id, Request, 15000) end).
