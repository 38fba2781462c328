%% Tells whether a request for a child can do without the port program, because that would only find
%% the child running here. Whether a handoff has paused the child is known to the gate.
%%
%% Such a child is *steady*: this member owns and runs it, is not terminating it, and has not paused
%% it. A function of `exec' then runs without the port program. It takes a ticket from the gate, so
%% a handoff waits for it. The port program gets every other request, and also a function or result
%% that some member might not decode.
%%
%% `ensure_started' asks the same question about a cached pid, once the owner has answered
%% `already_started' for that pid and spec.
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
