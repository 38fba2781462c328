%% @doc Gives a test servers on demand of its own, without a ring. The application's calls reach
%% them, and the test decides when saved messages arrive and when time passes.
%%
%% The sandbox serves the process that starts it, the processes that this one spawns, and those that
%% have it in `$callers'. In Elixir, use `Supervisorring.Sandbox'.
-module(supervisorring_sandbox).

-include("../supervisorring.hrl").
-include("../server/supervisorring_test.hrl").

-export([start/1, stop/0, settle/0, advance/1]).

%% @doc Starts an empty sandbox with these supervisors, each with the module of its servers. It ends
%% with the calling process. Requests for any other supervisor still go to the ring.
-spec start(Supervisors :: [{supervisorring:sup(), module()}]) -> ok.
start(Supervisors) when is_list(Supervisors) ->
    lists:foreach(fun check/1, Supervisors),
    case supervisorring_test_scope:own() of
        undefined ->
            Scope = supervisorring_sandbox_owner:start(maps:from_list(Supervisors)),
            supervisorring_test_scope:enter(Scope);
        #scope{} ->
            refuse(already_in_a_sandbox, <<"one sandbox for a process; stop the last one first">>)
    end;
start(Other) ->
    refuse({bad_supervisors, Other}, <<"a list of pairs of a name and a module">>).

check({Sup, Module}) when is_atom(Sup), is_atom(Module) ->
    case supervisorring_code:is_callable(Module, init, 1) of
        true -> ok;
        false ->
            refuse({not_a_server, Module},
                   <<"the module of a server on demand; a C++ class needs a stand-in">>)
    end;
check(Other) ->
    refuse({bad_supervisor, Other}, <<"a pair of a name and a module">>).

%% @doc Ends the sandbox that the calling process has started, so that it can start another one.
-spec stop() -> ok.
stop() ->
    case supervisorring_test_scope:own() of
        undefined ->
            refuse(no_sandbox, <<"a process that has started a sandbox">>);
        Scope ->
            supervisorring_test_scope:leave(),
            supervisorring_sandbox_owner:stop(Scope)
    end.

%% @doc Returns when the servers have handled all casts, saved messages and due timers, including
%% those that their handlers have added. It does not wait for tasks.
%%
%% If a handler crashes, all else is still delivered, and the function then exits with
%% `{Reason, {delivering, Message, {Sup, Id}}}'. That message or timer stays pending.
-spec settle() -> ok.
settle() -> advance(0).

%% @doc Moves the clock of all servers on. It stops at the time of each timer and of each postponed
%% message, and does what `settle/0' does there.
-spec advance(Milliseconds :: non_neg_integer()) -> ok.
advance(Milliseconds) when is_integer(Milliseconds), Milliseconds >= 0 ->
    case supervisorring_sandbox_dispatcher:run(Milliseconds, scope_of_test()) of
        ok ->
            ok;
        {failed, Reason, Target, Message} ->
            exit({Reason, {delivering, Message, Target}});
        {endless, Servers} ->
            refuse({does_not_settle, Servers}, <<"servers whose messages come to an end">>)
    end;
advance(Other) ->
    refuse({bad_delay, Other}, milliseconds).

%% A callback would wait for its own server.
scope_of_test() ->
    case {get(?HANDLER_KEY), supervisorring_test_scope:find()} of
        {undefined, #scope{owner = Owner} = Scope} when is_pid(Owner) -> Scope;
        {undefined, _} -> refuse(no_sandbox, <<"a test that has started a sandbox">>);
        _ -> refuse(in_a_handler, <<"the process of the test">>)
    end.

-spec refuse(What :: term(), Expected :: term()) -> no_return().
refuse(What, Expected) -> error({supervisorring, What, {expected, Expected}}).
