%% @doc A GenServer that is always there: the first call activates it, its state is saved before
%% each reply, and it is passivated when it is idle.
%%
%% `use Supervisorring.Server' sets the behaviour `:supervisorring_server', which lists the
%% callbacks. Its option `version:' is the version of the saved state, by default 1. Name the module
%% as `on_demand:' of a supervisor, and use `Supervisorring.call/4' and `cast/3'.
-module('Elixir.Supervisorring.Server').

-export([tell/3, schedule/3, cancel/1]).
-export(['MACRO-__using__'/2, '__info__'/1]).

%% @doc Sends the message to `handle_cast/2' of that server. It is saved with the state that the
%% running handler returns, and then changes its target exactly once. Messages to one server keep
%% their order. Exits with `{:backlog_full, text}' if 4 MiB of this server's messages are pending.
-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message).

%% @doc Sets a timer that is saved likewise, and replaces one of that name. The message comes to
%% `handle_info/2'. The options are `after' and `every' in milliseconds, and `at' in milliseconds
%% since 1970 or as a `DateTime'. In `init/1' and `activate/2', a timer of that name and period
%% keeps its time, and none is saved before the server has a saved state.
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer of that name, if there is one. It does not fire even if it is due.
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @private
-spec 'MACRO-__using__'(Caller :: term(), Options :: [{version, Quoted :: term()}]) ->
          Quoted :: term().
'MACRO-__using__'(_Caller, Options) ->
    [error({supervisorring, {bad_option, Bad}, {expected, [version]}})
     || Bad <- Options, not is_tuple(Bad) orelse element(1, Bad) =/= version],
    Version = proplists:get_value(version, Options, 1),
    {'__block__', [],
     [supervisorring_elixir:quoted(<<"@behaviour :supervisorring_server">>),
      {def, [{generated, true}, {context, ?MODULE}],
       [{version, [{context, ?MODULE}], []}, [{do, Version}]]}]}.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
