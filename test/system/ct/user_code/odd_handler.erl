%% A dyn_child_handler that answers what it is told to: answers/1.
-module(odd_handler).
-behaviour(dyn_child_handler).

-export([match/1, get_all/0, add/1, del/1, answers/1]).

%% {list, Specs}, or how it fails.
-spec answers({list, term()} | {error | exit | throw, term()}) -> ok.
answers(How) ->
    persistent_term:put(?MODULE, How).

get_all() ->
    case persistent_term:get(?MODULE, {list, []}) of
        {list, Specs} -> Specs;
        {Class, Reason} -> erlang:raise(Class, Reason, [])
    end.

match(Id) -> Id =/= x1.

add(Spec) ->
    {list, Specs} = persistent_term:get(?MODULE, {list, []}),
    answers({list, Specs ++ [Spec]}).

del(Id) ->
    {list, Specs} = persistent_term:get(?MODULE, {list, []}),
    answers({list, lists:keydelete(Id, 1, Specs)}).
