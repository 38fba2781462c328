%% Converts between the state of a server's module and what is saved of it.
-module(supervisorring_saved_state).

-export([version/1, can_load/2, load/3, load_for_activation/3, snapshot/2, check/3]).
-export([check_upgrade/3]).

%% The store takes 1 MiB, which includes the other fields of the record.
-define(MAX_STATE_BYTES, (1024 * 1024 - 64)).
%% NEW_PID_EXT and SMALL_ATOM_UTF8_EXT begin each encoded pid, and each closure contains a pid.
-define(PID_TAGS, <<88, 119>>).
-define(PATTERN_TAG, <<"re_pattern">>).
-define(ALWAYS_SEARCHED_BYTES, 65536).

%% All functions raise `undef' if they need the module and it is missing.
-spec version(module()) -> pos_integer().
version(Module) ->
    case supervisorring_code:exports(Module, version, 0) of
        true -> Module:version();
        false -> 1
    end.

%% A module that has only upgrade_row/3 has raised its version for its rows.
-spec can_load(module(), Version :: pos_integer()) -> boolean().
can_load(Module, Version) ->
    Own = version(Module),
    Version =:= Own orelse
        Version < Own andalso (supervisorring_code:exports(Module, upgrade, 2) orelse
                               supervisorring_code:exports(Module, upgrade_row, 3)).

%% The defaults come last, so that upgrade/2 sees which fields were saved.
-spec load(module(), Version :: pos_integer(), Saved :: term()) -> term().
load(Module, Version, Saved) -> supervisorring_structs:complete(current(Module, Version, Saved)).

-spec load_for_activation(module(), Version :: pos_integer(), Saved :: term()) -> term().
load_for_activation(Module, Version, Saved) ->
    _ = supervisorring_code:is_server(Module) orelse error(undef),
    load(Module, Version, Saved).

current(Module, Version, Saved) ->
    case version(Module) =/= Version andalso supervisorring_code:exports(Module, upgrade, 2) of
        true -> upgrade(Module, Version, Saved);
        false -> Saved
    end.

upgrade(Module, Version, Saved) ->
    Upgraded = Module:upgrade(Version, supervisorring_patterns:recompile(Saved)),
    check_upgrade({Module, <<"upgrade/2">>}, Saved, Upgraded).

%% Most callbacks return {ok, State}, and here that tuple would be saved in place of the state.
-spec check_upgrade({module(), Callback :: binary()}, Old :: term(), New) -> New.
check_upgrade(_Callback, {ok, _}, New) ->
    New;
check_upgrade({Module, Callback}, _Old, {ok, _}) ->
    exit({bad_state, <<Callback/binary, " of ", (atom_to_binary(Module))/binary,
                       " has returned {:ok, state}. Return the new state itself.">>});
check_upgrade(_Callback, _Old, New) ->
    New.

%% Large binaries of the state are copied only once, into the record.
-spec snapshot(Version :: pos_integer(), Saved :: term()) -> supervisorring_ledger:snapshot().
snapshot(Version, Saved) -> {Version, term_to_iovec(Saved, [{minor_version, 2}])}.

%% Exits if the store would refuse it, and warns of what cannot be restored.
-spec check(module(), Saved :: term(), supervisorring_ledger:snapshot()) -> ok.
check(Module, Saved, {_, Encoded}) ->
    case iolist_size(Encoded) of
        Size when Size > ?MAX_STATE_BYTES ->
            exit({not_saved, <<"the state has ", (integer_to_binary(Size))/binary,
                               " bytes, and the limit is 1 MiB">>});
        Size ->
            case is_sampled(Size) andalso may_have_pid(Encoded) andalso
                     not supervisorring_once:is_logged({state, Module}) of
                true -> warn_of(transient(Saved), Module);
                false -> ok
            end
    end.

%% Searching a large state takes longer than saving a change to it, and one warning is enough.
is_sampled(Size) when Size < ?ALWAYS_SEARCHED_BYTES -> true;
is_sampled(Size) -> erlang:phash2(make_ref(), Size) < ?ALWAYS_SEARCHED_BYTES.

may_have_pid(Parts) ->
    lists:any(fun(Part) ->
        lists:any(fun(Match) -> may_be_pid(Match, Part) end, binary:matches(Part, pid_tags()))
    end, Parts).

%% The number 88 before an atom has the same two bytes, but only the name of a node has an at sign.
may_be_pid({At, 2}, Bytes) when At + 3 < byte_size(Bytes) ->
    Length = min(binary:at(Bytes, At + 2), byte_size(Bytes) - At - 3),
    lists:member($@, binary_to_list(binary:part(Bytes, At + 3, Length)));
may_be_pid({_At, Length}, _Bytes) ->
    Length > 2.

%% Compiling the pattern takes longer than searching a small state.
pid_tags() ->
    case persistent_term:get(?MODULE, none) of
        none ->
            persistent_term:put(?MODULE, binary:compile_pattern([?PID_TAGS, ?PATTERN_TAG])),
            pid_tags();
        Pattern ->
            Pattern
    end.

warn_of(none, _Module) ->
    ok;
warn_of(Found, Module) ->
    supervisorring_once:log({state, Module}, warning,
                            "the saved state of ~tp contains ~tp. A pid or a result of "
                            "re:compile is dead after a restart, and a fun fails after a deploy. "
                            "Leave them out in dump/1, and set them up in activate/2.",
                            [Module, Found]).

transient(Pid) when is_pid(Pid) -> Pid;
transient(Fun) when is_function(Fun) ->
    case erlang:fun_info(Fun, type) of {type, local} -> Fun; _ -> none end;
transient(#{'__struct__' := 'Elixir.Regex'}) -> none;
transient({re_pattern, _, _, _, Compiled} = Pattern) when is_reference(Compiled) -> Pattern;
transient([Head | Tail]) ->
    case transient(Head) of none -> transient(Tail); Found -> Found end;
transient(Tuple) when is_tuple(Tuple) -> transient(tuple_to_list(Tuple));
transient(#{} = Map) -> transient([maps:keys(Map) | maps:values(Map)]);
transient(_Leaf) -> none.
