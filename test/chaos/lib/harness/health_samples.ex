defmodule Chaos.HealthSamples do
  @moduledoc "Records the problems of each running member, for `Chaos.Check.Health`."
  alias Chaos.{Cluster, Journal, Member}

  @period_ms 2000

  @doc "Each member gets a process of its own, so that a paused one delays no other."
  @spec start([atom()]) :: :ok
  def start(members), do: Enum.each(Enum.uniq(members), &spawn_link(fn -> watch(&1) end))

  # A connection attempt to a member that is still booting would hold up the driver's own.
  defp watch(member) do
    Process.sleep(@period_ms)

    with true <- Member.node_name(member) in Node.list(:connected),
         %{health: %{problems: problems}} <- Cluster.status(member) do
      Journal.record(:health, member: member, problems: Map.new(problems, &{&1.cause, &1.detail}))
    end

    watch(member)
  end
end
