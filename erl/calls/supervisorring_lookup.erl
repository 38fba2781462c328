%% Finds a child's owner and process, and the node that answers a request. A member that runs the
%% supervisor uses its own tables and port program, and any other node acts as a client.
-module(supervisorring_lookup).

-export([find/2, whereis_name/1, ask/2, change/2]).

-spec find(supervisorring:sup(), supervisorring:id()) -> node().
find(Sup, Id) ->
    case whereis(Sup) of
        undefined -> ask(find, [Sup, Id]);
        _ -> found(supervisorring_ring:owner(Sup, Id), Sup, Id)
    end.

%% Some ids are placed by the program only, and so are the children of a cordoned member.
found(undecided, Sup, Id) -> ask(find, [Sup, Id]);
found(Node, Sup, Id) ->
    case supervisorring_ring:has_own_owners(Sup) andalso supervisorring_routing:has_cordon() of
        true -> ask(find, [Sup, Id]);
        false -> Node
    end.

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
ask(Function, Args) ->
    case is_answered_here(Function, Args) of
        true -> supervisorring_member:request(Function, Args);
        false -> supervisorring_client:ask(Function, Args)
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
