%% Makes nodes hang, and congests the connections to them.
-module(hanging_kit).

-export([congest/1, fill_buffer/1, while_frozen/2]).

while_frozen(OsPid, Fun) ->
    ring_cluster:freeze(OsPid),
    try Fun() after os:cmd("kill -CONT " ++ OsPid) end.

%% The kernel's buffers grow for a while.
congest(Node) ->
    [begin timer:sleep(50), fill_buffer(Node) end || _ <- lists:seq(1, 10)].

fill_buffer(Node) ->
    case erlang:send({nobody, Node}, binary:copy(<<0>>, 50000), [nosuspend]) of
        ok -> fill_buffer(Node);
        nosuspend -> ok
    end.
