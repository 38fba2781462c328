%% A request may reach a member before its port program has taken the supervisor on, if the sender
%% still takes it for the member that had its name before.
-module(starting_member_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

-define(SUP, starting_member).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [early_requests_go_to_the_holder].

%% They were answered from the empty table: a running child was deleted, or started a second time.
early_requests_go_to_the_holder(_Config) ->
    [First, Late] = dropin_kit:members(["first", "late"], #{}),
    Ids = lists:seq(1, 8),
    in(First, fun() ->
        {ok, Pid} = 'Elixir.Supervisorring':start_link([{name, ?SUP}]),
        unlink(Pid),
        [{ok, _} = supervisorring:start_child(?SUP, spec(Id)) || Id <- Ids]
    end),
    Requests = [Request || Id <- Ids, Request <- [{delete_child, Id}, {restart_child, Id},
                                                  {add_child, spec(Id)}]],
    Answers = in(Late, fun() ->
        Sent = start_behind(Requests),
        [kind(gen_server:receive_response(Each, 15000)) || Each <- Sent]
    end),
    ?assertEqual([Kind || _ <- Ids, Kind <- [running, running, already_started]], Answers).

%% The supervisor's process starts before the child manager, which has the program take both on.
start_behind(Requests) ->
    {ok, Local} = supervisorring_local:start_link(?SUP),
    Sent = [gen_server:send_request(Local, Request) || Request <- Requests],
    _ = sys:get_state(Local),
    {ok, _} = supervisorring_relay:start_manager(?SUP, ?MODULE, [], {#{}, []}),
    Sent.

kind({reply, {error, {already_started, _Pid}}}) -> already_started;
kind({reply, {error, running}}) -> running;
kind(Other) -> Other.

spec(Id) -> #{id => Id, start => {gen_event, start_link, []}}.
