defmodule Terminal do
  @moduledoc "What a reader of the manual does: runs shell commands, and edits files."

  def open(command, env \\ []) do
    env = for {name, value} <- env, do: {~c"#{name}", ~c"#{value}"}
    options = [:binary, :exit_status, :stderr_to_stdout, args: ["-ec", command], env: env]
    Port.open({:spawn_executable, "/bin/sh"}, options)
  end

  @doc "Returns the output of a command, which must succeed."
  def run(command, env \\ []), do: command |> open(env) |> await(:exit)

  @doc "Returns the code blocks of a page of the checkout, each as `[language, code]`."
  def blocks(page) do
    text = File.read!(Path.join([__DIR__, "../../..", page]))
    Regex.scan(~r/^```([\w ]+)\n(.*?)^```$/ms, text, capture: :all_but_first)
  end

  def edit(file, %Regex{} = pattern, text) do
    File.read!(file) =~ pattern or raise "#{file} has no #{inspect(pattern)}"
    File.write!(file, Regex.replace(pattern, File.read!(file), fn _ -> text end))
  end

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
      600_000 -> raise "timed out without #{inspect(wanted)} after:\n#{output}"
    end
  end

  def eventually(iex, code, tries \\ 600) do
    case type(iex, code) do
      "true" -> :ok
      other when tries == 0 -> raise "#{code} returned #{other}"
      _ -> with :ok <- Process.sleep(200), do: eventually(iex, code, tries - 1)
    end
  end
end
