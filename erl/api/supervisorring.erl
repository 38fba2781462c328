%% @doc A supervisor whose children are spread over the members of a ring: the behaviour, and
%% the calls to it.
%%
%% This facade only delegates. On a member, a BEAM with the program beside it, calls are
%% answered by the program, and what is a user's own code (functions given to exec,
%% handlers) runs here. On a client every call is carried out by one of the configured
%% members (supervisorring_client), which also says how a call ends when none can be asked.
%% supervisorring_config says what makes a node a client.
%%
%% `{via, supervisorring, {Sup, Id}}' addresses a running child in gen_server:call/2,3 and
%% the like. Such names are looked up, never registered: a child is registered by being
%% started by its supervisor.
-module(supervisorring).

-export([start_link/3]).
-export([find/2, exec/3, exec/4, exec/5, call/3, call/4, cast/3]).
-export([start_child/2, start_children/2, terminate_child/2, delete_child/2, restart_child/2]).
-export([copy_list/1]).
-export([restored/1, restored/2, checkpoint/1, checkpoint/2, epoch/0, is_handoff/0]).
-export([which_children/1, count_children/1]).
-export([status/0, explain/2, plan/1, leave/0, leave/1]).
-export([drain/0, drain/1, undrain/0, undrain/1]).
-export([whereis_name/1, register_name/2, unregister_name/1, send/2]).
%% Asked of members by clients and C++ nodes.
-export([whereis/2, locate/2, place/2, definition/1]).

-export_type([sup/0, id/0, child_spec/0, child_name/0, members/0, flags/0, counts/0,
              explained/0, plan/0]).

-type sup() :: atom().
-type id() :: term().
%% As OTP's supervisor takes it; the key `node' of a map is the member that it is to run on. While
%% that one is down the child runs where the ring says, or with `node_down => wait' nowhere.
-type child_spec() :: supervisor:child_spec()
                    | #{node := node(), node_down => ring | wait, _ => _}.
-type child_name() :: {sup(), id()}.
%% Which members own a supervisor's children: every one (the default), C nodes without a BEAM, BEAMs
%% with a program beside them, or these.
-type members() :: all | native | beam | [node(), ...].
%% OTP's flag map, and `members'. `max_children': so many are started on one member when it is asked
%% to; those that come over from other members run all the same. `rebalance': when added children
%% move, as soon as a member joins (the default), or only when theirs is drained, leaves or dies.
%% `handoff => stop_first': a child that moves is terminated before its new instance starts.
-type flags() :: #{strategy => supervisor:strategy(), intensity => non_neg_integer(),
                   period => pos_integer(),
                   auto_shutdown => never | any_significant | all_significant,
                   members => members(), max_children => non_neg_integer() | infinity,
                   rebalance => join | drain,
                   handoff => start_first | stop_first}.
-type counts() :: #{specs := non_neg_integer(), active := non_neg_integer(),
                    supervisors := non_neg_integer(), workers := non_neg_integer()}.

%% Why a member that is up owns none of the children. `members': it is none of the supervisor's.
%% `no_supervisor': a C node that was not given the supervisor, or has no class for a child of it.
-type why_excluded() :: drained | members | no_supervisor | kind_unknown.
%% `digest': of the key, in hex; `point': the first place on the ring from there on, whose member
%% owns the child. `excluded': members that do not count. `members_note': why `members' is not kept
%% now, empty when it is. `named': by the definition or a handler.
%% `here', `pid' and `by': of a copy on the member that answers. `doing': what the child waits for
%% or is in, empty when nothing.
-type explained() :: #{supervisor := sup(), id := id(), node := node(), key := {sup(), id()},
                       digest := binary(), otp := 25 | 26,
                       point := #{digest := binary(), member := node(), number := 1..300},
                       owner := node(), members := members(), members_note := binary(),
                       excluded := [{node(), not_up | leaving | why_excluded()}],
                       without_supervisor := [node()], named := boolean(),
                       here := running | starting | restarting | stopping | terminated | none,
                       pid := pid() | undefined, by := native | beam | none,
                       doing := binary(), next_try_ms := non_neg_integer() | none}.
%% `ids': the first twenty. `complete': false when there are more children than are looked at.
-type plan() :: #{node := node(), up := [node()], up_then := [node()],
                  supervisors := [#{supervisor := sup(), children := non_neg_integer(),
                                    moves := non_neg_integer(), complete := boolean(),
                                    members := members(), excluded := [{node(), why_excluded()}],
                                    moves_between := [#{from := node() | none, to := node() | none,
                                                        count := pos_integer(), ids := [id()]}]}]}.

-callback init(Args :: term()) ->
    {ok, {{supervisor:strategy(), MaxR :: non_neg_integer(), MaxT :: pos_integer()}
          | flags(),
          [child_spec() | {dyn_child_handler, module()}]}}
    | ignore.
-callback migrate({id(), worker | supervisor, [module()] | dynamic},
                  Old :: pid(), New :: pid()) -> term().
%% Of a child that ran twice, after a partition: `Kept', on its owner, stays; `Other' ends
%% afterwards. Without it migrate/3 is called.
-callback conflict({id(), worker | supervisor, [module()] | dynamic},
                   Other :: pid(), Kept :: pid()) -> term().
-optional_callbacks([migrate/3, conflict/3]).

-define(EXEC_TIMEOUT_MS, 30000).
-define(STARTERS, 32).
-define(EXEC_RETRIES, 3).
-define(CALL_TIMEOUT_MS, 5000).

%% @doc Starts the supervisor on this member, linked to the caller, and the children that
%% belong here. `Module:init(Args)' says what they are, and in its flag map may say to which
%% `members' they belong: `{error, {members_refused, Members, Nodes}}' while these nodes, which know
%% of no such thing, run the supervisor. A client has no supervisors: `{error, no_program}'.
-spec start_link({local, sup()}, module(), term()) -> {ok, pid()} | ignore | {error, term()}.
start_link({local, Sup}, Module, Args) when is_atom(Sup), is_atom(Module) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_global:start_link(Sup, Module, Args);
        false -> {error, no_program}
    end.

%% @doc The member that owns the child, whether or not such a child exists. Exits with
%% `{{no_member_up, Members}, _}' when none of the supervisor's `members' is up, or the child waits
%% for its node.
-spec find(sup(), id()) -> node().
find(Sup, Id) ->
    case whereis(Sup) of
        undefined -> ask(find, [Sup, Id]);
        _ -> found(supervisorring_ring:owner(Sup, Id), Sup, Id)
    end.

%% Some ids are placed by the program only.
found(undecided, Sup, Id) -> ask(find, [Sup, Id]);
found(Node, _Sup, _Id) -> Node.

%% @doc The same as `exec(Sup, Id, Fun, 30000, 3)'.
-spec exec(sup(), id(), fun(() -> term())) -> term().
exec(Sup, Id, Fun) ->
    exec(Sup, Id, Fun, ?EXEC_TIMEOUT_MS).

%% @doc The same as `exec(Sup, Id, Fun, Timeout, 3)'.
-spec exec(sup(), id(), fun(() -> term()), timeout()) -> term().
exec(Sup, Id, Fun, Timeout) ->
    exec(Sup, Id, Fun, Timeout, ?EXEC_RETRIES).

%% @doc Runs Fun on the member that owns the child, and again when no answer comes in time, up
%% to Retries times in all; then exits with `ring_unable_to_exec_fun'. `{error, {no_beam, Node}}':
%% the owner is a C++ program. `{error, {no_member_up, Members}}': nobody owns it.
%% `{error, {minority, Up, Members}}': this is the smaller side of a partition, under
%% `partitions: quorum'.
-spec exec(sup(), id(), fun(() -> term()), timeout(), Retries :: non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Retries) when is_function(Fun, 0) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_member:exec(Sup, Id, Fun, Timeout, Retries);
        false -> supervisorring_client:exec(Sup, Id, Fun, Timeout, Retries)
    end.

%% @doc The same as `call(Sup, Id, Request, 5000)'.
-spec call(sup(), id(), Request :: term()) -> Reply :: term().
call(Sup, Id, Request) ->
    call(Sup, Id, Request, ?CALL_TIMEOUT_MS).

%% @doc gen_server:call/3 of the child, wherever it runs: one that moves, starts or is restarted is
%% waited for. Exits with `{noproc, _}' when there is no such child.
-spec call(sup(), id(), Request :: term(), timeout()) -> Reply :: term().
call(Sup, Id, Request, Timeout) ->
    supervisorring_call:call(Sup, Id, Request, Timeout).

%% @doc gen_server:cast/2 to the child, wherever it runs; one that does not is waited for.
-spec cast(sup(), id(), Request :: term()) -> ok.
cast(Sup, Id, Request) ->
    supervisorring_call:cast(Sup, Id, Request).

%% @doc Starts the child on its owner and has the supervisor's handler for its id remember it.
%% `{error, {cannot_match_handler, Id}}': no handler of the supervisor matches the id.
%% `{error, {no_member_up, Members}}': none of the supervisor's `members' is up.
%% `{error, max_children}': its owner runs as many as it may.
-spec start_child(sup(), child_spec()) ->
          {ok, pid()} | {term(), pid()} | {term(), pid(), Info :: term()} | {error, term()}.
start_child(Sup, Given) ->
    Spec = supervisorring_specs:complete(Given),
    case supervisorring_member:is_here() of
        true -> supervisorring_member:start_child(Sup, Spec);
        false -> supervisorring_client:change(start_child, [Sup, Spec])
    end.

%% @doc `start_child/2' of many, side by side. The answers come in the order of the specs.
-spec start_children(sup(), [child_spec()]) -> [term()].
start_children(Sup, Specs) ->
    Numbered = lists:enumerate(Specs),
    Starters = [spawn_monitor(fun() ->
                    exit({started, [{N, start_child(Sup, Spec)}
                                    || {N, Spec} <- Numbered, N rem ?STARTERS =:= Share]})
                end) || Share <- lists:seq(0, ?STARTERS - 1)],
    Started = [receive
                   {'DOWN', Monitor, process, _, {started, Some}} -> Some;
                   {'DOWN', Monitor, process, _, Reason} ->
                       [demonitor(Other, [flush]) || {_, Other} <- Starters],
                       exit(Reason)
               end || {_, Monitor} <- Starters],
    [Answer || {_, Answer} <- lists:keysort(1, lists:append(Started))].

%% @doc Writes the children that the supervisor's handlers name into the list that the members keep,
%% for the time when it has no handlers any more. Answers how many.
-spec copy_list(sup()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) ->
    change(copy_list, [Sup]).

%% @private The supervisor's module on this member, and what its init/1 returned.
-spec definition(sup()) -> {ok, module(), {term(), [term()]}} | undefined.
definition(Sup) ->
    case supervisorring_member:is_here() andalso supervisorring_estate:definition(Sup) of
        #{module := Module, flags := Flags, specs := Specs} -> {ok, Module, {Flags, Specs}};
        _ -> undefined
    end.

%% @doc Stops the child on its owner only: a change of the ring starts it again.
-spec terminate_child(sup(), id()) -> ok | {error, term()}.
terminate_child(Sup, Id) ->
    change(terminate_child, [Sup, Id]).

%% @doc Forgets a terminated child, in the supervisor's handler too.
-spec delete_child(sup(), id()) -> ok | {error, term()} | term().
delete_child(Sup, Id) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_member:delete_child(Sup, Id);
        false -> supervisorring_client:change(delete_child, [Sup, Id])
    end.

%% @doc Starts a terminated child again, on its owner.
-spec restart_child(sup(), id()) -> {ok, pid()} | {error, term()}.
restart_child(Sup, Id) ->
    change(restart_child, [Sup, Id]).

%% @doc In a child's init: the state that the last copy gave to {@link checkpoint/1}, on whichever
%% node that ran; Default when there is none.
-spec restored(Default :: term()) -> State :: term().
restored(Default) ->
    supervisorring_checkpoint:restored([], Default).

%% @doc In a child's init: what the last copy gave to {@link checkpoint/2} for this part.
-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) when is_atom(Part) ->
    supervisorring_checkpoint:restored(Part, Default).

%% @doc In a child's process: saves its state on every node of the ring, and returns when it is
%% there. What the child answers afterwards is not lost with its node. `{error, superseded}': the
%% child has been replaced on another node, and does not know yet. `{error, no_quorum}': this member
%% is cut off. Neither has written anything. After `{error, not_replicated}' that is unknown.
-spec checkpoint(State :: term()) -> ok | {error, supervisorring_checkpoint:error()}.
checkpoint(State) ->
    supervisorring_checkpoint:save([], State).

%% @doc The same for a part of the state. Only that is sent, so a large state costs what has
%% changed.
-spec checkpoint(Part :: atom(), State :: term()) ->
          ok | {error, supervisorring_checkpoint:error()}.
checkpoint(Part, State) when is_atom(Part) ->
    supervisorring_checkpoint:save(Part, State).

%% @doc In a child's process: a number that is greater than that of each copy before it. A database
%% that refuses writes with a smaller one than it has seen is safe from a copy that still runs.
-spec epoch() -> supervisorring_checkpoint:epoch().
epoch() ->
    supervisorring_checkpoint:epoch().

%% @doc In a child's `terminate': whether the child is being handed off, and so goes on elsewhere.
-spec is_handoff() -> boolean().
is_handoff() -> supervisorring_checkpoint:is_handoff().

%% @doc The children of all up members, and with `undefined' those that wait for their node.
-spec which_children(sup()) ->
          [{id(), pid() | undefined | restarting, worker | supervisor, [module()] | dynamic}].
which_children(Sup) ->
    ask(which_children, [Sup]).

%% @doc How many children all up members have.
-spec count_children(sup()) -> counts().
count_children(Sup) ->
    ask(count_children, [Sup]).

%% @doc What the program of this member sees: members, shares, children, moves.
-spec status() -> term().
status() ->
    ask(status, []).

%% @doc Why the child is where it is, as this member (on a client: one of the members) knows it.
%% `{error, Text}': its id cannot be placed.
-spec explain(sup(), id()) -> explained() | {error, Text :: binary()}.
explain(Sup, Id) ->
    ask(explain, [Sup, Id]).

%% @doc Which children would move if these members came or were gone. It has no effect.
%% `{error, Text}': such a change cannot be.
-spec plan([{with | without, node()}]) -> plan() | {error, Text :: binary()}.
plan(Changes) ->
    ask(plan, [Changes]).

%% @doc The same as `leave([])'.
-spec leave() -> ok.
leave() ->
    leave([]).

%% @doc Has this member leave the ring, and returns when its children are handed over. The BEAM runs
%% on, without children, until it is stopped. `forget', or `true' for all options: for good.
%% `{timeout_ms, N}': how long handing over may take, in place of the configured `leave_timeout_ms'.
-spec leave([forget | {timeout_ms, non_neg_integer()}] | boolean()) -> ok.
leave(true) -> leave([forget]);
leave(false) -> leave([]);
leave(Options) when is_list(Options) ->
    HandOverMs = case lists:delete(forget, Options) of
                     [] -> supervisorring_config:leave_timeout_ms();
                     [{timeout_ms, Ms}] when is_integer(Ms), Ms >= 0 -> Ms;
                     _ -> error(badarg, [Options])
                 end,
    supervisorring_port:leave(lists:member(forget, Options), HandOverMs).

%% @doc The same as `drain([])'.
-spec drain() -> ok | {error, term()}.
drain() ->
    drain([]).

%% @doc Has this member, or `{node, Node}', hand its children over and own none until it is told
%% otherwise; it stays up. `{rate, N}': at most N moves a second; a later call changes it.
%% `{error, Why}': `{legacy_members, Nodes}' or `{older_members, Nodes}' place children by all
%% members, `{not_heard_yet, Nodes}', `no_other_member', `not_up'. A member that starts is not
%% drained.
-spec drain([{rate, pos_integer()} | {node, node()}]) -> ok | {error, term()}.
drain(Options) ->
    supervisorring_member:operate(drain, Options).

%% @doc The same as `undrain([])'.
-spec undrain() -> ok.
undrain() ->
    undrain([]).

%% @doc Has this member, or `{node, Node}', own children again.
-spec undrain([{node, node()}]) -> ok.
undrain(Options) ->
    supervisorring_member:operate(undrain, Options).

%% @doc The pid of a running child, for `{via, supervisorring, {Sup, Id}}'.
-spec whereis_name(child_name()) -> pid() | undefined.
whereis_name({Sup, Id} = Name) ->
    %% The name is free for a new instance, although the old one still runs.
    case supervisorring_keeper:starts(Name) orelse supervisorring_places:pid(Name) of
        true -> undefined;
        undefined ->
            case supervisorring_member:is_here() of
                true -> supervisorring_member:whereis_child(Sup, Id);
                false -> supervisorring_client:whereis_child(Sup, Id)
            end;
        Pid ->
            Pid
    end.

%% @private
-spec whereis(sup(), id()) -> pid() | undefined.
whereis(Sup, Id) ->
    whereis_name({Sup, Id}).

%% @private As whereis/2, but it does not wait while the child is paused.
-spec locate(sup(), id()) -> pid() | undefined.
locate(Sup, Id) -> ask(locate, [Sup, Id]).

%% @private
-spec place(sup(), id()) -> supervisorring_call:place().
place(Sup, Id) ->
    supervisorring_call:place(Sup, Id).

%% @doc A child has its name by being started by its supervisor. So this says yes to a child that
%% asks for its own name while it starts, as `name: {:via, :supervisorring, {Sup, Id}}' does, and no
%% to all others.
-spec register_name(child_name(), pid()) -> yes | no.
register_name({_Sup, _Id} = Name, Pid) when is_pid(Pid) ->
    case supervisorring_member:is_starting(Name) of
        true -> yes;
        false -> no
    end.

%% @doc Does nothing.
-spec unregister_name(child_name()) -> ok.
unregister_name({_Sup, _Id}) ->
    ok.

%% @doc Sends a message to a running child; exits with badarg where there is none.
-spec send(child_name(), Message) -> pid() | no_return() when Message :: term().
send(Name, Message) -> supervisorring_call:send(Name, Message).

ask(Function, Args) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_member:request(Function, Args);
        false -> supervisorring_client:ask(Function, Args)
    end.

change(Function, Args) ->
    case supervisorring_member:is_here() of
        true -> supervisorring_member:request(Function, Args);
        false -> supervisorring_client:change(Function, Args)
    end.
