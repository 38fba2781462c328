%% The queue of the requests that the port program has yet to answer. It outlives that program, so a
%% restarted one gets them again, oldest first.
%%
%% The message that answers a request begins with its tag. An entry with the tag `once' needs no
%% answer, and is deleted when it is delivered.
-module(supervisorring_pending).

-export([new/0, add/2, lookup/1, all/0, unanswered_by/1, mark_sent/2, answered/1, drop/1]).
-export([finish_run/2]).

-type tag() :: term().
-type seq() :: integer().
%% A supervisor is queued by its name, and described when it is sent. An `exec' is first tried
%% without the program.
-type entry() :: supervisorring_protocol:event() | {supervisor, supervisorring:sup()}
               | {exec, supervisorring_children:key(), Relay :: pid(), Cast :: term()}.
-export_type([tag/0, seq/0, entry/0]).

-define(REQUESTS, supervisorring_pending).
-define(TAGS, supervisorring_pending_tags).
%% This allows 100 for each of 1,000 members.
-define(MAX_REQUESTS, 100000).

%% Creates the tables, which the caller owns.
-spec new() -> ok.
new() ->
    ?REQUESTS = ets:new(?REQUESTS, [named_table, public, ordered_set]),
    ?TAGS = ets:new(?TAGS, [named_table, public]),
    ok.

%% Keeps an event for the program until it is answered (Tag) or delivered (once).
-spec add(tag() | once, entry()) -> {ok, seq()} | full.
add(Tag, Input) ->
    case ets:info(?REQUESTS, size) of
        Size when Size >= ?MAX_REQUESTS ->
            full;
        _ ->
            Seq = erlang:unique_integer([monotonic]),
            true = ets:insert(?REQUESTS, {Seq, Tag, Input, 0, 0}),
            case Tag of
                once -> true;
                _ -> ets:insert(?TAGS, {Tag, Seq})
            end,
            {ok, Seq}
    end.

%% Also returns the generation of the last port program that got the request, or 0.
-spec lookup(seq()) -> {tag() | once, entry(), Generation :: non_neg_integer()} | none.
lookup(Seq) ->
    case ets:lookup(?REQUESTS, Seq) of
        [{_, Tag, Input, Generation, _Deliveries}] -> {Tag, Input, Generation};
        [] -> none
    end.

%% Returns the oldest first.
-spec all() -> [seq()].
all() ->
    [Seq || [Seq] <- ets:match(?REQUESTS, {'$1', '_', '_', '_', '_'})].

%% Returns the requests that at least so many port programs have got, oldest first.
-spec unanswered_by(Deliveries :: pos_integer()) -> [seq()].
unanswered_by(Deliveries) ->
    ets:select(?REQUESTS, [{{'$1', '_', '_', '_', '$2'}, [{'>=', '$2', Deliveries}], ['$1']}]).

%% Notes that the program of that generation has the request.
-spec mark_sent(seq(), pos_integer()) -> ok.
mark_sent(Seq, Generation) ->
    try ets:lookup_element(?REQUESTS, Seq, 5) of
        Deliveries ->
            _ = ets:update_element(?REQUESTS, Seq, [{4, Generation}, {5, Deliveries + 1}]),
            ok
    catch
        error:badarg -> ok
    end.

%% Deletes the request with that tag, if there is one.
-spec answered(tag()) -> ok.
answered(Tag) ->
    try ets:take(?TAGS, Tag) of
        [{_, Seq}] ->
            true = ets:delete(?REQUESTS, Seq),
            supervisorring_port_state:unset({run, Tag});
        [] ->
            ok
    catch
        %% A test may have a worker process without the application.
        error:badarg -> ok
    end.

-spec drop(seq()) -> ok.
drop(Seq) ->
    case ets:take(?REQUESTS, Seq) of
        [{_, Tag, _, _, _}] when Tag =/= once -> _ = ets:delete(?TAGS, Tag), ok;
        _ -> ok
    end.

%% Records the result of the function that has run for a request, until the request is answered.
-spec finish_run(tag(), Result :: term()) -> ok.
finish_run(Tag, Result) ->
    supervisorring_port_state:set({run, Tag}, {done, Result}),
    case ets:member(?TAGS, Tag) of
        true -> ok;
        false -> supervisorring_port_state:unset({run, Tag})
    end.
