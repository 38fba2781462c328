%% The APIs that we replace, with children that exist in Erlang and in C++. This module is the
%% Erlang child, which has no migrate/2, and two_languages_worker.cpp is the C++ one.
-module(two_languages_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(DS, 'Elixir.DistributedSupervisor').
-define(LISTENER, recording_listener).
-define(SUP, workers).
-define(SETTLE_MS, 15000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_c_node_owns_children_of_a_distributed_supervisor,
     one_listener_hears_of_a_c_node_and_its_children,
     listeners_hear_of_cpp_children_beside_their_beam,
     exec_logs_once_what_to_use_instead, exec_fails_health_and_outlives_its_c_node,
     a_via_name_must_be_the_id,
     a_start_is_seen_before_the_cache_has_caught_up,
     states_dropped_at_a_c_node_are_reported, states_dropped_under_stop_first_are_reported,
     states_dropped_beside_a_beam_are_reported, a_checkpoint_moves_without_migrate,
     generated_ids_leave_the_seed_alone].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/two_languages_worker.cpp", [])}
     | Config].

end_per_suite(_Config) -> ok.

%% DistributedSupervisor

a_c_node_owns_children_of_a_distributed_supervisor(Config) ->
    [Beam] = dropin_kit:members(["beam"]),
    start(Beam, ?DS, []),
    #{node := Node} = c_node(Config, Beam),
    [Id | _] = ids_of(Node, Beam),
    in(Beam, fun() ->
        {ok, Pid, Id} = start_named(Id),
        ?assertEqual({Node, Node, false},
                     {node(Pid), ?DS:node_for(?SUP, Id), ?DS:'mine?'(?SUP, Id)}),
        ?assertEqual([node(), Node], ?DS:nodes(?SUP)),
        ?assertEqual({error, {already_started, Pid}}, start_named(Id)),
        ?assertEqual({Pid, Id}, {?DS:whereis(?SUP, Id), ?DS:whois(?SUP, Pid)}),
        ?assertMatch(#{Id := {Pid, #{id := ?MODULE, restart := permanent}}}, ?DS:children(?SUP)),
        ?assertEqual([], ?DS:local_children(?SUP)),
        ?assertEqual(1, gen_server:call(?DS:via_name(?SUP, Id), add)),
        ?assertEqual({ok, add}, {?DS:cast(?SUP, Id, add), ?DS:send(?SUP, Id, add)}),
        eventually(fun() -> ?DS:call(?SUP, Id, get) end, 3),
        ?assertEqual(ok, ?DS:terminate_child(?SUP, Pid)),
        ?assertEqual({error, not_found}, ?DS:terminate_child(?SUP, Pid)),
        ?assertEqual({undefined, nil}, {?DS:whereis(?SUP, Id), ?DS:whois(?SUP, Pid)}),
        [begin
             {ok, Pinned, Ref} = ?DS:start_child(?SUP, Spec, Node),
             ?assertEqual(cpp, ?DS:call(?SUP, Ref, language)),
             ?assertMatch(#{Ref := {Pinned, _}}, ?DS:children(?SUP))
         end || Spec <- [?MODULE, {?MODULE, [{restart, transient}]}, {?MODULE, [1, 2]}]]
    end).

%% The first BEAM has no listeners, and the second one stops before the child does.
one_listener_hears_of_a_c_node_and_its_children(Config) ->
    [Deaf, First, Second] = dropin_kit:members(["beam", "beam_1", "beam_2"]),
    start(Deaf, ?DS, []),
    [start(Beam, ?DS, [{listeners, ?LISTENER}]) || Beam <- [First, Second]],
    #{node := Node} = Program = c_node(Config, Deaf),
    await_told(First, on_node_up, [{?SUP, Node, [{node_type, hidden}]}]),
    [_ | _] = ids_of(Node, Deaf),
    {ok, Killed, Id} = in(Deaf, fun() -> ?DS:start_child(?SUP, ?MODULE, Node) end),
    await_told(First, on_process_start, [{?SUP, Id, Killed}]),
    in(Deaf, fun() -> exit(Killed, kill) end),
    await_told(First, on_process_stop, [{?SUP, Id, Killed}]),
    Pid = in(First, fun() -> 0 = ?DS:call(?SUP, Id, get), ?DS:whereis(?SUP, Id) end),
    await_told(First, on_process_start, [{?SUP, Id, Killed}, {?SUP, Id, Pid}]),
    #{node := Gone} = First,
    ring_cluster:stop_beam(First),
    FirstDown = {?SUP, Gone, [{node_type, visible}]},
    await_told(Second, on_node_down, [FirstDown]),
    ok = in(Deaf, fun() -> ?DS:terminate_child(?SUP, Pid) end),
    await_told(Second, on_process_stop, [{?SUP, Id, Pid}]),
    ring_cluster:signal(Program, "TERM"),
    await_told(Second, on_node_terminate, [{?SUP, Node, shutdown, []}]),
    await_told(Second, on_node_down, [FirstDown, {?SUP, Node, [{node_type, hidden}]}]),
    await_told(Second, on_process_start, []).

listeners_hear_of_cpp_children_beside_their_beam(Config) ->
    [Beam] = dropin_kit:members(["beam"], #{workers => [proplists:get_value(workers, Config)]}),
    start(Beam, ?DS, [{listeners, ?LISTENER}]),
    {ok, Pid, one} = in(Beam, fun() -> start_named(one) end),
    ?assertEqual([cpp], call(Beam, [one], language)),
    ok = in(Beam, fun() -> ?DS:terminate_child(?SUP, Pid) end),
    [await_told(Beam, Event, [{?SUP, one, Pid}]) || Event <- [on_process_start, on_process_stop]].

start_named(Id) -> ?DS:start_child(?SUP, {?MODULE, [{name, Id}]}).

await_told(Beam, Callback, Events) ->
    eventually(Beam, fun() -> ?LISTENER:told(?SUP, Callback) end, Events).

%% supervisorring

exec_logs_once_what_to_use_instead(Config) ->
    Beam = beam([]),
    #{node := Node} = c_node(Config, Beam),
    Ids = ids_of(Node, Beam),
    Client = ring_cluster:start_client("client", [node_name("beam")]),
    in(Client, fun log_lines:start/0),
    [begin
         Results = in(Caller, fun() ->
             Requests = [erpc:send_request(node(), supervisorring, exec, [?SUP, Id, fun node/0])
                         || Id <- Ids],
             lists:map(fun erpc:receive_response/1, Requests)
         end),
         ?assertEqual([{error, {no_beam, Node}}], lists:usort(Results)),
         ?assertMatch([_], dropin_kit:lines(Caller, "Use Supervisorring.call/3"))
     end || Caller <- [Beam, Client]].

%% Health stayed ok while every function was refused, and an open exec waited for its timeout.
exec_fails_health_and_outlives_its_c_node(Config) ->
    Beam = beam([]),
    #{node := Node, os_pid := OsPid} = c_node(Config, Beam),
    [Id | _] = ids_of(Node, Beam),
    in(Beam, fun() ->
        Exec = fun() -> supervisorring:exec(?SUP, Id, fun erlang:node/0, infinity, 2) end,
        Problems = fun() ->
            {error, {no_beam, Node}} = Exec(),
            #{health := #{problems := All}} = supervisorring:status(),
            [string:find(Text, "no_beam") =/= nomatch
             || #{cause := calls_failing, detail := Text} <- All]
        end,
        eventually(Problems, [true]),

        ring_cluster:freeze(integer_to_list(OsPid)),
        Open = shortcut_kit:async(Exec),
        timer:sleep(50),
        "" = os:cmd("kill -KILL " ++ integer_to_list(OsPid)),
        ?assertEqual(node(), Open())
    end).

a_via_name_must_be_the_id(Config) ->
    Beam = beam([]),
    #{node := Node} = c_node(Config, Beam),
    Ids = [{hd(ids_of(Owner, Beam)), Owner} || Owner <- [node_name("beam"), Node]],
    Wrong = {name_is_not_child_id, {?SUP, lobby}},
    in(Beam, fun() ->
        [begin
             Start = fun(Name) ->
                 Options = [{id, Id}, {name, {via, Registry, {?SUP, Name}}}],
                 supervisorring:ensure_started(?SUP, {?MODULE, Options})
             end,
             ?assertMatch({error, {Wrong, _Child}}, Start(lobby)),
             ?assertEqual({error, Wrong},
                          gen_server:start({via, Registry, {?SUP, lobby}}, ?MODULE, [], [])),
             ?assertMatch({ok, Pid} when node(Pid) =:= Owner, Start(Id)),
             ?assertEqual(1, gen_server:call({via, Registry, {?SUP, Id}}, add)),
             ok = supervisorring:remove_child(?SUP, Id)
         end || {Id, Owner} <- Ids,
                Registry <- [supervisorring, 'Elixir.Supervisorring',
                             'Elixir.DistributedSupervisor.Registry']]
    end).

a_start_is_seen_before_the_cache_has_caught_up(Config) ->
    Beam = beam([]),
    #{node := Node} = c_node(Config, Beam),
    Id = hd(ids_of(Node, Beam)),
    in(Beam, fun() ->
        {ok, Old} = supervisorring:start_child(?SUP, {?MODULE, [{id, Id}]}),
        Old = supervisorring:whereis(?SUP, Id),
        ok = sys:suspend(supervisorring_places),
        ?assertEqual(Old, supervisorring_places:pid({?SUP, Id})),
        ok = supervisor:terminate_child({?SUP, Node}, Id),
        {ok, New} = supervisorring:restart_child(?SUP, Id),
        ?assertEqual(New, supervisorring:whereis(?SUP, Id)),
        ok = sys:resume(supervisorring_places),
        ok = supervisorring:terminate_child(?SUP, Id),
        ?assertEqual(undefined, supervisorring:whereis(?SUP, Id))
    end).

%% Two callers with the same seed, as in ExUnit, got the same id.
generated_ids_leave_the_seed_alone(_Config) ->
    in(beam([]), fun() ->
        [begin
             Seed = rand:export_seed_s(rand:seed(exsss, 1)),
             Spec = #{start => {?MODULE, start_link, [[]]}},
             ?assertMatch({ok, _}, supervisorring:start_child(?SUP, Spec)),
             ?assertEqual(Seed, rand:export_seed())
         end || _ <- [first, second]]
    end).

%% Dropped states

states_dropped_at_a_c_node_are_reported(Config) ->
    Beam = beam([]),
    there_and_back(Beam, c_node(Config, Beam)).

states_dropped_under_stop_first_are_reported(Config) ->
    Beam = beam([{handoff, stop_first}]),
    there_and_back(Beam, c_node(Config, Beam)).

states_dropped_beside_a_beam_are_reported(Config) ->
    Beam = beam([]),
    Other = ring_cluster:start_dropin("cpp", #{join => [node_name("beam")],
                                               workers => [proplists:get_value(workers, Config)]}),
    start(Other, supervisorring, []),
    there_and_back(Beam, Other).

%% The log said that such a child begins anew.
a_checkpoint_moves_without_migrate(_Config) ->
    [Beam, #{node := Node} = Other] = dropin_kit:members(["beam", "other"]),
    [start(Each, supervisorring, []) || Each <- [Beam, Other]],
    [Id | _] = ids_of(Node, Beam),
    {ok, _} = in(Beam, fun() -> supervisorring:start_child(?SUP, {?MODULE, [{id, Id}]}) end),
    [[1] = call(Beam, [Id], Request) || Request <- [add, checkpoint]],

    eventually(Other, fun() -> supervisorring:drain([]) end, ok),
    Notice = "they keep only what they have saved in a checkpoint",
    eventually(fun() -> length(dropin_kit:lines(Other, Notice)) end, 1),
    ?assertEqual([1], call(Beam, [Id], get)).

%% Only a C++ child can tell that it has no state.
there_and_back(Beam, #{node := Node}) ->
    [Counted, Stateless, Saved] = Ids = lists:sublist(ids_of(Node, Beam), 3),
    in(Beam, fun() ->
        dropin_kit:define(telemetry, "execute(Event, _, Meta) -> logger:notice(\"event ~w ~w.\", "
                                     "[lists:last(Event), maps:get(id, Meta, none)])."),
        [{ok, _} = supervisorring:start_child(?SUP, {?MODULE, [{id, Id}]}) || Id <- Ids]
    end),
    [1, 1] = call(Beam, [Counted, Saved], add),
    [1] = call(Beam, [Saved], checkpoint),
    [begin
         eventually(Beam, fun() -> supervisorring:Move([{node, Node}]) end, ok),
         eventually(fun() -> lists:usort(call(Beam, Ids, language)) end, [Language]),
         ?assertEqual([0, 0, 1], call(Beam, Ids, get)),
         eventually(fun() -> reported(Beam, Ids) end, {Dropped, Dropped, length(Dropped)})
     end || {Move, Language, Dropped} <- [{drain, erlang, [Counted]},
                                          {undrain, cpp, [Counted, Counted, Stateless]}]].

%% Returns the ids in the warnings and in the telemetry events, and the counter.
reported(Beam, Ids) ->
    Logged = fun(Format) ->
        [Id || Id <- Ids, _ <- dropin_kit:lines(Beam, io_lib:format(Format, [Id]))]
    end,
    {Logged("state dropped: child ~b of workers: no migrate has run"),
     Logged("event state_dropped ~b."),
     maps:get(states_dropped, in(Beam, fun supervisorring:status/0))}.

%% Helpers

beam(Options) ->
    [Beam] = dropin_kit:members(["beam"]),
    Spec = supervisorring:child_spec([{name, ?SUP} | Options]),
    ok = in(Beam, fun() -> user_app:launch(Spec) end),
    Beam.

start(Beam, Module, Options) ->
    in(Beam, fun() -> {ok, Pid} = Module:start_link([{name, ?SUP} | Options]), unlink(Pid) end).

c_node(Config, #{node := Member}) ->
    #{node := Node} = Program =
        ring_cluster:start_ringnode("cpp", ["--join", atom_to_list(Member),
                                            "--workers", proplists:get_value(workers, Config),
                                            "--supervisor", atom_to_list(?SUP)]),
    eventually(fun() -> element(1, ring_cluster:command(Node, ["ready"])) end, 0),
    Program.

ids_of(Node, Beam) ->
    Owned = fun() -> [Id || Id <- lists:seq(1, 40), supervisorring:find(?SUP, Id) =:= Node] end,
    eventually(Beam, fun() -> Owned() =/= [] end, true),
    in(Beam, Owned).

call(Beam, Ids, Request) ->
    in(Beam, fun() -> [supervisorring:call(?SUP, Id, Request, ?SETTLE_MS) || Id <- Ids] end).

%% The child

start_link(Options) ->
    case lists:keyfind(name, 1, Options) of
        {name, Name} -> gen_server:start_link(Name, ?MODULE, [], []);
        false -> gen_server:start_link(?MODULE, [], [])
    end.

init([]) -> {ok, supervisorring:restored(0)}.

handle_call(add, _From, Count) -> {reply, Count + 1, Count + 1};
handle_call(checkpoint, _From, Count) ->
    ok = supervisorring:checkpoint(Count),
    {reply, Count, Count};
handle_call(get, _From, Count) -> {reply, Count, Count};
handle_call(language, _From, Count) -> {reply, erlang, Count}.
