%% @doc A GenServer that is always there: the first call activates it, its state is saved before
%% each reply, and it is passivated when it is idle.
%%
%% `use Supervisorring.Server' sets the behaviour `:supervisorring_server', which lists the
%% callbacks. Its option `version:' is the version of the saved state, by default 1. Name the module
%% as `on_demand:' of a supervisor, and use `Supervisorring.call/4' and `cast/3'.
-module('Elixir.Supervisorring.Server').

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1]).
-export(['MACRO-__using__'/2, '__info__'/1]).

%% @doc Sends the message to `handle_cast/2' of that server. It is saved with the state that the
%% running handler returns, and then changes its target exactly once. Messages to one server keep
%% their order. Exits with `{:backlog_full, text}' if too many messages wait for that server.
-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

%% @doc Like `tell/3', and says how the message is retried if its handler crashes. It becomes a dead
%% letter after `attempts', which is 10 by default and may be `infinity'. `backoff' is the pause in
%% milliseconds, or a pair of the first pause and the one at which the doubling ends.
-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

%% @doc Sets a timer that is saved likewise, and replaces one of that name. The message comes to
%% `handle_info/2'. The options are `after' and `every' in milliseconds, and `at' in milliseconds
%% since 1970 or as a `DateTime'. In `init/1' and `activate/2', a timer of that name and period
%% keeps its time, and none is saved before the server has a saved state. It also takes the options
%% of `tell/4'.
-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

%% @doc Removes the timer of that name, if there is one. It does not fire even if it is due.
-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

%% @doc Has the saved message or timer whose handler runs come again after so many milliseconds,
%% without counting an attempt. The handler's state is saved as usual. Raises in other callbacks.
-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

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
