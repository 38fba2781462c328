%% Stands in for the store of one server in a test. The table is also that of
%% supervisorring_test_store, so the server's callbacks can use the functions for checkpoints.
%%
%% It is an ordered set. It has {record, Bytes}, the saved state as the part [], and the side rows
%% as {{row, Name}, Due, Bytes}. Those that are read on demand have `lazy' in place of `row'.
-module(supervisorring_test_table).

-include("../supervisorring.hrl").

-export([restore/2, read_rows/2, commit/3, read/1, side_rows/1, rows/2, clear/1]).

-type stored() :: [] | {Record :: binary(), [supervisorring_checkpoint:side_row()]}.

%% For the server

-spec restore(ets:table(), module()) -> stored().
restore(Table, Module) ->
    supervisorring_test_store:share(Table),
    case {read(Table), ets:lookup(Table, {part, []})} of
        %% The test has given the server a state to start from.
        {[], [{_, Saved}]} ->
            Version = supervisorring_saved_state:version(Module),
            {term_to_binary(#'$server'{version = Version, state = Saved}), []};
        {Stored, _} ->
            Stored
    end.

-spec read_rows(ets:table(), supervisorring_row_format:query()) ->
          [supervisorring_checkpoint:side_row()].
read_rows(Table, {names, Names}) ->
    [{Name, Due, Bytes}
     || Name <- lists:sort(Names), {_, Due, Bytes} <- ets:lookup(Table, key(Name))];
read_rows(Table, {first, Count, From, End}) ->
    Start = case ets:member(Table, {lazy, From}) of
                true -> {lazy, From};
                false -> ets:next(Table, {lazy, From})
            end,
    read_rows(Table, {names, walk(next, Table, Start, Count, {From, End})});
read_rows(Table, {last, Count, From, End}) ->
    read_rows(Table, {names, walk(prev, Table, ets:prev(Table, {lazy, End}), Count, {From, End})}).

walk(Step, Table, {lazy, Name} = Key, Count, {From, End} = Bounds)
  when Count > 0, From =< Name, Name < End ->
    [Name | walk(Step, Table, ets:Step(Table, Key), Count - 1, Bounds)];
walk(_Step, _Table, _Key, _Count, _Bounds) ->
    [].

%% OTP 29 cannot load a match on the first byte as OTP 25 compiles it.
key(Name) when binary_part(Name, 0, 1) =:= <<"k">> -> {lazy, Name};
key(Name) -> {row, Name}.

%% Sends {Request, Result} to the caller.
-spec commit(ets:table(), Record :: binary() | {base, binary()},
             supervisorring_checkpoint:edits()) -> Request :: reference().
commit(Table, {base, Record}, Edits) ->
    commit(Table, Record, Edits);
commit(Table, Record, Edits) ->
    Request = make_ref(),
    self() ! {Request, case ets:lookup_element(Table, result, 2) of
                           ok -> write(Table, Record, Edits);
                           Error -> Error
                       end},
    Request.

write(Table, Record, {Names, Put}) ->
    Rows = [{key(Name), Due, Bytes} || {Name, Due, Bytes} <- Put],
    Named = maps:from_keys(lists:flatmap(fun(Name) -> erased_by(Name, Table) end, Names), gone),
    Erased = maps:without([Key || {Key, _, _} <- Rows], Named),

    %% The server may be killed at any time, so one insert commits the record with all its edits.
    true = ets:insert(Table, [{record, Record} | Rows] ++ maps:to_list(Erased)),
    maps:foreach(fun(Key, gone) -> ets:delete(Table, Key) end, Erased),

    true = case supervisorring_ledger:load({Record, []}) of
               {initial, _} -> ets:delete(Table, {part, []});
               {{_Version, Saved}, _} -> ets:insert(Table, {{part, []}, Saved})
           end,
    ok.

erased_by(Name, Table) ->
    case supervisorring_row_format:all() of
        Name -> ets:select(Table, [{{{lazy, '$1'}, '_', '_'}, [], [{{lazy, '$1'}}]}]);
        _ -> [key(Name)]
    end.

%% For the test

-spec read(ets:table()) -> stored().
read(Table) ->
    case ets:lookup(Table, record) of
        [{record, Record}] -> {Record, side_rows(Table)};
        [] -> []
    end.

-spec side_rows(ets:table()) -> [supervisorring_checkpoint:side_row()].
side_rows(Table) -> ets:select(Table, [{{{row, '$1'}, '$2', '$3'}, [], [{{'$1', '$2', '$3'}}]}]).

%% Returns the saved rows of a collection, without upgrade_row/3.
-spec rows(ets:table(), supervisorring_row_format:collection()) ->
          [{supervisorring_row_format:key(), Value :: term()}].
rows(Table, Collection) ->
    {From, End} = supervisorring_row_format:bounds(Collection),
    [{supervisorring_row_format:key(Name), element(2, supervisorring_row_format:decode(Bytes))}
     || {Name, _Due, Bytes} <- read_rows(Table, {first, ets:info(Table, size), From, End})].

%% Leaves the table empty, and ready for writes. No server may be using it.
-spec clear(ets:table()) -> ok.
clear(Table) ->
    true = ets:delete_all_objects(Table),
    true = ets:insert(Table, {result, ok}),
    ok.
