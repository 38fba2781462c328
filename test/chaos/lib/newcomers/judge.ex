defmodule Chaos.Newcomers.Judge do
  @moduledoc "The rules of the class `newcomers`."

  @doc "Checks the journal of a run, and returns pairs of a sentence and a record."
  def history([%{plan: plan} | _] = records) do
    {rounds, releases} = Enum.split_while(records, &(&1.type != :rounds_end))
    by_counter = releases |> Enum.filter(& &1[:counter]) |> Enum.group_by(& &1.counter)

    Enum.flat_map(rounds, &finding(&1, plan)) ++
      Enum.flat_map(releases, &finding(&1, %{plan | residents: []})) ++
      Enum.flat_map(Map.values(by_counter), &counter_findings/1)
  end

  # An increment that has failed may have counted, unless a class has refused it.
  defp counter_findings(records) do
    start = %{acknowledged: [], in_doubt: 0, findings: []}
    Enum.reduce(records, start, &follow_counter/2).findings
  end

  defp follow_counter(%{type: :increment, reply: value} = record, seen) when is_integer(value) do
    found = for ^value <- seen.acknowledged, do: lost_update(record)
    %{seen | acknowledged: [value | seen.acknowledged], findings: seen.findings ++ found}
  end

  defp follow_counter(%{reply: {:error, {:bad_request, _}}, flaw: :lacks_request}, seen), do: seen

  # A room fails the call that it is handling when a linked process takes it along.
  defp follow_counter(%{type: :increment, counter: {supervisor, _id}} = record, seen) do
    is_excused = supervisor == Rooms or record.has_left?
    found = if is_excused, do: [], else: [{"A release has failed a call to a server.", record}]
    %{seen | in_doubt: seen.in_doubt + 1, findings: seen.findings ++ found}
  end

  defp follow_counter(%{type: :audit, value: value} = record, seen) do
    found =
      cond do
        value < Enum.max([0 | seen.acknowledged]) -> [lost_update(record)]
        value > length(seen.acknowledged) + seen.in_doubt -> [{"A call counted twice.", record}]
        true -> []
      end

    %{seen | findings: seen.findings ++ found}
  end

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
