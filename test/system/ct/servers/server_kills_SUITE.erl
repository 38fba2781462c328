%% Calls to children on demand count once while members are killed. KILLS says how often, for each
%% store.
-module(server_kills_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).

-define(SUP, tallies).
-define(NAMES, ["a", "b", "x"]).
-define(CALLERS, 16).
-define(CHILDREN, 24).

suite() -> [{timetrap, {seconds, 60 + 20 * kills()}}].

all() -> [embedded, postgres, keys_of_cpp_callers_do_not_repeat_after_a_restart].

init_per_suite(Config) -> server_kit:init_per_suite(Config).
end_per_suite(_Config) -> ok.

embedded(Config) -> run(#{}, [], Config).

postgres(Config) ->
    Url = postgres_kit:url(postgres_kit:start("database")),
    run(#{store => Url}, ["--store", Url], Config).

%% A port program numbers its references from the start, so their creation has to differ.
keys_of_cpp_callers_do_not_repeat_after_a_restart(_Config) ->
    ?assertNotEqual(creation_of_a_key(), creation_of_a_key()).

creation_of_a_key() ->
    Mark = ring_cluster:mark(),
    Member = ring_cluster:start_dropin("a", #{}),
    server_kit:supervise(Member, [{name, ?SUP}, {on_demand, tally_server}]),
    Key = in(Member, fun() ->
        0 = supervisorring:call(?SUP, 1, get, 60000),
        erlang:trace(supervisorring:whereis(?SUP, 1), true, ['receive']),
        1 = supervisorring_inputs:request(call, [?SUP, 1, {add, 1}, 60000]),
        receive {trace, _, _, {'$gen_call', _, {'$request', Seen, _, _, _, {add, 1}}}} -> Seen end
    end),
    ring_cluster:stop_since(Mark),
    eventually:eventually(fun ring_cluster:epmd_names/0, []),
    <<131, 90, _Words:16, 119, Size, _Node:Size/binary, Creation:32, _/binary>> =
        term_to_binary(Key, [{minor_version, 2}]),
    Creation.

kills() -> list_to_integer(os:getenv("KILLS", "3")).

run(Env, Args, Config) ->
    Start = fun(Name) -> start(Name, Env, Args, Config) end,
    Members = maps:from_list([{Name, Start(Name)} || Name <- ?NAMES]),
    Client = ring_cluster:start_client("client", [node_name("a"), node_name("b")]),
    server_kit:await_owners(Client, ?SUP, ?NAMES),
    Load = in(Client, fun() ->
        persistent_term:put(is_over, false),
        move_kit:spawn_answering(fun() -> server_kit:in_parallel(?CALLERS, fun add/1) end)
    end),
    Kill = fun(Number, Running) ->
        Name = lists:nth(1 + Number rem length(?NAMES), ?NAMES),
        timer:sleep(rand:uniform(500)),
        kill(maps:get(Name, Running)),
        store_kit:await_end([Name]),
        Restarted = Running#{Name := Start(Name)},
        server_kit:await_owners(Client, ?SUP, ?NAMES),
        Restarted
    end,
    lists:foldl(Kill, Members, lists:seq(1, kills())),
    in(Client, fun() -> persistent_term:put(is_over, true) end),
    Replies = lists:append(move_kit:answer(Client, Load)),
    ?assertEqual([], in(Client, fun() -> server_kit:miscounted(?SUP, Replies) end)),
    ?assert(length(Replies) > ?CALLERS * kills()),
    ct:pal("~b calls counted once through ~b kills.", [length(Replies), kills()]).

start("x", _Env, Args, Config) ->
    server_kit:c_node("x", ["a", "b"], [?SUP], ["--partitions", "quorum" | Args], Config);
start(Name, Env, _Args, _Config) ->
    Join = [node_name(Other) || Other <- ["a"], Other =/= Name],
    Member = ring_cluster:start_dropin(Name, Env#{join => Join, partitions => quorum}),
    eventually:eventually(Member, fun ring_cluster:is_ready/0, true),
    server_kit:supervise(Member, [{name, ?SUP}, {on_demand, tally_server}, {passivate_after, 200}]),
    Member.

kill(#{os_pid := _} = Program) -> ring_cluster:kill(Program);
kill(Beam) -> ring_cluster:kill_together([Beam]).

add(_Caller) -> add_until_over([]).

add_until_over(Replies) ->
    case persistent_term:get(is_over) of
        true -> Replies;
        false ->
            Id = rand:uniform(?CHILDREN),
            Add = element(rand:uniform(2), {add, add_later}),
            Reply = supervisorring:call(?SUP, Id, {Add, 1}, 60000),
            timer:sleep(rand:uniform(20) - 1),
            add_until_over([{Id, Reply} | Replies])
    end.
