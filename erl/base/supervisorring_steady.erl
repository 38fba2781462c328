%% Tells whether a request for a child can do without the port program, because that would only find
%% the child running here. Whether a handoff has paused the child is known to the gate.
-module(supervisorring_steady).

-export([pid/1, is/2]).

%% Returns the child's process if this member owns the child, runs it, and is not terminating it.
-spec pid(supervisorring_children:key()) -> pid() | undefined.
pid({Sup, Id} = Key) ->
    Pid = supervisorring_children:running(Key),
    IsSteady = is_pid(Pid) andalso supervisorring_ring:is_settled() andalso
        not supervisorring_routing:is_ending(Sup, Id) andalso
        supervisorring_ring:owner(Sup, Id) =:= node(),
    case IsSteady of
        true -> Pid;
        false -> undefined
    end.

%% Returns whether that is this process, and it is alive.
-spec is(supervisorring_children:key(), pid()) -> boolean().
is(Key, Pid) ->
    pid(Key) =:= Pid andalso node(Pid) =:= node() andalso is_process_alive(Pid).
