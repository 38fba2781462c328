defmodule Chaos.Supervisor.Nodes do
  @moduledoc """
  Starts and stops the members of the class `supervisor`. A ring maps each running member to its
  kind, which is `:legacy`, `:beam` or `:c_node`.
  """
  alias Chaos.{Await, Cluster, Member, Network, Readme}
  alias Chaos.Supervisor.{App, Pool}

  @limit_ms 40_000

  def of_kind(ring, kinds), do: for({member, kind} <- ring, kind in kinds, do: member)
  def legacy?(ring), do: of_kind(ring, [:legacy]) != []

  def start(ring, plan, member, release) do
    join = for other <- of_kind(ring, [:legacy, :beam]), do: Member.node_name(other)
    File.mkdir_p!("data/#{member}")

    if Member.beam?(member) do
      Cluster.launch(plan, member, beam(plan, member, release, join))
      Map.put(ring, member, if(release.legacy, do: :legacy, else: :beam))
    else
      Cluster.launch(plan, member, c_node(plan, member, join))
      Map.put(ring, member, :c_node)
    end
  end

  @doc "A legacy node is always killed, since its graceful stop ends the supervisor everywhere."
  def stop(ring, member, how) do
    if how == :kill or ring[member] == :legacy,
      do: Network.signal([member], "KILL"),
      else: Network.terminate([member])

    Await.exited([member])
    Map.delete(ring, member)
  end

  @doc "Waits until all members see each other, and those that can tell are ready."
  def await(ring, plan) do
    for member <- of_kind(ring, [:legacy, :beam]) do
      Await.within(@limit_ms, "#{member} has booted", fn ->
        with %{} <- Cluster.call(member, Supervisor, :count_children, [App]), do: :ok
      end)
    end

    Await.within(@limit_ms, "the members agree on the ring", fn ->
      with [] <- Enum.reject(Map.keys(ring), &sees_all?(ring, &1)), do: :ok
    end)

    for member <- of_kind(ring, [:beam, :c_node]) do
      Await.within(@limit_ms, "#{member} is ready", fn ->
        Cluster.command(plan.build, member, ["ready"])
      end)
    end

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
    joining =
      if plan.policy == :quorum, do: Readme.settings(plan.build.checkout), else: [join: join]

    workers = if plan.beside_beam and member in [:b, :f], do: [plan.build.workers], else: []
    settings = [data_dir: "data/#{member}", workers: workers] ++ joining

    libraries =
      if release.legacy,
        do: String.split(System.fetch_env!("LEGACY_EBINS"), ":"),
        else: [Cluster.ebin(plan.build)]

    Cluster.beam(member, App, {plan, release, settings}, Cluster.code_paths(libraries))
  end

  # Its flags name the first BEAM and the first release, even when those are long gone.
  defp c_node(plan, member, join) do
    first = Member.node_name(:a)
    source = if plan.names_source, do: "=#{plan.release.module}@#{first}"

    Cluster.c_node(member, plan.build, plan.policy) ++
      ~w(--supervisor #{inspect(Pool)}#{source} --join #{List.first(join, first)})
  end
end
