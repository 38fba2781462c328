%% Elixir's `GenServerring', on nodes that run neither the application nor its program. This module
%% is also the callback module: its payload is a counter, or what payload/1 says.
-module(gen_serverring_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2, eventually/3]).

-define(RING, 'Elixir.GenServerring').
-define(CRDT, 'Elixir.Supervisorring.Crdt').
-define(NAME, test_ring).
-define(SETTLE_MS, 10000).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [{group, one_node}, writer_reader_monitor_and_crasher, a_ring_starts_from_the_originals_file,
     a_member_that_starts_again_counts_on, a_member_without_its_file_loses_nothing,
     a_removed_node_forgets_the_ring_and_stops, members_find_each_other_after_a_partition,
     a_change_is_everywhere_at_once, members_of_ours_are_told_what_has_changed,
     what_does_not_fit_is_refused_and_told_once, a_callback_that_raises_harms_nobody_else,
     a_member_that_stops_tells_its_last_changes, stop_ends_all_members].

groups() ->
    [{one_node, [],
      [requests_reach_the_callback_module, what_a_callback_returns_is_done,
       a_timeout_is_not_disturbed_by_gossip, a_payload_only_grows, a_start_can_fail,
       a_node_without_a_name_is_a_ring_of_one, elixirs_compiler_finds_what_it_asks_for]}].

init_per_group(one_node, Config) ->
    [{beam, member("alone")} | Config].

end_per_group(_Group, _Config) -> ok.

%% ---- one node -----------------------------------------------------------------------------------

requests_reach_the_callback_module(Config) ->
    in(Config, fun() ->
        start(),
        ?assertEqual(0, ?RING:call(?NAME, get)),
        ?assertEqual(ok, ?RING:cast(?NAME, increment)),
        ?assertEqual(1, ?RING:call({?NAME, node()}, get)),
        ?NAME ! increment,
        ?assertEqual(2, ?RING:call(whereis(?NAME), get)),
        ?assertEqual({[node()], [node()]}, {?RING:all(?NAME), ?RING:up(?NAME)}),
        ?assertMatch(#{up := [_], payload_bytes := Bytes, clock_entries := 1, members := Others}
                       when Bytes > 50 andalso Others =:= #{}, ?RING:status(?NAME)),
        ?assertEqual(ok, ?RING:local_stop(?NAME))
    end).

what_a_callback_returns_is_done(Config) ->
    in(Config, fun() ->
        start(),
        ?assertEqual(later, ?RING:call(?NAME, {reply, later})),
        ?assertEqual(thrown, ?RING:call(?NAME, {throw, {reply, thrown, ?CRDT:new(counter)}})),
        ?assertEqual(bye, ?RING:call(?NAME, {return, {stop, normal, bye, ?CRDT:new(counter)}})),
        eventually(fun() -> whereis(?NAME) end, undefined),
        start(),
        ?assertExit({{bad_return_value, nonsense}, _}, ?RING:call(?NAME, {return, nonsense})),
        start(),
        ?assertExit({{{bad_payload, _}, _}, _},
                    ?RING:call(?NAME, {return, {reply, ok, ?CRDT:new(set)}}))
    end).

%% The original's own message, once a second, ended a longer timeout.
a_timeout_is_not_disturbed_by_gossip(Config) ->
    in(Config, fun() ->
        start(),
        ok = ?RING:call(?NAME, {return, {reply, ok, ?CRDT:new(counter), 1300}}),
        eventually(fun() -> told(message) end, [timeout]),
        ok = ?RING:call(?NAME, {return, {reply, ok, ?CRDT:new(counter), 200}}),
        0 = ?RING:call(?NAME, get),
        timer:sleep(400),
        ?assertEqual([timeout], told(message)),
        ?RING:local_stop(?NAME)
    end).

a_payload_only_grows(Config) ->
    in(Config, fun() ->
        start(),
        ok = ?RING:cast(?NAME, increment),
        ok = ?RING:call(?NAME, {return, {reply, ok, ?CRDT:new(counter)}}),
        ?assertEqual(1, ?RING:call(?NAME, get)),
        ?RING:local_stop(?NAME)
    end).

a_start_can_fail(Config) ->
    in(Config, fun() ->
        start(),
        ?assertEqual({error, {already_started, whereis(?NAME)}},
                     ?RING:start_link({?NAME, ?MODULE})),
        [begin
             payload(Answer),
             ?assertEqual(Expected, ?RING:start_link({other, ?MODULE}))
         end || {Answer, Expected} <- [{ignore, ignore}, {{stop, no_mood}, {error, no_mood}},
                                       {hello, {error, {bad_return_value, hello}}}]],
        payload({ok, ?CRDT:new(counter)}),
        ?assertMatch(#{id := ?RING, start := {?RING, start_link, [{a, b}]}},
                     ?RING:child_spec({a, b})),
        ?RING:local_stop(?NAME)
    end).

%% As in a program's tests: this process runs on such a node.
a_node_without_a_name_is_a_ring_of_one(_Config) ->
    start(),
    ok = ?RING:cast(?NAME, increment),
    ok = ?RING:add_node(?NAME, <<"other@nowhere">>),
    ?assertEqual(1, ?RING:call(?NAME, get)),
    ?assertEqual({[node(), other@nowhere], [node()]}, {?RING:all(?NAME), ?RING:up(?NAME)}),
    ?assertEqual(ok, ?RING:stop(?NAME)).

elixirs_compiler_finds_what_it_asks_for(_Config) ->
    ?assertEqual([{'__using__', 1}], ?RING:'__info__'(macros)),
    ?assertEqual([], ?RING:'MACRO-__using__'(caller, [])),
    Empty = ?RING:'__struct__'(),
    ?assertEqual(Empty#{counter := 3}, ?RING:'__struct__'([{counter, 3}])).

%% ---- five nodes ---------------------------------------------------------------------------------

%% The story of the original's own tests, which took a minute.
writer_reader_monitor_and_crasher(_Config) ->
    [Writer, Reader, Monitor, Crasher] = Members =
        [member(Name) || Name <- ["n1", "n2", "n3", "n4"]],
    [N1, N2, N3, N4] = Nodes = nodes_of(Members),
    [in(Member, fun start/0) || Member <- Members],
    Write = fun() -> in(Writer, fun() -> ?RING:cast(?NAME, increment) end) end,
    Read = fun(Expected) -> eventually(Reader, fun() -> ?RING:call(?NAME, get) end, Expected) end,
    Sees = fun(All, Up) -> eventually(Monitor, fun() -> {?RING:all(?NAME), ?RING:up(?NAME)} end,
                                      {All, Up}) end,
    Write(),
    in(Writer, fun() -> ?RING:add_node(?NAME, N2) end),
    Read(1),
    in(Writer, fun() -> ?RING:add_node(?NAME, atom_to_binary(N3)) end),
    Sees([N1, N2, N3], [N1, N2, N3]),
    Write(),
    Read(2),
    in(Writer, fun() -> ?RING:add_node(?NAME, N4) end),
    Sees(Nodes, Nodes),
    ring_cluster:stop_beam(Crasher),
    Sees(Nodes, [N1, N2, N3]),
    ?assertEqual({{Nodes, [N1, N2, N3]}, ?NAME, nodedown},
                 in(Monitor, fun() -> lists:last(told(ring)) end)),
    %% One that is forced down by one member is soon for all.
    ?assertEqual([N2], in(Monitor, fun() -> ?RING:force_down(?NAME, N2) end)),
    Sees(Nodes, [N1, N3]),
    eventually(Writer, fun() -> ?RING:up(?NAME) end, [N1, N3]),
    Write(),
    eventually(Monitor, fun() -> ?RING:call(?NAME, get) end, 3),
    timer:sleep(1500),
    ?assertEqual(2, in(Reader, fun() -> ?RING:call(?NAME, get) end)),
    ?assertEqual([], in(Monitor, fun() -> ?RING:unforce_down(?NAME, N2) end)),
    Sees(Nodes, [N1, N2, N3]),
    Read(3),
    ?assert(lists:member(3, in(Reader, fun() -> told(payload) end))).

a_ring_starts_from_the_originals_file(_Config) ->
    skip_report:note("Our own code wrote the file, in the format of gen_serverring."),
    Member = member("n5"),
    in(Member, fun() ->
        {ok, Set} = ?CRDT:update(?CRDT:new(set), {node(), 1}, {add, node()}),
        {ok, More} = ?CRDT:update(Set, {'m@127.0.0.1', 2},
                                  {add_all, ['m@127.0.0.1', 'o@127.0.0.1']}),
        File = filename:join(data_dir(), "ring"),
        ok = file:write_file(File, term_to_binary(More)),
        start(),
        ?assertEqual(lists:sort([node(), 'm@127.0.0.1', 'o@127.0.0.1']), ?RING:all(?NAME)),
        ?assertEqual([node()], ?RING:up(?NAME)),
        eventually(fun() -> told(ring) end, [{{[], [node()]}, ?NAME, init}]),
        %% What was added after a start was lost: it counted from the beginning.
        ok = ?RING:add_node(?NAME, 'p@127.0.0.1'),
        ?assert(lists:member('p@127.0.0.1', ?RING:all(?NAME))),
        %% Another ring has other members. In the original both wrote to one file.
        start(another_ring),
        ?assertEqual([node()], ?RING:all(another_ring)),
        ?assertEqual({ok, term_to_binary(More)}, file:read_file(File))
    end).

%% ---- starts and ends ----------------------------------------------------------------------------

%% In the original it counted from 0, and the others' higher count won.
a_member_that_starts_again_counts_on(_Config) ->
    [First, Second] = ring(["again1", "again2"]),
    Count = fun() -> ?RING:cast(?NAME, {increment, node()}) end,
    [in(Second, Count) || _ <- lists:seq(1, 5)],
    eventually(First, fun() -> ?RING:call(?NAME, get) end, 5),
    ring_cluster:stop_beam(Second),
    Again = member("again2"),
    ?assertEqual(5, in(Again, fun() -> start(), ?RING:call(?NAME, get) end)),
    in(Again, Count),
    eventually(First, fun() -> ?RING:call(?NAME, get) end, 6).

%% The others know of changes by this node that it has forgotten.
a_member_without_its_file_loses_nothing(_Config) ->
    [First, Second] = ring(["lost1", "lost2"]),
    [in(Second, fun() -> Change(?NAME, 'x@127.0.0.1') end)
     || _ <- lists:seq(1, 5), Change <- [fun ?RING:add_node/2, fun ?RING:del_node/2]],
    await_same_changes([First, Second]),
    ring_cluster:stop_beam(Second),
    file:del_dir_r(ring_cluster:data_dir("lost2")),
    Again = member("lost2"),
    in(Again, fun() -> start(), ?RING:add_node(?NAME, 'y@127.0.0.1') end),
    All = lists:sort(['y@127.0.0.1' | nodes_of([First, Second])]),
    [eventually(Member, fun() -> ?RING:all(?NAME) end, All)
     || Member <- [First, Again]].

a_removed_node_forgets_the_ring_and_stops(_Config) ->
    [First, #{node := Removed} = Second] = ring(["gone1", "gone2"]),
    File = filename:join(ring_cluster:data_dir("gone2"), "test_ring.ring"),
    ?assert(filelib:is_regular(File)),
    in(First, fun() -> ?RING:del_node(?NAME, Removed) end),
    eventually(Second, fun() -> ?RING:all(?NAME) end, nodes_of([First])),
    eventually(fun() -> is_process_alive(maps:get(peer, Second)) end, false),
    ?assertNot(filelib:is_regular(File)),
    ?assertEqual(nodes_of([First]), in(First, fun() -> ?RING:all(?NAME) end)).

%% In the original they never spoke again.
members_find_each_other_after_a_partition(_Config) ->
    [First, Second] = Members = ring(["part1", "part2"]),
    [N1, N2] = Nodes = nodes_of(Members),
    [in(Member, fun() -> erlang:set_cookie(Other, no_entry) end)
     || {Member, Other} <- [{First, N2}, {Second, N1}]],
    in(First, fun() -> erlang:disconnect_node(N2) end),
    [eventually(Member, fun() -> ?RING:up(?NAME) end, [Node])
     || {Member, Node} <- lists:zip(Members, Nodes)],
    [in(Member, fun() -> ?RING:cast(?NAME, increment) end) || Member <- Members],
    [in(Member, fun() -> erlang:set_cookie(Other, erlang:get_cookie()) end)
     || {Member, Other} <- [{First, N2}, {Second, N1}]],
    [eventually(Member, fun() -> {?RING:up(?NAME), ?RING:call(?NAME, get)} end, {Nodes, 2})
     || Member <- Members].

%% ---- what members say to each other -------------------------------------------------------------

%% Once a second would take half a minute.
a_change_is_everywhere_at_once(_Config) ->
    [First | Others] = ring(["fast1", "fast2", "fast3"]),
    promptness:within(15000, fun() ->
        [begin
             in(First, fun() -> ?RING:cast(?NAME, increment) end),
             [eventually(Other, fun() -> ?RING:call(?NAME, get) end, N)
              || Other <- Others]
         end || N <- lists:seq(1, 30)]
    end).

%% This process is a member of ours. Beside its messages, `docs/internals/protocol.md'.
members_of_ours_are_told_what_has_changed(_Config) ->
    [#{node := Node} = Member, Fake] = [member(Name) || Name <- ["told1", "told2"]],
    in(Member, fun() ->
        payload({ok, ?CRDT:new(set)}),
        start(),
        ?RING:cast(?NAME, {update, {add_all, lists:seq(1, 20000)}})
    end),
    in(Fake, fun() ->
        register(?NAME, self()),
        Own = supervisorring_shared:new(none, ?CRDT:new(set)),
        gen_server:cast({?NAME, Node}, {reconcile, Own#{from_node => [node()],
                                                        supervisorring => {self(), 1}}}),
        %% All, in parts.
        {Pid, N, #{payload := Payload} = All} = changes(0, #{}),
        ?assertEqual(lists:seq(1, 20000), lists:sort(?CRDT:value(Payload))),
        %% Then only what is new.
        ?RING:cast({?NAME, Node}, {update, {add, new}}),
        {'$gen_cast', {changes, Pid, N, N1, all, Patch}} = news(),
        ?assert(erlang:external_size(Patch) < 1000),
        #{payload := Newer} = supervisorring_patch:patch(Patch, All),
        ?assertEqual([new], ?CRDT:value(Newer) -- ?CRDT:value(Payload)),
        %% Without anything new, that.
        ?assertEqual({'$gen_cast', {changes, Pid, N1, N1, all, {map, #{}, []}}}, received()),
        %% Who lacks something says so, and gets everything.
        gen_server:cast({?NAME, Node}, {resend, Pid, node()}),
        {Pid, N1, #{payload := Newer}} = changes(0, #{}),
        gen_server:cast({?NAME, Node}, {changes, self(), 77, 78, all, {map, #{}, []}}),
        Self = self(),
        ?assertEqual({'$gen_cast', {resend, Self, Node}}, news())
    end).

changes(Base, State) ->
    {'$gen_cast', {changes, Pid, Base, N, Part, Patch}} = news(),
    ?assert(erlang:external_size(Patch) < 100000),
    Now = supervisorring_patch:patch(Patch, State),
    case Part of
        all -> {Pid, N, Now};
        more -> changes(N, Now)
    end.

%% But for what says each second that there is none.
news() ->
    case received() of
        {'$gen_cast', {changes, _Pid, N, N, all, _Nothing}} -> news();
        News -> News
    end.

received() ->
    receive Message -> Message after 4 * ?SETTLE_MS -> nothing end.

what_does_not_fit_is_refused_and_told_once(_Config) ->
    [First, #{node := Other} = Second] = Members = ring(["bad1", "bad2"]),
    in(First, fun() -> ?RING:cast(?NAME, increment) end),
    eventually(Second, fun() -> ?RING:call(?NAME, get) end, 1),
    in(First, fun() ->
        {ok, #{node_set := Nodes, payload := Counter} = Good} = ?RING:call(?NAME, get_ring),
        Say = fun(Bad) -> ?RING:cast(?NAME, {reconcile, Bad#{from_node => [bad@host]}}) end,
        [ok = Say(Bad)
         || Bad <- [Good#{payload := ?CRDT:new(set)}, Good#{payload := nil}, Good#{payload := 1},
                    Good#{payload := Counter#{vclock := [{Other, infinity}]}},
                    Good#{node_set := []}, Good#{node_set := Nodes#{entries := #{"a" => []}}},
                    Good#{forced_down := ?CRDT:new(counter)}, #{}]],
        [ok = ?RING:cast(?NAME, {reconcile, Bad})
         || Bad <- [nonsense, Good#{from_node => other, payload := 1}]],
        ?assertMatch({ok, #{payload := Counter}}, ?RING:call(?NAME, get_ring)),
        ?assertEqual(nodes_of(Members), ?RING:all(?NAME)),
        ?assertMatch([_Payload, _NodeSet, _ForcedDown, _State],
                     warnings("took nothing from bad@host")),
        ?assertMatch([_Nonsense, _OtherPayload], warnings("took nothing from nobody")),
        %% Asked of the process that had the name before. It went to the callback module.
        ok = ?RING:cast(?NAME, {resend, self(), Other}),
        %% Of changes that this member has not made, which would hide those to come.
        Say(Good#{payload := Counter#{vclock := [{whereis(?NAME), 1000}]}}),
        ?assertEqual([], ?RING:unforce_down(?NAME, Other)),
        ?assertMatch([_], warnings("was not forced down"))
    end),
    in(First, fun() -> ?RING:cast(?NAME, increment) end),
    [eventually(Member, fun() -> {?RING:all(?NAME), ?RING:call(?NAME, get)} end,
                {nodes_of(Members), 2}) || Member <- Members].

warnings(Part) ->
    [Text || {warning, Text, _} <- log_lines:events(), string:find(Text, Part) =/= nomatch].

%% Its process ends as a GenServer's does, and has the payload again when it is started again.
a_callback_that_raises_harms_nobody_else(_Config) ->
    [First, Second] = Members = ring(["raise1", "raise2"]),
    in(First, fun() -> ?RING:cast(?NAME, increment) end),
    eventually(Second, fun() -> ?RING:call(?NAME, get) end, 1),
    in(Second, fun() -> ?RING:cast(?NAME, what_it_does_not_know) end),
    eventually(First, fun() -> {?RING:up(?NAME), ?RING:call(?NAME, get)} end,
               {nodes_of([First]), 1}),
    ?assertEqual(1, in(Second, fun() -> start(), ?RING:call(?NAME, get) end)),
    eventually(First, fun() -> ?RING:up(?NAME) end, nodes_of(Members)).

a_member_that_stops_tells_its_last_changes(_Config) ->
    [First, Second] = ring(["last1", "last2"]),
    Stops = [fun() -> ?RING:local_stop(?NAME) end,
             fun() -> exit(whereis(?NAME), shutdown) end], % as its supervisor, which started it
    [begin
         in(Second, fun() ->
             whereis(?NAME) =/= undefined orelse start(),
             [?RING:cast(?NAME, increment) || _ <- lists:seq(1, 100)],
             Stop()
         end),
         eventually(First, fun() -> {?RING:up(?NAME), ?RING:call(?NAME, get)} end,
                    {nodes_of([First]), Count})
     end || {Stop, Count} <- lists:zip(Stops, [100, 200])].

stop_ends_all_members(_Config) ->
    [First, Second] = Members = ring(["stop1", "stop2"]),
    in(Second, fun() -> ?RING:cast(?NAME, increment), ?RING:cast(?NAME, increment) end),
    ?assertEqual(ok, in(First, fun() -> ?RING:stop({?NAME, node()}) end)),
    [eventually(Member, fun() -> whereis(?NAME) end, undefined) || Member <- Members].

%% ---- what the cases share -----------------------------------------------------------------------

%% A node with a data directory of its own and without any member. With LEGACY_EBINS, the folders of
%% gen_serverring, crdtex and elixir, some run the original.
member(Name) ->
    Member = ring_cluster:start_beam(Name),
    Dir = ring_cluster:data_dir(Name),
    ok = filelib:ensure_path(Dir),
    Ebins = [Ebin || lists:member(Name, ["n2", "n4", "part2", "stop2"]),
                     Ebin <- legacy_ebins()],
    in(Member, fun() ->
        code:add_pathsa(Ebins),
        log_lines:start(),
        application:load({application, gen_serverring, [{vsn, "0"}]}),
        application:set_env(gen_serverring, data_dir, list_to_binary(Dir))
    end),
    Member.

legacy_ebins() ->
    case legacy_project:has(?RING) of
        true ->
            string:lexemes(os:getenv("LEGACY_EBINS"), ":");
        false ->
            skip_report:note("Our GenServerring ran in place of gen_serverring, "
                             "which is not in LEGACY_EBINS."),
            []
    end.

data_dir() ->
    {ok, Dir} = application:get_env(gen_serverring, data_dir),
    Dir.

%% Members that know each other.
ring(Names) ->
    [First | _] = Members = [member(Name) || Name <- Names],
    [in(Member, fun start/0) || Member <- Members],
    Nodes = nodes_of(Members),
    in(First, fun() -> [ok = ?RING:add_node(?NAME, Node) || Node <- Nodes] end),
    [eventually(Member, fun() -> ?RING:up(?NAME) end, Nodes) || Member <- Members],
    await_same_changes(Members),
    Members.

%% Each has added itself, too. To remove one that has not been heard of that would not last.
await_same_changes(Members) ->
    Changes = fun() ->
        {ok, #{node_set := #{vclock := Clock}}} = ?RING:call(?NAME, get_ring),
        lists:sort(Clock)
    end,
    eventually(fun() -> length(lists:usort([in(Member, Changes) || Member <- Members])) end, 1).

start() -> start(?NAME).

start(Name) ->
    persistent_term:erase({?MODULE, told}),
    {ok, Pid} = ?RING:start_link({Name, ?MODULE}),
    unlink(Pid),
    ok.

nodes_of(Members) -> lists:sort([Node || #{node := Node} <- Members]).

%% What the next init/1 answers on this node.
payload(Answer) -> persistent_term:put({?MODULE, payload}, Answer).

%% ---- the callback module ------------------------------------------------------------------------

init([]) ->
    persistent_term:get({?MODULE, payload}, {ok, ?CRDT:new(counter)}).

handle_call(get, _From, Payload) ->
    {reply, ?CRDT:value(Payload), Payload};
handle_call({reply, Reply}, From, Payload) ->
    spawn(fun() -> ?RING:reply(From, Reply) end),
    {noreply, Payload};
handle_call({return, Result}, _From, _Payload) ->
    Result;
handle_call({throw, Result}, _From, _Payload) ->
    throw(Result).

handle_cast({Operation, Actor}, Payload) when Operation =:= increment ->
    {noreply, updated(Payload, Actor, Operation)};
handle_cast({update, Operation}, Payload) ->
    {noreply, updated(Payload, self(), Operation)};
handle_cast(increment, Payload) ->
    {noreply, updated(Payload, self(), increment)}.

handle_info(increment, Payload) ->
    {noreply, updated(Payload, self(), increment)};
handle_info(Message, Payload) ->
    note(message, Message),
    {noreply, Payload}.

handle_state_change(Payload) -> note(payload, ?CRDT:value(Payload)).
handle_ring_change(Change) -> note(ring, Change).

updated(Payload, Actor, Operation) ->
    {ok, Updated} = ?CRDT:update(Payload, Actor, Operation),
    Updated.

%% The member's own process notes.
note(What, Term) ->
    Noted = persistent_term:get({?MODULE, told}, []),
    persistent_term:put({?MODULE, told}, Noted ++ [{What, Term}]).

told(What) -> [Term || {Of, Term} <- persistent_term:get({?MODULE, told}, []), Of =:= What].
