%% Stands in for the port program, for the C++ servers of one test or the check of one import.
%%
%% It has a worker process of its own, so a fault in C++ ends the servers of no other test. The next
%% server then gets a new process. cnode/worker/remote/worker_messages.h has the protocol.
-module(supervisorring_test_workers).
-behaviour(gen_server).

-include("../supervisorring.hrl").

-export([is_class/1, start/1, end_with/2, stop/1, attach/1, check_state/3, start_of/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-record(workers, {port = none :: none | pid(), % supervisorring_worker_port
                  control = make_ref() :: reference(),
                  classes = [] :: [binary()],
                  proxies = #{} :: #{pid() => Monitor :: reference()},
                  checks = #{} :: #{reference() => gen_server:from()}}).

-define(PORT, supervisorring_worker_port).
%% No other member can take a server over, and the worker process's clock never gets there.
-define(ENDLESS_LEASE, (1 bsl 62)).

%% A class wins over a module of its name, as on a ring. Raises if the libraries do not load.
-spec is_class(module()) -> boolean().
is_class(Module) ->
    %% A test need not start the application.
    _ = whereis(supervisorring_sup) =:= undefined andalso supervisorring_workers:discover(),
    Libraries = supervisorring_settings:get(workers),
    Libraries =/= [] andalso lists:member(atom_to_binary(Module), classes(Libraries, Module)).

%% Libraries that do not load must not fail the test of a module that they do not even name.
classes(Libraries, Module) ->
    Build = {Libraries, supervisorring_workers:stamps(Libraries)},
    case persistent_term:get(?MODULE, none) of
        {Build, Classes} -> Classes;
        _ -> [Name || supervisorring_workers:may_have_class(Module), Name <- load_classes(Build)]
    end.

load_classes(Build) ->
    Workers = start(none),
    Classes = try ask(Workers, classes) after stop(Workers) end,
    persistent_term:put(?MODULE, {Build, Classes}),
    Classes.

%% It ends with the caller. The requests that its servers make find this scope.
-spec start(supervisorring_test_scope:scope() | none) -> pid().
start(Scope) ->
    {ok, Workers} = gen_server:start(?MODULE, {self(), Scope}, []),
    Workers.

%% It then also ends with that process.
-spec end_with(pid(), Workers :: pid()) -> ok.
end_with(Pid, Workers) -> gen_server:cast(Workers, {end_with, Pid}).

-spec stop(Workers :: pid()) -> ok.
stop(Workers) -> gen_server:stop(Workers).

%% The calling proxy gets {?ORDER, {news, Event}} from now on.
-spec attach(Workers :: pid()) -> {Port :: pid(), Control :: reference()}.
attach(Workers) -> ask(Workers, attach).

%% Returns what a record has of that state, if the class loads it without a loss.
-spec check_state(Class :: atom(), State :: term(), Workers :: pid()) ->
          {ok, {Version :: pos_integer(), Saved :: term()}} | {error, binary()}.
check_state(Class, State, Workers) -> ask(Workers, {check, Class, State}).

%% Returns the start of the child spec that a supervisor makes for such a server.
-spec start_of(Class :: atom(), supervisorring:id()) -> {module(), atom(), [term()]}.
start_of(Class, Id) -> {supervisorring_server, start_link, [Class, Id, infinity]}.

ask(Workers, Request) ->
    case gen_server:call(Workers, Request, infinity) of
        {no_workers, Text} -> error({supervisorring, no_workers, {reason, Text}});
        Answer -> Answer
    end.

%% The process

-spec init({pid(), supervisorring_test_scope:scope() | none}) -> {ok, #workers{}}.
init({Caller, Scope}) ->
    process_flag(trap_exit, true),
    _ = monitor(process, Caller),
    _ = Scope =/= none andalso supervisorring_test_scope:enter(Scope),
    {ok, #workers{}}.

-spec handle_call(classes | attach | {check, atom(), term()}, gen_server:from(), #workers{}) ->
          {reply, term(), #workers{}} | {noreply, #workers{}}.
handle_call(Request, From, #workers{port = none, control = Control} = Workers) ->
    Port = ?PORT:start_link([]),
    receive
        {?ORDER, {workers_up, #{port := Port, classes := Classes}}} ->
            lists:foreach(fun(Event) -> ?PORT:report(Port, Event) end,
                          [{hello, Control}, {no_core}, {read_lease, ?ENDLESS_LEASE}]),
            Names = [Name || #{module := Name, function := []} <- Classes],
            handle_call(Request, From, Workers#workers{port = Port, classes = Names});
        {'EXIT', Port, Reason} ->
            {reply, {no_workers, describe(Reason)}, Workers}
    end;
handle_call(classes, _From, #workers{classes = Classes} = Workers) ->
    {reply, Classes, Workers};
handle_call(attach, {Proxy, _}, #workers{port = Port, proxies = Proxies} = Workers) ->
    {reply, {Port, Workers#workers.control},
     Workers#workers{proxies = Proxies#{Proxy => monitor(process, Proxy)}}};
handle_call({check, Class, State}, From, #workers{port = Port, checks = Checks} = Workers) ->
    Tag = make_ref(),
    ?PORT:report(Port, {check_import, Tag, start_of(Class, nil), State}),
    {noreply, Workers#workers{checks = Checks#{Tag => From}}}.

-spec handle_cast({end_with, pid()}, #workers{}) -> {noreply, #workers{}}.
handle_cast({end_with, Pid}, Workers) ->
    _ = monitor(process, Pid),
    {noreply, Workers}.

-spec handle_info(term(), #workers{}) -> {noreply, #workers{}} | {stop, normal, #workers{}}.
handle_info({?ORDER, {relay, Bytes}}, Workers) ->
    {noreply, take(binary_to_term(Bytes), Workers)};
handle_info({'EXIT', Port, Reason}, #workers{port = Port} = Workers) ->
    Text = describe(Reason),
    logger:error("supervisorring: ~ts", [Text]),
    {noreply, without_process(Text, Workers)};
handle_info({'DOWN', Monitor, process, Pid, _}, #workers{proxies = Proxies} = Workers) ->
    case maps:take(Pid, Proxies) of
        {Monitor, Others} ->
            ?PORT:report(Workers#workers.port, {proxy_exit, Pid, Pid, killed}),
            {noreply, Workers#workers{proxies = Others}};
        _OfItsUser ->
            {stop, normal, Workers}
    end;
handle_info(_Late, Workers) ->
    {noreply, Workers}.

-spec terminate(Reason :: term(), #workers{}) -> ok.
terminate(_Reason, #workers{port = none}) ->
    ok;
terminate(_Reason, #workers{port = Port, proxies = Proxies}) ->
    maps:foreach(fun(Proxy, _Monitor) -> exit(Proxy, kill) end, Proxies),
    ?PORT:stop(Port),
    ?PORT:await_stop(Port).

take({worker_news, _Port, {child, Proxy, Event}}, Workers) ->
    Proxy ! {?ORDER, {news, Event}},
    Workers;
take({worker_news, _Port, {checked, Tag, Result}}, #workers{checks = Checks} = Workers) ->
    {From, Others} = maps:take(Tag, Checks),
    gen_server:reply(From, Result),
    Workers#workers{checks = Others};
take({log, Level, Text}, Workers) ->
    Name = element(Level + 1, {debug, info, notice, warning, error}),
    logger:log(Name, "supervisorring: ~ts", [Text]),
    Workers;
take(_Figures, Workers) ->
    Workers.

without_process(Text, #workers{proxies = Proxies, checks = Checks} = Workers) ->
    maps:foreach(fun(Proxy, Monitor) ->
        true = demonitor(Monitor, [flush]),
        Proxy ! {?ORDER, {news, {ended, {shutdown, {workers_died, Text}}, false}}}
    end, Proxies),
    maps:foreach(fun(_Tag, From) -> gen_server:reply(From, {error, Text}) end, Checks),
    Workers#workers{port = none, proxies = #{}, checks = #{}}.

describe(Reason) -> <<"the worker process ", (?PORT:describe(Reason))/binary>>.
