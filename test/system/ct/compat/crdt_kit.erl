%% CRDT values that hold funs.
-module(crdt_kit).

-export([with_funs/1]).

%% In the data a new field's content stands for the function that makes it.
with_funs({update, Name, Operation, New}) -> {update, Name, with_funs(Operation), fun() -> New end};
with_funs({update, Operations}) -> {update, [with_funs(Each) || Each <- Operations]};
with_funs({update, Name, Operation}) -> {update, Name, with_funs(Operation)};
with_funs(Operation) -> Operation.
