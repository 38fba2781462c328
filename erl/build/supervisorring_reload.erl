%% @doc Runs new C++ workers on a member, without restarting its BEAM. Mix does that by itself after
%% `recompile'.
-module(supervisorring_reload).

-export([workers/0]).

%% @doc Restarts the port program if a library of workers has changed since its start, and returns
%% `ok'. Call it in the shell after a build. It affects only this node, and returns `noop' if
%% nothing has changed or this node is no member.
%% ```
%% supervisorring_reload:workers().  % => noop
%% '''
%% The port program first writes its store to the disk, so saved states and timers stay, as do BEAM
%% children. Calls to servers on demand wait meanwhile. Other C++ children restart from their
%% checkpoints or their initial states, and their open calls exit. A cast that a C++ child has not
%% handled yet is lost.
%%
%% After `{error, Why}', the old code goes on serving. That happens if the new code does not load. A
%% reload is also refused with `store: :memory', while the disk fails, and if the libraries take
%% more than half of `lease_ms' to load. Restart the node then.
-spec workers() -> ok | noop | {error, Why :: binary()}.
workers() ->
    case supervisorring_member:is_here() andalso has_changed() of
        true -> restart_if_loaded();
        false -> noop
    end.

-spec has_changed() -> boolean().
has_changed() ->
    supervisorring_workers:discover(),
    supervisorring_program:has_stale_workers().

-spec restart_if_loaded() -> ok | {error, binary()}.
restart_if_loaded() ->
    Arguments = [supervisorring_config:program(), supervisorring_settings:get(workers)],
    %% The rest of the lease is for the end of the old program, and the start of the new one.
    LongestMs = supervisorring_config:lease_ms() div 2,

    case timer:tc(supervisorring_load_check, check, Arguments) of
        {_, {error, Why}} ->
            {error, iolist_to_binary(Why)};
        {Microseconds, {ok, _}} when Microseconds > 1000 * LongestMs ->
            {error, <<"the new code takes more than half of lease_ms to load">>};
        {_, {ok, _}} ->
            restart()
    end.

%% cnode/api/admin/reload.h describes the request.
-spec restart() -> ok | {error, binary()}.
restart() ->
    #{generation := Generation} = supervisorring_port:program(),
    try supervisorring_inputs:request(reload, [Generation])
    catch exit:{{no_program, _}, _} -> {error, <<"the port program does not run; see the log">>}
    end.
