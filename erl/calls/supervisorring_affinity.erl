%% Keeps a client with the cluster that it has used. The members judge its token
%% (cnode/api/admin/cluster_requests.h), each at most once a second.
-module(supervisorring_affinity).

-export([new/0, ask/1, check/1]).

-type question() :: {node(), erpc:request_id()} | none.

-define(VALID_MS, 1000).

%% Creates the table of {token, Token} for the calling process.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public]),
    ok.

-spec ask(node()) -> question().
ask(Member) ->
    case ets:whereis(?MODULE) =/= undefined andalso
             supervisorring_liveness:ms_since_reply({cluster, Member}) >= ?VALID_MS of
        true -> {Member, erpc:send_request(Member, supervisorring, stay_in_cluster, [token()])};
        false -> none
    end.

%% Waits for the answer. Throws {supervisorring_affinity, other_cluster} if the member is in one.
-spec check(question()) -> ok.
check(none) ->
    ok;
check({Member, Request}) ->
    try erpc:receive_response(Request) of
        other_cluster ->
            throw({?MODULE, other_cluster});
        {ok, Token} ->
            _ = try ets:insert(?MODULE, {token, Token}) catch error:badarg -> false end,
            supervisorring_liveness:replied({cluster, Member});
        _HasLeft ->
            ok
    catch
        %% The request itself shows any trouble.
        _:_ -> ok
    end.

%% A member stays with its own cluster, also for the supervisors that it does not run.
token() ->
    try
        true = supervisorring_member:is_here(),
        {ok, Own} = supervisorring_inputs:request(stay_in_cluster, [none]),
        Own
    catch
        _:_ -> proplists:get_value(token, ets:tab2list(?MODULE), none)
    end.
