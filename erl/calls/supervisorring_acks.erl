%% The acknowledgements that this node owes to servers on other nodes, which may then forget their
%% replies. docs/internals/protocol.md has the messages.
%%
%% An acknowledgement travels with the next request to its server. The rest leave together, in one
%% message for each node. Losing one is harmless, since the reply then expires. Consistent calls and
%% inner calls are acknowledged separately.
-module(supervisorring_acks).

-export([new/0, add/3, take/1, flush/0, pass_on/1]).

%% The relay is the name of a process on the server's node that takes a batch.
-type holder() :: {later, pid(), Relay :: atom()}.

%% The server writes a reply with each save until then.
-define(FLUSH_MS, 500).
%% It owns the table, and calls flush/0 and pass_on/1 when it is asked to.
-define(OWNER, supervisorring_places).

%% Creates the table of {{Server, Key}, Holder}. It has the row {timer} while a flush is scheduled.
%%
%% It must not be a bag. While one is traversed, ets:take/2 miscounts its rows, and OTP 25 aborts.
-spec new() -> ok.
new() ->
    ?MODULE = ets:new(?MODULE, [named_table, public, ordered_set, {write_concurrency, true}]),
    ok.

-spec add(supervisorring:child_name(), holder(), Key :: reference()) -> ok.
add(_Server, {later, Pid, _}, Key) when node(Pid) =:= node() ->
    pass_on([{Pid, Key}]);
add(Server, {later, Pid, _} = Holder, Key) ->
    try
        true = ets:insert(?MODULE, {{Server, Key}, Holder}),
        case ets:insert_new(?MODULE, {timer}) of
            true -> _ = erlang:send_after(?FLUSH_MS, ?OWNER, flush_acks), ok;
            false -> ok
        end
    catch
        %% A client that has not started the application has no table.
        error:badarg -> supervisorring_remote:send_unordered(Pid, {'$forget', Key})
    end.

%% Returns the keys for the next request to that server.
-spec take(supervisorring:child_name()) -> [reference()].
take(Server) ->
    try take_all(Server)
    catch error:badarg -> []
    end.

%% A number sorts before all references. A match would be compiled anew for each call.
take_all(Server) ->
    case ets:next(?MODULE, {Server, 0}) of
        {Server, Key} = Ack ->
            case claim(Ack) of
                true -> [Key | take_all(Server)];
                false -> take_all(Server)
            end;
        _ -> []
    end.

-spec flush() -> ok.
flush() ->
    true = ets:delete(?MODULE, timer),
    Owed = [{{Relay, node(Pid)}, {Pid, Key}}
            || {{_, Key} = Ack, {later, Pid, Relay}} <- ets:tab2list(?MODULE), claim(Ack)],
    maps:foreach(fun send/2,
                 maps:groups_from_list(fun({To, _}) -> To end, fun({_, Ack}) -> Ack end, Owed)).

claim(Ack) -> ets:take(?MODULE, Ack) =/= [].

send({none, _Node}, Acks) -> pass_on(Acks);
send(Relay, Acks) -> supervisorring_remote:send(Relay, {acks, Acks}, [noconnect]).

-spec pass_on([{Holder :: pid(), Key :: reference()}]) -> ok.
pass_on(Acks) ->
    _ = [supervisorring_remote:send(Pid, {'$forget', Key}, [noconnect]) || {Pid, Key} <- Acks],
    ok.
