%% Knows which servers of a sandbox may have work, so that the others need no request.
%%
%% A server reports each job that it begins, and each write. Until it runs, it cannot report a
%% message that someone has sent to its pid, so only the status of its processes shows that.
-module(supervisorring_sandbox_activity).

-export([new/0, stir/2, restless/1, rest/3]).

-type name() :: supervisorring:child_name().
%% Each stir makes a new one.
-type mark() :: reference().

-record(activity, {stirred = #{} :: #{name() => mark()},
                   asleep = #{} :: #{name() => {Handler :: pid(), Front :: pid()}}}).
-opaque activity() :: #activity{}.
-export_type([activity/0, mark/0]).

-spec new() -> activity().
new() -> #activity{}.

-spec stir(name(), activity()) -> activity().
stir(Name, #activity{stirred = Stirred, asleep = Asleep}) ->
    #activity{stirred = Stirred#{Name => make_ref()}, asleep = maps:remove(Name, Asleep)}.

%% Returns the servers that have to be visited. A message goes from the handler to the front, which
%% then reports a job. So it cannot slip past the two checks in this order.
-spec restless(activity()) -> {[{name(), mark()}], activity()}.
restless(#activity{asleep = Asleep} = Before) ->
    Woken = [Name || {Name, {Handler, Front}} <- maps:to_list(Asleep),
                     process_info(Handler, status) =/= {status, waiting} orelse
                         process_info(Front, status) =/= {status, waiting}],
    #activity{stirred = Stirred} = Activity = lists:foldl(fun stir/2, Before, Woken),
    {maps:to_list(Stirred), Activity}.

%% The server has been visited. That does not count if it has been stirred again since that mark.
-spec rest({name(), mark()}, Front :: pid() | undefined, activity()) -> activity().
rest({Name, Mark}, Front, #activity{stirred = Stirred, asleep = Asleep} = Activity) ->
    case {maps:take(Name, Stirred), handlers(Front)} of
        {{Mark, Rest}, _} when Front =:= undefined ->
            Activity#activity{stirred = Rest};
        {{Mark, Rest}, [Handler]} ->
            #activity{stirred = Rest, asleep = Asleep#{Name => {Handler, Front}}};
        _StirredOrRestarting ->
            Activity
    end.

%% All messages for a C++ server pass its proxy.
handlers(undefined) ->
    [];
handlers(Front) ->
    [Front || supervisorring_test_proxy:is_one(Front)] ++
        [Pid || {links, Links} <- [process_info(Front, links)],
                Pid <- Links, is_pid(Pid), node(Pid) =:= node(),
                process_info(Pid, parent) =:= {parent, Front}].
