%% The supervisors, the child and the caller for bench_starts.erl. All of it runs on a member.
%%
%% The members keep the children of `listed', and a handler keeps those of `handled'.
-module(bench_starts_load).

-export([start_legacy/1, load_code/1, supervise/2, owners/1, await_share/1, usage/0]).
-export([fill/2, call_all/1, repeat/3, first_call_us/1]).
-export([start_link/0, init/1, handle_call/3, handle_cast/2, migrate/3]).
-export([match/1, get_all/0, add/1, del/1]).

-type sup() :: listed | handled.
-type operation() :: exec | ensure_started | start | start_with_handler.

%% Members

-spec start_legacy(DataDir :: file:filename()) -> ok.
start_legacy(DataDir) ->
    ok = filelib:ensure_path(DataDir),
    ok = application:set_env(nano_ring, data_dir, list_to_binary(DataDir)),
    ok = application:load({application, legacy, [{mod, {'Elixir.Legacy.Application', []}},
                                                 {applications, [elixir]}]}),
    {ok, _} = application:ensure_all_started(legacy),
    ok.

%% A release has loaded its code before it joins.
-spec load_code(AppFile :: file:filename()) -> ok.
load_code(AppFile) ->
    {ok, [{application, _, Keys}]} = file:consult(AppFile),
    {ok, _} = application:ensure_all_started(crypto),
    ok = code:ensure_modules_loaded([crypto, gen_event, sys | proplists:get_value(modules, Keys)]).

%% The handler's table is on that node, which is the caller's.
-spec supervise(sup(), TableNode :: node()) -> ok.
supervise(Sup, TableNode) ->
    Starter = self(),
    Parent = spawn(fun() ->
        _ = [own_table(TableNode) || Sup =:= handled],
        Starter ! {self(), supervisorring:start_link({local, Sup}, ?MODULE, Sup)},
        timer:sleep(infinity)
    end),
    receive {Parent, Started} -> {ok, _} = Started, ok end.

own_table(TableNode) ->
    persistent_term:put(?MODULE, TableNode),
    ets:new(?MODULE, [named_table, public]).

-spec owners(sup()) -> pos_integer().
owners(Sup) -> length(lists:usort([supervisorring:find(Sup, Id) || Id <- lists:seq(1, 128)])).

%% Waits until this member runs all of the children that it owns, and returns their number.
-spec await_share(Children :: pos_integer()) -> pos_integer().
await_share(Children) ->
    Runs = fun(Id) -> is_pid(supervisorring_children:running({listed, Id})) end,
    HasShare = fun() ->
        length(supervisorring_ring:up(listed)) =:= 3 andalso owners(listed) =:= 3
    end,
    bench:await(HasShare, 10, 60000),

    Own = [Id || Id <- lists:seq(1, Children), supervisorring:find(listed, Id) =:= node()],
    _ = [bench:await(fun() -> Runs(Id) end, 10, 60000) || Id <- Own],
    max(1, length(Own)).

%% Returns the CPU time of this BEAM and its programs in microseconds, and the packets sent.
-spec usage() -> [number()].
usage() ->
    OsPids = case whereis(supervisorring_port) of
                 undefined -> [os:getpid()];
                 _ -> bench_quorum_load:os_pids()
             end,
    Ns = [binary_to_integer(hd(string:split(Line, " ")))
          || OsPid <- OsPids, File <- filelib:wildcard("/proc/" ++ OsPid ++ "/task/*/schedstat"),
             {ok, Line} <- [file:read_file(File)]],
    Packets = [Count || Node <- nodes(), {ok, Count} <- [net_kernel:node_info(Node, out)]],
    [lists:sum(Ns) / 1000, lists:sum(Packets)].

%% The caller

-spec fill(sup(), Children :: pos_integer()) -> ok.
fill(Sup, Children) -> lists:foreach(fun(Id) -> start(Sup, Id) end, lists:seq(1, Children)).

-spec call_all(Children :: pos_integer()) -> ok.
call_all(Children) ->
    lists:foreach(fun(Id) -> 0 = supervisorring:call(listed, Id, get) end, lists:seq(1, Children)).

%% Returns the microseconds that it took. The ids 1 to Running are those of running children.
-spec repeat(operation(), Count :: pos_integer(), Running :: pos_integer()) -> pos_integer().
repeat(Operation, Count, Running) ->
    Ids = [1 + N rem Running || N <- lists:seq(1, Count)],
    {Us, ok} = timer:tc(lists, foreach, [fun(Id) -> run(Operation, Id) end, Ids]),
    Us.

run(exec, Id) -> ok = supervisorring:exec(handled, Id, fun() -> ok end);
run(ensure_started, Id) -> {ok, _} = supervisorring:ensure_started(listed, spec(Id));
run(start, _Running) -> start(listed, {new, erlang:unique_integer()});
run(start_with_handler, _Running) -> start(handled, {new, erlang:unique_integer()}).

start(Sup, Id) -> {ok, _} = supervisorring:start_child(Sup, spec(Id)).

spec(Id) -> {Id, {?MODULE, start_link, []}, permanent, 1000, worker, [?MODULE]}.

%% Crashes that many children, and returns the median and mean time of the call that follows.
-spec first_call_us(Children :: pos_integer()) -> [number()].
first_call_us(Children) ->
    Times = [crash_and_call(Id) || Id <- lists:seq(1, Children)],
    [bench:median(Times), lists:sum(Times) / Children].

crash_and_call(Id) ->
    crashed = try supervisorring:call(listed, Id, crash) catch exit:_ -> crashed end,
    {Us, 0} = timer:tc(supervisorring, call, [listed, Id, get]),
    Us.

%% The supervisors and the child

-spec start_link() -> {ok, pid()}.
start_link() -> {ok, _} = gen_server:start_link(?MODULE, child, []).

-spec init(sup() | child) -> {ok, term()}.
init(listed) -> {ok, {{one_for_one, 100000, 1}, []}};
init(handled) -> {ok, {{one_for_one, 100000, 1}, [{dyn_child_handler, ?MODULE}]}};
init(child) -> {ok, 0}.

-spec handle_call(get | {set, term()} | crash, gen_server:from(), term()) ->
          {reply, term(), term()}.
handle_call(get, _From, State) -> {reply, State, State};
handle_call({set, State}, _From, _Before) -> {reply, ok, State};
handle_call(crash, _From, _State) -> error(crash).

-spec handle_cast(term(), State) -> {noreply, State}.
handle_cast(_Request, State) -> {noreply, State}.

-spec migrate(Child :: tuple(), Old :: pid(), New :: pid()) -> ok.
migrate(_Child, Old, New) -> gen_server:call(New, {set, gen_server:call(Old, get)}).

%% The handler

-spec match(supervisorring:id()) -> true.
match(_Id) -> true.

-spec get_all() -> [supervisor:child_spec()].
get_all() -> at_table(tab2list, []).

-spec add(supervisor:child_spec()) -> ok.
add(Spec) -> true = at_table(insert, [Spec]), ok.

-spec del(supervisorring:id()) -> ok.
del(Id) -> true = at_table(delete, [Id]), ok.

at_table(Function, Args) ->
    erpc:call(persistent_term:get(?MODULE), ets, Function, [?MODULE | Args]).
