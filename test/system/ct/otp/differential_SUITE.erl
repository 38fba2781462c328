%% What exists in Erlang and in C++ agrees, and a term that one side cannot hold fails one request.
%% The cases run on a BEAM member, against C++ in its port program and on a C node.
%%
%% DIFFERENTIAL_SEEDS=FIRST-LAST selects the seeds, and a failure names its seed.
-module(differential_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(random_terms, [nested/1, pick/1, term/1]).

-define(CRDT, 'Elixir.Supervisorring.Crdt').
-define(MS, 30000).
-define(CPP, [beside, c_node]).
-define(ALL_KINDS, [identifier, closure, negative_zero, large_map]).
-define(RECORD, <<131, 67, 1:32, 1, 119, 1, "m", 119, 1, "r", 119, 1, "x", 97, 7>>).
-define(assertUnsupported(Call), ?assertExit({{unsupported_term, _}, _}, Call)).

suite() -> [{timetrap, {minutes, 10}}].

all() -> [{group, installed_otp}, {group, otp_29}].

groups() ->
    Cases = [terms_are_encoded_alike, terms_are_ordered_alike, terms_are_printed_and_parsed_alike,
             ids_are_placed_alike, crdts_change_and_merge_alike, servers_answer_alike,
             a_call_that_cpp_cannot_hold_fails_alone, a_reply_that_the_beam_cannot_hold_fails_alone,
             a_spec_or_an_id_fails_alone, a_state_too_deep_to_load_is_not_saved,
             a_replica_takes_a_change_or_it_is_refused],
    [{installed_otp, Cases ++ [an_oversized_request_spares_the_port,
                               a_c_node_keeps_a_record_from_an_older_member]},
     {otp_29, Cases ++ [a_spec_has_a_record_only_if_all_members_hold_it]}].

init_per_suite(Config) ->
    [{workers, cpp_workers:compile("test/system/ct/workers/differential_worker.cpp", [])} | Config].

end_per_suite(_Config) -> ok.

init_per_group(installed_otp, Config) -> ring(default, Config);
init_per_group(otp_29, Config) -> with_otp("29", fun() -> ring("29", Config) end).

end_per_group(_Group, _Config) -> ok.

ring(Otp, Config) ->
    Beam = ring_cluster:start_dropin({"a", #{otp => Otp}},
                                     #{workers => [proplists:get_value(workers, Config)]}),
    [server_kit:supervise(Beam, [{name, Sup}, {on_demand, Module}, {members, [node_name(Host)]}])
     || {Sup, Module, Host} <- [{in_erlang, oracle_server, "a"}, {beside, oracle_worker, "a"},
                                {c_node, oracle_worker, "x"}]],
    server_kit:supervise(Beam, [{name, pool}]),
    server_kit:c_node("x", ["a"], [c_node, pool], [], Config),
    server_kit:await_owners(Beam, c_node, ["x"]),
    server_kit:await_owners(Beam, pool, ["a", "x"]),
    in(Beam, fun() -> [{ok, _} = start(id_at(Node, oracle), []) || Node <- members()] end),
    [{beam, Beam} | Config].

%% Agreement

terms_are_encoded_alike(Config) ->
    for_seeds(Config, 40, fun() ->
        Term = term(?ALL_KINDS),
        Version = pick([0, 1, 2]),
        assert_identical(Term, ask({echo, Term})),
        assert_identical(Term, ask({decode, term_to_binary(Term, [{minor_version, Version}])})),
        %% The releases of OTP differ in the tag of a port.
        Plain = {self(), make_ref(), term([negative_zero])},
        [?assertEqual(term_to_binary(Plain, [{minor_version, Minor}]), ask({encode, Plain, Minor}))
         || Minor <- [1, 2]]
    end).

terms_are_ordered_alike(Config) ->
    for_seeds(Config, 100, fun() ->
        Term = term([identifier, large_map]),
        Request = {compare, Term, pick([random_terms:similar(Term), term([identifier, closure])])},
        {Order, AsKeys, IsSame} = oracle_server:evaluate(Request),
        {CppOrder, CppAsKeys, CppIsSame} = ask(Request),
        ?assertEqual(IsSame, CppIsSame, Request),
        %% From OTP 26 on, the order of maps in keys depends on when the VM has made their atoms.
        [?assertEqual(Expected, Seen, Request)
         || {Place, Expected, Seen} <- [{value, Order, CppOrder}, {key, AsKeys, CppAsKeys}],
            release() < 26 orelse not has_map_in_key(Term, Place)]
    end).

has_map_in_key(#{} = Map, Place) ->
    Place =:= key orelse has_map_in_key(maps:keys(Map), key)
        orelse has_map_in_key(maps:values(Map), value);
has_map_in_key([Head | Tail], Place) ->
    has_map_in_key(Head, Place) orelse has_map_in_key(Tail, Place);
has_map_in_key(Term, Place) ->
    is_tuple(Term) andalso has_map_in_key(tuple_to_list(Term), Place).

terms_are_printed_and_parsed_alike(Config) ->
    for_seeds(Config, 40, fun() ->
        Term = term([negative_zero, large_map]),
        {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list([ask({print, Term}), " ."])),
        ?assertEqual({ok, Term}, erl_parse:parse_term(Tokens)),
        Text = unicode:characters_to_binary(io_lib:format(pick(["~tp", "~w"]), [Term])),
        ?assertEqual(Term, ask({parse, Text}))
    end).

%% The BEAM and the programs had different owners for an id with a closure or a port.
ids_are_placed_alike(Config) ->
    for_seeds(Config, 60, fun() ->
        Id = term(?ALL_KINDS),
        Owners = [try Find() catch error:_ -> refused end
                  || Find <- [fun() -> supervisorring:find(pool, Id) end,
                              fun() -> supervisorring_inputs:request(find, [pool, Id]) end,
                              fun() -> dropin_kit:ask(node_name("x"), find, [pool, Id]) end]],
        ?assertMatch([Owner, Owner, Owner], Owners, Id)
    end).

%% Three replicas take each step in both languages, and go on with either result.
crdts_change_and_merge_alike(Config) ->
    for_seeds(Config, 1, fun() ->
        [lists:foldl(fun(_, Replicas) -> crdt_step(Type, Replicas) end,
                     maps:from_keys([1, 1.0, self()], ?CRDT:new(Type)), lists:seq(1, 30))
         || Type <- [set, counter, flag, reg, map, map]]
    end).

crdt_step(Type, Replicas) ->
    [{Actor, Own}, {_, Other}] = [pick(maps:to_list(Replicas)) || _ <- [1, 2]],
    Context = pick([nil, ?CRDT:precondition_context(Other)]),
    Update = {update, Own, Context, Actor, random_terms:operation(Type)},
    Request = pick([Update, Update, {merge, Own, Other}]),
    [InErlang, InCpp] = Results = [oracle_server:evaluate(Request), ask(Request)],
    ?assertEqual(unordered(InErlang), unordered(InCpp), Request),
    case pick(Results) of
        {Payload, _Value, true} -> Replicas#{Actor := Payload};
        refused -> Replicas
    end.

%% Clocks, dots and values are lists in any order, also as the keys of deferred removals.
unordered(#{'__struct__' := 'Elixir.MapSet', map := Elements}) -> unordered(maps:keys(Elements));
unordered(#{entries := _, deferred := #{} = Deferred} = Crdt) ->
    unordered(Crdt#{deferred := [{Clock, Key} || {Clock, #{map := Keys}} <- maps:to_list(Deferred),
                                                 Key <- maps:keys(Keys)]});
unordered(Map) when is_map(Map) -> maps:map(fun(_Key, Value) -> unordered(Value) end, Map);
unordered(List) when length(List) >= 0 -> maps:from_keys(lists:map(fun unordered/1, List), []);
unordered(Tuple) when is_tuple(Tuple) -> [unordered(Element) || Element <- tuple_to_list(Tuple)];
unordered(Leaf) -> Leaf.

servers_answer_alike(Config) ->
    for_seeds(Config, 1, fun() ->
        Id = {rand:uniform(1 bsl 50), term([identifier, closure, negative_zero])},
        Keys = [1, 1.0, term([identifier])],
        Steps = [server_step(Keys) || _ <- lists:seq(1, 15)] ++ [passivate, {call, get, []}],
        [InErlang | InCpp] = server_kit:in_parallel(3, fun(N) ->
            [serve(lists:nth(N, [in_erlang | ?CPP]), Id, Step) || Step <- Steps]
        end),
        [?assertEqual(Expected, Seen, Step)
         || Answers <- InCpp, {Step, Expected, Seen} <- lists:zip3(Steps, InErlang, Answers)]
    end).

server_step(Keys) ->
    Value = pick([1, 1.0, term(?ALL_KINDS), term(?ALL_KINDS)]),
    Request = pick([get, {swap, Value}, {swap, Value}, {exit, Value},
                    {stop, Value, pick([normal, failure])}]),
    Call = {call, Request, pick([[], [{consistent, true}], [{idempotency_key, pick(Keys)}]])},
    pick([Call, Call, Call, Call, {cast, Value}, pick([passivate, remove])]).

serve(Sup, Id, {call, Request, Options}) ->
    try {reply, supervisorring:call(Sup, Id, Request, [{timeout, ?MS} | Options])}
    catch exit:{Reason, _} -> {exit, Reason}
    end;
%% The first call waits for a server that is stopping, which would lose the cast.
serve(Sup, Id, {cast, Value}) ->
    {call(Sup, Id, get), supervisorring:cast(Sup, Id, Value), call(Sup, Id, get)};
serve(Sup, Id, passivate) -> supervisorring:terminate_child(Sup, Id);
serve(Sup, Id, remove) -> supervisorring:remove_child(Sup, Id).

%% Terms that one side cannot hold

%% A C node closed the connection. The port cut the term, or lost all inputs of its frame.
a_call_that_cpp_cannot_hold_fails_alone(Config) ->
    undisturbed(Config, fun() ->
        {ok, Erlang} = gen_server:start_link(oracle_server, [], []),
        [begin
             [?assertUnsupported(gen_server:call(Oracle, {echo, Bad}, Ms))
              || Ms <- [?MS, infinity]],
             Relay = {relay, Erlang, {echo, {decode, term_to_binary(Bad)}}},
             ?assertMatch({unsupported_term, _}, gen_server:call(Oracle, Relay, ?MS)),
             Good = lists:seq(1, 300),
             [gen_server:cast(Oracle, Cast) || Cast <- Good ++ [Bad | Good]],
             ?assertEqual(Good ++ Good, lists:reverse(gen_server:call(Oracle, {swap, []}, ?MS)))
         end || Oracle <- oracles(), Bad <- beyond_cpp()],
        [begin
             [?assertUnsupported(call(Sup, alone, {swap, Bad})) || Sup <- ?CPP],
             [gen_server:cast({pool, Node}, Bad) || Node <- members()],
             ?assertError({erpc, unsupported_term},
                          dropin_kit:ask(node_name("x"), find, [pool, Bad])),
             Bytes = term_to_binary(Bad),
             [?assertMatch({error, {unsupported_term, _}},
                           supervisorring:exec(pool, id_at(node(), exec), Fun))
              || Fun <- [fun() -> Bad end, fun() -> binary_to_term(Bytes) end]]
         end || Bad <- beyond_cpp()]
    end).

%% The BEAM closed the connection, or killed its port program.
a_reply_that_the_beam_cannot_hold_fails_alone(Config) ->
    undisturbed(Config, fun() ->
        rand:seed(exsss, 1),
        Others = [term(?ALL_KINDS) || _ <- lists:seq(1, 200)],
        Huge = <<131, 111, 5000000:32, 0, (binary:copy(<<1>>, 5000000))/binary>>,
        [begin
             Pair = [131, 104, 2 | [binary:part(Bytes, 1, byte_size(Bytes) - 1)
                                    || Bytes <- [term_to_binary(Others), Bad]]],
             Decode = {decode, iolist_to_binary(Pair)},
             ?assertUnsupported(gen_server:call(Oracle, Decode, ?MS)),
             ?assertUnsupported(call(Sup, alone, Decode)),
             ?assertMatch({unsupported_term, _},
                          gen_server:call(Oracle, {relay, self(), Decode}, ?MS))
         end || {Sup, Oracle} <- lists:zip(?CPP, oracles()),
                Bad <- [Huge | [?RECORD || release() < 29]]],
        [?assertEqual(binary_to_term(?RECORD), gen_server:call(Oracle, {decode, ?RECORD}, ?MS))
         || release() >= 29, Oracle <- oracles()]
    end).

%% A depth just below 10,000 passed, and was too much for the message that replicates the spec.
a_spec_or_an_id_fails_alone(Config) ->
    undisturbed(Config, fun() ->
        [begin
             Id = id_at(Node, refused),
             ?assertMatch({error, {unsupported_term, _}}, start(Id, Bad)),
             ?assertMatch({error, {unsupported_term, _}}, start(Bad, [])),
             ?assertMatch({_, {{unsupported_term, _}, _}},
                          case catch supervisor:start_child({pool, Node}, spec(Id, Bad)) of
                              {error, Reason} -> {error, {Reason, returned}};
                              Exit -> Exit
                          end)
         end || Node <- members(), Bad <- [nested(9993) | beyond_cpp()]],
        [begin
             [?assertUnsupported(call(Sup, Bad, get)) || Sup <- [in_erlang, pool | ?CPP]],
             ?assertMatch({error, {unsupported_term, _}},
                          supervisorring:terminate_child(pool, Bad)),
             process_flag(trap_exit, true),
             ?assertMatch({error, _}, 'Elixir.Supervisorring':start_link(
                                        [{name, refused}, {children, [spec(1, Bad)]}]))
         end || Bad <- beyond_cpp()],
        [?assertMatch({ok, _}, start(id_at(Node, deep), nested(9800))) || Node <- members()],
        [?assertEqual([], call(Sup, nested(9800), {swap, 1})) || Sup <- [in_erlang | ?CPP]]
    end).

a_state_too_deep_to_load_is_not_saved(Config) ->
    undisturbed(Config, fun() ->
        [begin
             [] = call(Sup, deep, {swap, x}),
             ok = call(Sup, deep, {nest, 9000}),
             ?assertUnsupported(call(Sup, deep, {nest, 2000})),
             ok = supervisorring:terminate_child(Sup, deep),
             ?assert(nested(9000) =:= call(Sup, deep, get))
         end || Sup <- ?CPP]
    end).

%% After each of these changes the C node took nothing more from the BEAM.
a_replica_takes_a_change_or_it_is_refused(Config) ->
    undisturbed(Config, fun() ->
        {ok, _} = 'Elixir.GenServerring':start_link({shared, shared_map_ring}),
        'Elixir.GenServerring':add_node(shared, node_name("x")),
        Field = fun(Type, Operation) -> {update, [{update, Type, Operation, ?CRDT:new(Type)}]} end,
        InMaps = lists:foldl(fun(_, Inner) -> Field(map, Inner) end, Field(flag, enable),
                             lists:seq(1, 16)),
        [?assertUnsupported(gen_server:call(shared, Change, ?MS))
         || Change <- [InMaps, {as, {clock, 1 bsl 60}, Field(flag, enable)},
                       Field(reg, {assign, binary:copy(<<0:8192>>, 65 bsl 10)})]
                      ++ [Field(set, {add, random_terms:negative_zero()}) || release() >= 27]
                      ++ [Field(reg, {assign, Bad}) || Bad <- beyond_cpp()]],
        [ok = gen_server:call({shared, Node}, Field(counter, {increment, By}), ?MS)
         || Node <- members(), By <- [1 bsl 50, 1 bsl 70, -1]],
        Bare = (?CRDT:new(flag))#{deferred := #{}},
        ok = gen_server:call(shared, {update, [{update, flag, enable, Bare}]}, ?MS),
        [eventually:eventually(fun() -> lists:sort(gen_server:call({shared, Node}, get, ?MS)) end,
                               [{counter, (1 bsl 51) + (1 bsl 71) - 2}, {flag, true}])
         || Node <- members()]
    end).

%% The port program halted on a frame of more than 128 MiB.
an_oversized_request_spares_the_port(Config) ->
    undisturbed(Config, fun() ->
        Large = lists:duplicate(129, binary:copy(<<0:8192>>, 1024)),
        ?assertMatch({error, {message_too_large, _}}, start(id_at(node(), large), Large))
    end).

a_c_node_keeps_a_record_from_an_older_member(Config) ->
    with_otp("29", fun() ->
        #{node := Newer} = ring_cluster:start_beam({"newer", #{otp => "29"}}, ["-hidden"]),
        undisturbed(Config, fun() ->
            [begin
                 Result = erpc:call(Newer, ?MODULE, start_with_record, [id_at(Node, record)]),
                 ?assertEqual(release() < 29, element(1, Result) =:= error, Result)
             end || Node <- members()]
        end)
    end).

start_with_record(Id) ->
    dropin_kit:ask(node_name("x"), start_child, [pool, spec(Id, binary_to_term(?RECORD))]).

a_spec_has_a_record_only_if_all_members_hold_it(Config) ->
    undisturbed(Config, fun() ->
        [begin
             ?assertMatch({ok, _}, start(Id, binary_to_term(?RECORD))),
             ok = supervisorring:remove_child(pool, Id)
         end || Node <- members(), Id <- [id_at(Node, record)]]
    end),
    with_otp("27", fun() ->
        Settings = #{join => [node_name("a")], workers => [proplists:get_value(workers, Config)]},
        Older = ring_cluster:start_dropin({"older", #{otp => "27"}}, Settings),
        server_kit:supervise(Older, [{name, pool}]),
        server_kit:await_owners(Older, pool, ["a", "older", "x"]),
        in(Config, fun() ->
            [?assertMatch({error, {unsupported_term, _}},
                          start(id_at(Node, record), binary_to_term(?RECORD)))
             || Node <- supervisorring_ring:up()]
        end),
        ?assertEqual([], dropin_kit:lines(Older, "corrupted"))
    end).

%% Helpers

with_otp(Release, Fun) ->
    case filelib:is_regular(ring_cluster:erl(Release)) of
        true -> Fun();
        false -> {skip, "OTP " ++ Release ++ " is not installed: run 'make newer-otp'."}
    end.

for_seeds(Config, Times, Property) ->
    [First, Last] = string:split(os:getenv("DIFFERENTIAL_SEEDS", "31-45"), "-"),
    lists:foreach(fun(Seed) ->
        undisturbed(Config, fun() ->
            rand:seed(exsss, Seed),
            put(oracles, oracles()),
            try [Property() || _ <- lists:seq(1, Times)]
            catch Class:Reason:Stack -> erlang:raise(Class, {{seed, Seed}, Reason}, Stack)
            end
        end)
    end, lists:seq(list_to_integer(First), list_to_integer(Last))).

%% Runs Fun on the BEAM member, which must keep its connections and its port program.
undisturbed(Config, Fun) ->
    in(Config, fun() ->
        ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
        Members = supervisorring_ring:up(),
        Before = {ring_cluster:program_pid(), oracles()},
        %% The node of the suite may not be able to decode the reason.
        try Fun()
        catch _:Reason:Stack -> error(lists:flatten(io_lib:format("~0P", [{Reason, Stack}, 60])))
        end,
        ?assertEqual(Before, {ring_cluster:program_pid(), oracles()}),
        [receive {nodedown, Node, _} -> error({nodedown, Node}) after 0 -> ok end
         || Node <- Members],
        ok
    end).

assert_identical(Expected, Seen) ->
    ?assertEqual(Expected, Seen),
    ?assertEqual(io_lib:write(Expected), io_lib:write(Seen), "the signs of the zeros").

beyond_cpp() ->
    Deep = nested(10001),
    [Deep, fun() -> Deep end]
        ++ [maps:from_keys(Keys, 1) || release() >= 27, Keys <- [zeros(), [{Z} || Z <- zeros()]]].

zeros() -> [0.0, random_terms:negative_zero()].

release() -> list_to_integer(erlang:system_info(otp_release)).

members() -> [node_name("a"), node_name("x")].

oracles() -> [supervisorring:whereis(pool, id_at(Node, oracle)) || Node <- members()].

ask(Request) -> gen_server:call(pick(get(oracles)), Request, ?MS).

call(Sup, Id, Request) -> supervisorring:call(Sup, Id, Request, ?MS).

id_at(Node, Name) ->
    hd([{Name, N} || N <- lists:seq(1, 64), supervisorring:find(pool, {Name, N}) =:= Node]).

start(Id, Argument) -> supervisorring:start_child(pool, spec(Id, Argument)).

spec(Id, Argument) -> #{id => Id, start => {oracle_worker, start_link, [Argument]}}.
