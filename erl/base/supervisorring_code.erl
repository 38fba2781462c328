%% Asks about the user's modules, which a code reloader removes while it compiles them, and for as
%% long as they do not compile. erlang:function_exported/3 takes such a module for an empty one.
-module(supervisorring_code).

-export([exports/3, may_export/3, is_loaded/1, is_callable/3, is_server/1, await/1]).
-export([is_missing/1, is_mended/1, is_mended/3]).

%% A compiler in this VM loads the module itself. The file of any other has to be searched for in
%% all folders, which thousands of servers must not do all the time.
-define(LOOK_MS, 50).
-define(LOOKS_PER_SEARCH, 20).

%% Raises `undef' if the module cannot be loaded.
-spec exports(module(), atom(), arity()) -> boolean().
exports(Module, Function, Arity) ->
    case erlang:function_exported(Module, Function, Arity) of
        true ->
            true;
        false ->
            _ = Module:module_info(module),
            erlang:function_exported(Module, Function, Arity)
    end.

%% Returns true if the module is not loaded, and so never waits for the code server.
-spec may_export(module(), atom(), arity()) -> boolean().
may_export(Module, Function, Arity) ->
    erlang:function_exported(Module, Function, Arity) orelse not erlang:module_loaded(Module).

%% Loads the module if it has to.
-spec is_loaded(module()) -> boolean().
is_loaded(Module) -> code:ensure_loaded(Module) =:= {module, Module}.

%% Returns false if the module cannot be loaded.
-spec is_callable(module(), atom(), arity()) -> boolean().
is_callable(Module, Function, Arity) ->
    is_loaded(Module) andalso erlang:function_exported(Module, Function, Arity).

%% The name of a missing C++ class may also be that of an unrelated module, as `counters' is.
-spec is_server(module()) -> boolean().
is_server(Module) -> is_callable(Module, init, 1) orelse is_callable(Module, handle_call, 3).

%% Returns when the module is loaded.
-spec await(module()) -> ok.
await(Module) ->
    case is_loaded(Module) of
        true ->
            ok;
        false ->
            supervisorring_once:log({missing, Module}, warning,
                                    "the module ~tp is gone, as it is while it is compiled or does "
                                    "not compile. Its active servers wait for it.", [Module]),
            look_for(Module, ?LOOKS_PER_SEARCH)
    end.

look_for(Module, 0) ->
    await(Module);
look_for(Module, Left) ->
    timer:sleep(?LOOK_MS),
    case erlang:module_loaded(Module) of
        true -> ok;
        false -> look_for(Module, Left - 1)
    end.

%% Tells whether a process has failed because it called a module that is not there.
-spec is_missing(Reason :: term()) -> boolean().
is_missing(Reason) ->
    case undefined_function(Reason) of
        {Module, _, _} -> not erlang:module_loaded(Module);
        none -> false
    end.

%% Tells whether a process has failed for lack of a function that exists by now.
-spec is_mended(Reason :: term()) -> boolean().
is_mended(Reason) ->
    case undefined_function(Reason) of
        {Module, Function, Arity} -> is_callable(Module, Function, Arity);
        none -> false
    end.

%% The same on that node. A C node cannot tell.
-spec is_mended(node(), Reason :: term(), timeout()) -> boolean().
is_mended(Node, Reason, Timeout) ->
    undefined_function(Reason) =/= none andalso
        supervisorring_remote:multicall([Node], ?MODULE, is_mended, [Reason], Timeout)
            =:= [{ok, true}].

-spec undefined_function(Reason :: term()) -> mfa() | none.
undefined_function({undef, [{Module, Function, Args, _} | _]})
  when is_atom(Module), is_atom(Function), length(Args) >= 0 ->
    {Module, Function, length(Args)};
undefined_function({'EXIT', Reason}) -> undefined_function(Reason);
undefined_function({shutdown, {failed_to_start_child, _Id, Reason}}) -> undefined_function(Reason);
undefined_function(_Other) -> none.
