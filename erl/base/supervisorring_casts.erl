%% Counts and logs the casts that are dropped, since their senders never hear of that.
-module(supervisorring_casts).

-include("../supervisorring.hrl").

-export([undelivered/2, dropped/2, flush/0, kill/1]).

-spec undelivered(supervisorring:child_name(), Reason :: term()) -> ok.
undelivered({Sup, Id}, Reason) ->
    logger:warning("supervisorring: a cast to ~tP of ~tp is dropped: ~tP",
                   [Id, 10, Sup, Reason, 20]).

-spec dropped(supervisorring:child_name(), Count :: non_neg_integer()) -> ok.
dropped(_Child, 0) ->
    ok;
dropped({Sup, Id}, Count) ->
    logger:warning("supervisorring: ~b queued casts to ~tP of ~tp are dropped by its stop",
                   [Count, Id, 10, Sup]).

%% Removes the casts from the calling server's mailbox, and returns their number.
-spec flush() -> non_neg_integer().
flush() -> flush(0).

flush(Count) ->
    receive {'$gen_cast', Request} when Request =/= '$passivate' -> flush(Count + 1)
    after 0 -> Count
    end.

%% Kills a child whose shutdown time is over. A server cannot report its queue then.
-spec kill(pid()) -> ok.
kill(Pid) ->
    case lists:keyfind(?CASTS_KEY, 1, supervisorring_identity:dictionary(Pid)) of
        {_, {Child, Queued}} ->
            Unread = [Cast || {messages, All} <- [process_info(Pid, messages)],
                              {'$gen_cast', _} = Cast <- All],
            exit(Pid, kill),
            dropped(Child, Queued + length(Unread));
        false ->
            exit(Pid, kill),
            ok
    end.
