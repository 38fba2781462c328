%% Carries Elixir's `$callers' to the callbacks of a server on demand, so that Mox and Ecto's
%% sandbox find the test on whose behalf they run.
%%
%% A call has them in its envelope. Casts and activations have no room for them, so their senders
%% leave them in a table of fixed size, where a later sender overwrites an earlier one.
-module(supervisorring_callers).

-export([new/0, own/0, leave/1, left_for/1, adopt/1]).

-define(SLOTS, 4096).
%% Servers that cast to each other would make the list grow for ever.
-define(MAX_CALLERS, 16).

-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, {write_concurrency, true}]),
    ok.

%% Returns the calling process and those for which it works.
-spec own() -> [pid(), ...].
own() ->
    case get('$callers') of
        [_ | _] = Callers -> [self() | lists:sublist(lists:delete(self(), Callers), ?MAX_CALLERS)];
        _ -> [self()]
    end.

%% A client has no table, and no servers.
-spec leave(supervisorring:child_name()) -> ok.
leave(Server) ->
    case ets:whereis(?MODULE) of
        undefined -> ok;
        Table -> true = ets:insert(Table, {erlang:phash2(Server, ?SLOTS), Server, own()}), ok
    end.

-spec left_for(supervisorring:child_name()) -> [pid()].
left_for(Server) ->
    try ets:lookup(?MODULE, erlang:phash2(Server, ?SLOTS)) of
        [{_, Server, Callers}] -> Callers;
        _ -> []
    catch
        error:badarg -> []
    end.

%% Some libraries pass these to process_info/2, which takes only local processes.
-spec adopt([term()]) -> ok.
adopt(Callers) ->
    put('$callers', [Pid || Pid <- Callers, is_pid(Pid), node(Pid) =:= node(), Pid =/= self()]),
    ok.
