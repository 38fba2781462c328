%% Passes on to a process who is up in the ring: `{up, Before, Now}' at each change.
-module(supervisorring_ring_events).
-behaviour(gen_event).

-export([subscribe/0]).
-export([init/1, handle_event/2, handle_call/2]).

%% For the calling process, while it lives. `{gen_event_EXIT, _, _}': there are no more events.
-spec subscribe() -> ok.
subscribe() ->
    %% This manager has no handlers of users, which might hang.
    gen_event:add_sup_handler(supervisorring_own_events, {?MODULE, self()}, self()).

-spec init(pid()) -> {ok, pid()}.
init(To) ->
    {ok, To}.

-spec handle_event(term(), pid()) -> {ok, pid()}.
handle_event({new_up_set, #{map := Before}, #{map := Now}}, To) ->
    To ! {up, maps:keys(Before), maps:keys(Now)},
    {ok, To};
handle_event(_Other, To) ->
    {ok, To}.

-spec handle_call(term(), pid()) -> {ok, ok, pid()}.
handle_call(_Unknown, To) ->
    {ok, ok, To}.
