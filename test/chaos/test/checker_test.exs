defmodule Chaos.CheckerTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture

  @old {:c, 10}
  @new {:a, 120}

  defp state_lost, do: [write(50, @old, [1]), start(@new, []), read(400, @new, [])]
  defp on_drain(records), do: violated(:quorum, :server_migrate, [drain: [:c]], records)
  defp on_cut(policy, kind, records), do: violated(policy, kind, [cut: [:c]], records)

  test "rule 1: two instances do not serve in turns" do
    handoff = [read(50, @old, []), read(130, @new, [])]
    assert on_drain(handoff) == []
    assert on_drain([handoff, read(140, @old, [])]) == [1]
  end

  test "rule 1: each instance gets a higher epoch" do
    first = record(:epoch, 11, @old, epoch: 5)
    assert on_drain([first, record(:epoch, 121, @new, epoch: 6)]) == []
    assert on_drain([first, record(:epoch, 121, @new, epoch: 5)]) == [1]
  end

  test "rule 1: only an instance that serves nobody may share the epoch of the holder beside it" do
    shadow = {:c, 400}
    epochs = [record(:epoch, 11, @old, epoch: 5), record(:epoch, 401, shadow, epoch: 5)]
    check = &violated(&1, :server_both, [cut: [:c]], [epochs, &2])
    assert check.(:keep_all, []) == []
    assert check.(:keep_all, read(410, shadow, [])) == [1]
    assert check.(:keep_all, record(:exit, 390, @old)) == [1]
    assert check.(:quorum, []) == [1]
  end

  test "rule 2: only a holder that is down loses its child without a handoff" do
    assert violated(:quorum, :server_migrate, [kill: [:c]], state_lost()) == []
    assert violated(:quorum, :server_none, [stop: [:c]], state_lost()) == []

    for event <- [stop: [:c], kill: [:b], kill_port: [:c]] do
      assert violated(:quorum, :server_migrate, [event], state_lost()) == [2]
    end
  end

  test "rule 2: a handoff that was made to fail may be repeated in the next round" do
    judge = fn event, member ->
      earlier = %{round(:quorum, [{event, [:b]}, {:join, [:b]}]) | began: 10, ended: 90}
      starts = [record(:init, 50, {:b, 50}), record(:init, 150, {member, 150})]

      violated(:quorum, :server_none, [drain: [:a]], [
        %{type: :round, at: 90, round: earlier},
        starts
      ])
    end

    assert judge.(:fail_init, :b) == []
    assert judge.(:fail_init, :a) == [2]
    assert judge.(:crash, :b) == [2]
  end

  test "rule 3: a fenced instance may serve stale reads but never wins" do
    stale = [start(@new, []), write(150, @new, [1]), read(210, @old, [])]
    assert violated(:quorum, :server_both, [pause: [:c]], [stale, read(400, @new, [1])]) == []
    assert violated(:quorum, :server_both, [pause: [:c]], [stale, read(400, @old, [])]) == [3]
    assert violated(:quorum, :server_both, [pause: [:c]], [stale, write(220, @old, [2])]) == [3]
  end

  test "rule 3: a refused checkpoint is not written, and one of unknown outcome may be" do
    for {reason, rules} <- [superseded: [3], no_quorum: [3], unknown_outcome: []] do
      refusal = record(:checkpoint, 110, @old, value: 1, result: {:error, reason})
      assert on_cut(:quorum, :server_both, [refusal, start(@new, [1])]) == rules
    end
  end

  test "rule 3: faults count toward no restart intensity" do
    assert on_cut(:quorum, :server_both, [%{type: :intensity, at: 150, member: :c}]) == [3]
  end

  test "rule 4: the state is read after the last update, be it a call or a cast" do
    handoff = [record(:export, 110, @old, values: []), start(@new, []), read(400, @new, [])]
    applied = record(:apply, 115, @old, value: 1)
    assert on_drain(handoff) == []
    assert on_drain([handoff, write(115, @old, [1])]) == [4]
    assert on_drain([handoff, applied, operation(114, :cast, :ok, 1)]) == [4]
  end

  test "rule 4: under stop_first the old instance terminates first, and knows why" do
    for {at, handoff?, rules} <- [{110, true, []}, {130, true, [4]}, {110, false, [4]}] do
      records = [
        read(50, @old, []),
        record(:terminate, at, @old, handoff: handoff?),
        start(@new, [])
      ]

      assert violated(:quorum, :stop_first_terminate, [drain: [:c]], records) == rules
    end
  end

  test "rule 5: a request runs at most once" do
    assert on_drain([record(:apply, 110, @old, value: 1), write(130, @new, [1])]) == [5]
  end

  test "rule 6: a failed handoff keeps the state, in an instance with the highest epoch" do
    check = &violated(:quorum, :server_migrate, [fail_init: [:a, :b], drain: [:c]], &1)
    kept = [write(50, @old, [1]), start(@new, []), read(400, @old, [1])]
    assert check.(kept) == []
    assert check.(state_lost()) == [6]

    epochs = [record(:epoch, 11, @old, epoch: 1), record(:epoch, 121, @new, epoch: 2)]
    assert check.([kept, epochs]) == [6]
  end

  test "rule 6: a leaver drops state only when no quorum or successor remains" do
    records = [state_lost(), warning(110)]
    assert violated(:quorum, :server_migrate, [stop: [:b], stop: [:c]], records) == []
    assert violated(:keep_all, :server_migrate, [stop: [:b], stop: [:c]], records) == [2]
    assert violated(:quorum, :server_both, [stop: [:b], stop: [:c]], records) == [4]
  end

  test "rule 7: only a quorum acknowledges" do
    assert on_cut(:quorum, :server_both, write(150, @new, [1])) == []
    assert on_cut(:quorum, :server_both, write(150, @old, [1])) == [7]
    assert on_cut(:keep_all, :server_both, write(150, @old, [1])) == []
  end

  test "rule 7: a checkpoint survives unless a whole quorum crashes" do
    assert violated(:quorum, :server_both, [kill: [:c]], state_lost()) == [7]
    assert violated(:quorum, :server_both, [kill: [:b], kill: [:c]], state_lost()) == []
  end

  test "rule 8: diverged states are merged, or else the loss is reported" do
    diverged = [start(@new, []), write(140, @old, [1]), write(150, @new, [2])]
    dropped = [diverged, read(400, @new, [2])]
    assert on_cut(:keep_all, :server_both_conflict, [diverged, read(400, @new, [1, 2])]) == []
    assert on_cut(:keep_all, :server_both_conflict, [dropped, warning(250)]) == [8]
    assert on_cut(:keep_all, :server_both, [dropped, warning(250)]) == []
    assert on_cut(:keep_all, :server_both, dropped) == [10]
  end

  test "rule 8: a restart of the whole ring excuses only a reported fork under keep_all" do
    check = &violated(&1, &2, [stop_all: [:a, :b, :c]], &3)
    dropped = [start(@new, []), write(140, @old, [1]), write(150, @new, [2]), read(400, @new, [2])]
    assert check.(:keep_all, :server_both, [dropped, warning(250)]) == []
    assert check.(:keep_all, :server_both, dropped) == [10]
    assert check.(:keep_all, :server_both_conflict, [dropped, warning(250)]) == [8]
    assert check.(:quorum, :server_both, [dropped, warning(250)]) == [4]

    unforked = [start(@new, []), write(140, @old, [1]), warning(250), read(400, @new, [])]
    assert check.(:keep_all, :server_both, unforked) == [8]
  end

  test "rule 8: an ancestor yields to its descendant" do
    records = [start(@new, []), write(150, @new, [1]), warning(250), read(400, @old, [])]
    assert on_cut(:keep_all, :server_both, records) == [8]
  end

  test "rule 9: a member that was paused takes no child from the others" do
    assert violated(:quorum, :server_none, [pause: [:c]], start(@new, [])) == []
    assert violated(:keep_all, :server_none, [pause: [:a]], start(@new, [])) == [9]
    assert violated(:quorum, :server_migrate, [pause_all: [:a, :b, :c]], state_lost()) == [9]
  end

  test "rule 10: dropped state has a warning, a count and a telemetry event" do
    check = &on_cut(:quorum, :server_migrate, [state_lost() | &1])
    counter = %{type: :counter, at: 290, member: :c, count: 1}
    telemetry = %{type: :telemetry, at: 150, member: :c, id: :child}
    assert check.([warning(150), counter, telemetry]) == []
    assert check.([warning(150, :child_2), counter, telemetry]) == [10]
    assert check.([warning(150), %{counter | count: 0}, telemetry]) == [10]
    assert check.([warning(150), counter]) == [10]
  end

  test "a fault does not excuse the loss of a value that has outlived it" do
    records = [write(50, @old, [1]), read(350, @old, [1]), warning(360), read(400, {:a, 370}, [])]
    assert on_cut(:quorum, :server_migrate, records) == [1]
  end

  test "a call that timed out in a fault may have counted or not" do
    unknown = [record(:apply, 110, @old, value: 1), operation(110, :call, {:exit, :timeout}, 1)]
    assert on_cut(:quorum, :server_both, [unknown, read(400, @new, [])]) == []
    assert on_cut(:quorum, :server_both, [unknown, read(400, @new, [1])]) == []
  end

  test "progress: a healthy handoff changes the result of no operation by id" do
    assert on_drain(operation(110, :call, {:exit, :timeout}, 1)) == [:progress]
    assert on_drain(operation(110, :start_child, {:ok, self()})) == [:progress]
    assert on_drain(operation(110, :cast, :ok, 1)) == [:progress]
    assert on_drain(operation(110, :via_call, {:exit, :noproc}, 1)) == []
  end

  test "progress: nothing stalls, and no member exits by itself" do
    halt = %{type: :halt, at: 150, member: :c, status: 0}
    assert on_drain(%{type: :stall, at: 150, rule: :progress, what: "it replies"}) == [:progress]
    assert on_drain(halt) == [:progress]
    assert violated(:quorum, :server_none, [stop: [:c]], halt) == []
    assert violated(:quorum, :server_none, [stop: [:c]], %{halt | status: 1}) == [6]
  end
end
