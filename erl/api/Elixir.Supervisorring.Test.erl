%% @doc Runs a child that uses checkpoints in a unit test, without a ring or a store.
%%
%% ```
%% pid = start_supervised!({Supervisorring.Test, child: Counter, restore: 41})
%% GenServer.call(pid, :increment)  # => 42
%% Supervisorring.Test.saved(pid)  # => {:ok, 42}
%% '''
-module('Elixir.Supervisorring.Test').

-export([child_spec/1, start_link/1, saved/1, saved/2, '__info__'/1]).

-export_type([option/0]).

-type option() :: {child, supervisorring:child_spec()}
                | {restore, State :: term()}
                | {restore_parts, [{Part :: atom(), State :: term()}]}
                | {checkpoint, ok | {error, supervisorring_checkpoint:error()}}.
%% `child' is the child's spec, and is required. `restore' and `restore_parts' are what
%% `Supervisorring.restored/1,2' find. `checkpoint' is what each checkpoint returns.

%% @doc Returns the child's spec for `start_supervised!/1'. The child is not restarted.
-spec child_spec([option()]) -> supervisor:child_spec().
child_spec(Options) ->
    (maps:with([id, shutdown, type, modules], spec(Options)))#{
        start => {?MODULE, start_link, [Options]}, restart => temporary}.

%% @doc Starts the child, linked to the caller, and returns what its start function returns.
-spec start_link([option()]) -> term().
start_link(Options) ->
    #{start := Start} = spec(Options),
    Whole = [{[], State} || {restore, State} <- Options],
    Saved = maps:from_list(Whole ++ proplists:get_value(restore_parts, Options, [])),
    supervisorring_test_store:start(Start, Saved, proplists:get_value(checkpoint, Options, ok)).

%% @doc Returns `{:ok, state}' with the child's last checkpoint, or `:error' if it has none.
-spec saved(pid()) -> {ok, State :: term()} | error.
saved(Pid) ->
    supervisorring_test_store:saved(Pid, []).

%% @doc Returns the last checkpoint of this part of the state, like `saved/1'.
-spec saved(pid(), Part :: atom()) -> {ok, State :: term()} | error.
saved(Pid, Part) when is_atom(Part) ->
    supervisorring_test_store:saved(Pid, Part).

spec(Options) ->
    case supervisorring_specs:complete(maps:get(child, maps:from_list(Options))) of
        {Id, Start, _Restart, _Shutdown, _Type, _Modules} -> #{id => Id, start => Start};
        Map -> Map
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) ->
    supervisorring_elixir:info(?MODULE, What).
