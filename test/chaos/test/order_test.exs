defmodule Chaos.OrderTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture

  @first {:c, 1}
  @second {:b, 150}

  test "one instance handles a caller's casts in their order, even amid a fault" do
    assert judge_casts([pause: [:a]], [{1, @first}, {2, @first}]) == []
    assert judge_casts([pause: [:a]], [{2, @first}, {1, @first}]) == [:order]
  end

  test "a handoff keeps that order, but a fenced instance may be late" do
    assert :order in judge_casts([drain: [:c]], [{2, @second}, {1, @first}])
    assert judge_casts([pause: [:c]], [{2, @second}, {1, @first}]) == []
  end

  test "a cast that waits keeps its order, unless its member may have been given up" do
    swapped = [{2, @first}, {1, @first}]
    assert judge_casts([crash: [:c]], swapped, [:one, :one], :cast) == [:order]
    assert judge_casts([drain: [:a]], swapped, [:one, :one], :cast) == [:order]
    assert judge_casts([kill: [:b]], swapped, [:one, :one], :cast) == [:order]
    assert judge_casts([pause: [:a]], swapped, [:one, :one], :cast) == []
  end

  test "a client's casts keep their order too, unless the first has failed" do
    cast = &record(:client_request, 110 + &1, nil, name: :cast, value: &1, began: 110, caller: 1)
    [first, second] = for value <- [1, 2], do: Map.put(cast.(value), :member, :cpp_client)
    runs = [record(:apply, 160, @first, value: 2), record(:apply, 161, @first, value: 1)]
    judge = &violated(:quorum, :server_none, [drain: [:a]], [&1, second, runs])

    assert judge.(first) == [:order]
    assert judge.(Map.put(first, :failure, :timeout)) == []
  end

  test "casts keep their order in an upgrade too" do
    upgrade = %{type: :plan, at: -1, plan: %{plan(:quorum, :server_none) | test: :upgrade}}

    judge = fn name, event ->
      casts = for value <- [1, 2], do: Map.put(operation(110 + value, name, :ok, value), :caller, 1)
      runs = [record(:apply, 160, @first, value: 2), record(:apply, 161, @first, value: 1)]
      violated(:quorum, :server_none, [{event, [:a]}], [upgrade, casts, runs])
    end

    assert judge.(:cast, :upgrade) == [:order]
    assert judge.(:async_cast, :upgrade) == [:order]
    assert judge.(:cast, :crash) == [:order]
  end

  test "the casts of different callers have no order" do
    assert judge_casts([pause: [:a]], [{2, @first}, {1, @first}], [:one, :other]) == []
  end

  defp judge_casts(events, runs, callers \\ [:one, :one], name \\ :async_cast) do
    casts =
      for {caller, value} <- Enum.with_index(callers, 1),
          do: Map.put(operation(110 + value, name, :ok, value), :caller, caller)

    applied =
      for {{value, instance}, at} <- Enum.with_index(runs, 160),
          do: record(:apply, at, instance, value: value)

    violated(:quorum, :server_none, events, [casts, applied])
  end
end
