%% What guest_SUITE asks on the node a. The questions of a topic are asked in their order.
-module(guest_questions).

-export([global/1, pg/1, rpc/1, mnesia/1, printing/1, process_info/1, busy_process/1, sys/1, stop/1,
         supervisor/1]).
-export([child/1, print_and_log/0]).
-compile({no_auto_import, [process_info/1]}).

-import(eventually, [eventually/1, eventually/2]).

-define(B, 'b@127.0.0.1').
-define(X, 'x@127.0.0.1').
-define(SUP, {guests, ?X}).
-define(MS, 20000).
-define(ASK(Question, Expression), {Question, fun() -> Expression end}).

-type cluster() :: #{kind := atom(), dir := file:filename(), atom() => term()}.
-type questions() :: [{Question :: term(), fun(() -> Answer :: term())}].
-export_type([cluster/0]).

%% The cluster

-spec global(cluster()) -> questions().
global(_Cluster) ->
    Lock = fun() -> erpc:call(?B, global, set_lock, [{lock, b}, [node() | nodes()], 0], ?MS) end,
    [?ASK(sync, erpc:multicall([node(), ?B], global, sync, [], ?MS)),
     ?ASK(register, global:register_name(name, self())),
     ?ASK(whereis, erpc:call(?B, global, whereis_name, [name]) =:= self()),
     ?ASK(names, erpc:call(?B, global, registered_names, [])),
     ?ASK(unregister, global:unregister_name(name)),
     ?ASK(lock_is_taken, global:trans({lock, a}, Lock)),
     ?ASK(lock_is_free, Lock())].

-spec pg(cluster()) -> questions().
pg(_Cluster) ->
    [{ok, _} = erpc:call(Node, pg, start, [scope]) || Node <- [node(), ?B]],
    Members = fun() -> erpc:call(?B, pg, get_members, [scope, group]) end,
    [?ASK(join, pg:join(scope, group, self())),
     ?ASK(joined, eventually(Members, [self()])),
     ?ASK(groups, erpc:call(?B, pg, which_groups, [scope])),
     ?ASK(leave, pg:leave(scope, group, self())),
     ?ASK(left, eventually(Members, []))].

-spec rpc(cluster()) -> questions().
rpc(_Cluster) ->
    [?ASK(nodes, lists:sort(nodes())),
     ?ASK(nodes_of_x, lists:sort(rpc:call(?X, erlang, nodes, []))),
     ?ASK(connected, [node(), ?B, ?X] -- rpc:call(?X, erlang, nodes, [[this, connected]])),
     ?ASK(call, rpc:call(?X, erlang, node, [])),
     ?ASK(block_call, rpc:block_call(?X, erlang, node, [])),
     ?ASK(async_call, rpc:yield(rpc:async_call(?X, erlang, node, []))),
     ?ASK(multicall, rpc:multicall([?B, ?X], erlang, node, [])),
     ?ASK(undefined, rpc:call(?X, no_module, no_function, [1])),
     ?ASK(sbcast, rpc:sbcast([?X], nobody, hello)),
     ?ASK(multi_server_call, rpc:multi_server_call([?X], nobody, hello)),
     ?ASK(multi_call, gen_server:multi_call([?X], nobody, hello)),
     ?ASK(erpc_multicall, erpc:multicall([?B, ?X], erlang, is_alive, [])),
     ?ASK(erpc_request, erpc:receive_response(erpc:send_request(?X, erlang, node, []))),
     ?ASK(bad_argument, erpc:call(?X, erlang, whereis, [1])),
     ?ASK(other_function, erpc:call(?X, lists, sum, [[1, 2]])),
     ?ASK(closure, erpc:call(?X, fun() -> 3 end))].

-spec mnesia(cluster()) -> questions().
mnesia(_Cluster) ->
    Both = [node(), ?B],
    [?ASK(start, erpc:multicall(Both, mnesia, start, [])),
     ?ASK(connect, mnesia:change_config(extra_db_nodes, nodes())),
     ?ASK(create, mnesia:create_table(table, [{ram_copies, Both}])),
     ?ASK(write, mnesia:sync_transaction(fun() -> mnesia:write({table, key, 1}) end)),
     ?ASK(read, erpc:call(?B, mnesia, dirty_read, [table, key])),
     ?ASK(running, lists:sort(mnesia:system_info(running_db_nodes))),
     ?ASK(stop, erpc:multicall(Both, mnesia, stop, []))].

%% OTP's default handler shows an event only on the node of its group leader.
-spec printing(cluster()) -> questions().
printing(Cluster) ->
    Shown = fun() ->
        length([Node || Node <- [node(), ?X],
                        [_ | _] = Events <- [rpc:call(Node, log_lines, events, [])],
                        {_, "a guest logs", #{gl := Leader}} <- Events, node(Leader) =:= Node])
    end,
    [?ASK(prints, gen_server:call(child(Cluster), {apply, node(), ?MODULE, print_and_log}, ?MS)),
     ?ASK(logs, eventually(Shown, 1))].

-spec print_and_log() -> [ok].
print_and_log() ->
    [io:format("a guest prints ~ts~n", [[16#20AC]]), io:put_chars(<<"and again\n">>),
     logger:notice("a guest logs")].

%% A child

-spec process_info(cluster()) -> questions().
process_info(Cluster) ->
    Pid = child(Cluster),
    Info = fun(Item) -> erpc:call(?X, erlang, process_info, [Pid, Item]) end,
    ok = sys:suspend(Pid, ?MS),
    [gen_server:cast(Pid, {add, N}) || N <- [1, 2, 3]],
    eventually(fun() -> Info([message_queue_len, status]) end,
               [{message_queue_len, 3}, {status, waiting}]),
    Monitor = monitor(process, Pid),
    Usual = fun(When) ->
        [?ASK({When, Module, Function, More}, erpc:call(?X, Module, Function, [Pid | More]))
         || {Module, Alive, Inspect} <- [{erlang, is_process_alive, process_info},
                                         {'Elixir.Process', 'alive?', info}],
            {Function, More} <- [{Alive, []}, {Inspect, [registered_name]}, {Inspect, [[]]},
                                 {Inspect, [[priority, messages, registered_name, priority]]}]]
    end,
    Usual(alive) ++
        [?ASK(pinfo, rpc:pinfo(Pid, message_queue_len)),
         ?ASK(all_items, lists:keyfind(message_queue_len, 1, rpc:pinfo(Pid))),
         ?ASK(links, Info(links) =:= {links, [erpc:call(?X, 'Elixir.Process', whereis, [guests])]}),
         ?ASK(monitored_by, lists:member(self(), element(2, Info(monitored_by)))),
         ?ASK(trap_exit, Info(trap_exit)),
         ?ASK(memory, is_integer(element(2, Info(memory)))),
         ?ASK(memory_in_list, is_integer(proplists:get_value(memory, Info([memory])))),
         ?ASK(unknown_item, Info(colour)),
         ?ASK(unknown_in_list, Info([links, colour])),
         ?ASK(foreign_pid, erpc:call(?X, erlang, is_process_alive, [self()])),
         ?ASK(kill, begin exit(Pid, kill), down(Monitor) end),
         ?ASK(sys_of_dead, sys:get_state(Pid))] ++ Usual(dead).

-spec busy_process(cluster()) -> questions().
busy_process(Cluster) ->
    Pid = child(Cluster),
    Unblock = block(Pid, Cluster),
    [gen_server:cast(Pid, {add, N}) || N <- [1, 2]],
    eventually(fun() -> has_arrived(Pid, Cluster) end),
    [?ASK(alive, rpc:call(?X, erlang, is_process_alive, [Pid])),
     ?ASK(queue, rpc:pinfo(Pid, [message_queue_len, messages])),
     ?ASK(state_after_casts, begin Unblock(), sys:get_state(Pid, ?MS) end)].

%% A proxy passes its messages on.
has_arrived(Pid, #{kind := beam_member}) -> rpc:pinfo(Pid, status) =:= {status, waiting};
has_arrived(Pid, _Cluster) -> rpc:pinfo(Pid, message_queue_len) >= {message_queue_len, 2}.

-spec sys(cluster()) -> questions().
sys(#{dir := Dir} = Cluster) ->
    Pid = child(Cluster),
    Parent = erpc:call(?X, erlang, whereis, [guests]),
    Status = fun() ->
        {status, Pid, Module, [_, Mode, Parent, Debug, [{header, _}, {data, General} | State]]} =
            sys:get_status(Pid, ?MS),
        {Module, Mode, Debug, General -- [{"Parent", Parent}], State}
    end,
    Hook = fun(State, _Event, _Name) -> State end,
    [?ASK(status, Status()),
     ?ASK(change_code, sys:change_code(Pid, guest_server, old, [], ?MS)),
     ?ASK(suspend, [sys:suspend(Pid, ?MS) || _ <- [1, 2]]),
     ?ASK(cast, gen_server:cast(Pid, {add, 1})),
     ?ASK(suspended_state, sys:get_state(Pid, ?MS)),
     ?ASK(suspended_status, Status()),
     ?ASK(suspended_change_code, sys:change_code(Pid, guest_server, old, [], ?MS)),
     ?ASK(resume, [sys:resume(Pid, ?MS) || _ <- [1, 2]]),
     ?ASK(resumed_state, sys:get_state(Pid, ?MS)),
     ?ASK(replace_state, sys:replace_state(Pid, fun(State) -> State end, ?MS)),
     ?ASK(nothing_recorded, [sys:Option(Pid, get, ?MS) || Option <- [statistics, log]]),
     ?ASK(statistics, sys:statistics(Pid, true, ?MS)),
     ?ASK(log, sys:log(Pid, true, ?MS)),
     ?ASK(log_to_file, sys:log_to_file(Pid, filename:join(Dir, "sys.log"), ?MS)),
     ?ASK(trace, sys:trace(Pid, true, ?MS)),
     ?ASK(install, sys:install(Pid, {Hook, none}, ?MS)),
     ?ASK(remove, sys:remove(Pid, Hook, ?MS)),
     ?ASK(off, [sys:Option(Pid, false, ?MS) || Option <- [statistics, log, log_to_file, trace]]),
     ?ASK(no_debug, sys:no_debug(Pid, ?MS)),
     ?ASK(unknown, gen:call(Pid, system, strange, ?MS)),
     ?ASK(still_serves, gen_server:call(Pid, get, ?MS))].

-spec stop(cluster()) -> questions().
stop(Cluster) ->
    Stop = fun(Prepare) ->
        Pid = child(Cluster),
        gen_server:cast(Pid, {witness, self()}),
        Prepare(Pid),
        gen_server:cast(Pid, {add, 1}),
        ok = gen_server:stop(Pid, {shutdown, asked}, ?MS),
        receive {terminated, Reason, Count} -> {Reason, Count} after ?MS -> error(no_terminate) end
    end,
    [?ASK(busy, Stop(fun(Pid) -> (block(Pid, Cluster))() end)),
     ?ASK(suspended, Stop(fun sys:suspend/1))].

-spec supervisor(cluster()) -> questions().
supervisor(Cluster) ->
    [supervisor:terminate_child(?SUP, Id) || {Id, _, _, _} <- supervisor:which_children(?SUP)],
    Spec = spec(id, permanent, Cluster),
    {ok, Pid} = start_child(Spec, Cluster),
    SupPid = erpc:call(?X, erlang, whereis, [guests]),
    Calls = fun(When, Functions) ->
        [?ASK({When, Function}, without_pids(supervisor:Function(?SUP, id)))
         || Function <- Functions] ++
            [?ASK({When, Request}, without_pids(gen_server:call(?SUP, Request, ?MS)))
             || Request <- [which_children, count_children] ++
                    [{which_child, id} || erlang:function_exported(supervisor, which_child, 2)]]
    end,
    [?ASK(start_again, without_pids(supervisor:start_child(?SUP, Spec))),
     ?ASK(bad_spec, supervisor:start_child(?SUP, Spec#{restart := never})),
     ?ASK(spec, maps:remove(start, element(2, supervisor:get_childspec(?SUP, id)))),
     ?ASK(by_pid, without_pids(erpc:call(?X, 'Elixir.Supervisor', which_children, [SupPid]))),
     ?ASK(suspend, sys:suspend(?SUP, ?MS)),
     ?ASK(resume, sys:resume(?SUP, ?MS)),
     ?ASK(suspend_child, sys:suspend(Pid, ?MS))] ++
        Calls(running, [restart_child, delete_child]) ++ Calls(terminated, [terminate_child]) ++
        Calls(restarted, [restart_child]) ++ Calls(deleted, [terminate_child, delete_child]) ++
        Calls(unknown, [terminate_child, restart_child, get_childspec]).

%% Starts a temporary child on x.
-spec child(cluster()) -> pid().
child(Cluster) ->
    {ok, Pid} = start_child(spec(erlang:unique_integer(), temporary, Cluster), Cluster),
    Pid.

start_child(Spec, #{kind := plain}) -> supervisor:start_child(?SUP, Spec);
start_child(Spec, _Ring) -> supervisorring:start_child(guests, Spec).

spec(Id, Restart, #{kind := Kind}) ->
    Module = case Kind of plain -> guest_server; _ -> guest_worker end,
    #{id => Id, start => {Module, start_link, []}, restart => Restart, modules => [guest]}.

%% Returns a fun that lets the child continue a little later, so that the next request has to wait.
block(Pid, #{dir := Dir}) ->
    Flag = filename:join(Dir, <<"blocked">>),
    gen_server:cast(Pid, {block, Flag}),
    eventually(fun() -> filelib:is_dir(Flag) end),
    fun() -> {ok, _} = timer:apply_after(100, file, del_dir, [Flag]) end.

down(Monitor) -> receive {'DOWN', Monitor, _, _, Reason} -> Reason after ?MS -> error(alive) end.

without_pids(Pid) when is_pid(Pid) -> {pid, node(Pid)};
without_pids(Tuple) when is_tuple(Tuple) -> list_to_tuple(without_pids(tuple_to_list(Tuple)));
without_pids(List) when is_list(List) -> lists:map(fun without_pids/1, List);
without_pids(Other) -> Other.
