%% @doc Elixir's `DistributedSupervisor', for programs that were written for the library
%% `distributed_supervisor'.
%%
%% An instance is a supervisor of the ring, as `{Supervisorring, name: Name}' is. A child is named
%% by the option `name', and that name is its id: {@link start_child/2} says how.
-module('Elixir.DistributedSupervisor').

-export([child_spec/1, start_link/0, start_link/1]).
-export([start_child/2, start_child/3, terminate_child/2]).
-export([nodes/1, node_for/2, 'mine?'/2]).
-export([children/1, local_children/1, whereis/2, whois/2]).
-export([call/3, call/4, cast/3, send/3, via_name/2]).
-export(['__info__'/1]).

-export_type([name/0, id/0, option/0, given_spec/0, on_start_child/0]).

-type name() :: atom().
%% The name of a supervisor, which is the same on every node.

-type id() :: term().
%% Any term. A child without the option `name' gets a reference.

-type option() :: supervisorring_instance:option().
%% An option of `start_link/1'.

-type given_spec() :: supervisorring_named_specs:given().
%% A child spec as `start_child/2' takes it.

-type on_start_child() :: {ok, pid(), id()} | {ok, pid(), Info :: term()} | ignore
                        | {error, {already_started, pid()} | {incorrect_spec, term()} | term()}.
%% The result of `start_child/2'.

-define(CHILDREN_TIMEOUT_MS, 5000).

%% @doc Of an instance, for a supervision tree. Two under one parent need ids of their own.
-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) ->
    #{id => ?MODULE, start => {?MODULE, start_link, [Options]}, type => supervisor}.

%% @doc Raises a `KeyError': an instance needs a name.
-spec start_link() -> no_return().
start_link() ->
    start_link([]).

%% @doc Starts an instance on this member. Each node that may own children needs it. Options that
%% are none, or have no such value, are named by `{error, {invalid_options, Options}}'.
-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) ->
    supervisorring_instance:start_link(Options).

%% @doc Starts a child on the member that owns its name.
%%
%% `Module', `{Module, Options}' and `#{id => _, start => {Module, Function, Options}}' all call the
%% function with one argument, the keyword list `Options'. In it `name' is the child's id, and
%% becomes the name to register: the child passes it on to `GenServer.start_link/3'. Without `name'
%% the id is a new reference. `restart', `shutdown', `type', `modules', `significant' and
%% `node_down' are moved to the spec. A list of other elements holds the function's arguments.
-spec start_child(name(), given_spec()) -> on_start_child().
start_child(Name, Given) ->
    start_child(Name, Given, nil).

%% @doc The same on a node of your choice, for as long as it is up; `nil': on the member that owns
%% the name.
-spec start_child(name(), given_spec(), node() | nil) -> on_start_child().
start_child(Name, Given, Node) ->
    case supervisorring_named_specs:complete(Name, Given) of
        {ok, Spec} when Node =:= nil ->
            start(Name, Spec);
        {ok, Spec} ->
            start(Name, Spec#{node => Node});
        error ->
            logger:warning("supervisorring: ~tp cannot start a child of this spec: ~tP",
                           [Name, Given, 15]),
            {error, {incorrect_spec, Given}}
    end.

%% A child that returns `ignore' is removed in a second step.
start(Name, #{id := Id} = Spec) ->
    Start = fun() -> started(supervisorring:start_child(Name, Spec), Name, Id) end,
    supervisorring_detached:run(Start).

%% As Elixir's `DynamicSupervisor' answers: an error without the child's record around it, and
%% nothing is left of a child that did not want to run.
started({ok, undefined}, Name, Id) -> _ = supervisorring:remove_child(Name, Id), ignore;
started({ok, Pid}, _Name, Id) -> {ok, Pid, Id};
started({error, {Reason, Child}}, _Name, _Id) when element(1, Child) =:= child ->
    {error, case Reason of {'EXIT', Exit} -> Exit; _ -> Reason end};
started(Other, _Name, _Id) -> Other.

%% @doc Ends a child, by its pid, and forgets it on all members.
-spec terminate_child(name(), pid() | nil) -> ok | {error, not_found | term()}.
terminate_child(Name, Pid) ->
    case ids(Name, Pid) of
        [Id] -> supervisorring:remove_child(Name, Id);
        [] -> {error, not_found}
    end.

%% @doc The members that are up and own children of this instance.
-spec nodes(name()) -> [node()].
nodes(Name) ->
    supervisorring_ring:up(Name).

%% @doc The member that owns the name, whether or not there is such a child.
-spec node_for(name(), id()) -> node() | {error, {invalid_ring, no_nodes}}.
node_for(Name, Id) ->
    try supervisorring:find(Name, Id)
    catch exit:{{no_member_up, _Members}, _} -> {error, {invalid_ring, no_nodes}}
    end.

%% @doc Whether this node owns the name.
-spec 'mine?'(name(), id()) -> boolean().
'mine?'(Name, Id) ->
    node_for(Name, Id) =:= node().

%% @doc The children that run, on all members: `#{Id => {Pid, Spec}}'. The id in the spec is the
%% child's module.
-spec children(name()) -> #{id() => {pid(), supervisor:child_spec()}}.
children(Name) ->
    Nodes = members(Name),
    Answers = supervisorring_remote:multicall(Nodes, supervisorring_member, running_children,
                                              [Name], ?CHILDREN_TIMEOUT_MS),
    Add = fun({Node, Answer}, All) -> add_children(running({Name, Node}, Answer), #{}, All) end,
    maps:from_list(lists:foldl(Add, [], lists:zip(Nodes, Answers))).

add_children([], _Previous, All) ->
    All;
add_children([{Id, Pid, #{start := Start} = Spec} | Rest], _Previous, All) ->
    add_children([{Id, Pid, Start} | Rest], Spec, All);
add_children([{Id, Pid, {Module, _, _} = Start} | Rest], Spec, All) ->
    add_children(Rest, Spec, [{Id, {Pid, Spec#{id := Module, start := Start}}} | All]).

members(Name) ->
    case supervisorring_member:runs(Name) andalso not supervisorring_member:has_left() of
        true -> supervisorring_member:request(up_in_cluster, [Name]);
        false ->
            Children = supervisorring:which_children(Name),
            lists:usort([node(Pid) || {_Id, Pid, _, _} <- Children, is_pid(Pid)])
    end.

running(_Sup, {ok, Encoded}) ->
    binary_to_term(Encoded);
running(_Sup, {error, {erpc, Why}}) when Why =:= timeout; Why =:= noconnection ->
    [];
%% A legacy node has to be asked for each child.
running(Sup, _Undefined) ->
    Listed = try gen_server:call(Sup, which_children, ?CHILDREN_TIMEOUT_MS) catch exit:_ -> [] end,
    Asked = [{Id, Pid, gen_server:send_request(Sup, {get_childspec, Id})}
             || {Id, Pid, _, _} <- Listed, is_pid(Pid)],
    [{Id, Pid, Spec}
     || {Id, Pid, Request} <- Asked,
        {reply, {ok, Spec}} <- [gen_server:receive_response(Request, ?CHILDREN_TIMEOUT_MS)]].

%% @doc The pids of the children that run here.
-spec local_children(name()) -> [pid() | restarting].
local_children(Name) ->
    [Pid || {_Id, Pid, _Type, _Modules} <- supervisor:which_children(Name), Pid =/= undefined].

%% @doc The pid of a child, or `undefined'.
-spec whereis(name(), id()) -> pid() | undefined.
whereis(Name, Id) ->
    if_running(fun() -> supervisorring:whereis(Name, Id) end).

if_running(Lookup) ->
    try Lookup()
    catch exit:{noproc, _NoSuchInstance} -> undefined
    end.

%% @doc The id of the child with this pid, or `nil'.
-spec whois(name(), pid()) -> id() | nil.
whois(Name, Pid) ->
    case ids(Name, Pid) of
        [Id] -> Id;
        [] -> nil
    end.

%% Of the child with this pid. Its BEAM finds it by that; a C++ node tells all its children.
ids(_Name, nil) ->
    [];
ids(Name, Pid) ->
    try erpc:call(node(Pid), supervisorring_member, child_of, [Pid]) of
        {Name, Id} -> [Id];
        _ -> []
    catch
        error:_ -> listed_ids(Name, Pid)
    end.

%% A node that is gone, or has no instance, has no child.
listed_ids(Name, Pid) ->
    try [Id || {Id, Of, _, _} <- supervisor:which_children({Name, node(Pid)}), Of =:= Pid]
    catch exit:_ when node(Pid) =/= node() -> []
    end.

%% @doc `GenServer.call' of a child, wherever it runs; five seconds.
-spec call(name(), id(), Request :: term()) -> Reply :: term().
call(Name, Id, Request) ->
    supervisorring:call(Name, Id, Request).

%% @doc The same with a time in milliseconds, or `:infinity'.
-spec call(name(), id(), Request :: term(), timeout()) -> Reply :: term().
call(Name, Id, Request, Timeout) ->
    supervisorring:call(Name, Id, Request, Timeout).

%% @doc `GenServer.cast' to a child, wherever it runs.
-spec cast(name(), id(), Request :: term()) -> ok.
cast(Name, Id, Request) ->
    supervisorring:cast(Name, Id, Request).

%% @doc Sends a message to a child and returns it; `undefined' where there is none.
-spec send(name(), id(), Message) -> Message | undefined when Message :: term().
send(Name, Id, Message) ->
    case if_running(fun() -> supervisorring:whereis_name({Name, Id}) end) of
        undefined -> undefined;
        Pid -> Pid ! Message
    end.

%% @doc The child's name for `GenServer.call/3' and the like.
-spec via_name(name(), id()) -> {via, module(), {name(), id()}}.
via_name(Name, Id) ->
    supervisorring_named_specs:via(Name, Id).

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
