%% Makes a connection resume soon after a cut. TCP doubles the pause between its retransmissions, so
%% it can stay silent for as long again as the cut has lasted. Linux 6.15 can limit that pause.
-module(supervisorring_tcp).

-export([limit_backoff/1]).

-define(IPPROTO_TCP, 6).
-define(TCP_USER_TIMEOUT, 18).
-define(TCP_RTO_MAX_MS, 44).

-define(LONGEST_BACKOFF_MS, 3000).
%% The kernel gives up after a number of pauses, which would now come before `net_ticktime'. This is
%% about the time that it takes without the limit.
-define(GIVE_UP_MS, 900000).
-define(ATTEMPTS, 20).

%% Returns at once. It does nothing where the kernel or the distribution lacks the option.
-spec limit_backoff(node()) -> ok.
limit_backoff(Node) ->
    try os:type() =:= {unix, linux} andalso spawn(fun() -> limit(Node, ?ATTEMPTS) end) of _ -> ok
    catch error:system_limit -> ok
    end.

-spec limit(node(), Attempts :: pos_integer()) -> Ignored :: term().
limit(Node, Attempts) ->
    Wanted = [{raw, ?IPPROTO_TCP, Option, 4} || Option <- [?TCP_RTO_MAX_MS, ?TCP_USER_TIMEOUT]],
    case net_kernel:getopts(Node, Wanted) of
        {ok, [{raw, _, ?TCP_RTO_MAX_MS, <<Backoff:32/native>>}, {raw, _, _, <<GiveUp:32/native>>}]}
          when Backoff > ?LONGEST_BACKOFF_MS ->
            net_kernel:setopts(Node, [option(?TCP_USER_TIMEOUT, ?GIVE_UP_MS) || GiveUp =:= 0]
                                     ++ [option(?TCP_RTO_MAX_MS, ?LONGEST_BACKOFF_MS)]);
        %% A node is reported as up before net_kernel has recorded its connection.
        {error, noconnection} when Attempts > 1 ->
            timer:sleep(100),
            limit(Node, Attempts - 1);
        _ ->
            ok
    end.

-spec option(pos_integer(), pos_integer()) -> {raw, ?IPPROTO_TCP, pos_integer(), <<_:32>>}.
option(Option, Ms) -> {raw, ?IPPROTO_TCP, Option, <<Ms:32/native>>}.
