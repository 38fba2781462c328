%% Asks a member of the ring, for a BEAM that does not run the supervisor.
%%
%% The members are the application's environment `members', a list of node names and of "dns:NAME"
%% for all at the addresses of that host, as `join' has them; they are tried in turn, the one that
%% answered last first, each by erpc to its functions of the same name in module `supervisorring'. A
%% member that cannot be reached or does not run the supervisor is passed over. After them come the
%% connected members that supervisorring_discovery finds.
%%
%% A question (ask/2) also moves on when a member hangs or does not answer in time, and that member
%% is asked last from then on. A change (change/2) only moves on when the member is lost.
%%
%% A member that answers may be fenced, or lack its store. So a request about a supervisor also asks
%% whether it serves, at most once a second. One that does not is used only if no other answers.
%% A member of another cluster than the one that this node has used is never taken.
%%
%% What the member raises is raised here, as if the call had been local. Otherwise the
%% call exits with {Reason, {supervisorring, Function, Args}}, where Reason is
%%   noproc              no member that answered runs the supervisor
%%   {no_member, Tried}  no member answered; Tried is [{Node, Why}]
%%   timeout             no answer to a change, which may have been made
-module(supervisorring_client).

-export([ask/2, ask/3, change/2, exec/5, whereis_child/2, contact/1, members/1]).

%% A question is answered from what the member knows, or from one round of its peers.
-define(ASK_TIMEOUT_MS, 5000).
%% For a listing, the member waits 5 s for a peer that hangs, and then answers without it.
-define(LIST_TIMEOUT_MS, 10000).
%% The owner may take 10 s for the start of a child, and the handler's add/1 follows.
-define(CHANGE_TIMEOUT_MS, 15000).
%% A member repeats a request fewer times than this.
-define(ATTEMPTS_OF_A_MEMBER, 16).
-define(MAX_LATE, 64).
-define(SERVING_CHECK_MS, 1000).

-spec ask(Function :: atom(), Args :: [term()]) -> term().
ask(Function, Args) ->
    ask(Function, Args, infinity).

%% The timeout is for all members together.
-spec ask(Function :: atom(), Args :: [term()], timeout()) -> term().
ask(Function, Args, Timeout) ->
    Deadline = supervisorring_deadline:from_timeout(Timeout),
    try_members(candidates(Args), {ask, Deadline}, Function, Args, []).

-spec change(Function :: atom(), Args :: [term()]) -> term().
change(start_child, [Sup, #{} = Spec]) when not is_map_key('$attempt', Spec) ->
    change(start_child, [Sup, supervisorring_change:first_attempt(Spec)]);
change(Function, Args) ->
    try_members(candidates(Args), {change, ?CHANGE_TIMEOUT_MS}, Function, Args, []).

%% Of a child that is not known yet (supervisorring_places).
-spec whereis_child(supervisorring:sup(), supervisorring:id()) -> pid() | undefined.
whereis_child(Sup, Id) ->
    Found = ask(whereis, [Sup, Id]),
    is_pid(Found) andalso supervisorring_places:learn({Sup, Id}, ask(place, [Sup, Id])),
    Found.

%% Has the owner of the child run Fun, as supervisorring:exec/5: on a BEAM only.
-spec exec(supervisorring:sup(), supervisorring:id(), fun(() -> term()), timeout(),
           Retries :: non_neg_integer()) -> term().
exec(_Sup, _Id, _Fun, _Timeout, 0) ->
    exit(ring_unable_to_exec_fun);
exec(Sup, Id, Fun, Timeout, Retries) ->
    try ask(find, [Sup, Id]) of
        Owner -> exec_at(Owner, Sup, Id, Fun, Timeout, Retries)
    catch
        exit:{{no_member_up, _Members} = Reason, {supervisorring, find, _}} -> {error, Reason}
    end.

exec_at(Owner, Sup, Id, Fun, Timeout, Retries) ->
    try
        erpc:call(Owner, supervisorring, exec, [Sup, Id, Fun, Timeout, 1], infinity)
    catch
        error:{exception, undef, [{supervisorring, exec, _, _} | _]} -> {error, {no_beam, Owner}};
        exit:{exception, ring_unable_to_exec_fun} -> exec(Sup, Id, Fun, Timeout, Retries - 1);
        %% The owner's supervisor has just ended. Any other member routes the function.
        exit:{exception, {noproc, {supervisorring, exec, _}}} ->
            try_members(candidates([Sup]) -- [Owner], {change, infinity}, exec,
                        [Sup, Id, Fun, Timeout, Retries], [{Owner, noproc}]);
        exit:{exception, Reason} -> exit(Reason);
        error:{erpc, notsup} -> {error, {no_beam, Owner}};
        error:{erpc, noconnection} -> exec(Sup, Id, Fun, Timeout, Retries - 1)
    end.

%% Returns the connected member that would be asked first about the supervisor.
-spec contact(supervisorring:sup()) -> {ok, node()} | none.
contact(Sup) ->
    case [Node || Node <- candidates([Sup]), lists:member(Node, nodes(connected))] of
        [First | _] -> {ok, First};
        [] -> none
    end.

%% Returns the configured members, with those that DNS names within that time.
-spec members(timeout()) -> [node()].
members(Timeout) ->
    {Nodes, Names} = lists:partition(fun erlang:is_atom/1, configured()),
    Nodes ++ [Node || Name <- Names, {ok, Found} <- [look_up(Name, Timeout)], Node <- Found].

%% A question has a deadline, and a change has a timeout for each member.
left({ask, Deadline}) -> supervisorring_deadline:left(Deadline);
left({change, Timeout}) -> Timeout.

try_members([{discover, Target}] = Last, Kind, Function, Args, Tried) ->
    case supervisorring_discovery:find(Target, [Member || {Member, _} <- Tried], left(Kind)) of
        {ok, Host} ->
            supervisorring_discovery:remember(Target, Host),
            try_members([Host | Last], Kind, Function, Args, Tried);
        none ->
            case lists:keyfind(not_serving, 2, Tried) of
                {Host, _} -> supervisorring_discovery:remember(Target, Host);
                false -> supervisorring_discovery:forget(Target)
            end,
            Tried =:= [] andalso Target =/= any andalso not supervisorring_member:has_left()
                andalso exit({noproc, {supervisorring, Function, Args}}),
            try_members([], Kind, Function, Args, Tried)
    end;
try_members([], Kind, Function, Args, Tried) ->
    case {lists:keytake(not_serving, 2, Tried), lists:keymember(noproc, 2, Tried)} of
        {{value, {Member, _}, Others}, _} -> try_members([Member], Kind, Function, Args, Others);
        {false, true} -> exit({noproc, {supervisorring, Function, Args}});
        {false, false} ->
            exit({{no_member, lists:reverse(Tried)}, {supervisorring, Function, Args}})
    end;
try_members([Name | Rest], Kind, Function, Args, Tried) when not is_atom(Name) ->
    case look_up(Name, left(Kind)) of
        {ok, Members} ->
            Untried = [Member || Member <- Members, not lists:keymember(Member, 1, Tried)],
            try_members(late_last(Untried) ++ Rest, Kind, Function, Args, Tried);
        {error, Why} ->
            try_members(Rest, Kind, Function, Args, [{Name, Why} | Tried])
    end;
try_members([Member | Rest], Kind, Function, Args, Tried) ->
    case call(Member, Kind, Function, Args, Rest) of
        {answer, Answer} ->
            _ = [persistent_term:erase({?MODULE, late, Member}) || is_late(Member)],
            _ = supervisorring_settings:get(members) =:= [] orelse remember(Member),
            case lists:keymember(may_have_done_it, 2, Tried) of
                true -> supervisorring_change:again(Function, Args, Answer);
                false -> Answer
            end;
        {next, may_have_done_it = Why} when Function =:= start_child ->
            [Sup, Spec] = Args,
            Again = [Sup, supervisorring_change:next_attempt(Spec, ?ATTEMPTS_OF_A_MEMBER)],
            try_members(Rest, Kind, Function, Again, [{Member, Why} | Tried]);
        {next, Why} ->
            try_members(Rest, Kind, Function, Args, [{Member, Why} | Tried]);
        {no_answer, Why} ->
            exit({Why, {supervisorring, Function, Args}})
    end.

call(Member, Kind, Function, Args, Others) ->
    GiveUp = case {Kind, Others} of {{ask, _}, [_ | _]} -> [suspect, down]; _ -> [] end,
    MustServe = Others =/= [] andalso needs_check(Member, Function, Args),
    Call = fun() -> call_checked(Member, MustServe, Kind, Function, Args) end,
    Left = left(Kind),
    case supervisorring_step:connect(Member, Left, GiveUp) of
        ignored -> {next, this_node_is_not_alive};
        _ when Left =:= 0 -> {next, timeout};
        true -> call_connected(Member, Kind, Function, Call, GiveUp);
        false -> mark_late(Member), {next, nodedown}
    end.

%% An explanation and a definition do not depend on whether their member serves.
needs_check(Member, Function, [Sup | _]) when is_atom(Sup), Function =/= explain,
                                              Function =/= definition ->
    supervisorring_liveness:ms_since_reply({serves, Member}) >= ?SERVING_CHECK_MS;
needs_check(_Member, _Function, _Args) ->
    false.

%% Only the question of a configured client travels together with the checks. Members that stop
%% pass questions on to each other, and each step would double them.
call_checked(Member, MustServe, {Kind, _}, Function, Args) ->
    Cluster = supervisorring_affinity:ask(Member),
    Send = fun() -> erpc:send_request(Member, supervisorring, Function, Args) end,
    Early = [Send() || Kind =:= ask, not supervisorring_member:is_here(),
                       supervisorring_settings:get(members) =/= []],
    _ = [check_serving(Member) || MustServe],
    supervisorring_affinity:check(Cluster),
    case Early of
        [Request] -> erpc:receive_response(Request);
        [] -> erpc:call(Member, supervisorring, Function, Args)
    end.

%% The request itself shows any other trouble.
check_serving(Member) ->
    Serves = try erpc:call(Member, supervisorring, is_serving, [], ?SERVING_CHECK_MS)
             catch _:_ -> unknown
             end,
    case Serves of
        false -> throw({?MODULE, not_serving});
        _ -> supervisorring_liveness:replied({serves, Member})
    end.

ask_ms(Function) when Function =:= which_children; Function =:= count_children -> ?LIST_TIMEOUT_MS;
ask_ms(_Function) -> ?ASK_TIMEOUT_MS.

call_connected(Member, {Kind, _} = Time, Function, Call, GiveUp) ->
    Timeout = case Kind of ask -> min(left(Time), ask_ms(Function)); change -> left(Time) end,
    try supervisorring_step:run(Member, Call, Timeout, GiveUp) of
        {ok, {error, {no_program, left}}} -> {next, left};
        {ok, undefined} when Function =:= definition -> {next, noproc};
        {ok, Answer} -> {answer, Answer};
        {error, _} -> mark_late(Member), unanswered(Kind, timeout)
    catch
        throw:{?MODULE, not_serving} -> mark_late(Member), {next, not_serving};
        throw:{supervisorring_affinity, Why} -> mark_late(Member), {next, Why};
        error:{erpc, Why} -> unanswered(Kind, Why);
        exit:{exception, noproc} -> {next, noproc};
        exit:{exception, {noproc, _}} -> {next, noproc};
        %% No member (any more): its application has stopped, as that of a BEAM on its way down.
        exit:{exception, {{no_member, _}, {supervisorring, _, _}}} -> {next, no_member};
        exit:{exception, {{no_program, _}, {supervisorring, _, _}}} when Kind =:= ask ->
            {next, no_program};
        exit:{exception, {Stopped, {supervisorring, _, _}}}
          when Stopped =:= shutdown; Stopped =:= killed -> unanswered(Kind, noconnection);
        %% Its tables have gone with its application.
        error:{exception, badarg, [{ets, _, _, _} | _]} -> unanswered(Kind, noconnection);
        exit:{signal, _Killed} -> unanswered(Kind, noconnection);
        error:{exception, undef, [{supervisorring, Function, _, _} | _]} -> {next, undef};
        %% A member that is about to join.
        exit:{exception, {{no_member_up, all}, _}} when Kind =:= ask -> {next, not_up};
        exit:{exception, Reason} -> exit(Reason);
        error:{exception, Reason, _Stack} -> error(Reason)
    end.

%% notsup: the member's connection does not know erpc, so nothing was sent.
unanswered(_Kind, notsup) -> {next, notsup};
unanswered(Kind, unsupported_term) ->
    Reason = {unsupported_term, <<"a C node cannot hold it, and has logged why">>},
    case Kind of
        ask -> {no_answer, Reason};
        change -> {answer, {error, Reason}}
    end;
unanswered(ask, noconnection) -> {next, nodedown};
unanswered(ask, Why) -> {next, Why};
unanswered(change, noconnection) -> {next, may_have_done_it};
unanswered(change, Why) -> {no_answer, Why}.

%% A member asks only hosts, since any other member would forward the request again. A node on
%% standby does not pass off the status of another as its own, for it may be about to join.
candidates(Args) ->
    supervisorring_job:start_distribution(),
    Configured = case supervisorring_member:is_here() of true -> []; false -> configured() end,
    Targets = case supervisorring_discovery:is_enabled() andalso Args of
                  false -> [];
                  [Sup | _] when is_atom(Sup) -> [{supervisor, Sup}];
                  _ -> [any || supervisorring_config:role() =:= client]
              end,
    Cached = [Host || Target <- Targets, Host <- supervisorring_discovery:cached(Target),
                      not is_late(Host)],
    lists:uniq(Cached ++ late_last(Configured)) ++ [{discover, Target} || Target <- Targets].

%% A member that hangs would otherwise use up the time of every request.
late_last(Members) ->
    {Late, Others} = lists:partition(fun is_late/1, Members),
    Others ++ lists:sort(fun(A, B) -> late_since(A) =< late_since(B) end, Late).

is_late(Member) -> late_since(Member) =/= false.

late_since(Member) -> persistent_term:get({?MODULE, late, Member}, false).

%% A member that is gone for good never clears its mark, so a new one displaces the oldest.
mark_late(Member) ->
    Marks = [{-Since, Key} || not is_late(Member),
                              {{?MODULE, late, _} = Key, Since} <- persistent_term:get()],
    _ = [persistent_term:erase(Key)
         || {Place, {_, Key}} <- lists:enumerate(lists:sort(Marks)), Place >= ?MAX_LATE],
    persistent_term:put({?MODULE, late, Member}, erlang:unique_integer([monotonic, positive])).

%% The member that answered last, then the others in the order configured; first those that are
%% connected. The address of one that is gone may answer nothing at all, and that takes 7 s. This
%% node itself is left out: it would only ask itself again.
configured() ->
    Members = lists:uniq(supervisorring_settings:get(members)) -- [node()],
    Nodes = nodes(connected),
    Connected = [Node || Member <- Members, Node <- Nodes, stands_for(Member, Node)],
    Last = persistent_term:get(?MODULE, undefined),
    First = [Last || lists:member(Last, Connected)] ++ lists:delete(Last, Connected),
    First ++ (Members -- First).

stands_for(Member, Node) when is_atom(Member) -> Member =:= Node;
stands_for(Name, Node) -> element(1, parts(Name)) =:= element(1, parts(Node)).

%% The nodes at the addresses of a host, without this one.
look_up(Name, Timeout) ->
    {Called, Host} = parts(Name),
    {_, OwnHost} = parts(node()),
    Family = case lists:member($:, OwnHost) of true -> inet6; false -> inet end,
    case inet:getaddrs(Host, Family, Timeout) of
        {ok, Addresses} ->
            {ok, [list_to_atom(Called ++ "@" ++ inet:ntoa(Address)) || Address <- Addresses]
                 -- [node()]};
        {error, _} = Error ->
            Error
    end.

%% What stands before and behind the @. Nodes of "dns:HOST" are called as this one.
parts(Node) when is_atom(Node) ->
    [Called, Host] = string:split(atom_to_list(Node), "@"),
    {Called, Host};
parts(Name) ->
    "dns:" ++ Rest = unicode:characters_to_list(Name),
    case string:split(Rest, "@") of
        [Called, Host] -> {Called, Host};
        [Host] -> {element(1, parts(supervisorring_job:release_node())), Host}
    end.

remember(Member) ->
    persistent_term:put(?MODULE, Member).
