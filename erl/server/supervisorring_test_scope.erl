%% Finds the test in which a process runs: its clock, and its sandbox if it has one.
%%
%% A test keeps its scope in its process dictionary, so the scope needs no registry and ends with
%% it. A process has that of the sandbox that has allowed it, or else inherits that of its parent or
%% its `$callers'. A callback has the scope of its server alone, so a server of the ring never sees
%% the sandbox of a caller.
%%
%% On a node that has run no test, the search is one lookup of a persistent term.
-module(supervisorring_test_scope).

-include("../supervisorring.hrl").
-include("supervisorring_test.hrl").

-export([new/0, enter/1, leave/0, own/0, find/0, find/1, sandbox/1, sandbox_to_read/1]).
-export([allow/1, disallow/1, guard/1]).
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
find() -> find(self()).

-spec find(pid()) -> scope() | none.
find(Pid) ->
    case persistent_term:get(?MODULE, unused) of
        unused -> none;
        is_used -> search([Pid], [])
    end.

%% Returns the scope if the supervisor is in its sandbox. Raises if the caller must not reach the
%% ring instead.
-spec sandbox(supervisorring:sup()) -> scope() | none.
sandbox(Sup) ->
    case persistent_term:get(?MODULE, unused) =:= is_used andalso sandbox_to_read(Sup) of
        false -> none;
        none -> check_caller(Sup), none;
        Scope -> Scope
    end.

%% The same for a function that only reads the store, which any process may do.
-spec sandbox_to_read(supervisorring:sup()) -> scope() | none.
sandbox_to_read(Sup) ->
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
            search([allower(Pid), Parent | Callers] ++ Others, [Pid | Seen]);
        {#{}, Parent} -> search([allower(Pid), Parent | Others], [Pid | Seen]);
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

%% Allowances

%% The owner of a sandbox calls these two.
-spec allow(pid()) -> ok.
allow(Pid) -> persistent_term:put({?MODULE, allowed, Pid}, self()).

-spec disallow(pid()) -> ok.
disallow(Pid) ->
    _ = persistent_term:erase({?MODULE, allowed, Pid}),
    ok.

allower(Pid) -> persistent_term:get({?MODULE, allowed, Pid}, none).

%% Callers without a test

%% A strict sandbox has this supervisor. That is never undone, since a task can outlive all tests.
-spec guard(supervisorring:sup()) -> ok.
guard(Sup) -> persistent_term:put({?MODULE, guarded, Sup}, true).

check_caller(Sup) ->
    case persistent_term:get({?MODULE, guarded, Sup}, false) andalso is_orphan(self(), []) of
        true ->
            error({supervisorring, {no_test, Sup},
                   {expected, <<"a process of a running test, since a strict sandbox has used this "
                                "supervisor; pass any other process to the sandbox's allow/2">>}});
        false ->
            ok
    end.

%% A running test without a sandbox may use the ring. Such a test has only living ancestors, and
%% belongs to no application. A task works for its first caller, whoever supervises it.
is_orphan(Pid, Seen) when is_pid(Pid), node(Pid) =:= node() ->
    case not lists:member(Pid, Seen) andalso describe(Pid) of
        false -> true;
        {#{?HANDLER_KEY := _}, _Server} -> false;
        {#{'$initial_call' := {supervisorring_server, _, _}}, _Keeper} -> false;
        {#{'$initial_call' := {application_master, _, _}}, _Parent} -> true;
        {#{'$callers' := [_ | _] = Callers}, _} -> is_orphan(lists:last(Callers), [Pid | Seen]);
        {#{}, Parent} -> is_orphan(Parent, [Pid | Seen])
    end;
is_orphan(_NoParentOrOfAnotherNode, _Seen) ->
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

%% The count of its servers' jobs, writes, starts and ends, which shows whether they are at rest

-spec count_step(scope()) -> ok.
count_step(#scope{cells = Cells}) -> atomics:add(Cells, ?STEPS, 1).

-spec steps(scope()) -> non_neg_integer().
steps(#scope{cells = Cells}) -> atomics:get(Cells, ?STEPS).
