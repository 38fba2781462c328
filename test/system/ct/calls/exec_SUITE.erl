%% exec/3,4,5 with functions that raise: the caller gets the error, and nothing is restarted.
%%
%% Two members beside BEAMs, asked by the owner of the child and by the other; and what is no
%% function at all.
-module(exec_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(SUP, 'Elixir.ExecSup').
-define(IDS, [e1, e2, e3, e4, e5, e6, e7, e8]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_function_that_raises_answers_its_caller, many_that_raise_restart_nothing,
     functions_of_a_child_run_one_after_the_other, what_is_no_function_is_answered,
     a_waiting_function_follows_its_child, a_function_outlives_the_port_program].

init_per_suite(Config) ->
    Members = [#{node := First} | _] =
        [member("exec1", []), member("exec2", [ring_cluster:node_name("exec1")])],
    [eventually(Member, fun() -> length(ring_view:up(node())) end, 2) || Member <- Members],
    %% The first member runs all children until the second one has started the supervisor.
    eventually(fun() -> pids(lists:last(Members)) =/= [] end, true),
    Nodes = [Node || #{node := Node} <- Members],
    eventually(hd(Members), fun() -> ring_view:misplaced(?SUP, ?IDS, Nodes) end, {[], []}),
    ct:log("first member: ~p", [First]),
    [{members, Members} | Config].

end_per_suite(_Config) -> ok.

member(Name, Join) ->
    Beam = ring_cluster:start_dropin(Name, #{join => Join}),
    in(Beam, fun() -> spawn(fun() ->
        {ok, _} = supervisorring:start_link({local, ?SUP}, beam_child,
                                            {ok, {{one_for_one, 0, 60},
                                                  [beam_child:spec(Id) || Id <- ?IDS]}}),
        receive after infinity -> ok end
    end) end),
    Beam.

%% The processes of the supervisor and its children on a member.
pids(Member) ->
    in(Member, fun() -> [Pid || {_, Pid} <- ring_view:running(?SUP, [node()])] end).

processes(Config) ->
    [{lists:sort(pids(Member)),
      in(Member, fun() ->
          [whereis(Name) || Name <- [?SUP, 'Elixir.ExecSup.GlobalSup',
                                     'Elixir.ExecSup.ChildManager', supervisorring_port]]
      end)}
     || Member <- proplists:get_value(members, Config)].

on_each(Config, Fun) ->
    [in(Member, Fun) || Member <- proplists:get_value(members, Config)].

%% Intensity 0: one child that ended would show.
a_function_that_raises_answers_its_caller(Config) ->
    Before = processes(Config),
    on_each(Config, fun() ->
        [begin
             ?assertMatch({error, {exception, boom, [_ | _]}},
                          supervisorring:exec(?SUP, Id, fun() -> error(boom) end)),
             ?assertMatch({error, {exception, {badmatch, _}, [_ | _]}},
                          supervisorring:exec(?SUP, Id, fun() -> Id = make_ref() end, 5000)),
             ?assertMatch({error, {exception, undef, [_ | _]}},
                          supervisorring:exec(?SUP, Id, fun no_such_module:at_all/0, 5000, 1)),
             ?assertEqual({error, {throw, ball}},
                          supervisorring:exec(?SUP, Id, fun() -> throw(ball) end)),
             ?assertEqual({error, {exit, bye}},
                          supervisorring:exec(?SUP, Id, fun() -> exit(bye) end)),
             ?assertEqual({error, {exit, killed}},
                          supervisorring:exec(?SUP, Id, fun() -> exit(self(), kill) end)),
             ?assertEqual({error, {exit, shutdown}},
                          supervisorring:exec(?SUP, Id, fun() -> exit(shutdown) end)),
             ?assertEqual(supervisorring:find(?SUP, Id),
                          supervisorring:exec(?SUP, Id, fun erlang:node/0))
         end || Id <- ?IDS]
    end),
    ?assertEqual(Before, processes(Config)).

%% Six of them took the original's supervisor down on every node.
many_that_raise_restart_nothing(Config) ->
    Before = processes(Config),
    on_each(Config, fun() ->
        Callers = [spawn_monitor(fun() ->
            exit({answer,
                  supervisorring:exec(?SUP, lists:nth(1 + N rem 8, ?IDS), fun() -> error(N) end)})
        end)
                   || N <- lists:seq(1, 200)],
        [receive
             {'DOWN', Monitor, process, _, {answer, Answer}} -> ?assertMatch({error, {exception, N,
                                                                                      _}}, Answer)
         end
         || {{_, Monitor}, N} <- lists:zip(Callers, lists:seq(1, 200))]
    end),
    ?assertEqual(Before, processes(Config)).

%% A cast as the original sends it, by whoever sends it.
%% So one that reads and then writes is alone. What it links itself to lives on.
functions_of_a_child_run_one_after_the_other(Config) ->
    [{Count, Linked}] = lists:usort(on_each(Config, fun() ->
        [Id | _] = ?IDS,
        Start = fun() -> spawn_link(fun() -> register(exec_count, self()), counting(0) end) end,
        _ = supervisorring:exec(?SUP, Id, fun() -> whereis(exec_count) =:= undefined
                                                       andalso Start() end),
        Add = fun() ->
            exec_count ! {get, self()},
            Now = receive {count, Before} -> Before end,
            timer:sleep(5),
            exec_count ! {put, Now + 1}
        end,
        Callers = [spawn_monitor(fun() -> supervisorring:exec(?SUP, Id, Add) end)
                   || _ <- lists:seq(1, 20)],
        [receive {'DOWN', Monitor, _, _, _} -> ok end || {_, Monitor} <- Callers],
        supervisorring:exec(?SUP, Id, fun() ->
            exec_count ! {get, self()},
            receive {count, Now} -> {Now rem 20, is_pid(whereis(exec_count))} end
        end)
    end)),
    ?assertEqual({0, true}, {Count, Linked}).

counting(Count) ->
    receive
        {get, From} -> From ! {count, Count}, counting(Count);
        {put, New} -> counting(New)
    end.

what_is_no_function_is_answered(Config) ->
    Before = processes(Config),
    on_each(Config, fun() ->
        [begin
             Ref = make_ref(),
             gen_server:cast('Elixir.ExecSup.ChildManager',
                             {onnode, Id, {self(), Ref}, NoFunction}),
             receive {Ref, executed, Answer} -> ?assertMatch({error, _}, Answer)
             after 60000 -> error({not_answered, NoFunction})
             end
         end || Id <- ?IDS, NoFunction <- [not_a_fun, 17, fun(_One) -> ok end]]
    end),
    ?assertEqual(Before, processes(Config)).

%% A function that had waited for its turn ran on the owner, to which its child had yet to return.
a_waiting_function_follows_its_child(Config) ->
    [#{node := Owner} = First, _] = proplists:get_value(members, Config),
    Sup = 'Elixir.ReturningSup',
    on_each(Config, fun() ->
        {ok, Pid} = supervisorring_plain:start_link([{name, Sup}]),
        unlink(Pid)
    end),
    Ran = ring_cluster:in(First, fun() ->
        eventually(fun() -> length(supervisorring_ring:up(Sup)) end, 2),
        [Id | _] = [Id || Id <- lists:seq(1, 100), supervisorring:find(Sup, Id) =:= Owner],
        Slow = {beam_child, start_with, [fun() -> timer:sleep(1500), gen_event:start_link() end]},
        {ok, _} = supervisorring:start_child(Sup, #{id => Id, start => Slow}),
        Self = self(),
        Exec = fun(Fun) -> spawn(fun() -> Self ! {ran, supervisorring:exec(Sup, Id, Fun)} end) end,
        Exec(fun() -> Self ! {blocks, self()}, receive go -> first end end),
        Blocking = receive {blocks, Pid} -> Pid end,
        Turn = fun() -> supervisorring_port_state:get({last_run, {Sup, Id}}, none) end,
        FirstTurn = Turn(),
        Exec(fun() -> {beside_child, is_pid(supervisorring_children:running({Sup, Id}))} end),
        eventually(fun() -> Turn() =/= FirstTurn end, true),
        ok = supervisorring:drain(),
        eventually(fun() -> supervisorring_children:running({Sup, Id}) end, none),
        ok = supervisorring:undrain(),
        eventually(fun() -> supervisorring:find(Sup, Id) end, Owner),
        Blocking ! go,
        [receive {ran, Result} -> Result after 60000 -> late end || _ <- [1, 2]]
    end, 50000),
    ?assertEqual([first, {beside_child, true}], lists:sort(Ran)).

%% The next program gets the requests again, and by then their ids belong to the other member.
a_function_outlives_the_port_program(Config) ->
    [First, _] = proplists:get_value(members, Config),
    ?assertEqual({[ran, ran], []}, ring_cluster:in(First, fun() ->
        eventually(fun() -> length(supervisorring_ring:up(?SUP)) end, 2),
        [Running | _] = [Id || Id <- ?IDS, supervisorring:find(?SUP, Id) =:= node()],
        [Unknown | _] = [Id || Id <- lists:seq(1, 100), supervisorring:find(?SUP, Id) =:= node()],
        eventually(fun() -> is_pid(supervisorring_children:running({?SUP, Running})) end,
                   true),
        Runs = [begin_function(Id) || Id <- [Running, Unknown]],
        ok = supervisorring:drain(),
        eventually(fun() -> supervisorring:find(?SUP, Unknown) =:= node() end, false),
        replace_port_program(),
        [Run ! go || Run <- Runs],
        Results = [receive {result, Result} -> Result after 60000 -> late end || _ <- Runs],
        ok = supervisorring:undrain(),
        {Results, element(2, process_info(self(), messages))}
    end, 50000)).

begin_function(Id) ->
    Self = self(),
    Fun = fun() -> Self ! {began, self()}, receive go -> ran end end,
    spawn(fun() -> Self ! {result, supervisorring:exec(?SUP, Id, Fun)} end),
    receive {began, Pid} -> Pid end.

replace_port_program() ->
    #{generation := Old} = supervisorring_port:program(),
    supervisorring_program:kill(supervisorring_port_state:get(os_process, undefined)),
    Life = fun() -> maps:without([os_pid], supervisorring_port:program()) end,
    eventually(Life, #{generation => Old + 1, ready => true}).
