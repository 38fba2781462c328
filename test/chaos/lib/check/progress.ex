defmodule Chaos.Check.Progress do
  @moduledoc "Checks the results of operations. During a fault, a failure is an unknown outcome."
  import Chaos.History
  alias Chaos.{Child, Operation, Round}

  def check(history) do
    Enum.flat_map(all(history, :operation), &judge(history, &1)) ++ refused_drains(history)
  end

  @doc "Tells whether the ring was healthy throughout the operation, and its caller not stopping."
  def must_succeed?(history, operation) do
    Enum.all?(rounds(history, operation.began, operation.at), fn round ->
      Round.healthy?(round, Child.kind(operation.kind)) and
        operation.member not in Round.targets(round, [:stop, :upgrade, :replace])
    end)
  end

  defp judge(_history, %{name: :delete_child, result: :ok} = operation) do
    [violation(1, "delete_child deleted a child that nobody had terminated.", [operation])]
  end

  defp judge(history, %{name: :create, result: {:ok, _}} = operation) do
    for round <- history.rounds,
        operation.began > round.injected and operation.at < round.healing,
        Round.minority?(round, operation.member),
        do: violation(7, "A minority acknowledged a new child.", [operation])
  end

  # A timeout is an unknown outcome, which a slow machine explains. Any other result is wrong.
  defp judge(history, %{name: name, result: result} = operation) do
    kind = if Operation.timed_out?(result), do: :promptness, else: :safety
    text = "The operation #{name} failed in a healthy ring."

    if Operation.expected?(name, result) or tolerated?(operation) or
         not must_succeed?(history, operation),
       do: [],
       else: [violation(:progress, text, [operation], kind)]
  end

  # The manual lets a call by pid exit in a handoff, and a ring change restart a terminated child.
  defp tolerated?(%{name: :via_call, result: {:exit, _}}), do: true
  defp tolerated?(%{name: name, result: {:error, :running}}), do: name in [:revive, :remove]
  # A probe has a short timeout, and is repeated until its deadline.
  defp tolerated?(%{probe: true, result: {:exit, :timeout}}), do: true
  defp tolerated?(_operation), do: false

  defp refused_drains(history) do
    for drain <- all(history, :drain_refused),
        round <- rounds(history, drain.at, drain.at),
        hd(Round.types(round)) == :drain and not Enum.any?(round.events, & &1[:measured?]),
        do: violation(:progress, "A settled ring refused a drain.", [drain])
  end
end
