%% The row `children', for bench.erl: a fourth member joins a ring with many dynamic children, and
%% is killed. The options and the members are those of bench_quorum.erl.
%%
%% BENCH_CHILDREN has the numbers of children ("100000 10000"), and BENCH_LOOPS the number of busy
%% loops that run meanwhile (0).
-module(bench_children).

-export([rows/0]).
-export([start_link/0, init/1, handle_call/3, handle_cast/2, migrate/2]).

-import(bench_quorum, [ms/1, on/3]).

-define(SUP, many).
-define(CALLERS, 50).
-define(PATIENCE_MS, 300000).

-spec rows() -> [{string(), fun((file:filename()) -> term())}].
rows() -> [{"children", fun children/1}].

children(Dir) ->
    Counts = [{Count, list_to_integer(Count)}
              || Count <- string:lexemes(os:getenv("BENCH_CHILDREN", "100000 10000"), " ")],
    [bench_quorum:compare("a fourth member joins and is killed, " ++ Name,
                          ["join, ms", "kill, ms", "peak memory of all members, MiB",
                           "states lost in the join", "port programs replaced"],
                          Counts, fun(Count) -> measure(Dir, Release, Count) end)
     || {Name, Release} <- bench_quorum:releases()].

measure(Dir, Release, Count) ->
    [{_, Seed} = First | _] = Members = bench_quorum:ring(Dir, Release, [], 3),
    [at(Member, fun supervise/0) || Member <- Members],
    await_placed(Members, 0),
    at(First, fun() -> start_children(Count) end),
    New = bench_quorum:beam(Release),
    Loops = [open_port({spawn, "sh -c 'while :; do :; done & read line; kill $!'"}, [])
             || _ <- lists:seq(1, list_to_integer(os:getenv("BENCH_LOOPS", "0")))],

    Join = ms(fun() ->
        bench_quorum:start(New, Dir, Release, [{join, [Seed]}]),
        at(New, fun supervise/0),
        await_placed([New | Members], Count)
    end),
    Lost = Count - sum([New | Members], fun count_marked/0),
    {NewMiB, NewReplaced} = {on(New, peak, []), at(New, fun replaced_programs/0)},

    _ = os:cmd(["kill -KILL " | lists:join(" ", on(New, os_pids, []))]),
    Kill = ms(fun() -> await_placed(Members, Count) end),
    lists:foreach(fun port_close/1, Loops),

    Figures = [Join, Kill, NewMiB + sum(Members, fun bench_quorum_load:peak/0), Lost,
               NewReplaced + sum(Members, fun replaced_programs/0)],
    bench_quorum:stop(Members),
    Figures.

await_placed(Members, Count) ->
    IsPlaced = fun() ->
        Shares = [catch at(Member, fun() -> share(length(Members), Count) end)
                  || Member <- Members],
        lists:all(fun is_integer/1, Shares) andalso lists:sum(Shares) =:= Count
    end,
    bench:await(IsPlaced, 20, ?PATIENCE_MS).

at({_, Node}, Fun) -> erpc:call(Node, Fun).
sum(Members, Fun) -> lists:sum([at(Member, Fun) || Member <- Members]).

%% On a member

supervise() ->
    {ok, Top} = supervisorring:start_link([{name, ?SUP}]),
    unlink(Top).

start_children(Count) ->
    Start = fun(Id) ->
        Spec = #{id => Id, start => {?MODULE, start_link, []}},
        {ok, Pid} = supervisorring:start_child(?SUP, Spec),
        gen_server:cast(Pid, marked)
    end,
    Caller = fun(From) -> fun() -> lists:foreach(Start, lists:seq(From, Count, ?CALLERS)) end end,
    Requests = [erpc:send_request(node(), Caller(From)) || From <- lists:seq(1, ?CALLERS)],
    lists:foreach(fun erpc:receive_response/1, Requests).

%% Returns the number of children here, once this member has nothing left to start or to move.
share(Owners, Count) ->
    Owners = length(lists:usort([supervisorring:find(?SUP, Id) || Id <- lists:seq(1, 64)])),
    #{supervisors := Supervisors} = supervisorring:status(),
    [#{active := Active, known := Count, waiting_to_start := 0, asked_for := 0,
       waiting_to_move := 0, moving := 0, pending := []}] =
        [Status || #{name := ?SUP} = Status <- Supervisors],
    true = Active >= Count div (2 * Owners),
    Active.

count_marked() ->
    length([Pid || {_, Pid, _, _} <- supervisor:which_children(?SUP),
                   gen_server:call(Pid, get, infinity) =:= marked]).

replaced_programs() -> maps:get(generation, supervisorring_port:program()) - 1.

%% The child

start_link() -> gen_server:start_link(?MODULE, fresh, []).
init(State) -> {ok, State}.
handle_call(get, _From, State) -> {reply, State, State}.
handle_cast(State, _Before) -> {noreply, State}.

migrate(Old, New) ->
    gen_server:cast(New, gen_server:call(Old, get)),
    gen_server:call(New, get).
