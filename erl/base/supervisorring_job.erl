%% Connects a one-off job, which is `bin/app eval' of a Mix release, to its cluster.
%%
%% Such a VM has the release's cookie but no node name. Like `bin/app rpc', it becomes a hidden node
%% that does not listen, and contacts RELEASE_NODE.
-module(supervisorring_job).

-export([is_job/0, start_distribution/0, contacts/1, release_node/0]).

-define(PREFIX, "supervisorring-job-").

%% A job that has given itself a name is an ordinary node.
-spec is_job() -> boolean().
is_job() ->
    (not is_alive() orelse lists:prefix(?PREFIX, atom_to_list(node()))) andalso
        os:getenv("RELEASE_COMMAND") =:= "eval" andalso
        lists:member(os:getenv("RELEASE_DISTRIBUTION"), ["name", "sname"]).

%% Does nothing on other nodes. After a failure, which net_kernel logs, no member is found.
-spec start_distribution() -> ok.
start_distribution() ->
    _ = not is_alive() andalso is_job() andalso
        net_kernel:start(unique_name(),
                         #{name_domain => name_domain(), dist_listen => false, hidden => true}),
    ok.

unique_name() ->
    Name = ?PREFIX ++ binary_to_list(binary:encode_hex(crypto:strong_rand_bytes(6))),
    list_to_atom(lists:append(lists:join("@", [Name | tl(release_parts())]))).

name_domain() ->
    case os:getenv("RELEASE_DISTRIBUTION") of
        "name" -> longnames;
        _ -> shortnames
    end.

%% Returns the release's node and its connections, since that node may be a client itself.
-spec contacts(timeout()) -> [node()].
contacts(Timeout) ->
    try is_job() andalso erpc:call(release_node(), erlang, nodes, [connected], Timeout) of
        false -> [];
        Nodes -> [release_node() | Nodes] -- [node()]
    catch
        error:{erpc, _NotRunning} -> []
    end.

%% Returns the name that `bin/app start' would give this node.
-spec release_node() -> node().
release_node() ->
    [_Name, Host] = string:split(atom_to_list(node()), "@"),
    case is_job() of
        true -> list_to_atom(hd(release_parts()) ++ "@" ++ Host);
        false -> node()
    end.

release_parts() -> string:split(os:getenv("RELEASE_NODE", ""), "@").
