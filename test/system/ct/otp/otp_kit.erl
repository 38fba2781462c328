%% A BEAM and one C node, for the suites that use OTP's own tools on it.
-module(otp_kit).

-export([all_children_answer/1, end_per_suite/1, init_per_suite/1, init_per_testcase/2]).

-import(ring_cluster, [in/2]).

%% The program of the suite, the only member of its ring.
-define(NODE, 'cpp1@127.0.0.1').

init_per_suite(Config) ->
    #{node := DevNode} = Dev = ring_cluster:start_beam("dev"),
    Program = ring_cluster:start_ringnode("cpp1", my_sup:arguments(DevNode)),
    [{beam, Dev}, {program, Program} | Config].

end_per_suite(_Config) -> ok.

init_per_testcase(_Case, Config) ->
    in(Config, fun() -> all_children_answer(?NODE) end),
    Config.

all_children_answer(Node) ->
    eventually:eventually(fun() -> [true = is_integer(gen_server:call({Id, Node}, get))
                                      || Id <- my_sup:ids()], ok end, ok).
