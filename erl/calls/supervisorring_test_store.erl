%% The store of a child that 'Elixir.Supervisorring.Test' has started.
%%
%% It is a table of the process that started the child. Its dictionary names the table, under
%% `starting' until the child's pid is known.
-module(supervisorring_test_store).

-export([start/3, table/1, share/1, saved/2, ask/2]).

-type part() :: atom() | [].
-type result() :: ok | {error, supervisorring_checkpoint:error()}.

-spec start({module(), atom(), [term()]}, #{part() => term()}, OfSaves :: result()) -> term().
start({Module, Function, Args}, Saved, OfSaves) ->
    Table = ets:new(?MODULE, [public, ordered_set]),
    true = ets:insert(Table, [{result, OfSaves} | [{{part, Part}, State}
                                                   || {Part, State} <- maps:to_list(Saved)]]),
    put({?MODULE, starting}, Table),
    try apply(Module, Function, Args) of
        Started when element(1, Started) =:= ok ->
            put({?MODULE, element(2, Started)}, Table),
            Started;
        Failed ->
            Failed
    after
        erase({?MODULE, starting})
    end.

%% It also works after the child has ended, while the process that started it lives.
-spec table(pid() | starting) -> ets:table().
table(Child) ->
    case get({?MODULE, Child}) of
        undefined -> find_table(Child);
        Table -> Table
    end.

find_table(Pid) ->
    case [Each || Each <- ets:all(), ets:info(Each, name) =:= ?MODULE,
                  lists:member({{?MODULE, Pid}, Each}, dictionary(ets:info(Each, owner)))] of
        [Table] -> Table;
        [] -> error({supervisorring, {not_started_by, 'Elixir.Supervisorring.Test'}, {got, Pid}})
    end.

%% Lets the processes that the caller spawns use the table.
-spec share(ets:table()) -> ok.
share(Table) ->
    put({?MODULE, starting}, Table),
    ok.

-spec saved(pid(), part()) -> {ok, term()} | error.
saved(Pid, Part) ->
    case ets:lookup(table(Pid), {part, Part}) of
        [{_, State}] -> {ok, State};
        [] -> error
    end.

%% Answers the calling process as the port program would, or `none' if it is no such child.
-spec ask(restore_bytes | save_bytes | claim_epoch, Args :: [term()]) ->
          none | result() | {ok, term()}.
ask(Function, Args) ->
    {parent, Parent} = process_info(self(), parent),
    Tables = maps:from_list([{Key, Table} || {{?MODULE, Key}, Table} <- dictionary(Parent)]),
    case maps:get(self(), Tables, maps:get(starting, Tables, none)) of
        none -> none;
        Table -> answer(Function, Args, Table)
    end.

answer(claim_epoch, [], _Table) ->
    {ok, erlang:unique_integer([positive, monotonic])};
answer(restore_bytes, [Part], Table) ->
    {ok, case ets:lookup(Table, {part, Part}) of
             [{_, State}] -> {term_to_binary(State), []};
             [] -> []
         end};
answer(save_bytes, [Part, Bytes], Table) ->
    Result = ets:lookup_element(Table, result, 2),
    _ = Result =:= ok andalso ets:insert(Table, {{part, Part}, binary_to_term(Bytes)}),
    Result.

dictionary(Pid) when node(Pid) =:= node() -> supervisorring_identity:dictionary(Pid);
dictionary(_NoLocalProcess) -> [].
