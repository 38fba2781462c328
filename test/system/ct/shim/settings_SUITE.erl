%% The application's configuration, as people type it.
-module(settings_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

all() ->
    [strings_mean_what_they_say, a_wrong_value_stops_the_start, no_error_shows_a_password,
     an_unknown_key_gets_a_warning, a_node_runs_on_strings, polling_a_client_never_exits,
     values_mean_the_same_as_in_cpp, a_c_node_runs_on_the_same_strings].

init_per_testcase(_Case, Config) -> dropin_kit:one_beam(Config).

end_per_testcase(_Case, _Config) -> ok.

strings_mean_what_they_say(Config) ->
    Rows = [{weight, <<"2">>, 2}, {weight, " 3\n", 3}, {weight, nil, 1}, {weight, <<>>, 1},
            {lease_ms, <<"30000">>, 30000}, {sync, <<"TRUE">>, true}, {sync, "0", false},
            {partitions, <<"quorum">>, quorum}, {partitions, <<"keep-all">>, keep_all},
            {log_level, warning, warning}, {log_level, <<":debug">>, debug},
            {join, <<"connected">>, connected}, {join, connected, connected}, {join, [], []},
            {leave_timeout_ms, <<"5m\r">>, 300000}, {forget_names_after_days, 1, 86400000},
            {forget_names_after_days, "12h", 43200000}, {weight, <<"\r\n">>, 1},
            {sync, <<"yes">>, true}, {members, <<"a@h,b@h\r\n">>, [a@h, b@h]},
            {join, a@h, [a@h]}, {join, <<"a@h, b@h">>, [a@h, b@h]},
            {join, [<<"a@h">>, "dns:ring", b@h], [a@h, "dns:ring", b@h]},
            {members, "a@h", [a@h]}, {program, <<"false">>, false}, {program, <<"/x">>, "/x"},
            {workers, <<"a.so">>, ["a.so"]}, {workers, ["a.so", <<"b.so">>], ["a.so", "b.so"]},
            {http, 4000, "127.0.0.1:4000"}, {http, <<"[::1]:80">>, "[::1]:80"},
            {store, memory, "memory"}, {store, <<"postgres://h/Db">>, "postgres://h/Db"},
            {data_dir, <<"d", 16#e4/utf8, "ta">>, [$d, 16#e4, $t, $a]}],
    Read = fun(Key, Value) ->
        application:set_env(supervisorring, Key, Value),
        ok = supervisorring_settings:check(),
        supervisorring_settings:get(Key)
    end,
    ?assertEqual(Rows, in(Config, fun() -> [{K, V, Read(K, V)} || {K, V, _} <- Rows] end)).

values_mean_the_same_as_in_cpp(Config) ->
    {ok, [Rows]} = file:consult(store_kit:fixture("typed_values.txt")),
    Read = fun(time, Typed) -> supervisorring_typed:time_ms(Typed, 1000);
              (Kind, Typed) -> supervisorring_typed:Kind(Typed)
           end,
    ?assertEqual(Rows, in(Config, fun() ->
        os:putenv("HOME", "/home/me"),
        [{Kind, Typed, try Read(Kind, Typed) catch error:_ -> error end}
         || {Kind, Typed, _} <- Rows]
    end)).

a_c_node_runs_on_the_same_strings(Config) ->
    #{node := Beam} = dropin_kit:start(Config, ring_cluster:executable(), #{}),
    Join = lists:concat([Beam, ", ", ring_cluster:node_name("typed"), "\r\n"]),
    Flags = ["--join", Join, "--partitions", "keep_all\r", "--leave-timeout", "5m",
             "--tick-time", "1m", "--weight", " 2\n", "--cluster-size", "", "--sync=no",
             "--store", ":Memory\n", "--max-message", "1GiB\r"],
    #{node := Node} = ring_cluster:start_ringnode("typed", Flags),
    Status = fun() -> maps:with([store, up], dropin_kit:ask(Node, status, [])) end,
    eventually:eventually(fun() -> in(Config, Status) end,
                          #{store => memory, up => [Beam, Node]}),
    Padded = list_to_atom(atom_to_list(Node) ++ "\r"),
    ?assertMatch({0, _}, ring_cluster:command(Padded, ["status", "--timeout", "1m"])).

a_wrong_value_stops_the_start(Config) ->
    [?assertMatch({Key, Value, <<_, _/binary>>}, refusal(Config, #{Key => Value}))
     || {Key, Value} <- [{weight, 17}, {weight, <<"two">>}, {weight, 1.5}, {sync, maybe_not},
                         {partitions, <<"majority">>}, {join, [<<"nohost">>]}, {join, 5},
                         {http, <<"localhost">>}, {workers, [1, x]}, {data_dir, {a, b}},
                         {store, disk}, {log_level, loud}, {migrate_timeout_ms, 5}]],
    ?assertNotEqual([], dropin_kit:lines(Config, "weight is 17: expected an integer from 1 to 16")),
    ?assertMatch({bootstrap, manual, _},
                 refusal(Config, #{bootstrap => manual, partitions => keep_all})).

no_error_shows_a_password(Config) ->
    [?assertMatch({store, '(hidden)', _}, refusal(Config, #{store => Url}))
     || Url <- [<<"mysql://u:sesame@h/d">>, "password=sesame", [{password, sesame}]]],
    ?assertEqual([], dropin_kit:lines(Config, "sesame")).

an_unknown_key_gets_a_warning(Config) ->
    dropin_kit:start(Config, false, #{partition => quorum, joins => [], wieght => 2, lease => 1}),
    Warning = " is unknown and has no effect; the keys are [bootstrap,cluster_name,",
    [?assertMatch([_], dropin_kit:lines(Config, Key ++ Warning))
     || Key <- ["partition", "joins", "wieght", "lease"]].

a_node_runs_on_strings(Config) ->
    Env = #{weight => <<"2">>, partitions => <<"quorum">>, store => <<"memory">>, http => nil,
            sync => <<"false">>, join => nil, leave_timeout_ms => <<"1000">>},
    dropin_kit:start(Config, ring_cluster:executable(), Env),
    ?assertMatch(#{partitions := quorum, store := memory}, in(Config, fun supervisorring:status/0)).

polling_a_client_never_exits(Config) ->
    dropin_kit:start(Config, false, #{members => ['absent@127.0.0.1']}),
    ?assertEqual(ok, in(Config, fun supervisorring_telemetry:status/0)).

refusal(Config, Env) ->
    in(Config, fun() ->
        ring_cluster:configure(Env),
        {error, {supervisorring, {{invalid_config, Key, Value, Expected}, _}}} =
            application:ensure_all_started(supervisorring),
        [application:unset_env(supervisorring, Each) || Each <- maps:keys(Env)],
        {Key, Value, Expected}
    end).
