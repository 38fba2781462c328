%% What the application makes of a program that is not what it should be: missing, of another
%% version, crashing, silent.
-module(port_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(dropin_kit, [supervisor/1, start/3, fake/2, lines/2]).
-import(ring_cluster, [in/2]).
-import(eventually, [eventually/1, eventually/2]).

-define(SUP, 'Elixir.BeamSup').

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_missing_program_is_one_line_and_an_error, a_program_that_may_not_be_executed_is_named,
     a_program_for_another_cpu_is_named,
     a_program_of_another_version_says_so_once, noise_is_not_taken_for_a_program,
     a_program_that_crashes_at_once_is_spaced, a_silent_program_is_killed_and_replaced,
     a_busy_program_gets_more_time, a_starved_program_keeps_the_lease,
     a_program_that_spins_for_ever_is_killed,
     a_large_frame_may_take_longer_than_a_heartbeat,
     what_the_program_says_last_is_logged, plain_erlang_shows_the_lines,
     one_that_gives_up_is_spaced_as_the_log_says].

init_per_testcase(Case, Config) when Case =:= a_starved_program_keeps_the_lease;
                                     Case =:= a_large_frame_may_take_longer_than_a_heartbeat ->
    case filelib:is_dir("/proc/self") of
        true -> dropin_kit:one_beam(Config);
        false -> {skip, "Only /proc tells a program's CPU time and traffic."}
    end;
init_per_testcase(_Case, Config) ->
    dropin_kit:one_beam(Config).

a_missing_program_is_one_line_and_an_error(Config) ->
    Beam = start(Config, "/no/such/program", #{}),
    in(Beam, fun() ->
        ?assertMatch({error, {no_program, {cannot_start, _, enoent}}}, supervisor([])),
        ?assertExit({{no_program, {cannot_start, _, enoent}}, {supervisorring, status, []}},
                    supervisorring:status()),
        ?assertExit({noproc, {supervisorring, find, [?SUP, a]}}, supervisorring:find(?SUP, a))
    end),
    timer:sleep(300),
    ?assertMatch([_], lines(Beam, "/no/such/program is not there")).

a_program_that_may_not_be_executed_is_named(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "not_executable"),
    ok = file:write_file(File, "#!/bin/sh\n"),
    ok = file:change_mode(File, 8#644),
    Beam = start(Config, File, #{}),
    in(Beam,
       fun() -> ?assertMatch({error, {no_program, {cannot_start, _, eacces}}}, supervisor([])) end),
    ?assertMatch([_], lines(Beam, "not_executable may not be executed")).

%% The program stays what it is, so the application is another one. It also gives it a flag that this
%% program does not have.
a_program_of_another_version_says_so_once(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "with_a_flag"),
    ok = file:write_file(File, ["#!/bin/sh\nexec '", ring_cluster:executable(),
                                "' \"$@\" --flag-of-tomorrow\n"]),
    ok = file:change_mode(File, 8#755),
    in(Config, fun() ->
        ok = application:load(supervisorring),
        {ok, Keys} = application:get_all_key(supervisorring),
        ok = application:unload(supervisorring),
        ok = application:load({application, supervisorring,
                               lists:keystore(vsn, 1, Keys, {vsn, "9.9.9"})})
    end),
    Beam = start(Config, File, #{lease_ms => 1000}),
    in(Beam, fun() -> ?assertMatch({error, {no_program, {refused, _}}}, supervisor([])) end),
    timer:sleep(300),
    [Line] = lines(Beam, "the program refuses to start"),
    ?assertMatch({match, _}, re:run(Line, "the application 9.9.9: take both from one release$")).

%% The header names the AT&T WE 32100, for which no emulator is installed.
a_program_for_another_cpu_is_named(Config) ->
    File = filename:join(proplists:get_value(priv_dir, Config), "foreign"),
    {ok, <<Head:18/binary, _Machine:16, Rest/binary>>} = file:read_file("/bin/sh"),
    ok = file:write_file(File, <<Head/binary, 1:16/little, Rest/binary>>),
    ok = file:change_mode(File, 8#755),
    Beam = start(Config, File, #{}),
    eventually(fun() -> lines(Beam, "not built for this CPU") =/= [] end, true).

noise_is_not_taken_for_a_program(Config) ->
    Beam = start(Config, fake(noise, Config), #{lease_ms => 1000}),
    in(Beam, fun() -> ?assertMatch({error, {no_program, _}}, supervisor([])) end),
    await_line(Beam, "is not the program that belongs here, it sends").

a_program_that_crashes_at_once_is_spaced(Config) ->
    Beam = start(Config, fake(crashing, Config), #{lease_ms => 1000}),
    in(Beam, fun() -> ?assertMatch({error, {no_program, {exit_status, 3}}}, supervisor([])) end),
    ?assertEqual([ended("a successor is started"), ended("a successor is started"),
                  ended("a successor is started in 100 ms"),
                  ended("a successor is started in 200 ms")],
                 lists:sublist(lines(Beam, "ended with status 3"), 4)).

ended(Next) ->
    "supervisorring: the program ended with status 3; " ++ Next.

a_silent_program_is_killed_and_replaced(Config) ->
    Beam = start(Config, fake(silent, Config), #{}),
    eventually(fun() -> length(lines(Beam, "has been silent for 1000 ms: it is killed")) end, 2).

a_busy_program_gets_more_time(Config) ->
    Beam = start(Config, fake(busy, Config), #{}),
    await_line(Beam, "the work is done").

a_starved_program_keeps_the_lease(Config) ->
    Beam = start(Config, fake(starved, Config), #{}),
    eventually(fun() -> lines(Beam, "the work is done") =/= [] end, true),
    ?assertEqual([], lines(Beam, "the lease has ended")).

a_program_that_spins_for_ever_is_killed(Config) ->
    Beam = start(Config, fake(spinning, Config), #{}),
    eventually(fun() -> lines(Beam, "it is killed") =/= [] end, true).

%% On a busy machine, a reply of 70 MB had the program killed with all its C++ children.
a_large_frame_may_take_longer_than_a_heartbeat(Config) ->
    Beam = start(Config, fake(slow_frame, Config), #{lease_ms => 20000}),
    await_line(Beam, "the large frame has arrived").

what_the_program_says_last_is_logged(Config) ->
    Beam = start(Config, fake(refusing, Config), #{}),
    await_line(Beam, "the program refuses to start: no time today").

%% Plain Erlang users saw none of the lines: OTP's default handler drops the domain [supervisorring].
plain_erlang_shows_the_lines(Config) ->
    in(Config, fun() ->
        {ok, Default} = logger:get_handler_config(default),
        ?assertMatch(#{filter_default := stop}, Default),
        ok = logger:update_handler_config(log_lines, maps:with([filters, filter_default], Default))
    end),
    await_line(start(Config, fake(refusing, Config), #{}), "no time today").

%% A program that gave up, as one that may not join the ring, was started again 50 times a second,
%% while the log said "in 5000 ms": the end of the lease forgot the pause.
one_that_gives_up_is_spaced_as_the_log_says(Config) ->
    Beam = start(Config, fake(giving_up, Config), #{}),
    await_line(Beam, "a successor is started in 5000 ms"),
    Generation = fun() -> in(Beam, fun() -> maps:get(generation, supervisorring_port:program()) end)
                 end,
    First = Generation(),
    timer:sleep(3000),
    ?assertEqual(First, Generation()),
    eventually(fun() -> Generation() > First end).

await_line(Beam, Text) ->
    eventually(fun() -> lines(Beam, Text) =/= [] end).
