%% Stands in for the dispatcher in a sandbox. It runs in the test's process, and delivers the saved
%% messages and timers one at a time, so that a test takes the same course in every run.
%%
%% A queue whose first row fails, and is not retried, is left out for the rest of a run. All else is
%% still delivered.
%%
%% The clock moves only while all servers are at rest. The dispatcher sends requests to those that
%% have reported a job or a write, and takes the next due time from an index. Both are in
%% supervisorring_sandbox_agenda. A message to a pid can wake any other active server, so it also
%% reads the status of their processes at each instant. That takes about 8 reductions for each,
%% whereas a timer takes 1,700. A passivated server costs nothing.
-module(supervisorring_sandbox_dispatcher).

-include("supervisorring_test.hrl").

-export([run/2]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().
-type failure() :: {failed, Reason :: term(), Target :: name(), Message :: term()}.

-record(run, {scope :: scope(),
              until :: supervisorring_requests:time(),
              rounds = 0 :: non_neg_integer(), % since the clock has last moved
              skipped = #{} :: supervisorring_sandbox_agenda:skipped(),
              buried = #{} :: #{{name(), Queue :: term()} => At :: supervisorring_requests:time()},
              result = ok :: ok | failure()}).

-define(OWNER, supervisorring_sandbox_owner).
-define(ROWS, supervisorring_test_rows).
%% Servers that answer each other for ever reach this within seconds.
-define(MAX_ROUNDS, 10000).
%% These are the defaults of RetryPolicy in cnode/worker/server/message_rows.h.
-define(ATTEMPTS, 10).
-define(BACKOFF_MS, {250, 30000}).
%% So many doublings take any pause beyond the longest one that an option can name.
-define(MAX_DOUBLINGS, 48).
-define(REASON_CHARS, 500).

%% Moves the clock on from one due time to the next, and delivers all that is due at each.
%% Returns the first failure. `endless' names the servers that still have messages or timers.
-spec run(Ms :: non_neg_integer(), scope()) -> ok | failure() | {endless, [name()]}.
run(Ms, Scope) ->
    settle(#run{scope = Scope, until = supervisorring_test_scope:clock(Scope) + Ms}).

settle(#run{scope = Scope, skipped = Skipped} = Run) ->
    case is_at_rest(Scope) of
        true -> after_rest(?OWNER:next_time(Skipped, Scope), Run);
        false -> next_round(Run)
    end.

after_rest(Next, #run{scope = Scope, until = Until} = Run) when Next =< Until ->
    Before = supervisorring_test_scope:clock(Scope),
    supervisorring_test_scope:move_clock(Next, Scope),
    Rounds = case Next > Before of true -> 0; false -> Run#run.rounds end,

    %% A delivery would make a server's passivation at the same instant obsolete, so those go first.
    Due = ?OWNER:due(max(Next, Before), Run#run.skipped, Scope),
    _ = [passivate(Server, Scope) || #item{server = Server, work = {passivate, _}} <- Due],
    Queues = [Item || #item{work = [_ | _]} = Item <- Due],
    next_round(lists:foldl(fun deliver_queue/2, Run#run{rounds = Rounds}, Queues));
after_rest(_Next, #run{scope = Scope, until = Until, result = Result}) ->
    supervisorring_test_scope:move_clock(Until, Scope),
    Result.

next_round(#run{rounds = ?MAX_ROUNDS, skipped = Skipped, scope = Scope}) ->
    Items = ?OWNER:due(infinity, Skipped, Scope),
    {endless, lists:usort([Server || #item{server = Server, work = [_ | _]} <- Items])};
next_round(#run{rounds = Rounds} = Run) ->
    settle(Run#run{rounds = Rounds + 1}).

%% A server that is at work may give work to one that seemed idle, or has been visited already. It
%% has then counted a step since the visits began.
is_at_rest(Scope) ->
    Before = supervisorring_test_scope:steps(Scope),
    Restless = ?OWNER:restless(Scope),
    lists:foreach(fun({Name, _Mark}) -> visit(?OWNER:await(Name, Scope)) end, Restless),
    ?OWNER:visited(Restless, Scope),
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

%% As on a ring, a server with a task or a deferred reply is asked again after its idle time.
passivate(Name, Scope) ->
    Pid = ?OWNER:await(Name, Scope),
    try is_pid(Pid) andalso gen_server:call(Pid, '$last_use', infinity) of
        false -> ok;
        busy -> ?OWNER:note_use(Name, Scope);
        _UsedAt -> ?OWNER:passivate(Name, Pid, Scope)
    catch
        exit:{_HasEnded, {gen_server, call, _}} -> ok
    end.

%% Deliveries

deliver_queue(#item{server = Server, work = Rows}, Run) -> deliver_rows(Server, Rows, Run).

deliver_rows(_Server, [], Run) ->
    Run;
deliver_rows(Server, [Row | Later], #run{scope = Scope, skipped = Skipped} = Run) ->
    Queue = {Server, Row#row.queue},
    try deliver(Server, Row, maps:get(Queue, Run#run.buried, never), Scope) of
        done ->
            deliver_rows(Server, Later, Run);
        {buried, Reason} ->
            Buried = maps:put(Queue, supervisorring_test_scope:clock(Scope), Run#run.buried),
            Noted = note_failure(Reason, Server, Row, Run#run{buried = Buried}),
            deliver_rows(Server, Later, Noted);
        {Failed, Reason} when Failed =:= failed; Failed =:= unavailable ->
            note_failure(Reason, Server, Row, Run#run{skipped = Skipped#{Queue => true}});
        _PostponedOrStale ->
            Run
    catch
        %% An instance has ended meanwhile, so the next round repeats the request.
        exit:{_Reason, {gen_server, call, _}} -> Run
    end.

note_failure(Reason, Server, Row, #run{result = ok} = Run) ->
    Run#run{result = {failed, Reason, target(Server, Row), ?ROWS:message(Row)}};
note_failure(_Reason, _Server, _Row, Run) ->
    Run.

target(_Server, #row{queue = {message, Target}}) -> Target;
target(Server, #row{queue = {timer, _Name}}) -> Server.

deliver(Server, Row, BuriedAt, #scope{is_strict = IsStrict} = Scope) ->
    case attempt(Server, Row, Scope) of
        {failed, Reason} when IsStrict -> retry(Reason, Server, Row, BuriedAt, Scope);
        Outcome -> conclude(Outcome, Server, Row, Scope)
    end.

attempt(Server, #row{queue = {timer, _Name}} = Row, Scope) ->
    Now = supervisorring_test_scope:clock(Scope),
    Again = ?ROWS:periodic_time(Row, Now),
    at(Server, fun(Pid) -> ?ROWS:fire(Pid, Row, Now, Again) end, Row, Scope);
attempt(Sender, #row{queue = {message, Target}} = Row, Scope) ->
    at(Target, fun(Pid) -> ?ROWS:deliver(Pid, Sender, Row) end, Row, Scope).

%% Tells the sender of a message what has happened at its target.
conclude(done, Sender, #row{queue = {message, _}} = Row, Scope) ->
    at(Sender, fun(Pid) -> ?ROWS:erase(Pid, [Row]) end, Row, Scope);
conclude({postponed, Ms}, Sender, Row, Scope) ->
    postpone(Ms, Sender, Row, Scope);
conclude(Outcome, _Server, _Row, _Scope) ->
    Outcome.

postpone(Ms, Server, Row, Scope) ->
    Now = supervisorring_test_scope:clock(Scope),
    case at(Server, fun(Pid) -> ?ROWS:postpone(Pid, Row, Now, Ms) end, Row, Scope) of
        done -> {postponed, Ms};
        Outcome -> Outcome
    end.

%% This follows timer_firing.cpp and message_delivery.cpp in cnode/supervision/timers/, which do it
%% on a ring.
retry(Reason, Server, #row{notes = Notes, due = Due} = Row, BuriedAt, Scope) ->
    Earlier = ?ROWS:crashes(Row),
    Pauses = maps:get(attempts, Notes, ?ATTEMPTS) - 1,
    IsBehindLetter = element(1, Row#row.queue) =:= message andalso BuriedAt =/= never
        andalso BuriedAt >= Due,

    case Earlier >= Pauses orelse IsBehindLetter andalso has_no_handler(Reason) andalso
             supervisorring_test_scope:clock(Scope) - Due >= sum_of_pauses(Pauses, Notes) of
        true -> bury(Reason, Server, Row, Scope);
        false ->
            postpone(pause(Earlier, Notes), Server, ?ROWS:with_crashes(Earlier + 1, Row), Scope)
    end.

pause(Earlier, Notes) ->
    {First, Longest} = maps:get(backoff, Notes, ?BACKOFF_MS),
    min(First bsl min(Earlier, ?MAX_DOUBLINGS), Longest).

sum_of_pauses(Count, Notes) ->
    Growing = min(Count, ?MAX_DOUBLINGS),
    lists:sum([pause(Earlier, Notes) || Earlier <- lists:seq(0, Growing - 1)])
        + (Count - Growing) * pause(Growing, Notes).

has_no_handler({bad_request, _}) -> true;
has_no_handler({Why, [{_, handle_cast, _, _} | _]}) -> Why =:= function_clause orelse Why =:= undef;
has_no_handler(_Other) -> false.

bury(Reason, Server, Row, Scope) ->
    Now = supervisorring_test_scope:clock(Scope),
    Letter = dead_letter(Server, Row, Reason, Now),
    Target = target(Server, Row),

    case at(Target, fun(Pid) -> save_letter(Pid, Letter, Server, Row, Now) end, Row, Scope) of
        done ->
            emit_burial(Target, Letter),
            case conclude(done, Server, Row, Scope) of
                done -> {buried, Reason};
                Outcome -> Outcome
            end;
        %% The target has no room for further dead letters.
        full -> {failed, Reason};
        Outcome -> Outcome
    end.

dead_letter(Sender, #row{queue = {message, _}, body = {Bytes, _, _}}, Reason, Now) ->
    {cast, Bytes, {from, Sender}, text(Reason), Now};
dead_letter(_Server, #row{queue = {timer, Name}, body = {Callback, Bytes, _, _, _}}, Reason, Now) ->
    {Callback, Bytes, {name, Name}, text(Reason), Now}.

text(Reason) ->
    unicode:characters_to_binary(io_lib:format("~0tp", [Reason], [{chars_limit, ?REASON_CHARS}])).

save_letter(Pid, Letter, _Server, #row{queue = {timer, _}} = Row, Now) ->
    ?ROWS:bury_timer(Pid, Row, ?ROWS:periodic_time(Row, Now), Letter);
save_letter(Pid, Letter, Sender, #row{queue = {message, _}} = Row, _Now) ->
    ?ROWS:bury_message(Pid, Sender, Row, Letter).

emit_burial({Sup, Id}, {_Callback, Bytes, {FromOrName, Source}, Reason, _At}) ->
    supervisorring_emitter:dead_letter(#{supervisor => Sup, id => Id, FromOrName => Source,
                                         message => Bytes, reason => Reason}).

%% An activation works for the callers of the row that causes it.
at({Sup, _} = Name, Request, Row, #scope{servers = Servers} = Scope)
  when is_map_key(Sup, Servers) ->
    case ?OWNER:activate(Name, ?ROWS:callers(Row), infinity, Scope) of
        {ok, Pid} -> Request(Pid);
        {error, Reason} -> {unavailable, Reason}
    end;
at({Sup, _Id}, _Request, _Row, _Scope) ->
    {unavailable, {not_in_sandbox, Sup}}.
