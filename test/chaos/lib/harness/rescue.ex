defmodule Chaos.Rescue do
  @moduledoc """
  Takes over when a script stalls or crashes. It ends all faults, so that the script can still read
  every state. A slow or stuck ring would otherwise hide a loss.
  """
  alias Chaos.{Cluster, Database, Journal, Machine, Network}

  @doc """
  Returns the result of `faults`. If that stalls or crashes, it heals the network, the machines and
  the database, calls `revive` for what is particular to the script, and returns `:aborted`.
  """
  @spec attempt(map(), (() -> result), (() -> term())) :: result | :aborted when result: term()
  def attempt(plan, faults, revive \\ fn -> :ok end) do
    with :aborted <- survive(faults) do
      Enum.each(Node.list(:connected), &save_status/1)
      survive(fn -> heal(plan) end)
      survive(revive)
      :aborted
    end
  end

  @doc "Returns the function's result, or `:aborted` if it stalls or crashes."
  @spec survive((() -> result)) :: result | :aborted when result: term()
  def survive(function) do
    function.()
  catch
    kind, reason ->
      record_crash(kind, reason, __STACKTRACE__)
      Process.put(__MODULE__, :aborted)
      stop_tasks()
      :aborted
  end

  @doc "Ends the script if its faults were aborted. It calls this after it has read the states."
  @spec stop_if_aborted() :: nil
  def stop_if_aborted, do: if(Process.get(__MODULE__) == :aborted, do: exit({:shutdown, :stalled}))

  @doc "Records the linked processes that have crashed. The driver traps their exits."
  @spec record_exits() :: :ok
  def record_exits do
    receive do
      {:EXIT, _from, reason} ->
        if reason != :normal, do: record_crash(:exit, reason, [])
        record_exits()
    after
      0 -> :ok
    end
  end

  # A stall has its own record. The second form is that of a task which has stalled.
  defp record_crash(:exit, {:shutdown, :stalled}, _stack), do: :ok
  defp record_crash(:exit, {{:shutdown, :stalled}, _await}, _stack), do: :ok

  defp record_crash(kind, reason, stack),
    do: Journal.record(:driver_crash, text: Exception.format(kind, reason, stack))

  # A task may be in the middle of a deploy. The other links own the nodes' logs, and have to stay.
  defp stop_tasks do
    {:links, links} = Process.info(self(), :links)

    for pid when is_pid(pid) <- links,
        {:dictionary, dictionary} <- [Process.info(pid, :dictionary)],
        List.keymember?(dictionary, :"$callers", 0) do
      Process.unlink(pid)
      Process.exit(pid, :kill)
    end
  end

  defp heal(plan) do
    hosts = plan.script.hosts(plan)
    Network.heal()
    Cluster.signal(hosts, "CONT")
    Enum.each([:database | hosts], &Machine.repair/1)

    for pattern <- ~w(fail_* hang poison busy data/*/filler),
        do: Enum.each(Path.wildcard(pattern), &File.rm/1)

    if plan.store == :postgres, do: Database.revive(plan)
  end

  defp save_status(node),
    do: File.write!("#{node}.status", inspect(Cluster.status(node), pretty: true, limit: :infinity))
end
