%% Sends, calls and monitors that never suspend the calling process.
%%
%% The BEAM suspends a process that sends any signal on a congested connection, which lasts a minute
%% if the other node hangs. Here a helper for that node waits instead (supervisorring_background).
%% A message takes that detour only during congestion, and messages to one node keep their order.
-module(supervisorring_remote).

-compile({no_auto_import, [monitor/2, demonitor/1]}).

-export([send/3, cast/2, reply/2, after_sent/2, is_send_queue/1, send_unordered/2]).
-export([multicall/5, monitor/2, demonitor/1, send_behind/3, node_of/1]).

-type destination() :: pid() | reference() | atom() | {atom(), node()}.
-type monitor() :: reference() | {Helper :: pid(), reference()}.
-export_type([destination/0, monitor/0]).

-spec node_of(destination()) -> node().
node_of({_Name, Node}) -> Node;
node_of(Name) when is_atom(Name) -> node();
node_of(To) -> node(To).

%% Messages

-spec send(destination(), Message :: term(), [noconnect]) -> ok.
send(To, Message, Options) ->
    Node = node_of(To),
    IsQueued = Node =/= node() andalso supervisorring_background:is_busy({send, Node}),
    case IsQueued orelse erlang:send(To, Message, [nosuspend | Options]) =:= nosuspend of
        true ->
            Send = fun() -> erlang:send(To, Message, Options) end,
            supervisorring_background:run({send, Node}, Send);
        false ->
            ok
    end.

-spec cast(pid() | {atom(), node()}, Request :: term()) -> ok.
cast(To, Request) -> send(To, {'$gen_cast', Request}, []).

-spec reply({pid(), Tag :: term()}, Reply :: term()) -> ok.
reply({_, [alias | Alias] = Tag}, Reply) when is_reference(Alias) -> send(Alias, {Tag, Reply}, []);
reply({Caller, Tag}, Reply) when is_pid(Caller), not is_list(Tag) -> send(Caller, {Tag, Reply}, []);
reply(From, Reply) -> gen_server:reply(From, Reply).

%% Runs the function, possibly in a helper, once the earlier messages to that node have left.
-spec after_sent(node(), fun(() -> ok)) -> ok.
after_sent(Node, Fun) ->
    case supervisorring_background:is_busy({send, Node}) of
        true -> supervisorring_background:run({send, Node}, Fun);
        false -> Fun()
    end.

-spec is_send_queue(Helper :: pid()) -> boolean().
is_send_queue(Helper) ->
    case supervisorring_background:key_of(Helper) of
        {ok, {send, _Node}} -> true;
        _ -> false
    end.

%% This one leaves no link in the caller, which may be the user's process. It does not connect.
-spec send_unordered(pid() | {atom(), node()}, Message :: term()) -> ok.
send_unordered(To, Message) ->
    case erlang:send(To, Message, [noconnect, nosuspend]) of
        nosuspend -> _ = spawn(erlang, send, [To, Message, [noconnect]]), ok;
        _ -> ok
    end.

%% Calls

%% Behaves like erpc:multicall/5, but its timeout also holds on a congested connection.
-spec multicall([node()], module(), atom(), Args :: [term()], Ms :: non_neg_integer()) ->
          [{ok | error | exit | throw, term()}].
-dialyzer({no_return, multicall/5}).
multicall(Nodes, Module, Function, Args, Ms) ->
    Deadline = supervisorring_deadline:from_timeout(Ms),
    Helpers = [spawn_monitor(fun() -> exit(erpc:multicall([Node], Module, Function, Args, Ms)) end)
               || Node <- Nodes],
    [await_answer(Helper, Deadline) || Helper <- Helpers].

await_answer({Helper, Monitor}, Deadline) ->
    receive {'DOWN', Monitor, process, Helper, [Answer]} -> Answer
    after supervisorring_deadline:left(Deadline) ->
        demonitor(Monitor),
        exit(Helper, kill),
        {error, {erpc, timeout}}
    end.

%% Monitors

%% The caller gets {Tag, Monitor, process, Target, Reason}. A monitor on another node is set a
%% moment later, so its reason may be `noproc'. The message may still come after demonitor/1, since
%% to flush it would scan the whole mailbox.
-spec monitor(pid() | {atom(), node()}, Tag :: term()) -> monitor().
monitor(Target, Tag) ->
    case node_of(Target) of
        Node when Node =:= node() ->
            erlang:monitor(process, Target, [{tag, Tag}]);
        Node ->
            Owner = self(),
            Loop = fun(Counter) -> start_watching(Owner, Counter) end,
            try supervisorring_background:acquire({monitors, Node}, Loop) of
                Helper ->
                    Ref = make_ref(),
                    Helper ! {monitor, Ref, Target, Tag},
                    {Helper, Ref}
            catch
                error:system_limit -> erlang:monitor(process, Target, [{tag, Tag}])
            end
    end.

-spec demonitor(monitor()) -> ok.
demonitor({Helper, Ref}) -> Helper ! {demonitor, Ref}, ok;
demonitor(Monitor) -> erlang:demonitor(Monitor), ok.

%% The message reaches the monitored process's node after the monitor, or not at all.
-spec send_behind(monitor(), destination(), Message :: term()) -> ok.
send_behind({Helper, Ref}, To, Message) -> Helper ! {send, Ref, To, Message}, ok;
send_behind(_OwnMonitor, _To, _Message) -> ok.

start_watching(Owner, Counter) ->
    _ = process_flag(priority, high),
    _ = erlang:monitor(process, Owner),
    watch(Owner, Counter, #{}).

watch(Owner, Counter, Monitors) ->
    receive
        {monitor, Ref, Target, Tag} ->
            Monitor = erlang:monitor(process, Target, [{tag, {Ref, Tag}}]),
            watch(Owner, Counter, Monitors#{Ref => Monitor});
        {send, Ref, To, Message} when is_map_key(Ref, Monitors) ->
            _ = erlang:send(To, Message, [noconnect]),
            watch(Owner, Counter, Monitors);
        {demonitor, Ref} when is_map_key(Ref, Monitors) ->
            erlang:demonitor(map_get(Ref, Monitors)),
            watch_rest(Owner, Counter, maps:remove(Ref, Monitors));
        {{Ref, Tag}, _, process, Target, Reason} when is_map_key(Ref, Monitors) ->
            Owner ! {Tag, {self(), Ref}, process, Target, Reason},
            watch_rest(Owner, Counter, maps:remove(Ref, Monitors));
        {'DOWN', _, process, Owner, _} ->
            ok;
        _Late ->
            watch(Owner, Counter, Monitors)
    end.

watch_rest(Owner, Counter, Monitors) ->
    case supervisorring_background:release(Counter) of
        more -> watch(Owner, Counter, Monitors);
        done -> ok
    end.
