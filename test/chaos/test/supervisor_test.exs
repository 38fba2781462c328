defmodule Chaos.SupervisorTest do
  use ExUnit.Case, async: true

  alias Chaos.Supervisor.Judge

  defp instance(id, member, argument), do: %{id: id, member: member, argument: argument}
  defp findings(records), do: for({_text, record} <- Judge.history(records), do: record.at)

  test "each wanted child runs once, with the current argument" do
    instances =
      [instance(:right, :a, 2), instance(:old, :a, 1), instance(:excused, :legacy, 1)] ++
        [instance(:twice, :a, 2), instance(:twice, :b, 2), instance(:removed, :b, 1)]

    wanted = Map.new([:right, :old, :excused, :twice, :missing], &{&1, 2})

    assert Judge.placement(instances, wanted, [:legacy]) == [
             {:runs_nowhere, :missing},
             {:runs_twice, :twice},
             {:unwanted, :removed, :b},
             {:old_spec, :old, :a}
           ]
  end

  test "a deleted child starts again only on request" do
    assert findings([
             %{type: :deleted, id: 1, at: 1, amid_fault: false},
             %{type: :init, id: 1, at: 2},
             %{type: :requested, id: 1, at: 3},
             %{type: :init, id: 1, at: 4}
           ]) == [2]
  end

  test "a legacy node's false alarm excuses only its own step, and no stall" do
    assert findings([
             %{type: :reply, reply: :ok, expected: :error, at: 1},
             %{type: :state, value: 0, expected: 1, at: 3},
             %{type: :stall, what: "it settles", at: 4},
             %{type: :upset, from: 2, at: 5},
             %{type: :state, value: 0, expected: 1, at: 6}
           ]) == [1, 4, 6]
  end
end
