%% What a server on demand runs on: its store, its supervisor and the clock of its timers. They are
%% those of the ring, or the stand-ins of a test.
%%
%% A test runs the real front and handler. Its store is an ETS table (supervisorring_test_table),
%% and a process finds its clock through supervisorring_test_scope.
-module(supervisorring_host).

-include("supervisorring_test.hrl").

-export([ring/1, test/4, child/1, callers/1, note_own_cast/2, note_job/2, count_step/1]).
-export([restore/2, read_rows/2, begin_commit/3, commit_result/2]).
-export([is_candidate/1, has_read_lease/1, notify/3, timer_ms/1]).

-record(ring, {child :: supervisorring:child_name()}).
-record(test, {child :: supervisorring:child_name(),
               table :: ets:table(),
               scope :: supervisorring_test_scope:scope(),
               callers :: [pid()]}).
-opaque host() :: #ring{} | #test{}.
-export_type([host/0]).

-spec ring(supervisorring:child_name()) -> host().
ring(Child) -> #ring{child = Child}.

-spec test(supervisorring:child_name(), ets:table(), supervisorring_test_scope:scope(),
           Callers :: [pid()]) -> host().
test(Child, Table, Scope, Callers) ->
    #test{child = Child, table = Table, scope = Scope, callers = Callers}.

-spec child(host()) -> supervisorring:child_name().
child(#ring{child = Child}) -> Child;
child(#test{child = Child}) -> Child.

%% Returns the processes for which every callback works.
-spec callers(host()) -> [pid()].
callers(#ring{}) -> [];
callers(#test{callers = Callers}) -> Callers.

%% A callback has cast to its own server. A test's server needs no note to find that test, and the
%% servers of other tests, which have the same names, could take it.
-spec note_own_cast(Request :: term(), host()) -> ok.
note_own_cast(Request, #ring{child = Child}) -> supervisorring_callers:note_cast(Child, Request);
note_own_cast(_Request, #test{}) -> ok.

%% The server has given its handler a job, or begins a write. Only a request counts as a use.
-spec note_job(request | other, host()) -> ok.
note_job(_Kind, #ring{}) ->
    ok;
note_job(_Kind, #test{scope = #scope{owner = none}}) ->
    ok;
%% The step comes last, so whoever has seen it counted can rely on the owner's having the message.
note_job(Kind, #test{child = Child, scope = #scope{owner = Owner} = Scope}) ->
    Owner ! {stirred, Child, Kind},
    supervisorring_test_scope:count_step(Scope).

%% The server's handler has ended a job.
-spec count_step(host()) -> ok.
count_step(#ring{}) -> ok;
count_step(#test{scope = Scope}) -> supervisorring_test_scope:count_step(Scope).

%% A server calls this first. The error is an outage of the store, whereas damage, which a binary
%% describes, is an exit.
-spec restore(module(), host()) ->
          {ok, [] | {Record :: binary(), [supervisorring_checkpoint:side_row()]}} | {error, term()}.
restore(_Module, #ring{}) ->
    try {ok, supervisorring_checkpoint:restore([])}
    catch exit:Why when not is_binary(Why) -> {error, Why}
    end;
restore(Module, #test{table = Table, scope = Scope}) ->
    supervisorring_test_scope:enter(Scope),
    {ok, supervisorring_test_table:restore(Table, Module)}.

%% The handler calls this. The rows come in the order of their names.
-spec read_rows(supervisorring_row_format:query(), host()) ->
          {ok, [supervisorring_checkpoint:side_row()]} | {error, Why :: term()}.
read_rows(Query, #ring{}) -> supervisorring_checkpoint:read_rows(Query);
read_rows(Query, #test{table = Table}) -> {ok, supervisorring_test_table:read_rows(Table, Query)}.

%% Pass the message that answers the request to commit_result/2.
-spec begin_commit(supervisorring_checkpoint:save(), supervisorring_checkpoint:edits(), host()) ->
          {Request :: reference(), Generation :: term()}.
begin_commit(Save, Edits, #ring{}) ->
    supervisorring_checkpoint:begin_commit(Save, Edits);
begin_commit(Save, Edits, #test{table = Table} = Host) ->
    note_job(other, Host),
    {supervisorring_test_table:commit(Table, Save, Edits), test}.

-spec commit_result(Message :: tuple(), Generation :: term()) ->
          supervisorring_checkpoint:commit_result().
commit_result({_Request, Result}, test) -> Result;
commit_result(Answer, Generation) -> supervisorring_checkpoint:commit_result(Answer, Generation).

%% Tells whether the calling server is the new instance of a handoff, which cannot write yet.
-spec is_candidate(host()) -> boolean().
is_candidate(#ring{}) ->
    case supervisorring_identity:own_child() of
        {_Sup, _Id, _Candidate} -> true;
        _ -> false
    end;
is_candidate(#test{}) ->
    false.

-spec has_read_lease(host()) -> boolean().
has_read_lease(#ring{}) -> supervisorring_read_lease:is_held();
has_read_lease(#test{}) -> true.

%% Sends a message to the supervisor.
-spec notify(server_load | passivate | activate_after, Value :: term(), host()) -> ok.
notify(Tag, Value, #ring{child = {Sup, Id}}) ->
    {Sup, node()} ! {Tag, Id, Value},
    ok;
notify(passivate, Pid, #test{child = Child, scope = #scope{owner = Owner}}) when is_pid(Owner) ->
    Owner ! {passivate, Child, Pid},
    ok;
notify(_Tag, _Value, #test{}) ->
    ok.

-spec timer_ms(host()) -> supervisorring_requests:time().
timer_ms(#ring{}) -> supervisorring_time:now_ms();
%% The message table adds a millisecond, since it takes the time for rounded down.
timer_ms(#test{scope = Scope}) -> supervisorring_test_scope:clock(Scope) - 1.
