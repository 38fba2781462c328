%% Child specs as `DistributedSupervisor' takes them. The child's name is in the options that it is
%% started with; here it becomes the id of a spec as OTP's supervisor takes it.
-module(supervisorring_named_specs).

-export([complete/2, via/2]).

-type keywords() :: [{atom(), term()}].
-type given() :: module()
               | {module(), keywords() | [term()]}
               | #{id := term(), start := {module(), atom(), keywords() | [term()]}, _ => _}.
-export_type([given/0]).

-define(REGISTRY, 'Elixir.DistributedSupervisor.Registry').
%% Of the options, these are about the spec.
-define(OF_SPEC, [restart, shutdown, type, modules, significant, node_down]).

%% The spec of a child of Sup; error: it is none.
-spec complete(supervisorring:sup(), given() | term()) -> {ok, map()} | error.
complete(Sup, Module) when is_atom(Module) ->
    complete(Sup, {Module, []});
complete(Sup, {Module, Options}) when is_atom(Module) ->
    complete(Sup, #{id => Module, start => {Module, start_link, Options}});
complete(Sup, #{id := _, start := {Module, Function, Options}} = Spec) when is_list(Options) ->
    case is_keywords(Options) of
        true ->
            {OfSpec, OfChild} = lists:partition(fun({Key, _}) -> lists:member(Key, ?OF_SPEC) end,
                                                Options),
            Id = id(Sup, OfChild),
            Argument = [{name, via(Sup, Id)} | [Option || {Key, _} = Option <- OfChild,
                                                          Key =/= name]],
            {ok, maps:merge(Spec#{id := Id, start := {Module, Function, [Argument]}},
                            maps:from_list(OfSpec))};
        false ->
            {ok, Spec#{id := make_ref()}}
    end;
complete(_Sup, _Other) ->
    error.

%% The name by which a child of Sup is called.
-spec via(supervisorring:sup(), supervisorring:id()) ->
          {via, module(), supervisorring:child_name()}.
via(Sup, Id) ->
    {via, ?REGISTRY, {Sup, Id}}.

is_keywords([{Key, _} | Rest]) -> is_atom(Key) andalso is_keywords(Rest);
is_keywords(Rest) -> Rest =:= [].

id(Sup, Options) ->
    case lists:keyfind(name, 1, Options) of
        {name, {via, ?REGISTRY, {Sup, Id}}} -> Id;
        {name, Id} -> Id;
        false -> make_ref()
    end.
