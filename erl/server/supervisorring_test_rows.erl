%% The dispatcher's requests for a saved timer or message, as a test makes them. The message table
%% that executes them is the real one. docs/internals/messages.md has the protocol.
-module(supervisorring_test_rows).

-include("supervisorring_requests.hrl").
-include("supervisorring_test.hrl").

-export([read/1, message/1, callers/1, period/1, periodic_time/2]).
-export([fire/4, deliver/3, postpone/4, erase/2, delete_server/1]).

-type row() :: #row{}.
-type time() :: supervisorring_requests:time().
%% A request exits instead if its server ends first.
-type outcome() :: done | stale | {postponed, Ms :: non_neg_integer()} | {failed, Reason :: term()}.
-export_type([row/0, outcome/0]).

-define(REQUEST_MS, 60000).

%% Returns the timers and messages among the side rows, in the order of their numbers.
-spec read([supervisorring_checkpoint:side_row()]) -> [row()].
read(SideRows) ->
    lists:keysort(#row.number, [row(Number, Due, binary_to_term(Bytes))
                                || {<<Letter, Number:64>>, Due, Bytes} <- SideRows,
                                   Letter =:= $t orelse Letter =:= $m]).

row(Number, Due, {Format, Queue, {Origin, Counter}, Body}) ->
    row(Number, Due, {Format, Queue, {Origin, Counter, #{}}, Body});
row(Number, Due, {_Format, Queue, {Origin, Counter, Notes}, Body}) ->
    #row{due = Due, number = Number, id = {Origin, Counter}, queue = Queue, body = Body,
         notes = Notes}.

-spec message(row()) -> term().
message(#row{body = {Bytes, _Crashes, _Postponements}}) -> binary_to_term(Bytes);
message(#row{body = {_Callback, Bytes, _At, _Every, _Crashes}}) -> binary_to_term(Bytes).

%% Returns the processes for which the handler worked that has posted it in a sandbox.
-spec callers(row()) -> [pid()].
callers(#row{notes = Notes}) -> maps:get(callers, Notes, []).

%% Returns 0 for a timer that fires once.
-spec period(row()) -> Ms :: non_neg_integer().
period(#row{body = {_Callback, _Bytes, _At, Every, _Crashes}}) -> Every.

%% Returns the first time after now that is in the phase of a timer.
-spec periodic_time(row(), Now :: time()) -> time().
periodic_time(#row{body = {_Callback, _Bytes, _At, 0, _Crashes}}, Now) -> Now;
periodic_time(#row{body = {_Callback, _Bytes, At, Every, _Crashes}}, Now) ->
    Now + Every - (Now - At) rem Every.

%% Runs the handler of a timer. One that repeats is set to the time `Again'.
-spec fire(Server :: pid(), row(), Now :: time(), Again :: time()) -> outcome().
fire(Server, #row{number = Number, id = Id, body = Body} = Row, Now, Again) ->
    {Callback, Bytes, _At, Every, Crashes} = Body,
    Operation = case Every of
                    0 -> {erase, Number, Id};
                    _ -> update(Again, Row#row{body = {Callback, Bytes, Again, Every, Crashes}})
                end,
    Change = #'$messages'{guard = {has, Number, Id}, operations = [Operation],
                          job = {Callback, Bytes}},

    case ask(Server, Change, callers(Row)) of
        {postponed, Ms} -> postpone(Server, Row, Now, Ms);
        Outcome -> Outcome
    end.

%% Runs the handler of a message, unless its target has the receipt. That receipt never expires.
-spec deliver(Target :: pid(), Sender :: supervisorring:child_name(), row()) -> outcome().
deliver(Target, Sender, #row{id = {Origin, Counter}, body = {Bytes, _, _}, due = Due} = Row) ->
    Guard = {next, {receipt, {Sender, Origin}}, 0, Counter, Due},
    ask(Target, #'$messages'{guard = Guard, operations = [], job = {cast, Bytes}}, callers(Row)).

%% A row that stayed due would keep the clock from ever moving on.
-spec postpone(Server :: pid(), row(), Now :: time(), Ms :: non_neg_integer()) -> outcome().
postpone(Server, Row, Now, Ms) -> change(Server, [update(Now + max(Ms, 1), Row)]).

-spec erase(Server :: pid(), [row()]) -> outcome().
erase(Server, Rows) ->
    change(Server, [{erase, Number, Id} || #row{number = Number, id = Id} <- Rows]).

%% Has a server delete itself, which keeps the messages that it has sent.
-spec delete_server(pid()) -> outcome().
delete_server(Server) ->
    ask(Server, #'$messages'{guard = always, operations = [], job = delete}, []).

update(Due, #row{number = Number, id = Id, body = Body, notes = Notes}) ->
    {update, Number, Id, Due, erlang:append_element(Body, Notes)}.

change(Server, Operations) ->
    ask(Server, #'$messages'{guard = always, operations = Operations, job = []}, []).

ask(Server, Change, Callers) ->
    Key = make_ref(),
    Until = supervisorring_time:now_ms() + ?REQUEST_MS,
    Call = #'$request'{key = Key, expires = Until, keep = Until, mode = false, request = Change},
    Reply = gen_server:call(Server, supervisorring_envelope:wrap([], Callers, Call), infinity),
    Server ! {'$forget', Key},

    case Reply of
        %% It has waited behind a slow handler, and has not run.
        {'$served', late, _} -> ask(Server, Change, Callers);
        {'$served', _, {ok, Answer}} -> Answer;
        {'$served', _, {failed, Reason}} -> {failed, Reason}
    end.
