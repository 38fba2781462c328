defmodule Chaos.MachineFaults do
  @moduledoc "Injects the faults of disks and clocks, and demands what is promised meanwhile."
  alias Chaos.{Await, Cluster, Disk, Journal, Machine, Member, Pulses, Round}

  @limit_ms 15_000
  @clock_recovery_ms 60_000
  @far_s 3600

  @spec types() :: [atom()]
  def types, do: [:power_cut, :torn_writes, :old_disk, :wrong_clock | Round.disk_faults()]

  @spec inject(map()) :: term()
  def inject(%{members: members} = event) do
    case event.type do
      :lag_disk -> set(members, sync_ms: event.sync_ms, read_ms: event.sync_ms)
      :hang_disk -> set(members, hangs: 1)
      :no_space -> set(members, is_full: 1)
      :failed_syncs -> set(members, syncs_fail: 1)
      :wrong_clock -> set(members, clock_ahead_s: event.ahead_s)
      :power_cut -> cut_power(members)
      type when type in [:torn_writes, :old_disk] -> :ok
    end
  end

  @doc "Holds a round in which one disk is bad, or clocks are wrong."
  @spec watch(map(), struct()) :: term()
  def watch(plan, %{events: [%{type: :wrong_clock, members: hit} | _]} = round) do
    Pulses.expect_beats(round.members, 2 * @limit_ms)

    with %{ahead_s: ahead_s} when abs(ahead_s) >= @far_s <- List.last(round.events),
         [member] when member != :database <- hit do
      expect_not_ready(plan, member, "clock")
      expect_warning(member, "clock")
      Await.ready(plan, round.members -- hit)
      Pulses.expect_unharmed(round.members -- hit, 1000)
    end
  end

  def watch(plan, %{events: [%{type: type, members: [member]} | _]} = round) do
    sound = round.members -- [member]
    Pulses.expect_unharmed(sound, 7000)
    Await.ready(plan, sound ++ Round.newcomers(round))
    if type == :hang_disk, do: expect_not_ready(plan, member, "disk")
    expect_warning(member, "disk")
  end

  @doc "Gives each disk its content for the restart, and ends its faults."
  @spec repair_disks(struct()) :: :ok
  def repair_disks(round) do
    what = if Round.has?(round, [:torn_writes]), do: :some_sectors, else: :all

    for member <- Round.targets(round, [:power_cut]),
        do: Journal.record(:unsynced, member: member, writes: Machine.lose_unsynced(member, what))

    Enum.each(Round.targets(round, [:copy_disk]), &Disk.copy/1)
    for %{type: :old_disk} = old <- round.events, do: Disk.revert(hd(old.members), old.files)
    sound = [sync_ms: 0, read_ms: 0, hangs: 0, is_full: 0, syncs_fail: 0]
    set(Round.targets(round, Round.disk_faults()), sound)
  end

  @doc "Corrects the clocks once all members run, and gives the ring a minute to recover."
  @spec correct_clocks(map(), struct()) :: term()
  def correct_clocks(plan, round) do
    with [_ | _] = wrong <- Round.targets(round, [:wrong_clock]) do
      Enum.each(round.members, &Await.booted/1)
      set(wrong, clock_ahead_s: 0)

      Await.within(@clock_recovery_ms, "all members work with corrected clocks", fn ->
        Enum.find_value(round.members, :ok, &with(:ok <- try_member(plan, &1), do: nil))
      end)

      Pulses.expect_beats(round.members, @clock_recovery_ms)
    end
  end

  defp try_member(plan, member) do
    with :ok <- Cluster.ready(plan, member),
         [] <- if(Member.beam?(member), do: silent_children(plan, member), else: []) do
      :ok
    else
      seen -> with :ok <- Process.sleep(1000), do: {member, seen}
    end
  end

  defp silent_children(plan, member) do
    until = Journal.now() + 1000 * @limit_ms
    Cluster.call(member, Chaos.Load, :probe, [plan.children, :call, until, :doubling])
  end

  # No process may outlive another and save something on that news.
  defp cut_power(members) do
    Cluster.signal(members, "STOP")
    Cluster.signal(members, "KILL")
  end

  defp expect_not_ready(plan, member, cause) do
    Await.within(@limit_ms, "a member is not ready because of its #{cause}", fn ->
      Process.sleep(400)

      case Cluster.ready(plan, member) do
        :ok -> :ready
        {output, _status} -> if output =~ cause, do: :ok, else: output
      end
    end)
  end

  defp expect_warning(member, cause),
    do: Await.warning([member], cause, "a member warns of its #{cause}")

  defp set(names, settings), do: Enum.each(names, &Machine.set(&1, settings))
end
