%% Finds what some members could not decode in a term, before it is sent to them.
%%
%% The limits are those of cnode/otp/term/extent.h and cnode/otp/dist/limits.h. The BEAM has to know
%% them for what it sends itself, since a node closes the connection on a term that it cannot
%% decode.
-module(supervisorring_term).

-export([hazards/1, check/2, has_distinct_zero/1]).

%% A part of a term that not every member decodes. Older releases of OTP lack the first two, newer
%% ones the third, and C++ the first and the last.
-type hazard() :: both_zeros | native_record | huge_integer | {beyond_cpp, Cause :: binary()}.
-type reason() :: {unsupported_term, Cause :: binary()}.
-export_type([hazard/0, reason/0]).

-define(MAX_DEPTH, 9900).
-define(MAX_ELEMENTS, 8000000).
-define(MAX_INTEGER_BYTES, 524280).
-define(ASK_MS, 2000).

%% Returns each kind once. It looks into closures, but not into native records.
-spec hazards(term()) -> [hazard()].
hazards(Term) ->
    case walk(Term, ?MAX_DEPTH, {0, []}) of
        {Count, Found} when Count =< ?MAX_ELEMENTS -> Found;
        {_, Found} -> [{beyond_cpp, <<"it has more than 8 million elements">>} | Found]
    end.

%% Asks the nodes whether they can decode such terms. One that does not answer has no objection.
-spec check([hazard()], [node()]) -> ok | {error, reason()}.
check([], _Nodes) ->
    ok;
check([Hazard | Rest], Nodes) ->
    Answers =
        supervisorring_remote:multicall(Nodes, erlang, binary_to_term, [sample(Hazard)], ?ASK_MS),
    case [Node || {Node, Answer} <- lists:zip(Nodes, Answers), objects(Hazard, Answer)] of
        [] ->
            check(Rest, Nodes);
        [Node | _] ->
            Cause = io_lib:format("~tp cannot hold it: ~ts", [Node, describe(Hazard)]),
            {error, {unsupported_term, unicode:characters_to_binary(Cause)}}
    end.

%% Returns whether the term contains -0.0, and this release of OTP tells that from 0.0.
-spec has_distinct_zero(term()) -> boolean().
has_distinct_zero(Term) -> unsigned(Term) =/= Term.

%% A C node has no binary_to_term/1. It decodes a huge integer, but does not send it on.
objects(_Hazard, {error, {exception, badarg, _}}) -> true;
objects(Hazard, {error, {exception, undef, _}}) -> Hazard =/= native_record;
objects(_Hazard, _Answer) -> false.

sample(both_zeros) -> <<131, 116, 2:32, 70, 1:1, 0:63, 106, 70, 0:64, 106>>;
sample(native_record) -> <<131, 67, 1:32, 1, 119, 1, "m", 119, 1, "r", 119, 1, "x", 106>>;
sample(huge_integer) ->
    <<131, 111, (?MAX_INTEGER_BYTES + 1):32, 0,
      (binary:copy(<<1>>, ?MAX_INTEGER_BYTES + 1))/binary>>;
sample({beyond_cpp, _}) -> term_to_binary([]).

describe(both_zeros) -> <<"it contains a map whose keys differ only as 0.0 and -0.0">>;
describe(native_record) -> <<"it contains a native record, which needs OTP 29">>;
describe(huge_integer) -> <<"it contains an integer of more than 524280 bytes">>;
describe({beyond_cpp, Cause}) -> Cause.

walk(Term, _Depth, Acc)
  when is_atom(Term); is_bitstring(Term); is_pid(Term); is_float(Term); is_reference(Term);
       is_port(Term); Term =:= []; is_integer(Term), abs(Term) < 1 bsl 58 ->
    Acc;
walk(Integer, _Depth, Acc) when is_integer(Integer) ->
    note(abs(Integer) bsr (8 * ?MAX_INTEGER_BYTES) > 0, huge_integer, Acc);
walk(_Container, 0, Acc) ->
    note(true, {beyond_cpp, <<"it is nested deeper than 9900">>}, Acc);
walk(List, Depth, Acc) when is_list(List) ->
    walk_cells(List, Depth - 1, 1, Acc);
walk(Tuple, Depth, Acc) when is_tuple(Tuple) ->
    walk_cells(tuple_to_list(Tuple), Depth - 1, 0, Acc);
walk(Map, Depth, Acc) when is_map(Map) ->
    Keys = maps:keys(Map),
    Noted = note(has_twin_keys(Keys, Map), both_zeros, Acc),
    walk_cells(maps:values(Map), Depth - 1, 0, walk_cells(Keys, Depth - 1, 0, Noted));
walk(Fun, Depth, Acc) when is_function(Fun) ->
    {env, Captured} = erlang:fun_info(Fun, env),
    walk(Captured, Depth, Acc);
walk(_Record, _Depth, Acc) ->
    note(true, native_record, Acc).

walk_cells([Head | Tail], Depth, Cells, Acc) ->
    walk_cells(Tail, Depth, Cells + 1, walk(Head, Depth, Acc));
walk_cells(Tail, Depth, Cells, {Count, Found}) ->
    walk(Tail, Depth, {Count + Cells, Found}).

note(true, Hazard, {Count, Found}) -> {Count, ordsets:add_element(Hazard, Found)};
note(false, _Hazard, Acc) -> Acc.

has_twin_keys(Keys, Map) ->
    Changed = [unsigned(Key) || Key <- Keys, has_distinct_zero(Key)],
    lists:any(fun(Key) -> is_map_key(Key, Map) end, Changed)
        orelse map_size(maps:from_keys(Changed, [])) < length(Changed).

unsigned(Zero) when is_float(Zero), Zero == 0 -> 0.0;
unsigned([Head | Tail]) -> [unsigned(Head) | unsigned(Tail)];
unsigned(Tuple) when is_tuple(Tuple) -> list_to_tuple(unsigned(tuple_to_list(Tuple)));
unsigned(Map) when is_map(Map) -> maps:from_list(unsigned(maps:to_list(Map)));
unsigned(Other) -> Other.
