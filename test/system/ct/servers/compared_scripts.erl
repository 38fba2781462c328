%% Makes the seeded scripts of server_oracle_SUITE. A `portable' one also runs in C++.
%%
%% They avoid two differences from guides/reference/differences-from-otp.md: a callback that fails
%% answers no deferred call first, and in C++ it sends itself nothing.
-module(compared_scripts).

-export([script/2]).

-import(random_terms, [pick/1]).

-spec script(portable | beam, Seed :: integer()) -> [term()].
script(Dialect, Seed) ->
    rand:seed(exsss, Seed),
    [operation(Dialect) || _ <- lists:seq(1, 12)].

operation(Dialect) ->
    case pick([call, call, call, cast, cast, info, defer, sys, sys, rare]) of
        defer -> defer;
        sys -> pick(system_calls(Dialect));
        rare -> pick(rare_operations(Dialect));
        How -> {How, run(Dialect, 2)}
    end.

system_calls(portable) ->
    [get_state, {suspended, run(portable, 0)}];
system_calls(beam) ->
    [get_state, get_status, {suspended, run(beam, 1)}, {replace_state, number()},
     {replace_state, not_a_number}, {change_code, pick([number(), refuse])}].

rare_operations(portable) ->
    [{call, {run, steps(portable), {stop_and_reply, pick(reasons())}}}];
rare_operations(beam) ->
    [{call, no_such_request}, {timeout, {run, steps(portable), {action, timeout_action()}}}
     | rare_operations(portable)].

timeout_action() ->
    Now = erlang:monotonic_time(millisecond),
    pick([0, 1 | of_otp_28([{timeout, 1, timeout}, {hibernate, 1, timeout, []},
                            {timeout, Now, timeout, {abs, true}}])]).

%% The real gen_server takes these actions only from that release on.
of_otp_28(Choices) ->
    case list_to_integer(erlang:system_info(otp_release)) >= 28 of
        true -> Choices;
        false -> []
    end.

run(Dialect, Depth) ->
    Steps = steps(Dialect),
    case pick([return, return, nest, nest, fail, stop]) of
        nest when Depth > 0 -> nest(Dialect, Steps, Depth - 1);
        fail ->
            Lost = [{send_self, {run, [{add, 1}], return}} || Dialect =:= beam],
            {run, [Step || Step <- Steps, Step =/= answer] ++ Lost, pick(failures(Dialect))};
        stop -> {run, Steps, {stop, pick(reasons())}};
        _ when Dialect =:= beam ->
            Never = [{timeout, infinity, never}, {hibernate, 600000, never}],
            Actions = [{action, Action} || Action <- [hibernate | of_otp_28(Never)]],
            {run, Steps, pick([return, throw | Actions])};
        _ -> {run, Steps, return}
    end.

nest(Dialect, Steps, Depth) ->
    OfBeam = [task, continue | of_otp_28([at_once])],
    case pick([send_self, cast_self | [Kind || Dialect =:= beam, Kind <- OfBeam]]) of
        at_once -> {run, Steps, {action, {timeout, 0, run(Dialect, Depth)}}};
        continue -> {run, Steps, {action, {continue, run(Dialect, Depth)}}};
        Kind -> {run, Steps ++ [{Kind, run(Dialect, Depth)}], return}
    end.

failures(portable) -> [raise, {exit, pick(reasons())}];
failures(beam) -> [bad_return, break_link, {exit, bad_terminate} | failures(portable)].

reasons() -> [normal, {shutdown, asked}, failure, failure].

steps(Dialect) ->
    Portable = [{add, number()}, {add, number()}, {note, number()}, {after_save, number()}, answer],
    OfBeam = [{await, {add, number()}}, {trap_exit, pick([true, false])}, {put, number()}],
    [pick(Portable ++ [Step || Dialect =:= beam, Step <- OfBeam])
     || _ <- lists:seq(1, rand:uniform(4))].

number() -> rand:uniform(99).
