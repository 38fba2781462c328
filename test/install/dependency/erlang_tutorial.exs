# Follows guides/start/getting-started-erlang.md, in the same setting as readme.exs.
Code.require_file("terminal.exs", __DIR__)
import ExUnit.Assertions

{files, [new, eunit, nodes, ready, count, release]} =
  Terminal.blocks("guides/start/getting-started-erlang.md")
  |> Enum.map(&List.last/1)
  |> Enum.split_with(&String.starts_with?(&1, "%% "))

Terminal.run(new)
File.cd!("my_app")
for code <- files, do: File.write!(Enum.at(String.split(code), 1), code)
assert Terminal.run(eunit) =~ "4 tests, 0 failures"

commands = String.split(nodes, "\n", trim: true)

start = fn n ->
  tap(Terminal.open(Enum.at(commands, n - 1)), &Terminal.await(&1, "Booted my_app"))
end

stop = fn shell -> Port.command(shell, "q().\n") && Terminal.await(shell, :exit) end

await_ready = fn n ->
  command = ready |> String.trim() |> String.replace("erl3", "erl#{n}")
  Terminal.run("until #{command}; do sleep 1; done")
end

counts = fn shell ->
  Port.command(shell, [
    count,
    ~s{io:format("<~s>~w</result>~n", [result, catch lists:usort(v(-1))]).\n}
  ])

  pattern = ~r{<result>(.*)</result>}
  List.last(Regex.run(pattern, Terminal.await(shell, pattern)))
end

[erl1, erl2, erl3] = Enum.map(1..3, start)
await_ready.(3)
assert counts.(erl3) == "[1]"
Port.command(erl3, ~s{os:cmd("kill -9 " ++ os:getpid()).\n})
assert_receive {^erl3, {:exit_status, 137}}, 60_000
assert counts.(erl1) == "[2]"

Terminal.edit("src/counter.erl", ~r/Count \+ 1/, "Count + 1000")
erl3 = start.(3)
await_ready.(3)

for {shell, n} <- [{erl2, 2}, {erl1, 1}] do
  stop.(shell)
  start.(n)
  await_ready.(n)
end

assert counts.(erl3) == "[1002]"

erl4 = Terminal.open(release)
Terminal.await(erl4, "Eshell")
await_ready.(4)
assert counts.(erl4) == "[2002]"
