%% The position of a key on the hash ring: SHA-1 of its external term, as
%% cnode/cluster/hash_ring/key_digest.cpp computes it. Maps are written in the order of their keys.
%% Up to OTP 25 term_to_binary/2 does that too, and later releases order atoms differently in each
%% VM.
-module(supervisorring_key).

-export([has_digest/1, check_id/1, is_oversized/1, check_idempotency_key/1, digest/2]).

-type format() :: 25 | 26.
-type checked() :: ok | {error, {unsupported_term, Cause :: binary()}}.

-define(MAX_MAP_SIZE, 32).
-define(MAX_DEPTH, 250).
%% The port program refuses an id that is nested so deeply, or has a map more deeply inside.
-define(MAX_ID_DEPTH, 9900).
-define(MAX_MAP_DEPTH, 256).
%% The embedded store takes no larger ones. cnode/otp/term/extent.h has the same.
-define(MAX_ID_MIB, 32).
-define(MAX_IDEMPOTENCY_KEY_MIB, 64).

%% Returns an error for an id that no member can place.
-spec check_id(term()) -> checked().
check_id(Id) ->
    try check_id(Id, 1)
    catch throw:Cause -> {error, {unsupported_term, Cause}}
    end.

%% Whether the binaries of an id alone are too large for the embedded store.
-spec is_oversized(term()) -> boolean().
is_oversized(Id) -> binary_bytes(Id) > ?MAX_ID_MIB bsl 20.

binary_bytes(Binary) when is_binary(Binary) -> byte_size(Binary);
binary_bytes(Map) when is_map(Map) -> binary_bytes(maps:to_list(Map));
binary_bytes(Tuple) when is_tuple(Tuple) -> binary_bytes(tuple_to_list(Tuple));
binary_bytes([Head | Tail]) -> binary_bytes(Head) + binary_bytes(Tail);
binary_bytes(_Leaf) -> 0.

-spec check_idempotency_key(term()) -> checked().
check_idempotency_key(Key) ->
    case erlang:external_size(Key) =< ?MAX_IDEMPOTENCY_KEY_MIB bsl 20 of
        true -> ok;
        false ->
            Cause = io_lib:format("the idempotency key is refused, since it is larger than ~b MiB",
                                  [?MAX_IDEMPOTENCY_KEY_MIB]),
            {error, {unsupported_term, iolist_to_binary(Cause)}}
    end.

check_id(Map, _Depth) when map_size(Map) > ?MAX_MAP_SIZE ->
    throw(<<"the id has a map of more than 32 keys">>);
check_id(Map, Depth) when is_map(Map), Depth > ?MAX_MAP_DEPTH ->
    throw(<<"the id has a map that is nested more than 256 levels deep">>);
check_id(Map, Depth) when is_map(Map) -> check_inside(maps:keys(Map) ++ maps:values(Map), Depth);
check_id(Tuple, Depth) when is_tuple(Tuple) -> check_inside(tuple_to_list(Tuple), Depth);
check_id([_ | _] = List, Depth) -> check_inside(List, Depth);
check_id(_Leaf, _Depth) -> ok.

check_inside(_Terms, Depth) when Depth >= ?MAX_ID_DEPTH ->
    throw(<<"the id is nested 9900 levels deep or more">>);
check_inside([Head | Tail], Depth) -> check_id(Head, Depth + 1), check_inside(Tail, Depth);
check_inside(Tail, Depth) -> check_id(Tail, Depth + 1).

%% Returns false for the rare keys that only the port program places or refuses.
-spec has_digest(term()) -> boolean().
has_digest(Key) -> has_digest(Key, ?MAX_DEPTH).

%% Atoms are written as that release of OTP writes them. REQUIRES: has_digest(Key).
-spec digest(term(), format()) -> <<_:160>>.
digest(Key, Format) ->
    Options = [{minor_version, Format - 24}],
    case has_map(Key) of
        false -> crypto:hash(sha, term_to_binary(Key, Options));
        true -> crypto:hash(sha, [131 | encode_container(Key, Options)])
    end.

has_digest(_Term, 0) -> false;
%% The order of keys differs from that of lists:sort/1 where they hold floats.
has_digest(Map, Depth) when is_map(Map) ->
    IsSimple = fun(Key) -> is_atom(Key) orelse is_integer(Key) orelse is_binary(Key) end,
    map_size(Map) =< ?MAX_MAP_SIZE andalso lists:all(IsSimple, maps:keys(Map))
        andalso has_digest(maps:values(Map), Depth);
has_digest(Tuple, Depth) when is_tuple(Tuple) -> has_digest(tuple_to_list(Tuple), Depth);
has_digest([Head | Tail], Depth) -> has_digest(Head, Depth - 1) andalso has_digest(Tail, Depth);
%% The program hashes a closure as it receives it, with atoms in UTF-8 on every release.
has_digest(Fun, _Depth) when is_function(Fun) -> erlang:fun_info(Fun, type) =:= {type, external};
%% Newer releases write every port as V4_PORT_EXT, and the program only one with a large number.
has_digest(Term, _Depth) -> not is_port(Term).

has_map({First, Second}) -> has_map(First) orelse has_map(Second);
has_map(Tuple) when is_tuple(Tuple) -> has_map(tuple_to_list(Tuple));
has_map([Head | Tail]) -> has_map(Head) orelse has_map(Tail);
has_map(Term) -> is_map(Term).

encode(Term, Options) ->
    case has_map(Term) of
        true -> encode_container(Term, Options);
        false -> <<131, Body/binary>> = term_to_binary(Term, Options), Body
    end.

encode_container(Map, Options) when is_map(Map) ->
    [<<116, (map_size(Map)):32>>
     | [[encode(Key, Options), encode(Value, Options)]
        || {Key, Value} <- lists:keysort(1, maps:to_list(Map))]];
encode_container(Tuple, Options) when is_tuple(Tuple) ->
    Header = case tuple_size(Tuple) of
                 Size when Size < 256 -> <<104, Size>>;
                 Size -> <<105, Size:32>>
             end,
    [Header | [encode(Element, Options) || Element <- tuple_to_list(Tuple)]];
encode_container(List, Options) ->
    WithTail = encode_cells(List, Options),
    [<<108, (length(WithTail) - 1):32>> | WithTail].

encode_cells([Head | Tail], Options) -> [encode(Head, Options) | encode_cells(Tail, Options)];
encode_cells(Tail, Options) -> [encode(Tail, Options)].
