%% Passes the ring's events on to a process: `{up, Before, Now}' at each change of who is up, or all
%% events of a manager with a tag.
-module(supervisorring_ring_events).
-behaviour(gen_event).

-export([subscribe/0, register/2]).
-compile({no_auto_import, [register/2]}).
-export([init/1, handle_event/2, handle_call/2]).

-type receiver() :: pid() | {pid(), Tag :: atom()}.

%% For the calling process, while it lives. `{gen_event_EXIT, _, _}': there are no more events.
-spec subscribe() -> ok.
subscribe() ->
    %% This manager has no handlers of users, which might hang.
    gen_event:add_sup_handler(supervisorring_own_events, {?MODULE, self()}, self()).

-spec register(Manager :: atom(), Tag :: atom()) -> {ok, pid()}.
register(Manager, Tag) ->
    ok = gen_event:add_sup_handler(Manager, {?MODULE, make_ref()}, {self(), Tag}),
    {ok, whereis(Manager)}.

-spec init(receiver()) -> {ok, receiver()}.
init(To) ->
    {ok, To}.

-spec handle_event(term(), receiver()) -> {ok, receiver()}.
handle_event(Event, {To, Tag}) ->
    To ! {Tag, Event},
    {ok, {To, Tag}};
handle_event({new_up_set, #{map := Before}, #{map := Now}}, To) ->
    To ! {up, maps:keys(Before), maps:keys(Now)},
    {ok, To};
handle_event(_Other, To) ->
    {ok, To}.

-spec handle_call(term(), receiver()) -> {ok, ok, receiver()}.
handle_call(_Unknown, To) ->
    {ok, ok, To}.
