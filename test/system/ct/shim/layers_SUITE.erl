%% The structure of erl/: its layers, and the types of the port protocol.
%%
%% The port owner reaches supervisor/ through one handler module. Callers reach a gate only by
%% messages, whereas a gate uses calls/ to pass on the casts that it has held.
-module(layers_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

%% A folder may call those before it.
-define(LAYERS, [base, port, calls, supervisor, server, api, compat, build]).

all() ->
    [every_folder_is_a_layer, no_layer_calls_a_higher_one,
     the_port_calls_no_unknown_module_but_its_handler, the_types_list_the_executed_commands].

every_folder_is_a_layer(_Config) ->
    ?assertEqual(lists:sort(?LAYERS), lists:usort(maps:values(folders()))).

no_layer_calls_a_higher_one(_Config) ->
    Calls = calls(),
    ?assertEqual([], upward(Calls, ?LAYERS)),
    ?assertNotEqual([], upward(Calls, lists:reverse(?LAYERS))).

the_port_calls_no_unknown_module_but_its_handler(_Config) ->
    Folders = folders(),
    Dynamic = [{Function, Arity} || {{Caller, _, _}, {'$M_EXPR', Function, Arity}} <- calls(),
                                    map_get(Caller, Folders) =:= port, Function =/= '$F_EXPR'],
    ?assertEqual(lists:sort(supervisorring_port:behaviour_info(callbacks)), lists:usort(Dynamic)).

%% Dialyzer cannot check this, since the commands come from binary_to_term/1.
the_types_list_the_executed_commands(_Config) ->
    ?assertEqual(declared(lifecycle_command), executed(supervisorring_port, handle_program)),
    ?assertEqual(declared(process_command), executed(supervisorring_orders, carry_out)),
    ?assertEqual(declared(member_command), executed(supervisorring_commands, execute)).

folders() ->
    Sources = filelib:wildcard(filename:join(ring_cluster:root(), "erl/**/*.erl")),
    Name = fun(Path) -> list_to_atom(filename:basename(Path, ".erl")) end,
    maps:from_list([{Name(Source), Name(filename:dirname(Source))} || Source <- Sources]).

%% Returns the calls between modules, including those by `fun M:F/A', apply/3 and spawn/3.
calls() ->
    {ok, Xref} = xref:start([{xref_mode, functions}]),
    [{ok, Module} = xref:add_module(Xref, code:which(Module), [{warnings, false}])
     || Module <- maps:keys(folders())],
    {ok, Calls} = xref:q(Xref, "XC"),
    xref:stop(Xref),
    Calls.

upward(Calls, Layers) ->
    Heights = maps:from_list([{Layer, Height} || {Height, Layer} <- lists:enumerate(Layers)]),
    ByModule = maps:map(fun(_Module, Folder) -> map_get(Folder, Heights) end, folders()),
    [Call || {{Caller, _, _}, {Callee, _, _}} = Call <- Calls,
             maps:get(Callee, ByModule, 0) > map_get(Caller, ByModule)].

%% These two return the tag and the size of each command.
declared(Name) ->
    [Type] = [Body || {attribute, _, type, {Each, Body, []}} <- forms(supervisorring_protocol),
                      Each =:= Name],
    lists:usort([{Tag, length(Elements)} || {type, _, tuple, Elements} <- alternatives(Type),
                                            {atom, _, Tag} <- alternatives(hd(Elements))]).

executed(Module, Name) ->
    [Clauses] = [Body || {function, _, Each, 2, Body} <- forms(Module), Each =:= Name],
    lists:usort([{Tag, 1 + length(Fields)}
                 || {clause, _, [{tuple, _, [{atom, _, Tag} | Fields]}, _], _, _} <- Clauses]).

alternatives({type, _, union, Types}) -> Types;
alternatives(Type) -> [Type].

forms(Module) ->
    {ok, {_, [{abstract_code, {_, Forms}}]}} = beam_lib:chunks(code:which(Module), [abstract_code]),
    Forms.
