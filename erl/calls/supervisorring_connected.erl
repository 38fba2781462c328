%% Has a member without `join' form one ring with the connected nodes that share a supervisor.
-module(supervisorring_connected).

-export([join/1]).

-define(JOIN_MS, 2000).
-define(POLL_MS, 10).

%% Call it before the supervisor starts. It waits for the nodes that are connected by now, so that a
%% child that runs there is not started here again.
-spec join(supervisorring:sup()) -> ok.
join(Sup) ->
    case supervisorring_settings:get(join) =:= undefined andalso supervisorring_member:is_here() of
        false -> ok;
        true -> seek(Sup)
    end.

-spec seek(supervisorring:sup()) -> ok.
seek(Sup) ->
    [] = awaited(Sup, []),
    Found = supervisorring_remote:multicall(nodes(), erlang, whereis, [supervisorring_peer],
                                            ?JOIN_MS),
    await_up(Sup, [node(Peer) || {ok, Peer} <- Found, is_pid(Peer)], ?JOIN_MS).

-spec await_up(supervisorring:sup(), [node()], LeftMs :: integer()) -> ok.
await_up(_Sup, Nodes, LeftMs) when Nodes =:= []; LeftMs =< 0 ->
    ok;
await_up(Sup, Nodes, LeftMs) ->
    case awaited(Sup, Nodes) of
        [] -> ok;
        Rest -> timer:sleep(?POLL_MS), await_up(Sup, Rest, LeftMs - ?POLL_MS)
    end.

-spec awaited(supervisorring:sup(), [node()]) -> [node()].
awaited(Sup, Nodes) ->
    try supervisorring_inputs:request(join_connected, [Sup, Nodes])
    catch exit:{{no_program, _}, _} -> []  % The supervisor's start returns that.
    end.
