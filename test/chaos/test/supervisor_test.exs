defmodule Chaos.SupervisorTest do
  use ExUnit.Case, async: true

  alias Chaos.Check.Supervision

  defp instance(id, member, argument), do: %{id: id, member: member, argument: argument}
  defp findings(records), do: Enum.map(Chaos.Fixture.findings(:supervisor, records), & &1.at)

  test "each wanted child runs once, with the current argument" do
    instances =
      [instance(:right, :a, 2), instance(:old, :a, 1), instance(:excused, :legacy, 1)] ++
        [instance(:twice, :a, 2), instance(:twice, :b, 2), instance(:removed, :b, 1)]

    wanted = Map.new([:right, :old, :excused, :twice, :missing], &{&1, 2})

    assert Supervision.placement(instances, wanted, [:legacy]) == [
             {:runs_nowhere, :missing},
             {:runs_twice, :twice},
             {:unwanted, :removed, :b},
             {:old_spec, :old, :a}
           ]
  end

  test "a deleted child starts again only on request" do
    assert findings([
             %{type: :deleted, id: 1, amid_fault: false},
             %{type: :init, id: 1},
             %{type: :requested, id: 1},
             %{type: :init, id: 1}
           ]) == [2]
  end

  test "a legacy node's false alarm excuses only its own step, and no stall" do
    assert findings([
             %{type: :reply, reply: :ok, expected: :error},
             %{type: :state, value: 0, expected: 1},
             %{type: :stall, rule: :progress, what: "it settles"},
             %{type: :upset, from: 2},
             %{type: :state, value: 0, expected: 1}
           ]) == [1, 3, 5]
  end
end
