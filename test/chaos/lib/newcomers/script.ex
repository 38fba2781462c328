defmodule Chaos.Newcomers.Script do
  @moduledoc """
  Plays the class `newcomers`. In each round a newcomer arrives under traffic, meets
  its fate, and goes. The residents have to serve after each of those steps. The releases follow.
  """
  @behaviour Chaos.Driver
  alias Chaos.{Await, Callers, Cluster, Journal, Member, Network, Rescue}
  alias Chaos.Newcomers.{Plan, Releases, Setup}

  @compile {:no_warn_undefined, Supervisorring}
  @limit_ms 40_000
  @timeout_ms 1000
  # A newcomer that has logged a problem and is not ready by then counts as refused.
  @refusal_us 4_000_000

  @impl true
  def hosts(plan) do
    released = Enum.flat_map(plan.releases, &(&1[:names] || [&1.canary]))
    plan.residents ++ Enum.map(plan.rounds, & &1.member) ++ released
  end

  @impl true
  def play(plan) do
    Setup.compile(plan.build)
    for member <- plan.residents, do: Setup.start(plan, member, {:release, :sound})
    Await.founding(plan, plan.residents)
    await_ring(plan, plan.residents)

    for {round, number} <- Enum.with_index(plan.rounds, 1), do: play(plan, round, number * 100_000)
    Releases.play(plan)
  end

  defp play(plan, round, base) do
    Journal.record(:step, round)
    caller = List.last(plan.residents)
    call_all(caller, {:set, base})

    visit = fn ->
      moved = arrive(plan, round)
      call_all(caller, :get)
      moved = moved ++ meet_fate(plan, round)
      depart(plan, round)
      moved
    end

    # After a stall, the newcomer may have had any of the children.
    {moved, replies} =
      Callers.increment_during(caller, counters(), [:name, :via, :exec, :call], @timeout_ms, fn ->
        with :aborted <- Rescue.attempt(plan, visit), do: counters()
      end)

    excused = if Plan.lossy?(round), do: moved, else: []

    # `exec` may repeat its function.
    for {counter, value} <- call_all(caller, :get), counter not in excused do
      own = for {way, reply} <- replies[counter], is_integer(reply), do: {way, reply}
      Journal.record(:span, id: counter, from: base, to: value, replies: own, in_doubt: :any)
    end

    Rescue.stop_if_aborted()
  end

  # Returns the children that the newcomer has got.
  defp arrive(plan, %{member: member, fate: :ran_alone} = round) do
    Network.cut([[member], plan.residents])
    Setup.start(plan, member, round.mistake)
    began = Journal.now()

    Await.within(@limit_ms, "#{member} runs alone or says why not", fn ->
      if Cluster.ready?(plan, member) or Journal.now() > began + @refusal_us,
        do: :ok,
        else: :starting
    end)

    Network.heal()
    await_verdict(plan, member)
  end

  defp arrive(plan, round) do
    Setup.start(plan, round.member, round.mistake)
    await_verdict(plan, round.member)
  end

  defp await_verdict(plan, member) do
    began = Journal.now()

    Await.within(@limit_ms, "#{member} joins or is refused with a reason", fn ->
      is_late = Journal.now() > began + @refusal_us or not Cluster.running?(member)

      cond do
        up?(plan, member) and Cluster.ready?(plan, member) -> :ok
        # One that listens on the wrong address joins through its own connections.
        is_late and up?(plan, member) and not is_map(Cluster.status(member)) -> :ok
        is_late and has_given_reason?(member) -> :ok
        is_late and configured_client?(member) -> :ok
        true -> Cluster.status(member)
      end
    end)

    # The children have a moment to move, and the callers to meet them there.
    Process.sleep(1000)
    owned_by(plan, member)
  end

  # Returns the children that the newcomer may have got meanwhile.
  defp meet_fate(plan, %{member: member, fate: fate}) when fate in [:cut, :pause] do
    if fate == :cut,
      do: Network.cut([[member], plan.residents]),
      else: Cluster.signal([member], "STOP")

    await_ring(plan, plan.residents)
    # With PostgreSQL, a newcomer that goes on under `keep_all` keeps its children.
    unless plan.store == :postgres, do: call_all(hd(plan.residents), :get)
    Process.sleep(2000)

    if fate == :cut, do: Network.heal(), else: Cluster.signal([member], "CONT")
    await_verdict(plan, member)
  end

  # As libcluster does when DNS fails, each end drops its connection within a second.
  defp meet_fate(plan, %{member: member, fate: :disconnect}) do
    nodes = Enum.map([member | plan.residents], &Member.node_name/1)

    for resident <- plan.residents ++ plan.residents do
      for node <- nodes, do: Cluster.call(resident, Node, :disconnect, [node])
      Process.sleep(150)
    end

    await_verdict(plan, member)
  end

  defp meet_fate(plan, round), do: owned_by(plan, round.member)

  defp depart(plan, %{member: member, fate: fate}) do
    Cluster.stop([member], if(fate == :visit, do: :kill, else: :stop))
    Await.exited([member], @limit_ms)
    await_ring(plan, plan.residents)
    if fate == :visit, do: remove_from_pair(plan, plan.residents, member)
    Await.handoffs(plan.residents)
  end

  # The dead member of a pair keeps its vote, so the next newcomer would be needed for a quorum. The
  # manual has the operator remove it.
  defp remove_from_pair(plan, [resident], member) do
    node = Member.node_name(member)

    Await.within(@limit_ms, "#{member} is no voter", fn ->
      with %{} = status <- Cluster.status(resident) do
        if node in Map.get(status, :voters, []),
          do: {:asked, Cluster.command(plan.build, resident, ["remove", "#{node}"])},
          else: :ok
      end
    end)
  end

  defp remove_from_pair(_plan, _residents, _member), do: :ok

  defp await_ring(plan, members) do
    nodes = Enum.map(members, &Member.node_name/1)

    for member <- members do
      Await.within(@limit_ms, "#{member} serves with the other residents", fn ->
        with %{up: ^nodes, supervisors: [_]} <- Cluster.status(member),
             do: Cluster.ready(plan, member)
      end)
    end
  end

  defp counters, do: for(id <- Setup.ids(), do: {Counters, id})

  defp call_all(member, request) do
    # A `{:set, _}` that had timed out could still overtake later increments.
    arguments = [counters(), request, if(request == :get, do: 5 * @timeout_ms, else: @limit_ms)]

    Await.within(@limit_ms, "all children answer", fn ->
      with [_ | _] = replies <- Cluster.call(member, Callers, :call_all, arguments, @limit_ms),
           [] <- Enum.reject(replies, fn {_counter, reply} -> is_integer(reply) end),
           do: {:ok, replies}
    end)
  end

  defp owned_by(plan, member) do
    node = Member.node_name(member)
    owned? = fn {name, id} -> match?(%{owner: ^node}, Supervisorring.explain(name, id)) end
    ask = fn -> Cluster.call(hd(plan.residents), Enum, :filter, [counters(), owned?]) end

    Await.within(@limit_ms, "the owners are known", fn ->
      with owned when is_list(owned) <- ask.(), do: {:ok, owned}
    end)
  end

  # A C node refuses a flag before it has a log level, with a line that begins with its name.
  defp has_given_reason?(member),
    do: Cluster.logged?(member, ~r/warning|error|ringnode:|^\S+ #{Member.node_name(member)}: /m)

  # The setting `members` asks for a client, so that node has nothing to complain of.
  defp configured_client?(member),
    do: match?({:ok, _}, Cluster.call(member, :application, :get_env, [:supervisorring, :members]))

  defp up?(plan, member) do
    Enum.all?(plan.residents, fn resident ->
      with %{up: up} <- Cluster.status(resident),
           do: Member.node_name(member) in up,
           else: (_ -> false)
    end)
  end
end
