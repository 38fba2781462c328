%% Carries Elixir's `$callers' to the callbacks of a server on demand, so that Mox and Ecto's
%% sandbox find the test on whose behalf they run.
%%
%% A call has them in its envelope. Casts and activations have no room for them, since any kind of
%% node may get those. So their senders leave a note in a table, which serves only that request.
%% The note for an activation also has the request's meta.
-module(supervisorring_callers).

-export([new/0, own/0, adopt/1, adopt/2]).
-export([note_cast/2, take_cast/2, while_activating/3, of_activation/1]).

%% Nobody takes the note of a cast to another node or to a C++ server, so a full table is emptied.
-define(MAX_NOTES, 16384).
%% Servers that cast to each other would make the list grow for ever.
-define(MAX_CALLERS, 16).
%% Hashing a large binary would take far longer than sending it.
-define(MAX_HASHED_BYTES, 1024).

%% Creates the table of {{Digest, Sequence}, Note}. A note has the callers of a cast, or is
%% {Waiter, Cause} for an activation.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, ordered_set, {write_concurrency, true},
                                {decentralized_counters, false}]),
    ok.

%% Returns the calling process and those for which it works.
-spec own() -> [pid(), ...].
own() ->
    case get('$callers') of
        [_ | _] = Callers -> [self() | lists:sublist(lists:delete(self(), Callers), ?MAX_CALLERS)];
        _ -> [self()]
    end.

-spec adopt([term()]) -> ok.
adopt(Callers) ->
    put('$callers', usable(Callers)),
    ok.

%% A handler also works for its server, so that a test can allow the pid that it knows. Tracers and
%% tests go by the positions in a list, so one that has a caller grows only where that is of use.
-spec adopt([term()], Server :: pid()) -> ok.
adopt(Callers, Server) ->
    Usable = usable(Callers),
    put('$callers', case Usable =:= [] orelse may_have_allowances() of
                        true -> Usable ++ ([Server] -- Usable);
                        false -> Usable
                    end),
    ok.

may_have_allowances() ->
    module_loaded('Elixir.ExUnit') andalso
        lists:any(fun erlang:module_loaded/1,
                  ['Elixir.NimbleOwnership', 'Elixir.Mox', 'Elixir.DBConnection.Ownership']).

%% Some libraries pass these to process_info/2, which takes only local processes.
usable(Callers) -> [Pid || Pid <- Callers, is_pid(Pid), node(Pid) =:= node(), Pid =/= self()].

%% Casts

-spec note_cast(supervisorring:child_name(), Request :: term()) -> ok.
note_cast(Server, Request) ->
    _ = leave(digest_of_cast(Server, Request), own()),
    ok.

%% Equal casts get their notes in the order in which those were left.
-spec take_cast(supervisorring:child_name(), Request :: term()) -> [pid()].
take_cast(Server, Request) ->
    try take_oldest(digest_of_cast(Server, Request), [])
    catch error:badarg -> []
    end.

%% A note whose processes have all ended may be that of a lost cast, so a later one is preferred.
take_oldest(Digest, Ended) ->
    case ets:next(?MODULE, {Digest, 0}) of
        {Digest, _} = Key ->
            Callers = [Pid || {_, [_ | _] = Noted} <- ets:take(?MODULE, Key), Pid <- Noted],
            case lists:any(fun is_alive/1, Callers) of
                true -> Callers;
                false -> take_oldest(Digest, Callers)
            end;
        _ ->
            Ended
    end.

digest_of_cast(Server, Request) ->
    case erlang:external_size(Request) of
        Bytes when Bytes > ?MAX_HASHED_BYTES -> digest({large_cast, Server, Bytes});
        _ -> digest({cast, Server, Request})
    end.

%% Activations

%% Runs a function that may activate the server.
-spec while_activating(supervisorring:child_name(), {[pid()], supervisorring_meta:meta()},
                       fun(() -> Result)) -> Result.
while_activating(Server, Cause, Fun) ->
    Key = leave(digest({activation, Server}), {self(), Cause}),
    try Fun()
    after remove(Key)
    end.

%% Returns the callers and the meta of the request that has waited longest for the server.
-spec of_activation(supervisorring:child_name()) -> {[pid()], supervisorring_meta:meta()}.
of_activation(Server) ->
    Notes = try ets:match(?MODULE, {{digest({activation, Server}), '_'}, '$1'})
            catch error:badarg -> []
            end,

    %% A process that is killed leaves its note behind.
    hd([Cause || [{Waiter, Cause}] <- Notes, is_alive(Waiter)] ++ [{[], none}]).

%% The table

leave(Digest, Note) ->
    Key = {Digest, erlang:unique_integer([positive, monotonic])},
    try insert(ets:info(?MODULE, size), {Key, Note}) of
        true -> Key
    catch
        error:badarg -> Key
    end.

%% A client has no table, and no servers.
insert(undefined, _Note) ->
    true;
insert(Size, Note) when Size >= ?MAX_NOTES ->
    true = ets:delete_all_objects(?MODULE),
    insert(0, Note);
insert(_Size, Note) ->
    ets:insert(?MODULE, Note).

remove(Key) ->
    try ets:whereis(?MODULE) =:= undefined orelse ets:delete(?MODULE, Key)
    catch error:badarg -> true
    end.

digest(Term) -> erlang:phash2(Term, 1 bsl 32).

is_alive(Pid) -> is_pid(Pid) andalso node(Pid) =:= node() andalso is_process_alive(Pid).
