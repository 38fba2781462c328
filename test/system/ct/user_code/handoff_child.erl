%% A counter whose state takes one of three ways to its next instance. handoff_worker.cpp is the
%% counterpart in C++.
%%
%%   migrate       migrate/2 copies it
%%   checkpoints   each update is a checkpoint, and migrate/2 copies nothing
%%   {file, Dir}   terminate/2 writes it, with the result of is_handoff(), and init/1 reads it
-module(handoff_child).
-behaviour(gen_server).

-export([spec/2, start_link/2, migrate/2, fault/1, saved/2]).
-export([init/1, handle_call/3, handle_cast/2, terminate/2]).

spec(Id, Way) ->
    #{id => Id, start => {?MODULE, start_link, [Id, Way]}}.

%% What goes wrong on this node: none, init_fails, take_crashes in the new instance,
%% {terminate, Fun}, which runs before the state is written, or {migrated, Fun}, which gets the id
%% at the end of migrate/2.
fault(Fault) -> persistent_term:put(?MODULE, Fault).

fault() -> persistent_term:get(?MODULE, none).

start_link(Id, Way) -> gen_server:start_link(?MODULE, {Id, Way}, []).

migrate(Old, New) ->
    case gen_server:call(Old, state) of
        {Id, migrate, Count} ->
            %% Callers that hold the old pid get in meanwhile.
            timer:sleep(20),
            ok = gen_server:call(New, {take, Count}),
            case fault() of {migrated, Fun} -> Fun(Id); _ -> ok end;
        _ -> ok
    end.

%% Returns {Count, IsHandoff} of the last instance that has terminated.
saved(Dir, Id) ->
    case file:read_file(filename:join(Dir, integer_to_list(Id))) of
        {ok, Bytes} -> binary_to_term(Bytes);
        {error, enoent} -> {0, none}
    end.

init({Id, Way}) ->
    process_flag(trap_exit, true),
    case {fault(), Way} of
        {init_fails, _} -> {stop, no_start_today};
        {_, migrate} -> {ok, {Id, Way, 0}};
        {_, checkpoints} -> {ok, {Id, Way, supervisorring:restored(0)}};
        {_, {file, Dir}} -> {ok, {Id, Way, element(1, saved(Dir, Id))}}
    end.

handle_call(increment, _From, {Id, Way, Count}) ->
    Way =:= checkpoints andalso (ok = supervisorring:checkpoint(Count + 1)),
    {reply, Count + 1, {Id, Way, Count + 1}};
handle_call(get, _From, {_, _, Count} = State) -> {reply, Count, State};
handle_call(state, _From, State) -> {reply, State, State};
handle_call({exit, Witness, Reason}, _From, State) ->
    Witness ! began,
    {stop, Reason, State};
handle_call({take, Count}, _From, {Id, Way, _}) ->
    fault() =:= take_crashes andalso error(no_state_today),
    {reply, ok, {Id, Way, Count}}.

handle_cast({run, Fun}, State) -> Fun(), {noreply, State};
handle_cast(_Request, State) -> {noreply, State}.

terminate(_Reason, {Id, {file, Dir}, Count}) ->
    case fault() of {terminate, Fun} -> Fun(); _ -> ok end,
    ok = file:write_file(filename:join(Dir, integer_to_list(Id)),
                         term_to_binary({Count, supervisorring:is_handoff()}));
terminate(_Reason, _State) -> ok.
