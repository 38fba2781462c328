%% Stands in for the supervisors of one test. It owns the tables of the servers, starts them on
%% demand, and kills them when the test ends.
%%
%% It never waits for a server, since an activation may call other servers. Each instance has a
%% parent process that waits instead. While an instance starts or ends, the requests for it wait.
-module(supervisorring_sandbox_owner).
-behaviour(gen_server).

-include("supervisorring_test.hrl").

-export([start/1, stop/1, activate/4, cast/3, await/2, whereis/2, terminate_server/2, remove/2]).
-export([instances/1, tables/1, table/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().
-type request() :: {activate, Callers :: [pid()]} | {cast, term(), Callers :: [pid()]}
                 | await | terminate | remove.

-record(instance, {parent :: pid(),
                   pid = starting :: starting | pid(),
                   is_ending = false :: boolean(),
                   waiting = [] :: [{request(), gen_server:from() | none}]}). % the newest first

-record(sandbox, {scope :: scope(),
                  callers :: [pid()], % the test, and those for which it works
                  tables = #{} :: #{name() => ets:table()},
                  instances = #{} :: #{name() => #instance{}}}).

%% This is the default of a child spec.
-define(SHUTDOWN_MS, 5000).

%% The sandbox ends with the calling process.
-spec start(#{supervisorring:sup() => module()}) -> scope().
start(Servers) ->
    Scope = (supervisorring_test_scope:new())#scope{servers = Servers},
    {ok, Owner} = gen_server:start(?MODULE, {Scope, supervisorring_callers:own()}, []),
    Scope#scope{owner = Owner}.

-spec stop(scope()) -> ok.
stop(#scope{owner = Owner}) -> gen_server:stop(Owner).

%% All other functions exit with {sandbox_ended, _} once the sandbox has ended.
-spec activate(name(), Callers :: [pid()], timeout(), scope()) ->
          {ok, pid()} | {error, Reason :: term()}.
activate(Name, Callers, Timeout, Scope) -> ask({for, Name, {activate, Callers}}, Timeout, Scope).

%% It does not wait for the activation, which may be what sends the cast.
-spec cast(name(), Request :: term(), scope()) -> ok.
cast(Name, Request, Scope) -> ask({cast, Name, Request, supervisorring_callers:own()}, Scope).

%% Returns the server's pid once it has started or ended.
-spec await(name(), scope()) -> pid() | undefined.
await(Name, Scope) -> ask({for, Name, await}, Scope).

-spec whereis(name(), scope()) -> pid() | undefined.
whereis(Name, Scope) -> ask({whereis, Name}, Scope).

-spec terminate_server(name(), scope()) -> ok.
terminate_server(Name, Scope) -> ask({for, Name, terminate}, Scope).

%% Terminates the server, and erases what it has saved unless that includes unsent messages.
-spec remove(name(), scope()) -> ok | has_messages.
remove(Name, Scope) -> ask({for, Name, remove}, Scope).

%% It includes those that start or end.
-spec instances(scope()) -> [name()].
instances(Scope) -> ask(instances, Scope).

-spec tables(scope()) -> [{name(), ets:table()}].
tables(Scope) -> ask(tables, Scope).

-spec table(name(), scope()) -> {ok, ets:table()} | error.
table(Name, Scope) -> ask({table, Name}, Scope).

ask(Request, Scope) -> ask(Request, infinity, Scope).

ask(Request, Timeout, #scope{owner = Owner}) ->
    try
        gen_server:call(Owner, Request, Timeout)
    catch
        exit:{timeout, _} -> exit({timeout, {supervisorring, call, []}});
        exit:{_Reason, {gen_server, call, _}} -> exit({sandbox_ended, {supervisorring, call, []}})
    end.

%% The process

-spec init({scope(), Callers :: [pid(), ...]}) -> {ok, #sandbox{}}.
init({Scope, [Test | _] = Callers}) ->
    process_flag(trap_exit, true),
    _ = monitor(process, Test),
    {ok, #sandbox{scope = Scope#scope{owner = self()}, callers = Callers}}.

-spec handle_call(term(), gen_server:from(), #sandbox{}) ->
          {reply, term(), #sandbox{}} | {noreply, #sandbox{}}.
handle_call({for, Name, Request}, From, Sandbox) ->
    {noreply, serve(Name, {Request, From}, Sandbox)};
handle_call({cast, Name, Request, Callers}, _From, Sandbox) ->
    {reply, ok, serve(Name, {{cast, Request, Callers}, none}, Sandbox)};
handle_call({whereis, Name}, _From, Sandbox) ->
    case status(Name, Sandbox) of
        {running, Pid} -> {reply, Pid, Sandbox};
        _ -> {reply, undefined, Sandbox}
    end;
handle_call(instances, _From, #sandbox{instances = Instances} = Sandbox) ->
    {reply, maps:keys(Instances), Sandbox};
handle_call(tables, _From, #sandbox{tables = Tables} = Sandbox) ->
    {reply, maps:to_list(Tables), Sandbox};
handle_call({table, Name}, _From, #sandbox{tables = Tables} = Sandbox) ->
    {reply, maps:find(Name, Tables), Sandbox}.

%% The parents of the instances report these.
-spec handle_cast({started, name(), {ok, pid()} | {error, term()}} | {ended, name(), term()},
                  #sandbox{}) -> {noreply, #sandbox{}}.
handle_cast({started, Name, {ok, Pid}}, #sandbox{instances = Instances} = Sandbox) ->
    #{Name := #instance{waiting = Waiting} = Instance} = Instances,
    Running = set_instance(Name, Instance#instance{pid = Pid, waiting = []}, Sandbox),
    {noreply, serve_all(Name, Waiting, Running)};
handle_cast({started, Name, {error, Reason}}, Sandbox) ->
    {Waiting, Rest} = take_instance(Name, Sandbox),
    {Failed, Others} = lists:partition(fun needs_instance/1, Waiting),
    lists:foreach(fun(Each) -> fail(Name, Each, Reason) end, Failed),
    {noreply, serve_all(Name, Others, Rest)};
handle_cast({ended, Name, Reason}, #sandbox{tables = Tables} = Sandbox) ->
    case Reason of
        {shutdown, erased} -> supervisorring_test_table:clear(map_get(Name, Tables));
        _ -> ok
    end,
    {Waiting, Rest} = take_instance(Name, Sandbox),
    {noreply, serve_all(Name, Waiting, Rest)}.

-spec handle_info(term(), #sandbox{}) -> {noreply, #sandbox{}} | {stop, term(), #sandbox{}}.
handle_info({passivate, Name, Pid}, Sandbox) ->
    case status(Name, Sandbox) of
        {running, Pid} ->
            gen_server:cast(Pid, '$passivate'),
            {noreply, mark_ending(Name, Sandbox)};
        _ ->
            {noreply, Sandbox}
    end;
handle_info({'EXIT', _Parent, normal}, Sandbox) ->
    {noreply, Sandbox};
handle_info({'EXIT', _Parent, Reason}, Sandbox) ->
    {stop, Reason, Sandbox};
handle_info({'DOWN', _, process, _Test, _}, Sandbox) ->
    {stop, normal, Sandbox}.

%% No callback may run after the test, whose mocks are gone by now.
-spec terminate(Reason :: term(), #sandbox{}) -> ok.
terminate(_Reason, #sandbox{instances = Instances}) ->
    Pids = [Each || #instance{pid = Pid, parent = Parent} <- maps:values(Instances),
                    Each <- [Pid, Parent], is_pid(Each)],
    Monitors = [monitor(process, Pid) || Pid <- Pids],
    lists:foreach(fun(Pid) -> exit(Pid, kill) end, Pids),
    lists:foreach(fun(Monitor) -> receive {'DOWN', Monitor, _, _, _} -> ok end end, Monitors).

%% Requests for one server

serve_all(Name, NewestFirst, Sandbox) ->
    lists:foldr(fun(Waiter, Acc) -> serve(Name, Waiter, Acc) end, Sandbox, NewestFirst).

serve(Name, {Request, From} = Waiter, Sandbox) ->
    case {status(Name, Sandbox), Request} of
        {changing, _} -> wait(Name, Waiter, Sandbox);
        {{running, Pid}, {activate, _}} -> reply(From, {ok, Pid}, Sandbox);
        {{running, Pid}, await} -> reply(From, Pid, Sandbox);
        {{running, Pid}, {cast, Message, Callers}} ->
            supervisorring_front:cast(Pid, Message, Callers),
            Sandbox;
        {{running, _}, _TerminateOrRemove} -> wait(Name, Waiter, shut_down(Name, Sandbox));
        {passive, {activate, Callers}} -> wait(Name, Waiter, launch(Name, Callers, Sandbox));
        {passive, {cast, _, Callers}} -> wait(Name, Waiter, launch(Name, Callers, Sandbox));
        {passive, await} -> reply(From, undefined, Sandbox);
        {passive, terminate} -> reply(From, ok, Sandbox);
        {passive, remove} -> reply(From, erase_record(Name, Sandbox), Sandbox)
    end.

%% The parent of an instance that has just ended has yet to report that.
status(Name, #sandbox{instances = Instances}) ->
    case Instances of
        #{Name := #instance{pid = Pid, is_ending = false}} when is_pid(Pid) ->
            case is_process_alive(Pid) of
                true -> {running, Pid};
                false -> changing
            end;
        #{Name := #instance{}} -> changing;
        #{} -> passive
    end.

reply(From, Reply, Sandbox) ->
    gen_server:reply(From, Reply),
    Sandbox.

needs_instance({{activate, _}, _From}) -> true;
needs_instance({{cast, _, _}, _From}) -> true;
needs_instance(_Waiter) -> false.

fail(_Name, {{activate, _}, From}, Reason) ->
    gen_server:reply(From, {error, Reason});
fail(Name, {{cast, _, _}, none}, Reason) ->
    supervisorring_casts:undelivered(Name, Reason).

erase_record(Name, #sandbox{tables = Tables}) ->
    case Tables of
        #{Name := Table} ->
            Rows = supervisorring_test_rows:read(supervisorring_test_table:side_rows(Table)),
            case [Row || #row{queue = {message, _}} = Row <- Rows] of
                [] -> supervisorring_test_table:clear(Table);
                [_ | _] -> has_messages
            end;
        #{} ->
            ok
    end.

%% Instances

wait(Name, Waiter, #sandbox{instances = Instances} = Sandbox) ->
    #{Name := #instance{waiting = Waiting} = Instance} = Instances,
    set_instance(Name, Instance#instance{waiting = [Waiter | Waiting]}, Sandbox).

shut_down(Name, #sandbox{instances = Instances} = Sandbox) ->
    #{Name := #instance{parent = Parent}} = Instances,
    Parent ! shutdown,
    mark_ending(Name, Sandbox).

mark_ending(Name, #sandbox{instances = Instances} = Sandbox) ->
    set_instance(Name, (map_get(Name, Instances))#instance{is_ending = true}, Sandbox).

set_instance(Name, Instance, #sandbox{instances = Instances} = Sandbox) ->
    Sandbox#sandbox{instances = Instances#{Name => Instance}}.

take_instance(Name, #sandbox{instances = Instances} = Sandbox) ->
    {#instance{waiting = Waiting}, Rest} = maps:take(Name, Instances),
    {Waiting, Sandbox#sandbox{instances = Rest}}.

launch(Name, Callers, #sandbox{tables = Tables} = Sandbox) when not is_map_key(Name, Tables) ->
    Table = ets:new(supervisorring_test_table, [public, ordered_set]),
    supervisorring_test_table:clear(Table),
    launch(Name, Callers, Sandbox#sandbox{tables = Tables#{Name => Table}});
launch({Sup, _} = Name, Callers, #sandbox{scope = Scope, tables = Tables} = Sandbox) ->
    #scope{owner = Owner, servers = #{Sup := Module}} = Scope,
    Host = supervisorring_host:test(Name, map_get(Name, Tables), Scope, Sandbox#sandbox.callers),
    Parent = spawn_link(fun() -> run_instance(Owner, Module, Host, Callers) end),
    set_instance(Name, #instance{parent = Parent}, Sandbox).

%% This runs in the parent.
run_instance(Owner, Module, Host, Callers) ->
    process_flag(trap_exit, true),
    Name = supervisorring_host:child(Host),
    Started = supervisorring_front:start_link(Module, infinity, Host, Callers),
    gen_server:cast(Owner, {started, Name, Started}),

    case Started of
        {ok, Pid} -> gen_server:cast(Owner, {ended, Name, await_exit(Pid, infinity)});
        {error, _} -> ok
    end.

await_exit(Pid, Ms) ->
    receive
        {'EXIT', Pid, Reason} -> Reason;
        {'EXIT', _Owner, _} -> await_exit(Pid, 0);
        shutdown -> exit(Pid, shutdown), await_exit(Pid, ?SHUTDOWN_MS)
    after Ms ->
        supervisorring_casts:kill(Pid),
        await_exit(Pid, infinity)
    end.
