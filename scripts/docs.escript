#!/usr/bin/env escript
%% Compile hook of rebar.config: documentation chunks (EEP 48) beside the compiled modules, where `h' of IEx and of the
%% Erlang shell looks for them. Also for those who have this application as a dependency. Nothing is done where edoc is
%% not installed; documentation that cannot be made is a line, not a failed build.
-mode(compile).

main([]) ->
    Sources = filelib:wildcard("erl/*/*.erl"),
    [make(filename:join(Dir, "doc"), Sources)
     || code:which(edoc) =/= non_existing, Dir <- targets(), filelib:is_dir(filename:join(Dir, "ebin"))].

%% Mix says where it wants the application; rebar3 says where it keeps dependencies and checkouts.
targets() ->
    case os:getenv("REBAR_BARE_COMPILER_OUTPUT_DIR") of
        false ->
            [filename:join(Dir, "supervisorring")
             || Name <- ["REBAR_DEPS_DIR", "REBAR_CHECKOUTS_OUT_DIR"], Dir <- [os:getenv(Name)], is_list(Dir)];
        Dir ->
            [Dir]
    end.

make(Dir, Sources) ->
    case [Source || Source <- Sources, changed_at(Source) > filelib:last_modified(chunk(Dir, Source))] of
        [] -> ok;
        Changed -> make_chunks(Dir, Changed)
    end.

changed_at(Source) ->
    lists:max([filelib:last_modified(File)
               || File <- [Source, escript:script_name() | [own(Page) || Page <- pages(Source)]]]).

%% The tests of an earlier release have their own pages, and reach this script through a link.
own(Page) -> filename:join([filename:dirname(escript:script_name()), "..", Page]).

%% The page that documents what the source leaves undocumented.
pages("erl/api/Elixir.Supervisorring.Server.erl") -> ["guides/reference/server.md"];
pages("erl/api/Elixir.Supervisorring.erl") -> ["guides/reference/functions.md"];
pages("erl/api/supervisorring.erl") -> ["guides/reference/functions.md"];
pages(_Source) -> [].

chunk(Dir, Source) ->
    filename:join([Dir, "chunks", filename:basename(Source, ".erl") ++ ".chunk"]).

make_chunks(Dir, Sources) ->
    try
        edoc:files(Sources, [{dir, Dir}, {doclet, edoc_doclet_chunks}, {layout, edoc_layout_chunks},
                             {preprocess, true}]),
        [rewrite(chunk(Dir, Source), Source) || Source <- Sources]
    catch
        _:Reason -> io:format(standard_error, "supervisorring: no documentation: ~0tP~n", [Reason, 12])
    end.

%% EDoc splits a signature at each argument, and readers take each piece for a whole one.
rewrite(File, Source) ->
    {ok, Chunk} = file:read_file(File),
    {docs_v1, Line, Language, Format, OfModule, Meta, Entries} = binary_to_term(Chunk),
    Comments = erl_comment_scan:file(Source),
    {ok, Forms} = epp_dodger:quick_parse_file(Source),
    Exports = lists:append([Functions || {attribute, _, export, Functions} <- Forms]),
    Joined = [{Key, At, [signature(Pieces)], with_markup(Key, At, Doc, Comments), More}
              || {Key, At, Pieces, Doc, More} <- Entries, not is_local(Key, Doc, Exports)],
    Docs = case lists:prefix("Elixir.", filename:basename(File)) of
               true -> for_elixir(Line, OfModule, Meta, Joined);
               false -> {docs_v1, Line, Language, Format, with_summary(OfModule), Meta,
                         [setelement(4, Entry, with_summary(element(4, Entry))) || Entry <- Joined]}
           end,
    ok = file:write_file(File, term_to_binary(lists:foldl(fun with_page/2, Docs, pages(Source)))).

%% An entry gets the section whose `###' heading names it, as in `call' or `tell/4'. The module gets
%% what stands before the first of those sections.
with_page(Page, {docs_v1, Line, Language, _Format, OfModule, Meta, Entries}) ->
    {ok, Text} = file:read_file(own(Page)),
    [Introduction | Parts] = re:split(Text, "^(?:## .*\n\n)?### (.*)\n", [multiline]),
    Sections = sections(Parts),
    [_Title, OfPage] = string:split(Introduction, "\n"),
    Filled = [{Key, At, Head, or_else(Doc, section(Key, Sections, Entries), Page, Language), More}
              || {Key, At, Head, Doc, More} <- Entries],
    Overview = or_else(none_if_empty(OfModule), OfPage, Page, Language),
    {docs_v1, Line, Language, <<"text/markdown">>, Overview, Meta, Filled}.

none_if_empty(Doc) when Doc =:= #{} -> none;
none_if_empty(Doc) -> Doc.

sections([Heading, Text | Rest]) ->
    [{string:lexemes(Heading, ", "), hd(string:split(Text, "\n## "))} | sections(Rest)];
sections([]) ->
    [].

%% `h' prints all arities of a function, so only the lowest one gets a section that they share.
section({Kind, Name, Arity}, Sections, Entries) ->
    Word = atom_to_binary(Name),
    Named = fun(N) -> <<Word/binary, "/", (integer_to_binary(N))/binary>> end,
    Find = fun(Each) -> [Text || {Words, Text} <- Sections, lists:member(Each, Words)] end,
    Lowest = lists:min([N || {{K, Other, N}, _, _, _, _} <- Entries, {K, Other} =:= {Kind, Name}]),
    case {Find(Named(Arity)), Find(Word)} of
        {[Text], _} -> Text;
        {[], [Text]} when Arity =:= Lowest -> Text;
        {[], [_Shared]} -> <<"See `", (Named(Lowest))/binary, "`, which describes all forms.">>;
        {[], []} -> none
    end.

or_else(none, none, _Page, _Language) ->
    none;
or_else(none, Section, Page, Language) ->
    Parts = re:split(Section, "^(```.*?)^```\n", [multiline, dotall]),
    Text = [for_shell(Part, Page, Language) || Part <- Parts],
    #{<<"en">> => unicode:characters_to_binary([string:trim(Text), "\n"])};
or_else(#{<<"en">> := Html} = Doc, _Section, _Page, _Language) when is_list(Html) ->
    doc(Doc);
or_else(MarkdownOrHidden, _Section, _Page, _Language) ->
    MarkdownOrHidden.

%% A shell follows no link and wraps no table. Erlang's shell has no use for examples in Elixir.
for_shell(<<"```", _/binary>>, _Page, erlang) ->
    [];
for_shell(<<"```", Block/binary>>, _Page, elixir) ->
    [_Tag, Code] = string:split(Block, "\n"),
    re:replace(Code, "^(?=.)", "    ", [global, multiline, {return, binary}]);
for_shell(Prose, Page, Language) ->
    Linked = replace(Prose, "\\[([^][]*)\\]\\(([^)#]*)[^)]*\\)",
                     fun([Title, File]) -> [Title, " (see ", resolve(File, Page), ")"] end),
    Listed = replace(Linked, "(?m)^(\\|.*\n)\\|-.*\n((?:\\|.*\n)+)",
                     fun([Head, Rows]) -> list(cells(Head), string:lexemes(Rows, "\n")) end),
    case Language of
        elixir -> Listed;
        erlang -> replace(Listed, "`([^`]*)`", fun([Code]) -> ["`", in_erlang(Code), "`"] end)
    end.

resolve(<<>>, Page) -> Page;
resolve(<<"../", File/binary>>, Page) -> resolve(File, filename:dirname(Page));
resolve(File, Page) -> filename:join(filename:dirname(Page), File).

cells(Row) -> [string:trim(Cell) || Cell <- string:lexemes(Row, "|\n")].

%% A row becomes "- first (title: cell; ...): last".
list([_ | Titles], Rows) ->
    [begin
         {Middle, [{_, Last}]} = lists:split(length(Cells) - 1, lists:zip(Titles, Cells)),
         Notes = [[Title, ": ", Cell] || {Title, Cell} <- Middle, Cell =/= <<>>],
         ["- ", First, [[" (", lists:join("; ", Notes), ")"] || Notes =/= []], ": ", Last, "\n"]
     end || Row <- Rows, [First | Cells] <- [cells(Row)]].

%% `{:ok, pid}' becomes `{ok, Pid}', and `wait: false' becomes `{wait, false}'.
in_erlang(Code) ->
    Paired = re:replace(Code, "^(\\w+): (.*)", "{:\\1, \\2}", [{return, binary}]),
    IsTuple = binary:first(Paired) =:= ${,
    replace(Paired, "(?<!\\w)(:?)([a-z]\\w*)",
            fun([<<>>, Word]) when IsTuple, Word =/= <<"true">>, Word =/= <<"false">> ->
                    string:titlecase(Word);
               ([_Colon, Word]) ->
                    Word
            end).

%% Replaces each match by what Fun returns for its groups. re:replace/4 does that from OTP 26 on.
replace(Text, Pattern, Fun) ->
    Parts = re:split(Text, Pattern, [group]),
    iolist_to_binary([[Before, [Fun(Groups) || Groups =/= []]] || [Before | Groups] <- Parts]).

%% ExDoc takes the first paragraph as the summary, and EDoc often leaves that text without a tag.
with_summary(#{<<"en">> := Html}) ->
    IsInline = fun({Tag, _, _}) -> lists:member(Tag, [a, code, em]); (_Text) -> true end,
    {First, Rest} = lists:splitwith(IsInline, Html),
    #{<<"en">> => [{p, [], First} || First =/= []] ++ Rest};
with_summary(NoneOrHidden) ->
    NoneOrHidden.

%% EDoc gives an empty entry to each local function that has a spec, and ExDoc would list it.
is_local({Kind, Name, Arity}, Doc, Exports) ->
    Kind =:= function andalso Doc =:= #{} andalso not lists:member({Name, Arity}, Exports).

%% EDoc flattens the comment after a callback or a type to plain text, so that comment is parsed
%% again. The texts differ if the type comes from a header.
with_markup({Kind, _, _}, At, #{<<"en">> := Flat} = Doc, Comments) when Kind =/= function ->
    Next = lists:sublist([Each || Each <- Comments, element(1, Each) > erl_anno:line(At)], 1),
    hd([#{<<"en">> => Html} || Comment <- Next, Html <- [parse(Comment)],
                               letters(Html) =:= letters(Flat)] ++ [Doc]);
with_markup(_Key, _At, Doc, _Comments) ->
    none_if_empty(Doc).

parse({Line, _Column, _Indentation, Lines}) ->
    Text = lists:append([string:trim(Each, leading, "%") ++ "\n" || Each <- Lines]),
    try edoc_wiki:parse_xml(Text, Line) of
        Nodes -> shell_docs:normalize(html(xmerl_lib:simplify_content(Nodes)))
    catch
        throw:_NoEDoc -> []
    end.

letters(Html) -> re:replace(plain(Html), "\\s+", "", [global, {return, binary}]).

html(Nodes) ->
    [case Node of
         {Tag, _Attributes, Content} -> {Tag, [], html(Content)};
         Text -> unicode:characters_to_binary(Text)
     end || Node <- Nodes].

%% A spec with several clauses has a signature for each.
signature([Piece | Rest]) ->
    case binary:last(Piece) of
        $, -> <<Piece/binary, " ", (signature(Rest))/binary>>;
        _ -> Piece
    end.

%% Elixir's tools, such as doctest, read Markdown only.
for_elixir(Line, OfModule, Meta, Entries) ->
    Converted = [{Key, At, [snake_case(Head)], doc(Doc), More}
                 || {Key, At, [Head], Doc, More} <- Entries],
    {docs_v1, Line, elixir, <<"text/markdown">>, doc(OfModule), Meta, Converted}.

snake_case(Text) ->
    string:lowercase(re:replace(Text, "(?<=[a-z])(?=[A-Z])", "_", [global, {return, binary}])).

doc(#{<<"en">> := Html}) ->
    Text = re:replace(markdown(Html), "\\s*\n\n+ ?(?! )|\\s*\n\n", "\n\n", [global, unicode]),
    #{<<"en">> => unicode:characters_to_binary([string:trim(Text), "\n"])};
doc(NoneOrHidden) ->
    NoneOrHidden.

markdown(Text) when is_binary(Text) -> re:replace(Text, "\\s+", " ", [global, unicode]);
markdown({pre, _, Html}) ->
    Lines = string:split(string:trim(plain(Html), trailing), "\n", all),
    Margin = lists:min([indentation(Line) || Line <- Lines, string:trim(Line) =/= <<>>]),
    ["\n\n", [[string:trim(["    ", string:slice(Line, Margin)], trailing), "\n"]
              || Line <- Lines], "\n"];
markdown({ul, _, Html}) ->
    ["\n\n", [["- ", string:trim(markdown(Item)), "\n"] || {li, _, Item} <- Html], "\n"];
markdown({h3, _, Html}) -> ["\n\n## ", string:trim(markdown(Html)), "\n\n"];
markdown({code, _, Html}) -> ["`", markdown(Html), "`"];
markdown({p, _, Html}) -> ["\n\n", markdown(Html), "\n\n"];
markdown({_Tag, _, Html}) -> markdown(Html);
markdown(Html) -> lists:map(fun markdown/1, Html).

indentation(Line) -> byte_size(Line) - byte_size(string:trim(Line, leading)).

plain({_Tag, _, Html}) -> plain(Html);
plain(Html) when is_list(Html) -> iolist_to_binary(lists:map(fun plain/1, Html));
plain(Text) -> Text.
