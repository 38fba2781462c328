defmodule Chaos.Newcomers.Callers do
  @moduledoc "Runs on a resident. Each counter has a caller, which increments it in every way."
  alias Chaos.Newcomers.App

  @compile {:no_warn_undefined, Supervisorring}
  @timeout_ms 1000

  def start,
    do: start(Enum.map(App.ids(), &{Counters, &1}), [:name, :via, :exec, :call], @timeout_ms)

  @doc "Starts the callers of other counters, which are pairs of a supervisor and an id."
  def start(counters, ways, timeout_ms) do
    callers = for counter <- counters, do: spawn(fn -> loop(counter, ways, timeout_ms, []) end)
    :persistent_term.put(__MODULE__, callers)
  end

  @doc "Returns `{id, way, reply}` for each increment. A reply is a value or `{:failed, reason}`."
  def stop do
    callers = :persistent_term.get(__MODULE__)
    for caller <- callers, do: send(caller, {:stop, self()})
    Enum.flat_map(callers, fn caller -> receive(do: ({^caller, replies} -> replies)) end)
  end

  @doc "Sends the request to all counters, and returns their replies by id."
  def call_all(request) do
    App.ids()
    |> Enum.map(fn id ->
      Task.async(fn -> {id, request(:call, {Counters, id}, request, @timeout_ms)} end)
    end)
    |> Task.await_many(:infinity)
    |> Map.new()
  end

  @doc "Returns the counters that the node owns."
  def owned_by(node),
    do: Enum.filter(App.ids(), &match?(%{owner: ^node}, Supervisorring.explain(Counters, &1)))

  defp loop({_supervisor, id} = counter, ways, timeout_ms, replies) do
    way = Enum.random(ways)
    replies = [{id, way, request(way, counter, :increment, timeout_ms)} | replies]

    receive do
      {:stop, from} -> send(from, {self(), replies})
    after
      :rand.uniform(100) -> loop(counter, ways, timeout_ms, replies)
    end
  end

  defp request(way, counter, request, timeout_ms) do
    send_request(way, counter, request, timeout_ms)
  catch
    _class, reason -> {:failed, reason}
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
