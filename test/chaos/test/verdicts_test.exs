defmodule Chaos.VerdictsTest do
  use ExUnit.Case, async: true
  import Chaos.Fixture

  @old {:c, 10}
  @new {:b, 150}
  @later 3_000_000

  test "a timeout in a healthy ring is late, and a wrong result is not" do
    assert kinds(operation(110, :call, {:exit, :timeout}, 1)) == [:promptness]
    assert kinds(operation(110, :call, {:exit, :noproc}, 1)) == [:safety]
    assert kinds(operation(110, :start_child, {:ok, self()})) == [:safety]
  end

  test "a cast is lost only once a much later request has been answered" do
    cast = operation(110, :cast, :ok, 1)
    assert kinds(cast) == [:promptness]
    assert kinds([cast, read(@later, @old, [])]) == [:safety]
  end

  test "only a cast that does not wait may miss a server that is passivated" do
    rest = [record(:exit, 120, @old, reason: {:shutdown, :passivated}), read(@later, @new, [])]
    assert kinds([operation(110, :async_cast, :ok, 1) | rest]) == [:promptness]
    assert kinds([operation(110, :cast, :ok, 1) | rest]) == [:safety]
  end

  test "a wait is late or has stalled, and a demand is about safety" do
    record = &%{type: &1, at: 150, rule: :progress, what: "it works"}
    assert kinds(record.(:late)) == [:promptness]
    assert kinds(stall(:c, 120..140)) == [:promptness]
    assert kinds(record.(:stall)) == [:liveness]
    assert kinds(record.(:driver_crash)) == [:liveness]
    assert kinds(record.(:unmet)) == [:safety]
  end

  test "a measured stall excuses what a pause does, until the ring has settled" do
    failover = start(@new, [])
    settled = &%{type: :settled, began: &1, at: &1 + 10}
    judge = &broken(:server_checkpoint, [drain: [:a]], [failover | &1])

    assert judge.([]) == [2]
    assert judge.([stall(:c, 120..140)]) == []
    assert judge.([stall(:b, 120..140)]) == [9]
    assert judge.([stall(:c, 20..40), settled.(30)]) == []
    assert judge.([stall(:c, 20..40), settled.(50)]) == [2]
  end

  test "it excuses no lost checkpoint, and adds nothing to a pause of the schedule" do
    loss = [write(50, @old, [1]), read(400, @new, []), stall(:c, 120..140)]
    assert [_] = broken(:server_checkpoint, [drain: [:a]], loss)

    all_paused = [pause_all: [:a, :b, :c]]

    assert violated(:quorum, :server_none, all_paused, [start(@new, []), stall(:c, 101..200)]) == [
             9
           ]
  end

  test "a member that has stalled is no minority for the whole round" do
    acknowledged = [write(160, @old, [1]), stall(:c, 110..120), stall(:b, 110..120)]
    assert broken(:server_checkpoint, [drain: [:a]], acknowledged) == []
  end

  test "a newcomer is no minority while another member stalls" do
    [pause] =
      [%Chaos.Round{policy: :quorum, members: [:a, :b, :c], began: 0, ended: 300}]
      |> Chaos.StallMeter.add_pauses(%{measured_stall: [stall(:c, 110..120)]}, 300)
      |> Enum.filter(&(&1.hold == :measured))

    refute Chaos.Round.minority?(pause, :g)
  end

  defp stall(member, from..to),
    do: %{type: :measured_stall, member: member, began: from, at: to}

  defp broken(kind, events, records),
    do:
      for(
        %{kind: :safety} = it <- violations(:quorum, kind, events, records),
        uniq: true,
        do: it.rule
      )

  defp kinds(records),
    do: for(it <- violations(:quorum, :server_none, [drain: [:c]], records), do: it.kind)
end
