%% The caller's side of `exec' on a member.
%%
%% The request is a cast to a child manager, as among legacy members. Any manager routes it, so the
%% caller's own one is always right. The way by the owner's gate saves two port crossings.
-module(supervisorring_exec).

-export([run/5]).

%% A member that waits for a C node looks this often whether that has been declared down.
-define(CHECK_MS, 100).

%% Repeats the request when no answer comes, up to that many attempts in all.
-spec run(supervisorring:sup(), supervisorring:id(), fun(() -> term()), timeout(),
          Attempts :: non_neg_integer()) -> term().
run(_Sup, _Id, _Fun, _Timeout, 0) ->
    exit(ring_unable_to_exec_fun);
run(Sup, Id, Fun, Timeout, Attempts) ->
    Ref = make_ref(),
    Manager = supervisorring_names:manager_name(Sup),
    Request = {onnode, Id, {self(), Ref}, Fun},
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    Owner = supervisorring_ring:owner(Sup, Id),
    _ = send_to_owner(Owner, Manager, Request) orelse gen_server:cast(Manager, Request),

    Result = case is_held_by_c_node(Sup, Owner) of
                 true -> await_c_node(Owner, Ref, Manager, Request, Deadline);
                 false -> await(Ref, Manager, Request, Deadline)
             end,
    case Result of
        {ok, Value} -> Value;
        timeout -> run(Sup, Id, Fun, Timeout, Attempts - 1)
    end.

%% The port program refuses a term on which the owner might close the connection, and it is not
%% suspended by a congested one.
send_to_owner(Owner, Manager, {onnode, Id, _From, Fun} = Request) ->
    Owner =/= node() andalso supervisorring_routing:has_gate(Owner) =:= true andalso
        supervisorring_greetings:is_answered(Owner) andalso supervisorring_ring:is_settled() andalso
        supervisorring_term:hazards({Id, Fun}) =:= [] andalso
        erlang:send({supervisorring_gate, Owner}, {'$gen_cast', {exec, Manager, Request}},
                    [noconnect, nosuspend]) =:= ok.

is_held_by_c_node(Sup, Owner) ->
    supervisorring_routing:has_gate(Owner) =:= false andalso
        supervisorring_routing:is_ours(Owner) andalso
        not supervisorring_routing:is_bypassed(Sup, Owner).

%% A C node runs no function, so there is nothing to wait for once it is down. The attempt then ends
%% as by its timeout, and the next one goes to the next owner.
await_c_node(Node, Ref, Manager, Request, Deadline) ->
    Check = min(Deadline, supervisorring_deadline:from_timeout(?CHECK_MS)),
    case await(Ref, Manager, Request, Check) of
        timeout when Check < Deadline ->
            case supervisorring_liveness:status(Node) of
                down -> timeout;
                _ -> await_c_node(Node, Ref, Manager, Request, Deadline)
            end;
        Result ->
            Result
    end.

%% The owner's supervisor may have ended before this member has heard of that.
await(Ref, Manager, Request, Deadline) ->
    receive
        {Ref, executed, Result} ->
            {ok, Result};
        {Ref, no_manager} ->
            gen_server:cast(Manager, Request),
            await(Ref, Manager, Request, Deadline)
    after supervisorring_deadline:left(Deadline) ->
        timeout
    end.
