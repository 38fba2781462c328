%% <Sup>: the local supervisor, as others see it.
%%
%% The program decides for it and answers OTP's supervisor calls (supervisorring_process). Here it
%% is the parent of the keepers of its children, as in any supervision tree. It stops its children
%% by itself, the newest first, when its parent stops it or the lease ends: that must not need the
%% program.
-module(supervisorring_local).
-behaviour(supervisorring_process).

-include("../supervisorring.hrl").

-export([start_link/1, stop_all_children/0]).
-export([init/2]).
-export([handle/2, finish/2, shown/1]).

-record(local, {sup :: supervisorring:sup(), parent :: pid()}).

%% Starts the process; called by the global supervisor.
-spec start_link(supervisorring:sup()) -> {ok, pid()} | {error, term()}.
start_link(Sup) ->
    proc_lib:start_link(?MODULE, init, [self(), Sup]).

%% Has all supervisors terminate their children without the program. Returns how many there were.
-spec stop_all_children() -> non_neg_integer().
stop_all_children() ->
    Count = length(supervisorring_children:all()),
    [stop_children(Sup) || #{name := Sup} <- supervisorring_supervisors:all()],
    Count.

stop_children(Sup) ->
    Monitor = erlang:monitor(process, Sup, [{alias, reply_demonitor}]),
    _ = [Pid ! {?ORDER, {stop_children, Monitor}} || Pid <- [whereis(Sup)], is_pid(Pid)],
    receive
        {Monitor, stopped} -> ok;
        {'DOWN', Monitor, process, _, _} -> ok
    end.

%% Runs in the supervisor's process.
-spec init(pid(), supervisorring:sup()) -> no_return().
init(Parent, Sup) ->
    process_flag(trap_exit, true),
    process_flag(message_queue_data, off_heap),
    _ = erlang:monitor(process, supervisorring_sup, [{tag, ?ORDER}]),
    case supervisorring_supervisors:has_table() andalso supervisorring_names:take(Sup) of
        false ->
            proc_lib:init_ack({error, no_program});
        ok ->
            supervisorring_discovery:forget({supervisor, Sup}),
            await_orphans(Sup),
            ok = proc_lib:init_ack({ok, self()}),
            supervisorring_process:enter(?MODULE, Parent, #local{sup = Sup, parent = Parent});
        {error, _} = Error ->
            proc_lib:init_ack(Error)
    end.

%% The keepers of one that was killed end by themselves.
await_orphans(Sup) ->
    Monitors = [erlang:monitor(process, Keeper)
                || #child{keeper = Keeper} <- supervisorring_children:of_supervisor(Sup),
                   is_pid(Keeper)],
    [receive {'DOWN', Monitor, process, _, _} -> ok end || Monitor <- Monitors],
    supervisorring_estate:forget_children(Sup).

-spec handle(Message :: term(), #local{}) -> #local{}.
handle({'EXIT', Parent, Reason}, #local{parent = Parent} = Local) ->
    finish(Reason, Local);
handle({'EXIT', From, Reason}, Local) ->
    ended(From, Reason),
    Local;
%% The tables have gone with the application. The children terminate through their keepers' links.
handle({?ORDER, _Monitor, process, _Application, _Reason}, _Local) ->
    exit({shutdown, no_program});
handle({?ORDER, {ended, Reason}}, Local) ->
    finish(Reason, Local);
handle({?ORDER, {stop_children, Alias}}, #local{sup = Sup} = Local) ->
    end_children(Sup),
    Alias ! {Alias, stopped},
    Local;
handle({?ORDER, {start, Key}}, Local) ->
    start(Key),
    Local;
handle({?ORDER, {discard, Key, Token, Pid}}, Local) ->
    Row = case is_pid(Pid) of
              true -> supervisorring_children:by_pid(Pid);
              false -> supervisorring_children:lookup(Key)
          end,
    [discard(Child) || #child{token = Of} = Child <- [Row], Of =:= Token],
    Local;
handle({?ORDER, {start_aborted, Key, Keeper}}, Local) ->
    case supervisorring_children:lookup(Key) of
        #child{keeper = Keeper, state = starting} = Child -> start_failed(Child, killed);
        _ -> ok
    end,
    Local;
handle({?ORDER, _Late}, Local) ->
    Local;
handle({'$gen_call', _From, Request} = Call, #local{sup = Sup} = Local) ->
    supervisorring_exits:report_before(Sup, Request),
    supervisorring_process:forward(Call),
    Local;
handle(Message, Local) ->
    supervisorring_process:forward(Message),
    Local.

%% The row is gone when the children were stopped meanwhile.
start(Key) ->
    case supervisorring_children:lookup(Key) of
        #child{keeper = undefined} = Child ->
            try start_keeper(Child) of
                Keeper -> begin_keeper(Key, Keeper)
            catch
                error:system_limit -> no_process_for(Child)
            end;
        _ ->
            ok
    end.

start_keeper(#child{kind = keeper} = Child) -> supervisorring_keeper:start_link(Child, self());
start_keeper(#child{kind = proxy} = Child) -> supervisorring_proxy:start_link(Child, self()).

no_process_for(#child{kind = keeper} = Child) ->
    start_failed(Child, system_limit);
no_process_for(#child{kind = proxy, key = Key, generation = Generation, token = Token}) ->
    supervisorring_children:remove(Key),
    supervisorring_inputs:started(Generation, Token,
                                  {proxy_started, element(1, Key), Token, {error, system_limit}}).

%% The program wants to hear nothing more of it.
discard(#child{key = Key} = Child) ->
    supervisorring_children:remove(Key),
    supervisorring_keeper:discard(Child).

begin_keeper(Key, Keeper) ->
    supervisorring_children:set_keeper(Key, Keeper),
    supervisorring_keeper:go(Keeper).

%% A keeper ends after its child did, having reported it. One that was killed took its
%% child with it.
ended(_Keeper, normal) ->
    ok;
ended(From, Reason) ->
    case supervisorring_children:by_keeper(From) of
        #child{key = Key, kind = keeper, state = running, pid = Pid} ->
            supervisorring_children:exited(Key, Reason),
            supervisorring_inputs:child_exited(Key, Pid);
        #child{kind = proxy, state = running} ->
            supervisorring_inputs:proxy_killed(From, Reason);
        #child{key = Key, kind = proxy} ->
            supervisorring_children:remove(Key),
            supervisorring_inputs:report({proxy_exit, From, From, Reason});
        #child{state = starting} = Child ->
            start_failed(Child, Reason);
        #child{} ->
            ok;
        undefined ->
            supervisorring_inputs:report({exit, self(), From, Reason})
    end.

%% The keeper may still be in the start function, so nobody is to wait for it.
start_failed(#child{key = Key, generation = Generation, token = Token}, Reason) ->
    supervisorring_children:set_keeper(Key, undefined),
    supervisorring_children:failed(Key, Token, Reason),
    supervisorring_inputs:child_started(Key, Generation, Token, {error, Reason}).

-spec finish(Reason :: term(), #local{}) -> no_return().
finish(Reason, #local{sup = Sup} = Local) ->
    supervisorring_bystanders:warn([Pid || {_Id, Pid} <- shown(Local)]),
    end_children(Sup),
    exit(Reason).

%% One after the other, the newest first, as OTP's supervisor.
end_children(Sup) ->
    [supervisorring_keeper:stop(Child)
     || #child{keeper = Keeper} = Child <- lists:reverse(supervisorring_children:instances(Sup)),
        is_pid(Keeper)],
    supervisorring_estate:forget_children(Sup).

%% The children that run here, oldest first.
-spec shown(#local{}) -> [{supervisorring:id(), pid()}].
shown(#local{sup = Sup}) ->
    [{Id, Pid}
     || #child{key = {_, Id}, state = running, pid = Pid}
            <- supervisorring_children:of_supervisor(Sup)].
