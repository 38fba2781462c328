defmodule Chaos.Readme do
  @moduledoc "Reads the examples of a checkout's README, so that the tests run what it shows."

  # The guide has the README's server in C++.
  @pages ~w(README.md guides/cpp/cpp-workers.md)

  @doc "Returns the first code block with the language tag that contains the text."
  @spec block(Path.t(), String.t(), String.t()) :: String.t()
  def block(checkout, tag, text) do
    pages = Enum.map_join(@pages, &File.read!(Path.join(checkout, &1)))

    ~r/^```#{tag}\n(.*?)^```/ms
    |> Regex.scan(pages, capture: :all_but_first)
    |> Enum.concat()
    |> Enum.find(&(&1 =~ text)) || raise "#{inspect(@pages)} have no #{tag} block with #{text}"
  end

  @spec config(Path.t()) :: String.t()
  def config(checkout),
    do: "import Config\n" <> block(checkout, "elixir config", "config :supervisorring")

  @doc "Returns the arguments of a shell command that builds or runs the C++ server."
  @spec arguments(Path.t(), String.t()) :: [String.t()]
  def arguments(checkout, command) do
    script = checkout |> block("sh", "libpage.so") |> String.replace("\\\n", " ")
    [_, line] = Regex.run(~r/^#{Regex.escape(command)} ([^#&\n]*)/m, script)
    OptionParser.split(line)
  end
end
