defmodule Chaos.General.Script do
  @moduledoc "Plays the rounds of the general class, of the scenarios and of an upgrade."
  @behaviour Chaos.Driver
  alias Chaos.{Archive, Await, BadChildren, Child, Cluster, Disk, Event, Journal, Load}
  alias Chaos.{Backup, BadParties, LastingFaults, MachineFaults, Member, Pulses, Rescue, Round}
  alias Chaos.General.Setup

  @impl true
  def hosts(plan) do
    hung = Enum.flat_map(plan.rounds, &Round.targets(&1, [:hang_client]))
    everyone(plan) ++ hung ++ Chaos.Clients.nodes(plan)
  end

  @impl true
  def play(plan) do
    System.put_env("CHAOS_C_NODES_FIRST", "#{plan[:c_nodes_first]}")
    Chaos.Distance.start(plan, everyone(plan))
    Chaos.HealthSamples.start(everyone(plan))
    for member <- everyone(plan), not Member.beam?(member), do: Chaos.StallMeter.start(member)

    for round <- plan.rounds,
        member <- Round.targets(round, [:full_disk]),
        do: Disk.create(plan, member)

    holders = boot(plan)
    Chaos.Distance.watch(plan)
    Rescue.attempt(plan, fn -> play_rounds(plan, holders) end, fn -> revive(plan) end)

    # One audit that stalls must not keep the others from finding a loss.
    first = plan |> running() |> Enum.find(&Member.beam?/1)
    Rescue.survive(fn -> Await.replies(first, plan.children, :read) end)
    Rescue.survive(fn -> Archive.audit(plan, first) end)
    Rescue.survive(fn -> Chaos.Bank.audit(plan, first) end)
    Rescue.stop_if_aborted()
    Journal.record(:finished, [])

    # The restore of a backup kills all members, which is no part of their history.
    Journal.record(:end, [])
    Backup.audit(plan, everyone(plan))
  end

  defp everyone(plan), do: Enum.uniq(plan.members ++ Enum.flat_map(plan.rounds, &Round.newcomers/1))

  defp running(plan), do: plan |> everyone() |> Enum.filter(&Cluster.running?/1) |> Enum.sort()

  defp play_rounds(plan, holders) do
    Enum.reduce(plan.rounds, holders, &play(plan, %{&1 | holders: &2}))
    load(Round.members_after(List.last(plan.rounds)), false)
    if plan[:scenarios], do: Pulses.expect_beats(plan.members, 30_000)
    Process.sleep(300)
  end

  # The round ends only if the ring gets ready, since its faults excuse stale reads until then.
  defp revive(plan) do
    round = with %{healing: nil} = open <- Process.get(Round), do: mark(open, :healing)
    with_data = Enum.filter(everyone(plan), &(Path.wildcard("data/#{&1}/*") != []))
    for member <- with_data -- running(plan), do: Setup.start(plan, member, plan.build, with_data)

    load(running(plan), false)
    for member <- running(plan), do: Cluster.call(member, :supervisorring, :undrain, [])
    Await.ready(plan, running(plan))
    with %{ended: nil} <- round, do: mark(round, :ended)
  end

  defp boot(%{members: [first | _] = members} = plan) do
    founders =
      members |> Enum.take(if plan.connected, do: 2, else: 1) |> Enum.filter(&Member.beam?/1)

    others = members -- founders
    for member <- founders, do: Setup.start(plan, member, plan.initial_build, [])
    Await.founding(plan, founders)
    load(founders, false)
    for member <- others, do: Setup.start(plan, member, plan.initial_build, [first])
    load(others, false)
    Await.membership(plan, members)
    Archive.fill(plan, first)
    Backup.prepare(plan, first)

    all = Child.resident(plan.children) ++ BadChildren.crash_looping(plan)

    for {supervisor, children} <- Enum.group_by(all, & &1.supervisor) do
      Await.until("the children start", fn -> start_children(first, supervisor, children) end)
    end

    Await.placement(plan, members)
    Await.replies(first, Enum.map(plan.children, &%{&1 | writers: :all}), :call)
    Pulses.start(plan)
    Chaos.Clients.start(plan, everyone(plan))
    settle(plan, members)
  end

  defp start_children(member, supervisor, children) do
    arguments = [supervisor, Enum.map(children, &Child.spec/1)]

    Cluster.call(member, Supervisorring, :start_children, arguments)
    |> List.wrap()
    |> Enum.find(:ok, &(not added?(&1)))
  end

  defp added?({:error, why}), do: why == :already_present or match?({:already_started, _}, why)
  defp added?(result), do: match?({:ok, _}, result)

  # The round is recorded at each phase, so that a run that stalls can still be checked.
  defp play(plan, round) do
    # A message may still wait for its next attempt after the last round.
    if round.hold == :watch, do: Pulses.expect_beats(plan.members, 30_000)
    round = mark(%{round | tie_breaker: tie_breaker(round.members)}, :began)
    round = round.events |> Enum.reduce(round, &Event.inject(plan, &2, &1)) |> mark(:injected)
    hold(plan, round)
    round = mark(round, :healing)
    Event.undo(plan, round)
    members = Round.members_after(round)
    holders = settle(plan, members)
    for member <- Round.targets(round, [:damage]), do: Await.repaired(plan, member)
    mark(round, :ended)
    # These reads belong to no round, so the next round cannot excuse what this one has lost.
    Await.replies(hd(members), plan.children, :read)
    holders
  end

  # It depends on the order in which the members have come. A ring with PostgreSQL names none.
  defp tie_breaker(members) do
    case members |> Enum.map(&Cluster.status/1) |> Enum.map(&tie_breaker_in/1) |> Enum.uniq() do
      [node] when node != :none -> Member.of(node)
      _unknown -> :any
    end
  end

  defp tie_breaker_in(%{tie_breaker: node}), do: node
  defp tie_breaker_in(_status), do: :none

  defp mark(round, phase) do
    round = Map.replace!(round, phase, Journal.now())
    Journal.record(:round, round: round)
    Process.put(Round, round)
    round
  end

  defp hold(plan, %{hold: :progress} = round) do
    for member <- Round.targets(round, [:cut_database]) do
      Await.until("#{member} drains itself", fn ->
        with %{drain: %{self: true}} <- Cluster.status(member), do: :ok
      end)
    end

    probes =
      for side <- Round.sides(round),
          caller = Enum.find(Round.running(round, side), &Member.beam?/1) do
        children = Enum.filter(plan.children, &Round.must_serve?(round, side, &1))
        timeouts = if Round.needs_slow_disk?(round, side), do: :doubling, else: :short
        Task.async(fn -> Await.replies(caller, children, :call, timeouts) end)
      end

    # A silence lasts long enough to be noticed even if no side has to make progress, and a
    # slow disk long enough to fall behind.
    if Round.split?(round) or Round.has?(round, [:slow_disk]), do: Process.sleep(3000)
    Task.await_many(probes, :infinity)
    Process.sleep(500)

    if Round.types(round) == [:drain] do
      Await.placement(plan, round.members)
    end
  end

  defp hold(%{class: :durable} = plan, %{hold: :watch} = round),
    do: MachineFaults.watch(plan, round)

  defp hold(%{class: :lasting} = plan, %{hold: :watch} = round),
    do: LastingFaults.watch(plan, round)

  defp hold(%{class: :isolation}, %{hold: :watch} = round), do: BadParties.watch(round)
  defp hold(plan, %{hold: {:planted, ending}}), do: Chaos.PlantedLoss.play(plan, ending)
  defp hold(_plan, round), do: Process.sleep(round.hold)

  defp settle(plan, members) do
    began = Journal.now()
    Await.membership(plan, members)
    Await.ready(plan, members)
    load(members, true)
    Await.placement(plan, members)
    Await.replies(members |> Enum.filter(&Member.beam?/1) |> Enum.random(), plan.children, :call)
    Process.sleep(300)
    Await.membership(plan, members)
    Enum.each(members, &record_counter/1)
    BadChildren.await_listed(plan, hd(members))
    Await.handoffs(members)
    tap(Await.placement(plan, members), fn _ -> Journal.record(:settled, began: began) end)
  end

  defp load(members, enabled?) do
    for member <- members, Member.beam?(member) do
      Await.until("the application runs on #{member}", fn ->
        Cluster.call(member, Load, :enable, [enabled?])
      end)
    end
  end

  defp record_counter(member) do
    asked = Journal.now()

    with %{} = status <- Cluster.status(member) do
      Journal.record(:counter, at: asked, member: member, count: status[:states_dropped] || 0)
    end
  end
end
