%% Rings keep their states when OTP is upgraded. `make newer-otp' installs the releases.
-module(otp_upgrade_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(NAMES, ["a", "b", "c"]).

suite() -> [{timetrap, {seconds, 120}}].

all() ->
    [otp_29_loads_the_modules_as_they_are_compiled_here, a_rolling_upgrade_from_27_to_29,
     an_upgrade_from_25_needs_a_stop_and_keeps_all].

init_per_suite(Config) ->
    case lists:all(fun(Otp) -> filelib:is_regular(ring_cluster:erl(Otp)) end, ["27", "29"]) of
        true -> Config;
        false -> {skip, "OTP 27 and 29 are not installed: run 'make newer-otp'."}
    end.

end_per_suite(_Config) -> ok.

%% It lacks an instruction that OTP 25 emits for patterns such as <<_, _/binary>>.
otp_29_loads_the_modules_as_they_are_compiled_here(_Config) ->
    [_ | _] = Files = filelib:wildcard(filename:dirname(code:which(supervisorring)) ++ "/*.beam"),
    #{peer := Peer} = ring_cluster:start_beam({"loader", #{otp => "29"}}, []),
    Load = fun(File) -> peer:call(Peer, code, load_abs, [filename:rootname(File)], 30000) end,
    ?assertEqual([], [File || File <- Files, {error, _} <- [Load(File)]]).

a_rolling_upgrade_from_27_to_29(_Config) ->
    [A | _] = Old = ring("27"),
    start_children(A),
    Upgrade = fun({Name, Member}, Count) ->
                  stop(Member),
                  New = member(Name, "29"),
                  server_kit:await_owners(New, servers, ?NAMES),
                  assert_counts_to(Count + 1, New),
                  Count + 1
              end,
    assert_counts_to(1, A),
    lists:foldl(Upgrade, 1, lists:zip(?NAMES, Old)).

an_upgrade_from_25_needs_a_stop_and_keeps_all(_Config) ->
    case erlang:system_info(otp_release) of
        "25" -> upgrade_from_25();
        _ -> {skip, "The tests do not run on OTP 25."}
    end.

upgrade_from_25() ->
    [A | _] = Old = ring(default),
    start_children(A),
    assert_counts_to(1, A),
    Processes = fun() -> {whereis(servers), supervisor:which_children(supervisorring_sup)} end,
    Before = [in(Member, Processes) || Member <- Old],
    Early = ring_cluster:start_dropin({"early", #{otp => "29"}}, settings()),
    eventually(fun() -> dropin_kit:lines(Early, "OTP 25") =/= [] end, true),
    assert_counts_to(2, A),
    ?assertEqual(Before, [in(Member, Processes) || Member <- Old]),
    ring_cluster:stop_beam(Early),
    server_kit:in_parallel(3, fun(Number) -> stop(lists:nth(Number, Old)) end),
    [assert_counts_to(Count, Member) || {Count, Member} <- lists:enumerate(3, ring("29"))].

%% Helpers

ids() ->
    [Id || N <- lists:seq(1, 6),
           Id <- [N, {cart, N}, #{tenant_key => N, user_key => 2},
                  {x, [#{'__struct__' => 'Elixir.Key', user_key => N, tenant_key => #{}}]},
                  #{{N, 1.0} => a, user_key => 1, tenant_key => 2}]].

settings() ->
    #{join => lists:map(fun ring_cluster:node_name/1, ?NAMES), partitions => quorum,
      cluster_size => 3}.

ring(Otp) ->
    [First | _] = Members = [member(Name, Otp) || Name <- ?NAMES],
    server_kit:await_owners(First, servers, ?NAMES),
    Members.

%% From OTP 26 on, a VM orders the keys of a map by the time at which it has created their atoms.
member(Name, Otp) ->
    Atoms = case (Name =:= "b") xor (Otp =:= "29") of
                true -> "[user_key, tenant_key]";
                false -> "[tenant_key, user_key]"
            end,
    Member = ring_cluster:start_dropin({Name, #{otp => Otp}}, settings(), ["-eval", Atoms]),
    Otp =:= default orelse
        ?assertEqual(Otp, in(Member, fun() -> erlang:system_info(otp_release) end)),
    server_kit:supervise(Member, [{name, servers}, {on_demand, tally_server}]),
    server_kit:supervise(Member, [{name, pool}]),
    Member.

stop(#{peer := Peer} = Member) ->
    in(Member, fun init:stop/0),
    eventually(fun() -> is_process_alive(Peer) end, false).

start_children(Member) ->
    in(Member, fun() ->
        [{ok, _} = supervisorring:start_child(pool, handoff_child:spec(Id, checkpoints))
         || Id <- ids()]
    end).

assert_counts_to(Count, Member) ->
    in(Member, fun() ->
        [?assertEqual({Id, Count, Count},
                      {Id, supervisorring:call(servers, Id, {add, 1}, 60000),
                       supervisorring:call(pool, Id, increment, 60000)}) || Id <- ids()]
    end),
    Disputed = fun(Id) ->
                   #{owner := Owner} = supervisorring:explain(pool, Id),
                   Owner =/= supervisorring:find(pool, Id)
               end,
    eventually(Member, fun() -> lists:filter(Disputed, ids()) end, []).
