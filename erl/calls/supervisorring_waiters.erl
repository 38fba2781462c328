%% Wakes the callers that wait for a node that has failed.
%%
%% The table's owner checks each node once for all its callers, and only while there are some.
-module(supervisorring_waiters).

-export([new/0, add/3, remove/1, handle/2, sweep/0]).

-opaque waiter() :: {Key :: tuple(), Monitor :: reference()}.
-type activity() :: idle | polling.
-export_type([waiter/0, activity/0]).

-define(POLL_MS, 100).

%% Creates the table of {{Node, Statuses, Alias}, Caller}. The calling process has to pass the
%% messages {supervisorring_waiters, Event} to handle/2.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, ordered_set, {write_concurrency, true}]),
    ok.

%% The alias gets a 'DOWN' with `noconnection' when the node has one of these statuses. If the
%% table's owner ends, the caller gets a 'DOWN' that has the alias as its tag.
-spec add(node(), [supervisorring_liveness:status()], Alias :: reference()) ->
          {ok, waiter()} | no_table.
add(Node, Statuses, Alias) ->
    Key = {Node, Statuses, Alias},
    Owner = ets:info(?MODULE, owner),
    try is_pid(Owner) andalso ets:insert(?MODULE, {Key, self()}) of
        true ->
            Owner ! {?MODULE, added},
            {ok, {Key, monitor(process, Owner, [{tag, Alias}])}};
        false ->
            no_table
    catch
        error:badarg -> no_table
    end.

-spec remove(waiter()) -> ok.
remove({Key, Monitor}) ->
    demonitor(Monitor, [flush]),
    try ets:delete(?MODULE, Key) of true -> ok
    catch error:badarg -> ok
    end.

-spec handle(added | poll, activity()) -> activity().
handle(added, polling) ->
    polling;
handle(_Event, _Activity) ->
    case ets:first(?MODULE) of
        '$end_of_table' ->
            idle;
        First ->
            check(First),
            erlang:send_after(?POLL_MS, self(), {?MODULE, poll}),
            polling
    end.

check('$end_of_table') ->
    ok;
check({Node, Statuses, _}) ->
    _ = [Alias ! {'DOWN', Alias, process, self(), noconnection}
         || lists:member(supervisorring_liveness:status(Node), Statuses),
            [Alias] <- ets:match(?MODULE, {{Node, Statuses, '$1'}, '_'})],
    %% A list sorts after all aliases.
    check(ets:next(?MODULE, {Node, Statuses, []})).

%% Removes the callers that have been killed.
-spec sweep() -> ok.
sweep() ->
    _ = [ets:delete(?MODULE, Key) || {Key, Caller} <- ets:tab2list(?MODULE),
                                     not is_process_alive(Caller)],
    ok.
