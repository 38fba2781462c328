%% A change of several steps is completed, whenever its caller dies. This module is also the child,
%% and a supervisor with a handler.
-module(removal_SUITE).
-include_lib("stdlib/include/assert.hrl").

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2, node_name/1]).
-import(eventually, [eventually/2]).

-define(MS, 30000).

suite() -> [{timetrap, {seconds, 90}}].

all() ->
    [a_child_removes_itself, the_node_of_the_caller_dies, a_handler_hears_of_every_change,
     a_handler_runs_in_its_caller, an_ignored_child_is_forgotten, a_c_node_removes_a_child,
     so_does_one_of_the_last_release].

%% It was only terminated, and ran again after the next join.
a_child_removes_itself(_Config) ->
    [A, _] = ring(["a", "b"]),
    in(A, fun() ->
        [begin
             {ok, _} = supervisorring:start_child(games, (spec(Id))#{shutdown => 50}),
             supervisorring:cast(games, Id, fun() ->
                 process_flag(trap_exit, Id rem 2 =:= 0),
                 supervisorring:remove_child(games, Id)
             end)
         end || Id <- lists:seq(1, 10)],
        await_none(games)
    end).

the_node_of_the_caller_dies(_Config) ->
    [#{node := Owner} = A, B] = ring(["a", "b"]),
    [begin
         {Id, Pid} = in(A, fun() -> start_lingering(games, Owner) end),
         in(Caller, fun() -> spawn(supervisorring, remove_child, [games, Id]) end),
         in(A, fun() -> await_lingering(Pid) end),
         "" = os:cmd("kill -KILL " ++ in(Caller, fun os:getpid/0)),
         in(A, fun() -> Pid ! go_on, await_none(games) end)
     end || Caller <- [ring_cluster:start_client("job", [Owner]), B]].

a_handler_hears_of_every_change(_Config) ->
    with_handler(fun() ->
        Slow = (spec(slow))#{start := {?MODULE, start_slowly, [self(), start]}},
        kill_during_start(fun() -> supervisorring:start_child(handled, Slow) end),
        receive {add, slow, _} -> ok end,
        {Id, Pid} = start_lingering(handled, node()),
        Caller = spawn(supervisorring, remove_child, [handled, Id]),
        await_lingering(Pid),
        exit(Caller, kill),
        Pid ! go_on,
        receive {del, Id, _} -> ok end,
        ?assertEqual([Slow], get_all())
    end).

a_handler_runs_in_its_caller(_Config) ->
    with_handler(fun() ->
        {ok, _} = supervisorring:start_child(handled, spec(1)),
        ok = supervisorring:remove_child(handled, 1),
        ?assertEqual({messages, [{add, 1, self()}, {del, 1, self()}]},
                     process_info(self(), messages)),
        ?assertThrow(refused, supervisorring:start_child(handled, spec(refused)))
    end).

an_ignored_child_is_forgotten(_Config) ->
    in(hd(dropin_kit:members(["a"])), fun() ->
        {ok, Top} = 'Elixir.DistributedSupervisor':start_link([{name, rooms}]),
        unlink(Top),
        Spec = #{id => room, start => {?MODULE, start_slowly, [self(), ignore]}},
        kill_during_start(fun() -> 'Elixir.DistributedSupervisor':start_child(rooms, Spec) end),
        await_none(rooms)
    end).

a_c_node_removes_a_child(_Config) -> remove_on_c_node(ring_cluster:root()).

so_does_one_of_the_last_release(_Config) -> release_kit:with_last(fun remove_on_c_node/1).

remove_on_c_node(Root) ->
    [#{node := Member} = A] = dropin_kit:members(["a"]),
    server_kit:supervise(A, [{name, games}, {members, native}]),
    X = node_name("x"),
    release_kit:c_node(Root, "x", games, Member),
    server_kit:await_owners(A, games, ["x"]),
    Start = fun() -> {ok, _} = supervisorring:start_child(games, my_sup:counter(one)) end,
    [?assertEqual([ok, {error, not_found}],
                  in(Caller, fun() ->
                      Start(),
                      [supervisorring:remove_child(games, one) || _ <- [1, 2]]
                  end))
     || Caller <- [A, ring_cluster:start_client("job", [X])]],
    in(A, Start),
    ?assertMatch({0, _}, ring_cluster:command(X, ["delete", "games", "one"])),
    ?assertEqual([], in(A, fun() -> supervisorring:which_children(games) end)).

ring(Names) ->
    Members = dropin_kit:members(Names),
    [server_kit:supervise(Member, [{name, games}]) || Member <- Members],
    [server_kit:await_owners(Member, games, Names) || Member <- Members],
    Members.

with_handler(Test) ->
    in(hd(dropin_kit:members(["a"])), fun() ->
        register(?MODULE, self()),
        {ok, Top} = supervisorring:start_link({local, handled}, ?MODULE, supervisor),
        unlink(Top),
        Test()
    end).

kill_during_start(Start) ->
    Caller = spawn(Start),
    receive {starting, Keeper} -> exit(Caller, kill), Keeper ! go_on end.

%% Starts a child on that member whose terminate/2 waits for `go_on'.
start_lingering(Sup, Owner) ->
    [Id | _] = [N || N <- lists:seq(1, 100), supervisorring:find(Sup, N) =:= Owner],
    {ok, Pid} = supervisorring:start_child(Sup, spec(Id)),
    supervisorring:call(Sup, Id, fun() -> process_flag(trap_exit, true) end),
    {Id, Pid}.

await_lingering(Pid) ->
    eventually(fun() -> process_info(Pid, current_function) end,
               {current_function, {?MODULE, terminate, 2}}).

await_none(Sup) -> eventually(fun() -> supervisorring:which_children(Sup) end, []).

%% The child

spec(Id) -> #{id => Id, start => {gen_server, start_link, [?MODULE, child, []]}, shutdown => ?MS}.

start_slowly(Test, How) ->
    Test ! {starting, self()},
    receive go_on -> ok end,
    case How of start -> gen_server:start_link(?MODULE, child, []); ignore -> ignore end.

init(child) -> {ok, none};
init(supervisor) -> {ok, {#{}, [{dyn_child_handler, ?MODULE}]}}.

handle_call(Fun, _From, State) -> {reply, Fun(), State}.

handle_cast(Fun, State) -> Fun(), {noreply, State}.

terminate(_Reason, _State) -> receive go_on -> ok end.

%% The handler

match(_Id) -> true.

get_all() -> persistent_term:get(?MODULE, []).

add(#{id := refused}) -> throw(refused);
add(#{id := Id} = Spec) -> note(add, Id, [Spec | get_all()]).

del(Id) -> note(del, Id, [Spec || #{id := Other} = Spec <- get_all(), Other =/= Id]).

note(Change, Id, Specs) ->
    persistent_term:put(?MODULE, Specs),
    ?MODULE ! {Change, Id, self()},
    ok.
