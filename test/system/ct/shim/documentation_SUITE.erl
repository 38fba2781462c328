%% What `h' shows, and what Dialyzer reads.
-module(documentation_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

all() ->
    [every_export_has_a_spec, the_users_modules_are_documented,
     elixirs_module_has_all_functions, each_function_has_one_signature,
     both_server_modules_have_the_same_callbacks].

every_export_has_a_spec(_Config) ->
    Missing = [{Module, Function}
               || Module <- modules(), Function <- exports(Module),
                  not lists:member(Function, specs(Module))],
    ?assertEqual([], Missing).

the_users_modules_are_documented(_Config) ->
    [?assertEqual([], undocumented(Module)) || Module <- users_modules()],
    ok.

%% `Supervisorring' lacked `leave' and `status', which `:supervisorring' has.
elixirs_module_has_all_functions(_Config) ->
    OfClients = [{locate, 2}, {place, 2}, {definition, 1}, {store, 1},
                 {stored_page, 2}, {may_repeat, 2}, {cluster, 1}, {keep_child, 3},
                 {forget_child, 2}, {states_page, 2}, {carry_out_removal, 2},
                 {call_outcomes, 2}, {is_serving, 0}, {owners, 1},
                 {find_id, 2}, {ask_encoded, 2}, {stay_in_cluster, 1},
                 {cast_in_order, 4}, {cast_all, 2}],
    Renamed = #{{'handoff?', 0} => {is_handoff, 0}, {stream, 3} => {fold, 5},
                {stream, 4} => {fold, 6}, {stored_ids, 1} => {fold_stored, 3},
                {stored, 1} => {fold_states, 3}},
    InElixir = [maps:get(F, Renamed, F) || F <- exports('Elixir.Supervisorring')],
    ?assertEqual([], exports(supervisorring) -- (InElixir ++ OfClients)).

%% IEx printed a line for each argument. EDoc calls an argument X1 or Arg1 if it finds no name.
each_function_has_one_signature(_Config) ->
    ?assertEqual([], [{Module, Signatures}
                      || Module <- users_modules(),
                         {ok, {docs_v1, _, _, _, _, _, Entries}} <- [code:get_doc(Module)],
                         {{function, _, _}, _, Signatures, #{}, _} <- Entries,
                         length(Signatures) =/= 1 orelse
                             re:run(Signatures, "[( ](x|arg)\\d", [caseless]) =/= nomatch]).

both_server_modules_have_the_same_callbacks(_Config) ->
    [?assertEqual(supervisorring_server:behaviour_info(Which),
                  'Elixir.Supervisorring.Server':behaviour_info(Which))
     || Which <- [callbacks, optional_callbacks]].

users_modules() ->
    _ = application:load(supervisorring),
    {ok, Contents} = file:consult(filename:join(ring_cluster:root(), "docs/html/contents.config")),
    lists:append([Modules || {modules, _Title, Modules} <- Contents]).

undocumented(Module) ->
    {ok, {docs_v1, _, _, _, OfModule, _, Entries}} = code:get_doc(Module),
    [Module || not is_map(OfModule)]
        ++ [{Module, Name, Arity} || {{function, Name, Arity}, _, _, none, _} <- Entries,
                                     lists:member({Name, Arity}, exports(Module))]
        ++ [{Module, Key} || {{Kind, Name, Arity} = Key, _, _, none, _} <- Entries,
                             Kind =:= callback orelse
                                 Kind =:= type andalso lists:member({Name, Arity}, types(Module))].

types(Module) -> lists:append([Types || {attribute, _, export_type, Types} <- forms(Module)]).

forms(Module) ->
    {ok, {_, [{abstract_code, {_, Forms}}]}} = beam_lib:chunks(code:which(Module), [abstract_code]),
    Forms.

modules() ->
    _ = application:load(supervisorring),
    {ok, Modules} = application:get_key(supervisorring, modules),
    Modules.

exports(Module) ->
    Module:module_info(exports) -- [{module_info, 0}, {module_info, 1}, {behaviour_info, 1}].

specs(Module) ->
    [case Name of
         {_, Function, Arity} -> {Function, Arity};
         Function -> Function
     end || {attribute, _, spec, {Name, _}} <- forms(Module)].
