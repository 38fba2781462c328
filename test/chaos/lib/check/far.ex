defmodule Chaos.Check.Far do
  @moduledoc """
  Checks that distance alone fences and degrades no member. It judges the calm time before the first
  round, in which `Chaos.Check.Progress` also lets no operation fail.
  """
  import Chaos.History
  alias Chaos.Child

  # The bad requests and children of the load cause these.
  @deliberate [:servers_failing, :children_failing, :children_sent_back]

  @spec check(struct()) :: [map()]
  def check(history) do
    for calm <- all(history, :calm),
        rounds(history, calm.began, calm.at) == [],
        span = calm.began..calm.at,
        violation <- problems(history, span) ++ restarts(history, span),
        do: violation
  end

  defp problems(history, span) do
    for sample <- all(history, :health),
        sample.at in span and Map.drop(sample.problems, @deliberate) != %{},
        text = "A member had a problem, although one was only far.",
        do: violation(:health, text, [sample], :promptness)
  end

  defp restarts(history, span) do
    ids = for child <- Child.resident(history.plan.children), do: child.id

    for start <- all(history, :init),
        start.at in span and start.id in ids,
        do: violation(2, "A new instance started, although a member was only far.", [start])
  end
end
