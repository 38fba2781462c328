%% Waits for a condition. The deadline is the same for all and far away, so it says that the
%% condition will never hold, on a machine of any speed. promptness.erl checks promised times.
-module(eventually).

-export([eventually/1, eventually/2, eventually/3, for_up_to/3, deadline_ms/0]).
-export([operand/1]).

%% Waits until Fun() is true.
-spec eventually(fun(() -> boolean())) -> ok.
eventually(Fun) ->
    eventually(Fun, true).

%% Waits until Fun() is Expected; a Fun that fails has not answered yet.
-spec eventually(fun(() -> term()), Expected :: term()) -> ok.
eventually(Fun, Expected) ->
    for_up_to(deadline_ms(), Fun, Expected).

%% The same on that BEAM.
-spec eventually(ring_cluster:beam() | [{atom(), term()}], fun(() -> term()), term()) -> ok.
eventually(Where, Fun, Expected) ->
    Attempt = fun() ->
        try ring_cluster:in(Where, fun() -> attempt(Fun) end)
        catch Class:Reason -> {{Class, Reason}, []}
        end
    end,
    until(Attempt, Expected, now_ms() + deadline_ms()).

%% For work that takes longer than the deadline, and for a condition that is expected to fail.
-spec for_up_to(pos_integer(), fun(() -> term()), Expected :: term()) -> ok.
for_up_to(Ms, Fun, Expected) ->
    until(fun() -> attempt(Fun) end, Expected, now_ms() + Ms).

-spec deadline_ms() -> pos_integer().
deadline_ms() -> 120000.

%% wait_transform passes the operands of each condition through this.
-spec operand(Value) -> Value.
operand(Value) ->
    put(?MODULE, [Value | operands()]),
    Value.

operands() ->
    case erase(?MODULE) of
        undefined -> [];
        Operands -> Operands
    end.

attempt(Fun) ->
    Result = try Fun() catch Class:Reason -> {Class, Reason} end,
    {Result, lists:reverse(operands())}.

until(Attempt, Expected, Deadline) ->
    case {Attempt(), now_ms() >= Deadline} of
        {{Expected, _}, _} ->
            ok;
        {{Last, Operands}, true} when is_boolean(Last) ->
            error({expected, Expected, got, Last, from, Operands});
        {{Last, _}, true} ->
            error({expected, Expected, got, Last});
        {_, false} ->
            timer:sleep(50),
            until(Attempt, Expected, Deadline)
    end.

now_ms() -> erlang:monotonic_time(millisecond).
