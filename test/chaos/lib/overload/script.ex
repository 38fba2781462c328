defmodule Chaos.Overload.Script do
  @moduledoc "Plays the class `overload`."
  @behaviour Chaos.Driver
  import Chaos.Crashes.Bystanders, only: [ask: 2, call: 3, owned: 3]
  alias Chaos.{Await, Callers, Cluster, Journal, Rescue}
  alias Chaos.Newcomers.Setup
  alias Chaos.Overload.{Burst, Plan}

  @served_within_ms 10_000
  @ready_within_ms 40_000
  @callers [:e, :f]
  @victim :g
  @bells 500

  @impl true
  def hosts(plan), do: plan.residents

  @impl true
  def play(plan) do
    System.put_env("CHAOS_CLASS", "servers")
    Setup.compile(plan.build)
    revive(plan)
    Await.founding(plan, plan.residents)
    Await.ready(plan, plan.residents, @ready_within_ms)
    Await.handoffs(plan.residents)

    # A member that loses its quorum terminates its children.
    witnesses =
      for member <- @callers, id = owned(Children, member, &{:witness, &1}) do
        spec = %{id: id, start: {GenServer, :start_link, [Counter, 0]}}
        {:ok, _pid} = ask(:start_child, [Children, spec])
        id
      end

    counters =
      for supervisor <- [Bells, Sound],
          member <- plan.residents,
          do: {supervisor, owned(supervisor, member, &{:counter, &1})}

    for round <- plan.rounds, do: play(plan, round, witnesses, counters)
  end

  defp play(plan, round, witnesses, counters) do
    Journal.record(:step, round)
    pids = fn -> for id <- witnesses, do: ask(:whereis, [Children, id]) end
    {old_pids, before} = {pids.(), Enum.map(counters, &read/1)}

    faults = fn -> Rescue.attempt(plan, fn -> overload(round) end, fn -> revive(plan) end) end
    {_, replies} = Callers.increment_during(:f, counters, [:call], 5000, faults)

    for {counter, from} <- Enum.zip(counters, before) do
      {answered, failed} = Enum.split_with(replies[counter], &is_integer(elem(&1, 1)))
      span = [from: from, to: read(counter), replies: answered, in_doubt: length(failed)]
      Journal.record(:span, [id: counter] ++ span)
    end

    Rescue.stop_if_aborted()
    if pids.() != old_pids, do: Await.late("the quorum stays (#{Plan.describe(round)})", pids.())

    revive(plan)
    Await.ready(plan, plan.residents, @ready_within_ms)
    Await.handoffs(plan.residents, @ready_within_ms)
  end

  defp revive(plan) do
    for member <- plan.residents,
        not Cluster.running?(member),
        do: Setup.start(plan, member, {:workers, [plan.build.workers]})
  end

  # Timers are never dropped, so their burst is the work of some seconds, which is due at once.
  defp overload(%{work: :timers} = round) do
    times = (capacity(:calls) * round.factor) |> div(@bells) |> min(40) |> max(1)
    bells = for number <- 1..@bells, do: {Bells, {:bell, number}}
    due = System.os_time(:millisecond) + 3000

    for some <- Enum.chunk_every(bells, 100) do
      replies = Cluster.call(:e, Callers, :call_all, [some, {:ring, times, due}, :infinity])
      Await.demand("the timers are set", replies, &Enum.all?(&1, fn {_, it} -> it == :ok end))
    end

    Process.sleep(max(due - System.os_time(:millisecond), 0))
    fail_over(round, 200)
    await_service(round, bells)

    Await.within(60_000, "all timers fire", fn ->
      counts =
        for {_, count} <- Cluster.call(:e, Callers, :call_all, [bells, :get, 5000]), do: count

      with [] <- Enum.reject(counts, &(is_integer(&1) and &1 >= times)),
           do: Await.demand("each timer fires once", Enum.uniq(counts), &(&1 == [times]))
    end)
  end

  defp overload(round) do
    capacity = capacity(round.work)
    arguments = [round.work, div(capacity * round.factor, length(@callers)), round.ms]

    bursts =
      for member <- @callers, do: Task.async(Cluster, :call, [member, Burst, :offer, arguments])

    fail_over(round, div(round.ms, 2))

    results = Task.await_many(bursts, :infinity)
    sum = fn key -> Enum.sum(for %{^key => count} <- results, do: count) end
    figures = "capacity #{capacity}, offered #{sum.(:offered)}, useful #{sum.(:useful)}"
    Journal.record(:figures, text: "#{Plan.describe(round)}: #{figures} a second")

    await_service(
      round,
      for(supervisor <- [Bells, Sound], id <- Burst.hot_ids(), do: {supervisor, id})
    )

    # Casts and starts are never given up, and the rest of them would spoil the next capacity.
    for member <- @callers do
      Await.within(60_000, "all requests return", fn ->
        with 0 <- Cluster.call(member, Burst, :open, []), do: :ok
      end)
    end
  end

  defp capacity(work) do
    @callers
    |> Enum.map(&Task.async(Cluster, :call, [&1, Burst, :capacity, [work, 1500]]))
    |> Task.await_many(:infinity)
    |> Enum.sum()
  end

  defp fail_over(%{failover?: false}, _after_ms), do: :ok

  defp fail_over(_round, after_ms) do
    Process.sleep(after_ms)
    Cluster.stop([@victim], :kill)
  end

  # Besides the ids of the burst, these are new ones of each supervisor.
  defp await_service(round, busy) do
    what = "all ids are served (#{Plan.describe(round)})"
    new = for supervisor <- [Bells, Sound], number <- 1..20, do: {supervisor, {round.work, number}}

    Await.promptly(@served_within_ms, what, fn ->
      for member <- @callers do
        Await.within(@served_within_ms, what, fn ->
          with [_ | _] = replies <-
                 Cluster.call(member, Callers, :call_all, [busy ++ new, :get, 2000]),
               [] <- replies |> Enum.reject(&is_integer(elem(&1, 1))) |> Enum.take(3),
               do: :ok
        end)
      end
    end)
  end

  defp read({supervisor, id}) do
    Await.until("#{inspect(id)} answers", fn ->
      with value when is_integer(value) <- call(%{supervisor: supervisor, id: id}, :get, 5000),
           do: {:ok, value}
    end)
  end
end
