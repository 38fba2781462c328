%% The process that publishes this member's supervisors and rings, one change at a time.
%%
%% It adds a supervisor to the tables and monitors it. When that is gone for good, it deletes its
%% rows and tells the port program. The updates that would hold up the port owner run here too, so
%% that none for an earlier supervisor is applied after the next one of that name has been added.
-module(supervisorring_estate).
-behaviour(gen_server).

-include("../supervisorring.hrl").

-export([start_link/0, in_turn/1, add_supervisor/2, forget_children/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-spec start_link() -> {ok, pid()} | {error, term()}.
start_link() ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, [], []).

%% Has the process do something, after all that it was given before.
-spec in_turn(fun(() -> term())) -> ok.
in_turn(Fun) ->
    gen_server:cast(?MODULE, {in_turn, Fun}).

%% Notes a supervisor that starts, and watches its global supervisor.
-spec add_supervisor(supervisorring_supervisors:info(), supervisorring_supervisors:definition()) ->
          ok.
add_supervisor(Info, Definition) ->
    gen_server:call(?MODULE, {add, Info, Definition}, infinity).

%% Forgets what was kept of a supervisor's children: they start anew.
-spec forget_children(supervisorring:sup()) -> ok.
forget_children(Sup) ->
    [supervisorring_children:remove(Key)
     || #child{key = Key} <- supervisorring_children:instances(Sup)],
    supervisorring_recovery:forget_children(Sup),
    supervisorring_gate:supervisor_gone(Sup).

%% The process

%% Watched: by monitor, the global supervisor; and, when that is gone with its reason, the local
%% one that still ends its children.

-type watched() :: #{reference() => {supervisorring:sup(), Global :: pid(),
                                     running | {ending, Reason :: term()}}}.

-spec init([]) -> {ok, watched()}.
init([]) ->
    {ok, maps:from_list([{erlang:monitor(process, Global), {Sup, Global, running}}
                         || #{name := Sup, global := Global} <- supervisorring_supervisors:all()])}.

-spec handle_call({add, map(), map()} | term(), gen_server:from(), watched()) ->
          {reply, ok, watched()} | {noreply, watched()}.
handle_call({add, #{name := Sup, global := Global} = Info, Definition}, _From, Watched) ->
    Rest = forget_before(Sup, Global, Watched),
    supervisorring_supervisors:add(Info, Definition),
    {reply, ok, Rest#{erlang:monitor(process, Global) => {Sup, Global, running}}};
handle_call(_Unknown, _From, Watched) ->
    {noreply, Watched}.

-spec handle_cast(term(), watched()) -> {noreply, watched()}.
handle_cast({in_turn, Fun}, Watched) ->
    _ = Fun(),
    {noreply, Watched};
handle_cast(_Unknown, Watched) ->
    {noreply, Watched}.

-spec handle_info(term(), watched()) -> {noreply, watched()}.
handle_info({'DOWN', Monitor, process, _Pid, Reason}, Watched) ->
    case maps:take(Monitor, Watched) of
        {Entry, Rest} -> {noreply, ended(Entry, Reason, Rest)};
        error -> {noreply, Watched}
    end;
handle_info(_Unknown, Watched) ->
    {noreply, Watched}.

%% A local supervisor whose global one was killed ends its children first.
ended({Sup, Global, running}, Reason, Watched) ->
    case supervisorring_supervisors:lookup(Sup) of
        #{global := Global, local := Local} ->
            Watched#{erlang:monitor(process, Local) => {Sup, Global, {ending, Reason}}};
        _ ->
            Watched
    end;
ended({Sup, Global, {ending, Reason}}, _Ended, Watched) ->
    forget_supervisor(Sup, Global, Reason),
    Watched.

%% One of the same name starts: those before are gone, also where it is not known here yet.
forget_before(Sup, Global, Watched) ->
    maps:filter(fun(Monitor, {S, Before, State}) when S =:= Sup, Before =/= Global ->
                        erlang:demonitor(Monitor, [flush]),
                        Reason = case State of {ending, Why} -> Why; running -> killed end,
                        forget_supervisor(S, Before, Reason),
                        false;
                   (_Monitor, _Other) ->
                        true
                end, Watched).

forget_supervisor(Sup, Global, Reason) ->
    case supervisorring_supervisors:lookup(Sup) of
        #{global := Global} ->
            supervisorring_supervisors:remove(Sup),
            forget_children(Sup),
            supervisorring_recovery:forget_handlers(Sup),
            supervisorring_pending:answered({supervisor, Sup}),
            supervisorring_inputs:input({supervisor_gone, Sup, Reason});
        _ ->
            ok
    end.
