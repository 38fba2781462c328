defmodule Chaos.Check.Health do
  @moduledoc """
  Compares the members' health with what the callers saw, in both directions. An outcome has the
  caller as `member`, an `id`, the times `began` and `at`, and `ok?`.

  Both directions concern promptness: a slow machine has real backlogs, and answers no status.
  """
  import Chaos.History
  alias Chaos.{Operation, Round}

  @second 1_000_000
  # The promise is 30 s, but few faults of a run last that long.
  @noticed_within 20 * @second
  @longest_gap 6 * @second

  # Each of these causes may outlast its reason by so many seconds.
  @lingers [
    calls_failing: 15,
    saves_failing: 15,
    not_written: 15,
    stuck: 5,
    backlog: 5,
    overdue: 35,
    near_limit: 600,
    servers_failing: 62
  ]
  @graceful ~w(join drain stop replace roll rename blue_green scale_up scale_down job backup
               slow_replies hang_client)a

  @spec check(struct()) :: [map()]
  def check(%{plan: %{test: :chaos}} = history) do
    {crashes, operations} = Enum.split_with(all(history, :operation), &(&1.name == :crashing_call))

    outcomes =
      for %{name: name} = operation <- operations,
          name in [:call, :read, :keyed_call, :consistent_read, :slow_call, :nested_call],
          do: Map.put(operation, :ok?, Operation.expected?(name, operation.result))

    faults =
      for round <- history.rounds,
          Enum.any?(Round.types(round), &(&1 not in @graceful)),
          do: round.began..round.ended

    judge(all(history, :health), outcomes ++ all(history, :outcome), faults, crashes)
  end

  # In an upgrade, some members have the rules of the earlier release.
  def check(_history), do: []

  @doc """
  Returns the violations. `faults` are the spans of time in which work that no caller sees may fail,
  and `crashes` are the deliberate bad requests.
  """
  @spec judge([map()], [map()], [Range.t()], [map()]) :: [map()]
  def judge(samples, outcomes, faults, crashes) do
    failures = for %{ok?: false} = outcome <- outcomes, do: outcome.began..outcome.at
    unnoticed(samples, outcomes) ++ unfounded(samples, faults ++ failures, crashes)
  end

  defp unnoticed(samples, outcomes) do
    for {_caller_and_id, own} <- Enum.group_by(outcomes, &{&1.member, &1.id}),
        [first | _] = streak <- streaks(Enum.sort_by(own, & &1.at)),
        last = List.last(streak),
        last.at - first.at >= @noticed_within,
        not Enum.any?(samples, &(&1.at in first.at..last.at and explains_failures?(&1))),
        do: violation(:health, "Calls kept failing, and no member said so.", [last], :promptness)
  end

  # The bad requests and children of the load must not stand in for another problem.
  defp explains_failures?(sample),
    do: Map.drop(sample.problems, [:servers_failing, :children_failing]) != %{}

  defp streaks(outcomes) do
    outcomes
    |> Enum.reduce([[]], fn
      %{ok?: true}, all ->
        [[] | all]

      next, [[last | _] = open | rest] when next.at - last.at < @longest_gap ->
        [[next | open] | rest]

      next, all ->
        [[next] | all]
    end)
    |> Enum.map(&Enum.reverse/1)
  end

  defp unfounded(samples, troubles, crashes) do
    for sample <- samples,
        {cause, seconds} <- @lingers,
        is_map_key(sample.problems, cause),
        span = (sample.at - seconds * @second)..sample.at,
        Enum.all?(troubles, &Range.disjoint?(&1, span)),
        cause != :servers_failing or Enum.count(crashes, &(&1.began in span)) < 10,
        text = "A member reported #{cause}, although nothing had failed.",
        do: violation(:health, text, [sample], :promptness)
  end
end
