defmodule Chaos.Check.Stored do
  @moduledoc "Checks the passivated servers: that there were some, and that the archive is whole."
  import Chaos.History

  @spec check(struct()) :: [map()]
  def check(history),
    do: archive(history) ++ deletions(history) ++ passivation(history) ++ damage(history)

  # These states were stored before the first round, so no fault excuses their loss.
  defp archive(history) do
    for audit <- all(history, :audit),
        audit.missing > 0 or audit.wrong != [],
        do: violation(7, "Stored states were lost.", [audit])
  end

  defp deletions(history) do
    for %{returned: [_ | _]} = audit <- all(history, :audit),
        do: violation(3, "A deleted state came back.", [audit])
  end

  defp damage(history) do
    for %{count: 0} = flips <- all(history, :flips),
        Enum.any?(history.plan.children, & &1.checkpoint),
        do: violation(:coverage, "No state was damaged.", [flips], :liveness)
  end

  defp passivation(history) do
    for finished <- all(history, :finished),
        Enum.any?(history.plan.children, & &1.on_demand),
        not Enum.any?(all(history, :exit), &(&1.reason == {:shutdown, :passivated})),
        do: violation(:coverage, "No server was passivated.", [finished], :liveness)
  end
end
