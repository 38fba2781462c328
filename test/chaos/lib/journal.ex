defmodule Chaos.Journal do
  @moduledoc """
  Records the history. Each OS process appends length-prefixed terms to its own file, unbuffered,
  so that a killed member leaves its records behind. Times are microseconds of the operating
  system's monotonic clock, which all members share and no fault changes.
  """

  def now do
    native = :erlang.system_info(:os_monotonic_time_source)[:time]
    System.convert_time_unit(native, :native, :microsecond)
  end

  def record(type, fields), do: :ok = :file.write(file(), encode(type, fields))

  @doc "The same from outside the run that has this directory."
  def record_in(directory, type, fields),
    do: File.write!("#{directory}/journal/outside", encode(type, fields), [:append])

  @doc "Returns the records of a run, oldest first."
  def read(directory) do
    records =
      for path <- Path.wildcard("#{directory}/journal/*"),
          <<size::32, bytes::binary-size(size) <- File.read!(path)>>,
          do: :erlang.binary_to_term(bytes)

    Enum.sort_by(records, & &1.at)
  end

  defp encode(type, fields) do
    bytes = :erlang.term_to_binary(Enum.into(fields, %{type: type, at: now()}))
    [<<byte_size(bytes)::32>>, bytes]
  end

  defp file do
    with nil <- Process.get(__MODULE__) do
      file = File.open!("journal/#{System.pid()}", [:append, :raw])
      Process.put(__MODULE__, file)
      file
    end
  end
end
