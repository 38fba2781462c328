defmodule Chaos.Checker do
  @moduledoc "Judges a history by the rules in README.md. It is a pure function of the records."
  alias Chaos.Check.{Epochs, Holder, Loss, Members, Progress, Writes}
  alias Chaos.{History, Round}

  @doc "Returns the violations, oldest first."
  def check(history), do: history |> violations(history.plan.test) |> Enum.sort_by(& &1.at)

  defp violations(history, :chaos) do
    per_child(history, [Loss, Holder, Epochs, Writes]) ++
      Members.check(history) ++ Progress.check(history)
  end

  # A ring with members of the earlier release has only that release's guarantees.
  defp violations(history, :upgrade) do
    per_child(history, [Loss, Epochs]) ++ Members.check(history) ++ idle_children_spared(history)
  end

  defp per_child(history, checks) do
    for own <- History.per_child(history),
        check <- checks,
        violation <- check.check(own),
        do: violation
  end

  defp idle_children_spared(history) do
    idle = for %{writers: [], id: id} <- history.plan.children, do: id

    for round <- history.rounds,
        member <- Round.targets(round, [:kill]),
        not Enum.any?(idle, &(round.holders[&1].member == member)) do
      kill = %{type: :kill, at: round.began, member: member}
      History.violation(:coverage, "The killed member held no idle child.", [kill])
    end
  end
end
