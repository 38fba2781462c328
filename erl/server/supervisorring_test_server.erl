%% Stands in for the store and the dispatcher of a server that 'Elixir.Supervisorring.Test' runs.
%% The server itself is the real one. Its writes go to the table of supervisorring_test_store, and
%% its timers follow a clock that only advance/2 moves.
-module(supervisorring_test_server).

-export([restore/2, commit/3, now_ms/1]).
-export([await_writes/1, told/1, timers/1, advance/2]).

-type told() :: {supervisorring:sup(), supervisorring:id(), Message :: term()}.
-type timer() :: {Name :: term(), Message :: term(), MsLeft :: non_neg_integer()}.
-export_type([told/0, timer/0]).

-record(row, {due :: integer(), number :: integer(), key :: term(), id :: term(), body :: tuple()}).

-define(REQUEST_MS, 60000).

%% For the server

-spec restore(ets:table(), module()) -> [] | {Record :: binary(), []}.
restore(Table, Module) ->
    supervisorring_test_store:share(Table),
    true = ets:insert(Table, {now, supervisorring_time:now_ms()}),
    case ets:lookup(Table, {part, []}) of
        [] -> [];
        [{_, Saved}] ->
            Version = supervisorring_saved_state:version(Module),
            {term_to_binary({'$server', 1, Version, Saved, 0, #{}}), []}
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
    true = case supervisorring_ledger:load({Record, []}) of
               {initial, _} -> ets:delete(Table, {part, []});
               {{_Version, Saved}, _} -> ets:insert(Table, {{part, []}, Saved})
           end,
    true = ets:insert(Table, [{{row, Name}, Due, Bytes} || {Name, Due, Bytes} <- Put]),
    lists:foreach(fun(Name) -> ets:delete(Table, {row, Name}) end, Erase).

%% The message table adds a millisecond, since it takes the time for rounded down.
-spec now_ms(ets:table()) -> supervisorring_requests:time().
now_ms(Table) -> clock(Table) - 1.

clock(Table) -> ets:lookup_element(Table, now, 2).

%% For the test

%% Returns when a server has handled and saved what was sent to it, or has ended.
-spec await_writes(pid()) -> ok.
await_writes(Pid) ->
    try ets:member(supervisorring_test_store:table(Pid), now) andalso sys:statistics(Pid, get) of
        _ -> ok
    catch
        exit:{Reason, _} when Reason =/= timeout -> ok
    end.

-spec told(pid()) -> [told()].
told(Pid) ->
    Rows = lists:keysort(#row.number, rows(Pid, message)),
    case Rows =/= [] andalso is_process_alive(Pid) of
        true -> dispatch(Pid, always, [{erase, N, Id} || #row{number = N, id = Id} <- Rows], []);
        false -> ok
    end,
    [{Sup, Id, binary_to_term(element(1, Body))} || #row{key = {Sup, Id}, body = Body} <- Rows].

-spec timers(pid()) -> [timer()].
timers(Pid) ->
    Now = clock(supervisorring_test_store:table(Pid)),
    [{Name, binary_to_term(element(2, Body)), max(0, Due - Now)}
     || #row{due = Due, key = Name, body = Body} <- rows(Pid, timer)].

-spec advance(pid(), Ms :: non_neg_integer()) -> ok.
advance(Pid, Ms) when is_integer(Ms), Ms >= 0 ->
    Table = supervisorring_test_store:table(Pid),
    await_writes(Pid),
    Pid ! {supervisorring_reminder, held_posts},
    fire_until(clock(Table) + Ms, Pid, Table).

fire_until(Until, Pid, Table) ->
    Timers = rows(Pid, timer),
    case is_process_alive(Pid) andalso Timers of
        [#row{due = Due} = Timer | _] when Due =< Until ->
            true = ets:insert(Table, {now, max(Due, clock(Table))}),
            fire(Timer, clock(Table), Pid),
            fire_until(Until, Pid, Table);
        _ ->
            true = ets:insert(Table, {now, Until}),
            ok
    end.

fire(#row{number = Number, id = Id, body = Body}, Now, Pid) ->
    Operation = case element(4, Body) of
                    0 -> {erase, Number, Id};
                    Every -> {update, Number, Id, Now + Every, setelement(3, Body, Now + Every)}
                end,
    case dispatch(Pid, {has, Number, Id}, [Operation], {element(1, Body), element(2, Body)}) of
        {postponed, Ms} ->
            dispatch(Pid, always, [{update, Number, Id, Now + max(Ms, 1), Body}], []);
        Answer -> Answer
    end.

%% Returns the rows of that kind, the next one first. docs/internals/messages.md has their format.
rows(Pid, Kind) ->
    await_writes(Pid),
    Stored = ets:match(supervisorring_test_store:table(Pid), {{row, '$1'}, '$2', '$3'}),
    lists:sort([#row{due = Due, number = Number, key = Key, body = Body,
                     id = {element(1, Id), element(2, Id)}}
                || [<<_, Number:64>>, Due, Bytes] <- Stored,
                   {_, {Each, Key}, Id, Body} <- [binary_to_term(Bytes)], Each =:= Kind]).

dispatch(Pid, Guard, Operations, Job) ->
    Key = make_ref(),
    Until = supervisorring_time:now_ms() + ?REQUEST_MS,
    Request = {'$request', Key, Until, Until, false, {'$messages', Guard, Operations, Job}},
    {'$served', _, Result} = gen_server:call(Pid, Request, infinity),
    Pid ! {'$forget', Key},
    case Result of
        {ok, Answer} -> Answer;
        {failed, Reason} -> exit({Reason, {'Elixir.Supervisorring.Test', advance, [Pid]}})
    end.
