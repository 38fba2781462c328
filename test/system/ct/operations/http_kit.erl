%% Requests to a member's HTTP port.
-module(http_kit).

-export([address/1, get/2]).

address(Port) -> "127.0.0.1:" ++ integer_to_list(Port).

%% The status and the body.
get(Port, Path) ->
    case gen_tcp:connect({127, 0, 0, 1}, Port, [{active, false}, {packet, http}]) of
        {ok, Socket} ->
            ok = gen_tcp:send(Socket, ["GET ", Path, " HTTP/1.1\r\nHost: localhost\r\n"
                                       "Connection: close\r\n\r\n"]),
            answer(Socket, none);
        {error, _} = Error -> Error
    end.

answer(Socket, Status) ->
    case gen_tcp:recv(Socket, 0, 5000) of
        {ok, {http_response, _, Code, _}} -> answer(Socket, Code);
        {ok, {http_header, _, _, _, _}} -> answer(Socket, Status);
        {ok, http_eoh} ->
            ok = inet:setopts(Socket, [{packet, raw}]),
            {Status, body(Socket)};
        {error, _} = Error -> Error
    end.

%% Until the server closes the connection.
body(Socket) ->
    case gen_tcp:recv(Socket, 0, 5000) of
        {ok, Part} -> Part ++ body(Socket);
        {error, closed} -> ""
    end.
