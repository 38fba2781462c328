defmodule Chaos.Driver do
  @moduledoc """
  Executes one plan, as a hidden node in the run's directory and namespaces. It creates the network
  and the database, and then plays the script of the plan's class. A script records what happens,
  and `Chaos.Checker` judges that history afterwards.
  """
  alias Chaos.{Database, Journal, Network, Rescue}

  @doc "Returns the members that need a host, at any time of the run."
  @callback hosts(plan :: map()) :: [atom()]

  @doc "Starts the members and plays all rounds. It wraps its faults in `Chaos.Rescue.attempt/3`."
  @callback play(plan :: map()) :: term()

  def main do
    [%{plan: plan}] = Journal.read(".")
    :rand.seed(:exsss, plan.seed)

    Network.create(plan.script.hosts(plan))
    File.mkdir!("machines")
    {_, 0} = System.cmd("mount", ~w(-t tmpfs none machines))

    Process.flag(:trap_exit, true)

    Rescue.survive(fn ->
      if plan.store == :postgres, do: Database.start(plan)
      plan.script.play(plan)
    end)

    Rescue.record_exits()
    Journal.record(:end, [])
  end
end
