%% Queues for the work that a shared process must not wait for, such as user code, logging and
%% sends on a congested connection.
%%
%% A queue belongs to the process that fills it, and has a key in that process's dictionary. It has
%% a linked helper process for as long as it has work. An idle helper unlinks itself and exits, so
%% the owner gets a message only if a helper crashes.
-module(supervisorring_background).

-export([run/2, log/3, log/4, is_busy/1, key_of/1, flush/1]).
-export([acquire/2, release/1]).

-opaque counter() :: {Owner :: pid(), Unfinished :: atomics:atomics_ref()}.
-export_type([counter/0]).

%% That is half a gigabyte of messages of 5 kB.
-define(MAX_JOBS, 100000).

%% Runs the job after the earlier ones with that key. A full queue drops it, unless it is a send.
-spec run(Key :: term(), Job :: fun(() -> term())) -> ok.
run(Key, Job) ->
    try has_room(Key) andalso acquire(Key, fun work/1) of
        false -> ok;
        Helper -> Helper ! {?MODULE, Job}, ok
    catch
        %% In a full process table, the owner had better wait than crash.
        error:system_limit -> _ = Job(), ok
    end.

%% A gap in a stream of messages would go unnoticed. Instead the port program suspends the children
%% that fill this queue, and all other senders only answer requests or have a window.
has_room({send, _Node}) -> true;
has_room(Key) -> unfinished(Key) < ?MAX_JOBS.

-spec work(counter()) -> ok.
work(Counter) ->
    _ = receive {?MODULE, Job} -> Job() end,
    case release(Counter) of
        more -> work(Counter);
        done -> ok
    end.

%% The handlers of `logger' run in the process that logs, and may block it.
-spec log(logger:level(), io:format(), Args :: [term()]) -> ok.
log(Level, Format, Args) -> log(Level, Format, Args, #{}).

-spec log(logger:level(), io:format(), Args :: [term()], logger:metadata()) -> ok.
log(Level, Format, Args, Metadata) ->
    Stamped = maps:merge(#{pid => self(), time => logger:timestamp()}, Metadata),
    run(log, fun() -> logger:log(Level, Format, Args, Stamped) end).

-spec is_busy(Key :: term()) -> boolean().
is_busy(Key) -> unfinished(Key) > 0.

%% Returns the key of the queue that has this helper, also after the helper has crashed.
-spec key_of(Helper :: pid()) -> {ok, Key :: term()} | error.
key_of(Helper) ->
    case [Key || {{?MODULE, Key}, {Pid, _}} <- get(), Pid =:= Helper] of
        [Key] -> {ok, Key};
        [] -> error
    end.

%% Gives the queues about that long to finish their jobs, before their owner exits.
-spec flush(Ms :: non_neg_integer()) -> ok.
flush(Ms) ->
    Deadline = supervisorring_deadline:from_timeout(Ms),
    Monitors = [monitor(process, Pid) || {{?MODULE, Key}, {Pid, _}} <- get(), has_jobs(Key)],
    lists:foreach(fun(Monitor) ->
        receive {'DOWN', Monitor, process, _, _} -> true
        after supervisorring_deadline:left(Deadline) -> demonitor(Monitor, [flush])
        end
    end, Monitors).

has_jobs({monitors, _Node}) -> false;
has_jobs(_Key) -> true.

unfinished(Key) ->
    case get({?MODULE, Key}) of
        undefined -> 0;
        {Pid, Count} ->
            case is_process_alive(Pid) of
                true -> atomics:get(Count, 1);
                false -> 0
            end
    end.

%% Helpers with a loop of their own

%% Counts one more piece of work, and returns the helper to which the caller has to send it.
-spec acquire(Key :: term(), Loop :: fun((counter()) -> ok)) -> pid().
acquire(Key, Loop) ->
    case get({?MODULE, Key}) of
        undefined -> start(Key, Loop);
        {Pid, Count} ->
            case atomics:add_get(Count, 1, 1) > 1 andalso is_process_alive(Pid) of
                true -> Pid;
                false -> start(Key, Loop)
            end
    end.

start(Key, Loop) ->
    _ = [erase(Idle) || {{?MODULE, _} = Idle, {_, Left}} <- get(), atomics:get(Left, 1) =:= 0],
    Count = atomics:new(1, []),
    atomics:put(Count, 1, 1),
    Counter = {self(), Count},
    Pid = spawn_link(fun() -> Loop(Counter) end),
    put({?MODULE, Key}, {Pid, Count}),
    Pid.

%% The helper has finished one piece of work. After `done' it gets no more, and has to exit.
-spec release(counter()) -> more | done.
release({Owner, Count}) ->
    case atomics:sub_get(Count, 1, 1) of
        0 -> unlink(Owner), done;
        _ -> more
    end.
