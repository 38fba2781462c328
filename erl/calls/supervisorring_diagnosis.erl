%% Adds the cause and the remedy to the exit of a call that the cluster could not serve.
%%
%% The exit stays {Reason, {supervisorring, call, [Sup, Id, Request, Options]}}, and Options gets
%% {unavailable, Text}. Callers fail together in an outage, so they share one status request through
%% a short-lived registered process.
-module(supervisorring_diagnosis).

-export([annotate/1]).

%% A failing call waits at most this long for the status, and on a client also for a host.
-define(WAIT_MS, 250).
-define(SHARE_MS, 200).
-define(STATUS_MS, 5000).

-spec annotate(Exit :: term()) -> Exit :: term().
annotate({Reason, {supervisorring, call, [Sup, Id, Request, Given]}} = Exit) ->
    case may_be_outage(Reason) andalso cause(Sup) of
        Text when byte_size(Text) > 0 ->
            Options = case is_list(Given) of true -> Given; false -> [{timeout, Given}] end,
            {Reason, {supervisorring, call, [Sup, Id, Request, Options ++ [{unavailable, Text}]]}};
        _ ->
            Exit
    end;
annotate(Exit) ->
    Exit.

may_be_outage(noproc) -> not supervisorring_member:is_here();
may_be_outage({Tag, _}) -> Tag =:= no_member_up orelse Tag =:= no_member;
may_be_outage(Reason) -> Reason =:= timeout.

cause(Sup) ->
    case supervisorring_member:is_here() orelse host(Sup) of
        true ->
            shared_cause(node());
        {ok, Host} ->
            shared_cause(Host);
        none ->
            text("neither this node nor a connected one runs the supervisor ~tp; start it here, or "
                 "connect this node to a member and set join: :connected or members", [Sup])
    end.

host(Sup) ->
    case {supervisorring_client:contact(Sup), supervisorring_discovery:is_enabled()} of
        {none, true} -> supervisorring_discovery:find({supervisor, Sup}, [], ?WAIT_MS);
        {Contact, _} -> Contact
    end.

shared_cause(Node) ->
    Alias = alias([reply]),
    _ = spawn(fun() -> share(Node, Alias) end),
    receive
        {Alias, Cause} -> Cause
    after ?WAIT_MS ->
        _ = unalias(Alias),
        receive {Alias, Cause} -> Cause after 0 -> unknown end
    end.

%% The first process asks. The others wait for its answer, or take over if it has just ended.
share(Node, Alias) ->
    try register(?MODULE, self()) of
        true ->
            self() ! {ask, Alias},
            Cause = ask_member(Node),
            _ = erlang:send_after(?SHARE_MS, self(), expired),
            answer(Cause)
    catch
        error:badarg ->
            Monitor = monitor(process, ?MODULE, [{alias, reply_demonitor}]),
            {?MODULE, node()} ! {ask, Monitor},
            receive
                {Monitor, Cause} -> Alias ! {Alias, Cause};
                {'DOWN', Monitor, process, _, _} -> share(Node, Alias)
            after ?WAIT_MS -> ok
            end
    end.

answer(Cause) ->
    receive
        {ask, Alias} -> Alias ! {Alias, Cause}, answer(Cause);
        expired -> ok
    end.

ask_member(Node) ->
    try erpc:call(Node, supervisorring, status, [], ?STATUS_MS) of
        #{unavailable := Cause} -> Cause;
        _Error -> <<>>
    catch
        exit:{exception, {{no_program, Why}, _}} when Why =/= left ->
            text("the port program of ~ts does not run (~0tp); see that node's log", [Node, Why]);
        _:_ ->
            unknown
    end.

text(Format, Args) -> unicode:characters_to_binary(io_lib:format(Format, Args)).
