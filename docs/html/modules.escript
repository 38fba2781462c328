#!/usr/bin/env escript
%% Writes what Doxygen needs for contents.config: a page for each group, a page for each public
%% module from its documentation chunk, and the list of these and all other pages.
%%   modules.escript _build/default/lib/supervisorring _build/docs/modules
-mode(compile).

main([Application, Dir]) ->
    true = code:add_patha(filename:join(Application, "ebin")),
    {ok, Contents} = file:consult("docs/html/contents.config"),
    Groups = [group(Group, Dir) || Group <- Contents],
    Index = write(filename:join(Dir, "groups.dox"), lists:map(fun group_page/1, Groups)),
    Files = [Index | lists:append([Pages || {_Label, _Title, Pages} <- Groups])],
    write(filename:join(Dir, "Doxyfile"), [["INPUT += ", File, "\n"] || File <- Files]).

write(File, Text) ->
    ok = file:write_file(File, unicode:characters_to_binary(Text)),
    File.

group({pages, Title, Folder, Files}, _Dir) ->
    {label(Folder), Title, [resolve(Folder, File) || File <- Files]};
group({modules, Title, Modules}, Dir) ->
    Label = ["api_", string:lowercase(string:replace(Title, " ", "_", all))],
    {Label, Title, [write(filename:join(Dir, file_of(M)), page(M)) || M <- Modules]}.

group_page({Label, Title, Pages}) ->
    ["/** @page ", Label, " ", Title, "\n\n",
     [["- @subpage ", label(Page), "\n"] || Page <- Pages], "*/\n"].

resolve(Folder, "../" ++ File) -> resolve(filename:dirname(Folder), File);
resolve(".", File) -> File;
resolve(Folder, File) -> filename:join(Folder, File).

%% This is the label that filter.awk gives the page.
label(Path) ->
    Last = lists:sublist(lists:reverse(filename:split(filename:rootname(Path))), 2),
    string:lowercase(lists:join("_", lists:reverse(Last))).

file_of(Module) ->
    string:lowercase(lists:flatten(string:replace(atom_to_list(Module), ".", "_", all))) ++ ".md".

page(Module) ->
    {ok, {docs_v1, _, _, _, OfModule, _, Entries}} = code:get_doc(Module),
    InOrder = lists:sort(fun(A, B) -> line(A) =< line(B) end, Entries),
    ["# ", string:replace(atom_to_list(Module), "Elixir.", ""), "\n\n", text(OfModule),
     [entry(Entry) || Kind <- [callback, function, type],
                      {{Is, _, _}, _, _, _, _} = Entry <- InOrder,
                      Is =:= Kind, is_shown(Entry, Module)]].

line({_Key, At, _Signature, _Doc, _Meta}) -> erl_anno:line(At).

is_shown({{function, Name, Arity}, _, _, Doc, _}, Module) ->
    is_map(Doc) andalso lists:member({Name, Arity}, Module:module_info(exports));
is_shown({_CallbackOrType, _, _, Doc, _}, _Module) ->
    Doc =/= hidden.

entry({{Kind, Name, Arity}, _, _, Doc, Meta}) ->
    ["\n## ", atom_to_list(Name), "/", integer_to_list(Arity),
     [[" (", atom_to_list(Kind), ")"] || Kind =/= function],
     "\n\n```erlang\n", signature(Meta), "```\n\n",
     re:replace(text(Doc), "^## ", "### ", [global, multiline])].

signature(#{signature := Forms}) ->
    [re:replace(erl_pp:attribute(Form, [{encoding, unicode}, {linewidth, 96}]),
                "^(-spec |-callback )|^ {" ++ indentation(Form) ++ "}", "", [global, multiline])
     || Form <- Forms].

indentation({attribute, _, callback, _}) -> "10";
indentation({attribute, _, spec, _}) -> "6";
indentation(_Type) -> "0".

text(#{<<"en">> := Markdown}) when is_binary(Markdown) -> [fenced(Markdown), "\n"];
text(#{<<"en">> := Html}) -> [markdown(Html), "\n"];
text(_None) -> "".

%% filter.awk leaves only fenced code alone.
fenced(Markdown) ->
    [case Part of
         <<"    ", _/binary>> ->
             ["```\n", re:replace(Part, "^    ", "", [global, multiline]), "```\n"];
         _Prose ->
             Part
     end || Part <- re:split(Markdown, "(^    .*\n(?:\n*    .*\n)*)", [multiline])].

%% Text keeps what Doxygen would take for a command, a tag or emphasis.
markdown(Text) when is_binary(Text) -> re:replace(Text, "[<>@#%\\\\*]", "\\\\&", [global]);
markdown({code, _, Html}) -> ["`", plain(Html), "`"];
markdown({pre, _, Html}) -> ["\n\n```\n", string:trim(plain(Html), trailing), "\n```\n\n"];
markdown({h3, _, Html}) -> ["\n\n## ", markdown(Html), "\n\n"];
markdown({li, _, Html}) -> ["- ", string:trim(markdown(Html)), "\n"];
markdown({Block, _, Html}) when Block =:= p; Block =:= ul -> ["\n\n", markdown(Html), "\n\n"];
markdown({a, Attributes, Html}) ->
    [Module | Function] = string:split(proplists:get_value(href, Attributes), "#"),
    ["[", plain(Html), "](", [file_of(binary_to_atom(Module)) || Module =/= <<>>],
     [["#", string:replace(Each, "/", "")] || Each <- Function], ")"];
markdown({_Tag, _, Html}) -> markdown(Html);
markdown(Html) -> lists:map(fun markdown/1, Html).

plain({_Tag, _, Html}) -> plain(Html);
plain(Html) when is_list(Html) -> lists:map(fun plain/1, Html);
plain(Text) -> Text.
