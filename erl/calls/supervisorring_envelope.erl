%% What a call of a server on demand carries besides its request. docs/internals/servers.md has the
%% formats, and cnode/worker/server/server_protocol.h is the same on a C node.
-module(supervisorring_envelope).

-export([wrap/3, unwrap/1, callers/1, expiry/1, deadline/1]).

-type wall_ms() :: integer().

%% The clock of a server's member may be so much ahead of the caller's.
-define(CLOCK_SKEW_MS, 30000).

%% Adds the servers that wait for a call, and the processes for which its caller works.
-spec wrap([supervisorring:child_name()], Callers :: [pid()], Call :: tuple()) -> tuple().
wrap([], [], Call) -> Call;
wrap(Blocked, Callers, Call) -> {'$request', {'$blocked', Blocked}, 0, 0, Callers, Call}.

%% Returns the servers that wait for a call, and the call itself.
-spec unwrap(Message :: term()) -> {[supervisorring:child_name()], Call :: term()}.
unwrap({'$request', {'$blocked', Blocked}, _, _, _, Call}) -> {Blocked, Call};
unwrap(Call) -> {[], Call}.

%% Returns the `$callers' of the process that has made the call.
-spec callers(Message :: term()) -> [term()].
callers({'$request', {'$blocked', _}, _, _, [_ | _] = Callers, _}) -> Callers;
callers(_Call) -> [].

%% Returns the time after which a server refuses a call with this deadline.
-spec expiry(Deadline :: wall_ms()) -> wall_ms().
expiry(Deadline) -> Deadline + ?CLOCK_SKEW_MS.

%% Returns the time at which the caller of an unwrapped call gives up, by its own clock.
-spec deadline(Call :: term()) -> wall_ms() | none.
deadline({'$request', _Key, Expires, _Keep, _Mode, _Request}) when is_integer(Expires) ->
    Expires - ?CLOCK_SKEW_MS;
deadline(_WithoutId) -> none.
