%% What is due when in a sandbox: the queues of saved messages and timers, and the passivations.
-module(supervisorring_sandbox_agenda).

-include("supervisorring_test.hrl").

-export([new/0, set/4, next_time/2, due/3]).

-type name() :: supervisorring:child_name().
-type time() :: supervisorring_requests:time().
-type item() :: #item{}.
%% These queues are left out.
-type skipped() :: #{{name(), Queue :: term()} => true}.

-record(agenda, {items :: gb_sets:set(item()),
                 by_server = #{} :: #{name() => [item()]}}).
-opaque agenda() :: #agenda{}.
-export_type([agenda/0, item/0, skipped/0]).

-spec new() -> agenda().
new() -> #agenda{items = gb_sets:new()}.

%% Replaces all items of the server.
-spec set(name(), [supervisorring_test_rows:row()], Passivation :: time() | never, agenda()) ->
          agenda().
set(Name, Rows, Passivation, #agenda{items = Items, by_server = ByServer}) ->
    Queues = maps:groups_from_list(fun(#row{queue = Queue}) -> Queue end, Rows),
    OfQueues = [#item{due = Due, server = Name, work = Queued}
                || [#row{due = Due} | _] = Queued <- maps:values(Queues)],

    %% The set takes the ids 1 and 1.0 for equal. Their rows differ by their ids.
    New = [#item{due = Passivation, server = Name, work = {passivate, make_ref()}}
           || Passivation =/= never] ++ OfQueues,

    Others = lists:foldl(fun gb_sets:delete_any/2, Items, maps:get(Name, ByServer, [])),
    #agenda{items = lists:foldl(fun gb_sets:add/2, Others, New),
            by_server = ByServer#{Name => New}}.

-spec next_time(skipped(), agenda()) -> time() | infinity.
next_time(Skipped, #agenda{items = Items}) ->
    case next(gb_sets:iterator(Items), Skipped) of
        {#item{due = Due}, _Rest} -> Due;
        none -> infinity
    end.

%% Returns the items that are due by then, in their turn.
-spec due(time() | infinity, skipped(), agenda()) -> [item()].
due(Time, Skipped, #agenda{items = Items}) -> take_due(Time, Skipped, gb_sets:iterator(Items)).

take_due(Time, Skipped, Iterator) ->
    case next(Iterator, Skipped) of
        {#item{due = Due} = Item, Rest} when Due =< Time -> [Item | take_due(Time, Skipped, Rest)];
        _ -> []
    end.

next(Iterator, Skipped) ->
    case gb_sets:next(Iterator) of
        {#item{server = Server, work = [#row{queue = Queue} | _]}, Rest}
          when is_map_key({Server, Queue}, Skipped) ->
            next(Rest, Skipped);
        Next ->
            Next
    end.
