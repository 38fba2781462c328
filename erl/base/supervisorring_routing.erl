%% The facts that route a request, apart from the hash ring. They are read from the recovery state,
%% so a caller on a member has them without a request to the port program.
-module(supervisorring_routing).

-export([has_gate/1, is_ours/1, pin/2, has_cordon/0, is_bypassed/2, handoff_phase/2, is_ending/2]).

%% C nodes and legacy members have no gate. Returns `unknown' until the program knows the member.
-spec has_gate(node()) -> boolean() | unknown.
has_gate(Node) ->
    case gate(Node) of
        legacy -> false;
        Known -> Known
    end.

%% Returns whether the member has said hello, which a legacy member never does.
-spec is_ours(node()) -> boolean().
is_ours(Node) -> is_boolean(gate(Node)).

-spec gate(node()) -> boolean() | legacy | unknown.
gate(Node) when Node =:= node() -> true;
gate(Node) -> supervisorring_recovery:get({gate, Node}, unknown).

%% Returns the position of a pinned child on the ring, or the node for which it waits.
-spec pin(supervisorring:sup(), supervisorring:id()) -> <<_:160>> | node() | none.
pin(Sup, Id) -> supervisorring_recovery:get({pinned, Sup, Id}, none).

%% Returns whether any member is cordoned.
-spec has_cordon() -> boolean().
has_cordon() -> supervisorring_recovery:get(cordoned, false).

%% Returns whether some of the owner's children run on other members, because it cannot take them.
-spec is_bypassed(supervisorring:sup(), Owner :: node()) -> boolean().
is_bypassed(Sup, Owner) ->
    lists:member(Owner, maps:get(Sup, supervisorring_recovery:get(bypassed, #{}), [])).

%% Returns whether the port program is terminating that child of this member, or is about to.
-spec is_ending(supervisorring:sup(), supervisorring:id()) -> boolean().
is_ending(Sup, Id) -> supervisorring_recovery:get({child, Sup, Id}, running) =/= running.

%% A child of this member is `stopping' while it is terminated ahead of its new instance, and
%% `committing' until the target has answered the commit.
-spec handoff_phase(supervisorring:sup(), supervisorring:id()) -> stopping | committing | none.
handoff_phase(Sup, Id) ->
    case supervisorring_recovery:get({handoff, Sup, Id}, none) of
        Commit when is_tuple(Commit) -> committing;
        Phase -> Phase
    end.
