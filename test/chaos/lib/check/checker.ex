defmodule Chaos.Checker do
  @moduledoc "Judges a run of any class by the rules in README.md, from its records alone."
  alias Chaos.Check.{Epochs, Holder, Loss, Members, Once, Progress, Stored, Transfers, Writes}
  alias Chaos.Check.{Counters, Far, Health, Order, Supervision}
  alias Chaos.{History, Round}

  @doc "Returns the violations, oldest first."
  def check(history),
    do: history.plan[:class] |> violations(history) |> Enum.sort_by(& &1.at)

  defp violations(:supervisor, history) do
    found = Supervision.check(history) ++ Health.check(history)
    Members.stalls(history) ++ Enum.reject(found, &Supervision.excused?(history, &1))
  end

  # Their other nodes have mistakes, or crash on purpose.
  defp violations(class, history) when class in [:newcomers, :crashes, :overload] do
    exits = Members.exits(history, &(&1 in history.plan.residents))
    Members.stalls(history) ++ exits ++ Counters.check(history)
  end

  # Its callers judge each reply at once, since a run can take hours.
  defp violations(:deploys, history),
    do: Members.stalls(history) ++ Members.exits(history, fn _pod -> true end)

  defp violations(_general, history) do
    per_child =
      for own <- History.per_child(history),
          check <- child_checks(own.child),
          violation <- check.check(own),
          do: violation

    run_checks = [Members, Progress, Stored, Transfers, Health, Far]
    per_run = Enum.flat_map(run_checks, & &1.check(history))
    per_child ++ per_run ++ idle_children_spared(history)
  end

  defp child_checks(%{on_demand: true}), do: [Loss, Once, Writes, Order]
  defp child_checks(_child), do: [Loss, Holder, Epochs, Writes, Order]

  defp idle_children_spared(%{plan: %{test: :chaos}}), do: []

  defp idle_children_spared(history) do
    idle = for %{writers: [], on_demand: false, id: id} <- history.plan.children, do: id

    for round <- history.rounds,
        member <- Round.targets(round, [:kill]),
        not Enum.any?(idle, &(round.holders[&1].member == member)) do
      kill = %{type: :kill, at: round.began, member: member}
      History.violation(:coverage, "The killed member held no idle child.", [kill], :liveness)
    end
  end
end
