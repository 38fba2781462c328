%% The process of a C++ server in a test. The server itself is the real one, in the worker process
%% of supervisorring_test_workers.
%%
%% It passes messages on as supervisorring_proxy does, and also does what a port program would: it
%% gives the server its record, and has the test's store answer it.
-module(supervisorring_test_proxy).
-behaviour(supervisorring_process).

-include("../supervisorring.hrl").

-export([start_link/3, is_one/1, init/4]).
-export([handle/2, finish/2, system/2]).

-record(proxy, {host :: supervisorring_host:host(),
                parent :: pid(),
                workers :: pid(),
                port :: pid(),
                control :: reference(),
                phase = starting :: starting | running,
                %% It may have worked since it was last seen at rest.
                is_stirred = false :: boolean(),
                %% These take the answers to its own calls.
                asked = #{} :: #{Alias :: reference() => released | gen_server:from()}}).

%% The numbers of cnode/worker/child/native_command.h.
-define(STOP, 0).
-define(RELEASE, 3).

-spec start_link(Class :: atom(), supervisorring_host:host(), Workers :: pid()) ->
          {ok, pid()} | {error, term()}.
start_link(Class, Host, Workers) ->
    proc_lib:start_link(?MODULE, init, [self(), Class, Host, Workers]).

-spec is_one(pid()) -> boolean().
is_one(Pid) -> proc_lib:translate_initial_call(Pid) =:= {?MODULE, init, 4}.

-spec init(Parent :: pid(), Class :: atom(), supervisorring_host:host(), Workers :: pid()) ->
          no_return().
init(Parent, Class, Host, Workers) ->
    process_flag(trap_exit, true),
    {Port, Control} = supervisorring_test_workers:attach(Workers),
    {Sup, Id} = supervisorring_host:child(Host),
    Proxy = #proxy{host = Host, parent = Parent, workers = Workers, port = Port, control = Control},

    tell_time(Proxy),
    report({start, #{proxy => self(), parent => Parent, supervisor => Sup, id => Id, name => [],
                     mfa => supervisorring_test_workers:start_of(Class, Id), is_held => true,
                     is_first => false, is_candidate => false, may_run_early => false}}, Proxy),
    {ok, Stored} = supervisorring_host:restore(Class, Host),
    Release = {Control, ?RELEASE, with_side_rows(Stored), 0, []},
    supervisorring_process:enter(?MODULE, Parent, ask(Release, released, Proxy)).

with_side_rows([]) -> [];
with_side_rows({Record, Rows}) -> {erlang:append_element(binary_to_term(Record), Rows)}.

-spec handle(Message :: term(), #proxy{}) -> #proxy{}.
handle({?ORDER, {news, Event}}, Proxy) ->
    news(Event, Proxy);
handle({?ORDER, {telemetry, Event, Measurements}}, #proxy{host = Host} = Proxy) ->
    supervisorring_emitter:server(Event, Measurements, supervisorring_host:child(Host)),
    Proxy;
handle({?ORDER, _ForAProxyOfTheRing}, Proxy) ->
    Proxy;
handle({[alias | Alias], _Reply}, #proxy{asked = Asked} = Proxy) when is_map_key(Alias, Asked) ->
    {For, Others} = maps:take(Alias, Asked),
    answered(For, Proxy#proxy{asked = Others});
handle({'EXIT', Parent, Reason}, #proxy{parent = Parent, control = Control} = Proxy) ->
    pass_on({Control, ?STOP, Reason}, Proxy);
handle({'EXIT', From, Reason}, Proxy) ->
    report({exit, self(), From, Reason}, stir(other, Proxy)),
    Proxy;
handle({'$gen_call', _From, '$last_use'} = Message, Proxy) ->
    pass_on(Message, Proxy);
handle({'$gen_call', From, Request}, Proxy) ->
    {Use, Call} = call(supervisorring_envelope:unwrap(Request), Request),
    pass_on({'$gen_call', From, Call}, stir(Use, Proxy));
handle({'$gen_cast', {supervisorring_front, Request, _Callers}}, Proxy) ->
    handle({'$gen_cast', Request}, Proxy);
handle({'$gen_cast', Request} = Message, Proxy) when Request =/= '$passivate' ->
    pass_on(Message, stir(request, Proxy));
%% A test asks so whether a server has handled and saved everything.
handle({?MODULE, at_rest, From}, Proxy) ->
    ask('$at_rest', From, Proxy);
handle(Message, Proxy) ->
    pass_on(Message, stir(other, Proxy)).

%% The dispatcher of a ring sends no envelope, and a C++ server knows it by that.
call({_, {'$request', Key, Expires, Keep, Mode, {'$messages', _, _, Job} = Change}}, Wrapped) ->
    Field = case supervisorring_envelope:meta(Wrapped) of none -> Mode; Meta -> {Mode, Meta} end,
    {case Job of [] -> other; _ -> request end, {'$request', Key, Expires, Keep, Field, Change}};
call(_OfTheApplication, Request) ->
    {request, Request}.

-spec system({system, gen_server:from(), term()}, #proxy{}) -> ok.
system({system, From, {debug, {statistics, get}}}, _Proxy) ->
    self() ! {?MODULE, at_rest, From},
    ok;
system(Message, Proxy) ->
    _ = pass_on(Message, Proxy),
    ok.

-spec finish(Reason :: term(), #proxy{}) -> no_return().
finish(Reason, #proxy{phase = starting, parent = Parent}) ->
    unlink(Parent),
    proc_lib:init_ack(Parent, {error, Reason}),
    exit(normal);
finish(Reason, #proxy{}) ->
    exit(Reason).

%% What comes from the worker process

news({store, Number, Request}, Proxy) ->
    report({stored, self(), Number, store(Request, Proxy#proxy.host), false}, Proxy),
    Proxy;
news({supervisor, {outdated, _Id, _Pid}}, Proxy) ->
    pass_on('$no_later_class', Proxy);
news({supervisor, {Tag, _Id, Value}}, #proxy{host = Host} = Proxy) ->
    supervisorring_host:notify(Tag, Value, Host),
    Proxy;
news({ended, Reason, _CodeStillRuns}, Proxy) ->
    finish(Reason, Proxy);
news(_StartedOrHeavy, Proxy) ->
    Proxy.

store({commit, Record, Edits}, Host) ->
    {Request, Generation} = supervisorring_host:begin_commit(Record, Edits, Host),
    receive {Request, _} = Answer -> supervisorring_host:commit_result(Answer, Generation) end;
store({read_rows, Query}, Host) ->
    supervisorring_host:read_rows(Query, Host);
store(claim_epoch, _Host) ->
    {ok, erlang:unique_integer([positive, monotonic])};
store({checkpoint, _Bytes}, _Host) ->
    {error, <<"a server on demand saves nothing before its activation">>}.

answered(released, #proxy{parent = Parent} = Proxy) ->
    proc_lib:init_ack(Parent, {ok, self()}),
    Proxy#proxy{phase = running, is_stirred = true};
%% Its work may have reached a server that the test has visited already.
answered(From, #proxy{host = Host, is_stirred = IsStirred} = Proxy) ->
    _ = IsStirred andalso supervisorring_host:count_step(Host),
    gen_server:reply(From, {ok, no_statistics}),
    Proxy#proxy{is_stirred = false}.

%% What goes to it

%% A reply to this pid would stay in the worker process, for which that is the server's.
-dialyzer({no_improper_lists, ask/3}).
ask(Request, For, #proxy{workers = Workers, asked = Asked} = Proxy) ->
    Alias = alias([reply]),
    pass_on({'$gen_call', {Workers, [alias | Alias]}, Request},
            Proxy#proxy{asked = Asked#{Alias => For}}).

stir(Kind, #proxy{host = Host} = Proxy) ->
    supervisorring_host:note_job(Kind, Host),
    Proxy#proxy{is_stirred = true}.

pass_on(Message, Proxy) ->
    tell_time(Proxy),
    report({message, self(), Message}, Proxy),
    Proxy.

tell_time(#proxy{host = Host} = Proxy) ->
    report({test_clock, supervisorring_host:timer_ms(Host) + 1}, Proxy).

report(Event, #proxy{port = Port}) -> supervisorring_worker_port:report(Port, Event).
