%% What a child saves of its state, and what the instance that starts after a crash finds.
%%
%% These functions run in the child's own process and ask the program's store
%% (cnode/storage/interface/store.h). A part is a state of its own, and the part [] is the whole.
-module(supervisorring_checkpoint).

-include("../supervisorring.hrl").

-export([restored/2, save/2, epoch/0, is_handoff/0]).
-export([restore/1, read_rows/1, begin_commit/2, commit_result/2]).

%% Above those of all copies before, also when this one has been replaced without knowing.
-type epoch() :: pos_integer().
%% Nothing was written, except after `not_replicated', when that is unknown.
-type error() :: superseded | no_quorum | store_unavailable | not_replicated | binary().
-type side_row() :: {Name :: binary(), Due :: integer(), binary()}.
-type edits() :: {Erase :: [Name :: binary()], Put :: [side_row()]}.
%% docs/internals/protocol.md explains these two.
-type save() :: binary() | {base, binary()} | {splice, Head :: binary(), Delta :: binary()}.
-type commit_result() :: ok | {ok, Head :: binary()} | {error, needs_whole | error()}.
-export_type([epoch/0, error/0, side_row/0, edits/0, save/0, commit_result/0]).

%% What the last instance has saved, or Default.
-spec restored(Part :: term(), Default) -> Default | term().
restored(Part, Default) ->
    case restore(Part) of
        {Bytes, _Rows} -> state_in(supervisorring_structs:complete(binary_to_term(Bytes)), Default);
        [] -> Default
    end.

state_in(#'$server'{state = State, entries = Entries} = Record, Default) ->
    case own_server() of
        none -> Record;
        _ when is_map_key(?DELETED_MARK, Entries) -> Default;
        _ -> State
    end;
state_in(State, _Default) ->
    State.

-spec restore(Part :: term()) -> [] | {Encoded :: binary(), [side_row()]}.
restore(Part) -> granted(ask(restore_bytes, [Part])).

%% Reads rows of the calling server. The request exits if the instance or the member has ended.
-spec read_rows(supervisorring_row_format:query()) -> {ok, [side_row()]} | {error, error()}.
read_rows(Query) ->
    try supervisorring_inputs:request(read_rows, own_instance() ++ [Query])
    catch exit:_ -> {error, store_unavailable}
    end.

%% Returns when the store has the state. A server's record must not be overwritten.
-spec save(Part :: term(), State :: term()) -> ok | {error, error()}.
save(Part, State) ->
    case Part =:= [] andalso own_server() of
        {ok, Name} ->
            supervisorring_once:log({checkpoint, Name}, warning,
                                    "checkpoint/1 does nothing in the servers of ~tp, which save "
                                    "the state that a callback returns. Use after_save/1 for what "
                                    "has to follow the save.", [Name]);
        _ -> write(Part, State)
    end.

write(Part, State) ->
    Generation = generation(),
    outcome(ask(save_bytes, [Part, term_to_binary(State, [{minor_version, 2}])]), Generation).

%% Begins to write the whole state. Pass the message that answers the request to commit_result/2.
-spec begin_commit(save(), edits()) -> {Request :: reference(), Generation :: term()}.
begin_commit(Save, Edits) ->
    Generation = generation(),
    Args = own_instance() ++ [[], Save, Edits],
    {supervisorring_inputs:send_request(commit_bytes, Args), Generation}.

own_instance() ->
    case supervisorring_identity:own_child() of
        {Sup, Id} -> [Sup, Id, holder];
        {Sup, Id, {Role, _}} -> [Sup, Id, Role];
        undefined -> exit({shutdown, {not_saved, superseded}})
    end.

-spec commit_result(Message :: tuple(), Generation :: term()) -> commit_result().
commit_result({_Request, {ok, {error, needs_whole} = Refusal}}, _Generation) -> Refusal;
commit_result({_Request, {ok, Result}}, Generation) -> outcome(Result, Generation);
commit_result(_NoProgram, _Generation) -> {error, not_replicated}.

outcome(Answer, Generation) ->
    case {Answer, generation()} of
        {Result, Generation} -> Result;
        %% The program that has died may have written what the next one refuses.
        {{error, Why}, _} when is_atom(Why) -> {error, not_replicated};
        {Result, _} -> Result
    end.

-spec epoch() -> epoch().
epoch() ->
    case get({?MODULE, epoch}) of
        undefined ->
            Epoch = granted(ask(claim_epoch, [])),
            put({?MODULE, epoch}, Epoch),
            Epoch;
        Epoch -> Epoch
    end.

-spec is_handoff() -> boolean().
is_handoff() ->
    case own_child() of
        {_Sup, _Id, {Role, _}} -> Role =:= retired;
        {Sup, Id} -> supervisorring_routing:handoff_phase(Sup, Id) =:= stopping;
        undefined -> false
    end.

granted({ok, Value}) -> Value;
granted({error, Why}) -> exit(Why).

ask(Function, Args) ->
    case own_child() of
        {Sup, Id} -> supervisorring_member:request(Function, [Sup, Id, holder | Args]);
        {Sup, Id, {Role, _}} -> supervisorring_member:request(Function, [Sup, Id, Role | Args]);
        undefined ->
            case supervisorring_test_store:ask(Function, Args) of
                none -> error(not_a_child_of_supervisorring);
                Answer -> Answer
            end
    end.

own_child() ->
    case supervisorring_member:is_here() of
        true -> supervisorring_identity:own_child();
        false -> undefined
    end.

%% Names the supervisor, or in a unit test the module, if the caller is a server or its task.
own_server() ->
    case {own_child(), get(?HANDLER_KEY)} of
        {undefined, undefined} -> none;
        {undefined, _} -> {ok, element(1, get('$initial_call'))};
        {Child, _} ->
            case supervisorring_on_demand:is(element(1, Child), 0) of
                true -> {ok, element(1, Child)};
                false -> none
            end
    end.

generation() ->
    supervisorring_member:is_here() andalso supervisorring_port_state:get(generation, 0).
