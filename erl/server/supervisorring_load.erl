%% The load reports of a server on demand to its supervisor. cnode/placement/stats/server_loads.h
%% says when they are sent.
%%
%% Invariant: the reminder `load' is set exactly while a report is pending.
-module(supervisorring_load).

-export([new/0, interval_ms/0, is_pending/1, report_soon/1, report/4, flush/2]).
-export([count/3, note_served/1, note_duration/2, note_reason/2, note_fullness/2]).

-type figures() :: #{retry | refusal | crash | slowest_ms => pos_integer(),
                     served => non_neg_integer(), reason => term(),
                     fullest => atom(), fullest_percent => integer()}.
%% These describe the server at the time of a report.
-type levels() :: #{open_calls | queued | running_ms | unawaited := non_neg_integer()}.

-record(load, {pending = none :: none | figures(),
               served = 0 :: non_neg_integer(), % requests since the last crash
               has_many_rows = false :: boolean()}).
-opaque load() :: #load{}.
-export_type([load/0]).

%% cnode/worker/server/server_protocol.h gives the reasons for these.
-define(REPORT_MS, 1000).
-define(NOTABLE_PERCENT, 50).
-define(SLOW_CALLBACK_US, 100000).
%% A server that only owes replies just keeps its last report valid, which lasts for 3 s.
-define(IDLE_REPORT_MS, 2500).

-spec new() -> load().
new() -> #load{}.

-spec interval_ms() -> pos_integer().
interval_ms() -> ?REPORT_MS.

-spec is_pending(load()) -> boolean().
is_pending(#load{pending = Pending}) -> Pending =/= none.

-spec report_soon(load()) -> load().
report_soon(#load{pending = none} = Load) ->
    supervisorring_reminder:set(load, ?REPORT_MS),
    Load#load{pending = #{}};
report_soon(Load) ->
    Load.

%% Sends a report, and plans the next one unless the server has nothing to do.
-spec report(levels(), idle | running, supervisorring_host:host(), load()) -> load().
report(#{open_calls := Open} = Levels, Activity, Host, #load{pending = Pending} = Load) ->
    Figures = case Pending of none -> #{}; _ -> Pending end,
    supervisorring_host:notify(server_load, maps:merge(Figures, Levels), Host),

    case Activity of
        idle when Open =:= 0 ->
            Load#load{pending = none};
        idle when Figures =:= #{} ->
            supervisorring_reminder:set(load, ?IDLE_REPORT_MS),
            Load#load{pending = #{}};
        _ ->
            report_soon(Load#load{pending = none})
    end.

%% Sends what is pending, for a server that ends.
-spec flush(supervisorring_host:host(), load()) -> ok.
flush(_Host, #load{pending = none}) -> ok;
flush(Host, #load{pending = Figures}) -> supervisorring_host:notify(server_load, Figures, Host).

-spec count(retry | refusal | crash, supervisorring:child_name(), load()) -> load().
count(What, Child, Before) ->
    supervisorring_emitter:server(What, #{count => 1}, Child),
    #load{pending = Figures} = Load = report_soon(Before),
    Load#load{pending = Figures#{What => maps:get(What, Figures, 0) + 1}}.

-spec note_served(load()) -> load().
note_served(#load{served = Served} = Load) -> Load#load{served = Served + 1}.

%% Takes the time that a callback has run.
-spec note_duration(Us :: integer(), load()) -> load().
note_duration(Us, Load) when Us < ?SLOW_CALLBACK_US ->
    Load;
note_duration(Us, Before) ->
    #load{pending = Figures} = Load = report_soon(Before),
    Load#load{pending = Figures#{slowest_ms => max(Us div 1000, maps:get(slowest_ms, Figures, 0))}}.

%% Takes the reason of a crash.
-spec note_reason(Reason :: term(), load()) -> load().
note_reason(Reason, Before) ->
    #load{pending = Figures, served = Served} = Load = report_soon(Before),
    Load#load{served = 0,
              pending = Figures#{reason => supervisorring_server_log:brief_reason(Reason),
                                 served => maps:get(served, Figures, 0) + Served}}.

%% One more report follows when the rows have shrunk.
-spec note_fullness(supervisorring_ledger:fullness(), load()) -> load().
note_fullness({Percent, What}, #load{has_many_rows = HadMany} = Before)
  when Percent >= ?NOTABLE_PERCENT; HadMany ->
    #load{pending = Figures} = Load = report_soon(Before),
    Load#load{pending = Figures#{fullest => What, fullest_percent => Percent},
              has_many_rows = Percent >= ?NOTABLE_PERCENT};
note_fullness(_Fullness, Load) ->
    Load.
