%% With a dyn_child_handler, start_child/2 asks the owner directly, and has the same outcomes.
-module(handler_starts_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(shortcut_kit, [spec/1, spec/2, ids_at/3, async/1]).

suite() -> [{timetrap, {seconds, 60}}].

all() -> [the_next_owner_starts_it, the_last_release_starts_it, a_slow_start_reaches_the_list].

the_next_owner_starts_it(_Config) ->
    [Caller, #{node := Stopping}, #{node := Dying}] = shortcut_kit:ring(["a", "b", "c"]),
    in(Caller, fun() ->
        [Plain, Late] = ids_at(handled, Stopping, 2),
        [Fatal] = ids_at(handled, Dying, 1),
        starts(Plain),
        Start = fun() -> {ok, _} = supervisorring:start_child(handled, spec(Plain)) end,
        ?assertEqual(0, shortcut_kit:count_calls(node(), {supervisorring_change, make, 2}, Start)),

        Spec = spec(Fatal, {shortcut_kit, start_unless_on, [Dying]}),
        {ok, Pid} = supervisorring:start_child(handled, Spec),
        ?assertNotEqual(Dying, node(Pid)),

        %% The suspended port owner keeps the news from this member.
        ok = sys:suspend({supervisorring_port, Stopping}),
        ok = gen_server:stop({supervisorring_global:global_name(handled), Stopping}),
        Started = async(fun() -> supervisorring:start_child(handled, spec(Late)) end),
        timer:sleep(100),
        ok = sys:resume({supervisorring_port, Stopping}),
        ?assertMatch({ok, Here} when node(Here) =:= node(), Started()),
        ?assertEqual(lists:sort([spec(Plain), Spec, spec(Late)]),
                     lists:sort(shortcut_kit:get_all()))
    end).

the_last_release_starts_it(_Config) ->
    release_kit:with_last(fun(Root) ->
        [New, #{node := Old}] = shortcut_kit:mixed_ring(Root),
        in(New, fun() -> starts(hd(ids_at(handled, Old, 1))) end)
    end).

%% The caller had given up, so nobody called add/1, and the child ended at the next join. The
%% members' own list lacked a pinned child in the same way.
a_slow_start_reaches_the_list(_Config) ->
    [Caller, #{node := Owner} = Other] = shortcut_kit:ring(["a", "b"]),
    in(Caller, fun() ->
        [Id] = ids_at(handled, Owner, 1),
        Start = {?MODULE, start_when_told, [self()]},
        Specs = [{handled, spec(Id, Start)}, {listed, #{id => 1, start => Start, node => Owner}}],
        Requests = [async(fun() -> supervisorring:start_child(Sup, Spec) end)
                    || {Sup, Spec} <- Specs],
        [?assertEqual({error, child_server_timeout}, Request()) || Request <- Requests],

        [receive {starting, Pid} -> Pid ! go end || _ <- Specs],
        eventually:eventually(fun shortcut_kit:get_all/0, [spec(Id, Start)])
    end),

    Named = fun() -> maps:get(named, supervisorring:explain(listed, 1)) end,
    eventually:eventually(Other, Named, true).

start_when_told(Observer) ->
    Observer ! {starting, self()},
    receive go -> shortcut_kit:start_link() end.

%% Each refusal is the owner's, and leaves the handler's list as it is.
starts(Id) ->
    Start = fun(Spec) -> supervisorring:start_child(handled, Spec) end,
    ?assertEqual({error, {invalid_restart_type, never}}, Start(setelement(3, spec(Id), never))),
    ?assertMatch({error, {{'EXIT', {undef, _}}, _}}, Start(spec(Id, {no_module, start, []}))),
    ?assertEqual([], shortcut_kit:get_all()),

    {ok, Pid} = Start(spec(Id)),
    ?assertEqual({error, {already_started, Pid}}, Start(spec(Id))),
    ?assertEqual([spec(Id)], shortcut_kit:get_all()),

    ok = supervisorring:remove_child(handled, Id),
    ?assertEqual([], shortcut_kit:get_all()).
