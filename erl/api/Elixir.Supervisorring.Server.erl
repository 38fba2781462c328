%% @doc A GenServer that is always there: the first call activates it, its state is saved before
%% each reply, and it is passivated when it is idle.
%%
%% `use Supervisorring.Server' sets the behaviour `:supervisorring_server', which lists the
%% callbacks. Its option `version:' is the version of the saved state, by default 1. Name the module
%% as `on_demand:' of a supervisor, and use `Supervisorring.call/4' and `cast/3'.
-module('Elixir.Supervisorring.Server').

-export(['MACRO-__using__'/2, '__info__'/1]).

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
