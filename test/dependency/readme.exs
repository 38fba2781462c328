# Follows the README in a new Mix project, block by block and with no further configuration.
# run.sh starts it in namespaces of its own, in a folder that has the checkout as `supervisorring`.
defmodule Terminal do
  @moduledoc "A shell command with its input and output."

  def open(command, env \\ []) do
    env = for {name, value} <- env, do: {~c"#{name}", ~c"#{value}"}
    options = [:binary, :exit_status, :stderr_to_stdout, args: ["-ec", command], env: env]
    Port.open({:spawn_executable, "/bin/sh"}, options)
  end

  @doc "Returns the output of a command, which must succeed."
  def run(command, env \\ []), do: command |> open(env) |> await(:exit)

  @doc "Types the code into IEx, and returns its inspected result."
  def type(iex, code) do
    Port.command(iex, """
    result = try do
    #{code}
    catch _, reason -> reason end
    IO.puts("<result" <> ">" <> inspect(result) <> "</result>")
    """)

    pattern = ~r{<result>(.*)</result>}
    List.last(Regex.run(pattern, await(iex, pattern)))
  end

  def await(port, wanted, output \\ "") do
    receive do
      {^port, {:data, more}} ->
        output = output <> more
        if wanted != :exit and output =~ wanted, do: output, else: await(port, wanted, output)

      {^port, {:exit_status, 0}} when wanted == :exit ->
        output

      {^port, {:exit_status, status}} ->
        raise "exit status #{status} after:\n#{output}"
    after
      180_000 -> raise "no #{inspect(wanted)} after:\n#{output}"
    end
  end

  def eventually(iex, code, tries \\ 200) do
    case type(iex, code) do
      "true" -> :ok
      other when tries == 0 -> raise "#{code} returned #{other}"
      _ -> with :ok <- Process.sleep(200), do: eventually(iex, code, tries - 1)
    end
  end
end

import ExUnit.Assertions

# The first block is `make demo` and `make test`, of which this script is a part.
[
  ["sh", "make demo" <> _],
  ["elixir mix", dependency],
  ["elixir config", config],
  ["elixir", server],
  ["elixir", tree],
  ["sh", iex],
  ["elixir", call],
  ["cpp", cpp],
  ["sh", c_node],
  ["sh", release],
  ["sh", job]
] =
  Regex.scan(~r/^```([\w ]+)\n(.*?)^```$/ms, File.read!("supervisorring/README.md"),
    capture: :all_but_first
  )

edit = fn file, pattern, text ->
  assert File.read!(file) =~ pattern
  File.write!(file, Regex.replace(pattern, File.read!(file), fn _ -> text end))
end

Terminal.run("mix new my_app --sup")
File.cd!("my_app")
edit.("mix.exs", ~r/# \{:dep_from_hexpm.*/, dependency)
File.mkdir_p!("config")
File.write!("config/runtime.exs", config)
File.write!("lib/counter.ex", server)
edit.("lib/my_app/application.ex", ~r/children = \[.*opts\)/s, tree)

# A named node, and the C node beside it
dev1 = Terminal.open(iex)
assert Terminal.type(dev1, call) == List.last(Regex.run(~r/# => (.*)/, call))
increment_all = "Enum.uniq(for id <- 1..30, do: Supervisorring.call(Counters, id, :increment))"
assert Terminal.type(dev1, increment_all) == "[1]"
File.write!("counter.cpp", cpp)
Terminal.await(Terminal.open(c_node), "listens on")

Terminal.eventually(dev1, """
Enum.each(1..30, &Supervisorring.call(Counters, &1, :get))
Enum.any?(Supervisorring.which_children(Counters), &(node(elem(&1, 1)) != node()))
""")

assert Terminal.type(dev1, increment_all) == "[2]"

# Unnamed nodes
assert Terminal.type(Terminal.open("iex -S mix"), call) == "1"
edit.("test/my_app_test.exs", ~r/assert .*/, "assert 1 == #{call}")
assert Terminal.run("mix test") =~ ~r/ 0 failures|Result: \d+ passed/

# The release, on two hosts. Node.connect/1 stands for the cluster library.
Terminal.run(release)
File.cd!("_build/prod/rel")
File.cp_r!("my_app", "second_host")
host = &[RELEASE_DISTRIBUTION: "name", RELEASE_NODE: "app#{&1}@127.0.0.1"]
first = Terminal.open("cd my_app && bin/my_app start_iex", host.(1))
assert Terminal.type(first, call) =~ ~r/^\{:timeout, .*unavailable: ".*cluster_size/
second = Terminal.open("cd second_host && bin/my_app start_iex", host.(2))
assert Terminal.type(second, ~s[Node.connect(:"app1@127.0.0.1")]) == "true"
Terminal.eventually(first, ~s[Supervisorring.call(Counters, "page-17", :get) == 0])
assert Terminal.type(first, call) == "1"

# A job, without and with the application's supervision tree
File.cd!("my_app")
assert Terminal.run(job, host.(1)) == "2\n"

with_tree =
  String.replace(job, "eval '", "eval '{:ok, _} = Application.ensure_all_started(:my_app); ")

assert Terminal.run(with_tree, host.(1)) == "3\n"
assert Terminal.type(second, "Enum.count(NanoRing.all())") == "2"
assert File.ls!("data") == ["app1"]
