%% A BEAM with the real program, alone in its ring.
-module(one_member_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(dropin_kit, [define/2, supervisor/1, await/1, members/1, members/2, lines/1, lines/2]).
-import(ring_cluster, [in/2, program_pid/0]).
-import(eventually, [eventually/1]).

-define(SUP, 'Elixir.BeamSup').

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_data_directory_has_one_owner, handlers_that_do_not_answer, a_native_child_has_a_process,
     a_late_proxy_is_in_the_way_of_no_restart, its_status_is_that_of_a_beam,
     a_reason_that_the_program_cannot_read].

a_data_directory_has_one_owner(_Config) ->
    [One] = members(["dir1"]),
    Two = ring_cluster:start_dropin("dir2", #{data_dir => ring_cluster:data_dir("dir1")}),
    in(Two, fun() -> ?assertMatch({error, {no_program, {refused, _}}}, supervisor([])) end),
    timer:sleep(3000),
    ?assertMatch([_], lines(Two, "the program refuses to start: ")),
    in(One, fun() -> {ok, _} = supervisor([beam_child:spec(a)]), await([a]) end).

handlers_that_do_not_answer(_Config) ->
    [Beam] = members(["handlers"]),
    in(Beam, fun() ->
        beam_child:witness(),
        define(raising,
               "match(_) -> error(broken). get_all() -> error(broken). "
               "add(_) -> ok. del(_) -> ok."),
        define(odd, "match(_) -> false. get_all() -> [nonsense, 17]. add(_) -> ok. del(_) -> ok."),
        Handlers = [{dyn_child_handler, M} || M <- [no_such_handler, raising, odd]],
        {ok, _} = supervisor([beam_child:spec(a) | Handlers]),
        await([a]),
        ?assertEqual({error, {cannot_match_handler, b}},
                     supervisorring:start_child(?SUP, beam_child:spec(b))),
        await([a, b]),
        ?assertMatch({error, {invalid_child_spec, _}}, supervisorring:start_child(?SUP, {c, what, 3})),
        ?assertMatch({error, {invalid_restart_type, never}},
                     supervisorring:start_child(?SUP, setelement(3, beam_child:spec(c), never))),
        ?assertMatch([{b, _, worker, _}, {a, _, worker, _}], supervisor:which_children(?SUP))
    end),
    ct:pal("~p", [lines(Beam)]),
    [?assertMatch([_ | _], lines(Beam, Text)) || Text <- ["no_such_handler", "raising", "odd"]].

a_native_child_has_a_process(_Config) ->
    Workers = filename:join([ring_cluster:root(), "priv", "libcounter.so"]),
    [Beam] = members(["native1"], #{workers => [Workers]}),
    in(Beam, fun() ->
        code:purge('Elixir.Counter'), code:delete('Elixir.Counter'),
        Spec = {n1, {gen_server, start_link, [{local, n1}, 'Elixir.Counter', [], []]}, permanent,
                2000, worker, ['Elixir.Counter']},
        {ok, Global} = supervisor([Spec]),
        await([n1]),
        Pid = whereis(n1),
        ?assertEqual(1, gen_server:call(n1, increment)),
        ok = gen_server:cast(n1, {set, 7}),
        ?assertEqual(7, gen_server:call(n1, get)),
        ?assertEqual([{n1, Pid, worker, ['Elixir.Counter']}], supervisor:which_children(?SUP)),
        ?assertEqual(gen_server:call(n1, get), sys:get_state(n1)),
        Monitor = monitor(process, n1),
        os:cmd("kill -KILL " ++ program_pid()),
        receive {'DOWN', Monitor, process, _, Reason} -> ?assertEqual(killed, Reason) end,
        eventually(fun() -> is_pid(whereis(n1)) end),
        ?assertEqual(1, gen_server:call(n1, increment)),
        Again = monitor(process, n1),
        exit(whereis(n1), shutdown),
        receive {'DOWN', Again, process, _, Reason2} -> ?assertEqual(shutdown, Reason2) end,
        eventually(fun() -> is_pid(whereis(n1)) end),
        Last = monitor(process, n1),
        unlink(Global),
        exit(Global, shutdown),
        receive {'DOWN', Last, process, _, Reason3} -> ?assertEqual(shutdown, Reason3) end
    end).

%% On a busy BEAM, the proxy of a C++ child that has ended may not run before the next one starts.
a_late_proxy_is_in_the_way_of_no_restart(_Config) ->
    Workers = filename:join([ring_cluster:root(), "priv", "libcounter.so"]),
    [Beam] = members(["native2"], #{workers => [Workers]}),
    in(Beam, fun() ->
        {ok, Global} = supervisor([]),
        unlink(Global),
        Spec = #{id => n, start => {counter, start_link, [0]}},
        {ok, Terminated} = supervisorring:start_child(?SUP, Spec),
        erlang:suspend_process(Terminated),
        ok = supervisorring:terminate_child(?SUP, n),
        {ok, Crashed} = supervisorring:restart_child(?SUP, n),

        erlang:suspend_process(Crashed),
        Crash = {'$gen_call', {self(), make_ref()}, crash},
        supervisorring_inputs:report({message, Crashed, Crash}),
        eventually(fun() ->
            [{n, Pid, worker, _}] = supervisor:which_children(?SUP),
            is_pid(Pid) andalso Pid =/= Crashed
        end),

        [erlang:resume_process(Pid) || Pid <- [Terminated, Crashed]],
        eventually(fun() -> not lists:any(fun is_process_alive/1, [Terminated, Crashed]) end),
        ?assertEqual(1, supervisorring:call(?SUP, n, increment))
    end),
    ?assertEqual([], lines(Beam, "start_error")).

%% Of every BEAM `ringnode status` said "NOT registered with epmd, hidden": its program is not.
its_status_is_that_of_a_beam(_Config) ->
    [#{node := Node} = Beam] = members(["beam_status"]),
    Text = ring_cluster:status(Node),
    ?assertEqual(nomatch, re:run(Text, "epmd|hidden"), Text),
    ?assertMatch({match, _}, re:run(Text, "1 of 1 up"), Text),
    ?assertMatch(#{node := Node}, in(Beam, fun 'Elixir.Supervisorring':status/0)).

%% A child that ended with a reason that the program cannot read, as one with a term that is newer
%% than the program, was never started again, and no successor of the program started.
a_reason_that_the_program_cannot_read(_Config) ->
    [Beam] = members(["unreadable"]),
    in(Beam, fun() ->
        {ok, _} = supervisor([beam_child:spec(a), beam_child:spec(b)]),
        await([a, b]),
        Deep = lists:foldl(fun(_, Inner) -> [Inner] end, [], lists:seq(1, 20000)),
        [ends_with({shutdown, Reason}) || Reason <- [Deep | native_records()]],
        ?assertMatch([{b, _, _, _}, {a, _, _, _}], supervisor:which_children(?SUP))
    end).

ends_with(Reason) ->
    [A, B] = [whereis(a), whereis(b)],
    catch gen_server:call(a, {exit, Reason}),
    eventually(fun() -> is_pid(whereis(a)) andalso whereis(a) =/= A end),
    dropin_kit:stop_program(),
    catch gen_server:call(b, {exit, Reason}),
    os:cmd("kill -KILL " ++ program_pid()),
    eventually(fun() -> is_pid(whereis(b)) andalso whereis(b) =/= B end).

%% OTP 29 has them: #nr:pt{x = 7}
native_records() ->
    try [binary_to_term(<<131, 67, 1:32, 1, 119, 2, "nr", 119, 2, "pt", 119, 1, "x", 97, 7>>)]
    catch error:badarg -> []
    end.
