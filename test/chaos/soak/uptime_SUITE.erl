%% Routine work, repeated on nodes that stay up, leaves nothing behind. `make uptime' is the long
%% run. CHEAP and COSTLY are the repetitions of each action, and ACTIONS or STORE selects some.
%%
%% A new member grows until its caches and write-ahead logs are full. In `make uptime', ringnode
%% reaches up to 46 MB of memory, and the logs 21 MB of disk space. OTP 25 loses 72 bytes for each
%% server that is killed, and for each caller that is killed while it waits, as with any
%% gen_server:call. OTP 27 does not.
-module(uptime_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

%% By then the receipts of messages and the replies of deleted servers have expired.
-define(SETTLE_MS, 300000).

suite() -> [{timetrap, {seconds, 400 + 3 * repetitions(costly) + repetitions(cheap) div 50}}].

all() -> [{group, list_to_atom(Store)} || Store <- words("STORE", "embedded postgres")].

groups() ->
    [{Store, [questions, servers, maintenance, new_names]} || Store <- [embedded, postgres]].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/scripted_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

init_per_group(Store, Config) -> [{ring, uptime_actions:start_ring(Store, Config)} | Config].

end_per_group(_Store, _Config) -> ok.

questions(Config) -> stays_level(questions, #{}, Config).

servers(Config) -> stays_level(servers, #{}, Config).

maintenance(Config) -> stays_level(maintenance, #{}, Config).

%% OTP keeps the names of a client and of a peer for ever, and the ring that of the peer for 30
%% days. PostgreSQL keeps a row for two days. guides/reference/limits.md states these rates.
new_names(Config) ->
    stays_level(new_names, #{atoms => 2, bytes => 2000, {rows, receipts} => 1}, Config).

stays_level(Kind, Rates, Config) ->
    Ring = proplists:get_value(ring, Config),
    Wanted = words("ACTIONS", ""),
    Actions = [Action || {Name, _, _} = Action <- uptime_actions:Kind(Ring),
                         Wanted =:= [] orelse lists:member(atom_to_list(Name), Wanted)],
    %% The store's cache is full after some 30,000 ids.
    Part = case Kind of servers -> 3; _ -> 20 end,
    repeat(Actions, fun(Cost) -> lists:seq(-max(3, repetitions(Cost) div Part), -1) end),
    uptime_actions:await_rest(Ring),
    _LoadsItsModules = uptime_levels:read(Ring),
    Before = uptime_levels:read(Ring),
    repeat(Actions, fun(Cost) -> lists:seq(1, repetitions(Cost)) end),
    uptime_actions:await_rest(Ring),
    Allowed = maps:map(fun(_, Rate) -> Rate * repetitions(costly) end, Rates),
    After = settle(Ring, Before, Allowed, supervisorring_deadline:from_timeout(?SETTLE_MS)),
    ct:pal("~s with ~s: ~w~n~s",
           [Kind, maps:get(store, Ring), [{Name, repetitions(Cost)} || {Name, Cost, _} <- Actions],
            uptime_levels:table(Before, After)]),
    ?assertEqual([], uptime_levels:grown(Before, After, Allowed)).

repeat(Actions, Numbers) ->
    server_kit:in_parallel(length(Actions), fun(Index) ->
        {_Name, Cost, Run} = lists:nth(Index, Actions),
        Run(Numbers(Cost))
    end).

settle(Ring, Before, Allowed, Deadline) ->
    Now = uptime_levels:read(Ring),
    case {uptime_levels:grown(Before, Now, Allowed), supervisorring_deadline:left(Deadline)} of
        {[_ | _] = Grown, Left} when Left > 0 ->
            ct:log("not level yet: ~0p", [Grown]),
            timer:sleep(3000),
            settle(Ring, Before, Allowed, Deadline);
        _ ->
            Now
    end.

repetitions(cheap) -> list_to_integer(os:getenv("CHEAP", "300"));
repetitions(costly) -> list_to_integer(os:getenv("COSTLY", "6")).

words(Variable, Default) -> string:lexemes(os:getenv(Variable, Default), " ").
