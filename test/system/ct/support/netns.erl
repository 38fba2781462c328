%% Hosts that can be cut from each other, for the suites and for test/chaos. Each is a network
%% namespace, and one more, the hub, routes between them. A cut loses packets in silence, in both
%% directions; nothing is refused and no connection is closed.
%%
%% Needs root and iproute2.
-module(netns).

-export([up/1, down/1, site/2, node_name/3, cut/3, heal/3]).
-export([add_hosts/2, rules/3, address/1, hub_address/0]).

-type net() :: #{hub := string(), hosts := [string()]}.
-export_type([net/0]).

%% Hosts 1 to Count; nothing else of the machine is touched.
-spec up(pos_integer()) -> {ok, net()} | {error, string()}.
up(Count) ->
    Prefix = "sr" ++ os:getpid(),
    Hub = Prefix ++ "h",
    Hosts = [Prefix ++ "n" ++ integer_to_list(I) || I <- lists:seq(1, Count)],
    Net = #{hub => Hub, hosts => Hosts},
    try
        ip(["netns add ", Hub]),
        add_hosts(Hub, lists:enumerate(Hosts)),
        {ok, Net}
    catch
        error:{ip, Command, Said} ->
            down(Net),
            {error, lists:flatten(io_lib:format("~ts: ~ts", [Command, Said]))}
    end.

-spec down(net()) -> ok.
down(#{hub := Hub, hosts := Hosts}) ->
    [os:cmd("ip netns del " ++ Name) || Name <- [Hub | Hosts]],
    ok.

%% For ring_cluster.
-spec site(net(), pos_integer()) -> ring_cluster:site().
site(#{hosts := Hosts}, I) ->
    #{host => address(I), enter => ["nsenter", "--net=/run/netns/" ++ lists:nth(I, Hosts)]}.

-spec node_name(net(), string(), pos_integer()) -> node().
node_name(_Net, Name, I) ->
    list_to_atom(Name ++ "@" ++ address(I)).

%% No packet passes between I and J any more.
-spec cut(net(), pos_integer(), pos_integer()) -> ok.
cut(#{hub := Hub}, I, J) -> rules(Hub, [{I, J}, {J, I}], "add blackhole").

-spec heal(net(), pos_integer(), pos_integer()) -> ok.
heal(#{hub := Hub}, I, J) -> rules(Hub, [{I, J}, {J, I}], "del blackhole").

%% Creates a namespace for each number and name. The hub reaches it by the device to_NAME.
-spec add_hosts(string(), [{pos_integer(), string()}]) -> ok.
add_hosts(Hub, Hosts) ->
    ip(["netns exec ", Hub, " sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'"]),
    lists:foreach(fun({I, Host}) -> add_host(Hub, Host, address(I)) end, Hosts).

%% Runs `ip rule' with those arguments for the packets from each I to its J, all at once.
-spec rules(string(), [{I :: pos_integer(), J :: pos_integer()}], string()) -> ok.
rules(Hub, Pairs, Arguments) ->
    batch(Hub, [["rule ", Arguments, " from ", address(I), " to ", address(J)] || {I, J} <- Pairs]).

-spec address(pos_integer()) -> string().
address(I) -> lists:concat(["10.77.0.", I]).

-spec hub_address() -> string().
hub_address() -> address(254).

add_host(Hub, Host, Address) ->
    ip(["netns add ", Host]),
    batch(Hub, [["link add to_", Host, " up type veth peer name eth0 netns ", Host],
                ["address add ", hub_address(), " peer ", Address, " dev to_", Host]]),
    batch(Host, ["link set lo up",
                 "link set eth0 up",
                 ["address add ", Address, " peer ", hub_address(), " dev eth0"],
                 ["route add default via ", hub_address()]]).

batch(Namespace, Commands) ->
    ip(["-n ", Namespace, " -batch - <<END\n", lists:join("\n", Commands), "\nEND\n"]).

%% os:cmd/1 also returns what a command writes to its standard error.
ip(Arguments) ->
    Command = lists:flatten(["ip " | Arguments]),
    case os:cmd(Command) of
        "" -> ok;
        Said -> error({ip, Command, Said})
    end.
