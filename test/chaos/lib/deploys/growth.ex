defmodule Chaos.Deploys.Growth do
  @moduledoc """
  Compares the cost of the last quarter of the deploys with that of the first. A sample is a map
  with the deploy's `kind`, its duration `ms`, and the `memory` of each process afterwards.
  """

  @type sample :: %{kind: term(), ms: integer(), memory: [{String.t(), integer()}]}
  @type row :: {what :: String.t(), first :: integer(), last :: integer()}

  # Medians of fewer deploys, and smaller differences, are within the noise of a shared machine.
  @least_samples 60
  @tolerance 1.25
  # A process keeps the buffers of the first copy of the store that it serves. It is chance whether
  # the few samples of a quarter are from before that step or from after it.
  @step_kib 2000

  @doc "Times are sums of one median for each kind of deploy that both quarters have."
  @spec compare([sample()]) :: [row()]
  def compare(samples) do
    quarter = max(1, div(length(samples), 4))
    quarters = [Enum.take(samples, quarter), Enum.take(samples, -quarter)]

    case medians(quarters, &[{&1.kind, &1.ms}]) do
      [] -> []
      times -> [{"ms for one deploy of each kind", sum(times, 1), sum(times, 2)}]
    end ++ medians(quarters, & &1.memory)
  end

  @spec judge([sample()]) :: :too_few | [row()]
  def judge(samples) when length(samples) < @least_samples, do: :too_few

  def judge(samples), do: Enum.filter(compare(samples), &grown?/1)

  defp grown?({"KiB" <> _, first, last}) when last - first <= @step_kib, do: false
  defp grown?({_what, first, last}), do: last > @tolerance * first

  defp medians(quarters, pairs) do
    [first, last] =
      for samples <- quarters,
          do: samples |> Enum.flat_map(pairs) |> Enum.group_by(&elem(&1, 0), &elem(&1, 1))

    for {key, values} <- first, last[key], do: {key, median(values), median(last[key])}
  end

  defp median(values), do: values |> Enum.sort() |> Enum.at(div(length(values), 2))
  defp sum(rows, index), do: rows |> Enum.map(&elem(&1, index)) |> Enum.sum()
end
