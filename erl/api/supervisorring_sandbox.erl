%% @doc Gives a test its own servers on demand, without a ring. Your application reaches them with
%% its usual calls, and the test decides when saved messages arrive and when time passes.
%%
%% {@link 'Elixir.Supervisorring.Sandbox'} has the same functions, and its entries have their rules,
%% options and errors. The examples use the module `counter' of the guide "Testing".
-module(supervisorring_sandbox).

-include("../supervisorring.hrl").
-include("../server/supervisorring_test.hrl").

-export([start/1, start/2, allow/2, stop/0, settle/0, advance/1]).

-export_type([process/0]).

-type process() :: pid() | atom() | {global, term()} | {via, module(), term()}.
%% A process of this node, or its registered name.

%% This is the default of supervisorring_plain.
-define(PASSIVATE_AFTER_MS, 300000).

%% @doc The same as `start(Supervisors, [])'. See {@link 'Elixir.Supervisorring.Sandbox':start/1}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]).  % => ok
%% '''
-spec start(Supervisors :: [{supervisorring:sup(), module()}]) -> ok.
start(Supervisors) -> start(Supervisors, []).

%% @doc Starts an empty sandbox for these supervisors, each with the module or C++ class of its
%% servers. See {@link 'Elixir.Supervisorring.Sandbox':start/2}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]),
%% supervisorring:call(counters, home, get).  % => 0
%% '''
-spec start(Supervisors :: [{supervisorring:sup(), module()}], Options :: [{strict, boolean()}]) ->
          ok.
start(Supervisors, Options) when is_list(Supervisors) ->
    lists:foreach(fun check/1, Supervisors),
    Checked = supervisorring_options:check(Options, #{strict => boolean}),
    IsStrict = proplists:get_value(strict, Checked, true),
    case supervisorring_test_scope:own() of
        undefined ->
            open(maps:from_list(Supervisors), IsStrict);
        #scope{} ->
            refuse(already_in_a_sandbox, <<"one sandbox for a process; stop the last one first">>)
    end;
start(Other, _Options) ->
    refuse({bad_supervisors, Other}, <<"a list of pairs of a name and a module">>).

open(Servers, IsStrict) ->
    Strict = [Sup || IsStrict, Sup <- maps:keys(Servers)],
    lists:foreach(fun supervisorring_test_scope:guard/1, Strict),

    Scope = (supervisorring_test_scope:new())#scope{servers = Servers, is_strict = IsStrict,
                                                    test = self()},
    PassivateAfter = maps:from_list([{Sup, passivate_after(Sup)} || Sup <- Strict]),
    supervisorring_test_scope:enter(supervisorring_sandbox_owner:start(Scope, PassivateAfter)).

passivate_after(Sup) ->
    case supervisorring_supervisors:definition(Sup) of
        #{flags := #{on_demand := _} = Flags} -> maps:get(passivate_after, Flags, infinity);
        _DoesNotRunHere -> ?PASSIVATE_AFTER_MS
    end.

check({Sup, Module}) when is_atom(Sup), is_atom(Module) ->
    case supervisorring_code:is_callable(Module, init, 1) orelse
             supervisorring_test_workers:is_class(Module) of
        true -> ok;
        false ->
            refuse({not_a_server, Module}, <<"the module or the C++ class of a server on demand">>)
    end;
check(Other) ->
    refuse({bad_supervisor, Other}, <<"a pair of a name and a module">>).

%% @doc Lets another process and its descendants use the sandbox of `Test'. See
%% {@link 'Elixir.Supervisorring.Sandbox':allow/2}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]),
%% supervisorring_sandbox:allow(self(), my_app_cache).  % => ok
%% '''
-spec allow(Test :: process(), Process :: process()) -> ok.
allow(Test, Process) ->
    case supervisorring_test_scope:find(pid_of(Test)) of
        #scope{owner = Owner} = Scope when is_pid(Owner) ->
            Pid = pid_of(Process),
            check_free(Pid, Scope),
            supervisorring_sandbox_owner:allow(Pid, Scope);
        _ ->
            refuse(no_sandbox, <<"a test that has started a sandbox">>)
    end.

pid_of(Process) ->
    case lookup(Process) of
        Pid when is_pid(Pid), node(Pid) =:= node() -> Pid;
        _ -> refuse({bad_process, Process}, <<"a process of this node, or its registered name">>)
    end.

lookup(Name) when is_atom(Name) -> whereis(Name);
lookup({global, Name}) -> global:whereis_name(Name);
lookup({via, Module, Name}) -> Module:whereis_name(Name);
lookup(Other) -> Other.

check_free(Pid, #scope{owner = Own}) ->
    case supervisorring_test_scope:find(Pid) of
        #scope{owner = Own} ->
            ok;
        #scope{owner = Other, test = Test} when is_pid(Other) ->
            await_end(Other, Test, Pid);
        _ ->
            check_not_a_server(Pid)
    end.

%% The sandbox of the previous test may still be ending, and would take this allowance with it.
await_end(Owner, Test, Pid) ->
    case is_process_alive(Test) of
        true ->
            refuse({in_another_sandbox, Pid},
                   <<"a process that no other running test uses; such tests cannot be async">>);
        false ->
            Monitor = monitor(process, Owner),
            receive {'DOWN', Monitor, _, _, _} -> ok end
    end.

%% Its timers and messages go to the ring's store, whatever its calls reach.
check_not_a_server(Pid) ->
    case maps:from_list(supervisorring_identity:dictionary(Pid)) of
        #{?HANDLER_KEY := _} -> refuse_server(Pid);
        #{'$initial_call' := {supervisorring_server, init, 1}} -> refuse_server(Pid);
        #{} -> ok
    end.

-spec refuse_server(pid()) -> no_return().
refuse_server(Pid) ->
    refuse({bad_process, Pid}, <<"no server on demand; start the sandbox with its supervisor">>).

%% @doc Ends the sandbox that the calling process has started. See
%% {@link 'Elixir.Supervisorring.Sandbox':stop/0}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]),
%% supervisorring_sandbox:stop().  % => ok
%% '''
-spec stop() -> ok.
stop() ->
    case supervisorring_test_scope:own() of
        undefined ->
            refuse(no_sandbox, <<"a process that has started a sandbox">>);
        Scope ->
            supervisorring_test_scope:leave(),
            supervisorring_sandbox_owner:stop(Scope)
    end.

%% @doc Returns when the servers have handled all casts, saved messages and due timers. See
%% {@link 'Elixir.Supervisorring.Sandbox':settle/0}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]),
%% supervisorring:call(counters, home, {add_in, 0}),
%% supervisorring_sandbox:settle(),
%% supervisorring:call(counters, home, get).  % => 1
%% '''
-spec settle() -> ok.
settle() -> advance(0).

%% @doc Moves the clock of all servers forward, and fires their timers. See
%% {@link 'Elixir.Supervisorring.Sandbox':advance/1}.
%% ```
%% supervisorring_sandbox:start([{counters, counter}]),
%% supervisorring:call(counters, home, {add_in, 60000}),
%% supervisorring_sandbox:advance(60000),
%% supervisorring:call(counters, home, get).  % => 1
%% '''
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
