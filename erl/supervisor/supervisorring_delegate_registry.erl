%% Finds the delegates of a C++ child (supervisorring_delegate) on all BEAM members.
%%
%% They are advertised in a :pg scope, which a congested connection to any member suspends. So a
%% helper advertises each delegate, and a table lists those of this node.
-module(supervisorring_delegate_registry).

-export([new/0, child_specs/0, add/1, known/1, search/1, local/1]).

-type key() :: {supervisorring:child_name(), supervisorring_delegate:membership()}.

-define(RETRY_MS, 100).
-define(SEARCH_MS, 500).

-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, bag]),
    ok.

-spec child_specs() -> [supervisor:child_spec()].
child_specs() -> [#{id => Scope, start => {pg, start_link, [Scope]}} || Scope <- scopes()].

%% A scope of OTP 29 crashes its namesakes on OTP 25, even outside the ring. The releases between
%% may meet both.
scopes() ->
    Release = list_to_integer(erlang:system_info(otp_release)),
    [supervisorring_delegates || Release < 29] ++ [supervisorring_delegates_26 || Release >= 26].

%% Registers the calling process until it exits.
-spec add(key()) -> ok.
add(Key) ->
    Delegate = self(),
    Entry = {Key, Delegate},
    true = ets:insert(?MODULE, Entry),
    _ = spawn(fun() ->
        _ = monitor(process, Delegate),
        _ = [advertise(Scope, Entry) || Scope <- scopes()],
        keep_advertised(Entry)
    end),
    ok.

advertise(Scope, {Key, Delegate}) ->
    _ = monitor(process, Scope),
    try pg:join(Scope, Key, Delegate)
    catch exit:_ScopeIsDown -> ok
    end.

%% A scope that has been restarted has forgotten its members.
keep_advertised({_Key, Delegate} = Entry) ->
    receive
        {'DOWN', _, process, {Scope, _Node}, _} ->
            timer:sleep(?RETRY_MS),
            advertise(Scope, Entry),
            keep_advertised(Entry);
        {'DOWN', _, process, Delegate, _} ->
            try ets:delete_object(?MODULE, Entry)
            catch error:badarg -> true
            end
    end.

-spec local(key()) -> [pid()].
local(Key) -> [Pid || {_, Pid} <- ets:lookup(?MODULE, Key)].

%% Returns at once, and misses the delegates that another node has not advertised yet.
-spec known(key()) -> [pid()].
known(Key) ->
    lists:uniq(local(Key) ++ [Pid || Scope <- scopes(), Pid <- pg:get_members(Scope, Key)]).

%% Asks all members at once. C nodes and legacy nodes answer with an error.
-spec search(key()) -> [pid()].
search(Key) ->
    Up = [Node || Node <- nodes(), supervisorring_liveness:status(Node) =:= up],
    Answers = supervisorring_remote:multicall(Up, ?MODULE, local, [Key], ?SEARCH_MS),
    [Pid || {ok, Pids} <- Answers, Pid <- Pids].
