%% Stands in for the store of one server in a test. The table is also that of
%% supervisorring_test_store, so the server's callbacks can use the functions for checkpoints.
%%
%% It has {record, Bytes}, {{row, Name}, Due, Bytes}, and the saved state as the part [].
-module(supervisorring_test_table).

-export([restore/2, commit/3, read/1, side_rows/1, clear/1]).

-type stored() :: [] | {Record :: binary(), [supervisorring_checkpoint:side_row()]}.

%% For the server

-spec restore(ets:table(), module()) -> stored().
restore(Table, Module) ->
    supervisorring_test_store:share(Table),
    case {read(Table), ets:lookup(Table, {part, []})} of
        %% The test has given the server a state to start from.
        {[], [{_, Saved}]} ->
            Version = supervisorring_saved_state:version(Module),
            {term_to_binary({'$server', 1, Version, Saved, 0, #{}}), []};
        {Stored, _} ->
            Stored
    end.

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

write(Table, Record, {Erase, Put}) ->
    %% The server may be killed at any time, so one insert commits the record with all its edits.
    Rows = [{{row, Name}, Due, Bytes} || {Name, Due, Bytes} <- Put],
    true = ets:insert(Table, [{record, Record} | Rows] ++ [{{row, Name}, gone} || Name <- Erase]),
    lists:foreach(fun(Name) -> ets:delete(Table, {row, Name}) end, Erase),

    true = case supervisorring_ledger:load({Record, []}) of
               {initial, _} -> ets:delete(Table, {part, []});
               {{_Version, Saved}, _} -> ets:insert(Table, {{part, []}, Saved})
           end,
    ok.

%% For the test

-spec read(ets:table()) -> stored().
read(Table) ->
    case ets:lookup(Table, record) of
        [{record, Record}] -> {Record, side_rows(Table)};
        [] -> []
    end.

-spec side_rows(ets:table()) -> [supervisorring_checkpoint:side_row()].
side_rows(Table) -> ets:select(Table, [{{{row, '$1'}, '$2', '$3'}, [], [{{'$1', '$2', '$3'}}]}]).

%% Leaves the table empty, and ready for writes. No server may be using it.
-spec clear(ets:table()) -> ok.
clear(Table) ->
    true = ets:delete_all_objects(Table),
    true = ets:insert(Table, {result, ok}),
    ok.
