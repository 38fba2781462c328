%% The caller's side of `exec' on a member.
%%
%% The request is a cast to a child manager, as among legacy members. Any manager routes it, so the
%% caller's own one is always right. The way by the owner's gate saves two port crossings.
-module(supervisorring_exec).

-export([run/5]).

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
    _ = send_to_owner(supervisorring_ring:owner(Sup, Id), Manager, Request) orelse
        gen_server:cast(Manager, Request),

    case await(Ref, Manager, Request, Deadline) of
        {ok, Result} -> Result;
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
