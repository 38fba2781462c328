defmodule Chaos.ServersTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture

  @old {:c, 10}
  @new {:a, 120}

  defp judged(events, records, policy \\ :quorum) do
    passivation = record(:exit, 5, {:c, 1}, reason: {:shutdown, :passivated})
    violated(policy, :mixed_on_demand, events, [passivation, records])
  end

  test "a call may run twice, but counts once" do
    retried = [record(:apply, 90, @old, value: 1), write(150, @new, [1])]
    assert judged([kill: [:c]], [retried, read(400, @new, [1])]) == []
    assert judged([kill: [:c]], write(150, @new, [1, 1])) == [5]
    assert judged([cut: [:c]], write(150, @new, [1, 1]), :keep_all) == [5]
  end

  test "a request that crashes runs once, changes nothing and fails alone" do
    crash = [
      record(:crash, 110, @old, value: 1),
      operation(111, :crashing_call, {:exit, :poison}, 1)
    ]

    again = record(:crash, 130, @new, value: 1)
    assert judged([kill: [:c]], [crash, again, read(400, @new, [])]) == []
    assert judged([kill: [:c]], [crash, read(400, @new, [1])]) == [5]
    assert judged([drain: [:c]], [crash, again]) == [5]
    assert judged([drain: [:c]], [crash, operation(112, :call, {:exit, :poison}, 2)]) == [:progress]
  end

  test "a cast runs at most once" do
    runs = [record(:apply, 110, @old, value: 1), record(:apply, 130, @new, value: 1)]
    assert judged([kill: [:c]], [operation(105, :cast, :ok, 1), runs]) == [5]
  end

  test "a reply is that of the attempt that counted" do
    assert judged([kill: [:c]], [write(50, @old, [1]), read(400, @new, [2, 1])]) == []
    assert judged([kill: [:c]], [write(50, @old, [1]), read(400, @new, [1, 2])]) == [5]
  end

  test "an acknowledged call survives lost and slow disks, one-way cuts and replacements" do
    for policy <- [:quorum, :keep_all],
        event <- [lose_disk: [:c], slow_disk: [:c], cut_from: [:c], replace: [:a, :b, :c]] do
      assert [] = judged([event], [write(50, @old, [1]), read(400, @new, [1])], policy)
      assert [_] = judged([event], [write(50, @old, [1]), read(400, @new, [])], policy)
    end
  end

  test "no read is stale on a fenced member" do
    for name <- [:read, :consistent_read] do
      stale = operation(170, name, {:state, @old, []})
      assert judged([cut_to: [:c]], [write(150, @new, [1]), stale]) == [3]
    end
  end

  test "a minority acknowledges no call" do
    [applied, ack] = write(150, @old, [1])
    assert judged([cut_to: [:c]], [applied, %{ack | member: :c}]) == [7]
  end

  test "no fault excuses the loss of an archived state" do
    audit = %{type: :audit, at: 900, missing: 0, wrong: []}
    check = &judged([kill_all: [:a, :b, :c]], &1)
    assert check.(audit) == []
    assert check.(%{audit | missing: 1}) == [7]
    assert check.(%{audit | wrong: [{17, []}]}) == [7]
  end

  test "no deploy or damage excuses a loss, or the return of a deleted state" do
    audit = %{type: :audit, at: 900, missing: 0, wrong: [], returned: [2001]}

    for type <- [:damage | Chaos.Round.deploys()], fault <- [[], [cut: [:b]]] do
      assert [_] = judged([{type, [:c]} | fault], [write(50, @old, [1]), read(400, @new, [])])
      assert [3] = judged([{type, [:c]} | fault], audit)
    end
  end

  test "a call through a staying member succeeds in a graceful deploy" do
    failure = operation(150, :call, {:exit, :timeout}, 1)
    assert judged([roll: [:c]], failure) == [:progress]
    assert judged([roll: [:a]], failure) == []
    assert judged([spot: [:c]], failure) == []
  end

  test "a run with servers has to passivate one" do
    assert violated(:quorum, :mixed_on_demand, [kill: [:c]], []) == [:coverage]
  end
end
