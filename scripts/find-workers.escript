#!/usr/bin/env escript
%% Prints the first configuration file of the rebar3 project in ROOT that asks for C++ workers.
%% It looks in the .config and .config.src files of the root and of config/. For Mix, mix.exs looks
%% in the compile-time configuration and in config/runtime.exs.
-spec main([string()]) -> ok.
main([Root]) ->
    Files = filelib:wildcard("*.{config,config.src}", Root)
        ++ filelib:wildcard("config/**/*.{config,config.src}", Root),
    case [File || File <- Files, workers(filename:join(Root, File)) =/= []] of
        [First | _] -> io:format("~ts~n", [First]);
        [] -> ok
    end.

%% A release fills in each ${VARIABLE} when it starts. Files of other formats have no workers.
-spec workers(file:filename()) -> term().
workers(File) ->
    try
        {ok, Template} = file:read_file(File),
        Text = re:replace(Template, "\\$\\{[^}]*\\}", "0", [global, {return, list}]),
        {ok, Tokens, _End} = erl_scan:string(Text),
        {ok, Applications} = erl_parse:parse_term(Tokens),
        proplists:get_value(workers, proplists:get_value(supervisorring, Applications, []), [])
    catch
        error:_ -> []
    end.
