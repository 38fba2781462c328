%% @doc A distributed supervisor: the behaviour, and the functions that manage and call its
%% children on any node.
%%
%% The functions work on members and on clients. A node that does not run the supervisor sends each
%% request to a connected member that does, or to one of its configured `members'.
%%
%% `{via, supervisorring, {Sup, Id}}' names a running child in `gen_server:call/2,3' and the like.
%% Prefer {@link call/3}, which also waits during a handoff.
%%
%% Most entries come from guides/reference/functions.md, and are written for Elixir. Pass options as
%% a list of pairs, and read `nil' as `undefined'.
-module(supervisorring).

-export([child_spec/1, start_link/1, start_link/3]).
-export([find/2, exec/3, exec/4, exec/5, call/3, call/4, cast/3, cast/4, fold/5, fold/6]).
-export([meta/0, put_meta/1]).
-export([start_child/2, start_children/2, terminate_child/2, delete_child/2, restart_child/2]).
-export([ensure_started/2, remove_child/2, whereis/2, copy_list/1]).
-export([restored/1, restored/2, checkpoint/1, checkpoint/2, epoch/0, is_handoff/0]).
-export([which_children/1, count_children/1, fold_stored/3, fold_states/3, write_backup/3]).
-export([status/0, explain/2, plan/1, bootstrap/0, leave/0, leave/1]).
-export([drain/0, drain/1, undrain/0, undrain/1, cordon/0, cordon/1, uncordon/0, uncordon/1]).
-export([whereis_name/1, register_name/2, unregister_name/1, send/2]).
%% Asked of members by clients and C++ nodes.
-export([locate/2, place/2, definition/1, store/1, stored_page/2, may_repeat/2]).
-export([cluster/1, keep_child/3, forget_child/2, states_page/2, carry_out_removal/2]).
-export([cast_in_order/4, cast_all/2]).
-export([find_id/2, ask_encoded/2, call_outcomes/2, is_serving/0, owners/1, stay_in_cluster/1]).

-export_type([sup/0, id/0, child_spec/0, child_name/0, members/0, flags/0, counts/0,
              explained/0, plan/0, option/0]).

-type sup() :: atom().
%% The name of a supervisor, which is the same on every node.

-type id() :: term().
%% The id of a child. It is unique in its supervisor, and decides where the child runs.

-type child_spec() :: supervisor:child_spec() | module() | {module(), Arg :: term()}
                    | #{start := {module(), atom(), [term()]}, node => node(),
                        node_down => ring | wait, _ => _}.
%% As OTP's supervisor takes it; the key `node' of a map is the member that it is to run on. While
%% that one is down the child runs where the ring says, or with `node_down => wait' nowhere. A
%% module stands for its child_spec/1, and a map without an id gets a random one.

-type child_name() :: {sup(), id()}.
%% A child's name in the whole cluster.

-type members() :: all | native | beam | [node(), ...].
%% Which members own a supervisor's children: every one (the default), C nodes without a BEAM, BEAMs
%% with a program beside them, or these.

-type flags() :: #{strategy => supervisor:strategy(), intensity => non_neg_integer(),
                   period => pos_integer(),
                   auto_shutdown => never | any_significant | all_significant,
                   members => members(), max_children => non_neg_integer() | infinity,
                   rebalance => join | drain, persist => boolean(), on_demand => module(),
                   passivate_after => timeout(), max_active => pos_integer() | infinity,
                   handoff => start_first | stop_first, on_crash_loop => escalate | backoff}.
%% OTP's flag map, and the supervisor options of guides/reference/functions.md.

-type option() :: supervisorring_plain:option().
%% An option of a supervisor without a module, as `Supervisorring' takes it.

-type counts() :: #{specs := non_neg_integer(), active := non_neg_integer(),
                    supervisors := non_neg_integer(), workers := non_neg_integer()}.
%% The result of `count_children/1'.

-type why_excluded() :: joining | leaving | drained | cordoned | members | no_supervisor
                      | not_started | other_store | kind_unknown.
%% Why a member that is up owns none of the children. `members': it is none of the supervisor's.
%% `no_supervisor': a C node that was not given the supervisor, or a member without its code.
%% `not_started': it is to run the supervisor, and does not. `joining': the members have yet to
%% agree on its share.

-type explained() :: #{supervisor := sup(), id := id(), node := node(), key := {sup(), id()},
                       digest := binary(), otp := 25 | 26,
                       point := #{digest := binary(), member := node(), number := 1..300},
                       owner := node(), kept := boolean(), failure := term(),
                       members := members(), members_note := binary(),
                       excluded := [{node(), not_up | why_excluded()}],
                       without_supervisor := [node()], named := boolean(), on_demand => boolean(),
                       here := running | starting | restarting | stopping | terminated | none,
                       pid := pid() | undefined, by := native | beam | none,
                       load => #{id := binary(), state := ok | slow | backlog | stuck,
                                 queued | open_calls | running_ms | slowest_ms | late_ms =>
                                     integer()},
                       doing := binary(), next_try_ms := non_neg_integer() | none}.
%% `digest': of the key, in hex; `point': the first place on the ring from there on, whose member
%% owns the child. `excluded': members that do not count. `members_note': why `members' is not kept
%% now, empty when it is. `named': by the definition or a handler.
%% `here', `pid' and `by': of a copy on the member that answers. `doing': what the child waits for
%% or is in, empty when nothing. `load': the queue and the callback times of a server on demand.

-type plan() :: #{node := node(), up := [node()], up_then := [node()],
                  supervisors := [#{supervisor := sup(), children := non_neg_integer(),
                                    moves := non_neg_integer(), complete := boolean(),
                                    members := members(), excluded := [{node(), why_excluded()}],
                                    moves_between := [#{from := node() | none, to := node() | none,
                                                        count := pos_integer(), ids := [id()]}]}]}.
%% `ids': the first twenty. `complete': false when there are more children than are looked at.

-callback init(Args :: term()) ->
    {ok, {{supervisor:strategy(), MaxR :: non_neg_integer(), MaxT :: pos_integer()}
          | flags() | supervisor:strategy(),
          [child_spec() | {dyn_child_handler, module()}]}}
    | ignore.
%% Returns the supervisor's flags and static children. It runs on each member.

-callback migrate({id(), worker | supervisor, [module()] | dynamic},
                  Old :: pid(), New :: pid()) -> term().
%% Copies the state of a child's old instance to the new one during a handoff.

-callback conflict({id(), worker | supervisor, [module()] | dynamic},
                   Other :: pid(), Kept :: pid()) -> term().
%% Merges the state of the other instance into the one that is kept, after a split brain. Without
%% it, `migrate/3' is called.

-optional_callbacks([migrate/3, conflict/3]).

-define(EXEC_TIMEOUT_MS, 30000).
-define(EXEC_RETRIES, 3).
-define(CALL_TIMEOUT_MS, 5000).

-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) -> supervisorring_plain:child_spec(Options).

-spec start_link([option()]) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) -> supervisorring_plain:start_link(Options).

%% @doc Starts the supervisor whose flags and children `Module:init(Args)' returns. The results are
%% those of `start_link/1'.
-spec start_link({local, sup()}, module(), term()) -> {ok, pid()} | ignore | {error, term()}.
start_link({local, Sup}, Module, Args) when is_atom(Sup), is_atom(Module) ->
    Start = fun() -> supervisorring_global:start_link(Sup, Module, Args) end,
    supervisorring_app:start_supervisor(Start).

-spec find(sup(), id()) -> node().
find(Sup, Id) -> supervisorring_lookup:find(Sup, Id).

-spec exec(sup(), id(), fun(() -> term())) -> term().
exec(Sup, Id, Fun) ->
    exec(Sup, Id, Fun, ?EXEC_TIMEOUT_MS).

-spec exec(sup(), id(), fun(() -> term()), timeout()) -> term().
exec(Sup, Id, Fun, Timeout) ->
    exec(Sup, Id, Fun, Timeout, ?EXEC_RETRIES).

-spec exec(sup(), id(), fun(() -> term()), timeout(), Retries :: non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Retries) when is_function(Fun, 0) ->
    Result = case supervisorring_member:runs(Sup) of
                 true -> supervisorring_member:exec(Sup, Id, Fun, Timeout, Retries);
                 false -> supervisorring_client:exec(Sup, Id, Fun, Timeout, Retries)
             end,
    supervisorring_hints:after_exec(Sup, Id, Result).

-spec call(sup(), id(), Request :: term()) -> Reply :: term().
call(Sup, Id, Request) ->
    call(Sup, Id, Request, ?CALL_TIMEOUT_MS).

-spec call(sup(), id(), Request :: term(), timeout() | [supervisorring_on_demand:option()]) ->
          Reply :: term().
call(Sup, Id, Request, Timeout)
  when not is_list(Timeout), Timeout =/= infinity, not is_integer(Timeout) orelse Timeout < 0 ->
    call(Sup, Id, Request, [{timeout, Timeout}]);
call(Sup, Id, Request, Options) ->
    case supervisorring_test_scope:sandbox(Sup) of
        none -> call_on_ring(Sup, Id, Request, Options);
        Sandbox -> supervisorring_server_call:call_in_sandbox(Sup, Id, Request, Options, Sandbox)
    end.

call_on_ring(Sup, Id, Request, Options) ->
    try
        case is_list(Options) orelse supervisorring_on_demand:may_be(Sup) of
            true -> supervisorring_server_call:call(Sup, Id, Request, Options);
            false -> supervisorring_call:call(Sup, Id, Request, Options)
        end
    of
        Reply ->
            supervisorring_outcomes:answered(Sup, Id),
            Reply
    catch
        exit:Reason ->
            supervisorring_outcomes:failed(Sup, Id, Reason),
            exit(supervisorring_diagnosis:annotate(Reason))
    end.

%% @private
-spec call_outcomes(sup(), supervisorring_outcomes:report()) -> ok.
call_outcomes(Sup, Report) -> supervisorring_member:request(call_outcomes, [Sup, Report]).

%% @doc Folds over the ids of the saved states. See {@link 'Elixir.Supervisorring':stored_ids/1}.
-spec fold_stored(sup(), fun((id(), Acc) -> Acc), Acc) -> Acc.
fold_stored(Sup, Fun, Acc) -> supervisorring_stored:fold_ids(Sup, Fun, Acc).

%% @doc Folds over the saved states. See {@link 'Elixir.Supervisorring':stored/1}.
-spec fold_states(sup(), fun((id(), State :: term(), Acc) -> Acc), Acc) -> Acc.
fold_states(Sup, Fun, Acc) -> supervisorring_stored:fold(Sup, Fun, Acc).

%% @doc Writes `{Id, State}' pairs into a backup file. `States' is a list, whose tail may be a fun
%% that returns the rest. See {@link 'Elixir.Supervisorring':write_backup/3}.
-spec write_backup(States :: supervisorring_import:source(), Path :: file:filename_all(),
                   [supervisorring_import:option()]) -> non_neg_integer().
write_backup(States, Path, Options) -> supervisorring_import:write(States, Path, Options).

%% @private
-spec states_page(sup(), Cursor :: term()) ->
          {ok, [{id(), binary() | {error, binary()}}], Next :: term()} | {error, term()}.
states_page(Sup, Cursor) -> supervisorring_lookup:ask_store(states_page, [Sup, Cursor]).

%% @private
-spec stored_page(sup(), Cursor :: term()) -> {ok, [id()], Next :: term()} | {error, term()}.
stored_page(Sup, Cursor) -> supervisorring_lookup:ask_store(stored_page, [Sup, Cursor]).

-spec cast(sup(), id(), Request :: term()) -> ok.
cast(Sup, Id, Request) -> cast(Sup, Id, Request, []).

-spec cast(sup(), id(), Request :: term(), [{wait, boolean()} | {meta, map()}]) -> ok.
cast(Sup, Id, Request, Given) ->
    Options = supervisorring_options:check(Given, #{wait => boolean, meta => map}),
    {Meta, Others} = supervisorring_meta:take_option(Options),
    Cast = case proplists:get_value(wait, Others, true) of
               true -> fun supervisorring_call:cast/3;
               false -> fun supervisorring_call:cast_async/3
           end,

    case supervisorring_test_scope:sandbox(Sup) of
        none ->
            note_callers({Sup, Id}, {'$gen_cast', Request}),
            Cast(Sup, Id, supervisorring_meta:wrap_cast(Sup, Meta, Request));
        Sandbox ->
            Wrapped = supervisorring_meta:wrap_cast(Meta, Request),
            supervisorring_sandbox_owner:cast({Sup, Id}, Wrapped, Sandbox)
    end.

%% @private For a C++ child, which has a new process for each request (worker/child/outlet.h).
-spec cast_in_order(sup(), id(), Request :: term(), [{meta, map()}]) -> ok.
cast_in_order(Sup, Id, Request, Options) ->
    cast(Sup, Id, Request, Options),
    supervisorring_call:await_own_casts({Sup, Id}).

%% @private For such a child too, whose last cast went to that child.
-spec cast_all(child_name(), [{supervisorring_meta:meta(), Request :: term()}]) -> boolean().
cast_all({Sup, _Id} = Name, Casts) ->
    supervisorring_test_scope:sandbox(Sup) =:= none andalso
        supervisorring_cast_queue:send_together(Name, Casts).

note_callers({Sup, _Id} = Name, {'$gen_cast', Request}) ->
    case supervisorring_on_demand:may_be(Sup) of
        true -> supervisorring_callers:note_cast(Name, Request);
        false -> ok
    end;
note_callers(_Name, _Message) ->
    ok.

-spec meta() -> map().
meta() -> supervisorring_meta:get().

-spec put_meta(map()) -> ok.
put_meta(Map) -> supervisorring_meta:put(Map).

%% @doc Folds over the values that a C++ child streams in answer to the request.
-spec fold(sup(), id(), Request :: atom() | tuple(), fun((Value :: term(), Acc) -> Acc), Acc) ->
          Acc.
fold(Sup, Id, Request, Fun, Acc) ->
    fold(Sup, Id, Request, Fun, Acc, []).

%% @doc Like `fold/5', with the options of {@link 'Elixir.Supervisorring':stream/3}. An exception in
%% the function cancels the stream.
-spec fold(sup(), id(), Request :: atom() | tuple(), fun((Value :: term(), Acc) -> Acc), Acc,
           [supervisorring_stream:option()]) -> Acc.
fold(Sup, Id, Request, Fun, Acc, Options) ->
    supervisorring_stream:fold(Sup, Id, Request, Fun, Acc, Options).

-spec start_child(sup(), child_spec()) ->
          {ok, pid()} | {term(), pid()} | {term(), pid(), Info :: term()} | {error, term()}.
start_child(Sup, Given) ->
    Spec = supervisorring_specs:complete(Given),
    Result = case supervisorring_member:runs(Sup) of
                 true -> supervisorring_member:start_child(Sup, Spec);
                 false -> supervisorring_client:change(start_child, [Sup, Spec])
             end,
    case Result of
        {error, _} -> Result;
        _ -> supervisorring_places:changed({Sup, supervisorring_specs:id(Spec)}, Result)
    end.

-spec ensure_started(sup(), child_spec()) -> {ok, pid()} | {error, term()}.
ensure_started(Sup, Given) ->
    supervisorring_ensure:started(Sup, supervisorring_specs:complete(Given)).

-spec remove_child(sup(), id()) -> ok | {error, term()}.
remove_child(Sup, Id) ->
    supervisorring_ensure:removed(Sup, Id).

%% @private For a node that leaves the steps of remove_child/2 to this member.
-spec carry_out_removal(sup(), id()) -> ok | {error, term()}.
carry_out_removal(Sup, Id) ->
    supervisorring_ensure:carry_out_removal(Sup, Id).

-spec start_children(sup(), [child_spec()]) -> [term()].
start_children(Sup, Specs) ->
    Start = fun(Spec) -> start_child(Sup, Spec) end,
    supervisorring_detached:run(fun() -> supervisorring_window:map(Start, Specs) end).

-spec copy_list(sup()) -> {ok, non_neg_integer()} | {error, term()}.
copy_list(Sup) ->
    change(copy_list, [Sup]).

%% @private The supervisor's module on this member, and what its init/1 returned.
-spec definition(sup()) -> {ok, module(), {term(), [term()]}} | undefined.
definition(Sup) ->
    case not supervisorring_member:has_left() andalso supervisorring_supervisors:definition(Sup) of
        #{module := Module, flags := Flags, specs := Specs} -> {ok, Module, {Flags, Specs}};
        _ -> undefined
    end.

-spec terminate_child(sup(), id()) -> ok | {error, term()}.
terminate_child(Sup, Id) ->
    case supervisorring_context:passivate_if_own({Sup, Id}) orelse
        supervisorring_test_scope:sandbox(Sup) of
        true -> ok;
        none -> supervisorring_places:changed({Sup, Id}, change(terminate_child, [Sup, Id]));
        Sandbox -> supervisorring_sandbox_owner:terminate_server({Sup, Id}, Sandbox)
    end.

-spec delete_child(sup(), id()) -> ok | {error, term()} | term().
delete_child(Sup, Id) ->
    case supervisorring_member:runs(Sup) of
        true -> supervisorring_member:delete_child(Sup, Id);
        false -> supervisorring_client:change(delete_child, [Sup, Id])
    end.

-spec restart_child(sup(), id()) -> {ok, pid() | undefined} | {error, term()}.
restart_child(Sup, Id) ->
    supervisorring_places:changed({Sup, Id}, change(restart_child, [Sup, Id])).

-spec restored(Default :: term()) -> State :: term().
restored(Default) ->
    supervisorring_checkpoint:restored([], Default).

-spec restored(Part :: atom(), Default :: term()) -> State :: term().
restored(Part, Default) when is_atom(Part) ->
    supervisorring_checkpoint:restored(Part, Default).

-spec checkpoint(State :: term()) -> ok | {error, supervisorring_checkpoint:error()}.
checkpoint(State) ->
    supervisorring_checkpoint:save([], State).

-spec checkpoint(Part :: atom(), State :: term()) ->
          ok | {error, supervisorring_checkpoint:error()}.
checkpoint(Part, State) when is_atom(Part) ->
    supervisorring_checkpoint:save(Part, State).

-spec epoch() -> supervisorring_checkpoint:epoch().
epoch() ->
    supervisorring_checkpoint:epoch().

%% @doc Tells a child's `terminate/2' whether the child is being handed off.
-spec is_handoff() -> boolean().
is_handoff() -> supervisorring_checkpoint:is_handoff().

-spec which_children(sup()) ->
          [{id(), pid() | undefined | restarting, worker | supervisor, [module()] | dynamic}].
which_children(Sup) ->
    ask(which_children, [Sup]).

-spec count_children(sup()) -> counts().
count_children(Sup) ->
    ask(count_children, [Sup]).

-spec status() -> term().
status() ->
    ask(status, []).

-spec explain(sup(), id()) -> explained() | {error, Text :: binary()}.
explain(Sup, Id) ->
    ask(explain, [Sup, Id]).

-spec plan([{with | without, node()}]) -> plan() | {error, Text :: binary()}.
plan(Changes) ->
    ask(plan, [Changes]).

-spec leave() -> ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave() ->
    leave([]).

-spec leave([forget | {timeout_ms, non_neg_integer()}] | boolean()) ->
          ok | {error, not_replicated | {not_handed_off, pos_integer()}}.
leave(true) -> leave([forget]);
leave(false) -> leave([]);
leave(Given) ->
    Options = supervisorring_options:check(Given, #{forget => flag, timeout_ms => milliseconds}),
    HandOverMs = proplists:get_value(timeout_ms, Options, supervisorring_config:leave_timeout_ms()),
    Cause = case lists:member(forget, Options) of true -> forget; false -> stop end,
    supervisorring_gate:leave_ring(Cause, HandOverMs).

-spec drain() -> ok | {error, term()}.
drain() ->
    drain([]).

-spec drain([{rate, pos_integer()} | {node, node()}]) -> ok | {error, term()}.
drain(Options) ->
    supervisorring_member:operate(drain, Options).

-spec bootstrap() -> ok | {error, Text :: string()}.
bootstrap() ->
    case cluster(bootstrap) of
        %% The scripts of a release would print a binary as numbers.
        {error, Text} -> {error, unicode:characters_to_list(Text)};
        _OkOrAlreadyFounded -> ok
    end.

-spec undrain() -> ok.
undrain() ->
    undrain([]).

-spec undrain([{node, node()}]) -> ok.
undrain(Options) ->
    supervisorring_member:operate(undrain, Options).

-spec cordon() -> ok | {error, term()}.
cordon() ->
    cordon([]).

-spec cordon([{node, node()}]) -> ok | {error, term()}.
cordon(Options) ->
    supervisorring_member:operate(cordon, Options).

-spec uncordon() -> ok.
uncordon() ->
    uncordon([]).

-spec uncordon([{node, node()}]) -> ok.
uncordon(Options) ->
    undrain(Options).

%% @doc Returns the pid of a running child, for `{via, supervisorring, {Sup, Id}}'.
-spec whereis_name(child_name()) -> pid() | undefined.
whereis_name({Sup, _Id} = Name) ->
    case supervisorring_test_scope:sandbox(Sup) of
        none -> supervisorring_lookup:whereis_name(Name);
        Sandbox -> supervisorring_sandbox_calls:whereis(Name, Sandbox)
    end;
whereis_name(Other) -> supervisorring_hints:bad_name(Other).

-spec whereis(sup(), id()) -> pid() | undefined.
whereis(Sup, Id) ->
    case supervisorring_test_scope:sandbox(Sup) of
        none -> supervisorring_lookup:whereis(Sup, Id);
        Sandbox -> supervisorring_sandbox_calls:whereis({Sup, Id}, Sandbox)
    end.

%% @private As whereis/2, but it does not wait while the child is paused.
-spec locate(sup(), id()) -> pid() | undefined.
locate(Sup, Id) -> ask(locate, [Sup, Id]).

%% @private
-spec place(sup(), id()) -> supervisorring_call:place().
place(Sup, Id) ->
    supervisorring_call:place(Sup, Id).

%% @private Whether a call that found the process gone may be sent again (cnode/api/calls/call.h).
-spec may_repeat(sup(), pid()) -> boolean() | not_yet.
may_repeat(Sup, Pid) -> supervisorring_call:may_repeat(Sup, Pid).

%% @doc Returns `yes' only to a starting child that registers its own name, as `name: {:via,
%% :supervisorring, {Sup, Id}}' does. Other names cannot be registered, and an OTP process that
%% starts under one fails with `{name_is_not_child_id, {Sup, Id}}'.
-spec register_name(child_name(), pid()) -> yes | no.
register_name({_Sup, _Id} = Name, Pid) when is_pid(Pid) ->
    case supervisorring_member:is_starting(Name) of
        true -> yes;
        false -> supervisorring_hints:refuse_name(Name)
    end;
register_name(Other, Pid) when is_pid(Pid) ->
    supervisorring_hints:bad_name(Other).

%% @doc Does nothing.
-spec unregister_name(child_name()) -> ok.
unregister_name({_Sup, _Id}) ->
    ok.

%% @doc Sends a message to a running child; exits with badarg where there is none.
-spec send(child_name(), Message) -> pid() | no_return() when Message :: term().
send({Sup, _Id} = Name, Message) ->
    case supervisorring_test_scope:sandbox(Sup) of
        none ->
            note_callers(Name, Message),
            supervisorring_call:send(Name, Message);
        Sandbox ->
            supervisorring_sandbox_calls:send(Name, Message, Sandbox)
    end;
send(Other, _Message) -> supervisorring_hints:bad_name(Other).

ask(Function, Args) -> supervisorring_lookup:ask(Function, Args).

change(Function, Args) -> supervisorring_lookup:change(Function, Args).

%% @private For a client, which turns to another member if this one is fenced.
-spec is_serving() -> boolean().
is_serving() ->
    supervisorring_member:is_here() orelse exit({noproc, {?MODULE, is_serving, []}}),
    supervisorring_member:request(is_serving, []).

%% @private For a client, which keeps a copy of the supervisor's hash ring.
-spec owners(sup()) -> supervisorring_owners:answer() | undecided.
owners(Sup) ->
    case supervisorring_member:runs(Sup) of
        true -> supervisorring_inputs:request(owners, [Sup]);
        false -> undecided
    end.

%% @private For `ringnode backup', `restore' and `remove --force' (cnode/api/data/backup.h).
-spec store(Request :: tuple() | restart_stale) -> ok | wait | tuple().
store(Request) -> ask_own_member(store, Request).

%% @private For `ringnode bootstrap', `displaced' and `remove' (cnode/api/admin/cluster_requests.h).
-spec cluster(Request :: bootstrap | tuple()) -> ok | already_founded | boolean() | tuple().
cluster(bootstrap) ->
    case supervisorring_member:is_here() of
        true -> ask_own_member(cluster, bootstrap);
        false -> {error, <<"this node is no member of a ring; wait until it has started its first "
                           "supervisor, or ask a node that runs one">>}
    end;
cluster(Request) ->
    ask_own_member(cluster, Request).

%% @private For a client (supervisorring_affinity).
-spec stay_in_cluster(Token :: term()) -> {ok, Token :: term()} | other_cluster | {error, term()}.
stay_in_cluster(Token) -> ask_own_member(stay_in_cluster, Token).

ask_own_member(Function, Request) ->
    supervisorring_member:is_here() orelse exit({no_member, {?MODULE, Function, []}}),
    supervisorring_inputs:request(Function, [Request]).

%% @private For a member that copies the store (cnode/api/data/store_proxy.h).
-spec keep_child(sup(), id(), child_spec()) -> ok | {error, term()}.
keep_child(Sup, Id, Spec) -> supervisorring_member:request(keep_child, [Sup, Id, Spec]).

%% @private The same.
-spec forget_child(sup(), id()) -> ok | {error, term()}.
forget_child(Sup, Id) -> supervisorring_member:request(forget_child, [Sup, Id]).

%% @private For the commands of `ringnode' (cnode/api/admin/resolve_id.h).
-spec find_id(sup(), Text :: binary()) ->
          {ok | unowned | unknown | absent | unlisted | unavailable, id()} | {error, binary()}.
find_id(Sup, Text) -> supervisorring_lookup:ask_store(find_id, [Sup, Text]).

%% @private For requests whose atoms may not exist (cnode/api/admin/encoded_request.h).
-spec ask_encoded(sup() | binary(), Request :: binary()) -> binary().
ask_encoded(Sup, Request) -> supervisorring_lookup:ask_encoded(Sup, Request).
