%% Who has a call open to a child that runs here, and which children are shut.
%%
%% A caller has its ticket from the gate (supervisorring_gate). A node that has called a child has
%% one ticket for all its callers (supervisorring_places): the child is lent to it.
%%
%% Three tables, which live as long as the gate. Callers may be killed: the gate watches those that
%% have had their tickets for a while, or that it waits for.
-module(supervisorring_tickets).

-export([new/0, shut/1, reopen/1, is_shut/1, running/1]).
-export([add/3, remove/2, of_child/1, nodes_of/2]).
-export([nobody_watched/0, lend/3, is_lent/2, ask_back/2, revoke/1, unwatch/2]).
-export([caller_gone/2, borrower_gone/2, sweep/1]).

-type key() :: supervisorring_children:key().
%% The second form asks the gate to activate a server on demand, or to lend it if it is active.
%% The third is that of a function that `exec' runs.
-type ticket() :: reference() | {activate, reference(), Borrower :: pid() | nobody}
                | {exec, reference()}.
-type monitor() :: supervisorring_remote:monitor().
-record(watched,
        {monitors = #{} :: #{monitor() => {key(), ticket()}},
         tickets = #{} :: #{ticket() => monitor()},
         seen = #{} :: #{ticket() => []},      % open at the last sweep
         borrowers = #{} :: #{pid() => []}}).
-opaque watched() :: #watched{}.
-export_type([key/0, ticket/0, watched/0]).

%% {{Hash, Ticket}, Caller, Key}. An ordered table would take the ids 1 and 1.0 for the same key.
-define(TICKETS, supervisorring_tickets).
-define(SHUT, supervisorring_tickets_shut).
-define(LENT, supervisorring_tickets_lent).

%% Makes the tables, for the calling process.
-spec new() -> ok.
new() ->
    ?TICKETS = ets:new(?TICKETS, [named_table, ordered_set]),
    ?SHUT = ets:new(?SHUT, [named_table, protected, {read_concurrency, true}]),
    ?LENT = ets:new(?LENT, [named_table, protected, bag]),
    ok.

%% The child's process, when it runs here.
-spec running(key()) -> pid() | undefined.
running(Key) ->
    case supervisorring_children:running(Key) of
        Pid when is_pid(Pid) -> Pid;
        _ -> undefined
    end.

-spec is_shut(key()) -> boolean().
is_shut(Key) ->
    ets:member(?SHUT, Key).

-spec shut(key()) -> ok.
shut(Key) ->
    true = ets:insert(?SHUT, {Key}),
    ok.

-spec reopen(key()) -> ok.
reopen(Key) ->
    true = ets:delete(?SHUT, Key),
    ok.

-spec add(ticket(), pid(), key()) -> ok.
add(Ticket, Caller, Key) ->
    true = ets:insert(?TICKETS, {row_key(Key, Ticket), Caller, Key}),
    ok.

-spec remove(key(), ticket()) -> ok.
remove(Key, Ticket) ->
    true = ets:delete(?TICKETS, row_key(Key, Ticket)),
    [ets:delete_object(?LENT, Lent) || {_, Of, _} = Lent <- ets:lookup(?LENT, Key), Of =:= Ticket],
    ok.

%% The callers' tickets to a child.
-spec of_child(key()) -> [{ticket(), Caller :: pid()}].
of_child(Key) ->
    [{Ticket, Caller}
     || {{_, Ticket}, Caller, Of} <- ets:match_object(?TICKETS, {row_key(Key, '_'), '_', '_'}),
        Of =:= Key].

row_key(Key, Ticket) -> {erlang:phash2(Key), Ticket}.

all() -> [{Ticket, Caller, Key} || {{_, Ticket}, Caller, Key} <- ets:tab2list(?TICKETS)].

%% Returns the nodes that have borrowed the child, or have one of these tickets.
-spec nodes_of(key(), [ticket()]) -> [node()].
nodes_of(Key, Tickets) ->
    Callers = [Caller || Ticket <- Tickets,
                         {_, Caller, _} <- ets:lookup(?TICKETS, row_key(Key, Ticket))],
    Borrowers = [Borrower || {_, _, Borrower} <- ets:lookup(?LENT, Key)],
    lists:usort([node(Pid) || Pid <- Callers ++ Borrowers]).

%% For the gate: callers that may die, and nodes that children are lent to

-spec nobody_watched() -> watched().
nobody_watched() ->
    #watched{}.

%% The callers of that node call the children without asking, until these are asked back.
-spec lend([{key(), Child :: pid()}], Borrower :: pid(), watched()) -> watched().
lend(Children, Borrower, #watched{borrowers = Borrowers} = Watched) ->
    Lent = [{Key, Pid, make_ref()} || {Key, Pid} <- Children],
    true = ets:insert(?LENT, [{Key, Ticket, Borrower} || {Key, _, Ticket} <- Lent]),
    supervisorring_remote:cast(Borrower, {lent, self(), Lent}),
    is_map_key(Borrower, Borrowers)
        orelse supervisorring_remote:monitor(Borrower, borrower_gone),
    Watched#watched{borrowers = Borrowers#{Borrower => []}}.

-spec is_lent(key(), Borrower :: pid()) -> boolean().
is_lent(Key, Borrower) ->
    lists:keymember(Borrower, 3, ets:lookup(?LENT, Key)).

%% Returns the tickets that the borrower had.
-spec borrower_gone(pid(), watched()) -> {[{key(), ticket()}], watched()}.
borrower_gone(Borrower, #watched{borrowers = Borrowers} = Watched) ->
    {[{Key, Ticket} || {Key, Ticket, _} <- ets:match_object(?LENT, {'_', '_', Borrower})],
     Watched#watched{borrowers = maps:remove(Borrower, Borrowers)}}.

%% Has borrowers give the child back. Answers all tickets that are still open.
-spec ask_back(key(), watched()) -> {[ticket()], watched()}.
ask_back(Key, Watched) ->
    Open = of_child(Key),
    {recall(Key) ++ [Ticket || {Ticket, _} <- Open],
     lists:foldl(fun({Ticket, Caller}, Acc) -> watch(Ticket, Caller, Key, Acc) end, Watched, Open)}.

%% Has borrowers on these nodes give everything back. Returns the tickets of those nodes.
-spec revoke([node()]) -> [{key(), ticket()}].
revoke(Nodes) ->
    Lent = [Row || {_, _, Borrower} = Row <- ets:tab2list(?LENT),
                   lists:member(node(Borrower), Nodes)],
    _ = [supervisorring_remote:send(Borrower, {'$gen_cast', {give_back, Key, Ticket}}, [noconnect])
         || {Key, Ticket, Borrower} <- Lent],
    [{Key, Ticket} || {Key, Ticket, _} <- Lent] ++
        [{Key, Ticket} || {Ticket, Caller, Key} <- all(), lists:member(node(Caller), Nodes)].

recall(Key) ->
    [begin
         supervisorring_remote:cast(Borrower, {give_back, Key, Ticket}),
         Ticket
     end || {_, Ticket, Borrower} <- ets:lookup(?LENT, Key)].

watch(Ticket, _Caller, _Key, #watched{tickets = Tickets} = Watched)
  when is_map_key(Ticket, Tickets) ->
    Watched;
watch(Ticket, Caller, Key, #watched{tickets = Tickets, monitors = Monitors} = Watched) ->
    Monitor = supervisorring_remote:monitor(Caller, 'DOWN'),
    Watched#watched{tickets = Tickets#{Ticket => Monitor},
                    monitors = Monitors#{Monitor => {Key, Ticket}}}.

-spec unwatch(ticket(), watched()) -> watched().
unwatch(Ticket, #watched{tickets = Tickets, monitors = Monitors} = Watched) ->
    case maps:take(Ticket, Tickets) of
        {Monitor, Rest} ->
            supervisorring_remote:demonitor(Monitor),
            Watched#watched{tickets = Rest, monitors = maps:remove(Monitor, Monitors)};
        error ->
            Watched
    end.

%% A monitored process is gone: the ticket that it had, if it had one.
-spec caller_gone(monitor(), watched()) -> {key(), ticket()} | none.
caller_gone(Monitor, #watched{monitors = Monitors}) ->
    maps:get(Monitor, Monitors, none).

%% Watches those that have had their tickets since the last sweep.
-spec sweep(watched()) -> watched().
sweep(#watched{seen = Seen} = Watched) ->
    All = all(),
    Long = [Open || {Ticket, _, _} = Open <- All, is_map_key(Ticket, Seen)],
    Watching = lists:foldl(fun({Ticket, Caller, Key}, Acc) -> watch(Ticket, Caller, Key, Acc) end,
                           Watched, Long),
    Watching#watched{seen = maps:from_keys([Ticket || {Ticket, _, _} <- All], [])}.
