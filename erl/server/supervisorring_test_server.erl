%% Runs a single server for 'Elixir.Supervisorring.Test'. The server itself is the real one. Its
%% messages are collected, and its timers follow a clock that only advance/2 moves.
-module(supervisorring_test_server).

-include("../supervisorring.hrl").
-include("supervisorring_test.hrl").

-export([start_link/3, await_writes/1, told/1, timers/1, advance/2]).

-type told() :: {supervisorring:sup(), supervisorring:id(), Message :: term()}.
-type timer() :: {Name :: term(), Message :: term(), MsLeft :: non_neg_integer()}.
-export_type([told/0, timer/0]).

-define(ROWS, supervisorring_test_rows).

%% REQUIRES: supervisorring_test_store:start/3 calls this.
-spec start_link(module(), supervisorring:child_name(), Callers :: [pid()]) ->
          {ok, pid()} | {error, term()}.
start_link(Module, Child, Callers) ->
    Table = supervisorring_test_store:table(starting),
    Scope = supervisorring_test_scope:new(),
    true = ets:insert(Table, {scope, Scope}),
    Host = supervisorring_host:test(Child, Table, Scope, Callers),
    case supervisorring_test_workers:is_class(Module) of
        true -> start_class(Module, Host, Table, supervisorring_test_workers:start(Scope));
        false -> supervisorring_front:start_link(Module, infinity, Host, {[], none})
    end.

start_class(Class, Host, Table, Workers) ->
    Started = case restore_class(Class, ets:lookup(Table, {part, []}), Table, Workers) of
                  ok -> supervisorring_test_proxy:start_link(Class, Host, Workers);
                  {error, Text} -> {error, {bad_state, Text}}
              end,
    case Started of
        {ok, Pid} -> supervisorring_test_workers:end_with(Pid, Workers);
        {error, _} -> supervisorring_test_workers:stop(Workers)
    end,
    Started.

%% Only the class knows the version of the state that the test has given.
restore_class(_Class, [], _Table, _Workers) ->
    ok;
restore_class(Class, [{_, State}], Table, Workers) ->
    case supervisorring_test_workers:check_state(Class, State, Workers) of
        {ok, {Version, Saved}} ->
            Record = term_to_binary(#'$server'{version = Version, state = Saved}),
            true = ets:insert(Table, {record, Record}),
            ok;
        {error, _} = Error ->
            Error
    end.

%% Returns when a server has handled and saved what was sent to it, or has ended.
-spec await_writes(pid()) -> ok.
await_writes(Pid) ->
    Table = supervisorring_test_store:table(Pid),
    try ets:member(Table, scope) andalso sys:statistics(Pid, get) of
        _ -> ok
    catch
        exit:{Reason, _} when Reason =/= timeout -> ok
    end.

-spec told(pid()) -> [told()].
told(Pid) ->
    Rows = rows(Pid, message),
    case Rows =/= [] andalso is_process_alive(Pid) of
        true -> require(?ROWS:erase(Pid, Rows), Pid);
        false -> ok
    end,
    [{Sup, Id, ?ROWS:message(Row)} || #row{queue = {message, {Sup, Id}}} = Row <- Rows].

-spec timers(pid()) -> [timer()].
timers(Pid) ->
    Now = supervisorring_test_scope:clock(scope(Pid)),
    [{Name, ?ROWS:message(Row), max(0, Due - Now)}
     || #row{due = Due, queue = {timer, Name}} = Row <- next_timers(Pid)].

-spec advance(pid(), Ms :: non_neg_integer()) -> ok.
advance(Pid, Ms) when is_integer(Ms), Ms >= 0 ->
    Scope = scope(Pid),
    await_writes(Pid),
    fire_until(supervisorring_test_scope:clock(Scope) + Ms, Pid, Scope).

fire_until(Until, Pid, Scope) ->
    Timers = next_timers(Pid),
    case is_process_alive(Pid) andalso Timers of
        [#row{due = Due} = Timer | _] when Due =< Until ->
            supervisorring_test_scope:move_clock(Due, Scope),
            Now = supervisorring_test_scope:clock(Scope),
            require(?ROWS:fire(Pid, Timer, Now, Now + ?ROWS:period(Timer)), Pid),
            fire_until(Until, Pid, Scope);
        _ ->
            supervisorring_test_scope:move_clock(Until, Scope)
    end.

require({failed, Reason}, Pid) -> exit({Reason, {'Elixir.Supervisorring.Test', advance, [Pid]}});
require(_Outcome, _Pid) -> ok.

next_timers(Pid) -> lists:keysort(#row.due, rows(Pid, timer)).

rows(Pid, Kind) ->
    await_writes(Pid),
    SideRows = supervisorring_test_table:side_rows(supervisorring_test_store:table(Pid)),
    [Row || #row{queue = {Each, _}} = Row <- ?ROWS:read(SideRows), Each =:= Kind].

scope(Pid) -> ets:lookup_element(supervisorring_test_store:table(Pid), scope, 2).
