%% For whom a callback runs: its `$callers', and the meta of its request. The groups have the ring
%% of server_conformance_SUITE, or a sandbox.
-module(tracing_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(scripted_kit, [each/3, each/4, sup/2, new_id/1, run/2]).
-import(eventually, [eventually/2]).

-define(KINDS, [erlang, elixir, beside, c_node]).
-define(MS, 30000).
-define(META, #{trace => <<"00-0af7-b7ad-01">>}).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [{group, embedded}, {group, sandbox}, {group, strict_sandbox}, a_remote_cast_runs_for_nobody,
     the_last_release_takes_requests_with_a_meta].

groups() ->
    Everywhere = [a_meta_reaches_only_its_own_callback, requests_inherit_the_meta,
                  an_activation_has_the_meta_of_its_request, bad_metas_are_named],
    [{embedded, Everywhere ++ [a_meta_passes_between_kinds, a_client_sends_a_meta,
                               a_meta_outlasts_retries_and_burial, stored_metas_load,
                               a_meta_is_no_part_of_a_key, other_children_ignore_a_meta]},
     {sandbox, Everywhere},
     {strict_sandbox, Everywhere}].

init_per_suite(Config) -> scripted_kit:init_per_suite(Config).

end_per_suite(_Config) -> ok.

init_per_group(Group, Config) -> scripted_kit:init_per_group(Group, [delivers | Config]).

end_per_group(_Group, _Config) -> ok.

a_meta_reaches_only_its_own_callback(Config) -> each(Config, lasting, fun sends_metas/1).

a_client_sends_a_meta(Config) ->
    in(ring_cluster:start_client("web", [node_name("a")]), fun() ->
        [sends_metas(new_id(sup(Kind, lasting))) || Kind <- ?KINDS],

        put(directory, proplists:get_value(priv_dir, Config)),
        call(messages_kit:scripted(sup(erlang, lasting), init, [show(initialized)]), []),
        ?assertEqual(?META, seen(initialized))
    end).

%% The first cast activates the server, and the later ones find it in the location cache.
sends_metas({Sup, _} = Id) ->
    Show = {run, [show(seen)]},
    Call = fun(Options) -> supervisorring:call(Sup, Id, Show, [{timeout, ?MS} | Options]) end,
    Cast = fun(Options) -> supervisorring:cast(Sup, Id, Show, Options) end,
    Async = fun(Options) -> Cast([{wait, false} | Options]) end,
    Senders = [Async, Call, Cast, Async],
    [begin Send([{meta, ?META}]), Send([]) end || Send <- Senders],
    [?assertEqual({?META, #{}}, seen_twice(seen)) || _ <- Senders],

    supervisorring:put_meta(?META),
    [begin Send([]), Send([{meta, #{}}]) end || Send <- Senders],
    [?assertEqual({?META, #{}}, seen_twice(seen)) || _ <- Senders],

    Call([]),
    gen_server:cast(supervisorring:whereis(Sup, Id), Show),
    ?assertEqual({?META, #{}}, seen_twice(seen)),
    supervisorring:put_meta(#{}).

requests_inherit_the_meta(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Other = new_id(Sup),
        Replaced = #{span => 2},
        call(Id, [{call, Other, [show(called), {tell, Id, [show(told)]}]}, show(resumed),
                  {schedule, once, 0, [show(fired)]}, {show_meta_after_save, self(), saved},
                  {put_meta, Replaced}, {every, often, 10, [show(repeated)]}]),
        [?assertEqual(?META, seen(Tag)) || Tag <- [called, told, resumed, fired, saved]],
        ?assertEqual({Replaced, Replaced}, seen_twice(repeated)),

        run(Id, [{cancel, often}, {tell, Other, [show(later)]}]),
        ?assertEqual(#{}, seen(later))
    end).

%% The handler that replaces a crashed one is activated for the request that has crashed it.
an_activation_has_the_meta_of_its_request(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _}) ->
        Id = messages_kit:scripted(Sup, activate, [show(activated)]),
        call(Id, []),
        ?assertExit(_, call(Id, [raise])),
        ?assertEqual({?META, ?META}, seen_twice(activated))
    end).

%% The C node runs the supervisors of only these two.
a_meta_passes_between_kinds(Config) ->
    each(Config, lasting, fun(Id) ->
        [begin
             Other = new_id(sup(Kind, lasting)),
             call(Id, [{call, Other, [show(called)]}, {tell, Other, [show(told)]}]),
             ?assertEqual({?META, ?META}, {seen(called), seen(told)})
         end || Kind <- [erlang, c_node]]
    end).

a_meta_is_no_part_of_a_key(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Add = fun(Meta) ->
            Options = [{idempotency_key, order}, {timeout, ?MS}, {meta, Meta}],
            supervisorring:call(Sup, Id, {run, [{add, 1}]}, Options)
        end,
        ?assertEqual([1, 1, 1], lists:map(Add, [?META, #{trace => other}, #{}]))
    end),
    Member = proplists:get_value(member, Config),
    ?assertEqual([], dropin_kit:lines(Member, "idempotency key order")).

a_meta_outlasts_retries_and_burial(Config) ->
    each(Config, lasting, fun({Sup, _} = Id) ->
        Failing = fun(Tag) -> [show(Tag), {expect, 1}] end,
        call(Id, [{retried, 2, 1, {tell, Id, Failing(told)}},
                  {retried, 2, 1, {schedule, name, Failing(fired)}}]),
        eventually(fun() -> [Kind || #{kind := Kind} <- messages_kit:list(Id)] end, [dead, dead]),
        [?assertEqual({?META, ?META}, seen_twice(Tag)) || Tag <- [told, fired]],

        run(Id, [{add, 1}]),
        scripted_kit:kill(Id),
        [ok = supervisorring_messages:retry(Sup, Id, Number)
         || #{number := Number} <- messages_kit:list(Id)],
        [?assertEqual(?META, seen(Tag)) || Tag <- [told, fired]]
    end).

%% The timers report to a registered name. One has a note of a later version, and one has bytes that
%% are no map.
stored_metas_load(Config) ->
    {ok, Rows} = file:consult(store_kit:fixture("messages-1-meta.term")),
    [each(Config, [Kind], lasting, fun(Id) ->
         register(tracing, self()),
         messages_kit:store_rows(Id, Rows),
         ?assertEqual([?META, #{}, #{}], [seen(Tag) || Tag <- [known, later, damaged]]),
         eventually(fun() -> messages_kit:list(Id) end, []),
         unregister(tracing)
     end) || Kind <- [erlang, beside]].

bad_metas_are_named(Config) ->
    each(Config, [erlang], lasting, fun({Sup, _} = Id) ->
        Padded = fun(Bytes) -> #{1 => binary:copy(<<0>>, Bytes - 13)} end,
        Senders = [fun supervisorring:put_meta/1,
                   fun(Meta) -> supervisorring:call(Sup, Id, {run, []}, [{meta, Meta}]) end,
                   fun(Meta) -> supervisorring:cast(Sup, Id, {run, []}, [{meta, Meta}]) end,
                   fun(Meta) -> supervisorring_server:tell(Sup, Id, hello, #{meta => Meta}) end,
                   fun(Meta) -> supervisorring_server:schedule(a, b, [{meta, Meta}]) end],
        [begin
             ?assertError({supervisorring, {bad_option, {meta, [a]}}, _}, Send([a])),
             ?assertError({supervisorring, {meta_too_large, 4097}, {max_bytes, 4096}},
                          Send(Padded(4097)))
         end || Send <- Senders],
        supervisorring:call(Sup, Id, {run, [show(seen)]}, [{meta, Padded(4096)}, {timeout, ?MS}]),
        ?assertEqual(Padded(4096), seen(seen))
    end).

other_children_ignore_a_meta(Config) ->
    Member = proplists:get_value(member, Config),
    server_kit:supervise(Member, [{name, plain}, {members, beam}]),
    Spec = #{id => 1, start => {gen_server, start_link, [fun_server, 1, []]}},
    {ok, _} = in(Member, fun() -> supervisorring:start_child(plain, Spec) end),
    Count = fun() ->
        supervisorring:put_meta(?META),
        [supervisorring:cast(plain, 1, fun push/1, [{wait, Waits}]) || Waits <- [false, true]],
        length(supervisorring:call(plain, 1, fun push/1, [{meta, ?META}, {timeout, ?MS}]))
    end,
    Client = ring_cluster:start_client("job", [node_name("a")]),
    ?assertEqual([3, 6], [in(Caller, Count) || Caller <- [Member, Client]]).

%% It ran for the server's last caller, and so in the trace of another user.
a_remote_cast_runs_for_nobody(_Config) ->
    [A] = dropin_kit:members(["a"]),
    server_kit:supervise(A, [{name, funs}, {on_demand, fun_server}]),
    #{node := Client} = ring_cluster:start_client("web", [node_name("a")]),

    in(A, fun() ->
        Test = self(),
        Report = fun(State) -> Test ! {callers, get('$callers')}, State end,
        Repeat = fun(State) -> gen_server:cast(self(), Report), State end,
        Pass = fun(State) -> self() ! Report, State end,
        supervisorring:call(funs, 1, Repeat, ?MS),
        ?assertEqual([Test], receive {callers, Own} -> Own end),

        [begin
             supervisorring:call(funs, 1, fun(State) -> State end, ?MS),
             erpc:call(Client, Module, cast, Args),
             ?assertEqual([supervisorring:whereis(funs, 1)],
                          receive {callers, Callers} -> Callers end)
         end || {Module, Args} <- [{supervisorring, [funs, 1, Report]},
                                   {supervisorring, [funs, 1, Repeat]},
                                   {supervisorring, [funs, 1, Pass]},
                                   {gen_server, [supervisorring:whereis(funs, 1), Report]}]]
    end).

the_last_release_takes_requests_with_a_meta(_Config) ->
    release_kit:with_last(fun beside_last_release/1).

%% The servers move to members of that release while casts and messages reach them.
beside_last_release(Root) ->
    [#{node := Member} = A] = dropin_kit:members(["a"]),
    Funs = [{name, funs}, {on_demand, fun_server}, {members, beam}],
    server_kit:supervise(A, Funs),
    server_kit:supervise(A, [{name, counters}, {on_demand, counter}, {members, native}]),
    release_kit:c_node(ring_cluster:root(), "x", counters, Member),
    release_kit:c_node(Root, "y", counters, Member),
    server_kit:supervise(release_kit:beam(Root, "old", Member), Funs),
    server_kit:await_owners(A, funs, ["a", "old"]),
    server_kit:await_owners(A, counters, ["x", "y"]),

    Ids = lists:seq(1, 12),
    in(A, fun() ->
        Senders = server_kit:spawn_callers(12, fun(Id) -> keep_sending(Id, 0) end),
        [ok = supervisorring:drain([{node, Node}]) || Node <- [Member, node_name("x")]],
        eventually(fun() -> holders(Ids) end, [node_name("old"), node_name("y")]),
        [Pid ! stop || {Pid, _} <- Senders],
        %% A counter begins at its id.
        [eventually(fun() -> counts(Id) end, {4 * Rounds, Id + 4 * Rounds})
         || {Id, Rounds} <- lists:zip(Ids, server_kit:await(Senders))]
    end).

keep_sending(Id, Rounds) ->
    supervisorring:put_meta(?META),
    Requests = [{funs, fun push/1}, {counters, increment}],
    Tell = fun(State) ->
        [supervisorring_server:tell(Sup, Id, Request) || {Sup, Request} <- Requests],
        State
    end,
    IsLast = receive stop -> true after 5 -> false end,

    [supervisorring:cast(Sup, Id, Request, [{wait, Waits}])
     || {Sup, Request} <- Requests, Waits <- [false, true]],
    [supervisorring:call(Sup, Id, Request, ?MS) || {Sup, Request} <- Requests],
    supervisorring:call(funs, {sender, Id}, Tell, ?MS),
    case IsLast of
        true -> Rounds + 1;
        false -> keep_sending(Id, Rounds + 1)
    end.

holders(Ids) ->
    lists:usort([is_pid(Pid) andalso node(Pid)
                 || Sup <- [funs, counters], Id <- Ids, Pid <- [supervisorring:whereis(Sup, Id)]]).

counts(Id) ->
    {length(supervisorring:call(funs, Id, fun(State) -> State end, ?MS)),
     supervisorring:call(counters, Id, get, ?MS)}.

push(State) -> [x | State].

call({Sup, _} = Id, Steps) ->
    supervisorring:call(Sup, Id, {run, Steps}, [{meta, ?META}, {timeout, ?MS}]).

show(Tag) -> {show_meta, self(), Tag}.

seen(Tag) -> receive {Tag, Meta} -> Meta after ?MS -> error({not_seen, Tag}) end.

seen_twice(Tag) ->
    First = seen(Tag),
    {First, seen(Tag)}.
