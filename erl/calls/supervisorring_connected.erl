%% Has a member without `join' form one ring with the connected nodes, when it starts a supervisor.
-module(supervisorring_connected).

-export([join/0]).

-define(JOIN_MS, 2000).

%% It waits for the nodes that are connected by now, so that a child that runs there is not started
%% here again.
-spec join() -> ok.
join() ->
    try supervisorring_settings:get(join) =:= undefined andalso supervisorring_member:is_here()
            andalso supervisorring_member:request(join_connected, []) of
        false ->
            ok;
        _Joining ->
            Found = supervisorring_remote:multicall(nodes(), erlang, whereis,
                                                    [supervisorring_peer], ?JOIN_MS),
            await_up([node(Peer) || {ok, Peer} <- Found, is_pid(Peer)], ?JOIN_MS)
    catch
        exit:{{no_program, _}, _} -> ok  % The supervisor's start returns that.
    end.

-spec await_up([node()], LeftMs :: integer()) -> ok.
await_up(Nodes, LeftMs) ->
    case Nodes -- supervisorring_ring:up() of
        [_ | _] when LeftMs > 0 -> timer:sleep(10), await_up(Nodes, LeftMs - 10);
        _ -> ok
    end.
