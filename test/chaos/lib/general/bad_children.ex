defmodule Chaos.BadChildren do
  @moduledoc """
  The children that must harm nobody else, in a run whose plan has `bad_children`. Some are in a
  crash loop beside the checked children for the whole run, and a C node that a round begins to
  kill is killed by the `init` of a new child. The checker knows nothing of them.
  """
  alias Chaos.{Await, Child, Cluster, Member}

  @doc "Returns two children for each supervisor, which crash 20 ms after each start."
  def crash_looping(%{bad_children: false}), do: []

  def crash_looping(plan) do
    for template <- Enum.uniq_by(Child.resident(plan.children), & &1.supervisor), number <- 1..2 do
      %{bad(template, "looping_#{number}") | fault: :crash_loop}
    end
  end

  @doc "Waits until each crash-looping child is listed once."
  def await_listed(plan, member) do
    for child <- crash_looping(plan) do
      Await.until("#{child.id} is listed once", fn ->
        listed =
          List.wrap(Cluster.call(member, Supervisorring, :which_children, [child.supervisor]))

        with [_] <- Enum.filter(listed, &(elem(&1, 0) == child.id)), do: :ok
      end)
    end
  end

  @doc "Returns a child that the member would own and that kills it, or nil."
  def killer(%{bad_children: false}, _member, _caller), do: nil

  def killer(plan, member, caller) do
    template = Enum.find(plan.children, &(&1.supervisor == OnNative))

    if template && not Member.beam?(member) do
      ids = for _ <- 1..100, do: :"killer_#{System.unique_integer([:positive])}"

      with [id] <- Cluster.owned(caller, OnNative, member, ids),
           do: %{bad(template, id) | fault: :abort},
           else: (_none -> nil)
    end
  end

  @doc "Starts the killer, and waits for the end of its member."
  def kill(killer, member, caller) do
    spawn(fn ->
      Cluster.call(caller, Supervisorring, :start_child, [OnNative, Child.spec(killer)])
    end)

    Await.exited([member])
  end

  defp bad(template, name) do
    %Child{id: :"#{name}", kind: :bad, runtime: template.runtime, supervisor: template.supervisor}
  end
end
