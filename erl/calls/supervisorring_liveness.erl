%% Tells a process that waits for another node whether that node has failed.
%%
%% A member knows which members have been declared down. Nobody tells a client, and nobody watches
%% a client. So those cases are probed, by one process for all who wait, and only while they do.
-module(supervisorring_liveness).

-export([new/0, sweep/0, status/1, is_known_up/1, is_silent_client/1, replied/1, ms_since_reply/1]).
-export([missed_answer/1, is_late/1]).

%% All but `up' have missed a ping. Another member still counts a `suspect' as up, and has declared
%% one that is `down' so. No member has said anything about one that is `silent'.
-type status() :: up | silent | suspect | down.
-export_type([status/0]).

-define(PING_MS, 1000).
-define(PAUSE_MS, 200).
%% A result that has not been renewed for so long is void.
-define(VALID_MS, 3000).
-define(REPLIES, supervisorring_liveness_replies).

%% Creates the tables of {Node, Status, NextProbe, ValidUntil} and {Node, RepliedAt} for the caller.
%% The second one also has {{late, Node}, Pinger}.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public]),
    ?REPLIES = ets:new(?REPLIES, [named_table, public, {read_concurrency, true}]),
    ok.

-spec sweep() -> ok.
sweep() ->
    _ = ets:select_delete(?MODULE, [{{'_', '_', '_', '$1'}, [{'<', '$1', now_ms()}], [true]}]),
    true = ets:delete_all_objects(?REPLIES),
    ok.

%% The key {serves, Node} is for the reply that the member serves calls, and {cluster, Node}
%% for the one that it is in this node's cluster.
-spec replied(node() | {serves | cluster, node()}) -> ok.
replied(Node) ->
    try ets:insert(?REPLIES, {Node, now_ms()}) of true -> ok
    catch error:badarg -> ok
    end.

-spec ms_since_reply(node() | {serves | cluster, node()}) -> integer() | infinity.
ms_since_reply(Node) ->
    try now_ms() - ets:lookup_element(?REPLIES, Node, 2)
    catch error:badarg -> infinity
    end.

%% The node has not answered in time, and is late until it answers a ping or its connection closes.
-spec missed_answer(node()) -> ok.
missed_answer(Node) ->
    Ping = fun() -> try erpc:call(Node, erlang, node, []) catch _:_ -> Node end end,
    try ets:insert(?REPLIES, {{late, Node}, spawn_opt(Ping, [{priority, high}])}) of true -> ok
    catch error:Reason when Reason =:= badarg; Reason =:= system_limit -> ok
    end.

-spec is_late(node()) -> boolean().
is_late(Node) ->
    try ets:lookup(?REPLIES, {late, Node}) of
        [{_, Pinger}] -> is_process_alive(Pinger);
        [] -> false
    catch
        error:badarg -> false
    end.

%% Returns at once what is known about that member. One that is leaving is still in the view.
-spec status(node()) -> status().
status(Node) ->
    case supervisorring_ring:up() of
        [] -> probed(Node, fun ask_members/1);
        Up ->
            case lists:member(Node, Up ++ view()) of
                true -> up;
                false -> down
            end
    end.

%% Returns true if that member cannot have lost its children unnoticed. A client knows that only of
%% one that has replied more recently than a failover takes.
-spec is_known_up(node()) -> boolean().
is_known_up(Node) ->
    case supervisorring_ring:up() of
        [] -> ms_since_reply(Node) < ?PING_MS;
        Up -> lists:member(Node, Up)
    end.

view() ->
    try supervisorring_port_state:get(view, [])
    catch error:badarg -> []
    end.

-spec is_silent_client(node()) -> boolean().
is_silent_client(Node) ->
    not lists:member(Node, [node() | supervisorring_ring:up() ++ view()]) andalso
        probed(Node, fun(_) -> silent end) =/= up.

%% A client that has not started the application has no table.
probed(Node, IfSilent) ->
    Now = now_ms(),
    try
        case ets:lookup(?MODULE, Node) of
            [{_, Status, Next, _}] when Now < Next -> Status;
            [{_, Status, _, Valid}] when Now < Valid -> start_probe(Node, Status, IfSilent);
            _ -> start_probe(Node, up, IfSilent)
        end
    catch
        error:Reason when Reason =:= badarg; Reason =:= system_limit -> up
    end.

start_probe(Node, Before, IfSilent) ->
    record(Node, Before, ?VALID_MS),
    _ = spawn(fun() ->
        Status = case answers_ping(Node, Before) of true -> up; false -> IfSilent(Node) end,
        try record(Node, Status, ?PAUSE_MS) catch error:badarg -> ok end
    end),
    Before.

record(Node, Status, PauseMs) ->
    Now = now_ms(),
    true = ets:insert(?MODULE, {Node, Status, Now + PauseMs, Now + ?VALID_MS}),
    ok.

%% Any answer counts, since a C node need not have the function.
answers_ping(Node, Before) ->
    Ms = case Before of suspect -> ?PAUSE_MS; _ -> ?PING_MS end,
    try supervisorring_step:run(Node, fun() -> erpc:call(Node, erlang, node, []) end, Ms, []) of
        {Outcome, _} -> Outcome =:= ok
    catch
        _:Reason -> Reason =/= {erpc, noconnection}
    end.

ask_members(Node) ->
    Connected = lists:filter(fun supervisorring_long_orders:can_be_member/1, nodes(connected)),
    Others = lists:usort(Connected ++ supervisorring_client:members(?PING_MS)) -- [Node],
    Self = self(),
    Askers = [spawn(fun() -> ask_member(Other, Node, Self) end) || Other <- Others],
    Status = receive
                 {is_up, true} -> suspect;
                 {is_up, false} -> supervisorring_places:members_gone([Node]), down
             after ?PING_MS -> silent
             end,
    _ = [exit(Asker, kill) || Asker <- Askers],
    Status.

%% A node that is no member of that node's ring says nothing.
ask_member(Member, Node, Prober) ->
    Has = fun(Set) ->
        'Elixir.LWWElemSet':'member?'(gen_server:call({'Elixir.NanoRing', Member}, Set), Node)
    end,
    case Has(get_all) of
        true -> Prober ! {is_up, Has(get_up)}, ok;
        false -> ok
    end.

now_ms() -> erlang:monotonic_time(millisecond).
