%% Finds the test in which a process runs: its clock, and its sandbox if it has one.
%%
%% A test keeps its scope in its process dictionary, so the scope needs no registry and ends with
%% it. A process inherits that of its parent, or else that of its `$callers'. A callback has the
%% scope of its server alone, so a server of the ring never sees the sandbox of a caller.
-module(supervisorring_test_scope).

-include("../supervisorring.hrl").
-include("supervisorring_test.hrl").

-export([new/0, enter/1, leave/0, own/0, find/0, sandbox/1]).
-export([now_ms/0, clock/1, move_clock/2, count_step/1, steps/1]).

-type scope() :: #scope{}.
-export_type([scope/0]).

%% The indexes of the atomics.
-define(CLOCK, 1).
-define(STEPS, 2).

%% Its clock begins at the time of day.
-spec new() -> scope().
new() ->
    Cells = atomics:new(2, []),
    atomics:put(Cells, ?CLOCK, supervisorring_time:now_ms()),
    #scope{cells = Cells}.

-spec enter(scope()) -> ok.
enter(Scope) ->
    persistent_term:put(?MODULE, is_used),
    put(?MODULE, Scope),
    ok.

-spec leave() -> ok.
leave() ->
    erase(?MODULE),
    ok.

%% Returns the scope that the calling process has entered itself.
-spec own() -> scope() | undefined.
own() -> get(?MODULE).

%% On a node that has never run a test, this is one lookup of a persistent term.
-spec find() -> scope() | none.
find() ->
    case persistent_term:get(?MODULE, unused) of
        unused -> none;
        is_used -> search([self()], [])
    end.

%% Returns the scope if the supervisor is in its sandbox.
-spec sandbox(supervisorring:sup()) -> scope() | none.
sandbox(Sup) ->
    case find() of
        #scope{servers = #{Sup := _}} = Scope -> Scope;
        _ -> none
    end.

search([], _Seen) ->
    none;
search([Pid | Others], Seen) ->
    case not lists:member(Pid, Seen) andalso describe(Pid) of
        {#{?MODULE := Scope}, _Parent} -> Scope;
        {#{?HANDLER_KEY := _}, Server} -> of_server(describe(Server));
        {#{'$callers' := [_ | _] = Callers}, Parent} ->
            search([Parent | Callers] ++ Others, [Pid | Seen]);
        {#{}, Parent} -> search([Parent | Others], [Pid | Seen]);
        false -> search(Others, Seen)
    end.

of_server({#{?MODULE := Scope}, _Parent}) -> Scope;
of_server(_OfRing) -> none.

describe(Pid) when is_pid(Pid), node(Pid) =:= node() ->
    case process_info(Pid, [dictionary, parent]) of
        [{dictionary, Dictionary}, {parent, Parent}] -> {maps:from_list(Dictionary), Parent};
        undefined -> false
    end;
describe(_Other) ->
    false.

%% The clock

%% Returns the time by which the timers of the calling process's servers go.
-spec now_ms() -> supervisorring_requests:time().
now_ms() ->
    case find() of
        none -> supervisorring_time:now_ms();
        Scope -> clock(Scope)
    end.

-spec clock(scope()) -> supervisorring_requests:time().
clock(#scope{cells = Cells}) -> atomics:get(Cells, ?CLOCK).

%% The clock never goes back.
-spec move_clock(To :: supervisorring_requests:time(), scope()) -> ok.
move_clock(To, #scope{cells = Cells} = Scope) -> atomics:put(Cells, ?CLOCK, max(To, clock(Scope))).

%% The count of the jobs that its servers have ended, which shows whether they have come to rest

-spec count_step(scope()) -> ok.
count_step(#scope{cells = Cells}) -> atomics:add(Cells, ?STEPS, 1).

-spec steps(scope()) -> non_neg_integer().
steps(#scope{cells = Cells}) -> atomics:get(Cells, ?STEPS).
