%% Gives the Elixir structs in a term the fields that their modules have gained, with the defaults,
%% and compiles its regular expressions again.
-module(supervisorring_structs).

-export([complete/1, complete_and_list/1]).

-spec complete(term()) -> term().
complete(Term) -> element(1, complete_and_list(Term)).

%% Also returns the fields that were added, by the module of their struct.
-spec complete_and_list(term()) -> {term(), [{module(), Fields :: [atom(), ...]}]}.
complete_and_list(Term) ->
    {Gaps, Defaults} = survey(Term, {#{}, #{}}),
    Usable = case Defaults of
                 #{'Elixir.Regex' := _} -> supervisorring_patterns:recompile(Term);
                 _ -> Term
             end,

    case map_size(Gaps) of
        0 -> {Usable, []};
        _ -> {fill(Usable, Defaults), maps:to_list(Gaps)}
    end.

%% Each module is asked once, since the code server searches all folders for a missing one.
survey(#{'__struct__' := Module} = Struct, {Gaps, Defaults})
  when is_atom(Module), not is_map_key(Module, Defaults) ->
    survey(Struct, {Gaps, Defaults#{Module => defaults(Module)}});
survey(#{} = Map, {Gaps, Defaults}) ->
    Found = {note_gaps(Map, with_defaults(Map, Defaults), Gaps), Defaults},
    survey(maps:values(Map), survey(maps:keys(Map), Found));
survey([Head | Tail], Found) -> survey(Tail, survey(Head, Found));
survey(Tuple, Found) when is_tuple(Tuple) -> survey(tuple_to_list(Tuple), Found);
survey(_Leaf, Found) -> Found.

note_gaps(Map, Whole, Gaps) when map_size(Whole) =:= map_size(Map) ->
    Gaps;
note_gaps(#{'__struct__' := Module} = Struct, Whole, Gaps) ->
    Fields = maps:keys(Whole) -- maps:keys(Struct),
    Gaps#{Module => lists:usort(Fields ++ maps:get(Module, Gaps, []))}.

defaults(Module) ->
    try
        #{} = Module:'__struct__'()
    catch
        error:_ ->
            supervisorring_once:log({gone_struct, Module}, warning,
                                    "a saved state or message has the struct ~tp, whose module is "
                                    "gone or defines no struct. It stays as it was saved, and no "
                                    "pattern of a renamed struct matches it. Convert a state in "
                                    "upgrade/2.", [Module]),
            #{}
    end.

with_defaults(#{'__struct__' := Module} = Struct, Defaults) when is_atom(Module) ->
    maps:merge(map_get(Module, Defaults), Struct);
with_defaults(Map, _Defaults) ->
    Map.

fill(#{} = Map, Defaults) ->
    with_defaults(maps:from_list(fill(maps:to_list(Map), Defaults)), Defaults);
fill([Head | Tail], Defaults) -> [fill(Head, Defaults) | fill(Tail, Defaults)];
fill(Tuple, Defaults) when is_tuple(Tuple) -> list_to_tuple(fill(tuple_to_list(Tuple), Defaults));
fill(Leaf, _Defaults) -> Leaf.
