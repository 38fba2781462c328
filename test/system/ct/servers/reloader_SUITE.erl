%% A code reloader removes a module while it compiles it, and for as long as it does not compile.
-module(reloader_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 60}}].

all() ->
    [a_server_waits_with_its_queue, a_callback_outlasts_its_module, a_purge_fails_one_request,
     a_missing_helper_causes_no_backoff, a_call_ends_the_backoff_of_a_child,
     a_handoff_does_not_skip_migrate].

%% A timer sent the server into backoff, and its casts were lost.
a_server_waits_with_its_queue(_Config) ->
    with_server(fun() ->
        Pid = call(fun(_) -> self() end),
        unload(game),
        ?assertExit({timeout, _}, supervisorring:call(games, 1, {add, 1000}, 100)),
        supervisorring:cast(games, 1, 1),
        Pid ! 10,
        define_game(),
        eventually(fun count/0, 11),
        Timer = [{'after', 0}, {attempts, 1}],
        run_and_reload(fun(_) ->
            supervisorring_server:schedule(tick, 100, Timer),
            unload(game)
        end),
        eventually(fun count/0, 111),
        ?assertEqual(Pid, call(fun(_) -> self() end))
    end).

%% The module seemed to have no dump/1, so the whole state was saved.
a_callback_outlasts_its_module(_Config) ->
    with_server(fun() ->
        call({add, 5}),
        run_and_reload(fun(_) -> unload(game) end),
        ?assertEqual([5], supervisorring:fold_states(games, fun(_, N, All) -> [N | All] end, []))
    end).

a_purge_fails_one_request(_Config) ->
    with_server(fun() ->
        call({add, 5}),
        Purge = fun(_) -> unload(game), spawn(code, purge, [game]), timer:sleep(infinity) end,
        ?assertExit({killed, _}, call(Purge)),
        supervisorring:cast(games, 1, 1),
        define_game(),
        ?assertEqual(6, count())
    end).

a_missing_helper_causes_no_backoff(_Config) ->
    with_server(fun() ->
        call({add, 5}),
        Monitor = monitor(process, supervisorring:whereis(games, 1)),
        unload(rules),
        ?assertExit({{undef, _}, _}, call(fun(_) -> rules:cache() end)),
        ?assertMatch({shutdown, _}, receive {'DOWN', Monitor, _, _, Why} -> Why end),
        [?assertExit({{undef, _}, _}, count()) || _ <- lists:seq(1, 10)],
        define_game(),
        supervisorring:cast(games, 1, 1),
        ?assertEqual(6, count())
    end).

a_call_ends_the_backoff_of_a_child(_Config) ->
    [A] = dropin_kit:members(["a"]),
    server_kit:supervise(A, [{name, games}, {on_crash_loop, backoff}]),
    in(A, fun() ->
        define_room(),
        [begin
             {ok, Pid} = supervisorring:ensure_started(games, room(1)),
             unload(room),
             exit(Pid, kill),
             eventually(fun backs_off_for_lack_of_code/0, true),
             define_room(),
             First()
         end || First <- [fun() -> ?assertEqual(0, call(get)) end,
                          fun() -> {ok, _} = supervisorring:ensure_started(games, room(1)) end]]
    end).

backs_off_for_lack_of_code() ->
    case catch call(get) of
        {'EXIT', {{backoff, Why}, _}} -> supervisorring_code:is_missing(Why);
        _ -> false
    end.

%% The child moved without its state.
a_handoff_does_not_skip_migrate(_Config) ->
    [A, #{node := Target}] = Members = dropin_kit:members(["a", "b"]),
    [in(Member, fun define_room/0) || Member <- Members],
    [server_kit:supervise(Member, [{name, games}]) || Member <- Members],
    server_kit:await_owners(A, games, ["a", "b"]),
    Id = in(A, fun() ->
        [Id | _] = [N || N <- lists:seq(1, 100), supervisorring:find(games, N) =:= node()],
        {ok, _} = supervisorring:start_child(games, room(Id)),
        ok = supervisorring:call(games, Id, 7),
        unload(room),
        ok = supervisorring:drain(),
        Id
    end),
    eventually(fun() -> dropin_kit:lines(A, "undef") =/= [] end, true),
    in(A, fun define_room/0),
    eventually(A, fun() -> catch node(supervisorring:whereis(games, Id)) end, Target),
    ?assertEqual(7, in(A, fun() -> supervisorring:call(games, Id, get) end)).

with_server(Test) ->
    [A] = dropin_kit:members(["a"]),
    in(A, fun define_game/0),
    server_kit:supervise(A, [{name, games}, {on_demand, game}]),
    in(A, Test).

define_game() ->
    dropin_kit:define(rules, "cache() -> cache."),
    dropin_kit:define(game, "init(_) -> {ok, 0}. version() -> 2. dump({N, _}) -> N. "
                            "activate(_, N) -> {ok, {N, rules:cache()}}. "
                            "handle_call({add, M}, _, {N, C}) -> {reply, ok, {N + M, C}}; "
                            "handle_call(Fun, _, State) -> {reply, Fun(State), State}. "
                            "handle_cast(M, {N, C}) -> {noreply, {N + M, C}}. "
                            "handle_info(M, State) -> handle_cast(M, State).").

define_room() ->
    dropin_kit:define(room, "start_link() -> gen_server:start_link(room, 0, []). "
                            "init(N) -> {ok, N}. "
                            "handle_call(get, _, N) -> {reply, N, N}; "
                            "handle_call(N, _, _) -> {reply, ok, N}. "
                            "migrate(Old, New) -> gen_server:call(New, sys:get_state(Old)).").

room(Id) -> #{id => Id, start => {room, start_link, []}}.

unload(Module) ->
    code:purge(Module),
    true = code:delete(Module).

%% Runs a callback that unloads the module, and loads that again once the server waits for it.
run_and_reload(Fun) ->
    Handler = call(fun(_) -> self() end),
    Caller = server_kit:spawn_callers(1, fun(_) -> call(Fun) end),
    eventually(fun() -> process_info(Handler, current_function) end,
               {current_function, {timer, sleep, 1}}),
    define_game(),
    server_kit:await(Caller).

count() -> call(fun({N, cache}) -> N end).

call(Request) -> supervisorring:call(games, 1, Request, ?MS).
