# Fails if the Elixir compiler warns about one of the given files.
#
#   elixir .ci/warnings.exs PROJECT_DIRECTORY FILE...
#
# Scripts are not run: their top-level expressions are compiled as the body of a function.
defmodule Warnings do
  @declarations [:defmodule, :defprotocol, :defimpl, :alias, :import, :require]

  def main([project | files]) do
    Mix.start()
    ExUnit.start(autorun: false)
    Code.put_compiler_option(:ignore_module_conflict, true)
    files = Enum.map(files, &Path.expand/1)

    {{result, errors, warnings}, _printed} =
      ExUnit.CaptureIO.with_io(:stderr, fn -> compile_all(Enum.uniq(files ++ support(project))) end)

    findings = for {file, _, _} = warning <- warnings, file in files, do: warning
    findings = if result == :ok, do: findings, else: errors ++ findings
    for {file, line, text} <- findings, do: IO.puts("#{file}:#{inspect(line)}: #{text}")
    if findings != [], do: System.halt(1)
  end

  # Returns the files of a Mix project whose modules the checked files can call.
  defp support(project) do
    Path.wildcard(Path.expand("{lib,test}/**/*.{ex,exs}", project))
    |> Enum.reject(&String.ends_with?(&1, "_test.exs"))
  end

  # The parallel compiler resolves dependencies between modules, but it takes only files.
  defp compile_all(files) do
    directory = "_build/lint-new/elixir"
    File.mkdir_p!(directory)

    loaders =
      for {file, index} <- Enum.with_index(files) do
        loader = Path.join(directory, "#{index}.ex")
        File.write!(loader, "Warnings.compile(#{inspect(file)}, Warnings.Script#{index})")
        loader
      end

    Kernel.ParallelCompiler.compile(loaders)
  end

  def compile(file, script_module) do
    {declarations, expressions} =
      File.read!(file)
      |> Code.string_to_quoted!(file: file)
      |> forms()
      |> Enum.split_with(&match?({name, _, _} when name in @declarations, &1))

    quote do
      unquote_splicing(declarations)

      defmodule unquote(script_module) do
        def run, do: unquote({:__block__, [], expressions})
      end
    end
    |> Code.compile_quoted(file)
  end

  defp forms({:__block__, _, forms}), do: forms
  defp forms(form), do: [form]
end

Warnings.main(System.argv())
