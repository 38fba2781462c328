# The golden files are read as the suites of Common Test read them.
source = ~c"#{Path.expand("../../ct/support/golden.erl", __DIR__)}"
{:ok, :golden, code} = :compile.file(source, [:binary])
{:module, :golden} = :code.load_binary(:golden, source, code)

why = "These test our stand-in for nano_ring and supervisorring, not the libraries."
IO.puts(why)
if file = System.get_env("SKIP_REPORT"),
  do: File.write!(file, "test/system/legacy\t#{why}\n", [:append])

Application.stop(:legacy)
ExUnit.start(seed: 1, timeout: 300_000, assert_receive_timeout: 120_000)
