defmodule Chaos.Pulses do
  @moduledoc """
  Runs one `Chaos.Pulse` on each of the first members, and demands that their timers, messages and
  calls go on.
  """
  alias Chaos.{Await, Cluster, Journal, Member}

  @period_ms 800
  # The guide calls a timer overdue when it is that late.
  @overdue_ms 5000

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(plan[:scenarios], do: [Pulses], else: [])

  @spec start(map()) :: :ok
  def start(%{scenarios: _, members: [first | _] = members}) do
    File.mkdir_p!("pulses")

    for member <- members do
      find = fn -> with [id] <- Cluster.owned(:a, Pulses, member, 1..200), do: {:ok, id} end
      Process.put({__MODULE__, member}, Await.until("#{member} owns a pulse", find))
    end

    ids = Enum.map(members, &id/1)

    Enum.each(ids, fn id ->
      Await.until("the pulses start", fn ->
        call(first, id, {:start, id, ids -- [id], @period_ms})
      end)
    end)
  end

  def start(_plan), do: :ok

  @spec id(atom()) :: integer()
  def id(member), do: Process.get({__MODULE__, member})

  @spec call(atom(), term(), term(), timeout()) :: term()
  def call(caller, id, request, timeout_ms \\ 5000) do
    arguments = [Pulses, id, request, timeout_ms]
    call = fn -> Cluster.call(caller, Supervisorring, :call, arguments, 2 * timeout_ms) end
    Cluster.record_outcome(caller, id, call, &(&1 == :ok))
  end

  @doc "Makes a call that must not fail, however long it takes. It is late after five seconds."
  @spec demand_reply(String.t(), term(), term()) :: :ok
  def demand_reply(what, id, request) do
    result = Await.promptly(5000, what, fn -> call(:a, id, request, Await.deadline_ms()) end)
    Await.demand(what, result, &(&1 == :ok))
  end

  @doc "Expects two more ticks of each member's pulse, and their arrival at the others."
  @spec expect_beats([atom()], pos_integer()) :: :ok
  def expect_beats(members, limit_ms) do
    goals = for from <- members, to <- members, do: {from, to, count(from, from) + 2}

    Await.within(limit_ms + 2 * @period_ms, "timers and messages go on", fn ->
      with [] <- Enum.filter(goals, fn {from, to, goal} -> count(from, to) < goal end), do: :ok
    end)
  end

  @doc "For that long, no call between the members may fail, and nothing may be overdue."
  @spec expect_unharmed([atom()], pos_integer(), pos_integer()) :: :ok
  def expect_unharmed(members, duration_ms, overdue_ms \\ @overdue_ms) do
    until = Journal.now() + duration_ms * 1000
    callers = start_callers(members, members, until)
    repeat(until, fn -> expect_beats(members, overdue_ms) end)
    Enum.each(callers, &Task.await(&1, :infinity))
  end

  @doc "For that long, the callers must reach the pulses of the members, wherever those run now."
  @spec expect_replies([atom()], [atom()], pos_integer()) :: :ok
  def expect_replies(callers, members, duration_ms) do
    callers
    |> start_callers(members, Journal.now() + duration_ms * 1000)
    |> Enum.each(&Task.await(&1, :infinity))
  end

  defp start_callers(callers, members, until) do
    for caller <- callers, Member.beam?(caller), id <- Enum.map(members, &id/1) do
      Task.async(fn -> repeat(until, fn -> save(caller, id) end) end)
    end
  end

  defp save(caller, id) do
    Process.sleep(400)
    Await.within(0, "a server that no fault concerns replies", fn -> call(caller, id, :save) end)
  end

  defp repeat(until, step),
    do: if(step.() == :ok and Journal.now() < until, do: repeat(until, step))

  defp count(from, to) do
    case File.stat("pulses/#{id(from)}-#{id(to)}") do
      {:ok, %{size: size}} -> size
      {:error, :enoent} -> 0
    end
  end
end
