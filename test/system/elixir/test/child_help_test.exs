# Runs the examples that `h` shows for the callbacks of a child, and for building C++ workers.
defmodule ChildHelpTest do
  use ExUnit.Case

  test "the examples of `h Supervisorring.Child` run" do
    [module | of_callbacks] = examples(Supervisorring.Child)
    Code.eval_string(module)

    assert length(of_callbacks) == 2

    for example <- of_callbacks do
      [code, expected] = String.split(example, "# => ")
      assert eval(code) == eval(expected)
    end
  end

  test "the compiler takes the options of its example" do
    [example] = examples(Mix.Tasks.Compile.Supervisorring)
    project = eval(example)
    paths = %{package: "package", cache: "cache", purpose: :production}
    tools = :supervisorring_toolchain.new(Map.put(paths, :options, project[:supervisorring]))

    assert hd(project[:compilers]) == :supervisorring
    assert "-Wall" in :supervisorring_toolchain.compile_command(tools)
    assert "-lz" in :supervisorring_toolchain.link_command(tools, [])
  end

  test "a reload does nothing on a node that is no member" do
    assert :supervisorring_reload.workers() == :noop
  end

  defp examples(module) do
    {:docs_v1, _, _, _, of_module, _, entries} = Code.fetch_docs(module)

    for %{"en" => doc} <- [of_module | Enum.map(entries, &elem(&1, 3))],
        [example] <- Regex.scan(~r/(?:^    .*\n+)+/m, doc),
        do: example
  end

  defp eval(code), do: code |> Code.eval_string() |> elem(0)
end
