defmodule Chaos.Event do
  @moduledoc "Injects the events of a round and undoes them."
  alias Chaos.{Await, BadChildren, Child, Cluster, Database, Disk, Journal, Network}
  alias Chaos.{Backup, BadParties, Deploy, LastingFaults, MachineFaults, Replacement, Round}
  alias Chaos.General.Setup

  @machine_faults MachineFaults.types()
  @bad_parties BadParties.types()
  @lasting_faults LastingFaults.types()
  # This is longer than the default leave timeout.
  @hindered_exit_ms 45_000
  @calls_between_ms 1500

  @doc "Injects the event and returns the round, with the ids of any children that it crashed."
  def inject(plan, round, event) do
    Process.sleep(event.delay_ms)
    Journal.record(:event, event: event.type, members: event.members)

    if event.type == :crash do
      %{round | crashed: crash(plan, round, event.members)}
    else
      apply_event(plan, round, event)
      round
    end
  end

  defp apply_event(plan, round, %{newcomers: _} = deploy), do: Deploy.begin(plan, round, deploy)

  defp apply_event(_plan, _round, event) when event.type in @machine_faults,
    do: MachineFaults.inject(event)

  defp apply_event(_plan, _round, event) when event.type in @lasting_faults,
    do: LastingFaults.inject(event)

  defp apply_event(plan, _round, event) when event.type in @bad_parties,
    do: BadParties.inject(plan, event)

  defp apply_event(plan, round, %{type: type, members: [member | _] = members}) do
    case type do
      :join ->
        join(plan, round, member)

      :drain ->
        drain(member)

      :backup ->
        Backup.take(plan, member)

      :full_disk ->
        Disk.fill(plan, member)

      :slow_disk ->
        Enum.each(members, &Disk.slow_down/1)

      :replace ->
        Enum.reduce(members, round.members, &Replacement.replace(plan, &1, &2))

      :kill ->
        kill(plan, round, member)

      _ when type in [:kill_all, :kill_c_nodes, :lose_disk] ->
        Cluster.signal(members, "KILL")

      _ when type in [:kill_database, :restart_pooler, :promote] ->
        Database.fail(plan, type)

      :cut_database ->
        Network.cut_ports(member, Database.all_ports())

      :kill_port ->
        Cluster.signal(members, "KILL", ["ringnode"])

      :cut ->
        Network.cut(Round.sides(round))

      :cut_from ->
        Network.cut_one_way(Round.sides(round))

      :cut_to ->
        Network.cut_one_way(Enum.reverse(Round.sides(round)))

      :reset ->
        round |> Round.sides() |> tap(&Network.cut/1) |> Network.reset()

      _ when type in [:stop, :stop_all, :upgrade, :damage, :copy_disk] ->
        Cluster.terminate(members)

      _ when type in [:pause, :pause_all] ->
        Cluster.signal(members, "STOP")

      _ when type in [:fail_init, :fail_migrate] ->
        Enum.each(members, &File.touch!("#{type}.#{&1}"))
    end
  end

  @doc """
  Ends the faults, brings back the members that they stopped, killed or drained, and lets a deploy
  finish.
  """
  def undo(plan, round) do
    known = if Round.deploy?(round), do: Round.members_after(round), else: []
    undo_faults(plan, Round.faults(round), Enum.uniq(round.members ++ known))
    Deploy.finish()
  end

  defp undo_faults(plan, round, members) do
    if Round.has?(round, [:cut, :reset, :broken_links, :cut_database]), do: Network.heal()
    if Round.has?(round, [:pause, :pause_all]), do: Cluster.signal(members, "CONT")
    Enum.each(Path.wildcard("fail_*"), &File.rm!/1)
    Enum.each(Round.targets(round, [:full_disk]), &Disk.free/1)
    Enum.each(Round.targets(round, [:slow_disk]), &Disk.speed_up/1)

    for %{members: [:database], type: type} <- round.events,
        type != :wrong_clock,
        do: Database.recover(plan, type)

    gone = Round.targets(round, [:stop, :upgrade, :kill])

    if Round.has?(round, Round.disk_faults()),
      do: Await.exited(gone, @hindered_exit_ms),
      else: Await.exited(gone)

    MachineFaults.repair_disks(round)
    Enum.each(round.events, &BadParties.undo/1)
    Enum.each(Round.targets(round, [:lose_disk]), &Disk.wipe/1)
    Enum.each(Round.targets(round, [:damage]), &Disk.damage/1)

    for {member, gap_ms} <- round.returns do
      Setup.start(Map.put(plan, :busy, true), member, plan.build, members)
      if gap_ms > 0, do: let_serve(plan, member, gap_ms)
    end

    for member <- gone -- Keyword.keys(round.returns) do
      build = if member in round.outdated, do: plan.initial_build, else: plan.build
      Setup.start(plan, member, build, members)
    end

    for member <- Round.targets(round, [:drain]) -- gone do
      Await.until("#{member} is undrained", fn ->
        Cluster.call(member, :supervisorring, :undrain, [])
      end)
    end

    if Round.has?(round, [:kill_database, :cut_database]), do: Database.await_members(round.members)
    MachineFaults.correct_clocks(plan, round)
    LastingFaults.recover(plan, round)
  end

  # The members that are back may wait for the others. If they serve, the gap ends early.
  defp let_serve(plan, member, gap_ms) do
    Await.booted(member)

    Stream.interval(500)
    |> Stream.take(div(gap_ms, 500))
    |> Enum.any?(fn _ -> Cluster.ready?(plan, member) end)
    |> if(do: Process.sleep(@calls_between_ms))
  end

  # Waiting for the node to boot lets a second event hit the handoffs of the join.
  defp join(plan, round, member) do
    Setup.start(plan, member, plan.build, round.members)
    Await.booted(member)
  end

  # Only in a settled ring is it known which member a new child starts on.
  defp kill(plan, %{events: [first | _], members: [caller | _]}, member) do
    case first.type == :kill and first.members == [member] and
           BadChildren.killer(plan, member, caller) do
      %{} = killer -> BadChildren.kill(killer, member, caller)
      _ -> Cluster.signal([member], "KILL")
    end
  end

  defp drain(member) do
    with {:error, _} = error <- Cluster.call(member, :supervisorring, :drain, [[]]) do
      Journal.record(:drain_refused, member: member, result: error)
    end
  end

  # One child of each supervisor stays within the restart intensity. Slow children come first,
  # since they are the most likely to be in a handoff.
  defp crash(plan, round, members) do
    plan.children
    |> Child.resident()
    |> Enum.filter(&(round.holders[&1.id].member in members))
    |> Enum.shuffle()
    |> Enum.sort_by(&{&1.init_ms, &1.checkpoint}, :desc)
    |> Enum.uniq_by(& &1.supervisor)
    |> Enum.map(fn child ->
      Process.exit(round.holders[child.id].pid, :kill)
      child.id
    end)
  end
end
