%% The calls of module supervisorring on a member, a node with the program beside it: what the
%% program is asked, and what runs in the caller's process.
-module(supervisorring_member).

-include("../supervisorring.hrl").

-export([is_here/0, request/2, operate/2, exec/5, start_child/2, delete_child/2, whereis_child/2,
         ask/3, child_of/1, running_children/1, is_starting/1, runs/1, has_left/0]).

-define(OPERATE_TIMEOUT_MS, 5000).
%% Of a change that another member makes.
-define(CHANGE_TIMEOUT_MS, 10000).

%% Whether this node is a member.
-spec is_here() -> boolean().
is_here() ->
    whereis(supervisorring_member_sup) =/= undefined.

%% Whether this node is a member that runs the supervisor. For any other one it is a client.
-spec runs(supervisorring:sup()) -> boolean().
runs(Sup) ->
    runs_here(Sup) andalso is_here().

-spec has_left() -> boolean().
has_left() ->
    is_here() andalso supervisorring_port_state:get(has_left, false).

%% Asks the program. Exits with noproc when the supervisor does not run here. A member that has left
%% the ring is a client of those that have not.
-spec request(Function :: atom(), Args :: [term()]) -> term().
request(Function, Args) when Function =:= plan; Function =:= drain; Args =:= [] ->
    supervisorring_inputs:request(Function, Args);
request(Function, [_Sup | _] = Args) ->
    request(Function, Args, fun(Answer) -> Answer end).

%% The same, and goes on with the program's answer. Another member does all that there is to do.
request(Function, [Sup | _] = Args, Then) ->
    runs_here(Sup) orelse exit({noproc, {supervisorring, Function, Args}}),
    case Args of
        [_] -> supervisorring_exits:report_before(Sup, Function);
        [_, Subject | _] -> supervisorring_exits:report_before(Sup, {Function, Subject})
    end,
    try supervisorring_change:make(Function, Args) of
        Answer -> Then(Answer)
    catch
        %% Only a child's own member has its state, and the child is about to be terminated.
        exit:{{no_program, left} = Left, _}
          when Function =:= restore_bytes; Function =:= save_bytes; Function =:= claim_epoch ->
            exit({shutdown, Left});
        exit:{{no_program, left}, _} ->
            Answer = supervisorring_client:change(Function, Args),
            supervisorring_change:again(Function, Args, Answer)
    end.

%% The same as request/2 for a question, which may be given up.
-spec ask(Function :: atom(), Args :: [term()], timeout()) -> term().
ask(Function, Args, infinity) ->
    request(Function, Args);
ask(Function, Args, Timeout) ->
    case supervisorring_step:run(node(), fun() -> request(Function, Args) end, Timeout, []) of
        {ok, Answer} -> Answer;
        {error, Why} -> exit({Why, {supervisorring, Function, Args}})
    end.

runs_here(Sup) ->
    is_atom(Sup) andalso whereis(Sup) =/= undefined.

%% What an operator asks of one member: this one, or the one that `{node, Node}' names. Another is
%% asked by erpc, a C++ node as well as a BEAM.
-spec operate(drain | undrain | cordon, [{rate, pos_integer()} | {node, node()}]) ->
          ok | {error, term()}.
operate(Function, Given) ->
    Kinds = case Function of drain -> #{node => atom, rate => positive}; _ -> #{node => atom} end,
    Options = supervisorring_options:check(Given, Kinds),
    %% A blank node must not stand for this one, which the caller did not mean to drain.
    Node = proplists:get_value(node, Given, node()),
    Rest = proplists:delete(node, Options),
    Args = [Rest || Function =:= drain],
    case Node =:= node() of
        false -> erpc:call(Node, supervisorring, Function, Args, ?OPERATE_TIMEOUT_MS);
        true ->
            is_here() orelse exit({no_program, {supervisorring, Function, [Rest]}}),
            request(Function, Args)
    end.

%% Queued at the owner's child manager, behind what changes the owner's children; repeated
%% when no answer comes.
-spec exec(supervisorring:sup(), supervisorring:id(), fun(() -> term()), timeout(),
           Retries :: non_neg_integer()) -> term().
exec(Sup, Id, Fun, Timeout, Retries) ->
    runs_here(Sup) orelse exit({noproc, {supervisorring, exec, [Sup, Id, Fun, Timeout, Retries]}}),
    supervisorring_exec:run(Sup, Id, Fun, Timeout, Retries).

%% The answer of the handler's add/1 takes the place of `ok' in {ok, Pid} and {ok, Pid, Info}.
-spec start_child(supervisorring:sup(), supervisorring:child_spec()) ->
          {ok, pid()} | {term(), pid()} | {term(), pid(), Info :: term()} | {error, term()}.
start_child(Sup, Spec) ->
    %% An owner on another release of OTP would close the connection.
    case supervisorring_term:hazards(Spec) of
        [] ->
            start_at_owner(Sup, Spec);
        Hazards ->
            case supervisorring_term:check(Hazards, supervisorring_ring:up()) of
                ok -> start_at_owner(Sup, Spec);
                {error, _} = Error -> Error
            end
    end.

%% The members write their own list. A handler's add/1 has to follow even if the caller dies.
start_at_owner(Sup, Spec) ->
    case supervisorring_supervisors:handlers(Sup) of
        [_ | _] ->
            Keep = fun(Started) -> keep(Sup, Spec, Started) end,
            supervisorring_detached:run(fun() -> start(Sup, start_new_child, Spec, Keep) end);
        [] ->
            First = supervisorring_change:first_attempt(Spec),
            start(Sup, add_child, First, fun(Added) -> Added end)
    end.

%% A pinned child is placed by the program.
owner(_Sup, #{node := _}) -> undecided;
owner(Sup, #{id := Id}) -> supervisorring_ring:owner(Sup, Id);
owner(Sup, {Id, _, _, _, _, _}) -> supervisorring_ring:owner(Sup, Id);
owner(_Sup, _NoSpec) -> undecided.

%% If the owner cannot be asked directly, the program finds it, or the next one.
start(Sup, Request, Spec, Then) ->
    Owner = owner(Sup, Spec),
    IsDirect = runs_here(Sup) andalso supervisorring_routing:is_ours(Owner),
    IsAdmitted = IsDirect andalso supervisorring_admission:await(Sup, Owner, find, infinity) =:= ok,
    case IsAdmitted andalso ask_owner(Sup, Owner, {Request, Spec}) of
        {answer, Answer} ->
            Then(Answer);
        lost ->
            First = supervisorring_change:first_attempt(Spec),
            request(start_child, [Sup, supervisorring_change:next_attempt(First, 1)], Then);
        _ ->
            request(start_child, [Sup, Spec], Then)
    end.

%% One that has just left the ring, is lost, or has not started the supervisor yet is not the owner.
ask_owner(Sup, Owner, Request) ->
    Timeout = case Owner =:= node() of true -> infinity; false -> ?CHANGE_TIMEOUT_MS end,
    try supervisorring_step:call({Sup, Owner}, Request, Timeout, []) of
        {error, {no_program, left}} -> refused;
        {error, noconnection} -> lost;
        Answer -> {answer, Answer}
    catch
        exit:{timeout, _} -> {answer, {error, child_server_timeout}};
        exit:{{nodedown, _Node}, _} -> lost;
        exit:{shutdown, _} when Owner =/= node() -> lost;
        exit:{noproc, _} when Owner =/= node() -> refused;
        exit:{Reason, _} -> {answer, {error, Reason}}
    end.

keep(Sup, Spec, Started) when element(1, Started) =:= ok ->
    Id = supervisorring_specs:id(Spec),
    case handler(Sup, Id) of
        none -> {error, {cannot_match_handler, Id}};
        Handler ->
            Given = supervisorring_change:without_attempt(Spec),
            setelement(1, Started, change_list(Sup, Id, Given, fun() -> Handler:add(Given) end))
    end;
keep(_Sup, _Spec, NotStarted) ->
    NotStarted.

%% The handler's del/1 has the last word.
-spec delete_child(supervisorring:sup(), supervisorring:id()) -> term().
delete_child(Sup, Id) ->
    Forget = fun(Deleted) -> forget(Sup, Id, Deleted) end,
    supervisorring_detached:run(fun() -> request(delete_child, [Sup, Id], Forget) end).

forget(Sup, Id, ok) ->
    case handler(Sup, Id) of
        the_ring -> ok;
        none -> {error, {cannot_match_handler, Id}};
        Handler -> change_list(Sup, Id, deleted, fun() -> Handler:del(Id) end)
    end;
forget(_Sup, _Id, NotDeleted) ->
    NotDeleted.

%% The members are told of the change, since get_all/0 may fail when they next need the list.
change_list(Sup, Id, SpecOrDeleted, Change) ->
    case supervisorring_detached:in_caller(Change) of
        {error, _} = Error ->
            Error;
        Answer ->
            try supervisorring_inputs:request(list_changed, [Sup, Id, SpecOrDeleted])
            catch exit:_NoProgram -> ok
            end,
            Answer
    end.

%% The first handler of the supervisor that matches the id. Without any handler the members of the
%% ring keep the list themselves.
handler(Sup, Id) ->
    case supervisorring_supervisors:handlers(Sup) of
        [] -> the_ring;
        Handlers ->
            case lists:search(fun(Module) -> matches(Module, Sup, Id) end, Handlers) of
                {value, Module} -> Module;
                false -> none
            end
    end.

%% A handler that cannot answer does not look after the id; that is worth a line.
matches(Module, Sup, Id) ->
    try supervisorring_detached:in_caller(fun() -> Module:match(Id) end) of
        true -> true;
        false -> false;
        nil -> false;
        Other -> not_boolean(Module, Sup, Id, {answered, Other})
    catch
        Class:Reason -> not_boolean(Module, Sup, Id, {Class, Reason})
    end.

%% In Elixir all but false and nil is true.
not_boolean(Module, Sup, Id, What) ->
    logger:warning("supervisorring: ~tp:match(~tP), a handler of ~tp, should answer true or false: "
                   "~tP",
                   [Module, Id, 10, Sup, What, 10]),
    element(1, What) =:= answered.

%% The name of the child that has this process, on this member.
-spec child_of(pid()) -> supervisorring:child_name() | undefined.
child_of(Pid) ->
    case supervisorring_children:by_pid(Pid) of
        #child{key = Name, state = running} -> Name;
        _ -> undefined
    end.

%% The result is encoded, so that no process copies it. docs/internals/protocol.md has its form.
-spec running_children(supervisorring:sup()) -> binary().
running_children(Sup) ->
    supervisorring_exits:report_before(Sup, which_children),
    supervisorring_inputs:request(running_children, [Sup]).

%% Whether the child is just being started on this member.
-spec is_starting(supervisorring:child_name()) -> boolean().
is_starting({Sup, Id} = Name) ->
    is_here() andalso
        case supervisorring_identity:own_child() of
            {Sup, Id, {candidate, _}} -> true;
            _ -> supervisorring_children:running(Name) =:= starting
        end.

%% Of a child that is not known yet (supervisorring_places). While one starts here its name is free:
%% the old copy may still run on a member that leaves, which is the owner until it is gone.
-spec whereis_child(supervisorring:sup(), supervisorring:id()) -> pid() | undefined.
whereis_child(Sup, Id) ->
    Name = {Sup, Id},
    case supervisorring_children:running(Name) of
        starting -> undefined;
        none -> found(Name, supervisorring_places:find(supervisorring_ring:owner(Sup, Id), Name));
        Pid when is_pid(Pid) -> found(Name, supervisorring_places:find(node(), Name));
        ended -> request(whereis, [Sup, Id])
    end.

%% A paused child is waited for, except by those whom its handoff itself is waiting for.
found({Sup, Id} = Name, undefined) ->
    InHandoff = supervisorring_identity:is_transfer() orelse
        supervisorring_identity:own_child() =:= Name,
    Found = request(case InHandoff of true -> locate; false -> whereis end, [Sup, Id]),
    is_pid(Found) andalso supervisorring_places:learn(Name, supervisorring_call:place_of(Found)),
    Found;
found(_Name, Pid) ->
    Pid.
