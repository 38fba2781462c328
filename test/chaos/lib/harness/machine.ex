defmodule Chaos.Machine do
  @moduledoc """
  Controls the clock and the disk that `machine.cpp` shows to a member or to `:database`. Only the
  processes that start in `environment/1` are affected.
  """

  # These are the fields of `Controls`, in their order.
  @fields Enum.with_index(~w(clock_ahead_s sync_ms hangs is_full is_volatile slow_syncs read_ms
                             failing_reads syncs_fail)a)
  @sector 512

  @spec environment(atom()) :: [String.t()]
  def environment(name) do
    set(name, [])
    ["LD_PRELOAD=#{System.fetch_env!("CHAOS_PRELOAD")}", "CHAOS_MACHINE=#{directory(name)}"]
  end

  @spec set(atom(), keyword(integer())) :: :ok
  def set(name, settings) do
    File.mkdir_p!(directory(name))
    File.write(controls(name), :binary.copy(<<0::64>>, length(@fields)), [:exclusive])
    writes = for {field, value} <- settings, do: {8 * @fields[field], <<value::64-native>>}
    :ok = File.open!(controls(name), [:read, :write, :raw], &:file.pwrite(&1, writes))
  end

  @doc "Corrects the clock, and ends the faults of the disk."
  @spec repair(atom()) :: :ok
  def repair(name),
    do: set(name, for({field, _index} <- @fields, field != :is_volatile, do: {field, 0}))

  @spec get(atom(), atom()) :: integer()
  def get(name, field) do
    <<value::64-signed-native>> = binary_part(File.read!(controls(name)), 8 * @fields[field], 8)
    value
  end

  @doc """
  Takes back what a stopped member has written to each file since its last sync, and returns the
  number of those writes. Changes to the directory stay. SQLite's shared memory is lost.
  """
  @spec lose_unsynced(atom(), :all | :some_sectors) :: non_neg_integer()
  def lose_unsynced(member, what \\ :all) do
    Enum.each(Path.wildcard("data/#{member}/*-shm"), &File.rm!/1)

    counts =
      for path <- Path.wildcard("data/#{member}/*", match_dot: true),
          %{type: :regular, size: size, inode: inode} when size > 0 <- [File.stat!(path)],
          {:ok, log} <- [File.read("#{directory(member)}/#{inode}.undo")],
          do: take_back(path, log, what)

    Enum.each(Path.wildcard("#{directory(member)}/*.undo"), &File.rm!/1)
    Enum.sum(counts)
  end

  defp take_back(path, log, :all), do: File.open!(path, [:read, :write, :raw], &undo(&1, log))

  # Any sector of the unsynced writes may have reached the disk all the same.
  defp take_back(path, log, :some_sectors) do
    written = File.read!(path)
    count = take_back(path, log, :all)
    share = Enum.random([0.5, 0.95])

    kept =
      for at <- 0..(byte_size(written) - 1)//@sector,
          :rand.uniform() < share,
          do: {at, binary_slice(written, at, @sector)}

    :ok = File.open!(path, [:read, :write, :raw], &:file.pwrite(&1, kept))
    count
  end

  defp undo(file, log) do
    entries =
      for <<size::64-native, offset::64-native, length::64-native,
            old::binary-size(length) <- log>>,
          do: {size, offset, old}

    for {size, offset, old} <- Enum.reverse(entries) do
      :ok = :file.pwrite(file, offset, old)
      {:ok, _} = :file.position(file, size)
      :ok = :file.truncate(file)
    end

    length(entries)
  end

  defp directory(name), do: Path.absname("machines/#{name}")
  defp controls(name), do: "#{directory(name)}/controls"
end
