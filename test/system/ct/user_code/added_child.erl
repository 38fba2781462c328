%% A child that is added while the ring runs, and what the suites of such children share.
-module(added_child).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/3]).

-define(SUP, added).

start(Members) ->
    [{ok, _} = in(Member, fun() -> start_here([]) end) || Member <- Members].

start_here(Options) ->
    Restore = process_flag(trap_exit, true),
    Started = supervisorring_plain:start_link([{name, ?SUP} | Options]),
    process_flag(trap_exit, Restore),
    {ok, Pid} = Started,
    unlink(Pid),
    Started.

%% From every member at once.
start_from_all(Members, Count) ->
    Ids = lists:seq(1, Count),
    Shares = [[Id || Id <- Ids, Id rem length(Members) =:= N]
              || N <- lists:seq(0, length(Members) - 1)],
    Starts = [spawn_monitor(fun() ->
        exit(in(Member, fun() ->
            [Answer || Id <- Share,
                       Answer <- [supervisorring:start_child(?SUP, {?MODULE, [{id, Id}]})],
                       not is_started(Answer)]
        end))
    end) || {Member, Share} <- lists:zip(Members, Shares)],
    ?assertEqual([], lists:append([receive {'DOWN', Ref, _, _, Failed} -> Failed end
                                   || {_, Ref} <- Starts])),
    Ids.

is_started({ok, Pid}) -> is_pid(Pid);
is_started(_) -> false.

%% Each runs once, on one of these members.
await_running(Asked, Ids, Members) ->
    Nodes = lists:sort([Node || #{node := Node} <- Members]),
    eventually(Asked, fun() ->
        Running = [{Id, node(Pid)} || {Id, Pid, _, _} <- supervisorring:which_children(?SUP),
                                      is_pid(Pid)],
        {lists:sort([Id || {Id, _} <- Running]),
         lists:usort([Node || {_, Node} <- Running]) -- Nodes}
    end, {Ids, []}).

spec(Id) -> #{id => Id, start => {?MODULE, start_link, [Id]}}.

%% The child, by its short spec.
child_spec(Arg) -> #{id => ?MODULE, start => {?MODULE, start_link, [Arg]}}.
start_link(Arg) -> gen_server:start_link(?MODULE, Arg, []).
init(hang) -> timer:sleep(infinity);
init(Arg) -> {ok, Arg}.
handle_call(stop, _, Arg) -> {stop, normal, ok, Arg};
handle_call(_, _, Arg) -> {reply, Arg, Arg}.
handle_cast(_, Arg) -> {noreply, Arg}.
