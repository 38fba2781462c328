%% Keeps a node from being ready if it starts a supervisor without the code for its children, so
%% that a rolling deploy of an incomplete release halts. The other members keep its share.
%%
%% That concerns the `on_demand' module, and the module of any child that runs on another member by
%% then. A kind of child that comes later does not count, since a deploy may be adding it. The start
%% of the supervisor succeeds either way, and the node is ready once the code is loaded.
-module(supervisorring_module_check).

-export([start/2, runs_module/1]).

%% A node that joins is not ready before it has made the check.
-define(FIRST_PAUSE_MS, 10).
-define(LONGEST_PAUSE_MS, 100).
-define(RECHECK_MS, 1000).
%% A node that starts alone may yet find a cluster, as it does with libcluster.
-define(DISCOVERY_MS, 30000).
-define(LOAD_PAUSE_MS, 50).

-type need() :: {server, module()} | {child, module(), [supervisorring:id()]}.

%% Runs in the supervisor's top process, with which the check ends.
-spec start(supervisorring:sup(), Flags :: term()) -> ok.
start(Sup, #{members := Members} = Flags) ->
    case may_own(Members) of
        true -> start(Sup, maps:remove(members, Flags));
        false -> ok
    end;
start(Sup, Flags) ->
    Server = case is_loading() of
                 true -> unknown;
                 false -> missing_server(Sup, Flags)
             end,
    Top = self(),
    _ = spawn(fun() ->
        Monitor = monitor(process, Top),
        try
            Missing = case Server of
                          unknown -> await_classes(Monitor), missing_server(Sup, Flags);
                          _ -> Server
                      end,
            Discovery = supervisorring_deadline:from_timeout(?DISCOVERY_MS),
            await_children(Sup, Missing, Monitor, Discovery, ?FIRST_PAUSE_MS)
        catch
            _:_SupervisorOrApplicationHasStopped -> ok
        end
    end),
    ok.

%% A member with a class of that name asks whether its servers would run as the module here.
-spec runs_module(module()) -> boolean().
runs_module(Module) ->
    supervisorring_code:is_server(Module) andalso
        case supervisorring_inputs:request(has_class, [Module]) of
            loading -> not supervisorring_workers:may_have_class(Module);
            HasClass -> not HasClass
        end.

may_own(Nodes) when is_list(Nodes) -> lists:member(node(), Nodes);
may_own(Kind) -> Kind =/= native.

%% The C++ classes are unknown until their libraries have been loaded.
-spec is_loading() -> boolean().
is_loading() ->
    try supervisorring_inputs:request(has_class, [undefined]) =:= loading
    catch _:_NoProgram -> false
    end.

-spec await_classes(reference()) -> ok.
await_classes(Monitor) ->
    pause(Monitor, ?LOAD_PAUSE_MS),
    case is_loading() of
        true -> await_classes(Monitor);
        false -> ok
    end.

-spec missing_server(supervisorring:sup(), Flags :: term()) -> [need()].
missing_server(Sup, #{on_demand := Module}) ->
    case is_missing(Sup, {server, Module}) of
        true ->
            logger:error("supervisorring: ~tp has on_demand: ~tp, but this node has no such module "
                         "with init/1, and no such C++ class. Correct the name, or leave this node "
                         "out with the option members.", [Sup, Module]),
            [{server, Module}];
        false ->
            []
    end;
missing_server(_Sup, _Flags) ->
    [].

-spec await_children(supervisorring:sup(), [need()], reference(),
                     supervisorring_deadline:t(), Ms :: pos_integer()) -> ok.
await_children(Sup, Missing, Monitor, Discovery, Ms) ->
    pause(Monitor, Ms),
    case Missing of
        [] -> ok;
        _ -> report(Sup, Missing)
    end,

    case supervisorring_inputs:request(needed_modules, [Sup]) of
        wait ->
            await_children(Sup, Missing, Monitor, Discovery, min(2 * Ms, ?LONGEST_PAUSE_MS));
        alone ->
            case supervisorring_deadline:left(Discovery) of
                0 -> await_code(Sup, Missing, Monitor);
                _ ->
                    Still = [Need || Need <- Missing, is_missing(Sup, Need)],
                    report(Sup, Still),
                    await_children(Sup, Still, Monitor, Discovery, min(2 * Ms, ?RECHECK_MS))
            end;
        Needed ->
            Children = [{child, Module, Ids} || {Module, Ids} <- Needed,
                                                is_missing(Sup, {child, Module, Ids})],
            _ = [logger:error("supervisorring: the child ~tP of ~tp needs ~tp, which this node has "
                              "neither as a module nor as a C++ class", [Id, 10, Sup, Module])
                 || {child, Module, [Id | _]} <- Children],
            await_code(Sup, Missing ++ Children, Monitor)
    end.

%% The report is repeated, since the port program may have been restarted.
-spec await_code(supervisorring:sup(), [need()], reference()) -> ok.
await_code(Sup, [], _Monitor) ->
    report(Sup, []);
await_code(Sup, Missing, Monitor) ->
    report(Sup, Missing),
    pause(Monitor, ?RECHECK_MS),
    Needed = supervisorring_inputs:request(needed_modules, [Sup]),
    Current = [with_current_ids(Need, Needed) || Need <- Missing],
    await_code(Sup, [Need || Need <- Current, is_missing(Sup, Need)], Monitor).

-spec with_current_ids(need(), wait | alone | [{module(), [supervisorring:id()]}]) -> need().
with_current_ids({child, Module, _Ids}, Needed) when is_list(Needed) ->
    {child, Module, proplists:get_value(Module, Needed, [])};
with_current_ids(Need, _Needed) ->
    Need.

-spec report(supervisorring:sup(), [need()]) -> ok.
report(Sup, Missing) ->
    ok = supervisorring_inputs:request(missing_code, [Sup, [element(2, Need) || Need <- Missing]]).

-spec pause(reference(), timeout()) -> ok.
pause(Monitor, Ms) ->
    receive {'DOWN', Monitor, process, _, _} -> exit(normal)
    after Ms -> ok
    end.

%% A child that runs nowhere must not keep a whole cluster from getting ready.
-spec is_missing(supervisorring:sup(), need()) -> boolean().
is_missing(_Sup, {server, Module}) ->
    try not supervisorring_code:is_server(Module) andalso
            supervisorring_inputs:request(has_class, [Module]) =/= true
    catch _:_NoProgram -> false
    end;
is_missing(Sup, {child, Module, Ids}) ->
    try not supervisorring_code:is_loaded(Module) andalso
            lists:any(fun(Id) -> is_pid(supervisorring_lookup:whereis(Sup, Id)) end, Ids)
    catch _:_Unknown -> false
    end.
