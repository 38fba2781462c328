%% Checks that the other members of a GenServerring can hold a payload. One that could not would
%% take no further change from this member.
-module(supervisorring_payload).

-export([check/3]).

%% These are the limits of cnode/cluster/serverring/limits.h and cnode/cluster/crdt/payload_types.h.
-define(MAX_BYTES, (63 bsl 20)).
-define(MAX_NESTING, 16).

%% Only what the change introduces is refused, so a payload can always be repaired.
-spec check(New :: supervisorring_shared:payload(), Old :: supervisorring_shared:payload(),
            Others :: [node()]) -> ok | {error, supervisorring_term:reason()}.
check(_New, _Old, []) ->
    ok;
check(New, Old, Others) ->
    case {has_valid_clock(New), hazards(New)} of
        {false, _} -> {error, {unsupported_term, <<"the number of a dot must be below 2^59">>}};
        {true, []} -> ok;
        {true, Hazards} -> supervisorring_term:check(Hazards -- hazards(Old), Others)
    end.

has_valid_clock(#{'__struct__' := Type, vclock := Clock}) ->
    not is_built_in(Type) orelse supervisorring_clock:is_clock(Clock);
has_valid_clock(_WithoutClock) ->
    true.

hazards(Payload) ->
    TooLarge = [<<"it is larger than 63 MiB">> || erlang:external_size(Payload) > ?MAX_BYTES],
    [{beyond_cpp, Cause} || Cause <- TooLarge ++ lists:usort(type_faults(Payload, 0))]
        ++ supervisorring_term:hazards(Payload).

type_faults(#{'__struct__' := 'Elixir.Crdtex.Map'}, ?MAX_NESTING) ->
    [<<"it nests more than 16 maps">>];
type_faults(#{'__struct__' := 'Elixir.Crdtex.Map', entries := Entries}, Nesting) ->
    [Fault || {Dots, _Tombstone} <- maps:values(Entries), Field <- maps:values(Dots),
              Fault <- type_faults(Field, Nesting + 1)] ++ key_faults(Entries);
type_faults(#{'__struct__' := 'Elixir.Crdtex.Set', entries := Entries}, _Nesting) ->
    key_faults(Entries);
type_faults(#{'__struct__' := Type}, _Nesting) ->
    [<<"it contains a CRDT of a custom type">> || not is_built_in(Type)];
type_faults(_NoStruct, _Nesting) ->
    [].

%% Another member could add 0.0 at the same time, and a merge cannot be refused.
key_faults(Entries) ->
    [<<"an element or a name contains -0.0">>
     || supervisorring_term:has_distinct_zero(maps:keys(Entries))].

is_built_in(Type) ->
    lists:member(Type, ['Elixir.Crdtex.Set', 'Elixir.Crdtex.Counter', 'Elixir.Crdtex.Flag',
                        'Elixir.Crdtex.Reg', 'Elixir.Crdtex.Map']).
