%% Calls that bring a child into a state by several changes, between which others may change it too.
-module(supervisorring_ensure).

-export([started/2, removed/2]).

-define(ATTEMPTS, 20).
-define(PAUSE_MS, 25).
-define(ASK_MS, 5000).

-spec started(supervisorring:sup(), supervisorring:child_spec()) -> {ok, pid()} | {error, term()}.
started(Sup, Spec) ->
    repeat(fun() -> start(Sup, Spec) end, ?ATTEMPTS).

start(Sup, Spec) ->
    case supervisorring:start_child(Sup, Spec) of
        {error, {already_started, Pid}} when is_pid(Pid) -> {ok, Pid};
        {error, {already_started, _}} -> {again, restarting};
        {error, already_present} -> restart(Sup, supervisorring_specs:id(Spec));
        Result -> with_pid(Result)
    end.

%% A child in backoff stays there, or each caller would make another attempt.
restart(Sup, Id) ->
    case is_failing(Sup, Id) orelse supervisorring:restart_child(Sup, Id) of
        true -> {error, restarting};
        {error, Why} when Why =:= running; Why =:= restarting; Why =:= not_found -> {again, Why};
        Result -> with_pid(Result)
    end.

is_failing(Sup, Id) ->
    try erpc:call(supervisorring:find(Sup, Id), supervisorring, explain, [Sup, Id], ?ASK_MS) of
        #{failure := #{}} -> true;
        _ -> false
    catch
        _:_OwnerIsGone -> false
    end.

%% A handler's add/1 may have put something else in place of `ok'.
with_pid({error, _} = Error) -> Error;
with_pid(Started) when is_pid(element(2, Started)) -> {ok, element(2, Started)};
with_pid(_Ignored) -> {error, ignore}.

-spec removed(supervisorring:sup(), supervisorring:id()) -> ok | {error, term()}.
removed(Sup, Id) ->
    case supervisorring_context:delete_if_own({Sup, Id}) of
        true -> ok;
        false -> repeat(fun() -> remove(Sup, Id) end, ?ATTEMPTS)
    end.

%% A change of membership starts a terminated child again. A temporary one is gone when it ends.
remove(Sup, Id) ->
    case supervisorring:terminate_child(Sup, Id) of
        ok ->
            case supervisorring:delete_child(Sup, Id) of
                {error, Why} when Why =:= running; Why =:= restarting -> {again, Why};
                {error, not_found} -> ok;
                {error, _} = Error -> Error;
                _Deleted -> ok
            end;
        Error ->
            Error
    end.

repeat(Attempt, Left) ->
    case Attempt() of
        {again, Why} when Left =:= 1 -> {error, Why};
        {again, _} -> timer:sleep(?PAUSE_MS), repeat(Attempt, Left - 1);
        Result -> Result
    end.
