defmodule Chaos.Newcomers.Releases do
  @moduledoc """
  Rolls flawed releases out under traffic, and back. Like a platform, it goes by readiness alone,
  and takes a member out of the traffic before it stops it.
  """
  alias Chaos.{Await, Callers, Cluster, Journal, Machine, Member, Rescue}
  alias Chaos.Newcomers.{Setup, Shop}

  @limit_ms 40_000
  # A node that has said why it is not ready, and stays so for this long, halts the rollout.
  @patience_us 3_000_000
  @callers 6

  def play(%{releases: []}), do: :ok

  def play(plan) do
    for member <- plan.residents, child <- Shop.tree() do
      {:ok, _} = Cluster.call(member, Supervisor, :start_child, [Chaos.App, child])
    end

    Await.ready(plan, plan.residents, @limit_ms)
    :ok = Cluster.call(hd(plan.residents), Shop, :open, [plan.index_bytes])
    serve(plan.residents, Shop.counters())
    for counter <- Shop.counters(), do: increment(counter, :none)

    for {release, number} <- Enum.with_index(plan.releases, 1), do: play(plan, release, number)
  end

  defp play(plan, release, number) do
    Journal.record(:step, release)

    # New ids are born on the new release, after it has met the old ones.
    try_out = fn ->
      audit()
      serve(members(), counters() ++ Shop.tills((100 * number)..(100 * number + 11)))
      for counter <- Enum.take(counters(), -12), do: increment(counter, release.flaw)
      Process.sleep(1000)
    end

    call = fn ->
      {counter, key} = {Enum.random(counters()), System.unique_integer()}
      {counter, key, increment(counter, release.flaw, key)}
    end

    steps = List.duplicate(call, @callers)
    faults = fn -> Rescue.attempt(plan, fn -> roll_out(plan, release, try_out) end) end
    {_, calls} = Callers.during(node(), steps, 1..80, faults)

    # The calls that a class has refused are repeated after the rollback.
    for {counter, key, {:error, {:bad_request, _}}} <- Enum.concat(calls),
        do: increment(counter, :none, key)

    # The counters are read even if their rows or timers never catch up.
    Rescue.survive(fn -> settle(plan) end)
    for {counter, {value, _, _}} <- audit(), do: Journal.record(:reading, id: counter, to: value)
    Rescue.stop_if_aborted()
  end

  defp roll_out(plan, %{canary: member, flaw: flaw}, try_out) do
    Setup.start(Map.put(plan, :c_supervisors, [Tills]), member, {:class, "canary_#{flaw}"})
    gets_ready?(plan, member)
    if flaw == :full_disk, do: Machine.set(member, is_volatile: 1, is_full: 1)
    try_out.()

    Machine.set(member, is_full: 0)
    stop(member)
  end

  defp roll_out(plan, %{flaw: flaw, names: names}, try_out) do
    old = members()
    {upgrades, rollbacks} = Enum.split(names, length(old))

    halted =
      Enum.find_value(Enum.zip(old, upgrades), fn {member, successor} ->
        unless replace(plan, member, successor, flaw), do: successor
      end)

    try_out.()
    if halted, do: stop(halted)

    for {member, successor} <- Enum.zip(members() -- old, rollbacks),
        do: replace(plan, member, successor, :sound) || Await.ready(plan, [successor], @limit_ms)
  end

  # Returns false if the successor does not get ready.
  defp replace(plan, member, successor, flaw) do
    link_rooms()
    supervisors = [{Counters, Setup.ids()} | Shop.tree()]
    Setup.start(Map.put(plan, :supervisors, supervisors), successor, {:release, flaw})

    with true <- gets_ready?(plan, successor) do
      serve((members() -- [member]) ++ [successor], counters())
      link_rooms()
      stop(member)
      true
    end
  end

  defp gets_ready?(plan, member) do
    began = Journal.now()

    Await.within(@limit_ms, "#{member} gets ready or says why not", fn ->
      is_late = Journal.now() > began + @patience_us

      cond do
        has_joined?(member) and Cluster.ready?(plan, member) -> {:ok, true}
        is_late and Cluster.logged?(member, ~r/no such module|C\+\+ class/) -> {:ok, false}
        true -> Cluster.status(member)
      end
    end)
  end

  # Under the default policy, a node is ready by itself until it has found the others.
  defp has_joined?(member) do
    with %{up: up, supervisors: supervisors} <- Cluster.status(member) do
      has_booted? = Enum.any?(supervisors, &(&1.name == Rooms)) or not Member.beam?(member)
      has_booted? and Member.node_name(hd(members())) in up
    else
      _ -> false
    end
  end

  defp stop(member) do
    Cluster.stop([member], :stop)
    Await.exited([member], @limit_ms)
  end

  # A room that is gone shows in the audit.
  defp link_rooms, do: call(Shop, :link_rooms, [])

  defp audit do
    Await.within(@limit_ms, "all counters answer", fn ->
      with [_ | _] = audits <- call(Callers, :call_all, [counters(), :audit, Shop.timeout_ms()]),
           [] <- Enum.reject(audits, &match?({_, {_value, _rows, _echoes}}, &1)),
           do: {:ok, audits}
    end)
  end

  defp settle(plan) do
    Await.ready(plan, members(), @limit_ms)

    Await.within(@limit_ms, "each increment has its row, and its timer has fired once", fn ->
      with [] <- Enum.reject(audit(), &match?({_, {same, same, same}}, &1)), do: :ok
    end)

    Await.within(@limit_ms, "the index has its contents", fn ->
      with bytes when bytes == plan.index_bytes <- call(Shop, :call, [{Indexes, :index}, :size]),
           do: :ok
    end)
  end

  defp increment({supervisor, _id} = counter, flaw, key \\ System.unique_integer()) do
    options = if supervisor == Rooms, do: [], else: [idempotency_key: key]
    member = Enum.random(members())
    reply = Cluster.call(member, Shop, :call, [counter, :increment, options])

    has_left? = member not in members()
    Journal.record(:increment, id: counter, reply: reply, flaw: flaw, has_left?: has_left?)
    reply
  end

  defp call(module, function, arguments),
    do: Cluster.call(hd(members()), module, function, arguments)

  defp serve(members, counters), do: :persistent_term.put(__MODULE__, {members, counters})
  defp members, do: elem(:persistent_term.get(__MODULE__), 0)
  defp counters, do: elem(:persistent_term.get(__MODULE__), 1)
end
