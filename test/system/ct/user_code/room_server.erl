%% A server whose state counts its rows, so that a torn copy shows.
-module(room_server).
-behaviour(supervisorring_server).

-export([init/1, handle_call/3]).

init(_Id) -> {ok, 0}.

handle_call({say, Count, Bytes}, _From, Lines) ->
    [supervisorring_server:put_row(lines, N, crypto:strong_rand_bytes(Bytes))
     || N <- lists:seq(Lines + 1, Lines + Count)],
    {reply, Lines + Count, Lines + Count};
handle_call({remind, Names}, _From, Lines) ->
    [supervisorring_server:schedule(Name, never, [{'after', timer:hours(24)}]) || Name <- Names],
    {reply, Lines, Lines};
handle_call(check, _From, Lines) ->
    Lines = last_line(0),
    {reply, Lines, Lines}.

last_line(Known) ->
    Page = supervisorring_server:rows(lines, [{'after', Known}, {first, 2000}]),
    case [Key || {Key, _} <- Page] of
        [] -> Known;
        Keys ->
            Keys = lists:seq(Known + 1, Known + length(Keys)),
            last_line(lists:last(Keys))
    end.
