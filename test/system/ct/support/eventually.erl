%% Waiting for what takes its time: no test sleeps for as long as it hopes that something takes.
-module(eventually).

-export([eventually/2, eventually/3, eventually/4]).

-define(PATIENCE, 4).

%% Waits until Fun() is true. TimeoutMs: within how long on a quiet machine; a slow or busy one
%% gets ?PATIENCE times that.
-spec eventually(fun(() -> boolean()), timeout()) -> ok.
eventually(Fun, TimeoutMs) ->
    eventually(Fun, true, TimeoutMs).

%% Waits until Fun() is Expected; a Fun that fails has not answered yet.
-spec eventually(fun(() -> term()), Expected :: term(), timeout()) -> ok.
eventually(Fun, Expected, TimeoutMs) ->
    until(Fun, Expected, erlang:monotonic_time(millisecond) + ?PATIENCE * TimeoutMs).

%% The same on that BEAM.
-spec eventually(ring_cluster:beam() | [{atom(), term()}], fun(() -> term()), Expected :: term(),
                 timeout()) -> ok.
eventually(Where, Fun, Expected, TimeoutMs) ->
    eventually(fun() -> ring_cluster:in(Where, Fun) end, Expected, TimeoutMs).

until(Fun, Expected, Deadline) ->
    Last = try Fun() catch Class:Reason -> {Class, Reason} end,
    Now = erlang:monotonic_time(millisecond),
    if
        Last =:= Expected -> ok;
        Now >= Deadline -> error({expected, Expected, got, Last});
        true -> timer:sleep(50), until(Fun, Expected, Deadline)
    end.
