%% Runs a server on demand for 'Elixir.Supervisorring.Test', without a ring or a store. It stands in
%% for supervisorring_server in front of the real handler, keeps what that tells, and fires its
%% timers by a clock that only advance/2 moves. It ends when a callback crashes or stops.
-module(supervisorring_test_server).
-behaviour(gen_server).

-export([start_link/3, told/1, timers/1, advance/2]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-type told() :: {supervisorring:sup(), supervisorring:id(), Message :: term()}.
-type timer() :: {Name :: term(), Message :: term(), MsLeft :: non_neg_integer()}.
-export_type([told/0, timer/0]).

-record(test, {module :: module(),
               child :: supervisorring:child_name(),
               handler :: pid() | undefined,
               now :: supervisorring_requests:time(),
               told = [] :: [told()],
               timers = #{} :: #{term() => {At :: integer(), Every :: integer(), term()}}}).

-define(HANDLER, supervisorring_handler).

-spec start_link(module(), supervisorring:child_name(), Restored :: [term()]) ->
          gen_server:start_ret().
start_link(Module, Child, Restored) ->
    gen_server:start_link(?MODULE, {Module, Child, Restored}, []).

-spec told(pid()) -> [told()].
told(Pid) -> gen_server:call(Pid, {?MODULE, told}).

-spec timers(pid()) -> [timer()].
timers(Pid) -> gen_server:call(Pid, {?MODULE, timers}).

-spec advance(pid(), Ms :: non_neg_integer()) -> ok.
advance(Pid, Ms) when is_integer(Ms), Ms >= 0 ->
    gen_server:call(Pid, {?MODULE, {advance, Ms}}, infinity).

-spec init({module(), supervisorring:child_name(), [term()]}) -> {ok, #test{}}.
init({Module, Child, Restored}) ->
    _ = code:ensure_loaded(Module),
    Start = case Restored of
                [] -> initial;
                [State] -> {?HANDLER:version(Module), State}
            end,
    {ok, activate(Start, #test{module = Module, child = Child, now = os:system_time(millisecond)})}.

-spec handle_call(term(), gen_server:from(), #test{}) ->
          {reply, term(), #test{}} | {noreply, #test{}}.
handle_call({?MODULE, told}, _From, #test{told = Told} = Test) ->
    {reply, lists:reverse(Told), Test#test{told = []}};
handle_call({?MODULE, timers}, _From, #test{now = Now} = Test) ->
    {reply, [{Name, Message, At - Now} || {Name, {At, _, Message}} <- by_time(Test)], Test};
handle_call({?MODULE, {advance, Ms}}, _From, #test{now = Now} = Test) ->
    {reply, ok, fire_until(Now + Ms, Test)};
handle_call(Request, From, Test) ->
    {noreply, run({call, From, Request}, From, Test)}.

-spec handle_cast(term(), #test{}) -> {noreply, #test{}}.
handle_cast(Request, Test) -> {noreply, run({cast, Request}, none, Test)}.

-spec handle_info(term(), #test{}) -> {noreply, #test{}}.
handle_info({?HANDLER, Handler, Event}, #test{handler = Handler} = Test) ->
    {noreply, run(case Event of timed_out -> {info, timeout}; _ -> Event end, none, Test)};
handle_info({?HANDLER, _Deleted, _Event}, Test) -> {noreply, Test};
handle_info(Message, Test) -> {noreply, run({info, Message}, none, Test)}.

by_time(#test{timers = Timers}) -> lists:keysort(2, maps:to_list(Timers)).

fire_until(Until, #test{timers = Timers} = Test) ->
    case by_time(Test) of
        [{Name, {At, Every, Message}} | _] when At =< Until ->
            Left = case Every of
                       0 -> maps:remove(Name, Timers);
                       _ -> Timers#{Name := {At + Every, Every, Message}}
                   end,
            fire_until(Until, run({info, Message}, none, Test#test{now = At, timers = Left}));
        _ -> Test#test{now = Until}
    end.

activate(Start, #test{module = Module, child = Child} = Test) ->
    await(none, Test#test{handler = ?HANDLER:start_link(Module, Child, Start)}).

run(Job, From, #test{handler = Handler} = Test) ->
    ?HANDLER:run(Handler, Job),
    await(From, Test).

await(From, #test{handler = Handler} = Test) ->
    receive
        {?HANDLER, Handler, {post, Alias, Post}} ->
            Alias ! {Alias, ok},
            await(From, post(Post, Test));
        {?HANDLER, Handler, {activation_posts, Posts}} ->
            await(From, lists:foldl(fun post/2, Test, Posts));
        {?HANDLER, Handler, {activated, _, _, Next}} -> next(Next, Test);
        {?HANDLER, Handler, {step, _, Replies, Next}} ->
            [gen_server:reply(From, Reply) || Reply <- Replies],
            next(Next, Test);
        {?HANDLER, Handler, skipped} -> Test
    end.

next(idle, Test) -> Test;
next(continue, Test) -> await(none, Test);
next(deleted, Test) -> stop({shutdown, deleted}, Test), activate(initial, Test#test{timers = #{}});
next({stop, Reason}, Test) -> stop(Reason, Test), exit(Reason).

stop(Reason, #test{handler = Handler}) ->
    unlink(Handler),
    ?HANDLER:stop(Handler, Reason).

post({tell, {Sup, Id}, Bytes, _Notes}, #test{told = Told} = Test) ->
    Test#test{told = [{Sup, Id, binary_to_term(Bytes)} | Told]};
post({schedule, Name, Bytes, First, Every, _Notes}, #test{now = Now, timers = Timers} = Test) ->
    At = case First of {at, Time} -> max(Time, Now); {'after', Ms} -> Now + Ms end,
    Test#test{timers = Timers#{Name => {At, Every, binary_to_term(Bytes)}}};
post({cancel, Name}, #test{timers = Timers} = Test) ->
    Test#test{timers = maps:remove(Name, Timers)}.
