%% Lists the timers and messages of scripted servers, and stores prepared ones.
-module(messages_kit).

-export([append/2, as_dispatcher/2, await_count/2, backup_of/1, list/1, restore/1, scripted/3,
         store_record/3, store_rows/2]).

-import(scripted_kit, [run/2, result/1, occupy/2, pid/1, flag/0, set/1]).
-import(eventually, [eventually/2]).

-define(DAY, 86400000).

list({Sup, _} = Id) -> supervisorring_messages:list(Sup, Id).

%% Returns an id that runs the steps in that callback.
scripted(Sup, Callback, Steps) ->
    Path = flag(),
    ok = file:write_file(Path, term_to_binary(Steps)),
    {Sup, {Callback, Path}}.

await_count(Id, Count) -> eventually(fun() -> run(Id, []) end, Count).

as_dispatcher(Id, Request) ->
    Until = os:system_time(millisecond) + 60000,
    Call = {'$request', make_ref(), Until, Until, false, Request},
    result(gen_server:send_request(pid(Id), Call)).

append(Id, Rows) ->
    Guard = {next, {receipt, {{test, 1}, <<>>}}, 0, 1, os:system_time(millisecond) + ?DAY},
    Operations = [{append, Lane, 1, Body} || {Lane, Body} <- Rows],
    {ok, done} = as_dispatcher(Id, {'$messages', Guard, Operations, []}).

backup_of(Id) -> backup_of(Id, start).

backup_of({Sup, _} = Id, Cursor) ->
    {ok, Records, Next, _, _} = supervisorring:store({export, Cursor}),
    case lists:keyfind({Sup, Id}, 2, Records) of
        false -> backup_of(Id, Next);
        Record -> Record
    end.

restore(Record) ->
    Step = fun(Name) ->
        eventually:eventually(fun() -> supervisorring:store({restore, Name}) end, ok)
    end,
    %% The kinds of servers are tested side by side, and a ring has one pause.
    global:trans({restore, self()}, fun() ->
        Step(pause),
        {ok, 0} = supervisorring:store({import, [Record], true}),
        Step(resume)
    end, [node()]).

store_rows(Id, Rows) -> store_record(Id, {'$server', 1, 1, #{count => 0}, 0, #{}}, Rows).

%% Writes them behind the back of an instance, and ends that.
store_record({Sup, _} = Id, Record, Rows) ->
    Go = occupy(Id, await),
    Args = [Sup, Id, holder, [], term_to_binary(Record), {[], Rows}],
    Pid = pid(Id),
    Commit = fun() when node(Pid) =:= node() -> supervisorring_member:request(commit_bytes, Args);
                () -> erpc:call(node(Pid), supervisorring, commit_bytes, Args)
             end,
    eventually(Commit, ok),
    Monitor = monitor(process, Pid),
    exit(Pid, kill),
    receive {'DOWN', Monitor, _, _, _} -> set(Go) end.
