defmodule Chaos.Newcomers.Callers do
  @moduledoc "Runs on a resident. Each counter has a caller, which increments it in every way."
  alias Chaos.Newcomers.App

  @compile {:no_warn_undefined, Supervisorring}
  @timeout_ms 1000

  def start do
    callers = for id <- App.ids(), do: spawn(fn -> loop(id, []) end)
    :persistent_term.put(__MODULE__, callers)
  end

  @doc "Returns `{id, way, value}` for each increment that was acknowledged."
  def stop do
    callers = :persistent_term.get(__MODULE__)
    for caller <- callers, do: send(caller, {:stop, self()})
    Enum.flat_map(callers, fn caller -> receive(do: ({^caller, replies} -> replies)) end)
  end

  @doc "Sends the request to all counters, and returns their replies by id."
  def call_all(request) do
    App.ids()
    |> Enum.map(fn id -> Task.async(fn -> {id, request(:call, id, request)} end) end)
    |> Task.await_many(:infinity)
    |> Map.new()
  end

  @doc "Returns the counters that the node owns."
  def owned_by(node),
    do: Enum.filter(App.ids(), &match?(%{owner: ^node}, Supervisorring.explain(Counters, &1)))

  defp loop(id, replies) do
    way = Enum.random([:name, :via, :exec, :call])
    reply = request(way, id, :increment)
    replies = if is_integer(reply), do: [{id, way, reply} | replies], else: replies

    receive do
      {:stop, from} -> send(from, {self(), replies})
    after
      :rand.uniform(100) -> loop(id, replies)
    end
  end

  defp request(way, id, request) do
    send_request(way, id, request)
  catch
    _class, reason -> {:failed, reason}
  end

  defp send_request(:name, id, request),
    do: GenServer.call({id, Supervisorring.find(Counters, id)}, request, @timeout_ms)

  defp send_request(:via, id, request),
    do: GenServer.call({:via, Supervisorring, {Counters, id}}, request, @timeout_ms)

  defp send_request(:exec, id, request),
    do: Supervisorring.exec(Counters, id, fn -> GenServer.call(id, request) end, @timeout_ms, 1)

  defp send_request(:call, id, request), do: Supervisorring.call(Counters, id, request, @timeout_ms)
end
