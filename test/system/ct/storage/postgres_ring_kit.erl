%% Looks at a ring whose store is PostgreSQL.
-module(postgres_ring_kit).

-export([await/2, await_line/2]).
-export([has/2, holders/1, server/1, url/1]).

-import(ring_cluster, [in/2]).

-define(SUP, stored_sup).

server(Config) -> proplists:get_value(server, Config).

url(Config) -> postgres_kit:url(server(Config)).

has(Text, Part) -> string:find(Text, Part) =/= nomatch.

holders(Member) ->
    Children = in(Member, fun() -> supervisorring:which_children(?SUP) end),
    lists:usort([node(Pid) || {_, Pid, _, _} <- Children, is_pid(Pid)]).

await_line(Member, Text) -> await(fun() -> dropin_kit:lines(Member, Text) =/= [] end, true).

await(Fun, Expected) -> eventually:eventually(Fun, Expected).
