%% Stands in for the dispatcher in a sandbox. It runs in the test's process, and delivers the saved
%% messages and timers one at a time, so that a test takes the same course in every run.
%%
%% A queue whose first row fails is left out for the rest of a run. All else is still delivered.
-module(supervisorring_sandbox_dispatcher).

-include("supervisorring_test.hrl").

-export([run/2]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().
-type failure() :: {failed, Reason :: term(), Target :: name(), Message :: term()}.

%% The queues sort by their turn.
-record(queue, {due :: supervisorring_requests:time(),
                server :: name(),
                rows :: [supervisorring_test_rows:row()]}).

-record(run, {scope :: scope(),
              until :: supervisorring_requests:time(),
              rounds = 0 :: non_neg_integer(), % since the clock has last moved
              failed = [] :: [{{name(), Queue :: term()}, failure()}]}). % the newest first

-define(OWNER, supervisorring_sandbox_owner).
-define(ROWS, supervisorring_test_rows).
%% Servers that answer each other for ever reach this within seconds.
-define(MAX_ROUNDS, 10000).

%% Moves the clock on from one due time to the next, and delivers all that is due at each.
%% Returns the first failure. `endless' names the servers that still have messages or timers.
-spec run(Ms :: non_neg_integer(), scope()) -> ok | failure() | {endless, [name()]}.
run(Ms, Scope) ->
    settle(#run{scope = Scope, until = supervisorring_test_scope:clock(Scope) + Ms}).

settle(#run{scope = Scope} = Run) ->
    case is_at_rest(Scope) of
        true -> after_rest(queues(Run), Run);
        false -> next_round(Run)
    end.

after_rest([#queue{due = First} | _] = Queues, #run{scope = Scope, until = Until} = Run)
  when First =< Until ->
    Before = supervisorring_test_scope:clock(Scope),
    supervisorring_test_scope:move_clock(First, Scope),
    Rounds = case First > Before of true -> 0; false -> Run#run.rounds end,

    Due = [Queue || #queue{due = At} = Queue <- Queues, At =< max(First, Before)],
    next_round(lists:foldl(fun deliver_queue/2, Run#run{rounds = Rounds}, Due));
after_rest(_Queues, #run{scope = Scope, until = Until, failed = Failed}) ->
    supervisorring_test_scope:move_clock(Until, Scope),
    case lists:reverse(Failed) of
        [] -> ok;
        [{_Queue, First} | _] -> First
    end.

next_round(#run{rounds = ?MAX_ROUNDS} = Run) ->
    {endless, lists:usort([Server || #queue{server = Server} <- queues(Run)])};
next_round(#run{rounds = Rounds} = Run) ->
    settle(Run#run{rounds = Rounds + 1}).

%% A server that is at work may give work to one that has been visited already. It has then ended a
%% job since the visits began.
is_at_rest(Scope) ->
    Before = supervisorring_test_scope:steps(Scope),
    lists:foreach(fun(Name) -> visit(?OWNER:await(Name, Scope)) end, ?OWNER:instances(Scope)),
    supervisorring_test_scope:steps(Scope) =:= Before.

%% A server answers `sys' once its queue is empty and saved. The first request also has the handler
%% pass on what is in its own mailbox, and the second one waits for that.
visit(undefined) ->
    ok;
visit(Pid) ->
    try
        _ = sys:get_state(Pid, infinity),
        sys:statistics(Pid, get, infinity)
    catch
        exit:_HasEnded -> ok
    end.

queues(#run{scope = Scope, failed = Failed}) ->
    lists:sort([#queue{due = Due, server = Server, rows = Rows}
                || {Server, Table} <- ?OWNER:tables(Scope),
                   {Queue, [#row{due = Due} | _] = Rows} <- maps:to_list(by_queue(Table)),
                   not lists:keymember({Server, Queue}, 1, Failed)]).

by_queue(Table) ->
    Rows = ?ROWS:read(supervisorring_test_table:side_rows(Table)),
    maps:groups_from_list(fun(#row{queue = Queue}) -> Queue end, Rows).

deliver_queue(#queue{rows = []}, Run) ->
    Run;
deliver_queue(#queue{server = Server, rows = [Row | Later]} = Queue, #run{scope = Scope} = Run) ->
    try deliver(Server, Row, Scope) of
        done ->
            deliver_queue(Queue#queue{rows = Later}, Run);
        {failed, Reason} ->
            Failure = {failed, Reason, target(Server, Row), ?ROWS:message(Row)},
            Run#run{failed = [{{Server, Row#row.queue}, Failure} | Run#run.failed]};
        _PostponedOrStale ->
            Run
    catch
        %% An instance has ended meanwhile, so the next round repeats the request.
        exit:{_Reason, {gen_server, call, _}} -> Run
    end.

target(_Server, #row{queue = {message, Target}}) -> Target;
target(Server, #row{queue = {timer, _Name}}) -> Server.

deliver(Server, #row{queue = {timer, _Name}} = Row, Scope) ->
    Now = supervisorring_test_scope:clock(Scope),
    Again = ?ROWS:periodic_time(Row, Now),
    at(Server, fun(Pid) -> ?ROWS:fire(Pid, Row, Now, Again) end, Row, Scope);
deliver(Sender, #row{queue = {message, Target}} = Row, Scope) ->
    case at(Target, fun(Pid) -> ?ROWS:deliver(Pid, Sender, Row) end, Row, Scope) of
        done ->
            at(Sender, fun(Pid) -> ?ROWS:erase(Pid, [Row]) end, Row, Scope);
        {postponed, Ms} ->
            Now = supervisorring_test_scope:clock(Scope),
            case at(Sender, fun(Pid) -> ?ROWS:postpone(Pid, Row, Now, Ms) end, Row, Scope) of
                done -> {postponed, Ms};
                Outcome -> Outcome
            end;
        Outcome ->
            Outcome
    end.

%% An activation works for the callers of the row that causes it.
at({Sup, _} = Name, Request, Row, #scope{servers = Servers} = Scope)
  when is_map_key(Sup, Servers) ->
    case ?OWNER:activate(Name, ?ROWS:callers(Row), infinity, Scope) of
        {ok, Pid} -> Request(Pid);
        {error, Reason} -> {failed, Reason}
    end;
at({Sup, _Id}, _Request, _Row, _Scope) ->
    {failed, {not_in_sandbox, Sup}}.
