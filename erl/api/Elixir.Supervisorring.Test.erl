%% @doc Runs a child that uses checkpoints in a unit test, without a ring or a store.
%%
%% ```
%% pid = start_supervised!({Supervisorring.Test, child: Counter, restore: 41})
%% GenServer.call(pid, :increment)  # => 42
%% Supervisorring.Test.saved(pid)  # => {:ok, 42}
%% '''
%%
%% With `server:' it runs a server on demand as a ring does, so a bad request fails alone.
%% `saved/1', `rows/2', `told/1' and `timers/1' show what it has saved, and `advance/2' fires its
%% timers. To test several servers together, use `Supervisorring.Sandbox'.
-module('Elixir.Supervisorring.Test').

-export([child_spec/1, start_link/1, saved/1, saved/2, rows/2, told/1, timers/1, advance/2]).
-export(['__info__'/1]).

-export_type([option/0]).

-define(OPTIONS, [checkpoint, child, id, restore, restore_parts, server, supervisor]).

-type option() :: {child, supervisorring:child_spec()}
                | {server, module()} | {id, supervisorring:id()} | {supervisor, atom()}
                | {restore, State :: term()}
                | {restore_parts, [{Part :: atom(), State :: term()}]}
                | {checkpoint, ok | {error, supervisorring_checkpoint:error()}}.
%% `child' is the child's spec. `restore' and `restore_parts' are what
%% `Supervisorring.restored/1,2' find. `checkpoint' is what each checkpoint returns.
%%
%% `server' takes the place of `child'. Its `init/1' gets `id', unless `restore' is its saved state.
%% A handler that deletes its own server has to name `supervisor'.
%%
%% Any other option is ignored, with a warning.

%% @doc Returns the child's spec for `start_supervised!/1'. The child is not restarted.
-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) ->
    (maps:with([id, shutdown, type, modules], spec(Options)))#{
        start => {?MODULE, start_link, [[{'$callers', supervisorring_callers:own()} | Options]]},
        restart => temporary}.

%% @doc Starts the child, linked to the caller, and returns what its start function returns.
-spec start_link([option()]) -> term().
start_link(Options) ->
    [logger:warning("Supervisorring.Test ignores the unknown option ~tp; it takes ~w",
                    [Name, ?OPTIONS])
     || {Name, _} <- Options, not lists:member(Name, ['$callers' | ?OPTIONS])],
    #{start := Start} = spec(Options),
    Whole = [{[], State} || {restore, State} <- Options],
    Saved = maps:from_list(Whole ++ proplists:get_value(restore_parts, Options, [])),
    supervisorring_test_store:start(Start, Saved, proplists:get_value(checkpoint, Options, ok)).

%% @doc Returns `{:ok, state}' with the child's last checkpoint or the server's saved state, or
%% `:error' if it has none.
-spec saved(pid()) -> {ok, State :: term()} | error.
saved(Pid) ->
    supervisorring_test_server:await_writes(Pid),
    supervisorring_test_store:saved(Pid, []).

%% @doc Returns the last checkpoint of this part of the state, like `saved/1'.
-spec saved(pid(), Part :: atom()) -> {ok, State :: term()} | error.
saved(Pid, Part) when is_atom(Part) ->
    supervisorring_test_store:saved(Pid, Part).

%% @doc Returns `{key, value}' for the rows that the server has saved in that collection, in order.
-spec rows(pid(), Collection :: atom()) -> [{Key :: integer() | binary(), Value :: term()}].
rows(Pid, Collection) ->
    supervisorring_test_server:await_writes(Pid),
    supervisorring_test_table:rows(supervisorring_test_store:table(Pid), Collection).

%% @doc Returns `{supervisor, id, message}' for all that the server has told since the last call.
-spec told(pid()) -> [supervisorring_test_server:told()].
told(Pid) -> supervisorring_test_server:told(Pid).

%% @doc Returns `{name, message, milliseconds_left}' for the server's timers, the next one first.
-spec timers(pid()) -> [supervisorring_test_server:timer()].
timers(Pid) -> supervisorring_test_server:timers(Pid).

%% @doc Moves the clock of the server's timers on, and returns when those that are due have fired.
%% Exits with `{reason, _}' if a handler crashes, whose timer then stays due.
-spec advance(pid(), Milliseconds :: non_neg_integer()) -> ok.
advance(Pid, Milliseconds) -> supervisorring_test_server:advance(Pid, Milliseconds).

spec(Options) when is_list(Options) ->
    spec(maps:from_list(Options));
spec(#{server := Module} = Options) ->
    Child = {maps:get(supervisor, Options, nil), maps:get(id, Options, nil)},
    Callers = maps:get('$callers', Options, supervisorring_callers:own()),
    #{id => {Module, Child},
      start => {supervisorring_test_server, start_link, [Module, Child, Callers]}};
spec(Options) ->
    case supervisorring_specs:complete(maps:get(child, Options)) of
        {Id, Start, _Restart, _Shutdown, _Type, _Modules} -> #{id => Id, start => Start};
        Map -> Map
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
