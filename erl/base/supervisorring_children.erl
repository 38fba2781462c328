%% The table of the children on this member, with one row for each instance.
%%
%% A row is found by the child's name, its pid or its keeper, or by the token of its failed start.
%% The process that a row is about writes it. The table outlives the port program, which adopts the
%% children from it after a restart.
-module(supervisorring_children).

-include("../supervisorring.hrl").

-export([new/0, add/1, started/2, failed/3, exited/2, update/2, remove/1, remove_failed/1]).
-export([lookup/1, by_pid/1, running/1, is_here/1, some_after/2, all/0, of_supervisor/1]).
-export([adopt/3, retire/1, retired/0, instances/1, dead/1, set_keeper/2, by_keeper/1]).

-type key() :: {supervisorring:sup(), supervisorring:id()}.
%% During a handoff a child has a second instance, which is not found by the child's name.
-type row_key() :: key() | {supervisorring:sup(), supervisorring:id(),
                            {candidate, Token :: integer()} | {retired, pid()}}.
-type child() :: #child{}.
-export_type([key/0, row_key/0, child/0]).

-define(CHILDREN, supervisorring_children).
-define(PIDS, supervisorring_children_pids).

%% Creates the tables, which the caller owns.
-spec new() -> ok.
new() ->
    Options = [named_table, public, {write_concurrency, true}],
    %% Compressed rows take 95 bytes less each, and no child starts later.
    ?CHILDREN = ets:new(?CHILDREN, [{keypos, #child.key}, compressed | Options]),
    ?PIDS = ets:new(?PIDS, Options),
    ok.

%% Notes a child that is about to be started, unless there is one of that name.
-spec add(child()) -> boolean().
add(Child) ->
    ets:insert_new(?CHILDREN, Child).

-spec set_keeper(row_key(), pid() | undefined) -> ok.
set_keeper(Key, undefined) ->
    _ = [ets:delete(?PIDS, {keeper, Keeper}) || #child{keeper = Keeper} <- [lookup(Key)]],
    update(Key, [{#child.keeper, undefined}]);
set_keeper(Key, Keeper) ->
    _ = ets:update_element(?CHILDREN, Key, {#child.keeper, Keeper}) andalso
        ets:insert(?PIDS, {{keeper, Keeper}, Key}),
    ok.

%% Records that the child runs. Returns false if its row is gone.
-spec started(row_key(), pid()) -> boolean().
started(Key, Pid) ->
    case ets:update_element(?CHILDREN, Key, [{#child.pid, Pid}, {#child.state, running}]) of
        true -> ets:insert(?PIDS, {Pid, Key});
        false -> false
    end.

%% The start of that token has failed; the row stays until the program has taken note of it.
-spec failed(row_key(), Token :: integer(), Reason :: term()) -> ok.
failed(Key, Token, Reason) ->
    case ets:update_element(?CHILDREN, Key, {#child.state, {failed, Reason}}) of
        true -> true = ets:insert(?PIDS, {Token, Key}), ok;
        false -> ok
    end.

%% The child has ended; the row stays until the program has taken note of it.
-spec exited(row_key(), Reason :: term()) -> ok.
exited(Key, Reason) -> update(Key, [{#child.state, {exited, Reason}}]).

-spec lookup(row_key()) -> child() | undefined.
lookup(Key) ->
    case ets:lookup(?CHILDREN, Key) of
        [Child] -> Child;
        [] -> undefined
    end.

%% Returns the child's process while it runs, and `none' if it has no row.
-spec running(key()) -> pid() | starting | ended | none.
running(Key) ->
    try ets:member(?CHILDREN, Key) andalso ets:lookup_element(?CHILDREN, Key, #child.state) of
        false -> none;
        running -> pid_of(Key);
        starting -> starting;
        _ -> ended
    catch
        error:badarg -> none
    end.

%% The row may have been removed or replaced since its state was read.
pid_of(Key) ->
    try ets:lookup_element(?CHILDREN, Key, #child.pid) of
        undefined -> starting;
        Pid -> Pid
    catch
        error:badarg -> none
    end.

%% Returns whether the child has a row here, whatever it does.
-spec is_here(key()) -> boolean().
is_here(Key) ->
    running(Key) =/= none.

%% Returns up to Count keys that follow this one in the table.
-spec some_after(key(), Count :: non_neg_integer()) -> [row_key()].
some_after(_Key, 0) ->
    [];
some_after(Key, Count) ->
    try ets:next(?CHILDREN, Key) of
        '$end_of_table' -> [];
        Next -> [Next | some_after(Next, Count - 1)]
    catch
        error:badarg -> []
    end.

%% Returns the child that has, or had, that pid.
-spec by_pid(pid()) -> child() | undefined.
by_pid(Pid) -> by_index(Pid, #child.pid, Pid).

-spec by_keeper(pid()) -> child() | undefined.
by_keeper(Keeper) -> by_index({keeper, Keeper}, #child.keeper, Keeper).

by_index(Entry, Field, Pid) ->
    case ets:lookup(?PIDS, Entry) of
        [{_, Key}] = Found ->
            case lookup(Key) of
                #child{} = Child when element(Field, Child) =:= Pid -> Child;
                _ ->
                    %% The row may have been renamed between the two lookups.
                    case ets:lookup(?PIDS, Entry) of
                        Found -> undefined;
                        _ -> by_index(Entry, Field, Pid)
                    end
            end;
        [] -> undefined
    end.

%% Returns all instances, those of each supervisor in their start order.
-spec all() -> [child()].
all() ->
    lists:keysort(#child.seq, ets:tab2list(?CHILDREN)).

%% Returns the supervisor's children in their start order.
-spec of_supervisor(supervisorring:sup()) -> [child()].
of_supervisor(Sup) ->
    lists:keysort(#child.seq, ets:match_object(?CHILDREN, #child{key = {Sup, '_'}, _ = '_'})).

%% Returns the same, followed by the supervisor's candidates and retired instances.
-spec instances(supervisorring:sup()) -> [child()].
instances(Sup) ->
    of_supervisor(Sup) ++ ets:match_object(?CHILDREN, #child{key = {Sup, '_', '_'}, _ = '_'}).

%% Returns the supervisor's children that still have a row, although their processes have exited.
-spec dead(supervisorring:sup()) -> [key()].
dead(Sup) ->
    [Key || {Pid, Key} <- ets:match_object(?PIDS, {'_', {Sup, '_'}}),
            is_pid(Pid), node(Pid) =:= node(), not is_process_alive(Pid)].

%% Returns the instances that have been handed off or passivated, and may not have ended yet.
-spec retired() -> [pid()].
retired() -> [Pid || #child{key = {_, _, {retired, Pid}}} <- ets:tab2list(?CHILDREN)].

%% Makes the candidate of that pid the child's instance, unless it has ended. Its keeper looks the
%% row up only after that, so it finds the new one.
-spec adopt(key(), pid(), Place :: pos_integer()) -> boolean().
adopt(Key, Pid, Place) ->
    case by_pid(Pid) of
        #child{key = {_, _, {candidate, _}}, state = running, stand_in = StandIn} = Child ->
            _ = [retire(Old) || #child{pid = Old} <- [lookup(Key)], is_pid(Old)],
            rename(Child#child{seq = Place, stand_in = none}, Key),
            _ = [StandIn ! {?ORDER, adopted} || is_pid(StandIn)],
            keep_if_alive(Pid, Key);
        _ -> false
    end.

%% The instance of that pid is not found by the child's name any more.
-spec retire(pid()) -> ok.
retire(Pid) ->
    case by_pid(Pid) of
        #child{key = {Sup, Id}} = Child ->
            Key = {Sup, Id, {retired, Pid}},
            rename(Child, Key),
            _ = keep_if_alive(Pid, Key),
            ok;
        _ -> ok
    end.

keep_if_alive(Pid, Key) ->
    case is_process_alive(Pid) of
        true -> true;
        false -> remove(Key), false
    end.

rename(#child{key = Before, pid = Pid, keeper = Keeper} = Child, Key) ->
    true = ets:insert(?CHILDREN, Child#child{key = Key}),
    true = ets:insert(?PIDS, {Pid, Key}),
    _ = ets:update_element(?PIDS, {keeper, Keeper}, {2, Key}),
    true = ets:delete(?CHILDREN, Before).

%% Sets fields of a child's row, which may be gone already.
-spec update(row_key(), [{Position :: pos_integer(), Value :: term()}]) -> ok.
update(Key, Fields) ->
    _ = ets:update_element(?CHILDREN, Key, Fields),
    ok.

-spec remove(row_key()) -> ok.
remove(Key) ->
    _ = [ets:delete(?PIDS, Entry) || Child <- ets:take(?CHILDREN, Key), Entry <- entries(Child)],
    ok.

entries(#child{pid = Pid, keeper = Keeper}) when is_pid(Pid) -> [Pid, {keeper, Keeper}];
entries(#child{token = Token, state = {failed, _}, keeper = Keeper}) -> [Token, {keeper, Keeper}];
entries(#child{keeper = Keeper}) -> [{keeper, Keeper}].

%% Forgets the start of that token, which has failed.
-spec remove_failed(Token :: integer()) -> ok.
remove_failed(Token) ->
    case ets:take(?PIDS, Token) of
        [{_, Key}] ->
            case lookup(Key) of
                #child{token = Token, state = {failed, _}} -> remove(Key);
                _ -> ok
            end;
        [] ->
            ok
    end.
