defmodule Chaos.Supervisor.Cell do
  @moduledoc "A child that knows its argument and holds one value. `cell.cpp` is its C++ twin."
  use GenServer

  @doc "Half of the children register their ids, as in the README of the legacy library."
  def spec(id, module, argument) do
    name = if :erlang.phash2(id, 2) == 0, do: [{:local, id}], else: []
    start = {:gen_server, :start_link, name ++ [module, {id, argument}, []]}
    {id, start, :permanent, 1000, :worker, [module]}
  end

  @impl true
  def init({id, argument}) do
    Chaos.Journal.record(:init, id: id, instance: node())
    {:ok, %{argument: argument, value: 0}}
  end

  @impl true
  def handle_call(:read, _from, cell), do: {:reply, {cell.argument, cell.value}, cell}
  def handle_call({:set, value}, _from, cell), do: {:reply, :ok, %{cell | value: value}}
end
