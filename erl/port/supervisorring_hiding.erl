%% Keeps a member that is left out for a broken link from disturbing the others.
%%
%% With `prevent_overlapping_partitions', `global' has all nodes disconnect from an end of that
%% link, and does so again whenever they have reconnected. It ignores hidden connections, so the
%% member uses those until the link works.
%%
%% In a clean partition, that setting may briefly disconnect nodes on the same side too.
-module(supervisorring_hiding).

-export([set/1, connector/1]).

-type connector() :: fun((node()) -> boolean() | ignored).
-export_type([connector/0]).

%% Returns at once. Nodes that connect later are hidden by the next call.
-spec set(IsHidden :: boolean()) -> ok.
set(true) ->
    case prevents_overlaps() of
        true ->
            Nodes = nodes(visible),
            reconnect(Nodes, hide_from(Nodes));
        false ->
            ok
    end;
set(false) ->
    reconnect(hidden_from() -- nodes(visible), fun net_kernel:connect_node/1),
    supervisorring_port_state:unset(hidden_from).

%% Returns the function with which the port owner is to connect to that node.
-spec connector(node()) -> connector().
connector(Node) ->
    case supervisorring_port_state:get(hidden_from, is_visible) of
        is_visible -> fun net_kernel:connect_node/1;
        _ -> hide_from([Node])
    end.

-spec hide_from([node()]) -> connector().
hide_from(Nodes) ->
    supervisorring_port_state:set(hidden_from, lists:usort(Nodes ++ hidden_from())),
    fun net_kernel:hidden_connect_node/1.

-spec hidden_from() -> [node()].
hidden_from() -> supervisorring_port_state:get(hidden_from, []).

-spec prevents_overlaps() -> boolean().
prevents_overlaps() ->
    application:get_env(kernel, prevent_overlapping_partitions, true) andalso
        application:get_env(kernel, connect_all, true) andalso
        init:get_argument(connect_all) =/= {ok, [["false"]]}.

-spec reconnect([node()], connector()) -> ok.
reconnect(Nodes, Connect) ->
    _ = [spawn(fun() -> _ = erlang:disconnect_node(Node), Connect(Node) end) || Node <- Nodes],
    ok.
