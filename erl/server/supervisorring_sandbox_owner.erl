%% Stands in for the supervisors of one test. It owns the tables of the servers, starts them on
%% demand, and kills them when the test ends.
%%
%% It never waits for a server, since an activation may call other servers. Each instance has a
%% parent process that waits instead. While an instance starts or ends, the requests for it wait.
-module(supervisorring_sandbox_owner).
-behaviour(gen_server).

-include("supervisorring_test.hrl").

-export([start/2, stop/1, activate/4, activate/5, cast/3, await/2, whereis/2]).
-export([terminate_server/2, remove/2, allow/2, tables/1, table/2]).
-export([restless/1, visited/2, next_time/2, due/3, passivate/3, note_use/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-type scope() :: supervisorring_test_scope:scope().
-type name() :: supervisorring:child_name().
-type time() :: supervisorring_requests:time().
-type visit() :: {name(), supervisorring_sandbox_agenda:mark()}.
-type request() :: {activate, supervisorring_handler:cause()} | {cast, term(), Callers :: [pid()]}
                 | await | terminate | remove.

-record(instance, {parent :: pid(),
                   pid = starting :: starting | pid(),
                   is_ending = false :: boolean(),
                   used_at :: time(), % by the sandbox's clock
                   waiting = [] :: [{request(), gen_server:from() | none}]}). % the newest first

-record(sandbox, {scope :: scope(),
                  callers :: [pid()], % the test, and those for which it works
                  passivate_after :: #{supervisorring:sup() => timeout()},
                  workers = #{} :: #{Class :: atom() => pid()}, % All have the same one.
                  allowed = [] :: [pid()],
                  tables = #{} :: #{name() => ets:table()},
                  instances = #{} :: #{name() => #instance{}},
                  agenda :: supervisorring_sandbox_agenda:agenda()}).

-define(AGENDA, supervisorring_sandbox_agenda).
%% This is the default of a child spec.
-define(SHUTDOWN_MS, 5000).

%% The sandbox ends with the calling process.
-spec start(scope(), PassivateAfter :: #{supervisorring:sup() => timeout()}) -> scope().
start(Scope, PassivateAfter) ->
    Classes = [Module || Module <- maps:values(Scope#scope.servers),
                         supervisorring_test_workers:is_class(Module)],
    Arguments = {Scope, PassivateAfter, Classes, supervisorring_callers:own()},
    {ok, Owner} = gen_server:start(?MODULE, Arguments, []),
    Scope#scope{owner = Owner}.

-spec stop(scope()) -> ok.
stop(#scope{owner = Owner}) -> gen_server:stop(Owner).

%% All other functions exit with {sandbox_ended, _} once the sandbox has ended.
-spec activate(name(), Callers :: [pid()], timeout(), scope()) ->
          {ok, pid()} | {error, Reason :: term()}.
activate(Name, Callers, Timeout, Scope) -> activate(Name, Callers, none, Timeout, Scope).

-spec activate(name(), Callers :: [pid()], supervisorring_meta:meta(), timeout(), scope()) ->
          {ok, pid()} | {error, Reason :: term()}.
activate(Name, Callers, Meta, Timeout, Scope) ->
    ask({for, Name, {activate, {Callers, Meta}}}, Timeout, Scope).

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

%% The sandbox serves that process until it ends.
-spec allow(pid(), scope()) -> ok.
allow(Pid, Scope) -> ask({allow, Pid}, Scope).

-spec tables(scope()) -> [{name(), ets:table()}].
tables(Scope) -> ask(tables, Scope).

-spec table(name(), scope()) -> {ok, ets:table()} | error.
table(Name, Scope) -> ask({table, Name}, Scope).

%% For the dispatcher

%% Returns the servers that may have work, including those that start or end.
-spec restless(scope()) -> [visit()].
restless(Scope) -> ask(restless, Scope).

%% Those servers have been seen without work, so the agenda takes in what they have saved.
-spec visited([visit()], scope()) -> ok.
visited(Visits, Scope) -> ask({visited, Visits}, Scope).

-spec next_time(?AGENDA:skipped(), scope()) -> time() | infinity.
next_time(Skipped, Scope) -> ask({next_time, Skipped}, Scope).

-spec due(time() | infinity, ?AGENDA:skipped(), scope()) -> [?AGENDA:item()].
due(Time, Skipped, Scope) -> ask({due, Time, Skipped}, Scope).

%% These two send what a server sends itself, through supervisorring_host.
-spec passivate(name(), pid(), scope()) -> ok.
passivate(Name, Pid, #scope{owner = Owner}) ->
    Owner ! {passivate, Name, Pid},
    ok.

-spec note_use(name(), scope()) -> ok.
note_use(Name, #scope{owner = Owner}) ->
    Owner ! {stirred, Name, request},
    ok.

ask(Request, Scope) -> ask(Request, infinity, Scope).

ask(Request, Timeout, #scope{owner = Owner}) ->
    try
        gen_server:call(Owner, Request, Timeout)
    catch
        exit:{timeout, _} -> exit({timeout, {supervisorring, call, []}});
        exit:{_Reason, {gen_server, call, _}} -> exit({sandbox_ended, {supervisorring, call, []}})
    end.

%% The process

-spec init({scope(), #{supervisorring:sup() => timeout()}, Classes :: [atom()],
            Callers :: [pid(), ...]}) -> {ok, #sandbox{}}.
init({Given, PassivateAfter, Classes, [Test | _] = Callers}) ->
    process_flag(trap_exit, true),
    _ = monitor(process, Test),

    %% An allowed process finds the scope here.
    Scope = Given#scope{owner = self()},
    supervisorring_test_scope:enter(Scope),
    Workers = case Classes of
                  [] -> #{};
                  _ -> maps:from_keys(Classes, supervisorring_test_workers:start(Scope))
              end,
    {ok, #sandbox{scope = Scope, callers = Callers, passivate_after = PassivateAfter,
                  workers = Workers, agenda = ?AGENDA:new()}}.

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
handle_call({allow, Pid}, _From, #sandbox{allowed = Allowed} = Sandbox) ->
    {reply, supervisorring_test_scope:allow(Pid), Sandbox#sandbox{allowed = [Pid | Allowed]}};
handle_call(restless, _From, #sandbox{agenda = Before} = Sandbox) ->
    {Visits, Agenda} = ?AGENDA:restless(Before),
    {reply, Visits, Sandbox#sandbox{agenda = Agenda}};
handle_call({visited, Visits}, _From, Sandbox) ->
    {reply, ok, lists:foldl(fun note_visit/2, Sandbox, Visits)};
handle_call({next_time, Skipped}, _From, #sandbox{agenda = Agenda} = Sandbox) ->
    {reply, ?AGENDA:next_time(Skipped, Agenda), Sandbox};
handle_call({due, Time, Skipped}, _From, #sandbox{agenda = Agenda} = Sandbox) ->
    {reply, ?AGENDA:due(Time, Skipped, Agenda), Sandbox};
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
handle_info({stirred, Name, Kind}, #sandbox{agenda = Agenda} = Sandbox) ->
    {noreply, used(Kind, Name, Sandbox#sandbox{agenda = ?AGENDA:stir(Name, Agenda)})};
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
terminate(_Reason, #sandbox{instances = Instances, allowed = Allowed, workers = Workers}) ->
    lists:foreach(fun supervisorring_test_scope:disallow/1, Allowed),

    Pids = [Each || #instance{pid = Pid, parent = Parent} <- maps:values(Instances),
                    Each <- [Pid, Parent], is_pid(Each)],
    Monitors = [monitor(process, Pid) || Pid <- Pids],
    lists:foreach(fun(Pid) -> exit(Pid, kill) end, Pids),
    lists:foreach(fun(Monitor) -> receive {'DOWN', Monitor, _, _, _} -> ok end end, Monitors),
    lists:foreach(fun supervisorring_test_workers:stop/1, lists:usort(maps:values(Workers))).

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
        {passive, {activate, Cause}} -> wait(Name, Waiter, launch(Name, Cause, Sandbox));
        {passive, {cast, Message, Callers}} ->
            {Meta, _Request} = supervisorring_meta:unwrap_cast(Message),
            wait(Name, Waiter, launch(Name, {Callers, Meta}, Sandbox));
        {passive, await} -> reply(From, undefined, Sandbox);
        {passive, terminate} -> reply(From, ok, Sandbox);
        {passive, remove} -> reply(From, erase_record(Name, Sandbox), stir(Name, Sandbox))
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

erase_record(Name, #sandbox{tables = Tables} = Sandbox) ->
    case {Tables, [Row || #row{queue = {message, _}} = Row <- saved_rows(Name, Sandbox)]} of
        {_, [_ | _]} -> has_messages;
        {#{Name := Table}, []} -> supervisorring_test_table:clear(Table);
        {#{}, []} -> ok
    end.

saved_rows(Name, #sandbox{tables = Tables}) ->
    case Tables of
        #{Name := Table} ->
            supervisorring_test_rows:read(supervisorring_test_table:side_rows(Table));
        #{} ->
            []
    end.

%% Activity

stir(Name, #sandbox{agenda = Agenda, scope = Scope} = Sandbox) ->
    supervisorring_test_scope:count_step(Scope),
    Sandbox#sandbox{agenda = ?AGENDA:stir(Name, Agenda)}.

used(Kind, Name, #sandbox{instances = Instances, scope = Scope} = Sandbox) ->
    case Instances of
        #{Name := Instance} when Kind =:= request ->
            Used = Instance#instance{used_at = supervisorring_test_scope:clock(Scope)},
            Sandbox#sandbox{instances = Instances#{Name := Used}};
        #{} ->
            Sandbox
    end.

note_visit({Name, _Mark} = Visit, #sandbox{agenda = Agenda} = Sandbox) ->
    Rows = saved_rows(Name, Sandbox),
    case status(Name, Sandbox) of
        {running, Pid} ->
            Passivation = passivation(Name, Sandbox),
            Sandbox#sandbox{agenda = ?AGENDA:visited(Visit, Pid, Rows, Passivation, Agenda)};
        passive ->
            Sandbox#sandbox{agenda = ?AGENDA:visited(Visit, undefined, Rows, never, Agenda)};
        %% It has ended or begun since its visit, so it needs another one.
        changing ->
            stir(Name, Sandbox)
    end.

passivation({Sup, _Id} = Name, #sandbox{passivate_after = PassivateAfter, instances = Instances}) ->
    case maps:get(Sup, PassivateAfter, infinity) of
        infinity -> never;
        Ms -> (map_get(Name, Instances))#instance.used_at + Ms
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
    stir(Name, Sandbox#sandbox{instances = Instances#{Name => Instance}}).

take_instance(Name, #sandbox{instances = Instances} = Sandbox) ->
    {#instance{waiting = Waiting}, Rest} = maps:take(Name, Instances),
    {Waiting, stir(Name, Sandbox#sandbox{instances = Rest})}.

launch(Name, Cause, #sandbox{tables = Tables} = Sandbox) when not is_map_key(Name, Tables) ->
    Table = ets:new(supervisorring_test_table, [public, ordered_set]),
    supervisorring_test_table:clear(Table),
    launch(Name, Cause, Sandbox#sandbox{tables = Tables#{Name => Table}});
launch({Sup, _} = Name, Cause, #sandbox{scope = Scope, tables = Tables} = Sandbox) ->
    #scope{owner = Owner, servers = #{Sup := Module}} = Scope,
    Host = supervisorring_host:test(Name, map_get(Name, Tables), Scope, Sandbox#sandbox.callers),
    Start = case Sandbox#sandbox.workers of
                #{Module := Workers} ->
                    fun() -> supervisorring_test_proxy:start_link(Module, Host, Workers) end;
                #{} ->
                    fun() -> supervisorring_front:start_link(Module, infinity, Host, Cause) end
            end,
    Parent = spawn_link(fun() -> run_instance(Owner, Name, Start) end),
    Now = supervisorring_test_scope:clock(Scope),
    set_instance(Name, #instance{parent = Parent, used_at = Now}, Sandbox).

%% This runs in the parent.
run_instance(Owner, Name, Start) ->
    process_flag(trap_exit, true),
    Started = Start(),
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
