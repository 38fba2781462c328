%% Events for the library telemetry, on nodes that have loaded it. This application does not depend
%% on it.
%%
%%   [supervisorring, handoff, start | stop | exception]  a child of this BEAM moves away, with its
%%       state: #{supervisor, id, from, to}, and as telemetry:span/3 has it
%%   [supervisorring, child, state_dropped]  this member has dropped the state of an instance:
%%       #{count => 1}, #{supervisor, id, cause}
%%   [supervisorring, child, failed]  a child of this member waits for its next attempt to start:
%%       #{count => 1}, #{supervisor, id, reason, next_attempt_ms}
%%   [supervisorring, server, Event]  of a server on demand on this BEAM, with #{supervisor, id}.
%%       guides/reference/metrics.md lists the events
%%   [supervisorring, status]  what supervisorring_telemetry:status/0 finds
-module(supervisorring_emitter).

-export([span/1, handoff/2, handoff_killed/2, state_dropped/3, child_failed/4, server/3, status/1]).
-export([server_span/3, dead_letter/1, is_loaded/0]).

%% The events of one span share this metadata.
-spec span(Metadata :: map()) -> map().
span(Metadata) ->
    Metadata#{telemetry_span_context => make_ref()}.

%% Tells of a move that Carry() does.
-spec handoff(Metadata :: map(), Carry :: fun(() -> Result)) -> Result
              when Result :: {ok | error, term()}.
handoff(Metadata, Carry) ->
    Start = erlang:monotonic_time(),
    event(start, #{monotonic_time => Start, system_time => erlang:system_time()}, Metadata),
    try Carry() of
        {ok, _} = Done -> ended(stop, Start, Metadata), Done;
        {error, Why} = Error -> ended(exception, Start, failed(error, Why, [], Metadata)), Error
    catch
        Class:Why:Stack ->
            ended(exception, Start, failed(Class, Why, Stack, Metadata)),
            erlang:raise(Class, Why, Stack)
    end.

%% The process that called handoff/2 was killed after so many milliseconds, since it took too long.
-spec handoff_killed(Metadata :: map(), Ms :: pos_integer()) -> ok.
handoff_killed(Metadata, Ms) ->
    Start = erlang:monotonic_time() - erlang:convert_time_unit(Ms, millisecond, native),
    _ = spawn(fun() -> ended(exception, Start, failed(error, timeout, [], Metadata)) end),
    ok.

%% Tells that the state of an instance is lost.
-spec state_dropped(supervisorring:sup(), supervisorring:id(), Cause :: binary()) -> ok.
state_dropped(Sup, Id, Cause) ->
    execute([supervisorring, child, state_dropped], #{count => 1},
            #{supervisor => Sup, id => Id, cause => Cause}).

%% The delay is `infinity' for a child that is quarantined.
-spec child_failed(supervisorring:sup(), supervisorring:id(), Reason :: term(), timeout()) -> ok.
child_failed(Sup, Id, Reason, DelayMs) ->
    execute([supervisorring, child, failed], #{count => 1},
            #{supervisor => Sup, id => Id, reason => Reason, next_attempt_ms => DelayMs}).

-spec server(activation | passivation | save | retry | refusal | crash, Measurements :: map(),
             {supervisorring:sup(), supervisorring:id()}) -> ok.
server(Event, Measurements, {Sup, Id}) ->
    execute([supervisorring, server, Event], Measurements, #{supervisor => Sup, id => Id}).

%% The message comes in the external format. A C++ sender may have made one that no BEAM decodes.
-spec dead_letter(Metadata :: #{message := binary(), atom() => term()}) -> ok.
dead_letter(#{message := Bytes} = Metadata) ->
    Message = try binary_to_term(Bytes) catch error:badarg -> Bytes end,
    execute([supervisorring, server, dead_letter], #{count => 1}, Metadata#{message := Message}).

%% Spans user code in a server on demand. `callback' is for the `handle_' callbacks.
-spec server_span(callback | init | activate | after_save, Metadata :: map(),
                  Run :: fun(() -> Result)) -> Result when Result :: term().
server_span(Span, Given, Run) ->
    Metadata = span(Given),
    Start = erlang:monotonic_time(),
    execute([supervisorring, server, Span, start],
            #{monotonic_time => Start, system_time => erlang:system_time()}, Metadata),
    try Run() of
        Result ->
            execute([supervisorring, server, Span, stop], since(Start), Metadata),
            Result
    catch
        Class:Why:Stack ->
            execute([supervisorring, server, Span, exception], since(Start),
                    failed(Class, Why, Stack, Metadata)),
            erlang:raise(Class, Why, Stack)
    end.

-spec status(Measurements :: #{atom() => non_neg_integer()}) -> ok.
status(Measurements) -> execute([supervisorring, status], Measurements, #{}).

failed(Class, Why, Stack, Metadata) ->
    Metadata#{kind => Class, reason => Why, stacktrace => Stack}.

ended(What, Start, Metadata) -> event(What, since(Start), Metadata).

since(Start) ->
    Now = erlang:monotonic_time(),
    #{monotonic_time => Now, duration => Now - Start}.

event(What, Measurements, Metadata) ->
    execute([supervisorring, handoff, What], Measurements, Metadata).

execute(Event, Measurements, Metadata) ->
    Library = library(),
    case is_loaded() of
        true -> _ = Library:execute(Event, Measurements, Metadata), ok;
        false -> ok
    end.

-spec is_loaded() -> boolean().
is_loaded() -> erlang:function_exported(library(), execute, 3).

library() -> telemetry.
