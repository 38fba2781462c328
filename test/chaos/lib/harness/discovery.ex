defmodule Chaos.Discovery do
  @moduledoc """
  Connects the BEAM nodes as dns_cluster does. A directory with one file for each running node
  stands for the DNS name.
  """
  use Task, restart: :permanent

  @spec start_link(Path.t()) :: {:ok, pid()}
  def start_link(directory), do: Task.start_link(fn -> poll(directory) end)

  defp poll(directory) do
    listed = directory |> File.ls!() |> Enum.map(&String.to_atom/1)
    for node <- listed -- [node() | Node.list()], do: spawn(Node, :connect, [node])
    Process.sleep(1000)
    poll(directory)
  end
end
