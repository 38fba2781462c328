%% Registered names, also across a restart. The children of a killed supervisor terminate on their
%% own, and may still have their names when that supervisor starts again.
-module(supervisorring_names).

-export([manager_name/1, await_orphans/1, take/1]).

%% Returns the name of the supervisor's child manager.
-spec manager_name(supervisorring:sup()) -> atom().
manager_name(Sup) -> binary_to_atom(<<(atom_to_binary(Sup))/binary, ".ChildManager">>).

%% Waits until no child of the caller's previous incarnation has one of these names. A registered
%% supervisor calls it from its init/1.
-spec await_orphans([atom()]) -> ok.
await_orphans(Names) ->
    {registered_name, Supervisor} = process_info(self(), registered_name),
    Monitors = [monitor(process, Pid) || Name <- Names, Pid <- [whereis(Name)], is_pid(Pid),
                                         is_orphan(Pid, Supervisor)],
    lists:foreach(fun(Monitor) -> receive {'DOWN', Monitor, _, _, _} -> ok end end, Monitors).

-spec is_orphan(pid(), Supervisor :: atom()) -> boolean().
is_orphan(Pid, Supervisor) ->
    case process_info(Pid, dictionary) of
        {_, Entries} -> lists:prefix([Supervisor], proplists:get_value('$ancestors', Entries, []));
        undefined -> true
    end.

%% Registers the caller, which has no name yet. An exiting process keeps its name a moment longer
%% than whereis/1 finds it.
-spec take(atom()) -> ok | {error, {already_started, pid() | port()}}.
take(Name) when Name =/= undefined ->
    try register(Name, self()) of
        true -> ok
    catch
        error:badarg ->
            case whereis(Name) of
                undefined -> erlang:yield(), take(Name);
                Other -> {error, {already_started, Other}}
            end
    end.
