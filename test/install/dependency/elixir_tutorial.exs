# Follows guides/start/getting-started-elixir.md, in the same setting as readme.exs.
Code.require_file("terminal.exs", __DIR__)
import ExUnit.Assertions

[new, dependency, server, tree, test, nodes, count, node4, ready] =
  Enum.map(Terminal.blocks("guides/start/getting-started-elixir.md"), &List.last/1)

Terminal.run(new)
File.cd!("my_app")
Terminal.edit("mix.exs", ~r/# \{:dep_from_hexpm.*/, dependency)
File.write!("lib/counter.ex", server)
Terminal.edit("lib/my_app/application.ex", ~r/children = \[.*opts\)/s, tree)
File.write!("test/counter_test.exs", test)
assert Terminal.run("mix test") =~ ~r/2 tests, 0 failures|Result: 3 passed/

start = fn command -> tap(Terminal.open(command), &Terminal.type(&1, ":ok")) end

await_ready = fn name ->
  command = ready |> String.trim() |> String.replace("node4", name)
  Terminal.run("until #{command}; do sleep 1; done")
end

counts = fn iex -> Terminal.type(iex, "Enum.uniq(#{count})") end
stop = fn iex -> Port.command(iex, "System.stop()\n") && Terminal.await(iex, :exit) end

[node1, node2, node3] = nodes |> String.split("\n", trim: true) |> Enum.map(start)
assert counts.(node3) == "[1]"
Port.command(node3, ~s{System.cmd("kill", ["-9", System.pid()])\n})
assert_receive {^node3, {:exit_status, 137}}, 60_000
assert counts.(node1) == "[2]"

Terminal.edit("lib/counter.ex", ~r/n \+ 1/, "n + 1000")
fourth = start.(node4)
await_ready.("node4")
stop.(node2)
node5 = start.(String.replace(node4, "node4", "node5"))
await_ready.("node5")
stop.(node1)
assert counts.(node5) == "[1002]"
Enum.each([fourth, node5], stop)

# The README's steps work in the same folder, even if the tutorial's data is still there.
Code.require_file("readme.exs", __DIR__)
