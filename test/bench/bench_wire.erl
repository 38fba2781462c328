%% Distance on one machine. As a BEAM's `-epmd_module', it leads each connection that this BEAM
%% makes through a proxy, which delays both directions. It loses nothing and limits no bandwidth.
-module(bench_wire).

-export([set_round_trips/1]).
-export([start_link/0, register_node/3, names/1, port_please/2, port_please/3]).

-define(SOCKET, [binary, {active, false}, {nodelay, true}, {buffer, 262144}]).

%% The nodes that are not named are near. Both ends of a connection have to be told.
-spec set_round_trips([{node(), Ms :: non_neg_integer()}]) -> ok.
set_round_trips(Times) ->
    ByName = [{hd(string:split(atom_to_list(Node), "@")), Ms} || {Node, Ms} <- Times],
    persistent_term:put(?MODULE, ByName).

start_link() -> erl_epmd:start_link().

register_node(Name, Port, Family) -> erl_epmd:register_node(Name, Port, Family).

names(Host) -> erl_epmd:names(Host).

port_please(Name, Address) -> port_please(Name, Address, infinity).

port_please(Name, Address, Timeout) ->
    case erl_epmd:port_please(Name, Address, Timeout) of
        {port, Port, Version} ->
            {ok, Listener} = gen_tcp:listen(0, [{ip, Address} | ?SOCKET]),
            {ok, Detour} = inet:port(Listener),
            spawn(fun() -> proxy(Listener, Address, Port, Name) end),
            {port, Detour, Version};
        Error ->
            Error
    end.

proxy(Listener, Address, Port, Name) ->
    {ok, Near} = gen_tcp:accept(Listener),
    ok = gen_tcp:close(Listener),
    {ok, Far} = gen_tcp:connect(Address, Port, ?SOCKET),
    _ = [spawn_link(fun() -> take(From, spawn_link(fun() -> give(To) end), Name) end)
         || {From, To} <- [{Near, Far}, {Far, Near}]],
    timer:sleep(infinity).

take(Socket, Giver, Name) ->
    Received = gen_tcp:recv(Socket, 0),
    OneWay = proplists:get_value(Name, persistent_term:get(?MODULE, []), 0) div 2,
    Giver ! {erlang:monotonic_time(millisecond) + OneWay, Received},
    case Received of
        {ok, _} -> take(Socket, Giver, Name);
        {error, _} -> timer:sleep(infinity)
    end.

%% Its exit ends the whole proxy, with both sockets.
give(Socket) ->
    {Due, Received} = receive Next -> Next end,
    timer:sleep(max(0, Due - erlang:monotonic_time(millisecond))),
    case Received of
        {ok, Bytes} -> _ = gen_tcp:send(Socket, Bytes), give(Socket);
        {error, _} -> exit(shutdown)
    end.
