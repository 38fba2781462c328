%% What a gen_server does with self() also works in a server on demand, whose callbacks run in a
%% second process.
-module(server_habits_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-define(MS, 30000).

all() ->
    [messages_to_itself_keep_their_order, a_flushed_message_is_not_handled,
     a_call_receives_a_message_that_waits, its_name_is_itself, its_pid_can_be_handed_out,
     init_subscribes_again_after_a_crash, a_timeout_can_have_a_message].

init_per_suite(Config) ->
    [Member] = dropin_kit:members(["a"]),
    {ok, _} = ring_cluster:in(Member, fun() -> pg:start(habits_server) end),
    server_kit:supervise(Member, [{name, habits}, {on_demand, habits_server}]),
    [{member, Member} | Config].

end_per_suite(_Config) -> ok.

messages_to_itself_keep_their_order(Config) ->
    on(Config, fun() ->
        Messages = [N rem 7 || N <- lists:seq(1, 1000)],
        run(fun() ->
            [case N of 0 -> gen_server:cast(self(), N); _ -> self() ! N end || N <- Messages],
            erlang:send_after(1, self(), timer)
        end),
        ?assertEqual(Messages, handled_before(timer))
    end).

%% The DOWN of a task was handled, although the handler of its result had flushed it.
a_flushed_message_is_not_handled(Config) ->
    on(Config, fun() ->
        run(fun() -> [finished_task() || _ <- lists:seq(1, 200)], self() ! last end),
        ?assertEqual(lists:duplicate(200, true), handled_before(last))
    end).

finished_task() ->
    {_, Monitor} = spawn_monitor(fun() -> ok end),
    Down = receive {'DOWN', Monitor, _, _, _} = Message -> Message end,
    self() ! fun() -> demonitor(Monitor, [flush]) end,
    self() ! Down.

a_call_receives_a_message_that_waits(Config) ->
    on(Config, fun() ->
        Own = run(fun erlang:self/0),
        Call = gen_server:send_request(Own, fun() -> receive result -> received end end),
        [Own ! Message || Message <- [first, result, last]],
        ?assertEqual({reply, received}, gen_server:receive_response(Call, ?MS)),
        ?assertEqual([first], handled_before(last))
    end).

its_name_is_itself(Config) ->
    on(Config, fun() ->
        Id = self(),
        ?assert(run(fun() -> supervisorring:whereis(habits, Id) =:= self() end)),
        ?assertExit({{calling_self, _}, _},
                    run(fun() -> gen_server:call({via, supervisorring, {habits, Id}}, none) end))
    end).

its_pid_can_be_handed_out(Config) ->
    on(Config, fun() ->
        Own = run(fun erlang:self/0),
        ?assertEqual(Own, gen_server:call(Own, fun erlang:self/0, ?MS)),
        ?assertEqual(self(), sys:get_state(Own, ?MS)),
        Monitors = [monitor(process, Pid) || Pid <- [Own, supervisorring:whereis(habits, self())]],
        ok = gen_server:stop(Own, {shutdown, asked}, ?MS),
        [?assertEqual({shutdown, asked}, receive {'DOWN', Monitor, _, _, Why} -> Why end)
         || Monitor <- Monitors]
    end).

init_subscribes_again_after_a_crash(Config) ->
    on(Config, fun() ->
        ?assertExit({asked, _}, run(fun() -> exit(asked) end)),
        run(fun() -> ok end),
        [Pid ! published || Pid <- pg:get_members(habits_server, self())],
        ?assertEqual([], handled_before(published))
    end).

%% These actions of OTP 28 crashed the server.
a_timeout_can_have_a_message(Config) ->
    on(Config, fun() ->
        Began = erlang:monotonic_time(millisecond),
        run({return, {timeout, 50, relative}}),
        ?assertEqual([], handled_before(relative)),
        ?assert(erlang:monotonic_time(millisecond) >= Began + 50),
        run({return, {hibernate, Began + 100, absolute, [{abs, true}]}}),
        ?assertEqual([], handled_before(absolute)),
        ?assert(erlang:monotonic_time(millisecond) >= Began + 100),

        %% Any request cancels a timeout, but one of 0 ms precedes all that is queued.
        Own = run(fun erlang:self/0),
        ok = sys:suspend(Own),
        _ = [gen_server:send_request(Own, {return, Action})
             || Action <- [{timeout, 1, cancelled}, {timeout, 0, first}, {timeout, 50, last}]],
        ok = sys:resume(Own),
        ?assertEqual([first], handled_before(last)),

        [?assertExit({{bad_return_value, _}, _}, run({return, Bad}))
         || Bad <- [{timeout, -1, early}, {timeout, 1, late, [soon]}, {wait, 1, late}]]
    end).

on(Config, Fun) -> ring_cluster:in(proplists:get_value(member, Config), Fun).

run(Fun) -> supervisorring:call(habits, self(), Fun, ?MS).

handled_before(Last) ->
    receive
        {handled, Last} -> [];
        {handled, Message} -> [Message | handled_before(Last)]
    after ?MS -> error({not_handled, Last})
    end.
