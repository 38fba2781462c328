%% Finds TCP ports for programs that a test starts later, or starts again.
%%
%% They lie below the range that the kernel assigns, where any other node could get them meanwhile.
%% The UDP port of the same number stays bound, which keeps parallel suites from choosing them.
-module(free_port).

-export([reserve/0]).

reserve() ->
    <<Random:32>> = crypto:strong_rand_bytes(4),
    Port = 20000 + Random rem 10000,
    case lock(Port) andalso gen_tcp:listen(Port, [{ip, loopback}]) of
        {ok, Socket} -> ok = gen_tcp:close(Socket), Port;
        _Taken -> reserve()
    end.

lock(Port) ->
    case gen_udp:open(Port, [{ip, loopback}, {active, false}]) of
        {ok, Lock} -> gen_udp:controlling_process(Lock, spawn(timer, sleep, [infinity])) =:= ok;
        {error, eaddrinuse} -> false
    end.
