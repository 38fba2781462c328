%% Tells what a process is to a child: its keeper, one of its own processes, or a callback that runs
%% for it. Lookups and checkpoints depend on who asks.
-module(supervisorring_identity).

-include("../supervisorring.hrl").

-export([own_child/0, is_keeper/2, dictionary/1, starts/1, is_transfer/0, self_if_own/1]).

%% Returns the child that is the calling process or one of its ancestors. While a child starts, only
%% its keeper knows its name.
-spec own_child() -> supervisorring_children:row_key() | undefined.
own_child() ->
    own_child([self() | get('$ancestors')]).

own_child([Pid | Older]) when is_pid(Pid), node(Pid) =:= node() ->
    case supervisorring_children:by_pid(Pid) of
        #child{key = Key} -> Key;
        undefined -> starting_child(Pid, Older)
    end;
own_child([_ | Older]) -> own_child(Older);
own_child(_) -> undefined.

starting_child(Pid, Older) ->
    case [Key || {?KEEPER_KEY, Key} <- dictionary(Pid), is_keeper(Pid, Key)] of
        [Key] -> Key;
        [] -> own_child(Older)
    end.

%% The keeper of an aborted start has lost its row, maybe to a new instance.
-spec is_keeper(pid(), supervisorring_children:row_key()) -> boolean().
is_keeper(Pid, Key) ->
    case supervisorring_children:lookup(Key) of
        #child{keeper = Pid} -> true;
        _ -> false
    end.

%% Returns the empty list for a process that has ended.
-spec dictionary(pid()) -> [{Key :: term(), Value :: term()}].
dictionary(Pid) ->
    case process_info(Pid, dictionary) of
        {dictionary, Dictionary} -> Dictionary;
        undefined -> []
    end.

%% Returns whether the calling process is a keeper that runs the start function of that child.
-spec starts(supervisorring_children:key()) -> boolean().
starts({Sup, Id}) ->
    case get(?KEEPER_KEY) of
        {Sup, Id} -> true;
        {Sup, Id, _Candidate} -> true;
        _ -> false
    end.

%% Returns whether the calling process runs migrate/3 or conflict/3.
-spec is_transfer() -> boolean().
is_transfer() -> get(?TRANSFER_KEY) =:= runner.

%% A callback that looks up its own server finds self(), as it would in a gen_server.
-spec self_if_own(Found) -> Found when Found :: pid() | undefined.
self_if_own(Found) ->
    case get(?HANDLER_KEY) =/= undefined andalso process_info(self(), parent) of
        {parent, Found} -> self();
        _ -> Found
    end.
