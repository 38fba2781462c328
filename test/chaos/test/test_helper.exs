ExUnit.start(seed: 1)

defmodule Chaos.Fixture do
  @moduledoc """
  Builds synthetic histories of one child, `:child`, in a ring of three. The child starts on `:c`.
  The round begins at time 100, heals at 200 and ends at 300.
  """
  alias Chaos.{Checker, Child, History, Round}

  @doc "Returns the rules that the records violate."
  def violated(policy, kind, events, records),
    do: policy |> violations(kind, events, records) |> Enum.map(& &1.rule) |> Enum.uniq()

  def violations(policy, kind, events, records) do
    frame = [
      %{type: :plan, at: 0, plan: plan(policy, kind)},
      %{type: :round, at: 300, round: round(policy, events)},
      %{type: :finished, at: 1000}
    ]

    injections =
      for {type, members} <- events, do: %{type: :event, at: 100, event: type, members: members}

    List.flatten([frame, injections, records])
    |> Enum.map(&Map.put(&1, :kind, kind))
    |> Enum.sort_by(& &1.at)
    |> History.new()
    |> Checker.check()
  end

  @doc "Returns the violations in a class with the resident `:e`. The records come at 1, 2, 3..."
  def findings(class, records) do
    [%{type: :plan, plan: %{test: :chaos, class: class, residents: [:e]}} | records]
    |> Enum.with_index(&Map.put(&1, :at, &2))
    |> History.new()
    |> Checker.check()
  end

  def plan(policy, kind),
    do: %{test: :chaos, policy: policy, children: [%{Child.kind(kind) | id: :child}]}

  def round(policy, events, members \\ [:a, :b, :c]) do
    %Round{
      policy: policy,
      members: members,
      events: for({type, targets} <- events, do: %{type: type, members: targets}),
      holders: %{child: %{member: :c}},
      began: 100,
      injected: 101,
      healing: 200,
      ended: 300
    }
  end

  def record(type, at, instance, fields \\ []),
    do: Enum.into(fields, %{type: type, at: at, id: :child, instance: instance})

  def start({_, at} = instance, values),
    do: [record(:init, at, instance), record(:adopt, at + 1, instance, values: values)]

  @doc "An acknowledged append of the first of `values`."
  def write(at, instance, [value | _] = values) do
    [
      record(:apply, at, instance, value: value),
      operation(at, :call, {:state, instance, values}, value)
    ]
  end

  def read(at, instance, values), do: operation(at, :read, {:state, instance, values})

  def operation(at, name, result, value \\ nil) do
    %{
      type: :operation,
      id: :child,
      member: :a,
      name: name,
      value: value,
      began: at - 1,
      at: at + 1,
      result: result
    }
  end

  def warning(at, id \\ :child) do
    %{type: :dropped, at: at, member: :c, line: "[warning] state dropped: #{id} of OnBeam: fenced"}
  end
end
