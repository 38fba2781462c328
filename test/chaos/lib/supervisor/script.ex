defmodule Chaos.Supervisor.Script do
  @moduledoc """
  Plays the class `supervisor`. Each step changes the dynamic children, gives every
  child a new state, changes the ring at once, and waits until the right children run.
  """
  @behaviour Chaos.Driver
  alias Chaos.{Await, Cluster, Journal, Member, Rescue}
  alias Chaos.Check.Supervision
  alias Chaos.Supervisor.{Pool, Requests, Ring}

  # An unlisted child is terminated at the second reading of the list, and those are 10 s apart.
  @settle_ms 40_000

  @impl true
  def hosts(_plan), do: ~w(a b c e f g x)a

  @impl true
  def play(plan) do
    Chaos.HealthSamples.start(hosts(plan))
    File.mkdir!("list")
    Pool.set_condition(:sound)
    Requests.start_oracle()

    # The ring that the last round leaves has to serve requests too.
    plan.rounds |> Enum.reduce(boot(plan), &play/2) |> step([], & &1)
  end

  defp boot(plan) do
    members = if plan.c_node_first, do: [:x, :a, :b, :c], else: [:a, :b, :c]
    run = %{plan: plan, release: plan.release, ring: %{}, since: Journal.now(), exact: true}
    run = members |> Enum.reduce(run, &start(&2, &1)) |> await()
    settle(run)
    if plan.c_node_first, do: run, else: step(run, [], &start(&1, :x))
  end

  defp play(%{type: type} = round, run) when type in [:stop, :kill] do
    victim = run.ring |> Map.keys() |> Enum.at(round.victim)
    legacy? = run.ring[victim] == :legacy
    Pool.set_condition(round.handler)
    run = step(run, if(type == :kill or legacy?, do: [victim], else: []), &stop(&1, victim, type))

    Pool.set_condition(:sound)

    # A legacy node starts children before it knows the ring, and hands their empty states over.
    step(run, if(legacy?, do: Member.names(), else: []), fn run ->
      if run.plan.handler and not run.plan.legacy,
        do: Requests.fail_changes(Enum.random(Map.keys(run.ring)))

      start(run, victim)
    end)
  end

  defp play(%{type: :kill_port} = round, run) do
    victims = run.ring |> Ring.of_kind([:beam]) |> Enum.slice(rem(round.victim, 3), 1)
    Pool.set_condition(round.handler)

    step(run, if(run.plan.beside_beam, do: victims, else: []), fn run ->
      if rem(round.victim, 2) == 0,
        do: Cluster.signal(victims, "KILL", ["ringnode"]),
        else: Enum.each(victims, &reload/1)

      run
    end)
  end

  defp play(%{release: release} = round, run) do
    Pool.set_condition(round.handler)
    old = Ring.of_kind(run.ring, [:legacy, :beam])

    step(run, if(Ring.legacy?(run.ring), do: Member.names(), else: []), fn run ->
      Enum.reduce(old, %{run | release: release}, &replace(&2, &1, round.type))
    end)
  end

  defp reload(member) do
    Await.within(@settle_ms, "#{member} has reloaded its workers", fn ->
      Cluster.call(member, :supervisorring_inputs, :request, [:reload, []])
    end)
  end

  defp replace(run, member, :restart_each),
    do: run |> stop(member, :stop) |> start(member) |> await()

  defp replace(run, member, :replace_each),
    do: run |> start(Member.successor(member)) |> await() |> stop(member, :stop)

  defp start(run, member), do: %{run | ring: Ring.start(run.ring, run.plan, member, run.release)}
  defp await(run), do: %{run | ring: Ring.await(run.ring, run.plan)}

  defp stop(run, member, how) do
    stop = fn -> await(%{run | ring: Ring.stop(run.ring, member, how)}) end

    if Ring.legacy?(run.ring),
      do: stop.(),
      else: Requests.during(Enum.random(Ring.of_kind(run.ring, [:beam]) -- [member]), stop)
  end

  # The children on the members in `losers` may lose their states.
  defp step(run, losers, change) do
    run = %{run | since: Journal.now()}
    unless Ring.legacy?(run.ring), do: Requests.probe_dead_pids(Ring.of_kind(run.ring, [:beam]))
    Requests.shuffle(Map.keys(run.ring))

    kept =
      for %{id: id, pid: pid, member: member} <- instances(run.ring),
          call(pid, {:set, run.since}) == :ok,
          member not in losers and not String.starts_with?("#{id}", "churn"),
          do: id

    faults = fn ->
      run = run |> change.() |> await()
      Requests.call_children(Ring.of_kind(run.ring, [:beam, :c_node]))
      {run, settle(run)}
    end

    {run, found} =
      with :aborted <- Rescue.attempt(run.plan, faults, fn -> Pool.set_condition(:sound) end) do
        running = for member <- hosts(run.plan), Cluster.running?(member), do: {member, :unknown}
        {run, instances(running)}
      end

    for %{id: id} = it <- found, id in kept do
      Journal.record(:state, id: id, member: it.member, value: it.value, expected: run.since)
    end

    upset? = upset?(run)
    if upset?, do: Journal.record(:upset, from: run.since)
    Rescue.stop_if_aborted()
    %{run | exact: run.exact and not upset?}
  end

  # The same instances have to be right twice, so that no handoff is under way.
  defp settle(run) do
    Await.within(@settle_ms, "exactly the wanted children run", fn ->
      upset? = upset?(run)
      # Among themselves, legacy nodes keep the duplicates that their joins have left.
      if upset? or Ring.of_kind(run.ring, [:beam, :c_node]) == [], do: calm(run)
      first = instances(run.ring)
      Process.sleep(500)

      with [] <- misplaced(%{run | exact: run.exact and not upset?}, first),
           [] <- Enum.reject(first, &at_owner?/1),
           [] <- instances(run.ring) -- first,
           do: {:ok, first}
    end)
  end

  # A legacy node runs a child by the spec that it was handed.
  defp misplaced(run, instances) do
    statics = Map.new(run.release.statics, fn {id, {_module, argument}} -> {id, argument} end)
    {static, dynamic} = Enum.split_with(instances, &is_map_key(statics, &1.id))

    Supervision.placement(static, statics, Ring.of_kind(run.ring, [:legacy])) ++
      Supervision.placement(dynamic, Requests.wanted(), if(run.exact, do: [], else: Member.names()))
  end

  defp at_owner?(it),
    do: Cluster.call(it.member, :supervisorring, :find, [Pool, it.id]) == node(it.pid)

  # A legacy node takes a member for down whose answer is 100 ms late, and then guarantees nothing.
  defp upset?(%{plan: %{legacy: false}}), do: false

  defp upset?(run) do
    recent = for record <- Journal.read("."), record.at > run.since, do: record
    stopped = for %{type: :event, members: [member]} <- recent, do: member
    Enum.any?(recent, &(&1.type == :given_up and &1.member in (Map.keys(run.ring) -- stopped)))
  end

  defp calm(run) do
    Requests.restore_list()
    await(run)

    for {member, _kind} <- run.ring,
        do: GenServer.cast({Pool.ChildManager, Member.node_name(member)}, :sync_children)
  end

  defp instances(ring) do
    for {member, _kind} <- ring,
        {id, pid, _, _} <- List.wrap(call({Pool, Member.node_name(member)}, :which_children)),
        is_pid(pid),
        {argument, value} <- [call(pid, :read)],
        do: %{id: id, member: member, pid: pid, argument: argument, value: value}
  end

  defp call(server, request) do
    GenServer.call(server, request)
  catch
    :exit, _reason -> nil
  end
end
