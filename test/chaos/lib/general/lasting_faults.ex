defmodule Chaos.LastingFaults do
  @moduledoc "Injects broken links, read errors and busy large states, and demands service."
  alias Chaos.{Await, Clients, Cluster, Heavy, Machine, MachineFaults, Network, Pulses, Round}
  alias Chaos.Voters

  @serves_within_ms 15_000
  @returns_within_ms 10_000

  @spec types() :: [atom()]
  def types, do: [:broken_links, :read_errors, :busy_states, :lost_replies]

  @spec inject(map()) :: term()
  def inject(%{type: :broken_links, links: links}) do
    for {from, to, how} <- links do
      case how do
        :both_ways -> Network.cut([[from], [to]])
        :data -> Network.cut_one_way([[from], [to]])
        :packets -> Network.drop(from, to)
        :reject -> Network.reject(from, to)
        :reset -> [[from], [to]] |> tap(&Network.cut/1) |> Network.reset()
      end
    end
  end

  def inject(%{type: :read_errors, members: members, count: count}),
    do: Enum.each(members, &Machine.set(&1, failing_reads: count))

  def inject(%{type: :lost_replies}), do: :ok

  def inject(%{type: :busy_states}) do
    load = fn ->
      miscounted = Cluster.call(:a, Heavy, :load, [], :infinity)
      Await.demand("each large state counts its calls", miscounted, &(&1 == []))
    end

    load.()
    File.touch!("busy")
    Process.put(Heavy, Task.async(load))
  end

  @spec watch(map(), struct()) :: term()
  def watch(plan, %{events: [%{type: :broken_links} = event | _]} = round) do
    Process.sleep(@serves_within_ms)
    running = round.members -- Round.targets(round, [:stop])

    possible? =
      Enum.any?(
        Voters.subsets(running),
        &(linked?(&1, event) and Round.keeps_authority?(round, &1))
      )

    ready =
      Await.within(0, "the ready members are a quorum that is fully connected", fn ->
        ready = Enum.filter(running ++ Round.newcomers(round), &Cluster.ready?(plan, &1))
        served? = Round.may_have_quorum?(round, ready) or not possible?
        if served? and linked?(ready, event), do: {:ok, ready}, else: ready
      end)

    if ready != [], do: Clients.expect_replies(round.members)
    Pulses.expect_replies(ready, round.members, event.watch_ms)
  end

  def watch(_plan, %{events: [_stop, %{type: :read_errors, members: members}]} = round) do
    Await.until("the reads have failed", fn ->
      with [] <- Enum.filter(members, &(Machine.get(&1, :failing_reads) > 0)), do: :ok
    end)

    Process.sleep(5000)
    Pulses.expect_replies(members, round.members, 2000)
    Clients.expect_replies(round.members)
  end

  # No member has a fault, and the server is idle, so only its caller can know.
  def watch(_plan, %{events: [%{type: :lost_replies, members: [caller]}]}) do
    arguments = [Elixir.Pulses, :silent, {:reply_after, 3_600_000}, 5000]
    call = fn -> Cluster.call(caller, :supervisorring, :call, arguments, 10_000) end
    for _ <- 1..6, do: Cluster.record_outcome(caller, :silent, call, &(&1 == :ok))
  end

  def watch(plan, %{events: [fault | _]} = round) do
    MachineFaults.watch(plan, round)
    Clients.expect_replies(round.members -- fault.members)
  end

  @doc "Demands the recovery, once the links work and the members have been started."
  @spec recover(map(), struct()) :: term()
  def recover(plan, round) do
    if Round.has?(round, [:broken_links]) and not Round.has?(round, [:stop]) do
      Await.within(@returns_within_ms, "all members are back after the repair", fn ->
        with [] <- Enum.reject(round.members, &Cluster.ready?(plan, &1)), do: :ok
      end)
    end

    with %Task{} = load <- Process.delete(Heavy) do
      Enum.each(round.members, &Await.booted/1)
      Await.ready(plan, round.members)
      File.rm!("busy")
      Task.await(load, :infinity)
    end
  end

  defp linked?(members, event),
    do: not Enum.any?(event.links, fn {from, to, _how} -> from in members and to in members end)
end
