%% @doc Runs new C++ workers on a member, without restarting its BEAM. Mix does that by itself after
%% `recompile'.
-module(supervisorring_reload).

-export([workers/0]).

%% @doc Replaces the worker processes if a library of workers has changed since it was loaded, and
%% returns `ok'. Call it in the shell after a build. It affects only this node, and returns `noop'
%% if nothing has changed or this node is no member.
%% ```
%% supervisorring_reload:workers().  % => noop
%% '''
%% The C++ children get two seconds to terminate, and Elixir processes go on. Calls to servers on
%% demand wait meanwhile. Other C++ children restart from their checkpoints or their initial states,
%% and their open calls exit. A cast that a C++ child has not handled yet is lost.
%%
%% If the new code does not load, the result is `{error, Why}', and the old code goes on serving.
-spec workers() -> ok | noop | {error, Why :: binary()}.
workers() ->
    case supervisorring_member:is_here() of
        true -> supervisorring_workers:discover(), reload(supervisorring_settings:get(workers));
        false -> noop
    end.

-spec reload(Libraries :: [file:filename_all()]) -> ok | noop | {error, binary()}.
reload(Libraries) ->
    Stamps = supervisorring_workers:stamps(Libraries),
    case Stamps =/= supervisorring_port_state:get(workers, []) andalso
             supervisorring_load_check:check(supervisorring_config:program(), Libraries) of
        false -> noop;
        {error, Why} -> {error, iolist_to_binary(Why)};
        {ok, _Warnings} -> replace(Stamps)
    end.

-spec replace([supervisorring_workers:stamp()]) -> ok | {error, binary()}.
replace(Stamps) ->
    try supervisorring_inputs:request(reload, []) of
        ok -> supervisorring_port_state:set(workers, Stamps);
        {error, _} = Error -> Error
    catch
        exit:{{no_program, _}, _} -> {error, <<"the port program does not run; see the log">>}
    end.
