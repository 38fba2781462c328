defmodule Chaos.Checker do
  @moduledoc "Judges a history by the rules in README.md. It is a pure function of the records."
  alias Chaos.Check.{Epochs, Holder, Loss, Members, Once, Progress, Stored, Transfers, Writes}
  alias Chaos.Check.{Far, Health, Order}
  alias Chaos.{History, Round}

  @doc "Returns the violations, oldest first."
  def check(history) do
    per_child =
      for own <- History.per_child(history),
          check <- child_checks(own.child),
          violation <- check.check(own),
          do: violation

    run_checks = [Members, Progress, Stored, Transfers, Health, Far]
    per_run = Enum.flat_map(run_checks, & &1.check(history))
    Enum.sort_by(per_child ++ per_run ++ idle_children_spared(history), & &1.at)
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
      History.violation(:coverage, "The killed member held no idle child.", [kill])
    end
  end
end
