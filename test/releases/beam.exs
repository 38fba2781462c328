# Runs in a copy of an earlier release, with today's modules. See run.sh.
sources = Path.wildcard("erl/**/{Elixir.*,supervisorring}.erl")
true = length(sources) > 5

missing =
  for source <- sources,
      {:ok, forms} = :epp_dodger.quick_parse_file(to_charlist(source)),
      module = source |> Path.basename(".erl") |> String.to_atom(),
      {:attribute, _, :export, functions} <- forms,
      {name, arity} <- functions,
      not (Code.ensure_loaded?(module) and function_exported?(module, name, arity)),
      do: "#{module}:#{name}/#{arity}"

if missing != [], do: raise("these exports are gone: #{Enum.join(missing, ", ")}")

[_ | _] = examples = Regex.scan(~r/^( *)defmodule .*?^\1end$/ms, File.read!("README.md"))
for [example, _indentation] <- examples, do: [_] = Code.compile_string(example)
