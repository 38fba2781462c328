%% Finds a child's owner and process, and the node that answers a request. A member that runs the
%% supervisor uses its own tables and port program, and any other node acts as a client.
%%
%% whereis, which_children, start_child and ensure_started never return a pid whose exit the caller
%% has seen (supervisorring_exits). While a child's node is late with that check, whereis trusts the
%% location cache, as a `via' name always does. A lookup of a child that is not in the cache waits
%% for its node.
-module(supervisorring_lookup).

-export([find/2, find/3, whereis/2, whereis_name/1]).
-export([ask/2, ask/3, ask_store/2, ask_encoded/2, change/2]).

%% Users call {Id, Node}, so they get the member that runs the child in place of its owner.
-spec find(supervisorring:sup(), supervisorring:id()) -> node().
find(Sup, Id) ->
    Owner = find(Sup, Id, infinity),
    IsBypassed = whereis(Sup) =/= undefined andalso supervisorring_routing:is_bypassed(Sup, Owner),
    case IsBypassed andalso whereis_name({Sup, Id}) of
        Pid when is_pid(Pid) -> node(Pid);
        _ -> Owner
    end.

-spec find(supervisorring:sup(), supervisorring:id(), timeout()) -> node().
find(Sup, Id, Timeout) ->
    case whereis(Sup) of
        undefined -> ask(find, [Sup, Id], Timeout);
        _ -> found(supervisorring_ring:owner(Sup, Id), Sup, Id, Timeout)
    end.

%% Some ids are placed by the program only, and so are the children of a cordoned member.
found(undecided, Sup, Id, Timeout) -> ask(find, [Sup, Id], Timeout);
found(Node, Sup, Id, Timeout) ->
    case supervisorring_ring:has_own_owners(Sup) andalso supervisorring_routing:has_cordon() of
        true -> ask(find, [Sup, Id], Timeout);
        false -> Node
    end.

%% The location cache may hear of an exit later than the caller, so its pid is checked.
-spec whereis(supervisorring:sup(), supervisorring:id()) -> pid() | undefined.
whereis(Sup, Id) ->
    case whereis_name({Sup, Id}) of
        Pid when is_pid(Pid) -> unless_exited(Sup, Id, Pid);
        None -> None
    end.

unless_exited(Sup, Id, Pid) ->
    case {supervisorring_exits:has_exited(Pid), supervisorring_liveness:is_late(node(Pid))} of
        {true, _} -> ask(whereis, [Sup, Id]);
        %% The cache may have caught up during the wait for that node.
        {false, true} -> whereis_name({Sup, Id});
        {false, false} -> Pid
    end.

%% A request to a `via' name cannot afford that round trip.
-spec whereis_name(supervisorring:child_name()) -> pid() | undefined.
whereis_name(Name) -> supervisorring_identity:self_if_own(look_up(Name)).

look_up({Sup, Id} = Name) ->
    %% The name is free for a new instance, although the old one still runs.
    case supervisorring_identity:starts(Name) orelse supervisorring_places:pid(Name) of
        true -> undefined;
        undefined ->
            case supervisorring_member:runs(Sup) of
                true -> supervisorring_member:whereis_child(Sup, Id);
                false -> supervisorring_client:whereis_child(Sup, Id)
            end;
        Pid ->
            Pid
    end.

%% Makes a request that changes nothing, so a client may repeat it at another member.
-spec ask(Function :: atom(), Args :: [term()]) -> term().
ask(Function, Args) -> ask(Function, Args, infinity).

-spec ask(Function :: atom(), Args :: [term()], timeout()) -> term().
ask(Function, Args, Timeout) ->
    case is_answered_here(Function, Args) of
        true -> supervisorring_member:ask(Function, Args, Timeout);
        false -> supervisorring_client:ask(Function, Args, Timeout)
    end.

%% The same for stored data, which a member also has of a supervisor that nobody runs.
-spec ask_store(Function :: atom(), Args :: [term()]) -> term().
ask_store(Function, Args) ->
    try
        ask(Function, Args)
    catch
        exit:{noproc, _} = Reason ->
            case supervisorring_member:is_here() of
                true -> supervisorring_inputs:request(Function, Args);
                false -> exit(Reason)
            end
    end.

%% A member has the names of all supervisors as atoms, and a client only those that it has used.
-spec ask_encoded(supervisorring:sup() | binary(), Request :: binary()) -> binary().
ask_encoded(Sup, Request) when is_atom(Sup) ->
    ask_store(ask_encoded, [Sup, Request]);
ask_encoded(Name, Request) ->
    Sup = try binary_to_existing_atom(Name) catch error:badarg -> '' end,
    case {Sup, supervisorring_member:is_here()} of
        {'', true} -> supervisorring_inputs:request(ask_encoded, [Name, Request]);
        {_, true} -> ask_encoded(Sup, Request);
        {_, false} -> supervisorring_client:ask(ask_encoded, [Name, Request])
    end.

%% An explanation describes the member that gives it.
is_answered_here(Function, [Sup | _]) when is_atom(Sup), Function =/= explain ->
    supervisorring_member:runs(Sup);
is_answered_here(_Function, _Args) ->
    supervisorring_member:is_here().

-spec change(Function :: atom(), Args :: [term()]) -> term().
change(Function, Args) ->
    case is_answered_here(Function, Args) of
        true -> supervisorring_member:request(Function, Args);
        false -> supervisorring_client:change(Function, Args)
    end.
