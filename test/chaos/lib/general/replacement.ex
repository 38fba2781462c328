defmodule Chaos.Replacement do
  @moduledoc """
  Replaces members as a rolling deploy without volumes does. A successor starts with a new name and
  an empty disk. As soon as it is ready, the old member leaves with `forget` and loses its disk.
  """
  alias Chaos.{Await, Cluster, Disk, Load, Member}
  alias Chaos.General.Setup

  @doc "Replaces one member of the ring, and returns the members that the ring then has."
  @spec replace(map(), atom(), [atom()]) :: [atom()]
  def replace(plan, old, members) do
    new = Member.successor(old)
    Setup.start(plan, new, plan.build, members)
    Await.ready(plan, [new])
    Await.copied(plan, "#{old} leaves", fn -> leave(plan, old) end)

    if Member.beam?(old) do
      Cluster.terminate([old])
      # An application that is still starting gets its load when the ring settles.
      Cluster.call(new, Load, :enable, [true])
    end

    Await.exited([old])
    Disk.wipe(old)
    [new | members -- [old]]
  end

  defp leave(plan, member) do
    limit_ms = Await.copy_limit_ms(plan)

    if Member.beam?(member),
      do: Cluster.call(member, :supervisorring, :leave, [[:forget]], limit_ms),
      else: Cluster.command(plan.build, member, ~w(leave --forget --wait #{limit_ms}ms))
  end
end
