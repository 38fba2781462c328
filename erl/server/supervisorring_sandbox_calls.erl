%% What the public functions do for a supervisor that is in the caller's sandbox.
-module(supervisorring_sandbox_calls).

-include("supervisorring_test.hrl").

-export([call/4, send/3, whereis/2, remove/2, read/2, records/2, messages/2]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().

-define(OWNER, supervisorring_sandbox_owner).

%% Makes one attempt of supervisorring_server_call, and exits as supervisorring_call:call/4 does.
-spec call(name(), Request :: term(), Ms :: non_neg_integer(), scope()) -> Reply :: term().
call(Name, Request, Ms, Scope) ->
    Deadline = supervisorring_deadline:from_timeout(Ms),
    try ?OWNER:activate(Name, supervisorring_callers:own(), Ms, Scope) of
        {ok, Pid} -> call_instance(Pid, Request, supervisorring_deadline:left(Deadline));
        %% The next attempt activates it again, as on a ring.
        {error, killed} -> fail(killed);
        {error, Reason} -> fail({not_started, Reason})
    catch
        exit:{sandbox_ended, _} -> fail({not_started, sandbox_ended})
    end.

call_instance(Pid, Request, Ms) ->
    try gen_server:call(Pid, Request, Ms)
    catch exit:{Reason, {gen_server, call, _}} -> fail({instance_ended, Reason})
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
    case supervisorring_test_rows:delete_server(Pid) of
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

%% Returns the entries of supervisorring_messages:list/2, with their messages still encoded.
-spec messages(name(), scope()) -> [map()].
messages({_Sup, Id} = Name, Scope) ->
    SideRows = case read(Name, Scope) of {_Record, Rows} -> Rows; [] -> [] end,
    [(entry(Row))#{id => Id, number => Number, at => Due}
     || #row{number = Number, due = Due} = Row <- supervisorring_test_rows:read(SideRows)].

entry(#row{queue = {message, Target}, body = {Bytes, _Crashes, _Postponements}}) ->
    #{kind => message, message => Bytes, to => Target};
entry(#row{queue = {timer, Name}, body = {_Callback, Bytes, _At, 0, _Crashes}}) ->
    #{kind => timer, message => Bytes, name => Name};
entry(#row{queue = {timer, Name}, body = {_Callback, Bytes, _At, Every, _Crashes}}) ->
    #{kind => timer, message => Bytes, name => Name, every => Every}.
