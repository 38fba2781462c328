%% Decides when a server on demand asks to be passivated: after its idle time, or to have its record
%% erased once it has deleted itself.
%%
%% The state of such a server is reset when its handler returns. Its record stays while it has to
%% remember a reply or has undelivered messages, and for three to four minutes after the last
%% message that it has received. If it is killed before that, the record is erased after its next
%% activation.
%%
%% A consistent read of an unknown id also stores a record, which is erased at the passivation.
-module(supervisorring_idleness).

-include("../supervisorring.hrl").
-include("supervisorring_test.hrl").

-export([new/2, start/2, used/2, used_at/1, last_use/3, reminded/5]).
-export([await_erasure/0, watch_deletion/1, prepare_passivation/2]).

-type host() :: supervisorring_host:host().
-type ledger() :: supervisorring_ledger:ledger().
-type activity() :: running | {idle, Handler :: pid()}.

-record(idleness, {module :: module(),
                   passivate_after :: timeout(),
                   used_at :: integer()}). % in microseconds of monotonic time
-opaque idleness() :: #idleness{}.
-export_type([idleness/0, activity/0]).

%% cnode/worker/server/server_protocol.h gives the reason for this.
-define(FIRST_REQUEST_US, 1000000).
%% Thousands of servers may be waiting for their turn, and each repeat crosses the port.
-define(REPEAT_MS, 1000).
%% A deleted server does not stay active for replies that last longer, as by a wrong clock.
-define(LONGEST_ERASURE_WAIT_MS, 900000).

-spec new(module(), PassivateAfter :: timeout()) -> idleness().
new(Module, PassivateAfter) ->
    #idleness{module = Module, passivate_after = PassivateAfter, used_at = now_us()}.

%% The server has been activated. It waits for its first request, unless it is only to be erased.
-spec start(ledger(), idleness()) -> idleness().
start(Ledger, #idleness{passivate_after = After} = Idleness) ->
    supervisorring_reminder:set(idle, After),
    watch_deletion(Ledger),
    case deletion(Ledger) of
        due -> used(now_us(), Idleness);
        _ -> used(now_us() + first_request_us(), Idleness)
    end.

%% A strict sandbox passivates by its own clock, so real time must not keep a server busy there.
first_request_us() ->
    case supervisorring_test_scope:own() of
        #scope{is_strict = true} -> 0;
        _ -> ?FIRST_REQUEST_US
    end.

-spec used(Us :: integer(), idleness()) -> idleness().
used(Us, Idleness) -> Idleness#idleness{used_at = Us}.

-spec used_at(idleness()) -> Us :: integer().
used_at(#idleness{used_at = UsedAt}) -> UsedAt.

%% Answers a supervisor that looks for the least recently used server.
-spec last_use(activity(), ledger(), idleness()) -> busy | (Us :: integer()).
last_use(Activity, Ledger, #idleness{used_at = UsedAt} = Idleness) ->
    case idle_us(Activity, Ledger, Idleness) of
        busy -> busy;
        _ -> UsedAt
    end.

idle_us(running, _Ledger, _Idleness) ->
    busy;
idle_us({idle, Handler}, Ledger, #idleness{used_at = UsedAt}) ->
    Idle = now_us() - UsedAt,
    case Idle < 0 orelse has_work(Handler, Ledger) of
        true -> busy;
        false -> Idle
    end.

has_work(Handler, Ledger) ->
    not supervisorring_ledger:is_settled(Ledger) orelse
        supervisorring_tasks:is_any_running(Handler) orelse
        supervisorring_ledger:open_calls(supervisorring_ledger:sweep(wall_ms(), Ledger)) > 0.

-spec reminded(idle | deletion, activity(), ledger(), host(), idleness()) -> ok.
reminded(idle, Activity, Ledger, Host, #idleness{passivate_after = After} = Idleness) ->
    Deletion = case supervisorring_ledger:is_blank(Ledger) of
                   true -> none;
                   false -> deletion(Ledger)
               end,
    case {idle_us(Activity, Ledger, Idleness), Deletion} of
        {busy, _} ->
            supervisorring_reminder:set(idle, pause_while_busy(Activity, Ledger, After));
        {Idle, _} when Idle < 1000 * After ->
            supervisorring_reminder:set(idle, After - Idle div 1000);
        {_, none} ->
            ask_for_passivation(Host, Idleness);
        {_, {pending, Ms}} when Ms > ?LONGEST_ERASURE_WAIT_MS ->
            ask_for_passivation(Host, Idleness);
        _ ->
            await_erasure(),
            supervisorring_reminder:set(idle, After)
    end;
reminded(deletion, Activity, Ledger, Host, Idleness) ->
    case deletion(Ledger) =:= due andalso may_end_early(Ledger, Idleness) andalso
        idle_us(Activity, Ledger, Idleness) =/= busy of
        true -> supervisorring_host:notify(passivate, self(), Host);
        false -> ok
    end,

    erase(?SERVER_KEY),
    watch_deletion(Ledger).

%% A callback or a write is soon over, unlike a task or a deferred reply. The pause varies, since a
%% fixed one could meet the server's own periodic tick every time.
pause_while_busy(Activity, Ledger, After) ->
    case Activity =:= running orelse not supervisorring_ledger:is_settled(Ledger) of
        true -> 1 + erlang:phash2(now_us(), max(1, min(After, ?REPEAT_MS)));
        false -> After
    end.

ask_for_passivation(Host, #idleness{passivate_after = After}) ->
    supervisorring_host:notify(passivate, self(), Host),
    supervisorring_reminder:set(idle, max(After, ?REPEAT_MS)).

%% A server that has never had a state may still have subscribers or a cache.
may_end_early(Ledger, #idleness{module = Module}) ->
    not supervisorring_ledger:is_blank(Ledger) orelse
        not lists:any(fun({Name, Arity}) -> supervisorring_code:may_export(Module, Name, Arity) end,
                      [{activate, 2}, {handle_info, 2}, {dump, 1}]).

%% Sets the reminder `deletion', unless it is set. A handoff reads that in the process dictionary.
-spec await_erasure() -> ok.
await_erasure() ->
    case put(?SERVER_KEY, deleted) of
        deleted -> ok;
        undefined -> supervisorring_reminder:set(deletion, ?REPEAT_MS)
    end.

%% The same, if the record is to be erased.
-spec watch_deletion(ledger()) -> ok.
watch_deletion(Ledger) ->
    case deletion(Ledger) of
        none -> ok;
        _ -> await_erasure()
    end.

%% Returns why the server ends. If its record cannot be erased yet, it is activated again for that.
-spec prepare_passivation(ledger(), host()) -> passivated | erased.
prepare_passivation(Ledger, Host) ->
    case deletion(Ledger) of
        none -> passivated;
        {pending, Ms} -> supervisorring_host:notify(activate_after, Ms, Host), passivated;
        due -> erased
    end.

deletion(Ledger) -> supervisorring_ledger:deletion(wall_ms(), Ledger).

now_us() -> erlang:monotonic_time(microsecond).

wall_ms() -> supervisorring_time:now_ms().
