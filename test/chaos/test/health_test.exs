defmodule Chaos.HealthTest do
  use ExUnit.Case, async: true
  alias Chaos.Check.Health

  test "calls that keep failing need a member that says so" do
    failures = for second <- 5..30//5, do: outcome(second, false)
    assert [_] = Health.judge([sample(20, [:children_failing])], failures, [], [])
    assert [] = Health.judge([sample(20, [:calls_failing])], failures, [], [])
    assert [] = Health.judge([], [outcome(17, true) | failures], [], [])
  end

  test "a problem needs a recent failure or fault" do
    alarm = [sample(60, [:calls_failing])]
    assert [_] = Health.judge(alarm, [outcome(30, false), outcome(59, true)], [], [])
    assert [] = Health.judge(alarm, [outcome(55, false)], [], [])
    assert [] = Health.judge(alarm, [], [0..50_000_000], [])
  end

  test "an occasional bad request explains no alarm" do
    alarm = [sample(60, [:servers_failing])]
    assert [_] = Health.judge(alarm, [], [], Enum.map(51..59, &outcome(&1, false)))
    assert [] = Health.judge(alarm, [], [], Enum.map(50..59, &outcome(&1, false)))
  end

  defp outcome(second, ok?),
    do: %{member: :a, id: 1, began: (second - 1) * 1_000_000, at: second * 1_000_000, ok?: ok?}

  defp sample(second, causes), do: %{at: second * 1_000_000, problems: Map.new(causes, &{&1, ""})}
end
