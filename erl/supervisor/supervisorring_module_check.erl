%% Names a misspelt `on_demand' module when its supervisor starts. That is no error of the start,
%% since in a deploy other members may have the module already.
-module(supervisorring_module_check).

-export([log_if_missing/2]).

-spec log_if_missing(supervisorring:sup(), Flags :: term()) -> ok.
log_if_missing(Sup, #{on_demand := Module} = Flags) ->
    case may_own(maps:get(members, Flags, all)) andalso not is_server(Module) of
        true ->
            logger:error("supervisorring: ~tp has on_demand: ~tp, but this node has no such module "
                         "with init/1, and no such C++ class. Correct the name, or leave this node "
                         "out with members:.", [Sup, Module]);
        false -> ok
    end;
log_if_missing(_Sup, _Flags) ->
    ok.

may_own(Nodes) when is_list(Nodes) -> lists:member(node(), Nodes);
may_own(Kind) -> Kind =/= native.

is_server(Module) ->
    _ = code:ensure_loaded(Module),
    try erlang:function_exported(Module, init, 1) orelse
            supervisorring_inputs:request(has_class, [Module]) =:= true
    catch _:_NoProgram -> true
    end.
