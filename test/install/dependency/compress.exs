# Streams a file through cnode/examples/compressor.cpp, in the program that is named first.
[program, workers, input] = System.argv()
Application.put_all_env(supervisorring: [program: program, workers: [workers]])
{:ok, _} = Application.ensure_all_started(:supervisorring)
{:ok, _} = Supervisorring.start_link(name: Compressors)
{:ok, _} = Supervisorring.start_child(Compressors, %{id: 1, start: {Compressor, :start_link, []}})

Supervisorring.stream(Compressors, 1, {:compress, input, level: 1}, timeout: 60_000)
|> Enum.into(File.stream!("compressed.zst"))

try do
  Supervisorring.stream(Compressors, 1, {:compress, "missing"}) |> Stream.run()
catch
  :exit, {{:cannot_read, "missing"}, _} -> :ok
end

1 = Supervisorring.call(Compressors, 1, :files)
IO.puts("supervisorring works")
