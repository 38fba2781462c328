%% The behaviour and the functions of a server on demand, for Elixir. scripts/docs.escript takes
%% their documentation from guides/reference/server.md.
-module('Elixir.Supervisorring.Server').

-export([tell/3, tell/4, schedule/3, cancel/1, postpone/1, after_save/1, now/0]).
-export([put_row/3, get_row/2, get_row/3, delete_row/2, delete_rows/1, delete_rows/2]).
-export([rows/1, rows/2]).
-export(['MACRO-__using__'/2, '__after_compile__'/2, '__info__'/1]).

-export_type([id/0, action/0, started/0, noreply/0, row_key/0]).

-type id() :: supervisorring:id().
%% The id of a server, which is unique in its supervisor.

-type action() :: timeout() | hibernate | {continue, term()}
                | {timeout | hibernate, timeout(), Message :: term()}
                | {timeout | hibernate, integer() | infinity, Message :: term(),
                   {abs, boolean()} | [{abs, boolean()}]}.
%% What the server does after a callback, as in a `GenServer'.

-type started() :: {ok, State :: term()} | {ok, State :: term(), action()}
                 | {stop, Reason :: term()}.
%% The result of `init/1' and `activate/2'.

-type noreply() :: {noreply, State :: term()} | {noreply, State :: term(), action()}
                 | {stop, Reason :: term(), State :: term()}.
%% The result of a callback that does not reply.

-type row_key() :: integer() | binary().
%% An integer of 64 bits, or a binary of at most 1,024 bytes. Integers sort first.

-callback init(id()) -> started().
-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()} | {reply, Reply :: term(), State :: term(), action()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
-callback handle_cast(Request :: term(), State :: term()) -> noreply().
-callback handle_info(Message :: term(), State :: term()) -> noreply().
-callback handle_continue(Argument :: term(), State :: term()) -> noreply().
-callback activate(id(), State :: term()) -> started().
-callback dump(State :: term()) -> Saved :: term().
-callback version() -> pos_integer().
-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
-callback upgrade_row(OldVersion :: pos_integer(), Collection :: atom(), Old :: term()) -> term().
-callback terminate(Reason :: term(), State :: term()) -> term().
-callback code_change(OldVersion :: term(), State :: term(), Extra :: term()) ->
    {ok, State :: term()} | {error, Reason :: term()}.
-callback format_status(Status :: map()) -> map().

-optional_callbacks([handle_call/3, handle_cast/2, handle_info/2, handle_continue/2, activate/2,
                     dump/1, version/0, upgrade/2, upgrade_row/3, terminate/2, code_change/3,
                     format_status/1]).

-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term()) -> ok.
tell(Sup, Id, Message) -> supervisorring_posts:tell(Sup, Id, Message, []).

-spec tell(supervisorring:sup(), supervisorring:id(), Message :: term(),
           supervisorring_posts:retry_options()) -> ok.
tell(Sup, Id, Message, Options) -> supervisorring_posts:tell(Sup, Id, Message, Options).

-spec schedule(Name :: term(), Message :: term(), supervisorring_posts:options()) -> ok.
schedule(Name, Message, Options) -> supervisorring_posts:schedule(Name, Message, Options).

-spec cancel(Name :: term()) -> ok.
cancel(Name) -> supervisorring_posts:cancel(Name).

-spec postpone(Ms :: non_neg_integer()) -> ok.
postpone(Ms) -> supervisorring_posts:postpone(Ms).

-spec after_save(Function :: fun(() -> term())) -> ok.
after_save(Function) -> supervisorring_context:after_save(Function).

-spec put_row(Collection :: atom(), row_key(), Value :: term()) -> ok.
put_row(Collection, Key, Value) -> supervisorring_rows:put(Collection, Key, Value).

-spec get_row(Collection :: atom(), row_key()) -> Value :: term().
get_row(Collection, Key) -> supervisorring_rows:get(Collection, Key, nil).

-spec get_row(Collection :: atom(), row_key(), Default :: term()) -> Value :: term().
get_row(Collection, Key, Default) -> supervisorring_rows:get(Collection, Key, Default).

-spec delete_row(Collection :: atom(), row_key()) -> ok.
delete_row(Collection, Key) -> supervisorring_rows:delete(Collection, Key).

-spec delete_rows(Collection :: atom()) -> Deleted :: non_neg_integer().
delete_rows(Collection) -> supervisorring_rows:delete_range(Collection, []).

-spec delete_rows(Collection :: atom(), supervisorring_rows:options()) ->
          Deleted :: non_neg_integer().
delete_rows(Collection, Options) -> supervisorring_rows:delete_range(Collection, Options).

-spec rows(Collection :: atom()) -> [{row_key(), Value :: term()}].
rows(Collection) -> supervisorring_rows:range(Collection, []).

-spec rows(Collection :: atom(), supervisorring_rows:options()) -> [{row_key(), Value :: term()}].
rows(Collection, Options) -> supervisorring_rows:range(Collection, Options).

-spec now() -> Ms :: integer().
now() -> supervisorring_test_scope:now_ms().

%% @private
-spec 'MACRO-__using__'(Caller :: term(), Options :: [{version, Quoted :: term()}]) ->
          Quoted :: term().
'MACRO-__using__'(_Caller, Options) ->
    _ = supervisorring_options:check(Options, #{version => term}),
    {'__block__', [],
     [supervisorring_elixir:quoted(<<"@behaviour :supervisorring_server">>),
      define(version, proplists:get_value(version, Options, 1)),
      supervisorring_elixir:quoted(<<"defoverridable version: 0">>)
      | [Quoted || {version, Version} <- Options,
                   Quoted <- [define('__version_option__', Version),
                              {'@', [], [{after_compile, [], [?MODULE]}]}]]]}.

define(Name, Body) ->
    {def, [{generated, true}, {context, ?MODULE}],
     [{Name, [{context, ?MODULE}], []}, [{do, Body}]]}.

%% @private
-spec '__after_compile__'(Env :: map(), Bytecode :: binary()) -> ok.
'__after_compile__'(#{module := Module}, _Bytecode) ->
    try [Module:'__version_option__'(), Module:version()] of
        [Same, Same] ->
            ok;
        Versions ->
            Text = io_lib:format("use Supervisorring.Server has version: ~p, but def version "
                                 "returns ~p. Remove one of them.", Versions),
            error(supervisorring_elixir:call('Elixir.ArgumentError', exception,
                                             [iolist_to_binary(Text)]))
    catch
        error:_KnownOnlyAtRunTime -> ok
    end.

%% @private
-spec '__info__'(atom()) -> term().
'__info__'(What) -> supervisorring_elixir:info(?MODULE, What).
