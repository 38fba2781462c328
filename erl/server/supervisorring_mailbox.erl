%% The messages that were sent to the handler of a server on demand, and wait for their turn in the
%% server's queue. That queue has only their numbers.
%%
%% While a callback runs, the oldest of them are back in the process's mailbox. So it can receive or
%% flush them as in a gen_server, for example with demonitor(Ref, [flush]) or Task.await/1.
%% It sees at most 32 of those that were waiting, and also those that arrive while it runs.
%%
%% Invariant: each message is either received by a callback or returned by take/2, once.
-module(supervisorring_mailbox).

-export([new/0, add/2, take/2, expose/1, collect/1]).

-type serial() :: non_neg_integer().
-type entry() :: {serial(), Message :: term()}.

-record(mailbox, {next = 0 :: serial(),
                  exposed = [] :: [entry()],
                  waiting = queue:new() :: queue:queue(entry())}).
-opaque mailbox() :: #mailbox{}.
-export_type([mailbox/0]).

%% Each callback pays for this many, so that a long backlog does not take quadratic time.
-define(MAX_EXPOSED, 32).

-spec new() -> mailbox().
new() -> #mailbox{}.

-spec add(Message :: term(), mailbox()) -> {serial(), mailbox()}.
add(Message, #mailbox{next = Number, waiting = Waiting} = Mailbox) ->
    {Number, Mailbox#mailbox{next = Number + 1, waiting = queue:in({Number, Message}, Waiting)}}.

%% The numbers have to be taken in their order.
-spec take(serial(), mailbox()) -> {Message :: term(), mailbox()} | received.
take(Number, #mailbox{waiting = Waiting} = Mailbox) ->
    case queue:out(Waiting) of
        {{value, {Number, Message}}, Rest} -> {Message, Mailbox#mailbox{waiting = Rest}};
        _ -> received
    end.

%% Precedes a callback.
-spec expose(mailbox()) -> mailbox().
expose(#mailbox{exposed = [], waiting = Waiting} = Mailbox) ->
    case expose(?MAX_EXPOSED, Waiting, []) of
        {[], _} -> Mailbox;
        {Exposed, Rest} -> Mailbox#mailbox{exposed = Exposed, waiting = Rest}
    end.

expose(Room, Waiting, Exposed) ->
    case Room > 0 andalso queue:out(Waiting) of
        {{value, {_, Message} = Entry}, Rest} ->
            self() ! Message,
            expose(Room - 1, Rest, [Entry | Exposed]);
        _ -> {lists:reverse(Exposed), Waiting}
    end.

%% Follows a callback. Empties the process's mailbox, and returns the messages that are new.
-spec collect(mailbox()) -> {[Message :: term()], mailbox()}.
collect(#mailbox{exposed = []} = Mailbox) ->
    {drain(), Mailbox};
collect(#mailbox{exposed = Exposed, waiting = Waiting} = Mailbox) ->
    {New, Left} = lists:foldl(fun find/2, {drain(), []}, Exposed),
    {New, Mailbox#mailbox{exposed = [], waiting = lists:foldl(fun queue:in_r/2, Waiting, Left)}}.

find({_, Message} = Entry, {Messages, Left}) ->
    case lists:member(Message, Messages) of
        true -> {lists:delete(Message, Messages), [Entry | Left]};
        false -> {Messages, Left}
    end.

%% The length bounds the loop while others keep sending.
drain() ->
    receive First -> [First | drain(element(2, process_info(self(), message_queue_len)))]
    after 0 -> []
    end.

drain(0) -> [];
drain(Count) -> receive Message -> [Message | drain(Count - 1)] after 0 -> [] end.
