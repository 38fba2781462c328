%% What the public functions do for a supervisor that is in the caller's sandbox.
-module(supervisorring_sandbox_calls).

-include("supervisorring_test.hrl").

-export([call/4, send/3, whereis/2, remove/2, read/2, records/2, messages/3]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().

-define(OWNER, supervisorring_sandbox_owner).
-define(ROWS, supervisorring_test_rows).

%% Makes one attempt of supervisorring_server_call, and exits as supervisorring_call:call/4 does.
-spec call(name(), Request :: term(), Ms :: non_neg_integer(), scope()) -> Reply :: term().
call(Name, Request, Ms, Scope) ->
    Deadline = supervisorring_deadline:from_timeout(Ms),
    Meta = supervisorring_envelope:meta(Request),
    try ?OWNER:activate(Name, supervisorring_callers:own(), Meta, Ms, Scope) of
        {ok, Pid} -> call_instance(Pid, Request, supervisorring_deadline:left(Deadline));
        %% The next attempt activates it again, as on a ring.
        {error, killed} -> fail(killed);
        {error, Reason} -> fail({not_started, Reason})
    catch
        exit:{sandbox_ended, _} -> fail({not_started, sandbox_ended})
    end.

call_instance(Pid, Request, Ms) ->
    try gen_server:call(Pid, Request, Ms)
    catch
        %% Nobody is blamed, so all open calls of this test fail, and none is repeated.
        exit:{{shutdown, {workers_died, Text}}, {gen_server, call, _}} ->
            fail({not_started, {cpp_fault, Text}});
        exit:{Reason, {gen_server, call, _}} -> fail({instance_ended, Reason})
    end.

-spec fail(Reason :: term()) -> no_return().
fail(Reason) -> exit({Reason, {supervisorring, call, []}}).

%% Sends a message to a `via' name.
-spec send(name(), Message :: term(), scope()) -> pid().
send(Name, Message, Scope) ->
    case {whereis(Name, Scope), Message} of
        {undefined, _} -> exit({badarg, {Name, Message}});
        {Pid, {'$gen_cast', Request}} -> ?OWNER:cast(Name, Request, Scope), Pid;
        {Pid, _} -> Pid ! Message, Pid
    end.

-spec whereis(name(), scope()) -> pid() | undefined.
whereis(Name, Scope) -> supervisorring_identity:self_if_own(?OWNER:whereis(Name, Scope)).

-spec remove(name(), scope()) -> ok | {error, term()}.
remove(Name, Scope) ->
    case ?OWNER:remove(Name, Scope) of
        has_messages ->
            remove_sender(?OWNER:activate(Name, supervisorring_callers:own(), infinity, Scope));
        ok ->
            ok
    end.

remove_sender({ok, Pid}) ->
    case ?ROWS:delete_server(Pid) of
        done -> ok;
        {failed, Reason} -> {error, {unsent_messages, Reason}}
    end;
remove_sender({error, Reason}) ->
    {error, {unsent_messages, Reason}}.

%% The store

-spec read(name(), scope()) -> [] | {Record :: binary(), [supervisorring_checkpoint:side_row()]}.
read(Name, Scope) ->
    case ?OWNER:table(Name, Scope) of
        {ok, Table} -> supervisorring_test_table:read(Table);
        error -> []
    end.

-spec records(supervisorring:sup(), scope()) -> [{supervisorring:id(), Record :: binary()}].
records(Sup, Scope) ->
    [{Id, Record} || {{Of, Id}, Table} <- ?OWNER:tables(Scope), Of =:= Sup,
                     {Record, _Rows} <- [supervisorring_test_table:read(Table)]].

%% Answers a request of supervisorring_messages, as cnode/api/data/message_requests.h describes it.
-spec messages(supervisorring:sup(), Request :: tuple(), scope()) ->
          {ok, [map()]} | {ok, [supervisorring:id()], done} | {error, binary()}.
messages(Sup, {list, Id}, Scope) ->
    SideRows = case read({Sup, Id}, Scope) of {_Record, Rows} -> Rows; [] -> [] end,
    Pending = [{Number, with_crashes((entry(Row))#{at => Due}, Row, Scope)}
               || #row{number = Number, due = Due} = Row <- ?ROWS:read(SideRows)],
    Dead = [{Number, dead_entry(Letter)} || {Number, Letter} <- ?ROWS:dead_letters(SideRows)],
    {ok, [Entry#{id => Id, number => Number}
          || {Number, Entry} <- lists:keysort(1, Pending ++ Dead)]};
messages(Sup, {dead, _Cursor}, Scope) ->
    {ok, [Id || {{Of, Id}, Table} <- ?OWNER:tables(Scope), Of =:= Sup,
                ?ROWS:dead_letters(supervisorring_test_table:side_rows(Table)) =/= []], done};
messages(_Sup, _Change, _Scope) ->
    {error, <<"a sandbox can only list messages and dead letters">>}.

entry(#row{queue = {message, Target}, body = {Bytes, _Crashes, _Postponements}}) ->
    #{kind => message, message => Bytes, to => Target};
entry(#row{queue = {timer, Name}, body = {_Callback, Bytes, _At, 0, _Crashes}}) ->
    #{kind => timer, message => Bytes, name => Name};
entry(#row{queue = {timer, Name}, body = {_Callback, Bytes, _At, Every, _Crashes}}) ->
    #{kind => timer, message => Bytes, name => Name, every => Every}.

%% Any other sandbox counts no crashes.
with_crashes(Entry, Row, #scope{is_strict = true}) -> Entry#{crashes => ?ROWS:crashes(Row)};
with_crashes(Entry, _Row, #scope{}) -> Entry.

dead_entry({_Callback, Bytes, {FromOrName, Source}, Reason, At}) ->
    #{kind => dead, message => Bytes, FromOrName => Source, reason => Reason, at => At}.
