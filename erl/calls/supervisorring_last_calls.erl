%% Tells a member that leaves when no caller on this node is on its way to it any more.
%% cnode/supervision/member/caller_drain.h asks, once all its children are gone.
%%
%% A caller does not wait between learning a pid and sending its request, and it monitors the
%% receiver or is in a step (supervisorring_step) until it has the answer. So a caller that waits
%% and does neither has no request for the leaver.
-module(supervisorring_last_calls).

-export([new/0, sweep/0, searching/1, await/2]).

%% Creates the table of the callers without a cached location, for the calling process.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {write_concurrency, true}]),
    ok.

%% Forgets the callers that were killed.
-spec sweep() -> ok.
sweep() ->
    _ = [ets:delete(?MODULE, Pid) || {Pid} <- ets:tab2list(?MODULE), not is_process_alive(Pid)],
    ok.

%% Runs a request that has to look for its child.
-spec searching(fun(() -> Result)) -> Result.
searching(Request) ->
    try ets:insert(?MODULE, {self()}) of
        true ->
            try Request()
            after
                try ets:delete(?MODULE, self()) catch error:badarg -> true end
            end
    catch
        error:badarg -> Request()
    end.

%% On the leaver itself, it waits for the old instances, which may be passing calls on.
-spec await(Leaver :: node(), Ms :: non_neg_integer()) -> ok | timeout.
await(Leaver, Ms) when Leaver =:= node() ->
    await_all(supervisorring_children:retired(), fun erlang:is_process_alive/1,
              supervisorring_deadline:from_timeout(Ms));
await(Leaver, Ms) ->
    Until = supervisorring_deadline:from_timeout(Ms),
    case ets:whereis(?MODULE) of
        undefined -> ok;
        _ ->
            Cached = supervisorring_places:forget_member(Leaver),
            Callers = Cached ++ [Caller || {Caller} <- ets:tab2list(?MODULE)],
            await_all(Callers, fun(Caller) -> may_call(Caller, Leaver) end, Until)
    end.

await_all(Pids, IsBusy, Until) ->
    case {lists:filter(IsBusy, Pids), supervisorring_deadline:left(Until) > 0} of
        {[], _} -> ok;
        {Busy, true} -> timer:sleep(1), await_all(Busy, IsBusy, Until);
        {_, false} -> timeout
    end.

may_call(Caller, Leaver) ->
    IsCalling = supervisorring_places:has_ticket(Caller) orelse ets:member(?MODULE, Caller),
    case IsCalling andalso process_info(Caller, [status, monitors, dictionary]) of
        [{status, waiting}, {monitors, Monitors}, {dictionary, Dictionary}] ->
            Monitored = [supervisorring_remote:node_of(Process) || {process, Process} <- Monitors],
            lists:member(Leaver, supervisorring_step:awaited_node(Dictionary) ++ Monitored);
        [_ | _] -> true;
        _ -> false
    end.
