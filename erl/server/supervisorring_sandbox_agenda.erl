%% What is due when in a sandbox: the queues of saved messages and timers, and the passivations.
%% The agenda also knows which servers may have work now, so that the others need no request.
%%
%% A server reports each job that it begins, and each write. Until it runs, it cannot report a
%% message that someone has sent to its pid, so only the status of its processes shows that.
-module(supervisorring_sandbox_agenda).

-include("supervisorring_test.hrl").

-export([new/0, stir/2, restless/1, visited/5, next_time/2, due/3]).

-type name() :: supervisorring:child_name().
-type time() :: supervisorring_requests:time().
-type item() :: #item{}.
%% These queues are left out.
-type skipped() :: #{{name(), Queue :: term()} => true}.
%% Each stir makes a new one.
-type mark() :: reference().

-record(agenda, {stirred = #{} :: #{name() => mark()},
                 asleep = #{} :: #{name() => {Handler :: pid(), Front :: pid()}},
                 %% These two have each server as that was when it was last visited.
                 items :: gb_sets:set(item()),
                 by_server = #{} :: #{name() => [item()]}}).
-opaque agenda() :: #agenda{}.
-export_type([agenda/0, item/0, mark/0, skipped/0]).

-spec new() -> agenda().
new() -> #agenda{items = gb_sets:new()}.

-spec stir(name(), agenda()) -> agenda().
stir(Name, #agenda{stirred = Stirred, asleep = Asleep} = Agenda) ->
    Agenda#agenda{stirred = Stirred#{Name => make_ref()}, asleep = maps:remove(Name, Asleep)}.

%% Returns the servers that have to be visited. A message goes from the handler to the front, which
%% then reports a job. So it cannot slip past the two checks in this order.
-spec restless(agenda()) -> {[{name(), mark()}], agenda()}.
restless(#agenda{asleep = Asleep} = Before) ->
    Woken = [Name || {Name, {Handler, Front}} <- maps:to_list(Asleep),
                     process_info(Handler, status) =/= {status, waiting} orelse
                         process_info(Front, status) =/= {status, waiting}],
    #agenda{stirred = Stirred} = Agenda = lists:foldl(fun stir/2, Before, Woken),
    {maps:to_list(Stirred), Agenda}.

-spec visited({name(), mark()}, Front :: pid() | undefined, [supervisorring_test_rows:row()],
              Passivation :: time() | never, agenda()) -> agenda().
visited({Name, _Mark} = Visit, Front, Rows, Passivation, Agenda) ->
    replace_items(Name, Rows, Passivation, rest(Visit, Front, Agenda)).

%% The visit does not count if the server has been stirred again since that mark.
rest({Name, Mark}, Front, #agenda{stirred = Stirred, asleep = Asleep} = Agenda) ->
    case {maps:take(Name, Stirred), handlers(Front)} of
        {{Mark, Rest}, _} when Front =:= undefined ->
            Agenda#agenda{stirred = Rest};
        {{Mark, Rest}, [Handler]} ->
            Agenda#agenda{stirred = Rest, asleep = Asleep#{Name => {Handler, Front}}};
        _StirredOrRestarting ->
            Agenda
    end.

%% All messages for a C++ server pass its proxy.
handlers(undefined) ->
    [];
handlers(Front) ->
    [Front || supervisorring_test_proxy:is_one(Front)] ++
        [Pid || {links, Links} <- [process_info(Front, links)],
                Pid <- Links, is_pid(Pid), node(Pid) =:= node(),
                process_info(Pid, parent) =:= {parent, Front}].

replace_items(Name, Rows, Passivation, #agenda{items = Items, by_server = ByServer} = Agenda) ->
    Queues = maps:groups_from_list(fun(#row{queue = Queue}) -> Queue end, Rows),
    OfQueues = [#item{due = Due, server = Name, work = Queued}
                || [#row{due = Due} | _] = Queued <- maps:values(Queues)],

    %% The set takes the ids 1 and 1.0 for equal. Their rows differ by their ids.
    New = [#item{due = Passivation, server = Name, work = {passivate, make_ref()}}
           || Passivation =/= never] ++ OfQueues,

    Others = lists:foldl(fun gb_sets:delete_any/2, Items, maps:get(Name, ByServer, [])),
    Agenda#agenda{items = lists:foldl(fun gb_sets:add/2, Others, New),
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
