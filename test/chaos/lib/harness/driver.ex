defmodule Chaos.Driver do
  @moduledoc """
  Executes one plan, as a hidden node in the run's directory and namespaces. It creates the network
  and the database, and then plays the script of the plan's class. A script records what happens,
  and `Chaos.Checker` judges that history afterwards.
  """
  alias Chaos.{Cluster, Database, Journal, Network}

  @doc "Returns the members that need a host, at any time of the run."
  @callback hosts(plan :: map()) :: [atom()]

  @doc "Starts the members and plays all rounds. It may throw `:stalled`, as `Chaos.Await` does."
  @callback play(plan :: map()) :: term()

  def main do
    plan = "plan" |> File.read!() |> :erlang.binary_to_term() |> Map.put(:began, Journal.now())
    :rand.seed(:exsss, plan.seed)
    Journal.record(:plan, plan: plan)

    Network.create(plan.script.hosts(plan))
    File.mkdir!("machines")
    {_, 0} = System.cmd("mount", ~w(-t tmpfs none machines))

    try do
      if plan.store == :postgres, do: Database.start(plan)
      plan.script.play(plan)
    catch
      :stalled -> Enum.each(Node.list(:connected), &save_status/1)
    end

    Journal.record(:end, [])
  end

  defp save_status(node),
    do: File.write!("#{node}.status", inspect(Cluster.status(node), pretty: true, limit: :infinity))
end
