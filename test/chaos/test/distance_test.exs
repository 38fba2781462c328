defmodule Chaos.DistanceTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture
  alias Chaos.Distance

  test "some seeds have far members of both kinds, but no pinned seed has" do
    for {class, pinned} <- [durable: [13, 14], general: [1, 2, 83, 428, 1824, 2964]] do
      far = &Distance.add(%{class: class, seed: &1, members: [:a, :b, :x]}, nil).far
      drawn = Enum.map(100..199, far)

      assert drawn |> Enum.map(&length/1) |> Enum.uniq() |> Enum.sort() == [0, 1, 2]
      assert Enum.sort(for [{member, _} | _] <- drawn, uniq: true, do: member) == [:a, :b, :x]
      assert Enum.flat_map(pinned, far) == []
    end
  end

  test "distance alone may cause neither a problem nor a new instance" do
    judge = &violated(:quorum, :server_none, [kill: [:a]], [%{type: :calm, began: 10, at: 90}, &1])
    health = &%{type: :health, at: &1, member: :c, problems: %{&2 => ""}}

    assert judge.(health.(50, :slow_disk)) == [:health]
    assert judge.(health.(50, :children_failing)) == []
    assert judge.(health.(150, :slow_disk)) == []
    assert judge.(record(:init, 50, {:b, 50})) == [2]
    assert judge.(record(:init, 5, {:b, 5})) == []
  end
end
