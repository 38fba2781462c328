%% A counter that registers its id, and its supervisor. Some of its start functions have a class in
%% ported_worker.cpp. The supervisor's argument says how migrate/3 sets the new value.
-module(ported_child).

-export([spec/2, partial/2, picky/2, relay/2, unported/2, slow/2, migrate/2]).
-export([init/1, migrate/3, handle_call/3, handle_cast/2]).

spec(Id, Kind) -> {Id, {?MODULE, Kind, [{local, Id}, 0]}, permanent, 1000, worker, [?MODULE]}.

partial(Name, Value) -> unported(Name, Value).
picky(Name, Value) -> unported(Name, Value).
relay(Name, Value) -> unported(Name, Value).
unported(Name, Value) -> gen_server:start_link(Name, ?MODULE, {child, Value, 0}, []).

%% It has its name long before it has started, and its start function calls it by that name.
slow({local, Id} = Name, Value) ->
    {ok, Pid} = gen_server:start_link(Name, ?MODULE, {child, Value, 200}, []),
    Value = gen_server:call(Id, get),
    {ok, Pid}.

init({child, Value, Ms}) ->
    timer:sleep(Ms),
    {ok, Value};
init({How, Specs}) ->
    persistent_term:put(?MODULE, How),
    {ok, {{one_for_one, 3, 5}, Specs}}.

migrate(Old, New) -> gen_server:call(New, {set, gen_server:call(Old, get)}).

migrate({Id, _, _}, Old, New) ->
    Set = {set, gen_server:call(Old, get)},
    case persistent_term:get(?MODULE) of
        call -> gen_server:call(New, Set);
        cast -> gen_server:cast(New, Set);
        by_name -> gen_server:call({Id, node(New)}, Set)
    end.

handle_call(increment, _From, Value) -> {reply, Value + 1, Value + 1};
handle_call(get, _From, Value) -> {reply, Value, Value};
handle_call({set, Value}, _From, _Old) -> {reply, Value, Value}.

handle_cast({set, Value}, _Old) -> {noreply, Value}.
