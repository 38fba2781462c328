defmodule Chaos.Callers do
  @moduledoc """
  Makes requests while a script changes the ring. A *counter* is a pair of a supervisor and an id,
  and its reply is a value or `{:failed, reason}`.
  """

  @compile {:no_warn_undefined, Supervisorring}

  @doc """
  Repeats each step in a process of its own on the node, for as long as the function runs. Returns
  the function's result, and the results of each step.
  """
  @spec during(node(), [(() -> term())], Range.t(), (() -> term())) :: {term(), [[term()]]}
  def during(node, steps, gaps_ms, function) do
    callers = for step <- steps, do: Node.spawn_monitor(node, fn -> repeat(step, gaps_ms, []) end)
    result = function.()

    for {caller, _monitor} <- callers, do: send(caller, :stop)
    {result, Enum.map(callers, &results/1)}
  end

  @doc "The same with one caller that increments each counter. Its results are `{way, reply}`."
  def increment_during(member, counters, ways, timeout_ms, function) do
    steps =
      for counter <- counters do
        fn ->
          way = Enum.random(ways)
          {way, request(way, counter, :increment, timeout_ms)}
        end
      end

    {result, replies} = during(Chaos.Member.node_name(member), steps, 1..100, function)
    {result, Map.new(Enum.zip(counters, replies))}
  end

  @doc "Runs on a member. Sends the request to all counters at once, and pairs them with replies."
  def call_all(counters, request, timeout_ms) do
    counters
    |> Enum.map(&Task.async(fn -> {&1, request(:call, &1, request, timeout_ms)} end))
    |> Task.await_many(:infinity)
  end

  @doc "Runs on a member. The way `:call` also takes options in place of the timeout."
  def request(way, counter, request, timeout_ms) do
    send_request(way, counter, request, timeout_ms)
  catch
    _class, reason -> {:failed, reason}
  end

  defp repeat(step, gaps_ms, results) do
    results = [step.() | results]

    receive do
      :stop -> exit({:results, Enum.reverse(results)})
    after
      Enum.random(gaps_ms) -> repeat(step, gaps_ms, results)
    end
  end

  defp results({_caller, monitor}) do
    receive do
      {:DOWN, ^monitor, _, _, {:results, results}} -> results
      {:DOWN, ^monitor, _, _, reason} -> raise "a caller has crashed: #{inspect(reason)}"
    end
  end

  defp send_request(:name, {supervisor, id}, request, timeout_ms),
    do: GenServer.call({id, Supervisorring.find(supervisor, id)}, request, timeout_ms)

  defp send_request(:via, counter, request, timeout_ms),
    do: GenServer.call({:via, Supervisorring, counter}, request, timeout_ms)

  defp send_request(:exec, {supervisor, id}, request, timeout_ms),
    do: Supervisorring.exec(supervisor, id, fn -> GenServer.call(id, request) end, timeout_ms, 1)

  defp send_request(:call, {supervisor, id}, request, timeout_ms),
    do: Supervisorring.call(supervisor, id, request, timeout_ms)
end
