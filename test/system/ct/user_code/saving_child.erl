%% A child that counts, and answers when every member has the count. saving_worker.cpp is the same
%% in C++.
-module(saving_child).
-behaviour(gen_server).

-export([spec/1, start_link/0, migrate/2]).
-export([init/1, handle_call/3, handle_cast/2]).

spec(Id) ->
    #{id => Id, start => {?MODULE, start_link, []}}.

start_link() ->
    gen_server:start_link(?MODULE, [], []).

migrate(Old, New) ->
    ok = gen_server:call(New, {set, gen_server:call(Old, get)}).

init([]) ->
    _ = supervisorring:epoch(),
    {ok, supervisorring:restored(0)}.

handle_call(increment, _From, Count) ->
    ok = supervisorring:checkpoint(Count + 1),
    {reply, Count + 1, Count + 1};
handle_call(get, _From, Count) ->
    {reply, Count, Count};
handle_call({set, Count}, _From, _Fresh) ->
    {reply, ok, Count};
handle_call(epoch, _From, Count) ->
    {reply, supervisorring:epoch(), Count};
handle_call({save, State}, _From, Count) ->
    {reply, supervisorring:checkpoint(State), Count};
handle_call({save, Part, State}, _From, Count) ->
    {reply, supervisorring:checkpoint(Part, State), Count};
handle_call({restored, Part}, _From, Count) ->
    {reply, supervisorring:restored(Part, none), Count}.

handle_cast(_Request, Count) ->
    {noreply, Count}.
