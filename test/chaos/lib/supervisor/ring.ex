defmodule Chaos.Supervisor.Ring do
  @moduledoc """
  The members of the class `supervisor`, and their settings. A ring maps each running member to its
  kind, which is `:legacy`, `:beam` or `:c_node`.
  """
  alias Chaos.{Await, Cluster, Member}
  alias Chaos.Supervisor.{Pool, Release}

  @quorum [join: :connected, partitions: :quorum, cluster_size: 3, bootstrap: :auto]

  @limit_ms 40_000

  def of_kind(ring, kinds), do: for({member, kind} <- ring, kind in kinds, do: member)
  def legacy?(ring), do: of_kind(ring, [:legacy]) != []

  def start(ring, plan, member, release) do
    join = for other <- of_kind(ring, [:legacy, :beam]), do: Member.node_name(other)
    File.mkdir_p!("data/#{member}")

    if Member.beam?(member) do
      Cluster.start(plan, member, beam(plan, member, release, join))
      Map.put(ring, member, if(release.legacy, do: :legacy, else: :beam))
    else
      Cluster.start(plan, member, c_node(plan, join))
      Map.put(ring, member, :c_node)
    end
  end

  @doc "A legacy node is always killed, since its graceful stop ends the supervisor everywhere."
  def stop(ring, member, how) do
    Cluster.stop([member], if(ring[member] == :legacy, do: :kill, else: how))
    Await.exited([member])
    Map.delete(ring, member)
  end

  @doc "Waits until all members see each other, and those that can tell are ready."
  def await(ring, plan) do
    for member <- of_kind(ring, [:legacy, :beam]) do
      Await.within(@limit_ms, "#{member} has booted", fn ->
        with %{} <- Cluster.call(member, Supervisor, :count_children, [Chaos.App]), do: :ok
      end)
    end

    Await.within(@limit_ms, "the members agree on the ring", fn ->
      with [] <- Enum.reject(Map.keys(ring), &sees_all?(ring, &1)), do: :ok
    end)

    Await.ready(plan, of_kind(ring, [:beam, :c_node]), @limit_ms)
    ring
  end

  @doc "Runs on a legacy node, which neither joins nor heals a partition by itself."
  def meet(nodes) do
    up = Enum.to_list(NanoRing.up())

    for node <- nodes -- up do
      Node.connect(node)
      NanoRing.add_node(node)
      gossip = {:reconcile, :sys.get_state(NanoRing), self(), make_ref()}
      GenServer.cast({NanoRing, node}, gossip)
    end

    %{up: up}
  end

  defp sees_all?(ring, member) do
    nodes = ring |> Map.keys() |> Enum.map(&Member.node_name/1)

    seen =
      if ring[member] == :legacy,
        do: Cluster.call(member, __MODULE__, :meet, [added_by_hand(ring)]),
        else: Cluster.status(member)

    is_map(seen) and Enum.sort(seen.up) == nodes
  end

  defp added_by_hand(ring), do: Enum.map(of_kind(ring, [:legacy]), &Member.node_name/1)

  defp beam(plan, member, release, join) do
    {joining, discovery} =
      if plan.policy == :quorum,
        do: {@quorum, [{Chaos.Discovery, "dns"}]},
        else: {[join: join], []}

    workers = if plan.beside_beam and member in [:b, :f], do: [plan.build.workers], else: []
    pool = %{id: Pool, start: {Release, :start_link, [release]}, type: :supervisor}
    legacy_paths = Cluster.code_paths(String.split(System.fetch_env!("LEGACY_EBINS"), ":"))

    [
      settings: [workers: workers] ++ joining,
      children: discovery ++ [pool],
      prepare: {Release, :load, [plan, release]},
      paths: if(release.legacy, do: legacy_paths)
    ]
  end

  # Its flags name the first BEAM and the first release, even when those are long gone.
  defp c_node(plan, join) do
    first = Member.node_name(:a)
    source = if plan.names_source, do: "=#{plan.release.module}@#{first}"
    policy = String.replace("#{plan.policy}", "_", "-")
    flags = [supervisor: "#{inspect(Pool)}#{source}", join: List.first(join, first)]
    [settings: [partitions: policy] ++ flags]
  end
end
