%% What a call, a message and an idle server cost, and that the savings lose nothing. It runs on the
%% ring of server_conformance_SUITE, with a client.
-module(server_costs_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(scripted_kit,
        [each/3, each/4, new_id/1, run/2, pid/1, stored/1, flag/0, set/1, async/1, await_notes/2]).
-import(eventually, [eventually/2]).

-define(KINDS, [erlang, elixir, beside, c_node]).
-define(CALLS, 100).

suite() -> [{timetrap, {seconds, 90}}].

all() -> [{group, embedded}].

groups() ->
    [{embedded, [a_call_takes_two_packets, the_last_reply_is_forgotten_too,
                 a_call_outlasts_its_instance, a_call_outlasts_its_connection,
                 a_call_outlasts_the_location_cache, an_erasure_shares_the_next_write,
                 a_lost_erasure_repeats_no_message, a_terminated_sender_erases_first,
                 an_idle_server_hibernates, a_timeout_outlasts_the_idle_time]}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Backend, Config) ->
    Ring = scripted_kit:init_per_group(Backend, Config),
    [{client, ring_cluster:start_client("client", [ring_cluster:node_name("a")])} | Ring].

end_per_group(_Backend, _Config) -> ok.

%% On a slow machine, pings and a few separate acknowledgements add to them.
a_call_takes_two_packets(Config) ->
    [from_client(Config, [Kind], fun(Id, Pid) ->
         Before = packets(node(Pid)),
         [N = run(Id, [{add, 1}]) || N <- lists:seq(1, ?CALLS)],
         ?assertMatch(Count when Count < 3 * ?CALLS, packets(node(Pid)) - Before),
         ?assertMatch(Count when Count =< 2, on_member(fun() -> entries(Id) end))
     end) || Kind <- ?KINDS].

%% Each save has the entry of its own call.
the_last_reply_is_forgotten_too(Config) ->
    from_client(Config, ?KINDS, fun(Id, _Pid) ->
        run(Id, [{add, 1}]),
        on_member(fun() -> eventually(fun() -> run(Id, [{add, 1}]), entries(Id) end, 1) end)
    end).

a_call_outlasts_its_instance(Config) ->
    from_client(Config, ?KINDS, fun(Id, Pid) -> interrupt(Id, fun() -> exit(Pid, kill) end) end).

a_call_outlasts_its_connection(Config) ->
    [from_client(Config, [Kind], fun(Id, Pid) ->
         interrupt(Id, fun() -> disconnect_node(node(Pid)), exit(Pid, kill) end)
     end) || Kind <- [erlang, c_node]].

a_call_outlasts_the_location_cache(Config) ->
    from_client(Config, [erlang], fun(Id, Pid) ->
        interrupt(Id, fun() -> exit(whereis(supervisorring_places), kill), exit(Pid, kill) end)
    end).

interrupt(Id, Fault) ->
    [Runs, Go] = [flag(), flag()],
    Call = async(fun() ->
        Reply = run(Id, [{add, 1}, {note, Runs}, {await, Go}]),
        {Reply, process_info(self(), messages)}
    end),
    await_notes(Runs, 1),
    Fault(),
    await_notes(Runs, 2),
    set(Go),
    ?assertEqual([{1, {messages, []}}], server_kit:await(Call)).

%% A transfer takes a write of the sender and one of the target.
an_erasure_shares_the_next_write(Config) ->
    each(Config, lasting, fun({Sup, _} = Sender) ->
        Target = new_id(Sup),
        Saves = fun() -> map_get(count, map_get(saves, scripted_kit:figures(Sup))) end,
        Before = Saves(),
        [transfer(Sender, Target, N) || N <- lists:seq(1, 20)],
        eventually(fun() -> messages_kit:list(Sender) end, []),

        %% The last erasure is in the store before its save has been answered and counted.
        eventually(fun() -> Saves() - Before > 40 end, true),
        ?assertMatch(Count when Count < 55, Saves() - Before)
    end).

a_lost_erasure_repeats_no_message(Config) ->
    each(Config, lasting, fun({Sup, _} = Sender) ->
        Target = new_id(Sup),
        transfer(Sender, Target, 1),
        scripted_kit:kill(Sender),
        run(Sender, [{tell, Target, [{add, 10}]}]),
        eventually(fun() -> messages_kit:list(Sender) end, []),
        ?assertEqual(11, run(Target, []))
    end).

%% The message would otherwise activate it again.
a_terminated_sender_erases_first(Config) ->
    each(Config, lasting, fun({Sup, _} = Sender) ->
        transfer(Sender, new_id(Sup), 1),
        ok = supervisorring:terminate_child(Sup, Sender),
        eventually(fun() -> messages_kit:list(Sender) end, []),
        ?assertEqual(undefined, supervisorring:whereis(Sup, Sender))
    end).

%% Returns when the sender no longer lists the message for the dispatcher.
transfer(Sender, Target, Count) ->
    run(Sender, [{tell, Target, [{add, 1}]}]),
    Until = os:system_time(millisecond) + 60000,
    List = {'$request', make_ref(), Until, Until, false, {'$messages', []}},
    eventually(fun() -> element(3, gen_server:call(pid(Sender), List)) end, {ok, {[], none}}),
    ?assertEqual(Count, run(Target, [])).

an_idle_server_hibernates(Config) ->
    each(Config, [erlang, elixir], lasting, fun({Sup, _} = Id) ->
        [run(Id, [{add, 1}]) || _ <- lists:seq(1, 5)],
        Pids = [supervisorring:call(Sup, Id, {return, infinity}), pid(Id)],
        Bytes = fun() -> lists:sum([element(2, process_info(Pid, memory)) || Pid <- Pids]) end,
        eventually(fun() -> max(6000, Bytes()) end, 6000),
        hd(Pids) ! {run, [{add, 1}]},
        eventually(fun() -> run(Id, []) end, 6)
    end).

a_timeout_outlasts_the_idle_time(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _} = Id) ->
        Began = erlang:monotonic_time(millisecond),
        supervisorring:call(Sup, Id, {return, 1300}),
        eventually(fun() -> stored(Id) =/= [] end, true),
        ?assert(erlang:monotonic_time(millisecond) - Began >= 1300),
        ?assertEqual(100, run(Id, []))
    end).

%% Runs the function on the client, once that has the server's location in its cache.
from_client(Config, Kinds, Fun) ->
    each([{member, proplists:get_value(client, Config)} | Config], Kinds, lasting,
         fun({Sup, _} = Id) ->
             Pid = on_member(fun() -> pid(Id) end),
             eventually(fun() -> run(Id, []), supervisorring_places:pid({Sup, Id}) end, Pid),
             Fun(Id, Pid)
         end).

on_member(Fun) -> erpc:call(ring_cluster:node_name("a"), Fun).

packets(Node) -> lists:sum([element(2, net_kernel:node_info(Node, Way)) || Way <- [in, out]]).

entries(Id) -> map_size(element(6, binary_to_term(element(1, stored(Id))))).
