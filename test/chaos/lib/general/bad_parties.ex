defmodule Chaos.BadParties do
  @moduledoc """
  Injects the clients, callbacks, targets and messages that must harm only themselves. All but the
  client share their supervisor with the pulses.
  """
  alias Chaos.{Await, Cluster, HungClient}
  alias Chaos.General.Setup

  # This is more than a member delivers at once.
  @hanging_handlers 1000
  @most_deaths 5
  # This is more than a node activates at once.
  @burst_ids 2000

  @spec types() :: [atom()]
  def types, do: [:hang_client, :hang_callbacks, :dead_target, :poison, :slow_replies, :burst]

  @spec inject(map(), map()) :: term()
  def inject(plan, %{type: :hang_client, members: [client]}), do: HungClient.hang(plan, client)

  def inject(_plan, %{type: :hang_callbacks, members: [member], form: form}) do
    File.touch!("hang")

    for callback <- [:activate, :terminate, :handle_call], id <- ids(member, callback, 5) do
      request = if callback == :handle_call, do: :hang, else: :save
      spawn(Chaos.Pulses, :call, [:a, id, request])
    end

    ids(member, :handler, @hanging_handlers)
    |> Task.async_stream(&post(form, &1, :hang), max_concurrency: 200, timeout: :infinity)
    |> Stream.run()
  end

  # The calls follow each other without a gap, and the member is drained meanwhile.
  def inject(_plan, %{type: :slow_replies, members: [member]}) do
    callers =
      for id <- ids(member, :slow, 5) do
        call = fn _ -> Chaos.Pulses.demand_reply("a reply arrives", id, {:reply_after, 1500}) end
        Task.async(Enum, :each, [1..4, call])
      end

    Process.put(:slow_callers, callers)
  end

  def inject(_plan, %{type: :burst, members: [member]}),
    do: Chaos.StallMeter.watch(&burst(member, &1))

  # Ever smaller messages leave no room in the backlog of the member's pulse.
  def inject(_plan, %{type: :dead_target, members: [member], form: form}) do
    File.touch!("hang")
    supervisor = if form == :hung, do: Pulses, else: Retired
    if form == :hung, do: Cluster.call(:a, Supervisorring, :cast, [Pulses, :dead, :hang])
    flood = &Chaos.Pulses.call(:a, Chaos.Pulses.id(member), {:flood, supervisor, :dead, &1})
    for bytes <- [250_000, 16_000, 1000, 0], do: Enum.all?(1..20, fn _ -> flood.(bytes) == :ok end)
  end

  def inject(plan, %{type: :poison, members: [member], form: :activation}) do
    [id] = ids(member, :poisonous, 1)
    File.touch!("poison")
    post(:message, id, :save)

    survive(plan, id, @most_deaths + 1, fn ->
      with %{supervisors: all} <- Cluster.status(:a),
           %{quarantined: 1} <- Enum.find(all, &(&1.name == Pulses)),
           do: :ok
    end)

    File.rm!("poison")
    restart = fn -> Cluster.call(:a, Supervisorring, :restart_child, [Pulses, id]) end
    Await.until("the server is released", restart)
  end

  def inject(plan, %{type: :poison, members: [member], form: form}) do
    [id] = ids(member, :poisoned, 1)
    post(form, id, :poison)

    survive(plan, id, @most_deaths, fn ->
      with [%{kind: :dead}] <- Enum.filter(entries(id), &is_map/1), do: :ok
    end)
  end

  @spec watch(struct()) :: :ok
  def watch(round), do: Chaos.Pulses.expect_unharmed(round.members, 6000)

  @spec undo(map()) :: term()
  def undo(%{type: :hang_client, members: [client]}), do: HungClient.kill(client)

  def undo(%{type: :dead_target, members: [member]}) do
    File.rm!("hang")
    id = Chaos.Pulses.id(member)

    for %{to: {Retired, _}, number: number} <- entries(id),
        do: Cluster.call(:a, :supervisorring_messages, :drop, [Pulses, id, number])
  end

  def undo(%{type: :hang_callbacks}), do: File.rm!("hang")
  def undo(%{type: :slow_replies}), do: Task.await_many(Process.delete(:slow_callers), :infinity)
  def undo(_event), do: :ok

  defp burst(member, stalled?) do
    Cluster.call(:a, Chaos.Pulse, :broadcast, [@burst_ids])
    large = {:pad, String.duplicate("x", 1_000_000)}
    call = &Chaos.Pulses.demand_reply("a large call waits", &1, large)

    ids(member, :large, 30)
    |> Enum.map(&Task.async(fn -> call.(&1) end))
    |> Task.await_many(:infinity)

    # A member that the others have given up drops its queued casts.
    Await.within(30_000, "each cast of a burst arrives", fn ->
      arrived = length(Path.wildcard("pulses/0-*"))
      if arrived == @burst_ids or stalled?.(), do: :ok, else: arrived
    end)
  end

  defp ids(member, label, count),
    do: Cluster.owned(:a, Pulses, member, Stream.map(1..10_000, &{label, &1}), count)

  defp post(:timer, id, message), do: post(id, {:by_timer, message})

  defp post(:message, {_label, number} = id, message),
    do: post({:sender, rem(number, 20)}, {:by_message, id, message})

  defp post(id, request), do: Chaos.Pulses.call(:a, id, request, Await.deadline_ms())

  defp entries(id), do: List.wrap(Cluster.call(:a, :supervisorring_messages, :list, [Pulses, id]))

  defp survive(plan, {label, _number}, most_deaths, set_aside) do
    deaths = :counters.new(1, [])

    Await.within(90_000, "the poison is set aside", fn ->
      :counters.add(deaths, 1, restart_dead(plan))

      if :counters.get(deaths, 1) > most_deaths,
        do: Await.give_up("the poison is set aside", "more than #{most_deaths} deaths")

      set_aside.()
    end)

    restart_dead(plan)
    Await.warning(plan.members, label, "a log names the poisoned server")
    Await.ready(plan, plan.members)
    Chaos.Pulses.expect_beats(plan.members, 30_000)
  end

  defp restart_dead(plan) do
    dead = Enum.reject(plan.members, &Cluster.running?/1)

    for member <- dead,
        do: Setup.start(Map.put(plan, :busy, true), member, plan.build, plan.members)

    length(dead)
  end
end
