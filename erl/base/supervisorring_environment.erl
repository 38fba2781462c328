%% What this VM is for, as far as Mix, a release or a test runner says.
-module(supervisorring_environment).

-export([kind/0, is_release/0, is_mix/0, test_run/0, own_test_run/0]).

-define(ASK_MS, 5000).

%% The port program judges an `unknown' node by its name.
-spec kind() -> development | production | unknown.
kind() ->
    case test_run() =/= none orelse mix_env() of
        true -> development;
        dev -> development;
        none -> case is_release() of true -> production; false -> unknown end;
        prod -> production;
        %% A project may run some of its tests in an environment of their own.
        _ -> case has_test_runner() of true -> unknown; false -> production end
    end.

-spec is_release() -> boolean().
is_release() ->
    not is_mix() andalso (os:getenv("RELEASE_ROOT", "") =/= "" orelse code:get_mode() =:= embedded).

%% A release may include the application `mix', which then runs without a project.
-spec is_mix() -> boolean().
is_mix() ->
    whereis('Elixir.Mix.ProjectStack') =/= undefined
        andalso (supervisorring_elixir:call('Elixir.Mix.Project', get, []) =/= nil
                 orelse supervisorring_elixir:call('Elixir.Mix', 'installed?', [])).

-spec mix_env() -> atom().
mix_env() ->
    case is_mix() of
        true -> supervisorring_elixir:call('Elixir.Mix', env, []);
        false -> none
    end.

%% Names the run of tests to which this node belongs, as its runner or as a peer node of that.
-spec test_run() -> string() | none.
test_run() ->
    case {own_test_run(), is_release()} of
        {_, true} -> none;
        {none, false} -> run_of(parent());
        {Run, false} -> Run
    end.

%% Under Mix, an application may have started ExUnit without running any test.
-spec own_test_run() -> string() | none.
own_test_run() ->
    RunsTests = case mix_env() of
                    none -> has_test_runner();
                    Env -> Env =:= test
                end,

    case RunsTests of
        %% A later VM may have the same process id.
        true -> lists:concat([os:getpid(), "-", erlang:system_info(creation)]);
        false -> none
    end.

-spec has_test_runner() -> boolean().
has_test_runner() ->
    lists:any(fun(Name) -> is_pid(whereis(Name)) end,
              ['Elixir.ExUnit.Server', eunit_server, ct_util_server]).

%% The modules `peer' and `slave' name the starting node in these arguments.
-spec parent() -> [node()].
parent() ->
    [node(binary_to_term(base64:decode(Pid))) || {ok, [[Pid]]} <- [init:get_argument(origin)]]
        ++ [list_to_atom(Node) || {ok, [[Node]]} <- [init:get_argument(master)]].

-spec run_of([node()]) -> string() | none.
run_of([]) ->
    none;
run_of([Parent | _]) ->
    %% A parent that is gone or lacks this application runs no tests of it.
    try erpc:call(Parent, ?MODULE, own_test_run, [], ?ASK_MS)
    catch error:_ -> none
    end.
