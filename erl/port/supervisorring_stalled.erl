%% Keeps the data that is queued for a dead machine from holding up the end of the VM.
%%
%% The VM halts only when each socket has sent its queue, also one whose node has long been given
%% up. TCP tries that for a quarter of an hour. So a connection whose queue does not move is set to
%% discard it when it closes, until it moves again. TLS connections are left as they are.
-module(supervisorring_stalled).
-behaviour(gen_server).

-export([start_link/0]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

%% For each socket with a queue, the bytes that the kernel had taken at the last look.
-type queues() :: #{port() => {queued | stalled, Taken :: integer()}}.

%% Two looks fit into the 45 s after which the default `net_ticktime' may close a connection.
-define(LOOK_MS, 10000).
%% A peer that runs takes some of its data in this time.
-define(LAST_LOOK_MS, 2000).
-define(POLL_MS, 20).

-spec start_link() -> {ok, pid()} | {error, term()}.
start_link() -> gen_server:start_link({local, ?MODULE}, ?MODULE, [], []).

-spec init([]) -> {ok, queues(), timeout()}.
init([]) ->
    process_flag(trap_exit, true),
    {ok, #{}, ?LOOK_MS}.

-spec handle_call(term(), gen_server:from(), queues()) -> {noreply, queues(), timeout()}.
handle_call(_Unknown, _From, Queues) -> {noreply, Queues, ?LOOK_MS}.

-spec handle_cast(term(), queues()) -> {noreply, queues(), timeout()}.
handle_cast(_Unknown, Queues) -> {noreply, Queues, ?LOOK_MS}.

-spec handle_info(term(), queues()) -> {noreply, queues(), timeout()}.
handle_info(timeout, Queues) -> {noreply, look(Queues), ?LOOK_MS};
handle_info(_Unknown, Queues) -> {noreply, Queues, ?LOOK_MS}.

%% A machine may have died since the last look.
-spec terminate(term(), queues()) -> ok.
terminate(_Reason, Before) ->
    Queues = look(Before),
    await_progress([{Socket, Taken} || {Socket, {queued, Taken}} <- maps:to_list(Queues)],
                   ?LAST_LOOK_MS),
    _ = look(Queues),
    ok.

await_progress(Queued, Ms) ->
    case [Queue || {Socket, Taken} = Queue <- Queued, taken(Socket) =:= [Taken]] of
        [_ | _] = Still when Ms > 0 -> timer:sleep(?POLL_MS), await_progress(Still, Ms - ?POLL_MS);
        _ -> ok
    end.

look(Before) ->
    Queues = maps:from_list([{Socket, {state(Socket, Taken, Before), Taken}}
                             || {_Node, Socket} <- erlang:system_info(dist_ctrl), is_port(Socket),
                                Taken <- taken(Socket)]),
    {Old, New} = {stalled(Before), stalled(Queues)},
    _ = [inet:setopts(Socket, [{linger, {true, 0}}]) || Socket <- New -- Old],
    _ = [inet:setopts(Socket, [{linger, {false, 0}}]) || Socket <- Old -- New],
    Queues.

state(Socket, Taken, Before) ->
    case Before of #{Socket := {_, Taken}} -> stalled; #{} -> queued end.

stalled(Queues) -> [Socket || {Socket, {stalled, _}} <- maps:to_list(Queues)].

%% Returns [] if nothing is queued, or if the port is no socket.
taken(Socket) ->
    case erlang:port_info(Socket, name) =:= {name, "tcp_inet"} andalso
             inet:getstat(Socket, [send_oct, send_pend]) of
        {ok, [{send_oct, Sent}, {send_pend, Pending}]} when Pending > 0 -> [Sent - Pending];
        _ -> []
    end.
