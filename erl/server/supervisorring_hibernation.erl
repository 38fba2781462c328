%% Tells the two processes of a server on demand when to hibernate: after an idle second, or later
%% if their heaps are large. An idle process never collects its garbage otherwise, and that is most
%% of a small server's memory.
-module(supervisorring_hibernation).

-export([first_wait/0, further_wait/1]).

-define(IDLE_MS, 1000).
%% Hibernating and waking copy the heap. This keeps them below 1% of the time between two calls.
-define(WORDS_PER_MS, 100).

%% Returns for how many milliseconds a process waits for a message before it asks again.
-spec first_wait() -> pos_integer().
first_wait() -> ?IDLE_MS.

%% Returns `hibernate' if the caller's last wait was long enough for the size of its heap.
-spec further_wait(LastMs :: pos_integer()) -> pos_integer() | hibernate.
further_wait(LastMs) ->
    case process_info(self(), total_heap_size) of
        {_, Words} when Words div ?WORDS_PER_MS > LastMs -> Words div ?WORDS_PER_MS;
        _ -> hibernate
    end.
