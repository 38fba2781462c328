%% What all members of a GenServerring share: who is a member, who is forced down, and the payload.
%%
%% Both sets are those of Crdtex. A member changes them under the pid of its process, so that one
%% that starts anew need not know what it did before. A payload of a type that the user has made is
%% merged by the package `crdtex', every other one by `Supervisorring.Crdt'.
-module(supervisorring_shared).

-export([kept/1, new/2, members/1, forced_down/1, change/3, put_payload/2, merge/2, value/1]).

-export_type([t/0, set/0, payload/0]).

-type t() :: #{node_set := set(), forced_down := set(), payload := payload()}.
-type set() :: 'Elixir.Supervisorring.Crdt':t().
-type payload() :: 'Elixir.Supervisorring.Crdt':t() | nil.

-define(CRDT, 'Elixir.Supervisorring.Crdt').
-define(PACKAGE, 'Elixir.Crdtex').

%% The content of a ring file, if it is the set of members of a ring that has this node.
-spec kept(Content :: term()) -> set() | none.
kept(Content) ->
    case is_node_set(Content) andalso ?CRDT:value(Content, {contains, node()}) of
        true -> Content;
        false -> none
    end.

%% Of a ring with the members that were kept, or with this node only.
-spec new(Kept :: set() | none, payload()) -> t().
new(Kept, Payload) ->
    _ = code:ensure_loaded(?PACKAGE),
    Shared = #{node_set => ?CRDT:new(set), forced_down => ?CRDT:new(set), payload => Payload},
    case Kept of
        none -> change(node_set, {add, node()}, Shared);
        _ -> Shared#{node_set := Kept}
    end.

-spec members(t()) -> [node()].
members(#{node_set := Set}) -> lists:sort(?CRDT:value(Set)).

-spec forced_down(t()) -> [node()].
forced_down(#{forced_down := Set}) -> lists:sort(?CRDT:value(Set)).

%% Adds a node to one of the sets or removes it. Removing what is not there changes nothing.
-spec change(node_set | forced_down, {add | remove, node()}, t()) -> t().
change(Which, Operation, Shared) ->
    case ?CRDT:update(maps:get(Which, Shared), self(), Operation) of
        {ok, Set} -> Shared#{Which := Set};
        {error, {precondition, _}} -> Shared
    end.

%% The payload that a callback returned, merged into the one before: what others have added since
%% stays. Raises an error for one of another type.
-spec put_payload(payload(), t()) -> t().
put_payload(New, #{payload := Old} = Shared) ->
    case Old =:= nil orelse type(New) =:= type(Old) of
        true -> Shared#{payload := merge_payload(Old, New)};
        false -> error({bad_payload, New})
    end.

%% What came from another member, merged into what is known here. Nothing is taken when a part does
%% not fit; the answer names that.
-spec merge(Theirs :: term(), t()) ->
          {ok, t()} | {error, node_set | forced_down | payload | state, term()}.
merge(#{node_set := Nodes, forced_down := Forced, payload := Payload} = Theirs,
      #{node_set := OwnNodes, forced_down := OwnForced, payload := Own} = Shared) ->
    case [Part || Part <- [node_set, forced_down, payload],
                  not fits(Part, maps:get(Part, Theirs), maps:get(Part, Shared))] of
        [] ->
            try {ok, #{node_set => ?CRDT:merge(OwnNodes, Nodes),
                       forced_down => ?CRDT:merge(OwnForced, Forced),
                       payload => merge_payload(Own, Payload)}}
            catch error:_ -> {error, payload, Payload}
            end;
        [Part | _] ->
            {error, Part, maps:get(Part, Theirs)}
    end;
merge(Theirs, _Shared) ->
    {error, state, Theirs}.

fits(payload, nil, Own) ->
    Own =:= nil;
fits(payload, Theirs, Own) ->
    ?CRDT:'valid?'(Theirs) andalso (Own =:= nil orelse type(Own) =:= type(Theirs))
        andalso is_possible(Theirs, Own);
fits(_Set, Theirs, Own) ->
    is_node_set(Theirs) andalso is_possible(Theirs, Own).

%% An element of another type than a node name would be no member that anybody could reach.
is_node_set(#{'__struct__' := 'Elixir.Crdtex.Set', entries := #{} = Entries} = Set) ->
    ?CRDT:'valid?'(Set) andalso lists:all(fun is_atom/1, maps:keys(Entries));
is_node_set(_Other) ->
    false.

%% Nobody knows of changes by this process that it has not made. They would hide those to come.
is_possible(#{vclock := Theirs}, #{vclock := Own}) ->
    supervisorring_clock:count(self(), Theirs) =< supervisorring_clock:count(self(), Own);
is_possible(_Theirs, _Own) ->
    true.

type(#{'__struct__' := Type}) -> Type;
type(Other) -> Other.

merge_payload(Payload, Payload) -> Payload;
merge_payload(nil, Payload) -> Payload;
merge_payload(Own, Payload) -> with_payload(merge, [Own, Payload]).

%% What the callback module takes for the payload's content.
-spec value(t()) -> term().
value(#{payload := nil}) -> nil;
value(#{payload := Payload}) -> with_payload(value, [Payload]).

with_payload(Function, Args) ->
    try apply(?CRDT, Function, Args)
    catch
        error:Reason:Stack ->
            case erlang:function_exported(?PACKAGE, Function, length(Args)) of
                true -> apply(?PACKAGE, Function, Args);
                false -> erlang:raise(error, Reason, Stack)
            end
    end.
