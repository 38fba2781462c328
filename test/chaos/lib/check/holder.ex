defmodule Chaos.Check.Holder do
  @moduledoc "Checks that one instance holds a child at a time and is only replaced for a cause."
  import Chaos.History
  alias Chaos.Round

  def check(history), do: alternation(history) ++ needless_starts(history) ++ stop_first(history)

  # Once a successor has replied, its predecessor replies no more.
  defp alternation(history) do
    current = Enum.reject(history.replies, &may_be_stale?(history, &1))

    for first <- Enum.uniq_by(current, & &1.instance),
        other = Enum.find(current, &(&1.began > first.at and &1.instance != first.instance)),
        again = Enum.find(current, &(&1.began > other.at and &1.instance == first.instance)) do
      if Enum.any?(rounds(history, other.began, again.at), &Round.split?/1),
        do: violation(3, "A fenced instance became the holder again.", [first, other, again]),
        else: violation(1, "Two instances served the child in turns.", [first, other, again])
    end
  end

  defp needless_starts(history) do
    for round <- history.rounds,
        holder = round.holders[history.child.id],
        not may_replace?(history, round, holder.member),
        start = Enum.find(own(history, :init), &Round.overlaps?(round, &1.at, &1.at)),
        not retries_handoff?(history, start, holder.member) do
      rule = if Round.has?(round, [:pause, :pause_all]), do: 9, else: 2

      violation(rule, "A new instance started although the holder was neither down nor leaving.", [
        start
      ])
    end
  end

  # After failed handoffs `find` names the holder, so a round can end before their next attempt.
  defp retries_handoff?(history, %{instance: {member, _}} = start, holder) do
    case history |> own(:init) |> Enum.take_while(&(&1 != start)) |> List.last() do
      %{instance: {^member, _}, at: at} when member != holder ->
        Enum.any?(rounds(history, at, at), &Round.has?(&1, [:fail_init, :fail_migrate]))

      _another_start ->
        false
    end
  end

  defp may_replace?(history, round, holder) do
    Round.has?(round, [:join, :replace | Round.deploys()]) or history.child.id in round.crashed or
      holder in Round.targets(round, [:drain, :stop, :upgrade, :kill]) or
      Round.may_be_fenced?(round, holder) or
      (Round.branches?(round) and Round.has?(round, [:cut, :reset])) or
      exited_on_error?(history, round)
  end

  defp exited_on_error?(history, round) do
    history.child.exits_on_error and
      Enum.any?(
        own(history, :checkpoint),
        &(&1.result not in [:ok, {:error, :superseded}] and Round.overlaps?(round, &1.at, &1.at))
      )
  end

  defp stop_first(%{child: %{supervisor: StopFirst} = child} = history) do
    for %{instance: {_, started}} = stop <- own(history, :terminate),
        Enum.any?(history.replies, &(&1.instance == stop.instance)),
        next = Enum.find(own(history, :init), &(elem(&1.instance, 1) > started)),
        healthy?(history, child, min(next.at, stop.at), max(next.at, stop.at)),
        next.at < stop.at or not stop.handoff do
      if stop.handoff,
        do: violation(4, "Under stop_first, two instances ran at once.", [next, stop]),
        else: violation(4, "handoff?() was false in a handoff.", [stop])
    end
  end

  defp stop_first(_history), do: []
end
