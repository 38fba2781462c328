defmodule Chaos.PlantedLoss do
  @moduledoc """
  Tests the harness itself. An acknowledged update is destroyed behind the checker's back, and the
  run then stalls or crashes with a member paused. Only the reads after the rescue can show that.
  """
  alias Chaos.{Await, Cluster, Load, Member}

  @doc "Replaces the rounds of a plan that has only servers on demand."
  @spec plant(map(), :stall | :crash) :: map()
  def plant(%{rounds: [round | _]} = plan, ending),
    do: %{plan | rounds: [%{round | events: [], hold: {:planted, ending}}]}

  @spec play(map(), :stall | :crash) :: no_return()
  def play(%{children: [child | _], members: [first | _] = members}, ending) do
    for member <- members, Member.beam?(member), do: Cluster.call(member, Load, :enable, [false])
    Await.replies(first, [%{child | writers: :all}], :call)

    Await.until("the state is deleted", fn ->
      Cluster.call(first, Supervisorring, :remove_child, [child.supervisor, child.id])
    end)

    Cluster.signal([first], "STOP")
    if ending == :stall, do: Await.give_up("a planted wait ends", :never), else: raise("planted")
  end

  @doc "Tells whether the loss was reported, and also the way in which the run has ended."
  @spec found?([map()]) :: boolean()
  def found?(violations) do
    Enum.any?(violations, &(&1.kind == :safety and &1.text =~ "update was lost")) and
      Enum.count(violations, &(&1.kind == :liveness)) == 1
  end
end
