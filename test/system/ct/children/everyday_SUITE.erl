%% The calls and commands of everyday use: get or start, remove, a fresh supervisor for each test,
%% and ids as operators type them.
-module(everyday_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [ensure_started_gives_one_child, without_persist_a_supervisor_starts_empty,
     without_persist_in_postgres, without_persist_another_members_children_stay,
     commands_take_ids_as_they_are_typed, commands_reach_a_node_by_ipv6].

ensure_started_gives_one_child(_Config) ->
    [A, _] = ring(["a", "b"], #{}, []),
    in(A, fun() ->
        Ensure = fun(Id) -> supervisorring:ensure_started(counters, count_child:spec(Id)) end,
        [begin
             Asked = [erpc:send_request(Node, fun() -> Ensure(Id) end)
                      || Node <- [node() | nodes()], _ <- lists:seq(1, 4)],
             [{ok, Pid}] = lists:usort([erpc:receive_response(Each) || Each <- Asked]),
             ?assertEqual(Pid, 'Elixir.Supervisorring':whereis(counters, Id)),
             5 = gen_server:call({via, 'Elixir.Supervisorring', {counters, Id}}, {add, 5}),
             ok = supervisorring:terminate_child(counters, Id),
             ?assertEqual(nil, 'Elixir.Supervisorring':whereis(counters, Id)),
             ?assertEqual(5, gen_server:call(element(2, Ensure(Id)), get)),
             ok = supervisorring:remove_child(counters, Id),
             ?assertEqual({error, not_found}, supervisorring:remove_child(counters, Id)),
             ?assertEqual(0, gen_server:call(element(2, Ensure(Id)), get))
         end || Id <- lists:seq(1, 6)]
    end).

without_persist_a_supervisor_starts_empty(_Config) ->
    starts_empty(#{}).

without_persist_in_postgres(_Config) ->
    starts_empty(#{store => postgres_kit:url(postgres_kit:start("database"))}).

starts_empty(Env) ->
    Options = [{persist, false}, {children, [count_child:spec(static)]}],
    [A] = ring(["a"], Env, Options),
    in(A, fun() ->
        [begin
             ?assertMatch([{static, _, _, _}], supervisorring:which_children(counters)),
             [{ok, _} = supervisorring:start_child(counters, count_child:spec(Id)) || Id <- [1, 2]],
             [?assertEqual(1, supervisorring:call(counters, Id, {add, 1})) || Id <- [static, 1, 2]],
             ok = supervisorring:terminate_child(counters, 2),
             count_child:unsupervise(),
             count_child:supervise(Options)
         end || _ <- lists:seq(1, 5)]
    end).

without_persist_another_members_children_stay(_Config) ->
    [A, B] = ring(["a", "b"], #{}, [{persist, false}]),
    Ids = lists:seq(1, 10),
    connected_kit:add(A, Ids),
    in(B, fun() -> count_child:unsupervise(), count_child:supervise([{persist, false}]) end),
    ?assertEqual(Ids, in(B, fun() -> [supervisorring:call(counters, Id, get) || Id <- Ids] end)).

commands_take_ids_as_they_are_typed(_Config) ->
    Port = free_port:reserve(),
    [#{node := Node} = A] = ring(["a"], #{http => Port}, []),
    Cafe = <<"caf", 16#e9/utf8>>,
    Ids = [<<"lobby">>, Cafe, hall, 'Elixir.MyApp.Room', {room, <<"a">>}, <<"cart-17">>,
           "both", <<"both">>, in(A, fun erlang:make_ref/0)],
    in(A, fun() -> [{ok, _} = supervisorring:start_child(counters, count_child:spec(Id))
                    || Id <- Ids] end),
    Explain = fun(Id) -> ring_cluster:command(Node, ["explain", ":counters", Id]) end,
    {200, Listed} = http_kit:get(Port, "/children?text=Ref"),
    {match, [Printed]} = re:run(Listed, "#Ref<[^>]*>", [{capture, first, list}]),
    [begin
         {0, Text} = Explain(Id),
         ?assertMatch({Id, {match, _}}, {Id, re:run(Text, "known +yes")}),
         Query = uri_string:compose_query([{"sup", "counters"}, {"id", Id}]),
         {200, Json} = http_kit:get(Port, "/child?" ++ unicode:characters_to_list(Query)),
         ?assertMatch({Id, {match, _}}, {Id, re:run(Json, "\"named\": true")})
     end || Id <- ["\"lobby\"", "lobby", <<"<<\"", Cafe/binary, "\">>">>, ":hall", "hall",
                   "MyApp.Room", "{:room, \"a\"}", "cart-17", "~c\"both\"", Printed]],
    ?assertMatch({400, _}, http_kit:get(Port, "/child?sup=counters&id=%")),
    ?assertEqual({1, <<"ringnode delete: Id \"both\" is ambiguous: write ~c\"both\" or "
                       "<<\"both\">>\n">>},
                 ring_cluster:command(Node, ["delete", "counters", "\"both\""])),
    ?assertEqual({0, <<"child <<\"lobby\">> is deleted\n">>},
                 ring_cluster:command(Node, ["delete", "counters", "\"lobby\""])).

commands_reach_a_node_by_ipv6(_Config) ->
    case gen_tcp:listen(0, [inet6, {ip, {0, 0, 0, 0, 0, 0, 0, 1}}]) of
        {error, _} ->
            {skip, "This machine has no IPv6 loopback."};
        {ok, Socket} ->
            gen_tcp:close(Socket),
            ring_cluster:run_ringnode("six", ["run", "--name", "six@::1", "--cookie-file",
                                              ring_cluster:cookie_file(), "--data-dir",
                                              ring_cluster:data_dir("six")]),
            eventually:eventually(fun() -> ring_cluster:command('six@::1', ["ready"]) end,
                                  {0, <<"ready\n">>}),
            ?assertMatch({0, _}, ring_cluster:command('six@::1', ["leave"]))
    end.

ring(Names, Env, Options) ->
    Members = dropin_kit:members(Names, Env),
    [in(Member, fun() -> count_child:supervise(Options) end) || Member <- Members],
    Members.
