%% Gives the Elixir structs in a term the fields that their modules have gained, with the defaults,
%% and compiles its regular expressions again.
-module(supervisorring_structs).

-export([complete/1]).

-spec complete(term()) -> term().
complete(Term) ->
    {HasGaps, Defaults} = survey(Term, {false, #{}}),
    Usable = case Defaults of
                 #{'Elixir.Regex' := _} -> supervisorring_patterns:recompile(Term);
                 _ -> Term
             end,

    case HasGaps of
        false -> Usable;
        true -> fill(Usable, Defaults)
    end.

%% Each module is asked once, since the code server searches all folders for a missing one.
survey(#{'__struct__' := Module} = Struct, {HasGaps, Defaults})
  when is_atom(Module), not is_map_key(Module, Defaults) ->
    survey(Struct, {HasGaps, Defaults#{Module => defaults(Module)}});
survey(#{} = Map, {HasGaps, Defaults}) ->
    Found = {HasGaps orelse map_size(with_defaults(Map, Defaults)) > map_size(Map), Defaults},
    survey(maps:values(Map), survey(maps:keys(Map), Found));
survey([Head | Tail], Found) -> survey(Tail, survey(Head, Found));
survey(Tuple, Found) when is_tuple(Tuple) -> survey(tuple_to_list(Tuple), Found);
survey(_Leaf, Found) -> Found.

defaults(Module) ->
    try
        #{} = Module:'__struct__'()
    catch
        error:_ ->
            supervisorring_once:log({gone_struct, Module}, warning,
                                    "a saved state, message or child spec has the struct ~tp, "
                                    "whose module is gone or defines no struct. It stays as it was "
                                    "saved, and no pattern of a renamed struct matches it. Convert "
                                    "a state in upgrade/2.", [Module]),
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
