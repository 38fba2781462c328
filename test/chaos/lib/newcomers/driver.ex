defmodule Chaos.Newcomers.Driver do
  @moduledoc """
  Executes one plan of the class `newcomers`. In each round a newcomer arrives under traffic, meets
  its fate, and goes. The residents have to serve after each of those steps. The releases follow.
  """
  alias Chaos.{Await, Cluster, Database, Journal, Member, Network}
  alias Chaos.Newcomers.{App, Callers, Nodes, Plan, Releases}

  @limit_ms 40_000
  # A newcomer that has logged a problem and is not ready by then counts as refused.
  @refusal_us 4_000_000

  def main do
    plan = Chaos.Driver.begin()
    Network.create(Plan.members(plan))
    App.compile(plan.build.checkout)
    if plan.store == :postgres, do: Database.start()

    for member <- plan.residents, do: Nodes.start(plan, member, {:release, :sound})
    await_ring(plan, plan.residents)
    for {round, number} <- Enum.with_index(plan.rounds, 1), do: play(plan, round, number * 100_000)
    Journal.record(:rounds_end, [])
    Releases.play(plan)
  catch
    :stalled -> Chaos.Driver.save_statuses()
  end

  defp play(plan, round, base) do
    Journal.record(:round, round: round)
    caller = List.last(plan.residents)
    call_all(caller, {:set, base})
    :ok = Cluster.call(caller, Callers, :start, [])

    moved = arrive(plan, round)
    call_all(caller, :get)
    moved = moved ++ meet_fate(plan, round)
    depart(plan, round)

    replies = Cluster.call(caller, Callers, :stop, [], @limit_ms)
    excused = if Plan.lossy?(round), do: moved, else: []

    for {id, value} <- call_all(caller, :get), id not in excused do
      own = for {^id, way, reply} <- replies, is_integer(reply), do: {way, reply}
      Journal.record(:counter, id: id, from: base, to: value, replies: own, round: round)
    end
  end

  # Returns the children that the newcomer has got.
  defp arrive(plan, %{member: member, fate: :ran_alone} = round) do
    Network.cut([[member], plan.residents])
    Nodes.start(plan, member, round.mistake)
    began = Journal.now()

    Await.within(@limit_ms, "#{member} runs alone or says why not", fn ->
      if ready?(plan, member) or Journal.now() > began + @refusal_us, do: :ok, else: :starting
    end)

    Network.heal()
    await_verdict(plan, member)
  end

  defp arrive(plan, round) do
    Nodes.start(plan, round.member, round.mistake)
    await_verdict(plan, round.member)
  end

  defp await_verdict(plan, member) do
    began = Journal.now()

    Await.within(@limit_ms, "#{member} joins or is refused with a reason", fn ->
      is_late = Journal.now() > began + @refusal_us or not Cluster.running?(member)

      cond do
        up?(plan, member) and ready?(plan, member) -> :ok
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
      else: Network.signal([member], "STOP")

    await_ring(plan, plan.residents)
    # With PostgreSQL, a newcomer that goes on under `keep_all` keeps its children.
    unless plan.store == :postgres, do: call_all(hd(plan.residents), :get)
    Process.sleep(2000)

    if fate == :cut, do: Network.heal(), else: Network.signal([member], "CONT")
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
    if fate == :visit, do: Network.signal([member], "KILL"), else: Network.terminate([member])
    Await.exited([member], @limit_ms)
    await_ring(plan, plan.residents)
    Await.handoffs(plan.residents)
  end

  defp await_ring(plan, members) do
    nodes = Enum.map(members, &Member.node_name/1)

    for member <- members do
      Await.within(@limit_ms, "#{member} serves with the other residents", fn ->
        with %{up: ^nodes, supervisors: [_]} <- Cluster.status(member),
             do: Cluster.command(plan.build, member, ["ready"])
      end)
    end
  end

  defp call_all(member, request) do
    Await.within(@limit_ms, "all children answer", fn ->
      with %{} = replies <- Cluster.call(member, Callers, :call_all, [request], @limit_ms),
           [] <- Enum.reject(replies, fn {_id, reply} -> is_integer(reply) end),
           do: {:ok, replies}
    end)
  end

  defp owned_by(plan, member) do
    Await.within(@limit_ms, "the owners are known", fn ->
      arguments = [Member.node_name(member)]

      with ids when is_list(ids) <- Cluster.call(hd(plan.residents), Callers, :owned_by, arguments),
           do: {:ok, ids}
    end)
  end

  # A C node refuses a flag before it has a log level, with a line that begins with its name.
  defp has_given_reason?(member),
    do:
      File.read!("#{member}.log") =~ ~r/warning|error|ringnode:|^\S+ #{Member.node_name(member)}: /m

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

  defp ready?(plan, member), do: Cluster.command(plan.build, member, ["ready"]) == :ok
end
