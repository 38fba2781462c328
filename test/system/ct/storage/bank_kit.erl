%% A bank whose accounts pay each other by saved messages.
-module(bank_kit).

-export([await/2, bank/2, run/3]).

-import(ring_cluster, [in/2]).

-spec bank([string()], map()) -> [ring_cluster:beam()].

bank(Names, Env) ->
    Members = dropin_kit:members(Names, Env),
    [server_kit:supervise(Each, [{name, bank}, {on_demand, scripted_server}]) || Each <- Members],
    server_kit:await_owners(hd(Members), bank, Names),
    Members.

-spec run(ring_cluster:beam(), term(), list()) -> integer().

run(Member, Name, Steps) ->
    in(Member, fun() -> supervisorring:call(bank, {bank, Name}, {run, Steps}, 30000) end).

await(Fun, Expected) -> eventually:eventually(Fun, Expected).
