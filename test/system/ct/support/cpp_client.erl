%% Makes requests through the C++ client of test/chaos/client.cpp.
-module(cpp_client).

-export([open/1, ask/2]).

%% On a node of the cluster, whose cookie and epmd the client uses.
-spec open(Members :: [node()]) -> port().
open(Members) ->
    Build = os:getenv("BUILD", "_build/release"),
    Program = filename:join([ring_cluster:root(), Build, "test/chaos_client"]),
    Env = [{"RELEASE_COOKIE", atom_to_list(erlang:get_cookie())}],
    open_port({spawn_executable, Program},
              [{args, lists:map(fun atom_to_list/1, Members)}, {env, Env}, {packet, 4}, binary]).

%% Returns the reply, `ok' for a cast, or {exit, Reason}.
-spec ask(port(), {call | cast, supervisorring:sup(), supervisorring:id(), term()}) -> term().
ask(Client, Command) ->
    true = port_command(Client, term_to_binary(Command)),
    receive {Client, {data, Result}} -> binary_to_term(Result) end.
