defmodule Chaos.Heavy do
  @moduledoc "A server with a large state, of which each call changes a few bytes, and its load."
  use Supervisorring.Server
  alias Chaos.Await

  @answers_within_ms 15_000
  @servers 100
  @callers 10
  @bytes 400_000

  def init(_id), do: {:ok, {0, :rand.bytes(@bytes)}}
  def handle_call(:count, _from, {count, bytes}), do: {:reply, count + 1, {count + 1, bytes}}

  @spec supervisors(map()) :: [atom()]
  def supervisors(plan), do: if(:busy_states in (plan[:scenarios] || []), do: [Heavy], else: [])

  @doc "Calls each server twice, and while the file `busy` exists. Returns those that miscounted."
  @spec load() :: [pos_integer()]
  def load do
    1..@servers
    |> Enum.chunk_every(div(@servers, @callers))
    |> Enum.map(&Task.async(fn -> repeat(&1, count(&1)) end))
    |> Enum.flat_map(&Task.await(&1, :infinity))
  end

  defp repeat(ids, before) do
    counts = count(ids)
    wrong = for {id, old, new} <- Enum.zip([ids, before, counts]), new != old + 1, do: id
    if wrong == [] and File.exists?("busy"), do: repeat(ids, counts), else: wrong
  end

  defp count(ids) do
    for id <- ids do
      call = fn -> Supervisorring.call(Heavy, id, :count, Await.deadline_ms()) end
      Await.promptly(@answers_within_ms, "a large state is saved", call)
    end
  end
end
