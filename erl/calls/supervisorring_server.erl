%% @doc The behaviour of a child on demand: a server that the first call activates, whose state is
%% saved before each reply, and that is passivated when it is idle.
%%
%% Name the module as `on_demand' of a supervisor, and use `supervisorring:call/3,4' and `cast/3'.
%% In Elixir, `use Supervisorring.Server'. `handle_call', `handle_cast' and `handle_info' return
%% what those of a `gen_server' do, without a timeout, `hibernate' or `continue'.
-module(supervisorring_server).
-behaviour(gen_server).

%% The invariants are those of cnode/worker/server_layer.h. One callback of the gen_server handles
%% all messages that wait, and then saves, so a handoff never finds an unsaved state.

-export([start_link/3, only_serves/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-type id() :: supervisorring:id().
-type noreply() :: {noreply, State :: term()} | {stop, Reason :: term(), State :: term()}.

%% Returns the state of a child that has none saved. That state is not saved until it changes.
-callback init(id()) -> {ok, State :: term()} | {stop, Reason :: term()}.
-callback handle_call(Request :: term(), gen_server:from(), State :: term()) ->
    {reply, Reply :: term(), State :: term()}
    | {stop, Reason :: term(), Reply :: term(), State :: term()} | noreply().
-callback handle_cast(Request :: term(), State :: term()) -> noreply().
-callback handle_info(Message :: term(), State :: term()) -> noreply().
%% Runs at each activation, after the state has been loaded.
-callback activate(id(), State :: term()) -> {ok, State :: term()} | {stop, Reason :: term()}.
%% Returns what is saved of the state. activate/2 gets that.
-callback dump(State :: term()) -> Saved :: term().
%% Returns the version of what is saved. The default is 1.
-callback version() -> pos_integer().
-callback upgrade(OldVersion :: pos_integer(), Old :: term()) -> Saved :: term().
-callback terminate(Reason :: term(), State :: term()) -> term().
-optional_callbacks([handle_cast/2, handle_info/2, activate/2, dump/1, version/0, upgrade/2,
                     terminate/2]).

-type reply() :: {gen_server:from(), plain, Reply :: term()}
               | {gen_server:from(), {id, supervisorring_requests:key()},
                  supervisorring_requests:result()}.

-record(server, {module :: module(),
                 id :: id(),
                 state :: term(),
                 saved :: term(),
                 requests :: supervisorring_requests:table(),
                 passivate_after :: timeout(),
                 used_at :: integer(),
                 replies = [] :: [reply()], % the newest first
                 %% At least the size of the id and of `requests', once a batch has needed it.
                 overhead = unknown :: unknown | non_neg_integer(),
                 must_save = false :: boolean()}).
-type server() :: #server{}.
-type step() :: {noreply, server()} | {stop, Reason :: term(), server()}.

-define(FORMAT, 1).
-define(MAX_BATCH, 256).
%% The store takes 1 MiB, which includes the supervisor's name and its own fields.
-define(SURELY_FITS_BYTES, (1024 * 1024 - 4096)).
%% The request that has activated a server may take longer to arrive than `passivate_after'.
-define(FIRST_REQUEST_MS, 1000).
-define(LONGEST_TIMER_MS, 4294967295).

%% @private
-spec start_link(module(), id(), PassivateAfter :: timeout()) -> gen_server:start_ret().
start_link(Module, Id, PassivateAfter) ->
    gen_server:start_link(?MODULE, {Module, Id, PassivateAfter}, []).

%% @private
%% Tells whether this starts a server that need not run between requests. Timers and subscriptions
%% are set up in activate/2, or arrive in handle_info/2.
-spec only_serves(Start :: {module(), atom(), [term()]} | module()) -> boolean().
only_serves({?MODULE, start_link, [Module | _]}) ->
    not lists:any(fun(Callback) -> erlang:function_exported(Module, Callback, 2) end,
                  [activate, handle_info, migrate]);
only_serves(_Start) ->
    false.

%% @private
-spec init({module(), id(), timeout()}) -> {ok, server()} | {stop, Reason :: term()}.
init({Module, Id, PassivateAfter}) ->
    _ = code:ensure_loaded(Module),
    try
        {Loaded, Requests} = load(Module, Id, supervisorring:restored(none)),
        State = started(optional(Module, activate, [Id, Loaded], {ok, Loaded})),
        await_idleness(PassivateAfter),
        {ok, #server{module = Module, id = Id, state = State, saved = dump(Module, State),
                     requests = Requests, passivate_after = PassivateAfter,
                     used_at = now_ms() + ?FIRST_REQUEST_MS}}
    catch
        throw:{?MODULE, Reason} -> {stop, Reason}
    end.

load(Module, Id, none) ->
    {started(Module:init(Id)), supervisorring_requests:new()};
load(Module, _Id, {'$server', ?FORMAT, Version, Saved, Horizon, Entries}) ->
    Upgrades = erlang:function_exported(Module, upgrade, 2),
    case version(Module) of
        Version -> {Saved, {Horizon, Entries}};
        Own when Version < Own, Upgrades -> {Module:upgrade(Version, Saved), {Horizon, Entries}};
        _ -> throw({?MODULE, {bad_state, {version, Version}}})
    end;
load(_Module, _Id, _Other) ->
    throw({?MODULE, {bad_state, unknown_format}}).

started({ok, State}) -> State;
started({stop, Reason}) -> throw({?MODULE, Reason});
started(Other) -> throw({?MODULE, {bad_return_value, Other}}).

version(Module) -> optional(Module, version, [], 1).

dump(Module, State) -> optional(Module, dump, [State], State).

optional(Module, Function, Args, Default) ->
    case erlang:function_exported(Module, Function, length(Args)) of
        true -> apply(Module, Function, Args);
        false -> Default
    end.

%% @private
-spec handle_call(term(), gen_server:from(), server()) -> step().
handle_call(Request, From, Server) -> batch({'$gen_call', From, Request}, Server, ?MAX_BATCH).

%% @private
-spec handle_cast(term(), server()) -> step().
handle_cast(Request, Server) -> batch({'$gen_cast', Request}, Server, ?MAX_BATCH).

%% @private
-spec handle_info(term(), server()) -> step().
handle_info(Message, Server) -> batch(Message, Server, ?MAX_BATCH).

%% @private
-spec terminate(Reason :: term(), server()) -> term().
terminate(Reason, #server{module = Module, state = State}) ->
    optional(Module, terminate, [Reason, State], ok).

%% A state that may be too large ends the batch, so only its last message can be to blame.
batch(Message, Server, Room) ->
    try handle(Message, Server) of
        {noreply, Next} when Room > 1 ->
            receive
                More when not is_tuple(More); tuple_size(More) =/= 3;
                          element(1, More) =/= system, element(1, More) =/= 'EXIT' ->
                    case settle_if_large(Next, Message, Server) of
                        {noreply, Fitting} -> batch(More, Fitting, Room - 1);
                        Stop -> Stop
                    end
            after 0 -> settle({noreply, Next}, {Message, Server})
            end;
        Step -> settle(Step, {Message, Server})
    catch
        Class:Reason:Stack ->
            _ = settle({noreply, blame(Message, Class, Reason, Stack, Server)}, none),
            erlang:raise(Class, Reason, Stack)
    end.

settle_if_large(#server{state = State, must_save = MustSave, overhead = Overhead} = Next, _Message,
                #server{state = State, must_save = MustSave, overhead = Overhead}) ->
    {noreply, Next};
settle_if_large(#server{module = Module, id = Id, state = State} = Next, Message, Before) ->
    Overhead = case Next#server.overhead of
                   unknown -> erlang:external_size({Id, Next#server.requests});
                   Known -> Known
               end,
    case Overhead + erlang:external_size(dump(Module, State)) =< ?SURELY_FITS_BYTES of
        true -> {noreply, Next#server{overhead = Overhead}};
        false -> settle({noreply, Next}, {Message, Before})
    end.

%% The caller whose request has crashed the server must not repeat it.
blame({'$gen_call', From, {'$request', Key, _, _, _, _}}, Class, Reason, Stack, Server) ->
    Why = case Class of error -> {Reason, Stack}; _ -> Reason end,
    reply({From, {id, Key}, {failed, Why}}, Server);
blame(_Message, _Class, _Reason, _Stack, Server) ->
    Server.

handle({'$gen_call', From, {'$request', Key, Expires, Keep, Save, Request}}, Server) ->
    #server{requests = Requests} = Used = Server#server{used_at = now_ms()},
    case supervisorring_requests:check(Key, Expires, wall_ms(), Requests) of
        new -> serve(From, Key, Keep, Save, Request, Used);
        Result -> {noreply, reply({From, {id, Key}, Result}, Used)}
    end;
handle({'$gen_call', From, Request}, #server{module = Module, state = State} = Server) ->
    {Replies, Step} = called(run(Module, handle_call, [Request, From, State]),
                             Server#server{used_at = now_ms()}),
    Plain = [{From, plain, Reply} || Reply <- Replies],
    update(Step, fun(Next) -> lists:foldl(fun reply/2, Next, Plain) end);
handle({'$gen_cast', '$passivate'}, Server) ->
    {stop, {shutdown, passivated}, Server};
handle({'$gen_cast', Request}, #server{module = Module, state = State} = Server) ->
    step(run(Module, handle_cast, [Request, State]), Server#server{used_at = now_ms()});
handle({'$forget', Key}, #server{requests = Requests} = Server) ->
    {noreply, Server#server{requests = supervisorring_requests:forget(Key, Requests)}};
handle({?MODULE, idle}, #server{id = Id, passivate_after = After, used_at = UsedAt} = Server) ->
    case UsedAt + After - now_ms() of
        Left when Left > 0 -> await_idleness(min(Left, After));
        _ ->
            element(1, supervisorring_keeper:own_child()) ! {passivate, Id, self()},
            await_idleness(After)
    end,
    {noreply, Server};
handle(Message, #server{module = Module, id = Id, state = State} = Server) ->
    case erlang:function_exported(Module, handle_info, 2) of
        true -> step(run(Module, handle_info, [Message, State]), Server);
        false ->
            logger:warning("~tp ~tP has no handle_info/2 for ~tP", [Module, Id, 10, Message, 20]),
            {noreply, Server}
    end.

%% A request that has changed nothing may run again, so it needs no entry. Any other is saved, even
%% if a later one of the batch undoes its change.
serve(From, Key, Keep, Save, Request, #server{module = Module, state = State} = Server) ->
    {Replies, Step} = called(run(Module, handle_call, [Request, From, State]), Server),
    update(Step, fun(Next) ->
        Result = case Replies of [Reply] -> {ok, Reply}; [] -> {failed, reply_lost} end,
        After = Next#server.state,
        Saves = Save orelse After =/= State andalso dump(Module, After) =/= dump(Module, State),
        Noted = case Saves of true -> remember(Key, Keep, Result, Next); false -> Next end,
        lists:foldl(fun reply/2, Noted, [{From, {id, Key}, Result} || _ <- Replies])
    end).

remember(Key, Keep, Result, #server{requests = Requests, overhead = Overhead} = Server) ->
    Grown = case Overhead of
                unknown -> unknown;
                _ -> Overhead + erlang:external_size({Key, Keep, Result})
            end,
    Server#server{requests = supervisorring_requests:add(Key, Keep, Result, Requests),
                  overhead = Grown, must_save = true}.

run(Module, Function, Args) ->
    try apply(Module, Function, Args)
    catch throw:Result -> Result
    end.

called({reply, Reply, State}, Server) -> {[Reply], step({noreply, State}, Server)};
called({stop, Reason, Reply, State}, Server) -> {[Reply], step({stop, Reason, State}, Server)};
called(Result, Server) -> {[], step(Result, Server)}.

step({noreply, State}, Server) -> {noreply, Server#server{state = State}};
step({stop, Reason, State}, Server) -> {stop, Reason, Server#server{state = State}};
step(Other, _Server) -> exit({bad_return_value, Other}).

update({noreply, Server}, Fun) -> {noreply, Fun(Server)};
update({stop, Reason, Server}, Fun) -> {stop, Reason, Fun(Server)}.

reply(Reply, #server{replies = Replies} = Server) -> Server#server{replies = [Reply | Replies]}.

%% Callers repeat their requests at the next instance, unless the store has refused this very state.
%% Then the last message is undone, if `Last' has it and the server as it was before.
settle(Step, Last) ->
    #server{replies = Replies} = Server = element(tuple_size(Step), Step),
    case {save(Server), Last} of
        {{ok, Saved}, _} ->
            [send(Reply, Saved) || Reply <- lists:reverse(Replies)],
            Settled = Saved#server{replies = [], overhead = unknown, must_save = false},
            update(Step, fun(_) -> Settled end);
        {{error, Why}, {Message, Before}} when is_binary(Why) ->
            settle(update(Step, fun(_) -> refuse(Message, Why, Before) end), none);
        {{error, Why}, _} ->
            [send({From, Id, {failed, {not_saved, Why}}}, Server)
             || is_binary(Why), {From, {id, _} = Id, _} <- Replies],
            {stop, {shutdown, {not_saved, Why}}, Server}
    end.

refuse({'$gen_call', From, {'$request', Key, _, _, _, _}}, Why, Server) ->
    reply({From, {id, Key}, {failed, {not_saved, Why}}}, Server);
refuse({'$gen_call', {_, [alias | Alias]}, _Request}, Why, Server) ->
    Alias ! {'DOWN', Alias, process, self(), {not_saved, Why}},
    Server;
%% Only an exit reaches a caller without an alias.
refuse({'$gen_call', _From, _Request}, Why, Server) ->
    _ = settle({noreply, Server}, none),
    exit({shutdown, {not_saved, Why}});
refuse(Message, Why, #server{module = Module, id = Id} = Server) ->
    logger:warning("~tp ~tP has undone ~tP, since its state was not saved: ~ts",
                   [Module, Id, 10, Message, 10, Why]),
    Server.

save(#server{module = Module, state = State, saved = Before, must_save = MustSave} = Server) ->
    case dump(Module, State) of
        Before when not MustSave ->
            {ok, Server};
        Dumped ->
            {Horizon, Entries} = supervisorring_requests:prune(wall_ms(), Server#server.requests),
            Record = {'$server', ?FORMAT, version(Module), Dumped, Horizon, Entries},
            case supervisorring:checkpoint(Record) of
                ok -> {ok, Server#server{saved = Dumped, requests = {Horizon, Entries}}};
                {error, _} = Error -> Error
            end
    end.

send({From, plain, Reply}, _Server) ->
    gen_server:reply(From, Reply);
send({From, {id, Key}, Result}, #server{requests = Requests}) ->
    Holder = case supervisorring_requests:has(Key, Requests) of true -> self(); false -> none end,
    gen_server:reply(From, {'$served', Holder, Result}).

await_idleness(infinity) -> ok;
await_idleness(Ms) ->
    _ = erlang:send_after(min(Ms, ?LONGEST_TIMER_MS), self(), {?MODULE, idle}),
    ok.

now_ms() -> erlang:monotonic_time(millisecond).

wall_ms() -> os:system_time(millisecond).
