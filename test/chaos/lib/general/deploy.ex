defmodule Chaos.Deploy do
  @moduledoc """
  Carries out a deploy as a platform does, with signals and the readiness check. The event's
  `members` get a signal, and its `newcomers` start with new names. Only the first step is
  synchronous, so that a fault can hit the others.
  """
  alias Chaos.{Archive, Await, Cluster, Disk, Load, Member, Round}
  alias Chaos.General.Setup

  # A fault is held for at most this long, and may block the deploy until it is undone.
  @fault_ms 20_000

  @spec begin(map(), struct(), map()) :: :ok
  def begin(plan, round, event) do
    limit_ms =
      Await.copy_limit_ms(plan) + if(Round.faults(round).events == [], do: 0, else: @fault_ms)

    context = %{plan: plan, round: round, limit_ms: limit_ms}
    [first | rest] = steps(event, round)
    step(first, context)
    Process.put(__MODULE__, Task.async(Enum, :each, [rest, &step(&1, context)]))
    :ok
  end

  @doc "Waits for the end of the deploy, if one is under way."
  @spec finish() :: :ok
  def finish do
    with %Task{} = task <- Process.delete(__MODULE__), do: Task.await(task, :infinity)
    :ok
  end

  defp steps(%{type: type, members: old, newcomers: new}, round) do
    arrival = [start: new, ready: new]

    case type do
      :scale_up -> arrival
      :scale_down -> departure(old, round)
      :job -> arrival ++ [work: new] ++ departure(old, round)
      :rename -> [stop: old, exited: old, move: {old, new}] ++ arrival
      :reschedule -> [kill: old, exited: old, move: {old, new}] ++ arrival
      :spot -> [kill: old, exited: old, wipe: old] ++ arrival
      :comeback -> [kill: old, exited: old] ++ arrival ++ [replaced: old, start: old, ready: old]
      _ when type in [:roll, :blue_green] -> arrival ++ departure(old, round)
    end
  end

  # During a fault, several departures at once could take a quorum with them. So they take turns,
  # as under a disruption budget.
  defp departure([first | rest] = old, round) do
    if rest == [] or Round.faults(round).events == [],
      do: [stop: old, exited: old, wipe: old],
      else:
        departure([first], round) ++
          [ready: rest ++ Round.members_after(round)] ++ departure(rest, round)
  end

  defp step({:start, members}, %{plan: plan, round: round}) do
    for member <- members, do: Setup.start(plan, member, plan.build, round.members)
    Enum.each(members, &Await.booted/1)
  end

  defp step({:ready, members}, context) do
    for member <- members do
      Await.within(context.limit_ms, "#{member} is ready", fn ->
        with :ok <- Cluster.ready(context.plan, member) do
          if Member.beam?(member), do: Cluster.call(member, Load, :enable, [true]), else: :ok
        end
      end)
    end
  end

  defp step({:work, _members}, _context), do: Process.sleep(500)

  defp step({how, members}, _context) when how in [:stop, :kill], do: Cluster.stop(members, how)
  defp step({:exited, members}, context), do: Await.exited(members, context.limit_ms)
  defp step({:wipe, members}, _context), do: Enum.each(members, &Disk.wipe/1)
  defp step({:move, {[old], [new]}}, _context), do: Disk.move(old, new)

  # Once the member has lost its vote, the ring deletes a state that its disk still has.
  defp step({:replaced, [old]}, %{plan: plan, round: round} = context) do
    witness = hd(round.members -- [old])

    Await.within(context.limit_ms, "#{old} loses its vote", fn ->
      with %{} = status <- Cluster.status(witness) do
        if Member.node_name(old) in List.wrap(status[:voters]), do: status.voters, else: :ok
      end
    end)

    Await.within(context.limit_ms, "a state is deleted", fn ->
      Archive.delete(plan, round, witness)
    end)
  end
end
