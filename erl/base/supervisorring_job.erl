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
    case not is_alive() andalso is_job() of
        true ->
            Started = alias([reply]),
            _ = spawn(fun() -> hold_name(Started) end),
            receive Started -> ok end;
        false ->
            ok
    end.

%% The name is taken while this process lives, so a stop of the application must not end it.
-spec hold_name(Started :: reference()) -> ok.
hold_name(Started) ->
    group_leader(whereis(init), self()),
    _ = try
        Name = list_to_atom(lists:append(lists:join("@", [free_name() | tl(release_parts())]))),
        net_kernel:start(Name,
                         #{name_domain => name_domain(), dist_listen => false, hidden => true})
    after
        Started ! Started
    end,
    Monitor = monitor(process, net_kernel),
    receive {'DOWN', Monitor, _, _, _} -> ok end.

%% Members keep each name as an atom, so names are reused as in cnode/program/net/transient_name.h.
-spec free_name() -> string().
free_name() ->
    case {file:read_file("/proc/sys/kernel/random/boot_id"), file:read_link("/proc/self/ns/net")} of
        {{ok, Boot}, {ok, Network}} -> free_name(stem(erlang:md5([Boot, Network])), 1);
        _ -> random_name()
    end.

free_name(Stem, Number) ->
    Name = Stem ++ "-" ++ integer_to_list(Number),
    case gen_udp:open(0, [{ifaddr, {local, list_to_binary([0, Name])}}, {active, false}]) of
        {ok, _Lock} -> Name;
        {error, eaddrinuse} -> free_name(Stem, Number + 1);
        {error, _Sandboxed} -> random_name()
    end.

random_name() -> stem(crypto:strong_rand_bytes(6)).

stem(Bytes) -> ?PREFIX ++ binary_to_list(binary:encode_hex(binary:part(Bytes, 0, 6))).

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
