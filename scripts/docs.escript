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
    max(filelib:last_modified(Source), filelib:last_modified(escript:script_name())).

chunk(Dir, Source) ->
    filename:join([Dir, "chunks", filename:basename(Source, ".erl") ++ ".chunk"]).

make_chunks(Dir, Sources) ->
    try
        edoc:files(Sources, [{dir, Dir}, {doclet, edoc_doclet_chunks}, {layout, edoc_layout_chunks},
                             {preprocess, true}]),
        [rewrite(chunk(Dir, Source)) || Source <- Sources]
    catch
        _:Reason -> io:format(standard_error, "supervisorring: no documentation: ~0tP~n", [Reason, 12])
    end.

%% EDoc splits a signature at each argument, and readers take each piece for a whole one.
rewrite(File) ->
    {ok, Chunk} = file:read_file(File),
    {docs_v1, Line, Language, Format, OfModule, Meta, Entries} = binary_to_term(Chunk),
    Joined = [{Key, At, [signature(Pieces)], Doc, More} || {Key, At, Pieces, Doc, More} <- Entries],
    Docs = case lists:prefix("Elixir.", filename:basename(File)) of
               true -> for_elixir(Line, OfModule, Meta, Joined);
               false -> {docs_v1, Line, Language, Format, OfModule, Meta, Joined}
           end,
    ok = file:write_file(File, term_to_binary(Docs)).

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
    Lines = string:lexemes(plain(Html), "\n"),
    ["\n\n", [["    ", string:trim(Line), "\n"] || Line <- Lines], "\n"];
markdown({code, _, Html}) -> ["`", markdown(Html), "`"];
markdown({p, _, Html}) -> ["\n\n", markdown(Html), "\n\n"];
markdown({_Tag, _, Html}) -> markdown(Html);
markdown(Html) -> lists:map(fun markdown/1, Html).

plain({_Tag, _, Html}) -> plain(Html);
plain(Html) when is_list(Html) -> iolist_to_binary(lists:map(fun plain/1, Html));
plain(Text) -> Text.
