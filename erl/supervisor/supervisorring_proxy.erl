%% The process of a native child, a C++ object in a worker process, on this BEAM.
%%
%% It has the child's name and pid. What it receives goes to the worker process, what that orders it
%% does (supervisorring_process), and the port program ends it with the child's reason. Nothing is
%% kept: the child dies with the port program, and so does this process, as `killed'.
-module(supervisorring_proxy).
-behaviour(supervisorring_process).

-include("../supervisorring.hrl").

-export([start_link/2, init/3]).
-export([handle/2, finish/2, system/2]).

%% The port takes frames of 128 MiB.
-define(MAX_MESSAGE, (127 * 1024 * 1024)).
%% The program reads smaller messages as fast as they are written, and they leave little garbage.
-define(LARGE_MESSAGE, 8192).

-record(proxy, {key :: supervisorring_children:row_key(), parent :: pid(),
                port :: pid() | [],                     % the owner of the worker process's port
                ending = none :: none | reference()}). % the program's owner is watched

%% Starts the proxy of a child whose row is in the table; called by its supervisor.
-spec start_link(supervisorring_children:child(), pid()) -> pid().
start_link(#child{key = Key, spec = Spec, token = Token, generation = Generation}, Parent) ->
    proc_lib:spawn_link(?MODULE, init, [{Key, Generation, Token}, Parent, Spec]).

%% Runs in the proxy's process.
-spec init({supervisorring_children:row_key(), pos_integer(), integer()}, pid(),
           {Name :: atom() | [], Port :: pid() | []}) -> ok | no_return().
init({Key, Generation, Token}, Parent, {Name, Port}) ->
    Sup = element(1, Key),
    receive {?ORDER, go} -> ok end,
    process_flag(trap_exit, true),
    case named(Key, Name) of
        ok ->
            supervisorring_gate:started(Key, self()),
            supervisorring_inputs:started(Generation, Token,
                                          {proxy_started, Sup, Token, {ok, self()}}),
            Proxy = await_child(#proxy{key = Key, parent = Parent, port = Port}),
            supervisorring_process:enter(?MODULE, Parent, Proxy);
        {error, _} = Error ->
            supervisorring_children:remove(Key),
            supervisorring_inputs:started(Generation, Token, {proxy_started, Sup, Token, Error})
    end.

%% The worker process hears of the start by way of the port program. Messages from here would
%% overtake that, so they stay in the mailbox until the child exists.
-spec await_child(#proxy{}) -> #proxy{}.
await_child(#proxy{parent = Parent} = Proxy) ->
    receive
        {?ORDER, spawned} -> Proxy;
        {?ORDER, Order} = End when element(1, Order) =:= end_proxy; element(1, Order) =:= stop ->
            handle(End, Proxy);
        {'EXIT', Parent, _} = Exit -> handle(Exit, Proxy)
    end.

named(_Key, []) ->
    ok;
named({_Sup, _Id, {candidate, _}} = Key, Name) ->
    case supervisorring_stand_in:hold_name(Name) of
        {ok, StandIn} -> supervisorring_children:update(Key, [{#child.stand_in, StandIn}]);
        taken -> {error, {already_registered, whereis(Name)}}
    end;
named(_Key, Name) ->
    try register(Name, self()) of
        true -> ok
    catch
        error:badarg -> {error, {already_registered, whereis(Name)}}
    end.

-spec handle(Message :: term(), #proxy{}) -> #proxy{}.
handle({?ORDER, {end_proxy, Reason}}, #proxy{key = Key} = Proxy) ->
    Reason =:= {shutdown, passivated} andalso supervisorring_on_demand:may_be(element(1, Key))
        andalso emit(passivation, #{count => 1}, Proxy),
    finish(Reason, Proxy);
handle({?ORDER, {telemetry, Event, Measurements}}, Proxy) ->
    emit(Event, Measurements, Proxy),
    Proxy;
handle({?ORDER, {stop, _Key, _Spec}}, Proxy) ->
    stop(Proxy);
handle({'DOWN', Ending, process, _, _}, #proxy{ending = Ending} = Proxy) ->
    finish(shutdown, Proxy);
handle({?ORDER, collect_garbage}, Proxy) ->
    erlang:garbage_collect(),
    Proxy;
handle({?ORDER, warn_links}, Proxy) ->
    supervisorring_bystanders:warn([self()]),
    Proxy;
handle({?ORDER, bystander}, Proxy) ->
    supervisorring_bystanders:note_warning(),
    Proxy;
handle({?ORDER, _Late}, Proxy) ->
    Proxy;
handle({'EXIT', Parent, Reason}, #proxy{parent = Parent} = Proxy) when Reason =/= normal ->
    finish(Reason, Proxy);
handle({'EXIT', From, Reason}, #proxy{parent = Parent} = Proxy) ->
    supervisorring_bystanders:note_signal(Reason, Parent),
    supervisorring_worker_port:report(Proxy#proxy.port, {exit, self(), From, Reason}),
    Proxy;
handle(Message, Proxy) ->
    case erlang:external_size(Message) of
        Bytes when Bytes < ?LARGE_MESSAGE ->
            pass_on(Message, Proxy);
        Bytes ->
            %% An idle process collects none. It is cheap once the earlier messages are gone.
            self() ! {?ORDER, collect_garbage},
            handle_large(Message, Bytes, Proxy)
    end,
    Proxy.

handle_large(Message, Bytes, Proxy) when Bytes > ?MAX_MESSAGE ->
    Why = <<"it is larger than ", (integer_to_binary(?MAX_MESSAGE))/binary, " bytes">>,
    refuse(Message, {message_too_large, Why}, Why, Proxy);
handle_large(Message, _Bytes, Proxy) ->
    %% Any other message may be an answer that the child waits for.
    case is_request(Message) andalso supervisorring_program:is_overloaded(Proxy#proxy.port) of
        true -> refuse(Message, {mailbox_full, self()}, "its process is 1 GiB behind", Proxy);
        false -> pass_on(Message, Proxy)
    end.

is_request({'$gen_call', _From, _Request}) -> true;
is_request({'$gen_cast', _Request}) -> true;
is_request(_Other) -> false.

emit(Event, Measurements, #proxy{key = Key}) ->
    supervisorring_emitter:server(Event, Measurements, {element(1, Key), element(2, Key)}).

pass_on(Message, #proxy{port = Port}) ->
    supervisorring_worker_port:report(Port, {message, self(), Message}).

refuse(Message, Reason, Why, #proxy{key = Key}) ->
    logger:warning("supervisorring: refused a message to the C++ child ~tP: ~ts", [Key, 10, Why]),
    _ = [Alias ! {'DOWN', Alias, process, self(), Reason}
         || {'$gen_call', {_, [alias | Alias]}, _} <- [Message]],

    %% The sender of a cast does not hear of this, so it cannot count the failure.
    case Message of
        {'$gen_cast', _} ->
            supervisorring_outcomes:failed(element(1, Key), element(2, Key), {Reason, cast});
        _ ->
            ok
    end.

%% The child has the state, the timers that a suspension holds, and the terminate callback.
-spec system({system, gen_server:from(), term()}, #proxy{}) -> ok.
system(Message, Proxy) -> pass_on(Message, Proxy).

%% Its supervisor's tree stops: the program has the child end as its specification says, and then
%% this process. Without a program there is no child; one that dies meanwhile takes this process
%% along.
stop(#proxy{key = Key} = Proxy) ->
    case supervisorring_inputs:end_native(element(1, Key)) of
        none -> finish(shutdown, Proxy);
        Monitor -> Proxy#proxy{ending = Monitor}
    end.

%% Its supervisor takes any end but `normal' of a keeper for news. Nobody waits for a process
%% without a row, so the name has to be free by then: writing a crash report can take long.
-spec finish(Reason :: term(), #proxy{}) -> no_return().
finish(Reason, #proxy{parent = Parent}) ->
    [unregister(Name) || {registered_name, Name} <- [process_info(self(), registered_name)]],
    [supervisorring_children:remove(Key)
     || #child{key = Key} <- [supervisorring_children:by_pid(self())]],
    unlink(Parent),
    exit(Reason).
