%% Knows which gates of other members are there to answer a request that comes without a monitor.
%%
%% The location cache (supervisorring_places) owns the table. It greets each gate once, and monitors
%% it for all callers.
-module(supervisorring_greetings).

-export([new/0, is_answered/1, handle/1]).

-type event() :: {greet | answered | gone, node()}.
-export_type([event/0]).

%% Creates the table of {Node, IsAnswered} for the caller.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, {read_concurrency, true}]),
    ok.

%% Returns whether that member's gate has answered and is not known to have ended. It is greeted
%% unless it has been.
-spec is_answered(node()) -> boolean().
is_answered(Node) ->
    try ets:lookup(?MODULE, Node) of
        [{_, IsAnswered}] -> IsAnswered;
        [] -> gen_server:cast(supervisorring_places, {?MODULE, {greet, Node}}), false
    catch
        error:badarg -> false
    end.

%% The table's owner passes on the cast {supervisorring_greetings, Event}, and the message of a
%% monitor with that tag.
-spec handle(event()) -> ok.
handle({greet, Node}) ->
    case ets:insert_new(?MODULE, {Node, false}) of
        true ->
            Gate = {supervisorring_gate, Node},
            _ = supervisorring_remote:monitor(Gate, {?MODULE, {gone, Node}}),
            supervisorring_remote:cast(Gate, {greeting, self()});
        false ->
            ok
    end;
handle({answered, Node}) ->
    _ = ets:update_element(?MODULE, Node, {2, true}),
    ok;
handle({gone, Node}) ->
    true = ets:delete(?MODULE, Node),
    ok.
