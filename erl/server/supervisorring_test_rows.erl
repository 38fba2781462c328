%% The dispatcher's requests for a saved timer or message, as a test makes them. The message table
%% that executes them is the real one. docs/internals/protocol.md has the protocol.
-module(supervisorring_test_rows).

-include("supervisorring_requests.hrl").
-include("supervisorring_test.hrl").

-export([read/1, dead_letters/1, message/1, callers/1, period/1, periodic_time/2]).
-export([crashes/1, with_crashes/2]).
-export([fire/4, deliver/3, postpone/4, erase/2, delete_server/1]).
-export([bury_timer/4, bury_message/4]).

-type row() :: #row{}.
-type time() :: supervisorring_requests:time().
%% A request exits instead if its server ends first.
-type outcome() :: done | stale | full | {postponed, Ms :: non_neg_integer()}
                 | {failed, Reason :: term()}.
-type dead_letter() :: {cast | info, Bytes :: binary(), {from | name, term()}, Reason :: binary(),
                        At :: time()}.
-export_type([row/0, outcome/0, dead_letter/0]).

-define(REQUEST_MS, 60000).
%% The due time of dead letters is never reached.
-define(PARKED, (1 bsl 58)).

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

-spec dead_letters([supervisorring_checkpoint:side_row()]) ->
          [{Number :: pos_integer(), dead_letter()}].
dead_letters(SideRows) ->
    [{Number, Body} || {<<Letter, Number:64>>, _Due, Bytes} <- SideRows, Letter =:= $d,
                       {_Format, _Queue, _Id, Body} <- [binary_to_term(Bytes)]].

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

-spec crashes(row()) -> non_neg_integer().
crashes(#row{body = {_Bytes, Crashes, _Postponements}}) -> Crashes;
crashes(#row{body = {_Callback, _Bytes, _At, _Every, Crashes}}) -> Crashes.

-spec with_crashes(non_neg_integer(), row()) -> row().
with_crashes(Crashes, #row{body = {Bytes, _, Postponements}} = Row) ->
    Row#row{body = {Bytes, Crashes, Postponements}};
with_crashes(Crashes, #row{body = {Callback, Bytes, At, Every, _}} = Row) ->
    Row#row{body = {Callback, Bytes, At, Every, Crashes}}.

%% Runs the handler of a timer. One that repeats is set to the time `Again'.
-spec fire(Server :: pid(), row(), Now :: time(), Again :: time()) -> outcome().
fire(Server, #row{number = Number, id = Id, body = Body} = Row, Now, Again) ->
    {Callback, Bytes, _At, _Every, _Crashes} = Body,
    Change = #'$messages'{guard = {has, Number, Id}, operations = [after_firing(Row, Again)],
                          job = {Callback, Bytes}},

    case ask(Server, Change, Row#row.notes) of
        {postponed, Ms} -> postpone(Server, Row, Now, Ms);
        Outcome -> Outcome
    end.

after_firing(#row{number = Number, id = Id, body = {_, _, _, 0, _}}, _Again) ->
    {erase, Number, Id};
after_firing(#row{body = {Callback, Bytes, _At, Every, _Crashes}} = Row, Again) ->
    update(Again, Row#row{body = {Callback, Bytes, Again, Every, 0}}).

%% Runs the handler of a message, unless its target has the receipt. That receipt never expires.
-spec deliver(Target :: pid(), Sender :: supervisorring:child_name(), row()) -> outcome().
deliver(Target, Sender, #row{body = {Bytes, _, _}} = Row) ->
    Change = #'$messages'{guard = in_turn(Sender, Row), operations = [], job = {cast, Bytes}},
    ask(Target, Change, Row#row.notes).

in_turn(Sender, #row{id = {Origin, Counter}, due = Due}) ->
    {next, {receipt, {Sender, Origin}}, 0, Counter, Due}.

%% These two save a dead letter in place of what fire/4 and deliver/3 run.
-spec bury_timer(Server :: pid(), row(), Again :: time(), dead_letter()) -> outcome().
bury_timer(Server, #row{number = Number, id = Id} = Row, Again, Letter) ->
    Operations = [after_firing(Row, Again), burial(Letter)],
    ask(Server, #'$messages'{guard = {has, Number, Id}, operations = Operations, job = []}, #{}).

-spec bury_message(Target :: pid(), Sender :: supervisorring:child_name(), row(), dead_letter()) ->
          outcome().
bury_message(Target, Sender, Row, Letter) ->
    Change = #'$messages'{guard = in_turn(Sender, Row), operations = [burial(Letter)], job = []},
    ask(Target, Change, #{}).

burial(Letter) -> {append, {dead, []}, ?PARKED, Letter}.

%% A row that stayed due would keep the clock from ever moving on.
-spec postpone(Server :: pid(), row(), Now :: time(), Ms :: non_neg_integer()) -> outcome().
postpone(Server, Row, Now, Ms) -> change(Server, [update(Now + max(Ms, 1), Row)]).

-spec erase(Server :: pid(), [row()]) -> outcome().
erase(Server, Rows) ->
    change(Server, [{erase, Number, Id} || #row{number = Number, id = Id} <- Rows]).

%% Has a server delete itself, which keeps the messages that it has sent.
-spec delete_server(pid()) -> outcome().
delete_server(Server) ->
    ask(Server, #'$messages'{guard = always, operations = [], job = delete}, #{}).

update(Due, #row{number = Number, id = Id, body = Body, notes = Notes}) ->
    {update, Number, Id, Due, erlang:append_element(Body, Notes)}.

change(Server, Operations) ->
    ask(Server, #'$messages'{guard = always, operations = Operations, job = []}, #{}).

ask(Server, Change, Notes) ->
    Key = make_ref(),
    Until = supervisorring_time:now_ms() + ?REQUEST_MS,
    Call = #'$request'{key = Key, expires = Until, keep = Until, mode = false, request = Change},
    Meta = supervisorring_meta:in_notes(Notes),
    Wrapped = supervisorring_envelope:wrap([], maps:get(callers, Notes, []), Meta, Call),
    Reply = try gen_server:call(Server, Wrapped, infinity)
            catch exit:{{shutdown, {workers_died, Text}}, _} ->
                {'$served', none, {failed, {cpp_fault, Text}}}
            end,
    Server ! {'$forget', Key},

    case Reply of
        %% It has waited behind a slow handler, and has not run.
        {'$served', late, _} -> ask(Server, Change, Notes);
        {'$served', _, {ok, Answer}} -> Answer;
        {'$served', _, {failed, Reason}} -> {failed, Reason}
    end.
