%% @private The events of release 1.0 of the legacy library, on the event manager of earlier ones.
-module('Elixir.NanoRing.Events').

-export([register/0, dispatch/1]).

%% The calling process gets each event as {node_event, Event}, for as long as it lives.
-spec register() -> {ok, pid()}.
register() -> supervisorring_ring_events:register(?MODULE, node_event).

-spec dispatch(Event :: term()) -> ok.
dispatch(Event) -> gen_event:notify(?MODULE, Event).
