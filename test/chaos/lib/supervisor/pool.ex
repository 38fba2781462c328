defmodule Chaos.Supervisor.Pool do
  @moduledoc """
  The supervisor's module, which is also its `dyn_child_handler`. The list is a directory that all
  members share, and the file `handler` says how well it works.
  """
  alias Chaos.Supervisor.Cell

  def set_condition(condition), do: replace("handler", condition)

  def init(_argument) do
    {plan, release} = :persistent_term.get(__MODULE__)
    statics = for {id, {module, argument}} <- release.statics, do: Cell.spec(id, module, argument)
    handlers = if plan.handler, do: [{:dyn_child_handler, release.module}], else: []
    {:ok, {{:one_for_one, 20, 1}, statics ++ handlers}}
  end

  def migrate(_child, old, new) do
    {_argument, value} = GenServer.call(old, :read)
    GenServer.call(new, {:set, value})
  catch
    # This would take all children of a legacy node down.
    :exit, {reason, _call} when reason in [:noproc, :shutdown] or elem(reason, 0) == :nodedown ->
      :gone
  end

  def match(_id) do
    delay(10)
    true
  end

  # A slow answer is out of date when it arrives.
  def get_all do
    if condition() == :fails, do: raise("the database is down")
    if condition() == :hangs, do: Process.sleep(12_000)

    files = for name <- Enum.sort(File.ls!("list")), do: File.read("list/#{name}")
    delay(500)
    for {:ok, bytes} <- files, do: :erlang.binary_to_term(bytes)
  end

  def add(spec) do
    delay(100)
    with :ok <- may_write(), do: replace("list/#{elem(spec, 0)}", spec)
  end

  def del(id) do
    delay(100)
    with :ok <- may_write(), {:error, :enoent} <- File.rm("list/#{id}"), do: :ok
  end

  defp may_write do
    cond do
      condition() != :read_only -> :ok
      :rand.uniform(2) == 1 -> {:error, :read_only}
      true -> raise "the database is read-only"
    end
  end

  defp condition, do: "handler" |> File.read!() |> :erlang.binary_to_term()
  defp delay(most_ms), do: if(condition() == :slow, do: Process.sleep(:rand.uniform(most_ms)))

  defp replace(path, term) do
    draft = "draft-#{node()}-#{System.unique_integer()}"
    File.write!(draft, :erlang.term_to_binary(term))
    File.rename!(draft, path)
  end
end
