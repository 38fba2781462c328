defmodule Chaos.Deploys.Tally do
  @moduledoc """
  The values that counters with a single caller may have. Each counter starts at its id. A failed
  increment may count once, until the server would refuse it as expired.
  """

  @type id :: pos_integer()
  @type t :: %{id() => {value :: integer(), failed_at_ms :: [integer()]}}

  @doubt_ms 35_000

  @spec failed(t(), id(), integer()) :: t()
  def failed(tally, id, now_ms) do
    {value, doubts} = entry(tally, id)
    Map.put(tally, id, {value, doubts ++ [now_ms]})
  end

  @doc "Judges the reply to a call that began at `began_ms` and added `step`."
  @spec replied(t(), id(), 0 | 1, integer(), integer()) :: {:ok, t()} | {:error, String.t()}
  def replied(tally, id, step, reply, began_ms) do
    {value, doubts} = entry(tally, id)

    case reply - (value + step) do
      extra when extra < 0 ->
        {:error, "An update was lost: counter #{id} is #{reply}, not #{value + step}."}

      extra when extra > length(doubts) ->
        {:error, "An update was doubled: counter #{id} is #{reply}, not #{value + step}."}

      extra ->
        open = doubts |> Enum.drop(extra) |> Enum.filter(&(began_ms - &1 < @doubt_ms))
        {:ok, Map.put(tally, id, {reply, open})}
    end
  end

  defp entry(tally, id), do: Map.get(tally, id, {id, []})
end
