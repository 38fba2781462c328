%% What the suites of the drop-in application share: BEAMs with a program beside them, the
%% real one or fake_program, and what is asked of them.
-module(dropin_kit).

-export([one_beam/1, supervising_beam/1, start/3, fake/2, ask/3, lines/1, lines/2]).
-export([members/1, members/2, await_up/1, start_mixed/1, await_one_of_each/2, pids/2]).
-export([supervisor/1, await/1, await_gone/1, is_gone/1, stop_program/0, define/2]).

-import(ring_cluster, [in/2, program_pid/0]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, 'Elixir.BeamSup').
-define(MIXED, 'Elixir.MixedSup').

-type config() :: [{atom(), term()}].

%% For init_per_testcase/2

%% A BEAM (beam) on which the application is not started yet.
-spec one_beam(config()) -> config().
one_beam(Config) ->
    Name = "beam_" ++ integer_to_list(erlang:unique_integer([positive])),
    Beam = ring_cluster:start_beam(Name),
    in(Beam, fun() -> log_lines:start(), beam_child:witness() end),
    [{beam, Beam} | Config].

%% A BEAM (beam) with a fake program that supervises beside it.
-spec supervising_beam(config()) -> config().
supervising_beam(Config) ->
    With = one_beam(Config),
    Started = start(proplists:get_value(beam, With), fake(supervising, Config),
                    #{lease_ms => 20000}),
    ct:log("~p: ~p", [proplists:get_value(beam, With), Started]),
    With.

%% A BEAM and its program

%% Starts the application: of the case's BEAM, which is the result, or of a given one.
start(Config, Program, Env) when is_list(Config) ->
    Beam = proplists:get_value(beam, Config),
    _ = start(Beam, Program, Env),
    Beam;
start(Beam, Program, Env) ->
    ring_cluster:start_application(Beam, Env#{program => Program}).

%% A fake program of that mode.
fake(Mode, Config) ->
    fake_program:script(proplists:get_value(priv_dir, Config), Mode,
                        filename:dirname(code:which(?MODULE))).

%% On a BEAM: asks a member, a C++ node too.
ask(Node, Function, Args) ->
    erpc:call(Node, supervisorring, Function, Args, 15000).

%% What the application has logged there, debug lines apart; only lines with that text.
lines(Config) when is_list(Config) -> lines(proplists:get_value(beam, Config));
lines(Beam) ->
    in(Beam, fun() -> [Text || {Level, Text, _} <- log_lines:events(), Level =/= debug] end).

lines(Config, Text) ->
    [Line || Line <- lines(Config), string:find(Line, Text) =/= nomatch].

%% Members of one ring, with the real program

members(Names) ->
    members(Names, #{}).

%% The first one is joined by the others, where Env does not name another.
members([First | _] = Names, Env) ->
    FirstNode = ring_cluster:node_name(First),
    Members = [begin
                   Join = case Name of First -> []; _ -> [FirstNode] end,
                   Beam = ring_cluster:start_dropin(Name, maps:merge(#{join => Join}, Env)),
                   ring_cluster:legacy_modules(Beam),
                   eventually(Beam, fun ring_cluster:is_ready/0, true),
                   Beam
               end || Name <- Names],
    await_up(Members),
    Members.

await_up(Members) ->
    Nodes = lists:sort([Node || #{node := Node} <- Members]),
    [eventually(M, fun() -> Nodes -- ring_view:up(node()) end, []) || M <- Members].

start_mixed(Members) ->
    [{ok, _} = in(Member, fun() -> ?MIXED:start() end) || Member <- Members].

%% Every child runs on its owner and nowhere else.
await_one_of_each(Asked, Members) ->
    Nodes = [Node || #{node := Node} <- Members],
    eventually(Asked, fun() -> ring_view:misplaced(?MIXED, ?MIXED:ids(), Nodes) end,
               {[], []}).

pids(Asked, Members) ->
    Nodes = [Node || #{node := Node} <- Members],
    in(Asked, fun() ->
        [Child || {Id, _} = Child <- ring_view:running(?MIXED, Nodes),
                  lists:member(Id, ?MIXED:ids())]
    end).

%% On the BEAM

supervisor(Specs) ->
    Restore = process_flag(trap_exit, true),
    Result = supervisorring:start_link({local, ?SUP}, beam_child,
                                       {ok, {{one_for_one, 10, 5}, Specs}}),
    await_exit_of_refused(Result),
    process_flag(trap_exit, Restore),
    Result.

%% A process that refuses to start answers first and exits then; its exit must find the caller
%% trapping.
await_exit_of_refused({error, _}) ->
    receive {'EXIT', _, _} -> ok after 1000 -> ok end;
await_exit_of_refused(_) ->
    ok.

%% A child registers its name during its start, so before the supervisor learns its pid.
await(Ids) ->
    eventually(fun() ->
        Listed = [Pid || {_, Pid, _, _} <- supervisor:which_children(?SUP), is_pid(Pid)],
        [Id || Id <- Ids, lists:member(whereis(Id), Listed)]
    end, Ids).

await_gone(Pid) ->
    Monitor = monitor(process, Pid),
    receive {'DOWN', Monitor, process, _, _} -> ok
    after eventually:deadline_ms() -> error({still_there, Pid})
    end.

is_gone(OsPid) ->
    os:cmd("kill -0 " ++ OsPid ++ " 2>&1") =/= "".

stop_program() ->
    os:cmd("kill -STOP " ++ program_pid()).

%% Loads a module with these functions, which is in no file.
define(Module, Functions) ->
    Source = [io_lib:format("-module(~w). -compile([export_all, nowarn_export_all]). ", [Module]),
              Functions],
    {ok, Tokens, _} = erl_scan:string(lists:flatten(Source)),
    {ok, Module, Code} = compile:forms(forms(Tokens)),
    {module, Module} = code:load_binary(Module, "", Code),
    ok.

forms([]) ->
    [];
forms(Tokens) ->
    {Form, [Dot | Rest]} = lists:splitwith(fun(Token) -> element(1, Token) =/= dot end, Tokens),
    {ok, Parsed} = erl_parse:parse_form(Form ++ [Dot]),
    [Parsed | forms(Rest)].
