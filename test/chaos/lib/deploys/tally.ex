defmodule Chaos.Deploys.Tally do
  @moduledoc """
  The values that a counter with a single caller may have. A failed increment may count once, until
  the server would refuse it as expired.
  """
  alias Chaos.Check.Counters

  @type t :: {value :: integer(), failed_at_ms :: [integer()]}

  @doubt_ms 35_000

  @spec new(integer()) :: t()
  def new(value), do: {value, []}

  @spec failed(t(), integer()) :: t()
  def failed({value, doubts}, now_ms), do: {value, doubts ++ [now_ms]}

  @doc "Judges the reply to a call that began at `began_ms` and added `step`."
  @spec replied(t(), 0 | 1, integer(), integer()) :: {:ok, t()} | {:wrong, String.t()}
  def replied({value, doubts}, step, reply, began_ms) do
    replies = List.duplicate({:call, reply}, step)

    case Counters.verdict(%{from: value, to: reply, replies: replies, in_doubt: length(doubts)}) do
      nil ->
        uncounted = Enum.drop(doubts, reply - value - step)
        {:ok, {reply, Enum.filter(uncounted, &(began_ms - &1 < @doubt_ms))}}

      text ->
        {:wrong, "#{text} It is #{reply}, not #{value + step}."}
    end
  end
end
