%% Reads the saved states of a supervisor page by page, and activates no server.
%%
%% A listing has the same ids as `ringnode list', `show' and `export'. It leaves out a server that
%% has only been read or has deleted itself, and has to read the states for that. A server that has
%% received a saved message is listed even if it still has its initial state. `ringnode explain' and
%% the dashboard also find an unlisted server if it is in which_children, has unsent messages, or is
%% reported as slow or failing.
%%
%% A state that cannot be converted comes as it was saved, and the log warns of it once. That
%% applies to newer states on an old node, to an upgrade/2 that reads rows or calls delete_rows, and
%% to all states of a C++ class or of a supervisor that nobody runs.
-module(supervisorring_stored).

-include("../supervisorring.hrl").
-include("../server/supervisorring_test.hrl").

-export([fold/3, stream/1, fold_ids/3, stream_ids/1]).

%% A page is asked for again during a failover, so that a long scan does not have to start over.
-define(PATIENCE_MS, 15000).
-define(PAUSE_MS, 200).

%% A scan of states has the module that upgrades them, if there is one.
-type scan() :: {Cursor :: term(), ids | {ok, module()} | none}.

-spec fold(supervisorring:sup(), fun((supervisorring:id(), term(), Acc) -> Acc), Acc) -> Acc.
fold(Sup, Fun, Acc) -> fold(Sup, open(Sup), fun({Id, State}, In) -> Fun(Id, State, In) end, Acc).

fold(Sup, Scan, Fun, Acc) ->
    case next(Sup, Scan) of
        {halt, _} -> Acc;
        {States, Rest} -> fold(Sup, Rest, Fun, lists:foldl(Fun, Acc, States))
    end.

-spec stream(supervisorring:sup()) -> Enumerable :: term().
stream(Sup) -> stream(Sup, fun() -> open(Sup) end).

stream(Sup, Open) ->
    Funs = [Open, fun(Scan) -> next(Sup, Scan) end, fun(_) -> ok end],
    supervisorring_elixir:call('Elixir.Stream', resource, Funs).

-spec fold_ids(supervisorring:sup(), fun((supervisorring:id(), Acc) -> Acc), Acc) -> Acc.
fold_ids(Sup, Fun, Acc) ->
    case supervisorring_test_scope:sandbox_to_read(Sup) of
        none -> fold(Sup, {start, ids}, Fun, Acc);
        _Sandbox -> fold(Sup, fun(Id, _State, In) -> Fun(Id, In) end, Acc)
    end.

-spec stream_ids(supervisorring:sup()) -> Enumerable :: term().
stream_ids(Sup) ->
    case supervisorring_test_scope:sandbox_to_read(Sup) of
        none ->
            stream(Sup, fun() -> {start, ids} end);
        _Sandbox ->
            supervisorring_elixir:call('Elixir.Stream', map, [stream(Sup), fun({Id, _}) -> Id end])
    end.

-spec open(supervisorring:sup()) -> scan().
open(Sup) ->
    case supervisorring_test_scope:sandbox_to_read(Sup) of
        none ->
            supervisorring_discovery:await(Sup, supervisorring_deadline:from_timeout(5000)),
            {start, server_module(Sup)};
        #scope{servers = #{Sup := Module}} = Sandbox ->
            {Sandbox, loaded(Module)}
    end.

%% A C++ class has no module.
loaded(Module) ->
    case code:ensure_loaded(Module) of
        {module, _} -> {ok, Module};
        {error, _} -> none
    end.

server_module(Sup) ->
    try supervisorring_lookup:ask(definition, [Sup]) of
        {ok, _, {#{on_demand := Module}, _}} -> loaded(Module);
        _ -> none
    catch
        exit:{noproc, _} -> none
    end.

-spec next(supervisorring:sup(), scan()) -> {halt | [IdOrIdAndState :: term()], scan()}.
next(_Sup, {done, _} = Scan) ->
    {halt, Scan};
next(Sup, {Cursor, ids}) ->
    case supervisorring_lookup:ask_store(stored_page, [Sup, Cursor]) of
        {ok, Ids, Next} -> {Ids, {Next, ids}};
        {error, Why} -> exit({Why, {supervisorring, fold_stored, [Sup]}})
    end;
next(Sup, {Cursor, Module}) ->
    {Entries, Next} = page(Sup, Cursor, supervisorring_deadline:from_timeout(?PATIENCE_MS)),
    {[{Id, State} || {Id, Content} <- Entries, State <- states_in({Sup, Id}, Module, Content)],
     {Next, Module}}.

page(Sup, #scope{} = Sandbox, _Deadline) ->
    {supervisorring_sandbox_calls:records(Sup, Sandbox), done};
page(Sup, Cursor, Deadline) ->
    Answer = supervisorring_lookup:ask_store(states_page, [Sup, Cursor]),
    case {Answer, supervisorring_deadline:left(Deadline)} of
        {{ok, Entries, Next}, _} ->
            {Entries, Next};
        {{error, Why}, Left} when is_atom(Why), Left > 0 ->
            timer:sleep(?PAUSE_MS),
            page(Sup, Cursor, Deadline);
        {{error, Why}, _} ->
            exit({Why, {supervisorring, fold_states, [Sup]}})
    end.

%% cnode/api/data/stored_state.h does the same in C++.
states_in({Sup, _Id}, _Module, {error, Why}) ->
    exit({Why, {supervisorring, fold_states, [Sup]}});
states_in(Server, Module, Bytes) ->
    case binary_to_term(Bytes) of
        #'$server'{format = ?PLAIN_FORMAT, entries = #{?DELETED_MARK := _}} -> [];
        #'$server'{format = Format, version = Version, state = Saved}
          when ?IS_KNOWN_FORMAT(Format) ->
            [upgraded(Server, Module, Version, Saved)];
        Checkpoint -> [Checkpoint]
    end.

%% The caller cannot tell an old state from a current one, and may copy it under the wrong version.
upgraded({Sup, _Id}, none, Version, Saved) ->
    supervisorring_once:log({listing, Sup}, warning,
                            "a listing of ~tp cannot upgrade its states, since that supervisor "
                            "does not run or this node has no module for its servers. They come as "
                            "they were saved, the first one in version ~tp.", [Sup, Version]),
    Saved;
upgraded({Sup, _Id} = Server, {ok, Module}, Version, Saved) ->
    case supervisorring_saved_state:can_load(Module, Version) andalso
        load(Server, Module, Version, Saved) of
        {ok, State} ->
            State;
        reads_rows ->
            supervisorring_once:log({listing, Sup, Version}, warning,
                                    "a listing of ~tp cannot upgrade states of version ~tp, since "
                                    "upgrade/2 of ~tp reads rows. They come as they were saved.",
                                    [Sup, Version, Module]),
            Saved;
        false ->
            Own = supervisorring_saved_state:version(Module),
            supervisorring_once:log({listing, Sup, Version, Own}, warning,
                                    "a listing of ~tp cannot upgrade states of version ~tp, which "
                                    "~tp of version ~tp does not load. They come as they were "
                                    "saved.", [Sup, Version, Module, Own]),
            Saved
    end.

%% upgrade/2 may do what an activation can, such as putting rows and setting timers. None of that is
%% saved, and none of it may reach the server whose callback makes this listing.
load(Server, Module, Version, Saved) ->
    Load = fun() -> supervisorring_saved_state:load(Module, Version, Saved) end,
    Outer = get(?HANDLER_KEY),
    supervisorring_context:open(Server, activation),
    try
        supervisorring_rows:dry_run(Module, Load)
    after
        case Outer of
            undefined -> erase(?HANDLER_KEY);
            _ -> put(?HANDLER_KEY, Outer)
        end
    end.
