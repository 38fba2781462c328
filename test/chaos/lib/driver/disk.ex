defmodule Chaos.Disk do
  @moduledoc "Gives a member a small file system for its data directory, and fills it."

  def create(member) do
    File.mkdir_p!("data/#{member}")
    {_, 0} = System.cmd("mount", ~w(-t tmpfs -o size=32m,mode=700 none data/#{member}))
  end

  def fill(member) do
    {:error, :enospc} = File.write(filler(member), List.duplicate(<<0::8_388_608>>, 33))
  end

  def free(member), do: File.rm!(filler(member))

  defp filler(member), do: "data/#{member}/filler"
end
