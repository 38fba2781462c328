%% @doc Child specs as Elixir's and Erlang's supervisors take them: `Module', `{Module, Arg}', maps
%% and tuples.
%%
%% {@link complete/1} makes of each what OTP's supervisor takes. A module says by its `child_spec/1'
%% how it is started. One that is not here, such as a class in C++, is started by
%% `Module:start_link(Arg)'.
-module(supervisorring_specs).

-export([complete/1, id/1]).

%% @doc The spec as a map or tuple with an id: that of the spec; where this is only the module's
%% name, the `id' in a keyword list or map `Arg'; and one made up where there is none at all.
-spec complete(module() | {module(), Arg :: term()} | map() | tuple()) -> supervisor:child_spec().
complete(Module) when is_atom(Module) ->
    complete({Module, []});
complete({Module, Arg}) when is_atom(Module) ->
    Spec = of_module(Module, Arg),
    case {Spec, id_in(Arg)} of
        {#{id := Module}, {ok, Id}} -> Spec#{id := Id};
        _ -> complete(Spec)
    end;
complete(#{start := _} = Spec) when not is_map_key(id, Spec) ->
    Spec#{id => binary:encode_hex(crypto:strong_rand_bytes(10))};
complete(Spec) ->
    Spec.

-spec id(supervisor:child_spec()) -> supervisorring:id().
id(#{id := Id}) -> Id;
id(Tuple) -> element(1, Tuple).

of_module(Module, Arg) ->
    case supervisorring_code:is_callable(Module, child_spec, 1) of
        true -> Module:child_spec(Arg);
        false -> #{id => Module, start => {Module, start_link, [Arg]}}
    end.

id_in(#{id := Id}) -> {ok, Id};
id_in([{Key, _} | _] = Arg) when is_atom(Key) ->
    case lists:keyfind(id, 1, Arg) of
        {id, Id} -> {ok, Id};
        false -> none
    end;
id_in(_Arg) -> none.
