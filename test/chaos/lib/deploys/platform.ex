defmodule Chaos.Deploys.Platform do
  @moduledoc """
  Replaces pods with nothing but signals and the readiness probe. It never sleeps to let the ring
  settle.
  """
  alias Chaos.{Await, Cluster}
  alias Chaos.Deploys.{Pod, Traffic}

  @graceful [:roll, :rename, :blue_green, :scale, :job, :recreate]
  @ready_limit_ms 60_000
  # This is longer than the default leave timeout.
  @grace_period_ms 45_000

  @doc "Returns the deploys for a ring of that size. One or two nodes cannot lose a volume."
  @spec kinds(pos_integer()) :: [atom()]
  def kinds(size) when size < 3, do: @graceful ++ [:reschedule]
  def kinds(_size), do: @graceful ++ [:spot, :reschedule, :comeback]

  @spec graceful?(atom()) :: boolean()
  def graceful?(kind), do: kind in @graceful

  @doc "Returns how many nodes a deploy replaces in a ring of that size."
  @spec replacements(atom(), pos_integer()) :: pos_integer()
  def replacements(kind, size) when kind in [:blue_green, :recreate], do: size
  def replacements(:scale, _size), do: 2
  def replacements(_kind, _size), do: 1

  @doc "Returns the pods that run after the deploy. One that replaces a single pod takes the first."
  @spec deploy(atom(), [Pod.t()], map()) :: [Pod.t()]
  def deploy(:roll, [old | others], plan), do: others ++ deploy(:blue_green, [old], plan)
  def deploy(:rename, [old | others], plan), do: others ++ deploy(:recreate, [old], plan)

  def deploy(:blue_green, blue, plan) do
    green = start(Enum.map(blue, &Pod.new(&1.kind)), plan)
    blue |> stop(:stop) |> delete_volumes()
    green
  end

  def deploy(:recreate, pods, plan), do: pods |> stop(:stop) |> rename() |> start(plan)

  def deploy(:scale, pods, plan) do
    all = pods ++ start([Pod.new(:beam), Pod.new(:beam)], plan)
    surplus = all |> Enum.filter(&(&1.kind == :beam)) |> Enum.take_random(2)
    surplus |> stop(:stop) |> delete_volumes()
    all -- surplus
  end

  def deploy(:job, pods, plan) do
    visit(Pod.new(:beam), plan)
    pods
  end

  def deploy(:spot, [old | others], plan) do
    [old] |> stop(:kill) |> delete_volumes()
    others ++ start([Pod.new(old.kind)], plan)
  end

  def deploy(:reschedule, [old | others], plan),
    do: others ++ ([old] |> stop(:kill) |> rename() |> start(plan))

  def deploy(:comeback, [old | others], plan) do
    stop([old], :kill)
    new = start([Pod.new(old.kind)], plan)
    visit(old, plan)
    others ++ new
  end

  @doc "Starts the pods at once, and waits until they are ready."
  @spec start([Pod.t()], map()) :: [Pod.t()]
  def start(pods, plan), do: pods |> launch(plan) |> await_ready(plan)

  @doc "The same for the first pods, whose operator founds the cluster."
  @spec found([Pod.t()], map()) :: [Pod.t()]
  def found(pods, plan) do
    started = launch(pods, plan)
    Await.founding(plan, for(%{kind: :beam, node: node} <- started, do: node))
    await_ready(started, plan)
  end

  defp launch(pods, plan), do: pods |> Enum.sort_by(& &1.kind) |> Enum.map(&Pod.start(&1, plan))

  @doc "Each BEAM node gets traffic from the moment at which it is ready."
  @spec await_ready([Pod.t()], map()) :: [Pod.t()]
  def await_ready(pods, plan) do
    Await.within(@ready_limit_ms + div(plan.states, 2), "the pods are ready", fn ->
      with [] <- Enum.flat_map(pods, &probe/1), do: {:ok, pods}
    end)
  end

  defp probe(pod) do
    case {Pod.readiness(pod), Cluster.running?(pod.node)} do
      {:ok, _running?} ->
        if pod.kind == :beam, do: Traffic.add(pod.node)
        []

      {why, true} ->
        [{pod.node, why}]

      {why, false} ->
        Await.give_up("#{pod.node} is ready", why)
    end
  end

  # The pod serves some calls and stops for good.
  defp visit(pod, plan) do
    started = start([pod], plan)
    Process.sleep(200)
    started |> stop(:stop) |> delete_volumes()
  end

  defp stop(pods, how) do
    nodes = Enum.map(pods, & &1.node)
    Enum.each(nodes, &Traffic.remove/1)
    Cluster.stop(nodes, how)
    Enum.each(nodes, &File.rm("dns/#{&1}"))
    Await.exited(nodes, @grace_period_ms)
    pods
  end

  defp rename(pods), do: Enum.map(pods, &%{Pod.new(&1.kind) | volume: &1.volume, inherits?: true})
  defp delete_volumes(pods), do: Enum.each(pods, &File.rm_rf!(&1.volume))
end
