defmodule Chaos.Disk do
  @moduledoc "Fills, slows down, damages, copies, moves and wipes the data directory of a member."
  alias Chaos.{Journal, Machine}

  # In the external term format, this is a list up to a byte of its first element, an integer.
  @list_of_values ~r/l\x00\x00..[bn]..../s
  @most_flips 500
  # This is four times the lag at which acknowledgements begin to wait for the disks.
  @slow_sync_ms 400

  @doc "Gives the member a file system that is small enough to fill."
  def create(plan, member) do
    File.mkdir_p!("data/#{member}")
    options = "size=#{megabytes(plan)}m,mode=700"
    {_, 0} = System.cmd("mount", ~w(-t tmpfs -o #{options} none data/#{member}))
  end

  def fill(plan, member) do
    zeros = List.duplicate(<<0::8_388_608>>, megabytes(plan) + 1)
    {:error, :enospc} = File.write(filler(member), zeros)
  end

  def free(member), do: File.rm!(filler(member))

  def wipe(member),
    do: Enum.each(Path.wildcard("data/#{member}/*", match_dot: true), &File.rm_rf!/1)

  def move(from, to), do: File.rename!("data/#{from}", "data/#{to}")

  @doc """
  Flips a bit in the stored states of a stopped member. They remain valid terms, so only a checksum
  can tell that a value has changed. If they are all still in the write-ahead log, it damages that.
  """
  def damage(member) do
    path = "data/#{member}/states.db"
    count = with 0 <- flip(path), do: flip(path <> "-wal")
    Journal.record(:flips, member: member, count: count)
  end

  defp flip(path) do
    bytes = File.read!(path)
    lists = Regex.scan(@list_of_values, bytes, return: :index)

    flips =
      for [{start, size}] <- Enum.take_random(lists, @most_flips),
          offset = start + size - 1,
          do: {offset, <<Bitwise.bxor(:binary.at(bytes, offset), 0x40)>>}

    :ok = File.open!(path, [:read, :write, :raw], &:file.pwrite(&1, flips))
    length(flips)
  end

  def slow_down(member), do: Machine.set(member, sync_ms: @slow_sync_ms, slow_syncs: 0)

  def speed_up(member) do
    Journal.record(:slow_syncs, member: member, count: Machine.get(member, :slow_syncs))
    Machine.set(member, sync_ms: 0)
  end

  def copy(member), do: File.cp_r!("data/#{member}", "data/#{member}.copy")

  @doc "Replaces the files that match the wildcard by those of the copy."
  def revert(member, files) do
    Enum.each(Path.wildcard("data/#{member}/#{files}"), &File.rm!/1)

    for path <- Path.wildcard("data/#{member}.copy/#{files}"),
        do: File.cp!(path, "data/#{member}/#{Path.basename(path)}")
  end

  defp megabytes(plan), do: 32 + div(plan.states, 1000)
  defp filler(member), do: "data/#{member}/filler"
end
