%% The small map that a request to a server on demand can carry, such as the context of a trace.
%% cnode/worker/server/request_meta.h is the same in C++, and docs/internals/protocol.md has the
%% formats.
%%
%% It travels in the external format, and only a reader decodes it. So a map that a node cannot
%% decode costs no request.
%%
%% The form in which a gate casts it never leaves the node, so a cast that a handoff passes on loses
%% its meta. tracing_SUITE checks the formats.
-module(supervisorring_meta).

-export([get/0, put/1, own/0, adopt/1, take_option/1, encode/1, add_note/2, in_notes/1]).
-export([wrap_cast/2, wrap_cast/3, unwrap_cast/1, bare_cast/1, has_meta/1, cast_for/3]).
-export([gate_request/2, from_gate_request/3]).

-compile({no_auto_import, [get/0]}).

-type meta() :: binary() | none.
%% A cast has this form only on its way through one node.
-type cast() :: {'$meta', binary(), Request :: term()} | (Request :: term()).
-export_type([meta/0]).

%% It holds a W3C trace context with some baggage. Each saved message has a copy.
-define(MAX_BYTES, 4096).
-define(NOTE_FORMAT, 1).

%% The calling process

-spec get() -> map().
get() ->
    case own() of
        none -> #{};
        Bytes -> decode(Bytes)
    end.

decode(Bytes) ->
    try binary_to_term(Bytes) of
        #{} = Map -> Map;
        _ -> #{}
    catch
        error:badarg -> #{}
    end.

-spec put(map()) -> ok.
put(Map) -> adopt(encode(Map)).

%% Returns what the requests of this process carry.
-spec own() -> meta().
own() ->
    case get(?MODULE) of
        undefined -> none;
        Bytes -> Bytes
    end.

-spec adopt(meta()) -> ok.
adopt(none) -> _ = erase(?MODULE), ok;
adopt(Bytes) -> _ = put(?MODULE, Bytes), ok.

%% Returns the meta of a request with these options, and the other options.
-spec take_option(Options :: list()) -> {meta(), list()}.
take_option(Options) ->
    case lists:keytake(meta, 1, Options) of
        {value, {meta, Map}, Others} -> {encode(Map), Others};
        _ -> {own(), Options}
    end.

-spec encode(Map :: term()) -> meta().
encode(Map) when Map =:= #{} ->
    none;
encode(#{} = Map) ->
    case term_to_binary(Map, [{minor_version, 2}]) of
        Bytes when byte_size(Bytes) =< ?MAX_BYTES -> Bytes;
        Bytes ->
            error({supervisorring, {meta_too_large, byte_size(Bytes)}, {max_bytes, ?MAX_BYTES}})
    end;
encode(Other) ->
    error({supervisorring, {bad_option, {meta, Other}}, {expected, <<"a map">>}}).

%% The notes of a saved timer or message

-spec add_note(meta(), Notes :: map()) -> map().
add_note(none, Notes) -> Notes;
add_note(Bytes, Notes) -> Notes#{meta => {?NOTE_FORMAT, Bytes}}.

-spec in_notes(Notes :: map()) -> meta().
in_notes(#{meta := {?NOTE_FORMAT, Bytes}}) when is_binary(Bytes) -> Bytes;
in_notes(#{}) -> none.

%% Casts

-spec wrap_cast(meta(), Request :: term()) -> cast().
wrap_cast(none, Request) -> Request;
wrap_cast(Bytes, Request) -> {'$meta', Bytes, Request}.

%% Other children get the bare request.
-spec wrap_cast(supervisorring:sup(), meta(), Request :: term()) -> cast().
wrap_cast(_Sup, none, Request) ->
    Request;
wrap_cast(Sup, Bytes, Request) ->
    case supervisorring_on_demand:may_be(Sup) of
        true -> wrap_cast(Bytes, Request);
        false -> Request
    end.

-spec unwrap_cast(cast()) -> {meta(), Request :: term()}.
unwrap_cast({'$meta', Bytes, Request}) when is_binary(Bytes) -> {Bytes, Request};
unwrap_cast(Request) -> {none, Request}.

-spec bare_cast(cast()) -> Request :: term().
bare_cast({'$meta', Bytes, Request}) when is_binary(Bytes) -> Request;
bare_cast(Request) -> Request.

-spec has_meta(cast()) -> boolean().
has_meta({'$meta', Bytes, _Request}) -> is_binary(Bytes);
has_meta(_Request) -> false.

%% Returns what may be sent to that instance. It may not have been known at first whether the
%% supervisor has servers on demand.
-spec cast_for(supervisorring:sup(), pid(), cast()) -> cast().
cast_for(Sup, Pid, {'$meta', Bytes, Request}) when is_binary(Bytes), node(Pid) =:= node() ->
    wrap_cast(Sup, Bytes, Request);
cast_for(_Sup, _Pid, Cast) ->
    bare_cast(Cast).

%% Returns the call that leaves a cast with a gate.
-spec gate_request(supervisorring:child_name(), cast()) -> tuple().
gate_request(Key, Cast) ->
    case unwrap_cast(Cast) of
        {none, Request} -> {cast, Key, Request, now};
        {Bytes, Request} -> {cast, Key, Request, {now, Bytes}}
    end.

-spec from_gate_request(supervisorring:child_name(), Request :: term(), Where :: term()) -> cast().
from_gate_request({Sup, _Id}, Request, {now, Bytes}) when is_binary(Bytes) ->
    wrap_cast(Sup, Bytes, Request);
from_gate_request(_Key, Request, _Where) ->
    Request.
