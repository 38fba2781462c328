%% A call by id is sent again if its child had ended before. It is not sent again if the call has
%% ended the child, even with a reason that reads as though the child had been gone.
-module(at_most_once_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(ON_C_NODE, {on_c_node, cpp}).
-define(CHILDREN, [{on_beam, erlang}, {on_beam, cpp}, ?ON_C_NODE]).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_call_that_ends_its_child_is_not_repeated, a_call_to_a_stale_pid_is_repeated,
     a_cpp_client_repeats_only_what_has_not_arrived, a_cpp_client_connects_to_the_holder].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/handoff_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

a_call_that_ends_its_child_is_not_repeated(Config) ->
    [Holder | _] = Beams = ring(Config),
    Ways = [{Beam, Node, Child} || #{node := Node} = Beam <- Beams, Child <- ?CHILDREN] ++
        [{Holder, node_name("cpp"), ?ON_C_NODE}],
    ?assertEqual([], [{Caller, Child, Reason, Cache, Seen}
                      || {Beam, Caller, Child} <- Ways, Cache <- [cold, warm],
                         Reason <- [noproc, {shutdown, {moved, elsewhere}}, other],
                         Seen <- [in(Beam, fun() -> end_by_call(Caller, Child, Reason, Cache) end)],
                         Seen =/= {Reason, [began]}]).

%% Returns the reason with which the call exits, and what the child's instances have sent.
end_by_call(Caller, {Sup, Id} = Child, Reason, Cache) ->
    Witness = spawn(fun() -> timer:sleep(infinity) end),
    Call = fun(Request) -> erpc:call(Caller, supervisorring, call, [Sup, Id, Request, 5000]) end,
    Old = supervisorring:locate(Sup, Id),
    _ = Cache =:= warm andalso Call(get),
    Result = try Call({exit, Witness, Reason}) catch exit:{exception, {Why, _}} -> Why end,
    await_successor(Child, Old),
    eventually(fun() -> supervisorring_places:pid(Child) =:= Old end, false),
    {Result, element(2, process_info(Witness, messages))}.

a_call_to_a_stale_pid_is_repeated(Config) ->
    [?assertEqual(0, in(Beam, fun() -> call_after_kill(Child) end))
     || Beam <- ring(Config), Child <- ?CHILDREN].

call_after_kill({Sup, Id} = Child) ->
    Old = supervisorring:locate(Sup, Id),
    Cached = fun() -> supervisorring:call(Sup, Id, increment), supervisorring_places:pid(Child) end,
    eventually(Cached, Old),
    ok = sys:suspend(supervisorring_places),
    Monitor = monitor(process, Old),
    exit(Old, kill),
    receive {'DOWN', Monitor, process, Old, killed} -> ok end,
    try supervisorring:call(Sup, Id, get) after sys:resume(supervisorring_places) end.

%% It calls a child on a C node by the pid that it has cached, and any other through a member.
a_cpp_client_repeats_only_what_has_not_arrived(Config) ->
    in(hd(ring(Config)), fun() ->
        Client = cpp_client:open([node(), node_name("cpp")]),
        lists:foreach(fun(Child) -> end_under_client(Client, Child) end, ?CHILDREN)
    end).

end_under_client(Client, {Sup, Id} = Child) ->
    Call = fun(Request) -> cpp_client:ask(Client, {call, Sup, Id, Request}) end,
    ?assertEqual([1, 2], [Call(increment), Call(increment)]),
    Killed = supervisorring:locate(Sup, Id),
    exit(Killed, kill),
    await_successor(Child, Killed),
    ?assertEqual(0, Call(get)),

    [begin
         Witness = spawn(fun() -> timer:sleep(infinity) end),
         Old = supervisorring:locate(Sup, Id),
         ?assertEqual({0, {exit, Reason}}, {Call(get), Call({exit, Witness, Reason})}),
         await_successor(Child, Old),
         ?assertEqual({messages, [began]}, process_info(Witness, messages))
     end || Reason <- [noproc, {shutdown, {moved, elsewhere}}, other]].

%% A client that listed only a BEAM asked it for the place, and then for the call, each time.
a_cpp_client_connects_to_the_holder(Config) ->
    in(hd(ring(Config)), fun() ->
        Client = cpp_client:open([node()]),
        [{Sup, Id} | _] = [{Sup, Id} || {Sup, Id} <- ?CHILDREN,
                                        node(supervisorring:locate(Sup, Id)) =:= node_name("cpp")],
        ByHost = {supervisorring, call, 4},
        1 = erlang:trace_pattern(ByHost, true, [call_count]),
        eventually(fun() ->
            erlang:trace_pattern(ByHost, restart, [call_count]),
            {cpp_client:ask(Client, {call, Sup, Id, get}), erlang:trace_info(ByHost, call_count)}
        end, {0, {call_count, 0}})
    end).

await_successor({Sup, Id}, Old) ->
    eventually(fun() -> lists:member(supervisorring:locate(Sup, Id), [undefined, Old]) end, false).

%% Returns the BEAM member that holds children, another one, and a client.
ring(Config) ->
    Workers = proplists:get_value(workers, Config),
    [#{node := Node} = Holder, _] = Members =
        dropin_kit:members(["holder", "other"], #{workers => [Workers]}),
    [in(Member, fun() -> supervise(Sup, Owners) end)
     || Member <- Members, {Sup, Owners} <- [{on_beam, [Node]}, {on_c_node, native}]],
    _ = ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(Node), "--workers", Workers,
                                            "--supervisor", "on_c_node"]),
    [eventually(Member, fun() -> [supervisorring:find(Sup, Id) || {Sup, Id} <- ?CHILDREN] end,
                [Node, Node, node_name("cpp")]) || Member <- Members],
    [{ok, _} = in(Holder, fun() -> supervisorring:start_child(Sup, spec(Id)) end)
     || {Sup, Id} <- ?CHILDREN],
    Members ++ [ring_cluster:start_client("client", [Node])].

supervise(Sup, Owners) ->
    {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, Sup}, {members, Owners},
                                                    {max_restarts, 1000}]),
    unlink(Pid).

spec(erlang) -> handoff_child:spec(erlang, migrate);
spec(cpp) -> #{id => cpp, start => {handoff_worker, start_link, [cpp]}}.
