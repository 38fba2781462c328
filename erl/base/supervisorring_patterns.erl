%% Compiles the Elixir regular expressions in a saved term again.
%%
%% Since OTP 28, a compiled pattern is a reference to memory of the VM that has compiled it, and the
%% binary form of earlier releases does not run.
-module(supervisorring_patterns).

-export([recompile/1]).

-spec recompile(term()) -> term().
recompile(#{'__struct__' := 'Elixir.Regex' = Module, re_pattern := Pattern, source := Source,
            opts := Options} = Regex) ->
    try is_portable(Pattern) orelse Module:compile(Source, Options) of
        {ok, Compiled} -> Compiled;
        _PortableOrInvalid -> Regex
    catch
        error:_NoElixir -> Regex
    end;
recompile(#{} = Map) -> maps:from_list(recompile(maps:to_list(Map)));
recompile([Head | Tail]) -> [recompile(Head) | recompile(Tail)];
recompile(Tuple) when is_tuple(Tuple) -> list_to_tuple(recompile(tuple_to_list(Tuple)));
recompile(Leaf) -> Leaf.

%% Such a pattern is left alone, since an old Elixir does not record all of its options.
-spec is_portable(Pattern :: term()) -> boolean().
is_portable({re_pattern, _, _, _, Compiled}) when is_binary(Compiled) ->
    list_to_integer(erlang:system_info(otp_release)) < 28;
is_portable(_Pattern) ->
    false.
