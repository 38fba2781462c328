%% Tells a member what this node's callers have seen, so that its health follows their outcomes.
%% cnode/api/calls/call_outcomes.h has the report.
%%
%% The first failure starts a process, which reports each second and ends when the failures have
%% ceased. Answers are counted only meanwhile, so otherwise they cost one look-up of its table.
-module(supervisorring_outcomes).

-export([failed/3, answered/2]).

-type entry() :: {EncodedId :: binary(), Failures :: non_neg_integer(), EncodedReason :: binary(),
                  HasAnswered :: boolean()}.
-type report() :: {Answered :: non_neg_integer(), [entry()]}.
-export_type([report/0]).

%% The table has one of these for each id that has failed lately. It also has the counts
%% {answers, {answers, Sup, Scheduler}, Count}, which callers update without contention.
-record(child, {name :: supervisorring:child_name(),
                failures = 0 :: non_neg_integer(),
                answers = 0 :: non_neg_integer(),
                reason = unknown :: atom(),
                failed_at :: integer()}).

-define(REPORT_MS, 1000).
%% This is Streak::kLongestGap of cnode/otp/util/streak.h.
-define(WATCHED_MS, 12000).
-define(MAX_ROWS, 2000).
-define(MAX_ID_BYTES, 4096).

%% A call to a child that does not exist says nothing about the ring.
-spec failed(supervisorring:sup(), supervisorring:id(), Exit :: term()) -> ok.
failed(_Sup, _Id, {noproc, _}) -> ok;
failed(Sup, Id, {{Tag, _}, _}) when is_atom(Tag) -> note({Sup, Id}, Tag);
failed(Sup, Id, {Reason, _}) when is_atom(Reason) -> note({Sup, Id}, Reason);
failed(Sup, Id, _Exit) -> note({Sup, Id}, other).

-spec answered(supervisorring:sup(), supervisorring:id()) -> ok.
answered(Sup, Id) ->
    case ets:whereis(?MODULE) of
        undefined -> ok;
        Table -> while_open(fun() -> count_answer(Table, {Sup, Id}) end)
    end.

count_answer(Table, {Sup, _} = Name) ->
    Key = {answers, Sup, erlang:system_info(scheduler_id)},
    _ = ets:update_counter(Table, Key, {3, 1}, {answers, Key, 0}),
    ets:update_element(Table, Name, {#child.answers, 1}).

note(Name, Reason) ->
    Count = fun() -> count_failure(row_for(Name), Reason) end,
    case ets:whereis(?MODULE) of
        undefined -> start(Count);
        _ -> while_open(Count)
    end.

%% The failures of ids beyond the limits count together.
row_for({Sup, Id} = Name) ->
    HasRoom = ets:member(?MODULE, Name) orelse ets:info(?MODULE, size) < ?MAX_ROWS,
    case HasRoom andalso erlang:external_size(Id) =< ?MAX_ID_BYTES of
        true -> Name;
        false -> {Sup, '...'}
    end.

count_failure(Name, Reason) ->
    Now = now_ms(),
    New = #child{name = Name, reason = Reason, failed_at = Now},
    _ = ets:update_counter(?MODULE, Name, {#child.failures, 1}, New),
    ets:update_element(?MODULE, Name, [{#child.reason, Reason}, {#child.failed_at, Now}]).

%% The table may go at any time, and the caller must not notice.
while_open(Fun) ->
    try Fun() of _ -> ok
    catch error:badarg -> ok
    end.

start(Count) ->
    try spawn(fun() -> init(Count) end) of _ -> ok
    catch error:system_limit -> ok
    end.

init(Count) ->
    try ets:new(?MODULE, [named_table, public, {keypos, #child.name}, {write_concurrency, true}]) of
        _ -> Count(), loop()
    catch
        error:badarg -> while_open(Count)
    end.

loop() ->
    timer:sleep(?REPORT_MS),
    Rows = ets:tab2list(?MODULE),
    Children = [Child || #child{} = Child <- Rows],
    Answers = [{Sup, Count} || {answers, {_, Sup, _} = Key, _} <- Rows,
                               {_, _, Count} <- ets:take(?MODULE, Key)],
    lists:foreach(fun reset/1, Children),

    BySupervisor = maps:groups_from_list(fun(#child{name = {Sup, _}}) -> Sup end, Children),
    maps:foreach(fun(Sup, Own) -> report(Sup, proplists:get_all_values(Sup, Answers), Own) end,
                 BySupervisor),
    case Children of
        [] -> ok;
        _ -> loop()
    end.

reset(#child{name = Name, failures = Failures, answers = Answers, failed_at = At}) ->
    case now_ms() - At > ?WATCHED_MS of
        true -> ets:delete(?MODULE, Name);
        false ->
            Reported = [{#child.failures, -Failures}, {#child.answers, -Answers}],
            ets:update_counter(?MODULE, Name, Reported)
    end.

report(Sup, Answers, Children) ->
    Entries = [{term_to_binary(Id), Failures, term_to_binary(Reason), Answered > 0}
               || #child{name = {_, Id}, failures = Failures, answers = Answered,
                         reason = Reason} <- Children, Failures + Answered > 0],
    send(Sup, {lists:sum(Answers), Entries}).

%% No member may be within reach.
-spec send(supervisorring:sup(), report()) -> ok.
send(_Sup, {0, []}) ->
    ok;
send(Sup, Report) ->
    try supervisorring_lookup:ask(call_outcomes, [Sup, Report], ?REPORT_MS)
    catch _:_ -> ok
    end.

now_ms() -> erlang:monotonic_time(millisecond).
