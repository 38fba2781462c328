# Follows guides/getting-started-elixir.md, in the same setting as readme.exs.
Code.require_file("terminal.exs", __DIR__)
import ExUnit.Assertions

[new, dependency, config, server, tree, test, nodes, count, dev4, ready] =
  Enum.map(Terminal.blocks("guides/getting-started-elixir.md"), &List.last/1)

Terminal.run(new)
File.cd!("my_app")
Terminal.edit("mix.exs", ~r/# \{:dep_from_hexpm.*/, dependency)
File.write!("config/runtime.exs", config)
File.write!("lib/counter.ex", server)
Terminal.edit("lib/my_app/application.ex", ~r/children = \[.*opts\)/s, tree)
File.write!("test/counter_test.exs", test)
assert Terminal.run("mix test") =~ ~r/2 tests, 0 failures|Result: 3 passed/

start = fn command -> tap(Terminal.open(command), &Terminal.type(&1, ":ok")) end

await_ready = fn name ->
  Terminal.run("until #{ready |> String.trim() |> String.replace("dev4", name)}; do sleep 1; done")
end

counts = fn iex -> Terminal.type(iex, "Enum.uniq(#{count})") end
stop = fn iex -> Port.command(iex, "System.stop()\n") && Terminal.await(iex, :exit) end

[dev1, dev2, dev3] = nodes |> String.split("\n", trim: true) |> Enum.map(start)
assert counts.(dev3) == "[1]"
Port.command(dev3, ~s{System.cmd("kill", ["-9", System.pid()])\n})
assert_receive {^dev3, {:exit_status, 137}}, 60_000
assert counts.(dev1) == "[2]"

Terminal.edit("lib/counter.ex", ~r/n \+ 1/, "n + 1000")
start.(dev4)
await_ready.("dev4")
stop.(dev2)
dev5 = start.(String.replace(dev4, "dev4", "dev5"))
await_ready.("dev5")
stop.(dev1)
assert counts.(dev5) == "[1002]"
