%% Gives a server a backlog of messages.
-module(backlog_kit).

-export([make_backlog/1]).

-import(ring_cluster, [in/2]).

%% Leaves a timer, two messages that wait for their targets, and a dead letter.
make_backlog(Member) ->
    server_kit:supervise(Member, [{name, pool}, {on_demand, scripted_server}, {members, beam}]),
    in(Member, fun() ->
        scripted_kit:run({pool, 1}, [{schedule, later, 86400000, []}, {tell, {nowhere, 1}, []},
                                     {tell, {nowhere, 2}, []}]),
        messages_kit:append({pool, 1}, [{{timer, bad}, {info, term_to_binary(bad), 1, 0, 9}}])
    end).
