defmodule Chaos.Overload.Bell do
  @moduledoc "A counter, which can also be incremented by timers."
  use Supervisorring.Server

  def init(_id), do: {:ok, 0}

  def handle_call(:get, _from, count), do: {:reply, count, count}
  def handle_call(:increment, _from, count), do: {:reply, count + 1, count + 1}

  def handle_call({:ring, times, at}, _from, count) do
    wait = max(at - System.os_time(:millisecond), 0)
    for name <- 1..times, do: Supervisorring.Server.schedule(name, :increment, after: wait)
    {:reply, :ok, count}
  end

  def handle_cast(:increment, count), do: {:noreply, count + 1}
  def handle_info(:increment, count), do: {:noreply, count + 1}
end

defmodule Chaos.Overload.Burst do
  @moduledoc """
  Runs on a member, and makes each request in a process of its own with the default timeout, as a
  web server does. A reply is *useful* if it comes before its caller gives up.
  """

  @compile {:no_warn_undefined, Supervisorring}

  @hot_ids 200
  @patience_ms 5000
  # The default process table has room for these and for the servers that they activate.
  @max_open 50_000

  @doc "Returns the replies a second that 64 callers get if each waits for its last one."
  def capacity(work, ms) do
    until = now() + ms

    repeat = fn ->
      Stream.repeatedly(fn -> request(work) end)
      |> Stream.take_while(fn _ -> now() < until end)
      |> Enum.count(& &1)
    end

    replies = 1..64 |> Enum.map(fn _ -> Task.async(repeat) end) |> Task.await_many(:infinity)
    max(div(Enum.sum(replies) * 1000, ms), 1)
  end

  @doc "Makes requests at that rate, and returns how many a second were made and were useful."
  def offer(work, rate, ms) do
    burst = %{work: work, rate: rate, began: now(), ms: ms, counts: :counters.new(3, [])}
    :persistent_term.put(__MODULE__, burst.counts)
    offer_due(burst, 0)

    per_second = &div(:counters.get(burst.counts, &1) * 1000, ms)
    %{offered: per_second.(1), useful: per_second.(3)}
  end

  defp offer_due(%{counts: counts} = burst, earlier) do
    elapsed = min(now() - burst.began, burst.ms)
    due = div(elapsed * burst.rate, 1000)
    room = @max_open - open()

    for _ <- 1..min(due - earlier, room)//1 do
      :counters.add(counts, 1, 1)
      asked = now()

      spawn(fn ->
        if request(burst.work) and now() - asked <= @patience_ms, do: :counters.add(counts, 3, 1)
        :counters.add(counts, 2, 1)
      end)
    end

    if elapsed < burst.ms do
      Process.sleep(5)
      offer_due(burst, due)
    end
  end

  @doc "Returns how many requests of the last burst have not returned yet."
  def open do
    counts = :persistent_term.get(__MODULE__)
    :counters.get(counts, 1) - :counters.get(counts, 2)
  end

  def hot_ids, do: for(number <- 1..@hot_ids, do: {:hot, number})

  defp request(work) do
    case work do
      :activations -> is_integer(Supervisorring.call(Bells, new_id(), :increment))
      :cpp_activations -> is_integer(Supervisorring.call(Sound, new_id(), :increment))
      :calls -> is_integer(Supervisorring.call(Bells, hot_id(), :increment))
      :cpp_calls -> is_integer(Supervisorring.call(Sound, hot_id(), :increment))
      :casts -> Supervisorring.cast(Bells, hot_id(), :increment) == :ok
      :starts -> match?({:ok, _}, Supervisorring.start_child(Crowd, child()))
    end
  catch
    :exit, _reason -> false
  end

  defp child, do: %{id: new_id(), start: {GenServer, :start_link, [Counter, 0]}}
  defp hot_id, do: {:hot, :rand.uniform(@hot_ids)}
  defp new_id, do: {node(), System.os_time(:second), System.unique_integer([:positive])}
  defp now, do: System.monotonic_time(:millisecond)
end
