defmodule Chaos.Await do
  @moduledoc """
  Waits for the ring to make progress. Each wait has a promised time, by default 15 seconds. One
  that takes longer is recorded as *late*, which fails only a timed run. One that misses the
  deadline of two minutes is a *stall*, after which `Chaos.Rescue` takes over.
  """
  alias Chaos.{App, Child, Cluster, Journal, Load, Member, Voters}

  @limit_ms 15_000
  @deadline_ms 120_000
  @states_per_ms 4

  @doc "Returns the time after which no machine is slow enough to excuse a missing result."
  def deadline_ms, do: @deadline_ms

  @doc "Polls until `check` returns `:ok` or `{:ok, value}`. Any other result says what is amiss."
  def until(what, check), do: within(@limit_ms, what, check)

  @doc "The same for a wait that may include a copy of the store, which gets more time."
  def copied(plan, what, check), do: within(copy_limit_ms(plan), what, check)

  @doc "The same with another promised time. With 0, the first attempt should succeed."
  def within(limit_ms, what, check, rule \\ :progress) do
    # A few waits are promised more than a minute, such as the copy of a large store.
    deadline = after_ms(max(@deadline_ms, 2 * limit_ms))
    wait = %{what: what, rule: rule, began: Journal.now(), deadline: deadline}
    poll(Map.put(wait, :promised, after_ms(limit_ms)), check, nil)
  end

  @doc "Records a violation of safety unless what was seen is right. The run goes on."
  def demand(what, seen, right?),
    do: if(right?.(seen), do: :ok, else: Journal.record(:unmet, what: what, seen: seen))

  @doc "Records that something has timed out, and so has an unknown outcome. The run goes on."
  def late(what, seen), do: Journal.record(:late, rule: :progress, what: what, seen: seen)

  @doc "Returns the result of one request, which is late if it takes longer than promised."
  def promptly(limit_ms, what, request) do
    {us, result} = :timer.tc(request)
    if us > 1000 * limit_ms, do: late(what, ms: div(us, 1000))
    result
  end

  @doc "Records a stall, and ends the faults."
  def give_up(what, seen, rule \\ :progress) do
    Journal.record(:stall, rule: rule, what: what, seen: seen)
    exit({:shutdown, :stalled})
  end

  @doc "Waits for a warning or an error with that word in the log of one of the members."
  def warning(members, word, what) do
    logged? = &Cluster.logged?(&1, ~r/\[(warning|error)\].*#{word}/)
    until(what, fn -> if Enum.any?(members, logged?), do: :ok, else: :nothing end)
  end

  def copy_limit_ms(plan), do: @limit_ms + div(plan.states, @states_per_ms)

  def ready(plan, members), do: ready(plan, members, copy_limit_ms(plan))

  def ready(plan, members, limit_ms) do
    for member <- members,
        do: within(limit_ms, "#{member} is ready", fn -> Cluster.ready(plan, member) end)
  end

  def booted(member),
    do: until("#{member} boots", fn -> with %{} <- Cluster.status(member), do: :ok end)

  def repaired(plan, member) do
    copied(plan, "#{member} has repaired its states", fn ->
      with %{saved: saved} <- Cluster.status(member), %{damaged: 0} <- saved, do: :ok
    end)
  end

  def exited(members, limit_ms \\ @limit_ms) do
    check = fn -> with [] <- Enum.filter(members, &Cluster.running?/1), do: :ok end
    within(limit_ms, "the stopped members exit", check, 6)
  end

  @doc "Waits until every member sees all others up and, under `quorum`, the right voters."
  def membership(plan, members) do
    wanted = %{up: node_names(members), settled: true, minority: false, drained: []}
    fenced = Map.put(wanted, :guarantees, :fenced)

    choices =
      if plan.policy == :quorum and plan.store == :embedded do
        for {set, _} <- Voters.settled(members), do: Map.put(fenced, :voters, node_names(set))
      else
        [fenced]
      end

    copied(plan, "the members agree on the ring", fn ->
      results = for choice <- choices, do: Enum.find_value(members, :ok, &deviation(&1, choice))
      if :ok in results, do: :ok, else: results
    end)
  end

  @doc "Founds the cluster once the members have met, as its operator would."
  def founding(plan, [first | _] = members) do
    until("the first member founds the cluster", fn ->
      with %{up: up} when length(up) >= length(members) <- Cluster.status(first),
           do: Cluster.command(plan[:initial_build] || plan.build, first, ["bootstrap"])
    end)
  end

  @doc "Waits until each child has one instance, on its owner, and returns the holders by id."
  def placement(plan, members) do
    until("each child runs once, on its owner", fn ->
      views =
        for member <- members,
            Member.beam?(member),
            do: Cluster.call(member, App, :placement, [Child.resident(plan.children)])

      with [] <- Enum.reject(views, &is_list/1),
           [] <- views |> Enum.concat() |> Enum.uniq() |> Enum.reject(&placed?/1),
           [view] <- Enum.uniq(views) do
        {:ok,
         Map.new(view, fn {id, owner, [pid]} -> {id, %{member: Member.of(owner), pid: pid}} end)}
      end
    end)
  end

  @doc """
  Waits until no member has a handoff under way. Placement does not show the one in which a holder
  replaces its own instance, because the child stays on its owner.
  """
  def handoffs(members, limit_ms \\ @limit_ms) do
    within(limit_ms, "the handoffs end", fn -> Enum.find_value(members, :ok, &open_handoffs/1) end)
  end

  @doc """
  Waits until each child has answered a `:call` or `:read` from the member. With `:doubling`
  timeouts, the children have queues that grow until the fault ends, so they can only be late.
  """
  def replies(member, children, operation, timeouts \\ :short) do
    what = "the child replies to #{member}"
    late = silent(member, children, operation, @limit_ms, timeouts)

    for %{id: id} <- late,
        do: Journal.record(:late, rule: :progress, what: what, caller: member, id: id)

    with :short <- timeouts,
         [_ | _] <- late,
         [_ | _] = lost <- silent(member, late, operation, @deadline_ms - @limit_ms, :doubling),
         do: give_up(what, Enum.map(lost, & &1.id))
  end

  defp silent(member, children, operation, limit_ms, timeouts) do
    arguments = [children, operation, after_ms(limit_ms), timeouts]

    case Cluster.call(member, Load, :probe, arguments, limit_ms + @deadline_ms) do
      {:error, reason} -> give_up("#{member} probes the children", reason)
      ids -> Enum.filter(children, &(&1.id in ids))
    end
  end

  defp node_names(members), do: members |> Enum.map(&Member.node_name/1) |> Enum.sort()

  defp open_handoffs(member) do
    with %{supervisors: supervisors} <- Cluster.status(member),
         %{} = busy <- Enum.find(supervisors, &(&1.moving + Map.get(&1, :arriving, 0) > 0)),
         do: {member, busy.name, busy.pending}
  end

  defp placed?({_id, owner, pids}), do: match?([pid] when node(pid) == owner, pids)

  # Keys that a release does not have are not compared.
  defp deviation(member, wanted) do
    case Cluster.status(member) do
      %{} = status ->
        Enum.find_value(Map.take(status, Map.keys(wanted)), fn {key, value} ->
          if Enum.sort(List.wrap(value)) != List.wrap(wanted[key]), do: {member, key, value}
        end)

      error ->
        {member, error}
    end
  end

  defp after_ms(ms), do: Journal.now() + ms * 1000

  # `overdue` is nil, or holds the first result that was amiss after the promised time.
  defp poll(wait, check, overdue) do
    case check.() do
      :ok ->
        conclude(wait, overdue, :ok)

      {:ok, value} ->
        conclude(wait, overdue, value)

      seen ->
        if Journal.now() > wait.deadline, do: give_up(wait.what, seen, wait.rule)
        overdue = overdue || if(Journal.now() > wait.promised, do: [seen: seen])
        Process.sleep(100)
        poll(wait, check, overdue)
    end
  end

  defp conclude(wait, overdue, value) do
    if overdue,
      do: Journal.record(:late, [rule: wait.rule, what: wait.what, began: wait.began] ++ overdue)

    value
  end
end
