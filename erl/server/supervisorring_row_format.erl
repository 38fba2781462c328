%% The stored form of the rows that a server keeps beside its state, and the queries for them.
%% docs/internals/formats.md has the format, and cnode/worker/rows/row_format.h is its C++ twin.
-module(supervisorring_row_format).

-export([name/2, key/1, bounds/1, all/0, encode/2, decode/1, cost/2]).

-type collection() :: atom().
-type key() :: integer() | binary().
%% Names sort as their keys do.
-type name() :: binary().
-type side() :: first | last.
%% A range has the names from From, and below End.
-type query() :: {names, [name()]}
               | {side(), Count :: pos_integer(), From :: name(), End :: name()}.
-export_type([collection/0, key/0, name/0, side/0, query/0]).

-define(FORMAT, 1).
-define(INTEGER_TAG, 1).
-define(BINARY_TAG, 2).
-define(SIGN_BIT, (1 bsl 63)).
%% A whole name has to fit into an entry of PostgreSQL's index.
-define(MAX_KEY_BYTES, 1024).
%% It bounds the number of rows, since a backup or a member that catches up takes all in one step.
-define(LEAST_COST, 256).

%% Raises an error that names what is no collection or key.
-spec name(collection(), key()) -> name().
name(Collection, Key) when is_integer(Key), Key >= -?SIGN_BIT, Key < ?SIGN_BIT ->
    <<(prefix(Collection))/binary, ?INTEGER_TAG, (Key + ?SIGN_BIT):64>>;
name(Collection, Key) when is_binary(Key), byte_size(Key) =< ?MAX_KEY_BYTES ->
    <<(prefix(Collection))/binary, ?BINARY_TAG, Key/binary>>;
name(_Collection, Key) ->
    error({supervisorring, {bad_row_key, Key},
           {expected, <<"an integer of 64 bits, or a binary of at most 1024 bytes">>}}).

prefix(Collection) ->
    case is_atom(Collection) andalso atom_to_binary(Collection) of
        Text when is_binary(Text), byte_size(Text) < 256 ->
            <<"k", (byte_size(Text)), Text/binary>>;
        _ ->
            error({supervisorring, {bad_collection, Collection},
                   {expected, <<"an atom of at most 255 bytes">>}})
    end.

-spec key(name()) -> key().
key(<<"k", Size, _:Size/binary, ?INTEGER_TAG, Ordered:64>>) -> Ordered - ?SIGN_BIT;
key(<<"k", Size, _:Size/binary, ?BINARY_TAG, Key/binary>>) -> binary:copy(Key).

%% Returns the range of a whole collection.
-spec bounds(collection()) -> {From :: name(), End :: name()}.
bounds(Collection) ->
    Prefix = prefix(Collection),
    {Prefix, <<Prefix/binary, (?BINARY_TAG + 1)>>}.

%% A write that erases this name erases all rows.
-spec all() -> name().
all() -> <<"k">>.

-spec encode(Version :: pos_integer(), Value :: term()) -> binary().
encode(Version, Value) -> term_to_binary({?FORMAT, Version, Value}, [{minor_version, 2}]).

-spec decode(binary()) -> {Version :: pos_integer(), Value :: term()}.
decode(Bytes) ->
    case binary_to_term(Bytes) of
        {?FORMAT, Version, Value} -> {Version, Value};
        _ -> exit({bad_state, unknown_format})
    end.

%% Returns how much the row counts toward the limits.
-spec cost(name(), Bytes :: binary()) -> pos_integer().
cost(Name, Bytes) -> max(?LEAST_COST, byte_size(Name) + byte_size(Bytes)).
