%% Distance on one machine. As a BEAM's `-epmd_module', it leads each connection that this BEAM
%% makes through a proxy, which delays both directions. It loses nothing and limits no bandwidth.
-module(slow_wire).

-export([set_round_trips/1, listen/2]).
-export([start_link/0, register_node/3, names/1, port_please/2, port_please/3]).

-define(SOCKET, [binary, {active, false}, {nodelay, true}, {buffer, 262144}]).
%% Asking epmd takes two round trips, and TCP's handshake with the node takes one more.
-define(ROUND_TRIPS_TO_CONNECT, 3).

%% The nodes that are not named are near. Both ends of a connection have to be told.
-spec set_round_trips([{node() | database, Ms :: non_neg_integer()}]) -> ok.
set_round_trips(Times) ->
    ByName = [{hd(string:split(atom_to_list(Node), "@")), Ms} || {Node, Ms} <- Times],
    persistent_term:put(?MODULE, ByName).

%% Returns a port that leads to the given one on loopback, until the caller exits.
-spec listen(database, inet:port_number()) -> inet:port_number().
listen(Name, Port) ->
    {ok, Listener} = gen_tcp:listen(0, [{ip, loopback} | ?SOCKET]),
    {ok, Detour} = inet:port(Listener),
    spawn(fun() -> accept_all(Listener, Port, atom_to_list(Name)) end),
    Detour.

accept_all(Listener, Port, Name) ->
    case gen_tcp:accept(Listener) of
        {ok, Near} ->
            spawn(fun() -> accept_all(Listener, Port, Name) end),
            proxy(Near, {127, 0, 0, 1}, Port, Name);
        {error, closed} ->
            ok
    end.

start_link() -> erl_epmd:start_link().

register_node(Name, Port, Family) -> erl_epmd:register_node(Name, Port, Family).

names(Host) -> erl_epmd:names(Host).

port_please(Name, Address) -> port_please(Name, Address, infinity).

port_please(Name, Address, Timeout) ->
    timer:sleep(?ROUND_TRIPS_TO_CONNECT * round_trip_ms(Name)),
    case erl_epmd:port_please(Name, Address, Timeout) of
        {port, Port, Version} ->
            {ok, Listener} = gen_tcp:listen(0, [{ip, Address} | ?SOCKET]),
            {ok, Detour} = inet:port(Listener),
            spawn(fun() -> accept_one(Listener, Address, Port, Name) end),
            {port, Detour, Version};
        Error ->
            Error
    end.

accept_one(Listener, Address, Port, Name) ->
    {ok, Near} = gen_tcp:accept(Listener),
    ok = gen_tcp:close(Listener),
    proxy(Near, Address, Port, Name).

proxy(Near, Address, Port, Name) ->
    {ok, Far} = gen_tcp:connect(Address, Port, ?SOCKET),
    _ = [spawn_link(fun() -> take(From, spawn_link(fun() -> give(To) end), Name) end)
         || {From, To} <- [{Near, Far}, {Far, Near}]],
    timer:sleep(infinity).

take(Socket, Giver, Name) ->
    Received = gen_tcp:recv(Socket, 0),
    Giver ! {now_ms() + round_trip_ms(Name) div 2, Received},
    case Received of
        {ok, _} -> take(Socket, Giver, Name);
        {error, _} -> timer:sleep(infinity)
    end.

%% Its exit ends the whole proxy, with both sockets.
give(Socket) ->
    {Due, Received} = receive Next -> Next end,
    %% A timer lasts until the next full millisecond after its time.
    timer:sleep(max(0, Due - now_ms() - 1)),
    case Received of
        {ok, Bytes} -> _ = gen_tcp:send(Socket, Bytes), give(Socket);
        {error, _} -> exit(shutdown)
    end.

round_trip_ms(Name) -> proplists:get_value(Name, persistent_term:get(?MODULE, []), 0).

now_ms() -> erlang:monotonic_time(millisecond).
