%% @doc What Erlang modules with Elixir's names need: what the Elixir compiler and IEx ask of a
%% module, and calls of Elixir itself.
-module(supervisorring_elixir).

-export([info/2, struct/2, map_set/0, map_set/1, call/3, quoted/1]).

%% @doc The answer of `Module.__info__(What)'.
-spec info(module(), What :: atom()) -> term().
info(Module, module) -> Module;
info(Module, functions) -> [Function || {function, Function} <- exports(Module)];
info(Module, macros) -> [Macro || {macro, Macro} <- exports(Module)];
info(_Module, deprecated) -> [];
info(Module, struct) ->
    case erlang:function_exported(Module, '__struct__', 0) of
        true -> [#{field => Field, required => false, default => Default}
                 || {Field, Default} <- lists:sort(maps:to_list(Module:'__struct__'())),
                    Field =/= '__struct__'];
        false -> nil
    end;
info(Module, exports_md5) -> Module:module_info(md5);
info(Module, What) -> Module:module_info(What).

%% A macro is exported as `MACRO-name', and has its caller before its arguments.
exports(Module) ->
    [case atom_to_list(Name) of
         "MACRO-" ++ Macro -> {macro, {list_to_atom(Macro), Arity - 1}};
         _ -> {function, {Name, Arity}}
     end || {Name, Arity} <- lists:sort(Module:module_info(exports)),
            Name =/= module_info, Name =/= '__info__'].

%% @doc The struct with these fields, which it must have, changed.
-spec struct(map(), [{atom(), term()}] | map()) -> map().
struct(Default, Fields) when is_map(Fields) -> struct(Default, maps:to_list(Fields));
struct(Default, Fields) ->
    lists:foldl(fun({Field, Value}, Acc) -> maps:update(Field, Value, Acc) end, Default, Fields).

%% @doc An empty `MapSet', as the Elixir at hand makes it; without one, as Elixir 1.14 does.
-spec map_set() -> map().
map_set() ->
    map_set([]).

%% @doc A `MapSet' of these elements.
-spec map_set([term()]) -> map().
map_set(Elements) ->
    (empty_map_set())#{map := maps:from_keys(Elements, [])}.

%% Kept: a node without Elixir would look for the module in all its folders each time.
empty_map_set() ->
    case persistent_term:get(?MODULE, none) of
        none ->
            Empty = try call('Elixir.MapSet', new, [])
                    catch error:undef -> #{'__struct__' => 'Elixir.MapSet', map => #{}, version => 2}
                    end,
            persistent_term:put(?MODULE, Empty),
            Empty;
        Empty ->
            Empty
    end.

%% @doc Calls a function of Elixir's own, which is there only when Elixir is: the compiler and
%% Dialyzer should not look for it.
-spec call(module(), Function :: atom(), Args :: [term()]) -> term().
call(Module, Function, Args) ->
    apply(Module, Function, Args).

%% @doc Returns Elixir code as `quote' in a macro would: without lines of its own, so that the
%% compiler puts in that of `use'.
-spec quoted(Code :: binary()) -> Quoted :: term().
quoted(Code) ->
    generated(call('Elixir.Code', 'string_to_quoted!', [Code])).

generated({Name, _Meta, Arguments}) ->
    {generated(Name), [{generated, true}, {context, 'Elixir.Supervisorring'}],
     generated(Arguments)};
generated({Left, Right}) ->
    {generated(Left), generated(Right)};
generated(List) when is_list(List) ->
    [generated(Each) || Each <- List];
generated(Literal) ->
    Literal.
