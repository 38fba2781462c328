defmodule Chaos.Newcomers.Judge do
  @moduledoc "The rules of the class `newcomers`."

  @doc "Checks the journal of a run, and returns pairs of a sentence and a record."
  def history([%{plan: plan} | _] = records), do: Enum.flat_map(records, &finding(&1, plan))

  defp finding(%{type: :stall} = stall, _plan),
    do: [{"It never came true that #{stall.what}.", stall}]

  defp finding(%{type: :halt, member: member} = halt, plan),
    do: for(^member <- plan.residents, do: {"A resident has exited.", halt})

  defp finding(%{type: :counter, from: from, to: to, replies: replies} = record, _plan) do
    values = for {_way, value} <- replies, do: value
    early = for {_way, value} = reply <- replies, value <= from, do: reply
    record = Map.merge(record, %{replies: length(replies), early: Enum.take(early, 3)})

    cond do
      to < from -> [{"A child has lost its state.", record}]
      early != [] -> [{"A child has answered without its state.", record}]
      values != Enum.uniq(values) or to < Enum.max([from | values]) -> [lost_update(record)]
      true -> []
    end
  end

  defp finding(_record, _plan), do: []

  defp lost_update(record), do: {"An acknowledged update is lost.", record}
end
