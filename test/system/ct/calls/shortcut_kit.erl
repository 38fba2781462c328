%% Rings, a supervisor and children for the suites of the requests that take shortcuts.
%%
%% The members keep the children of `listed', and a handler keeps those of `handled'.
-module(shortcut_kit).

-compile([export_all, nowarn_export_all]).

-import(ring_cluster, [in/2]).
-import(eventually, [eventually/2, eventually/3]).

%% Members

ring(Names) -> ring(Names, #{}).

ring(Names, Env) -> supervise(dropin_kit:members(Names, Env)).

%% Returns a member of this release, and one of the release below that root.
mixed_ring(Root) ->
    [#{node := Node} = New] = dropin_kit:members(["new"]),
    supervise([New, release_kit:beam(Root, "old", Node)]).

supervise([#{node := First} | _] = Members) ->
    [in(Member, fun() ->
         persistent_term:put(?MODULE, First),
         Table = fun() -> ets:new(?MODULE, [named_table, public]) end,
         keep(Table),
         [{ok, _} = keep(fun() -> supervisorring:start_link({local, Sup}, ?MODULE, Sup) end)
          || Sup <- [listed, handled]]
     end) || Member <- Members],
    await_owners(Members),
    Members.

keep(Start) ->
    Self = self(),
    Pid = spawn(fun() -> Self ! {self(), Start()}, timer:sleep(infinity) end),
    receive {Pid, Result} -> Result end.

await_owners(Members) ->
    Nodes = lists:sort([Node || #{node := Node} <- Members]),
    [eventually(Member, fun() -> owners(Sup) end, Nodes)
     || Member <- Members, Sup <- [listed, handled]],
    ok.

owners(Sup) -> lists:usort([catch supervisorring:find(Sup, Id) || Id <- lists:seq(1, 64)]).

os_pids(Member) -> in(Member, fun() -> os:getpid() ++ " " ++ ring_cluster:program_pid() end).

kill(Member) -> ring_cluster:kill_together([Member]).

while_frozen(Member, Fun) -> hanging_kit:while_frozen(os_pids(Member), Fun).

%% On a member

ids_at(Sup, Node, Count) ->
    Owned = [Id || Id <- lists:seq(1, 10 * Count + 64), supervisorring:find(Sup, Id) =:= Node],
    lists:sublist(Owned, Count).

start_at(Node) ->
    [Id] = ids_at(listed, Node, 1),
    {ok, Pid} = supervisorring:start_child(listed, spec(Id)),
    {Id, Pid}.

%% Returns the ids of the children that run, in order.
running(Sup) ->
    try lists:sort([Id || {Id, Pid, _, _} <- supervisorring:which_children(Sup), is_pid(Pid)])
    catch exit:Reason -> Reason
    end.

%% Returns how often the function has been called on that node while Fun ran.
count_calls(Node, {Module, _, _} = Function, Fun) ->
    {module, _} = erpc:call(Node, code, ensure_loaded, [Module]),
    1 = erpc:call(Node, erlang, trace_pattern, [Function, true, [call_count]]),
    Fun(),
    {call_count, Count} = erpc:call(Node, erlang, trace_info, [Function, call_count]),
    1 = erpc:call(Node, erlang, trace_pattern, [Function, false, [call_count]]),
    Count.

await_greeting(Node) ->
    eventually(fun() -> supervisorring_greetings:is_answered(Node) end, true).

%% Returns a function that waits for the result.
async(Fun) ->
    Request = erpc:send_request(node(), Fun),
    fun() -> erpc:receive_response(Request) end.

%% The supervisors and the child. A child that is told so waits in its terminate/2 for `go'.

spec(Id) -> spec(Id, {?MODULE, start_link, []}).

spec(Id, Start) -> {Id, Start, permanent, 60000, worker, [?MODULE]}.

start_link() -> gen_server:start_link(?MODULE, child, []).

start_unless_on(Node) when Node =:= node() -> halt();
start_unless_on(_Other) -> start_link().

init(listed) -> {ok, {{one_for_one, 10, 1}, []}};
init(handled) -> {ok, {{one_for_one, 10, 1}, [{dyn_child_handler, ?MODULE}]}};
init(child) -> process_flag(trap_exit, true), {ok, #{count => 0}}.

handle_call(increment, _From, #{count := Count} = State) ->
    {reply, Count + 1, State#{count := Count + 1}};
handle_call({wait, Observer}, From, State) ->
    Observer ! {waiting, self()},
    receive go -> handle_call(increment, From, State) end;
handle_call({linger, Observer}, _From, State) -> {reply, ok, State#{observer => Observer}};
handle_call({swap, New}, _From, State) -> {reply, State, New}.

handle_cast(_Request, State) -> {noreply, State}.

terminate(_Reason, #{observer := Observer}) ->
    Observer ! {terminating, self()},
    receive go -> ok end;
terminate(_Reason, _State) ->
    ok.

migrate(_Child, Old, New) -> gen_server:call(New, {swap, sys:get_state(Old)}).

%% The handler, whose table is on the first member

match(_Id) -> true.
get_all() -> at_table(tab2list, []).
add(Spec) -> true = at_table(insert, [Spec]), ok.
del(Id) -> true = at_table(delete, [Id]), ok.

at_table(Function, Args) ->
    erpc:call(persistent_term:get(?MODULE), ets, Function, [?MODULE | Args]).
