%% A counter that registers its id, and a supervisor whose argument says how migrate/3 works.
-module(rollout_child).

-export([spec/3, start_link/1, start_managed/1, start_manager/0]).
-export([init/1, migrate/3, handle_call/3, handle_cast/2]).

spec(Id, Start, Restart) ->
    #{id => Id, start => {?MODULE, Start, [Id]}, restart => Restart, modules => [?MODULE]}.

start_link(Id) -> gen_server:start_link({local, Id}, ?MODULE, child, []).

%% The manager calls the new process back by its name.
start_managed(Id) ->
    {ok, Pid} = start_link(Id),
    0 = gen_server:call(manager, {relay, Id, get}),
    {ok, Pid}.

start_manager() -> gen_server:start({local, manager}, ?MODULE, manager, []).

init(child) ->
    {ok, supervisorring:restored(0)};
init(manager) ->
    {ok, 0};
init({tree, Specs}) ->
    {ok, {#{strategy => rest_for_one}, Specs}};
init({ring, Flags}) ->
    {ok, {Flags, []}}.

%% The id begins with the way.
migrate({Id, _, _}, Old, New) ->
    Name = {Id, node(New)},
    Set = {set, gen_server:call(Old, get)},
    case atom_to_list(Id) of
        "erpc" ++ _ -> erpc:call(node(New), gen_server, call, [Id, Set]);
        "task" ++ _ -> await(spawn_monitor(fun() -> gen_server:call(Name, Set) end));
        "old" ++ _ -> gen_server:call(Old, {relay, Name, Set});
        "managed" ++ _ -> gen_server:call({manager, node(New)}, {relay, Id, Set});
        "stop" ++ _ -> gen_server:call(New, Set), gen_server:stop(Old);
        _ -> gen_server:call(New, Set)
    end.

await({_, Monitor}) -> receive {'DOWN', Monitor, process, _, Reason} -> normal = Reason end.

handle_call(get, _From, Value) -> {reply, Value, Value};
handle_call({set, Value}, _From, _Old) -> {reply, ok, Value};
handle_call(save, _From, Value) -> {reply, supervisorring:checkpoint(Value), Value};
handle_call({link, Pid}, _From, Value) -> {reply, link(Pid), Value};
%% A handoff that is given up kills its new instance, and nobody would restart the manager.
handle_call({relay, To, Request}, _From, Value) ->
    {reply, catch gen_server:call(To, Request), Value};
handle_call({add_and_exit, Reason}, _From, Value) ->
    ok = supervisorring:checkpoint(Value + 1),
    exit(Reason);
handle_call({stop, Reason}, _From, Value) -> {stop, Reason, ok, Value}.

handle_cast(_Request, Value) -> {noreply, Value}.
