# Reads the code blocks of pages, and runs those in Elixir and Erlang.
defmodule Notebook do
  @root Path.expand("../../../..", __DIR__)

  @doc "The code blocks of a page; of a header, the indented examples in its comments."
  def blocks(file) do
    text = File.read!(Path.join(@root, file))
    page? = Path.extname(file) == ".md"

    fenced = ~r/^ *```([^\n]*)\n(.*?)^ *```$/ms
    indented = ~r/^ *\/\/()\n((?: *\/\/(?: {5}.*)?\n)+)/m

    for [_all, language, {at, size}] <-
          Regex.scan(if(page?, do: fenced, else: indented), text, return: :index) do
      line = text |> binary_part(0, at) |> String.split("\n") |> length()
      code = binary_part(text, at, size)
      block = %{file: file, line: line, language: "cpp", code: code}

      if page?,
        do: %{block | language: binary_part(text, elem(language, 0), elem(language, 1))},
        else: %{block | code: String.replace(code, ~r/^ *\/\//m, "")}
    end
  end

  @doc """
  Runs blocks in their order, in one process, as a reader would in one shell; on the node where it
  is called. Returns what went wrong, as texts.
  """
  def run(blocks) do
    env = %{Code.env_for_eval([]) | file: "documents"}
    start = %{elixir: {[], env}, erlang: :erl_eval.new_bindings(), failures: []}

    state =
      for block <- blocks, part <- parts(block), reduce: start, do: (state -> run(part, state))

    # What they have started outlives this process.
    for pid <- self() |> Process.info(:links) |> elem(1), do: Process.unlink(pid)
    Enum.reverse(state.failures)
  end

  # A block in parts, each up to a line that says what its last expression returns:
  # `# => PATTERN`, in Erlang `% => PATTERN`.
  defp parts(block) do
    block.code
    |> String.split("\n")
    |> Enum.with_index(block.line)
    |> Enum.chunk_while([], &until_pattern/2, &{:cont, Enum.reverse(&1), []})
    |> Enum.reject(&Enum.all?(&1, fn {text, _line} -> String.trim(text) == "" end))
    |> Enum.map(fn [{_text, line} | _] = lines ->
      pattern = lines |> List.last() |> elem(0) |> pattern()
      code = Enum.map_join(lines, "\n", &elem(&1, 0))
      Map.merge(block, %{code: code, line: line, pattern: pattern})
    end)
  end

  defp until_pattern({text, _line} = numbered, lines) do
    lines = [numbered | lines]
    if pattern(text), do: {:cont, Enum.reverse(lines), []}, else: {:cont, lines}
  end

  defp pattern(text), do: text |> String.split(~r/[#%] => /) |> Enum.at(1)

  defp run(part, state) do
    {value, state} = evaluate(part.language, part, state)
    if part.pattern && !matches?(part, value), do: fail(part, inspect(value), state), else: state
  catch
    kind, reason -> fail(part, Exception.format(kind, reason, short(__STACKTRACE__)), state)
  end

  defp evaluate("elixir", part, state) do
    {binding, env} = state.elixir
    quoted = Code.string_to_quoted!(part.code, file: part.file, line: part.line)
    env = %{env | file: part.file, line: part.line}
    {value, binding, env} = Code.eval_quoted_with_env(quoted, binding, env)
    {value, %{state | elixir: {binding, env}}}
  end

  defp evaluate("elixir test", part, state) do
    ExUnit.start(autorun: false)
    {_module, state} = evaluate("elixir", part, state)
    %{failures: 0, total: total} = ExUnit.run()
    if total == 0, do: raise("the block has no test")
    {nil, state}
  end

  defp evaluate("elixir config", part, state) do
    # `import` on the line before the first one
    code = String.duplicate("\n", part.line - 2) <> "import Config\n" <> part.code
    {Config.Reader.eval!(part.file, code, env: :prod), state}
  end

  defp evaluate("elixir" <> _parsed_only, part, state),
    do: {Code.string_to_quoted!(part.code, file: part.file, line: part.line), state}

  defp evaluate("erlang", part, state) do
    {value, bindings} =
      for form <- forms(part), reduce: {nil, state.erlang} do
        {_value, bindings} ->
          {:ok, expressions} = :erl_parse.parse_exprs(form)
          {:value, value, bindings} = :erl_eval.exprs(expressions, bindings)
          {value, bindings}
      end

    {value, %{state | erlang: bindings}}
  end

  defp evaluate("erlang parse", part, state), do: {forms(part), state}

  defp evaluate("erlang config", part, state) do
    for form <- forms(part), do: {:ok, _term} = :erl_parse.parse_term(form)
    {nil, state}
  end

  defp evaluate("erlang module", part, state) do
    forms = for form <- forms(part), do: form |> :erl_parse.parse_form() |> elem(1)
    {:ok, module, binary} = :compile.forms(forms, [:return_errors])
    {:module, ^module} = :code.load_binary(module, to_charlist(part.file), binary)
    {module, state}
  end

  # Tokens, split after each dot.
  defp forms(part) do
    code = part.code |> String.trim() |> String.trim_trailing(".")
    {:ok, tokens, _end} = :erl_scan.string(to_charlist(code <> ".\n"), part.line)

    chunk =
      &if(elem(&1, 0) == :dot, do: {:cont, Enum.reverse([&1 | &2]), []}, else: {:cont, [&1 | &2]})

    Enum.chunk_while(tokens, [], chunk, fn [] -> {:cont, []} end)
  end

  defp matches?(%{language: language}, _value) when language not in ["elixir", "erlang"], do: true

  defp matches?(%{language: "elixir", pattern: pattern}, value) do
    code = "match?(#{pattern}, value)"
    {result, _binding} = Code.eval_string(code, value: value)
    result
  end

  defp matches?(%{language: "erlang", pattern: pattern}, value) do
    part = %{code: "case Value of #{pattern} -> true; _ -> false end", line: 1}
    {:ok, expressions} = part |> forms() |> hd() |> :erl_parse.parse_exprs()
    {:value, result, _bindings} = :erl_eval.exprs(expressions, Value: value)
    result
  end

  defp fail(part, came, state) do
    failure = "#{part.file}:#{part.line}:\n#{String.trim(part.code, "\n")}\ncame: #{came}"
    %{state | failures: [failure | state.failures]}
  end

  # Without the frames of this module and of what evaluates.
  defp short(stacktrace),
    do: Enum.take_while(stacktrace, &(elem(&1, 0) not in [__MODULE__, :erl_eval]))
end
