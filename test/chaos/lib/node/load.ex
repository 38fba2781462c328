defmodule Chaos.Load do
  @moduledoc """
  The callers of one BEAM member. A light open-loop load covers all children. A starting instance
  asks for a burst on its child, which puts operations into each handoff at little CPU cost.
  """
  use GenServer
  alias Chaos.{Child, Journal, Member, Operation}

  @tick_ms 50
  @light_tick_ms 200
  @operations_per_tick 4
  @burst_size 8
  @timeout_ms 5000

  def start_link(plan), do: GenServer.start_link(__MODULE__, plan, name: __MODULE__)
  def enable(enabled?), do: GenServer.call(__MODULE__, {:enable, enabled?})
  def focus(id), do: GenServer.cast(__MODULE__, {:focus, id})

  @doc """
  Repeats an operation on each child until it succeeds, and returns the ids of the children for
  which it has not succeeded by the deadline. With `:short` timeouts each attempt gets a second.
  `:doubling` ones are for a child that saves more slowly than the load arrives, and so has a queue.
  """
  def probe(children, name, deadline, timeouts) do
    factor = Map.fetch!(%{short: 1, doubling: 2}, timeouts)
    attempts = Stream.iterate(1000, &(&1 * factor))

    children
    |> Enum.map(fn child -> Task.async(fn -> retry(child, name, deadline, attempts) end) end)
    |> Task.await_many(:infinity)
    |> Enum.concat()
  end

  defp retry(child, name, deadline, attempts) do
    Enum.find_value(attempts, fn timeout ->
      left_ms = max(1000, div(deadline - Journal.now(), 1000))

      cond do
        perform(child, name, min(timeout, left_ms)) -> []
        Journal.now() > deadline -> [child.id]
        true -> with :ok <- Process.sleep(300), do: nil
      end
    end)
  end

  @impl true
  def init(plan) do
    :rand.seed(:exsss, :erlang.phash2({plan.seed, node()}))
    send(self(), :tick)
    Chaos.StallMeter.start(Member.of(node()))
    {:ok, %{plan: plan, enabled?: plan[:busy] == true, focused: MapSet.new()}}
  end

  @impl true
  def handle_call({:enable, enabled?}, _from, state),
    do: {:reply, :ok, %{state | enabled?: enabled?}}

  def handle_call({:record, fields}, _from, state),
    do: {:reply, Journal.record(:operation, fields), state}

  @impl true
  def handle_cast({:focus, id}, state) do
    child = Enum.find(state.plan.children, &(&1.id == id))

    if state.enabled? and child != nil and id not in state.focused do
      for _ <- 1..@burst_size, do: launch(state.plan, child, :rand.uniform(child.init_ms + 60))
      Process.send_after(self(), {:unfocus, id}, 500)
      {:noreply, %{state | focused: MapSet.put(state.focused, id)}}
    else
      {:noreply, state}
    end
  end

  @impl true
  def handle_info(:tick, %{plan: plan} = state) do
    if state.enabled? do
      for _ <- 1..@operations_per_tick, do: launch(plan, Enum.random(plan.children), 0)
      if plan[:bank], do: spawn(Chaos.Bank, :pay, [plan])

      for child <- plan.children |> Enum.filter(& &1.hot) |> Enum.take_random(1),
          do: spawn(fn -> perform(child, :call, @timeout_ms) end)

      if :lifecycle in plan.operations and :rand.uniform(6) == 1,
        do:
          plan.children |> Child.resident() |> Enum.take_random(1) |> Enum.each(&launch_lifecycle/1)
    end

    Process.send_after(self(), :tick, if(plan[:scenarios], do: @light_tick_ms, else: @tick_ms))
    {:noreply, state}
  end

  def handle_info({:unfocus, id}, state),
    do: {:noreply, %{state | focused: MapSet.delete(state.focused, id)}}

  defp launch(plan, child, delay_ms) do
    names = Enum.filter(plan.operations -- [:lifecycle], &Operation.applies?(&1, child))
    name = Enum.random([:call, :call | names] ++ Enum.filter(names, &Operation.write?/1))

    spawn(fn ->
      Process.sleep(delay_ms)

      if name in [:async_cast, :cast],
        do: stream(child, name),
        else: perform(child, name, @timeout_ms)
    end)
  end

  # The gaps let a cast find the earlier ones queued, under way or handled.
  defp stream(child, cast) do
    for name <- [cast, cast, Enum.random([:async_cast, :cast, :call])] do
      perform(child, name, @timeout_ms)
      Process.sleep(Enum.random([0, 0, 2, 30]))
    end
  end

  defp launch_lifecycle(template) do
    child = %{template | id: :"scratch_#{unique()}", init_ms: 0}
    spawn(fn -> Enum.all?(Operation.lifecycle(), &perform(child, &1, @timeout_ms)) end)
  end

  defp perform(child, name, timeout) do
    member = Member.of(node())
    name = if Operation.write?(name) and not Child.written_by?(child, member), do: :read, else: name
    value = if Operation.write?(name), do: unique()
    began = Journal.now()
    result = Operation.run(name, child, value, timeout)
    outcome = [began: began, at: Journal.now(), result: result, probe: timeout < @timeout_ms]
    fields = [id: child.id, kind: child.kind, name: name, value: value, member: member]
    GenServer.call(__MODULE__, {:record, [caller: self()] ++ fields ++ outcome}, :infinity)
    Operation.expected?(name, result)
  end

  def unique do
    String.to_integer(System.pid()) * 1_000_000 + System.unique_integer([:positive, :monotonic])
  end
end
