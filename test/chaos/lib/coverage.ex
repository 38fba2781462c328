defmodule Chaos.Coverage do
  @moduledoc "Counts the combinations of policy, events, kind of child and operation that ran."
  alias Chaos.{History, Round}

  @doc "Returns the number of operations for each `{policy, events, kind, operation}`."
  def of(history) do
    Enum.frequencies(
      for operation <- History.all(history, :operation),
          round <- History.rounds(history, operation.began, operation.at),
          do: {round.policy, Enum.sort(Round.types(round)), operation.kind, operation.name}
    )
  end

  def merge(left, right), do: Map.merge(left, right, fn _key, one, other -> one + other end)

  @doc "Returns one tab-separated line for each combination."
  def table(coverage) do
    for {{policy, events, kind, operation}, count} <- Enum.sort(coverage) do
      "#{policy}\t#{Enum.join(events, "+")}\t#{kind}\t#{operation}\t#{count}\n"
    end
  end

  @doc "Returns one line for each policy and event, including those that did not run."
  def summary(coverage, policies, events) do
    rows =
      for policy <- policies, event <- events do
        keys = for {{^policy, types, _, _} = key, _} <- coverage, event in types, do: key
        count = fn project -> keys |> Enum.uniq_by(project) |> length() end

        partners =
          for {_, types, _, _} <- keys, uniq: true, do: List.first(types -- [event], :alone)

        ran = if keys == [], do: "did not run", else: partners |> Enum.sort() |> Enum.join(" ")

        [
          policy,
          event,
          count.(&elem(&1, 2)),
          count.(&elem(&1, 3)),
          count.(&{elem(&1, 2), elem(&1, 3)}),
          ran
        ]
      end

    for row <- [["policy", "event", "kinds", "operations", "pairs", "together with"] | rows] do
      :io_lib.format("~-9s ~-14s ~5s ~10s ~5s  ~s~n", Enum.map(row, &to_string/1))
    end
  end
end
