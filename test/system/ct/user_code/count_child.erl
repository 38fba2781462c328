%% A counter that checkpoints each addition, and the supervisor `counters' for it.
-module(count_child).
-behaviour(gen_server).

-export([supervise/1, unsupervise/0, spec/1, start_link/1]).
-export([init/1, handle_call/3, handle_cast/2, migrate/2]).

%% The supervisor outlives the caller.
supervise(Options) ->
    {ok, Top} = 'Elixir.Supervisorring':start_link([{name, counters} | Options]),
    unlink(Top),
    ok.

unsupervise() -> gen_server:stop(supervisorring_global:global_name(counters)).

spec(Id) -> {?MODULE, [{id, Id}]}.

start_link(_Options) -> gen_server:start_link(?MODULE, [], []).

init([]) -> {ok, supervisorring:restored(0)}.

handle_call(get, _From, Count) ->
    {reply, Count, Count};
handle_call({add, More}, _From, Count) ->
    ok = supervisorring:checkpoint(Count + More),
    {reply, Count + More, Count + More};
handle_call(crash, _From, Count) ->
    {stop, {shutdown, crash}, ok, Count}.

handle_cast(_Request, Count) -> {noreply, Count}.

migrate(_Old, _New) -> ok.
