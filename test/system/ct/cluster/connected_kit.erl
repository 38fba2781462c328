%% Counters on members that something else connects.
-module(connected_kit).

-export([add/2]).

-import(ring_cluster, [in/2]).

add(Member, Ids) ->
    in(Member, fun() ->
        [{ok, _} = supervisorring:start_child(counters, count_child:spec(Id)) || Id <- Ids],
        [Id = supervisorring:call(counters, Id, {add, Id}) || Id <- Ids]
    end).
