%% What a call of a server on demand carries besides its request. docs/internals/protocol.md has the
%% formats, and cnode/worker/server/server_protocol.h is the same on a C node.
-module(supervisorring_envelope).

-export([wrap/4, unwrap/1, callers/1, meta/1, expiry/1, deadline/1]).

-type wall_ms() :: integer().

%% The clock of a server's member may be so much ahead of the caller's.
-define(CLOCK_SKEW_MS, 30000).

%% Adds the servers that wait for a call, the processes for which its caller works, and its meta.
-spec wrap([supervisorring:child_name()], Callers :: [pid()], supervisorring_meta:meta(),
           Call :: tuple()) -> tuple().
wrap([], [], none, Call) -> Call;
wrap(Blocked, Callers, none, Call) -> {'$request', {'$blocked', Blocked}, 0, 0, Callers, Call};
wrap(Blocked, Callers, Meta, Call) ->
    {'$request', {'$blocked', Blocked}, 0, 0, {Callers, Meta}, Call}.

%% Returns the servers that wait for a call, and the call itself.
-spec unwrap(Message :: term()) -> {[supervisorring:child_name()], Call :: term()}.
unwrap({'$request', {'$blocked', Blocked}, _, _, _, Call}) -> {Blocked, Call};
%% The dispatcher has no envelope, so its meta stands beside the mode.
unwrap({'$request', Key, Expires, Keep, {Mode, _Meta}, Request}) ->
    {[], {'$request', Key, Expires, Keep, Mode, Request}};
unwrap(Call) -> {[], Call}.

%% Returns the `$callers' of the process that has made the call.
-spec callers(Message :: term()) -> [term()].
callers({'$request', {'$blocked', _}, _, _, [_ | _] = Callers, _}) -> Callers;
callers({'$request', {'$blocked', _}, _, _, {[_ | _] = Callers, _Meta}, _}) -> Callers;
callers(_Call) -> [].

-spec meta(Message :: term()) -> supervisorring_meta:meta().
meta({'$request', _, _, _, {_CallersOrMode, Meta}, _}) when is_binary(Meta) -> Meta;
meta(_Call) -> none.

%% Returns the time after which a server refuses a call with this deadline.
-spec expiry(Deadline :: wall_ms()) -> wall_ms().
expiry(Deadline) -> Deadline + ?CLOCK_SKEW_MS.

%% Returns the time at which the caller of an unwrapped call gives up, by its own clock.
-spec deadline(Call :: term()) -> wall_ms() | none.
deadline({'$request', _Key, Expires, _Keep, _Mode, _Request}) when is_integer(Expires) ->
    Expires - ?CLOCK_SKEW_MS;
deadline(_WithoutId) -> none.
