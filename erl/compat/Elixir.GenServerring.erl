%% @doc A GenServer whose state several nodes share: Elixir's `GenServerring', for programs that
%% were written for the library `gen_serverring', and for new ones.
%%
%% Each node of a ring runs a process of the same name. The state, called payload, is data that can
%% be merged, as in {@link 'Elixir.Supervisorring.Crdt'}. Each node answers from its own copy, also
%% while it sees no other one, and the copies become the same.
%%
%% The callback module has `init/1', `handle_call/3', `handle_cast/2' and `handle_info/2' as a
%% GenServer has them. What they return as the new state is merged into the payload. Besides:
%%
%% <ul>
%% <li>`handle_state_change(payload)': others have changed the payload's value.</li>
%% <li>`handle_ring_change({{before, now}, name, reason})': the nodes that are up, after a change of
%%   these or of the members. The reason is `:init', `:gossip' or `:nodedown'.</li>
%% </ul>
%%
%% A new ring has one member, the node itself, until others are added. A node remembers them in
%% `NAME.ring' in the `data_dir' of `:supervisorring'. The payload is kept by the members that are
%% up, and by no file.
%%
%% A server is `name', or `{name, node}' for that of another node.
-module('Elixir.GenServerring').

-export([child_spec/1, start_link/1]).
-export([stop/1, stop/2, stop/3, local_stop/1, local_stop/2, local_stop/3]).
-export([call/2, cast/2, reply/2]).
-export([add_node/2, del_node/2, force_down/2, unforce_down/2, all/1, up/1, status/1]).
-export([init/1, '__struct__'/0, '__struct__'/1, 'MACRO-__using__'/2, '__info__'/1]).

-export_type([server/0, payload/0, status/0, ring_change/0]).

-type server() :: atom() | {atom(), node()} | pid().
%% A ring's process on this node or another.

-type payload() :: supervisorring_shared:payload().
%% The shared state, which is a CRDT.

-type ring_change() :: {{Before :: [node()], Now :: [node()]}, Name :: atom(),
                        init | gossip | nodedown}.
%% The nodes that were up and are up now, the ring's name, and the cause.

-type status() :: #{up := [node()], payload_bytes := non_neg_integer(),
                    clock_entries := non_neg_integer(),
                    members := #{node() => #{up := boolean(), forced_down := boolean(),
                                             behind := non_neg_integer(),
                                             heard := non_neg_integer() | never}}}.
%% `behind': how many changes of the payload another member is not known to have. `heard': how many
%% seconds ago. `clock_entries': the payload remembers so many processes that have changed it.

-callback init([]) -> {ok, payload()} | {stop, Reason :: term()} | ignore.
%% Returns the initial payload.

-callback handle_call(Request :: term(), gen_server:from(), payload()) -> term().
%% Handles a call as in a `GenServer'. The new state is merged into the payload.

-callback handle_cast(Request :: term(), payload()) -> term().
%% Handles a cast as in a `GenServer'. The new state is merged into the payload.

-callback handle_info(Message :: term(), payload()) -> term().
%% Handles any other message. The new state is merged into the payload.

-callback handle_state_change(payload()) -> term().
%% Runs when other nodes have changed the payload's value.

-callback handle_ring_change(ring_change()) -> term().
%% Runs when the members, or those that are up, have changed.

%% @doc For a supervision tree: `{GenServerring, {name, callback}}'.
-spec child_spec({atom(), module()}) -> supervisor:child_spec().
child_spec(Arg) ->
    #{id => ?MODULE, start => {?MODULE, start_link, [Arg]}}.

%% @doc Starts this node's member. `callback.init([])' runs in the calling process.
-spec start_link({atom(), module()}) -> {ok, pid()} | ignore | {error, term()}.
start_link({Name, Callback}) when is_atom(Name) ->
    case Callback:init([]) of
        {ok, Payload} -> supervisorring_replica:start_link(Name, Callback, Payload);
        {stop, Reason} -> {error, Reason};
        ignore -> ignore;
        Other -> {error, {bad_return_value, Other}}
    end.

%% @doc Stops the processes of all nodes that are up.
-spec stop(server()) -> ok.
stop(Server) -> stop(Server, normal).

%% @doc The same with a reason.
-spec stop(server(), Reason :: term()) -> ok.
stop(Server, Reason) -> stop(Server, Reason, infinity).

%% @doc The same with a time in milliseconds for each of them.
-spec stop(server(), Reason :: term(), timeout()) -> ok.
stop(Server, Reason, Timeout) ->
    {Name, Node} = case Server of
                       {_, _} -> Server;
                       _ -> {Server, node()}
                   end,
    {ok, #{up_set := #{map := Up}}} = gen_server:call({Name, Node}, get_ring),
    [stop_other({Name, Other}, Reason, Timeout) || Other <- maps:keys(Up), Other =/= Node],
    local_stop({Name, Node}, Reason, Timeout).

%% It may have ended by itself.
stop_other(Server, Reason, Timeout) ->
    try local_stop(Server, Reason, Timeout)
    catch exit:Gone when Gone =:= noproc; element(1, Gone) =:= nodedown -> ok
    end.

%% @doc Stops the process of one node.
-spec local_stop(server()) -> ok.
local_stop(Server) -> local_stop(Server, normal).

%% @doc The same with a reason.
-spec local_stop(server(), Reason :: term()) -> ok.
local_stop(Server, Reason) -> local_stop(Server, Reason, infinity).

%% @doc The same with a time in milliseconds.
-spec local_stop(server(), Reason :: term(), timeout()) -> ok.
local_stop(Server, Reason, Timeout) -> gen_server:stop(Server, Reason, Timeout).

%% @doc `GenServer.call': the callback module's `handle_call/3' answers within five seconds.
-spec call(server(), Request :: term()) -> Reply :: term().
call(Server, Request) -> gen_server:call(Server, Request).

%% @doc `GenServer.cast', for `handle_cast/2'.
-spec cast(server(), Request :: term()) -> ok.
cast(Server, Request) -> gen_server:cast(Server, Request).

%% @doc `GenServer.reply', where `handle_call/3' has returned `:noreply'.
-spec reply(gen_server:from(), Reply :: term()) -> ok.
reply(Client, Reply) -> gen_server:reply(Client, Reply).

%% @doc Adds a node to the ring. It need not run yet.
-spec add_node(server(), node() | binary()) -> ok.
add_node(Server, Node) -> gen_server:cast(Server, {add_node, name(Node)}).

%% @doc Removes a node from the ring. When it learns of that, it deletes its ring file and stops:
%% the whole node, five seconds later.
-spec del_node(server(), node() | binary()) -> ok.
del_node(Server, Node) -> gen_server:cast(Server, {del_node, name(Node)}).

%% @doc Has the ring neither speak to a node nor listen to it. Answers all nodes that are forced
%% down.
-spec force_down(server(), node() | binary()) -> [node()].
force_down(Server, Node) -> gen_server:call(Server, {forced_down, name(Node)}).

%% @doc Ends that. Answers the nodes that still are forced down.
-spec unforce_down(server(), node() | binary()) -> [node()].
unforce_down(Server, Node) -> gen_server:call(Server, {unforced_down, name(Node)}).

name(Node) when is_atom(Node) -> Node;
name(Node) when is_binary(Node) -> binary_to_atom(Node).

%% @doc All members, up or not.
-spec all(server()) -> [node()].
all(Server) -> gen_server:call(Server, get_all).

%% @doc The members that are up and not forced down.
-spec up(server()) -> [node()].
up(Server) -> gen_server:call(Server, get_up).

%% @doc Who is up, how far behind each other member is, and how large the payload and its clock are.
-spec status(server()) -> status().
status(Server) -> gen_server:call(Server, supervisorring_status).

%% @private What the state of a new ring looks like; tests of programs call it.
-spec init({payload(), module()}) -> {ok, map()}.
init({Payload, Callback}) ->
    Shared = supervisorring_shared:new(none, Payload),
    {ok, '__struct__'(Shared#{up_set => supervisorring_elixir:map_set([node()]), counter => 1,
                              callback => Callback})}.

%% @private
-spec '__struct__'() -> map().
'__struct__'() ->
    Set = 'Elixir.Supervisorring.Crdt':new(set),
    #{'__struct__' => ?MODULE, node_set => Set, up_set => supervisorring_elixir:map_set(),
      forced_down => Set, payload => nil, counter => 0, callback => nil}.

%% @private
-spec '__struct__'([{atom(), term()}] | map()) -> map().
'__struct__'(Fields) ->
    supervisorring_elixir:struct('__struct__'(), Fields).

%% @private `use GenServerring' defines nothing.
-spec 'MACRO-__using__'(Caller :: term(), Options :: term()) -> [].
'MACRO-__using__'(_Caller, _Options) ->
    [].

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
