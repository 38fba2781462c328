#!/usr/bin/env escript
%% Pages about the modules that applications call, from their documentation chunks:
%%   modules.escript _build/default/lib/supervisorring DIRECTORY
-mode(compile).

-define(MODULES, [{"elixir-supervisorring", "Supervisorring", 'Elixir.Supervisorring'},
                  {"elixir-supervisorring-child", "Supervisorring.Child",
                   'Elixir.Supervisorring.Child'},
                  {"elixir-supervisorring-server", "Supervisorring.Server",
                   'Elixir.Supervisorring.Server'},
                  {"elixir-supervisorring-test", "Supervisorring.Test",
                   'Elixir.Supervisorring.Test'},
                  {"elixir-supervisorring-sandbox", "Supervisorring.Sandbox",
                   'Elixir.Supervisorring.Sandbox'},
                  {"elixir-nanoring", "NanoRing", 'Elixir.NanoRing'},
                  {"elixir-distributedsupervisor", "DistributedSupervisor",
                   'Elixir.DistributedSupervisor'},
                  {"elixir-distributedsupervisor-listener", "DistributedSupervisor.Listener",
                   'Elixir.DistributedSupervisor.Listener'},
                  {"erlang-supervisorring", "supervisorring", supervisorring},
                  {"erlang-dyn_child_handler", "dyn_child_handler", dyn_child_handler}]).

main([Application, Dir]) ->
    true = code:add_patha(filename:join(Application, "ebin")),
    write(Dir, "modules", ["# Elixir and Erlang modules\n\n",
                           [["- @subpage ", File, "\n"] || {File, _, _} <- ?MODULES]]),
    [write(Dir, File, ["# ", Title, "\n\n", page(Module)]) || {File, Title, Module} <- ?MODULES].

write(Dir, File, Text) ->
    ok = file:write_file(filename:join(Dir, File ++ ".md"), unicode:characters_to_binary(Text)).

page(Module) ->
    {ok, {docs_v1, _, _, _, OfModule, _, Entries}} = code:get_doc(Module),
    Exports = Module:module_info(exports),
    [text(OfModule),
     [entry(Entry) || {{callback, _, _}, _, _, _, _} = Entry <- Entries],
     [entry(Entry) || {{function, Name, Arity}, _, _, #{}, _} = Entry <- Entries,
                      lists:member({Name, Arity}, Exports)],
     [["\n## Types\n\n```erlang\n", [signature(Meta) || {{type, _, _}, _, _, _, Meta} <- Types], "```\n"]
      || Types <- [[Type || {{type, _, _}, _, _, _, _} = Type <- Entries]], Types =/= []]].

entry({{Kind, Name, Arity}, _, _, Doc, Meta}) ->
    ["\n## ", atom_to_list(Name), "/", integer_to_list(Arity), [" (callback)" || Kind =:= callback],
     "\n\n```erlang\n", signature(Meta), "```\n\n", text(Doc)].

signature(#{signature := Forms}) ->
    [re:replace(erl_pp:attribute(Form, [{encoding, unicode}]),
                "^(-spec |-callback )|^ {" ++ indentation(Form) ++ "}", "", [global, multiline])
     || Form <- Forms].

indentation({attribute, _, callback, _}) -> "10";
indentation({attribute, _, spec, _}) -> "6";
indentation(_Type) -> "0".

text(#{<<"en">> := Markdown}) when is_binary(Markdown) -> [Markdown, "\n"];
text(#{<<"en">> := Html}) -> [html(Html), "\n"];
text(none) -> "".

%% Text keeps what Doxygen would take for a command, a tag or emphasis.
html(Text) when is_binary(Text) -> re:replace(Text, "[][<>@#%\\\\*_]", "\\\\&", [global]);
html({p, _, Html}) -> ["\n", html(Html), "\n"];
html({Tag, _, Html}) -> io_lib:format("<~s>~ts</~s>", [Tag, html(Html), Tag]);
html(Html) -> lists:map(fun html/1, Html).
