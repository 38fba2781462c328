%% Starts and stops members, and reads their status and logs.
-module(voters_kit).

-export([await_log/2, begin_start/3, has/2, status/2, stop/1]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1]).
-import(embedded_kit, [boot/3]).

%% A supervisor's start waits for some seconds where the member cannot settle.
begin_start(Name, Others, Env) ->
    Member = boot(Name, Others, Env),
    spawn(fun() -> catch embedded_kit:supervise(Member) end),
    eventually(fun() -> in(Member, fun() -> is_pid(whereis(pool)) end) end),
    Member.

stop(Member) ->
    ok = in(Member, fun supervisorring:leave/0),
    ring_cluster:stop_beam(Member).

await_log(Member, Pattern) ->
    Warnings = fun() -> [Text || {warning, Text, _} <- log_lines:events()] end,
    eventually(fun() -> has(in(Member, Warnings), Pattern) end).

status(Member, Key) -> in(Member, fun() -> maps:get(Key, supervisorring:status()) end).

has(Text, Pattern) -> re:run(Text, Pattern) =/= nomatch.
