%% The functions of after_save/1 that wait for a write. The server keeps them, so that they outlast
%% a handler that a later request crashes.
-module(supervisorring_effects).

-export([new/0, stage/2, commit/2, take_due/2, count/1]).

-type effect() :: {fun(() -> term()), Callers :: [pid()], supervisorring_meta:meta(),
                   logger:metadata() | undefined}.
-opaque effects() :: {Staged :: [effect()], NewestFirst :: [{Write :: integer(), [effect()]}]}.
-export_type([effect/0, effects/0]).

-spec new() -> effects().
new() -> {[], []}.

%% They belong to the step that is reported next. `void' drops those of a handler that has died.
-spec stage([effect()] | void, effects()) -> effects().
stage(void, {_Staged, Waiting}) -> {[], Waiting};
stage(More, {Staged, Waiting}) -> {Staged ++ More, Waiting}.

%% The ledger has their step.
-spec commit(supervisorring_ledger:ledger(), effects()) -> effects().
commit(_Ledger, {[], _} = Effects) -> Effects;
commit(Ledger, {Staged, Waiting}) ->
    {[], [{supervisorring_ledger:writes_needed(Ledger), Staged} | Waiting]}.

-spec take_due(supervisorring_ledger:ledger(), effects()) -> {[effect()], effects()}.
take_due(_Ledger, {_, []} = Effects) ->
    {[], Effects};
take_due(Ledger, {Staged, Waiting}) ->
    Done = supervisorring_ledger:writes_done(Ledger),
    {Later, Due} = lists:splitwith(fun({Write, _}) -> Write > Done end, Waiting),
    {[Effect || {_, Step} <- lists:reverse(Due), Effect <- Step], {Staged, Later}}.

-spec count(effects()) -> non_neg_integer().
count({_Staged, Waiting}) -> lists:sum([length(Step) || {_, Step} <- Waiting]).
